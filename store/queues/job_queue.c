/* job_queue.c - a queue's record holds its fields as i64 and the references to four trees:
 *
 *     tree      key                                  value
 *     JOBS      ID, 0                                the job (job_record.c)
 *               ID, enum job_text                    the text
 *     WAITING   JOB_WAITING, at_ms, sequence         ID
 *               'd', group, priority, sequence       ID: the order in which the jobs of a group are taken
 *               's', deadline, sequence              ID: it becomes dead unless it is taken by then
 *     LIVE      JOB_ACTIVE, at_ms, sequence          ID
 *               'g', group                           the number of its active jobs, unless that is 0
 *               'f', group                           its turn in the rotation of a fair queue
 *               'r', priority, sequence or turn      ID: the first job of each group that is below its limit
 *     REST      another state, at_ms, sequence       ID
 *               'b', batch                           its counts
 *               'm', batch, sequence                 ID
 *               'n', batch                           the time until which it exists even without a job
 *               'e', that time, 'n', batch           the batch's name
 *               'p', sequence                        ID, and the sessions that have passed the job on (passed_jobs.c)
 *               't', at_ms, token                    nothing: an attempt has begun that counts against the rate
 *               'u', unique key                      ID of the waiting, delayed or dead job
 *
 * job_queue_entries.c finds jobs and stores their texts. This file changes their states.
 * job_groups.c maintains the entries of groups, job_batches.c those of batches, and queue_rate.c those of the rate. */
#include "store/queues/job_queue.h"
#include "store/base/little.h"
#include "store/queues/job_batches.h"
#include "store/queues/job_groups.h"
#include "store/queues/job_ids.h"
#include "store/queues/job_owner.h"
#include "store/queues/job_queue_keys.h"
#include "store/queues/queue_rate.h"
#include "store/queues/start_timeouts.h"
#include "store/records/job_holds.h"
#include <assert.h>

#define DAY_MS (24ll * 3600 * 1000)
#define REFS_BYTES ((size_t)QUEUE_TREES * JOB_TREE_REF_BYTES)
#define RECORD_BYTES_MIN (QUEUE_RECORD_TREES_AT + REFS_BYTES)
#define RECORD_BYTES_AT_LEVEL_4 ((size_t)QUEUE_TURNS * 8 + REFS_BYTES)
#define RECORD_BYTES_MAX ((size_t)QUEUE_FIELDS * 8 + REFS_BYTES)
#define REMOVAL_STEP_MS 1000 /* Removal times are rounded up to this, so that one entry removes many jobs. */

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

/* ---- The record ---- */

/* The fields of feature level 4 follow the references, and those of level 5 come last. */
static size_t offset_of_field(size_t field)
{
    if (field == QUEUE_START_TIMEOUT_MS)
        return RECORD_BYTES_AT_LEVEL_4;
    size_t index = field == QUEUE_RECENT_STARTS || field == QUEUE_TURNS ? field - 1 : field;
    return 8 * index + (field < QUEUE_FIELDS_AT_LEVEL_3 ? 0 : REFS_BYTES);
}

bool job_queue_open(struct op_context *cx, struct bytes name, struct job_queue *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_QUEUE, name);
    assert(row == NULL || row->value_len == RECORD_BYTES_MIN || row->value_len == RECORD_BYTES_AT_LEVEL_4 ||
           row->value_len == RECORD_BYTES_MAX);
    ret->cx = cx;
    ret->name = name;
    ret->exists = row != NULL;
    ret->due_ms = row == NULL ? ROW_NO_EXPIRY : row->expire_ms;
    for (size_t i = 0; i < QUEUE_FIELDS; i++) {
        bool is_stored = row != NULL && offset_of_field(i) < row->value_len;
        ret->fields[i] = is_stored ? (int64_t)little_u64(row->value + offset_of_field(i)) : defaults[i];
    }
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_open(cx, row == NULL ? NULL : row->value + QUEUE_RECORD_TREES_AT + i * JOB_TREE_REF_BYTES,
                      &ret->trees[i]);
    return ret->exists;
}

