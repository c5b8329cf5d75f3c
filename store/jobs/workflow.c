/* workflow.c - a run is a record (workflow_record.c) with one tree. Three shared trees index all runs.
 *
 *     tree       key                                   value
 *     the run's  'i', the ID of a signal
 *                'm', position, ...                    the items of a map (workflow_map.c)
 *                'n', digest of kind, name and key     the position of a named step
 *                'p', position, 0                      the step
 *                'p', position, enum workflow_text     a text of the step, or of the run at position 0
 *                's', signal, revision                 u8 flags, u8 type, any sender, the payload
 *     names      JOB_KIND_WORKFLOW, name               (job_tree.c)
 *                'A' + state, name
 *     CHANGES    state, revision                       name
 *     TIES       the job's token, the run's token      name
 *
 * The indexes, the session's hold, the locks and the timer all follow from the run, and only closing or deleting changes them. */
#include "store/jobs/workflow.h"
#include "store/jobs/job_holds.h"
#include "store/jobs/workflow_events.h"
#include "store/jobs/workflow_gaps.h"
#include "store/jobs/workflow_locks.h"
#include "store/jobs/workflow_record.h"
#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#define CHANGES "workflow-changes"
#define TIES "workflow-ties"
#define SIGNAL_HEAD_BYTES 2

enum { SIGNAL_HAS_PAYLOAD = 1, SIGNAL_HAS_SENDER = 2 };

/* ---- Indexes ---- */

enum job_kind workflows_names_kind(enum workflow_state state)
{
    static_assert(JOB_KIND_PENDING_RUN + WORKFLOW_RUNNING == JOB_KIND_RUNNING_RUN, "the kinds follow the states");
    return (enum job_kind)(JOB_KIND_PENDING_RUN + state);
}

uint64_t workflows_count(struct family *f, enum workflow_state state)
{
    return job_names_count(f, workflows_names_kind(state));
}

static struct bytes pair_key(uint64_t first, uint64_t second, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_number(ret, first, 8);
    job_key_add_number(ret, second, 8);
    return job_key_bytes(ret);
}

static void copy_name(struct bytes name, struct job_key *ret)
{
    ret->len = 0;
    job_key_add(ret, name);
}

bool workflows_recent(struct family *f, enum workflow_state state, uint64_t *revision, struct job_key *ret)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    uint64_t newest = 0;
    job_tree_open_shared(f, CHANGES, false, &t);
    for (enum workflow_state s = WORKFLOW_PENDING; s < WORKFLOW_STATES; s++) {
        uint64_t rank =
            s == state || state == WORKFLOW_STATES ? btree_rank(&t.tree, pair_key(s, *revision, &key), NULL) : 0;
        if (rank == 0 || !btree_at(&t.tree, rank - 1, &entry))
            continue;
        const uint8_t *at = entry.key.base;
        bool is_of_state = job_key_take_number(&at, 8) == s;
        uint64_t found = job_key_take_number(&at, 8);
        if (is_of_state && found > newest) {
            newest = found;
            copy_name(entry.value, ret);
        }
    }
    *revision = newest;
    return newest != 0;
}

uint64_t workflows_of_job(struct family *f, uint64_t job_token, struct job_key *ret)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    uint64_t rank;
    if (jobs_record(f, JOB_KIND_SHARED, bytes_of_text(TIES)) == NULL)
        return 0;
    job_tree_open_shared(f, TIES, false, &t);
    struct bytes first = pair_key(job_token, 0, &key);
    if (!job_tree_seek(&t, bytes_at(first.base, 8), first, &entry, &rank))
        return 0;
    copy_name(entry.value, ret);
    return btree_rank(&t.tree, pair_key(job_token, UINT64_MAX, &key), NULL) - rank;
}

/* Adds the run to a shared tree under a pair of numbers, or removes it. */
static void index_pair(struct workflow *w, const char *tree, uint64_t first, uint64_t second, bool adds)
{
    struct job_tree t;
    struct job_key key;
    job_tree_open_shared(w->f, tree, true, &t);
    if (adds)
        btree_put(&t.tree, pair_key(first, second, &key), w->name, NULL);
    else
        btree_delete(&t.tree, pair_key(first, second, &key));
    job_tree_close_shared(&t, tree);
}

