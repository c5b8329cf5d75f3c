/* op.h - all that an op usually needs. An op is a function that runs one decoded command against the replicated state,
 * and appends exactly one outcome. Its result depends only on the command and on its context. */
#pragma once
#include "store/context/op_context.h" /* What an op may read and change. Start here. */
#include "store/context/op_keys.h"    /* Finding, writing and deleting keys, and their TTLs. */
#include "store/context/op_reply.h"   /* Errors, values and cursors in replies. */
#include "store/context/op_row.h"     /* The op's row in the table of ops. */
#include "store/context/op_run.h"     /* Running a command inside another one. */
#include "store/context/op_scratch.h" /* Temporary memory. */
#include "store/context/op_work.h"    /* Charging work, and ending a loop at the limits. */

struct invariants; /* invariants.h */
