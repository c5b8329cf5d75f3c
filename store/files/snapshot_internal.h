/* snapshot_internal.h - what the two ways to copy a state share: snapshot.c copies pages, and rewrite.c rows. */
#pragma once
#include "store/files/snapshot.h"
#include <sqlite3.h>

#define COPY_PAGES 256                  /* Copied between two looks at the clock; */
#define COPY_BYTES (COPY_PAGES * 4096u) /* so much is left to the system's memory at a time. */

struct snapshot_copy {
    sqlite3 *from;
    const struct snapshot_pace *pace;
    char *error;
    /* Fills `to`, while `from` keeps one view. Errors: enum store_err, with a sentence. */
    int (*fill)(struct snapshot_copy *c);

    /* snapshot_write() sets the rest. */
    sqlite3 *to;
    int fd;
    uint64_t bytes, began_us; /* Of the pieces so far. */
};

/* Writes the copy into dest, which is missing or empty, and syncs and verifies it. */
int snapshot_write(struct snapshot_copy *c, const char *dest, struct snapshot_info *ret);
/* Call it after each COPY_BYTES. It keeps the pace. Returns an SQLite code, which is not SQLITE_OK if the copy must end. */
int snapshot_end_piece(struct snapshot_copy *c);
