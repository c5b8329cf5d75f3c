/* wait.c - a local command whose reply comes later. Its connection runs no other request meanwhile. */
#include "node/server/cluster/manual_clock.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/reply.h"
#include "node/server/member/node.h"

#define EAGER_MS 100 /* For WAIT_BACKING_OFF, which is then checked at intervals that grow with its age, */
#define INTERVAL_MS_MAX 250

bool conn_is_waiting(const struct conn *c)
{
    return (c->wait.answer != NULL && c->wait.kind != WAIT_FOR_PEERS) || pipeline_is_blocked(&c->pipeline);
}

void conn_delay(struct conn *c, unsigned ms)
{
    c->delayed_until_ms = conn_now_ms(c) + ms;
}

bool conn_is_delayed(struct conn *c)
{
    if (c->delayed_until_ms == 0 || conn_now_ms(c) >= c->delayed_until_ms)
        return false;
    server_retry_held_soon(c->server);
    return true;
}

static void sleep_if_possible(struct conn *c, uint64_t now_ms)
{
    const struct conn_wait *w = &c->wait;
    uint64_t age_ms = now_ms - w->since_ms,
             next_ms = now_ms + (age_ms / 8 < INTERVAL_MS_MAX ? age_ms / 8 : INTERVAL_MS_MAX);
    if (w->kind == WAIT_FOR_PEERS || (w->kind == WAIT_WOKEN && w->manual_until_ms == 0))
        server_sleep_blocked(c->server, c, w->until_ms);
    else if (w->kind == WAIT_BACKING_OFF && age_ms >= EAGER_MS)
        server_sleep_blocked(c->server, c, next_ms < w->until_ms ? next_ms : w->until_ms);
}

void conn_wait(struct conn *c, struct conn_wait w, uint64_t timeout_ms)
{
    if (w.kind == WAIT_FOR_PEERS)
        timeout_ms = conn_timeout_ms(c);
    if (w.kind == WAIT_WOKEN && timeout_ms != 0 && node_manual_clock(c->node) != NULL &&
        !c->server->config->manual_clock_runs)
        w.manual_until_ms = node_clock_ms(c->node) + timeout_ms;
    w.since_ms = conn_now_ms(c);
    w.until_ms = timeout_ms == 0 || w.manual_until_ms != 0 ? UINT64_MAX : w.since_ms + timeout_ms;
    c->wait = w;
    server_add_blocked(c->server, c, w.until_ms);
    sleep_if_possible(c, w.since_ms);
}

void conn_wake(struct conn *c)
{
    server_wake_blocked(c->server, c);
}

void conn_forget_wait(struct conn *c)
{
    if (c->wait.answer == NULL)
        return;
    c->wait.release(c->wait.ctx);
    c->wait = (struct conn_wait){0};
    server_remove_blocked(c->server, c);
}

/* The reply begins at `mark`. */
static void end_wait(struct conn *c, size_t mark)
{
    conn_forget_wait(c);
    server_mark_dirty(c->server, c);
    conn_seal(c, mark);
}

void conn_check_blocked(struct conn *c, uint64_t now_ms)
{
    const struct conn_wait *w = &c->wait;
    size_t mark = c->out.len;
    bool has_timed_out =
        now_ms >= w->until_ms ||
        (w->manual_until_ms != 0 && manual_clock_has_reached(node_manual_clock(c->node), w->manual_until_ms));
    if (w->answer(w->ctx, &c->out, c->facts.proto, c->node, has_timed_out))
        end_wait(c, mark);
    else
        sleep_if_possible(c, now_ms);
}

static bool can_end_early(const struct conn_wait *w)
{
    return w->answer != NULL && w->kind != WAIT_FOR_PEERS && w->kind != WAIT_FOR_MEMBERS;
}

void conn_fail_wait(struct conn *c, enum request_failure why)
{
    size_t mark = c->out.len;
    if (!can_end_early(&c->wait))
        return;
    reply_failure(&c->out, c->pipeline.requests, why);
    end_wait(c, mark);
}

bool conn_unblock(struct conn *c, bool with_error)
{
    if (!can_end_early(&c->wait))
        return pipeline_unblock(&c->pipeline, with_error);
    if (with_error) {
        conn_fail_wait(c, REQUEST_UNBLOCKED_BY_CLIENT);
    } else {
        c->wait.until_ms = conn_now_ms(c);
        conn_check_blocked(c, c->wait.until_ms);
    }
    return true;
}
