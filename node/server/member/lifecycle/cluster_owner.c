/* cluster_owner.c - opens the node's struct cluster: derives its options from the settings, and provides the
 * callbacks by which it reaches the real machine. The simulator has its own version of both. */
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/lifecycle/steps.h"
#include "node/server/member/zone_files.h"
#include "node/settings/memory.h"
#include "store/base/clock.h"
#include <stdio.h>
#include <string.h>

#define NODE_LEASE_MS 5 /* Nodes of other versions rely on this value. A change of leader waits for twice as long. */
#define NODE_APPLY_US 10000 /* One iteration applies entries for at most twice this time, and then reads its sockets. */

static uint64_t on_now(void *ctx)
{
    return node_now_ms(ctx);
}

static void on_log(void *ctx, int level, const char *text)
{
    (void)ctx;
    log_write((enum log_level)level, "%s", text);
}

static bool on_find_zone(void *ctx, struct bytes name, int64_t from_s, struct zone_edition *ret)
{
    (void)ctx;
    return zone_files_find(zone_database_directory(), name, from_s, ret) == 0;
}

static uint64_t on_cpu_time(void *ctx)
{
    (void)ctx;
    return clock_thread_cpu_us();
}

static void on_flush_links(void *ctx)
{
    struct node *n = ctx;
    if (n->links != NULL && !n->closing)
        links_flush(n->links);
}

/* Runs on the flusher's thread. */
static void store_notify(void *ctx)
{
    struct node *n = ctx;
    uv_async_send(&n->store_ready);
}

/* For a node that has joined, these are the members that it may ask for the log. */
static size_t initial_members(const struct node *n, struct replica_member *members)
{
    const struct config_member *from = n->joined ? n->join.members : n->config.members;
    size_t count = n->joined ? n->join.n_members : n->config.n_members;
    for (size_t i = 0; i < count; i++) {
        members[i].id = from[i].id;
        members[i].voter = true;
        snprintf(members[i].address, sizeof members[i].address, "%s", from[i].address);
    }
    return count;
}

static void warn_about_host(const struct config *config)
{
    uint64_t memory = memory_available();
    if (config->cache_bytes > memory)
        log_warning("cache_bytes is %zu MiB, but this node has only %llu MiB of memory and may be killed as the data "
                    "grows; lower cache_bytes, or remove the setting to use a quarter of the memory",
                    config->cache_bytes >> 20, (unsigned long long)(memory >> 20));
    if (!script_can_seed_lua())
        log_warning("cannot set the hash seed of the installed Lua library: this node runs scripts, but exits if it "
                    "must replay a script that version 0.3 or earlier has logged");
}

/* The result points to `members`, which this function fills in. */
static struct replica_options replica_options_of(const struct node *n, const struct memory_limits *limits,
                                                 struct replica_member *members)
{
    struct replica_options o = {.id = n->config.node_id,
                                .members = members,
                                .n_members = initial_members(n, members),
                                .founded_otherwise = n->founded_otherwise,
                                .joins = n->joined,
                                .address = n->config.peer_listen,
                                .joined_at = n->joined ? n->join.since : 0,
                                .election_timeout_ms = n->config.election_timeout_ms,
                                .heartbeat_ms = n->config.heartbeat_ms,
                                .lease_ms = NODE_LEASE_MS,
                                .apply_us = NODE_APPLY_US,
                                .segment_bytes = n->config.segment_bytes,
                                .log_memory_bytes = limits->log_cache_bytes,
                                .pending_bytes_max = limits->log_pending_bytes,
                                .reserve_bytes = n->config.disk_reserve_bytes,
                                .keep_entries = n->config.log_keep_entries,
                                .keep_bytes = n->config.log_keep_bytes,
                                .keeps_on_demand = n->config.log_keeps_on_demand,
                                .snapshot_bytes_per_s = n->config.snapshot_bytes_per_s,
                                .logs_debug = log_is_debug};
    memcpy(o.cluster_id, n->cluster_id, sizeof o.cluster_id);
    memcpy(o.cluster_name, n->cluster_name, sizeof o.cluster_name);
    return o;
}

/* node_open_settings() applies the live settings afterward. */
int node_open_cluster(struct node *n, const struct node_clients *clients, char error[256])
{
    struct replica_member members[CONFIG_MEMBERS_MAX];
    warn_about_host(&n->config);
    const struct memory_limits limits = memory_limits_of(&n->config, n->memory_bytes);
    struct cluster_options o = {
        .io = n->io,
        .conns = clients->conns,
        .store = {.dir = n->config.data_dir,
                  .cluster_id = n->cluster_id,
                  .cache_bytes = n->config.cache_bytes,
                  .backlog_bytes_max = limits.unmerged_hard_bytes,
                  .change_bytes_max = limits.change_bytes,
                  .flush_interval_ms = n->config.flush_interval_ms,
                  .reads_ahead = true,
                  .checkpoint_bytes = n->config.checkpoint_bytes,
                  .notify = store_notify,
                  .notify_ctx = n,
                  .on_files = kept_files_on_state,
                  .files_ctx = n->kept_files,
                  .script_host = clients->scripts},
        .replica = replica_options_of(n, &limits, members),
        .wants_vote = n->joined && n->join.wants_vote,
        .replaces = n->joined ? n->join.replaces : 0,
        .change_bytes_max = limits.change_bytes,
        .dirty_bytes_max = limits.unmerged_soft_bytes,
        .owner = {n, on_now, on_log, node_die, node_condemn_state, node_make_snapshot, node_check_snapshot,
                  on_find_zone, on_cpu_time, on_flush_links},
    };
    node_read_users_mark(n);
    node_load_damage(n, &o);
    int rc = cluster_open(&n->cluster, &o, error);
    if (rc == 0)
        node_observe_long_work(n);
    node_record_startup_damage(n, rc == 0);
    return rc;
}
