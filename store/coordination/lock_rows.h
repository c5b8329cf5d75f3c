/* lock_rows.h - how the holders and waiters of a lock are stored. lock.c has the rules.
 *
 * A lock is packed into one row, or spread over several rows per record. From feature level 3 on, a lock with more than
 * LOCK_PACKED_MAX records is spread, and stays so until it is free. An operation on a spread lock touches a fixed
 * number of rows. Every function here works on both forms.
 *
 * A lock is also spread once it has a record with an owner (lock.h). Such a record belongs to its session only while it
 * waits.
 *
 * Records are in arrival order, and all holders come before all waiters. A struct lock_record is a copy. It can be
 * passed back until the lock gains or loses a record. Functions that return a record return false when there is none,
 * and after a failed read or allocation. */
#pragma once
#include "store/context/row_queue.h"
#include "store/coordination/lock.h"

#define LOCK_PACKED_MAX 4

enum lock_record_flag {
    RECORD_SHARED = 1,
    RECORD_OF_RUN = 2,       /* lock_runs.h */
    RECORD_ABSENT = 4,       /* lock_absence.h */
    RECORD_WITHDRAWN = 8,    /* The absent request has left an owner's hold that other requests had entered. */
    RECORD_OF_RECOVERY = 16, /* lock_recovery.h */
};

struct lock_record {
    uint64_t session, token; /* The session is 0 for an owner's hold, a run and a recovery. */
    int64_t until_ms;        /* When a waiter times out, or a holder loses the lock. */
    uint64_t since_ms;
    int64_t lease_ms, longest_ms; /* 0: none */
    uint32_t permits;
    uint16_t flags, depth;
    bool holds;                /* Otherwise it waits. */
    uint32_t at;               /* Its index in a packed lock. */
    uint64_t requester, entry; /* With an owner: the session that has sent the request, and the ID of its entry. */
    uint8_t owner_len;         /* 0: the record has no owner. */
    uint8_t owner[LOCK_OWNER_BYTES_MAX];
};

static inline struct bytes lock_record_owner(const struct lock_record *r)
{
    return bytes_at(r->owner, r->owner_len);
}

/* Can requests that name its owner enter it? */
static inline bool lock_record_has_entries(const struct lock_record *r)
{
    return r->owner_len > 0 && (r->flags & (RECORD_OF_RUN | RECORD_OF_RECOVERY)) == 0;
}

struct lock {
    struct bytes name; /* Must not point into a row. */
    uint32_t n_holders, n_waiters;
    uint32_t permits; /* 0: not a semaphore. */
    uint64_t taken;   /* The permits of all holders. */
    bool is_spread, changed;
    struct lock_record *records; /* A packed lock's records, in kept memory: one lock is open at a time. */
};

static inline uint32_t lock_n_records(const struct lock *l)
{
    return l->n_holders + l->n_waiters;
}

static inline bool lock_record_expired(const struct op_context *cx, const struct lock_record *r)
{
    return r->until_ms != ROW_NO_EXPIRY && (r->until_ms < 0 || (uint64_t)r->until_ms <= cx->clock_ms);
}

const struct row *lock_row(struct rows *rows, struct bytes name);
/* Reads the counts, and the session, token and owner of the first holder, without looking up another row. */
void lock_summary(const struct row *row, struct lock *ret, struct lock_record *ret_first);
/* A free lock has no records. False: out of memory. */
bool lock_load(struct op_context *cx, struct bytes name, struct lock *ret);
/* Writes the lock's row if anything has changed. The lock must be loaded again before further use. */
void lock_save(struct op_context *cx, struct lock *l);

/* Finds a record without loading the lock. */
bool lock_peek(struct rows *rows, struct bytes name, uint64_t token, struct lock_record *ret);
bool lock_find(struct op_context *cx, const struct lock *l, uint64_t token, struct lock_record *ret);
bool lock_first_holder(struct op_context *cx, const struct lock *l, struct lock_record *ret);
bool lock_last_holder(struct op_context *cx, const struct lock *l, struct lock_record *ret);
bool lock_first_waiter(struct op_context *cx, const struct lock *l, struct lock_record *ret);
/* Replaces a holder with the next holder, or a waiter with the next waiter. */
bool lock_next(struct op_context *cx, const struct lock *l, struct lock_record *r);
bool lock_first_of_session(struct op_context *cx, const struct lock *l, uint64_t session, struct lock_record *ret);
bool lock_last_of_session(struct op_context *cx, const struct lock *l, uint64_t session, struct lock_record *ret);
bool lock_next_of_session(struct op_context *cx, const struct lock *l, struct lock_record *r);
/* An owner has either one hold, or waiters in their order. */
bool lock_first_of_owner(struct op_context *cx, const struct lock *l, struct bytes owner, struct lock_record *ret);
bool lock_last_of_owner(struct op_context *cx, const struct lock *l, struct bytes owner, struct lock_record *ret);
struct row_queue lock_queue_of_owner(const struct lock *l, struct bytes owner);
/* The IDs of the entries of an owner's hold. Its `depth` is their number. */
struct row_queue lock_queue_of_entries(const struct lock *l, const struct lock_record *hold);
/* The last expired record of a packed lock. Of a spread lock only the first holder is checked: each of its records has
 * a row with its own expiry. */
bool lock_find_expired(struct op_context *cx, const struct lock *l, struct lock_record *ret);

/* Appends a record, at most once per lock_load(). A holder can be added only while there are no waiters. */
void lock_add(struct op_context *cx, struct lock *l, const struct lock_record *r);
void lock_update(struct op_context *cx, struct lock *l, const struct lock_record *r);
/* Updates the first waiter and makes it the last holder. A record with an owner leaves its session. */
void lock_promote(struct op_context *cx, struct lock *l, struct lock_record *r);
void lock_remove(struct op_context *cx, struct lock *l, const struct lock_record *r);

/* True when this key of SPACE_WAITS is that of a record. *ret_name points into the key. */
[[nodiscard]] bool lock_record_key_parse(struct bytes key, struct bytes *ret_name, uint64_t *ret_token);
