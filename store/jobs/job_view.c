/* job_view.c - every view takes a few lookups of O(log n). */
#include "store/jobs/job_view.h"
#include "store/schedules/schedule_user.h"

static void copy_name(struct bytes text, struct job_view_name *ret)
{
    ret->len = text.len < sizeof ret->base ? text.len : sizeof ret->base;
    if (ret->len > 0)
        memcpy(ret->base, text.base, ret->len);
}

static void copy_error(struct bytes text, struct job_view_error *ret)
{
    ret->len = text.len < sizeof ret->base ? text.len : sizeof ret->base;
    if (ret->len > 0)
        memcpy(ret->base, text.base, ret->len);
}

bool job_view_next_name(struct op_context *cx, enum job_kind kind, struct job_view_name *name)
{
    struct job_key next = {0};
    job_key_add(&next, job_view_name_bytes(name));
    job_key_add_number(&next, 0, 1);
    if (!job_names_seek(cx, kind, job_key_bytes(&next), &next))
        return false;
    copy_name(job_key_bytes(&next), name);
    return true;
}

/* ---- Queues ---- */

void job_view_queue(struct op_context *cx, struct bytes name, struct queue_view *ret)
{
    struct job_queue q;
    struct job job;
    job_queue_open(cx, name, &q);
    *ret = (struct queue_view){.id = q.trees[TREE_JOBS].head.id,
                               .is_paused = q.fields[QUEUE_PAUSED] != 0,
                               .awaits_resume = q.fields[QUEUE_PAUSED] == PAUSE_BY_RECOVERY,
                               .has_available = job_queue_available(&q) > 0,
                               .totals = {[JOB_TOTAL_PUT] = (uint64_t)q.fields[QUEUE_SEQUENCE],
                                          [JOB_TOTAL_DONE] = (uint64_t)q.fields[QUEUE_TOTAL_DONE],
                                          [JOB_TOTAL_FAILED] = (uint64_t)q.fields[QUEUE_TOTAL_FAILED],
                                          [JOB_TOTAL_DEAD] = (uint64_t)q.fields[QUEUE_TOTAL_DEAD]},
                               .waiting_since_ms = UINT64_MAX};
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++)
        ret->jobs[state] = (uint64_t)q.fields[state];
    if (ret->jobs[JOB_WAITING] > 0 && job_queue_seek(&q, JOB_WAITING, (struct job_cursor){0}, &job))
        ret->waiting_since_ms = (uint64_t)job.at_ms;
    if (job_queue_seek_newest(&q, JOB_DEAD, 0, &job))
        ret->last_death_ms = (uint64_t)job.at_ms;
}

bool job_view_dead(struct op_context *cx, struct bytes queue, uint64_t n_newer, struct dead_job_view *ret)
{
    struct job_queue q;
    struct job job;
    struct bytes error;
    job_queue_open(cx, queue, &q);
    if (!job_queue_seek_newest(&q, JOB_DEAD, n_newer, &job))
        return false;
    *ret = (struct dead_job_view){.id = job.id, .attempt = job.attempt, .died_ms = (uint64_t)job.at_ms};
    job_queue_text(&q, &job, JOB_ERROR, &error);
    copy_error(error, &ret->error);
    return true;
}

/* ---- Workflows ---- */

uint64_t job_view_count_workflows(struct op_context *cx, enum workflow_state state)
{
    return workflows_count(cx, state);
}

static void copy_workflow_error(struct workflow *w, struct workflow_view *v)
{
    struct bytes error;
    struct workflow_step step;
    bool has_trouble = workflow_current_step(w, &step) && !workflow_step_has_succeeded(&step);
    v->error.len = 0;
    if (w->run.state != WORKFLOW_DONE && (workflow_text(w, 0, WORKFLOW_ERROR, &error) ||
                                          (has_trouble && workflow_text(w, step.position, WORKFLOW_ERROR, &error)) ||
                                          workflow_text(w, 0, WORKFLOW_CAUSE, &error)))
        copy_error(error, &v->error);
}

bool job_view_recent_workflow(struct op_context *cx, enum workflow_state state, uint64_t *revision,
                              struct workflow_view *ret)
{
    struct job_key name;
    struct workflow w;
    if (!workflows_recent(cx, state, revision, &name))
        return false;
    copy_name(job_key_bytes(&name), &ret->name);
    workflow_open(cx, job_key_bytes(&name), &w);
    ret->run = w.run;
    ret->n_steps = 0;
    uint32_t position = w.run.n_steps > JOB_VIEW_STEPS_MAX ? w.run.n_steps - JOB_VIEW_STEPS_MAX : 0;
    if (w.run.current > 0 && w.run.current <= position)
        position = w.run.current - 1;
    while (position < w.run.n_steps && ret->n_steps < JOB_VIEW_STEPS_MAX &&
           workflow_step(&w, ++position, &ret->steps[ret->n_steps]))
        ret->n_steps++;
    copy_workflow_error(&w, ret);
    return true;
}

/* ---- Schedules ---- */

bool job_view_schedule(struct op_context *cx, struct bytes name, struct schedule_view *ret)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s))
        return false;
    ret->is_paused = s.fields[SCHEDULE_PAUSED] != 0;
    ret->awaits_resume = s.fields[SCHEDULE_PAUSED] == PAUSE_BY_RECOVERY;
    ret->obstacle = ret->is_paused ? OBSTACLE_NONE : (enum schedule_obstacle)s.fields[SCHEDULE_OBSTACLE];
    ret->is_stopped = !ret->is_paused && schedule_stop_of(cx, &s) != STOP_NONE;
    int64_t next_s =
        ret->is_paused || ret->is_stopped ? CRON_NEVER : schedule_next_s(cx, &s, s.fields[SCHEDULE_CURSOR_S]);
    ret->next_ms = next_s == CRON_NEVER ? 0 : next_s * 1000;
    ret->last_ms = s.fields[SCHEDULE_LAST_S] * 1000;
    ret->succeeded_ms = s.fields[SCHEDULE_SUCCESS_S] * 1000;
    ret->is_overdue = schedule_overdue_s(cx, &s) != 0;
    ret->totals[SLOT_TOTAL_PUT] = (uint64_t)s.fields[SCHEDULE_TOTAL_PUT];
    ret->totals[SLOT_TOTAL_MISSED] = (uint64_t)s.fields[SCHEDULE_TOTAL_MISSED];
    ret->totals[SLOT_TOTAL_OVERLAPPED] = (uint64_t)s.fields[SCHEDULE_TOTAL_OVERLAPPED];
    copy_name(schedule_text(&s, SCHEDULE_CRON), &ret->cron);
    copy_name(schedule_text(&s, SCHEDULE_ZONE), &ret->zone);
    copy_name(schedule_text(&s, SCHEDULE_QUEUE), &ret->queue);
    return true;
}

int64_t job_view_time_ms(struct op_context *cx)
{
    return jobs_time_ms(cx);
}
