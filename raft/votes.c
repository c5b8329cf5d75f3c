/* votes.c - see votes.h. To the core, a message that waits here looks like one that the network has delayed. */
#include "raft/core_writes.h"
#include "raft/replica_internal.h"
#include <stdcountof.h>

static void keep(struct vote_messages *all, const struct raft_message *m)
{
    size_t i = 0;
    while (i < all->n && all->list[i].server_id != m->server_id)
        i++;
    if (i == countof(all->list))
        return;
    all->list[i] = *m;
    all->list[i].server_address = NULL; /* It is valid only during the step. */
    all->n += i == all->n;
}

void votes_store(struct replica *r)
{
    if (log_set_vote(r->log, raft_current_term(&r->raft), raft_voted_for(&r->raft)) != 0)
        replica_fail(r, "cannot persist the term and vote: %s", io_error());
}

bool votes_are_pending(const struct replica *r)
{
    return !log_vote_is_durable(r->log) && raft_voted_for(&r->raft) != 0;
}

/* ---- Sending ---- */

bool votes_hold(struct replica *r, struct raft_message *m)
{
    struct raft_request_vote_result *result = &m->request_vote_result;
    if (log_vote_is_durable(r->log) || m->type == RAFT_REQUEST_VOTE)
        return false;
    if (m->type == RAFT_REQUEST_VOTE_RESULT && result->pre_vote && votes_are_pending(r))
        result->vote_granted = false;
    if (m->type == RAFT_REQUEST_VOTE_RESULT && (result->pre_vote || !result->vote_granted))
        return false;
    /* The only voter leads at once. Its core repeats the other messages. */
    if (m->type == RAFT_REQUEST_VOTE_RESULT || m->type == RAFT_APPEND_ENTRIES_RESULT)
        keep(&r->votes.held, m);
    return true;
}

/* ---- Counting ---- */

/* A candidate's log and configuration do not change, so the votes of its term stay valid while it is one. */
void votes_follow_core(struct replica *r)
{
    struct votes *v = &r->votes;
    bool is_candidate = raft_state(&r->raft) == RAFT_CANDIDATE;
    if (is_candidate && (r->raft.candidate_state.in_pre_vote || v->campaign_term == raft_current_term(&r->raft)))
        return;
    v->campaign_term = is_candidate ? raft_current_term(&r->raft) : 0;
    v->granted.n = 0;
}

static void count(struct replica *r)
{
    const struct vote_messages *granted = &r->votes.granted;
    if (granted->n == 0 || r->failed || !log_vote_is_durable(r->log))
        return;
    core_resume_election(&r->raft);
    for (size_t i = 0; i < granted->n; i++) { /* Winning empties the list. */
        char address[REPLICA_ADDRESS_MAX];
        struct raft_message m = granted->list[i];
        struct raft_event event = {.type = RAFT_RECEIVE, .receive.message = &m};
        replica_address_of(r, m.server_id, address);
        m.server_address = address;
        replica_step(r, &event, NULL);
    }
}

bool votes_take(struct replica *r, const struct raft_message *m)
{
    const struct raft_request_vote_result *result = &m->request_vote_result;
    if (m->type != RAFT_REQUEST_VOTE_RESULT || r->votes.campaign_term == 0)
        return false;
    if (result->pre_vote) /* Outside of a pre-vote, the core would enter the term that was only asked about. */
        return !r->raft.candidate_state.in_pre_vote;
    if (!result->vote_granted || result->term != r->votes.campaign_term)
        return false;
    keep(&r->votes.granted, m);
    count(r);
    return true;
}

void votes_on_durable(void *ctx)
{
    struct replica *r = ctx;
    struct vote_messages *held = &r->votes.held;
    if (r->failed || !r->opened || r->fetch.awaiting)
        return;
    for (size_t i = 0; i < held->n; i++)
        send_message(r, &held->list[i]);
    held->n = 0;
    count(r);
    if (r->failed)
        return;
    election_vote_is_durable(r);
    replica_arm(r);
}
