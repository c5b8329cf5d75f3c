/* reads_run.c - runs confirmed reads on this node's state, for its own clients and, on the leader, for other nodes. */
#include "node/server/requests/requests_internal.h"
#include "store/base/little.h"
#include "store/base/work.h"
#include <stdlib.h>
#include <string.h>

/* Replaces the outcome at offset `at`: the sender is to run that read itself (long_reads.h). */
static void leave_to_sender(struct requests *q, size_t at)
{
    uint8_t index[8];
    little_put_u64(index, store_applied(q->store));
    q->outcomes.len = at;
    outcome_refusal(&q->outcomes, REFUSAL_LONG_READ, index, sizeof index);
}

/* Runs the first of n reads (n > 0), and more until the reply or the time of this turn reaches its limit.
 * Returns how many; 0: they cannot be run. Reads that exceed what is left of the budget are left to their sender, if
 * the sender can run long reads. That moves all reads of a greedy connection behind those of the others. */
static uint32_t run_reads(struct requests *q, const uint8_t *commands, size_t len, uint32_t n, bool may_leave,
                          size_t reply_max, uint64_t clock_ms)
{
    uint32_t done = 0;
    uint64_t work = 0;
    struct store_read_result result = {0};
    q->outcomes.len = 0;
    q->outcomes.failed = false;
    for (bool is_last = false; !is_last && done < n && q->outcomes.len < REQUESTS_ANSWER_BYTES; done++) {
        bool checks_time = (done + 1) % REQUESTS_READ_LOOKS == 0 || result.work > q->budgets.free_read;
        is_last = checks_time && q->now_us(q->ctx) >= q->read_until_us;
        uint64_t limit = !may_leave ? WORK_COMMAND_MAX : is_last ? q->budgets.free_read : requests_read_limit(q, work);
        size_t at = q->outcomes.len;
        if (done % STORE_PREFETCH == 0)
            store_prefetch(q->store, commands, len);
        int rc = store_read_within(q->store, commands, len, clock_ms, limit, &q->outcomes, &result);
        if (rc != 0) {
            q->store_failed(q->ctx, rc);
            return 0;
        }
        if (may_leave && (result.work > limit || q->outcomes.len - at > reply_max))
            leave_to_sender(q, at);
        is_last = is_last || (!may_leave && result.work > q->budgets.reads);
        work += result.work;
        commands += result.used;
        len -= result.used;
    }
    return q->outcomes.failed ? 0 : done;
}

/* Memory for a large answer is not kept. */
static void trim_outcomes(struct requests *q)
{
    if (q->outcomes.cap > 2 * REQUESTS_ANSWER_BYTES)
        outcome_buf_release(&q->outcomes);
}

static void send_index(struct requests *q, const struct foreign_reads *f, bool ok)
{
    uint8_t head[24];
    little_put_u64(head, f->id);
    little_put_u64(head + 8, ok ? replica_share_commit(q->replica, f->from) : 0);
    little_put_u64(head + 16, q->clock_ms(q->ctx));
    if (ok)
        trace_tell_reads(q, f);
    replica_send(q->replica, f->from, PEER_INDEX, head, sizeof head, NULL, 0);
}

/* The origin asks again for what is left of it. */
static void send_results(struct requests *q, const struct foreign_reads *f, bool ok)
{
    uint8_t head[16];
    bool may_leave = store_level(q->store) >= LEVEL_THIRD;
    uint32_t done =
        ok ? run_reads(q, f->commands, f->len, f->n, may_leave, REQUESTS_SENT_READ_REPLY_MAX, q->clock_ms(q->ctx)) : 0;
    little_put_u64(head, f->id);
    little_put_u64(head + 8, done);
    if (done == 0) {
        replica_send(q->replica, f->from, PEER_READ_ANSWERS, head, sizeof head, NULL, 0);
        return;
    }
    struct blob *blob = blob_copy(q->outcomes.base, q->outcomes.len);
    trim_outcomes(q);
    if (blob == NULL)
        return; /* The origin asks again, or tells its clients. */
    trace_tell_reads(q, f);
    struct io_slice slice = {blob, 0, blob->len};
    replica_send(q->replica, f->from, PEER_READ_ANSWERS, head, sizeof head, &slice, 1);
    blob_unref(blob);
}

static void answer_foreign(struct requests *q, const struct foreign_reads *f, bool ok)
{
    if (f->n == 0)
        send_index(q, f, ok);
    else
        send_results(q, f, ok);
}

static void end_foreign(struct requests *q, bool ok)
{
    struct foreign_reads *f = q->foreign;
    q->foreign = f->next;
    if (q->foreign == NULL)
        q->foreign_last = &q->foreign;
    q->n_foreign--;
    answer_foreign(q, f, ok);
    free(f);
}

/* The time that reads measure a TTL against. A follower's own count lags, so it would report too much time left. */
static uint64_t clock_for(const struct requests *q, const struct batch *b)
{
    if (!b->by_index)
        return q->clock_ms(q->ctx);
    return b->clock_ms > store_clock_ms(q->store) ? b->clock_ms : store_clock_ms(q->store);
}