void job_queue_close(struct job_queue *q)
{
    uint8_t value[RECORD_BYTES_MAX];
    size_t len = RECORD_BYTES_MIN;
    assert(q->exists);
    queue_rate_set_timer(q);
    for (size_t i = 0; i < QUEUE_FIELDS; i++) {
        little_put_u64(value + offset_of_field(i), (uint64_t)q->fields[i]);
        if (q->fields[i] != 0 && offset_of_field(i) >= len)
            len = offset_of_field(i) < RECORD_BYTES_AT_LEVEL_4 ? RECORD_BYTES_AT_LEVEL_4 : RECORD_BYTES_MAX;
    }
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_close(&q->trees[i], value + QUEUE_RECORD_TREES_AT + i * JOB_TREE_REF_BYTES);
    jobs_put_record(q->cx, JOB_KIND_QUEUE, q->name, bytes_at(value, len), q->due_ms);
    bool has_jobs = job_queue_available(q) > 0;
    if (has_jobs)
        jobs_wake(q->cx, (struct job_topic){.kind = TOPIC_TAKE, .name = q->name});
    if (has_jobs || job_queue_unfinished(q) == 0)
        jobs_wake(q->cx, (struct job_topic){.kind = TOPIC_TAKE_OR_EMPTY, .name = q->name});
}

bool job_queue_is_unused(const struct job_queue *q)
{
    for (size_t i = 0; i <= QUEUE_TURNS; i++)
        if ((i < JOB_STATES || i >= QUEUE_PAUSED) && q->fields[i] != defaults[i])
            return false;
    return true;
}

int64_t job_queue_default(enum queue_field setting)
{
    return defaults[setting];
}

bool job_queue_has_settings(const struct job_queue *q)
{
    size_t len = (QUEUE_SETTINGS_END - QUEUE_ATTEMPTS) * sizeof *defaults;
    return memcmp(q->fields + QUEUE_ATTEMPTS, defaults + QUEUE_ATTEMPTS, len) != 0;
}

void job_queue_configure(struct job_queue *q, enum queue_field setting, int64_t value)
{
    int64_t old = q->fields[setting];
    q->fields[setting] = value;
    if (setting == QUEUE_PER_GROUP && value != old)
        job_groups_apply_limit(q, old);
    if (setting >= QUEUE_KEEP_MS && value != old)
        q->due_ms = jobs_after_ms(q->cx, 0);
}

void job_queue_delete(struct job_queue *q)
{
    struct job job;
    for (struct job_cursor at = {0}; job_queue_seek(q, JOB_ACTIVE, at, &job);) {
        job_holds_remove(q->cx, job.session, job.token);
        job_owner(q)->attempt_ended(q->cx, job.token);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_discard(&q->trees[i]);
    jobs_delete_record(q->cx, JOB_KIND_QUEUE, q->name);
    job_names_remove(q->cx, JOB_KIND_QUEUE, q->name);
    if (q->cx->level < LEVEL_FOURTH || !job_queue_is_unused(q)) /* Otherwise nothing changes for its waiters. */
        jobs_wake_all(q->cx);
}

/* ---- Changes of state ---- */

int64_t job_queue_removal_ms(struct job_queue *q, enum job_state state, int64_t finished_ms)
{
    int64_t n_over = q->fields[state] - q->fields[state == JOB_DEAD ? QUEUE_KEEP_DEAD_COUNT : QUEUE_KEEP_COUNT];
    bool is_surplus = n_over > 0 && n_over > job_queue_count_kept(q, state);
    int64_t keep_ms = is_surplus ? 0 : q->fields[state == JOB_DEAD ? QUEUE_KEEP_DEAD_MS : QUEUE_KEEP_MS];
    int64_t latest_ms = ROW_NO_EXPIRY - 2 * JOB_MS_MAX, ms = finished_ms < latest_ms ? finished_ms : latest_ms;
    ms += keep_ms > JOB_KEPT_MS_MIN ? keep_ms : JOB_KEPT_MS_MIN;
    return (ms + REMOVAL_STEP_MS - 1) / REMOVAL_STEP_MS * REMOVAL_STEP_MS;
}

static void wake_job(struct job_queue *q, const struct job *job, uint64_t token)
{
    jobs_wake(q->cx, (struct job_topic){TOPIC_JOB, q->name, job_name_bytes(&job->id), token});
}

static void leave_state(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    q->fields[job->state]--;
    btree_delete(queue_tree(q, tree_of_state(job->state)),
                 state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key));
    if (job_holds_unique_key(job))
        btree_delete(queue_tree(q, TREE_REST), named_key(KEY_UNIQUE, job_name_bytes(&job->unique), &key));
    if (job_counts_against_group(job))
        job_groups_add_active(q, job_name_bytes(&job->group), -job_weight(job));
    if (job->state == JOB_WAITING) {
        q->fields[QUEUE_UNGROUPED] -= job->group.len == 0;
        btree_delete(queue_tree(q, TREE_WAITING), order_key(job, &key));
        start_timeouts_remove(q, job);
    } else if (job->state == JOB_ACTIVE) {
        job_holds_remove(q->cx, job->session, job->token);
        job_owner(q)->attempt_ended(q->cx, job->token);
        wake_job(q, job, job->token);
    }
}

