/* barriers.h - waiting until this node's own state has every write that the cluster has acknowledged so far. A
 * barrier is a no-op in the log, shared by all that begin before the next batch leaves. It has no deadline: without a
 * leader it does not pass. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct requests;

/* Zero-initialise. */
struct barrier {
    struct barriers *queue; /* NULL: it is not waiting. */
    struct barrier *prev, *next;
    uint64_t seq; /* It passes when this node's batch with this sequence number is applied here. */
    bool has_passed;
    void (*passed)(struct barrier *b);
};

/* Zero-initialise, then set `requests`. */
struct barriers {
    struct requests *requests;
    struct barrier *first, *last; /* In the order of seq. */
    uint64_t posted_seq;          /* The number of the last barrier that began. */
    uint64_t cut_seq;             /* That of `requests` at the last poll. */
};

/* passed() is called once, from barriers_poll(), unless the barrier is cancelled first. */
void barrier_begin(struct barriers *all, struct barrier *b, void (*passed)(struct barrier *b));
/* Accepts a barrier that is not waiting. */
void barrier_cancel(struct barrier *b);
/* Call it once in each loop iteration, after entries were applied. */
void barriers_poll(struct barriers *all);
/* Cancels the barriers that are left. */
void barriers_release(struct barriers *all);