static void wake(struct workflow *w, enum job_topic_kind kind, uint64_t token)
{
    jobs_wake(w->f, (struct job_topic){.kind = kind, .name = w->name, .number = token});
}

static void end_hold(struct workflow *w)
{
    if (w->indexed.token == 0)
        return;
    job_holds_remove(w->f, w->indexed.session, w->indexed.token);
    if (w->indexed.job_token != 0)
        index_pair(w, TIES, w->indexed.job_token, w->indexed.token, false);
    wake(w, TOPIC_WORKFLOW_STEP, w->indexed.token);
    wake(w, TOPIC_WORKFLOW_END, w->indexed.token);
}

static void begin_hold(struct workflow *w)
{
    if (w->run.token == 0)
        return;
    job_holds_add(w->f, w->run.session, w->run.token, JOB_KIND_WORKFLOW, w->name, bytes_of_text(""));
    if (w->run.job_token != 0)
        index_pair(w, TIES, w->run.job_token, w->run.token, true);
}

static void update_indexes(struct workflow *w)
{
    if (w->indexed.exists)
        index_pair(w, CHANGES, w->indexed.state, w->indexed.revision, false);
    else
        job_names_add(w->f, JOB_KIND_WORKFLOW, w->name);
    index_pair(w, CHANGES, w->run.state, w->run.revision, true);
    if (w->indexed.exists && w->indexed.state != w->run.state)
        job_names_remove(w->f, workflows_names_kind(w->indexed.state), w->name);
    if (!w->indexed.exists || w->indexed.state != w->run.state)
        job_names_add(w->f, workflows_names_kind(w->run.state), w->name);
    if (w->indexed.token != w->run.token) {
        end_hold(w);
        begin_hold(w);
    }
}

/* ---- The record ---- */

static void note_indexed(struct workflow *w)
{
    w->indexed.exists = w->exists;
    w->indexed.state = w->run.state;
    w->indexed.token = w->run.token;
    w->indexed.session = w->run.session;
    w->indexed.job_token = w->run.job_token;
    w->indexed.revision = w->run.revision;
}

bool workflow_open(struct family *f, struct bytes name, struct workflow *ret)
{
    const struct row *row = jobs_record(f, JOB_KIND_WORKFLOW, name);
    ret->f = f;
    ret->name = name;
    ret->exists = row != NULL;
    ret->run = (struct workflow_run){.state = WORKFLOW_PENDING};
    if (row != NULL)
        workflow_record_decode(family_value(row), &ret->run);
    note_indexed(ret);
    job_tree_open(f, row == NULL ? NULL : row->value, &ret->tree);
    return ret->exists;
}

bool workflow_create(struct workflow *w)
{
    if (w->exists || !job_names_allow(w->f, JOB_KIND_WORKFLOW, WORKFLOWS_MAX))
        return w->exists;
    job_tree_create(w->f, &w->tree);
    w->run.created_ms = jobs_time_ms(w->f);
    w->run.keep_ms = WORKFLOW_KEEP_MS_DEFAULT;
    w->exists = true;
    return true;
}

int64_t workflow_timer_ms(struct workflow *w)
{
    struct workflow_step step;
    if (w->run.state == WORKFLOW_PENDING || workflow_state_is_finished(w->run.state))
        return w->run.removal_ms;
    if (workflow_locks_have_changed(w))
        return jobs_after_ms(w->f, 0);
    int64_t due_ms = workflow_current_step(w, &step) ? step.due_ms : ROW_NO_EXPIRY;
    return workflow_has_deadline(w) && w->run.deadline_ms < due_ms ? w->run.deadline_ms : due_ms;
}

void workflow_store(struct workflow *w)
{
    uint8_t record[WORKFLOW_RECORD_BYTES_MAX];
    assert(w->exists);
    assert((w->run.state == WORKFLOW_RUNNING) == (w->run.token != 0));
    int64_t due_ms = workflow_timer_ms(w);
    job_tree_close(&w->tree, record);
    jobs_put_record(w->f, JOB_KIND_WORKFLOW, w->name, workflow_record_encode(&w->run, w->f->level, record), due_ms);
    update_indexes(w);
    note_indexed(w);
}

