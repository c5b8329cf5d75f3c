/* passed_jobs.c - the entry of a job has its counted ID, and then the sessions that have passed it on, as b8 each.
 * job_queue_move() deletes the entry at the end of each attempt, so only another pass carries the sessions over. */
#include "store/queues/passed_jobs.h"
#include "store/queues/job_queue_keys.h"

constexpr size_t SESSIONS_MAX = 64;    /* A job that more sessions have passed on waits for its delay. */
constexpr unsigned EXAMINED_MAX = 500; /* For one take. */
static_assert(1 + JOB_ID_BYTES_MAX + 8 * SESSIONS_MAX <= sizeof((struct job_key){}).base, "an entry fits");

static size_t count_sessions(struct bytes entry)
{
    return (entry.len - 1 - entry.base[0]) / 8;
}

static bool is_offered_to(struct bytes entry, uint64_t session)
{
    const uint8_t *at = entry.base + 1 + entry.base[0];
    for (size_t i = 0; i < count_sessions(entry); i++)
        if (job_key_take_number(&at, 8) == session)
            return false;
    return count_sessions(entry) < SESSIONS_MAX;
}

struct search {
    struct job_key entry;
    bool has_taker;
};

static void examine_waiter(void *search, const struct command *take)
{
    struct search *s = search;
    if (take->op == OP_QUEUE_TAKE || take->op == OP_QUEUE_TAKEANY)
        s->has_taker |= is_offered_to(job_key_bytes(&s->entry), (uint64_t)take->nums[JOB_NUM_SESSION]);
}

/* Nothing wakes a blocked worker for a delayed job, so the job gets no delay if such a worker could take it. */
void passed_jobs_release(struct job_queue *q, struct job *job, int64_t delay_ms)
{
    struct job_key key;
    struct btree_entry old;
    struct search s = {};
    if (btree_get(queue_tree(q, TREE_REST), passed_key(job, &key), &old))
        job_key_add(&s.entry, old.value);
    else
        job_key_add_counted(&s.entry, job_name_bytes(&job->id));
    if (is_offered_to(job_key_bytes(&s.entry), job->session))
        job_key_add_number(&s.entry, job->session, 8);
    jobs_each_waiter(q->cx, (struct job_topic){.kind = TOPIC_TAKE, .name = q->name}, examine_waiter, &s);
    jobs_each_waiter(q->cx, (struct job_topic){.kind = TOPIC_TAKE_OR_EMPTY, .name = q->name}, examine_waiter, &s);
    job_queue_requeue(q, job, s.has_taker ? 0 : delay_ms);
    if (!job_state_is_finished(job->state))
        btree_put(queue_tree(q, TREE_REST), job_key_bytes(&key), job_key_bytes(&s.entry), nullptr);
}

bool passed_jobs_offer(struct job_queue *q, uint64_t session)
{
    static const uint8_t prefix = KEY_PASSED;
    struct btree_entry entry;
    struct job_name id;
    struct job job;
    if (q->cx->level < LEVEL_SEVENTH || q->fields[JOB_DELAYED] == 0 || job_queue_available(q) > 0)
        return false;
    struct btree *rest = queue_tree(q, TREE_REST);
    uint64_t first = btree_rank(rest, bytes_at(&prefix, 1), nullptr);
    for (unsigned i = 0; i < EXAMINED_MAX && btree_at(rest, first + i, &entry) && entry.key.base[0] == prefix; i++) {
        job_name_set(&id, bytes_at(entry.value.base + 1, entry.value.base[0]));
        if (is_offered_to(entry.value, session) && job_queue_find(q, job_name_bytes(&id), &job) &&
            job.state == JOB_DELAYED) {
            job_queue_requeue(q, &job, 0);
            return true;
        }
    }
    return false;
}
