/* logins.c - `request` is set in every state but IDLE, and each way out of such a state responds to it. A call into
 * the connection may close it and thereby free the login, so such a call is always the last use of the login. */
#include "node/server/web/logins.h"
#include "node/server/conn/login.h"
#include "node/server/web/access.h"
#include "node/resp/value.h"
#include "store/base/entropy.h"
#include "store/base/share.h"
#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define TOKEN_BYTES 32
#define TOKEN_CHARS ((size_t)2 * TOKEN_BYTES)
#define OF_USER_MAX 16               /* A further login of the user replaces the one that has been idle for longest. */
#define AUTHENTICATING_OF_HOST_MAX 4 /* So that one host that guesses passwords does not lock out the others. */
#define RUNNING_MAX 8
#define SWEEP_MS 1000
#define ERROR_ENDED "NOAUTH the login has ended: log in again"
#define ERROR_ENDED_IN_ACTION "UNKNOWN the login has ended while the action was in progress"

static_assert(LOGINS_AUTHENTICATING_MAX + RUNNING_MAX < HTTP_CONNECTIONS_MIN, "probes always find a connection");

enum login_state { AUTHENTICATING, IDLE, SELECTING, RUNNING };

struct web_login {
    struct conn_owner owner; /* First, so that the two pointers convert. */
    struct logins *all;
    struct conn *conn; /* NULL: the node has closed it. */
    enum login_state state;
    char host[INET6_ADDRSTRLEN];
    struct throttle_source source;
    char token[TOKEN_CHARS + 1];
    uint64_t began_ms, used_ms;
    struct http_post *request;
    struct buf commands; /* To be sent after SELECT. */
    struct relay relay;
};

static uint64_t now_ms(const struct logins *all)
{
    return uv_now(all->timer.loop);
}

/* ---- The end of a request, and of a login ---- */

static struct http_post *take_request(struct web_login *l)
{
    struct http_post *request = l->request;
    l->request = NULL;
    l->state = IDLE;
    buf_release(&l->commands);
    return request;
}

static void respond_with(struct web_login *l, unsigned status, struct bytes reply)
{
    struct buf body = {0};
    buf_append(&body, reply.base, reply.len);
    http_post_respond(take_request(l), status, &body);
}

void logins_end(struct web_login *l)
{
    struct logins *all = l->all;
    size_t at = 0;
    while (all->all[at] != l)
        at++;
    all->all[at] = all->all[--all->n];
    if (all->n == 0)
        uv_timer_stop(&all->timer);
    const char *error = l->state == RUNNING && l->relay.kind == RELAY_ACTIONS ? ERROR_ENDED_IN_ACTION : ERROR_ENDED;
    if (l->request != NULL)
        http_post_fail(take_request(l), MHD_HTTP_FORBIDDEN, error);
    if (l->conn != NULL)
        conn_close_owned(l->conn);
    relay_release(&l->relay);
    explicit_bzero(l, sizeof *l);
    free(l);
}

static void on_closed(struct conn_owner *owner)
{
    struct web_login *l = (struct web_login *)owner;
    l->conn = NULL;
    logins_end(l);
}

static bool is_valid(const struct web_login *l)
{
    const struct config *config = server_config(l->all->server);
    uint64_t now = now_ms(l->all);
    if (!config->web_login || now - l->used_ms >= 1000ull * config->web_login_idle_s ||
        now - l->began_ms >= 1000ull * config->web_login_max_s)
        return false;
    if (l->state == AUTHENTICATING)
        return true;
    return login_holds(l->conn) &&
           (config->web_login_without_password || login_needed_password(l->conn) || login_is_needless(l->all->server));
}

static void on_sweep(uv_timer_t *timer)
{
    struct logins *all = timer->data;
    for (size_t i = all->n; i-- > 0;)
        if (!is_valid(all->all[i]))
            logins_end(all->all[i]);
}

/* ---- Commands and replies ---- */

static void send_commands(struct web_login *l, struct buf commands)
{
    if (commands.failed)
        logins_end(l);
    else
        conn_send_owned(l->conn, bytes_at(commands.text, commands.len));
    if (commands.len > 0)
        explicit_bzero(commands.text, commands.len); /* They may hold a password. */
    buf_release(&commands);
}

static void begin_running(struct web_login *l)
{
    struct buf commands = l->commands;
    l->commands = (struct buf){0};
    l->state = RUNNING;
    send_commands(l, commands);
}

static bool make_token(char token[TOKEN_CHARS + 1])
{
    uint8_t random[TOKEN_BYTES];
    return RAND_bytes(random, sizeof random) == 1 &&
           OPENSSL_buf2hexstr_ex(token, TOKEN_CHARS + 1, NULL, random, sizeof random, '\0') == 1;
}

