/* job_groups.c - the ready list has the first waiting job of each group that is below its limit, by priority and
 * sequence number. Jobs without a group form the group with the empty name, which has no limit. A take reads only the
 * first entry of the list, so groups at their limit cost it nothing.
 *
 * In a fair queue, a group that has been served gets a turn: the queue's latest sequence number, and the token of the
 * attempt. The turn replaces a smaller sequence number in the ready list, so the group goes behind all that wait. */
#include "store/queues/job_groups.h"
#include "store/base/little.h"
#include "store/queues/job_owner.h"
#include "store/queues/job_queue_keys.h"

bool job_groups_is_ordered(const struct job_queue *q, const struct job *job)
{
    return job->group.len > 0 && (q->fields[QUEUE_ORDERED] || (job->flags & JOB_IS_ORDERED));
}

/* A run that has stopped holds its group too, because a person may let it continue. An imported job keeps its flag.
 * Below feature level 5, a job loses its hold when it is waiting again, so another job can overtake it. */
bool job_groups_will_hold(struct job_queue *q, const struct job *job, enum job_state from, enum job_state to)
{
    if (job->group.len == 0 ||
        !((job->flags & JOB_HOLDS_GROUP) || (from == JOB_ACTIVE && job_groups_is_ordered(q, job))))
        return false;
    bool may_continue = (job->flags & JOB_IS_RUN) && job->start_limit_ms == 0; /* A start timeout fails the run. */
    return to == JOB_DELAYED || (to == JOB_WAITING && q->cx->level >= LEVEL_FIFTH) ||
           (to == JOB_DEAD && may_continue && (from == JOB_STATES || job_owner(q)->work_of(q, job).is_unfinished));
}

static int64_t count_active(struct job_queue *q, struct bytes group)
{
    struct job_key key;
    struct btree_entry entry;
    if (group.len == 0 || !btree_get(queue_tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key), &entry))
        return 0;
    return little_u32(entry.value.base);
}

void job_groups_add_active(struct job_queue *q, struct bytes group, int change)
{
    struct job_key key;
    uint8_t value[4];
    if (group.len == 0)
        return;
    int64_t n = count_active(q, group) + change;
    little_put_u32(value, (uint32_t)n);
    if (n == 0)
        btree_delete(queue_tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key));
    else
        btree_put(queue_tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key), bytes_at(value, sizeof value), NULL);
}

void job_groups_ready_key(struct job_queue *q, struct bytes group, const uint8_t *order, struct job_key *ret)
{
    struct job_key key;
    struct btree_entry turn;
    job_key_begin(ret, KEY_READY);
    job_key_add(ret, bytes_at(order, ORDER_BYTES));
    uint8_t *sequence = ret->base + ret->len - 8;
    if (q->fields[QUEUE_TURNS] > 0 && btree_get(queue_tree(q, TREE_LIVE), named_key(KEY_TURN, group, &key), &turn) &&
        memcmp(turn.value.base, sequence, 8) >= 0) {
        ret->len -= 8;
        job_key_add(ret, turn.value);
    }
}

void job_groups_rotate(struct job_queue *q, const struct job *job)
{
    struct job_key key, turn = {0};
    struct btree_entry entry;
    struct bytes group = job_name_bytes(&job->group);
    if (!q->fields[QUEUE_FAIR] && q->fields[QUEUE_TURNS] == 0)
        return;
    struct bytes prefix = named_key(KEY_ORDER, group, &key);
    if (!q->fields[QUEUE_FAIR] || !job_tree_seek(&q->trees[TREE_WAITING], prefix, prefix, &entry, NULL)) {
        q->fields[QUEUE_TURNS] -= btree_delete(queue_tree(q, TREE_LIVE), named_key(KEY_TURN, group, &key));
    } else if (job->state == JOB_ACTIVE) {
        job_key_add_number(&turn, (uint64_t)q->fields[QUEUE_SEQUENCE], 8);
        job_key_add_number(&turn, job->token, 8);
        q->fields[QUEUE_TURNS] +=
            btree_put(queue_tree(q, TREE_LIVE), named_key(KEY_TURN, group, &key), job_key_bytes(&turn), NULL);
    }
}

void job_groups_find_ready(struct job_queue *q, struct bytes group, int64_t limit, struct ready *ret)
{
    struct job_key key;
    struct btree_entry entry;
    struct bytes prefix = named_key(KEY_ORDER, group, &key);
    ret->key.len = 0;
    if (count_active(q, group) >= limit || !job_tree_seek(&q->trees[TREE_WAITING], prefix, prefix, &entry, NULL))
        return;
    job_name_set(&ret->id, entry.value);
    job_groups_ready_key(q, group, entry.key.base + entry.key.len - ORDER_BYTES, &ret->key);
}

void job_groups_update_ready(struct job_queue *q, struct bytes group, const struct ready *before)
{
    struct ready now;
    job_groups_find_ready(q, group, q->fields[QUEUE_PER_GROUP], &now);
    /* A group with a turn keeps its key when another job becomes its first. */
    if (bytes_equal(job_key_bytes(&now.key), job_key_bytes(&before->key)) &&
        (now.key.len == 0 || bytes_equal(job_name_bytes(&now.id), job_name_bytes(&before->id))))
        return;
    if (before->key.len > 0)
        q->fields[QUEUE_READY_GROUPS] -= btree_delete(queue_tree(q, TREE_LIVE), job_key_bytes(&before->key));
    if (now.key.len > 0)
        q->fields[QUEUE_READY_GROUPS] +=
            btree_put(queue_tree(q, TREE_LIVE), job_key_bytes(&now.key), job_name_bytes(&now.id), NULL);
}

/* Only groups with active jobs can be at a limit. Their 'g' entries come before all 'r' entries, so ranks hold. */
void job_groups_apply_limit(struct job_queue *q, int64_t old_limit)
{
    const uint8_t first = KEY_GROUP;
    struct btree_entry entry;
    struct job_name group;
    struct ready before;
    uint64_t rank = btree_rank(queue_tree(q, TREE_LIVE), bytes_at(&first, 1), NULL);
    while (btree_at(queue_tree(q, TREE_LIVE), rank++, &entry) && entry.key.base[0] == KEY_GROUP) {
        job_name_set(&group, bytes_at(entry.key.base + 2, entry.key.len - 2));
        job_groups_find_ready(q, job_name_bytes(&group), old_limit, &before);
        job_groups_update_ready(q, job_name_bytes(&group), &before);
    }
}

uint64_t job_groups_count_busy(struct job_queue *q)
{
    const uint8_t first = KEY_GROUP;
    struct btree *live = queue_tree(q, TREE_LIVE);
    return btree_rank_after_prefix(live, bytes_at(&first, 1)) - btree_rank(live, bytes_at(&first, 1), NULL);
}
