/* merge_internal.h - struct merger as its two parts see it: merge.c brings runs into SQLite's WAL, merge_checkpoint.c
 * that into the file. */
#pragma once
#include "store/files/merge.h"
#include "store/files/pacer.h"
#include "store/files/trickle.h"
#include "store/files/worker.h"

#define MERGE_ROWS_PART 700 /* Thousandths of a merge's time that its rows take. The rest is the checkpoint. */

/* Of the merge under way. */
struct merge_progress {
    uint64_t rows, rows_done;
    uint64_t bytes_to_copy, bytes_copied; /* From the WAL into the file; 0: no paced checkpoint is running. */
};

struct merger {
    sqlite3 *db;
    sqlite3_stmt *change[SPACE_N], *insert[SPACE_N], *remove[SPACE_N];
    sqlite3_stmt *begin, *commit;
    struct schema_saver saver;
    char *dir, *path, *wal_path;
    struct trickle trickle;
    size_t checkpoint_bytes;
    uint64_t wal_bytes; /* In the WAL and not yet checkpointed, as of the last commit. */
    struct merge_progress progress;
    struct pacer pacer;
    struct worker *worker;
    bool waits_for_space; /* The WAL is synced, and the file has yet to take it. */
    bool is_full;         /* What failed last did so for want of space; */
    char error[SCHEMA_ERROR_BYTES];
};

/* Set is_full and error, right behind the call that failed: the next one on this connection would make it "not an
 * error". Returns rc. */
int merger_explain(struct merger *f, int rc, const char *what);

/* Rests if the merge is on schedule. done: in thousandths. */
void merger_pace(struct merger *f, unsigned done);
/* For struct trickle: paces a checkpoint. */
void merger_piece_copied(void *ctx);

/* Keep wal_bytes from now on. */
void merger_watch_wal(struct merger *f);
/* Checkpoints and truncates the WAL. If a reader or a full disk prevents that, the result is 0 and the WAL stays. */
int merger_empty_wal(struct merger *f);
/* Behind the transaction, if there was one: a checkpoint when it is time, and the results of m. */
void merger_finish(struct merger *f, struct merge *m);
