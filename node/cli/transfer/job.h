/* job.h - what all of node/cli/transfer shares: how far a long job is, and why it failed. Functions that take a job answer
 * false when they fail, and the first failure stays in it. Blocking; one thread. */
#pragma once
#include "node/client/client.h"

enum job_fault {
    JOB_FINE,
    JOB_INPUT,       /* What was to be read cannot be used. */
    JOB_OUTPUT,      /* A file cannot be written, or there is no memory. */
    JOB_UNAVAILABLE, /* The cluster does not answer. */
    JOB_UNKNOWN,     /* It did not say what became of a write. */
    JOB_USAGE,       /* An option does not suit the input. */
    JOB_REFUSED,
    JOB_BUSY,      /* Refused for now: somebody else does the same. */
    JOB_LOCK_LOST, /* An enclosing lock was lost, so a write was rejected. */
};

struct job {
    enum job_fault fault;
    char why[1000];
    void (*progress)(void *ctx, const char *text);
    void *ctx;
    int64_t told_ms;
};

[[gnu::format(printf, 3, 4)]] bool job_fail(struct job *j, enum job_fault fault, const char *format, ...);
/* For a failure whose reason has been printed already. `why` stays empty. */
bool job_fail_reported(struct job *j, enum job_fault fault);
/* "path: errno's words" */
bool job_fail_errno(struct job *j, enum job_fault fault, const char *path);
/* Appends "; advice" to the message of a job that has failed. Returns false. */
bool job_add_advice(struct job *j, const char *advice);
/* As often as one likes. */
[[gnu::format(printf, 2, 3)]] void job_tell(struct job *j, const char *format, ...);
