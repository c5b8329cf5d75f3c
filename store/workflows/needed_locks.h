/* needed_locks.h - the list of the locks that a run needs, for the files that implement workflow_locks.h. */
#pragma once
#include "store/coordination/lock_runs.h"
#include "store/workflows/workflow_locks.h"

struct needed_lock {
    uint32_t position;
    uint64_t token;
    bool is_granted;
};

struct needed_locks {
    uint32_t n;
    struct needed_lock at[WORKFLOW_LOCKS_MAX];
};

void needed_locks_load(struct workflow *w, struct needed_locks *ret);
void needed_locks_store(struct workflow *w, const struct needed_locks *locks);
/* Also reads the lock's step. */
enum lock_standing needed_lock_standing(struct workflow *w, const struct needed_lock *lock, struct workflow_step *ret);
/* The step of the needed lock with that name. */
bool needed_locks_find(struct workflow *w, struct bytes name, struct workflow_step *ret);
/* The first lock that has been granted or taken away, or could not be requested, and its step. */
bool needed_locks_find_change(struct workflow *w, struct needed_locks *locks, struct needed_lock **ret_lock,
                              struct workflow_step *ret);
