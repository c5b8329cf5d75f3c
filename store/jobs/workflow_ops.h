/* workflow_ops.h - the subcommands of WORKFLOW. node/server/commands/docs/workflows.md describes their replies. */
#pragma once
#include "store/jobs/workflow.h"

/* workflow_worker_ops.c: for the worker that holds a run. */
void workflow_op_start(struct family *f, const struct command *c);
void workflow_op_step(struct family *f, const struct command *c); /* STEP, SLEEP and AWAIT. */
void workflow_op_checkpoint(struct family *f, const struct command *c);
void workflow_op_complete(struct family *f, const struct command *c);
void workflow_op_fail(struct family *f, const struct command *c);
void workflow_op_finish(struct family *f, const struct command *c);
void workflow_op_abort(struct family *f, const struct command *c);
void workflow_op_release(struct family *f, const struct command *c);

/* workflow_ops.c: for everybody else. */
void workflow_op_signal(struct family *f, const struct command *c);
void workflow_op_cancel(struct family *f, const struct command *c);
void workflow_op_retry(struct family *f, const struct command *c);
void workflow_op_skip(struct family *f, const struct command *c);
void workflow_op_delete(struct family *f, const struct command *c);
/* Opens the run. False: NOTFOUND has been replied. */
bool workflow_demand(struct family *f, const struct job_args *a, struct workflow *ret);
/* Creates the run unless it exists. False: the error has been replied. */
bool workflow_demand_creation(struct workflow *w);

/* workflow_read_ops.c: reading and waiting. */
void workflow_op_get(struct family *f, const struct command *c);
void workflow_op_wait(struct family *f, const struct command *c);
void workflow_op_list(struct family *f, const struct command *c);
void workflow_op_counts(struct family *f, const struct command *c);
uint64_t workflow_supply(struct family *f, struct job_topic topic);
/* Without `steps` and `signals`. */
void workflow_reply_run(struct workflow *w, bool is_brief);
void workflow_reply_step(struct workflow *w, const struct workflow_step *step, bool is_brief);
