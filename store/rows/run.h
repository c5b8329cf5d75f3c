/* run.h - a run: the rows that one flush found changed, sorted, in a file of its own (run-INDEX). Runs bridge the way
 * from the state file to the log: the state file takes many of them at once (merge.h), and a start reads them instead
 * of replaying what they came from. The log is cut only behind the state file, and a run that is torn, missing or of
 * another state ends the chain of those that count. But a process that was killed may have applied more than its log
 * had: then the next one's log begins where the runs end. So a run is synced, and stays until the state file, synced,
 * has what is in it. Any thread; a run is never changed once it is written. */
#pragma once
#include "store/rows/rows_internal.h"
#include "store/rows/schema.h"

/* The state a run goes on from. */
struct run_base {
    uint64_t applied, applied_term, revision, hash;
};
struct run_base run_base_of(const struct meta *m);

/* The rows of one space in it. */
struct run_part {
    uint64_t at, n;
    bool wipe; /* Every row that was there before goes first. */
};

struct run {
    struct run_base base;
    struct meta meta;       /* Where it leads. conf: NULL when it did not change. Owned. */
    struct origin *origins; /* Those that changed. Owned. */
    size_t n_origins;
    struct run_part parts[SPACE_N];
    uint64_t rows, bytes;
    int64_t due_from, due_to; /* The earliest and the latest expiry in it. */
};

/* Write what changed since base, synced but for its name. Errors: STORE_ENOMEM, STORE_EIO (errno says why), and there
 * is no such file then. */
int run_write(const char *dir, const struct run_base *base, const struct generation *rows, const struct meta *meta,
              const struct origin *origins, size_t n_origins, struct run *ret);
/* Read what a file that is whole says of itself. Errors: STORE_ENOMEM, STORE_EIO, STORE_ECORRUPT,
 * STORE_EMISSING. */
int run_read(const char *dir, uint64_t index, struct run *ret);
void run_release(struct run *r);
/* Makes a run durable that an earlier process wrote, even if that process failed to sync it. Errors: STORE_EIO,
 * STORE_ENOMEM. */
[[nodiscard]] int run_sync(const char *dir, const struct run *r);
void run_remove(const char *dir, const struct run *r);
/* The indexes that runs in this directory begin at, ascending. *ret is malloc'ed. */
int run_list(const char *dir, uint64_t **ret, size_t *ret_n);
/* Remove the runs that begin before this index; UINT64_MAX: all. */
void run_remove_before(const char *dir, uint64_t index);

/* The rows of one space, one after the other. */
struct run_cursor {
    int fd;
    uint64_t at, left; /* In the file; rows after this one. */
    uint8_t *base;
    size_t cap, used, len;
    struct change change; /* The one it stands at, borrowed until the next step. */
};
/* Errors of both: STORE_ENOMEM, STORE_EIO, STORE_EMISSING. */
int run_cursor_open(struct run_cursor *c, const char *dir, const struct run *r, enum space space);
int run_cursor_next(struct run_cursor *c, bool *ret_more);
void run_cursor_close(struct run_cursor *c);        /* One that was zeroed and not opened is fine. */
uint64_t run_cursor_at(const struct run_cursor *c); /* Where the next row stands in the file. */

/* One row by where it stands. */
struct run_row {
    uint8_t *base; /* malloc'ed, for the next one, too. */
    size_t cap;
    struct change change; /* Its space is the caller's to say. */
};
int run_open_rows(const char *dir, const struct run *r, int *ret_fd);
/* Errors: STORE_ENOMEM, STORE_EIO. */
int run_read_row(int fd, uint64_t at, struct run_row *ret);
