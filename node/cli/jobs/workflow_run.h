/* workflow_run.h - finds out what a run needs, so that the verbs of `holdfast workflow` can report it.
 *
 * `run` is a map of WORKFLOW GET or LIST. The reads here only add notes to a command's own result. They report no
 * error, because a user who may signal or start a run need not have the permission to read it. */
#pragma once
#include "node/cli/jobs/job_call.h"

/* Returns the reply if it is a map or an array, and otherwise NULL. */
struct resp_value *workflow_read(const struct ctl_request *r);
/* The run without its steps, or NULL. */
struct resp_value *workflow_peek(const struct ctl *ctl, const char *name);

/* `map` is a run, a step, an item or a job. It may be NULL. */
bool workflow_in_state(const struct resp_value *map, const char *state);
bool workflow_is_kind(const struct resp_value *step, const char *kind);
bool workflow_has_finished(const struct resp_value *run);
bool workflow_is_ending(const struct resp_value *run);
/* Has it failed, or was it canceled? */
bool workflow_is_final(const struct resp_value *run);
/* Has its last worker given up the run because the code does not match the recorded steps? */
bool workflow_needs_code(const struct resp_value *run);
/* Has a bug in its code stopped the run? */
bool workflow_has_bug(const struct resp_value *run);
/* LOCK INFO for the lock that the run waits for, or NULL. */
struct resp_value *workflow_read_awaited_lock(const struct ctl *ctl, const struct resp_value *run);
/* The name of a step, and its key in brackets. */
void workflow_print_step_name(FILE *to, const struct resp_value *step);

/* What resumes an idle run. */
enum workflow_resumer {
    RESUMER_WORKER,   /* The next worker of its job. */
    RESUMER_PAUSED,   /* The same, but the queue is paused. */
    RESUMER_PROGRAM,  /* It has no job. */
    RESUMER_DEAD_JOB, /* Nothing: its job is dead or canceled. */
    RESUMER_LOST_JOB, /* Nothing: its job is done or does not exist. */
};
/* Sends no request, so it misses a paused queue. */
enum workflow_resumer workflow_known_resumer(const struct resp_value *run);
enum workflow_resumer workflow_find_resumer(const struct ctl *ctl, const struct resp_value *run);
/* Prints a note if the run is idle and no worker will receive it. */
void workflow_note_resumer(const struct ctl *ctl, const struct resp_value *run);

constexpr int WORKFLOW_UNDOS_NAMED_MAX = 10;
/* The undo steps of a run that have not succeeded. */
struct workflow_undos {
    int64_t n_left;
    struct workflow_undo {
        int64_t position;
        char name[128];               /* With its key. It is escaped, and may be cut. */
    } next[WORKFLOW_UNDOS_NAMED_MAX]; /* In the order of their execution. */
};
struct workflow_undos workflow_read_undos(const struct ctl *ctl, const struct resp_value *run);
