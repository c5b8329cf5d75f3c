/* survivors.h - kills all descendants, and names those that survive: processes of another user, which this process may
 * not signal, and processes that are stuck in the kernel. */
#pragma once
#include <stdint.h>

constexpr int SURVIVORS_NAMES_BYTES = 600;
constexpr int SURVIVORS_POLL_MS = 10;

/* Zero it. */
struct survivors {
    bool is_killing;
    int64_t began_ms, next_ms;
    char names[SURVIVORS_NAMES_BYTES]; /* As from offspring_describe(). Empty until there are survivors. */
};

/* Call this at short intervals while there are descendants. Returns true once, when it has filled in the names. */
bool survivors_kill(struct survivors *s);
/* Kills until no descendant is left, or prints the survivors. For a process that has no hold to keep. */
void survivors_kill_or_report(void);

static inline bool survivors_were_found(const struct survivors *s)
{
    return s->names[0] != '\0';
}
