/* server.c - the listening sockets and the connections they brought.
 * All output of a loop iteration is written at its end, in the prepare phase: what was answered by timers, by reads and
 * by the cluster side leaves together, with one system call a connection. Whoever marks a connection dirty after that
 * phase keeps the loop from sleeping (an idle handle makes its poll return at once). Invariants: a connection is in
 * `first` from server_add_conn() to server_remove_conn(); the dirty list holds a reference to each of its members, so
 * one that closes meanwhile is still there when its turn comes. Closing ends when every handle of the server and of its
 * connections is closed: handles counts them. */
#include "node/server/conn/server.h"
#include "node/server/conn/audit.h"
#include "node/server/conn/conn.h"
#include "node/server/conn/denials.h"
#include "node/server/conn/login.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/peer_clients.h"
#include "node/server/conn/slow.h"
#include "node/server/conn/tracker.h"
#include "node/server/dispatch/rules.h"
#include "node/server/dispatch/table.h"
#include "node/server/events/listeners.h"
#include "node/server/logging/exit.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "node/server/tls/trust.h"
#include "node/settings/memory.h"
#include "store/base/clock.h"
#include "raft/net/resolver.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define SERVER_READ_SPACE (64u << 10)
#define SERVER_CRON_MS 1000
#define SERVER_ROOM_MS 20
#define SERVER_NEWCOMER_MS 250
#define SERVER_WARN_MS 10000
#define RESP_BULK_FLOOR (64u << 10)
#define POLLS_UP_TO_PERCENT 80   /* Of max_clients. The alert about that limit fires at 90%. */
#define FILES_BESIDE_CLIENTS 256 /* The log's and the state's, peers, scrapers, clients on their way out. */
#define FILES_SPARE 256          /* Requested in addition, for more HTTP connections. The node works without them. */

enum { LISTENER_MAIN, LISTENER_TLS, LISTENERS_N };

struct server {
    uv_loop_t *loop;
    struct node *node;
    struct config config;
    struct resp_limits limits;
    uv_tcp_t listeners[LISTENERS_N];
    struct server_handshakes handshakes;
    uv_prepare_t prepare;
    uv_idle_t spin; /* Active while there is something to do in the next iteration. */
    uv_timer_t cron;
    uv_timer_t wakeup; /* The nearest deadline of a blocked connection, or the end of a pause. */
    uv_tcp_t turned;   /* A client for which there is no memory, on its way out. */
    unsigned handles;  /* Open ones: the server's and its connections'. */
    unsigned port;
    struct conn *first, *last, *dirty, *blocked;
    struct conn *unchecked;   /* All connections before this one have authenticated or are closing. */
    struct min_heap sleepers; /* Blocked connections that are not in `blocked`, by the time to wake them. */
    LIST_HEAD(, server_link) polls;
    uint64_t newest_peer;
    size_t n_conns, n_blocked;
    uint64_t node_id, next_id, started_ms, wakeup_ms;
    int64_t started_wall_s;
    uint64_t room_look_ms;   /* When those who wait for the state file are tried again; 0: nobody does. */
    uint64_t pause_until_ms; /* 0: not paused */
    bool pause_writes_only, stopped, closing;
    bool is_turning, turn_again[LISTENERS_N]; /* turned is open; somebody else waits for it. */
    uint64_t cron_commands, accept_warned_ms;
    struct server_stats stats;
    struct server_error_word words[SERVER_ERROR_WORDS_MAX];
    size_t n_words;
    struct job_census *census;
    struct slow slow;
    struct denials denials;
    struct monitors monitors;
    struct buffer_budget buffer_budget;
    struct isolation isolation;
    struct barrier tracking_probe; /* See trackers_tick(). */
    struct peer_clients peer_clients;
    struct login_watch logins;
    char password_hash[USER_HASH_CHARS + 1];
    bool is_reachable; /* From other machines. */
    void (*on_closed)(void *ctx);
    void *on_closed_ctx;
    void (*on_shutdown)(void *ctx);
    void *on_shutdown_ctx;
    char read_space[SERVER_READ_SPACE];
};

