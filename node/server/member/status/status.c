/* status.c - collects what a node knows about itself and the other members, for INFO, the metrics and the web UI. */
#include "node/server/member/settings/settings.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"
#include "node/server/member/status/progress.h"
#include "store/store_usage.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void member_status(const struct node *n, const struct replica_status *s, size_t i, struct node_member *ret)
{
    uint64_t id = s->members[i].member.id;
    bool self = id == s->id;
    uint64_t heard = self ? 0 : links_last_heard_ms(n->links, id);
    ret->id = id;
    ret->voter = s->members[i].member.voter;
    ret->linked = self || links_linked(n->links, id);
    ret->is_stalled = round_trips_stalled(n, id);
    ret->was_met = self || s->members[i].was_met;
    ret->is_there = links_finds(n->links, id, s->members[i].member.address);
    ret->match_index = s->members[i].match;
    ret->last_heard_ms = self ? 0 : heard == 0 ? UINT64_MAX : uv_now(n->loop) - heard;
    ret->round_trip_us = ret->linked ? round_trips_us(n, id) : 0;
    static_assert(sizeof ret->peer_address == sizeof s->members[i].member.address, "the addresses have one size");
    memcpy(ret->peer_address, s->members[i].member.address, sizeof ret->peer_address);
    snprintf(ret->client_address, sizeof ret->client_address, "%s",
             self ? n->config.advertise : links_peer_client_address(n->links, id));
    snprintf(ret->trouble, sizeof ret->trouble, "%s", self ? "" : links_trouble(n->links, id));
}

static void fill_from_store(const struct node *n, struct node_status *ret)
{
    const struct store *store = n->cluster.store;
    ret->revision = store_revision(store);
    ret->clock_ms = node_clock_ms(n);
    ret->state_hash = store_hash(store);
    ret->feature_level = store_level(store);
    ret->keys = store_keys(store);
    ret->keys_with_ttl = store_keys_with_ttl(store);
    for (unsigned i = 0; i < DATABASES; i++)
        store_database(store, i, &ret->databases[i].keys, &ret->databases[i].keys_with_ttl);
    ret->sessions = store_sessions(store);
    ret->locks = store_locks(store);
    ret->expired_total = store_expired_total(store);
    ret->cache_bytes = store_cache_bytes(store);
    ret->cache_limit_bytes = n->config.cache_bytes;
    ret->key_index = store_key_index(store);
    ret->dirty_bytes = store_unsaved_bytes(store);
    ret->file_bytes = store_file_bytes(store);
    uint64_t durable = store_durable(store); /* After a crash 0, until the first checkpoint. */
    ret->checkpoint_index = durable > n->cluster.synced_before ? durable : n->cluster.synced_before;
}

static void fill_from_replica(const struct replica *r, struct node_status *ret)
{
    static const char *const roles[] = {"follower", "candidate", "leader"};
    const struct replica_status *s = &ret->raft;
    replica_status(r, &ret->raft);
    ret->id = s->id;
    ret->leader = s->leader;
    ret->role = roles[s->role];
    ret->applied_index = s->applied;
    ret->behind = s->behind;
    if (s->awaits_state && s->installing)
        ret->resync = s->receiving;
    else if (s->awaits_state)
        snprintf(ret->awaits_words, sizeof ret->awaits_words, "%s", s->awaits_words);
    ret->sync_times = replica_sync_times(r);
    ret->sync_us_median = replica_sync_us_median(r);
    ret->log_incomplete = replica_lacks_entries(r);
    ret->log_damage = replica_log_damage(r);
    ret->conflicts_with = replica_conflicts_with(r);
    ret->disputed_by = replica_disputed_by(r);
    store_identity_hex(replica_identity(r), ret->cluster_identity);
}

void node_status(const struct node *n, struct node_status *ret)
{
    memset(ret, 0, sizeof *ret);
    fill_from_store(n, ret);
    ret->requests = requests_stats(n->cluster.requests);
    fill_from_replica(n->cluster.replica, ret);
    store_cluster_hex(n->cluster_id, ret->cluster_id);
    snprintf(ret->peer_address, sizeof ret->peer_address, "%s", node_own_place(n));
    ret->caught_up = n->caught_up;
    ret->awaited_voter = n->progress->awaited_voter;
    ret->missing_setting = node_missing_setting(n);
    ret->isolated = n->is_isolated;
    ret->draining = n->draining;
    ret->is_priority_suspended = ret->raft.term != 0 && n->cluster.priority.manual_term == ret->raft.term;
    ret->wants_vote = n->cluster.promotion.wanted && n->cluster.promotion.votes;
    ret->data_bytes = store_data_bytes(n->cluster.store);
    ret->change_limit_bytes = n->cluster.levels.change_bytes;
    ret->data_quota_bytes = n->cluster.for_requests.quota_bytes;
    ret->disk_reserve_bytes = n->config.disk_reserve_bytes;
    ret->compare = &n->cluster.compare;
    ret->diverged = compare_is_in_doubt(&n->cluster.compare);
    ret->damaged = n->cluster.damaged;
    ret->damage = n->damage;
    ret->apply_failure = *apply_watch_failure(n->apply_watch);
    ret->leader_changes = n->progress->leaders.changes;
    ret->leaderless_ms = ret->leader == 0 ? uv_now(n->loop) - n->progress->watch.lost_ms : 0;
    ret->files_restored = restored_files_recent(&n->restored);
    ret->snapshot_failure = cluster_snapshot_failure(&n->cluster);
    ret->refused_peers = &n->peers->refused;
    for (; ret->n_members < ret->raft.n_members && ret->n_members < NODE_MEMBERS_MAX; ret->n_members++)
        member_status(n, &ret->raft, ret->n_members, &ret->members[ret->n_members]);
}

uint64_t node_level_holder(const struct node *n)
{
    /* The entry that raised the level may be among the last few that a node lacks when it counts as caught up. */
    if (!n->caught_up || store_applied(n->cluster.store) < n->progress->caught_up_index)
        return 0;
    return levels_holder(&n->cluster.levels, node_level(n), node_now_ms(n));
}

uint64_t node_level_hold(const struct node *n)
{
    if (node_level(n) >= LEVEL_NEWEST)
        return 0;
    return n->cluster.levels.own < LEVEL_NEWEST ? n->cluster.id : n->cluster.levels.remembered;
}

uint64_t node_level_orphan(const struct node *n)
{
    return node_level_holder(n) != 0 ? levels_orphan(&n->cluster.levels) : 0;
}

bool node_lost_state_file(const struct node *n)
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, STORE_FILE, path);
    return access(path, F_OK) == -1 && errno == ENOENT;
}

unsigned node_replicas_at(const struct node *n, uint64_t index)
{
    struct replica_status s;
    unsigned voters = 0, holders = 0;
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        voters += s.members[i].member.voter;
        holders += s.members[i].member.id != s.leader && s.members[i].match >= index;
    }
    unsigned least = voters / 2; /* A majority, the leader not counted. */
    return s.role == REPLICA_LEADER && holders > least ? holders : least;
}
