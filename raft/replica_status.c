/* replica_status.c - answers questions about a replica. Nothing here changes it. */
#include "raft/replica_internal.h"
#include <stdio.h>
#include <string.h>

bool replica_ready(const struct replica *r)
{
    return r->ready && !r->failed && !r->distrusted && !r->handing_over && r->rejections.disputed_by == 0 &&
           raft_state((struct raft *)&r->raft) == RAFT_LEADER;
}

uint64_t replica_uncommitted(const struct replica *r)
{
    return raft_last_index((struct raft *)&r->raft) - raft_commit_index(&r->raft);
}

/* With more than one entry that is not durable, the next write may be waiting for the current one. */
bool replica_awaits_followers(const struct replica *r)
{
    uint64_t last = log_last(r->log);
    if (!replica_ready(r) || log_durable(r->log) + 1 != last)
        return false;
    bool needs_follower = false;
    for (size_t k = 0; k < r->n_peers; k++) {
        if (replica_match(r, r->peers[k]) == last)
            return false;
        needs_follower |= replica_is_voter(r, r->peers[k]);
    }
    return needs_follower;
}

bool replica_payload(const struct replica *r, uint64_t index, const uint8_t **ret, size_t *ret_len)
{
    const struct log_entry *e = log_get(r->log, index);
    if (e == NULL)
        return false;
    *ret_len = e->type == LOG_COMMAND ? e->len : 0;
    *ret = *ret_len > 0 ? e->blob->bytes + e->offset : NULL;
    return true;
}

bool replica_is_voter(const struct replica *r, uint64_t id)
{
    const struct raft_configuration *c = &r->raft.configuration;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].id == id)
            return c->servers[i].role == RAFT_VOTER;
    return false;
}

void replica_address_of(const struct replica *r, uint64_t id, char ret[REPLICA_ADDRESS_MAX])
{
    const struct raft_configuration *c = &r->raft.configuration;
    size_t len = 0;
    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].id != id)
            continue;
        len = strnlen(c->servers[i].address, REPLICA_ADDRESS_MAX - 1);
        memcpy(ret, c->servers[i].address, len);
    }
    ret[len] = '\0';
}

uint64_t replica_start(const struct replica *r)
{
    return log_start(r->log);
}

uint64_t replica_leader(const struct replica *r)
{
    return r->leader;
}

bool replica_has_reserve(const struct replica *r)
{
    return log_has_reserve(r->log);
}

bool replica_has_room_for(const struct replica *r, uint64_t bytes)
{
    return log_free_bytes(r->log) >= r->reserve_bytes + bytes;
}

uint64_t replica_free_bytes(const struct replica *r)
{
    return log_free_bytes(r->log);
}

uint64_t replica_term(const struct replica *r)
{
    return r->term;
}

uint64_t replica_last(const struct replica *r)
{
    return log_last(r->log);
}

uint64_t replica_durable_us(const struct replica *r, uint64_t index)
{
    return log_durable_us(r->log, index);
}

uint64_t replica_match(const struct replica *r, uint64_t peer)
{
    raft_index match = 0;
    if (raft_state((struct raft *)&r->raft) != RAFT_LEADER || raft_match_index(&r->raft, peer, &match) != 0)
        return 0;
    return match;
}

bool replica_awaits_state(const struct replica *r)
{
    return r->fetch.awaiting;
}

const struct histogram *replica_sync_times(const struct replica *r)
{
    return log_sync_times(r->log);
}

uint64_t replica_sync_us_median(const struct replica *r)
{
    return log_sync_us_median(r->log);
}

static uint64_t behind(const struct replica *r)
{
    uint64_t commit = raft_commit_index(&r->raft);
    uint64_t newest = r->heard_commit > commit ? r->heard_commit : commit;
    return newest > r->applied ? newest - r->applied : 0;
}

void replica_status(const struct replica *r, struct replica_status *ret)
{
    *ret = (struct replica_status){.role = r->role,
                                   .ready = r->ready,
                                   .installing =
                                       r->receiving.state == RECEIVE_FILLING || r->receiving.state >= RECEIVE_CHECKING,
                                   .id = r->id,
                                   .term = raft_current_term(&r->raft),
                                   .leader = r->leader,
                                   .start = log_start(r->log),
                                   .commit = raft_commit_index(&r->raft),
                                   .applied = r->applied,
                                   .behind = behind(r),
                                   .last = log_last(r->log),
                                   .last_term = log_term_at(r->log, log_last(r->log)),
                                   .first = log_first(r->log),
                                   .durable = log_durable(r->log),
                                   .log_bytes = log_disk_bytes(r->log),
                                   .syncs = log_sync_count(r->log),
                                   .elections = r->elections,
                                   .read_rounds = r->read_rounds,
                                   .read_rounds_saved = r->lease.rounds_saved,
                                   .snapshots_sent = r->snapshots_sent,
                                   .snapshots_installed = r->snapshots_installed,
                                   .guarded = r->guarded,
                                   .states_fetched = r->states_fetched,
                                   .awaits_state = r->fetch.awaiting,
                                   .awaits_words = r->fetch.words,
                                   .has_reserve = log_has_reserve(r->log),
                                   .waits_for_space = log_waits_for_space(r->log),
                                   .free_bytes = log_free_bytes(r->log),
                                   .members_index = r->raft.configuration_committed_index,
                                   .change_index = r->raft.configuration_uncommitted_index};
    snapshot_send_stream(r, &ret->sending);
    snapshot_receive_stream(r, &ret->receiving);
    const struct raft_configuration *c = &r->raft.configuration;
    for (unsigned i = 0; i < c->n && i < REPLICA_MEMBERS_MAX; i++) {
        ret->members[i].member.id = c->servers[i].id;
        ret->members[i].member.voter = c->servers[i].role == RAFT_VOTER;
        snprintf(ret->members[i].member.address, REPLICA_ADDRESS_MAX, "%s", c->servers[i].address);
        ret->members[i].match = c->servers[i].id == r->id ? log_durable(r->log) : replica_match(r, c->servers[i].id);
        ret->members[i].link_up = c->servers[i].id == r->id || replica_link_up(r, c->servers[i].id);
        ret->members[i].was_met = peer_dirs_has_met(&r->peer_dirs, c->servers[i].id);
        ret->n_members++;
    }
}
