/* job_census.h - a summary of all queues, workflows and schedules in this node's own state, for the metrics, INFO and
 * the web UI. Its size is fixed, and it needs no leader. Loop thread. */
#pragma once
#include "node/server/member/status/onlooker.h"

#define CENSUS_LISTED_MAX 100            /* Queues that have series of their own, and as many schedules. */
#define CENSUS_LISTED_NAME_BYTES_MAX 128 /* A longer name has none. */
#define CENSUS_RANKED_MAX 30

struct job_census;
struct server;

/* One queue, or the sum of several. */
struct queue_sum {
    uint64_t n_queues, n_paused;
    uint64_t n_without_worker; /* A job could be taken, but none is active, and no attempt has ended lately. */
    uint64_t jobs[JOB_STATES];
    uint64_t backlog, backlog_since_ms; /* Waiting jobs in queues that are not paused. UINT64_MAX: there are none. */
    uint64_t counted[JOB_TOTALS];       /* Since startup. A sum does not fall when a queue is deleted. */
};

struct census_queue {
    struct queue_view view;
    double rates[JOB_TOTALS]; /* Per second, over the last 10 to 20 s. */
};

/* The entries with the highest scores, in no order. */
struct census_ranking {
    size_t n;
    struct census_entry {
        uint64_t score;
        size_t position; /* In the order of all names, from 1. */
        struct job_view_name name;
        struct census_queue queue; /* Only in `busiest`. */
    } top[CENSUS_RANKED_MAX];
};

struct job_summary {
    uint64_t counted_ms; /* When the walk began, on the loop's clock; 0: counting has not begun. */

    /* With expose_job_names, the first queues by name are listed. `all` is the sum of those and the unlisted ones. */
    struct queue_sum all, unlisted;
    size_t n_listed;
    struct census_listed {
        char label[3 * CENSUS_LISTED_NAME_BYTES_MAX + 1]; /* The name, percent-encoded for a label or an INFO field. */
        struct queue_sum sum;
    } listed[CENSUS_LISTED_MAX];
    struct census_ranking busiest; /* Queues by unfinished and dead jobs, and by throughput. */
    struct census_ranking dying;   /* Queues by the time of their newest dead job. */

    uint64_t workflows[WORKFLOW_STATES];
    uint64_t n_awaiting_resume; /* Queues and schedules with PAUSE_BY_RECOVERY. */

    uint64_t n_schedules, n_paused_schedules, n_blocked_schedules, n_overdue_schedules;
    /* With expose_job_names, the first schedules by name. */
    size_t n_listed_schedules;
    struct census_schedule {
        char label[3 * CENSUS_LISTED_NAME_BYTES_MAX + 1];
        int64_t succeeded_ms;
        bool is_overdue;
    } listed_schedules[CENSUS_LISTED_MAX];
    uint64_t slots[SLOT_TOTALS];    /* Since startup. */
    struct census_ranking upcoming; /* Schedules by their next slot. */
};

/* The series of a summary: the listed queues, and at index n_listed the unlisted ones, whose label is empty. */
static inline const struct queue_sum *job_summary_sum(const struct job_summary *s, size_t i)
{
    return i < s->n_listed ? &s->listed[i].sum : &s->unlisted;
}
static inline const char *job_summary_label(const struct job_summary *s, size_t i)
{
    return i < s->n_listed ? s->listed[i].label : "";
}
static inline uint64_t queue_sum_age_ms(const struct queue_sum *sum, uint64_t clock_ms)
{
    return clock_ms > sum->backlog_since_ms ? clock_ms - sum->backlog_since_ms : 0;
}

/* NULL: out of memory. */
struct job_census *job_census_open(struct server *server);
/* Before the server closes. The loop frees the census. NULL is fine. */
void job_census_close(struct job_census *c);
/* The summary is current if there are few queues and schedules, and otherwise some seconds old. It is valid until the
 * next call or turn of the loop. NULL: c is NULL, or the node is repairing its state or has yet to complete a first walk. */
const struct job_summary *job_census_read(struct job_census *c);
