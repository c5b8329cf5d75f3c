/* workflow_ops.h - the subcommands of WORKFLOW. node/server/commands/docs/workflows.md describes their replies. */
#pragma once
#include "store/jobs/workflow.h"

/* workflow_ops.c: for everybody else. */
/* Opens the run. False: NOTFOUND has been replied. */
bool workflow_demand(struct family *f, const struct job_args *a, struct workflow *ret);
/* Creates the run unless it exists. False: the error has been replied. */
bool workflow_demand_creation(struct workflow *w);

/* workflow_read_ops.c: reading and waiting. */
uint64_t workflow_supply(struct family *f, struct job_topic topic);
/* Without `steps` and `signals`. */
void workflow_reply_run(struct workflow *w, bool is_brief);
void workflow_reply_step(struct workflow *w, const struct workflow_step *step, bool is_brief);
