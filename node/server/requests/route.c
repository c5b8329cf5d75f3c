/* route.c - getting batches to the leader, whoever that is, and answers back.
 *
 * The route is this node (when it leads and may propose), a peer (the leader we know, over a link that is up), or none.
 * Every change of it begins a new epoch; whatever was sent in an earlier one is sent again in order, since a frame may
 * have been lost on the way and an entry may be lost with its leader. Twice in the log does no harm: the state applies
 * (origin, start, seq) once, and only in turn.
 *
 * A leader's refusals and answers are lost with its link to us, which may be down, or break, while ours to it stands.
 * So what it says nothing about is sent again after a while. */
#include "node/server/requests/requests_internal.h"
#include "store/base/little.h"
#include "store/dry_run.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

static void find_route(struct requests *q)
{
    uint64_t leader = replica_leader(q->replica);
    q->leader = 0;
    q->term = replica_term(q->replica);
    q->route = ROUTE_NONE;
    if (replica_ready(q->replica)) {
        q->route = ROUTE_SELF;
    } else if (leader != 0 && leader != q->self && replica_link_up(q->replica, leader)) {
        q->route = ROUTE_PEER;
        q->leader = leader;
    }
}

/* What was sent is to be sent again. */
static void begin_epoch(struct requests *q)
{
    q->epoch++;
    batch_list_prepend(&q->unsent_reads, &q->remote_reads);
}

void route_changed(struct requests *q)
{
    enum route before = q->route;
    uint64_t leader = q->leader, term = q->term;
    find_route(q);
    trace_route(q, before);
    if (q->route == before && q->leader == leader && q->term == term)
        return;
    if (before == ROUTE_SELF)
        proposer_reject_all(q);
    q->retry_ms = 0;
    q->refusals = 0;
    q->write_patience_us = q->read_patience_us = 0;
    begin_epoch(q);
}

/* Not now: all is tried again in a while, which is longer the more often that was in vain. */
void route_retry_later(struct requests *q)
{
    uint64_t wait_ms = (uint64_t)REQUESTS_RETRY_MS << q->refusals;
    if (q->retry_ms != 0)
        return; /* Nothing has left since: this is about what is to be sent again already. */
    if (wait_ms < REQUESTS_RETRY_MAX_MS)
        q->refusals++;
    q->retry_ms = q->now_ms(q->ctx) + wait_ms;
    begin_epoch(q);
}

void route_gap(struct requests *q)
{
    route_retry_later(q);
}

/* ---- A leader that says nothing ---- */

void route_answered(struct requests *q, const struct batch *b, bool writes, uint64_t now_us)
{
    uint64_t *patience_us = writes ? &q->write_patience_us : &q->read_patience_us;
    q->refusals = 0;
    if (!b->again) /* Else nobody knows which sending was answered. */
        *patience_us = now_us > b->routed_us ? 2 * (now_us - b->routed_us) : 0;
    if (!b->again && writes)
        q->commit_us = *patience_us / 2;
}

/* Is the first of those that wait at the leader overdue? Then the next time it may take twice as long. */
static bool is_overdue(struct requests *q, const struct batch *b, uint64_t *patience_us)
{
    if (*patience_us < REQUESTS_SILENCE_US)
        *patience_us = REQUESTS_SILENCE_US;
    if (b == NULL || q->now_us(q->ctx) < b->routed_us + *patience_us)
        return false;
    *patience_us *= 2;
    return true;
}

static void break_silence(struct requests *q)
{
    const struct batch *b = q->flying_writes.first;
    if (q->route != ROUTE_PEER)
        return;
    /* While the link still refers to a batch, sending it again would only add a copy of it. */
    bool has_left = b != NULL && b->epoch == q->epoch && b->blob->refs == 1;
    bool writes = is_overdue(q, has_left ? b : NULL, &q->write_patience_us);
    bool reads = is_overdue(q, q->remote_reads.first, &q->read_patience_us);
    if (writes || reads)
        begin_epoch(q);
}

/* ---- Writes out ---- */

/* Bytes that may be stamped and sent: a copy when a log may hold the old ones, and without the commands whose clients
 * have been told already. */
static int refresh(const struct requests *q, struct batch *b)
{
    if (b->blob == NULL) {
        b->blob = blob_own(b->commands.base, b->commands.len);
        if (b->blob == NULL)
            return -1;
        b->commands = (struct buf){0};
    } else if (b->blob->refs > 1) {
        struct blob *copy = blob_copy(b->blob->bytes, b->blob->len);
        if (copy == NULL)
            return -1;
        blob_unref(b->blob);
        b->blob = copy;
    }
    for (uint32_t i = 0; b->n_dead + b->n_refused > 0 && i < b->n; i++)
        if ((b->waiters[i].conn == NULL && !b->waiters[i].own) || b->waiters[i].refused)
            command_cancel(b->blob->bytes + b->waiters[i].at);
    batch_set_seq(b->blob->bytes, b->seq);
    batch_set_count(b->blob->bytes, b->n);
    batch_set_value_max(b->blob->bytes, q->value_bytes_max);
    /* An entry far over its budget starts a pause on the replicated clock, which a manual clock would never end. */
    bool has_budget = store_level(q->store) >= LEVEL_THIRD && !q->has_manual_clock;
    batch_set_work_budget(b->blob->bytes, has_budget ? q->budgets.entry : 0);
    return 0;
}

