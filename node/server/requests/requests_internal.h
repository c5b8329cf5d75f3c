/* requests_internal.h - the parts of struct requests, and helpers that the files of this directory share. */
#pragma once
#include "node/server/events/listeners.h"
#include "node/server/requests/admission.h"
#include "node/server/requests/barriers.h"
#include "node/server/requests/blocked.h"
#include "node/server/requests/deadlines.h"
#include "node/server/requests/deferral.h"
#include "node/server/requests/frames.h"
#include "node/server/requests/leader.h"
#include "node/server/requests/proposer.h"
#include "node/server/requests/quota.h"
#include "node/server/requests/reads.h"
#include "node/server/requests/route.h"
#include "node/server/requests/scheduler.h"
#include "node/server/requests/trace.h"
#include "node/server/requests/trials.h"
#include "node/server/requests/writes.h"
#include "raft/replica.h"
#include "store/base/little.h"

struct requests {
    struct requests_owner *owner;
    struct replica *replica; /* The owner's. */
    struct store *store;
    bool is_stopping;
    struct pipeline own; /* The writes of the node itself. */
    struct request *spares;
    struct admission admission;
    struct quota quota;
    struct deferral deferral;
    struct trials trials;
    struct scheduler scheduler;
    struct deadlines deadlines;
    struct route route;
    struct writes writes;
    struct proposer proposer;
    struct reads reads;
    struct long_reads long_reads;
    struct barriers barriers;
    struct trace trace;
    struct requests_stats stats;
};

static inline uint64_t now_ms(const struct requests *q)
{
    return q->owner->now_ms(q->owner->ctx);
}

static inline uint64_t now_us(const struct requests *q)
{
    return q->owner->now_us(q->owner->ctx);
}

static inline uint64_t clock_ms(const struct requests *q)
{
    return q->owner->clock_ms(q->owner->ctx);
}

static inline uint64_t elapsed(uint64_t from, uint64_t to)
{
    return to > from ? to - from : 0;
}

static inline void log_line(const struct requests *q, int level, const char *text)
{
    q->owner->log(q->owner->ctx, level, text);
}

/* The i-th u64 of a frame that is long enough. */
static inline uint64_t number_at(struct bytes frame, size_t i)
{
    return little_u64(frame.base + 8 * i);
}

static inline struct bytes bytes_after(struct bytes all, size_t len)
{
    return bytes_at(all.base + len, all.len - len);
}

/* Are these exactly n well-formed commands? */
static inline bool holds_commands(struct bytes commands, uint64_t n)
{
    for (size_t len; n > 0 && (len = command_span(commands.base, commands.len)) > 0; n--)
        commands = bytes_after(commands, len);
    return n == 0 && commands.len == 0;
}

/* Is the outcome this refusal, with a u64 as its detail? */
static inline bool is_notice(struct bytes outcome, enum refusal code, uint64_t *ret)
{
    struct outcome o;
    if (outcome.base[0] != OUTCOME_REFUSAL || outcome_next(outcome.base, outcome.len, &o) == 0 || o.n != code ||
        o.len != 8)
        return false;
    *ret = little_u64((const uint8_t *)o.bytes);
    return true;
}
