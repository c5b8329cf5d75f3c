/* empty_batches.c - other batches live as long as their jobs. These have one entry by name, and one by expiry. */
#include "store/queues/empty_batches.h"
#include "store/queues/job_queue_keys.h"

static const uint8_t until_prefix = KEY_EMPTY_UNTIL;

static struct bytes until_key(struct bytes time, struct bytes name_key, struct job_key *ret)
{
    job_key_begin(ret, KEY_EMPTY_UNTIL);
    job_key_add(ret, time);
    job_key_add(ret, name_key);
    return job_key_bytes(ret);
}

static void remove_batch(struct job_queue *q, struct bytes batch)
{
    struct job_key name, until;
    struct btree_entry entry;
    if (!btree_get(queue_tree(q, TREE_REST), named_key(KEY_EMPTY_BATCH, batch, &name), &entry))
        return;
    btree_delete(queue_tree(q, TREE_REST), until_key(entry.value, job_key_bytes(&name), &until));
    btree_delete(queue_tree(q, TREE_REST), job_key_bytes(&name));
}

void empty_batches_put(struct job_queue *q, struct bytes batch, int64_t keep_ms)
{
    struct job_key name, until, time = {0};
    int64_t due_ms = jobs_after_ms(q->cx, keep_ms > JOB_KEPT_MS_MIN ? keep_ms : JOB_KEPT_MS_MIN);
    remove_batch(q, batch);
    job_key_add_number(&time, (uint64_t)due_ms, 8);
    btree_put(queue_tree(q, TREE_REST), named_key(KEY_EMPTY_BATCH, batch, &name), job_key_bytes(&time), NULL);
    btree_put(queue_tree(q, TREE_REST), until_key(job_key_bytes(&time), job_key_bytes(&name), &until), batch, NULL);
    job_queue_lower_timer(q, due_ms);
}

bool empty_batches_have(struct job_queue *q, struct bytes batch)
{
    struct job_key name;
    struct btree_entry entry;
    return q->cx->level >= LEVEL_FIFTH &&
           btree_get(queue_tree(q, TREE_REST), named_key(KEY_EMPTY_BATCH, batch, &name), &entry);
}

uint64_t empty_batches_count(struct job_queue *q)
{
    struct btree *t = queue_tree(q, TREE_REST);
    return btree_rank_after_prefix(t, bytes_at(&until_prefix, 1)) - btree_rank(t, bytes_at(&until_prefix, 1), NULL);
}

bool empty_batches_at(struct job_queue *q, uint64_t index, struct job_name *ret, int64_t *ret_due_ms)
{
    struct btree *t = queue_tree(q, TREE_REST);
    struct btree_entry entry;
    if (!btree_at(t, btree_rank(t, bytes_at(&until_prefix, 1), NULL) + index, &entry) ||
        entry.key.base[0] != KEY_EMPTY_UNTIL)
        return false;
    const uint8_t *at = entry.key.base + 1;
    *ret_due_ms = (int64_t)job_key_take_number(&at, 8);
    job_name_set(ret, entry.value);
    return true;
}

void empty_batches_expire(struct job_queue *q)
{
    struct job_name batch;
    int64_t due_ms;
    for (unsigned n = 0; empty_batches_at(q, 0, &batch, &due_ms); n++) {
        if (due_ms > jobs_after_ms(q->cx, 0) || n == QUEUE_TIMER_JOBS_MAX) {
            job_queue_lower_timer(q, due_ms);
            return;
        }
        remove_batch(q, job_name_bytes(&batch));
    }
}
