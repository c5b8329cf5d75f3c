/* taken_job.h - a job that `holdfast queue work` holds, and the command that runs for it. */
#pragma once
#include "node/cli/process/execution.h"
#include "node/cli/process/holdwatch.h"

struct taken_job {
    /* Set by the worker. */
    const char *queue;
    struct client *client; /* Its session holds the job. */
    uint64_t session;
    int64_t ttl_ms, grace_ms;
    int64_t timeout_at_ms; /* Only with a timeout: no later than the cluster's deadline. */
    struct holdwatch *watch;
    struct gate *gate;

    /* Set by taken_job_read(). The strings are borrowed from the reply. */
    const struct resp_value *id, *group, *payload;
    char token[24];
    int64_t attempt, timeout_ms; /* A timeout of 0 is none. */
    bool may_repeat;             /* A job with a single attempt runs at most once. */
    bool is_run;                 /* Of a defined workflow. */
};

/* False: this is not a reply of QUEUE TAKE. */
bool taken_job_read(struct taken_job *job, const struct resp_value *reply);
/* Asks the cluster when the attempt times out, and lowers timeout_at_ms to that. False: there was no reply, or the job
 * is no longer held. */
bool taken_job_ask_timeout(struct taken_job *job);
/* Asks the cluster whether the previous attempt ended without a report from its worker. True if there is no reply. */
bool taken_job_ask_crashed(const struct taken_job *job);
/* A holdwatch_ask for a taken job. */
bool taken_job_ask_lost(struct client *client, const void *hold);
/* Runs the command until it exits or the job is lost. The caller releases *ret. */
void taken_job_run(struct taken_job *job, char **argv, struct execution *ret);
