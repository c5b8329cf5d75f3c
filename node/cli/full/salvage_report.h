/* salvage_report.h - what `holdfast recover` prints about a salvaged state. */
#pragma once
#include "node/cli/recover/salvaged.h"
#include <jansson.h>

/* Prints nothing, or returns null, if no state was salvaged. */
void salvage_report_print(const struct salvaged *s);
json_t *salvage_report_json(const struct salvaged *s);
