/* condition.h - the conditions of `set`, `del` and `revert`. ctl->argv[0] is the full key. */
#pragma once
#include "node/cli/base/ctl.h"

// clang-format off
#define CONDITION_ROW .only_one = "condition"
#define OPTIONS_IF_STATE \
    {"if-absent", CONDITION_ROW, .help = "Write only if the key does not exist."}, \
    {"if-present", CONDITION_ROW, .help = "Write only if the key exists."}, \
    {"if-version", "N", OPTION_INTEGER, 0, INT64_MAX, CONDITION_ROW, .expected = "a version, or 0", \
     .help = "Write only if the key has version N, which 'holdfast get --with-version' prints. A missing key has " \
             "version 0."}
#define OPTION_IF_VALUE {"if-value", "OLD", CONDITION_ROW, .help = "Write only if the key has the value OLD."}
#define OPTION_IF_TYPE(otherwise) {"if-type", "TYPE", \
    .help = "Compare OLD as a value of TYPE, as compare_swap does in Lua; 'raw' compares only the text (default: " \
            otherwise ")."}
#define EXIT_CONFLICT "10\tThe condition of an --if option was not met. Nothing was changed."
// clang-format on

/* A condition as VSET takes it: NX, XX, IFEQ with a value, or IFVER with a version. Both are NULL if there is none. */
struct condition {
    const char *word, *operand;
};

/* Sends the write and prints its result. Returns CTL_NO, without a message, if the condition was not met. */
typedef enum ctl_exit condition_write_fn(const struct ctl *ctl, struct condition condition, void *context);

/* Does the command line have a condition other than --nx and --xx? */
bool condition_is_given(const struct ctl *ctl);
/* Returns CTL_USAGE, with a message, if the conditions are invalid. Call it before condition_write(). */
enum ctl_exit condition_check(const struct ctl *ctl);
/* Calls `write` with the command line's condition, and reports a condition that was not met. */
enum ctl_exit condition_write(const struct ctl *ctl, condition_write_fn *write, void *context);
/* The same for a write that can depend only on a version. It gets IFVER, or NX, which stands for version 0. */
enum ctl_exit condition_write_by_version(const struct ctl *ctl, condition_write_fn *write, void *context);
