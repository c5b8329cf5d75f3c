/* held.c - moves requests between batches and held.h, and keeps the counters of struct requests right. */
#include "node/server/requests/requests_internal.h"
#include <stdlib.h>
#include <string.h>

void held_no_memory(struct requests *q)
{
    q->store_failed(q->ctx, STORE_ENOMEM);
}

struct held *held_new(struct requests *q, const struct waiter *w, struct bytes command)
{
    struct held *h = malloc(sizeof *h + command.len);
    if (h == NULL)
        return NULL;
    *h = (struct held){.waiter = *w, .len = command.len};
    memcpy(h->command, command.base, command.len);
    q->bytes += h->len;
    return h;
}

static void held_free(struct requests *q, struct held *h)
{
    q->bytes -= h->len;
    free(h);
}

struct held *held_take(struct requests *q, struct batch *b, uint32_t i, bool writes)
{
    struct waiter *w = &b->waiters[i];
    if (w->conn == NULL && !w->own)
        return NULL;
    struct held *h = held_new(q, w, batch_command(b, i));
    if (h == NULL) {
        held_no_memory(q);
        batch_fail_one(q, b, w, writes, REQUEST_OVERLOADED);
        return NULL;
    }
    b->n_own -= w->own;
    b->n_dead++;
    w->conn = NULL;
    w->own = false;
    if (!writes)
        command_cancel(b->commands.base + w->at); /* The rest of the batch is still to be run. */
    return h;
}

static void take_reads_from(struct requests *q, struct batch *b, const struct conn *conn, struct held_queue *to)
{
    for (; b != NULL; b = b->next) {
        for (uint32_t i = b->n_answered; i < b->n; i++) {
            struct held *h = b->waiters[i].conn == conn ? held_take(q, b, i, false) : NULL;
            if (h != NULL)
                STAILQ_INSERT_TAIL(to, h, link);
        }
    }
}

void held_take_reads(struct requests *q, const struct conn *conn, struct held_queue *to)
{
    take_reads_from(q, q->round_reads.first, conn, to);
    take_reads_from(q, q->remote_reads.first, conn, to);
    take_reads_from(q, q->unsent_reads.first, conn, to);
    take_reads_from(q, q->gather_reads, conn, to);
}

void held_put_back(struct requests *q, struct held *h, struct batch *b, bool writes)
{
    if (b != NULL && batch_append(q, b, writes, &h->waiter, bytes_at(h->command, h->len)) == 0) {
        held_free(q, h);
        return;
    }
    held_no_memory(q);
    held_fail(q, h, writes, REQUEST_OVERLOADED);
}

void held_fail(struct requests *q, struct held *h, bool writes, enum request_failure why)
{
    struct waiter w = h->waiter;
    held_free(q, h);
    if (w.own) {
        q->waiting_own--;
        return;
    }
    --*(writes ? &q->waiting_writes : &q->waiting_reads);
    q->conns->fail(w.conn, w.refused ? w.refusal : why);
    q->conns->unref(w.conn);
}

void held_answer(struct requests *q, struct held *h, const uint8_t *outcome, size_t len)
{
    struct conn *conn = h->waiter.conn;
    if (outcome_is_refusal(outcome, len, REFUSAL_NEEDS_LOG)) {
        trials_move(q, h, bytes_at(outcome, len));
        return;
    }
    held_free(q, h);
    q->waiting_reads--;
    struct requests_answering others = q->answering;
    q->answering =
        (struct requests_answering){.now_us = q->now_us(q->ctx)}; /* The duration and its phases must agree. */
    requests_answer_read(q, conn, outcome, len);
    q->answering = others;
}
