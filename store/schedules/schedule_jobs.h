/* schedule_jobs.h - the jobs of a schedule: their IDs, their overlaps and their successes.
 *
 * A job belongs to a schedule if it is in the schedule's queue and has an ID of one of these forms:
 *
 *     NAME@SLOT           the job of a slot
 *     NAME@runN@SECOND    the N-th job of SCHEDULE RUN
 *
 * A schedule with NOOVERLAP has at most one unfinished job. That is the job of its latest slot, or the latest job that
 * was run by hand or retried. The record names both, so no check walks over a queue. The dead job of a defined run
 * that has stopped counts as unfinished. */
#pragma once
#include "store/schedules/schedule.h"

struct schedule_job {
    int64_t at_s; /* 0: none. */
    int64_t run;  /* 0: the job of a slot. */
};
void schedule_job_id(const struct schedule *s, struct schedule_job which, struct job_name *ret);

/* Whether the schedule has NOOVERLAP and an unfinished job, which is returned. `q` may be any open queue. */
bool schedule_overlaps(const struct schedule *s, struct job_queue *q, struct job *ret);
/* Puts a job into `q`, the schedule's queue, and closes it. If the queue has a job with that ID already, that job
 * counts instead. */
enum schedule_obstacle schedule_put_job(const struct schedule *s, struct job_queue *q, struct schedule_job which);
/* For a new definition `s` of the schedule `old`: remembers the queue of an unfinished job. */
void schedule_keep_former_queue(struct op_context *cx, const struct schedule *old, struct schedule *s);

/* ---- For the queues, from feature level 4. Neither function replies or changes the queue. Both invalidate borrowed
 * rows. ---- */

/* Call it just before a dead or canceled job is retried, after all other checks. False: the job would overlap another
 * job of its schedule, and nothing has changed. True: the caller must retry the job. */
bool schedule_admits_revival(struct job_queue *q, const struct job *job);
/* Call it when a job becomes done. It reads no row unless the ID has one of the forms above. */
void schedule_job_done(struct job_queue *q, const struct job *job);
/* Has a schedule put this job? */
bool schedule_has_put(struct job_queue *q, const struct job *job);
