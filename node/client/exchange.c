/* exchange.c - each step checks the nodes that have identified themselves, takes replies, starts what is due, and
 * polls all connections.
 * Invariants: a request that is not repeatable is on at most one connection. Only a harmless request goes to a node
 * before its login and its cluster were checked, and the replies are not taken before that. Between exchanges, no
 * connection has a request. */
#include "node/client/exchange.h"
#include "store/base/clock.h"
#include "store/base/minmax.h"
#include <stdio.h>
#include <string.h>

/* None of these ends an attempt. They only decide when another one begins. */
#define NEXT_MS 100            /* Added to twice the usual latency. */
#define NEXT_MS_MAX 2000       /* Also the delay while the usual latency is unknown. */
#define RECONNECT_MS 500       /* The kernel's retransmissions back off, so a new connection ends an outage sooner. */
#define LARGE_BYTES (64 << 10) /* Copies of a larger request would slow each other down. */
#define PAUSE_MS_MIN 10        /* After a failure. */
#define PAUSE_MS_MAX 100
#define DENIED_PAUSE_MS 1000 /* Nodes log failed logins. */
#define LOOKUP_POLL_MS_MAX 50
#define LEFTOVER_MS_MAX 10000 /* How long a silent connection is kept although no request needs it. */

static struct node_conn *end_of(struct leader_conn *s)
{
    return s->conns + LEADER_CONN_CONNS_MAX;
}

static bool is_copy(const struct node_conn *c)
{
    return c->state == NODE_CONN_READY && c->has_request;
}

static bool is_coming_up(const struct node_conn *c)
{
    return c->state != NODE_CONN_CLOSED && c->state < NODE_CONN_IDENTIFIED;
}

unsigned exchange_count_copies(const struct leader_conn *s)
{
    unsigned n = 0;
    for (size_t i = 0; i < LEADER_CONN_CONNS_MAX; i++)
        n += is_copy(&s->conns[i]);
    return n;
}

bool exchange_is_in_doubt(const struct exchange *x, const struct leader_conn *s)
{
    bool is_in_doubt = x->has_lost_copy;
    for (size_t i = 0; i < LEADER_CONN_CONNS_MAX; i++)
        is_in_doubt |= node_conn_has_delivered(&s->conns[i]);
    return is_in_doubt;
}

bool exchange_has_had_failures(const struct exchange *x)
{
    return x->n_failures > 0 || (x->conn != NULL && x->conn->sent_ms > x->first_sent_ms);
}

/* ---- Timing ---- */

/* If the time has not come, the step's wait ends then. */
static bool is_due(struct exchange *x, int64_t at_ms)
{
    if (at_ms > x->now_ms)
        x->wake_ms = MIN(x->wake_ms, at_ms);
    return at_ms <= x->now_ms;
}

/* When the connection has been silent for so long, or for a third of the time that it had. */
static int64_t after_silence(const struct exchange *x, const struct node_conn *c, int64_t ms)
{
    return c->progress_ms + MAX(1, MIN(MIN(ms, NEXT_MS_MAX), (x->deadline_ms - c->progress_ms) / 3));
}

static int64_t handshake_delay_ms(const struct leader_conn *s)
{
    return NEXT_MS + 2 * MAX(0, client_group_latency_ms(s->group, LATENCY_ROUND_TRIP));
}

static bool is_measured(const struct exchange *x)
{
    return x->kind <= EXCHANGE_COMMIT && x->request.bytes.len <= LARGE_BYTES;
}

/* Each further copy doubles the delay. */
static int64_t next_copy_ms(const struct exchange *x, struct leader_conn *s)
{
    int64_t at_ms = x->rest_ms;
    int64_t usual_ms = is_measured(x) ? client_group_latency_ms(s->group, (enum latency)x->kind) : -1;
    int64_t delay_ms = usual_ms < 0 ? NEXT_MS_MAX : ((NEXT_MS + 2 * usual_ms) << exchange_count_copies(s)) / 2;
    for (const struct node_conn *c = s->conns; c < end_of(s); c++) {
        if (!is_copy(c))
            continue;
        int64_t half_ms = c->progress_ms + (x->deadline_ms - x->wait_ms - c->progress_ms) / 2;
        int64_t slow_ms = is_measured(x) ? after_silence(x, c, delay_ms) : half_ms;
        at_ms = MAX(at_ms, x->is_repeatable ? slow_ms + x->wait_ms : INT64_MAX);
    }
    return at_ms;
}

