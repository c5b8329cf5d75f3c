/* job_pauses.h - what the pauses of queues and schedules have in common. */
#pragma once
#include "store/codec/job_items.h"
#include "store/records/jobs.h"

/* Does RESUME, with these arguments, end a pause that has this cause? */
static inline bool job_pause_is_ended_by(enum job_pause cause, const struct job_args *resume)
{
    return resume->has[ARG_RECOVERED] ? cause == PAUSE_BY_RECOVERY : cause != PAUSE_NONE;
}

static inline enum job_pause job_pause_of_item(const struct job_item *head)
{
    if (!head->number[FIELD_PAUSED])
        return PAUSE_NONE;
    return job_item_is_paused_by_command(head) ? PAUSE_BY_COMMAND : PAUSE_BY_RECOVERY;
}

/* Appends a pair to a map, but only for PAUSE_BY_RECOVERY. */
static inline void job_pause_reply_cause(struct op_context *cx, enum job_pause cause)
{
    if (cause == PAUSE_BY_RECOVERY)
        jobs_reply_text(cx, "paused-by", bytes_of_text("recovery"));
}
