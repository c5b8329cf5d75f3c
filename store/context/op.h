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
struct feed;
struct invariants;
struct rereads;
struct budget;
struct versions;
struct wait_ready; /* wait.h: lists that have got elements */

/* Memory kept from one command to the next for values so large that getting it anew each time would cost more than the
 * work: each call of op_scratch() hands out the same again. */
enum scratch_slot {
    SCRATCH_RECORDS,
    SCRATCH_VALUE,
    SCRATCH_CHUNK,
    SCRATCH_OFFSETS,
    SCRATCH_ELEMENT,
    SCRATCH_TREE_KEY,
    SCRATCH_SORT_TEXT,
    SCRATCH_WAITER,
    SCRATCH_QUEUE_NAME,
    SCRATCH_QUEUE_ROW,
    SCRATCH_RIGHTS,
    SCRATCH_OWNER_ROW,
    SCRATCH_OWNED_KEY,
    SCRATCH_STREAM,
    SCRATCH_JOB_TEXT,
    SCRATCH_SCHEDULE_PAYLOAD,
    SCRATCH_NEW_VALUE,
    SCRATCH_SLOTS
};
struct op_scratch {
    void *base[SCRATCH_SLOTS];
    size_t cap[SCRATCH_SLOTS];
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

/* What a command may see and use while it runs. */
struct op_context {
    struct rows *rows;
    unsigned database;         /* Whose keys the command is about: */
    enum space keys;           /* they are here; see op_enter_database(). */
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
    struct op_scratch *keeps;
    struct caller caller;
    struct bytes lost_worker;           /* The name of the session whose jobs and runs are being taken from it. */
    uint64_t node, start;               /* Whose batch it is; 0: the leader's own, or a read. */
    uint64_t once_session, once_serial; /* Inside ONCE; 0: not. */
    struct wait_ready *ready;           /* NULL: a read, which changes no list. */
    unsigned depth;                     /* How many commands this one is nested in. */
    size_t grown;                       /* Bytes that the commands of this one made of few: see footprint_may_grow(). */
    size_t footprint_max;               /* footprint.h; 0: no limit. */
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
    const struct op_hooks *hooks;
    struct budget *budget;          /* Of the running script, or NULL. */
    struct versions *versions;      /* NULL below feature level 5. */
    struct script_context *scripts; /* NULL where no script can run. */
    struct outcome_buf *out; /* `failed` after a command: memory ran out in it, the state may be half changed: stop */
};

/* Reading costs a client nothing, so what it may ask for has bounds, the same on every node: one answer, and the
 * answers of one batch, past which those that carry values are refused. A small request could ask for any amount of
 * memory otherwise, and what is in the log would ask for it again at every start. */
#define OP_REPLY_BYTES_MAX ((size_t)48 << 20)
#define OP_BATCH_REPLIES_BYTES_MAX ((size_t)64 << 20)

/* Run one decoded command. Unknown opcodes answer REFUSAL_UNKNOWN_COMMAND; wrong numbers of args or nums (only a broken
 * encoder makes them) answer it too, and change nothing. */
void op_run(struct op_context *cx, const struct command *c);

/* Charges work that was free before feature level 6. Below that level, only the observer is affected. */
static inline void op_charge_from_sixth(struct op_context *cx, uint64_t units)
{
    if (cx->level >= LEVEL_SIXTH)
        work_add(&cx->work, units);
    else
        work_note(&cx->work, units);
}

/* For loops that only read: charges one step (work.h). False: end the loop, because the reply is too large or the work
 * limit is reached. op_run() then rejects the command. */
static inline bool op_step(struct op_context *cx, uint64_t units)
{
    return work_step(&cx->work, units) && !cx->out->full && !cx->out->failed;
}
/* op_step() for one row of a walk. */
static inline bool op_step_row(struct op_context *cx, const struct row *row)
{
    work_note_row(&cx->work, row->value_len);
    return op_step(cx, WORK_ROW_WALKED);
}
/* False: a walk over n rows could not finish within the work limit. The command is then rejected without it. */
static inline bool op_can_walk(struct op_context *cx, uint64_t n)
{
    uint64_t least_work = n * WORK_ROW_WALKED;
    return cx->work.limit == 0 || cx->work.done + least_work <= cx->work.limit || op_step(cx, least_work);
}
/* glob_match() for such loops. It returns false when the work limit is reached. */
bool op_matches(struct op_context *cx, struct bytes glob, struct bytes text);
/* For commands with a cursor: return what has been found so far, well before the work limit would reject it. */
static inline bool op_page_is_full(const struct op_context *cx)
{
    return cx->work.is_late || (cx->work.limit != 0 && cx->work.done > WORK_COMMAND_MAX / 2);
}
/* If a read has ended early, replaces its outcome, which begins at offset `at`, by the reason, and returns true. Either
 * way it lifts the bound on the reply, so a read must append nothing after it. */
bool op_reject_incomplete(struct op_context *cx, size_t at);
/* For a write that builds its reply before it changes anything: bounds the reply like that of a read. Returns the offset
 * for op_reject_incomplete(), which must follow. */
size_t op_begin_bounded(struct op_context *cx);
/* Has op_reject_incomplete() reject the command if so many more units would exceed the limit. Charges nothing. */
static inline void op_expect_work(struct op_context *cx, uint64_t units)
{
    cx->work.stopped = cx->work.stopped || (cx->work.limit != 0 && cx->work.done + units > cx->work.limit);
}
/* For a write that has computed `result` in a bounded buffer, and needs about `work` units to store it. False: the
 * result is incomplete or a limit would be exceeded, and the error has been replied. */
bool op_may_store(struct op_context *cx, const struct outcome_buf *result, uint64_t work);

/* Be about the keys of this database from now on. Returns which it was before. A command enters its own before it runs,
 * and leaves it after. */
unsigned op_enter_database(struct op_context *cx, unsigned database);
/* Databases are in use, or change places. */
void op_use_databases(struct op_context *cx);

/* Run the command nested in an argument, if it may run inside another one. Exactly one outcome either way; true when it
 * was run. Nesting is two deep at most (GUARD in ONCE): encoders keep to that, what comes over a link may not. */
bool op_run_nested(struct op_context *cx, struct bytes nested);

/* Helpers for the families (family.c): the live row (not due), or NULL; a due row met by a write is removed first. */
const struct row *key_find(struct op_context *cx, struct bytes key);
const struct row *key_find_for_write(struct op_context *cx, struct bytes key);
/* The live row if it is of that kind, or NULL when there is none; false, with WRONGTYPE answered, for another kind. */
bool key_find_of_kind(struct op_context *cx, struct bytes key, enum value_kind kind, const struct row **ret);
/* Is this row's time over? */
bool row_has_expired(const struct op_context *cx, const struct row *row);
/* Remove the row of this key if it is due; true when it was. */
bool key_remove_if_expired(struct op_context *cx, struct bytes key);

/* Many clients keep a number in a double. So a cursor is a place in 63 bits without the last ten, and whole places are
 * taken, too, as older nodes gave them. Below feature level 3, entries of the log use whole places only,
 * because old entries are replayed, and nodes of two versions must compute the same. */
#define CURSOR_SHIFT 10
static inline unsigned op_cursor_shift(const struct op_context *cx)
{
    return cx->ready == NULL || cx->level >= LEVEL_THIRD ? CURSOR_SHIFT : 0;
}
static inline uint64_t op_cursor_place(const struct op_context *cx, uint64_t cursor)
{
    return cursor >> (63 - CURSOR_SHIFT) == 0 ? cursor << op_cursor_shift(cx) : cursor;
}

/* When a row ends. */
struct expiry {
    int64_t ms;      /* On the replicated clock; ROW_NO_EXPIRY: never. */
    int64_t wall_ms; /* 0 when it never ends: it counts in the state hash. */
};
#define EXPIRY_NEVER ((struct expiry){.ms = ROW_NO_EXPIRY, .wall_ms = 0})
/* left_ms from now; what lies too far ahead is the last millisecond there is, not never. */
struct expiry expiry_from_now(const struct op_context *cx, int64_t left_ms, int64_t wall_ms);
struct expiry expiry_of_row(const struct row *row);
/* Whole ms until the row ends, never negative; -1 when it does not. */
int64_t expiry_left_ms(const struct op_context *cx, const struct row *row);

/* Changes, each with a revision of its own. `old` is the live row of that key, or NULL when there is none; value may
 * point into it. The parts of a list or hash that is replaced or deleted go with it. An ephemeral key keeps its
 * session until it is overwritten or deleted. */
void key_put(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type, struct bytes value,
             struct expiry expiry);
/* key_put() of raw bytes, which makes the row patchable (rows.h). */
void key_put_patchable(struct op_context *cx, struct bytes key, const struct row *old, struct bytes value,
                       struct expiry expiry);
/* The work of patching this row, without that for the bytes of the patch. */
uint64_t row_patch_work(const struct op_context *cx, const struct row *row);
/* key_put() that also replaces the key's owner: with this session, or with none if it is 0 (session_keys.h). */
void key_overwrite(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type,
                   struct bytes value, struct expiry expiry, uint64_t owner);
void key_set_expiry(struct op_context *cx, struct bytes key, const struct row *old, struct expiry expiry);
void key_delete(struct op_context *cx, struct bytes key, const struct row *old);
/* key_delete() that is reported and counted as an expiry. */
void key_expire(struct op_context *cx, struct bytes key, const struct row *old);
/* The row goes, its parts stay: they are another row's by now. */
void key_delete_moved(struct op_context *cx, struct bytes key, const struct row *old);

/* The same in any space. space_put() is not for ephemeral keys. */
void space_put(struct op_context *cx, enum space space, struct bytes key, const struct row *old, enum value_type type,
               struct bytes value, struct expiry expiry);
void space_set_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old,
                      struct expiry expiry);
