/* schedule_jobs.c - a job has no reference to its schedule, which is found from the job's ID. */
#include "store/schedules/schedule_jobs.h"
#include "store/queues/job_author.h"
#include "store/queues/job_owner.h"
#include "store/text/calendar.h"
#include <stdio.h>

#define RUN_MARK "@run"
#define DIGITS_MAX 12

/* ---- IDs ---- */

void schedule_job_id(const struct schedule *s, struct schedule_job which, struct job_name *ret)
{
    job_name_set(ret, s->name);
    char *end = (char *)ret->base + ret->len;
    size_t left = sizeof ret->base - ret->len;
    if (which.run == 0)
        ret->len += (uint8_t)snprintf(end, left, "@%lld", (long long)which.at_s);
    else
        ret->len += (uint8_t)snprintf(end, left, RUN_MARK "%lld@%lld", (long long)which.run, (long long)which.at_s);
}

/* Removes the mark and a positive number from the end of *text. False: they are not there, or nothing precedes them. */
static bool cut_number(struct bytes *text, const char *mark, int64_t *ret)
{
    size_t at = text->len, mark_len = strlen(mark);
    while (at > 0 && text->len - at < DIGITS_MAX && text->base[at - 1] >= '0' && text->base[at - 1] <= '9')
        at--;
    if (at == text->len || text->base[at] == '0' || at <= mark_len ||
        memcmp(text->base + at - mark_len, mark, mark_len) != 0)
        return false;
    *ret = 0;
    for (size_t i = at; i < text->len; i++)
        *ret = *ret * 10 + text->base[i] - '0';
    text->len = at - mark_len;
    return *ret <= CALENDAR_END_S;
}

static bool load_if_owner(struct job_queue *q, struct bytes name, struct schedule *ret)
{
    return schedule_load(q->cx, name, ret) && (bytes_equal(q->name, schedule_text(ret, SCHEDULE_QUEUE)) ||
                                               bytes_equal(q->name, job_key_bytes(&ret->former_queue)));
}

/* The schedule's name points into the job. */
static bool find_owner(struct job_queue *q, const struct job *job, struct schedule *ret, struct schedule_job *ret_which)
{
    struct bytes name = job_name_bytes(&job->id);
    *ret_which = (struct schedule_job){0};
    if (!cut_number(&name, "@", &ret_which->at_s))
        return false;
    return load_if_owner(q, name, ret) || (cut_number(&name, RUN_MARK, &ret_which->run) && load_if_owner(q, name, ret));
}

bool schedule_has_put(struct job_queue *q, const struct job *job)
{
    struct schedule s;
    struct schedule_job which;
    return find_owner(q, job, &s, &which);
}

/* ---- Overlaps ---- */

static bool is_unfinished(const struct schedule *s, struct job_queue *q, struct schedule_job which, struct job *job)
{
    struct job_name id;
    if (which.at_s == 0)
        return false;
    schedule_job_id(s, which, &id);
    return job_queue_find(q, job_name_bytes(&id), job) &&
           (!job_state_is_finished(job->state) ||
            ((job->flags & JOB_IS_RUN) && job_owner(q)->work_of(q, job).is_unfinished) ||
            (q->cx->level >= LEVEL_FIFTH && job->state == JOB_DEAD && job_owner(q)->work_of(q, job).has_stopped));
}

static bool find_unfinished(const struct schedule *s, struct job_queue *q, struct job *ret)
{
    return is_unfinished(s, q, (struct schedule_job){.at_s = s->fields[SCHEDULE_LAST_S]}, ret) ||
           is_unfinished(s, q, (struct schedule_job){s->fields[SCHEDULE_EXTRA_S], s->fields[SCHEDULE_EXTRA_RUN]}, ret);
}

/* `open` may have unwritten changes, so its queue must not be opened a second time. */
static bool find_unfinished_in(const struct schedule *s, struct bytes queue, struct job_queue *open, struct job *ret)
{
    struct job_queue other;
    if (bytes_equal(queue, open->name))
        return find_unfinished(s, open, ret);
    return queue.len > 0 && job_queue_open(open->cx, queue, &other) && find_unfinished(s, &other, ret);
}

