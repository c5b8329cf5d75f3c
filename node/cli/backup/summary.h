/* summary.h - what export, import and restore print at their end: the counts, and what was left out. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/import/loader.h"

/* Prints nothing, not even the heading, if nothing was left out. */
void summary_print_omissions(FILE *to, const char *heading, const struct omissions *o);
/* For a loader that has succeeded. `existing` has the keys that a dry run has found in the cluster. Returns the exit
 * status. */
enum ctl_exit summary_print_loaded(const struct ctl *ctl, const struct loader *l, const struct omission_row *existing);
/* Prints the command that enables each such user on standard error. Call it also after a failure. */
void summary_print_disabled_users(const struct loader *l);
