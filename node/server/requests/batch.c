/* batch.c - checks each transition of a batch, and converts between requests and the bytes that are sent. */
#include "node/server/requests/requests_internal.h"
#include <assert.h>
#include <stdlib.h>

/* In addition, every state may become BATCH_DONE. */
static const bool transitions[BATCH_STATES][BATCH_STATES] = {
    [BATCH_NEW] = {[BATCH_SENT] = true,
                   [BATCH_CONFIRMING] = true,
                   [BATCH_AWAITS_INDEX] = true,
                   [BATCH_FORWARDED] = true,
                   [BATCH_STALE] = true},
    [BATCH_SENT] = {[BATCH_STRANDED] = true},
    [BATCH_STRANDED] = {[BATCH_SENT] = true},
    [BATCH_CONFIRMING] = {[BATCH_CONFIRMED] = true},
    [BATCH_AWAITS_INDEX] = {[BATCH_INDEXED] = true},
};

static void check_state(const struct batch *b)
{
    assert(b->n_answered + b->n_left <= b->n);
    if (b->state == BATCH_DONE) {
        assert(b->n_left == 0);
        return;
    }
    assert((b->state == BATCH_NEW) == (b->n_copies == 0));
    assert(b->state == BATCH_NEW || b->is_write == (b->state == BATCH_SENT || b->state == BATCH_STRANDED));
    assert(b->is_write ? b->n_answered == 0 && b->id != 0 : b->n_copies <= 1);
}

void batch_check(const struct batch *b)
{
    uint32_t n_left = 0;
    check_state(b);
    for (uint32_t i = 0; i < b->n; i++) {
        const struct request *r = b->requests[i];
        assert(r == NULL || (i >= b->n_answered && r->batch == b && r->slot == i));
        n_left += r != NULL;
    }
    assert(n_left == b->n_left);
}

void batch_move(struct batch *b, enum batch_state to)
{
    assert(to == BATCH_DONE || transitions[b->state][to]);
    b->n_copies += to != BATCH_DONE && (b->state == BATCH_NEW || b->state == BATCH_STRANDED);
    b->state = to;
    check_state(b);
}

struct batch *batch_new(bool is_write)
{
    struct batch *b = malloc(sizeof *b);
    if (b != NULL)
        *b = (struct batch){.is_write = is_write, .begun_us = UINT64_MAX};
    return b;
}

void batch_enlist(struct batch *b, struct batch_list *l)
{
    if (b->list != NULL) {
        TAILQ_REMOVE(&b->list->batches, b, link);
        b->list->n--;
    }
    b->list = l;
    if (l != NULL) {
        TAILQ_INSERT_TAIL(&l->batches, b, link);
        l->n++;
    }
}

/* ---- Requests ---- */

bool batch_add(struct batch *b, struct request *r)
{
    assert(b->state == BATCH_NEW);
    if (!vec_reserve(&b->requests, &b->cap, b->n + 1))
        return false;
    request_prefetch(r->next, sizeof *r);
    r->batch = b;
    r->slot = b->n++;
    r->pipeline->sent_path = b->is_write ? PATH_LOG : r->path == PATH_STALE_READ ? PATH_STALE_READ : PATH_READ;
    b->requests[r->slot] = r;
    b->n_left++;
    b->bytes += r->command_len;
    request_move(r, REQUEST_SENT);
    return true;
}

void batch_remove(struct batch *b, struct request *r)
{
    b->requests[r->slot] = NULL;
    b->n_left--;
    r->batch = NULL;
}

void batch_encode(const struct batch *b, struct buf *out)
{
    for (uint32_t i = b->n_answered; i < b->n; i++) {
        if (b->requests[i] != NULL)
            command_append(out, request_command(b->requests[i]));
        else
            command_add(out, OP_NOP, 0, NULL, 0, NULL, 0);
    }
}

bool batch_expects(const struct batch *b, uint64_t n, struct bytes outcomes)
{
    size_t at = 0, len;
    if (n > b->n - b->n_answered)
        return false;
    for (; n > 0 && (len = outcome_span(outcomes.base + at, outcomes.len - at)) > 0; n--)
        at += len;
    return n == 0 && at == outcomes.len;
}

void batch_answer(struct requests *q, struct batch *b, struct bytes outcomes, uint64_t now_us)
{
    struct request_result result = {.now_us = now_us,
                                    .batch = b,
                                    .write_seq = b->is_write ? b->id : 0,
                                    .is_fresh = !b->is_write && b->state != BATCH_FORWARDED};
    for (size_t at = 0; at < outcomes.len; at += result.outcome.len) {
        struct request *r = b->requests[b->n_answered++];
        request_prefetch(b->n_answered + 4 < b->n ? b->requests[b->n_answered + 4] : NULL, sizeof *r);
        result.outcome = bytes_at(outcomes.base + at, outcome_span(outcomes.base + at, outcomes.len - at));
        result.position = b->n_answered;
        if (r != NULL)
            pipeline_answer(r, &result);
        else if (b->is_write && result.outcome.base[0] == OUTCOME_LATER)
            blocked_withdraw(q, result.outcome);
    }
}

/* From the last to the first, so that the pipelines get their places in the scheduler back. */
void batch_requeue(struct batch *b, uint32_t from)
{
    for (uint32_t i = b->n; i > from && b->n_left > 0; i--)
        if (b->requests[i - 1] != NULL)
            pipeline_requeue(b->requests[i - 1]);
}

void batch_fail(struct batch *b, enum request_failure why)
{
    for (uint32_t i = 0; i < b->n; i++)
        if (b->requests[i] != NULL)
            pipeline_fail(b->requests[i], why);
}

void batch_close(struct batch *b)
{
    batch_requeue(b, 0);
    batch_move(b, BATCH_DONE);
    batch_enlist(b, NULL);
    blob_unref(b->last_copy);
    free(b->requests);
    free(b);
}

void batch_close_all(struct batch_list *l)
{
    for (struct batch *b = TAILQ_LAST(&l->batches, batches), *older; b != NULL; b = older) {
        older = TAILQ_PREV(b, batches, link);
        batch_close(b);
    }
}
