/* job_links.h - the references from a job to its owners (job_owner.h). A queue stores and shows these references, but
 * never follows one. */
#pragma once
#include "store/queues/job_queue.h"

/* Refers from a job or a child run to its item. */
struct map_link {
    uint32_t position, index;
    struct job_key run;
};
struct bytes map_link_encode(const struct map_link *link, struct job_key *ret);
void map_link_decode(struct bytes text, struct map_link *ret);

/* False: the job has started no run. */
bool job_links_run(struct job_queue *q, const struct job *job, struct job_key *ret);
/* False: the job is not an item. */
bool job_links_parent(struct job_queue *q, const struct job *job, struct map_link *ret);
/* Has the job of an item failed only because its result cannot be stored? That stops the run, and is not retried. */
bool job_links_is_bad_result(const struct job_queue *q, const struct job *job, struct bytes reason);
