#include "store/codec/revision.h"

#define EPOCH_MS 1767225600000 /* 2026 */
#define REVISIONS_A_MS 100u    /* More than a cluster sustains; within the 14 digits of scripts until 2057. */

static uint64_t revision_at(int64_t ms)
{
    return ms > EPOCH_MS ? (uint64_t)(ms - EPOCH_MS) * REVISIONS_A_MS : 0;
}

/* A cluster is ahead of the clock for some hours after a restore. A copy from that time keeps its lead. */
static uint64_t lead_of(uint64_t revision, int64_t made_ms, int64_t now_ms)
{
    uint64_t then = revision_at(made_ms > EPOCH_MS && made_ms < now_ms ? made_ms : now_ms);
    return revision > then ? revision - then : 0;
}

uint64_t revision_after_restore(uint64_t revision, int64_t made_ms, int64_t now_ms)
{
    return revision_at(now_ms) + lead_of(revision, made_ms, now_ms) + REVISION_LEAP;
}

uint64_t revision_after_partial_restore(uint64_t revision, int64_t made_ms, int64_t now_ms)
{
    uint64_t lead = lead_of(revision, made_ms, now_ms);
    return revision_at(now_ms) + (lead > REVISION_LEAP ? lead : REVISION_LEAP);
}