/* Clients that failed together must not come back together. The clock's nanoseconds are random enough for that. */
static int64_t after_pause(unsigned n_earlier)
{
    int64_t ms = MIN(PAUSE_MS_MIN << MIN(n_earlier, 4), PAUSE_MS_MAX);
    return channel_now_ms() + ms - clock_boot_ns() % (ms / 2 + 1);
}

/* ---- Failures ---- */

void exchange_note_error(struct exchange *x, enum error_rank rank, const char *message)
{
    if (rank < x->error_rank)
        return;
    x->error_rank = rank;
    snprintf(x->error, sizeof x->error, "%.*s", LEADER_CONN_MESSAGE_MAX - 1, message);
}

static void note_failure(struct exchange *x, const struct leader_conn *s, int node)
{
    bool has_replied = s->cause != CAUSE_OTHER && s->cause != CAUSE_TLS_UNANSWERED && s->cause != CAUSE_UNRESOLVED &&
                       s->cause != CAUSE_CLOSED;
    if (!s->nodes.all[node].is_configured && (!has_replied || s->cause == CAUSE_WRONG_SERVER))
        exchange_note_error(x, RANK_LEARNED, s->message);
    else
        exchange_note_error(x, has_replied ? RANK_HANDSHAKE : RANK_CONNECTION, s->message);
    x->nodes[node].has_failed_tls = cause_is_tls_failure(s->cause);
}

/* The next node after `node` that could take the request now or with a new connection; -1: there is none. */
static int next_node(struct exchange *x, struct leader_conn *s, int node)
{
    for (int i = 1; i <= s->nodes.n; i++) {
        int next = (node + i) % s->nodes.n;
        const struct node_conn *c = leader_conn_find(s, next);
        if (node_list_is_usable(&s->nodes, next) &&
            (c != NULL ? node_conn_is_idle(c) : is_due(x, x->nodes[next].retry_ms)))
            return next;
    }
    return -1;
}

void exchange_leave(struct exchange *x, struct leader_conn *s, int node)
{
    client_group_reload(s->group);
    node_list_shun(&s->nodes, node);
    int next = s->at == node ? next_node(x, s, node) : -1;
    s->at = next >= 0 ? next : s->at;
}

static bool are_all_foreign(const struct exchange *x, const struct leader_conn *s)
{
    for (int i = 0; i < s->nodes.n; i++)
        if (s->nodes.all[i].is_configured && !x->nodes[i].is_foreign)
            return false;
    return true;
}

/* A learned server may not be ours, so its errors never end the exchange. */
static bool is_fatal(const struct exchange *x, const struct leader_conn *s, int node, int rc)
{
    if (rc == CLIENT_EDENIED)
        return s->nodes.all[node].is_configured && !leader_conn_is_connected(s);
    return rc == CLIENT_ENOMEM || (rc == CLIENT_EPROTOCOL && are_all_foreign(x, s));
}

static void close_failed(struct exchange *x, struct node_conn *c)
{
    x->has_lost_copy |= is_copy(c) && node_conn_has_delivered(c);
    if (x->accepts_part && is_copy(c) && c->replies.len > 0 && x->replies[0] == NULL) {
        node_conn_take_replies(c, x->replies);
        x->rc = CLIENT_EUNAVAILABLE;
    }
    node_conn_close(c);
}

/* Closes a connection that has failed with an enum client_err. Does nothing for 0. */
static void check(struct exchange *x, struct leader_conn *s, struct node_conn *c, int rc)
{
    if (rc == 0)
        return;
    int node = c->node;
    bool was_copy = is_copy(c);
    bool may_log_in_again = rc == CLIENT_EDENIED && leader_conn_has_newer_login(s, c);
    close_failed(x, c);
    note_failure(x, s, node);
    x->wake_ms = 0;
    if (may_log_in_again)
        return;
    x->n_failures += was_copy || !leader_conn_is_connected(s);
    x->nodes[node].is_foreign = rc == CLIENT_EPROTOCOL;
    x->nodes[node].retry_ms =
        rc == CLIENT_EDENIED ? x->now_ms + DENIED_PAUSE_MS : after_pause(x->nodes[node].n_failures);
    x->nodes[node].n_failures += x->nodes[node].n_failures < UINT8_MAX;
    s->nodes.all[node].is_alias = false;
    exchange_leave(x, s, node);
    if (is_fatal(x, s, node, rc) || (was_copy && rc == CLIENT_EPROTOCOL))
        x->rc = rc;
    else if (x->has_lost_copy && !x->is_repeatable)
        x->rc = CLIENT_EUNKNOWN;
}

