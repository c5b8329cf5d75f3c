/* job_author.h - who has put a job. A worker may turn the job into a run, so the text JOB_AUTHOR has the form in which
 * a run stores its events. Feature level 5. */
#pragma once
#include "store/coordination/users.h"
#include "store/queues/job_queue.h"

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
struct run_event run_event_now(struct op_context *cx, enum run_action action, enum run_via via);
struct bytes run_event_encode(const struct run_event *event, struct job_key *ret);
/* Reads the first event of a text, and removes it from *text. The event borrows from the text. False: there is none. */
bool run_event_next(struct bytes *text, struct run_event *ret);

/* Stores who has put a job. Does nothing below feature level 5. */
void job_author_note(struct job_queue *q, const struct job *job, enum run_via via, bool has_author);
