/* status.c - what a node knows of itself and of the others, gathered from its parts for whoever asks. */
#include "node/server/member/node_internal.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

uv_loop_t *node_loop(const struct node *n)
{
    return n->loop;
}

const struct config *node_config(const struct node *n)
{
    return &n->config;
}

uint64_t node_newest_peer(const struct node *n)
{
    return n->newest_peer;
}

void node_set_isolated(struct node *n, bool is_isolated)
{
    n->is_isolated = is_isolated;
}

struct barriers *node_barriers(struct node *n)
{
    return &n->cluster.barriers;
}

struct listeners *node_listeners(struct node *n)
{
    return &n->cluster.listeners;
}

struct member_changes *node_member_changes(const struct node *n)
{
    return (struct member_changes *)&n->cluster.member_changes;
}

struct tokens *node_tokens(const struct node *n)
{
    return (struct tokens *)&n->cluster.tokens;
}

void node_tell_tokens(struct node *n)
{
    cluster_tell_tokens(&n->cluster);
}

uint64_t node_now_ms(const struct node *n)
{
    return uv_now(n->loop);
}

uint64_t node_clock_ms(const struct node *n)
{
    return cluster_clock_ms(&n->cluster);
}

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
    snprintf(ret->peer_address, sizeof ret->peer_address, "%s", s->members[i].member.address);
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

static void fill_from_requests(const struct requests *q, struct node_status *ret)
{
    ret->batches_proposed = q->proposed;
    ret->batches_forwarded = q->forwarded;
    ret->follower_reads = q->reads_by_index;
    ret->forwarded_reads = q->reads_forwarded;
    ret->batches_resent = q->resent;
    ret->batches_duplicate = q->duplicates;
    ret->writes_waiting = q->waiting_writes;
    ret->reads_waiting = q->waiting_reads;
}

static void fill_from_replica(const struct replica_status *s, struct node_status *ret)
{
    static const char *const roles[] = {"follower", "candidate", "leader"};
    ret->id = s->id;
    ret->start = s->start;
    ret->term = s->term;
    ret->leader = s->leader;
    ret->role = roles[s->role];
    ret->ready = s->ready;
    ret->commit_index = s->commit;
    ret->applied_index = s->applied;
    ret->behind = s->behind;
    ret->last_index = s->last;
    ret->first_index = s->first;
    ret->durable_index = s->durable;
    ret->log_bytes = s->log_bytes;
    ret->syncs = s->syncs;
    ret->reads_rounds = s->read_rounds;
    ret->read_rounds_saved = s->read_rounds_saved;
    ret->snapshots_sent = s->snapshots_sent;
    ret->sending = (struct node_stream){s->sending.peer, s->sending.bytes, s->sending.total};
    ret->receiving = (struct node_stream){s->receiving.peer, s->receiving.bytes, s->receiving.total};
    ret->snapshots_installed = s->snapshots_installed;
    ret->elections = s->elections;
    ret->has_disk_reserve = s->has_reserve;
    ret->log_waits_for_space = s->waits_for_space;
    ret->disk_free_bytes = s->free_bytes;
    ret->change_index = s->change_index;
    ret->installing = s->installing;
    ret->awaits_state = s->awaits_state;
    if (s->awaits_state && s->installing) {
        ret->awaits_from = s->receiving.peer;
        ret->awaits_bytes = s->receiving.bytes;
        ret->awaits_of = s->receiving.total;
    } else if (s->awaits_state) {
        snprintf(ret->awaits_words, sizeof ret->awaits_words, "%s", s->awaits_words);
    }
}

void node_times(const struct node *n, struct node_times *ret)
{
    ret->sync = replica_sync_times(n->cluster.replica);
    ret->commit = &n->cluster.requests.commit_times;
    const struct requests *q = &n->cluster.requests;
    ret->queue = &q->queue_times;
    ret->replication = &q->replication_times;
    ret->apply = &q->apply_times;
    ret->round = &q->round_times;
}

bool node_is_draining(const struct node *n)
{
    return n->draining;
}

