/* job_time.c - the record holds the i64 offset, the i64 step by which the provisional time was corrected, and a u8 that
 * is 1 once the leader has set the offset. While its timer runs, the name of the next schedule to visit follows. */
#include "store/records/job_time.h"
#include "store/base/little.h"
#include <assert.h>

#define HEAD_BYTES 17

bool job_time_load(struct op_context *cx, struct job_time *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(JOB_TIME_RECORD));
    *ret = (struct job_time){0};
    if (row == NULL)
        return false;
    ret->offset_ms = (int64_t)little_u64(row->value);
    ret->first_step_ms = (int64_t)little_u64(row->value + 8);
    ret->is_confirmed = row->value[16];
    ret->next_name = bytes_at(row->value + HEAD_BYTES, row->value_len - HEAD_BYTES);
    return true;
}

void job_time_store(struct op_context *cx, const struct job_time *t, struct bytes next_name)
{
    uint8_t value[HEAD_BYTES + SCHEDULE_NAME_BYTES_MAX];
    assert(next_name.len <= SCHEDULE_NAME_BYTES_MAX);
    little_put_u64(value, (uint64_t)t->offset_ms);
    little_put_u64(value + 8, (uint64_t)t->first_step_ms);
    value[16] = t->is_confirmed;
    memcpy(value + HEAD_BYTES, next_name.base, next_name.len);
    jobs_write_record(cx, JOB_KIND_SHARED, bytes_of_text(JOB_TIME_RECORD), bytes_at(value, HEAD_BYTES + next_name.len),
                      next_name.len > 0 ? jobs_after_ms(cx, 0) : ROW_NO_EXPIRY);
}

static int64_t clamp(int64_t ms)
{
    return ms < 0 ? 0 : ms > JOB_TIME_MS_MAX ? JOB_TIME_MS_MAX : ms;
}

/* The replicated clock, small enough to be added to any offset. */
static int64_t clock_of(uint64_t ms)
{
    return ms > JOB_TIME_MS_MAX ? JOB_TIME_MS_MAX : (int64_t)ms;
}

/* Without a record no timer or session holds anything, so the command is one of those that carry a wall clock. */
static int64_t wall_ms_of_command(const struct op_context *cx)
{
    return cx->nesting.command != NULL && cx->nesting.command->n_nums >= JOB_NUMS
               ? clamp(cx->nesting.command->nums[JOB_NUM_WALL])
               : 0;
}

int64_t jobs_time_ms(struct op_context *cx)
{
    struct job_time t;
    return !job_time_load(cx, &t) ? wall_ms_of_command(cx) : clamp(clock_of(cx->now_ms) + t.offset_ms);
}

void job_time_start(struct op_context *cx)
{
    struct job_time t;
    if (job_time_load(cx, &t))
        return;
    t.offset_ms = wall_ms_of_command(cx) - clock_of(cx->clock_ms);
    job_time_store(cx, &t, bytes_of_text(""));
}

bool job_time_offset(struct op_context *cx, int64_t *ret_ms)
{
    struct job_time t;
    job_time_load(cx, &t);
    *ret_ms = t.offset_ms;
    return t.is_confirmed;
}

bool job_time_is_provisional(struct op_context *cx)
{
    int64_t offset_ms;
    return !job_time_offset(cx, &offset_ms);
}

int64_t job_time_confirmed_ms(struct op_context *cx, int64_t provisional_ms)
{
    struct job_time t;
    job_time_load(cx, &t);
    return clamp(provisional_ms + t.first_step_ms);
}

int64_t job_time_timer_ms(struct op_context *cx, int64_t unix_ms)
{
    int64_t left_ms = unix_ms - jobs_time_ms(cx);
    return jobs_after_ms(cx, left_ms > 0 ? left_ms : 0);
}
