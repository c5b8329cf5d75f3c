/* family.h - what each command does to rows: the seam between store.c, which knows entries, and the
 * families of commands (keys.c, strings.c, counters.c, typed.c, list_ops.c, hash_ops.c, expiry.c), which know their
 * rules.
 * A family's function reads and changes rows, and appends exactly one outcome. */
#pragma once
#include "store/codec/event.h"
#include "store/codec/outcome.h"
#include "store/base/work.h"
#include "store/context/op_row.h"
#include "store/rows/rows.h"

struct due; /* due.h: what is due when */
struct effects;
struct feed;
struct invariants;
struct rereads;
struct script_cache;
struct script_host;
struct budget;
struct script_inputs;
struct script_node;
struct script_time;
struct script_ops;
struct versions;
struct wait_ready; /* wait.h: lists that have got elements */

/* Memory kept from one command to the next for values so large that getting it anew each time would cost more than the
 * work: each call of family_kept() hands out the same again. */
enum family_keep {
    KEEP_RECORDS,
    KEEP_VALUE,
    KEEP_CHUNK,
    KEEP_OFFSETS,
    KEEP_ELEMENT,
    KEEP_TREE_KEY,
    KEEP_SORT_TEXT,
    KEEP_WAITER,
    KEEP_QUEUE_NAME,
    KEEP_QUEUE_ROW,
    KEEP_RIGHTS,
    KEEP_OWNER_ROW,
    KEEP_OWNED_KEY,
    KEEP_STREAM,
    KEEP_JOB_TEXT,
    KEEP_SCHEDULE_PAYLOAD,
    KEEP_NEW_VALUE,
    KEEP_N
};
struct family_keeps {
    void *base[KEEP_N];
    size_t cap[KEEP_N];
};

/* Whose command it is. */
#define CALLER_TAG_MAX 0xffffff
struct caller {
    uint32_t tag;        /* Made of the user's name; the default user's is 0. */
    struct bytes rights; /* Empty: all. */
    struct bytes name;   /* Empty: the default user. For a timer, the user of its record, if it has one. */
    struct bytes stamp;  /* The command's stamp (user.h), or empty. */
    bool is_client;      /* False: the cluster acts by itself. */
    uint64_t created;    /* Distinguishes the user from a deleted one of the same name (struct user). */
};

/* The calls from lower modules of the store to higher ones. store_family() supplies them, so that the modules do not
 * depend on each other in a cycle. The headers of the functions with these names have their contracts. */
struct family_hooks {
    void (*wakeup_note)(struct family *f, struct bytes key);
    void (*job_holds_drop_session)(struct family *f, uint64_t session, struct bytes name);
    uint64_t (*job_holds_count)(struct family *f, uint64_t session);
    void (*workflow_lock_changed)(struct family *f, struct bytes run);
    void (*workflow_gaps_set_last_holder)(struct family *f, struct bytes lock, struct bytes run);
    void (*versions_record)(struct family *f);
    void (*versions_timer)(struct family *f, struct bytes row_key);
    uint64_t (*jobs_supply)(struct family *f, struct bytes topic);
    uint64_t (*blocking_zset_supply)(struct family *f, struct bytes key);
    uint64_t (*blocking_group_supply)(struct family *f, struct bytes key, struct bytes group);
    const struct job_owner *job_owner;
};

/* The state of a read whose scripts may turn out to need the log (store/trial.h). */
enum trial {
    TRIAL_NONE,
    TRIAL_RUNS,
    TRIAL_STORES, /* Ended: a script is not stored yet. Its next call may need no log. */
    TRIAL_WRITES, /* Ended: a script was about to write, or to ask for the time or about the leader. */
};

