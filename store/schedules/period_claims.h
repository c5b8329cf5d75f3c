/* period_claims.h - SCHEDULE DUE. Each name has a record of the latest period that a caller has claimed. The record is
 * deleted by its timer. The names are listed under JOB_KIND_CLAIM (job_tree.h). */
#pragma once
#include "store/records/jobs.h"

#define PERIOD_CLAIMS_MAX 100000

/* A moment on both clocks, because the Unix time can step back, and the replicated clock stops during an outage. */
struct period_moment {
    int64_t unix_ms, clock_ms;
};

struct period_claim {
    int64_t start_ms; /* The Unix time at which the period begins. */
    int64_t keep_ms;  /* How much longer the record is kept. */
    bool has_moments; /* False for a claim that was made before feature level 7. */
    struct period_moment claimed;
    struct period_moment called; /* The latest call, whatever its reply. */
};

/* False: there is none. */
bool period_claim_load(struct op_context *cx, struct bytes name, struct period_claim *ret);
/* Creates or replaces a claim, as in an import. False: the claim is invalid or there are too many, nothing has
 * changed, and the error has been replied. */
bool period_claim_restore(struct op_context *cx, struct bytes name, const struct period_claim *claim);

void period_claim_timer(struct op_context *cx, struct bytes name);
