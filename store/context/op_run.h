/* op_run.h - runs a command by its row in the table of ops. */
#pragma once
#include "store/context/op_context.h"

/* Appends exactly one outcome. An unknown opcode, or a wrong number of args or nums, gets REFUSAL_UNKNOWN_COMMAND. */
void op_run(struct op_context *cx, const struct command *c);
/* The same for an encoded command inside another one. False: it is malformed, may not be nested, or is nested deeper
 * than GUARD inside ONCE. It has been rejected then. */
bool op_run_nested(struct op_context *cx, struct bytes nested);
