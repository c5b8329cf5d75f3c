/* row_queue.h - a replicated FIFO queue of tokens in which every operation touches at most four rows, however long the
 * queue is. Feature level 3. The rows are in SPACE_WAITS; an empty queue has none.
 *
 * A token is not 0, and is in a queue at most once. After a failed read or allocation every queue reads as empty, so
 * loops over it end; the store then stops. */
#pragma once
#include "store/context/op.h"

/* The first byte of a row's key. In the same space, waiter.c uses 't', list_waiters.c uses 'k' and 128 to 143,
 * lock_rows.c uses 'r', session_locks.c uses 'l' and 'n', and session_keys.c uses 'a' and 'b'. */
enum row_queue_kind {
    QUEUE_LOCK_HOLDERS = 'h',              /* name: the lock */
    QUEUE_LOCK_WAITERS = 'w',              /* name: the lock */
    QUEUE_LOCK_SESSION = 'o',              /* name: the lock; owner: a session. That session's holds and waits. */
    QUEUE_LOCK_OWNER = 'm',                /* name: the lock; owner: the hash of an owner's name. Its hold or waits. */
    QUEUE_LOCK_ENTRIES = 'i',              /* name: the lock; owner: the token of an owner's hold. Its entries' IDs. */
    QUEUE_LIST_WAITERS = 'q',              /* name: the key; owner: its database */
    QUEUE_WAKEUP_WAITERS = 'p',            /* name: the key; owner: the queue's id (wakeup.c) */
    QUEUE_WAKEUP_IDS = WAITS_MARK_WAKEUPS, /* name: the key; owner: its database. The ids of the key's queues. */
    QUEUE_SESSION_WAITS = 's',             /* owner: a session. That session's waits for keys. */
    QUEUE_SESSION_LOCKS = 'e',             /* owner: a session. The numbers of that session's lock names. */
    QUEUE_SESSION_KEYS = 'c',              /* owner: a session. The numbers of that session's ephemeral keys. */
};

struct row_queue {
    enum row_queue_kind kind;
    uint64_t owner;
    struct bytes name; /* Must not point into a row. */
};

uint32_t row_queue_length(struct op_context *cx, struct row_queue q);
/* These return 0 when there is no such token. */
uint64_t row_queue_first(struct op_context *cx, struct row_queue q);
uint64_t row_queue_last(struct op_context *cx, struct row_queue q);
/* Token 0 comes before the first. */
uint64_t row_queue_next(struct op_context *cx, struct row_queue q, uint64_t token);

/* For walks: is this the key of the head of a queue of this kind? ret->name points into the key. */
bool row_queue_is_head(struct bytes key, enum row_queue_kind kind, struct row_queue *ret);
/* The bytes with which the keys of all rows of an owner's queues begin. The first of them is the kind. */
#define ROW_QUEUE_PREFIX_BYTES 9
void row_queue_prefix(enum row_queue_kind kind, uint64_t owner, uint8_t ret[ROW_QUEUE_PREFIX_BYTES]);

void row_queue_push(struct op_context *cx, struct row_queue q, uint64_t token);
/* Does nothing when the token is not in the queue. */
void row_queue_remove(struct op_context *cx, struct row_queue q, uint64_t token);

/* Checks the links (invariants.h), and returns the length. */
uint32_t row_queue_check_invariants(struct invariants *c, struct row_queue q);
