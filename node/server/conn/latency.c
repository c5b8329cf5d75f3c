/* latency.c - rings of samples. */
#include "node/server/conn/latency.h"
#include <string.h>

void latency_note(struct latency *l, unsigned event, int64_t wall_s, uint64_t us)
{
    struct latency_event *e = &l->events[event];
    uint64_t ms = us / 1000;
    struct latency_sample sample = {(uint32_t)wall_s, ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX};
    struct latency_sample *last = e->n > 0 ? &e->samples[(e->n - 1) % LATENCY_SAMPLES] : NULL;
    if (sample.ms > e->max_ms)
        e->max_ms = sample.ms;
    if (last == NULL || last->wall_s != sample.wall_s)
        e->samples[e->n++ % LATENCY_SAMPLES] = sample;
    else if (last->ms < sample.ms)
        last->ms = sample.ms;
}

bool latency_reset(struct latency *l, unsigned event)
{
    bool any = l->events[event].n > 0;
    memset(&l->events[event], 0, sizeof l->events[event]);
    return any;
}

const char *latency_event_name(unsigned event)
{
    return event == LATENCY_COMMAND ? "command" : phase_name((enum phase)event);
}

size_t latency_kept(const struct latency_event *e)
{
    return e->n < LATENCY_SAMPLES ? (size_t)e->n : LATENCY_SAMPLES;
}

const struct latency_sample *latency_at(const struct latency_event *e, size_t i)
{
    return &e->samples[(e->n - latency_kept(e) + i) % LATENCY_SAMPLES];
}
