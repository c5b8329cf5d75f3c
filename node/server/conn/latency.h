/* latency.h - spikes by event, as Redis's latency monitor keeps them: for each event the last seconds in which it took
 * too long, and how long at worst. An event is a phase of requests, or all of a request. Loop thread. */
#pragma once
#include "node/server/requests/phases.h"
#include <stddef.h>

#define LATENCY_SAMPLES 160
#define LATENCY_COMMAND PHASES_N /* The event of whole requests. */
#define LATENCY_EVENTS (PHASES_N + 1)

struct latency_event {
    struct latency_sample {
        uint32_t wall_s, ms;
    } samples[LATENCY_SAMPLES]; /* A ring; the newest is at n - 1. */
    uint64_t n;
    uint32_t max_ms; /* Of all since it was reset. */
};

struct latency {
    struct latency_event events[LATENCY_EVENTS];
};

/* Several of one second count as the worst of them. */
void latency_note(struct latency *l, unsigned event, int64_t wall_s, uint64_t us);
/* True when there was something to forget. */
bool latency_reset(struct latency *l, unsigned event);
const char *latency_event_name(unsigned event);
/* How many samples are kept, and the i-th, oldest first. */
size_t latency_kept(const struct latency_event *e);
const struct latency_sample *latency_at(const struct latency_event *e, size_t i);
