/* election.c - when a leader counts as silent, and who stands for election then.
 *
 * The core has a timer and a list of members; this is what they leave out.
 *
 * Listening first: after a turn of the loop that lasted, the leader's words lie unread behind the timer. So whoever
 * finds a time over lets the loop read once more before it draws a conclusion.
 *
 * A busy machine is not a dead one: time in which our own loop had no time to listen is no silence of the leader; and
 * where its words have come with gaps lately, a gap twice as long is waited for.
 *
 * One silence for all: a follower gives its leader up after the least election timeout, and then votes for others;
 * until it stands itself a random time passes, a quarter as long at most. (In the core both are one timer: the first to
 * stand is refused by those who still believe.)
 *
 * The newest log: who refuses a candidate because its own log is newer is the one whom the others would elect, and
 * stands at once. That may be a node that is no voter by its own list of members, which the others do not have yet: any
 * server may stand (thesis 4.2.2). It counts the votes of that list, its own not among them, commits it, and hands
 * over.
 *
 * Trying again soon: who is refused asks again after a moment, beginning with the question whether it would be elected,
 * which disturbs nobody.
 *
 * Crossed pre-votes: over a long link, random delays are too short to separate two candidates. Both would win their
 * pre-votes and then split the vote, again and again. Each receives the other's request before its own results, so the
 * one with the older log, or else the higher id, yields: it ignores those results. A node never yields twice in a row,
 * because its rival may be unable to win.
 *
 * Who asks for votes leads no more: a follower that was paused may believe in its leader for long, and be the one vote
 * that is missing.
 *
 * All of it decides only how soon there is a leader, never who may be one. */
#include "raft/replica_internal.h"
#include "raft/debug_log.h"
#include "raft/core_writes.h"
#include "raft/guard.h"
#include <assert.h>

#define ELECTION_GAP_MS 10000    /* For so long a gap is remembered. */
#define ELECTION_GAP_TIMES 2     /* Of the longest one, */
#define ELECTION_TIMEOUTS_MOST 4 /* and of the timeout: what is waited for the leader at the most. */
#define ELECTION_SPREAD_PART 4   /* Of what the core draws. */
#define ELECTION_LISTEN_MS 1     /* Long enough for the loop to read what has come. */
#define ELECTION_AGAIN_LEAST_MS 20
#define ELECTION_AGAIN_SPREAD_MS 80
#define ELECTION_NEWEST_SPREAD_MS 10
#define ELECTION_ASKED_TIMEOUTS 3 /* For so long who is no voter may stand because it was asked. */
/* Elections started because the leader's process died: the voters go one after another, so that two seldom divide the
 * votes and then wait for a whole timeout. */
#define ELECTION_KICK_STEP_MS 10
#define ELECTION_KICK_SPREAD_MS 5

/* Without a word for so long a leader counts as silent. */
static uint64_t least_ms(const struct replica *r)
{
    uint64_t least = r->election_timeout_ms, most = ELECTION_TIMEOUTS_MOST * least;
    uint64_t gap = replica_now(r) < r->gap_noted_ms + ELECTION_GAP_MS ? ELECTION_GAP_TIMES * r->gap_ms : 0;
    return gap < least ? least : gap < most ? gap : most;
}

/* How long after the last word of a leader, or the last attempt, we stand: one timeout and up to a quarter. */
static uint64_t patience_ms(const struct replica *r)
{
    bool follows = raft_state((struct raft *)&r->raft) == RAFT_FOLLOWER;
    unsigned drawn = follows ? r->raft.follower_state.randomized_election_timeout
                             : r->raft.candidate_state.randomized_election_timeout;
    return least_ms(r) + drawn % r->election_timeout_ms / ELECTION_SPREAD_PART;
}

static bool has_leader(const struct replica *r)
{
    return raft_state((struct raft *)&r->raft) == RAFT_FOLLOWER && r->raft.follower_state.current_leader.id != 0;
}

/* When there is something to decide next. */
static uint64_t due_ms(const struct replica *r)
{
    if (raft_state((struct raft *)&r->raft) == RAFT_LEADER)
        return raft_timeout(&r->raft);
    return r->raft.election_timer_start + (has_leader(r) ? least_ms(r) : patience_ms(r));
}

/* For its own entries, or a snapshot, to be on disk: soon, while the core would wait for another timeout. */
static bool must_wait(const struct replica *r)
{
    return r->raft.last_stored < raft_last_index((struct raft *)&r->raft) || r->raft.snapshot.installing;
}

static bool may_campaign(const struct replica *r)
{
    return raft_state((struct raft *)&r->raft) != RAFT_LEADER && !must_wait(r) && !votes_are_pending(r) &&
           !r->distrusted && r->postponed == 0 && !replica_lacks_entries(r);
}

uint64_t election_timer(const struct replica *r)
{
    uint64_t at = due_ms(r), now = replica_now(r);
    if (at > now)
        return at;
    return r->listens || may_campaign(r) ? now + ELECTION_LISTEN_MS : guard_timeout(&r->raft, now);
}

