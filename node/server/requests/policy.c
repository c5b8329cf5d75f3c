/* policy.c - see policy.h. */
#include "node/server/requests/pipeline.h"
#include "store/base/minmax.h"
#include "store/ops/op_table.h"

#define CHEAP_BYTES_MAX (16u << 10) /* A longer command may be heavy. */
#define CAREFUL_IN_FLIGHT 6         /* Batches of cheap writes. One of heavy writes may leave in addition. */
#define LONG_LINK_US 1000           /* Over a shorter link, fewer and larger batches of reads are better. */
#define PACED_COMMIT_US 50000
#define NEVER UINT64_MAX

static_assert(POLICY_IN_FLIGHT_MAX < BATCH_CUT_SKIP, "a cut must cancel all batches in flight");

/* ---- Which requests ---- */

static enum ready_queue write_queue(const struct pipeline *p, const struct request *r, bool is_careful)
{
    if (is_careful && (r->command_len > CHEAP_BYTES_MAX || op_may_be_heavy(r->op)))
        return p->is_slow ? READY_SLOW : READY_HEAVY;
    if (p->is_deferred)
        return READY_DEFERRED;
    if (r->op == OP_SESSION_KEEPALIVE || p->calls == NULL)
        return READY_UPKEEP;
    return r->command_len * p->n_pending > CHEAP_BYTES_MAX ? READY_BULK : READY_WRITES;
}

/* Each path keeps its order, but a request on one could overtake a request on another. */
enum ready_queue policy_queue(const struct pipeline *p, bool is_careful)
{
    const struct request *r = p->first_queued;
    if (p->first != NULL && p->first->state == REQUEST_DONE)
        return READY_REPLIES;
    if (r == NULL || p->long_read.request != NULL)
        return READY_NONE;
    enum request_path path = r->path == PATH_UNLOGGED_READ ? PATH_READ : r->path;
    if (r->path == PATH_READ && p->n_sent > 0 && p->sent_path == PATH_LOG)
        path = PATH_LOG;
    if (p->n_sent > 0 && path != p->sent_path)
        return READY_NONE;
    return path == PATH_LOG ? write_queue(p, r, is_careful) : path == PATH_READ ? READY_READS : READY_STALE_READS;
}

bool policy_is_full(size_t n, size_t bytes, double command_us, size_t window_bytes)
{
    return n >= BATCH_COMMANDS_MAX || bytes >= BATCH_BYTES_MAX || 4 * bytes >= window_bytes ||
           (double)n * command_us >= BATCH_APPLY_US;
}

/* ---- When ---- */

/* An entry costs as much as dozens of commands, and would wait for the fsync of the entry before it anyway. So writes
 * gather while an earlier batch is in flight, but not until its reply, which comes late over a long link. */
static uint64_t gathered_at_us(const struct write_facts *f)
{
    uint64_t gap_us = MAX(POLICY_GATHER_US, f->commit_us / POLICY_BATCHES_PER_COMMIT);
    bool are_few = f->n_in_flight < POLICY_FEW_IN_FLIGHT;
    if (are_few && f->queued_bytes >= BATCH_LARGE_BYTES)
        return 0;
    if (!are_few && f->n_in_flight > f->commit_us / gap_us)
        return NEVER;
    return MAX(f->n_in_flight > 0 ? f->last_sent_us + gap_us : 0, f->collects_until_us);
}

/* Normally all writes share their batches. What is in flight is limited, because a new client waits behind all of it. */
static uint64_t usual_at_us(const struct write_facts *f, unsigned queues)
{
    bool is_full = policy_is_full(f->n_queued, f->queued_bytes, f->command_us, f->window_bytes);
    bool are_few = f->n_in_flight < POLICY_FEW_IN_FLIGHT;
    if (f->n_in_flight >= POLICY_IN_FLIGHT_MAX)
        return NEVER;
    if (!are_few && f->apply_us_in_flight >= POLICY_APPLY_US_IN_FLIGHT)
        return NEVER;
    if (is_full)
        return 0;
    return MAX(gathered_at_us(f), queues == READY_BIT(READY_DEFERRED) ? f->deferred_until_us : 0);
}

/* Entries are applied in order, so a cheap write waits for every heavy one before it. Cheap writes therefore leave
 * first and at once, and only one batch of possibly heavy writes is in flight. A heavy write takes the cheap ones after
 * it along, or a pipeline that alternates would need two batches for each pair. */
static struct write_plan careful_plan(const struct write_facts *f, unsigned cheap)
{
    if ((f->queues & cheap) != 0 && f->n_in_flight < CAREFUL_IN_FLIGHT)
        return (struct write_plan){0, cheap, cheap};
    if ((f->queues & READY_HEAVY_BITS) == 0 || f->is_flooded || f->has_heavy_in_flight ||
        f->n_in_flight > CAREFUL_IN_FLIGHT)
        return (struct write_plan){NEVER};
    return (struct write_plan){f->heavy_at_us, READY_HEAVY_BITS, cheap};
}

/* Renewals pass a full window, and so do a few batches of small writes. One batch of bulk writes is always allowed, so
 * that small writes cannot starve them. */
static unsigned admitted_queues(const struct write_facts *f)
{
    if (f->is_flooded)
        return READY_RENEWAL_BITS;
    if (f->bytes_in_flight < f->window_bytes)
        return READY_CHEAP_BITS;
    return READY_RENEWAL_BITS | (f->n_in_flight < POLICY_FEW_IN_FLIGHT ? READY_BIT(READY_WRITES) : 0) |
           (f->has_bulk_in_flight ? 0 : READY_BIT(READY_BULK));
}

/* Batches that leave together also return together, and the links idle in between. So while commits are slow, bulk
 * writes leave evenly, a little faster than one window per commit. */
static uint64_t bulk_at_us(const struct write_facts *f)
{
    if (f->commit_us < PACED_COMMIT_US || !f->has_bulk_in_flight)
        return 0;
    return f->last_bulk_us + f->commit_us * f->last_bulk_bytes / (f->window_bytes + f->window_bytes / 2);
}

struct write_plan policy_next_writes(const struct write_facts *f)
{
    unsigned cheap = admitted_queues(f), ready = f->queues & cheap;
    if (f->is_careful)
        return careful_plan(f, cheap);
    if (ready == READY_BIT(READY_BULK))
        return (struct write_plan){MAX(usual_at_us(f, ready), bulk_at_us(f)), cheap, cheap};
    return (struct write_plan){ready != 0 ? usual_at_us(f, ready) : NEVER, cheap, cheap,
                               (ready & READY_BIT(READY_BULK)) != 0 && !f->has_bulk_in_flight};
}

/* Reads never run on the leader and on this node at once. A later read of a pipeline could see the older state. */
bool policy_may_send_reads(const struct read_facts *f)
{
    if ((f->n_in_flight > 0 && f->way_before != f->way) || (f->way == BATCH_FORWARDED && f->has_reads_to_run))
        return false;
    if (f->way == BATCH_FORWARDED) /* After a partial reply, the leader runs the other batches in flight in vain. */
        return f->n_in_flight < (f->has_large_answers ? 1 : POLICY_FEW_IN_FLIGHT);
    if (f->way == BATCH_AWAITS_INDEX)
        return f->n_in_flight < (f->index_us >= LONG_LINK_US ? POLICY_IN_FLIGHT_MAX : POLICY_FEW_IN_FLIGHT);
    return true;
}