static bool send_write(struct requests *q, struct batch *b)
{
    if (refresh(q, b) != 0)
        return false;
    if (q->route == ROUTE_SELF) {
        if (!proposer_add(q, b->blob))
            return false;
        q->proposed++;
    } else {
        struct io_slice slice = {b->blob, 0, b->blob->len};
        replica_send(q->replica, q->leader, PEER_FORWARD, NULL, 0, &slice, 1);
        q->forwarded++;
    }
    trace_sent(q, b);
    q->resent += b->maybe;
    b->again = b->maybe;
    b->maybe = true;
    b->epoch = q->epoch;
    if (q->route == ROUTE_SELF)
        proposer_flush(q);
    return b->epoch == q->epoch;
}

/* In the order of arrival. NULL: none for now. */
static struct batch *next_batch(struct requests *q)
{
    if (!gathering_may_send(q))
        return NULL;
    struct batch *b = batch_list_pop(&q->unsent_writes);
    if (b == NULL && q->gather_writes != NULL && q->gather_writes->n > 0) {
        b = q->gather_writes;
        q->gather_writes = NULL;
    }
    return b;
}

static void flush_writes(struct requests *q)
{
    if (q->route == ROUTE_SELF && admission_must_pause(q))
        return; /* Looked at again every turn. */
    for (struct batch *b = q->flying_writes.first; b != NULL; b = b->next)
        if (b->epoch != q->epoch && !send_write(q, b))
            goto retry;
    for (struct batch *b; (b = backlog_update(q) ? backlog_next_batch(q) : next_batch(q)) != NULL;) {
        b->seq = q->next_seq++;
        effort_begin(&q->effort, b->seq, b->n_of);
        batch_list_push(&q->flying_writes, b);
        if (!send_write(q, b))
            goto retry;
    }
    return;
retry:
    route_retry_later(q);
}

static void flush_own(struct requests *q)
{
    if (q->retry_ms != 0 && q->now_ms(q->ctx) < q->retry_ms)
        return;
    q->retry_ms = 0;
    if (q->route == ROUTE_NONE || !requests_may_serve(q))
        return;
    flush_writes(q);
    if (q->retry_ms == 0)
        reads_send(q);
}

void route_flush(struct requests *q)
{
    q->flushed_us = q->now_us(q->ctx);
    q->local_read_work = 0;
    deferral_expire(q);
    reads_run(q);
    long_reads_run(q);
    route_changed(q);
    break_silence(q);
    q->trials.has_moved = false;
    flush_own(q);
    if (gathering_may_propose(q))
        proposer_flush(q);
}

/* ---- Frames from peers ---- */

/* Every command whole, none left over. */
static bool batch_sound(const uint8_t *batch, size_t len, uint32_t n)
{
    size_t at = BATCH_HEADER_BYTES;
    for (uint32_t i = 0; i < n; i++) {
        size_t span = at < len ? command_span(batch + at, len - at) : 0;
        if (span == 0)
            return false;
        at += span;
    }
    return at == len;
}

/* False: the shortage does not allow one of the batch's commands. */
static bool restrict_batch(const struct shortage *shortage, struct blob *batch)
{
    for (size_t at = BATCH_HEADER_BYTES, span; at < batch->len; at += span) {
        span = command_span(batch->bytes + at, batch->len - at);
        if (!admission_allows(shortage, bytes_at(batch->bytes + at, span)))
            return false;
        admission_restrict(batch->bytes + at, span);
    }
    return true;
}

static void forwarded(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    struct batch_header h;
    struct shortage shortage;
    if (len > LOG_ENTRY_BYTES_MAX || batch_header_decode(payload, len, &h) != 0 || h.node != from || h.seq == 0 ||
        h.level != 0 || !batch_sound(payload, len, h.n)) {
        q->log(q->ctx, 1, "dropped a malformed batch from a peer");
        return;
    }
    bool ready = replica_ready(q->replica) && requests_may_serve(q);
    struct blob *blob = ready ? blob_copy(payload, len) : NULL;
    if (blob != NULL && admission_is_short(q, &shortage) && !restrict_batch(&shortage, blob)) {
        blob_unref(blob);
        proposer_reject(q, &h, &shortage);
        return;
    }
    if (blob == NULL || admission_must_pause(q) || !proposer_add(q, blob))
        proposer_reject(q, &h, NULL);
    else if (q->proposer.n >= REPLICA_PROPOSALS_MAX || len >= REQUESTS_GATHER_BYTES)
        proposer_flush(q); /* A large one counts against the free space before the next is judged. */
    blob_unref(blob);
}

