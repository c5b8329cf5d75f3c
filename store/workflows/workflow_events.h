/* workflow_events.h - who has started, signaled, retried or canceled a run, or skipped one of its steps. The functions
 * that record something do nothing below feature level 5. */
#pragma once
#include "store/codec/user.h"
#include "store/queues/job_author.h"
#include "store/records/job_export.h"
#include "store/workflows/workflow.h"

#define WORKFLOW_EVENTS_MAX 100

/* ---- For an open run. An event must not borrow from a row. ---- */

/* Gives a new event its number. Otherwise the event replaces the one that has its number. */
void workflow_events_put(struct workflow *w, struct run_event *event);
void workflow_events_add(struct workflow *w, enum run_action action, enum run_via via);
/* The same, and the wait at that position keeps the event as its sender for as long as the step exists. */
void workflow_events_deliver(struct workflow *w, struct run_event *event, uint32_t position);
/* Appends the name `events` and an array of maps. */
void workflow_events_reply(struct workflow *w);
/* False: the step has no sender. The event is borrowed. */
bool workflow_events_sender(struct workflow *w, const struct workflow_step *step, struct run_event *ret);
void run_event_reply(struct op_context *cx, const struct run_event *event);

/* ---- For the queues ---- */

/* Moves the author of a job (job_author.h) to the open run that the job becomes. */
void workflow_events_adopt(struct workflow *w, struct job_queue *q, const struct job *job);

/* ---- Export and import ---- */

/* Adds the fields of an event to the item that is being built. */
void run_event_export(struct job_export *e, const struct run_event *event);
struct run_event run_event_from_item(const struct job_item *item);
/* One item for each event of the run. Returns whether the export goes on. */
bool workflow_events_export(struct job_export *e, struct workflow *w);
