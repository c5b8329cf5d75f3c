/* read_index.c - linearizable reads without log writes (Raft thesis 6.4).
 *
 * A read needs a round that begins after it has arrived. A round is one PROBE{term, round} to the voters, answered at
 * once by any that is still in that term. A majority of answers, our own included, proves that no later leader had
 * committed anything before the round began, for a node's term never goes back once a message of that term has left it.
 * Reads are answered when what was committed as the round began has been applied, too. One round serves every read that
 * waits: a busy leader asks once, not once a read.
 *
 * While rounds are quick, one runs at a time. Over a long link they overlap, or a read would take two round trips. An
 * answer counts for the earlier rounds too, because it was sent after they began.
 *
 * A follower that asks for a read index sends its term, which it looks up after its reads have arrived. For those
 * reads, that proves as much as its acknowledgment of a probe. With three voters they therefore need no round. */
#include "raft/replica_internal.h"
#include <assert.h>

/* Probes may be lost; a round that takes longer is asked again under the same number. */
#define READ_INDEX_RESEND_MS 50
#define READ_INDEX_SLOW_US 1000 /* After a round that took this long, rounds overlap and go to all voters. */

static bool is_among(const uint64_t *ids, size_t n, uint64_t id)
{
    for (size_t k = 0; k < n; k++)
        if (ids[k] == id)
            return true;
    return false;
}

static bool has_acked(const struct read_round *round, uint64_t id)
{
    return is_among(round->acked, round->n_acked, id);
}

static struct read_round *round_of(struct read_index *q, uint64_t number)
{
    return &q->rounds[number % READ_INDEX_ROUNDS_MAX];
}

static uint64_t rounds_under_way(const struct read_index *q)
{
    return q->round - q->confirmed;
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
    for (unsigned i = 0; i < c->n; i++) {
        uint64_t id = c->servers[i].id;
        if (c->servers[i].role == RAFT_VOTER && id != r->id && (all || has_acked(&q->last_confirmed, id)))
            r->io->ops->send(r->io, id, FRAME_PROBE, buf, len, NULL, 0);
    }
}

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

static bool has_majority(const struct replica *r, const struct read_round *round)
{
    return is_majority_with(r, round->acked, round->n_acked);
}

static bool confirm_oldest_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    const struct read_round *oldest = round_of(q, q->confirmed + 1);
    if (rounds_under_way(q) == 0 || r->applied < oldest->index || !has_majority(r, oldest))
        return false;
    q->confirmed++;
    q->last_confirmed = *oldest;
    q->is_slow = r->io->ops->now_us(r->io) - oldest->began_us >= READ_INDEX_SLOW_US;
    r->read_rounds++;
    lease_renew(r, oldest->began_us);
    return true;
}

static void check_rounds(struct replica *r)
{
    struct read_index *q = &r->read_index;
    uint64_t before = q->confirmed;
    while (confirm_oldest_round(r))
        continue;
    if (q->confirmed == before)
        return;
    r->owner.read_ready(r->owner.ctx, q->confirmed, true);
    replica_reads_flush(r);
}

static void start_round(struct replica *r)
{
    struct read_index *q = &r->read_index;
    assert(raft_state(&r->raft) == RAFT_LEADER);
    assert(rounds_under_way(q) < READ_INDEX_ROUNDS_MAX);
    uint64_t now_us = r->io->ops->now_us(r->io);
    q->round++;
    if (lease_holds(r, now_us)) {
        r->lease.rounds_saved++;
        q->confirmed = q->round;
        r->owner.read_ready(r->owner.ctx, q->confirmed, true);
        return;
    }
    q->term = raft_current_term(&r->raft);
    *round_of(q, q->round) = (struct read_round){.index = raft_commit_index(&r->raft), .began_us = now_us};
    probe(r, q->is_slow || !has_majority(r, &q->last_confirmed) || replica_now(r) >= q->all_ms + PACE_RACE_MS);
    replica_arm(r);
    check_rounds(r); /* A lone voter is its own majority. */
}

void read_index_applied(struct replica *r)
{
    if (!r->applying) /* The owner's state may be between two entries. */
        check_rounds(r);
}

int replica_read(struct replica *r, uint64_t *ret_ticket)
{
    struct read_index *q = &r->read_index;
    if (!replica_ready(r))
        return REPLICA_ENOTLEADER;
    q->wanted = q->round + 1;
    *ret_ticket = q->wanted;
    return 0;
}

/* Rounds do not start inside replica_read(), so that read_ready() never comes before the caller knows its ticket, and
 * all reads of one turn of the loop share the round. */
void replica_reads_flush(struct replica *r)
{
    const struct read_index *q = &r->read_index;
    uint64_t limit = q->is_slow ? READ_INDEX_ROUNDS_MAX : 1;
    if (q->wanted > q->round && rounds_under_way(q) < limit && !r->failed && replica_ready(r))
        start_round(r);
}

void read_index_lost(struct replica *r)
{
    struct read_index *q = &r->read_index;
    if (q->wanted <= q->confirmed)
        return;
    q->round = q->confirmed = q->wanted;
    r->owner.read_ready(r->owner.ctx, q->wanted, false);
}

/* A follower is not probed in every round, but the numbers show how many it has missed. The first number of a new leader
 * can overstate the count once. */
static void count_leader_rounds(struct read_index *q, uint64_t round)
{
    q->observed += round > q->probed ? round - q->probed : 0;
    q->probed = round;
}

uint64_t replica_take_leader_rounds(struct replica *r)
{
    uint64_t rounds = r->read_index.observed;
    r->read_index.observed = 0;
    return rounds;
}

void read_index_probe(struct replica *r, uint64_t from, const struct frame_probe *p)
{
    uint8_t buf[FRAME_PROBE_BYTES];
    if (raft_current_term(&r->raft) != p->term || raft_state(&r->raft) == RAFT_LEADER)
        return;
    if (p->round != RECEIPT_ROUND)
        count_leader_rounds(&r->read_index, p->round);
    size_t len = frame_probe_encode(p, buf);
    r->io->ops->send(r->io, from, FRAME_PROBE_ACK, buf, len, NULL, 0);
}

void read_index_ack(struct replica *r, uint64_t from, const struct frame_probe *p)
{
    struct read_index *q = &r->read_index;
    if (p->round == RECEIPT_ROUND) {
        receipts_receive(r, from);
        return;
    }
    if (p->round > q->round || p->term != q->term || p->term != raft_current_term(&r->raft))
        return;
    if (!replica_is_voter(r, from))
        return;
    for (uint64_t number = q->confirmed + 1; number <= p->round; number++) {
        struct read_round *round = round_of(q, number);
        if (!has_acked(round, from) && round->n_acked < REPLICA_MEMBERS_MAX)
            round->acked[round->n_acked++] = from;
    }
    check_rounds(r);
}

uint64_t read_index_timer(struct replica *r)
{
    if (rounds_under_way(&r->read_index) == 0)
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
