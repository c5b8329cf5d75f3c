/* request.c - checks each transition of a request, and keeps the counters that depend on its state. */
#include "node/server/requests/requests_internal.h"
#include <assert.h>
#include <stdlib.h>

#define OVERHEAD_BYTES 384    /* The struct and the smallest buffer, which count against the limit of the queue. */
#define SPARE_BYTES_MAX 4096u /* A larger buffer is not kept for another request. */

static const bool transitions[REQUEST_STATES][REQUEST_STATES] = {
    [REQUEST_NEW] = {[REQUEST_QUEUED] = true, [REQUEST_DONE] = true},
    [REQUEST_QUEUED] = {[REQUEST_SENT] = true, [REQUEST_DONE] = true},
    [REQUEST_SENT] = {[REQUEST_DONE] = true,
                      [REQUEST_QUEUED] = true,
                      [REQUEST_LONG_READ] = true,
                      [REQUEST_BLOCKED] = true},
    [REQUEST_LONG_READ] = {[REQUEST_DONE] = true, [REQUEST_QUEUED] = true, [REQUEST_BLOCKED] = true},
    [REQUEST_BLOCKED] = {[REQUEST_DONE] = true, [REQUEST_QUEUED] = true},
};

void request_check(const struct request *r)
{
    const struct pipeline *p = r->pipeline;
    assert((r->state == REQUEST_SENT) == (r->batch != NULL));
    assert((r->state == REQUEST_BLOCKED) == (r->wait != WAITS_FOR_NOTHING));
    assert((r->state == REQUEST_LONG_READ) == (p->long_read.request == r));
    assert(r->state != REQUEST_QUEUED || p->first_queued->serial <= r->serial);
    if (r->state != REQUEST_SENT)
        return;
    assert(r->batch->requests[r->slot] == r);
    assert(r->batch->is_write == (p->sent_path == PATH_LOG));
    assert((r->path == PATH_STALE_READ) == (p->sent_path == PATH_STALE_READ));
    assert(r->batch->is_write ? r->path == PATH_LOG || r->path == PATH_READ : r->path != PATH_LOG);
}

/* Adds the request to the counters if n is 1, and removes it if n is -1. */
static inline void count(const struct request *r, int64_t n)
{
    struct requests *q = r->pipeline->requests;
    if (!request_is_pending(r))
        return;
    r->pipeline->n_pending += (size_t)n;
    r->pipeline->n_sent += r->state == REQUEST_SENT ? (size_t)n : 0;
    q->admission.pending_bytes += (size_t)n * (r->bytes.len + OVERHEAD_BYTES);
    q->admission.user_bytes[r->user_slot] += (size_t)n * (r->bytes.len + OVERHEAD_BYTES);
    q->quota.growth_bytes[r->user_slot] += (uint64_t)n * r->growth_bytes;
    bool is_logged = (r->state == REQUEST_SENT ? r->pipeline->sent_path : r->path) == PATH_LOG;
    if (r->pipeline != &q->own)
        *(is_logged ? &q->stats.pending_writes : &q->stats.pending_reads) += (uint64_t)n;
    if (r->state == REQUEST_QUEUED && r->path == PATH_LOG) {
        q->scheduler.queued_bytes += (size_t)n * r->command_len;
        q->scheduler.n_queued += (size_t)n;
    }
}

static void update_first_queued(struct pipeline *p, struct request *moved)
{
    if (moved->state == REQUEST_QUEUED && (p->first_queued == NULL || moved->serial < p->first_queued->serial))
        p->first_queued = moved;
    while (p->first_queued != NULL && p->first_queued->state != REQUEST_QUEUED)
        p->first_queued = p->first_queued->next;
}

void request_move(struct request *r, enum request_state to)
{
    assert(transitions[r->state][to]);
    if (r->state == REQUEST_SENT)
        batch_remove(r->batch, r);
    else if (r->state == REQUEST_LONG_READ)
        long_reads_remove(r->pipeline);
    else if (r->state == REQUEST_BLOCKED)
        r->wait = WAITS_FOR_NOTHING;
    count(r, -1);
    r->state = to;
    count(r, 1);
    update_first_queued(r->pipeline, r);
    request_check(r);
}

void request_require_log(struct request *r)
{
    count(r, -1);
    r->path = PATH_LOG;
    count(r, 1);
}

/* ---- Memory ---- */

struct request *request_new(struct requests *q)
{
    struct request *r = q->spares;
    if (r == NULL)
        return calloc(1, sizeof *r);
    if ((q->spares = r->next) != NULL) {
        request_prefetch(q->spares->bytes.base, q->spares->bytes.len);
        request_prefetch(q->spares->next, sizeof *r);
    }
    *r = (struct request){.bytes = {.base = r->bytes.base, .cap = r->bytes.cap}};
    return r;
}

void request_free(struct requests *q, struct request *r)
{
    if (r->bytes.cap > SPARE_BYTES_MAX)
        buf_release(&r->bytes);
    r->next = q->spares;
    q->spares = r;
}

void request_free_spares(struct requests *q)
{
    for (struct request *r; (r = q->spares) != NULL; free(r)) {
        q->spares = r->next;
        buf_release(&r->bytes);
    }
}
