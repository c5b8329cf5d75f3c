/* merge.h - the thread that takes runs into the state file, many at a time: rows that share a page cost it once. */
#pragma once
#include "store/rows/streams.h"

#define MERGE_RUNS_MAX STREAMS_MAX

struct merger;

/* The maker fills the first part and keeps its hands off until merger_take(). */
struct merge {
    const struct run *runs; /* Each going on from the one before, the first from the state file. */
    size_t n_runs;          /* At most MERGE_RUNS_MAX. 0: only what follows. */
    uint64_t applied;       /* Where the state file stands afterwards. */
    size_t index_bytes;     /* Memory for pages of the indexes by expiry. */
    bool checkpoint;        /* Checkpoint afterwards even if SQLite's WAL is short. */

    /* The result. */
    int rc; /* Not 0: the store must stop. SQLite has all of these runs or nothing. */
    char error[SCHEMA_ERROR_BYTES];
    bool synced;         /* Everything up to the last run survives a power loss. */
    uint64_t file_bytes; /* state.db and its WAL afterwards. */
    bool space_left;     /* Space has yet to go back to the file system, or to come from it: merge again. */
};

/* dir has the state file, with its schema, and the runs. notify is called on the thread after each merge; it may be
 * NULL. Not threaded: merges are done inside merger_start(), and nobody is notified. */
int merger_open(const char *dir, size_t checkpoint_bytes, bool threaded, void (*notify)(void *ctx), void *ctx,
                char error[SCHEMA_ERROR_BYTES], struct merger **ret);
/* Waits for the merge under way. Nothing is checkpointed. NULL is fine. */
void merger_close(struct merger *f);
void merger_stop(struct merger *f); /* See worker_stop(). */
/* None may be under way or waiting to be taken. */
void merger_start(struct merger *f, struct merge *merge);
/* Sets the pace of the merge under way, or of the next one (pacer.h). A merge that someone takes with `wait` does not
 * rest. */
void merger_set_pace(struct merger *f, bool is_busy, unsigned due);
/* The finished merge, once; NULL when there is none. wait: sleep until the one under way has finished. */
struct merge *merger_take(struct merger *f, bool wait);
/* Is the disk too full for the merge under way, or for the sync behind the last one? */
bool merger_lacks_space(struct merger *f);
/* Before the first merge: is all that the file has synced? */
bool merger_is_settled(const struct merger *f);
/* Empty SQLite's WAL into the file and sync it, on the calling thread. No merge may be under way.
 * When a reader stands in the way, or the disk is full, the WAL stays, synced. */
int merger_settle(struct merger *f, char error[SCHEMA_ERROR_BYTES]);
