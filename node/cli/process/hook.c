/* hook.c - a supervised command whose deadline never comes. */
#include "node/cli/process/hook.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/supervisor.h"

static struct deadline no_deadline(void *ctx)
{
    (void)ctx;
    return (struct deadline){STOP_NONE, INT64_MAX, INT64_MAX};
}

int hook_run(const struct spawn *command)
{
    struct supervisor s = {
        .deadline = no_deadline, .span_ms = INT64_MAX, .grace_ms = deadline_default_grace_ms(INT64_MAX)};
    child_block_signals();
    int status = supervisor_run(&s, command);
    if (s.child.unguarded)
        guard_end_by(GUARD_GONE);
    if (s.child.stop_signal != 0)
        guard_end_by(s.child.stop_signal);
    child_unblock_signals();
    return status;
}
