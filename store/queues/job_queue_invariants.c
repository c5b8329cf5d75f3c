/* job_queue_invariants.c - derives the counts and index entries of a queue from its jobs, and compares them with the
 * stored ones. Each index has a balance, as in invariants.h. */
#include "store/base/little.h"
#include "store/context/invariants.h"
#include "store/queues/job_groups.h"
#include "store/queues/job_queue_keys.h"
#include "store/queues/job_record.h"
#include "store/records/job_holds.h"

struct derived {
    int64_t fields[QUEUE_SEQUENCE];
    int64_t n_starts, n_turns;
    uint64_t states, order, groups, ready, batches, unique, limits, empty; /* Balances. */
    struct job_key group;                                                  /* The prefix of the last KEY_ORDER entry. */
};

static uint64_t batch_hash(struct bytes key, uint64_t kept, uint64_t pending)
{
    return kept * fact_hash(0, 0, key) + pending * fact_hash(1, 0, key);
}

static void add_job(struct invariants *c, struct job_queue *q, const struct job *job, struct derived *d)
{
    struct job_key key;
    struct bytes id = job_name_bytes(&job->id), batch = job_name_bytes(&job->batch), payload;
    bool is_finished = job_state_is_finished(job->state);
    invariant(c, job->sequence > 0 && job->sequence <= (uint64_t)q->fields[QUEUE_SEQUENCE],
              "queue: no job is past the last sequence number");
    invariant(c, job_queue_text(q, job, JOB_PAYLOAD, &payload), "queue: every job has a payload");
    if (job->state != JOB_WAITING && q->due_ms > jobs_after_ms(c->cx, 0))
        invariant(c, is_finished ? q->due_ms != ROW_NO_EXPIRY : q->due_ms <= job->at_ms,
                  "queue: the timer covers every deadline");
    d->fields[job->state]++;
    d->states += fact_hash_pair(state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key), id);
    if (job->state == JOB_WAITING) {
        d->fields[QUEUE_UNGROUPED] += job->group.len == 0;
        d->order += fact_hash_pair(order_key(job, &key), id);
        d->limits += job->start_limit_ms != 0 ? fact_hash_pair(start_limit_key(job, &key), id) : 0;
    } else if (job->state == JOB_ACTIVE) {
        jobs_check_hold(c, job->session, job->token, JOB_KIND_QUEUE, q->name, id);
    }
    invariant(c, !(job->flags & JOB_HOLDS_GROUP) || job->state <= JOB_DELAYED || job->state == JOB_DEAD,
              "queue: only a waiting, delayed or dead job holds its group");
    if (job->group.len > 0 && job_counts_against_group(job))
        d->groups +=
            (uint64_t)job_weight(job) * fact_hash(0, 0, named_key(KEY_GROUP, job_name_bytes(&job->group), &key));
    if (job_holds_unique_key(job))
        d->unique += fact_hash_pair(named_key(KEY_UNIQUE, job_name_bytes(&job->unique), &key), id);
    if (batch.len > 0) {
        d->batches += fact_hash_pair(member_key(batch, job->sequence, &key), id);
        d->batches += batch_hash(named_key(KEY_BATCH, batch, &key), 1, !is_finished);
    }
}

static void add_jobs(struct invariants *c, struct job_queue *q, struct derived *d)
{
    struct btree_entry entry;
    struct job job = {0};
    for (uint64_t rank = 0; c->violated == NULL && btree_at(&q->trees[TREE_JOBS].tree, rank, &entry); rank++) {
        struct bytes id = bytes_at(entry.key.base + 1, entry.key.len - 2);
        if (id.base[id.len] != 0)
            invariant(c, bytes_equal(id, job_name_bytes(&job.id)), "queue: every text belongs to a job");
        else if (invariant(c, job_queue_find(q, id, &job) && job.state < JOB_STATES, "queue: a job has a valid state"))
            add_job(c, q, &job, d);
    }
}

