/* history.h - the failed attempts of a job, a step or a run, for people. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/base/view.h"

/* Does the field `history` of that map have an attempt? */
bool history_exists(const struct resp_value *map);
/* Prints a history that exists. */
enum ctl_exit history_print(const struct ctl *ctl, const struct resp_value *map);
