/* lock_runs.h - exclusive locks that belong to the run of a workflow. Feature level 5.
 *
 * A run's record has no session, no lease and no entries, and no client can enter or release it by naming its owner.
 * When the lock is granted to a waiting run, or taken from a run, the hook workflow_lock_changed() is called.
 *
 * A transaction, script or heavy command can be rolled back, but an event for another waiter cannot. There, a release
 * changes only the run's own record, and leaves the next grant to the leader's timer. */
#pragma once
#include "store/coordination/lock.h"

/* Could a run join the lock's queue? False: the error has been replied. */
bool lock_run_demand_room(struct op_context *cx, struct bytes name);
/* Takes the lock, or joins its queue. Returns the token, or 0 if lock_run_demand_room() would refuse. */
uint64_t lock_run_request(struct op_context *cx, struct bytes name, struct bytes run);
/* Releases the lock, or leaves its queue. */
void lock_run_release(struct op_context *cx, struct bytes name, uint64_t token);
