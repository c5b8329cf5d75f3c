/* job_view.h - queues, workflows and schedules as the web UI and the metrics see them: copies of a fixed size, without
 * payloads and results. These functions only read, and no command calls them, so they are not replicated behavior.
 * store_inspect() provides the context. */
#pragma once
#include "store/schedules/schedule.h"
#include "store/workflows/workflow.h"

#define JOB_VIEW_ERROR_BYTES 256 /* A longer reason is truncated. */
#define JOB_VIEW_STEPS_MAX 20

struct job_view_name {
    size_t len;
    uint8_t base[JOB_NAME_BYTES_MAX];
};
static inline struct bytes job_view_name_bytes(const struct job_view_name *name)
{
    return bytes_at(name->base, name->len);
}

struct job_view_error {
    size_t len;
    uint8_t base[JOB_VIEW_ERROR_BYTES];
};

/* Advances `name` to the next name of that kind; an empty name is before the first. False: there is none. */
bool job_view_next_name(struct op_context *cx, enum job_kind kind, struct job_view_name *name);

/* ---- Queues. Times are on the replicated clock. ---- */

enum job_total { JOB_TOTAL_PUT, JOB_TOTAL_DONE, JOB_TOTAL_FAILED, JOB_TOTAL_DEAD, JOB_TOTALS };

struct queue_view {
    uint64_t id;                   /* A queue that is deleted and created again gets another. */
    bool is_paused, awaits_resume; /* The second: PAUSE_BY_RECOVERY. */
    bool has_available;            /* A worker could take a job now. */
    uint64_t jobs[JOB_STATES], totals[JOB_TOTALS];
    uint64_t waiting_since_ms; /* Of the oldest waiting job; UINT64_MAX: there is none. */
    uint64_t last_death_ms;    /* Of the newest dead job; 0: there is none. */
};
void job_view_queue(struct op_context *cx, struct bytes name, struct queue_view *ret);

struct dead_job_view {
    struct job_name id;
    uint32_t attempt;
    uint64_t died_ms;
    struct job_view_error error;
};
/* The dead job that has n_newer newer ones. False: there is none. */
bool job_view_dead(struct op_context *cx, struct bytes queue, uint64_t n_newer, struct dead_job_view *ret);

/* ---- Workflows ---- */

struct workflow_view {
    struct job_view_name name;
    struct workflow_run run;
    struct job_view_error error; /* Of the run, or else of its current step unless that has succeeded. */
    size_t n_steps;
    struct workflow_step
        steps[JOB_VIEW_STEPS_MAX]; /* The last ones, or those from the current step if it is earlier. */
};
uint64_t job_view_count_workflows(struct op_context *cx, enum workflow_state state);
/* The run that workflows_recent() finds. */
bool job_view_recent_workflow(struct op_context *cx, enum workflow_state state, uint64_t *revision,
                              struct workflow_view *ret);

/* ---- Schedules. Times are Unix times; 0: none. ---- */

enum slot_total { SLOT_TOTAL_PUT, SLOT_TOTAL_MISSED, SLOT_TOTAL_OVERLAPPED, SLOT_TOTALS };

struct schedule_view {
    bool is_paused, awaits_resume;
    bool is_stopped; /* It is not paused, but its user has lost access (schedule_user.h). */
    int64_t next_ms, last_ms, succeeded_ms;
    bool is_overdue; /* schedule_overdue_s() */
    uint64_t totals[SLOT_TOTALS];
    struct job_view_name cron, zone, queue;
    enum schedule_obstacle obstacle;
};
/* False: there is no such schedule. */
bool job_view_schedule(struct op_context *cx, struct bytes name, struct schedule_view *ret);

/* The cluster's Unix time in ms; 0 if it has none yet. */
int64_t job_view_time_ms(struct op_context *cx);
