/* job_groups.h - the groups of a queue: how many jobs of each count against its limit, and which job is next. */
#pragma once
#include "store/queues/job_queue.h"

/* The entry that a group must have in the ready list. Its key is empty if the group has no job that can be taken. */
struct ready {
    struct job_key key;
    struct job_name id;
};

/* Call these two before and after a change to the waiting jobs, the count or the turn of a group. */
void job_groups_find_ready(struct job_queue *q, struct bytes group, int64_t limit, struct ready *ret);
void job_groups_update_ready(struct job_queue *q, struct bytes group, const struct ready *before);

/* Must the later jobs of its group wait for this job once it has begun? */
bool job_groups_is_ordered(const struct job_queue *q, const struct job *job);
/* Has the job JOB_HOLDS_GROUP after that change of state? `from` is JOB_STATES for a new job. */
bool job_groups_will_hold(struct job_queue *q, const struct job *job, enum job_state from, enum job_state to);
void job_groups_add_active(struct job_queue *q, struct bytes group, int change);
/* A job has left WAITING. In a fair queue, a group whose job was taken goes to the end of the rotation. */
void job_groups_rotate(struct job_queue *q, const struct job *job);
/* The groups that have an active job, or a delayed one that holds its place. */
uint64_t job_groups_count_busy(struct job_queue *q);
/* After a change of QUEUE_PER_GROUP. Visits every busy group. */
void job_groups_apply_limit(struct job_queue *q, int64_t old_limit);
/* The key in the ready list for the first waiting job of a group. `order` ends that job's KEY_ORDER key. */
void job_groups_ready_key(struct job_queue *q, struct bytes group, const uint8_t *order, struct job_key *ret);
