/* workflow.c - a run is a record (workflow_record.c) with one tree.
 *
 *     key                                   value
 *     'i', the ID of a signal
 *     'm', position, ...                    the items of a map (workflow_map.c)
 *     'n', digest of kind, name and key     the position of a named step
 *     'p', position, 0                      the step
 *     'p', position, enum workflow_text     a text of the step, or of the run at position 0
 *     's', signal, revision                 a signal (workflow_signals.c) */
#include "store/workflows/workflow.h"
#include "store/workflows/workflow_record.h"
#include <assert.h>
#include <xxhash.h>

constexpr unsigned EDITION_STARTS_SHIFT = 44;

/* ---- The record ---- */

void workflow_note_indexed(struct workflow *w)
{
    w->indexed.exists = w->exists;
    w->indexed.state = w->run.state;
    w->indexed.token = w->run.token;
    w->indexed.session = w->run.session;
    w->indexed.job_token = w->run.job_token;
    w->indexed.revision = w->run.revision;
}

bool workflow_open(struct op_context *cx, struct bytes name, struct workflow *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_WORKFLOW, name);
    ret->cx = cx;
    ret->name = name;
    ret->exists = row != NULL;
    ret->run = (struct workflow_run){.state = WORKFLOW_PENDING};
    if (row != NULL)
        workflow_record_decode(row_bytes(row), &ret->run);
    workflow_note_indexed(ret);
    job_tree_open(cx, row == NULL ? NULL : row->value, &ret->tree);
    return ret->exists;
}

/* The steps that workers have kept under this name are no longer valid. The revision alone could repeat after an
 * import into a new cluster. */
static void note_edit(struct workflow *w)
{
    if (w->cx->level >= LEVEL_SEVENTH)
        w->run.edition = *w->cx->revision + (w->run.starts << EDITION_STARTS_SHIFT);
}

bool workflow_create(struct workflow *w)
{
    if (w->exists || !job_names_allow(w->cx, JOB_KIND_WORKFLOW, WORKFLOWS_MAX))
        return w->exists;
    job_tree_create(w->cx, &w->tree);
    w->run.created_ms = jobs_time_ms(w->cx);
    w->run.keep_ms = WORKFLOW_KEEP_MS_DEFAULT;
    w->run.began_strict = w->cx->level >= LEVEL_SEVENTH;
    note_edit(w);
    w->exists = true;
    return true;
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
    if (step->position < w->run.n_steps)
        note_edit(w);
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
    if (w->cx->level >= LEVEL_FOURTH) {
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

uint64_t workflow_count_keys(struct workflow *w, enum workflow_key first)
{
    const uint8_t prefix = (uint8_t)first;
    return btree_rank_after_prefix(&w->tree.tree, bytes_at(&prefix, 1)) -
           btree_rank(&w->tree.tree, bytes_at(&prefix, 1), NULL);
}
