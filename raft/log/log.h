/* log.h - the replicated log of one node on its own disk: segment files, term and vote.
 *
 * Memory holds every entry that may still be asked for in a hurry (log_get); what was pushed out of memory is read
 * back from the segment files (log_read). Appends go to memory at once and to disk in groups: one write
 * and one fdatasync at a time on the log lane, everything that came meanwhile in the next one.
 * A failed write or sync is never retried: on_failed is called and nothing more is written. */
#pragma once
#include "raft/io/histogram.h"
#include "raft/io/io.h"

struct log;

enum log_err {
    LOG_ENOMEM = -1,
    LOG_EIO = -2,      /* error text has the file and errno's words */
    LOG_ECORRUPT = -3, /* damage in the middle, a gap, or segments without their meta file */
    LOG_EVERSION = -4,
    LOG_EFOREIGN = -5, /* another cluster's or another node's directory */
    LOG_ENOSPC = -6,
    LOG_ENOENT = -7,      /* the entry is not (or no longer) in the log */
    LOG_EUNREADABLE = -8, /* From log_open(): a sector that may hold a needed entry cannot be read. */
};

enum log_type { LOG_COMMAND = 1, LOG_BARRIER = 2, LOG_CHANGE = 3 }; /* as in libraft's raft_entry_type */

struct log_entry {
    uint64_t term;
    uint8_t type;
    struct blob *blob;  /* May be shared by several entries. */
    size_t offset, len; /* The payload inside the blob. */
};

/* Identifies an entry. Elections compare logs by their last entries, in this order (thesis 3.6.1). */
struct log_id {
    uint64_t term, index;
};
#define LOG_INDEX_UNKNOWN UINT64_MAX

static inline bool log_id_before(struct log_id a, struct log_id b)
{
    return a.term != b.term ? a.term < b.term : a.index < b.index;
}

static inline struct log_id log_id_max(struct log_id a, struct log_id b)
{
    return log_id_before(a, b) ? b : a;
}

#define LOG_CLUSTER_ID_BYTES 16
#define LOG_ENTRY_BYTES_MAX (64u << 20)

#define LOG_CLUSTER_NAME_BYTES 64

struct log_options {
    uint8_t cluster_id[LOG_CLUSTER_ID_BYTES];
    char cluster_name[LOG_CLUSTER_NAME_BYTES]; /* "": not known. Kept for people. */
    uint64_t node_id;
    struct log_id applied;  /* The owner's state includes the entries up to this one. */
    bool has_peers;         /* Other nodes can supply lost entries. Without peers, a loss is LOG_ECORRUPT. */
    uint64_t past_start;    /* A start that was counted, whatever meta says: this one gets a higher number */
    uint64_t segment_bytes; /* e.g. 32 MiB; a larger entry gets a larger segment */
    size_t memory_bytes;    /* entries kept in memory beyond those not yet durable or applied */
    uint64_t reserve_bytes; /* free space below which log_has_reserve() says no; yes again from a quarter more on */
    unsigned spares;        /* prepared segments kept ready: the disk reserve (2) */
    /* Everything up to `index` is on disk and was written with `term`. Called once per group, on the loop thread. */
    void (*on_durable)(void *ctx, uint64_t index, uint64_t term);
    void (*on_vote_durable)(void *ctx); /* log_vote_is_durable() has become true. May be NULL. */
    /* Nothing will be written any more: the node must stop. */
    void (*on_failed)(void *ctx, const char *why);
    void *ctx;
};

/* Open or create the log in io's directory: read meta, scan the segments, cut a torn tail, bump the start number.
 * Damage to entries that the state has is skipped. Other damage is repaired, which may lose entries: see log_lost().
 * Errors come with a sentence in error. Blocking; before the loop runs. */
int log_open(struct io *io, const struct log_options *options, char error[256], struct log **ret);
/* Open it only to read, whoever's it is; nothing is written, by log_close() neither. One that is damaged is opened as far
 * as it is whole, error says what ends it, and log_lost() how far it had reached; else error is "". ret_whose: its
 * cluster_id and node_id. Errors: LOG_ENOENT (there is none); others with a sentence. */
int log_look(struct io *io, char error[256], struct log_options *ret_whose, struct log **ret);
/* For a log that log_look() cannot open: an index up to which it had been fsynced, or 0 if none is known. */
uint64_t log_look_end(struct io *io);
/* Close. Does not write what is still queued. Memory is freed at once if nothing is under way, else when io calls
 * done() of the last job, which it may do without having called run(); no callback is made from now on. NULL is
 * fine. */
void log_close(struct log *l);

/* Another program has shortened a segment. log_close() will write the entries that are not applied into a new one. */
void log_note_truncated_file(struct log *l);

/* The last corruption that log_open(), log_look() or log_read() has met, or "". */
const char *log_damage(const struct log *l);
/* After log_look(): the error of a sector that could not be read, or "". */
const char *log_read_error(const struct log *l);
/* The last entry that was fsynced and then lost, until the log is at least as up to date again; otherwise zeros. The
 * index may be LOG_INDEX_UNKNOWN. The value survives restarts. */
struct log_id log_lost(const struct log *l);