static void enter_state(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    struct bytes id = job_name_bytes(&job->id);
    q->fields[job->state]++;
    btree_put(queue_tree(q, tree_of_state(job->state)),
              state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key), id, NULL);
    if (job_holds_unique_key(job))
        btree_put(queue_tree(q, TREE_REST), named_key(KEY_UNIQUE, job_name_bytes(&job->unique), &key), id, NULL);
    if (job_counts_against_group(job))
        job_groups_add_active(q, job_name_bytes(&job->group), job_weight(job));
    if (job->state == JOB_WAITING) {
        q->fields[QUEUE_UNGROUPED] += job->group.len == 0;
        btree_put(queue_tree(q, TREE_WAITING), order_key(job, &key), id, NULL);
        start_timeouts_add(q, job);
    } else if (job_state_is_finished(job->state)) {
        job_queue_lower_timer(q, job_queue_removal_ms(q, job->state, job->at_ms));
        wake_job(q, job, 0);
    } else {
        job_queue_lower_timer(q, job->at_ms);
    }
    if (job->state == JOB_ACTIVE)
        job_holds_add(q->cx, job->session, job->token, JOB_KIND_QUEUE, q->name, id);
}

static bool affects_ready(const struct job *job, enum job_state state)
{
    return state == JOB_WAITING || (state == JOB_ACTIVE && job->group.len > 0);
}

/* `from` is JOB_STATES for a new job. */
static void change_state(struct job_queue *q, struct job *job, enum job_state from, enum job_state to, int64_t at_ms)
{
    struct ready before;
    bool holds_group = job_groups_will_hold(q, job, from, to);
    bool changes_ready = affects_ready(job, from) || affects_ready(job, to) || (job->flags & JOB_HOLDS_GROUP) != 0;
    if (changes_ready)
        job_groups_find_ready(q, job_name_bytes(&job->group), q->fields[QUEUE_PER_GROUP], &before);
    if (from != JOB_STATES)
        leave_state(q, job);
    job->state = to;
    job->at_ms = at_ms;
    if (to != JOB_WAITING && to != JOB_DELAYED)
        job->start_limit_ms = 0;
    job->flags = holds_group ? job->flags | JOB_HOLDS_GROUP : job->flags & ~(unsigned)JOB_HOLDS_GROUP;
    enter_state(q, job);
    if (from == JOB_WAITING)
        job_groups_rotate(q, job);
    if (changes_ready)
        job_groups_update_ready(q, job_name_bytes(&job->group), &before);
    job_batches_update(q, job, from, to);
    job_queue_store(q, job);
}

void job_queue_add(struct job_queue *q, struct job *job, struct bytes payload)
{
    start_timeouts_arm(q, job);
    job_queue_insert(q, job, payload);
}

