/* workflow_ops.h - the subcommands of WORKFLOW. node/server/commands/docs/workflows.md describes their replies. */
#pragma once
#include "store/workflows/workflow_events.h"

/* workflow_worker_ops.c: for the worker that holds a run. */
/* Reads the arguments, and opens the run that the token holds. False: the error has been replied. */
bool workflow_demand_held(struct op_context *cx, const struct command *c, struct job_args *a, struct workflow *w);
/* For the moment between the break of a lock and the timer that stops its run. False: the error has been replied. */
bool workflow_demand_no_lost_lock(struct workflow *w);
/* May the worker suspend the run? False: the error has been replied. */
bool workflow_demand_tie(struct workflow *w);
/* False: the error has been replied. */
bool workflow_demand_running(struct workflow *w, const struct workflow_step *step);
/* Records the result of the running step, and closes the run. */
void workflow_reply_to_complete(struct workflow *w, struct workflow_step *step, const struct job_args *a);
/* The worker's session has ended. */
void workflow_worker_lost(struct op_context *cx, struct bytes name);
/* An attempt of a job has ended. Interrupts the runs that are tied to it. Does not open the job's queue. */
void workflow_job_ended(struct op_context *cx, uint64_t job_token);

/* workflow_ops.c: for everybody else. */
/* Opens the run. False: NOTFOUND has been replied. */
bool workflow_demand(struct op_context *cx, const struct job_args *a, struct workflow *ret);
/* Could the run be created? False: the error has been replied. */
bool workflow_demand_room(struct workflow *w);
/* Creates the run unless it exists. False: the error has been replied. */
bool workflow_demand_creation(struct workflow *w);
/* False: the error has been replied. */
bool workflow_demand_not_final(struct workflow *w);
/* The last check of a command that revives the run's job if that is needed. False: the error has been replied. */
bool workflow_demand_job(struct workflow *w);
/* For a run without unsaved changes: workflow_fanout_abandon(), after which the run is open again. */
void workflow_abandon_map(struct workflow *w, bool is_forced);
/* workflow_request_cancel(), which also cancels the jobs of a map now. */
bool workflow_cancel(struct workflow *w, bool is_forced, enum run_via via);
/* After a run is deleted. The job of an unfinished run would otherwise start a new run, which repeats every step. */
void workflow_drop_job(struct workflow *w, bool was_under_way);
/* Cancels an open run, and closes it. No queue may be open for writing. */
void workflow_reply_to_cancel(struct workflow *w, bool is_forced, enum run_via via);

/* workflow_read_ops.c: reading and waiting. */
uint64_t workflow_supply(struct op_context *cx, struct job_topic topic);
/* Without `steps` and `signals`. */
void workflow_reply_run(struct workflow *w, bool is_brief);
/* For WORKFLOW START and RESUME. A worker that has received the run also gets the first steps that it lacks. */
void workflow_reply_to_worker(struct workflow *w, const struct job_args *a);
void workflow_reply_step(struct workflow *w, const struct workflow_step *step);
