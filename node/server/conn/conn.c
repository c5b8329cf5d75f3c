/* conn.c - the life of a connection, as conn.h describes it, and its step at the end of a loop iteration.
 *
 * A connection that breaks is closed, and the results of its requests are dropped. One that ends (EOF, QUIT, a protocol
 * error) is closed only after all its replies, because a client that sees a closed connection may retry elsewhere. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/monitors.h"
#include "node/server/dispatch/reply.h"
#include "node/server/events/listeners.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "raft/link/link.h"
#include "raft/net/resolver.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define CONN_REPLY_GUESS (128u << 10) /* How long a reply may be before any has been seen. */
#define CONN_IDLE_SHRINK_MS 2000      /* Idle for so long, a connection gives back its buffers. */
#define CONN_ENDING_MS 30000          /* How long a client that is done may take to read its last replies. */
#define CONN_LINGER_MS 1000           /* How long the client may take to read the reason for which it is closed. */
#define CONN_REFUSED_MAX 64           /* Past max_clients, who are told so; more could take the log's descriptors. */
#define CONN_DESCRIPTION_MAX 2048

/* ---- What others may ask ---- */

struct conn_facts *conn_facts(struct conn *c)
{
    return &c->facts;
}

const struct pipeline *conn_pipeline(const struct conn *c)
{
    return &c->pipeline;
}

struct lock_watcher *conn_lock_watcher(struct conn *c)
{
    return &c->lock_watcher;
}

struct subscriptions *conn_subscriptions(struct conn *c)
{
    return &c->subscriptions;
}

bool conn_only_listens(const struct conn *c)
{
    return c->facts.proto == 2 && pubsub_is_subscribed(&c->subscriptions);
}

int conn_fd(const struct conn *c)
{
    uv_os_fd_t fd;
    return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 ? fd : -1;
}

size_t conn_output_bytes(const struct conn *c)
{
    return c->out.len + c->sending.len + (c->tls != NULL ? tls_stream_backlog(c->tls) : 0);
}

size_t conn_output_cap(const struct conn *c)
{
    return c->out.cap + c->sending.cap;
}

bool conn_is_authenticated(struct conn *c)
{
    return c->wire != WIRE_HANDSHAKE && login_holds(c);
}

bool conn_has_unread_input(const struct conn *c)
{
    int n = 0;
    return c->input.is_reading && ioctl(conn_fd(c), FIONREAD, &n) == 0 && n > 0;
}

/* In Redis's fields; those of things there are none of are zero. `node` stays last, as programs may expect. */
int conn_describe(struct conn *c, const char *more_fields, char *line, size_t cap)
{
    struct server *s = c->server;
    const struct conn_facts *f = conn_facts(c);
    uint64_t now = uv_now(server_loop(s));
    char flags[16];
    const struct subscriptions *subs = conn_subscriptions(c);
    const struct tracker *t = c->tracker;
    snprintf(flags, sizeof flags, "%s%s%s%s%s%s%s%s", f->is_monitor ? "O" : "", pubsub_is_subscribed(subs) ? "P" : "",
             conn_is_waiting(c) ? "b" : "", f->readonly ? "r" : "", c->tx.queueing ? "x" : "", t != NULL ? "t" : "",
             t != NULL && t->is_redirect_broken ? "R" : "", t != NULL && t->mode == TRACKER_BCAST ? "B" : "");
    size_t out = conn_output_bytes(c), out_cap = conn_output_cap(c), in = c->input.bytes.len,
           in_cap = c->input.bytes.cap;
    return snprintf(
        line, cap,
        "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u sub=%zu psub=%zu ssub=%zu multi=%ld "
        "qbuf=%zu qbuf-free=%zu argv-mem=0 multi-mem=%zu rbs=%zu rbp=%zu obl=%zu oll=0 omem=0 tot-mem=%zu events=r "
        "cmd=%s user=%s redir=%lld resp=%d lib-name=%s lib-ver=%s tot-cmds=%llu%s node=%llu",
        (unsigned long long)f->id, f->address, f->local_address, conn_fd(c), f->name,
        (unsigned long long)(now - f->created_ms) / 1000, (unsigned long long)(now - f->last_ms) / 1000,
        *flags != '\0' ? flags : "N", f->database, subs->n[TOPIC_CHANNEL], subs->n[TOPIC_PATTERN], subs->n[TOPIC_SHARD],
        c->tx.queueing ? (long)c->tx.n_commands : -1, in, in_cap - in, c->tx.bytes, out_cap, out_cap, out,
        in_cap + out_cap, f->last_row != NULL ? f->last_row->name : "NULL", login_user(c),
        (long long)tracker_redirect_id(c), f->proto, f->lib_name, f->lib_version, (unsigned long long)f->commands,
        more_fields, (unsigned long long)s->node_id);
}

