/* lock_guard.h - the locks and fencing tokens of an OP_GUARD. */
#pragma once
#include "store/context/op.h"

#define LOCK_GUARDS_MAX 1024 /* Locks that one GUARD checks: as many as a session can hold. */

/* A guard has n_args / 2 locks. */
struct bytes guard_name(const struct command *c, uint32_t i);
uint64_t guard_token(const struct command *c, uint32_t i);
/* Refuses the running command with STALETOKEN. */
void guard_refuse(struct op_context *cx, struct bytes name, uint64_t current_token);

/* For a command that waits inside GUARD: encodes the locks and tokens. */
void guard_save(struct op_context *cx, const struct command *guard, struct buf *ret);
/* Refuses the running command unless those tokens still hold their locks. Changes no lock. */
[[nodiscard]] bool guard_check_saved(struct op_context *cx, struct bytes saved);
