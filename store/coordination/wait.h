/* wait.h - requests that are blocked until a list, a sorted set or a consumer group has something for them.
 *
 * A request that finds nothing joins the queue of each of its keys, in the order of the log. After a command that
 * supplies a key, its first waiters get an offer. For a list, the offer holds the elements, which are in no list
 * meanwhile (list_waiters.h). For the other types, the offer only wakes the waiter (wakeup.h).
 *
 * The waiter's node takes the offer with a command of its own, whose outcome is the client's reply. A waiter whose
 * client or node is gone takes nothing, and the elements remain for the next waiter. A node takes an offer at once. So
 * if an offer lapses, its node counts as gone, with all of its waiters. A request that began with ONCE belongs to its
 * session rather than to a node. */
#pragma once
#include "store/codec/outcome.h"
#include "store/types/list.h"

#define WAIT_QUEUE_MAX 20000 /* Waiters for one key. */
#define WAIT_KEYS_MAX 1024   /* Of one waiter. */
#define WAIT_OFFER_MS 5000   /* An offer stands so long. */
#define WAIT_MS_MAX (100ll * 365 * 86400 * 1000)

enum wait_kind { WAIT_FOR_LIST, WAIT_FOR_ZSET, WAIT_FOR_GROUP, WAIT_FOR_JOBS }; /* Stored in rows. */

/* What a waiter wants. */
struct wait {
    enum wait_kind kind;
    struct bytes group; /* For WAIT_FOR_GROUP. */
    bool moves;         /* To another list; else it pops. */
    enum list_where where, to_where;
    int64_t count;            /* Popping: how many at most. For a list, -1: one, answered alone. */
    const struct bytes *keys; /* That it waits for. */
    uint32_t n_keys;
    struct bytes to; /* Moving: where to. */
};
/* Returns true, after writing the refusal, if a new waiter would exceed a limit. */
bool wait_refuse_past_limits(struct op_context *cx, const struct wait *want);
/* Join the queues, and answer LATER, or a refusal. timeout_ms 0: for ever. */
void wait_begin(struct op_context *cx, const struct wait *want, int64_t timeout_ms);

/* Keys that have got elements in a command, noted until it is done. */
struct noted_keys {
    uint8_t *base; /* Of each its database (u8), u32 length and bytes. */
    size_t len, cap;
    uint32_t whole_databases; /* A bit for each database of which all keys with waiters have been noted. */
};
struct wait_ready {
    struct noted_keys lists, wakeups;
};
static inline bool wait_has_ready(const struct wait_ready *r)
{
    return r->lists.len > 0 || r->wakeups.len > 0 || (r->lists.whole_databases | r->wakeups.whole_databases) != 0;
}
void wait_ready_release(struct wait_ready *r);
/* A list has got elements. */
void wait_note(struct op_context *cx, struct bytes key);
/* Other keys have taken the place of all keys of this database. */
void wait_note_all(struct op_context *cx, unsigned database);
/* The command is done: offer what was noted. */
void wait_serve(struct op_context *cx);

/* Those end who wait at an earlier start of that node than `start`. */
void wait_drop_node(struct op_context *cx, uint64_t node, uint64_t start);
/* The session has ended. */
void wait_drop_session(struct op_context *cx, uint64_t session);
/* Call once, when the feature level reaches 3: puts the existing waiters into the queues of their sessions. */
void wait_index_sessions(struct op_context *cx);

enum wait_standing { WAIT_GONE, WAIT_QUEUED, WAIT_OFFERED };
/* ret_until_ms: until when on the replicated clock, ROW_NO_EXPIRY for ever; untouched when it is gone. */
enum wait_standing wait_standing(struct rows *rows, uint64_t token, int64_t *ret_until_ms);

/* OP_WAIT_LEAVE. */
void wait_leave(struct op_context *cx, const struct command *c);

/* Checks a row of SPACE_WAITS, if it is a waiter or the queue of a key (invariants.h). */
void wait_check_invariants(struct invariants *c, const struct row *row);
