/* op_hooks.h - the calls from lower modules of the store to higher ones. store.c supplies them, so that the modules do
 * not depend on each other in a cycle. A module that calls upward defines its own table. */
#pragma once
#include "store/context/op.h"

struct op_hooks {
    const struct op_row *ops; /* By opcode. */
    /* A sorted set or stream may have something new for its waiters. Invalidates the borrowed row. */
    void (*wake_waiters)(struct op_context *cx, struct bytes key);
    /* An op has ended, and has left notes (version_notes.h). */
    void (*record_versions)(struct op_context *cx);
    const struct job_hooks *jobs;      /* store/coordination/job_hooks.h */
    const struct job_owner *job_owner; /* store/queues/job_owner.h */
    const struct script_ops *scripts;  /* store/ops/op_table.h */
};
