/* workflow_lock_grants.c - requests the locks that a run needs, and records in its steps when it gets or loses one. */
#include "store/text/number.h"
#include "store/workflows/needed_locks.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_rules.h"
#include <stdio.h>

void workflow_locks_reuse(struct workflow *w, const struct workflow_step *kept, struct workflow_step *step)
{
    struct bytes token;
    workflow_text(w, kept->position, WORKFLOW_RESULT, &token);
    workflow_set_text(w, step->position, WORKFLOW_RESULT, op_scratch_copy(w->cx, SCRATCH_JOB_TEXT, token));
    step->result_type = VALUE_INT;
    workflow_finish_step(w, step, STEP_SKIPPED);
}

/* The run has got the lock under lock->token. The caller stores the list. */
static void record_grant(struct workflow *w, struct needed_lock *lock, struct workflow_step *step)
{
    char token[NUMBER_INT_BYTES_MAX];
    lock->is_granted = true;
    step->attempt++;
    step->result_type = VALUE_INT;
    workflow_set_text(w, step->position, WORKFLOW_RESULT,
                      bytes_at(token, number_write_int(token, (int64_t)lock->token)));
    workflow_finish_step(w, step, STEP_DONE);
    struct workflow_step later = *step;
    while (workflow_is_strict(w) && step->attempt > 1 && workflow_step(w, later.position + 1, &later))
        if (later.kind == STEP_KIND_LOCK && later.state == STEP_SKIPPED &&
            bytes_equal(job_name_bytes(&later.name), job_name_bytes(&step->name)))
            workflow_locks_reuse(w, step, &later);
}

/* A worker must not use the earlier token, so the step is unfinished again. */
static void reopen_step(struct workflow *w, const struct needed_lock *lock)
{
    struct workflow_step step;
    if (lock->is_granted || !workflow_step(w, lock->position, &step) || step.state != STEP_DONE)
        return;
    step.state = STEP_LOCKING;
    step.finished_ms = 0;
    workflow_put_step(w, &step);
    workflow_clear_text(w, step.position, WORKFLOW_RESULT);
}

static void request(struct workflow *w, bool only_restores)
{
    struct needed_locks locks;
    struct workflow_step step;
    uint32_t i = 0;
    needed_locks_load(w, &locks);
    while (i < locks.n && locks.at[i].is_granted)
        i++;
    if (i == locks.n || locks.at[i].token != 0)
        return;
    for (; i < locks.n && workflow_step(w, locks.at[i].position, &step); i++) {
        struct needed_lock *lock = &locks.at[i];
        if (lock->token == 0 && (!only_restores || step.state == STEP_DONE))
            lock->token = lock_run_request(w->cx, job_name_bytes(&step.name), w->name);
        if (needed_lock_standing(w, lock, &step) != LOCK_HELD)
            break;
        if (!lock->is_granted)
            record_grant(w, lock, &step);
    }
    for (; i < locks.n; i++)
        reopen_step(w, &locks.at[i]);
    needed_locks_store(w, &locks);
}

void workflow_locks_request(struct workflow *w)
{
    request(w, false);
}

void workflow_locks_restore(struct workflow *w)
{
    request(w, true);
}

static void stop_without(struct workflow *w, struct needed_lock *lock, const struct workflow_step *step)
{
    char text[JOB_ID_BYTES_MAX + 128];
    snprintf(text, sizeof text,
             lock->token != 0 ? "the run has lost lock '%.*s', because somebody broke the lock"
                              : "the run cannot wait for lock '%.*s', which is a semaphore or has a full queue",
             SHOW(step->name));
    if (w->cx->level >= LEVEL_SEVENTH && lock->token != 0)
        snprintf(text, sizeof text, "the run has lost lock '%.*s'; %s", SHOW(step->name),
                 workflow_is_ending(w) ? "retry the run to continue its undo steps"
                                       : "it cannot continue without that lock, so cancel it");
    *lock = (struct needed_lock){.position = lock->position};
    reopen_step(w, lock);
    workflow_interrupt(w, bytes_of_text(text));
    workflow_set_text(w, 0, WORKFLOW_ERROR, bytes_of_text(text));
    workflow_leave(w, WORKFLOW_STOPPED);
}

void workflow_locks_update(struct workflow *w)
{
    struct needed_locks locks;
    struct needed_lock *lock;
    struct workflow_step step, gap;
    needed_locks_load(w, &locks);
    if (!needed_locks_find_change(w, &locks, &lock, &step))
        return;
    bool is_too_late = workflow_gaps_forbid(w, &gap) && gap.position == lock->position; /* Only after an import. */
    if (is_too_late)
        lock_run_release(w->cx, job_name_bytes(&step.name), lock->token);
    if (!is_too_late && needed_lock_standing(w, lock, &step) == LOCK_HELD)
        record_grant(w, lock, &step);
    else
        stop_without(w, lock, &step);
    needed_locks_store(w, &locks);
    if (w->run.state == WORKFLOW_STOPPED)
        workflow_settle(w);
}