/* An attempt may have had almost no time, so its timeout must not hide an earlier error of its node. */
static void time_out(struct exchange *x, struct leader_conn *s, struct node_conn *c, const char *why)
{
    if (c->state == NODE_CONN_RESOLVING)
        channel_fail(&c->channel, CHANNEL_EDEADLINE, CAUSE_UNRESOLVED, resolver_strerror(RESOLVER_PENDING));
    else
        channel_fail(&c->channel, CHANNEL_EDEADLINE, CAUSE_OTHER, why);
    leader_conn_from_channel(s, c->node, &c->channel, CHANNEL_EDEADLINE);
    if (x->nodes[c->node].n_failures == 0)
        note_failure(x, s, c->node);
}

/* Closing a connection ends its request at the node. Connections that are coming up are kept for the next exchange. */
void exchange_stop(struct exchange *x, struct leader_conn *s, const char *why)
{
    if (x->error[0] == '\0')
        exchange_note_error(x, RANK_LEARNED, why);
    for (struct node_conn *c = s->conns; c < end_of(s); c++)
        if (is_coming_up(c))
            time_out(x, s, c, why);
    for (struct node_conn *c = s->conns; c < end_of(s); c++) {
        if (!is_copy(c))
            continue;
        time_out(x, s, c, why);
        exchange_leave(x, s, c->node);
        close_failed(x, c);
    }
    x->rc = x->has_lost_copy && !x->is_repeatable ? CLIENT_EUNKNOWN : CLIENT_EUNAVAILABLE;
    x->n_failures++;
}

/* ---- Connecting ---- */

/* NULL: all slots are in use. */
static struct node_conn *connect_to(struct exchange *x, struct leader_conn *s, int node)
{
    struct node_conn *c = s->conns;
    while (c < end_of(s) && c->state != NODE_CONN_CLOSED)
        c++;
    if (c == end_of(s))
        return NULL;
    node_conn_open(c, s, node);
    x->wake_ms = 0;
    return c;
}

/* Adds a spare connection to a node whose others are silent. The first one goes on however long it takes. Beyond one
 * spare for each address of the host, a new spare can only replace one that the host has not accepted. More TLS
 * handshakes would slow down a node that is short of CPU even further. */
static void connect_again(struct exchange *x, struct leader_conn *s, int node)
{
    struct node_conn *latest = NULL, *spare = NULL;
    unsigned n = 0;
    for (struct node_conn *c = s->conns; c < end_of(s); c++) {
        if (c->state == NODE_CONN_CLOSED || c->node != node)
            continue;
        bool may_need_spare = c->channel.is_connecting || (is_coming_up(c) && c->n_endpoints > 1);
        if (c->state == NODE_CONN_RESOLVING || !(may_need_spare || s->is_heartbeat))
            return;
        n++;
        latest = latest == NULL || c->progress_ms > latest->progress_ms ? c : latest;
        spare = c->is_spare && c->channel.is_connecting ? c : spare;
    }
    if (n == 0 || (n > latest->n_endpoints && spare == NULL) || !is_due(x, x->nodes[node].retry_ms) ||
        !is_due(x, after_silence(x, latest, handshake_delay_ms(s) + (n < latest->n_endpoints ? 0 : RECONNECT_MS))))
        return;
    if (n > latest->n_endpoints)
        node_conn_close(spare);
    client_group_reload(s->group);
    if ((spare = connect_to(x, s, node)) != NULL)
        spare->is_spare = true;
}

/* Starts one more connection, once all that are coming up are slow. */
static void connect_next(struct exchange *x, struct leader_conn *s)
{
    for (const struct node_conn *c = s->conns; c < end_of(s); c++)
        if (is_coming_up(c) && !is_due(x, after_silence(x, c, handshake_delay_ms(s))))
            return;
    int next = next_node(x, s, s->at);
    if (next >= 0) {
        connect_to(x, s, next);
        return;
    }
    for (int node = 0; node < s->nodes.n; node++)
        if (node_list_is_usable(&s->nodes, node))
            connect_again(x, s, node);
}