void conn_put_description(struct conn *c, struct buf *out)
{
    char line[CONN_DESCRIPTION_MAX];
    conn_describe(c, conn_is_authenticated(c) ? " logged-in=1" : " logged-in=0", line, sizeof line);
    buf_append(out, line, strlen(line));
    buf_append(out, "\n", 1);
}

/* ---- Its life ---- */

struct conn *conn_ref(struct conn *c)
{
    assert(c->refs > 0);
    c->refs++;
    return c;
}

void conn_unref(struct conn *c)
{
    assert(c->refs > 0);
    if (--c->refs > 0)
        return;
    assert(c->life == CONN_CLOSED);
    free(c);
}

static void on_closed(uv_handle_t *handle)
{
    struct conn *c = container_of(handle, struct conn, tcp);
    tracker_connection_closed(c);
    resp_parser_release(&c->parser);
    buf_release(&c->out);
    buf_release(&c->sending);
    buf_release(&c->sessions);
    buf_release(&c->machine_settings);
    tx_reset(&c->tx);
    tls_stream_close(c->tls);
    c->tls = NULL;
    buf_release(&c->input.bytes);
    server_conn_gone(c->server);
    c->server = NULL;
    conn_unref(c);
}

void conn_close_because(struct conn *c, const char *why)
{
    if (c->life == CONN_CLOSED)
        return;
    log_debug("client %s (id %llu) closed: %s", c->facts.address, (unsigned long long)c->facts.id,
              c->life == CONN_OPEN ? why : c->end_reason);
    c->life = CONN_CLOSED;
    conn_secure_end(c);
    conn_forget_wait(c);
    catch_up_cancel(c);
    c->pipeline.timeout_ms = 0; /* Its requests get no more time than they have. */
    pipeline_abandon(&c->pipeline);
    pubsub_drop(&node_listeners(c->node)->pubsub, &c->subscriptions);
    lock_watches_drop(&node_listeners(c->node)->lock_watches, &c->lock_watcher, c->facts.lock_grace_ms);
    monitors_remove(c);
    old_logins_note(c);
    server_remove_conn(c->server, c);
    uv_close((uv_handle_t *)&c->tcp, on_closed);
    struct conn_owner *owner = c->owner;
    c->owner = NULL;
    if (owner != NULL)
        owner->on_closed(owner);
}

void conn_close(struct conn *c)
{
    conn_close_because(c, "CLIENT KILL");
}

void conn_begin_ending(struct conn *c, const char *why)
{
    assert(c->life == CONN_OPEN);
    c->end_reason = why;
    c->life = CONN_ENDING;
    c->closing_since_ms = conn_now_ms(c);
}

void conn_end_because(struct conn *c, const char *why)
{
    if (c->life != CONN_OPEN)
        return;
    conn_begin_ending(c, why);
    server_mark_dirty(c->server, c);
}

void conn_dismiss(struct conn *c, const char *why)
{
    c->lingers = true;
    conn_end_because(c, why);
    pipeline_abandon(&c->pipeline);
    conn_fail_wait(c, REQUEST_UNBLOCKED);
}

void conn_close_after_output(struct conn *c)
{
    conn_end_because(c, "the client sent QUIT or CLIENT KILL");
}

void conn_cut_off(struct conn *c, const char *why)
{
    log_warning("client %s (id %llu%s%s) disconnected: %s", c->facts.address, (unsigned long long)c->facts.id,
                c->facts.name[0] != '\0' ? ", " : "", c->facts.name, why);
    conn_close_because(c, why);
}

void conn_finish(struct conn *c, const char *why)
{
    if (c->life != CONN_CLOSED && c->tls != NULL) {
        conn_write_out(c);
    } else if (c->life != CONN_CLOSED && !c->is_writing && c->out.len > 0) {
        uv_buf_t buf = uv_buf_init(c->out.text, (unsigned)c->out.len);
        uv_try_write(conn_stream(c), &buf, 1);
    }
    conn_close_because(c, why);
}

static void note_origin(struct conn *c, const struct sockaddr_storage *remote)
{
    union endpoint from;
    memcpy(&from, remote, sizeof from);
    link_address_name(remote, c->facts.address);
    c->login.needs_password = server_config(c->server)->protected_mode && !endpoint_is_loopback(&from);
}

static void note_addresses(struct conn *c)
{
    struct sockaddr_storage sa = {.ss_family = AF_INET};
    int len = sizeof sa;
    uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&sa, &len);
    note_origin(c, &sa);
    len = sizeof sa;
    uv_tcp_getsockname(&c->tcp, (struct sockaddr *)&sa, &len);
    link_address_name(&sa, c->facts.local_address);
}

