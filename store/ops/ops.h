/* ops.h - the few functions that the files of this directory call in each other. */
#pragma once
#include "store/context/op.h"

/* strings.c */
#define STRINGS_LCS_CELLS_MAX ((size_t)16 << 20) /* Of the table of LCS; past that it is refused. */

/* list_ops.c */
void list_op_len(struct op_context *cx, const struct command *c);
