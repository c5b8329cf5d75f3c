/* flush.h - the flusher: a thread that writes what changed into runs, one generation at a time. Between flushes it
 * frees memory that would stall the loop thread. */
#pragma once
#include "store/base/buf.h"
#include "store/rows/run.h"
#include "store/rows/schema.h"

struct flusher;

/* A due list is a buffer with the rows that expire in a window of time. Each row is packed in native byte order:
 * i64 expire_ms, u32 space, u32 len, key. */
struct due_row {
    enum space space;
    const void *key; /* In the list. */
    size_t len;
    int64_t ms;
};
/* Read the row at *at and step past it; false at the end. */
bool due_list_next(const struct buf *list, size_t *at, struct due_row *ret);
/* Append the rows of db with from < expire_ms <= to, the earliest of each space first. Errors: STORE_ENOMEM, STORE_EIO,
 * STORE_ECORRUPT. */
int due_list_read(sqlite3 *db, int64_t from, int64_t to, struct buf *ret);

/* The same of a run; one that is no longer there has none. */
int due_list_read_run(const char *dir, const struct run *r, int64_t from, int64_t to, struct buf *ret);

/* One flush, from freeze to result. The maker fills the first part and keeps its hands off until flusher_take(). */
struct flush {
    struct run_base base; /* What it goes on from: the run before, or the state file. */
    struct generation rows;
    struct meta meta;       /* meta.conf: NULL when it did not change. Owned. */
    struct origin *origins; /* Those that changed. Owned. */
    size_t n_origins;
    int64_t due_from, due_to; /* Read the rows due in this window afterwards; equal: none. */
    struct run *runs;         /* Where they may be beside SQLite and this flush: shallow copies. Owned. */
    size_t n_runs;

    /* The result. */
    int rc; /* Not 0: the store must stop. */
    char error[SCHEMA_ERROR_BYTES];
    bool written; /* There is a run: this. Without a new entry there is none. */
    struct run run;
    struct buf due;
};
void flush_release(struct flush *f);

/* path: the state file, which has its schema; dir is where runs go. notify is called on the flusher's thread after each
 * flush; it may be NULL. Not threaded: flushes run inside flusher_start(), and nobody is notified. */
int flusher_open(const char *dir, const char *path, bool threaded, void (*notify)(void *ctx), void *ctx,
                 char error[SCHEMA_ERROR_BYTES], struct flusher **ret);
/* Waits for the flush under way. NULL is fine. */
void flusher_close(struct flusher *f);
/* Start the flush. None may be under way or waiting to be taken. */
void flusher_start(struct flusher *f, struct flush *flush);
/* The finished flush, once; NULL when there is none. wait: sleep until the one under way has finished. */
struct flush *flusher_take(struct flusher *f, bool wait);
/* Is the disk too full for the flush under way? */
bool flusher_lacks_space(struct flusher *f);
/* Free it when no flush is under way. */
void flusher_discard(struct flusher *f, struct trash trash);
