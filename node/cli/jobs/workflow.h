/* workflow.h - the verbs of `holdfast workflow` that have files of their own. */
#pragma once
#include "node/cli/jobs/workflow_run.h"

extern const struct ctl_verb workflow_start_verb, workflow_show_verb, workflow_retry_verb;

#define HELP_RESUMING                                                                                                  \
    "If the run belongs to a job, the job becomes available, and a worker resumes the run. Otherwise the run resumes " \
    "when a program starts it again."

/* workflow_advice.c */
/* Prints why a run does not continue, and the commands that let it. */
void workflow_advise(const struct ctl *ctl, const struct resp_value *run);
/* Prints the command that does the work of a final run again, under a new ID. */
void workflow_print_restart(const struct ctl *ctl, const char *name, FILE *to);
