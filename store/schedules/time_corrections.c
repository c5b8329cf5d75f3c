/* time_corrections.c - a schedule's timer is on the replicated clock, so a correction of the Unix time sets the timers
 * of all schedules again, incrementally. */
#include "store/schedules/time_corrections.h"
#include "store/records/job_time.h"
#include "store/schedules/schedule.h"
#include <assert.h>

#define VISITS_A_TIMER 200

/* Copies the name of the first schedule that is not less than `from`, which may point into *ret. Empty: none. */
static struct bytes seek_schedule(struct op_context *cx, struct bytes from, struct job_key *ret)
{
    return job_names_seek(cx, JOB_KIND_SCHEDULE, from, ret) ? job_key_bytes(ret) : bytes_of_text("");
}

static void visit_schedules(struct op_context *cx, const struct job_time *t, struct bytes from)
{
    struct job_key key;
    struct bytes name = seek_schedule(cx, from, &key);
    for (int i = 0; i < VISITS_A_TIMER && name.len > 0; i++) {
        schedule_retime(cx, name);
        job_key_add_number(&key, 0, 1); /* The least name after it. */
        name = seek_schedule(cx, job_key_bytes(&key), &key);
    }
    job_time_store(cx, t, name);
}

static void job_time_op_set(struct op_context *cx, const struct command *c)
{
    struct job_time t;
    int64_t offset_ms = c->nums[0];
    if (cx->level < LEVEL_THIRD || offset_ms < -JOB_TIME_MS_MAX || offset_ms > JOB_TIME_MS_MAX) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    /* If the time began in an earlier term, the step may be an outage, and the provisional readings were right. */
    if (job_time_load(cx, &t) && !t.is_confirmed && c->nums[1] == 0)
        t.first_step_ms = offset_ms - t.offset_ms;
    t.offset_ms = offset_ms;
    t.is_confirmed = true;
    job_time_store(cx, &t, bytes_of_text(""));
    visit_schedules(cx, &t, bytes_of_text(""));
    outcome_ok(cx->out);
}

void job_time_timer(struct op_context *cx)
{
    struct job_time t;
    struct job_key from = {0};
    bool exists = job_time_load(cx, &t);
    assert(exists);
    job_key_add(&from, t.next_name);
    visit_schedules(cx, &t, job_key_bytes(&from));
}

const struct op_row job_time_ops[] = {
    {OP_JOBS_TIME, job_time_op_set, 0, 0, 2, ANY_KIND, TRAIT_ALONE},
    {0},
};