/* Start number of this process: 1 for the first log_open() of a directory, one more for each, above past_start; durable
 * before open returns. A start that met nobody (log_met()) is begun again: the next one has its number, and its lot. So
 * an old copy of a directory cannot count past what others know of the directory it was. */
uint64_t log_start(const struct log *l);
/* Drawn by chance for this start, never 0. */
uint16_t log_lot(const struct log *l);
/* Others know of this start from now on, or may come to. Durable on return. On error the node must stop. */
[[nodiscard]] int log_met(struct log *l);
/* Which directory this is: drawn by chance when it was made, never 0. */
uint64_t log_incarnation(const struct log *l);
/* The cluster identity that this directory belongs to; 0: none is stored. It is stored like a vote. */
uint64_t log_identity(const struct log *l);
[[nodiscard]] int log_set_identity(struct log *l, uint64_t identity);
uint64_t log_term(const struct log *l);
uint64_t log_vote(const struct log *l);
/* Before log_met(), the term and vote are durable on return. Afterward they are stored in the background, before any
 * entry that is appended later, and on_vote_durable follows. On error the node must stop. */
[[nodiscard]] int log_set_vote(struct log *l, uint64_t term, uint64_t vote);
bool log_vote_is_durable(const struct log *l);
/* Records soon, but not durably, that this entry is committed. */
void log_note_commit(struct log *l, struct log_id commit);
/* Such a note of an earlier process; zeros: there is none. */
struct log_id log_noted_commit(const struct log *l);

uint64_t log_first(const struct log *l);   /* First index held (memory or disk); last + 1 when empty. */
uint64_t log_last(const struct log *l);    /* Last index appended, durable or not; first - 1 when empty. */
uint64_t log_durable(const struct log *l); /* Highest index known to be on disk. */
/* Term of an entry; also of first - 1 (the base), when known. 0 when not known. */
uint64_t log_term_at(const struct log *l, uint64_t index);
/* Now and then: what did not fit on the disk is written again, the watermark is fsynced, and unused spares go. */
void log_poll(struct log *l);
/* The disk is full, and others need some of it to give more back: true when a spare file goes for them. */
bool log_make_room(struct log *l);
/* How much compaction may keep for followers. When a full disk has only its last spares, old files must replace them. */
uint64_t log_keep_bytes_max(const struct log *l);
uint64_t log_disk_bytes(const struct log *l); /* Of the records held, not of the spares. */
uint64_t log_sync_count(const struct log *l);
uint64_t log_sync_us_median(const struct log *l); /* over the last 64 syncs */
const struct histogram *log_sync_times(const struct log *l);
/* When index came to be on disk, by io's clock in us; 0: not yet. Of one that has been there for more than the last 64
 * syncs, no later than that. */
uint64_t log_durable_us(const struct log *l, uint64_t index);
/* False: no spare could be made (disk full): refuse client writes. Asking tries again, once a second at most. */
bool log_has_reserve(struct log *l);
/* Is a write being repeated because the disk is full? Nothing becomes durable meanwhile. */
bool log_waits_for_space(const struct log *l);
/* Free space as log_has_reserve() saw it last; UINT64_MAX: it could not tell. */
uint64_t log_free_bytes(const struct log *l);
/* Bytes of the same disk that the owner has promised to others (its state file): wanted on top of reserve_bytes. */
void log_set_claim(struct log *l, uint64_t bytes);

/* Append n entries at `index`, truncating everything from `index` on first (index <= last + 1, index >= first;
 * asserted). References each entry's blob. Memory now, disk in the next group.
 * Errors: LOG_ENOMEM (the node must stop). */
int log_append(struct log *l, uint64_t index, const struct log_entry *entries, size_t n);
/* The entry at index if it is in memory, else NULL. Borrowed until the next call that changes the log. */
const struct log_entry *log_get(const struct log *l, uint64_t index);
/* The entry at index, from memory or disk (blocking read of one segment; rare: far-behind followers and start).
 * The caller unrefs ret->blob. Errors: LOG_ENOENT; LOG_EIO, LOG_ECORRUPT, LOG_ENOMEM: io_error() has the message. */
int log_read(struct log *l, uint64_t index, struct log_entry *ret);
/* Entries up to index have been applied: they may leave memory when memory_bytes is exceeded. */
void log_applied(struct log *l, uint64_t index);
/* No peer needs the entries up to index soon: they leave memory once they are durable and applied, except for a few. */
void log_uncache(struct log *l, uint64_t index);
/* Do the entries that are not yet both durable and applied take more memory than this? bytes >= memory_bytes. */
bool log_pins_more_than(struct log *l, size_t bytes);
/* Forget entries up to and including index (a checkpoint holds them): free or recycle whole segments. The node keeps
 * some for slow followers by passing a smaller index. */
void log_cut(struct log *l, uint64_t index);
/* Throw the whole log away and start again after a snapshot at index with term: first = index + 1, last = index. Goes
 * through the write queue in order, and calls on_durable(index, term) when it is on disk. */
int log_reset(struct log *l, uint64_t index, uint64_t term);

/* For tests: returns the first invariant that a log from log_open() violates, or NULL. Does no I/O. */
const char *log_check_invariants(const struct log *l);
