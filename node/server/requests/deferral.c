/* deferral.c - how long each write may wait. */
#include "node/server/requests/requests_internal.h"
#include "store/base/minmax.h"
#include "store/coordination/lock.h"

#define RENEWAL_MS_MAX 100
#define RENEWAL_TTL_SHARE 100 /* A renewal waits for at most a hundredth of its session's TTL. */
#define IDLE_SHARE 10         /* And for at most a tenth of the time since its connection's last reply. */
#define DEADLINE_SHARE 10     /* No write waits for more than a tenth of its timeout. */
#define LOCK_MS 2             /* Short, because a request at another node may reach the log first meanwhile. */
#define LOCK_WAITERS_MIN 8

/* A renewal waits only if another one is likely to follow in that time, and never in the second half of the TTL. */
static uint64_t renewal_slack_ms(struct requests *q, uint64_t session, uint64_t idle_ms)
{
    uint64_t ttl_ms, expire_ms, previous_ms = q->deferral.renewal_ms;
    if (!store_session_times(q->store, session, &ttl_ms, &expire_ms) || expire_ms < clock_ms(q) + ttl_ms / 2)
        return 0;
    uint64_t slack_ms = MIN(RENEWAL_MS_MAX, MIN(ttl_ms / RENEWAL_TTL_SHARE, idle_ms / IDLE_SHARE));
    q->deferral.renewal_ms = now_ms(q);
    return previous_ms != 0 && now_ms(q) < previous_ms + slack_ms ? slack_ms : 0;
}

/* After a release, the last holder often queues again. Alone, that request would make the next release wait for an
 * extra commit. */
static uint64_t lock_slack_ms(struct requests *q, const struct command *c)
{
    if (!lock_request_queues(c))
        return 0;
    return store_lock_waiters(q->store, c->args[0]) >= LOCK_WAITERS_MIN ? LOCK_MS : 0;
}

static uint64_t slack_ms(struct requests *q, const struct request *r)
{
    struct bytes command = request_command(r);
    while (command_op_at(command.base, command.len) != r->op)
        command.base = command_first_arg(command.base, command.len, &command.len);
    struct command c = {0};
    size_t used;
    uint64_t ms = 0,
             idle_ms = r->pipeline->answered_ms == 0 ? UINT64_MAX : elapsed(r->pipeline->answered_ms, now_ms(q));
    if (command_decode(command.base, command.len, &c, &used) == 0 && c.n_nums > 0)
        ms = r->op == OP_SESSION_KEEPALIVE ? renewal_slack_ms(q, (uint64_t)c.nums[0], idle_ms) : lock_slack_ms(q, &c);
    command_release(&c);
    return MIN(ms, r->pipeline->timeout_ms / DEADLINE_SHARE);
}

bool deferral_add(struct requests *q, const struct request *r)
{
    const struct scheduler *s = &q->scheduler;
    bool may_defer = r->op == OP_SESSION_KEEPALIVE || r->op == OP_LOCK_ACQUIRE || r->op == OP_LOCK_REQUEST;
    if (!may_defer || (s->queues & READY_CHEAP_BITS & ~READY_BIT(READY_DEFERRED)) != 0)
        return false;
    uint64_t ms = slack_ms(q, r);
    if (ms > 0)
        q->deferral.until_us =
            MIN(now_us(q) + 1000 * ms, scheduler_has(s, READY_DEFERRED) ? q->deferral.until_us : UINT64_MAX);
    return ms > 0;
}