static void on_prepare(uv_prepare_t *handle);
static void on_cron(uv_timer_t *timer);
static void on_spin(uv_idle_t *handle);
static void on_wakeup(uv_timer_t *timer);
static void on_connection(uv_stream_t *listener, int status);

/* ---- Asking ---- */

struct node *server_node(const struct server *s)
{
    return s->node;
}

uv_loop_t *server_loop(const struct server *s)
{
    return s->loop;
}

struct config *server_config(struct server *s)
{
    return &s->config;
}

struct server_stats *server_stats(struct server *s)
{
    return &s->stats;
}

const struct server_error_word *server_error_words(const struct server *s, size_t *ret_n)
{
    *ret_n = s->n_words;
    return s->words;
}

void server_reset_stats(struct server *s)
{
    memset(&s->stats, 0, sizeof s->stats);
    s->n_words = 0;
    s->cron_commands = 0;
    size_t n;
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++)
        *commands_counts(&rows[i]) = (struct command_counts){0};
}

unsigned server_port(const struct server *s)
{
    return s->port;
}

uint64_t server_started_ms(const struct server *s)
{
    return s->started_ms;
}

int64_t server_started_wall_s(const struct server *s)
{
    return s->started_wall_s;
}

uint64_t server_node_id(const struct server *s)
{
    return s->node_id;
}

/* Each node has a range of 10^12 connection ids. All ranges lie below 2^53, because a client that keeps an id in a
 * double would round a larger one to the id of another connection. The number of ranges is prime, so that node ids
 * such as 10001 and 20001 do not share a range. */
static uint64_t first_id(uint64_t node_id)
{
    const uint64_t n_ranges = 8999, range = 1000000000000;
    return ((node_id - 1) % n_ranges + 1) * range + 1;
}

bool server_gave_id(const struct server *s, uint64_t id)
{
    return id >= first_id(s->node_id) && id < s->next_id;
}

size_t server_n_clients(const struct server *s)
{
    return s->n_conns;
}

size_t server_n_blocked(const struct server *s)
{
    size_t n = s->n_blocked;
    if (s->pause_until_ms != 0)
        for (const struct conn *c = s->first; c != NULL; c = server_next_conn(c))
            n += conn_is_paused(c);
    return n;
}

struct conn *server_first_conn(const struct server *s)
{
    return s->first;
}

struct conn *server_next_conn(const struct conn *c)
{
    return conn_link((struct conn *)c)->next;
}

struct server_handshakes *server_handshakes(struct server *s)
{
    return &s->handshakes;
}

char *server_read_space(struct server *s, size_t *ret_cap)
{
    *ret_cap = sizeof s->read_space;
    return s->read_space;
}

const struct resp_limits *server_resp_limits(const struct server *s)
{
    return &s->limits;
}

void server_apply_limits(struct server *s)
{
    const struct config *config = &s->config;
    size_t request = config->max_request_bytes;
    s->limits = (struct resp_limits){
        .inline_bytes_max = config->max_inline_bytes,
        .args_max = config->max_args,
        /* Not max_value_bytes: a value past that is refused with its size and the connection lives on. */
        .bulk_bytes_max = request > RESP_BULK_FLOOR ? request : RESP_BULK_FLOOR,
        .request_bytes_max = request,
    };
    s->buffer_budget.limit_bytes = memory_limits_of(config, memory_available()).client_bytes;
    tracking_set_limit(&node_listeners(s->node)->tracking, config->max_tracking_bytes);
    slow_set(&s->slow, config->slowlog_log_slower_than, config->slowlog_max_len, config->latency_monitor_threshold);
    snprintf(node_listeners(s->node)->pubsub.key_events, KEY_EVENTS_LETTERS_MAX, "%s", config->notify_keyspace_events);
    s->password_hash[0] = '\0';
    if (config->requirepass[0] != '\0' && !password_hash(bytes_of_text(config->requirepass), s->password_hash))
        s->password_hash[0] = '?'; /* Nobody's. */
    node_set_password(s->node, s->password_hash);
}

