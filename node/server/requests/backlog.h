/* backlog.h - fair queueing of writes under overload. Loop thread.
 *
 * Normally writes are sent in the order of their arrival. The backlog takes over when one of this node's batches was
 * cut short for its work (store_apply()), or when batches have waited too long to be sent. Each connection then has a
 * queue of its own, and the connections are served round-robin: cheap commands first, and potentially heavy ones in
 * one batch at a time. Each connection's commands stay in order. */
#pragma once
#include "node/server/requests/held.h"
#include "store/base/hashtable.h"

#define BACKLOG_SHARE 500 /* Unanswered requests of one connection, while the backlog is active. */

/* The class of a connection's next command, in order of priority. */
enum backlog_class {
    BACKLOG_CHEAP,
    BACKLOG_VARIABLE, /* The cost depends on the stored values. */
    BACKLOG_PROGRAM,  /* A script or a transaction. */
    BACKLOG_SLOW,     /* Any command of a connection that has recently had a heavy one. */
    BACKLOG_EMPTY,    /* No command. The connection is remembered because it is slow. */
    BACKLOG_CLASSES
};

TAILQ_HEAD(flow_list, flow);

struct backlog_queue {
    bool active;
    struct hashtable by_conn;
    struct flow_list flows[BACKLOG_CLASSES];
    uint64_t heavy_at_us;     /* No potentially heavy batch is sent before this. */
    uint64_t active_until_us; /* The backlog stays active until then, even if it is empty. */
};

void backlog_init(struct backlog_queue *b);
/* The first batch in flight was cut short, and the commands that ran have been answered. Takes back all others that
 * are in flight. culprit: the connection of the last command that ran, or NULL; work: what that command took, or
 * 0 if the batch was cut before a command. */
void backlog_cut(struct requests *q, struct conn *culprit, uint64_t work);
/* This node has applied an entry from the node `origin`. */
void backlog_entry_applied(struct requests *q, uint64_t origin, uint64_t begun_us, uint64_t done_us);
/* Returns whether the backlog is active. If so, all unsent writes have moved into it. */
bool backlog_update(struct requests *q);
/* The batch to send next; NULL: none for now. */
struct batch *backlog_next_batch(struct requests *q);
/* Fails the requests whose deadlines have passed. */
void backlog_expire(struct requests *q, uint64_t now_ms, enum request_failure why);
/* Fails the requests of the clients that have none in flight. The node's own commands stay. */
void backlog_stop(struct requests *q);
void backlog_release(struct requests *q);
