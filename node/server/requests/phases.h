/* phases.h - what a request's time went to, from being read until its answer: stretches without holes or overlaps. */
#pragma once
#include <stdint.h>

enum phase {
    PHASE_QUEUE,       /* In this node, before it was first sent. */
    PHASE_LEADER,      /* Waiting for a leader: none was known, or another took over after it was sent. */
    PHASE_FORWARD,     /* On the way to the leader and back, and what the leader did not account for. */
    PHASE_SYNC,        /* Writes: until the leader's own disk had it, where the commit waited for that. */
    PHASE_REPLICATION, /* Until a majority had it: links, and the followers' disks. */
    PHASE_APPLY,       /* Being applied, and waiting for what was applied meanwhile. */
    PHASE_ROUND,       /* Reads: until the leader was known to lead still. */
    PHASE_READ,        /* Reads: looking into the state. */
    PHASES_N
};

struct phases {
    uint64_t us[PHASES_N];
};

const char *phase_name(enum phase phase);
/* The one that took longest. */
enum phase phases_longest(const struct phases *p);
