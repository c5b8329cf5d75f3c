/* node.c - a cluster's member on libuv: the loop's handles, the links, and the end of it all.
 *
 * A turn of the loop: events come in (clients, peers, finished disk writes), then `check` sends what has gathered;
 * `prepare` does so again for what timers made, before the loop sleeps. The links' own prepare handle runs after ours,
 * so that nothing waits for the next turn. */
#include "node/server/member/node_internal.h"
#include "node/server/member/zone_files.h"
#include "node/server/events/history_file.h"
#include "node/server/logging/log.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/guards/exit_now.h"
#include "node/settings/memory.h"
#include "node/server/tls/trust.h"
#include "raft/io_uv.h"
#include "raft/link/link.h"
#include "store/base/clock.h"
#include "store/base/pulse.h"
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPACE_REPORT_MS 2000       /* At least, between two lines about free space. */
#define SILENT_VOTER_WAIT_MS 60000 /* Twice the time for which name servers in Kubernetes cache an address. */
#define NODE_TICK_MS 10            /* While requests wait: deadlines and retries. */
#define NODE_LEASE_MS 5 /* Every change of leader takes twice as long more. Nodes of other versions rely on it. */
#define NODE_HOUSEKEEPING_MS 100
#define NODE_PULSE_MS_MAX 10000
#define NODE_BUSY_MS 50     /* A turn of the loop that takes longer is told to the replica. */
#define NODE_APPLY_US 10000 /* In one turn, twice that at most: what has come is heard in between. */

struct requests *node_requests(const struct node *n)
{
    return (struct requests *)&n->cluster.requests;
}

void node_path_in(const struct node *n, const char *name, char path[NODE_PATH_BYTES])
{
    snprintf(path, NODE_PATH_BYTES, "%s/%s", n->config.data_dir, name);
}

/* ---- What the cluster asks ---- */

static void on_die(void *ctx, enum node_exit status, const char *why)
{
    struct node *n = ctx;
    kept_files_check(n->kept_files);
    exit_now(status, why);
}

/* A sync or a read has failed, or the disk no longer responds. On any thread. */
static void on_disk_failure(void *ctx, const char *why)
{
    (void)ctx;
    exit_now(NODE_EXIT_DISK, why);
}

static void keep_note(struct node *n)
{
    if (!damage_store(n->config.data_dir, &n->damage))
        log_warning("cannot write the file " DAMAGE_FILE ": %s", strerror(errno));
}

/* Another look at it after the damage was healed would find nothing: so it is written down. */
static void note_damage(struct node *n, const char *why, const char *kept)
{
    damage_found(&n->damage, (uint64_t)clock_wall_ms(), why, kept);
    keep_note(n);
}

static bool on_find_zone(void *ctx, struct bytes name, int64_t from_s, struct zone_edition *ret)
{
    (void)ctx;
    return zone_files_find(zone_files_directory(), name, from_s, ret) == 0;
}

static void on_damaged(void *ctx, const char *why)
{
    struct node *n = ctx;
    kept_files_check(n->kept_files);
    n->damage.condemned_at = store_applied(n->cluster.store);
    n->damage.diverged = n->cluster.diverged;
    note_damage(n, why, "");
    if (n->on_damaged == NULL)
        on_die(n, NODE_EXIT_DATA_DIR, why);
    n->on_damaged(n->damaged_ctx);
}

void node_on_script_query(struct node *n,
                          void (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n,
                                      struct outcome_buf *out),
                          void *ctx)
{
    n->cluster.script_guard.ask = ask;
    n->cluster.script_guard.ask_ctx = ctx;
}

void node_on_damaged(struct node *n, void (*damaged)(void *ctx), void *ctx)
{
    n->on_damaged = damaged;
    n->damaged_ctx = ctx;
}

