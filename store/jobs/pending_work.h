/* pending_work.h - finds out whether only timers are pending, so that a test may skip time.
 *
 * These functions only read, and no command calls them, so they are not replicated behavior. store_inspect() provides
 * the context. They visit all sessions, locks, queues, schedules and unfinished runs, so they are only for tests. */
#pragma once
#include "store/base/buf.h"
#include "store/records/jobs.h"

struct pending_work {
    struct bytes connected; /* The caller sets this: the u64 IDs of the sessions whose clients are connected. */

    /* Each of these is 0 if there is no such thing, and otherwise changes when the set of things changes. */
    uint64_t attempts; /* The jobs and runs on which a connected client is working. */
    uint64_t offers;   /* The jobs that a worker could take. */
    uint64_t signals;  /* The runs that wait for a signal. */

    unsigned n_idle_workers;
    bool awaits_result;   /* A client waits for a job, a batch, a run or a key. */
    bool awaits_work;     /* A client waits for a queue to become empty, or for a step of a run that has no job. */
    bool has_lost_worker; /* A disconnected session holds or awaits a job or a run. */
    int64_t next_ms;      /* The first timer that is not housekeeping, or ROW_NO_EXPIRY. */
    int64_t orphan_ms;    /* The first expiry of a disconnected session that holds or awaits something, or the same. */
};

/* Call this first, and then one of the next two for each blocked request. */
void pending_work_read(struct op_context *cx, struct pending_work *p);
void pending_work_add_waiter(struct op_context *cx, struct pending_work *p, uint64_t token);
void pending_work_add_awaited_key(struct op_context *cx, struct pending_work *p, unsigned database, struct bytes key);

/* Appends commands that let the leases of connected clients outlast a jump of that length. Returns their number. */
uint32_t pending_work_extend_leases(struct op_context *cx, const struct pending_work *p, int64_t jump_ms,
                                    struct buf *ret);
