/* client_job.h - one call on a client as data, so that the caller or another thread can run it. */
#pragma once
#include "node/client/client.h"

#define CLIENT_JOB_MESSAGE_MAX 640

enum client_job_kind {
    CLIENT_JOB_READ,
    CLIENT_JOB_WRITE,
    CLIENT_JOB_LENGTHS,     /* The arguments are keys. The reply is an array with the length of each value. */
    CLIENT_JOB_END_SESSION, /* No arguments, and no reply. */
    /* Only for a client_queue. The arguments are those of LOCK WATCH. The reply is the node's message, or there is none
     * if wait_ms and the timeout have passed. */
    CLIENT_JOB_WATCH_LOCK,
    CLIENT_JOB_WATCH_HOLD, /* The same with END, and without a deadline. It is sent only after a moment. */
};

struct client_job {
    enum client_job_kind kind;
    struct client_request args; /* Borrowed. `lens` is not NULL. */
    unsigned timeout_ms;        /* 0: the default. */
    unsigned delay_ms;          /* The part of the timeout that was spent in waiting for earlier jobs. */
    unsigned wait_ms;           /* As for client_call_wait(). */
    struct client_progress progress;
};

unsigned client_job_timeout_ms(const struct client_job *job);
bool client_job_is_watch(const struct client_job *job);
/* Is this a LOCK REQUEST that does not block? Such jobs reach the cluster in their order, even from different queues. */
bool client_job_requests_lock(const struct client_job *job);

struct client_result {
    int rc;                               /* 0, or an enum client_err. */
    struct resp_value *reply;             /* Owned. NULL after a failure, and if the job has no reply. */
    char message[CLIENT_JOB_MESSAGE_MAX]; /* Describes a failure. */
};

void client_job_run(const struct client_job *job, struct client *c, struct client_result *ret);
/* The result of a job whose timeout expired while it waited for other jobs. last_error is theirs, or "". */
void client_job_time_out(const struct client_job *job, const char *last_error, struct client_result *ret);
/* Makes *result a failure. Does not free a previous reply. */
void client_result_fail(struct client_result *result, int rc, const char *message);