/* What a command may see and use while it runs. */
struct family {
    struct rows *rows;
    unsigned database;         /* Whose keys the command is about: */
    enum space keys;           /* they are here; see family_enter(). */
    uint64_t *databases;       /* space_of_database() */
    unsigned level;            /* enum feature_level */
    uint64_t identity;         /* The cluster's identity; 0 below feature level 3. */
    struct due *due;           /* NULL in a dry run. */
    uint64_t *revision;        /* ++ for each change of a row; the new number is the row's version */
    uint64_t entry_revision;   /* The revision when the log entry began. */
    uint64_t command_revision; /* The revision when the outermost command began. */
    uint64_t clock_ms;         /* the replicated clock; for reads, the last stamp applied */
    uint64_t now_ms;           /* reads: a guess of the clock now, for time left only; in apply == clock_ms */
    uint64_t *expired_total;
    size_t value_bytes_max, change_bytes_max;
    struct family_keeps *keeps;
    struct caller caller;
    struct bytes lost_worker;           /* The name of the session whose jobs and runs are being taken from it. */
    uint64_t node, start;               /* Whose batch it is; 0: the leader's own, or a read. */
    uint64_t once_session, once_serial; /* Inside ONCE; 0: not. */
    struct wait_ready *ready;           /* NULL: a read, which changes no list. */
    unsigned depth;                     /* How many commands this one is nested in. */
    size_t grown;                       /* Bytes that the commands of this one made of few: see family_may_grow(). */
    size_t footprint_max;               /* footprint.h; 0: no limit. */
    bool lacks_hash_seed;               /* The cause of `out->failed`: see script_can_seed_lua(). */
    bool must_roll_back;                /* The limit was exceeded after the current savepoint. */
    uint64_t cost;                      /* What the commands and scripts of this one have taken so far: see cost.h. */
    struct work work;                   /* What the command has actually done so far. */
    struct rereads *rereads;            /* NULL: lookups are not charged by size. */
    bool at_once; /* Inside a transaction or a script nothing waits: what would is answered as if its time were over. */
    bool all_or_nothing; /* The script has called an op with TRAIT_ALL_OR_NOTHING. */
    bool is_recovery;    /* Sessions are ending because the cluster is being recovered, through no fault of theirs. */
    uint64_t waited_ms;  /* How long the command has been blocked, if it is being run again. */
    void (*changed)(void *ctx, const struct store_event *event); /* NULL: nobody listens */
    void *changed_ctx;
    struct feed *feed;             /* NULL: nobody listens */
    const struct command *command; /* The one that runs, of those nested the innermost. */
    const struct command *guard;   /* The GUARD that it is nested in, or NULL. */
    const struct op_row *ops;      /* The table of ops, by opcode. */
    const struct family_hooks *hooks;
    const struct script_ops *scripts;
    struct script_cache *script_cache;
    const struct script_host *host;        /* What scripts need to be told; NULL: there are no scripts */
    const struct script_node *script_node; /* May be NULL. */
    struct script_time *script_time;       /* For TIME in scripts, */
    uint64_t wall_us;                      /* with the wall clock at now_ms. 0: unknown. */
    struct script_inputs *script_inputs;   /* Of the running script. NULL: they are not noted. */
    struct budget *budget;                 /* Of the running script, or NULL. */
    struct versions *versions;             /* NULL below feature level 5. */
    enum trial trial;
    struct effects *effects; /* Of a command of the log that has scripts, from feature level 4. Otherwise NULL. */
    struct outcome_buf *out; /* `failed` after a command: memory ran out in it, the state may be half changed: stop */
};

/* Reading costs a client nothing, so what it may ask for has bounds, the same on every node: one answer, and the
 * answers of one batch, past which those that carry values are refused. A small request could ask for any amount of
 * memory otherwise, and what is in the log would ask for it again at every start. */
#define FAMILY_REPLY_BYTES_MAX ((size_t)48 << 20)
#define FAMILY_BATCH_BYTES_MAX ((size_t)64 << 20)

/* Run one decoded command. Unknown opcodes answer REFUSAL_UNKNOWN_COMMAND; wrong numbers of args or nums (only a broken
 * encoder makes them) answer it too, and change nothing. */
void family_run(struct family *f, const struct command *c);

/* Charges work that was free before feature level 6. Below that level, only the observer is affected. */
static inline void family_charge_from_sixth(struct family *f, uint64_t units)
{
    if (f->level >= LEVEL_SIXTH)
        work_add(&f->work, units);
    else
        work_note(&f->work, units);
}

/* For loops that only read: charges one step (work.h). False: end the loop, because the reply is too large or the work
 * limit is reached. family_run() then rejects the command. */
