/* workflow_events.h - who has started, signaled, retried or canceled a run, or skipped one of its steps. The functions
 * that record something do nothing below feature level 5. */
#pragma once
#include "store/codec/user.h"
#include "store/jobs/job_export.h"
#include "store/jobs/workflow.h"

#define WORKFLOW_EVENTS_MAX 100
#define QUEUE_FIRST_AUTHORS_MAX 1000 /* Later jobs have an author only in the queue of a workflow. */

/* The numbers of these two enums are stored. */
enum run_action { RUN_STARTED, RUN_SIGNALED, RUN_RETRIED, RUN_CANCELED, RUN_SKIPPED, RUN_EXPIRED, RUN_ACTIONS };
enum run_via {
    VIA_COMMAND,  /* A WORKFLOW command that names the run. */
    VIA_QUEUE,    /* A command that has changed the run's job. */
    VIA_SCHEDULE, /* It has an author only after SCHEDULE RUN. */
    VIA_WORKER,   /* The author is a worker that acts by itself. */
    VIA_PARENT,   /* This one and the next have no author. */
    VIA_DEADLINE,
};

struct run_event {
    enum run_action action;
    enum run_via via;
    uint32_t number;   /* From 1, so a gap shows that events were dropped. 0: it has not been recorded. */
    uint32_t position; /* Of the step that has consumed the signal, was skipped, or was retried from. 0: none. */
    int64_t time_ms;   /* Unix time. */
    struct author author;
    struct bytes detail; /* The name of the signal or step, or "force". */
};

/* An event of the running command. */
struct run_event run_event_now(struct family *f, enum run_action action, enum run_via via);
struct bytes run_event_encode(const struct run_event *event, struct job_key *ret);
/* Reads the first event of a text, and removes it from *text. The event borrows from the text. False: there is none. */
bool run_event_next(struct bytes *text, struct run_event *ret);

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
void run_event_reply(struct family *f, const struct run_event *event);

/* ---- For the queues ---- */

/* Stores who has put a job, because a worker may turn the job into a run. */
void workflow_events_note_put(struct job_queue *q, const struct job *job, enum run_via via, bool has_author);
/* Moves that note to the open run that the job becomes. */
void workflow_events_adopt(struct workflow *w, struct job_queue *q, const struct job *job);
/* Records a command on a job in the job's run, which must not be open. */
void workflow_events_add_for_job(struct job_queue *q, const struct job *job, enum run_action action);

/* ---- Export and import ---- */

/* Adds the fields of an event to the item that is being built. */
void run_event_export(struct job_export *e, const struct run_event *event);
struct run_event run_event_from_item(const struct job_item *item);
/* One item for each event of the run. Returns whether the export goes on. */
bool workflow_events_export(struct job_export *e, struct workflow *w);
