/* reads_run.c - runs confirmed reads on this node's state, for its own clients and, on the leader, for other nodes. */
#include "node/server/requests/requests_internal.h"
#include "store/read_timer.h"
#include <stdlib.h>

#define PEER_REQUESTS_MAX 10000
/* A larger outcome would hold up the link. The origin runs such a read itself. */
#define SENT_OUTCOME_BYTES_MAX (BATCH_VALUE_BYTES_MAX + (1u << 20))

/* Replaces the outcome at offset `at`: the origin is to run that read as a long read. */
static void leave_to_origin(struct requests *q, size_t at)
{
    uint8_t index[8];
    little_put_u64(index, store_applied(q->store));
    q->reads.outcomes.len = at;
    outcome_refusal(&q->reads.outcomes, REFUSAL_LONG_READ, index, sizeof index);
}

/* Runs the first read, and more until the outcomes or the time of this loop iteration reach their limit. Returns how
 * many; 0: they cannot be run. A read that exceeds the rest of the budget or its time is left to its origin.
 * That moves all reads of a greedy connection behind those of the others. */
static uint32_t run_piece(struct requests *q, struct bytes commands, size_t outcome_max, uint64_t clock)
{
    const struct requests_budgets *budgets = &q->owner->budgets;
    struct outcome_buf *out = &q->reads.outcomes;
    struct store_read_result result = {0};
    struct read_timer timer = {0};
    uint64_t work = 0;
    uint32_t n = 0;
    out->len = 0;
    out->failed = false;
    for (bool is_last = false; !is_last && commands.len > 0 && out->len < READS_ANSWER_BYTES; n++) {
        bool checks_time =
            (n + 1) % READS_PER_CLOCK_CHECK == 0 || result.work > budgets->free_read || timer.has_used_disk;
        is_last = checks_time && now_us(q) >= q->reads.run_until_us;
        bool has_budget = !is_last && work + budgets->free_read < budgets->reads;
        uint64_t limit = has_budget ? budgets->reads - work : budgets->free_read;
        size_t at = out->len;
        if (n % STORE_PREFETCH == 0)
            store_prefetch(q->store, commands.base, commands.len);
        timer = (struct read_timer){requests_slice(q), READ_SHORT};
        timer.slice.length_us = is_last ? 0 : timer.slice.length_us;
        store_use_timer(q->store, &timer);
        int rc = store_read_within(q->store, commands.base, commands.len, clock, limit, out, &result);
        store_use_timer(q->store, NULL);
        if (rc != 0) {
            q->owner->store_failed(q->owner->ctx, rc);
            return 0;
        }
        if (result.work > limit || timer.has_stopped || out->len - at > outcome_max)
            leave_to_origin(q, at);
        work += result.work;
        commands = bytes_after(commands, result.used);
    }
    return out->failed ? 0 : n;
}

/* ---- Reads of this node ---- */

/* The time that reads measure a TTL against. A follower's own count lags, so it would report too much time left. */
static uint64_t clock_for(const struct requests *q, const struct batch *b)
{
    if (b->state != BATCH_INDEXED)
        return clock_ms(q);
    return b->clock_ms > store_clock_ms(q->store) ? b->clock_ms : store_clock_ms(q->store);
}

/* Runs and answers the next piece of a batch. Each piece is at least as fresh as the confirmation requires. */
static void run_own(struct requests *q, struct batch *b)
{
    struct reads *r = &q->reads;
    r->commands.len = 0;
    r->commands.failed = false;
    batch_encode(b, &r->commands);
    uint32_t n = r->commands.failed ? 0 : run_piece(q, buf_bytes(&r->commands), SIZE_MAX, clock_for(q, b));
    if (n == 0 && b->state == BATCH_INDEXED) {
        reads_fall_back(q);
        batch_close_all(&r->ready);
        return;
    }
    q->stats.reads_by_index += b->state == BATCH_INDEXED ? n : 0;
    if (n > 0)
        batch_answer(q, b, bytes_at(r->outcomes.base, r->outcomes.len), now_us(q));
    else if (!store_is_damaged(q->store))
        batch_fail(b, REQUEST_NO_MEMORY);
    else
        batch_fail(b, b->state == BATCH_STALE ? REQUEST_HEALING : REQUEST_NO_QUORUM);
    if (b->n_left == 0 || b->state == BATCH_STALE)
        batch_close(b);
}

static void run_stale(struct requests *q)
{
    struct batch *b = scheduler_next_reads(q, READY_STALE_READS);
    if (b == NULL)
        return;
    trace_sent(q, b);
    b->ready_us = b->sent_us;
    batch_move(b, BATCH_STALE);
    run_own(q, b);
}

/* ---- Reads of other nodes ---- */

/* The origin asks again for the reads that this piece leaves out, or after a timeout if memory runs out here. */
static void send_outcomes(struct requests *q, const struct peer_reads *p, bool ok)
{
    uint32_t n = ok ? run_piece(q, bytes_at(p->commands, p->len), SENT_OUTCOME_BYTES_MAX, clock_ms(q)) : 0;
    struct blob *payload = n > 0 ? blob_copy(q->reads.outcomes.base, q->reads.outcomes.len) : NULL;
    if (payload != NULL)
        trace_send_read_times(q, p);
    if (payload != NULL || n == 0)
        route_send(q, p->from, PEER_READ_ANSWERS, (uint64_t[]){p->id, n}, 2, payload);
    blob_unref(payload);
}