/* Stand in so many ms from now at the latest, unless a leader is heard before. */
static void stand_in(struct replica *r, uint64_t delay_ms)
{
    uint64_t at = replica_now(r) + delay_ms, patience = patience_ms(r);
    if (at < patience || at >= due_ms(r))
        return; /* The former by a clock that has only begun. */
    core_set_election_timer(&r->raft, at - patience);
    replica_arm(r);
}

static void forget_leader(struct replica *r)
{
    assert(has_leader(r));
    r->silent_leader = core_forget_leader(&r->raft);
    debug_log(r, "election: node %llu no longer counts as leader (last contact: %llu ms ago)",
              (unsigned long long)r->silent_leader,
              (unsigned long long)(replica_now(r) - r->raft.election_timer_start));
    r->leader_heard_ms = 0;
    replica_tell_owner(r);
}

/* ---- How patient we are ---- */

void election_heard(struct replica *r)
{
    uint64_t now = replica_now(r), term = raft_current_term(&r->raft);
    uint64_t gap = r->leader_heard_ms != 0 && r->leader_heard_term == term ? now - r->leader_heard_ms : 0;
    r->leader_heard_term = term;
    r->leader_heard_ms = has_leader(r) ? now : 0;
    if (gap < r->gap_ms && now < r->gap_noted_ms + ELECTION_GAP_MS)
        return;
    r->gap_ms = gap;
    r->gap_noted_ms = now;
}

void replica_was_busy(struct replica *r, uint64_t ms)
{
    uint64_t now = replica_now(r), since = r->raft.election_timer_start + ms;
    if (!r->failed && has_leader(r))
        core_set_election_timer(&r->raft, since < now ? since : now);
}

/* A voter's timeout counts from the moment at which its vote leaves. */
void election_vote_is_durable(struct replica *r)
{
    if (raft_state(&r->raft) == RAFT_FOLLOWER && !has_leader(r) && raft_voted_for(&r->raft) != 0)
        core_set_election_timer(&r->raft, replica_now(r));
}

/* ---- The timer ---- */

/* By the list in force. */
static bool is_only_voter(const struct replica *r)
{
    const struct raft_configuration *c = &r->raft.configuration;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].role == RAFT_VOTER && c->servers[i].id != r->id)
            return false;
    return replica_is_voter(r, r->id);
}

static void stand(struct replica *r)
{
    assert(raft_state(&r->raft) != RAFT_LEADER);
    assert(!r->distrusted);
    assert(!must_wait(r));
    struct raft_event event = {.type = RAFT_TIMEOUT};
    if (replica_is_voter(r, r->id))
        debug_log(r, "election: the timer expired in term %llu; campaigning", raft_current_term(&r->raft));
    core_expire_election_timer(&r->raft);
    if (raft_state(&r->raft) == RAFT_FOLLOWER && is_only_voter(r)) {
        core_enter_next_term(&r->raft);
        votes_store(r);
    }
    r->refusals = 0;
    r->yielded_before = r->yields && raft_state(&r->raft) == RAFT_CANDIDATE;
    r->yields = false;
    if (!r->failed)
        replica_step(r, &event, NULL);
}

static void time_is_over(struct replica *r)
{
    if (has_leader(r))
        forget_leader(r);
    else if (may_campaign(r))
        stand(r);
}

/* A leader that hears too few followers steps down: not before it has listened, either. */
static bool would_step_down(const struct replica *r)
{
    return replica_now(r) >= r->raft.election_timer_start + r->raft.election_timeout;
}

void election_tick(struct replica *r)
{
    if (due_ms(r) > replica_now(r)) {
        r->listens = false;
        return;
    }
    bool leads = raft_state(&r->raft) == RAFT_LEADER;
    if (!r->listens && (!leads || would_step_down(r))) {
        r->listens = true;
        return;
    }
    r->listens = false;
    struct raft_event event = {.type = RAFT_TIMEOUT};
    if (leads)
        replica_step(r, &event, NULL);
    else
        time_is_over(r);
}

/* ---- Who is no voter by its own list ---- */

bool election_needs_vote(const struct replica *r, const struct raft_event *event)
{
    int state = raft_state((struct raft *)&r->raft);
    if (event->type == RAFT_TIMEOUT)
        return state == RAFT_CANDIDATE || (state == RAFT_FOLLOWER && replica_now(r) < r->may_stand_until_ms);
    if (event->type != RAFT_RECEIVE)
        return false;
    int kind = event->receive.message->type;
    return kind == RAFT_REQUEST_VOTE || (kind == RAFT_REQUEST_VOTE_RESULT && state == RAFT_CANDIDATE);
}

void election_give_way(struct replica *r)
{
    if (r->ready && !r->handing_over && !replica_is_voter(r, r->id))
        replica_transfer(r, 0);
}

/* ---- What others say ---- */