void node_status(const struct node *n, struct node_status *ret)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    memset(ret, 0, sizeof *ret);
    fill_from_replica(&s, ret);
    snprintf(ret->peer_address, sizeof ret->peer_address, "%s", node_own_place(n));
    ret->sync_us_median = replica_sync_us_median(n->cluster.replica);
    ret->caught_up = n->caught_up;
    ret->awaited_voter = n->awaited_voter;
    ret->missing_setting = node_missing_setting(n);
    ret->isolated = n->is_isolated;
    ret->draining = n->draining;
    ret->wants_vote = n->cluster.promotion.wanted && n->cluster.promotion.votes;
    ret->data_bytes = store_data_bytes(n->cluster.store);
    ret->change_limit_bytes = n->cluster.levels.change_bytes;
    ret->data_quota_bytes = n->cluster.requests.quota_bytes;
    ret->disk_reserve_bytes = n->config.disk_reserve_bytes;
    ret->compares = n->cluster.compare.rounds;
    ret->compared_index = n->cluster.compare.agreed_index;
    ret->compared_nodes = n->cluster.compare.agreed_nodes;
    ret->split = compare_is_split(&n->cluster.compare);
    ret->diverged = compare_is_in_doubt(&n->cluster.compare);
    ret->damaged = n->cluster.damaged;
    ret->damage = n->damage;
    ret->apply_failure = *apply_watch_failure(n->apply_watch);
    ret->leader_changes = n->leaders.changes;
    ret->leaderless_ms = s.leader == 0 ? uv_now(n->loop) - n->watch.lost_ms : 0;
    fill_from_store(n, ret);
    fill_from_requests(&n->cluster.requests, ret);
    store_cluster_hex(n->cluster_id, ret->cluster_id);
    store_identity_hex(replica_identity(n->cluster.replica), ret->cluster_identity);
    ret->log_incomplete = replica_lacks_entries(n->cluster.replica);
    ret->files_restored = restored_files_recent(&n->restored);
    ret->log_damage = replica_log_damage(n->cluster.replica);
    const struct snapshot_failure *failure = cluster_snapshot_failure(&n->cluster);
    ret->snapshot_failed_for = failure != NULL ? failure->peer : 0;
    ret->snapshot_error = failure != NULL ? failure->why : NULL;
    ret->conflicts_with = replica_conflicts_with(n->cluster.replica);
    ret->disputed_by = replica_disputed_by(n->cluster.replica);
    for (; ret->n_members < s.n_members && ret->n_members < NODE_MEMBERS_MAX; ret->n_members++)
        member_status(n, &s, ret->n_members, &ret->members[ret->n_members]);
}

bool node_user(const struct node *n, struct bytes name, struct user *ret)
{
    return store_user(n->cluster.store, name, ret);
}

void node_each_user(const struct node *n, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx)
{
    store_each_user(n->cluster.store, each, ctx);
}

unsigned node_level(const struct node *n)
{
    return store_level(n->cluster.store);
}

uint64_t node_level_holder(const struct node *n)
{
    /* The entry that raised the level may be among the last few that a node lacks when it counts as caught up. */
    if (!n->caught_up || store_applied(n->cluster.store) < n->caught_up_index)
        return 0;
    return levels_holder(&n->cluster.levels, node_level(n), node_now_ms(n));
}

void node_limit_level(struct node *n, unsigned most)
{
    levels_limit(&n->cluster.levels, most);
}

void node_limit_data(struct node *n, uint64_t quota_bytes)
{
    admission_set_quota(&n->cluster.requests, quota_bytes);
}

void node_limit_values(struct node *n, size_t bytes)
{
    n->cluster.requests.value_bytes_max = bytes;
}

bool node_lost_state_file(const struct node *n)
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, STORE_FILE, path);
    return access(path, F_OK) == -1 && errno == ENOENT;
}

const struct marks *node_marks(const struct node *n)
{
    return &n->cluster.marks;
}

const struct refused_peers *node_refused_peers(const struct node *n)
{
    return &n->refused_peers;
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
