/* string_edit.h - one change of a string that consists of writes to a few of its bytes. The result is raw bytes, and
 * the key keeps its TTL and its session.
 *
 * From feature level 4, the first edit of a large string makes its row patchable (store/rows/rows.h). Later edits
 * change it in place, at a cost that does not depend on its length. Any other edit stores a changed copy.
 *
 * No row may be looked up or changed between string_edit_begin() and string_edit_end(). */
#pragma once
#include "store/context/op.h"

struct string_edit {
    struct bytes value; /* With the writes so far. It may still lack the zeros that extend it to `len`. */
    uint8_t *copy;      /* NULL: the row is changed in place. */
    struct op_context *cx;
    struct bytes key;
    const struct row *row;
    size_t len;
    bool is_written;
};

/* Extends the string with zeros to len bytes, which is at least its length. row: the key's live row, or NULL. The
 * caller makes at most n_writes writes. False: memory ran out, and the edit is over. */
bool string_edit_begin(struct string_edit *e, struct op_context *cx, struct bytes key, const struct row *row,
                       size_t len, size_t n_writes);
/* The piece must not point into the string. */
void string_edit_write(struct string_edit *e, size_t offset, struct bytes piece);
/* The key gets a new version if there was a write, even an empty one, or if the string has grown. */
void string_edit_end(struct string_edit *e);