static struct conn *conn_make(struct server *s)
{
    struct conn *c = calloc(1, sizeof *c);
    if (c == NULL)
        return NULL;
    if (uv_tcp_init(server_loop(s), &c->tcp) != 0) {
        free(c);
        return NULL;
    }
    c->server = s;
    c->node = server_node(s);
    c->pipeline = (struct pipeline){.requests = node_requests(c->node), .calls = &conn_pipeline_calls};
    c->refs = 1;
    c->input.broken = RESP_REQUEST;
    c->reply_guess = CONN_REPLY_GUESS;
    c->facts.proto = 2;
    c->facts.created_ms = c->facts.last_ms = conn_now_ms(c);
    resp_parser_init(&c->parser, &s->limits);
    c->facts.id = server_add_conn(s, c);
    login_reset(c);
    return c;
}

/* Closes a connection so that it cannot lock out clients that know a password. One whose input is waiting for the node
 * stays. False: no connection was closed. */
static bool evict(struct conn *old)
{
    bool is_open = old->life == CONN_OPEN;
    if (is_open && (conn_has_unread_input(old) || old->input.hold == HOLD_BARRIER))
        return false;
    if (is_open && old->wire != WIRE_HANDSHAKE && old->pipeline.n == 0 && old->wait.answer == NULL)
        resp_error(&old->out, REPLY_MAXCLIENTS);
    conn_finish(old, "max_clients is reached, and a new client needs the place");
    return true;
}

/* With several users, the limit is checked when the user is known (shares.h). */
static void make_room_for_login(struct conn *c)
{
    for (struct conn *old; c->life == CONN_OPEN && (old = shares_surplus(c->server)) != NULL;) {
        server_stats(c->server)->rejected_connections += old->life == CONN_OPEN;
        if (!evict(old))
            shares_reject(c);
    }
}

static void refuse_when_full(struct conn *c)
{
    struct server *s = c->server;
    for (struct conn *poll = server_surplus_poll(s); poll != NULL; poll = server_surplus_poll(s))
        conn_finish(poll, "max_clients is nearly reached, and this connection only polls for members");
    if (server_n_clients(s) <= server_config(s)->max_clients)
        return;
    if (node_has_several_users(c->node)) {
        make_room_for_login(c);
        return;
    }
    server_stats(s)->rejected_connections++;
    struct conn *oldest = server_oldest_unauthenticated(s);
    if (oldest != NULL && oldest != c && evict(oldest))
        return;
    if (server_n_clients(s) > server_config(s)->max_clients + CONN_REFUSED_MAX)
        conn_close_because(c, "max_clients is reached");
    else
        shares_reject(c);
}

int conn_accept(struct server *s, uv_stream_t *listener, bool tls_only)
{
    struct conn *c = conn_make(s);
    if (c == NULL)
        return UV_ENOMEM;
    server_stats(s)->connections++;
    if (uv_accept(listener, conn_stream(c)) != 0) {
        conn_close_because(c, "accept failed");
        return 0;
    }
    note_addresses(c);
    log_debug("client %s (id %llu) connected to %s", c->facts.address, (unsigned long long)c->facts.id,
              c->facts.local_address);
    uv_tcp_nodelay(&c->tcp, 1);
    if (server_config(s)->tcp_keepalive_s > 0)
        uv_tcp_keepalive(&c->tcp, 1, server_config(s)->tcp_keepalive_s);
    refuse_when_full(c);
    if (c->life == CONN_OPEN)
        conn_secure_begin(c, tls_only);
    conn_update_reading(c);
    return 0;
}

/* ---- In-process connections: the handle never gets a socket ---- */

struct conn *conn_open_owned(struct server *s, const struct sockaddr_storage *remote,
                             const struct sockaddr_storage *local, struct conn_owner *owner)
{
    struct conn *c = conn_make(s);
    if (c == NULL)
        return NULL;
    server_stats(s)->connections++;
    note_origin(c, remote);
    c->login.needs_password &= !server_config(s)->tls_client_certs; /* The owner has verified the certificate. */
    link_address_name(local, c->facts.local_address);
    refuse_when_full(c);
    if (c->life != CONN_OPEN) {
        conn_close_because(c, "max_clients is reached");
        return NULL;
    }
    c->owner = owner;
    return c;
}

void conn_send_owned(struct conn *c, struct bytes requests)
{
    assert(c->owner != NULL);
    server_mark_dirty(c->server, c);
    conn_take_input(c, (const char *)requests.base, requests.len);
}