const char *server_password_hash(const struct server *s)
{
    const char *inherited = node_inherited_password(s->node);
    return inherited == NULL ? s->password_hash : *inherited != '\0' ? inherited : "?";
}

struct denials *server_denials(struct server *s)
{
    return &s->denials;
}

struct monitors *server_monitors(struct server *s)
{
    return &s->monitors;
}

struct buffer_budget *server_buffer_budget(struct server *s)
{
    return &s->buffer_budget;
}

struct isolation *server_isolation(struct server *s)
{
    return &s->isolation;
}

struct barrier *server_tracking_probe(struct server *s)
{
    return &s->tracking_probe;
}

struct peer_clients *server_peer_clients(struct server *s)
{
    return &s->peer_clients;
}

bool server_is_unprotected(struct server *s)
{
    return s->is_reachable && login_is_needless(s);
}

void server_set_census(struct server *s, struct job_census *census)
{
    s->census = census;
}

struct job_census *server_census(const struct server *s)
{
    return s->census;
}

struct slow *server_slow(struct server *s)
{
    return &s->slow;
}

void server_count_error(struct server *s, const char *reply, size_t len)
{
    size_t n = 0;
    s->stats.errors++;
    while (n + 1 < len && n < sizeof s->words[0].word - 1 && reply[n + 1] > ' ')
        n++;
    s->stats.errors_by_code[error_code_of(bytes_at(reply + 1, n))]++;
    for (size_t i = 0; i < s->n_words; i++) {
        if (strlen(s->words[i].word) == n && memcmp(s->words[i].word, reply + 1, n) == 0) {
            s->words[i].n++;
            return;
        }
    }
    if (s->n_words == SERVER_ERROR_WORDS_MAX)
        return;
    struct server_error_word *word = &s->words[s->n_words++];
    memcpy(word->word, reply + 1, n);
    word->word[n] = '\0';
    word->n = 1;
}

/* ---- Connections ---- */

uint64_t server_add_conn(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    link->conn = c;
    link->prev = s->last;
    if (s->last != NULL)
        conn_link(s->last)->next = c;
    else
        s->first = c;
    s->last = c;
    if (s->unchecked == NULL)
        s->unchecked = c;
    s->n_conns++;
    s->handles++;
    return s->next_id++;
}

void server_remove_conn(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    server_remove_blocked(s, c);
    if (link->is_poll)
        LIST_REMOVE(link, poll);
    if (s->unchecked == c)
        s->unchecked = link->next;
    if (link->prev != NULL)
        conn_link(link->prev)->next = link->next;
    else
        s->first = link->next;
    if (link->next != NULL)
        conn_link(link->next)->prev = link->prev;
    else
        s->last = link->prev;
    /* link->next stays: whoever walks the list while closing its members goes on from here. */
    s->n_conns--;
}

static bool has_room_for_polls(const struct server *s)
{
    return s->n_conns * 100 <= (size_t)s->config.max_clients * POLLS_UP_TO_PERCENT;
}

bool server_keep_poll(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    if (!link->is_poll && !conn_is_closing(c)) {
        link->is_poll = true;
        LIST_INSERT_HEAD(&s->polls, link, poll);
    }
    return has_room_for_polls(s);
}

struct conn *server_surplus_poll(const struct server *s)
{
    return has_room_for_polls(s) || LIST_EMPTY(&s->polls) ? NULL : LIST_FIRST(&s->polls)->conn;
}

struct conn *server_oldest_unauthenticated(struct server *s)
{
    while (s->unchecked != NULL && (conn_is_closing(s->unchecked) || conn_is_authenticated(s->unchecked)))
        s->unchecked = server_next_conn(s->unchecked);
    return s->unchecked;
}

static void handle_gone(struct server *s)
{
    assert(s->handles > 0);
    if (--s->handles > 0 || !s->closing)
        return;
    void (*on_closed)(void *) = s->on_closed;
    void *ctx = s->on_closed_ctx;
    slow_release(&s->slow);
    free(s);
    on_closed(ctx);
}

void server_conn_gone(struct server *s)
{
    handle_gone(s);
}

