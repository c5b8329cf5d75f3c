/* job_notes.h - notes about queues, workflows and schedules that need attention. */
#pragma once
#include "node/cli/cluster/report.h"

/* Adds the notes to a concluded report. They count and name only what this client's user may read. They never change
 * the report's health, and a request that fails only omits notes. */
void job_notes_add(const struct ctl *ctl, struct report *r);
