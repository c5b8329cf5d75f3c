/* scan.h - reads whatever SQLite can still reach of one space of a corrupt state file. */
#pragma once
#include "store/rows/schema.h"

struct scanned {
    struct row row; /* Borrowed during the call. If it is not intact, any field may be wrong. */
    bool is_intact;
    uint64_t digest; /* As stored. */
};

struct scan {
    sqlite3 *db;
    enum space space;
    uint64_t n_expected; /* About how many rows the space has. */
    /* An error ends the scan. A row may be passed twice. */
    int (*each)(void *ctx, const struct scanned *s);
    void *ctx;
};

/* Both skip corrupt pages. Errors: STORE_EIO, STORE_ENOMEM and those of `each`. */
int scan_rows(const struct scan *s);
/* Reads the index, which has the names of rows whose page is lost. Only the key and its hash are set. */
int scan_names(const struct scan *s);
/* If the table has a corrupt page, passes the rows of every page of the file, which includes the pages below the corrupt
 * one. Free pages yield stale and deleted rows, and the rows of other tables appear as corrupt. */
int scan_loose_pages(const struct scan *s);