void space_delete(struct op_context *cx, enum space space, struct bytes key, const struct row *old);
/* A row that was named as due lives on: its entry in `due` has been taken out. */
void space_note_expiry(struct op_context *cx, enum space space, struct bytes key, int64_t ms);

void notify_store_event(const struct op_context *cx, const struct store_event *event);

/* For commands such as COPY and SETRANGE, which make large values from small requests. False: the error has been replied.
 * From feature level 4, this is footprint_admit(). Before, a transaction or script may create so many of the longest
 * values, and one more of any size. */
#define GROWN_VALUES_MAX 32
bool footprint_may_grow(struct op_context *cx, size_t bytes);

struct bytes row_bytes(const struct row *row);
/* Memory for building a value; NULL (and out->failed) when there is none. The caller frees it. */
void *op_allocate(struct op_context *cx, size_t bytes);
/* Not to be freed, and good until the next call for the same keep. NULL as above. */
void *op_scratch(struct op_context *cx, enum scratch_slot which, size_t bytes);
/* The same, with the first `used` bytes as they were. */
void *op_scratch_grow(struct op_context *cx, enum scratch_slot which, size_t used, size_t bytes);
/* A copy that outlives the row it comes from, in kept memory. */
struct bytes op_scratch_copy(struct op_context *cx, enum scratch_slot which, struct bytes bytes);
void op_scratch_release(struct op_scratch *k);

/* Answers. */
void op_refuse(struct op_context *cx, enum refusal code);
/* Refuse with a number, usually the limit, as the detail. */
void op_refuse_limit(struct op_context *cx, enum refusal code, size_t limit);
void op_refuse_queue_full(struct op_context *cx, struct bytes name);
void op_refuse_too_long(struct op_context *cx, size_t limit);
/* The row's value, or nil when row is NULL. */
void op_reply_value(struct op_context *cx, const struct row *row);
/* As VGET answers, or nil when row is NULL. */
void op_reply_typed(struct op_context *cx, const struct row *row);
