/* workflow_store.c - writes and deletes a run. Three shared trees index all runs.
 *
 *     tree       key                                   value
 *     names      JOB_KIND_WORKFLOW, name               (job_tree.c)
 *                'A' + state, name
 *     CHANGES    state, revision                       name
 *     TIES       the job's token, the run's token      name
 *
 * The indexes, the session's hold, the locks and the timer all follow from the run, and only closing or deleting
 * changes them. */
#include "store/records/job_holds.h"
#include "store/workflows/workflow.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_record.h"
#include <assert.h>

#define CHANGES "workflow-changes"
#define TIES "workflow-ties"

/* ---- Indexes ---- */

enum job_kind workflows_names_kind(enum workflow_state state)
{
    static_assert(JOB_KIND_PENDING_RUN + WORKFLOW_RUNNING == JOB_KIND_RUNNING_RUN, "the kinds follow the states");
    return (enum job_kind)(JOB_KIND_PENDING_RUN + state);
}

uint64_t workflows_count(struct op_context *cx, enum workflow_state state)
{
    return job_names_count(cx, workflows_names_kind(state));
}

static struct bytes pair_key(uint64_t first, uint64_t second, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_number(ret, first, 8);
    job_key_add_number(ret, second, 8);
    return job_key_bytes(ret);
}

bool workflows_recent(struct op_context *cx, enum workflow_state state, uint64_t *revision, struct job_key *ret)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    uint64_t newest = 0;
    job_tree_open_shared(cx, CHANGES, false, &t);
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
            job_key_set(ret, entry.value);
        }
    }
    *revision = newest;
    return newest != 0;
}

uint64_t workflows_of_job(struct op_context *cx, uint64_t job_token, struct job_key *ret)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    uint64_t rank;
    if (jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(TIES)) == NULL)
        return 0;
    job_tree_open_shared(cx, TIES, false, &t);
    struct bytes first = pair_key(job_token, 0, &key);
    if (!job_tree_seek(&t, bytes_at(first.base, 8), first, &entry, &rank))
        return 0;
    job_key_set(ret, entry.value);
    return btree_rank(&t.tree, pair_key(job_token, UINT64_MAX, &key), NULL) - rank;
}

/* Adds the run to a shared tree under a pair of numbers, or removes it. */
static void index_pair(struct workflow *w, const char *tree, uint64_t first, uint64_t second, bool adds)
{
    struct job_tree t;
    struct job_key key;
    job_tree_open_shared(w->cx, tree, true, &t);
    if (adds)
        btree_put(&t.tree, pair_key(first, second, &key), w->name, NULL);
    else
        btree_delete(&t.tree, pair_key(first, second, &key));
    job_tree_close_shared(&t, tree);
}

static void wake(struct workflow *w, enum job_topic_kind kind, uint64_t token)
{
    jobs_wake(w->cx, (struct job_topic){.kind = kind, .name = w->name, .number = token});
}

static void end_hold(struct workflow *w)
{
    if (w->indexed.token == 0)
        return;
    job_holds_remove(w->cx, w->indexed.session, w->indexed.token);
    if (w->indexed.job_token != 0)
        index_pair(w, TIES, w->indexed.job_token, w->indexed.token, false);
    wake(w, TOPIC_WORKFLOW_STEP, w->indexed.token);
    wake(w, TOPIC_WORKFLOW_END, w->indexed.token);
}

static void begin_hold(struct workflow *w)
{
    if (w->run.token == 0)
        return;
    job_holds_add(w->cx, w->run.session, w->run.token, JOB_KIND_WORKFLOW, w->name, bytes_of_text(""));
    if (w->run.job_token != 0)
        index_pair(w, TIES, w->run.job_token, w->run.token, true);
}

static void update_indexes(struct workflow *w)
{
    if (w->indexed.exists)
        index_pair(w, CHANGES, w->indexed.state, w->indexed.revision, false);
    else
        job_names_add(w->cx, JOB_KIND_WORKFLOW, w->name);
    index_pair(w, CHANGES, w->run.state, w->run.revision, true);
    if (w->indexed.exists && w->indexed.state != w->run.state)
        job_names_remove(w->cx, workflows_names_kind(w->indexed.state), w->name);
    if (!w->indexed.exists || w->indexed.state != w->run.state)
        job_names_add(w->cx, workflows_names_kind(w->run.state), w->name);
    if (w->indexed.token != w->run.token) {
        end_hold(w);
        begin_hold(w);
    }
}

/* ---- The record ---- */

bool workflow_is_sweeping(struct workflow *w)
{
    return w->cx->level >= LEVEL_SEVENTH && workflow_state_is_finished(w->run.state) &&
           workflow_text(w, 0, WORKFLOW_SWEEP, &(struct bytes){});
}

static void begin_sweep(struct workflow *w)
{
    if (w->cx->level >= LEVEL_SEVENTH && workflow_state_is_finished(w->run.state) && w->indexed.exists &&
        w->indexed.state != w->run.state && workflow_count_keys(w, KEY_ITEM) > 0)
        workflow_set_text(w, 0, WORKFLOW_SWEEP, bytes_of_text(""));
}

int64_t workflow_timer_ms(struct workflow *w)
{
    struct workflow_step step;
    if (workflow_is_sweeping(w))
        return jobs_after_ms(w->cx, 0);
    if (w->run.state == WORKFLOW_PENDING || workflow_state_is_finished(w->run.state))
        return w->run.removal_ms;
    if (workflow_locks_have_changed(w))
        return jobs_after_ms(w->cx, 0);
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
    jobs_put_record(w->cx, JOB_KIND_WORKFLOW, w->name, workflow_record_encode(&w->run, w->cx->level, record), due_ms);
    update_indexes(w);
    workflow_note_indexed(w);
}

void workflow_close(struct workflow *w)
{
    if (workflow_state_is_finished(w->run.state))
        workflow_locks_release(w);
    else if (w->run.state != WORKFLOW_STOPPED)
        workflow_locks_request(w);
    begin_sweep(w);
    w->run.revision = ++*w->cx->revision;
    workflow_store(w);
    if (w->run.state == WORKFLOW_RUNNING)
        wake(w, TOPIC_WORKFLOW_STEP, w->run.token);
    else
        wake(w, TOPIC_WORKFLOW_START, 0);
    if (workflow_state_is_outcome(w->run.state))
        wake(w, TOPIC_WORKFLOW_END, 0);
}

void workflow_save(struct workflow *w)
{
    w->run.changed_ms = jobs_time_ms(w->cx);
    workflow_close(w);
}

void workflow_delete(struct workflow *w)
{
    assert(w->indexed.exists);
    workflow_gaps_forget(w, 1);
    workflow_locks_release(w);
    job_tree_discard(&w->tree);
    jobs_delete_record(w->cx, JOB_KIND_WORKFLOW, w->name);
    job_names_remove(w->cx, JOB_KIND_WORKFLOW, w->name);
    job_names_remove(w->cx, workflows_names_kind(w->indexed.state), w->name);
    index_pair(w, CHANGES, w->indexed.state, w->indexed.revision, false);
    end_hold(w);
    wake(w, TOPIC_WORKFLOW_START, 0);
    wake(w, TOPIC_WORKFLOW_END, 0);
}
