/* long_reads.h - reads that are too much work to be run in passing. Loop thread.
 *
 * The leader confirms such a read like any other, but returns its applied index instead of a result. The node that the
 * client is connected to then runs the read on its own state, once it has applied that index. So long reads never
 * queue up at the leader, and a change of leader does not restart them.
 *
 * KEYS and VLIST run in slices (store/key_scan.h). Any other long read runs in one step, followed by a pause.
 * The later reads of the same connection are held back meanwhile, and are then sent to the leader again. */
#pragma once
#include "node/server/requests/held.h"
#include "store/base/hashtable.h"

TAILQ_HEAD(long_read_list, long_read);

struct long_reads {
    struct hashtable by_conn;
    struct long_read_list list; /* In the order in which they get their next step. */
    size_t n_scans;
    uint64_t pause_until_us;
};

void long_reads_init(struct long_reads *l);
/* Takes over h, which is the oldest unanswered request of its connection. index: to be applied before it runs. */
void long_reads_add(struct requests *q, struct held *h, uint64_t index);
/* If the connection has a long read, the queue in which its later reads must wait; else NULL. */
struct held_queue *long_reads_queue_of(struct requests *q, const struct conn *conn);
/* Runs long reads for a few milliseconds. */
void long_reads_run(struct requests *q);
/* Would long_reads_run() do anything now? */
bool long_reads_are_ready(const struct requests *q);
/* A deadline fails a long read only if this node lags behind or the client has hung up. */
void long_reads_expire(struct requests *q, uint64_t now_ms);
/* Fails all of them. */
void long_reads_stop(struct requests *q);
