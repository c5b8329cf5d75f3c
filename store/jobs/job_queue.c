/* job_queue.c - a queue's record holds its fields as i64 and the references to four trees:
 *
 *     tree      key                                  value
 *     JOBS      ID, 0                                the job (job_record.c)
 *               ID, enum job_text                    the text
 *     WAITING   JOB_WAITING, at_ms, sequence         ID
 *               'd', group, priority, sequence       ID: the order in which the jobs of a group are taken
 *     LIVE      JOB_ACTIVE, at_ms, sequence          ID
 *               'g', group                           the number of its active jobs, unless that is 0
 *               'r', priority, sequence              ID: the first job of each group that is below its limit
 *     REST      another state, at_ms, sequence       ID
 *               'b', batch                           its counts
 *               'm', batch, sequence                 ID
 *
 * Jobs without a group form the group with the empty name, which has no limit. A take reads only the first 'r' entry,
 * so groups at their limit cost it nothing. */
#include "store/jobs/job_queue.h"
#include "store/base/little.h"
#include "store/jobs/job_holds.h"
#include "store/jobs/job_ids.h"
#include "store/jobs/job_queue_keys.h"
#include "store/jobs/job_record.h"
#include "store/jobs/queue_sweep.h"
#include "store/jobs/workflow_rules.h"
#include <assert.h>

#define DAY_MS (24ll * 3600 * 1000)
#define AT_TREES ((size_t)QUEUE_FIELDS * 8)
#define RECORD_BYTES (AT_TREES + (size_t)QUEUE_TREES * JOB_TREE_REF_BYTES)
#define WORK_NEW_ROW (50 * WORK_A_US) /* A long entry gets a new row, which may first be looked up on disk. */
#define REMOVAL_STEP_MS 1000          /* Removal times are rounded up to this, so that one entry removes many jobs. */

static const int64_t defaults[QUEUE_FIELDS] = {
    [QUEUE_ATTEMPTS] = 3,
    [QUEUE_BACKOFF_MS] = 1000,
    [QUEUE_MAX_BACKOFF_MS] = 300000,
    [QUEUE_PER_GROUP] = 1,
    [QUEUE_CONCURRENCY] = QUEUE_ACTIVE_MAX,
    [QUEUE_MAX_JOBS] = 1000000,
    [QUEUE_KEEP_MS] = DAY_MS,
    [QUEUE_KEEP_COUNT] = 100000,
    [QUEUE_KEEP_DEAD_MS] = 30 * DAY_MS,
    [QUEUE_KEEP_DEAD_COUNT] = 100000,
};

static struct btree *tree(struct job_queue *q, enum queue_tree which)
{
    return &q->trees[which].tree;
}

/* ---- The record ---- */

bool job_queue_open(struct family *f, struct bytes name, struct job_queue *ret)
{
    const struct row *row = jobs_record(f, JOB_KIND_QUEUE, name);
    assert(row == NULL || row->value_len == RECORD_BYTES);
    ret->f = f;
    ret->name = name;
    ret->exists = row != NULL;
    ret->due_ms = row == NULL ? ROW_NO_EXPIRY : row->expire_ms;
    for (size_t i = 0; i < QUEUE_FIELDS; i++)
        ret->fields[i] = row == NULL ? defaults[i] : (int64_t)little_u64(row->value + 8 * i);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_open(f, row == NULL ? NULL : row->value + AT_TREES + i * JOB_TREE_REF_BYTES, &ret->trees[i]);
    return ret->exists;
}

bool job_queue_create(struct job_queue *q)
{
    if (q->exists || job_names_count(q->f, JOB_KIND_QUEUE) >= job_queues_max(q->f))
        return q->exists;
    job_names_add(q->f, JOB_KIND_QUEUE, q->name);
    queue_sweep_start(q->f);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_create(q->f, &q->trees[i]);
    q->exists = true;
    return true;
}

