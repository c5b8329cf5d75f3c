/* read_index.c - linearizable reads without log writes (Raft thesis 6.4).
 *
 * A read that arrives while round R is under way waits for round R + 1; otherwise it starts a round at once. A round is
 * one PROBE{term, round} to the voters, answered at once by any that is still in that term. A majority of answers, our
 * own included, proves that no later leader had committed anything before the round began, for a node's term never goes
 * back once a message of that term has left it. Reads are answered when what was committed as the round began has been
 * applied, too. One round serves every read that waits: a busy leader asks once, not once a read.
 *
 * A follower that asks for a read index sends its term, which it looks up after its reads have arrived. For those
 * reads, that proves as much as its acknowledgment of a probe. With three voters they therefore need no round. */
#include "raft/replica_internal.h"
#include <assert.h>

/* Probes may be lost; a round that takes longer is asked again under the same number. */
#define READ_INDEX_RESEND_MS 50

static bool is_among(const uint64_t *ids, size_t n, uint64_t id)
{
    for (size_t k = 0; k < n; k++)
        if (ids[k] == id)
            return true;
    return false;
}

static bool has_acked(const struct read_index *q, uint64_t id)
{
    return is_among(q->acked, q->n_acked, id);
}

/* Ask all voters, or those that made the last round's majority: the same thrift as pace.h has for entries. */
static void probe(struct replica *r, bool all)
{
    struct read_index *q = &r->read_index;
    struct frame_probe p = {.term = raft_current_term(&r->raft), .round = q->round};
    uint8_t buf[FRAME_PROBE_BYTES];
    size_t len = frame_probe_encode(&p, buf);
    q->again_ms = replica_now(r) + (all ? READ_INDEX_RESEND_MS : PACE_HOLD_MS);
    q->all_ms = all ? replica_now(r) : q->all_ms;
    const struct raft_configuration *c = &r->raft.configuration;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].role == RAFT_VOTER && c->servers[i].id != r->id && (all || has_acked(q, c->servers[i].id)))
            r->io->ops->send(r->io, c->servers[i].id, FRAME_PROBE, buf, len, NULL, 0);
}

static void start_round(struct replica *r);

/* Do this node and the n peers form a majority of the voters? */
static bool is_majority_with(const struct replica *r, const uint64_t *peers, size_t n)
{
    const struct raft_configuration *c = &r->raft.configuration;
    size_t voters = 0, yes = 0;
    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        yes += c->servers[i].id == r->id || is_among(peers, n, c->servers[i].id);
    }
    return yes > voters / 2;
}

static bool has_majority(const struct replica *r)
{
    return is_majority_with(r, r->read_index.acked, r->read_index.n_acked);
}

static void check_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    if (!q->running || r->applied < q->index || !has_majority(r))
        return;
    q->running = false;
    q->confirmed = q->round;
    r->read_rounds++;
    lease_renew(r, q->began_us);
    r->owner.read_ready(r->owner.ctx, q->confirmed, true);
    if (!q->running && q->wanted > q->round && replica_ready(r))
        start_round(r);
}

static void start_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    q->round++;
    q->began_us = r->io->ops->now_us(r->io);
    if (lease_holds(r, q->began_us)) {
        r->lease.rounds_saved++;
        q->confirmed = q->round;
        r->owner.read_ready(r->owner.ctx, q->confirmed, true);
        return;
    }
    q->term = raft_current_term(&r->raft);
    q->index = raft_commit_index(&r->raft);
    probe(r, !has_majority(r) || replica_now(r) >= q->all_ms + PACE_RACE_MS);
    q->n_acked = 0;
    q->running = true;
    replica_arm(r);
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
    if (has_acked(q, from) || !replica_is_voter(r, from) || q->n_acked == REPLICA_MEMBERS_MAX)
        return;
    q->acked[q->n_acked++] = from;
    check_round(r);
}

uint64_t read_index_timer(struct replica *r)
{
    if (!r->read_index.running)
        return UINT64_MAX;
    if (replica_now(r) >= r->read_index.again_ms)
        probe(r, true);
    return r->read_index.again_ms;
}

/* ---- Reads on a follower ---- */

uint64_t replica_read_term(const struct replica *r)
{
    return r->rejections.disputed_by == 0 ? raft_current_term(&r->raft) : 0;
}

bool replica_read_confirmed_by(const struct replica *r, uint64_t peer, uint64_t term)
{
    return replica_ready(r) && term == raft_current_term(&r->raft) && is_majority_with(r, &peer, 1);
}

uint64_t replica_share_commit(struct replica *r, uint64_t peer)
{
    uint64_t commit = raft_commit_index(&r->raft), term = raft_current_term(&r->raft);
    size_t k = replica_place(r, peer);
    if (!replica_ready(r) || !replica_link_up(r, peer) || r->told[k] >= commit)
        return commit;
    if (pace_holds(r, peer))
        replica_hurry(r);
    bool was_sent = replica_match(r, peer) >= commit || (r->sent[k].term == term && r->sent[k].next > commit);
    const struct raft_append_entries empty = {
        .term = term, .prev_log_index = commit, .prev_log_term = term, .leader_commit = commit};
    if (was_sent && r->told[k] < commit)
        send_append(r, peer, &empty);
    return commit;
}
