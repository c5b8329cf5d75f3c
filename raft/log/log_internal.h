/* log_internal.h - struct log as the parts of it see it: log.c writes and forgets, open.c finds what the last
 * process left, repair.c removes corruption from that, read.c reads entries back from the files, and meta_update.c
 * stores the term and vote. */
#pragma once
#include "raft/log/cache.h"
#include "raft/log/group_commit.h"
#include "raft/log/log.h"
#include "raft/log/meta.h"
#include "raft/log/recovery.h"
#include "raft/log/segments.h"
#include "raft/log/space.h"
#include "raft/log/spares.h"
#include "raft/log/terms.h"

#define SYNC_TIMES 64
#define LOG_FULL_AGAIN_MS 100 /* Before a write that did not fit on the disk is repeated. */

struct meta_update {
    struct meta_state wanted;
    bool is_needed, is_running;
    uint64_t again_ms;
    /* The worker has these while the update runs. */
    struct io_job job;
    struct meta meta;
    struct meta_state writing;
    int rc;
    char error[256];
};

struct commit_note {
    struct log_id wanted, written; /* The worker reads `written` while it runs. */
    bool is_running;
    uint64_t next_ms;
    struct io_job job;
};

struct log {
    struct io *io;
    struct log_options options;
    struct meta meta; /* As it is on the disk. */
    struct meta_update meta_update;
    struct segments segments;
    struct terms terms;
    struct cache cache;
    struct spares spares;
    bool failed, closing, has_truncated_file;
    uint16_t lot;
    char damage[256]; /* log_damage() */

    struct watermark watermark;
    struct commit_note commit_note;
    struct watermark_state found; /* In that file at startup. */
    struct {
        struct io_job job;
        bool is_needed, is_running;
        uint64_t next_ms;
        char error[256];
    } watermark_sync;

    uint64_t durable, applied;
    uint64_t next_write; /* First index not yet given to a group. */
    bool reset_pending;  /* The next group begins the log anew. */

    struct group_commit group;
    bool waits_for_space;   /* From a write that did not fit until that write ends. */
    uint64_t again_ms;      /* It did not fit on the disk, and is written again then; 0: it does. */
    bool writing;           /* The group is under way: */
    uint64_t still_valid;   /* its entries up to this index have not been truncated since; */
    bool stale_reset;       /* another reset came after its own. */
    uint64_t capacity;      /* Of the file written to. */
    uint64_t last_recorded; /* Index of the last record in that file; 0: none. */
    bool marked;            /* It ends with a mark. */

    struct segment_reader reader;     /* For log_read; */
    uint64_t read_index, read_offset; /* where it stopped: the record of read_index is there. */

    struct space space;

    uint64_t sync_count;
    uint32_t sync_us[SYNC_TIMES];
    struct histogram sync_times;
    struct {
        uint64_t index, us; /* Everything up to index was on disk then. */
    } durable_at[SYNC_TIMES];
    uint64_t n_durable_at;
};

/* An empty log that never writes. NULL: out of memory. */
struct log *log_new_read_only(struct io *io);
/* Everything that it holds; nothing may be under way. */
void log_destroy(struct log *l);
/* Writes "what: cause" to error, and returns rc. */
int log_explain(int rc, char error[256], const char *what);
/* Fills l->found, after l->meta. Errors, with a message: LOG_EIO; LOG_ECORRUPT if "meta" is an older copy. */
int log_read_watermark(struct log *l, char error[256]);
/* Has the disk lost a watermark that was durable? False without peers, because nothing could be repaired then. */
bool log_lacks_watermark(const struct log *l);
/* Says that the end of the log cannot be verified without this file. Returns LOG_ECORRUPT. */
int log_explain_unknown_end(const char *file, char error[256]);
/* How far the segments must reach, according to "meta" and the watermark. */
struct log_position log_expected_end(const struct log *l);
/* Empties the log in memory, and returns a recovery that fills it. */
struct recovery log_begin_recovery(struct log *l, char error[256]);
/* Releases the recovery, and keeps its read error for log_read_error(). */
void log_end_recovery(struct log *l, struct recovery *v);
/* Called with the message of a recovery that returned LOG_ECORRUPT. After success, the files can be recovered. */
int log_repair(struct log *l, const struct recovery_names *names, char error[256]);
/* The last entry that the log had before it was damaged, or an upper bound. Errors: as reader_open(). */
int log_find_last_entry(struct log *l, const struct recovery_names *names, char error[256], struct log_id *ret);
/* Prepare the group to begin a new file, with room for `need` bytes; and take in that it has. */
void log_plan_turn(struct log *l, uint64_t need);
int log_took_turn(struct log *l);
/* For meta: how far the last file is synced. */
void log_note_synced(struct log *l, struct meta_state *ret);
void log_spares_changed(struct spares *s);
/* Starts the next group, if there is something to write and nothing else has to be written first. */
void log_pump(struct log *l);
void log_fail(struct log *l, const char *why);
/* Destroys a closing log, unless a job is still running. */
void log_close_when_idle(struct log *l);

/* meta_update.c */
/* The contents of "meta", including the changes that are not durable yet. */
struct meta_state meta_update_newest(const struct log *l);
/* After an error, which io_error() describes, the node must stop. */
int meta_update_begin(struct log *l, struct meta_state state);
bool meta_update_is_pending(const struct log *l);
/* Starts the next update, if one is needed. */
void meta_update_poll(struct log *l);

/* commit_note.c: writes a note that is overdue. */
void commit_note_poll(struct log *l);
