/* job_worker.h - one worker of `holdfast queue work`, and its requests to the cluster. */
#pragma once
#include "node/cli/base/ctl.h"

#define JOB_WORKER_PAUSE_MS 100 /* Between two tries. */
#define JOB_WORKER_LATE_MS 50   /* A slower request may have waited for a job, or for the end of an outage. */

struct job_worker {
    struct ctl *ctl;        /* Its client holds the jobs. */
    struct client *watcher; /* Waits for the loss of the current job. */
    struct gate *gate;
    char **queues;
    int n_queues;
    int first; /* The index of the queue that the next take prefers. */
    char **command;
    int64_t ttl_ms, grace_ms, drain_ms;
    int64_t n_left;     /* Commands still to run. */
    bool is_unanswered; /* The last write got no reply. */
    bool is_cut_off;    /* An outage has been reported, and has not ended. */
};

/* Retries through any outage. A drain does not change that, but after a request to stop, it tries only once.
 * Returns an error of the client. */
int job_worker_write(struct job_worker *w, const struct client_request *r, struct resp_value **ret);
/* Waits for a job. *ret is the reply, or NULL if the wait was interrupted. */
enum ctl_exit job_worker_take(struct job_worker *w, struct resp_value **ret);
/* Returns the index of the queue of a job that was taken, or -1 if the reply names none of the worker's queues. */
int job_worker_queue_of(const struct job_worker *w, const struct resp_value *reply);
