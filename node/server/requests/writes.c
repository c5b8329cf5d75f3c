/* writes.c - applies each write exactly once, whoever leads.
 *
 * A batch gets the next sequence number when it is first sent, and stays in flight until its outcomes are known. The state
 * machine remembers the last number that it has applied for each node, and applies only the next one. A second copy of a
 * batch therefore has no effect, and neither has a batch whose predecessor is missing.
 *
 * When the leader changes:
 *
 * 1. route.c calls writes_strand(). Each batch in flight may be committed, may still commit, or may be lost.
 * 2. While there is no leader, nothing is sent, and new requests stay in their pipelines.
 * 3. writes_send() sends the stranded batches to the new leader in order, before any new batch.
 * 4. Whichever copy is applied first produces the outcomes, and writes_answer() passes them on. Clients see a pause.
 *
 * If a request's deadline passes meanwhile (deadlines.c), one that was never sent fails for certain. One that was sent
 * fails with REQUEST_UNKNOWN. It leaves its batch, so later copies have a no-op in its place, and the write is not sent
 * again long after its client has given up. REQUEST_UNKNOWN is also the result if this node receives a snapshot that
 * includes the batch, because a snapshot has no outcomes (writes_skip()). */
#include "node/server/requests/requests_internal.h"

#define CUT_BYTES 15      /* The size of an encoded REFUSAL_BATCH_CUT. */
#define HEAVY_WORK 100000 /* A command that took this much marks its pipeline as slow. */

/* ---- The window ---- */

size_t writes_window_bytes(const struct requests *q)
{
    uint64_t bytes = window_bytes(&q->writes.window, now_us(q));
    return bytes < POLICY_BYTES_IN_FLIGHT ? bytes : POLICY_BYTES_IN_FLIGHT;
}

static size_t bytes_in_flight(const struct writes *w)
{
    size_t bytes = 0;
    for (const struct batch *b = batch_first(&w->in_flight); b != NULL; b = TAILQ_NEXT(b, link))
        bytes += b->bytes;
    return bytes;
}

/* The batch was sent only once. It may have waited for one fsync to end, and then for its own. */
static void measure_commit(struct requests *q, const struct batch *b, uint64_t now_us)
{
    struct writes *w = &q->writes;
    w->commit_us = elapsed(b->sent_us, now_us);
    uint64_t disk_us = w->commit_us < WINDOW_QUEUE_US / 2 ? 0 : 2 * replica_sync_us_median(q->replica);
    window_note(&w->window, (struct window_sample){b->bytes_in_flight, w->commit_us, disk_us}, now_us);
}

/* ---- Sending ---- */

/* NULL: out of memory. */
static struct blob *encode(const struct requests *q, const struct batch *b)
{
    struct buf out = {0};
    buf_reserve(&out, BATCH_HEADER_BYTES + b->bytes);
    batch_begin(&out, q->owner->id, q->owner->start, b->id);
    batch_encode(b, &out);
    struct blob *copy = out.failed ? NULL : blob_own(out.base, out.len);
    if (copy == NULL) {
        buf_release(&out);
        return NULL;
    }
    batch_set_count(copy->bytes, b->n);
    batch_set_value_max(copy->bytes, q->owner->value_bytes_max);
    /* An entry far over its budget starts a pause on the replicated clock, which a manual clock would never end. */
    if (!q->owner->has_manual_clock)
        batch_set_work_budget(copy->bytes, q->owner->budgets.entry);
    return copy;
}

/* Fails the requests that need space. The rest of the batch must still be sent, because the later batches need its
 * sequence number. */
static void fail_for_space(struct requests *q, struct batch *b, const struct shortage *shortage,
                           enum request_failure why)
{
    q->admission.shortage = *shortage;
    for (uint32_t i = 0; i < b->n; i++) {
        struct request *r = b->requests[i];
        if (r != NULL && r->pipeline != &q->own && !admission_allows(shortage, request_command(r)))
            pipeline_fail(r, why);
    }
}

/* A batch enters the list of those in flight, and uses up its sequence number, only when its first copy leaves. */
static void note_sent(struct requests *q, struct batch *b, struct blob *copy)
{
    if (b->state == BATCH_NEW) {
        q->writes.next_seq++;
        batch_enlist(b, &q->writes.in_flight);
        b->bytes_in_flight = bytes_in_flight(&q->writes);
    }
    blob_unref(b->last_copy);
    b->last_copy = copy;
    q->stats.resent += b->state == BATCH_STRANDED;
    ++*(q->route.kind == ROUTE_SELF ? &q->stats.proposed : &q->stats.forwarded);
    trace_sent(q, b);
    batch_move(b, BATCH_SENT);
}

/* False: memory has run out, or the leader's queue is full. */
static bool send_copy(struct requests *q, struct batch *b)
{
    struct shortage shortage;
    bool leads = q->route.kind == ROUTE_SELF, is_short = leads && admission_is_short(q, &shortage);
    q->admission.was_short = is_short;
    if (is_short && b->state == BATCH_NEW)
        fail_for_space(q, b, &shortage, REQUEST_NO_SPACE);
    struct blob *copy = encode(q, b);
    if (copy == NULL && b->state == BATCH_NEW)
        batch_fail(b, REQUEST_NO_MEMORY);
    if (copy == NULL || (leads && !proposer_add(q, copy, is_short))) {
        blob_unref(copy);
        return false;
    }
    note_sent(q, b, copy);
    if (leads)
        proposer_flush(q);
    else
        route_send(q, q->route.leader, PEER_FORWARD, NULL, 0, copy);
    return true;
}

