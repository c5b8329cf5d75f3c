/* store_internal.h - struct store as the parts of it see it: store.c applies and reads, store_due.c knows what is due,
 * store_flush.c writes files when it is time, store_warm.c reads them ahead, store_open.c opens, installs and
 * closes. */
#pragma once
#include "store/coordination/rotation.h"
#include "store/files/flush.h"
#include "store/files/lag.h"
#include "store/files/merge.h"
#include "store/files/warmer.h"
#include "store/context/op.h"
#include "store/context/rereads.h"
#include "store/context/version_rules.h"
#include "store/coordination/wait.h"
#include "store/read_timer.h"
#include "store/rows/due.h"
#include "store/rows/rows_internal.h"
#include "store/rows/schema.h"
#include "store/script/effects.h"
#include "store/script/script_cache.h"
#include "store/store.h"
#include "store/usage/teams.h"

#define STORE_DUE_WINDOW_MS 60000 /* How far ahead the due keys are in memory. */

/* A due row the leader has named in a proposal. The proposal may be lost with its leadership: so it is remembered for a
 * while. */
struct named {
    struct named *next;
    int64_t retry_ms;
    enum space space;
    size_t len;
    void *key; /* malloc'ed. */
};

/* The counts of store_usage.c. */
struct usage {
    struct teams teams;
    struct ledger *ledger; /* Complete, or NULL. */
    struct ledger *next;   /* Is still counting, or NULL. */
    bool has_users;        /* The teams were loaded */
    uint64_t users_hash;   /* from these users, */
    uint64_t load_at_ms;   /* and are not loaded again before this time. */
    struct buf writers;    /* store_writers.c */
};

struct store {
    char *dir, *path;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    size_t cache_bytes, due_bytes_max, backlog_bytes_max, checkpoint_bytes, change_bytes_max;
    unsigned flush_interval_ms;
    bool reads_ahead;
    void (*notify)(void *ctx);
    void *notify_ctx;
    void (*on_files)(void *ctx, bool are_open);
    void *files_ctx;
    void (*changed)(void *ctx, const struct store_event *event);
    void *changed_ctx;
    struct work_observer work_observer, disk_observer;
    struct read_timer *timer;
    struct feed *feed;
    const struct script_host *script_host;
    const struct script_node *script_node;

    sqlite3 *db; /* The loop thread's connection: reads only. */
    struct rows *rows;
    struct due *due;
    struct flusher *flusher;
    struct merger *merger;
    struct warmer *warmer;             /* NULL: nothing is read ahead (any more). */
    struct piece piece;                /* The one under way, */
    uint64_t piece_view;               /* of this view, */
    bool reading_ahead;                /* if any. */
    uint64_t piece_revision, piece_ms; /* When it began. */
    struct command command;            /* The decoder's scratch. */
    struct op_scratch scratch;
    struct rereads rereads;
    struct versions versions;
    struct script_cache script_cache;
    struct effects effects;
    /* Of this node's dry runs, and of its reads. A follower's wall clock is unchecked, so reads must not move the first. */
    struct script_time dry_run_time, read_time;
    struct bytes original;   /* store_use_original() */
    struct dry_run *dry_run; /* NULL: none is running. */
    struct wait_ready ready; /* Empty between commands. */

    uint64_t applied, applied_term, clock_ms, revision;
    uint64_t databases; /* space_of_database() */
    uint64_t level;     /* As in struct meta. */
    struct cluster_identity identity;
    struct apply_mark *mark; /* NULL: none. */
    void (*on_mark)(void *ctx);
    void *on_mark_ctx;
    bool is_recovering; /* store_refound() is ending the sessions. */
    uint64_t durable, durable_term;
    uint64_t expired_total;
    struct origin *origins;
    size_t n_origins, origins_cap;
    uint8_t *conf;
    size_t conf_len;
    uint64_t conf_index;
    bool conf_changed; /* Since the last flush began. */

