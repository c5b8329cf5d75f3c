/* store.h - the replicated state: keys and values in one SQLite file, changed only by log entries.
 * Knows nothing of raft, sockets or the time of day. All calls are made on one thread (the loop
 * thread) unless a comment says otherwise; a flusher thread of its own does what waits for a disk. */
#pragma once
#include "store/base/disk.h"
#include "store/files/quarantine.h"
#include "store/files/snapshot.h"
#include "store/codec/command.h"
#include "store/codec/event.h"
#include "store/codec/key_index_status.h"
#include "store/codec/outcome.h"
#include "store/codec/user.h"
#include "store/rows/state_file.h"

struct store;
struct script_host; /* script.h */

struct store_options {
    const char *dir;            /* Existing directory; borrowed for the call. */
    const uint8_t *cluster_id;  /* STORE_CLUSTER_ID_BYTES; written into a new file, compared in an old one. */
    size_t cache_bytes;         /* Row cache bound; dirty rows may exceed it for a while. */
    size_t due_bytes_max;       /* For the names of keys that expire soon. 0: derived from cache_bytes. */
    size_t backlog_bytes_max;   /* See store_is_backlogged(). 0: no limit. */
    size_t change_bytes_max;    /* This node's own, for the budget of its reads (budget.h). 0: the default. */
    unsigned flush_interval_ms; /* How long changes may stay out of SQLite at most: less when a start would take long to
                                   replay them, and under light load. 0: only when told, without a thread. */
    bool reads_ahead;           /* After a start, rows come into memory before anybody asks for them. */
    size_t checkpoint_bytes;    /* Checkpoint when SQLite's WAL has grown so far. */
    void (*notify)(void *ctx);  /* Called on the flusher thread when store_poll() has something to do. */
    void *notify_ctx;
    /* Optional. Called after the state file and its WAL were opened, and before they are closed or replaced.
     * store_replace_files() calls it too, on its own thread. */
    void (*on_files)(void *ctx, bool are_open);
    void *files_ctx;
    const struct script_host *script_host; /* Borrowed for good; NULL: EVAL is a command there is none of. */
};

/* Open or create. Failure leaves the file as it was. ret_error gets a sentence for the operator
 * (borrowed, static or in the caller's buffer of 256 bytes). */
int store_open(const struct store_options *options, char error[256], struct store **ret);
/* Flush everything, checkpoint, join the flusher, close. NULL is fine. */
void store_close(struct store *s);
/* Drop everything in memory as a crash would, without flushing (tests, and after a fatal error). */
void store_abandon(struct store *s);
const char *store_error(const struct store *s);
/* The state is found to be wrong, by whomever: from now on it is neither read, changed nor flushed, and every call
 * answers STORE_ECORRUPT. */
void store_condemn(struct store *s, const char *why);
/* Is it the state that is damaged, and not an entry that was to be applied to it? */
bool store_is_damaged(const struct store *s);

/* Where the state stands. */
uint64_t store_applied(const struct store *s);
uint64_t store_applied_term(const struct store *s);
uint64_t store_revision(const struct store *s); /* Grows by one for each change of a row. */
uint64_t store_clock_ms(const struct store *s); /* The replicated clock: the last stamp applied. */
uint64_t store_hash(const struct store *s);     /* Order-independent hash of all rows. */
/* Of all that entries decide: two nodes that stand at one index and differ in this have different states. */
uint64_t store_fingerprint(const struct store *s);
uint64_t store_keys(const struct store *s);          /* Of all databases, those due but not yet removed included. */
uint64_t store_expired_total(const struct store *s); /* Keys removed by expiry since start. */
uint64_t store_keys_with_ttl(const struct store *s);
void store_database(const struct store *s, unsigned database, uint64_t *ret_keys, uint64_t *ret_with_ttl);
enum feature_level store_level(const struct store *s);
uint64_t store_identity(const struct store *s); /* The cluster identity; 0 below feature level 3. */
uint64_t store_sessions(const struct store *s);
uint64_t store_locks(const struct store *s);     /* Held or waited for. */
bool store_has_jobs(const struct store *s);      /* Has there ever been a queue, a workflow or a schedule? */
bool store_has_deadlines(const struct store *s); /* Is there anything, of any kind, that will be due? */
/* The cluster's Unix time minus the replicated clock. False: no leader has confirmed it yet
 * (store/records/job_time.h). */
