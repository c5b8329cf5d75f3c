/* manual_clock.h - the clock of a single node that moves only on request (the setting manual_clock).
 *
 * It replaces the count of clock.h, so the log and the state are those of any other node. The Unix time is the
 * replicated clock plus a constant offset. Timers that concern the machine, such as request deadlines and flushes,
 * keep using the real clock. With manual_clock_runs, the clock also runs at the real pace between advances, and the
 * timeouts of blocked requests count only real time. Loop thread. */
#pragma once
#include "node/server/cluster/time_jumps.h"
#include <stdint.h>

struct cluster;

struct manual_clock {
    bool is_on, runs;
    int64_t offset_ms; /* The Unix time minus the replicated clock. */
    uint64_t now_ms;   /* The state's clock counts instead if it is later, as it is after a restart. */
    uint64_t real_ms;  /* If the clock runs: the real time at which it showed now_ms. */
    uint64_t left_ms;  /* Requested, but not passed yet. */
    uint64_t stop_ms;  /* The earliest deadline that manual_clock_has_reached() was given. */
    uint64_t n_requested, n_finished;
    bool has_changes; /* The clock or the state has changed since the last no-op was queued. */
    bool wants_turn;  /* manual_clock_run() has work that no I/O will trigger. */
    struct time_jumps jumps;
};

/* Call it after cluster_open(), and set offset_ms before the loop runs. */
void manual_clock_start(struct cluster *c, bool runs);
uint64_t manual_clock_now_ms(const struct cluster *c);
int64_t manual_clock_unix_ms(const struct cluster *c);

/* The largest advance that keeps the Unix time within the calendar. */
int64_t manual_clock_advance_ms_max(const struct cluster *c);
/* Returns a ticket. The advance has finished when n_finished has reached the ticket. Concurrent advances add up. */
uint64_t manual_clock_advance(struct cluster *c, uint64_t ms);
/* An advance that stops at no deadline. Entries that are proposed after this call get the new time. */
void manual_clock_jump(struct cluster *c, uint64_t ms);
/* Has everything that is due taken effect, and is no advance and no request under way? */
bool manual_clock_is_idle(struct cluster *c);
/* Continues an advance. Call it in each turn of the loop, after entries have been applied. */
void manual_clock_run(struct cluster *c);
/* For a deadline that the cluster does not know. Call it in each turn of the loop, so that an advance stops there. */
bool manual_clock_has_reached(struct cluster *c, uint64_t deadline_ms);
