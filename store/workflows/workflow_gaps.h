/* workflow_gaps.h - gaps in the locks of a run. Feature level 6.
 *
 * A run has a gap in a lock if somebody breaks that lock, or if the run fails and may still be retried. The lock is
 * *taken* once another holder has had it. A strict run does not continue after a gap. If it is canceled, it executes the
 * undo steps that belong to the lock only if the lock is not taken. */
#pragma once
#include "store/workflows/workflow_map.h"

#define WORKFLOW_GAPS_TREE "workflow-gaps"

/* Records that this run has left the lock. An empty name records that the lock has a new holder. A hook of the locks. */
void workflow_gaps_set_last_holder(struct op_context *cx, struct bytes lock, struct bytes run);
/* For a lock that the run has lost. Also true if the gap is older than feature level 6, or than an import. */
bool workflow_gaps_is_taken(struct workflow *w, const struct workflow_step *lock);
/* Call it before the steps from that position on are deleted. */
void workflow_gaps_forget(struct workflow *w, uint32_t position);

/* Also true for a map of ordinary jobs in the queue of a defined workflow, whose workers turn them into child runs. */
bool workflow_gaps_may_have_children(struct workflow *w, const struct workflow_map *map);
/* Is the current step a map with unfinished child runs? They may have undo steps of their own. */
bool workflow_gaps_has_children(struct workflow *w);
/* For an ending run: may an undo step of the run or of a descendant still need this lock? */
bool workflow_gaps_has_undo_under(struct workflow *w, const struct workflow_step *lock);
/* Does a gap forbid a strict run its next step, or its next undo step? Finds the step of that lock. */
bool workflow_gaps_forbid(struct workflow *w, struct workflow_step *ret);
/* Is it a strict run whose ancestor has a gap? Its steps and undo steps must then wait. */
bool workflow_gaps_above(struct workflow *w);