/* A piece of our own first batch. Pieces are read one after another: each is as fresh as the round promises. */
static void answer_own(struct requests *q)
{
    struct batch *b = q->round_reads.first;
    size_t at = b->waiters[b->n_answered].at;
    uint32_t done = run_reads(q, b->commands.base + at, b->commands.len - at, b->n - b->n_answered, true, SIZE_MAX,
                              clock_for(q, b));
    if (done == 0 && b->by_index) {
        reads_fall_back(q);
        batch_list_prepend(&q->unsent_reads, &q->round_reads);
        return;
    }
    q->reads_by_index += b->by_index ? done : 0;
    bool ok = done > 0 && batch_answer(q, b, false, done, q->outcomes.base, q->outcomes.len, q->now_us(q->ctx));
    trim_outcomes(q);
    if (ok && b->n_answered < b->n)
        return;
    batch_list_pop(&q->round_reads);
    if (!ok)
        batch_fail(q, b, false, REQUEST_NO_QUORUM);
    batch_free(q, b);
}

static bool has_foreign(const struct requests *q)
{
    return q->foreign != NULL && q->foreign->ready_us != 0;
}

static bool has_own(const struct requests *q)
{
    return q->round_reads.first != NULL && q->round_reads.first->ready_us != 0;
}

static bool has_confirmed(const struct requests *q)
{
    return has_foreign(q) || has_own(q);
}

bool route_has_reads(const struct requests *q)
{
    return has_confirmed(q) || long_reads_are_ready(q) || q->trials.has_moved;
}

/* Nobody's reads wait for all of another's. */
void reads_run(struct requests *q)
{
    if (!has_confirmed(q))
        return;
    q->read_until_us = q->now_us(q->ctx) + REQUESTS_READ_US;
    do {
        if (has_foreign(q))
            end_foreign(q, true);
        if (has_own(q))
            answer_own(q);
    } while (has_confirmed(q) && q->now_us(q->ctx) < q->read_until_us);
}

static void confirm(struct requests *q, uint64_t asked_us, uint64_t now_us, uint64_t *ready_us)
{
    if (*ready_us != 0)
        return;
    histogram_record(&q->round_times, now_us - asked_us);
    *ready_us = now_us;
}

void route_read_ready(struct requests *q, uint64_t ticket, bool ok)
{
    uint64_t now_us = q->now_us(q->ctx);
    if (!ok) {
        while (q->foreign != NULL && q->foreign->ticket <= ticket)
            end_foreign(q, false);
        batch_list_prepend(&q->unsent_reads, &q->round_reads);
        return;
    }
    for (struct foreign_reads *f = q->foreign; f != NULL && f->ticket <= ticket; f = f->next)
        confirm(q, f->asked_us, now_us, &f->ready_us);
    for (struct batch *b = q->round_reads.first; b != NULL && (b->by_index || b->seq <= ticket); b = b->next)
        confirm(q, b->routed_us, now_us, &b->ready_us);
    reads_run(q);
}

/* Takes over f. */
static void await_round(struct requests *q, struct foreign_reads *f)
{
    if (!requests_may_serve(q) || q->n_foreign >= REQUESTS_FOREIGN_MAX || replica_read(q->replica, &f->ticket) != 0) {
        answer_foreign(q, f, false);
        free(f);
        return;
    }
    *q->foreign_last = f;
    q->foreign_last = &f->next;
    q->n_foreign++;
}

void reads_receive_index_request(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    if (len < 16) {
        q->log(q->ctx, 1, "dropped a malformed read request from a peer");
        return;
    }
    struct foreign_reads request = {.from = from, .id = little_u64(payload), .asked_us = q->now_us(q->ctx)};
    if (requests_may_serve(q) && replica_read_confirmed_by(q->replica, from, little_u64(payload + 8))) {
        request.ready_us = request.asked_us;
        send_index(q, &request, true);
        return;
    }
    struct foreign_reads *f = malloc(sizeof *f);
    if (f == NULL)
        return;
    *f = request;
    await_round(q, f);
}

void reads_receive_request(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    if (len < 16)
        return;
    size_t bytes = len - 16, at = 0;
    uint64_t n = little_u64(payload + 8);
    if (n == 0 || n > REQUESTS_BATCH_COMMANDS) {
        q->log(q->ctx, 1, "dropped a malformed read request from a peer");
        return;
    }
    for (uint64_t i = 0; i < n; i++) {
        size_t span = at < bytes ? command_span(payload + 16 + at, bytes - at) : 0;
        if (span == 0) {
            q->log(q->ctx, 1, "dropped a malformed read request from a peer");
            return;
        }
        at += span;
    }
    struct foreign_reads *f = malloc(sizeof *f + bytes);
    if (f == NULL)
        return;
    *f = (struct foreign_reads){
        .from = from, .id = little_u64(payload), .n = n, .asked_us = q->now_us(q->ctx), .len = bytes};
    memcpy(f->commands, payload + 16, bytes);
    await_round(q, f);
}
