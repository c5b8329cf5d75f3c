/* peek.c - see peek.h. On its own, as other rooms have a struct batch, too. */
#include "tests/sim/peek.h"
#include "raft/log/log_internal.h"
#include "raft/replica_internal.h"
#include <stdio.h>

struct log *peek_log(const struct replica *r)
{
    return r->log;
}

bool peek_leads(const struct replica *r)
{
    return raft_state((struct raft *)&r->raft) == RAFT_LEADER;
}

uint64_t peek_term(const struct replica *r)
{
    return raft_current_term(&r->raft);
}

uint64_t peek_vote(const struct replica *r)
{
    return raft_voted_for((struct raft *)&r->raft);
}

uint64_t peek_durable_term(const struct replica *r)
{
    return r->log->meta.state.term;
}

unsigned peek_voters(const struct replica *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->raft.configuration.n; i++)
        n += r->raft.configuration.servers[i].role == RAFT_VOTER;
    return n;
}

uint64_t peek_commit(const struct replica *r)
{
    return raft_commit_index(&r->raft);
}

uint64_t peek_applied(const struct replica *r)
{
    return r->applied;
}

uint64_t peek_read_confirmed(const struct replica *r)
{
    return r->read_index.confirmed;
}

bool peek_is_in_grace_period(const struct replica *r)
{
    const uint64_t review_ms = 1000; /* The node exits at its first timer after the period. */
    return r->rejections.expel_ms != 0 && replica_now(r) < r->rejections.expel_ms + review_ms;
}

bool peek_creates_snapshot(const struct replica *r)
{
    return r->sending.state == SEND_MAKING;
}

bool peek_candidate(const struct replica *r)
{
    return raft_state((struct raft *)&r->raft) == RAFT_CANDIDATE;
}

uint64_t peek_list_committed(const struct replica *r)
{
    return r->raft.configuration_committed_index;
}

uint64_t peek_list_uncommitted(const struct replica *r)
{
    return r->raft.configuration_uncommitted_index;
}

static void take(const struct raft_configuration *c, uint64_t index, struct peek_list *ret)
{
    *ret = (struct peek_list){.index = index};
    for (unsigned i = 0; i < c->n && i < PEEK_MEMBERS_MAX; i++) {
        struct peek_member *m = &ret->members[ret->n++];
        m->id = c->servers[i].id;
        m->voter = c->servers[i].role == RAFT_VOTER;
        snprintf(m->address, sizeof m->address, "%s", c->servers[i].address);
    }
}

void peek_lists(const struct replica *r, struct peek_list *ret_now, struct peek_list *ret_committed)
{
    uint64_t index = r->raft.configuration_uncommitted_index;
    take(&r->raft.configuration, index != 0 ? index : r->raft.configuration_committed_index, ret_now);
    take(&r->raft.configuration_committed, r->raft.configuration_committed_index, ret_committed);
}

void peek_decode(const struct log_entry *e, uint64_t index, struct peek_list *ret)
{
    struct raft_buffer buf = {e->blob->bytes + e->offset, e->len};
    struct raft_configuration c;
    *ret = (struct peek_list){0};
    if (raft_configuration_decode(&buf, &c) != 0)
        return;
    take(&c, index, ret);
    raft_configuration_close(&c);
}

bool peek_met(const struct replica *r, uint64_t id, uint64_t *ret_start)
{
    for (size_t i = 0; i < r->peer_dirs.n; i++) {
        const struct peer_dir *k = &r->peer_dirs.nodes[i];
        *ret_start = k->start;
        if (k->id == id)
            return k->incarnation != 0 && r->peer_dirs.file.durable_version == r->peer_dirs.file.version;
    }
    return false;
}

bool peek_hears(const struct replica *r, uint64_t id)
{
    return replica_hears(r, id);
}

bool peek_has_lease(const struct replica *r, uint64_t term, uint64_t now_us)
{
    if (r->lease.term < term && now_us < r->lease.until_us)
        return true;
    return replica_ready(r) && lease_holds(r, now_us);
}