static inline bool family_step(struct family *f, uint64_t units)
{
    return work_step(&f->work, units) && !f->out->full && !f->out->failed;
}
/* family_step() for one row of a walk. */
static inline bool family_step_row(struct family *f, const struct row *row)
{
    work_note_row(&f->work, row->value_len);
    return family_step(f, WORK_ROW_WALKED);
}
/* False: a walk over n rows could not finish within the work limit. The command is then rejected without it. */
static inline bool family_can_walk(struct family *f, uint64_t n)
{
    uint64_t least_work = n * WORK_ROW_WALKED;
    return f->work.limit == 0 || f->work.done + least_work <= f->work.limit || family_step(f, least_work);
}
/* glob_match() for such loops. It returns false when the work limit is reached. */
bool family_matches(struct family *f, struct bytes glob, struct bytes text);
/* For commands with a cursor: return what has been found so far, well before the work limit would reject it. */
static inline bool family_page_is_full(const struct family *f)
{
    return f->work.is_late || (f->work.limit != 0 && f->work.done > WORK_COMMAND_MAX / 2);
}
/* If a read has ended early, replaces its outcome, which begins at offset `at`, by the reason, and returns true. Either
 * way it lifts the bound on the reply, so a read must append nothing after it. */
bool family_reject_incomplete(struct family *f, size_t at);
/* For a write that builds its reply before it changes anything: bounds the reply like that of a read. Returns the offset
 * for family_reject_incomplete(), which must follow. */
size_t family_begin_bounded(struct family *f);
/* Has family_reject_incomplete() reject the command if so many more units would exceed the limit. Charges nothing. */
static inline void family_expect_work(struct family *f, uint64_t units)
{
    f->work.stopped = f->work.stopped || (f->work.limit != 0 && f->work.done + units > f->work.limit);
}
/* For a write that has computed `result` in a bounded buffer, and needs about `work` units to store it. False: the
 * result is incomplete or a limit would be exceeded, and the error has been replied. */
bool family_may_store(struct family *f, const struct outcome_buf *result, uint64_t work);

/* Be about the keys of this database from now on. Returns which it was before. A command enters its own before it runs,
 * and leaves it after. */
unsigned family_enter(struct family *f, unsigned database);
/* Databases are in use, or change places. */
void family_use_databases(struct family *f);

/* Run the command nested in an argument, if it may run inside another one. Exactly one outcome either way; true when it
 * was run. Nesting is two deep at most (GUARD in ONCE): encoders keep to that, what comes over a link may not. */
bool family_run_nested(struct family *f, struct bytes nested);

/* Helpers for the families (family.c): the live row (not due), or NULL; a due row met by a write is removed first. */
const struct row *family_live(struct family *f, struct bytes key);
const struct row *family_live_for_write(struct family *f, struct bytes key);
/* The live row if it is of that kind, or NULL when there is none; false, with WRONGTYPE answered, for another kind. */
bool family_of_kind(struct family *f, struct bytes key, enum value_kind kind, const struct row **ret);
/* Is this row's time over? */
bool family_row_due(const struct family *f, const struct row *row);
/* Remove the row of this key if it is due; true when it was. */
bool family_drop_due(struct family *f, struct bytes key);

/* Many clients keep a number in a double. So a cursor is a place in 63 bits without the last ten, and whole places are
 * taken, too, as older nodes gave them. Below feature level 3, entries of the log use whole places only,
 * because old entries are replayed, and nodes of two versions must compute the same. */
#define FAMILY_CURSOR_SHIFT 10
static inline unsigned family_cursor_shift(const struct family *f)
{
    return f->ready == NULL || f->level >= LEVEL_THIRD ? FAMILY_CURSOR_SHIFT : 0;
}
static inline uint64_t family_place_of(const struct family *f, uint64_t cursor)
{
    return cursor >> (63 - FAMILY_CURSOR_SHIFT) == 0 ? cursor << family_cursor_shift(f) : cursor;
}