/* ---- Checking the cluster ---- */

static void survey(struct exchange *x, struct leader_conn *s, int node)
{
    struct node_conn *c = leader_conn_find(s, node);
    if (c != NULL || (c = connect_to(x, s, node)) != NULL)
        c->is_surveyed = true;
}

/* Has every surveyed node identified itself, failed, or been silent for so long? */
static bool is_survey_over(struct exchange *x, struct leader_conn *s, int64_t silence_ms)
{
    for (const struct node_conn *c = s->conns; c < end_of(s); c++)
        if (is_coming_up(c) && c->is_surveyed && !is_due(x, after_silence(x, c, silence_ms)))
            return false;
    return true;
}

void exchange_search(struct exchange *x, struct leader_conn *s, const struct node_conn *c, bool is_thorough)
{
    for (int node = 0; node < s->nodes.n; node++)
        if (cluster_pin_suspects(s, c, node, is_thorough) && node_list_is_trusted(&s->nodes, node))
            survey(x, s, node);
}

static void admit(struct exchange *x, struct leader_conn *s, struct node_conn *c)
{
    node_conn_admit(c);
    c->is_surveyed = false;
    s->nodes.all[c->node].is_alias = true;
    if (c->asked_ms >= x->began_ms)
        client_group_note_latency(s->group, LATENCY_ROUND_TRIP, x->now_ms - c->asked_ms);
    for (struct node_conn *other = s->conns; other < end_of(s); other++)
        if (other->state == NODE_CONN_READY && !cluster_pin_allows(s, other))
            check(x, s, other, leader_conn_fail(s, other->node, CAUSE_OTHER, "another cluster has taken over"));
    discovery_learn(s, c);
    if (!x->is_searching && !s->is_heartbeat && !client_group_was_served(s->group) && s->reported[0] == '\0') {
        x->is_searching = true;
        exchange_search(x, s, c, true);
    }
}

/* The second pass judges the doubtful nodes, when those of the client's own cluster have been admitted. */
static void check_clusters(struct exchange *x, struct leader_conn *s)
{
    for (int pass = 0; pass < 2; pass++) {
        for (struct node_conn *c = s->conns; c < end_of(s); c++) {
            if (c->state != NODE_CONN_IDENTIFIED)
                continue;
            enum pin_verdict verdict = cluster_pin_judge(s, c, pass == 1 && is_survey_over(x, s, NEXT_MS_MAX));
            bool begins_survey = verdict == PIN_DOUBTFUL && !c->is_surveyed;
            for (int node = 0; begins_survey && node < s->nodes.n; node++)
                if (node_list_is_usable(&s->nodes, node))
                    survey(x, s, node);
            if (verdict == PIN_ADMITTED)
                admit(x, s, c);
            check(x, s, c, verdict == PIN_REJECTED ? CLIENT_EUNAVAILABLE : 0);
        }
    }
}

/* ---- Sending ---- */

/* A request that blocks at the preferred node needs no other connection meanwhile. */
static void send_copy(struct exchange *x, struct leader_conn *s, struct node_conn *c)
{
    check(x, s, c, node_conn_send(c, s, &x->request));
    if (x->first_sent_ms == 0)
        x->first_sent_ms = c->sent_ms;
    is_due(x, next_copy_ms(x, s));
    for (struct node_conn *other = s->conns; x->wait_ms > 0 && c->node == s->preferred && other < end_of(s); other++)
        if (node_conn_is_idle(other))
            node_conn_close(other);
}

static void send_handshake(struct exchange *x, struct leader_conn *s, struct node_conn *c)
{
    bool adds_request = x->is_harmless && s->nodes.all[c->node].is_configured && x->first_sent_ms == 0;
    check(x, s, c, node_conn_handshake(c, s, adds_request ? &x->request : NULL));
    if (adds_request)
        x->first_sent_ms = c->sent_ms;
}

/* Sends a copy to the node, or connects to it. Returns the connection if that is still coming up, or has the copy. */
static const struct node_conn *offer(struct exchange *x, struct leader_conn *s, int node)
{
    struct node_conn *c = leader_conn_find(s, node);
    if (c == NULL)
        return is_due(x, x->nodes[node].retry_ms) ? connect_to(x, s, node) : NULL;
    if (!node_conn_is_idle(c))
        return is_coming_up(c) ? c : NULL;
    send_copy(x, s, c);
    return c;
}

