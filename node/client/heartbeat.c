/* heartbeat.c - the thread sleeps before its first request, so a short program never opens the connection.
 * The thread's lock protects `waker` and `cluster`. Everything after them belongs to the thread. */
#include "node/client/heartbeat.h"
#include "node/client/waker.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_BEAT_MS 200
#define BEAT_MS 1100 /* A third of the default TTL is then three beats. */
#define BEAT_MS_MAX 32000
#define SOON_MS 100
#define SEARCH_EVERY_MS 5000
#define RENEWING_MS 30000 /* Until so long after the last session, no node may close the connection to make room. */

struct heartbeat {
    struct thread thread;
    _Atomic bool is_stopping;
    _Atomic bool has_urgent_session; /* It may be due before the thread would wake up. */
    struct keepalives sessions;
    struct waker waker;
    char cluster[CLUSTER_TEXT_MAX]; /* Of a new session, until the thread has turned to that cluster. */

    struct leader_conn leader_conn;
    int64_t beat_ms, pause_ms, search_ms;
    int64_t renewing_ms; /* See RENEWING_MS. */
    int64_t rest_ms;     /* No renewal begins before this time. */
    bool has_renewed;    /* Since the last probe. */
    bool is_probe_early; /* The next probe follows a change of nodes. */
    bool is_resting;
};

static thread_local struct heartbeat *self;

/* The channel calls this function whenever it waits. It also replaces a descriptor that the program has closed. */
static bool should_end(void)
{
    thread_lock(&self->thread);
    waker_open(&self->waker);
    waker_reset(&self->waker);
    channel_wake_on(self->waker.fd);
    thread_unlock(&self->thread);
    return self->is_stopping || (self->is_resting && self->has_urgent_session);
}

/* The preferred node becomes known to the group only once it has answered, because it may be unreachable from here. */
static void publish(struct leader_conn *s, int node, bool serves)
{
    bool is_preferred = node == s->preferred || s->preferred < 0 || !node_list_is_trusted(&s->nodes, s->preferred);
    client_group_set_home(s->group, &s->nodes.all[node].address, serves && is_preferred);
}

/* ---- Probes ---- */

/* A node without a leader may be cut off or removed, so the next probe asks another. */
static void use_identity(struct heartbeat *h, struct exchange *x)
{
    struct leader_conn *s = &h->leader_conn;
    const struct node_conn *c = x->conn;
    int old_preferred = s->preferred;
    bool has_leader = discovery_read_number(c, "leader_id", -1) != 0;
    if (has_leader) {
        cluster_pin_served(s);
        leader_conn_follow(s, c);
    }
    publish(s, c->node, has_leader);
    if (x->now_ms >= h->search_ms && c->cluster[0] != '\0') {
        exchange_search(x, s, c, strstr(c->identity->bytes, ",linked=0") != NULL);
        h->search_ms = x->now_ms + SEARCH_EVERY_MS;
    }
    if (!has_leader) {
        exchange_leave(x, s, c->node);
        s->preferred = s->at;
    }
    h->is_probe_early = !h->is_probe_early && s->preferred != old_preferred && s->preferred != c->node;
}

static void probe(struct heartbeat *h)
{
    struct leader_conn *s = &h->leader_conn;
    struct exchange x = {
        .kind = EXCHANGE_PROBE, .deadline_ms = channel_now_ms() + CLIENT_TIMEOUT_MS_DEFAULT, .is_repeatable = true};
    const struct node_conn *current = leader_conn_find(s, s->at);
    if (current != NULL && current->is_poll && !s->declares_poll)
        leader_conn_disconnect(s);
    exchange_begin(&x, s);
    while (exchange_step(&x, s) == EXCHANGE_PENDING && x.n_failures < (unsigned)node_list_count_usable(&s->nodes))
        ;
    bool is_unwanted = x.conn != NULL ? discovery_read_number(x.conn, "keep_open", 1) == 0
                                      : cause_is_denial(s->cause) || s->cause == CAUSE_MAX_CLIENTS;
    h->is_probe_early &= x.conn != NULL;
    if (x.conn != NULL)
        use_identity(h, &x);
    exchange_end(&x, s);
    if (is_unwanted) /* Nodes log failed logins, and a new connection for every probe is expensive. */
        leader_conn_disconnect(s);
    h->pause_ms = !is_unwanted ? BEAT_MS : h->pause_ms < BEAT_MS_MAX / 2 ? 2 * h->pause_ms : BEAT_MS_MAX;
    h->beat_ms = channel_now_ms() + (h->is_probe_early && !is_unwanted ? SOON_MS : h->pause_ms);
    h->has_renewed = false;
}

/* ---- The thread ---- */

