/* workflow_rules.h - the changes of state that commands, timers and the ends of sessions and jobs have in common.
 * Every function that takes a step also stores it. */
#pragma once
#include "store/jobs/attempt_history.h"
#include "store/jobs/workflow.h"

/* Closes a run that has changed now. */
void workflow_save(struct workflow *w);
/* Stores the RESULT or PAYLOAD of a command, if it has one, as the result at that position. Returns its type. */
enum value_type workflow_set_result(struct workflow *w, uint32_t position, const struct job_args *a);

void workflow_finish_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state);
/* Ends the running attempt. A negative delay makes the step fail whatever its attempts. */
void workflow_fail_attempt(struct workflow *w, struct workflow_step *step, struct past_attempt attempt,
                           int64_t delay_ms);
/* Adds to the history of a step, or to that of the run if `step` is NULL. `attempt` has the outcome, the error and any
 * trace. Does not store the step. */
void workflow_record_attempt(struct workflow *w, const struct workflow_step *step, struct past_attempt attempt);
/* Ends the backoff, sleep or wait of a step, or its wait for a lock, as its deadline does. */
void workflow_end_delay(struct workflow *w, struct workflow_step *step);

/* Ends the hold, if there is one. `state` is not RUNNING. A finished state begins the run's retention. */
void workflow_leave(struct workflow *w, enum workflow_state state);
/* Gives the run a deadline, unless it has one or the command has no DEADLINE. The time begins after any DELAY. */
void workflow_set_deadline(struct workflow *w, const struct job_args *a);
/* Takes the run from its worker. The run becomes IDLE, or STOPPED if its step must not simply be repeated. */
void workflow_interrupt(struct workflow *w, struct bytes reason);
/* Deletes the step at that position and all later ones, none of which is a map with open items. The run becomes IDLE. */
void workflow_rewind(struct workflow *w, uint32_t position);
/* The position of the first undo step if any undo step has begun; otherwise 0. Reads every step. */
uint32_t workflow_undone_from(struct workflow *w);
/* For a run that has been undone: the last step that has committed writes which no undo step can have reversed;
 * otherwise 0. A person must then choose where the run continues. The undo step of a map reverses only that map. Any
 * other undo step may have reversed all later steps. */
uint32_t workflow_retry_repeats_writes(struct workflow *w);
/* Lets the current step begin again, as WORKFLOW RETRY does for a run with an outcome. */
void workflow_start_over(struct workflow *w, struct workflow_step *step);
/* Makes a stopped, failed or canceled run IDLE, or STOPPED if that would repeat writes. Does nothing to a strict
 * run that must not continue. Feature level 4. */
void workflow_retry(struct workflow *w);

void workflow_timer(struct family *f, struct bytes name);
void workflow_worker_lost(struct family *f, struct bytes name);
/* An attempt of a job has ended. Interrupts the runs that are tied to it. Does not open the job's queue. */
void workflow_job_ended(struct family *f, uint64_t job_token);
/* A run is about to suspend that job. The steps in which it is nested begin again later, and count no interruption.
 * True: one of them will not begin again because its run is ending, so the job must not wait. */
bool workflow_job_suspended(struct family *f, uint64_t job_token);
