/* job_dispatch.h - the entry points through which the rest of the store reaches queues, workflows and schedules. */
#pragma once
#include "store/records/jobs.h"

/* For wakeup.c: how many waiters of the encoded topic can continue; WAKEUP_EVERYBODY if all. */
uint64_t jobs_supply(struct op_context *cx, struct bytes topic);
/* The session has ended. Calls the module of each hold, after removing that hold. */
void job_holds_drop_session(struct op_context *cx, uint64_t session, struct bytes worker);
/* Checks a row of SPACE_JOBS (invariants.h). */
void jobs_check_invariants(struct invariants *c, const struct row *row);