static void keep_awake(struct server *s)
{
    if (!s->closing && !uv_is_active((uv_handle_t *)&s->spin))
        uv_idle_start(&s->spin, on_spin);
}

void server_mark_dirty(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    if (link->is_dirty)
        return;
    link->is_dirty = true;
    link->dirty_next = s->dirty;
    s->dirty = conn_ref(c);
    keep_awake(s);
}

static void set_wakeup(struct server *s, uint64_t at_ms)
{
    uint64_t now = uv_now(s->loop);
    if (s->closing || at_ms >= s->wakeup_ms)
        return;
    s->wakeup_ms = at_ms;
    uv_timer_start(&s->wakeup, on_wakeup, at_ms > now ? at_ms - now : 0, 0);
}

static void link_blocked(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    link->blocked_prev = NULL;
    link->blocked_next = s->blocked;
    if (s->blocked != NULL)
        conn_link(s->blocked)->blocked_prev = c;
    s->blocked = c;
}

/* Takes it out of the list or out of the heap. */
static void unlink_blocked(struct server *s, struct server_link *link)
{
    if (link->is_asleep) {
        min_heap_remove(&s->sleepers, &link->sleep);
        link->is_asleep = false;
        return;
    }
    if (link->blocked_prev != NULL)
        conn_link(link->blocked_prev)->blocked_next = link->blocked_next;
    else
        s->blocked = link->blocked_next;
    if (link->blocked_next != NULL)
        conn_link(link->blocked_next)->blocked_prev = link->blocked_prev;
}

void server_add_blocked(struct server *s, struct conn *c, uint64_t deadline_ms)
{
    struct server_link *link = conn_link(c);
    assert(!link->is_blocked);
    link->is_blocked = true;
    link_blocked(s, c);
    s->n_blocked++;
    set_wakeup(s, deadline_ms);
}

void server_remove_blocked(struct server *s, struct conn *c)
{
    struct server_link *link = conn_link(c);
    if (!link->is_blocked)
        return;
    link->is_blocked = false;
    unlink_blocked(s, link);
    s->n_blocked--;
}

void server_sleep_blocked(struct server *s, struct conn *c, uint64_t until_ms)
{
    struct server_link *link = conn_link(c);
    assert(link->is_blocked);
    unlink_blocked(s, link);
    link->is_asleep = true;
    min_heap_add(&s->sleepers, &link->sleep, until_ms);
    set_wakeup(s, until_ms);
}

void server_wake_blocked(struct server *s, struct conn *c)
{
    if (!conn_link(c)->is_asleep)
        return;
    unlink_blocked(s, conn_link(c));
    link_blocked(s, c);
    keep_awake(s);
}

/* ---- CLIENT PAUSE ---- */

bool server_is_paused(struct server *s, bool is_write)
{
    if (s->pause_until_ms == 0)
        return false;
    return uv_now(s->loop) < s->pause_until_ms && (is_write || !s->pause_writes_only);
}

static void mark_all_dirty(struct server *s)
{
    for (struct conn *c = s->first; c != NULL; c = server_next_conn(c))
        server_mark_dirty(s, c);
}

void server_pause(struct server *s, uint64_t until_ms, bool writes_only)
{
    s->pause_until_ms = until_ms;
    s->pause_writes_only = writes_only;
    set_wakeup(s, until_ms);
}

void server_unpause(struct server *s)
{
    s->pause_until_ms = 0;
    mark_all_dirty(s);
}

/* ---- Writes that wait for the state file ---- */

void server_look_for_room(struct server *s)
{
    if (s->room_look_ms != 0)
        return;
    s->room_look_ms = uv_now(s->loop) + SERVER_ROOM_MS;
    set_wakeup(s, s->room_look_ms);
}

/* Who is still held back asks for the next look. */
static void check_room(struct server *s)
{
    if (s->room_look_ms == 0 || uv_now(s->loop) < s->room_look_ms)
        return;
    s->room_look_ms = 0;
    mark_all_dirty(s);
}

/* ---- The loop ---- */

static void on_spin(uv_idle_t *handle)
{
    (void)handle; /* Its being active is all that it is for. */
}

