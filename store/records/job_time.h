/* job_time.h - the cluster's Unix time: the replicated clock plus an offset, which one shared record holds.
 *
 * The first record that a command stores starts the time from the wall clock of the receiving node. That time is
 * provisional until the leader sets the offset with OP_JOBS_TIME (node/server/cluster/wall_clocks.h). The leader also corrects
 * the offset later, so the time can step in both directions. jobs_time_ms() in jobs.h reads it. */
#pragma once
#include "store/records/jobs.h"
#include "store/text/calendar.h"

#define JOB_TIME_RECORD "time"
#define JOB_TIME_MS_MAX (CALENDAR_END_S * 1000 - 1)

struct job_time {
    int64_t offset_ms, first_step_ms;
    bool is_confirmed;
    struct bytes next_name; /* The schedule at which a correction continues. Borrowed from the row. */
};

/* False: the time has not been started. */
bool job_time_load(struct op_context *cx, struct job_time *ret);
/* Unless next_name is empty, the record's timer expires now, so that the correction continues. */
void job_time_store(struct op_context *cx, const struct job_time *t, struct bytes next_name);

/* Starts the time from the running command, unless it has been started. Invalidates borrowed rows. */
void job_time_start(struct op_context *cx);
/* False: the time has not been started, or is provisional. */
bool job_time_offset(struct op_context *cx, int64_t *ret_ms);
bool job_time_is_provisional(struct op_context *cx);
/* Converts a reading of the provisional time to what the confirmed time was at that moment. */
int64_t job_time_confirmed_ms(struct op_context *cx, int64_t provisional_ms);
/* The timer of a record that is to expire at this Unix time. */
int64_t job_time_timer_ms(struct op_context *cx, int64_t unix_ms);
