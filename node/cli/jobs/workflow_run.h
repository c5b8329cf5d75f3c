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
bool workflow_is_strict(const struct resp_value *run);
/* Is it a strict run that has failed or was canceled? */
bool workflow_is_final(const struct resp_value *run);
/* Has its last worker given up the run because the code does not match the recorded steps? */
bool workflow_needs_code(const struct resp_value *run);
/* Has a bug in its code stopped the run? */
bool workflow_has_bug(const struct resp_value *run);
/* LOCK INFO for the lock that the run waits for, or NULL. */
struct resp_value *workflow_read_awaited_lock(const struct ctl *ctl, const struct resp_value *run);
/* As job_print_outcome(), with a note if a bug has stopped the run. */
enum ctl_exit workflow_print_outcome(const struct ctl *ctl, const struct resp_value *run, const char *name);
/* The name of a step, and its key in brackets. */
void workflow_print_step_name(FILE *to, const struct resp_value *step);

#define STEPS_TEXT_BYTES 512
/* Writes "no step", "step 2 (charge)" or "steps 1 to 9 (reserve, charge, ...)". The names are not escaped. */
void workflow_describe_steps(const struct ctl *ctl, const char *name, int64_t first, int64_t last,
                             char ret[STEPS_TEXT_BYTES]);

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

#define REPEATED_NAMED_MAX 20
/* What the steps of a run say about undoing and rewinding it. */
struct workflow_survey {
    int64_t n_undo_left;    /* Undo steps that have not succeeded. */
    int64_t last_succeeded; /* The position of the last step that is done or skipped. */
    int64_t last_undo_left; /* The position of the last one. */
    int64_t last_failed;    /* The position of the last step that has failed, wholly or in part. */
    int64_t n_locks;        /* Locks that it has acquired, and not unlocked. */
    int64_t first_undo;     /* The position of the first undo step. */
    bool has_early_work;    /* No undo step can have reversed some step or map, so a plain retry may be refused. */
    bool awaits_own_map;    /* The latest step is the undo step of a map, which follows it. */
    bool has_general_undo;  /* It has an undo step that may reverse all later steps, unlike that of a map. */
    bool is_undone;         /* The run has ended after an undo step had begun, so a retry starts it over. */
    /* The steps and maps with committed work, from the position from_step on. */
    int64_t from_step, n_repeated;
    char repeated[REPEATED_NAMED_MAX * 104];
};
struct workflow_survey workflow_survey_from(const struct ctl *ctl, const struct resp_value *run, int64_t from_step);
static inline struct workflow_survey workflow_survey(const struct ctl *ctl, const struct resp_value *run)
{
    return workflow_survey_from(ctl, run, 1);
}
/* Has a failed run continued after the failure of a step? A plain retry does not repeat that step. */
bool workflow_has_passed_failure(const struct resp_value *run, const struct workflow_survey *survey);
/* Would a retry continue with a lock that others may have held meanwhile? */
bool workflow_has_lost_locks(const struct resp_value *run, const struct workflow_survey *survey);