static void on_wakeup(uv_timer_t *timer)
{
    struct server *s = timer->data;
    s->wakeup_ms = UINT64_MAX; /* on_prepare() looks at what is due and sets it anew. */
}

static void check_blocked(struct server *s)
{
    uint64_t now = uv_now(s->loop);
    for (struct min_heap_link *x; (x = min_heap_up_to(&s->sleepers, now)) != NULL;)
        server_wake_blocked(s, min_heap_entry(x, struct server_link, sleep)->conn);
    for (struct conn *c = s->blocked, *next; c != NULL; c = next) {
        next = conn_link(c)->blocked_next;
        conn_check_blocked(c, now);
    }
    if (s->pause_until_ms != 0 && now >= s->pause_until_ms)
        server_unpause(s);
}

static void renew_wakeup(struct server *s)
{
    if (s->wakeup_ms != UINT64_MAX)
        return;
    for (struct conn *c = s->blocked; c != NULL; c = conn_link(c)->blocked_next)
        set_wakeup(s, conn_wait_until_ms(c));
    set_wakeup(s, min_heap_key(&s->sleepers));
    if (s->pause_until_ms != 0)
        set_wakeup(s, s->pause_until_ms);
    if (s->room_look_ms != 0)
        set_wakeup(s, s->room_look_ms);
}

/* A client polls again at once when its connection closes. The old nodes may be gone before its next regular poll. */
static void announce_new_member(struct server *s)
{
    while (s->newest_peer != node_newest_peer(s->node) && !LIST_EMPTY(&s->polls))
        conn_finish(LIST_FIRST(&s->polls)->conn, "the cluster has a new member");
    s->newest_peer = node_newest_peer(s->node);
}

static void on_prepare(uv_prepare_t *handle)
{
    struct server *s = handle->data;
    announce_new_member(s);
    login_watch(s, &s->logins);
    if (s->n_blocked > 0 || s->pause_until_ms != 0 || s->room_look_ms != 0) {
        check_blocked(s);
        check_room(s);
        renew_wakeup(s);
    }
    s->handshakes.reads = 0;
    bool ran = false;
    struct conn *c = s->dirty;
    s->dirty = NULL;
    while (c != NULL) {
        struct server_link *link = conn_link(c);
        struct conn *next = link->dirty_next;
        link->is_dirty = false;
        ran |= conn_tick(c);
        conn_unref(c);
        c = next;
    }
    /* Requests taken up just now have yet to leave: let the iteration go round. */
    if (s->dirty == NULL && !ran)
        uv_idle_stop(&s->spin);
    else
        keep_awake(s);
}

static void on_cron(uv_timer_t *timer)
{
    struct server *s = timer->data;
    s->stats.ops_per_second = s->stats.commands - s->cron_commands;
    s->cron_commands = s->stats.commands;
    audit_cron(s);
    trust_tick();
    trackers_tick(s);
    isolation_tick(s);
    for (struct conn *c = s->first, *next; c != NULL; c = next) {
        next = server_next_conn(c);
        conn_cron(c, uv_now(s->loop));
    }
}

static void on_turned_away(uv_handle_t *handle)
{
    struct server *s = handle->data;
    s->is_turning = false;
    for (size_t i = 0; i < LISTENERS_N; i++) {
        bool again = s->turn_again[i] && !s->stopped;
        s->turn_again[i] = false;
        if (again)
            on_connection((uv_stream_t *)&s->listeners[i], 0);
    }
    handle_gone(s);
}

/* libuv listens no more before what it brought has been accepted, so a client whom we cannot keep is accepted, too, and
 * hung up on. */
