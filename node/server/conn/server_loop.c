/* server_loop.c - the server's work in each iteration of the event loop, and once a second.
 *
 * A connection with new output or with held requests is *dirty*. Just before the loop polls, the server visits each
 * dirty connection, so all replies of one iteration leave with one system call per connection. The list holds a
 * reference, because a connection may close before its visit. While work remains, an idle handle keeps the poll from
 * blocking. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/audit.h"
#include "node/server/conn/tracker.h"
#include "node/server/member/node.h"
#include "node/server/tls/trust.h"

#define CRON_MS 1000
#define VISITS_A_KEEP_ALIVE 8

static void on_idle(uv_idle_t *handle)
{
    (void)handle;
}

void server_keep_awake(struct server *s)
{
    if (!s->closing)
        uv_idle_start(&s->idle, on_idle);
}

void server_mark_dirty(struct server *s, struct conn *c)
{
    if (c->links.is_dirty)
        return;
    c->links.is_dirty = true;
    conn_ref(c);
    SLIST_INSERT_HEAD(&s->dirty, c, links.dirty);
    server_keep_awake(s);
}

/* Empties the list. Returns true if a connection ran requests. */
static bool visit_dirty(struct server *s)
{
    bool ran = false;
    unsigned n = 0;
    struct conn *c = SLIST_FIRST(&s->dirty);
    SLIST_INIT(&s->dirty);
    for (struct conn *next; c != NULL; c = next) {
        next = SLIST_NEXT(c, links.dirty);
        c->links.is_dirty = false;
        ran |= !s->closing && conn_tick(c);
        if (!s->closing && ++n % VISITS_A_KEEP_ALIVE == 0)
            node_keep_alive(s->node);
        conn_unref(c);
    }
    return ran;
}

static void on_prepare(uv_prepare_t *handle)
{
    struct server *s = handle->data;
    server_announce_new_member(s);
    login_watch(s, &s->logins);
    server_check_waits(s);
    s->handshake_reads = 0;
    if (visit_dirty(s) || !SLIST_EMPTY(&s->dirty))
        server_keep_awake(s); /* Requests that ran just now may need another iteration to leave the node. */
    else
        uv_idle_stop(&s->idle);
}

static void on_cron(uv_timer_t *timer)
{
    struct server *s = timer->data;
    s->stats.ops_per_second = s->stats.commands - s->stats.commands_before;
    s->stats.commands_before = s->stats.commands;
    audit_cron(s);
    trust_tick();
    trackers_tick(s);
    isolation_tick(s);
    old_logins_tick(s);
    for (struct conn *c = server_first_conn(s), *next; c != NULL; c = next) {
        next = server_next_conn(c);
        conn_cron(c, uv_now(s->loop));
    }
}

void server_start_loop(struct server *s)
{
    uv_prepare_init(s->loop, &s->prepare);
    uv_idle_init(s->loop, &s->idle);
    uv_timer_init(s->loop, &s->cron);
    uv_timer_init(s->loop, &s->wakeup);
    s->prepare.data = s->idle.data = s->cron.data = s->wakeup.data = s;
    s->n_handles += 4;
    uv_prepare_start(&s->prepare, on_prepare);
    uv_timer_start(&s->cron, on_cron, CRON_MS, CRON_MS);
}

void server_stop_loop(struct server *s)
{
    visit_dirty(s);
    uv_close((uv_handle_t *)&s->prepare, server_on_handle_closed);
    uv_close((uv_handle_t *)&s->idle, server_on_handle_closed);
    uv_close((uv_handle_t *)&s->cron, server_on_handle_closed);
    uv_close((uv_handle_t *)&s->wakeup, server_on_handle_closed);
}
