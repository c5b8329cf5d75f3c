/* deferral.c - how long each write may wait. */
#include "node/server/requests/requests_internal.h"
#include "store/coordination/lock.h"
#include "store/ops/op_table.h"

#define RENEWAL_MS_MAX 100
#define RENEWAL_TTL_SHARE 100 /* A renewal waits for at most a hundredth of its session's TTL. */
#define IDLE_SHARE 10         /* And for at most a tenth of the time since its connection's last reply. */
#define DEADLINE_SHARE 10     /* No write waits for more than a tenth of its timeout. */
#define LOCK_MS 2             /* Short, because a request at another node may reach the log first meanwhile. */
#define LOCK_WAITERS_MIN 8

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t ms_from(uint64_t from_ms, uint64_t to_ms)
{
    return to_ms > from_ms ? to_ms - from_ms : 0;
}

/* A renewal waits only if another one is likely to follow in that time, and never in the second half of the TTL. */
static uint64_t renewal_slack_ms(struct requests *q, uint64_t session, uint64_t idle_ms, uint64_t now_ms)
{
    uint64_t ttl_ms, expire_ms, previous_ms = q->deferral.renewal_ms;
    if (!store_session_times(q->store, session, &ttl_ms, &expire_ms) || expire_ms < q->clock_ms(q->ctx) + ttl_ms / 2)
        return 0;
    uint64_t slack_ms = least(RENEWAL_MS_MAX, least(ttl_ms / RENEWAL_TTL_SHARE, idle_ms / IDLE_SHARE));
    q->deferral.renewal_ms = now_ms;
    return previous_ms != 0 && now_ms < previous_ms + slack_ms ? slack_ms : 0;
}

/* After a release, the last holder often queues again. Alone, that request would make the next release wait for an
 * extra commit. */
static uint64_t lock_slack_ms(struct requests *q, const struct command *c)
{
    if (!lock_request_queues(c))
        return 0;
    return store_lock_waiters(q->store, c->args[0]) >= LOCK_WAITERS_MIN ? LOCK_MS : 0;
}

static uint64_t slack_ms(struct requests *q, const struct conn *conn, struct bytes command, uint64_t deadline_ms)
{
    enum command_op op = op_inside(command.base, command.len);
    if (op != OP_SESSION_KEEPALIVE && op != OP_LOCK_ACQUIRE)
        return 0;
    while (command_op_at(command.base, command.len) != op)
        command.base = command_first_arg(command.base, command.len, &command.len);
    struct command c = {0};
    size_t used;
    uint64_t now_ms = q->now_ms(q->ctx), ms = 0;
    /* A connection's turn ends one timeout after its last reply, and the deadline is one timeout from now. */
    uint64_t idle_ms = ms_from(q->conns->turn_ends_ms(conn), deadline_ms);
    if (command_decode(command.base, command.len, &c, &used) == 0 && c.n_nums > 0)
        ms = op == OP_LOCK_ACQUIRE ? lock_slack_ms(q, &c) : renewal_slack_ms(q, (uint64_t)c.nums[0], idle_ms, now_ms);
    command_release(&c);
    return least(ms, ms_from(now_ms, deadline_ms) / DEADLINE_SHARE);
}

void deferral_add(struct requests *q, const struct conn *c, struct bytes command, uint64_t deadline_ms)
{
    bool is_first = q->gather_writes->n == 1;
    if (!is_first && q->deferral.until_ms == 0)
        return;
    uint64_t ms = slack_ms(q, c, command, deadline_ms);
    if (ms == 0)
        deferral_end(q);
    else
        q->deferral.until_ms = least(q->now_ms(q->ctx) + ms, is_first ? UINT64_MAX : q->deferral.until_ms);
}

/* The wait was deliberate, so it does not count as time in the queue. */
void deferral_end(struct requests *q)
{
    if (q->deferral.until_ms != 0 && q->gather_writes != NULL)
        trace_gathers(q, q->gather_writes);
    q->deferral.until_ms = 0;
}

void deferral_expire(struct requests *q)
{
    if (q->deferral.until_ms != 0 && q->now_ms(q->ctx) >= q->deferral.until_ms)
        deferral_end(q);
}

uint64_t deferral_left_ms(const struct requests *q)
{
    return q->deferral.until_ms == 0 ? UINT64_MAX : ms_from(q->now_ms(q->ctx), q->deferral.until_ms);
}
