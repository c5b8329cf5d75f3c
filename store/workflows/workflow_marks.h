/* workflow_marks.h - lets a worker keep the steps of a run from one start to the next. Feature level 7.
 *
 * Each start returns a *mark*, which stands for the steps that the run has at that moment. A worker that presents the
 * mark at a later start needs only the last of those steps and the newer ones, unless an earlier step has changed. */
#pragma once
#include "store/workflows/workflow.h"

struct workflow_mark {
    char text[80];
};

struct bytes workflow_marks_create(struct workflow *w, struct workflow_mark *ret);
/* The number of steps, from the first one, that are the same as when the mark was created. 0 for any invalid mark. */
uint32_t workflow_marks_known_steps(struct workflow *w, struct bytes mark);
