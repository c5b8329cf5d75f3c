/* requests.h - commands on their way: gathered, sent to the leader, answered in the order they came.
 * The border between connections and the cluster. A connection encodes a command into the gathering
 * batch and gets, later and exactly once for each, requests' call of conn_answer() or conn_fail(). Loop thread.
 *
 * Order. Writes of all connections form one queue, reads another; each is answered in its own order. A
 * connection keeps its own requests in order like this (conn.c): while it has unanswered writes, a read
 * is put into the write queue (it rides in the log); while it has unanswered reads, a write waits; local
 * commands wait until nothing is unanswered.
 *
 * Deadlines. A request that waits behind others of its connection has its time from the last of their answers on: so a
 * long pipeline is answered at the pace the cluster has, and one that has stopped is told of in time. */
#pragma once
#include "node/cluster/phases.h"
#include "store/language/command.h"
#include <stdbool.h>
#include <stdint.h>

struct node;
struct conn;

/* Why a request has no outcome. reply.c has the words (COMMANDS: errors for cluster states). */
enum request_failure {
    REQUEST_NO_LEADER,           /* CLUSTERDOWN no leader: nothing was proposed within the deadline. */
    REQUEST_NO_QUORUM,           /* CLUSTERDOWN no quorum: a leader could not confirm that it still leads (reads). */
    REQUEST_NO_LINK,             /* TRYAGAIN: a leader is known, but there is no link to it; nothing was sent. */
    REQUEST_UNKNOWN,             /* UNKNOWN: proposed, and not known committed by the deadline. */
    REQUEST_NO_SPACE,            /* MISCONF: the leader's disk reserve is used up; nothing was appended. */
    REQUEST_STOPPING,            /* CLUSTERDOWN: this node is shutting down; nothing was sent. */
    REQUEST_UNBLOCKED,           /* UNBLOCKED: it waited for a lock, and this node can do so no longer. */
    REQUEST_UNBLOCKED_BY_CLIENT, /* UNBLOCKED: the same, and another client asked for it. */
    REQUEST_OVERLOADED,          /* OVERLOADED: it never left, for there was too much before it. */
};

enum requests_err {
    REQUESTS_EOVERLOADED = -1, /* The queue's bound is reached: -OVERLOADED, nothing queued. */
    REQUESTS_ENOSPC = -2,      /* Disk reserve used up: -MISCONF no space; reads and deletes still go. */
    REQUESTS_ENOMEM = -3,
    REQUESTS_ESTOPPING = -4, /* This node is shutting down. */
    REQUESTS_EHEALING = -5,  /* This node is without its state. */
    REQUESTS_ETOOLARGE = -6, /* No entry of the log could hold it. */
    REQUESTS_EFLOODED = -7,  /* The state file has yet to take too much: there is room soon, and then -OVERLOADED. */
};

/* The buffer into which the next write (or read) is to be encoded, with one command_add() and nothing else.
 * Then requests_write/read takes it in; if it refuses, it takes the command out again. */
struct command_buf *requests_write_buf(struct node *n);
struct command_buf *requests_read_buf(struct node *n);
/* at: what command_add() returned. deadline_ms: on node_now_ms()'s clock. conn is kept referenced until answered. */
int requests_write(struct node *n, struct conn *c, long at, uint64_t deadline_ms);
int requests_read(struct node *n, struct conn *c, long at, uint64_t deadline_ms);
/* How many requests one connection may have under way now: as many as it likes, or when much waits to leave, few enough
 * that others have their turn soon. */
size_t requests_share(const struct node *n);
/* Does the state file keep up, so that writes are taken in? */
bool requests_have_room(const struct node *n);
/* Nothing has been answered for so long that requests are given up: whoever was held back for its share is not to wait
 * as long once more to be told the same. */
bool requests_stuck(const struct node *n);
/* A read from this node's own, possibly stale state (READONLY), answered by conn_answer() before it returns, unless it
 * waits for a key. */
int requests_read_local(struct node *n, struct conn *c, long at);

/* A request that waits (lock_waiters.h) for a connection that has closed; for CLIENT UNBLOCK; how many do. */
void requests_gone(struct node *n, struct conn *c);
bool requests_unblock(struct node *n, struct conn *c, bool with_error);
size_t requests_n_waiting(const struct node *n);

/* Inside conn_answer() and conn_fail(): where the time has gone of the request that is being answered, which was read
 * at begun_us. */
void requests_phases(const struct node *n, uint64_t begun_us, struct phases *ret);
/* Now, for measuring; while a batch is answered it is the time at which that began. */
uint64_t requests_now_us(const struct node *n);

/* Provided by conn.c. One whole outcome value (checked), borrowed for the call. */
void conn_answer(struct conn *c, const uint8_t *outcome, size_t len);
void conn_fail(struct conn *c, enum request_failure why);
/* When the first of its unanswered requests is to be failed, reckoned from the answer before it. 0: there was none. */
uint64_t conn_turn_ends_ms(const struct conn *c);
/* What the connection is subscribed to says something; pattern: the one by which it hears it, or NULL. */
void conn_message(struct conn *c, const struct bytes *pattern, struct bytes channel, struct bytes message);
/* The answer to its last request comes later. False: there is nobody any more who would read it. */
bool conn_waits(struct conn *c);
struct conn *conn_ref(struct conn *c);
void conn_unref(struct conn *c);
