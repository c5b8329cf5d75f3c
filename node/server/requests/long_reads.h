/* long_reads.h - reads that are too much work to be run in a batch. Loop thread.
 *
 * The leader confirms such a read like any other, but returns its applied index instead of a result. The node that the
 * client is connected to then runs the read on its own state, once it has applied that index. So long reads never
 * queue up at the leader, and a change of leader does not restart them.
 *
 * KEYS and VLIST run in slices (store/key_scan.h). Any other long read first loads its rows from the disk in slices
 * (store/read_timer.h). It then runs in one step, followed by a pause.
 * The later requests of the same pipeline stay in the queue meanwhile, so a pipeline has at most one long read. */
#pragma once
#include "node/server/requests/request.h"
#include <sys/queue.h>

struct long_read {
    struct request *request; /* NULL: the pipeline has none. */
    TAILQ_ENTRY(long_read) link;
    uint64_t index;        /* To be applied before it runs. */
    struct key_scan *scan; /* While it runs in slices. */
    size_t held_bytes;     /* Of the rows that it has loaded. */
};

struct long_reads {
    TAILQ_HEAD(, long_read) list; /* In the order in which they get their next step. */
    size_t n, n_scans, held_bytes;
    uint64_t pause_until_us;
};

/* Makes a SENT read a LONG_READ. */
void long_reads_add(struct requests *q, struct request *r, uint64_t index);
/* For request_move(). */
void long_reads_remove(struct pipeline *p);
/* Runs long reads for a few milliseconds. */
void long_reads_run(struct requests *q);
/* Would long_reads_run() do anything now? */
bool long_reads_are_ready(const struct requests *q);