bool store_time_offset(struct store *s, int64_t *ret_ms);
size_t store_cache_bytes(const struct store *s);
bool store_caches_all(const struct store *s); /* No lookup needs the disk. */
struct key_index_status store_key_index(const struct store *s);
size_t store_dirty_bytes(const struct store *s);   /* The daemon stops taking writes when this runs away. */
size_t store_unsaved_bytes(const struct store *s); /* With members and origins; 0: the state file has everything. */
/* Do the rows that wait for the disk exceed backlog_bytes_max? The caller should then apply nothing, and keep polling. */
bool store_is_backlogged(const struct store *s);
/* Is the disk too full to take what changed? */
bool store_lacks_space(const struct store *s);
/* Disk space that taking the dirty rows into the file may need, its journal included: an estimate, rather too high. */
uint64_t store_space_wanted(const struct store *s);
uint64_t store_file_bytes(const struct store *s); /* state.db and its WAL, as of the last flush. */
/* Highest index whose effects are in the SQLite file AND synced there: the log may be cut up to it. */
uint64_t store_durable(const struct store *s);
uint64_t store_durable_term(const struct store *s);
/* How far the applied entries have come on their way to disk, as log indexes. */
struct store_progress {
    uint64_t flushed; /* In run files. */
    uint64_t merged;  /* In the state file. */
    uint64_t durable; /* In the state file, and fsynced. */
    size_t n_runs;    /* Run files that wait to be merged. */
};
struct store_progress store_progress(const struct store *s);
/* Last start and seq applied for an origin node; 0, 0 when it never wrote. */
void store_origin(const struct store *s, uint64_t node, uint64_t *ret_start, uint64_t *ret_seq);
/* The highest id of an origin node that ever wrote; 0: none did. */
uint64_t store_origin_highest(const struct store *s);

/* What became of a batch. */
enum store_applied {
    STORE_APPLIED,      /* Now; ret_outcomes has one value for each command. */
    STORE_DUPLICATE,    /* Its (origin, start, seq) was applied before; nothing done. */
    STORE_OUT_OF_ORDER, /* A batch of this origin is missing before it, or its start has ended; nothing done,
                           the origin sends it again if it still lives. */
};

/* Apply the committed batch at `index` (must be store_applied() + 1; asserted).
 * Deterministic: no clock, chance or local setting sways it. A refusal is a result, not an error.
 * The clock becomes max(clock, the batch's stamp) first, also for duplicates. A key whose expiry time is
 * <= the clock counts as absent, and is removed (with its own revision) by the write that touches it.
 * Outcomes are appended to ret_outcomes, one value a command.
 * From feature level 3 on, a batch with a work budget is cut short after the command that exceeds the budget, even if
 * that is its last. REFUSAL_BATCH_CUT then follows that command's outcome, and the origin's next BATCH_CUT_SKIP
 * sequence numbers count as duplicates. The origin sends the commands that were not run again, in new batches.
 * For a while after an entry far beyond its budget, batches are also cut before any command that may be heavy.
 * From feature level 4, no script runs here: a batch is cut before a script that had no dry run (dry_run.h).
 * Errors: STORE_ENOMEM, STORE_EIO, STORE_ECORRUPT, STORE_EVERSION: this node must stop. */
int store_apply(struct store *s, uint64_t index, uint64_t term, const uint8_t *batch, size_t len,
                struct outcome_buf *ret_outcomes, enum store_applied *ret);
