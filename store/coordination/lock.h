/* lock.h - locks: who holds one, and who waits for it in what order.
 *
 * A request gets its token, a revision, when it arrives; requests are granted in that order, so the tokens of one
 * lock's holders only grow, and a token belongs to one request for ever. Plain locks are held by one, or by any number
 * that ask for a shared hold; with permits a lock is a semaphore. Nobody overtakes: while there is a queue, a newcomer
 * joins it. A hold ends when it is released, when its lease or its longest time is over, or with its session.
 *
 * From feature level 5, a request can name an owner. It waits in its session like any other request, but its hold
 * belongs to the owner's name, and does not end with the session. Later requests of that owner enter the same hold.
 * Each entry has an ID, so entering and leaving are idempotent. The hold ends when its last entry is left. */
#pragma once
#include "store/context/op.h"

#define LOCK_NAME_BYTES_MAX 512
#define LOCK_OWNER_BYTES_MAX 255
#define LOCK_ENTRIES_MAX 1024 /* Of an owner's hold. Further ones share an entry that cannot be left. */
/* The first lease of an owner's request that has waited without a connection. Its client may have died meanwhile. */
#define LOCK_UNCLAIMED_MS 10000
#define LOCK_QUEUE_MAX 20000 /* Waiters for one lock. */
#define LOCK_PERMITS_MAX 1000000
#define LOCK_REASON_BYTES_MAX 256
#define LOCK_MS_MAX (100ll * 365 * 86400 * 1000)

enum lock_standing {
    LOCK_GONE,    /* Neither holds nor waits (any more). */
    LOCK_WAITING, /* In the queue, or granted while it was absent (lock_absence.h). */
    LOCK_HELD,
};
/* Where the request with this token stands. ret_until_ms: until when on the replicated clock, ROW_NO_EXPIRY for ever;
 * untouched when it is gone. */
enum lock_standing lock_standing(struct rows *rows, struct bytes name, uint64_t token, int64_t *ret_until_ms);

/* When the request with this token was granted, on the replicated clock. 0: it does not hold the lock. */
uint64_t lock_granted_ms(struct rows *rows, struct bytes name, uint64_t token);

/* The length of the lock's queue. */
uint32_t lock_n_waiters(struct rows *rows, struct bytes name);
/* Would this OP_LOCK_ACQUIRE or OP_LOCK_REQUEST join a queue? False if it does not wait, or may be the holder's reentry. */
bool lock_request_queues(const struct command *c);

/* What a command asks of the lock c->args[0]: a hold that ends with the session, or else after the lease. */
struct lock_demand {
    uint64_t session;
    int64_t lease_ms;
    uint32_t permits; /* Of the whole semaphore. */
};
/* False: the command neither requests a lock nor extends an owner's lease, or is invalid. */
bool lock_demand_of(const struct command *c, struct lock_demand *ret);

struct lock;
/* As lock_load(), and then removes expired records and grants what can be granted. Call lock_save() afterwards. */
bool lock_open(struct op_context *cx, struct bytes name, struct lock *l);

/* A session has ended: free what it holds of this lock, and let its requests leave the queue. */
void lock_drop_session(struct op_context *cx, struct bytes name, uint64_t session);
/* The row of a record of a spread lock has expired: removes that holder or waiter. */
void lock_expire_record(struct op_context *cx, struct bytes name, uint64_t token);

/* Takes back the session's request, whether it waits or has been granted. Replies 1, or 0 if there is none. */
void lock_take_back(struct op_context *cx, struct bytes name, uint64_t session, uint64_t token);
/* OP_LOCK_LEAVE. */
void lock_leave(struct op_context *cx, const struct command *c);

/* Checks the lock in this row (invariants.h). */
void lock_check_invariants(struct invariants *c, const struct row *row);