void workflow_close(struct workflow *w)
{
    if (workflow_state_is_finished(w->run.state))
        workflow_locks_release(w);
    else if (w->run.state != WORKFLOW_STOPPED)
        workflow_locks_request(w);
    w->run.revision = ++*w->f->revision;
    workflow_store(w);
    if (w->run.state == WORKFLOW_RUNNING)
        wake(w, TOPIC_WORKFLOW_STEP, w->run.token);
    else
        wake(w, TOPIC_WORKFLOW_START, 0);
    if (workflow_state_is_outcome(w->run.state))
        wake(w, TOPIC_WORKFLOW_END, 0);
}

void workflow_delete(struct workflow *w)
{
    assert(w->indexed.exists);
    workflow_gaps_forget(w, 1);
    workflow_locks_release(w);
    job_tree_discard(&w->tree);
    jobs_delete_record(w->f, JOB_KIND_WORKFLOW, w->name);
    job_names_remove(w->f, JOB_KIND_WORKFLOW, w->name);
    job_names_remove(w->f, workflows_names_kind(w->indexed.state), w->name);
    index_pair(w, CHANGES, w->indexed.state, w->indexed.revision, false);
    end_hold(w);
    wake(w, TOPIC_WORKFLOW_START, 0);
    wake(w, TOPIC_WORKFLOW_END, 0);
}

/* ---- Steps and texts ---- */

static struct bytes step_key(uint32_t position, unsigned which, struct job_key *ret)
{
    job_key_begin(ret, KEY_STEP);
    job_key_add_number(ret, position, 4);
    job_key_add_number(ret, which, 1);
    return job_key_bytes(ret);
}

bool workflow_step(struct workflow *w, uint32_t position, struct workflow_step *ret)
{
    struct job_key key;
    struct btree_entry entry;
    if (position == 0 || position > w->run.n_steps || !btree_get(&w->tree.tree, step_key(position, 0, &key), &entry))
        return false;
    ret->position = position;
    workflow_record_decode_step(entry.value, ret);
    return true;
}

static struct bytes name_key(enum workflow_step_kind kind, struct bytes name, struct bytes key, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)kind);
    job_key_add_counted(ret, name);
    job_key_add(ret, key);
    XXH128_hash_t digest = XXH3_128bits(ret->base, ret->len);
    job_key_begin(ret, KEY_NAME);
    job_key_add_number(ret, digest.high64, 8);
    job_key_add_number(ret, digest.low64, 8);
    return job_key_bytes(ret);
}

static struct bytes name_key_of(const struct workflow_step *step, struct job_key *ret)
{
    return name_key(step->kind, job_name_bytes(&step->name), job_name_bytes(&step->key), ret);
}

bool workflow_find_step(struct workflow *w, enum workflow_step_kind kind, struct bytes name, struct bytes key,
                        struct workflow_step *ret)
{
    struct job_key buffer;
    struct btree_entry entry;
    if (!btree_get(&w->tree.tree, name_key(kind, name, key, &buffer), &entry))
        return false;
    const uint8_t *at = entry.value.base;
    return workflow_step(w, (uint32_t)job_key_take_number(&at, 4), ret);
}

bool workflow_unfinished_step(struct workflow *w, struct workflow_step *ret)
{
    for (uint32_t position = 1; workflow_step(w, position, ret); position++)
        if (!workflow_step_is_finished(ret))
            return true;
    return false;
}

void workflow_find_next_undo(struct workflow *w, uint32_t position)
{
    struct workflow_step step;
    while (workflow_step(w, position, &step) && (step.kind != STEP_KIND_UNDO || workflow_step_has_succeeded(&step)))
        position--;
    w->run.next_undo = position;
}

static void append_step(struct workflow *w, const struct workflow_step *step)
{
    struct job_key key, value = {0};
    w->run.n_steps++;
    if (step->kind == STEP_KIND_UNDO)
        w->run.next_undo = step->position;
    else if (step->kind != STEP_KIND_PATCH && step->kind != STEP_KIND_UNLOCK)
        w->run.current = step->position;
    job_key_add_number(&value, step->position, 4);
    if (step->is_named)
        btree_put(&w->tree.tree, name_key_of(step, &key), job_key_bytes(&value), NULL);
}

