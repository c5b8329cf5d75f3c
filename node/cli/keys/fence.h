/* fence.h - the option --fenced, which makes a write depend on the lock in HOLDFAST_LOCK and HOLDFAST_TOKEN. */
#pragma once
#include "node/cli/base/ctl.h"

// clang-format off
#define OPTION_FENCED {"fenced", \
    .help = "Also fence the write with the lock in HOLDFAST_LOCK and HOLDFAST_TOKEN, and fail if they are not set. " \
            "Under 'holdfast lock', writes are fenced without this option."}
#define EXIT_FENCED "122\tAn enclosing lock was lost, so the write was rejected."
// clang-format on

/* With --fenced, adds that lock to the fences of this process. Returns CTL_USAGE, with a message, outside a lock, and
 * if `key`, the first key, prefix or pattern as typed, is outside the namespace of the lock without --namespace. */
enum ctl_exit fence_check(const struct ctl *ctl, const char *key);
