/* settings_summary.h - what a full restore has done with the settings of its backup. */
#pragma once
#include "node/cli/base/json.h"
#include "node/cli/import/loader.h"

void settings_summary_print(const struct loader *l);
/* Adds the field "settings", unless the cluster had all of them. */
void settings_summary_add_json(const struct loader *l, json_t *to);
/* After a failure. Names the settings that were written, and those that a partial restore would not write. */
void settings_summary_print_rest(const struct loader *l);
