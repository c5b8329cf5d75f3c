/* workflow_job.h - a run and its job.
 *
 * A run that WORKFLOW START has tied to a job only suspends, wakes, revives and cancels that job. A run of a defined
 * workflow (feature level 4) is one thing with its job: it is named QUEUE:ID, and the job's state follows the run's.
 *
 *     the run                            its job
 *     idle                               waiting, or delayed while the current step blocks
 *     running                            active
 *     done, stopped                      done, dead
 *     failed, canceled                   canceled; below feature level 7, the job of a failed run is dead */
#pragma once
#include "store/queues/job_owner.h"
#include "store/workflows/workflow.h"

/* ---- For a closed run, while no queue is open ---- */

bool workflow_job_find(struct workflow *w, struct job_queue *ret_queue, struct job *ret);
/* Brings the job of a defined run without a worker up to date. Does nothing for other runs. */
void workflow_job_follow(struct workflow *w);
/* For a run without a worker: ends that attempt of its job without counting it, and delays the job until the run can
 * continue. */
void workflow_job_suspend(struct workflow *w, uint64_t job_token);
/* For a run without a worker: makes its job available if that is delayed or, with `revives`, dead or canceled. With
 * `revives`, a defined run whose queue was deleted gets a new job. Returns whether the job has changed. */
bool workflow_job_wake(struct workflow *w, bool revives);
/* Before a start replaces the run's job. Nothing would wake that job if it is suspended, so its delay is shortened. */
void workflow_job_untie(struct workflow *w);
/* May the run's job still be retried? The run must then outlive its retention. */
bool workflow_job_needs_run(struct workflow *w);
/* Is it a defined run for which the later runs of its group wait? */
bool workflow_job_is_in_order(struct workflow *w);

/* ---- For an open run and an open queue ---- */

/* The name of the run of a defined workflow. False: it would be too long. */
bool workflow_job_name_run(struct bytes queue, struct bytes id, struct job_key *ret);
/* An ID that neither a job of the queue nor a run has. */
void workflow_job_generate_id(struct job_queue *q, const char *prefix, struct job_name *ret);
#define WORKFLOW_GENERATED_ID_BYTES_MAX 25
bool workflow_job_is_tied(const struct workflow *w, struct bytes queue, const struct job *job);
void workflow_job_tie(struct workflow *w, struct bytes queue, const struct job *job);
/* Makes a new or pending run the defined run of that job. `input` may be NULL. */
void workflow_job_define(struct workflow *w, struct job_queue *q, const struct job *job, const struct bytes *input,
                         enum value_type type);
/* Adds the job of a defined run, with the options and the ID in *job. */
void workflow_job_put(struct workflow *w, struct job_queue *q, struct job *job);
/* Stores in a job that it has started this run. The job is active, or has no unique key. */
void workflow_job_mark(struct workflow *w, struct job_queue *q, struct job *job);

/* ---- For the queues. The job's run must not be open. ---- */

/* Opens the run that the job has started, which borrows `name`. False: there is none. */
bool workflow_job_open_run(struct job_queue *q, const struct job *job, struct job_key *name, struct workflow *ret);
struct job_work workflow_job_work(struct job_queue *q, const struct job *job);
/* A job with JOB_IS_RUN has changed. */
void workflow_job_changed(struct job_queue *q, const struct job *job, enum job_state from);
/* A job was active, and is to be taken again. Finishes it instead if its defined run has got an outcome by that. */
void workflow_job_requeued(struct job_queue *q, struct job *job);
/* The job's worker is lost. Lowers job->attempt if the job cannot be the reason. */
void workflow_job_excuse(struct job_queue *q, struct job *job);
/* For a job that is being imported, after its run. A signal or a cancellation in between could not wake the job, so its
 * delay is shortened unless the run is still blocked. */
void workflow_job_catch_up(struct job_queue *q, struct job *job, struct bytes run);
/* Has the job's run stopped for another reason than a bug, or was it canceled? */
bool workflow_job_is_halted(struct job_queue *q, const struct job *job);
bool workflow_job_is_final(struct job_queue *q, const struct job *job);
/* A dead job asks for a person, but nobody can retry the job of a final run. Returns whether the job was canceled. */
bool workflow_job_cancel_if_final(struct job_queue *q, const struct job *job);
/* Has the latest worker released the job's run with the code STEPMISMATCH? */
bool workflow_job_is_mismatched(struct job_queue *q, const struct job *job);
/* Has the job's run failed, and can only FROMSTEP retry it? */
bool workflow_job_needs_position(struct job_queue *q, const struct job *job);