void conn_close_owned(struct conn *c)
{
    c->owner = NULL;
    conn_close_because(c, "its web UI login ended");
}

/* ---- Its end, and the end of an iteration ---- */

/* The client's stream is broken and everything before that is answered: say why. */
static void end_broken(struct conn *c)
{
    size_t mark = c->out.len;
    enum resp_parse why = c->input.broken;
    log_info("client %s disconnected: %s", c->facts.address,
             why == RESP_HANGUP  ? "the client sent an HTTP request to the Redis protocol port"
             : why == RESP_NOMEM ? "out of memory for the request"
                                 : c->parser.error);
    if (why == RESP_HANGUP) {
        conn_close_because(c, "HTTP request");
        return;
    }
    if (why == RESP_BROKEN)
        resp_errorf(&c->out, "ERR %s", c->parser.error);
    else if (why == RESP_OVERSIZE)
        resp_errorf(&c->out, REPLY_REQUEST_TOO_LARGE, c->parser.error);
    else
        resp_error(&c->out, REPLY_NO_MEMORY);
    c->lingers = true;
    conn_seal(c, mark);
    if (c->life == CONN_OPEN)
        conn_begin_ending(c, "invalid or oversized request");
}

/* Everything is answered and sent: the connection may end. */
static void end_quietly(struct conn *c)
{
    if (!c->lingers || c->input.at_eof) {
        conn_close_because(c, c->end_reason);
        return;
    }
    c->life = CONN_LINGERING;
    c->closing_since_ms = conn_now_ms(c);
    c->input.bytes.len = 0;
    conn_secure_end(c);
    int fd = conn_fd(c);
    if (fd >= 0)
        shutdown(fd, SHUT_WR);
}

static void advance_end(struct conn *c)
{
    if (c->pipeline.n > 0 || (c->wait.answer != NULL && c->wait.kind == WAIT_FOR_PEERS))
        return;
    if (c->life == CONN_OPEN && c->input.broken != RESP_REQUEST)
        end_broken(c);
    if (c->life == CONN_OPEN && c->input.at_eof && !c->input.is_stalled)
        conn_begin_ending(c, "the client closed the connection");
}

bool conn_tick(struct conn *c)
{
    bool ran = false;
    if (c->life == CONN_OPEN && c->input.is_stalled && conn_may_run(c)) {
        conn_run_own_input(c);
        ran = true;
    }
    if (c->life != CONN_CLOSED)
        advance_end(c);
    ran |= catch_up_finish(c);
    tracker_send(c);
    if (c->life != CONN_CLOSED && !conn_is_delayed(c) && !barrier_is_waiting(&c->catch_up.after))
        conn_write_out(c);
    if (c->life == CONN_ENDING && c->pipeline.n == 0 && c->out.len == 0 && !c->is_writing)
        end_quietly(c);
    if (c->life == CONN_CLOSED)
        return ran;
    if (c->input.is_stalled && conn_may_run(c)) /* Output has made room. */
        server_mark_dirty(c->server, c);
    conn_update_reading(c);
    return ran;
}

void conn_cron(struct conn *c, uint64_t now_ms)
{
    uint64_t idle_ms = now_ms - c->facts.last_ms;
    unsigned limit_s = server_config(c->server)->client_idle_s;
    uint64_t closing_ms = c->life == CONN_LINGERING ? CONN_LINGER_MS : CONN_ENDING_MS;
    if (c->life != CONN_OPEN && now_ms - c->closing_since_ms >= closing_ms) {
        conn_close_because(c, c->end_reason);
        return;
    }
    login_enforce(c); /* login_watch() skips a connection that is delayed. */
    if (c->life == CONN_CLOSED)
        return;
    if (limit_s > 0 && idle_ms > 1000ull * limit_s && c->pipeline.n == 0 && c->wait.answer == NULL &&
        !c->facts.is_monitor && !pubsub_is_subscribed(&c->subscriptions) && c->lock_watcher.n == 0) {
        log_info("client %s disconnected: idle for more than %u s (client_idle_s)", c->facts.address, limit_s);
        conn_close_because(c, "idle timeout");
        return;
    }
    conn_secure_cron(c, now_ms);
    if (idle_ms < CONN_IDLE_SHRINK_MS)
        return;
    if (c->input.bytes.len == 0)
        buf_release(&c->input.bytes);
    if (c->out.len == 0)
        buf_release(&c->out);
    if (!c->is_writing)
        buf_release(&c->sending);
}

const struct conn_calls conn_calls = {
    .message = conn_message, .missed_messages = catch_up_missed_messages, .lock_decided = conn_lock_decided};
