/* workflow_cancel.c - a run that may be cut short finishes at once. Any other run begins to end (workflow_ending.h). */
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_events.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_rules.h"

#define CANCELED_REASON "the workflow was canceled"
#define LATE_STEP_REASON "the run ended while its worker may have been in a step that was not recorded yet"
#define DEADLINE_REASON "the run exceeded its deadline"

bool workflow_may_cut_short(struct workflow *w)
{
    return w->run.skips_undo || (w->run.next_undo == 0 && !w->run.has_locks &&
                                 !(w->run.is_defined && workflow_text(w, 0, WORKFLOW_PARENT, &(struct bytes){0})) &&
                                 !workflow_job_is_in_order(w));
}

/* Without the note, a person would conclude that the next step of a strict run has not begun. */
static void cut_short(struct workflow *w, struct bytes reason)
{
    struct workflow_step step;
    if (workflow_is_strict(w) && w->run.state == WORKFLOW_RUNNING &&
        (!workflow_current_step(w, &step) || workflow_step_is_finished(&step)))
        workflow_record_attempt(w, NULL, (struct past_attempt){ATTEMPT_LOST, .error = bytes_of_text(LATE_STEP_REASON)});
    workflow_interrupt(w, reason);
}

static void cancel(struct workflow *w, bool is_forced)
{
    struct workflow_step step;
    if (workflow_may_cut_short(w) && !workflow_is_mapping(w, &step) && !workflow_is_ending(w)) {
        cut_short(w, bytes_of_text(CANCELED_REASON));
        workflow_clear_text(w, 0, WORKFLOW_ERROR);
        workflow_leave(w, WORKFLOW_CANCELED);
        return;
    }
    w->run.skips_undo = is_forced;
    if (is_forced)
        workflow_interrupt(w, bytes_of_text(CANCELED_REASON));
    if (w->run.state != WORKFLOW_RUNNING)
        workflow_leave(w, WORKFLOW_IDLE);
    workflow_begin_ending(w, WORKFLOW_CANCELED);
}

bool workflow_request_cancel(struct workflow *w, bool is_forced, enum run_via via)
{
    if (workflow_state_is_finished(w->run.state) || (workflow_is_ending(w) && (!is_forced || w->run.skips_undo)))
        return false;
    struct run_event event = run_event_now(w->cx, RUN_CANCELED, via);
    event.detail = bytes_of_text(is_forced ? "force" : "");
    workflow_events_put(w, &event);
    cancel(w, is_forced);
    workflow_save(w);
    workflow_job_wake(w, workflow_is_ending(w) && workflow_will_undo(w));
    return true;
}

void workflow_exceed_deadline(struct workflow *w)
{
    struct bytes reason = bytes_of_text(DEADLINE_REASON);
    struct workflow_step step;
    workflow_events_add(w, RUN_EXPIRED, VIA_DEADLINE);
    if (workflow_may_cut_short(w) && !workflow_is_mapping(w, &step)) {
        cut_short(w, reason);
        workflow_fail(w, reason);
    } else {
        workflow_set_text(w, 0, WORKFLOW_CAUSE, reason);
        workflow_begin_ending(w, WORKFLOW_FAILED);
    }
    workflow_save(w);
    workflow_job_wake(w, false);
}
