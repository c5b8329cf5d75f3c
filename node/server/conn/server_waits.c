/* server_waits.c - connections that wait: blocked commands, CLIENT PAUSE, and requests that are retried shortly.
 * Every iteration of the event loop checks them. One timer wakes the loop for the earliest deadline. */
#include "node/server/conn/conn_internal.h"
#include <assert.h>

#define RETRY_MS 20

static void on_wakeup(uv_timer_t *timer)
{
    struct server *s = timer->data;
    s->wakeup_ms = UINT64_MAX; /* server_check_waits() runs next, and starts the timer again. */
}

static void wake_loop_at(struct server *s, uint64_t at_ms)
{
    uint64_t now = uv_now(s->loop);
    if (s->closing || at_ms >= s->wakeup_ms)
        return;
    s->wakeup_ms = at_ms;
    uv_timer_start(&s->wakeup, on_wakeup, at_ms > now ? at_ms - now : 0, 0);
}

/* ---- Blocked connections ---- */

static void unlink_blocked(struct server *s, struct conn *c)
{
    if (c->links.is_asleep)
        min_heap_remove(&s->sleepers, &c->links.sleep);
    else
        LIST_REMOVE(c, links.blocked);
    c->links.is_asleep = false;
}

void server_add_blocked(struct server *s, struct conn *c, uint64_t deadline_ms)
{
    assert(!c->links.is_blocked);
    c->links.is_blocked = true;
    LIST_INSERT_HEAD(&s->blocked, c, links.blocked);
    s->n_blocked++;
    wake_loop_at(s, deadline_ms);
}

void server_remove_blocked(struct server *s, struct conn *c)
{
    if (!c->links.is_blocked)
        return;
    c->links.is_blocked = false;
    unlink_blocked(s, c);
    s->n_blocked--;
}

void server_sleep_blocked(struct server *s, struct conn *c, uint64_t until_ms)
{
    assert(c->links.is_blocked);
    unlink_blocked(s, c);
    c->links.is_asleep = true;
    min_heap_add(&s->sleepers, &c->links.sleep, until_ms);
    wake_loop_at(s, until_ms);
}

void server_wake_blocked(struct server *s, struct conn *c)
{
    if (!c->links.is_asleep)
        return;
    unlink_blocked(s, c);
    LIST_INSERT_HEAD(&s->blocked, c, links.blocked);
    server_keep_awake(s);
}

size_t server_n_blocked(const struct server *s)
{
    size_t n = s->n_blocked;
    if (s->pause_until_ms != 0)
        for (const struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
            n += c->input.hold == HOLD_PAUSE || c->input.hold == HOLD_WRITE_PAUSE;
    return n;
}

/* ---- CLIENT PAUSE and retries ---- */

static void mark_all_dirty(struct server *s)
{
    for (struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
        server_mark_dirty(s, c);
}

bool server_is_paused(struct server *s, bool is_write)
{
    return s->pause_until_ms != 0 && uv_now(s->loop) < s->pause_until_ms && (is_write || !s->pause_writes_only);
}

void server_pause(struct server *s, uint64_t until_ms, bool writes_only)
{
    s->pause_until_ms = until_ms;
    s->pause_writes_only = writes_only;
    wake_loop_at(s, until_ms);
}

void server_unpause(struct server *s)
{
    s->pause_until_ms = 0;
    mark_all_dirty(s);
}

void server_retry_held_soon(struct server *s)
{
    if (s->retry_ms != 0)
        return;
    s->retry_ms = uv_now(s->loop) + RETRY_MS;
    wake_loop_at(s, s->retry_ms);
}

/* ---- Each iteration ---- */

static void renew_wakeup(struct server *s)
{
    for (struct conn *c = LIST_FIRST(&s->blocked); c != NULL; c = LIST_NEXT(c, links.blocked))
        wake_loop_at(s, c->wait.until_ms);
    wake_loop_at(s, min_heap_key(&s->sleepers));
    if (s->pause_until_ms != 0)
        wake_loop_at(s, s->pause_until_ms);
    if (s->retry_ms != 0)
        wake_loop_at(s, s->retry_ms);
}

void server_check_waits(struct server *s)
{
    if (s->n_blocked == 0 && s->pause_until_ms == 0 && s->retry_ms == 0)
        return;
    uint64_t now = uv_now(s->loop);
    for (struct min_heap_link *x; (x = min_heap_up_to(&s->sleepers, now)) != NULL;)
        server_wake_blocked(s, min_heap_entry(x, struct conn, links.sleep));
    for (struct conn *c = LIST_FIRST(&s->blocked), *next; c != NULL; c = next) {
        next = LIST_NEXT(c, links.blocked);
        conn_check_blocked(c, now);
    }
    if (s->pause_until_ms != 0 && now >= s->pause_until_ms)
        server_unpause(s);
    if (s->retry_ms != 0 && now >= s->retry_ms) {
        s->retry_ms = 0; /* A connection that is still held asks for another retry. */
        mark_all_dirty(s);
    }
    if (s->wakeup_ms == UINT64_MAX)
        renew_wakeup(s);
}
