/* flush.h - the flusher: a thread that writes what changed into runs, one generation at a time. Between flushes it
 * frees memory that would stall the loop thread. */
#pragma once
#include "store/rows/due.h"
#include "store/rows/run.h"
#include "store/rows/schema.h"

struct flusher;

/* Notes the rows of db that expire after `from`, up to the horizon of `due`. Errors: STORE_ENOMEM, STORE_EIO,
 * STORE_ECORRUPT. */
int due_read_file(sqlite3 *db, int64_t from, struct due *due);
/* The same for a run. A run that no longer exists has no rows. */
int due_read_run(const char *dir, const struct run *r, int64_t from, struct due *due);

/* One flush, from freeze to result. The maker fills the first part and keeps its hands off until flusher_take(). */
struct flush {
    struct run_base base; /* What it goes on from: the run before, or the state file. */
    struct generation rows;
    struct meta meta;       /* meta.conf: NULL when it did not change. Owned. */
    struct origin *origins; /* Those that changed. Owned. */
    size_t n_origins;
    struct due *due; /* Owned. If not NULL, it receives the rows that expire after due_from. */
    int64_t due_from;
    struct run *runs; /* Where they may be beside SQLite and this flush: shallow copies. Owned. */
    size_t n_runs;

    /* The result. */
    int rc; /* Not 0: the store must stop. */
    char error[SCHEMA_ERROR_BYTES];
    bool written; /* There is a run: this. Without a new entry there is none. */
    struct run run;
};
void flush_release(struct flush *f);

/* path: the state file, which has its schema; dir is where runs go. notify is called on the flusher's thread after each
 * flush; it may be NULL. Not threaded: flushes run inside flusher_start(), and nobody is notified. */
int flusher_open(const char *dir, const char *path, bool threaded, void (*notify)(void *ctx), void *ctx,
                 char error[SCHEMA_ERROR_BYTES], struct flusher **ret);
/* Waits for the flush under way. NULL is fine. */
void flusher_close(struct flusher *f);
void flusher_stop(struct flusher *f); /* See worker_stop(). */
/* Start the flush. None may be under way or waiting to be taken. */
void flusher_start(struct flusher *f, struct flush *flush);
/* The finished flush, once; NULL when there is none. wait: sleep until the one under way has finished. */
struct flush *flusher_take(struct flusher *f, bool wait);
/* Is the disk too full for the flush under way? */
bool flusher_lacks_space(struct flusher *f);
/* Free it when no flush is under way. */
void flusher_discard(struct flusher *f, struct trash trash);