void workflow_put_step(struct workflow *w, const struct workflow_step *step)
{
    struct job_key key, value;
    assert(step->position >= 1 && step->position <= w->run.n_steps + 1);
    bool is_new = step->position > w->run.n_steps;
    if (is_new)
        append_step(w, step);
    btree_put(&w->tree.tree, step_key(step->position, 0, &key), workflow_record_encode_step(step, &value), NULL);
    if (!is_new && step->position == w->run.next_undo && workflow_step_has_succeeded(step))
        workflow_find_next_undo(w, step->position);
}

/* Deletes the keys with that first byte whose position is not less than `position`. */
static void delete_from(struct workflow *w, enum workflow_key first, uint32_t position)
{
    struct job_key from, to;
    job_key_begin(&from, (uint8_t)first);
    job_key_begin(&to, (uint8_t)first);
    job_key_add_number(&from, position, 4);
    job_key_add_number(&to, w->run.n_steps + 1, 4);
    job_key_add_number(&from, 0, 1);
    job_key_add_number(&to, 0, 1);
    uint64_t rank = btree_rank(&w->tree.tree, job_key_bytes(&from), NULL);
    uint64_t end = btree_rank(&w->tree.tree, job_key_bytes(&to), NULL);
    if (end > rank)
        btree_delete_range(&w->tree.tree, rank, end - rank);
}

void workflow_delete_steps(struct workflow *w, uint32_t position)
{
    struct job_key key;
    struct workflow_step step;
    assert(position >= 1 && position <= w->run.n_steps);
    if (w->f->level >= LEVEL_FIFTH)
        workflow_locks_rebuild(w, position);
    if (w->f->level >= LEVEL_FOURTH) {
        for (uint32_t i = position; workflow_step(w, i, &step); i++)
            if (step.is_named)
                btree_delete(&w->tree.tree, name_key_of(&step, &key));
        delete_from(w, KEY_ITEM, position);
    }
    delete_from(w, KEY_STEP, position);
    w->run.n_steps = position - 1;
    w->run.current = w->run.current < position ? w->run.current : position - 1;
    if (w->run.next_undo >= position)
        workflow_find_next_undo(w, position - 1);
}

bool workflow_text(struct workflow *w, uint32_t position, enum workflow_text which, struct bytes *ret)
{
    struct job_key key;
    struct btree_entry entry;
    bool found = btree_get(&w->tree.tree, step_key(position, which, &key), &entry);
    *ret = found ? entry.value : bytes_of_text("");
    return found;
}

void workflow_set_text(struct workflow *w, uint32_t position, enum workflow_text which, struct bytes text)
{
    struct job_key key;
    btree_put(&w->tree.tree, step_key(position, which, &key), text, NULL);
}

void workflow_clear_text(struct workflow *w, uint32_t position, enum workflow_text which)
{
    struct job_key key;
    btree_delete(&w->tree.tree, step_key(position, which, &key));
}

/* ---- Signals ---- */

static struct bytes signal_prefix(struct bytes name, struct job_key *ret)
{
    job_key_begin(ret, KEY_SIGNAL);
    job_key_add_counted(ret, name);
    return job_key_bytes(ret);
}

static struct workflow_signal signal_of(struct btree_entry entry)
{
    struct bytes rest = bytes_at(entry.value.base + SIGNAL_HEAD_BYTES, entry.value.len - SIGNAL_HEAD_BYTES);
    struct bytes payload = rest;
    if (entry.value.base[0] & SIGNAL_HAS_SENDER)
        run_event_next(&payload, &(struct run_event){0});
    return (struct workflow_signal){.name = bytes_at(entry.key.base + 2, entry.key.base[1]),
                                    .has_payload = (entry.value.base[0] & SIGNAL_HAS_PAYLOAD) != 0,
                                    .type = (enum value_type)entry.value.base[1],
                                    .sender = bytes_at(rest.base, rest.len - payload.len),
                                    .payload = payload};
}

