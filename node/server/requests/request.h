/* request.h - one command of a client, from its arrival until its reply. Loop thread.
 *
 *     state      event                                                               next state
 *     NEW        it is submitted                                                     QUEUED
 *                it is rejected, for example because the queue is full               DONE
 *     QUEUED     the scheduler puts it into a batch                                  SENT
 *                its deadline passes, or the node shuts down                         DONE
 *     SENT       its outcome arrives, or its deadline passes                         DONE
 *                a cut has skipped it (batch.h), or it is a read to be sent again    QUEUED
 *                it is a read that takes too long for a batch                        LONG_READ
 *                its outcome says that it must wait, for example for a lock          BLOCKED
 *     LONG_READ  it has run on this node, or it fails                                DONE
 *                it is a script that turns out to write                              QUEUED
 *                it must wait for a key                                              BLOCKED
 *     BLOCKED    the wait ends                                                       DONE
 *                an element is offered to it, which it must take through the log     QUEUED
 *     DONE       all earlier requests of its connection have had their replies       (freed)
 *
 * A request is pending while it is QUEUED, SENT or a LONG_READ. Only then does it have a deadline, and count against
 * the limit of the queue. A write returns to QUEUED only if it cannot have had an effect, so none is applied twice. */
#pragma once
#include "node/server/events/waiter_calls.h"
#include "store/codec/command.h"

struct requests;

enum request_state {
    REQUEST_NEW,
    REQUEST_QUEUED,
    REQUEST_SENT,
    REQUEST_LONG_READ,
    REQUEST_BLOCKED,
    REQUEST_DONE,
    REQUEST_STATES
};

enum request_path {
    PATH_LOG,           /* A write. */
    PATH_READ,          /* A linearizable read. Behind a write of its connection, it follows that write into the log. */
    PATH_UNLOGGED_READ, /* The same, but it waits for the reply to that write instead. */
    PATH_STALE_READ,    /* A read of this node's own state, after READONLY. */
};

enum request_wait { WAITS_FOR_NOTHING, WAITS_FOR_LOCK, WAITS_FOR_ELEMENT, WAITS_FOR_KEY };

/* Requests are counted by a hash of their user's name. Two users with the same slot count as one. */
#define REQUEST_USER_SLOTS 1024

struct request {
    /* The connection sets these fields before it submits the request. */
    struct buf bytes; /* The encoded command, followed by the note: the arguments for the slow log. */
    size_t command_len;
    enum request_path path;
    bool may_block;                /* It becomes true when the request blocks. */
    bool is_timed;                 /* It becomes false when the request waits on purpose. */
    uint64_t begun_us;             /* When it was read. */
    const struct command_row *row; /* Only the connection uses the row and the note. */

    enum request_state state;
    enum command_op op;  /* The op inside any ONCE or GUARD. */
    unsigned user_slot;  /* That of its pipeline on its arrival. */
    size_t growth_bytes; /* quota_estimate_growth() */
    struct pipeline *pipeline;
    struct request *next; /* In the pipeline. */
    uint64_t serial;      /* Its position among all requests of the pipeline, from 1. */
    uint64_t deadline_ms;
    uint64_t leaderless_us;       /* trace_leaderless_us() at its arrival. */
    struct batch *batch;          /* While it is SENT, */
    uint32_t slot;                /* and its place there. */
    enum request_wait wait;       /* While it is BLOCKED, */
    uint64_t token;               /* and its token in the queue of a lock or a list. */
    enum request_failure failure; /* While it is DONE. Without a failure, `bytes` then holds the outcome. */
};

/* How a request has ended. */
struct request_result {
    enum request_failure failure;
    struct bytes outcome;      /* One complete value, unless the request has failed. */
    uint64_t now_us;           /* When it ended. */
    const struct batch *batch; /* The batch in which it ended, or NULL. */
    uint64_t write_seq;        /* If that is a batch of writes, its sequence number, and otherwise 0; */
    uint32_t position;         /* and the request's position there, from 1. */
    bool is_fresh;             /* It is a read that has just run on this node's present state. */
};

/* Returns a request for pipeline_submit(), which must follow. NULL: out of memory. */
struct request *request_new(struct requests *q);

static inline struct bytes request_command(const struct request *r)
{
    return bytes_at(r->bytes.base, r->command_len);
}

static inline struct bytes request_note(const struct request *r)
{
    return bytes_at(r->bytes.base + r->command_len, r->bytes.len - r->command_len);
}

static inline bool request_is_pending(const struct request *r)
{
    return r->state == REQUEST_QUEUED || r->state == REQUEST_SENT || r->state == REQUEST_LONG_READ;
}

/* ---- For this module ---- */

/* The only function that changes the state. It leaves the pipeline's place in the scheduler to the caller. */
void request_move(struct request *r, enum request_state to);
/* Makes a SENT read or a LONG_READ a write. */
void request_require_log(struct request *r);
/* Asserts the request's invariants. */
void request_check(const struct request *r);
/* A thousand requests in flight do not stay in the CPU's cache. `memory` may be NULL. */
static inline void request_prefetch(const void *memory, size_t len)
{
    for (size_t at = 0; memory != NULL && at < len + 64; at += 64)
        __builtin_prefetch((const char *)memory + at, 1);
}

/* Keeps the memory for another request, until request_free_spares(). */
void request_free(struct requests *q, struct request *r);
void request_free_spares(struct requests *q);
