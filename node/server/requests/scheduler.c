/* scheduler.c - see scheduler.h. */
#include "node/server/requests/requests_internal.h"
#include <math.h>

#define SHARE_MAX 64            /* The requests that a pipeline may add to a batch before the next pipeline does. */
#define CAREFUL_US 1000000      /* After a cut. */
#define HEAVY_RETRY_US 10000    /* The state machine's pause has an unknown length. */
#define COMMAND_US_MIN 10.0     /* The next commands may have to read their rows from the disk. */
#define COMMAND_US_MAX 250.0    /* On an overloaded machine, a small batch is delayed as long as a large one. */
#define MEASURED_COMMANDS 100.0 /* At least, so that a few small batches do not hide a slow one. */

void scheduler_init(struct scheduler *s)
{
    for (size_t i = 0; i < READY_QUEUES; i++)
        TAILQ_INIT(&s->ready[i]);
    TAILQ_INIT(&s->busy);
    s->command_us = COMMAND_US_MIN;
    s->window_bytes = WINDOW_BYTES_MIN;
}

/* ---- Placing pipelines ---- */

static void enqueue(struct scheduler *s, struct pipeline *p, enum ready_queue to, bool is_first)
{
    if (p->queue != READY_NONE) {
        TAILQ_REMOVE(&s->ready[p->queue], p, queue_link);
        if (TAILQ_EMPTY(&s->ready[p->queue]))
            s->queues &= ~READY_BIT(p->queue);
    }
    p->queue = to;
    if (to == READY_NONE)
        return;
    s->queues |= READY_BIT(to);
    if (is_first)
        TAILQ_INSERT_HEAD(&s->ready[to], p, queue_link);
    else
        TAILQ_INSERT_TAIL(&s->ready[to], p, queue_link);
}

void scheduler_place(struct pipeline *p)
{
    struct scheduler *s = &p->requests->scheduler;
    enum ready_queue to = policy_queue(p, s->is_careful);
    if (to != p->queue)
        enqueue(s, p, to, false);
    if (p->is_busy == (p->n_pending > 0))
        return;
    p->is_busy = !p->is_busy;
    if (p->is_busy)
        TAILQ_INSERT_TAIL(&s->busy, p, busy_link);
    else
        TAILQ_REMOVE(&s->busy, p, busy_link);
    s->n_busy += p->is_busy ? 1 : (size_t)-1;
}

void scheduler_place_first(struct pipeline *p)
{
    scheduler_place(p);
    enqueue(&p->requests->scheduler, p, p->queue, true);
}

void scheduler_place_last(struct pipeline *p)
{
    scheduler_place(p);
    enqueue(&p->requests->scheduler, p, p->queue, false);
}

/* ---- Building batches ---- */

static bool is_full(const struct scheduler *s, const struct batch *b)
{
    return policy_is_full(b->n, b->bytes, b->is_write ? s->command_us : 0, b->is_write ? s->window_bytes : SIZE_MAX);
}

/* Adds the pipeline's next request, and those that follow it in one of the queues. False: out of memory. */
static bool take_share(struct scheduler *s, struct batch *b, struct pipeline *p, unsigned followers)
{
    bool ok;
    unsigned n = 0;
    if (p->queue != READY_DEFERRED && p->first_queued->begun_us < b->begun_us)
        b->begun_us = p->first_queued->begun_us;
    b->has_bulk |= p->queue == READY_BULK;
    do {
        ok = batch_add(b, p->first_queued);
    } while (ok && ++n < SHARE_MAX && !is_full(s, b) && (followers & READY_BIT(policy_queue(p, s->is_careful))) != 0);
    scheduler_place_last(p);
    return ok;
}

static struct pipeline *first_ready(const struct scheduler *s, unsigned queues)
{
    queues &= s->queues;
    return queues == 0 ? NULL : TAILQ_FIRST(&s->ready[__builtin_ctz(queues)]);
}

