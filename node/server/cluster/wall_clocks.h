/* wall_clocks.h - what a leader knows of the voters' wall clocks, and the offset of the cluster's Unix time
 * (store/records/job_time.h) that follows from them. An offset is a wall clock minus the replicated clock.
 *
 * The time moves forward only as far as a majority of the voters is ahead of it, and back only as far as a majority is
 * behind it. If all voters reply, that is their median. A minority of wrong clocks cannot move it. */
#pragma once
#include "raft/replica.h"

#define WALL_CLOCKS_DRIFT_MS 100 /* A smaller difference is not corrected. */

/* A clock was read at some moment between the request and the reply, so its offset is a range. A slow network or a
 * paused process widens the range, but never makes the clock look wrong. */
struct wall_reading {
    uint64_t node;
    uint64_t asked_ms; /* On the replicated clock. */
    int64_t least_ms, greatest_ms;
};

struct wall_clocks {
    struct wall_reading readings[REPLICA_MEMBERS_MAX];
};

/* The node read wall_ms between the replicated times asked_ms and now_ms. An impossible reading is ignored. */
void wall_clocks_note(struct wall_clocks *w, uint64_t node, uint64_t wall_ms, uint64_t asked_ms, uint64_t now_ms);

/* The Unix time that a majority of the voters has certainly reached, or own_us if that is within a second of it.
 * Readings of any age count. 0: no majority has one. */
uint64_t wall_clocks_reached_us(const struct wall_clocks *w, const uint64_t *voters, size_t n_voters, uint64_t own_us,
                                uint64_t now_ms);

struct wall_verdict {
    bool has_majority; /* A majority has recent readings. If not, the offset is unchanged. */
    bool is_agreed;    /* A majority of the clocks is within a second of the offset. */
    int64_t offset_ms;
};
struct wall_verdict wall_clocks_judge(const struct wall_clocks *w, const uint64_t *voters, size_t n_voters,
                                      int64_t offset_ms, uint64_t now_ms);
