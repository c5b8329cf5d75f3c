/* streams.h - the rows of many runs as one stream, in the order of the table: of each key what the newest run says. */
#pragma once
#include "store/rows/run.h"

#define STREAMS_MAX 64

struct streams {
    struct run_cursor cursors[STREAMS_MAX]; /* Those that have come to their end are closed and no longer in it. */
    size_t n;                               /* The newest last. */
    uint64_t passed;                        /* Rows since the last call. */
    size_t shown;                           /* Which one the last call left where it stood; SIZE_MAX: none. */
};

/* The first of these runs that counts for a space, the oldest run first. ret_wiped: it was emptied there, and what it
 * had before is gone. */
size_t streams_first(const struct run *runs, size_t n, enum space space, bool *ret_wiped);
/* Of the runs' rows in one space, the oldest run first. ret_wiped: what the space had before them is gone.
 * Errors of both: STORE_ENOMEM, STORE_EIO, STORE_EMISSING; streams_close() is due then, too. */
int streams_open(struct streams *s, const char *dir, const struct run *runs, size_t n, enum space space,
                 bool *ret_wiped);
/* The next row, borrowed until the next call; NULL at the end. ret_passed: how many rows of runs that took. */
int streams_next(struct streams *s, const struct change **ret, uint64_t *ret_passed);
void streams_close(struct streams *s);