/* Nobody has the files open any more. What cannot be quarantined is found damaged again. */
static void quarantine(struct node *n)
{
    char error[256];
    struct damage *d = &n->damage;
    int rc = d->diverged ? store_quarantine_diverged(n->config.data_dir, d->condemned_at, error, d->kept)
                         : store_quarantine(n->config.data_dir, d->condemned_at, error, d->kept);
    if (rc != 0) {
        log_error("cannot quarantine the corrupt state file: %s", error);
        return;
    }
    n->damage.condemned_at = 0;
    log_info("the corrupt state file was quarantined as %s", n->damage.kept);
    keep_note(n);
}

static void note_reuse(struct node *n)
{
    n->damage.reuses++;
    if (damage_is_open(&n->damage))
        snprintf(n->damage.reused, sizeof n->damage.reused, "%s", n->cluster.reused_name);
    if (strcmp(n->damage.kept, n->cluster.reused_name) == 0)
        n->damage.kept[0] = '\0';
    keep_note(n);
}

static bool is_whole(const struct node *n)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    return !s.awaits_state && s.leader != 0 && s.applied > 0 && s.applied == s.commit;
}

static void note_healing(struct node *n)
{
    if (!damage_is_open(&n->damage) || n->cluster.damaged || !is_whole(n))
        return;
    n->damage.healed_ms = (uint64_t)clock_wall_ms();
    n->damage.healings++;
    log_info("resync complete: the state is intact at index %llu", (unsigned long long)store_applied(n->cluster.store));
    keep_note(n);
}

/* Once is enough: who falls behind later serves all the same, through the leader. */
static void note_catching_up(struct node *n)
{
    struct replica_status s;
    if (n->caught_up || apply_watch_failure(n->apply_watch)->n > 0)
        return;
    replica_status(n->cluster.replica, &s);
    n->caught_up = !s.awaits_state && s.leader != 0 && s.applied > 0 && s.behind <= REPLICA_CAUGHT_UP_ENTRIES;
    n->caught_up_index = s.applied + s.behind;
    n->caught_up_ms = node_now_ms(n);
}

/* A voter without any connection is down, or both nodes have an old address of the other. Only a follower waits for
 * such a voter, and not for long. Otherwise one lost machine could take all nodes out of a load balancer. */
static void note_reached_voters(struct node *n)
{
    struct replica_status s;
    if (!n->caught_up || n->has_reached_voters)
        return;
    replica_status(n->cluster.replica, &s);
    bool awaits_silent = s.leader != s.id && node_now_ms(n) < n->caught_up_ms + SILENT_VOTER_WAIT_MS;
    n->has_reached_voters = true;
    n->awaited_voter = 0;
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id == s.id || !s.members[i].member.voter || links_linked(n->links, id))
            continue;
        n->has_reached_voters = false;
        if (awaits_silent || links_half_linked(n->links, id))
            n->awaited_voter = id;
    }
}

static void report_disk_space(struct node *n)
{
    struct replica_status s;
    if (node_now_ms(n) < n->next_space_report_ms)
        return;
    replica_status(n->cluster.replica, &s);
    enum disk_space space = s.waits_for_space ? DISK_FULL : s.has_reserve ? DISK_HAS_SPACE : DISK_LOW;
    if (space == n->reported_space)
        return;
    if (space == DISK_FULL)
        log_error(
            "the disk of %s is full: the Raft log cannot be written, so this node stores no more writes, not even "
            "deletes; free space or enlarge the disk",
            n->config.data_dir);
    else if (space == DISK_LOW)
        log_warning(
            "the disk of %s is nearly full (disk_reserve_bytes): as leader, this node rejects writes that add data",
            n->config.data_dir);
    else
        log_info("the disk of %s has free space again", n->config.data_dir);
    n->reported_space = space;
    n->next_space_report_ms = node_now_ms(n) + SPACE_REPORT_MS;
}

static void on_log(void *ctx, int level, const char *text)
{
    (void)ctx;
    log_write((enum log_level)level, "%s", text);
}

static uint64_t on_now(void *ctx)
{
    return node_now_ms(ctx);
}

/* ---- The state file, looked at as a whole: disks forget in silence ---- */

static uint64_t installs(const struct node *n)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    return s.snapshots_installed;
}

