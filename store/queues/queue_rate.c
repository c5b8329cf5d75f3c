/* queue_rate.c - a sliding log: one entry for each attempt of the latest period. Unlike a fixed window or a token
 * bucket, it never admits twice the rate around a boundary. The record counts the entries, so a take from a queue that
 * is at its rate reads no tree. */
#include "store/queues/queue_rate.h"
#include "store/queues/job_queue_keys.h"

#define PERIOD_MS_DEFAULT 1000

void queue_rate_adjust_period(struct job_queue *q)
{
    if (q->fields[QUEUE_RATE] == 0)
        q->fields[QUEUE_RATE_PERIOD_MS] = 0;
    else if (q->fields[QUEUE_RATE_PERIOD_MS] == 0)
        q->fields[QUEUE_RATE_PERIOD_MS] = PERIOD_MS_DEFAULT;
}

static struct bytes start_key(int64_t at_ms, uint64_t token, struct job_key *ret)
{
    job_key_begin(ret, KEY_START);
    job_key_add_number(ret, (uint64_t)at_ms, 8);
    job_key_add_number(ret, token, 8);
    return job_key_bytes(ret);
}

static uint64_t rank_at(struct job_queue *q, int64_t at_ms)
{
    struct job_key key;
    return btree_rank(queue_tree(q, TREE_REST), start_key(at_ms, 0, &key), NULL);
}

void queue_rate_expire(struct job_queue *q)
{
    int64_t from_ms = jobs_after_ms(q->cx, 0) - q->fields[QUEUE_RATE_PERIOD_MS] + 1;
    if (q->fields[QUEUE_RECENT_STARTS] == 0 || from_ms <= 0)
        return;
    uint64_t first = rank_at(q, 0), n = rank_at(q, from_ms) - first;
    if (n > 0)
        btree_delete_range(queue_tree(q, TREE_REST), first, n);
    q->fields[QUEUE_RECENT_STARTS] -= (int64_t)n;
}

void queue_rate_count(struct job_queue *q, uint64_t token)
{
    struct job_key key;
    if (q->fields[QUEUE_RATE] == 0)
        return;
    queue_rate_expire(q);
    btree_put(queue_tree(q, TREE_REST), start_key(jobs_after_ms(q->cx, 0), token, &key), bytes_of_text(""), NULL);
    q->fields[QUEUE_RECENT_STARTS]++;
}

void queue_rate_set_timer(struct job_queue *q)
{
    struct btree_entry entry;
    int64_t n_over = q->fields[QUEUE_RECENT_STARTS] - q->fields[QUEUE_RATE];
    if (q->fields[QUEUE_RATE] == 0 || n_over < 0 ||
        !btree_at(queue_tree(q, TREE_REST), rank_at(q, 0) + (uint64_t)n_over, &entry))
        return;
    const uint8_t *at = entry.key.base + 1;
    int64_t due_ms = (int64_t)job_key_take_number(&at, 8) + q->fields[QUEUE_RATE_PERIOD_MS];
    q->due_ms = due_ms < q->due_ms ? due_ms : q->due_ms;
}
