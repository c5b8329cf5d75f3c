/* trace.c - divides the time of a request into phases.
 *
 *     arrival --> first copy of its batch --> last copy --> result
 *        queue, leader               leader        |
 *                                                  +- this node leads: sync, replication, apply; or round, read
 *                                                  `- another node leads: forward, and the times that it has reported
 *
 * Sync and replication overlap. A write counts as waiting for the leader's fsync until that ends, and then for the
 * majority. A node receives nothing while it applies an entry, so all applying since the proposal counts as apply. */
#include "node/server/requests/requests_internal.h"

#define REPORT_US 1000 /* The leader reports no times for a batch that took less. */
#define TIMES_BYTES 48

/* ---- Noting ---- */

uint64_t trace_leaderless_us(const struct requests *q, uint64_t now_us)
{
    const struct trace *t = &q->trace;
    return t->leaderless_us + (t->leaderless_since_us != 0 ? elapsed(t->leaderless_since_us, now_us) : 0);
}

void trace_add_leaderless(struct requests *q, uint64_t since_us)
{
    q->trace.leaderless_us += elapsed(since_us, now_us(q));
}

void trace_route(struct requests *q, enum route_kind next)
{
    struct trace *t = &q->trace;
    if (q->route.kind == ROUTE_SELF && next != ROUTE_SELF)
        memset(t->proposals, 0, sizeof t->proposals); /* Other leaders may overwrite those entries. */
    if ((t->leaderless_since_us != 0) == (next == ROUTE_NONE))
        return;
    uint64_t at_us = now_us(q);
    t->leaderless_us = trace_leaderless_us(q, at_us);
    t->leaderless_since_us = next == ROUTE_NONE ? at_us : 0;
}

void trace_sent(struct requests *q, struct batch *b)
{
    b->sent_us = now_us(q);
    b->index = 0;
    if (b->state != BATCH_NEW)
        return;
    b->first_sent_us = b->sent_us;
    b->leaderless_us = trace_leaderless_us(q, b->sent_us);
    histogram_record(&q->stats.queue_times, elapsed(b->begun_us, b->sent_us));
}

static void note_own_index(struct requests *q, const struct blob *entry, uint64_t index)
{
    struct batch_header h;
    if (batch_header_decode(entry->bytes, entry->len, &h) != 0 || h.node != q->owner->id)
        return;
    for (struct batch *b = batch_first(&q->writes.in_flight); b != NULL; b = TAILQ_NEXT(b, link))
        if (b->id == h.seq)
            b->index = index;
}

void trace_proposed(struct requests *q, struct blob *const *entries, size_t n, uint64_t dry_run_us)
{
    struct traced_proposal p = {replica_last(q->replica) - n, now_us(q), q->stats.apply_times.sum_us, dry_run_us};
    for (size_t i = 0; i < n; i++) {
        p.index++;
        q->trace.proposals[p.index % TRACE_PROPOSALS] = p;
        note_own_index(q, entries[i], p.index);
    }
}

/* NULL: this node has not proposed that entry, or has forgotten it. */
static const struct traced_proposal *proposal_at(const struct requests *q, uint64_t index)
{
    const struct traced_proposal *p = &q->trace.proposals[index % TRACE_PROPOSALS];
    return index != 0 && p->index == index ? p : NULL;
}

void trace_committed(struct requests *q, uint64_t index, uint64_t now_us)
{
    const struct traced_proposal *p = proposal_at(q, index);
    if (p != NULL)
        histogram_record(&q->stats.replication_times, elapsed(p->proposed_us, now_us));
}

/* ---- The leader's part ---- */

/* Moves up to `us` from *left to the phase. */
static void phases_take(struct phases *p, enum phase phase, uint64_t us, uint64_t *left)
{
    uint64_t took = us < *left ? us : *left;
    p->us[phase] += took;
    *left -= took;
}

static void add_proposal(const struct requests *q, const struct traced_proposal *p, uint64_t now_us, bool has_failed,
                         struct phases *to)
{
    uint64_t left = elapsed(p->proposed_us, now_us), durable_us = replica_durable_us(q->replica, p->index);
    to->us[PHASE_APPLY] += p->dry_run_us;
    phases_take(to, PHASE_APPLY, q->stats.apply_times.sum_us - p->applied_us, &left);
    if (durable_us != 0 || has_failed)
        phases_take(to, PHASE_SYNC, durable_us != 0 ? elapsed(p->proposed_us, durable_us) : left, &left);
    to->us[PHASE_REPLICATION] += left;
}