/* One of the queues must have a pipeline. If memory runs out, its next request fails, so that each call makes progress. */
static struct batch *build(struct scheduler *s, bool is_write, struct write_plan plan)
{
    struct batch *b = batch_new(is_write);
    struct pipeline *p = first_ready(s, plan.begins_with_bulk ? READY_BIT(READY_BULK) : plan.queues);
    while (b != NULL && p != NULL && take_share(s, b, p, plan.followers) && !is_full(s, b))
        p = first_ready(s, plan.queues);
    if (b != NULL && b->n > 0)
        return b;
    if (b != NULL)
        batch_close(b);
    pipeline_fail(first_ready(s, plan.queues)->first_queued, REQUEST_NO_MEMORY);
    return NULL;
}

static struct write_plan plan_writes(const struct requests *q)
{
    const struct scheduler *s = &q->scheduler;
    if ((s->queues & (READY_CHEAP_BITS | READY_HEAVY_BITS)) == 0)
        return (struct write_plan){UINT64_MAX};
    struct write_facts f = {.queues = s->queues,
                            .queued_bytes = s->queued_bytes,
                            .n_queued = s->n_queued,
                            .n_in_flight = q->writes.in_flight.n,
                            .window_bytes = s->window_bytes,
                            .is_careful = s->is_careful,
                            .is_flooded = admission_is_flooded(q),
                            .command_us = s->command_us,
                            .commit_us = q->writes.commit_us,
                            .collects_until_us = proposer_collects_until_us(q),
                            .deferred_until_us = q->deferral.until_us,
                            .heavy_at_us = s->heavy_at_us};
    for (const struct batch *b = batch_first(&q->writes.in_flight); b != NULL; b = TAILQ_NEXT(b, link)) {
        f.bytes_in_flight += b->bytes;
        f.apply_us_in_flight += b->n * fmax(s->command_us, s->measured_us);
        f.has_heavy_in_flight |= b->is_heavy;
        f.last_sent_us = b->first_sent_us;
        if (b->has_bulk) {
            f.has_bulk_in_flight = true;
            f.last_bulk_us = b->first_sent_us;
            f.last_bulk_bytes = b->bytes;
        }
    }
    return policy_next_writes(&f);
}

uint64_t scheduler_writes_at_us(const struct requests *q)
{
    return plan_writes(q).at_us;
}

struct batch *scheduler_next_writes(struct requests *q)
{
    struct scheduler *s = &q->scheduler;
    if (s->is_careful && (s->queues & READY_HEAVY_BITS) == 0 && now_us(q) >= s->careful_until_us)
        s->is_careful = false;
    if (s->n_queued > 0)
        s->window_bytes = writes_window_bytes(q);
    struct write_plan plan = plan_writes(q);
    if (plan.at_us == UINT64_MAX || (plan.at_us != 0 && plan.at_us > now_us(q)))
        return NULL;
    struct batch *b = build(s, true, plan);
    if (b != NULL)
        b->is_heavy = plan.queues == READY_HEAVY_BITS;
    return b;
}

struct batch *scheduler_next_reads(struct requests *q, enum ready_queue queue)
{
    const struct write_plan plan = {0, READY_BIT(queue), READY_BIT(queue)};
    return scheduler_has(&q->scheduler, queue) ? build(&q->scheduler, false, plan) : NULL;
}

/* ---- Learning ---- */

void scheduler_note_cut(struct requests *q, bool is_too_early)
{
    struct scheduler *s = &q->scheduler;
    s->heavy_at_us = now_us(q) + (is_too_early ? HEAVY_RETRY_US : 0);
    s->careful_until_us = s->heavy_at_us + CAREFUL_US;
    if (s->is_careful)
        return;
    s->is_careful = true;
    for (struct pipeline *p = TAILQ_FIRST(&s->busy); p != NULL; p = TAILQ_NEXT(p, busy_link))
        scheduler_place(p);
}

/* The work meter cuts heavy batches short, but it cannot see a slow disk or a busy machine. The estimate rises at once
 * but falls slowly, or a few fast batches would let seconds of work into flight. */
void scheduler_note_applied(struct scheduler *s, uint32_t n, uint64_t us)
{
    double kept = fmax(0.5, 1 - n / MEASURED_COMMANDS);
    s->applied_us = s->applied_us * kept + (double)us;
    s->n_applied = s->n_applied * kept + n;
    s->measured_us = s->applied_us / s->n_applied;
    double estimate_us = fmax(s->measured_us, s->command_us * 0.98);
    s->command_us = fmin(fmax(estimate_us, COMMAND_US_MIN), COMMAND_US_MAX);
}
