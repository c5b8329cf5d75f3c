/* attempt_history.h - the latest failed attempts of a job or a step, as one stored text. Feature level 4. */
#pragma once
#include "store/records/job_export.h"

#define HISTORY_ATTEMPTS_MAX 10
#define HISTORY_TRACES_MAX 3 /* Older attempts lose their trace. */
#define HISTORY_ERROR_BYTES_MAX 512

enum attempt_outcome { ATTEMPT_FAILED, ATTEMPT_TIMEOUT, ATTEMPT_LOST }; /* Stored. */

struct past_attempt {
    enum attempt_outcome outcome;
    uint32_t number;
    int64_t started_ms, ended_ms; /* Unix times. */
    struct bytes worker, error, trace;
};

/* Returns `history` with one more attempt, whose texts are truncated. The result is in SCRATCH_JOB_TEXT. */
struct bytes attempt_history_add(struct op_context *cx, struct bytes history, const struct past_attempt *attempt);
/* Reads the oldest attempt, and removes it from *history. False: there is none. */
bool attempt_history_next(struct bytes *history, struct past_attempt *ret);
/* Appends the name `history` and an array of maps. */
void attempt_history_reply(struct op_context *cx, struct bytes history);

/* One item of that kind for each attempt. `id` is empty for a step. Returns whether the export goes on. */
bool attempt_history_export(struct job_export *e, enum item_kind kind, struct bytes name, struct bytes id,
                            struct bytes history);
struct past_attempt attempt_history_from_item(const struct job_item *item);
