/* carried_locks.h - passes the locks of a run to the imported run that replaces it. Feature level 7.
 *
 * If the old run released a lock, a waiter would get it, and the imported run would have a gap. */
#pragma once
#include "store/workflows/workflow_locks.h"

struct carried_locks {
    uint32_t n;
    struct carried_lock {
        struct job_name name;
        uint64_t token;
    } at[WORKFLOW_LOCKS_MAX];
};

/* Takes the locks that a run holds, so that its deletion does not release them. */
void carried_locks_take(struct workflow *w, struct carried_locks *ret);
/* Gives a run the locks that it needs and has held, and releases the others. Call workflow_locks_rebuild() first. */
void carried_locks_give(struct workflow *w, const struct carried_locks *carried);