void job_queue_close(struct job_queue *q)
{
    uint8_t value[RECORD_BYTES];
    assert(q->exists);
    for (size_t i = 0; i < QUEUE_FIELDS; i++)
        little_put_u64(value + 8 * i, (uint64_t)q->fields[i]);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_close(&q->trees[i], value + AT_TREES + i * JOB_TREE_REF_BYTES);
    jobs_put_record(q->f, JOB_KIND_QUEUE, q->name, bytes_at(value, sizeof value), q->due_ms);
    bool has_jobs = job_queue_available(q) > 0;
    if (has_jobs)
        jobs_wake(q->f, (struct job_topic){.kind = TOPIC_TAKE, .name = q->name});
    if (has_jobs || job_queue_unfinished(q) == 0)
        jobs_wake(q->f, (struct job_topic){.kind = TOPIC_TAKE_OR_EMPTY, .name = q->name});
}

bool job_queue_is_unused(const struct job_queue *q)
{
    for (size_t i = 0; i < QUEUE_FIELDS; i++)
        if ((i < JOB_STATES || i >= QUEUE_PAUSED) && q->fields[i] != defaults[i])
            return false;
    return true;
}

void job_queue_delete(struct job_queue *q)
{
    struct job job;
    for (struct job_cursor at = {0}; job_queue_seek(q, JOB_ACTIVE, at, &job);) {
        job_holds_remove(q->f, job.session, job.token);
        workflow_job_ended(q->f, job.token);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_discard(&q->trees[i]);
    jobs_delete_record(q->f, JOB_KIND_QUEUE, q->name);
    job_names_remove(q->f, JOB_KIND_QUEUE, q->name);
    if (q->f->level < LEVEL_FOURTH || !job_queue_is_unused(q)) /* Otherwise nothing changes for its waiters. */
        jobs_wake_all(q->f);
}

/* ---- Jobs and their texts ---- */

static struct bytes text_key(struct bytes id, unsigned which, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_counted(ret, id);
    job_key_add_number(ret, which, 1);
    return job_key_bytes(ret);
}

bool job_queue_find(struct job_queue *q, struct bytes id, struct job *ret)
{
    struct job_key key;
    struct btree_entry entry;
    job_name_set(&ret->id, id); /* First, because the ID may be borrowed. */
    if (!btree_get(tree(q, TREE_JOBS), text_key(job_name_bytes(&ret->id), 0, &key), &entry))
        return false;
    job_record_decode(entry.value, ret);
    return true;
}

static void put_entry(struct job_queue *q, struct bytes key, struct bytes value)
{
    if (btree_is_long(key.len, value.len))
        work_add(&q->f->work, WORK_NEW_ROW);
    btree_put(tree(q, TREE_JOBS), key, value, NULL);
}

static void store_job(struct job_queue *q, const struct job *job)
{
    struct job_key key, value;
    put_entry(q, text_key(job_name_bytes(&job->id), 0, &key), job_record_encode(job, &value));
}

bool job_queue_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes *ret)
{
    struct job_key key;
    struct btree_entry entry;
    bool found = btree_get(tree(q, TREE_JOBS), text_key(job_name_bytes(&job->id), which, &key), &entry);
    *ret = found ? entry.value : bytes_of_text("");
    return found;
}

void job_queue_set_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes text)
{
    struct job_key key;
    put_entry(q, text_key(job_name_bytes(&job->id), which, &key), text);
}

void job_queue_clear_text(struct job_queue *q, const struct job *job, enum job_text which)
{
    struct job_key key;
    btree_delete(tree(q, TREE_JOBS), text_key(job_name_bytes(&job->id), which, &key));
}

/* ---- The index of each state ---- */

static enum queue_tree tree_of_state(enum job_state state)
{
    return state == JOB_WAITING ? TREE_WAITING : state == JOB_ACTIVE ? TREE_LIVE : TREE_REST;
}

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

bool job_queue_seek_newest(struct job_queue *q, enum job_state state, uint64_t n_newer, struct job *ret)
{
    const uint8_t first = (uint8_t)state;
    struct btree *t = tree(q, tree_of_state(state));
    struct btree_entry entry;
    return n_newer < (uint64_t)q->fields[state] &&
           btree_at(t, btree_rank_after_prefix(t, bytes_at(&first, 1)) - 1 - n_newer, &entry) &&
           job_queue_find(q, entry.value, ret);
}