/* The signals are the last entries of the tree. */
bool workflow_signal_at(struct workflow *w, uint32_t index, struct workflow_signal *ret)
{
    struct btree *t = &w->tree.tree;
    struct btree_entry entry;
    if (index >= w->run.n_signals || !btree_at(t, btree_count(t) - w->run.n_signals + index, &entry))
        return false;
    *ret = signal_of(entry);
    return true;
}

void workflow_add_signal(struct workflow *w, const struct workflow_signal *signal)
{
    struct job_key key;
    size_t len = SIGNAL_HEAD_BYTES + signal->sender.len + signal->payload.len;
    uint8_t *value = family_scratch(w->f, len);
    if (value == NULL)
        return;
    value[0] = (signal->has_payload ? SIGNAL_HAS_PAYLOAD : 0) | (signal->sender.len > 0 ? SIGNAL_HAS_SENDER : 0);
    value[1] = (uint8_t)signal->type;
    if (signal->sender.len > 0)
        memcpy(value + SIGNAL_HEAD_BYTES, signal->sender.base, signal->sender.len);
    if (signal->payload.len > 0)
        memcpy(value + SIGNAL_HEAD_BYTES + signal->sender.len, signal->payload.base, signal->payload.len);
    signal_prefix(signal->name, &key);
    job_key_add_number(&key, ++*w->f->revision, 8);
    btree_put(&w->tree.tree, job_key_bytes(&key), bytes_at(value, len), NULL);
    w->run.n_signals++;
    free(value);
}

bool workflow_take_signal(struct workflow *w, struct workflow_step *step)
{
    struct job_key key, sender;
    struct btree_entry entry;
    struct run_event event;
    struct bytes prefix = signal_prefix(job_name_bytes(&step->name), &key);
    if (w->run.n_signals == 0 || !job_tree_seek(&w->tree, prefix, prefix, &entry, NULL))
        return false;
    struct workflow_signal signal = signal_of(entry);
    uint8_t *payload = family_scratch(w->f, signal.payload.len + 1);
    if (payload == NULL)
        return false;
    memcpy(payload, signal.payload.base, signal.payload.len);
    copy_name(signal.sender, &sender);
    signal.sender = job_key_bytes(&sender);
    copy_name(entry.key, &key);
    btree_delete(&w->tree.tree, job_key_bytes(&key));
    w->run.n_signals--;
    step->result_type = signal.type;
    if (signal.has_payload)
        workflow_set_text(w, step->position, WORKFLOW_RESULT, bytes_at(payload, signal.payload.len));
    if (run_event_next(&signal.sender, &event))
        workflow_events_deliver(w, &event, step->position);
    free(payload);
    return true;
}

void workflow_delete_signals(struct workflow *w)
{
    struct btree *t = &w->tree.tree;
    if (w->run.n_signals > 0)
        btree_delete_range(t, btree_count(t) - w->run.n_signals, w->run.n_signals);
    w->run.n_signals = 0;
}

static struct bytes signal_id_key(struct bytes id, struct job_key *ret)
{
    job_key_begin(ret, KEY_SIGNAL_ID);
    job_key_add(ret, id);
    return job_key_bytes(ret);
}

/* The IDs are the first entries of the tree. */
bool workflow_signal_id_at(struct workflow *w, uint32_t index, struct job_name *ret)
{
    struct btree_entry entry;
    if (!btree_at(&w->tree.tree, index, &entry) || entry.key.base[0] != KEY_SIGNAL_ID)
        return false;
    job_name_set(ret, bytes_at(entry.key.base + 1, entry.key.len - 1));
    return true;
}

bool workflow_has_signal_id(struct workflow *w, struct bytes id)
{
    struct job_key key;
    struct btree_entry entry;
    return btree_get(&w->tree.tree, signal_id_key(id, &key), &entry);
}

void workflow_add_signal_id(struct workflow *w, struct bytes id)
{
    struct job_key key;
    btree_put(&w->tree.tree, signal_id_key(id, &key), bytes_of_text(""), NULL);
}

uint64_t workflow_count_keys(struct workflow *w, enum workflow_key first)
{
    const uint8_t prefix = (uint8_t)first;
    return btree_rank_after_prefix(&w->tree.tree, bytes_at(&prefix, 1)) -
           btree_rank(&w->tree.tree, bytes_at(&prefix, 1), NULL);
}