/* When a row ends. */
struct expiry {
    int64_t ms;      /* On the replicated clock; ROW_NO_EXPIRY: never. */
    int64_t wall_ms; /* 0 when it never ends: it counts in the state hash. */
};
#define EXPIRY_NEVER ((struct expiry){.ms = ROW_NO_EXPIRY, .wall_ms = 0})
/* left_ms from now; what lies too far ahead is the last millisecond there is, not never. */
struct expiry family_expiry(const struct family *f, int64_t left_ms, int64_t wall_ms);
struct expiry family_expiry_of(const struct row *row);
/* Whole ms until the row ends, never negative; -1 when it does not. */
int64_t family_left_ms(const struct family *f, const struct row *row);

/* Changes, each with a revision of its own. `old` is the live row of that key, or NULL when there is none; value may
 * point into it. The parts of a list or hash that is replaced or deleted go with it. An ephemeral key keeps its
 * session until it is overwritten or deleted. */
void family_put(struct family *f, struct bytes key, const struct row *old, enum value_type type, struct bytes value,
                struct expiry expiry);
/* family_put() of raw bytes, which makes the row patchable (rows.h). */
void family_put_patchable(struct family *f, struct bytes key, const struct row *old, struct bytes value,
                          struct expiry expiry);
/* The work of patching this row, without that for the bytes of the patch. */
uint64_t family_patch_work(const struct family *f, const struct row *row);
/* family_put() that also replaces the key's owner: with this session, or with none if it is 0 (session_keys.h). */
void family_overwrite(struct family *f, struct bytes key, const struct row *old, enum value_type type,
                      struct bytes value, struct expiry expiry, uint64_t owner);
void family_set_expiry(struct family *f, struct bytes key, const struct row *old, struct expiry expiry);
void family_delete(struct family *f, struct bytes key, const struct row *old);
/* family_delete() that is reported and counted as an expiry. */
void family_expire(struct family *f, struct bytes key, const struct row *old);
/* The row goes, its parts stay: they are another row's by now. */
void family_delete_moved(struct family *f, struct bytes key, const struct row *old);

/* The same in any space. family_put_in() is not for ephemeral keys. */
void family_put_in(struct family *f, enum space space, struct bytes key, const struct row *old, enum value_type type,
                   struct bytes value, struct expiry expiry);
void family_set_expiry_in(struct family *f, enum space space, struct bytes key, const struct row *old,
                          struct expiry expiry);
void family_delete_in(struct family *f, enum space space, struct bytes key, const struct row *old);
/* A row that was named as due lives on: its entry in `due` has been taken out. */
void family_note_in(struct family *f, enum space space, struct bytes key, int64_t ms);

void family_tell(const struct family *f, const struct store_event *event);

/* For commands such as COPY and SETRANGE, which make large values from small requests. False: the error has been replied.
 * From feature level 4, this is footprint_admit(). Before, a transaction or script may create so many of the longest
 * values, and one more of any size. */
#define FAMILY_GROWN_VALUES_MAX 32
bool family_may_grow(struct family *f, size_t bytes);

struct bytes family_value(const struct row *row);
/* Memory for building a value; NULL (and out->failed) when there is none. The caller frees it. */
void *family_scratch(struct family *f, size_t bytes);
/* Not to be freed, and good until the next call for the same keep. NULL as above. */
void *family_kept(struct family *f, enum family_keep which, size_t bytes);
/* The same, with the first `used` bytes as they were. */
void *family_kept_more(struct family *f, enum family_keep which, size_t used, size_t bytes);
/* A copy that outlives the row it comes from, in kept memory. */
struct bytes family_kept_copy(struct family *f, enum family_keep which, struct bytes bytes);
void family_keeps_release(struct family_keeps *k);

/* Answers. */
void family_refuse(struct family *f, enum refusal code);
/* Refuse with a number, usually the limit, as the detail. */
void family_refuse_past(struct family *f, enum refusal code, size_t limit);
void family_refuse_queue_full(struct family *f, struct bytes name);
void family_refuse_too_long(struct family *f, size_t limit);
/* The row's value, or nil when row is NULL. */
void family_answer_value(struct family *f, const struct row *row);
/* As VGET answers, or nil when row is NULL. */
void family_answer_typed(struct family *f, const struct row *row);
