/* queue_model.h - what the clients of work_queue.c know about their queues, and what follows from it for each reply.
 *
 * An attempt is *certain* while its worker may rely on it: neither its timeout nor its session's TTL can have passed,
 * and nobody has asked to end it. An attempt is *over* once a reply has shown that it ended. In between, either reply
 * is correct. Moments are numbers of clients_order(). */
#pragma once
#include "tests/sim/workloads/workers.h"

#define MODEL_QUEUES 16
#define MODEL_JOBS_MAX 4096
#define MODEL_ATTEMPTS_MAX 16384
#define MODEL_GROUPS 3 /* Group 0 stands for no group. */
#define MODEL_ATTEMPTS_ALLOWED 3
#define MODEL_BACKOFF_MS 60
#define MODEL_MAX_BACKOFF_MS 100

struct model_queue {
    unsigned per_group, concurrency;
    bool forgets; /* Retention removes its done and canceled jobs during the run. */
    bool is_configured, is_paused, is_drained;
    uint64_t backlog; /* An estimate of the unfinished jobs. */
    uint64_t next_put_us;
    /* A call that can make jobs unavailable claims so many. Its reply settles the claim. At any time, at least
     * `floor - claimed` jobs can be taken. */
    uint64_t claimed, settled, floor;
};

struct model_job {
    unsigned queue, group;
    size_t batch, batch_size; /* The first job of its batch names the batch. Size 0: it is in none. */
    uint64_t timeout_ms;
    uint64_t auto_id; /* The number in a generated ID, once it is known. */
    bool is_added, is_rejected;
    bool cancel_asked, retry_asked, death_asked;
    uint64_t finished;                 /* When a reply showed that it had finished. */
    uint64_t done_token;               /* Once known. */
    uint64_t latest_token, superseded; /* The highest known token, and when it became known. */
    uint64_t delay_token, due_us;      /* No attempt with a higher token begins before due_us. */
    unsigned found;                    /* The number of the last final check that has found it. */
};

struct model_attempt {
    size_t job, lease;
    uint64_t token, number;
    uint64_t deadline_us; /* The earliest time at which it can time out. */
    unsigned ends_asked;  /* Calls that can end it. */
    uint64_t over;
};

extern struct queue_model {
    struct model_queue queues[MODEL_QUEUES];
    struct model_job jobs[MODEL_JOBS_MAX];
    struct model_attempt attempts[MODEL_ATTEMPTS_MAX];
    size_t n_jobs, n_attempts;
} model;

void model_begin(void);
/* These live until the next call. The ID is NULL while a generated one is unknown. */
const char *model_job_id(size_t job);
const char *model_payload(size_t job);

/* Fails if the attempt is certain. own_ends: how many of its ends_asked are known to have had no effect. */
void model_check_lost(const struct model_attempt *a, unsigned own_ends);
bool model_was_over(const struct model_attempt *a, uint64_t moment);

/* Checks the reply of QUEUE TAKE, and returns the new attempt. */
struct model_attempt *model_taken(const struct worker *w, unsigned queue, struct response taken);
/* The token has completed its job. */
void model_completed(size_t job, uint64_t token);
/* Checks a job as QUEUE GET returns it, and returns its index. */
size_t model_check_job(unsigned queue, uint64_t asked, struct response job);
/* Checks the reply of QUEUE BATCH or QUEUE WAITBATCH. */
void model_check_batch(size_t batch, uint64_t asked, struct response counts);
/* Checks the replies of INFO, the counter, and the active and waiting JOBS, from one transaction. Returns how many
 * jobs could be taken at that moment. */
uint64_t model_check_snapshot(unsigned queue, uint64_t asked, struct response snapshot);
/* Checks the state of a node after all work has finished. */
void model_check_end(int node);