/* A blocked request is silent on purpose, so only the heartbeat can tell that its node has failed. */
static bool needs_copy_at_home(const struct exchange *x, const struct leader_conn *s)
{
    return s->home >= 0 && x->is_repeatable && x->kind != EXCHANGE_AT_NODE && exchange_count_copies(s) > 0 &&
           (x->wait_ms > 0 || s->home != x->first_home) && node_list_is_usable(&s->nodes, s->home);
}

/* A short program gains nothing from a second handshake with the leader, unless its request runs or waits there. */
static void follow_leader(const struct exchange *x, struct leader_conn *s)
{
    const struct node_conn *c = leader_conn_find(s, s->at);
    if (s->home >= 0 || s->is_heartbeat || (x->kind != EXCHANGE_AT_NODE && x->wait_ms == 0) || x->first_sent_ms != 0 ||
        c == NULL || c->state != NODE_CONN_READY || s->preferred >= 0)
        return;
    leader_conn_follow(s, c);
    if (node_list_is_trusted(&s->nodes, s->preferred))
        s->at = s->preferred;
}

/* How long the request waits for a silent connection to the node of first choice, although another one is idle. */
static int64_t loyalty_ms(const struct exchange *x, const struct leader_conn *s)
{
    return x->kind == EXCHANGE_AT_NODE ? NEXT_MS_MAX : x->kind == EXCHANGE_PROBE ? handshake_delay_ms(s) : NEXT_MS;
}

static void dispatch(struct exchange *x, struct leader_conn *s)
{
    if (needs_copy_at_home(x, s) && is_due(x, x->rest_ms))
        offer(x, s, s->home);
    if (!is_due(x, next_copy_ms(x, s)))
        return;
    if (x->last_send_ms != 0 && x->now_ms > x->last_send_ms) {
        exchange_stop(x, s, "timed out");
        return;
    }
    follow_leader(x, s);
    const struct node_conn *first = offer(x, s, s->at);
    if (first != NULL && !is_coming_up(first))
        return;
    struct node_conn *idle = s->conns;
    while (idle < end_of(s) && !(node_conn_is_idle(idle) && node_list_is_usable(&s->nodes, idle->node)))
        idle++;
    if (idle == end_of(s))
        connect_next(x, s);
    else if (first == NULL || is_due(x, after_silence(x, first, loyalty_ms(x, s))))
        send_copy(x, s, idle);
}

/* ---- Receiving ---- */

static bool take_replies(struct exchange *x, struct leader_conn *s)
{
    struct node_conn *c = s->conns;
    while (c < end_of(s) && !(is_copy(c) && c->n_expected == 0))
        c++;
    if (c == end_of(s))
        return false;
    node_conn_take_replies(c, x->replies);
    if (is_measured(x) && x->request.n > 0 && x->wait_ms == 0)
        client_group_note_latency(s->group, (enum latency)x->kind, x->now_ms - c->sent_ms);
    x->conn = c;
    c->is_spare = false;
    s->at = c->node;
    s->nodes.all[c->node].address.first_endpoint = c->endpoint;
    memcpy(s->reported, c->cluster, sizeof s->reported);
    return true;
}

/* `moves_fd` wakes the exchange when the heartbeat goes to another node. */
static void wait_and_advance(struct exchange *x, struct leader_conn *s, int moves_fd)
{
    struct pollfd fds[LEADER_CONN_CONNS_MAX + 2];
    unsigned n = 0;
    for (unsigned i = 0; i < LEADER_CONN_CONNS_MAX; i++) {
        const struct node_conn *c = &s->conns[i];
        if (c->state == NODE_CONN_RESOLVING)
            is_due(x, x->now_ms + 1 + MIN((x->now_ms - c->progress_ms) / 4, LOOKUP_POLL_MS_MAX));
        fds[i] = c->state != NODE_CONN_CLOSED ? channel_pollfd(&c->channel) : (struct pollfd){.fd = -1};
        n = c->state != NODE_CONN_CLOSED ? i + 1 : n;
    }
    fds[n] = (struct pollfd){.fd = moves_fd, .events = POLLIN};
    int n_ready = channel_poll(fds, n + 1, x->wake_ms);
    x->now_ms = channel_now_ms();
    if (n_ready < 0) {
        exchange_stop(x, s, "interrupted");
        return;
    }
    for (unsigned i = 0; i < n && x->rc == 0; i++) {
        struct node_conn *c = &s->conns[i];
        if (c->state != NODE_CONN_CLOSED)
            check(x, s, c, node_conn_advance(c, s, fds[i].revents));
        if (c->state == NODE_CONN_CONNECTED)
            send_handshake(x, s, c);
    }
}

