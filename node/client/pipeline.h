/* pipeline.h - one attempt to run many short jobs in one round trip. The jobs may belong to different clients.
 * A pipeline handles only the usual case. It never waits for a failover: client_job_run() retries what is left. */
#pragma once
#include "node/client/client_job.h"

/* A session remembers 256 replies. Those of a repeated pipeline and of its successor must fit. */
#define PIPELINE_JOBS_MAX 128

enum pipeline_outcome {
    PIPELINE_DONE,  /* The job has its result. */
    PIPELINE_AGAIN, /* The job may be part of another pipeline. */
    PIPELINE_ALONE, /* The job needs client_job_run(). */
};

struct pipeline_entry {
    struct client *owner;   /* Whose session the job uses. */
    struct client_job *job; /* The pipeline updates its `progress`. */
    struct client_result *result;
    enum pipeline_outcome outcome;
};

bool pipeline_accepts(const struct client_job *job, const struct client *owner);
/* Either all jobs are reads or none is. The jobs of an owner must be its oldest unfinished ones, in their order,
 * because a write acknowledges the replies before the first of them. After any trouble, `c` is disconnected. */
void pipeline_run(struct client *c, struct pipeline_entry *entries, size_t n);
