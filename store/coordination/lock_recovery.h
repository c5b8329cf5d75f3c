/* lock_recovery.h - the holds by which a recovered cluster protects the clients of the old one. Feature level 7.
 *
 * An old client relies on its lock until its session or lease ends, although the recovery has ended both. So the
 * recovery holds each such lock for that long. Nobody can enter, extend or release such a hold.
 *
 * The copies may also lack locks that were granted later. While the recovery holds LOCK_RECOVERY_NAME, it therefore
 * takes every free lock that is requested, until the same time. That time is the *grace period*. */
#pragma once
#include "store/codec/recovery_lock.h"
#include "store/coordination/lock_rows.h"

/* `permits` is 0 unless the lock is a semaphore. False: the lock has a holder. */
bool lock_recovery_hold(struct op_context *cx, struct bytes name, uint32_t permits, int64_t until_ms);
/* Call it before a request for the lock. No lock may be open. */
void lock_recovery_precede(struct op_context *cx, struct bytes name, uint32_t permits);
/* During the grace period, makes a hold that is being released the recovery's, and saves the lock. */
[[nodiscard]] bool lock_recovery_inherit(struct op_context *cx, struct lock *l, struct lock_record *hold);

/* For work that an old client may still be doing. False: the grace period is running, and TRYAGAIN has been replied. */
[[nodiscard]] bool lock_recovery_demand_over(struct op_context *cx);
/* Call it before LOCK BREAK. No lock may be open. Breaking LOCK_RECOVERY_NAME ends all holds of the recovery. Until
 * then, its other holds cannot be broken, because it would take them again. False: the error has been replied. */
[[nodiscard]] bool lock_recovery_admit_break(struct op_context *cx, struct bytes name);

/* Appends the name of each lock. The second function reads one, while *at is below the buffer's length. */
void lock_collect_names(struct op_context *cx, struct buf *ret);
struct bytes lock_next_name(const struct buf *names, size_t *at);
