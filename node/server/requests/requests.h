/* requests.h - commands on their way: gathered, sent to the leader, answered in the order they came.
 * The border between connections and the cluster. A connection encodes a command into the gathering
 * batch and gets, later and exactly once for each, a call of answer() or fail() (conn_calls.h). Loop thread.
 *
 * Order. Writes of all connections form one queue, reads another; each is answered in its own order. A
 * connection keeps its own requests in order like this (conn.c): while it has unanswered writes, a read
 * is put into the write queue (it rides in the log); while it has unanswered reads, a write waits; local
 * commands wait until nothing is unanswered.
 *
 * Deadlines. A request that waits behind others of its connection has its time from the last of their answers on: so a
 * long pipeline is answered at the pace the cluster has, and one that has stopped is told of in time. */
#pragma once
#include "node/server/requests/phases.h"
#include "node/server/events/conn_calls.h"
#include "store/codec/command.h"
#include <stdbool.h>
#include <stdint.h>

struct requests;

enum requests_err {
    REQUESTS_EOVERLOADED = -1, /* The queue's bound is reached: -OVERLOADED, nothing queued. */
    REQUESTS_ENOSPC = -2,      /* Disk reserve used up: -MISCONF no space; reads and deletes still go. */
    REQUESTS_ENOMEM = -3,
    REQUESTS_ESTOPPING = -4, /* This node is shutting down. */
    REQUESTS_EHEALING = -5,  /* This node is without its state. */
    REQUESTS_ETOOLARGE = -6, /* No entry of the log could hold it. */
    REQUESTS_EFLOODED = -7,  /* The state file has yet to take too much: there is room soon, and then -OVERLOADED. */
    REQUESTS_EDIVERGED = -8, /* This node's state differs from another that may be the right one. */
};

/* The buffer into which the next write (or read) is to be encoded, with one command_add() and nothing else.
 * Then requests_write/read takes it in; if it refuses, it takes the command out again. */
struct buf *requests_write_buf(struct requests *q);
struct buf *requests_read_buf(struct requests *q);
/* Must the command go to requests_write()? Some scripts are tried as reads first, and some read-only ones are not. */
bool requests_needs_log(const struct requests *q, const struct command *c);
/* at: what command_add() returned. deadline_ms: on node_now_ms()'s clock. conn is kept referenced until answered. */
int requests_write(struct requests *q, struct conn *c, long at, uint64_t deadline_ms);
/* Does the write that was just taken in wait on purpose (deferral.h)? */
bool requests_are_deferred(const struct requests *q);
int requests_read(struct requests *q, struct conn *c, long at, uint64_t deadline_ms);
/* How many requests one connection may have under way now: as many as it likes, or when much waits to leave, few enough
 * that others have their turn soon. */
size_t requests_share(const struct requests *q);
/* Does the state file keep up, so that writes are taken in? */
bool requests_have_room(const struct requests *q);
/* Nothing has been answered for so long that requests are given up: whoever was held back for its share is not to wait
 * as long once more to be told the same. */
bool requests_stuck(const struct requests *q);
/* This node's state may be wrong, so the node must serve no data. */
bool requests_is_diverged(const struct requests *q);
/* A read from this node's own, possibly stale state (READONLY), answered before it returns, unless it
 * waits for a key or is a long read (long_reads.h). */
int requests_read_local(struct requests *q, struct conn *c, long at);

/* A request that waits (lock_waiters.h) for a connection that has closed; for CLIENT UNBLOCK; how many do. */
void requests_gone(struct requests *q, struct conn *c);
bool requests_unblock(struct requests *q, struct conn *c, bool with_error);
size_t requests_n_waiting(const struct requests *q);

/* Inside a connection's answer() and fail(): where the time has gone of the request that is being answered, which was
 * read at begun_us. */
void requests_phases(struct requests *q, uint64_t begun_us, struct phases *ret);
/* Inside a connection's answer(): the batch of the write that is being answered, and its position there, from 1. False:
 * no batch of writes is being answered. */
bool requests_answering_write(const struct requests *q, uint64_t *ret_seq, uint32_t *ret_position);
/* Inside a connection's answer(): has the read just run on this node's present state? */
bool requests_answering_fresh_read(const struct requests *q);
/* Now, for measuring; while a batch is answered it is the time at which that began. */
uint64_t requests_now_us(const struct requests *q);

/* The cause of the latest REQUESTS_ENOSPC or REQUEST_NO_SPACE. Both numbers are 0 if it was a full disk. */
struct exceeded_quota {
    uint64_t data_bytes, quota_bytes;
};
struct exceeded_quota requests_exceeded_quota(const struct requests *q);