/* Call while `fresh` is still AUTHENTICATING. Beyond its user's share, it replaces the user's longest idle login. The
 * first login of an administrator may replace that of any user. False: there is no room. */
static bool make_room_for(const struct web_login *fresh)
{
    struct web_login *oldest = NULL, *oldest_own = NULL;
    size_t used = 0, held = 0;
    for (size_t i = 0; i < fresh->all->n; i++) {
        struct web_login *l = fresh->all->all[i];
        if (l->state == AUTHENTICATING)
            continue;
        bool is_own = strcmp(login_user(l->conn), login_user(fresh->conn)) == 0;
        used++;
        held += is_own;
        if (oldest == NULL || l->used_ms < oldest->used_ms)
            oldest = l;
        if (is_own && (oldest_own == NULL || l->used_ms < oldest_own->used_ms))
            oldest_own = l;
    }
    if (held < OF_USER_MAX && share_allows(held, used, LOGINS_MAX))
        return true;
    if (held == 0 && !login_is_administrator(fresh->conn))
        return false;
    logins_end(held > 0 ? oldest_own : oldest);
    return true;
}

static void on_hello(struct web_login *l, struct bytes reply)
{
    struct buf body = {0};
    bool is_full = bytes_begin(reply, "-OVERLOADED "); /* The password was right. */
    if (reply.base[0] != '-' || is_full)
        throttle_succeed(&l->all->throttle, l->source);
    if (reply.base[0] == '-') {
        respond_with(l, is_full ? MHD_HTTP_TOO_MANY_REQUESTS : MHD_HTTP_FORBIDDEN, reply);
        logins_end(l);
        return;
    }
    bool is_admitted = login_needed_password(l->conn) || access_is_local_and_open(l->all->server, l->request);
    const char *error = is_admitted ? NULL : access_check_passwordless(l->all->server, l->request);
    if (error == NULL && !make_token(l->token))
        error = "ERR the random number generator failed";
    if (error != NULL) {
        http_post_fail(take_request(l), MHD_HTTP_FORBIDDEN, error);
        logins_end(l);
    } else if (!make_room_for(l)) {
        http_post_fail(take_request(l), MHD_HTTP_TOO_MANY_REQUESTS,
                       "OVERLOADED this node has too many web UI logins (limit: 128); use another node");
        logins_end(l);
    } else {
        resp_text(&body, l->token);
        http_post_respond(take_request(l), MHD_HTTP_OK, &body);
    }
}

static void on_selected(struct web_login *l, struct bytes reply)
{
    if (reply.base[0] == '-')
        respond_with(l, MHD_HTTP_BAD_REQUEST, reply);
    else
        begin_running(l);
}

static void on_command_replies(struct web_login *l, struct bytes replies)
{
    while (replies.len > 0) {
        struct resp_scan scan = {0};
        if (l->relay.n_answered == l->relay.n ||
            resp_value_scan(&scan, (const char *)replies.base, replies.len) != RESP_VALUE_DONE) {
            logins_end(l); /* Requests and replies no longer match. */
            return;
        }
        relay_add_reply(&l->relay, l->conn, bytes_at(replies.base, scan.pos));
        replies = bytes_at(replies.base + scan.pos, replies.len - scan.pos);
    }
    if (l->relay.n_answered == l->relay.n)
        http_post_respond(take_request(l), MHD_HTTP_OK, &l->relay.replies);
}

static void on_replies(struct conn_owner *owner, struct bytes replies)
{
    struct web_login *l = (struct web_login *)owner;
    if (l->state == IDLE || !is_valid(l))
        logins_end(l);
    else if (l->state == AUTHENTICATING)
        on_hello(l, replies);
    else if (l->state == SELECTING)
        on_selected(l, replies);
    else
        on_command_replies(l, replies);
}

/* ---- Requests ---- */

/* host NULL: from any host. */
static size_t count_logins(const struct logins *all, enum login_state state, const char *host)
{
    size_t n = 0;
    for (size_t i = 0; i < all->n; i++)
        n += all->all[i]->state == state && (host == NULL || strcmp(all->all[i]->host, host) == 0);
    return n;
}

/* Returns NULL, or a RESP error. */
static const char *connect_login(struct logins *all, struct web_login *l)
{
    uv_ip_name((const struct sockaddr *)&l->request->remote, l->host, sizeof l->host);
    if (count_logins(all, AUTHENTICATING, NULL) >= LOGINS_AUTHENTICATING_MAX ||
        count_logins(all, AUTHENTICATING, l->host) >= AUTHENTICATING_OF_HOST_MAX)
        return "OVERLOADED too many logins are in progress (limit: 12, and 4 from one host); retry later";
    l->conn = conn_open_owned(all->server, &l->request->remote, &l->request->local, &l->owner);
    if (l->conn == NULL)
        return "OVERLOADED this node has reached max_clients; use another node";
    all->all[all->n++] = l;
    if (all->n == 1)
        uv_timer_start(&all->timer, on_sweep, SWEEP_MS, SWEEP_MS);
    return NULL;
}

