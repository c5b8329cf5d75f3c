/* ops.h - the few functions that the files of this directory call in each other. */
#pragma once
#include "store/context/family.h"

/* strings.c */
#define STRINGS_LCS_CELLS_MAX ((size_t)16 << 20) /* Of the table of LCS; past that it is refused. */
/* A copy of `old`, extended with zeros to len >= old.len bytes. The caller frees it. NULL: memory ran out, or a limit
 * would be exceeded and the error has been replied. */
uint8_t *strings_copy_extended(struct family *f, struct bytes old, size_t len);
/* Stores raw bytes and keeps the key's TTL. row: the key's live row, or NULL. */
void strings_update(struct family *f, struct bytes key, const struct row *row, struct bytes value);

/* list_ops.c */
void list_op_len(struct family *f, const struct command *c);
