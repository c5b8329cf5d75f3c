/* core_writes.c - see core_writes.h. The asserts are the preconditions that its safety arguments rely on. */
#include "raft/core_writes.h"
#include <assert.h>
#include <string.h>

void core_disable_tracer(struct raft *r)
{
    r->tracer = NULL;
}

void core_set_election_timer(struct raft *r, uint64_t start_ms)
{
    assert(raft_state(r) != RAFT_LEADER);
    r->election_timer_start = start_ms;
}

uint64_t core_forget_leader(struct raft *r)
{
    assert(raft_state(r) == RAFT_FOLLOWER);
    uint64_t id = r->follower_state.current_leader.id;
    r->follower_state.current_leader.id = 0;
    return id;
}

void core_expire_election_timer(struct raft *r)
{
    if (raft_state(r) == RAFT_FOLLOWER) {
        r->follower_state.randomized_election_timeout = 0;
        return;
    }
    assert(raft_state(r) == RAFT_CANDIDATE);
    r->candidate_state.randomized_election_timeout = 0;
    r->candidate_state.in_pre_vote = true;
    r->candidate_state.disrupt_leader = false;
}

void core_resume_election(struct raft *r)
{
    assert(raft_state(r) == RAFT_CANDIDATE);
    assert(r->voted_for == r->id);
    r->candidate_state.in_pre_vote = false;
    for (unsigned i = 0, place = 0; i < r->configuration.n; i++) {
        const struct raft_server *s = &r->configuration.servers[i];
        if (s->id == r->id)
            place++;
        else if (s->role == RAFT_VOTER)
            r->candidate_state.votes[place++].grant = false;
    }
}

void core_enter_next_term(struct raft *r)
{
    assert(raft_state(r) == RAFT_FOLLOWER);
    r->current_term++;
    r->voted_for = r->id;
}

int core_start_as_follower(struct raft *r, struct raft_event *start, struct raft_update *update)
{
    assert(start->type == RAFT_START);
    raft_id id = r->id;
    r->id = 0;
    int rv = raft_step(r, start, update);
    r->id = id;
    return rv;
}

void core_raise_commit_index(struct raft *r, uint64_t index)
{
    assert(raft_state(r) != RAFT_LEADER);
    assert(!r->snapshot.installing);
    assert(index > raft_commit_index(r));
    assert(index <= raft_last_index(r));
    r->commit_index = index;
}

static void join_list(struct raft *r, struct core_voter *v)
{
    struct raft_configuration *c = &r->configuration;
    if (c->n >= CORE_SERVERS_MAX)
        return;
    if (c->n > 0)
        memcpy(v->with_us, c->servers, c->n * sizeof c->servers[0]);
    v->with_us[c->n] = (struct raft_server){.id = r->id, .address = r->address, .role = RAFT_VOTER};
    v->is_added = true;
    v->list = c->servers;
    c->servers = v->with_us;
    c->n++;
}

void core_voter_begin(struct raft *r, bool asked, struct core_voter *ret)
{
    unsigned i = 0;
    ret->self = NULL;
    ret->is_added = false;
    while (i < r->configuration.n && r->configuration.servers[i].id != r->id)
        i++;
    if (i == r->configuration.n) {
        if (asked)
            join_list(r, ret);
        return;
    }
    struct raft_server *s = &r->configuration.servers[i];
    if (s->role == RAFT_VOTER)
        return;
    ret->self = s;
    ret->role = s->role;
    s->role = RAFT_VOTER;
}

/* The core counts the votes of the real voters and ours, and wants a majority of them all. When the others are odd in
 * number that comes to a majority of them if ours is a yes, else if it is a no. */
static void discount_own_vote(struct raft *r, const struct raft_server *self)
{
    unsigned others = 0, place = 0;
    for (unsigned i = 0; i < r->configuration.n; i++) {
        const struct raft_server *s = &r->configuration.servers[i];
        others += s->role == RAFT_VOTER && s != self;
        place += s->role == RAFT_VOTER && s < self;
    }
    r->candidate_state.votes[place].grant = others % 2 == 1;
}

void core_voter_end(struct raft *r, struct core_voter *v)
{
    if (v->is_added) {
        assert(r->configuration.servers == v->with_us);
        r->configuration.servers = v->list;
        r->configuration.n--;
    }
    if (v->self == NULL)
        return;
    if (raft_state(r) == RAFT_CANDIDATE)
        discount_own_vote(r, v->self);
    v->self->role = v->role;
}
