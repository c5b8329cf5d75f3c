/* held_job.h - a copy of what a worker's session holds, so that another thread can return it to its queue.
 * The requests are fenced by the job's token, so they are retried like reads. They end at until_ms, in the time of
 * channel_now_ms(). A job that could not be returned is requeued when its session expires. */
#pragma once
#include "node/client/client.h"
#include "store/base/buf.h"

enum held_word { HELD_QUEUE, HELD_ID, HELD_TOKEN, HELD_WORDS };

struct held_view {
    uint64_t session;
    /* Without a running job, the ID and the token are empty, and the queue is that of the next request for a job. */
    const char *words[HELD_WORDS];
    size_t lens[HELD_WORDS];
    bool is_at_most_once; /* The job fails instead of being released. */
};

/* All zeros is valid, and holds nothing. */
struct held_job {
    struct held_view view; /* Its words point into `bytes`. */
    struct buf bytes;
    bool is_running;
    unsigned delay_ms; /* The running job is released with at least this delay. */
};

/* Copies the view. False: out of memory, and nothing is held. */
bool held_job_set(struct held_job *j, const struct held_view *view);
void held_job_release(struct held_job *j);

/* Returns the running job, if there is one. False: the cluster has not replied. */
bool held_job_return_running(struct held_job *j, struct client *c, unsigned delay_ms, int64_t until_ms);
/* Returns a job that the session's latest request has taken, but that the worker has not started. That happens while a
 * handler blocks the event loop. Call this function after held_job_return_running(). */
void held_job_return_unseen(const struct held_job *j, struct client *c, unsigned delay_ms, int64_t until_ms);
