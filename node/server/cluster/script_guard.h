/* script_guard.h - protects the cluster from the scripts that this node runs. Loop thread.
 *
 * The guard measures how long a script has used the CPU, and how long it has waited. It also keeps a script that has
 * taken one node down, through a bug in Lua for example, from taking down the next. A node announces a script to its
 * peers before the first run, when a run becomes slow, and from the handler of a fatal signal. It announces the end of
 * such a run too. If the node is lost in between, its peers reject the script for SCRIPT_GUARD_BLOCK_MS.
 *
 * Requests wait while the leader, or a majority, runs scripts. If a run takes long, the guard extends the deadlines of requests. */
#pragma once
#include "store/script/script.h"
#include <stdatomic.h>

#define SCRIPT_GUARD_BLOCK_MS 30000
#define SCRIPT_GUARD_RUNS 32
#define SCRIPT_GUARD_PROVEN 1024

struct cluster;

/* Other threads may read the counters, and `sha` once `serial` has stopped changing. */
struct running_script {
    _Atomic uint64_t serial;   /* Grows when a script begins and when it ends, so it is odd while one runs. */
    _Atomic uint64_t progress; /* Grows while a script checks its time limit and can still be within it. */
    char sha[SCRIPT_SHA_LEN + 1];
};

struct script_guard {
    struct script_node node; /* For the store. */
    unsigned timeout_ms;
    /* Answers INFO and PUBSUB for a script. NULL: scripts cannot call them. */
    void (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n, struct outcome_buf *out);
    void *ask_ctx;

    struct running_script running;
    bool runs, is_announced;
    uint64_t begun_us, cpu_begun_us;      /* The monotonic clock and the thread's CPU clock, when the script began, */
    uint64_t sampled_us, sampled_cpu_us;  /* and at the last sample. */
    uint64_t proven[SCRIPT_GUARD_PROVEN]; /* Hashes of scripts that have run to their end in this process. */

    /* Runs that peers have announced and not ended. */
    struct announced_run {
        uint64_t peer; /* 0: the slot is free. */
        uint64_t term; /* In which the peer led; 0: it did not. */
        uint64_t heard_ms;
        bool is_lost; /* The link to the peer has been down since. */
        char sha[SCRIPT_SHA_LEN];
    } announced[SCRIPT_GUARD_RUNS];
};

void script_guard_open(struct cluster *c, unsigned timeout_ms);
/* Announces the running script, if there is one, and sends the frames at once. */
void script_guard_announce(struct cluster *c);
void script_guard_receive(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len);
void script_guard_link_down(struct cluster *c, uint64_t peer);
