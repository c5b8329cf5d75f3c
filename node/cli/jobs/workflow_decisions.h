/* workflow_decisions.h - says which decision a run needs from a person, with a command for each choice.
 *
 * Every verb of `holdfast workflow` prints the same text. The decision may concern another run: a child that has
 * stopped, or an ancestor that has lost a lock. */
#pragma once
#include "node/cli/jobs/workflow_run.h"

/* False: the run needs no decision. Sends no request. */
bool workflow_may_need_decision(const struct resp_value *run);
/* Returns false, and prints nothing, if the run needs no decision. `run` may be NULL. */
bool workflow_print_decision(const struct ctl *ctl, const struct resp_value *run, FILE *to);
/* Reports on standard error why no worker will continue the run, if that is so. `run` may be NULL. */
void workflow_note_obstacle(const struct ctl *ctl, const struct resp_value *run);

/* Prints `effect`, and a command that can be pasted into a shell. `argument` may be NULL. */
void workflow_suggest(FILE *to, const char *command, const char *name, const char *argument, const char *effect);
