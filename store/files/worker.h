/* worker.h - a thread that does one job at a time for the loop thread. In between it frees memory: what a job may still
 * read, and what would stall the loop thread. All calls are the loop thread's but those for a job. */
#pragma once
#include "store/rows/rows_internal.h"

struct worker;

struct worker_options {
    bool threaded;                     /* False: jobs are done inside worker_start(), and nobody is notified. */
    void (*run)(void *ctx, void *job); /* On the thread. */
    void *ctx;
    void (*notify)(void *ctx); /* On the thread, after each job; may be NULL. */
    void *notify_ctx;
};

/* Errors: STORE_ENOMEM. */
int worker_open(const struct worker_options *options, struct worker **ret);
/* Waits for the job under way, and ends the thread. Any thread; meanwhile the owner may only ask for lack of space. */
void worker_stop(struct worker *w);
/* Waits for the job under way. NULL is fine. */
void worker_close(struct worker *w);
/* Begin a job, borrowed until it is taken. None may be under way or waiting to be taken. */
void worker_start(struct worker *w, void *job);
/* The finished job, once; NULL when there is none. wait: sleep until the one under way has finished. */
void *worker_take(struct worker *w, bool wait);
/* Free it when no job is under way. */
void worker_discard(struct worker *w, struct trash trash);
/* For a job: the disk has no space for it, or has again. Until the next job the owner can ask. */
void worker_note_space(struct worker *w, bool lacks);
bool worker_lacks_space(struct worker *w);
/* For a job: rest for so long. False, and at once: somebody stands still for this job, the end has come, or there is no
 * thread that could rest. */
bool worker_rest(struct worker *w, uint64_t ms);
