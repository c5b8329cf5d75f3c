/* ops.h - the few functions that the files of this directory call in each other. */
#pragma once
#include "store/context/family.h"

/* strings.c */
#define STRINGS_LCS_CELLS_MAX ((size_t)16 << 20) /* Of the table of LCS; past that it is refused. */

/* list_ops.c */
void list_op_len(struct family *f, const struct command *c);
