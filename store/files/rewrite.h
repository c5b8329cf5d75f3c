/* rewrite.h - writes the rows of a state into a new file. A copy of the pages would include the free space, in which
 * SQLite leaves the bytes of deleted rows. Any thread. */
#pragma once
#include "store/base/buf.h"
#include "store/files/snapshot.h"
#include "store/rows/schema.h"

/* `begin` and `edit` return 0 or an enum store_err, and may read the source. */
struct rewrite_editor {
    /* The meta stays valid until `end`. */
    int (*begin)(void *ctx, sqlite3 *from, struct meta *m);
    /* May put another value for the row into the empty buffer. */
    int (*edit)(void *ctx, const struct row *row, struct buf *ret_value);
    /* Called after the last row, also after an error. It ends all reads of the source. */
    void (*end)(void *ctx);
    void *ctx;
};

/* Writes one view of `from` into dest, which is missing or empty, and syncs and verifies it. `pace` may be NULL.
 * Errors: enum store_err, with a sentence. The caller then removes dest. */
[[nodiscard]] int rewrite_state(sqlite3 *from, const char *dest, const struct rewrite_editor *editor,
                                const struct snapshot_pace *pace, char error[256]);