static void adopt_cluster(struct heartbeat *h)
{
    struct leader_conn *s = &h->leader_conn;
    thread_lock(&h->thread);
    if (h->cluster[0] != '\0' && !cluster_may_be_same(h->cluster, s->cluster) &&
        !cluster_supersedes(s->cluster, h->cluster))
        memcpy(s->cluster, h->cluster, sizeof s->cluster);
    h->cluster[0] = '\0';
    thread_unlock(&h->thread);
}

/* A renewal replaces one probe. */
static void renew(struct heartbeat *h, int64_t until_ms)
{
    struct leader_conn *s = &h->leader_conn;
    int node = -1;
    h->rest_ms = keepalives_renew(&h->sessions, s, until_ms, &node);
    if (node >= 0)
        publish(s, node, true);
    if (!h->has_renewed)
        h->beat_ms = channel_now_ms() + BEAT_MS;
    h->has_renewed = true;
}

/* A node closes the connection when it stops, and when a member joins. The next probe then comes soon. */
static void rest(struct heartbeat *h, int64_t until_ms)
{
    struct leader_conn *s = &h->leader_conn;
    struct exchange x = {.kind = EXCHANGE_LISTEN, .deadline_ms = until_ms, .began_ms = channel_now_ms()};
    bool was_connected = leader_conn_is_connected(s);
    h->is_resting = true;
    exchange_step(&x, s);
    h->is_resting = false;
    int64_t soon_ms = channel_now_ms() + SOON_MS / 5 + clock_boot_ns() % (SOON_MS / 5);
    if (was_connected && !leader_conn_is_connected(s) && soon_ms < h->beat_ms)
        h->beat_ms = soon_ms;
}

static void serve(struct heartbeat *h)
{
    h->has_urgent_session = false;
    int64_t now_ms = channel_now_ms(), due_ms = keepalives_due_ms(&h->sessions, h->leader_conn.group);
    bool is_beat = now_ms >= h->beat_ms;
    int64_t until_ms = is_beat ? now_ms + BEAT_MS / 2 : now_ms;
    if (due_ms != INT64_MAX)
        h->renewing_ms = now_ms + RENEWING_MS;
    h->leader_conn.declares_poll = now_ms > h->renewing_ms;
    due_ms = due_ms > h->rest_ms ? due_ms : h->rest_ms;
    adopt_cluster(h);
    if (due_ms <= until_ms && !(is_beat && h->has_renewed))
        renew(h, until_ms);
    else if (is_beat)
        probe(h);
    else
        rest(h, due_ms < h->beat_ms ? due_ms : h->beat_ms);
}

static void *heartbeat_main(void *arg)
{
    self = arg;
    channel_on_signal(should_end);
    while (!self->is_stopping)
        serve(self);
    return NULL;
}

/* ---- The group's side ---- */

struct heartbeat *heartbeat_open(const struct leader_conn *like, const struct node_conn *c)
{
    struct heartbeat *h = calloc(1, sizeof *h);
    if (h == NULL)
        return NULL;
    leader_conn_init_like(&h->leader_conn, like);
    h->leader_conn.is_heartbeat = true;
    if (c != NULL)
        leader_conn_follow(&h->leader_conn, c);
    h->beat_ms = channel_now_ms() + FIRST_BEAT_MS;
    h->search_ms = h->beat_ms + BEAT_MS;
    h->pause_ms = BEAT_MS;
    h->waker = WAKER_CLOSED;
    keepalives_init(&h->sessions);
    thread_init(&h->thread);
    if (waker_open(&h->waker) == 0 && thread_start(&h->thread, heartbeat_main, h))
        return h;
    heartbeat_close(h);
    return NULL;
}

void heartbeat_stop(struct heartbeat *h)
{
    if (h == NULL)
        return;
    thread_lock(&h->thread);
    h->is_stopping = true;
    waker_wake(&h->waker);
    thread_unlock(&h->thread);
    thread_stop(&h->thread);
}

void heartbeat_close(struct heartbeat *h)
{
    if (h == NULL)
        return;
    heartbeat_stop(h);
    thread_release(&h->thread);
    waker_close(&h->waker);
    keepalives_release(&h->sessions);
    leader_conn_release(&h->leader_conn);
    free(h);
}

void heartbeat_abandon(struct heartbeat *h)
{
    if (h == NULL)
        return;
    waker_close(&h->waker);
    leader_conn_visit_channels(&h->leader_conn, channel_abandon);
}

/* The thread looks at the sessions at least four times a second, so only a short TTL needs a wakeup. */
struct keepalive *heartbeat_keep(struct heartbeat *h, const char *cluster, uint64_t session, unsigned ttl_ms,
                                 int64_t renewed_ms)
{
    thread_lock(&h->thread);
    snprintf(h->cluster, sizeof h->cluster, "%s", cluster);
    struct keepalive *k = keepalive_start(&h->sessions, session, ttl_ms, renewed_ms);
    if (ttl_ms < 3 * BEAT_MS && !atomic_exchange(&h->has_urgent_session, true))
        waker_wake(&h->waker);
    thread_unlock(&h->thread);
    return k;
}