void job_queue_insert(struct job_queue *q, struct job *job, struct bytes payload)
{
    struct job older;
    assert(q->exists && job->state != JOB_ACTIVE);
    if (job_holds_unique_key(job) && job_queue_find_unique(q, job_name_bytes(&job->unique), &older))
        job_queue_finish(q, &older, JOB_CANCELED);
    job->sequence = (uint64_t)++q->fields[QUEUE_SEQUENCE];
    if (job->id.len == 0)
        job_ids_generate(q, job);
    change_state(q, job, JOB_STATES, job->state, job->at_ms);
    job_queue_set_text(q, job, JOB_PAYLOAD, payload);
}

void job_queue_index(struct job_queue *q, struct job *job)
{
    if (q->fields[QUEUE_SEQUENCE] < (int64_t)job->sequence)
        q->fields[QUEUE_SEQUENCE] = (int64_t)job->sequence;
    change_state(q, job, JOB_STATES, job->state, job->at_ms);
}

void job_queue_move(struct job_queue *q, struct job *job, enum job_state state, int64_t at_ms)
{
    struct job_key key;
    enum job_state from = job->state;
    if (job_state_is_finished(from))
        start_timeouts_arm(q, job);
    if (q->cx->level >= LEVEL_SEVENTH && (job->flags & JOB_HAS_RUN) &&
        (from == JOB_ACTIVE || job_state_is_finished(state)))
        btree_delete(queue_tree(q, TREE_REST), passed_key(job, &key));
    change_state(q, job, from, state, at_ms);
    job_owner(q)->moved(q, job, from);
}

void job_queue_postpone(struct job_queue *q, struct job *job, int64_t at_ms)
{
    struct job_key key;
    struct btree *t = queue_tree(q, tree_of_state(job->state));
    btree_delete(t, state_key(job->state, (struct job_cursor){job->at_ms, job->sequence}, &key));
    job->at_ms = at_ms;
    btree_put(t, state_key(job->state, (struct job_cursor){at_ms, job->sequence}, &key), job_name_bytes(&job->id),
              NULL);
    job_queue_store(q, job);
}

void job_queue_requeue(struct job_queue *q, struct job *job, int64_t delay_ms)
{
    struct job newer;
    bool was_active = job->state == JOB_ACTIVE;
    if (job->unique.len > 0 && was_active && job_queue_find_unique(q, job_name_bytes(&job->unique), &newer))
        job_queue_finish(q, job, JOB_CANCELED);
    else
        job_queue_move(q, job, delay_ms > 0 ? JOB_DELAYED : JOB_WAITING, jobs_after_ms(q->cx, delay_ms));
    if (was_active)
        job_owner(q)->requeued(q, job);
}

void job_queue_finish(struct job_queue *q, struct job *job, enum job_state state)
{
    struct job newer;
    bool has_key = q->cx->level >= LEVEL_FIFTH && job_holds_unique_key(job);
    if (state == JOB_DEAD && job->unique.len > 0 && !has_key &&
        job_queue_find_unique(q, job_name_bytes(&job->unique), &newer))
        state = JOB_CANCELED;
    q->fields[QUEUE_TOTAL_DONE] += state == JOB_DONE;
    q->fields[QUEUE_TOTAL_DEAD] += state == JOB_DEAD;
    job->finished_ms = jobs_time_ms(q->cx);
    job_queue_move(q, job, state, jobs_after_ms(q->cx, 0));
}

void job_queue_remove(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    struct ready before;
    assert(job_state_is_finished(job->state));
    if (job->flags & JOB_HOLDS_GROUP)
        job_groups_find_ready(q, job_name_bytes(&job->group), q->fields[QUEUE_PER_GROUP], &before);
    leave_state(q, job);
    if (job->flags & JOB_HOLDS_GROUP)
        job_groups_update_ready(q, job_name_bytes(&job->group), &before);
    job_batches_update(q, job, job->state, JOB_STATES);
    for (unsigned which = 0; which < (job->flags != 0 ? JOB_AUTHOR : JOB_HISTORY); which++)
        btree_delete(queue_tree(q, TREE_JOBS), job_text_key(job_name_bytes(&job->id), which, &key));
    if (q->cx->level >= LEVEL_FIFTH)
        job_queue_clear_text(q, job, JOB_AUTHOR);
}
