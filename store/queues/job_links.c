/* job_links.c - JOB_RUN is the name of a run. JOB_PARENT is u32 position, u32 index, and the name of a run. */
#include "store/queues/job_links.h"

struct bytes map_link_encode(const struct map_link *link, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_number(ret, link->position, 4);
    job_key_add_number(ret, link->index, 4);
    job_key_add(ret, job_key_bytes(&link->run));
    return job_key_bytes(ret);
}

void map_link_decode(struct bytes text, struct map_link *ret)
{
    const uint8_t *at = text.base;
    ret->position = (uint32_t)job_key_take_number(&at, 4);
    ret->index = (uint32_t)job_key_take_number(&at, 4);
    ret->run.len = 0;
    job_key_add(&ret->run, bytes_at(at, text.len - 8));
}

bool job_links_run(struct job_queue *q, const struct job *job, struct job_key *ret)
{
    struct bytes name;
    if (!(job->flags & JOB_HAS_RUN) || !job_queue_text(q, job, JOB_RUN, &name))
        return false;
    job_key_set(ret, name);
    return true;
}

bool job_links_parent(struct job_queue *q, const struct job *job, struct map_link *ret)
{
    struct bytes text;
    if (!(job->flags & JOB_IS_ITEM) || !job_queue_text(q, job, JOB_PARENT, &text))
        return false;
    map_link_decode(text, ret);
    return true;
}

bool job_links_is_bad_result(const struct job_queue *q, const struct job *job, struct bytes reason)
{
    return q->cx->level >= LEVEL_FIFTH && (job->flags & JOB_IS_ITEM) && bytes_begin(reason, "BADRESULT ");
}