static struct buf hello_command(struct bytes user, struct bytes password)
{
    const struct bytes args[] = {
        bytes_of_text("HELLO"),   bytes_of_text("3"),     bytes_of_text("AUTH"), user, password,
        bytes_of_text("SETNAME"), bytes_of_text("web-ui")};
    struct buf command = {0};
    resp_array(&command, countof(args));
    for (size_t i = 0; i < countof(args); i++)
        resp_bulk(&command, args[i].base, args[i].len);
    return command;
}

static void reject_throttled(struct http_post *request, uint64_t wait_ms)
{
    char error[100];
    snprintf(error, sizeof error, "THROTTLED too many failed logins from this host; try again in %u s",
             (unsigned)((wait_ms + 999) / 1000));
    http_post_fail(request, MHD_HTTP_TOO_MANY_REQUESTS, error);
}

void logins_open(struct logins *all, struct http_post *request, struct bytes user, struct bytes password)
{
    struct throttle_source source = throttle_source(&all->throttle, &request->remote, user);
    uint64_t wait_ms = throttle_wait_ms(&all->throttle, source, now_ms(all));
    if (wait_ms > 0) {
        reject_throttled(request, wait_ms);
        return;
    }
    struct web_login *l = malloc(sizeof *l);
    if (l == NULL) {
        http_post_fail(request, MHD_HTTP_SERVICE_UNAVAILABLE, "ERR out of memory");
        return;
    }
    *l = (struct web_login){.owner = {on_replies, on_closed}, .all = all, .state = AUTHENTICATING, .request = request};
    l->began_ms = l->used_ms = now_ms(all);
    const char *error = connect_login(all, l);
    if (error != NULL) {
        free(l);
        http_post_fail(request, MHD_HTTP_TOO_MANY_REQUESTS, error);
        return;
    }
    l->source = source;
    throttle_attempt(&all->throttle, source, now_ms(all));
    send_commands(l, hello_command(user, password));
}

struct web_login *logins_find(struct logins *all, const char *token)
{
    if (token == NULL || strlen(token) != TOKEN_CHARS)
        return NULL;
    for (size_t i = 0; i < all->n; i++) {
        struct web_login *l = all->all[i];
        if (l->state == AUTHENTICATING || CRYPTO_memcmp(l->token, token, TOKEN_CHARS) != 0)
            continue;
        if (!is_valid(l)) {
            logins_end(l);
            break;
        }
        l->used_ms = now_ms(all);
        return l;
    }
    return NULL;
}

static void begin_selecting(struct web_login *l, unsigned database)
{
    char number[16];
    struct buf command = {0};
    snprintf(number, sizeof number, "%u", database);
    resp_array(&command, 2);
    resp_text(&command, "SELECT");
    resp_text(&command, number);
    l->state = SELECTING;
    send_commands(l, command);
}

void logins_run(struct web_login *l, struct http_post *request, enum relay_kind kind, unsigned database)
{
    if (l->state != IDLE ||
        count_logins(l->all, SELECTING, NULL) + count_logins(l->all, RUNNING, NULL) >= RUNNING_MAX) {
        http_post_fail(request, MHD_HTTP_TOO_MANY_REQUESTS,
                       "OVERLOADED too many requests are in progress (limit: 8, and 1 for each login); retry later");
        return;
    }
    l->request = request;
    const char *error = relay_init(&l->relay, kind, bytes_at(request->body.text, request->body.len), &l->commands);
    if (error != NULL)
        http_post_fail(take_request(l), MHD_HTTP_BAD_REQUEST, error);
    else if (conn_facts(l->conn)->database != database)
        begin_selecting(l, database);
    else
        begin_running(l);
}

struct conn *logins_conn(const struct web_login *l)
{
    return l->conn;
}

void logins_init(struct logins *all, struct server *server)
{
    *all = (struct logins){.server = server};
    entropy_fill(&all->throttle.seed, sizeof all->throttle.seed);
    uv_timer_init(server_loop(server), &all->timer);
    all->timer.data = all;
}

void logins_release(struct logins *all)
{
    for (size_t i = all->n; i-- > 0;)
        logins_end(all->all[i]);
    uv_close((uv_handle_t *)&all->timer, NULL);
}
