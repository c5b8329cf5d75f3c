/* workflow_ending.h - how a run fails or is canceled.
 *
 * A run finishes at once unless it has undo steps or an unfinished map, or is a child that is executing a step. Such a
 * run is *ending* first (feature level 4):
 *
 *   1. Its running step and the jobs of its map finish or are canceled.
 *   2. Its worker loses the run. The next start learns that the run is ending, and can begin only undo steps.
 *   3. When the first undo step, which runs last, has succeeded, the run is failed or canceled. */
#pragma once
#include "store/workflows/workflow_map.h"

constexpr size_t WORKFLOW_GAP_TEXT_BYTES = 2 * JOB_ID_BYTES_MAX + 200;

static inline bool workflow_will_undo(const struct workflow *w)
{
    return w->run.next_undo != 0 && !w->run.skips_undo;
}

/* Lets an open run fail. None of its steps is running. */
void workflow_fail(struct workflow *w, struct bytes reason);
/* Is the current step a map that has not finished? */
bool workflow_is_mapping(struct workflow *w, struct workflow_step *ret);
bool workflow_load_open_map(struct workflow *w, struct workflow_map *ret);
/* Sends an open run on its way to FAILED or CANCELED. Its map stops when its timer next expires. */
void workflow_begin_ending(struct workflow *w, enum workflow_state state);
/* For an ending run: names the decision that a gap in a lock needs. False: no gap keeps the run from continuing. */
bool workflow_explain_gap(struct workflow *w, char text[WORKFLOW_GAP_TEXT_BYTES]);
/* Moves an open run that is ending as far as it can go now. Call it after each change of such a run's current step. */
void workflow_settle(struct workflow *w);
