/* time_jumps.h - lets a running manual clock jump over the time in which nothing would happen, without harm to the
 * clients that are connected. For CLOCK SKIP and CLOCK ADVANCE LIVE. Loop thread. */
#pragma once
#include "store/base/buf.h"

struct cluster;

/* Zero-initialize. */
struct time_jumps {
    unsigned n_workers; /* So many workers are expected. The commands set it. */
    struct jump_delay {
        uint64_t what;     /* A number of struct pending_work. */
        uint64_t since_ms; /* It has been the same since this real time. */
    } offers, signals, workers;
};

struct time_jump {
    struct buf sessions; /* The u64 IDs of the sessions that the open connections have used. */
    struct buf blocked;  /* Pointers to their blocked requests. */
    int64_t max_ms;
    bool is_requested; /* It needs no waiting client and no timer. */
};

enum { TIME_JUMP_NOT_YET = -1, TIME_JUMP_NO_TIMER = -2 };

/* Jumps to the next timer, or by max_ms. Returns the length of the jump, or one of the codes above. The timers have
 * taken effect when the clock's n_finished has reached its present n_requested. */
int64_t time_jumps_try(struct cluster *c, const struct time_jump *j);