static void send_index(struct requests *q, const struct peer_reads *p, bool ok)
{
    uint64_t index = ok ? replica_share_commit(q->replica, p->from) : 0;
    if (ok)
        trace_send_read_times(q, p);
    route_send(q, p->from, PEER_INDEX, (uint64_t[]){p->id, index, clock_ms(q)}, 3, NULL);
}

/* Frees p. ok: this node's leadership is confirmed. */
static void answer_peer(struct requests *q, struct peer_reads *p, bool ok)
{
    (p->n == 0 ? send_index : send_outcomes)(q, p, ok);
    free(p);
}

static struct peer_reads *take_first_of_peers(struct reads *r)
{
    struct peer_reads *p = STAILQ_FIRST(&r->of_peers);
    STAILQ_REMOVE_HEAD(&r->of_peers, link);
    r->n_of_peers--;
    return p;
}

void reads_receive_request(struct requests *q, uint64_t from, uint8_t kind, struct bytes frame)
{
    uint64_t n = kind == PEER_READS && frame.len >= 16 ? number_at(frame, 1) : 0;
    if (frame.len < 16 ||
        (kind == PEER_READS && (n == 0 || n > BATCH_COMMANDS_MAX || !holds_commands(bytes_after(frame, 16), n)))) {
        log_line(q, 1, "dropped a malformed read request from a peer");
        return;
    }
    size_t len = n > 0 ? frame.len - 16 : 0;
    struct peer_reads *p = malloc(sizeof *p + len);
    if (p == NULL)
        return;
    *p = (struct peer_reads){.from = from, .id = number_at(frame, 0), .n = n, .asked_us = now_us(q), .len = len};
    memcpy(p->commands, frame.base + 16, len);
    if (n == 0 && requests_may_serve(q) && replica_read_confirmed_by(q->replica, from, number_at(frame, 1))) {
        p->ready_us = p->asked_us;
        answer_peer(q, p, true);
    } else if (!requests_may_serve(q) || q->reads.n_of_peers >= PEER_REQUESTS_MAX ||
               replica_read(q->replica, &p->ticket) != 0) {
        answer_peer(q, p, false);
    } else {
        STAILQ_INSERT_TAIL(&q->reads.of_peers, p, link);
        q->reads.n_of_peers++;
    }
}

/* ---- Taking turns ---- */

static bool has_ready_peer(const struct reads *r)
{
    return r->n_of_peers > 0 && STAILQ_FIRST(&r->of_peers)->ready_us != 0;
}

bool reads_are_ready(const struct requests *q)
{
    return has_ready_peer(&q->reads) || q->reads.ready.n > 0 || scheduler_has(&q->scheduler, READY_STALE_READS);
}

void reads_run(struct requests *q)
{
    struct reads *r = &q->reads;
    if (!reads_are_ready(q))
        return;
    r->run_until_us = now_us(q) + READS_RUN_US;
    do {
        if (has_ready_peer(r))
            answer_peer(q, take_first_of_peers(r), true);
        if (r->ready.n > 0)
            run_own(q, batch_first(&r->ready));
        run_stale(q);
    } while (reads_are_ready(q) && now_us(q) < r->run_until_us);
    if (r->outcomes.cap > 2 * READS_ANSWER_BYTES)
        outcome_buf_release(&r->outcomes);
    if (r->commands.cap > 2 * BATCH_BYTES_MAX)
        buf_release(&r->commands);
}

static void confirm(struct requests *q, uint64_t ticket)
{
    uint64_t at_us = now_us(q);
    for (struct peer_reads *p = STAILQ_FIRST(&q->reads.of_peers); p != NULL && p->ticket <= ticket;
         p = STAILQ_NEXT(p, link)) {
        if (p->ready_us == 0) {
            p->ready_us = at_us;
            histogram_record(&q->stats.round_times, at_us - p->asked_us);
        }
    }
    for (struct batch *b;
         (b = batch_first(&q->reads.in_flight)) != NULL && b->state == BATCH_CONFIRMING && b->id <= ticket;) {
        b->ready_us = at_us;
        histogram_record(&q->stats.round_times, at_us - b->sent_us);
        batch_move(b, BATCH_CONFIRMED);
        batch_enlist(b, &q->reads.ready);
    }
}

void requests_read_ready(struct requests *q, uint64_t ticket, bool ok)
{
    struct reads *r = &q->reads;
    barriers_read_ready(q, ticket, ok);
    if (ok) {
        confirm(q, ticket);
        reads_run(q);
        return;
    }
    while (r->n_of_peers > 0 && STAILQ_FIRST(&r->of_peers)->ticket <= ticket)
        answer_peer(q, take_first_of_peers(r), false);
    if (r->in_flight.n > 0 && batch_first(&r->in_flight)->state == BATCH_CONFIRMING)
        batch_close_all(&r->in_flight);
}

void reads_release(struct reads *r)
{
    batch_close_all(&r->in_flight);
    batch_close_all(&r->ready);
    while (r->n_of_peers > 0)
        free(take_first_of_peers(r));
    buf_release(&r->commands);
    outcome_buf_release(&r->outcomes);
}
