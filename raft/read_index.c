/* read_index.c - linearizable reads without log writes (Raft thesis 6.4).
 *
 * A read that arrives while round R is under way waits for round R + 1; otherwise it starts a round at once. A round is
 * one PROBE{term, round} to every voter, answered at once by any that is still in that term. A majority of answers, our
 * own included, proves that no later leader had committed anything before the round began, for a node's term never goes
 * back once a message of that term has left it. Reads are answered when what was committed as the round began has been
 * applied, too. One round serves every read that waits: a busy leader asks once, not once a read. */
#include "raft/replica_internal.h"
#include <assert.h>

/* Probes may be lost; a round that takes longer is asked again under the same number. */
#define READ_INDEX_RESEND_MS 50

static void probe(struct replica *r)
{
    struct frame_probe p = {.term = raft_current_term(&r->raft), .round = r->read_index.round};
    uint8_t buf[FRAME_PROBE_BYTES];
    size_t len = frame_probe_encode(&p, buf);
    r->read_index.sent_ms = replica_now(r);
    const struct raft_configuration *c = &r->raft.configuration;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].role == RAFT_VOTER && c->servers[i].id != r->id)
            r->io->ops->send(r->io, c->servers[i].id, FRAME_PROBE, buf, len, NULL, 0);
}

static void start_round(struct replica *r);

static bool has_majority(const struct replica *r)
{
    const struct raft_configuration *c = &r->raft.configuration;
    size_t voters = 0, yes = 0;
    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        bool acked = c->servers[i].id == r->id;
        for (size_t k = 0; k < r->read_index.n_acked; k++)
            acked = acked || r->read_index.acked[k] == c->servers[i].id;
        yes += acked;
    }
    return yes > voters / 2;
}

static void check_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    if (!q->running || r->applied < q->index || !has_majority(r))
        return;
    q->running = false;
    q->confirmed = q->round;
    r->read_rounds++;
    r->owner.read_ready(r->owner.ctx, q->confirmed, true);
    if (!q->running && q->wanted > q->round && replica_ready(r))
        start_round(r);
}

static void start_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    q->round++;
    q->term = raft_current_term(&r->raft);
    q->index = raft_commit_index(&r->raft);
    q->n_acked = 0;
    q->running = true;
    probe(r);
    check_round(r); /* A lone voter is its own majority. */
}

void read_index_applied(struct replica *r)
{
    if (!r->applying) /* The owner's state may be between two entries. */
        check_round(r);
}

int replica_read(struct replica *r, uint64_t *ret_ticket)
{
    struct read_index *q = &r->read_index;
    if (!replica_ready(r))
        return REPLICA_ENOTLEADER;
    q->wanted = q->round + 1;
    *ret_ticket = q->wanted;
    if (!q->running)
        read_index_ready(r);
    return 0;
}

/* Started from the timer rather than from inside replica_read(), so that read_ready() never comes before the caller
 * knows its ticket, and all reads of one turn of the loop share the round. */
void read_index_ready(struct replica *r)
{
    if (r->read_index.wanted <= r->read_index.confirmed || r->read_index.running)
        return;
    r->read_index.due = true;
}

void replica_reads_flush(struct replica *r)
{
    if (!r->read_index.due || r->failed)
        return;
    r->read_index.due = false;
    if (replica_ready(r) && !r->read_index.running)
        start_round(r);
}

void read_index_lost(struct replica *r)
{
    struct read_index *q = &r->read_index;
    q->running = q->due = false;
    if (q->wanted <= q->confirmed)
        return;
    q->round = q->confirmed = q->wanted;
    r->owner.read_ready(r->owner.ctx, q->wanted, false);
}

void read_index_probe(struct replica *r, uint64_t from, const struct frame_probe *p)
{
    uint8_t buf[FRAME_PROBE_BYTES];
    if (raft_current_term(&r->raft) != p->term || raft_state(&r->raft) == RAFT_LEADER)
        return;
    size_t len = frame_probe_encode(p, buf);
    r->io->ops->send(r->io, from, FRAME_PROBE_ACK, buf, len, NULL, 0);
}

void read_index_ack(struct replica *r, uint64_t from, const struct frame_probe *p)
{
    struct read_index *q = &r->read_index;
    if (!q->running || p->round != q->round || p->term != q->term || p->term != raft_current_term(&r->raft))
        return;
    for (size_t k = 0; k < q->n_acked; k++)
        if (q->acked[k] == from)
            return;
    if (!replica_is_voter(r, from) || q->n_acked == REPLICA_MEMBERS_MAX)
        return;
    q->acked[q->n_acked++] = from;
    check_round(r);
}

uint64_t read_index_timer(struct replica *r)
{
    if (!r->read_index.running)
        return UINT64_MAX;
    if (replica_now(r) >= r->read_index.sent_ms + READ_INDEX_RESEND_MS)
        probe(r);
    return r->read_index.sent_ms + READ_INDEX_RESEND_MS;
}
