/* job_queue_entries.c - finds jobs in the trees of a queue, and stores jobs and their texts. job_queue.c lists the
 * trees. */
#include "store/queues/job_queue_keys.h"
#include "store/base/minmax.h"
#include "store/queues/job_record.h"

#define WORK_NEW_ROW (50 * WORK_A_US) /* A long entry gets a new row, which may first be looked up on disk. */

/* ---- Jobs and their texts ---- */

bool job_queue_find(struct job_queue *q, struct bytes id, struct job *ret)
{
    struct job_key key;
    struct btree_entry entry;
    job_name_set(&ret->id, id); /* First, because the ID may be borrowed. */
    if (!btree_get(queue_tree(q, TREE_JOBS), job_text_key(job_name_bytes(&ret->id), 0, &key), &entry))
        return false;
    job_record_decode(entry.value, ret);
    return true;
}

bool job_queue_find_unique(struct job_queue *q, struct bytes unique, struct job *ret)
{
    struct job_key key;
    struct btree_entry entry;
    return btree_get(queue_tree(q, TREE_REST), named_key(KEY_UNIQUE, unique, &key), &entry) &&
           job_queue_find(q, entry.value, ret);
}

static void put_entry(struct job_queue *q, struct bytes key, struct bytes value)
{
    if (btree_is_long(key.len, value.len))
        work_add(&q->cx->work, WORK_NEW_ROW);
    btree_put(queue_tree(q, TREE_JOBS), key, value, NULL);
}

void job_queue_store(struct job_queue *q, const struct job *job)
{
    struct job_key key, value;
    put_entry(q, job_text_key(job_name_bytes(&job->id), 0, &key), job_record_encode(job, &value));
}

bool job_queue_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes *ret)
{
    struct job_key key;
    struct btree_entry entry;
    bool found = btree_get(queue_tree(q, TREE_JOBS), job_text_key(job_name_bytes(&job->id), which, &key), &entry);
    *ret = found ? entry.value : bytes_of_text("");
    return found;
}

void job_queue_set_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes text)
{
    struct job_key key;
    put_entry(q, job_text_key(job_name_bytes(&job->id), which, &key), text);
}

void job_queue_clear_text(struct job_queue *q, const struct job *job, enum job_text which)
{
    struct job_key key;
    btree_delete(queue_tree(q, TREE_JOBS), job_text_key(job_name_bytes(&job->id), which, &key));
}

/* ---- The index of each state ---- */

/* The job whose ID is the first value at or after `from`, among the keys with the same first prefix_len bytes. */
static bool seek(struct job_queue *q, enum queue_tree which, struct bytes from, size_t prefix_len, struct job *ret)
{
    struct btree_entry entry;
    return job_tree_seek(&q->trees[which], bytes_at(from.base, prefix_len), from, &entry, NULL) &&
           job_queue_find(q, entry.value, ret);
}

bool job_queue_seek(struct job_queue *q, enum job_state state, struct job_cursor from, struct job *ret)
{
    struct job_key key;
    return seek(q, tree_of_state(state), state_key(state, from, &key), 1, ret);
}

static bool seek_before(struct job_queue *q, enum job_state state, struct job_cursor before, struct job *ret)
{
    struct job_key key;
    struct btree_entry entry;
    struct btree *t = queue_tree(q, tree_of_state(state));
    uint64_t rank = btree_rank(t, state_key(state, before, &key), NULL);
    return rank > 0 && btree_at(t, rank - 1, &entry) && entry.key.base[0] == state &&
           job_queue_find(q, entry.value, ret);
}

bool job_queue_seek_back(struct job_queue *q, enum job_state state, struct job_cursor before, struct job *ret)
{
    const struct job_cursor end = {INT64_MAX, UINT64_MAX}, first_kept = {JOB_KEPT_FOR_BATCH, 0};
    bool is_start = before.at_ms == 0 && before.sequence == 0;
    if (!job_state_is_finished(state))
        return seek_before(q, state, is_start ? end : before, ret);
    bool is_among_kept = before.at_ms >= JOB_KEPT_FOR_BATCH;
    if (!is_among_kept && seek_before(q, state, is_start ? first_kept : before, ret))
        return true;
    return seek_before(q, state, is_among_kept ? before : end, ret) && ret->at_ms >= JOB_KEPT_FOR_BATCH;
}

int64_t job_queue_count_kept(struct job_queue *q, enum job_state state)
{
    const uint8_t first = (uint8_t)state;
    struct job_key key;
    struct btree *t = queue_tree(q, TREE_REST);
    if (q->cx->level < LEVEL_FOURTH || !job_state_is_finished(state))
        return 0;
    uint64_t rank = btree_rank(t, state_key(state, (struct job_cursor){JOB_KEPT_FOR_BATCH, 0}, &key), NULL);
    return (int64_t)(btree_rank_after_prefix(t, bytes_at(&first, 1)) - rank);
}

bool job_queue_seek_newest(struct job_queue *q, enum job_state state, uint64_t n_newer, struct job *ret)
{
    const uint8_t first = (uint8_t)state;
    struct btree *t = queue_tree(q, tree_of_state(state));
    struct btree_entry entry;
    n_newer += (uint64_t)job_queue_count_kept(q, state);
    return n_newer < (uint64_t)q->fields[state] &&
           btree_at(t, btree_rank_after_prefix(t, bytes_at(&first, 1)) - 1 - n_newer, &entry) &&
           job_queue_find(q, entry.value, ret);
}

/* ---- The next job ---- */

uint64_t job_queue_available(const struct job_queue *q)
{
    const int64_t *n = q->fields;
    int64_t groups = n[QUEUE_READY_GROUPS] - (n[QUEUE_UNGROUPED] > 0);
    int64_t ready = MIN(n[JOB_WAITING], n[QUEUE_UNGROUPED] + groups * n[QUEUE_PER_GROUP]);
    int64_t free_slots = n[QUEUE_CONCURRENCY] - n[JOB_ACTIVE];
    if (n[QUEUE_RATE] > 0)
        free_slots = MIN(free_slots, n[QUEUE_RATE] - n[QUEUE_RECENT_STARTS]);
    return n[QUEUE_PAUSED] != 0 || free_slots <= 0 ? 0 : (uint64_t)MIN(ready, free_slots);
}

bool job_queue_next(struct job_queue *q, struct job *ret)
{
    const uint8_t first = KEY_READY;
    return job_queue_available(q) > 0 && seek(q, TREE_LIVE, bytes_at(&first, 1), 1, ret);
}
