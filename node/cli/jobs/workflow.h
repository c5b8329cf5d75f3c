/* workflow.h - the verbs of `holdfast workflow` that have files of their own. */
#pragma once
#include "node/cli/jobs/workflow_decisions.h"

extern const struct ctl_verb workflow_start_verb, workflow_list_verb, workflow_show_verb, workflow_wait_verb,
    workflow_retry_verb;

#define HELP_RESUMING                                                                                                  \
    "If the run belongs to a job, the job becomes available, and a worker resumes the run. Otherwise the run resumes " \
    "when a program starts it again."

/* workflow_wait.c */
/* Waits until the run has finished or stopped, and prints its outcome. A negative limit is none. */
enum ctl_exit workflow_await(const struct ctl *ctl, const char *name, int64_t limit_ms);

/* workflow_advice.c */
/* Prints why a run does not continue, and the commands that let it. */
void workflow_advise(const struct ctl *ctl, const struct resp_value *run);
/* Reports that the run is final, and how to do its work again. Returns CTL_REFUSED. */
enum ctl_exit workflow_refuse_final(const struct ctl *ctl, const struct resp_value *run);
