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

static void unlink_blocked(struct server *s, struct server_link *link)
{
    if (link->is_asleep)
        min_heap_remove(&s->sleepers, &link->sleep);
    else
        LIST_REMOVE(link, blocked);
    link->is_asleep = false;
}

void server_add_blocked(struct server *s, struct conn *c, uint64_t deadline_ms)
{
    struct server_link *link = &c->link;
    assert(!link->is_blocked);
    link->is_blocked = true;
    LIST_INSERT_HEAD(&s->blocked, link, blocked);
    s->n_blocked++;
    wake_loop_at(s, deadline_ms);
}

void server_remove_blocked(struct server *s, struct conn *c)
{
    struct server_link *link = &c->link;
    if (!link->is_blocked)
        return;
    link->is_blocked = false;
    unlink_blocked(s, link);
    s->n_blocked--;
}

void server_sleep_blocked(struct server *s, struct conn *c, uint64_t until_ms)
{
    struct server_link *link = &c->link;
    assert(link->is_blocked);
    unlink_blocked(s, link);
    link->is_asleep = true;
    min_heap_add(&s->sleepers, &link->sleep, until_ms);
    wake_loop_at(s, until_ms);
}

void server_wake_blocked(struct server *s, struct conn *c)
{
    struct server_link *link = &c->link;
    if (!link->is_asleep)
        return;
    unlink_blocked(s, link);
    LIST_INSERT_HEAD(&s->blocked, link, blocked);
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

void server_look_for_room(struct server *s)
{
    if (s->retry_ms != 0)
        return;
    s->retry_ms = uv_now(s->loop) + RETRY_MS;
    wake_loop_at(s, s->retry_ms);
}

/* ---- Each iteration ---- */

static void renew_wakeup(struct server *s)
{
    for (struct server_link *link = LIST_FIRST(&s->blocked); link != NULL; link = LIST_NEXT(link, blocked))
        wake_loop_at(s, link->conn->wait.until_ms);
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
        server_wake_blocked(s, min_heap_entry(x, struct server_link, sleep)->conn);
    for (struct server_link *link = LIST_FIRST(&s->blocked), *next; link != NULL; link = next) {
        next = LIST_NEXT(link, blocked);
        conn_check_blocked(link->conn, now);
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