/* Refused by a leader with a full disk: what needs space is blanked out of the batch, which goes again with the rest;
 * those behind it need its number anyway. One that was sent before may yet stand in a log: nobody can tell. */
static void refused_for_space(struct requests *q, struct batch *b, const uint8_t *payload, size_t len)
{
    enum request_failure why = b->again ? REQUEST_UNKNOWN : REQUEST_NO_SPACE;
    q->shortage = (struct shortage){0};
    if (len == SHORTAGE_FRAME_BYTES)
        q->shortage =
            (struct shortage){little_u64(payload + 24) != 0, {little_u64(payload + 32), little_u64(payload + 40)}};
    /* An older leader allows fewer commands, and would reject the same batch forever. */
    if (!batch_refuse(b, &q->shortage, why) && b->again && len == REFUSAL_FRAME_BYTES)
        batch_refuse(b, NULL, why);
}

static void refused(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    if ((len != REFUSAL_FRAME_BYTES && len != SHORTAGE_FRAME_BYTES) || little_u64(payload) != q->start ||
        from != q->leader)
        return;
    uint64_t seq = little_u64(payload + 8);
    if (little_u64(payload + 16) == PEER_NO_SPACE)
        for (struct batch *b = q->flying_writes.first; b != NULL; b = b->next)
            if (b->seq == seq && b->maybe)
                refused_for_space(q, b, payload, len);
    route_retry_later(q);
}

static void events_told(struct requests *q, const uint8_t *payload, size_t len)
{
    for (; len >= 16; payload += 16, len -= 16) {
        const struct store_event e = {.kind = (enum store_event_kind)little_u64(payload),
                                      .token = little_u64(payload + 8)};
        if (e.kind != STORE_LOCK_BROKEN && e.kind <= STORE_WAIT_ENDED)
            lock_waiters_changed(&q->lock_waiters, &e);
    }
}

void route_events(struct requests *q, const uint8_t *events, size_t len)
{
    struct replica_status s;
    struct blob *blob = blob_copy(events, len);
    if (blob == NULL)
        return;
    replica_hurry(q->replica);
    replica_status(q->replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t to = s.members[i].member.id;
        struct io_slice slice = {blob, 0, blob->len};
        if (to != q->self && replica_link_up(q->replica, to))
            replica_send(q->replica, to, PEER_EVENTS, NULL, 0, &slice, 1);
    }
    blob_unref(blob);
}

/* Who begins to wait is judged by our own state, which has to be as far as the leader's: so such answers are left to
 * our own application of the entry. */
static bool any_waits(const uint8_t *outcomes, size_t len)
{
    size_t span;
    for (; len > 0 && (span = outcome_span(outcomes, len)) > 0; outcomes += span, len -= span)
        if (outcomes[0] == OUTCOME_LATER)
            return true;
    return false;
}

void route_message(struct requests *q, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    switch (kind) {
    case PEER_FORWARD:
        forwarded(q, from, payload, len);
        break;
    case PEER_REFUSED:
        refused(q, from, payload, len);
        break;
    case PEER_ANSWER:
        if (len >= 16 && little_u64(payload) == q->start && !any_waits(payload + 16, len - 16))
            requests_answered(q, little_u64(payload + 8), payload + 16, len - 16, q->now_us(q->ctx));
        break;
    case PEER_READS:
        reads_receive_request(q, from, payload, len);
        break;
    case PEER_READ_ANSWERS:
        reads_receive_answers(q, from, payload, len);
        break;
    case PEER_INDEX_WANTED:
        reads_receive_index_request(q, from, payload, len);
        break;
    case PEER_INDEX:
        reads_receive_index(q, from, payload, len);
        break;
    case PEER_EVENTS:
        events_told(q, payload, len);
        break;
    case PEER_TIMES:
        trace_told(q, from, payload, len);
        break;
    default:
        break; /* A newer peer's. */
    }
}

void route_answer(struct requests *q, const struct batch_header *h, uint64_t index, uint64_t now_us,
                  const struct outcome_buf *outcomes)
{
    uint8_t head[16];
    if (!replica_link_up(q->replica, h->node))
        return;
    little_put_u64(head, h->start);
    little_put_u64(head + 8, h->seq);
    bool is_sent = outcomes->len <= REQUESTS_SENT_WRITE_REPLIES_MAX && !store_has_omitted_replies(q->store);
    if (!is_sent || any_waits(outcomes->base, outcomes->len)) {
        replica_hurry(q->replica);
        replica_share_commit(q->replica, h->node); /* The origin's next batch waits until it has applied this one. */
    }
    trace_tell_writes(q, h, index, now_us);
    struct blob *blob = is_sent ? blob_copy(outcomes->base, outcomes->len) : NULL;
    if (blob == NULL)
        return; /* The origin computes the answers itself. */
    struct io_slice slice = {blob, 0, blob->len};
    replica_send(q->replica, h->node, PEER_ANSWER, head, sizeof head, &slice, 1);
    blob_unref(blob);
}
