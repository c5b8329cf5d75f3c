/* trial.h - from feature level 5, a script is first tried as a read.
 *
 * The origin sets CMD_TRIAL on the script or its transaction, and sends it the way of a read. If a script is about to
 * write, or to call TIME, the trial ends with REFUSAL_NEEDS_LOG. It has changed nothing, and the origin sends the
 * command to the log instead (node/server/requests/trials.h). */
#pragma once
#include "store/script/script_context.h"
#include "store/store.h"

static inline bool trial_may_hold_script(enum command_op op)
{
    return op == OP_EVAL || op == OP_EVAL_RO || op == OP_EXEC || op == OP_EXEC_READ;
}

/* A hash of the scripts of a command that can be tried: a script, or a transaction of scripts and reads. Otherwise 0.
 * ONCE cannot be tried. An earlier attempt with the same serial may still be on its way, and could write later. */
uint64_t trial_key(const struct command *c);
/* Is the command an EVAL whose script this node has not stored? Storing the script needs the log. */
bool trial_must_store(struct store *s, const struct command *c);