void trace_send_write_times(struct requests *q, const struct applied_entry *e)
{
    const struct traced_proposal *p = proposal_at(q, e->index);
    struct phases t = {{0}};
    if (p == NULL || elapsed(p->proposed_us, e->done_us) + p->dry_run_us < REPORT_US)
        return;
    add_proposal(q, p, e->done_us, false, &t);
    const uint64_t numbers[] = {PEER_ANSWER,      e->header.start,         e->header.seq,
                                t.us[PHASE_SYNC], t.us[PHASE_REPLICATION], t.us[PHASE_APPLY]};
    route_send(q, e->header.node, PEER_TIMES, numbers, 6, NULL);
}

void trace_send_read_times(struct requests *q, const struct peer_reads *p)
{
    uint64_t round_us = elapsed(p->asked_us, p->ready_us), read_us = elapsed(p->ready_us, now_us(q));
    if (round_us + read_us >= REPORT_US)
        route_send(q, p->from, PEER_TIMES, (uint64_t[]){PEER_READ_ANSWERS, 0, p->id, round_us, read_us, 0}, 6, NULL);
}

void trace_receive_times(struct requests *q, uint64_t from, struct bytes frame)
{
    if (frame.len != TIMES_BYTES || from != q->route.leader)
        return;
    struct leader_times t = {number_at(frame, 2), {number_at(frame, 3), number_at(frame, 4), number_at(frame, 5)}};
    if (number_at(frame, 0) == PEER_ANSWER && number_at(frame, 1) == q->owner->start)
        q->trace.of_writes = t;
    else if (number_at(frame, 0) == PEER_READ_ANSWERS)
        q->trace.of_reads = t;
}

/* ---- The phases of a request, from the last copy of its batch on ---- */

static void add_write(const struct requests *q, const struct request_result *result, struct phases *to)
{
    const struct batch *b = result->batch;
    const struct traced_proposal *p = proposal_at(q, b->index);
    const struct leader_times *t = &q->trace.of_writes;
    uint64_t left = elapsed(b->sent_us, result->now_us);
    if (p != NULL) {
        to->us[PHASE_QUEUE] += elapsed(b->sent_us + p->dry_run_us, p->proposed_us);
        add_proposal(q, p, result->now_us, result->failure != REQUEST_OK, to);
        return;
    }
    if (t->id == b->id) {
        phases_take(to, PHASE_SYNC, t->us[0], &left);
        phases_take(to, PHASE_REPLICATION, t->us[1], &left);
        phases_take(to, PHASE_APPLY, t->us[2], &left);
    }
    to->us[PHASE_FORWARD] += left;
}

static void add_read(const struct requests *q, const struct request_result *result, struct phases *to)
{
    const struct batch *b = result->batch;
    const struct leader_times *t = &q->trace.of_reads;
    uint64_t left = elapsed(b->sent_us, result->now_us);
    bool is_on_leader = b->state == BATCH_CONFIRMING || b->state == BATCH_CONFIRMED;
    phases_take(to, PHASE_READ, b->ready_us != 0 ? elapsed(b->ready_us, result->now_us) : 0, &left);
    if (!is_on_leader && t->id == b->id) {
        phases_take(to, PHASE_ROUND, t->us[0], &left);
        phases_take(to, PHASE_READ, t->us[1], &left);
    }
    to->us[is_on_leader ? PHASE_ROUND : PHASE_FORWARD] += left;
}

struct phases pipeline_phases(const struct request *r, const struct request_result *result)
{
    const struct requests *q = r->pipeline->requests;
    const struct batch *b = result->batch != NULL && result->batch->n_copies > 0 ? result->batch : NULL;
    struct phases p = {{0}};
    uint64_t left = elapsed(r->begun_us, b != NULL ? b->first_sent_us : result->now_us);
    uint64_t leaderless_us = b != NULL ? b->leaderless_us : trace_leaderless_us(q, result->now_us);
    if (r->path != PATH_STALE_READ)
        phases_take(&p, PHASE_LEADER, elapsed(r->leaderless_us, leaderless_us), &left);
    bool is_long_read = b == NULL && result->failure == REQUEST_OK;
    p.us[is_long_read ? PHASE_READ : PHASE_QUEUE] += left;
    if (b != NULL) {
        p.us[PHASE_LEADER] += elapsed(b->first_sent_us, b->sent_us);
        (b->is_write ? add_write : add_read)(q, result, &p);
    }
    return p;
}
