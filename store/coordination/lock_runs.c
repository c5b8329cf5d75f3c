/* lock_runs.c - a run gives up its record by letting it expire. lock.c removes it, and grants the lock to the next. */
#include "store/coordination/lock_runs.h"
#include "store/coordination/lock_recovery.h"
#include <string.h>

bool lock_run_demand_room(struct op_context *cx, struct bytes name)
{
    struct lock l;
    if (!lock_load(cx, name, &l))
        return false;
    if (l.permits > 0)
        op_refuse_limit(cx, REFUSAL_LOCK_OTHER_PERMITS, l.permits);
    else if (l.n_waiters >= LOCK_QUEUE_MAX)
        op_refuse_queue_full(cx, name);
    else
        return true;
    return false;
}

uint64_t lock_run_request(struct op_context *cx, struct bytes name, struct bytes run)
{
    struct lock l;
    lock_recovery_precede(cx, name, 0);
    if (run.len > LOCK_OWNER_BYTES_MAX || !lock_load(cx, name, &l) || l.permits > 0 || l.n_waiters >= LOCK_QUEUE_MAX)
        return 0;
    bool is_free = lock_n_records(&l) == 0;
    struct lock_record r = {.token = ++*cx->revision,
                            .until_ms = ROW_NO_EXPIRY,
                            .since_ms = cx->clock_ms,
                            .flags = RECORD_OF_RUN,
                            .depth = is_free,
                            .holds = is_free,
                            .owner_len = (uint8_t)run.len};
    memcpy(r.owner, run.base, run.len);
    lock_add(cx, &l, &r);
    lock_save(cx, &l);
    return r.token;
}

void lock_run_release(struct op_context *cx, struct bytes name, uint64_t token)
{
    struct lock l;
    struct lock_record r;
    if (!lock_load(cx, name, &l) || !lock_find(cx, &l, token, &r) || lock_recovery_inherit(cx, &l, &r))
        return;
    r.until_ms = (int64_t)cx->clock_ms;
    lock_update(cx, &l, &r);
    if (!cx->nesting.at_once && rows_undo(cx->rows) == NULL)
        lock_expire_record(cx, name, token);
}
