/* cmd_status.h - lets a module that depends on this one add notes to `holdfast status`. */
#pragma once
#include "node/cli/cluster/report.h"

/* Set before a command runs. */
extern void (*status_note_users)(const struct ctl *ctl, struct report *r);