/* The oldest stranded batch, or else a new one. */
static struct batch *next_batch(struct requests *q)
{
    struct batch *b = batch_first(&q->writes.in_flight);
    while (b != NULL && b->state != BATCH_STRANDED)
        b = TAILQ_NEXT(b, link);
    if (b == NULL && (b = scheduler_next_writes(q)) != NULL)
        b->id = q->writes.next_seq;
    return b;
}

bool writes_may_leave(const struct requests *q)
{
    return route_is_open(q) && !(q->route.kind == ROUTE_SELF && requests_are_paused(q));
}

void writes_send(struct requests *q)
{
    for (struct batch *b; writes_may_leave(q) && (b = next_batch(q)) != NULL;) {
        if (send_copy(q, b))
            continue;
        if (b->state == BATCH_NEW)
            batch_close(b);
        route_retry_later(q);
    }
}

void writes_strand(struct requests *q)
{
    for (struct batch *b = batch_first(&q->writes.in_flight); b != NULL; b = TAILQ_NEXT(b, link))
        if (b->state == BATCH_SENT)
            batch_move(b, BATCH_STRANDED);
}

/* ---- Rejections ---- */

/* A rejection is about one copy. If there were others, an earlier leader may have appended one of them. */
static void reject_for_space(struct requests *q, struct batch *b, struct bytes frame)
{
    const struct shortage shortage = {number_at(frame, 3) != 0, {number_at(frame, 4), number_at(frame, 5)}};
    fail_for_space(q, b, &shortage, b->n_copies > 1 ? REQUEST_UNKNOWN : REQUEST_NO_SPACE);
}

void writes_receive_rejection(struct requests *q, uint64_t from, struct bytes frame)
{
    if ((frame.len != REFUSAL_FRAME_BYTES && frame.len != SHORTAGE_FRAME_BYTES) ||
        number_at(frame, 0) != q->owner->start || from != q->route.leader)
        return;
    bool lacks_space = frame.len == SHORTAGE_FRAME_BYTES && number_at(frame, 2) == PEER_NO_SPACE;
    for (struct batch *b = batch_first(&q->writes.in_flight); b != NULL; b = TAILQ_NEXT(b, link))
        if (lacks_space && b->id == number_at(frame, 1))
            reject_for_space(q, b, frame);
    route_retry_later(q);
}

/* ---- Outcomes ---- */

struct cut {
    uint32_t n_run;
    uint64_t last_work; /* Of the last command that ran. 0: the cut came before a possibly heavy command. */
};

/* Do the outcomes end with REFUSAL_BATCH_CUT? The last bytes of a stored value may look the same. */
static bool find_cut(struct bytes outcomes, struct cut *ret)
{
    size_t at = 0, end = outcomes.len - CUT_BYTES, len;
    if (outcomes.len < CUT_BYTES ||
        !is_notice(bytes_at(outcomes.base + end, CUT_BYTES), REFUSAL_BATCH_CUT, &ret->last_work))
        return false;
    for (ret->n_run = 0; at < end && (len = outcome_span(outcomes.base + at, outcomes.len - at)) > 0; ret->n_run++)
        at += len;
    return at == end;
}

/* Returns the requests that did not run to the queue. They get new batches, in which cheap commands come first. */
static void requeue_after_cut(struct requests *q, struct batch *b, const struct cut *cut)
{
    struct request *last = cut->n_run > 0 ? b->requests[cut->n_run - 1] : NULL;
    q->writes.next_seq = b->id + BATCH_CUT_SKIP + 1;
    barriers_note_cut(q, b->id);
    scheduler_note_cut(q, cut->last_work == 0);
    batch_close_all(&q->writes.in_flight);
    batch_requeue(b, cut->n_run);
    if (last != NULL && cut->last_work >= HEAVY_WORK) {
        last->pipeline->is_slow = true;
        scheduler_place_last(last->pipeline);
    }
}

void writes_answer(struct requests *q, uint64_t seq, struct bytes outcomes, uint64_t now_us)
{
    struct batch *b = batch_first(&q->writes.in_flight);
    struct cut cut;
    if (b == NULL || b->id != seq)
        return; /* The outcomes came twice, or those of an earlier batch are missing. Applying the log supplies both. */
    bool is_cut = find_cut(outcomes, &cut);
    outcomes.len -= is_cut ? CUT_BYTES : 0;
    if (!batch_expects(b, is_cut ? cut.n_run : b->n, outcomes)) {
        log_line(
            q, 0,
            "the leader's replies do not match the forwarded batch; waiting until this node has applied the batch");
        return;
    }
    route_note_reply(q, b, now_us);
    if (b->n_copies == 1)
        measure_commit(q, b, now_us);
    histogram_record(&q->stats.commit_times, elapsed(b->first_sent_us, now_us));
    q->writes.answered_ms = now_ms(q);
    if (bytes_in_flight(&q->writes) >= q->scheduler.window_bytes)
        q->writes.advanced_ms = q->writes.answered_ms;
    q->deadlines.is_stuck = false;
    batch_enlist(b, NULL);
    if (is_cut)
        requeue_after_cut(q, b, &cut);
    batch_answer(q, b, outcomes, now_us);
    batch_close(b);
}

void writes_skip(struct requests *q, uint64_t seq)
{
    if (q->writes.next_seq <= seq) { /* One of the batches was cut short. */
        q->writes.next_seq = seq + 1;
        barriers_note_cut(q, seq - BATCH_CUT_SKIP);
    }
    for (struct batch *b; (b = batch_first(&q->writes.in_flight)) != NULL && b->id <= seq; batch_close(b))
        batch_fail(b, REQUEST_UNKNOWN);
}