static void turn_away(struct server *s, size_t which)
{
    s->turn_again[which] = s->is_turning;
    if (s->is_turning)
        return;
    uv_tcp_init(s->loop, &s->turned);
    s->turned.data = s;
    s->is_turning = true;
    s->handles++;
    uv_accept((uv_stream_t *)&s->listeners[which], (uv_stream_t *)&s->turned);
    uv_close((uv_handle_t *)&s->turned, on_turned_away);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct server *s = listener->data;
    size_t which = (size_t)((uv_tcp_t *)listener - s->listeners);
    if (status == 0)
        status = conn_accept(s, listener, which == LISTENER_TLS || s->config.tls_only);
    if (status == 0)
        return;
    if (status == UV_ENOMEM)
        turn_away(s, which);
    uint64_t now = uv_now(s->loop);
    if (now - s->accept_warned_ms < SERVER_WARN_MS)
        return; /* Out of memory or file descriptors, each attempt would be a line. */
    s->accept_warned_ms = now;
    log_warning("cannot accept a client connection: %s", uv_strerror(status));
}

/* ---- Opening and closing ---- */

static int resolve(const char *address, struct sockaddr_storage *ret, char error[256])
{
    char host[256], port[16];
    if (!config_split_address(address, host, sizeof host, port, sizeof port)) {
        snprintf(error, 256, "invalid listen address '%.100s': expected HOST:PORT", address);
        return -1;
    }
    union endpoint found;
    int rc = resolver_find_local(host, port, &found);
    if (rc != 0) {
        snprintf(error, 256, "cannot resolve the listen address %.100s: %s", address, resolver_strerror(rc));
        return -1;
    }
    memcpy(ret, &found, sizeof found);
    return 0;
}

static unsigned bound_port(uv_tcp_t *tcp)
{
    struct sockaddr_storage sa = {0};
    int len = sizeof sa;
    uv_tcp_getsockname(tcp, (struct sockaddr *)&sa, &len);
    in_port_t port =
        sa.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&sa)->sin6_port : ((struct sockaddr_in *)&sa)->sin_port;
    return ntohs(port);
}

static bool is_loopback(const struct sockaddr_storage *sa)
{
    if (sa->ss_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)sa)->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)sa)->sin6_addr);
}

static int listen_at(struct server *s, uv_tcp_t *listener, const char *address, char error[256])
{
    struct sockaddr_storage sa;
    if (resolve(address, &sa, error) != 0)
        return -1;
    int rc = uv_tcp_bind(listener, (struct sockaddr *)&sa, 0);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)listener, (int)s->config.tcp_backlog, on_connection);
    if (rc != 0) {
        snprintf(error, 256, "cannot listen for clients on %.100s: %s", address, uv_strerror(rc));
        return -1;
    }
    bool needs_certificate =
        s->config.tls_client_certs && (s->config.tls_only || listener != &s->listeners[LISTENER_MAIN]);
    s->is_reachable |= !is_loopback(&sa) && !needs_certificate;
    return 0;
}

static int start_listening(struct server *s, char error[256])
{
    if (listen_at(s, &s->listeners[LISTENER_MAIN], s->config.listen, error) != 0)
        return -1;
    s->port = bound_port(&s->listeners[LISTENER_MAIN]);
    return s->config.tls_listen[0] != '\0' ? listen_at(s, &s->listeners[LISTENER_TLS], s->config.tls_listen, error) : 0;
}

static void init_handles(struct server *s)
{
    for (size_t i = 0; i < LISTENERS_N; i++) {
        uv_tcp_init(s->loop, &s->listeners[i]);
        s->listeners[i].data = s;
    }
    uv_prepare_init(s->loop, &s->prepare);
    uv_idle_init(s->loop, &s->spin);
    uv_timer_init(s->loop, &s->cron);
    uv_timer_init(s->loop, &s->wakeup);
    s->prepare.data = s->spin.data = s->cron.data = s->wakeup.data = s;
    s->handles = LISTENERS_N + 4;
    uv_prepare_start(&s->prepare, on_prepare);
    uv_timer_start(&s->cron, on_cron, SERVER_CRON_MS, SERVER_CRON_MS);
}

static void nobody_waits(void *ctx)
{
    (void)ctx;
}

unsigned server_fit_clients(unsigned wanted)
{
    struct rlimit limit;
    rlim_t want = (rlim_t)wanted + FILES_BESIDE_CLIENTS;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= want + FILES_SPARE)
        return wanted;
    /* RLIM_INFINITY is the largest. */
    limit.rlim_cur = limit.rlim_max < want + FILES_SPARE ? limit.rlim_max : want + FILES_SPARE;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_cur >= want)
        return wanted;
    return limit.rlim_cur > FILES_BESIDE_CLIENTS ? (unsigned)(limit.rlim_cur - FILES_BESIDE_CLIENTS) : 1;
}

