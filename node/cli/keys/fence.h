/* fence.h - the option --fenced, which makes a write depend on the lock of the enclosing `holdfast lock`. */
#pragma once
#include "node/cli/base/ctl.h"

// clang-format off
#define OPTION_FENCED {"fenced", \
    .help = "Write only while the innermost enclosing 'holdfast lock' holds its lock. The check and the write are " \
            "atomic."}
#define EXIT_FENCED "122\tWith --fenced, the lock was lost, so the write was rejected."
// clang-format on

/* Returns CTL_USAGE, with a message, for --fenced outside a lock, and if `key`, the first key, prefix or pattern as
 * typed, is outside the namespace of the lock without --namespace. Call it before fence_ask(). */
enum ctl_exit fence_check(const struct ctl *ctl, const char *key);
/* ctl_call(), inside GUARD if the command line has --fenced. Returns CTL_LOCK_LOST if the token is stale. */
enum ctl_exit fence_call(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                         struct resp_value **ret);
/* The same for ctl_ask(). */
enum ctl_exit fence_ask(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                        struct resp_value **ret);
