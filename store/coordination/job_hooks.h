/* job_hooks.h - what sessions, locks and wait queues need from jobs and workflows, which are built on them. */
#pragma once
#include "store/context/op_hooks.h"

struct job_hooks {
    /* Takes the jobs and runs from a session that has ended. */
    void (*session_ended)(struct op_context *cx, uint64_t session, struct bytes name);
    /* The number of jobs and runs that a session holds. */
    uint64_t (*count_held)(struct op_context *cx, uint64_t session);
    /* A lock that the run holds or waits for has changed. */
    void (*run_lock_changed)(struct op_context *cx, struct bytes run);
    /* The run has left the lock. An empty run means that the lock has a new holder. */
    void (*set_last_holder)(struct op_context *cx, struct bytes lock, struct bytes run);
    /* How many waiters of the encoded topic can continue, or WAKEUP_EVERYBODY. */
    uint64_t (*supply)(struct op_context *cx, struct bytes topic);
};
