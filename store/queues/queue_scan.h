/* queue_scan.h - walking over the jobs of one state in several commands, and selecting jobs by their texts. */
#pragma once
#include "store/queues/job_queue.h"

/* A scan leaves out the jobs that have finished, or were put, since it began. So a retried job that dies again is not
 * found twice. */
struct queue_scan {
    enum job_state state;
    struct job_cursor at;
    int64_t until; /* For a finished state, the time at which the scan began. Otherwise the last sequence number. */
    bool has_ended;
};

/* Opens the queue, and continues at the command's CURSOR. False: the error has been replied. */
bool queue_scan_begin(struct op_context *cx, const struct job_args *a, enum job_state state,
                      struct job_queue *ret_queue, struct queue_scan *ret);
/* May return a job that was put after the scan began; queue_scan_covers() says so. */
bool queue_scan_next(struct job_queue *q, struct queue_scan *s, struct job *ret);
static inline bool queue_scan_covers(const struct queue_scan *s, const struct job *job)
{
    return job_state_is_finished(s->state) || job->sequence <= (uint64_t)s->until;
}
/* Appends the pair "cursor" to a map. */
void queue_scan_reply_cursor(struct op_context *cx, const struct queue_scan *s);

/* Does the job satisfy the options MATCH and SEARCH, as far as they are given? */
bool queue_job_is_selected(struct job_queue *q, const struct job *job, const struct job_args *a);