/* ---- Groups ---- */

static int64_t count_active(struct job_queue *q, struct bytes group)
{
    struct job_key key;
    struct btree_entry entry;
    if (group.len == 0 || !btree_get(tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key), &entry))
        return 0;
    return little_u32(entry.value.base);
}

static void add_active(struct job_queue *q, struct bytes group, int change)
{
    struct job_key key;
    uint8_t value[4];
    if (group.len == 0)
        return;
    int64_t n = count_active(q, group) + change;
    little_put_u32(value, (uint32_t)n);
    if (n == 0)
        btree_delete(tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key));
    else
        btree_put(tree(q, TREE_LIVE), named_key(KEY_GROUP, group, &key), bytes_at(value, sizeof value), NULL);
}

/* The 'r' entry that a group must have. Its key is empty if the group has no job that can be taken. */
struct ready {
    struct job_key key;
    struct job_name id;
};

static void find_ready(struct job_queue *q, struct bytes group, int64_t limit, struct ready *ret)
{
    struct job_key key;
    struct btree_entry entry;
    struct bytes prefix = named_key(KEY_ORDER, group, &key);
    ret->key.len = 0;
    if (count_active(q, group) >= limit || !job_tree_seek(&q->trees[TREE_WAITING], prefix, prefix, &entry, NULL))
        return;
    job_key_begin(&ret->key, KEY_READY);
    job_key_add(&ret->key, bytes_at(entry.key.base + prefix.len, ORDER_BYTES));
    job_name_set(&ret->id, entry.value);
}

/* Brings the 'r' entry of a group up to date after a change. */
static void update_ready(struct job_queue *q, struct bytes group, const struct ready *before)
{
    struct ready now;
    find_ready(q, group, q->fields[QUEUE_PER_GROUP], &now);
    if (bytes_equal(job_key_bytes(&now.key), job_key_bytes(&before->key)))
        return;
    if (before->key.len > 0)
        q->fields[QUEUE_READY_GROUPS] -= btree_delete(tree(q, TREE_LIVE), job_key_bytes(&before->key));
    if (now.key.len > 0)
        q->fields[QUEUE_READY_GROUPS] +=
            btree_put(tree(q, TREE_LIVE), job_key_bytes(&now.key), job_name_bytes(&now.id), NULL);
}

/* Only groups with active jobs can be at a limit. Their 'g' entries come before all 'r' entries, so ranks hold. */
static void apply_group_limit(struct job_queue *q, int64_t old_limit)
{
    const uint8_t first = KEY_GROUP;
    struct btree_entry entry;
    struct job_name group;
    struct ready before;
    uint64_t rank = btree_rank(tree(q, TREE_LIVE), bytes_at(&first, 1), NULL);
    while (btree_at(tree(q, TREE_LIVE), rank++, &entry) && entry.key.base[0] == KEY_GROUP) {
        job_name_set(&group, bytes_at(entry.key.base + 2, entry.key.len - 2));
        find_ready(q, job_name_bytes(&group), old_limit, &before);
        update_ready(q, job_name_bytes(&group), &before);
    }
}

void job_queue_configure(struct job_queue *q, enum queue_field setting, int64_t value)
{
    int64_t old = q->fields[setting];
    q->fields[setting] = value;
    if (setting == QUEUE_PER_GROUP && value != old)
        apply_group_limit(q, old);
    if (setting >= QUEUE_KEEP_MS && value != old)
        q->due_ms = jobs_after_ms(q->f, 0);
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

uint64_t job_queue_available(const struct job_queue *q)
{
    const int64_t *n = q->fields;
    int64_t groups = n[QUEUE_READY_GROUPS] - (n[QUEUE_UNGROUPED] > 0);
    int64_t ready = smaller(n[JOB_WAITING], n[QUEUE_UNGROUPED] + groups * n[QUEUE_PER_GROUP]);
    int64_t free_slots = n[QUEUE_CONCURRENCY] - n[JOB_ACTIVE];
    return n[QUEUE_PAUSED] != 0 || free_slots <= 0 ? 0 : (uint64_t)smaller(ready, free_slots);
}

bool job_queue_next(struct job_queue *q, struct job *ret)
{
    const uint8_t first = KEY_READY;
    return job_queue_available(q) > 0 && seek(q, TREE_LIVE, bytes_at(&first, 1), 1, ret);
}

/* ---- Batches ---- */

bool job_queue_seek_batch(struct job_queue *q, struct bytes batch, struct job_cursor from, struct job *ret)
{
    struct job_key key;
    struct bytes first = member_key(batch, from.sequence, &key);
    return seek(q, TREE_REST, first, first.len - 8, ret);
}

bool job_queue_batch(struct job_queue *q, struct bytes name, struct job_batch *ret)
{
    struct job_key key;
    struct btree_entry entry;
    *ret = (struct job_batch){0};
    if (!btree_get(tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), &entry))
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
    btree_put(tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), job_record_encode_batch(&b, &value), NULL);
}