static bool is_newer_than(const struct replica *r, const struct raft_request_vote *v)
{
    uint64_t last = log_last(r->log), term = log_term_at(r->log, last);
    return term > v->last_log_term || (term == v->last_log_term && last > v->last_log_index);
}

static bool is_in_pre_vote(const struct replica *r)
{
    return raft_state((struct raft *)&r->raft) == RAFT_CANDIDATE && r->raft.candidate_state.in_pre_vote;
}

static bool should_yield_to(const struct replica *r, const struct raft_request_vote *v)
{
    uint64_t last = log_last(r->log);
    bool has_same_log = v->last_log_index == last && v->last_log_term == log_term_at(r->log, last);
    if (!v->pre_vote || !is_in_pre_vote(r) || r->yielded_before || v->term <= raft_current_term(&r->raft))
        return false;
    return has_same_log ? v->candidate_id < r->id : !is_newer_than(r, v);
}

bool election_ignores(const struct replica *r, const struct raft_message *m)
{
    return m->type == RAFT_REQUEST_VOTE_RESULT && m->request_vote_result.vote_granted && r->yields && is_in_pre_vote(r);
}

void election_weigh(struct replica *r, const struct raft_message *m)
{
    if (m->type == RAFT_REQUEST_VOTE && has_leader(r) && r->raft.follower_state.current_leader.id == m->server_id &&
        m->request_vote.term > raft_current_term(&r->raft))
        forget_leader(r);
}

void election_asked(struct replica *r, const struct raft_request_vote *v)
{
    if (should_yield_to(r, v))
        r->yields = true;
    if (r->failed || raft_state(&r->raft) != RAFT_FOLLOWER || has_leader(r) || !is_newer_than(r, v))
        return;
    r->may_stand_until_ms = replica_now(r) + (uint64_t)ELECTION_ASKED_TIMEOUTS * r->election_timeout_ms;
    stand_in(r, r->io->ops->random(r->io) % ELECTION_NEWEST_SPREAD_MS);
}

/* Without those who have refused, and the leader that fell silent, is there a majority left? */
static bool may_win(const struct replica *r, unsigned refusals)
{
    const struct raft_configuration *c = &r->raft.configuration;
    unsigned voters = 0, left = 0;
    for (unsigned i = 0; i < c->n; i++) {
        voters += c->servers[i].role == RAFT_VOTER;
        left += c->servers[i].role == RAFT_VOTER && c->servers[i].id != r->silent_leader;
    }
    return left > refusals + voters / 2;
}

void election_refused(struct replica *r, const struct raft_request_vote_result *v)
{
    if (r->failed || v->vote_granted || raft_state(&r->raft) != RAFT_CANDIDATE ||
        v->pre_vote != r->raft.candidate_state.in_pre_vote)
        return;
    r->refusals++;
    if (!may_win(r, r->refusals))
        stand_in(r, ELECTION_AGAIN_LEAST_MS + r->io->ops->random(r->io) % ELECTION_AGAIN_SPREAD_MS);
}

bool election_handed_over(struct replica *r, const struct raft_message *m)
{
    const struct raft_timeout_now *t = &m->timeout_now;
    if (m->type != RAFT_TIMEOUT_NOW || !is_only_voter(r))
        return false;
    uint64_t last = raft_last_index(&r->raft);
    if (has_leader(r) && r->raft.follower_state.current_leader.id == m->server_id &&
        t->term == raft_current_term(&r->raft) && t->last_log_index == last && !must_wait(r))
        stand(r);
    return true;
}

/* How many voters with smaller ids there are, without the one that is gone. */
static unsigned place_among_voters(const struct replica *r, uint64_t gone)
{
    const struct raft_configuration *c = &r->raft.configuration;
    unsigned place = 0;
    for (unsigned i = 0; i < c->n; i++)
        place += c->servers[i].role == RAFT_VOTER && c->servers[i].id < r->id && c->servers[i].id != gone;
    return place;
}

/* Liveness only: pre-vote makes a wrong guess harmless, since voters that still hear the leader refuse. */
void replica_lost(struct replica *r, uint64_t peer)
{
    snapshot_receive_peer_down(r, peer);
    if (r->failed || !r->opened || !has_leader(r) || r->raft.follower_state.current_leader.id != peer)
        return;
    uint64_t delay = r->io->ops->random(r->io) % ELECTION_KICK_SPREAD_MS;
    replica_say(r, 2, "lost the connection to the leader: starting an election");
    forget_leader(r);
    stand_in(r, delay + (uint64_t)place_among_voters(r, peer) * ELECTION_KICK_STEP_MS);
}

void replica_hears_bytes(struct replica *r, uint64_t peer, uint8_t kind)
{
    if (r->failed || !has_leader(r) || r->raft.follower_state.current_leader.id != peer)
        return;
    if (kind != FRAME_APPEND && kind != FRAME_INSTALL && kind != FRAME_SNAPSHOT_CHUNK)
        return;
    core_set_election_timer(&r->raft, replica_now(r));
    election_heard(r);
}