/* Whom to tell, while an entry is applied, what happened in it that others may wait for. The event is borrowed for the
 * call, which must not call back into the store. */
void store_on_event(struct store *s, void (*changed)(void *ctx, const struct store_event *event), void *ctx);
/* progress is called every so often while a command runs for long. It must not call the store. */
void store_on_progress(struct store *s, void (*progress)(void *ctx), void *ctx);
/* Borrowed for good. Without it, scripts have no time limit and cannot query the node. */
struct script_node;
void store_use_script_node(struct store *s, const struct script_node *node);
/* What applied entries change and say is put into feed from now on, behind what is in it; NULL: nobody listens. */
struct feed;
void store_feed(struct store *s, struct feed *feed);
/* An entry without commands (barrier). */
void store_skip(struct store *s, uint64_t index, uint64_t term);
/* A committed membership configuration: opaque bytes, kept for snapshots. Borrowed, copied. */
int store_configure(struct store *s, uint64_t index, uint64_t term, const uint8_t *conf, size_t len);
/* The last configuration applied; *ret_len 0 when none. Lives until the next store_configure(). */
const uint8_t *store_configuration(const struct store *s, size_t *ret_len, uint64_t *ret_index);

struct store_read_result {
    size_t used;   /* Bytes of the encoded command. */
    uint64_t work; /* store/base/work.h */
};
/* Answer one encoded read against the present state. Only opcodes for which op_is_write() is
 * false; anything else is REFUSAL_UNKNOWN_COMMAND. now_ms is the caller's best guess of the replicated
 * clock now (>= store_clock_ms), used only to say how much of a TTL is left.
 * If the result's work exceeds the limit, the read may have been stopped: discard its outcome. Errors as
 * store_apply(). */
int store_read_within(struct store *s, const uint8_t *command, size_t len, uint64_t now_ms, uint64_t work_limit,
                      struct outcome_buf *ret, struct store_read_result *ret_result);
/* Makes the next so many of these commands faster, and changes nothing. */
#define STORE_PREFETCH 16
void store_prefetch(struct store *s, const uint8_t *commands, size_t len);
/* As store_read_within(), for a question that has waited, and was admitted when it came. */
int store_read_again(struct store *s, const uint8_t *command, size_t len, struct outcome_buf *ret);

/* Borrowed until the next call of the store. False: there is none of that name. */
bool store_user(struct store *s, struct bytes name, struct user *ret);
/* each must not call the store. */
void store_each_user(struct store *s, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx);
/* Grows with each change of any user; 0: there has been none. */
uint64_t store_users_version(struct store *s);
bool store_has_several_users(struct store *s);
/* The cluster's settings (store/codec/settings_map.h). Borrowed until the next call of the store. */
struct bytes store_settings(struct store *s);
/* Changes whenever the settings or the users do. */
uint64_t store_settings_hash(const struct store *s);
/* May a rule of versions cover this key? For a NULL key: is there any rule? */
bool store_keeps_versions(struct store *s, unsigned database, const struct bytes *key);

/* After a failed read these return 0 and false, and the next store_apply() reports the failure. */
uint32_t store_lock_waiters(struct store *s, struct bytes name);
uint64_t store_lock_granted_ms(struct store *s, struct bytes name, uint64_t token);
bool store_lock_is_absent(struct store *s, struct bytes name, uint64_t token);
bool store_session_times(struct store *s, uint64_t id, uint64_t *ret_ttl_ms, uint64_t *ret_expire_ms);

/* Where the request for a lock with this token stands now. left_ms: what is left of its hold or of its wait on the
 * replicated clock, UINT64_MAX when it is not bounded. Errors as store_apply(). */
enum store_standing { STORE_GONE, STORE_WAITING, STORE_HELD, STORE_ANSWERED };
int store_lock_standing(struct store *s, const void *name, size_t len, uint64_t token, enum store_standing *ret,
                        uint64_t *ret_left_ms);