static void count_in_batch(struct job_batch *b, enum job_state state, int change)
{
    b->done += (uint64_t)(state == JOB_DONE ? change : 0);
    b->dead += (uint64_t)(state == JOB_DEAD ? change : 0);
    b->canceled += (uint64_t)(state == JOB_CANCELED ? change : 0);
}

/* JOB_STATES stands for outside the queue: as `from` for a new job, and as `to` for one that is removed. */
static void update_batch(struct job_queue *q, const struct job *job, enum job_state from, enum job_state to)
{
    struct job_key key, value;
    struct job_batch b;
    struct bytes name = job_name_bytes(&job->batch);
    if (name.len == 0 || (!job_state_is_finished(from) && !job_state_is_finished(to)))
        return;
    job_queue_batch(q, name, &b);
    if (from == JOB_STATES)
        btree_put(tree(q, TREE_REST), member_key(name, job->sequence, &key), job_name_bytes(&job->id), NULL);
    if (to == JOB_STATES)
        btree_delete(tree(q, TREE_REST), member_key(name, job->sequence, &key));
    else
        count_in_batch(&b, from, -1);
    count_in_batch(&b, to, 1);
    b.total += from == JOB_STATES;
    b.kept += (uint64_t)((from == JOB_STATES) - (to == JOB_STATES));
    if (b.kept == 0)
        btree_delete(tree(q, TREE_REST), named_key(KEY_BATCH, name, &key));
    else
        btree_put(tree(q, TREE_REST), named_key(KEY_BATCH, name, &key), job_record_encode_batch(&b, &value), NULL);
    if (job_batch_pending(&b) == 0)
        jobs_wake(q->f, (struct job_topic){.kind = TOPIC_BATCH, .name = q->name, .detail = name});
}

/* ---- Changes of state ---- */

int64_t job_queue_removal_ms(const struct job_queue *q, enum job_state state, int64_t finished_ms)
{
    bool is_surplus = q->fields[state] > q->fields[state == JOB_DEAD ? QUEUE_KEEP_DEAD_COUNT : QUEUE_KEEP_COUNT];
    int64_t keep_ms = is_surplus ? 0 : q->fields[state == JOB_DEAD ? QUEUE_KEEP_DEAD_MS : QUEUE_KEEP_MS];
    int64_t ms = smaller(finished_ms, ROW_NO_EXPIRY - 2 * JOB_MS_MAX);
    ms += keep_ms > JOB_KEPT_MS_MIN ? keep_ms : JOB_KEPT_MS_MIN;
    return (ms + REMOVAL_STEP_MS - 1) / REMOVAL_STEP_MS * REMOVAL_STEP_MS;
}

static void wake_job(struct job_queue *q, const struct job *job, uint64_t token)
{
    jobs_wake(q->f, (struct job_topic){TOPIC_JOB, q->name, job_name_bytes(&job->id), token});
}

static void leave_state(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    q->fields[job->state]--;
    btree_delete(tree(q, tree_of_state(job->state)),
                 state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key));
    if (job->state == JOB_WAITING) {
        q->fields[QUEUE_UNGROUPED] -= job->group.len == 0;
        btree_delete(tree(q, TREE_WAITING), order_key(job, &key));
    } else if (job->state == JOB_ACTIVE) {
        add_active(q, job_name_bytes(&job->group), -1);
        job_holds_remove(q->f, job->session, job->token);
        workflow_job_ended(q->f, job->token);
        wake_job(q, job, job->token);
    }
}

