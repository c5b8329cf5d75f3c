/* workflow_rules.h - the changes of state that commands, timers and the ends of sessions and jobs have in common.
 * Every function that takes a step also stores it. */
#pragma once
#include "store/records/attempt_history.h"
#include "store/workflows/workflow.h"

/* Stores the RESULT or PAYLOAD of a command, if it has one, as the result at that position. Returns its type. */
enum value_type workflow_set_result(struct workflow *w, uint32_t position, const struct job_args *a);

/* For a state that is not finished. */
void workflow_move_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state, int64_t due_ms);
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
/* Ends the running attempt at its timeout, and takes the run from its worker. */
void workflow_time_out_step(struct workflow *w, struct workflow_step *step);