unsigned server_spare_descriptors(unsigned max_clients)
{
    struct rlimit limit;
    rlim_t needed = (rlim_t)max_clients + FILES_BESIDE_CLIENTS;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur <= needed)
        return 0;
    return limit.rlim_cur - needed < FILES_SPARE ? (unsigned)(limit.rlim_cur - needed) : FILES_SPARE;
}

static void limit_clients(struct server *s)
{
    unsigned wanted = s->config.max_clients;
    s->config.max_clients = server_fit_clients(wanted);
    if (s->config.max_clients < wanted)
        log_warning("max_clients was lowered to %u from %u to fit the limit on open files; raise that limit (ulimit "
                    "-n, or LimitNOFILE in systemd)",
                    s->config.max_clients, wanted);
}

int server_open(uv_loop_t *loop, struct node *node, const struct config *config, char error[256], struct server **ret)
{
    struct server *s = calloc(1, sizeof *s);
    if (s == NULL) {
        snprintf(error, 256, "out of memory");
        return NODE_EXIT_INTERNAL;
    }
    s->loop = loop;
    s->node = node;
    s->config = *config;
    struct node_status status;
    node_status(node, &status);
    s->node_id = status.id;
    s->next_id = first_id(status.id);
    s->wakeup_ms = UINT64_MAX;
    s->started_ms = uv_now(loop);
    s->started_wall_s = clock_wall_ms() / 1000;
    limit_clients(s);
    server_apply_limits(s);
    init_handles(s);
    peer_clients_init(&s->peer_clients, s);
    if (start_listening(s, error) != 0) {
        server_close(s, nobody_waits, NULL);
        return NODE_EXIT_LISTEN;
    }
    if (server_is_unprotected(s))
        log_warning("this node " SERVER_UNPROTECTED "; set requirepass_file");
    *ret = s;
    return 0;
}

void server_on_shutdown(struct server *s, void (*on_shutdown)(void *ctx), void *ctx)
{
    s->on_shutdown = on_shutdown;
    s->on_shutdown_ctx = ctx;
}

void server_request_shutdown(struct server *s)
{
    if (s->on_shutdown != NULL)
        s->on_shutdown(s->on_shutdown_ctx);
}

static void on_handle_closed(uv_handle_t *handle)
{
    handle_gone(handle->data);
}

void server_stop_listening(struct server *s)
{
    if (s->stopped)
        return;
    s->stopped = true;
    for (size_t i = 0; i < LISTENERS_N; i++)
        uv_close((uv_handle_t *)&s->listeners[i], on_handle_closed);
}

bool server_has_newcomer(const struct server *s)
{
    return s->last != NULL && uv_now(s->loop) < conn_facts(s->last)->created_ms + SERVER_NEWCOMER_MS;
}

static void drop_dirty(struct server *s)
{
    while (s->dirty != NULL) {
        struct conn *c = s->dirty;
        s->dirty = conn_link(c)->dirty_next;
        conn_link(c)->is_dirty = false;
        conn_unref(c);
    }
}

void server_close(struct server *s, void (*on_closed)(void *ctx), void *ctx)
{
    assert(!s->closing);
    s->closing = true;
    s->on_closed = on_closed;
    s->on_closed_ctx = ctx;
    server_stop_listening(s);
    for (struct conn *c = s->first, *next; c != NULL; c = next) {
        next = server_next_conn(c);
        conn_finish(c, "the node is shutting down");
    }
    barrier_cancel(&s->isolation.probe);
    barrier_cancel(&s->tracking_probe);
    peer_clients_release(&s->peer_clients);
    drop_dirty(s);
    uv_close((uv_handle_t *)&s->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&s->spin, on_handle_closed);
    uv_close((uv_handle_t *)&s->cron, on_handle_closed);
    uv_close((uv_handle_t *)&s->wakeup, on_handle_closed);
}