static void enter_state(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    struct bytes id = job_name_bytes(&job->id);
    q->fields[job->state]++;
    btree_put(tree(q, tree_of_state(job->state)),
              state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key), id, NULL);
    if (job->state == JOB_WAITING) {
        q->fields[QUEUE_UNGROUPED] += job->group.len == 0;
        btree_put(tree(q, TREE_WAITING), order_key(job, &key), id, NULL);
    } else if (job_state_is_finished(job->state)) {
        q->due_ms = smaller(q->due_ms, job_queue_removal_ms(q, job->state, job->at_ms));
        wake_job(q, job, 0);
    } else {
        q->due_ms = smaller(q->due_ms, job->at_ms);
    }
    if (job->state == JOB_ACTIVE) {
        add_active(q, job_name_bytes(&job->group), 1);
        job_holds_add(q->f, job->session, job->token, JOB_KIND_QUEUE, q->name, id);
    }
}

static bool affects_ready(const struct job *job, enum job_state state)
{
    return state == JOB_WAITING || (state == JOB_ACTIVE && job->group.len > 0);
}

/* `from` is JOB_STATES for a new job. */
static void change_state(struct job_queue *q, struct job *job, enum job_state from, enum job_state to, int64_t at_ms)
{
    struct ready before;
    bool changes_ready = affects_ready(job, from) || affects_ready(job, to);
    if (changes_ready)
        find_ready(q, job_name_bytes(&job->group), q->fields[QUEUE_PER_GROUP], &before);
    if (from != JOB_STATES)
        leave_state(q, job);
    job->state = to;
    job->at_ms = at_ms;
    enter_state(q, job);
    if (changes_ready)
        update_ready(q, job_name_bytes(&job->group), &before);
    update_batch(q, job, from, to);
    store_job(q, job);
}

void job_queue_add(struct job_queue *q, struct job *job, struct bytes payload)
{
    assert(q->exists && job->state != JOB_ACTIVE);
    job->sequence = (uint64_t)++q->fields[QUEUE_SEQUENCE];
    if (job->id.len == 0)
        job_ids_generate(q, job);
    change_state(q, job, JOB_STATES, job->state, job->at_ms);
    job_queue_set_text(q, job, JOB_PAYLOAD, payload);
}

void job_queue_move(struct job_queue *q, struct job *job, enum job_state state, int64_t at_ms)
{
    change_state(q, job, job->state, state, at_ms);
}

void job_queue_postpone(struct job_queue *q, struct job *job, int64_t at_ms)
{
    struct job_key key;
    struct btree *live = tree(q, TREE_LIVE);
    btree_delete(live, state_key(JOB_ACTIVE, (struct job_cursor){job->at_ms, job->sequence}, &key));
    job->at_ms = at_ms;
    btree_put(live, state_key(JOB_ACTIVE, (struct job_cursor){at_ms, job->sequence}, &key), job_name_bytes(&job->id),
              NULL);
    store_job(q, job);
}

void job_queue_requeue(struct job_queue *q, struct job *job, int64_t delay_ms)
{
    job_queue_move(q, job, delay_ms > 0 ? JOB_DELAYED : JOB_WAITING, jobs_after_ms(q->f, delay_ms));
}

void job_queue_finish(struct job_queue *q, struct job *job, enum job_state state)
{
    q->fields[QUEUE_TOTAL_DONE] += state == JOB_DONE;
    q->fields[QUEUE_TOTAL_DEAD] += state == JOB_DEAD;
    job->finished_ms = jobs_time_ms(q->f);
    job_queue_move(q, job, state, jobs_after_ms(q->f, 0));
}

void job_queue_remove(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    assert(job_state_is_finished(job->state));
    leave_state(q, job);
    update_batch(q, job, job->state, JOB_STATES);
    for (unsigned which = 0; which <= JOB_PROGRESS; which++)
        btree_delete(tree(q, TREE_JOBS), text_key(job_name_bytes(&job->id), which, &key));
}