    struct flush flush; /* The one under way. */
    struct merge merge;
    bool flushing, merging;
    struct run runs[MERGE_RUNS_MAX]; /* That the state file does not have, the merge under way its first. */
    size_t n_runs;
    struct run_base run_base;     /* Where the last of them leads. */
    uint64_t flushed;             /* Applied as of the last flush begun. */
    uint64_t merged, merged_term; /* Applied as the state file has it, synced or not. */
    uint64_t merge_to;            /* A merge begins once runs lead so far; 0: none is due. */
    bool checkpoint_wanted, space_left;
    bool calm_checkpoint_wanted;
    uint64_t merge_began_ms, synced_ms; /* By the caller's clock. */
    struct lag lag;                     /* Since the last flush began. */
    uint64_t seen, moved_ms;            /* Applied at the last poll, and when it last was another. */
    uint64_t load_ms, load_revision;    /* When the current measurement of the load began. */
    bool load_is_light;                 /* By the last measurement. */
    uint64_t activity_ms, commands;     /* Reads and writes since that time. */
    bool is_busy;                       /* By the last count of them. */
    bool merge_is_awaited;              /* The running merge was asked for with store_checkpoint_soon(). */
    bool polled;
    uint64_t file_bytes;
    uint64_t quota_bytes;
    bool wants_size; /* A quota has been set since startup. */
    struct usage usage;
    struct store_outages outages;

    uint64_t ahead_ms;     /* The furthest guess of the clock a leader made. */
    int64_t due_read_ms;   /* SQLite's due keys are, or are being, read up to here; behind the horizon: to be read. */
    struct due *window;    /* Has been read, and is being moved to `due`. May be NULL. */
    uint64_t reread_index; /* Dropped keys are read again when this index is merged. 0: not planned. */
    bool is_rereading;     /* They are being read. */
    unsigned kinds_named;  /* By the last store_due(): a bit for each enum due_kind. */
    struct {
        uint64_t index, term;
    } proposed[DUE_KINDS];            /* The last entry that named rows of this kind. */
    struct named *named, **named_end; /* Oldest first. */
    size_t named_bytes;
    struct rotation_timer rotations;

    struct { /* The result of store_replace_files(), for store_install(). */
        bool has_begun;
        int rc;
        char error[SCHEMA_ERROR_BYTES];
        sqlite3 *db;
    } replacement;

    int fatal;
    bool bad_entry; /* What made it fail was an entry. */
    char error[SCHEMA_ERROR_BYTES];
};

/* store_usage.c. Follows changes of the users, and does one short step if rows are still to be counted. */
void store_count_usage(struct store *s, uint64_t now_ms);
void store_release_usage(struct store *s);

/* Take in what was read ahead, and read on. */
void store_read_ahead(struct store *s, uint64_t now_ms);
void store_stop_reading_ahead(struct store *s);
/* Does one short step, if a key index is not ready. */
void store_build_key_index(struct store *s);

/* The context in which a command runs against the current state. */
struct op_context store_context(struct store *s, struct outcome_buf *out, uint64_t now_ms);
struct script_context store_script_context(struct store *s);
/* Returns 0, or the error that occurred while commands ran. An error is fatal for the store. */
int store_check_run(struct store *s, const struct outcome_buf *out);

/* store_batch.c */
int store_err_from_command(int rc);
struct recording;
/* Decodes the header, and checks every command. `index` is for the error message. */
int store_check_batch(struct store *s, uint64_t index, struct bytes batch, struct batch_header *ret);
/* Advances the clock, and runs a checked batch unless it is a duplicate or out of order. `recording` may be NULL. */
int store_run_batch(struct store *s, struct bytes batch, const struct batch_header *h, struct recording *recording,
                    struct outcome_buf *out, enum store_applied *ret);

/* Remember the first failure: from now on nothing is applied, flushed or read. Returns that first one. */
int store_fail(struct store *s, int rc, const char *what);

enum due_kind store_due_kind(enum space space, struct bytes key);
/* A time of the replicated clock so much later, as far as there is one. */
int64_t store_plus_ms(uint64_t clock_ms, int64_t ms);
/* Keep half a window of due keys ahead of the clock. What SQLite has of the new window is read after the next flush;
 * what is written from now on is noted by its writer. */
void store_extend_horizon(struct store *s);
size_t store_due_bytes_for(size_t cache_bytes);
/* Plans to read the keys that did not fit into `due`, once they are next to expire. */
void store_reread_dropped_keys(struct store *s);
/* Take in what a flush has read of a new window; all: without a bound. */
int store_note_window(struct store *s, bool all);
/* Keys whose naming should have removed them by now: those that are still there count as due again. */
void store_retry_named(struct store *s, uint64_t clock_ms);
/* Forget the named row that is first. */
void store_named_pop(struct store *s);

/* store_writers.c. The bytes of the names outside every prefix, or 0 if the cluster has no quota. */
uint64_t store_unprefixed_bytes(const struct store *s);
/* Their part that a user without prefixes is charged with. */
uint64_t store_unprefixed_bytes_of(const struct store *s, struct bytes user);
/* After each command. `before` is store_unprefixed_bytes() before it. */
void store_note_writer(struct store *s, const struct caller *caller, uint64_t before);
