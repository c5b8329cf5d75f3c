/* repeat.h - --if-not-exists, with which `setup create`, `setup add` and `user add` are idempotent. A function that
 * fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/node_names.h"

/* Runs a verb. With --json, its text goes to standard error, and standard output gets {"changed": BOOLEAN} after a
 * success. It is false if the verb has called repeat_report(). */
enum ctl_exit repeat_run(struct ctl *ctl, enum ctl_exit (*verb)(struct ctl *ctl));
/* Prints that `what` exists as requested, and returns CTL_OK. */
enum ctl_exit repeat_report(const char *what);

/* These succeed if the existing directory, or its machine `listed`, was made with the same arguments. */
enum ctl_exit repeat_create(const struct ctl *ctl, const struct inventory *v, const struct machines *wanted);
enum ctl_exit repeat_add(const struct ctl *ctl, const struct inventory *v, const struct machine *listed);

// clang-format off
#define OPTIONS_REPEAT \
    {"if-not-exists", .help = "If an earlier command has made the same, change nothing, print a line that starts with " \
                              "'Unchanged:', and succeed. Different arguments are still an error."}, \
    {"json", .help = "Print {\"changed\":true} or {\"changed\":false}, and all other text on standard error."}
// clang-format on
