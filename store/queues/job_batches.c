/* job_batches.c - from feature level 4, a batch keeps its finished jobs from retention while it is pending and for a
 * short time afterward, so that a waiter finds all results. A batch whose name is used again and again must not keep
 * its jobs forever. So only the jobs that finished since the batch was last opened are kept, and at most MAXJOBS. */
#include "store/queues/job_batches.h"
#include "store/queues/job_queue_keys.h"
#include "store/queues/job_record.h"

/* A batch without pending jobs stays open for so long: its producer may be slower than the workers, and its waiter
 * needs time to read the results. */
#define PAUSE_MS_MAX 60000

bool job_queue_seek_batch(struct job_queue *q, struct bytes batch, struct job_cursor from, struct job *ret)
{
    struct job_key key;
    struct btree_entry entry;
    struct bytes first = member_key(batch, from.sequence, &key);
    return job_tree_seek(&q->trees[TREE_REST], bytes_at(first.base, first.len - 8), first, &entry, NULL) &&
           job_queue_find(q, entry.value, ret);
}

bool job_queue_batch(struct job_queue *q, struct bytes name, struct job_batch *ret)
{
    struct job_key key;
    struct btree_entry entry;
    *ret = (struct job_batch){0};
    if (!btree_get(queue_tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), &entry))
        return false;
    job_record_decode_batch(entry.value, ret);
    return true;
}

void job_queue_count_removed(struct job_queue *q, struct bytes name, struct job_batch removed)
{
    struct job_key key, value;
    struct job_batch b;
    if (!job_queue_batch(q, name, &b))
        return;
    b.total += removed.done + removed.dead + removed.canceled;
    b.done += removed.done;
    b.dead += removed.dead;
    b.canceled += removed.canceled;
    btree_put(queue_tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), job_record_encode_batch(&b, &value), NULL);
}

static void count_in_batch(struct job_batch *b, enum job_state state, int change)
{
    b->done += (uint64_t)(state == JOB_DONE ? change : 0);
    b->dead += (uint64_t)(state == JOB_DEAD ? change : 0);
    b->canceled += (uint64_t)(state == JOB_CANCELED ? change : 0);
}

static void note_times(struct op_context *cx, struct job_batch *b, bool was_pending)
{
    if (cx->level < LEVEL_FOURTH || was_pending == (job_batch_pending(b) > 0))
        return;
    int64_t now_ms = jobs_time_ms(cx);
    if (was_pending)
        b->settled_ms = now_ms;
    else if (b->settled_ms != 0 && now_ms - b->settled_ms > PAUSE_MS_MAX)
        b->opened_ms = now_ms;
}

void job_batches_update(struct job_queue *q, const struct job *job, enum job_state from, enum job_state to)
{
    struct job_key key, value;
    struct job_batch b;
    struct bytes name = job_name_bytes(&job->batch);
    if (name.len == 0 || (!job_state_is_finished(from) && !job_state_is_finished(to)))
        return;
    job_queue_batch(q, name, &b);
    bool was_pending = job_batch_pending(&b) > 0;
    if (from == JOB_STATES)
        btree_put(queue_tree(q, TREE_REST), member_key(name, job->sequence, &key), job_name_bytes(&job->id), NULL);
    if (to == JOB_STATES)
        btree_delete(queue_tree(q, TREE_REST), member_key(name, job->sequence, &key));
    else
        count_in_batch(&b, from, -1);
    count_in_batch(&b, to, 1);
    b.total += from == JOB_STATES;
    b.kept += (uint64_t)((from == JOB_STATES) - (to == JOB_STATES));
    note_times(q->cx, &b, was_pending);
    if (b.kept == 0)
        btree_delete(queue_tree(q, TREE_REST), named_key(KEY_BATCH, name, &key));
    else
        btree_put(queue_tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), job_record_encode_batch(&b, &value),
                  NULL);
    if (job_batch_pending(&b) == 0)
        jobs_wake(q->cx, (struct job_topic){.kind = TOPIC_BATCH, .name = q->name, .detail = name});
}

int64_t job_batches_keep_ms(struct job_queue *q, const struct job *job)
{
    struct job_batch b;
    if (q->cx->level < LEVEL_FOURTH || job->batch.len == 0 || !job_queue_batch(q, job_name_bytes(&job->batch), &b) ||
        job->finished_ms < b.opened_ms || job_queue_count_kept(q, job->state) > q->fields[QUEUE_MAX_JOBS])
        return 0;
    int64_t now_ms = jobs_time_ms(q->cx);
    if (job_batch_pending(&b) > 0) { /* The intervals grow, so a job is examined O(log t) times. */
        int64_t ms = (now_ms - job->finished_ms) / 2;
        return ms < JOB_KEPT_MS_MIN ? JOB_KEPT_MS_MIN : ms < JOB_MS_MAX ? ms : JOB_MS_MAX;
    }
    int64_t keep_ms = q->fields[job->state == JOB_DEAD ? QUEUE_KEEP_DEAD_MS : QUEUE_KEEP_MS];
    keep_ms = keep_ms < JOB_KEPT_MS_MIN ? JOB_KEPT_MS_MIN : keep_ms < PAUSE_MS_MAX ? keep_ms : PAUSE_MS_MAX;
    int64_t since_ms = now_ms - b.settled_ms;
    return since_ms >= 0 && since_ms < keep_ms ? keep_ms - since_ms : 0;
}