/* The same of one who waits for a list; held: something is offered. session: whose request it is, or 0; gone means that
 * it was in vain, answered that the session remembers another answer by now, or is over: the request, sent again, is
 * told which. */
int store_wait_standing(struct store *s, uint64_t token, uint64_t session, enum store_standing *ret,
                        uint64_t *ret_left_ms);

/* *ret_version is another one each time the session is renewed, 0 when there is none. Errors as store_apply(). */
int store_session_version(struct store *s, uint64_t session, uint64_t *ret_version, uint64_t *ret_ttl_ms);

/* The latest times in which the cluster failed its clients, on the replicated clock. They are this node's observation,
 * and affect only what store_due() proposes. */
struct outage {
    uint64_t end_ms, length_ms;
    uint64_t revision; /* At the end. Later attempts have greater tokens. */
};
struct store_outages {
    struct outage stall;      /* Nothing was committed. Sessions that hold jobs or workflows get that time back. */
    struct outage disk_stall; /* The same on a full disk. All sessions get that time back. */
    struct outage writes;     /* Nothing was committed, or writes were rejected. Attempts time out later. */
    /* For a clock that can jump: how much longer a blocked request may wait, although its time until_ms has come. */
    struct wait_extension {
        uint64_t (*left_ms)(void *ctx, uint64_t token, uint64_t until_ms); /* May be NULL. */
        void *ctx;
    } waits;
};
struct store_outages *store_outages(struct store *s);

/* Deadlines, for the leader. The earliest clock at which something is due, UINT64_MAX when nothing is known to be. */
uint64_t store_next_due_ms(const struct store *s);
/* Returns whether store_next_due_ms() covers all deadlines up to until_ms. If it does not, store_poll() loads them. */
bool store_look_ahead(struct store *s, uint64_t until_ms);
/* Appends commands that name what is due at clock_ms: up to max things of each kind (due.h), the most urgent kind first.
 * A large value, or a session with locks or keys, counts as several things. Returns how many commands. */
uint32_t store_due(struct store *s, uint64_t clock_ms, size_t max, struct buf *ret);
/* The commands of the last store_due() are in this entry. The two calls above skip their kinds until the entry has been
 * applied or replaced. */
void store_due_proposed(struct store *s, uint64_t index, uint64_t term);

/* The flusher. store_poll() takes in finished flushes and starts the next when it is time: call it after
 * notify() and at least every flush interval. now_ms: any monotonic clock.
 * Errors: STORE_EIO: SQLite failed; the node must stop (the log has everything). */
int store_poll(struct store *s, uint64_t now_ms);
/* Are there so many reads and writes that background work should yield to them? store_poll() updates this. */
bool store_is_busy(const struct store *s);
/* Counts reads that depend on this node but run on another one. */
void store_count_remote_reads(struct store *s, uint64_t n);
/* Start a flush with a checkpoint as soon as possible: a snapshot is to be made, or the disk is nearly full. */
void store_checkpoint_soon(struct store *s);
/* The same at the usual pace: the log is to be cut. */
void store_checkpoint_calmly(struct store *s);
/* Flush all, checkpoint, and wait for it. For shutdown, snapshots in tests, and the simulator. */
[[nodiscard]] int store_flush_now(struct store *s);

/* Durably replaces the state's files by dir/incoming.db, which snapshot_check() accepted. This blocks, and may run on
 * another thread while the loop reads the old state from its open files. Until store_install(), which returns any
 * error, the caller must not apply, poll or flush, and must not open the state file by name. */
void store_replace_files(struct store *s);
/* Switches to the files of store_replace_files(), and forgets all rows in memory. A store with threads does not fsync
 * here. On failure the store is unusable and the node must stop. */
int store_install(struct store *s);

/* For tests: checks every structure in the store, between two commands. Returns the first invariant that is violated, or
 * NULL. A store that has failed is not checked. Copies all rows, and leaves the row cache as it is, except that it loads
 * the rows that are only in runs after a restart. */
const char *store_check_invariants(struct store *s);