/* ---- The exchange ---- */

void exchange_begin(struct exchange *x, struct leader_conn *s)
{
    x->began_ms = x->now_ms = channel_now_ms();
    client_group_update(s->group, s);
    x->first_home = s->home;
    for (struct node_conn *c = s->conns; c < end_of(s); c++) {
        bool is_stuck =
            c->state != NODE_CONN_CLOSED && !node_conn_is_idle(c) && x->now_ms > c->progress_ms + LEFTOVER_MS_MAX;
        if (is_stuck)
            node_list_shun(&s->nodes, c->node);
        if (is_stuck || (c->state == NODE_CONN_READY && !cluster_pin_allows(s, c)) ||
            (node_conn_is_idle(c) && !channel_is_quiet(&c->channel)))
            node_conn_close(c);
        else if (x->kind == EXCHANGE_PROBE && node_conn_is_idle(c))
            check(x, s, c, node_conn_handshake(c, s, NULL));
    }
    if (s->preferred >= 0 && node_list_is_trusted(&s->nodes, s->preferred))
        s->at = s->preferred;
}

enum exchange_status exchange_step(struct exchange *x, struct leader_conn *s)
{
    x->now_ms = channel_now_ms();
    x->wake_ms = x->deadline_ms;
    bool watches_home = !s->is_heartbeat && node_list_count_usable(&s->nodes) > 1 && is_due(x, x->began_ms + NEXT_MS);
    int moves_fd = watches_home ? client_group_moves_fd(s->group) : -1;
    client_group_update(s->group, s);
    while (!node_list_is_usable(&s->nodes, s->at))
        s->at = (s->at + 1) % s->nodes.n;
    check_clusters(x, s);
    if (x->rc == 0 && x->kind != EXCHANGE_LISTEN && (!x->is_searching || is_survey_over(x, s, handshake_delay_ms(s)))) {
        if (take_replies(x, s))
            return EXCHANGE_REPLIED;
        if (x->now_ms < x->deadline_ms)
            dispatch(x, s);
        if (x->request.n == 0 && take_replies(x, s))
            return EXCHANGE_REPLIED;
    }
    if (x->rc == 0 && x->now_ms >= x->deadline_ms)
        exchange_stop(x, s, "timed out");
    if (x->rc == 0)
        wait_and_advance(x, s, moves_fd);
    return x->rc == 0 ? EXCHANGE_PENDING : EXCHANGE_FAILED;
}

/* If our deadline cut off a write that would have been rejected once more, its outcome would be unknown. So a request
 * that is not repeatable is sent only while there is time for another rejection. */
void exchange_retry(struct exchange *x, struct leader_conn *s)
{
    int64_t last_send_ms = x->deadline_ms - (x->now_ms - x->conn->sent_ms) - 1;
    if (!x->is_repeatable)
        x->last_send_ms = x->last_send_ms == 0 ? last_send_ms : MIN(x->last_send_ms, last_send_ms);
    x->rest_ms = after_pause(x->n_retries++);
    x->n_failures++;
    exchange_leave(x, s, x->conn->node);
    x->conn = NULL;
}

bool exchange_log_in_again(struct exchange *x, struct leader_conn *s)
{
    if (!leader_conn_has_newer_login(s, x->conn))
        return false;
    node_conn_close(x->conn);
    x->conn = NULL;
    return true;
}

/* A slow connection to the preferred node is kept, because it is likely to be the best one again. */
void exchange_end(struct exchange *x, struct leader_conn *s)
{
    for (struct node_conn *c = s->conns; c < end_of(s); c++) {
        if (c->state == NODE_CONN_CLOSED || c == x->conn)
            continue;
        bool is_preferred =
            c->node == s->preferred && c == leader_conn_find(s, c->node) && x->conn != NULL && x->conn->node != c->node;
        bool is_awaited = is_coming_up(c) && s->is_heartbeat && c->is_surveyed;
        if (x->conn == NULL ? !is_copy(c) : is_preferred || is_awaited)
            node_conn_forget_request(c);
        else
            node_conn_close(c);
    }
}