/* The first KEY_ORDER entry of a group is ready, unless the group is at its limit. */
static void add_if_ready(struct job_queue *q, struct btree_entry entry, struct derived *d)
{
    struct job_key key, order = {0};
    struct job_name id;
    struct btree_entry active;
    if (d->group.len > 0 && bytes_have_prefix(entry.key, job_key_bytes(&d->group)))
        return;
    job_key_add(&order, entry.key);
    job_name_set(&id, entry.value);
    struct bytes group = bytes_at(order.base + 2, order.base[1]);
    named_key(KEY_ORDER, group, &d->group);
    if (btree_get(&q->trees[TREE_LIVE].tree, named_key(KEY_GROUP, group, &key), &active) &&
        little_u32(active.value.base) >= q->fields[QUEUE_PER_GROUP])
        return;
    job_groups_ready_key(q, group, order.base + order.len - ORDER_BYTES, &key);
    d->ready += fact_hash_pair(job_key_bytes(&key), job_name_bytes(&id));
    d->fields[QUEUE_READY_GROUPS]++;
}

static void check_passed(struct invariants *c, struct job_queue *q, struct btree_entry entry)
{
    struct job_name id;
    struct job job;
    job_name_set(&id, bytes_at(entry.value.base + 1, entry.value.base[0]));
    invariant(c, job_queue_find(q, job_name_bytes(&id), &job) && !job_state_is_finished(job.state),
              "queue: only an unfinished job is passed on");
}

static void subtract_entry(struct invariants *c, struct job_queue *q, struct btree_entry entry, struct derived *d)
{
    struct job_batch b;
    uint64_t hash = fact_hash_pair(entry.key, entry.value);
    switch (entry.key.base[0]) {
    case KEY_ORDER:
        d->order -= hash;
        add_if_ready(q, entry, d);
        break;
    case KEY_GROUP:
        invariant(c, little_u32(entry.value.base) > 0, "queue: a stored group has active jobs");
        d->groups -= little_u32(entry.value.base) * fact_hash(0, 0, entry.key);
        break;
    case KEY_READY:
        d->ready -= hash;
        break;
    case KEY_BATCH:
        job_record_decode_batch(entry.value, &b);
        invariant(c, b.kept > 0, "queue: a stored batch has jobs");
        d->batches -= batch_hash(entry.key, b.kept, job_batch_pending(&b));
        break;
    case KEY_MEMBER:
        d->batches -= hash;
        break;
    case KEY_UNIQUE:
        d->unique -= hash;
        break;
    case KEY_START_LIMIT:
        d->limits -= hash;
        break;
    case KEY_EMPTY_BATCH:
        d->empty += fact_hash_pair(entry.value, entry.key);
        break;
    case KEY_EMPTY_UNTIL:
        d->empty -= fact_hash_pair(bytes_at(entry.key.base + 1, 8), bytes_at(entry.key.base + 9, entry.key.len - 9));
        break;
    case KEY_START:
        d->n_starts++;
        break;
    case KEY_PASSED:
        check_passed(c, q, entry);
        break;
    case KEY_TURN:
        d->n_turns++;
        break;
    default:
        d->states -= hash;
    }
}

void job_queue_check_invariants(struct invariants *c, struct bytes name)
{
    struct job_queue q;
    struct btree_entry entry;
    struct derived d = {0};
    job_queue_open(c->cx, name, &q);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        btree_check_invariants(c, &q.trees[i].tree);
    add_jobs(c, &q, &d);
    for (size_t i = TREE_WAITING; i < QUEUE_TREES; i++)
        for (uint64_t rank = 0; c->violated == NULL && btree_at(&q.trees[i].tree, rank, &entry); rank++)
            subtract_entry(c, &q, entry, &d);
    invariant(c, d.states == 0, "queue: each job is indexed under its state");
    invariant(c, d.order == 0, "queue: exactly the waiting jobs are in the order of their group");
    invariant(c, d.groups == 0, "queue: a group counts its active jobs");
    invariant(c, d.ready == 0, "queue: exactly the first job of each group below its limit is ready");
    invariant(c, d.batches == 0, "queue: a batch lists and counts its jobs");
    invariant(c, d.unique == 0, "queue: one waiting, delayed or dead job has each unique key");
    invariant(c, d.limits == 0, "queue: exactly the waiting jobs with a start timeout have a deadline");
    invariant(c, d.empty == 0, "queue: every empty batch has a time of removal");
    invariant(c, d.n_starts == q.fields[QUEUE_RECENT_STARTS], "queue: the record counts the recent attempts");
    invariant(c, d.n_turns == q.fields[QUEUE_TURNS], "queue: the record counts the turns");
    invariant(c, memcmp(d.fields, q.fields, sizeof d.fields) == 0, "queue: the record counts the jobs");
}