static void scrub_when_due(struct node *n)
{
    if (!n->cluster.damaged &&
        scrubber_tick(&n->scrubber, uv_now(n->loop), installs(n), store_is_busy(n->cluster.store)))
        cluster_condemn(&n->cluster, n->scrubber.last.error);
}

bool node_scrub(struct node *n)
{
    return scrubber_ask(&n->scrubber, installs(n));
}

const struct scrubber *node_scrubber(const struct node *n)
{
    return &n->scrubber;
}

static void store_notify(void *ctx) /* On the flusher's thread. */
{
    struct node *n = ctx;
    uv_async_send(&n->store_ready);
}

/* ---- Turns of the loop ---- */

void node_keep_alive(struct node *n)
{
    bool is_busy = uv_hrtime() / 1000000 >= uv_now(n->loop) + NODE_BUSY_MS;
    if (is_busy && n->links != NULL && !n->closing && replica_keep_alive(n->cluster.replica))
        links_flush(n->links);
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

static void on_progress(void *ctx)
{
    node_keep_alive(ctx);
}

/* This work keeps only this node busy. If it goes on and on, the cluster is better off with another leader. */
static void on_pulse(void *ctx)
{
    struct node *n = ctx;
    if (uv_hrtime() / 1000000 < uv_now(n->loop) + NODE_PULSE_MS_MAX)
        node_keep_alive(n);
}

static void on_due(uv_timer_t *h)
{
    struct node *n = h->data;
    cluster_expire(&n->cluster);
}

/* Expiries to the millisecond; those further away are seen by housekeeping first. */
static void arm_due(struct node *n)
{
    uint64_t wait = cluster_next_expiry_in_ms(&n->cluster), other = gathering_left_ms(&n->cluster.requests);
    uint64_t deferred = deferral_left_ms(&n->cluster.requests);
    wait = other < wait ? other : wait;
    wait = deferred < wait ? deferred : wait;
    wait = route_has_reads(&n->cluster.requests) ? 0 : wait; /* They go on in the next turn. */
    if (wait > NODE_HOUSEKEEPING_MS)
        return;
    if (!uv_is_active((uv_handle_t *)&n->due) || wait < uv_timer_get_due_in(&n->due))
        uv_timer_start(&n->due, on_due, wait, 0);
}

static bool requests_wait(const struct node *n)
{
    const struct requests *q = &n->cluster.requests;
    return !requests_idle(q) || q->flying_writes.n > 0;
}

static void tell_switch(struct node *n, const char *message)
{
    struct bytes channel = {(const uint8_t *)FACADE_SWITCH_CHANNEL, strlen(FACADE_SWITCH_CHANNEL)};
    struct bytes text = {(const uint8_t *)message, strlen(message)};
    pubsub_message(&n->cluster.listeners.pubsub, TOPIC_CHANNEL, channel, text);
}

/* Takes note of who leads, for clients that look for the leader. */
static void watch_leader(struct node *n)
{
    uint64_t leader = replica_leader(n->cluster.replica);
    char message[FACADE_SWITCH_MAX];
    if (leader == n->watch.leader && (leader == 0 || leader == n->watch.told))
        return;
    leaders_note(&n->leaders, leader, replica_term(n->cluster.replica), uv_now(n->loop));
    const char *address = leader == n->config.node_id ? n->config.advertise
                          : leader != 0               ? links_peer_client_address(n->links, leader)
                                                      : "";
    if (facade_follow(&n->watch, leader, address, uv_now(n->loop), n->config.sentinel_name, message))
        tell_switch(n, message);
}

static void flush(struct node *n)
{
    watch_leader(n);
    cluster_flush(&n->cluster);
    arm_due(n);
    if (requests_wait(n) && !uv_is_active((uv_handle_t *)&n->tick))
        uv_timer_again(&n->tick);
}

/* Since the loop woke up it has heard nobody. */
static void tell_busy(struct node *n)
{
    uint64_t busy_ms = uv_hrtime() / 1000000 - n->woke_ms;
    if (busy_ms >= NODE_BUSY_MS)
        replica_was_busy(n->cluster.replica, busy_ms);
}

static void on_prepare(uv_prepare_t *h)
{
    struct node *n = h->data;
    flush(n);
    tell_busy(n);
}

static void on_check(uv_check_t *h)
{
    struct node *n = h->data;
    n->woke_ms = uv_now(n->loop);
    cluster_apply(&n->cluster);
    note_catching_up(n);
    note_reached_voters(n);
    flush(n);
}

static void on_tick(uv_timer_t *h)
{
    struct node *n = h->data;
    requests_expire(&n->cluster.requests, uv_now(n->loop));
    if (!requests_wait(n))
        uv_timer_stop(&n->tick);
}

static void on_store_ready(uv_async_t *h)
{
    struct node *n = h->data;
    if (!n->closing)
        cluster_poll_store(&n->cluster);
}

static void drain_continue(struct node *n);

/* It has its vote: whatever is made of it from now on, it does not ask for it again. */
static void note_promotion(struct node *n)
{
    char error[256];
    n->cluster.promotion.done = false;
    n->join.wants_vote = false;
    n->join.replaces = 0;
    if (join_store(n->config.data_dir, &n->join, error) != 0)
        log_warning("%s", error);
}

static void on_housekeeping(uv_timer_t *h)
{
    struct node *n = h->data;
    replica_postpone(n->cluster.replica, apply_watch_poll(n->apply_watch));
    node_tick_saver(n);
    cluster_housekeep(&n->cluster);
    scrub_when_due(n);
    heap_trim_tick(&n->heap_trim, store_is_busy(n->cluster.store));
    note_healing(n);
    report_disk_space(n);
    node_keep_users_mark(n);
    node_keep_protection(n);
    round_trips_ask(n);
    node_ask_backup_time(n);
    if (n->cluster.promotion.done)
        note_promotion(n);
    node_settle_place(n);
    predecessors_dial(n);
    if (kept_files_has_truncated_log(n->kept_files) && !n->draining && n->on_damaged != NULL)
        n->on_damaged(n->damaged_ctx);
    if (n->draining)
        drain_continue(n);
}

/* ---- What the links report ---- */

static void on_frame(void *ctx, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct node *n = ctx;
    if (kind == PEER_ECHO || kind == PEER_ECHOED)
        round_trips_hear(n, peer, kind, payload, len);
    else if (kind == PEER_ACCOUNT_WANTED || kind == PEER_ACCOUNT)
        node_hear_account(n, peer, kind, bytes_at(payload, len));
    else if (kind == PEER_INFO_WANTED || kind == PEER_INFO)
        node_receive_info(n, peer, kind, bytes_at(payload, len));
    else if (kind == PEER_CLIENTS_QUERY || kind == PEER_CLIENTS)
        node_receive_client_frame(n, peer, kind, bytes_at(payload, len));
    else if (kind == PEER_PROTECTION)
        node_hear_protection(n, peer, bytes_at(payload, len));
    else if (kind != FRAME_VOTE || !node_awaits_first_dials(n))
        replica_receive(n->cluster.replica, peer, kind, payload, len);
}

static void on_bytes(void *ctx, uint64_t peer, uint8_t kind)
{
    struct node *n = ctx;
    replica_hears_bytes(n->cluster.replica, peer, kind);
    replica_large_frame_arrives(n->cluster.replica, peer, kind);
}

static void on_up(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    round_trips_pad(n, peer);
    if (peer > n->newest_peer)
        n->newest_peer = peer;
    node_report_protection(n, peer);
    replica_link(n->cluster.replica, peer, true);
}

static void on_down(void *ctx, uint64_t peer, const char *why)
{
    struct node *n = ctx;
    (void)why; /* The links have logged it, with the peer's address. */
    protection_forget(&n->access.protection, peer);
    if (n->client_frames.down != NULL)
        n->client_frames.down(n->client_frames.ctx, peer);
    replica_link(n->cluster.replica, peer, false);
}

static void on_lost(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    replica_lost(n->cluster.replica, peer);
}

static void introduce(void *ctx, struct frame_greeting *g)
{
    struct node *n = ctx;
    replica_introduce(n->cluster.replica, g);
    node_introduce(n, g);
}

/* It would stop at the first entry that it cannot read: this tells it, and `holdfast status`, why. */
static bool is_too_old(const struct node *n, const struct frame_greeting *g, char why[FRAME_GREETING_TEXT_MAX])
{
    _Static_assert(FRAME_VERSION_MAX - FRAME_VERSION_LEVELS == LEVEL_NEWEST - LEVEL_DATABASES,
                   "each level has a wire version of its own");
    unsigned needed = FRAME_VERSION_LEVELS + node_level(n) - LEVEL_DATABASES;
    if (node_level(n) == LEVEL_FIRST || g->version_max >= needed)
        return false;
    snprintf(why, FRAME_GREETING_TEXT_MAX,
             "the cluster is at feature level %u, which the version on node %llu does not support; upgrade that node",
             node_level(n), (unsigned long long)g->from);
    return true;
}

static bool is_foreign(const struct node *n, const struct frame_greeting *g)
{
    return frame_identities_differ(g->identity, replica_identity(n->cluster.replica));
}

static unsigned judge(void *ctx, const struct frame_greeting *g, char why[FRAME_GREETING_TEXT_MAX])
{
    struct node *n = ctx;
    unsigned code = is_too_old(n, g, why) ? FRAME_REFUSED_VERSION : replica_judge(n->cluster.replica, g, why);
    if (is_foreign(n, g))
        refused_peers_note_foreign(&n->refused_peers, g->from, why, uv_now(n->loop));
    else if (code != 0)
        refused_peers_note(&n->refused_peers, g->from, why, uv_now(n->loop));
    else
        refused_peers_forget(&n->refused_peers, g->from);
    return code;
}

static void on_refused(void *ctx, uint64_t peer, const struct frame_greeting *g)
{
    struct node *n = ctx;
    if (g->code == FRAME_REFUSED_AWAITED)
        node_exit_if_bootstrapping(n);
    if (is_foreign(n, g))
        refused_peers_note_foreign(&n->refused_peers, peer, g->text, uv_now(n->loop));
    replica_refused(n->cluster.replica, peer, g);
}

static void on_link_log(void *ctx, enum link_level level, const char *text)
{
    on_log(ctx, (int)level, text);
}

/* ---- Opening ---- */

static int open_io(struct node *n, const struct node_clients *clients, char error[256])
{
    struct io_uv_options o = {.directory = n->config.data_dir,
                              .loop = n->loop,
                              .on_timer = replica_timer,
                              .on_disk_failure = on_disk_failure};
    disk_on_failure(on_disk_failure, NULL);
    if (io_uv_open(&o, error, &n->io) != 0)
        return NODE_EXIT_DATA_DIR;
    if ((n->kept_files = kept_files_open(n->config.data_dir, clients->restart_with)) == NULL)
        return NODE_EXIT_INTERNAL;
    io_uv_set_watcher(n->io, kept_files_watcher(n->kept_files));
    restored_files_load(n->config.data_dir, &n->restored);
    if (restored_files_recent(&n->restored) != NULL)
        log_warning("this node has restored files that were deleted, renamed or replaced while it ran: %s",
                    n->restored.names);
    unsigned ms = n->config.disk_timeout_ms;
    if (ms != 0 && diskwatch_start(n->io, ms, on_disk_failure, n, &n->diskwatch) != 0)
        return NODE_EXIT_INTERNAL;
    return 0;
}

/* The first members, or those whom a joining node may ask. */
static size_t list_members(const struct node *n, struct replica_member *members)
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

static void warn_if_cache_exceeds_memory(const struct config *config)
{
    uint64_t memory = memory_available();
    if (config->cache_bytes > memory)
        log_warning("cache_bytes is %zu MiB, but this node has only %llu MiB of memory and may be killed as the data "
                    "grows; lower cache_bytes, or remove the setting to use a quarter of the memory",
                    config->cache_bytes >> 20, (unsigned long long)(memory >> 20));
}

/* The result points to `members`, which this function fills in. */
static struct replica_options replica_options_of(const struct node *n, const struct memory_limits *limits,
                                                 struct replica_member *members)
{
    struct replica_options o = {.id = n->config.node_id,
                                .members = members,
                                .n_members = list_members(n, members),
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

static int open_cluster(struct node *n, const struct node_clients *clients, char error[256])
{
    struct replica_member members[CONFIG_MEMBERS_MAX];
    warn_if_cache_exceeds_memory(&n->config);
    if (!script_can_seed_lua())
        log_warning("cannot set the hash seed of the installed Lua library: this node runs scripts from feature level "
                    "4, but exits if it must apply a log entry with a script of levels 1 to 3");
    const struct memory_limits limits = memory_limits_of(&n->config, memory_available());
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
        .value_bytes_max = n->config.max_value_bytes,
        .change_bytes_max = limits.change_bytes,
        .queue_bytes_max = limits.queue_bytes,
        .quota_bytes = n->config.data_quota_bytes,
        .reads_by_lease = n->config.read_lease,
        .script_timeout_ms = n->config.script_timeout_ms,
        .level_max = n->config.feature_level_max,
        .history_bytes = n->config.history_bytes,
        .history_value_bytes = n->config.history_value_bytes,
        .dirty_bytes_max = limits.unmerged_soft_bytes,
        .owner = {n, on_now, on_log, on_die, on_damaged, node_make_snapshot, node_check_snapshot, on_find_zone,
                  on_cpu_time, on_flush_links},
    };
    node_read_users_mark(n);
    damage_load(n->config.data_dir, &n->damage);
    o.reuses_state = damage_allows_reuse(&n->damage, (uint64_t)clock_wall_ms());
    o.never_reused = n->damage.never_reused;
    if (n->damage.condemned_at != 0)
        quarantine(n); /* This node died before it could. */
    int rc = cluster_open(&n->cluster, &o, error);
    if (rc == 0) {
        store_on_progress(n->cluster.store, on_progress, n);
        pulse_observe((struct work_observer){on_pulse, n});
    }
    if (n->cluster.quarantine_name[0] != '\0')
        note_damage(n, n->cluster.quarantine_why, n->cluster.quarantine_name);
    else if (rc == 0 && replica_awaits_state(n->cluster.replica) && !damage_is_open(&n->damage))
        note_damage(n, "the state file was missing", "");
    if (n->cluster.reused_name[0] != '\0')
        note_reuse(n);
    if (rc == 0 && replica_awaits_state(n->cluster.replica))
        replica_rest(n->cluster.replica, damage_rest_ms(&n->damage, (uint64_t)clock_wall_ms()));
    return rc;
}

static void announce_script(void *ctx)
{
    script_guard_announce(ctx);
}

static int open_apply_watch(struct node *n, const struct node_clients *clients, char error[256])
{
    const struct watched_scripts scripts = {&n->cluster.script_guard.running, announce_script, &n->cluster};
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    n->apply_watch = apply_watch_open(n->config.data_dir, n->cluster.store, scripts, s.last, n->config.apply_timeout_ms,
                                      clients->restart);
    if (n->apply_watch == NULL) {
        snprintf(error, 256, "out of memory or threads");
        return NODE_EXIT_INTERNAL;
    }
    replica_postpone(n->cluster.replica, apply_watch_poll(n->apply_watch));
    return 0;
}

static void choose_proofs(struct links_options *o)
{
    enum config_step tls = trust_peer_tls(), secret = trust_peer_secret();
    o->proofs = trust_for_peers() != NULL ? trust_for_peers : NULL;
    o->dials_with = tls >= STEP_SEND      ? LINK_PROOF_CERTIFICATE
                    : secret >= STEP_SEND ? LINK_PROOF_SECRET
                                          : LINK_PROOF_NONE;
    o->requires_proof = tls == STEP_REQUIRE || secret == STEP_REQUIRE;
}

static int open_links(struct node *n, char error[256])
{
    struct links_options o = {.loop = n->loop,
                              .listen = n->config.peer_listen,
                              .node_id = n->config.node_id,
                              .start = n->cluster.start,
                              .client_address = n->config.advertise,
                              .ctx = n,
                              .introduce = introduce,
                              .judge = judge,
                              .awaits = node_awaits,
                              .elsewhere = node_place_by_settings,
                              .on_refused = on_refused,
                              .on_other_cluster = node_meet_other_cluster,
                              .on_frame = on_frame,
                              .on_bytes = on_bytes,
                              .on_up = on_up,
                              .on_down = on_down,
                              .on_lost = on_lost,
                              .on_log = on_link_log,
                              .logs_debug = log_is_debug};
    choose_proofs(&o);
    memcpy(o.cluster_id, n->cluster_id, sizeof o.cluster_id);
    return links_open(&o, error, &n->links) == 0 ? predecessors_open(n, &o, error) : NODE_EXIT_LISTEN;
}

static void init_handles(struct node *n)
{
    uv_prepare_init(n->loop, &n->prepare);
    uv_check_init(n->loop, &n->check);
    uv_timer_init(n->loop, &n->tick);
    uv_timer_init(n->loop, &n->housekeeping);
    uv_timer_init(n->loop, &n->due);
    uv_async_init(n->loop, &n->store_ready, on_store_ready);
    n->open_handles = 6;
    n->prepare.data = n->check.data = n->tick.data = n->housekeeping.data = n->due.data = n->store_ready.data = n;
}

static void start_handles(struct node *n)
{
    uv_prepare_start(&n->prepare, on_prepare); /* Last started, first run: before the links' own. */
    uv_check_start(&n->check, on_check);
    n->watch.lost_ms = uv_now(n->loop);
    saver_init(&n->saver, &n->config, n->cluster.start);
    scrubber_init(&n->scrubber, n->config.data_dir, n->cluster_id, n->config.scrub_interval_s, uv_now(n->loop));
    uv_timer_start(&n->tick, on_tick, NODE_TICK_MS, NODE_TICK_MS);
    uv_timer_start(&n->housekeeping, on_housekeeping, NODE_HOUSEKEEPING_MS, NODE_HOUSEKEEPING_MS);
}

int node_open(uv_loop_t *loop, const struct config *config, const struct node_clients *clients, char error[256],
              struct node **ret)
{
    struct node *n = calloc(1, sizeof *n);
    snprintf(error, 256, "out of memory");
    if (n == NULL)
        return NODE_EXIT_INTERNAL;
    n->loop = loop;
    n->config = *config;
    init_handles(n);
    int rc = open_io(n, clients, error); /* First: no cluster takes in a node that has nowhere to be. */
    if (rc == 0)
        rc = node_find_identity(n, error);
    if (rc == 0)
        rc = node_check_certificate(n, error);
    if (rc == 0)
        rc = open_cluster(n, clients, error);
    if (rc == 0)
        rc = node_check_members(n, error);
    if (rc == 0)
        rc = node_open_clock(n, error);
    if (rc == 0)
        rc = node_load_protection(n, error);
    if (rc == 0)
        rc = open_apply_watch(n, clients, error);
    if (rc == 0) {
        bootstrap_remove_permit(&n->config);
        node_choose_place(n);
        n->cluster.member_changes.is_at = node_is_at;
        n->cluster.member_changes.is_at_ctx = n;
        rc = open_links(n, error);
    }
    if (rc != 0) {
        node_close(n);
        return rc;
    }
    io_uv_set_links(n->io, n->links);
    n->woke_ms = uv_now(n->loop);
    history_load(&n->cluster.listeners.history, n->config.data_dir, store_hash(n->cluster.store));
    n->serves = true;
    n->began_ms = uv_now(n->loop);
    start_handles(n);
    *ret = n;
    return 0;
}

/* ---- Closing ---- */

static void on_handle_closed(uv_handle_t *h)
{
    struct node *n = h->data;
    n->open_handles--;
}

static void on_links_closed(void *ctx)
{
    struct node *n = ctx;
    n->links_closed = true;
}

static void close_handles(struct node *n)
{
    uv_handle_t *handles[] = {(uv_handle_t *)&n->prepare, (uv_handle_t *)&n->check,
                              (uv_handle_t *)&n->tick,    (uv_handle_t *)&n->housekeeping,
                              (uv_handle_t *)&n->due,     (uv_handle_t *)&n->store_ready};
    for (size_t i = 0; i < sizeof handles / sizeof *handles; i++)
        uv_close(handles[i], on_handle_closed);
    while (n->open_handles > 0)
        uv_run(n->loop, UV_RUN_ONCE);
}

static void stop_handles(struct node *n)
{
    uv_prepare_stop(&n->prepare);
    uv_check_stop(&n->check);
    uv_timer_stop(&n->tick);
    uv_timer_stop(&n->housekeeping);
    uv_timer_stop(&n->due);
}

/* Runs the loop until what this node has there is gone; the rest of the daemon has closed its own by now. */
void node_close(struct node *n)
{
    if (n == NULL)
        return;
    struct replica *replica = n->cluster.replica;
    n->closing = true;
    pulse_observe((struct work_observer){0});
    clock_wall_override(NULL, NULL);
    atomic_store(&n->stop_work, true);
    saver_end(&n->saver, true);
    scrubber_end(&n->scrubber);
    n->links_closed = n->links == NULL;
    if (n->io != NULL)
        io_uv_set_links(n->io, NULL);
    if (replica != NULL)
        replica_stop(replica);
    links_close(n->links, on_links_closed, n);
    stop_handles(n);
    predecessors_close(n);
    while (!n->links_closed || n->working != WORK_NONE || (replica != NULL && replica_busy(replica)))
        uv_run(n->loop, UV_RUN_ONCE);
    bool damaged = n->cluster.damaged;
    if (n->serves && !damaged && !replica_awaits_state(replica))
        history_save(&n->cluster.listeners.history, n->config.data_dir, store_hash(n->cluster.store));
    if (replica != NULL && kept_files_has_truncated_log(n->kept_files))
        replica_note_truncated_log(replica);
    cluster_close(&n->cluster); /* Joins the flusher, which may call store_notify() until then. */
    if (damaged)
        quarantine(n);
    apply_watch_close(n->apply_watch);
    diskwatch_stop(n->diskwatch);
    io_uv_close(n->io);
    kept_files_close(n->kept_files);
    close_handles(n);
    free(n);
}

static void drain_continue(struct node *n)
{
    if (n->drained)
        return;
    struct requests *q = &n->cluster.requests;
    bool late = uv_now(n->loop) >= n->drain_until_ms;
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    if (s.role == REPLICA_LEADER && !late && replica_transfer(n->cluster.replica, 0) != REPLICA_EINVAL)
        return; /* Under way. With EINVAL there is nobody to hand over to. */
    if (!q->stopping)
        requests_stop(q);
    bool begins_log = n->cluster.damaged && replica_begins_log(n->cluster.replica);
    if ((!requests_idle(q) || begins_log) && !late)
        return;
    n->drained = true;
    n->on_drained(n->drain_ctx);
}

void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx)
{
    if (n->draining)
        return;
    n->draining = true;
    if (!n->cluster.damaged && !kept_files_has_truncated_log(n->kept_files))
        kept_files_note_shutdown(n->kept_files);
    n->on_drained = on_drained;
    n->drain_ctx = ctx;
    n->drain_until_ms = uv_now(n->loop) + n->config.request_timeout_ms;
    lock_waiters_end(&n->cluster.requests.lock_waiters); /* While their leaving can still be proposed. */
    log_info("shutting down: transferring leadership if this node is the leader, and finishing requests in flight");
    uv_timer_start(&n->housekeeping, on_housekeeping, 0, NODE_TICK_MS); /* Look often from now on. */
}
