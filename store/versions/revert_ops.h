/* revert_ops.h - returns keys to an earlier state, or shows what that would change. */
#pragma once
#include "store/context/op.h"

/* VERSIONS REVERT, with the arguments of its op. With DRYRUN, the command is a read, and `writes` is false. */
void revert_key(struct op_context *cx, const struct command *c, bool writes);
