/* workflow_retry.h - how an open run repeats steps, after an outcome or by hand. The caller saves the run. */
#pragma once
#include "store/workflows/workflow.h"

/* Deletes the step at that position and all later ones, none of which is a map with open items. The run becomes
 * IDLE. */
void workflow_rewind(struct workflow *w, uint32_t position);
/* The position of the first undo step if any undo step has begun; otherwise 0. Reads every step. */
uint32_t workflow_undone_from(struct workflow *w);
/* For a run that has been undone: the last step that has committed writes which no undo step can have reversed;
 * otherwise 0. A person must then choose where the run continues. The undo step of a map reverses only that map. Any
 * other undo step may have reversed all later steps. */
uint32_t workflow_retry_repeats_writes(struct workflow *w);
/* Lets the current step begin again, as WORKFLOW RETRY does for a run with an outcome. */
void workflow_start_over(struct workflow *w, struct workflow_step *step);
/* Such a run had to start over from a step, which a strict run never does. */
bool workflow_was_undone_before_strict(struct workflow *w);
/* False for a strict run that is final, has a gap in a lock, or was undone before it became strict. */
bool workflow_may_continue(struct workflow *w);
/* Makes a stopped, failed or canceled run IDLE, or STOPPED if that would repeat writes. Does nothing to a strict
 * run that must not continue. Feature level 4. */
void workflow_retry(struct workflow *w);