bool schedule_overlaps(const struct schedule *s, struct job_queue *q, struct job *ret)
{
    return s->fields[SCHEDULE_NO_OVERLAP] && (find_unfinished_in(s, schedule_text(s, SCHEDULE_QUEUE), q, ret) ||
                                              find_unfinished_in(s, job_key_bytes(&s->former_queue), q, ret));
}

void schedule_keep_former_queue(struct op_context *cx, const struct schedule *old, struct schedule *s)
{
    struct job_queue q;
    struct bytes queue = schedule_text(old, SCHEDULE_QUEUE);
    s->former_queue = old->former_queue;
    if (!bytes_equal(queue, schedule_text(s, SCHEDULE_QUEUE)) && job_queue_open(cx, queue, &q) &&
        find_unfinished(old, &q, &(struct job){0}))
        s->former_queue = old->texts[SCHEDULE_QUEUE];
}

/* ---- Putting ---- */

static void describe_job(struct op_context *cx, const struct schedule *s, struct schedule_job which, struct job *ret)
{
    int64_t delay_ms = which.run == 0 ? s->fields[SCHEDULE_DELAY_MS] : 0;
    *ret = (struct job){.state = delay_ms > 0 ? JOB_DELAYED : JOB_WAITING,
                        .payload_type = (enum value_type)s->fields[SCHEDULE_PAYLOAD_TYPE],
                        .priority = (int32_t)s->fields[SCHEDULE_PRIORITY],
                        .attempts = (uint32_t)s->fields[SCHEDULE_ATTEMPTS],
                        .timeout_ms = s->fields[SCHEDULE_TIMEOUT_MS],
                        .at_ms = jobs_after_ms(cx, delay_ms),
                        .created_ms = jobs_time_ms(cx)};
    schedule_job_id(s, which, &ret->id);
    job_name_set(&ret->group, schedule_text(s, SCHEDULE_GROUP));
    job_name_set(&ret->batch, schedule_text(s, SCHEDULE_BATCH));
}

enum schedule_obstacle schedule_put_job(const struct schedule *s, struct job_queue *q, struct schedule_job which)
{
    struct job job, existing;
    describe_job(q->cx, s, which, &job);
    if (job_queue_find(q, job_name_bytes(&job.id), &existing))
        return OBSTACLE_NONE;
    if (job_queue_unfinished(q) >= q->fields[QUEUE_MAX_JOBS])
        return OBSTACLE_QUEUE_FULL;
    if (!job_queue_create(q))
        return OBSTACLE_TOO_MANY_QUEUES;
    job_queue_add(q, &job, op_scratch_copy(q->cx, SCRATCH_SCHEDULE_PAYLOAD, schedule_payload(q->cx, s->name)));
    job_author_note(q, &job, VIA_SCHEDULE, which.run != 0);
    job_queue_close(q);
    return OBSTACLE_NONE;
}

/* ---- Events of the queues ---- */

bool schedule_admits_revival(struct job_queue *q, const struct job *job)
{
    struct schedule s;
    struct schedule_job which;
    if (!find_owner(q, job, &s, &which))
        return true;
    struct job other;
    if (schedule_overlaps(&s, q, &other) && !bytes_equal(job_name_bytes(&other.id), job_name_bytes(&job->id)))
        return false;
    s.fields[SCHEDULE_EXTRA_S] = which.at_s;
    s.fields[SCHEDULE_EXTRA_RUN] = which.run;
    schedule_store_state(q->cx, &s);
    return true;
}

void schedule_job_done(struct job_queue *q, const struct job *job)
{
    struct schedule s;
    struct schedule_job which;
    if (!find_owner(q, job, &s, &which))
        return;
    s.fields[SCHEDULE_SUCCESS_S] = s.fields[SCHEDULE_WATCHED_S] = jobs_time_ms(q->cx) / 1000;
    schedule_store_state(q->cx, &s);
}
