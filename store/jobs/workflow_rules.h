/* workflow_rules.h - the changes of state that commands, timers and the ends of sessions and jobs have in common.
 * Every function that takes a step also stores it. */
#pragma once
#include "store/jobs/workflow.h"

/* Closes a run that has changed now. */
void workflow_save(struct workflow *w);
/* Stores the RESULT or PAYLOAD of a command, if it has one, as the result at that position. Returns its type. */
enum value_type workflow_set_result(struct workflow *w, uint32_t position, const struct job_args *a);

void workflow_finish_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state);
/* Ends the running attempt. A negative delay makes the step fail whatever its attempts. */
void workflow_fail_attempt(struct workflow *w, struct workflow_step *step, struct bytes reason, int64_t delay_ms);
/* Ends the backoff, sleep or wait of a step, as its deadline does. */
void workflow_end_delay(struct workflow *w, struct workflow_step *step);

/* Ends the hold, if there is one. `state` is not RUNNING. A finished state begins the run's retention. */
void workflow_leave(struct workflow *w, enum workflow_state state);
/* Takes the run from its worker. The run becomes IDLE, or STOPPED if its step must not simply be repeated. */
void workflow_interrupt(struct workflow *w, struct bytes reason);
/* For a closed run without a worker: ends that attempt of its job without counting it, and delays the job until the run
 * can continue. */
void workflow_suspend_job(struct workflow *w, uint64_t job_token);
/* For a closed run without a worker: makes its job available if that is delayed or, with `revives`, dead or canceled.
 * Returns whether the job has changed. */
bool workflow_wake_job(struct workflow *w, bool revives);
/* Before a start replaces the run's job. Nothing would wake that job if it is suspended, so its delay is shortened. */
void workflow_untie_job(struct workflow *w);
/* After an unfinished run is deleted. Its job would otherwise start a new run, which repeats every step. */
void workflow_cancel_job(struct workflow *w);

void workflow_timer(struct family *f, struct bytes name);
void workflow_worker_lost(struct family *f, struct bytes name);
/* An attempt of a job has ended. Interrupts the runs that are tied to it. Does not open the job's queue. */
void workflow_job_ended(struct family *f, uint64_t job_token);
