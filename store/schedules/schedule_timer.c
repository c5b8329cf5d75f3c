/* schedule_timer.c - puts the jobs of the slots that are due. A job and the new cursor are written by the same log
 * entry, so each slot gets one job whichever node leads, and however often the leader names the timer. */
#include "store/schedules/schedule_jobs.h"
#include "store/schedules/schedule_user.h"

#define MISSED_COUNTED_MAX 1000
#define WORK_LAST_SLOT (40 * WORK_A_US)
#define JOBS_WORK_MAX (2000 * WORK_A_US) /* After so much, the remaining slots are left for the next entry. */

static int64_t next_slot(struct op_context *cx, const struct schedule *s)
{
    return schedule_next_s(cx, s, s->fields[SCHEDULE_CURSOR_S]);
}

static int64_t last_slot(struct op_context *cx, const struct schedule *s, int64_t first_s, int64_t until_s)
{
    work_add(&cx->work, WORK_LAST_SLOT);
    return cron_last(&s->cron, &s->zone, first_s, until_s);
}

/* How many of the latest missed slots get a job. The slots up to missed_s have been missed. */
static int missed_slots_to_run(struct op_context *cx, const struct schedule *s, int64_t missed_s, int64_t now_s)
{
    if (s->fields[SCHEDULE_MISSED] == MISSED_ALL)
        return SCHEDULE_CATCH_UP_MAX;
    return s->fields[SCHEDULE_MISSED] == MISSED_LAST && schedule_next_s(cx, s, missed_s) > now_s;
}

/* Moves the cursor to until_s, and counts the slots from first_s on as missed. */
static void skip_slots(struct op_context *cx, struct schedule *s, int64_t first_s, int64_t until_s)
{
    if (first_s > until_s)
        return;
    int64_t n = 0;
    for (int64_t slot_s = first_s; slot_s <= until_s && n < MISSED_COUNTED_MAX; n++)
        slot_s = schedule_next_s(cx, s, slot_s);
    s->fields[SCHEDULE_TOTAL_MISSED] += n;
    s->fields[SCHEDULE_SKIPPED_S] = last_slot(cx, s, first_s, until_s);
    s->fields[SCHEDULE_CURSOR_S] = until_s;
}

/* Moves the cursor over the missed slots that get no job. */
static void drop_missed(struct op_context *cx, struct schedule *s, int64_t now_s)
{
    int64_t first_s = next_slot(cx, s), until_s = now_s - SCHEDULE_LATE_S_MAX - 1;
    if (first_s > until_s)
        return;
    for (int n = missed_slots_to_run(cx, s, until_s, now_s); n > 0 && first_s <= until_s; n--)
        until_s = last_slot(cx, s, first_s, until_s) - 1;
    skip_slots(cx, s, first_s, until_s);
}

static enum schedule_obstacle run_slot(struct op_context *cx, struct schedule *s, int64_t slot_s)
{
    struct job_queue q;
    job_queue_open(cx, schedule_text(s, SCHEDULE_QUEUE), &q);
    if (schedule_overlaps(s, &q, &(struct job){0})) {
        s->fields[SCHEDULE_TOTAL_OVERLAPPED]++;
        s->fields[SCHEDULE_SKIPPED_S] = slot_s;
    } else {
        enum schedule_obstacle obstacle = schedule_put_job(s, &q, (struct schedule_job){.at_s = slot_s});
        if (obstacle != OBSTACLE_NONE)
            return obstacle;
        s->fields[SCHEDULE_TOTAL_PUT]++;
        s->fields[SCHEDULE_LAST_S] = slot_s;
    }
    schedule_mark_run(s, slot_s);
    return OBSTACLE_NONE;
}

void schedule_timer(struct op_context *cx, struct bytes name)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s))
        return;
    int64_t now_s = jobs_time_ms(cx) / 1000;
    schedule_tie_to_user(cx, &s);
    if (schedule_stop_of(cx, &s) != STOP_NONE)
        skip_slots(cx, &s, next_slot(cx, &s), now_s);
    drop_missed(cx, &s, now_s);
    uint64_t work_max = cx->work.done + JOBS_WORK_MAX;
    enum schedule_obstacle obstacle = OBSTACLE_NONE;
    for (int64_t slot_s;
         obstacle == OBSTACLE_NONE && cx->work.done < work_max && (slot_s = next_slot(cx, &s)) <= now_s;)
        obstacle = run_slot(cx, &s, slot_s);
    s.fields[SCHEDULE_OBSTACLE] = obstacle;
    schedule_store(cx, &s);
}
