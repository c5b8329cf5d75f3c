/* cluster.c - opens the replica and the store, connects them, and routes the replica's callbacks to the other files
 * of this directory.
 *
 * Failure: an entry that cannot be applied, or a disk that fails, ends the node at once. The log has everything that
 * was acknowledged; going on could only tell two stories. A state that is damaged ends it, too, but in order: it hands
 * over what it leads, and starts again without that state, which it gets from another node (raft/state_fetch.c). */
#include "node/server/cluster/cluster_internal.h"
#include "node/server/cluster/reuse_state.h"
#include "store/base/little.h"
#include "store/store_usage.h"
#include "node/server/logging/log.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLUSTER_DIRTY_LEAST (1u << 20) /* Less is not worth hurrying for. */
#define CLUSTER_READS_PER_ROUND 8      /* A read round takes about as much CPU time as this many reads. */

/* All that there is of it is kept where it is, for there is no other one to be had. */
static void condemn_the_only_one(struct cluster *c, const char *why)
{
    char text[512];
    snprintf(text, sizeof text,
             "the state is corrupt, and there is no other node to resync from. The file " STORE_FILE
             " was left unchanged; see 'All nodes are lost' in docs/operating/runbook.md. Cause: %s",
             why);
    c->owner.die(c->owner.ctx, NODE_EXIT_DATA_DIR, text);
}

void cluster_condemn(struct cluster *c, const char *why)
{
    char text[512];
    if (c->damaged)
        return;
    c->damaged = true;
    if (replica_is_alone(c->replica)) {
        condemn_the_only_one(c, why);
        return;
    }
    store_condemn(c->store, why);
    replica_distrust(c->replica);
    snprintf(text, sizeof text,
             "the state of this node is corrupt and will be replaced with a snapshot from another node: %s", why);
    c->owner.log(c->owner.ctx, 0, text);
    c->owner.damaged(c->owner.ctx, why);
}

void cluster_store_failed(struct cluster *c, int rc)
{
    const char *words = store_error(c->store);
    if (store_is_damaged(c->store))
        cluster_condemn(c, words);
    else
        c->owner.die(c->owner.ctx,
                     rc == STORE_EIO || rc == STORE_EDENIED ? NODE_EXIT_DISK
                     : rc == STORE_ENOMEM                   ? NODE_EXIT_INTERNAL
                                                            : NODE_EXIT_DATA_DIR,
                     words != NULL && *words != '\0' ? words : "cannot apply log entries to the state any more");
}

uint64_t cluster_now_ms(const struct cluster *c)
{
    return c->owner.now_ms(c->owner.ctx);
}

/* For measuring only: nothing is decided by it. */
uint64_t cluster_now_us(void *ctx)
{
    struct cluster *c = ctx;
    return c->io->ops->now_us(c->io);
}

/* ---- Users: a node that is new, or was away, is not to let in whom the others keep out ---- */

static void tell_users(struct cluster *c, uint64_t peer)
{
    uint8_t head[8];
    little_put_u64(head, store_users_version(c->store));
    if (little_u64(head) != 0)
        replica_send(c->replica, peer, PEER_USERS, head, sizeof head, NULL, 0);
}

static void hear_users(struct cluster *c, const uint8_t *payload, size_t len)
{
    if (len >= 8 && little_u64(payload) > c->users_heard)
        c->users_heard = little_u64(payload);
}

/* ---- What the replica asks ---- */

static void log_role(struct cluster *c, const struct replica_status *s)
{
    static const char *const roles[] = {"follower", "candidate", "leader"};
    char text[160], detail[48] = "no leader is known";
    if (s->role == REPLICA_LEADER)
        snprintf(detail, sizeof detail, "%s",
                 s->ready         ? "serving requests"
                 : s->leader != 0 ? "not serving requests yet"
                                  : "transferring leadership");
    else if (s->leader != 0)
        snprintf(detail, sizeof detail, "the leader is node %llu", (unsigned long long)s->leader);
    snprintf(text, sizeof text, "%s in term %llu; %s", roles[s->role], (unsigned long long)s->term, detail);
    c->owner.log(c->owner.ctx, 2, text);
}

static void stamp(void *ctx, uint8_t *payload, size_t len)
{
    struct cluster *c = ctx;
    timekeeping_stamp(c, payload, len);
    batch_set_change_max(payload, c->levels.change_bytes);
}

/* A batch of requests already has its stamp, which the dry run of its scripts has seen. */
static void on_stamp(void *ctx, uint8_t *payload, size_t len)
{
    struct batch_header h;
    if (batch_header_decode(payload, len, &h) != 0 || h.node == 0)
        stamp(ctx, payload, len);
}

static void on_changed(void *ctx)
{
    struct cluster *c = ctx;
    bool ready = replica_ready(c->replica);
    struct replica_status s;
    if (ready && !c->was_ready) {
        c->own_index = 0;
        clock_lead(&c->clock, replica_term(c->replica), timekeeping_now_ms(c));
        unix_time_begin_term(c);
        zone_watch_reset(&c->zone_watch);
        compare_soon(&c->compare);
    }
    c->was_ready = ready;
    priority_restart_probation(c);
    replica_status(c->replica, &s);
    log_role(c, &s);
    requests_route_changed(c->requests);
}

/* ---- Join tokens: every member is to know them, so that a new node may ask any ---- */

static void tell_tokens(struct cluster *c, uint64_t peer)
{
    uint8_t frame[TOKEN_FRAME_BYTES];
    for (size_t i = 0; i < TOKENS_MAX; i++)
        if (tokens_tell(&c->tokens, i, cluster_now_ms(c), frame))
            replica_send(c->replica, peer, PEER_TOKEN, frame, sizeof frame, NULL, 0);
}

void cluster_tell_tokens(struct cluster *c)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != c->id)
            tell_tokens(c, s.members[i].member.id);
}

/* ---- Who listens where ---- */

struct to_peer {
    struct cluster *c;
    uint64_t id;
};

static void send_listens(void *ctx, const uint8_t *frame, size_t len)
{
    const struct to_peer *to = ctx;
    replica_send(to->c->replica, to->id, PEER_LISTENS, frame, len, NULL, 0);
}

static void introduce_listeners(struct cluster *c, uint64_t peer, bool asks)
{
    audience_introduce(&c->listeners.pubsub, asks, send_listens, &(struct to_peer){c, peer});
}

static void hear_listens(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len)
{
    if (audience_hear(&c->listeners.audience, from, payload, len))
        introduce_listeners(c, from, false);
}

static void send_listens_to_all(void *ctx, const uint8_t *frame, size_t len)
{
    struct cluster *c = ctx;
    struct replica_status s;
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != c->id && s.members[i].link_up)
            send_listens(&(struct to_peer){c, s.members[i].member.id}, frame, len);
}

/* ---- Peers ---- */

static void on_message(void *ctx, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct cluster *c = ctx;
    if (kind == PEER_CHANGE || kind == PEER_CHANGE_ANSWER)
        member_changes_message(&c->member_changes, from, kind, payload, len);
    else if (kind == PEER_COMPARE || kind == PEER_COMPARED || kind == PEER_VERDICT)
        compare_message(&c->compare, from, kind, payload, len);
    else if (kind == PEER_CLOCK)
        timekeeping_receive(c, payload, len);
    else if (kind == PEER_WALL_WANTED || kind == PEER_WALL)
        unix_time_message(c, from, kind, payload, len);
    else if (kind == PEER_LISTENS)
        hear_listens(c, from, payload, len);
    else if (kind == PEER_LEVEL)
        levels_hear(&c->levels, from, payload, len, cluster_now_ms(c));
    else if (kind == PEER_PRIORITY)
        priority_receive(c, from, payload, len);
    else if (kind == PEER_SCRIPT)
        script_guard_receive(c, from, payload, len);
    else if (kind == PEER_USERS)
        hear_users(c, payload, len);
    else if (kind == PEER_TOKEN)
        tokens_hear(&c->tokens, payload, len, cluster_now_ms(c));
    else
        requests_receive(c->requests, from, kind, bytes_at(payload, len));
}

static void on_link(void *ctx, uint64_t peer, bool up)
{
    struct cluster *c = ctx;
    levels_link(&c->levels, peer, up);
    if (up) {
        compare_soon(&c->compare);
        tell_users(c, peer);
        tell_tokens(c, peer);
    }
    if (up && replica_ready(c->replica))
        timekeeping_send(c, peer);
    if (up) {
        introduce_listeners(c, peer, true);
    } else {
        audience_forget(&c->listeners.audience, peer);
        script_guard_link_down(c, peer);
    }
    if (peer == replica_leader(c->replica))
        priority_restart_probation(c);
    requests_route_changed(c->requests);
}

static void on_read_ready(void *ctx, uint64_t ticket, bool ok)
{
    struct cluster *c = ctx;
    member_changes_read_ready(&c->member_changes, ticket, ok);
    requests_read_ready(c->requests, ticket, ok);
}

static void on_failed(void *ctx, const char *why)
{
    struct cluster *c = ctx;
    c->owner.die(c->owner.ctx, NODE_EXIT_DISK, why);
}

static void on_expelled(void *ctx, const char *why)
{
    struct cluster *c = ctx;
    /* Operators replace the data of a node that exits with NODE_EXIT_EXPELLED. */
    c->owner.die(c->owner.ctx, replica_stopped_at_conflict(c->replica) ? NODE_EXIT_DATA_DIR : NODE_EXIT_EXPELLED, why);
}

static void on_log(void *ctx, int level, const char *text)
{
    struct cluster *c = ctx;
    c->owner.log(c->owner.ctx, level, text);
}

/* ---- Snapshots ---- */

/* A copy of the state file: that is to have what was applied when it was asked for, as the file may lag far behind. */
static void make_snapshot_when_flushed(struct cluster *c)
{
    if (c->snapshot_least == 0 || replica_replaces_state(c->replica))
        return;
    if (store_durable(c->store) < c->snapshot_least) {
        store_checkpoint_soon(c->store);
        return;
    }
    c->snapshot_least = 0;
    if (c->owner.make_snapshot(c->owner.ctx) != 0)
        replica_snapshot_made(c->replica, NULL);
}

static void on_snapshot_make(void *ctx)
{
    struct cluster *c = ctx;
    assert(c->snapshot_least == 0); /* One snapshot is created at a time. */
    c->snapshot_least = store_applied(c->store);
    make_snapshot_when_flushed(c);
}

/* With it goes the list of members that is in it, whatever has become of them since. */
void cluster_snapshot_made(struct cluster *c, const char *error, const struct snapshot_info *made)
{
    disk_room_note_snapshot(c, error);
    if (error != NULL) {
        replica_snapshot_made(c->replica, NULL);
        return;
    }
    struct replica_snapshot s = {made->applied, made->applied_term, made->conf_index,
                                 made->bytes,   made->conf,         made->conf_len};
    replica_snapshot_made(c->replica, &s);
}

static void on_snapshot_check(void *ctx)
{
    struct cluster *c = ctx;
    if (c->owner.check_snapshot(c->owner.ctx) != 0)
        replica_snapshot_checked(c->replica, false);
}

void cluster_snapshot_checked(struct cluster *c, bool ok)
{
    replica_snapshot_checked(c->replica, ok);
}

/* Runs on an I/O thread. */
static void on_snapshot_replace(void *ctx)
{
    const struct cluster *c = ctx;
    store_replace_files(c->store);
}

static int on_snapshot_install(void *ctx)
{
    struct cluster *c = ctx;
    int rc = store_install(c->store);
    if (rc != 0) {
        on_log(c, 0, store_error(c->store));
        return rc;
    }
    requests_after_install(c->requests);
    listeners_recheck(&c->listeners);
    replica_set_identity(c->replica, store_identity(c->store));
    c->checkpointed = c->synced_before = 0;
    marks_forget(&c->marks);
    compare_forget(&c->compare);
    compare_applied(&c->compare, store_applied(c->store), store_fingerprint(c->store));
    timekeeping_follow_state(c);
    return 0;
}

/* ---- Turns ---- */

void cluster_apply(struct cluster *c)
{
    if (store_is_backlogged(c->store))
        cluster_poll_store(c);
    replica_apply(c->replica);
    if (store_usage_is_outdated(c->store, cluster_now_ms(c)))
        cluster_poll_store(c);
    manual_clock_run(c);
}

void cluster_flush(struct cluster *c)
{
    replica_set_claim(c->replica, store_space_wanted(c->store));
    c->for_requests.is_diverged = compare_is_in_doubt(&c->compare);
    if (c->for_requests.is_held || c->for_requests.awaits_clocks)
        unix_time_tick(c);
    proposals_raise_level(c);
    if (c->trial_index != 0) /* The proof that a trial entry gives is soon outdated. */
        disk_room_give_way(c);
    member_changes_flush(&c->member_changes);
    audience_tell(&c->listeners.audience, &c->listeners.pubsub, send_listens_to_all, c);
    replica_use_lease(c->replica, c->reads_by_lease);
    requests_flush(c->requests); /* After audience_tell(): a barrier also confirms that the leader has the counts. */
    replica_reads_flush(c->replica);
}

/* Polls the store, and logs the flushes, merges and checkpoints that have finished. */
static int poll_store_verbosely(struct cluster *c)
{
    struct store_progress before = store_progress(c->store);
    int rc = store_poll(c->store, cluster_now_ms(c));
    struct store_progress now = store_progress(c->store);
    if (now.flushed > before.flushed)
        log_debug("flush: wrote the changes up to index %" PRIu64 " to a run file (unmerged run files: %zu)",
                  now.flushed, now.n_runs);
    if (now.merged > before.merged)
        log_debug("merge: the state file advanced from index %" PRIu64 " to %" PRIu64, before.merged, now.merged);
    if (now.durable > before.durable)
        log_debug("checkpoint: the state file is fsynced up to index %" PRIu64, now.durable);
    return rc;
}

void cluster_poll_store(struct cluster *c)
{
    if (c->damaged || replica_replaces_state(c->replica))
        return;
    store_count_remote_reads(c->store, CLUSTER_READS_PER_ROUND * replica_take_leader_rounds(c->replica));
    int rc = log_is_debug() ? poll_store_verbosely(c) : store_poll(c->store, cluster_now_ms(c));
    if (rc != 0) {
        cluster_store_failed(c, rc);
        return;
    }
    make_snapshot_when_flushed(c);
    uint64_t durable = store_durable(c->store);
    if (durable <= c->checkpointed)
        return;
    c->checkpointed = durable;
    replica_checkpoint(c->replica, durable, store_durable_term(c->store));
}

/* What lags behind the log wants space to be written one day: on a disk that is filling up it may not grow so far that
 * writes are refused for it. */
static bool space_runs_short(const struct cluster *c)
{
    return store_dirty_bytes(c->store) > CLUSTER_DIRTY_LEAST &&
           store_space_wanted(c->store) > replica_free_bytes(c->replica) / 4;
}

/* On a full disk even deleted rows need some, to give more of it back. */
static void make_room(struct cluster *c)
{
    if (store_lacks_space(c->store) && replica_make_room(c->replica))
        on_log(c, 1, "the disk is full: deleted a preallocated log file to free space for the state file");
}

void cluster_housekeep(struct cluster *c)
{
    cluster_poll_store(c);
    replica_poll_disk(c->replica);
    make_room(c);
    requests_housekeep(c->requests);
    if (space_runs_short(c))
        store_checkpoint_soon(c->store);
    else if (replica_wants_checkpoint(c->replica))
        store_checkpoint_calmly(c->store);
    unix_time_tick(c);
    cluster_expire(c);
    zone_watch_tick(c);
    timekeeping_tick(c);
    levels_tick(&c->levels, cluster_now_ms(c));
    promotion_tick(&c->promotion, &c->member_changes);
    compare_tick(&c->compare);
    disk_room_tick(c);
    slow_disk_tick(c);
    priority_tick(c);
    lock_waiters_expire(&c->listeners.lock_waiters, cluster_now_ms(c));
    uint64_t leader = replica_leader(c->replica);
    absences_expire(&c->listeners.absences, cluster_now_ms(c), leader != 0 ? replica_term(c->replica) : 0,
                    leader == c->id);
}

/* ---- Life ---- */

static uint64_t requests_now(void *ctx)
{
    return cluster_now_ms(ctx);
}

static uint64_t requests_clock(void *ctx)
{
    return cluster_clock_ms(ctx);
}

static void on_store_failed(void *ctx, int rc)
{
    cluster_store_failed(ctx, rc);
}

static bool open_requests(struct cluster *c, const struct cluster_options *o)
{
    listeners_init(&c->listeners, c->store, o->conns);
    listeners_keep(&c->listeners, o->history_bytes, o->history_value_bytes);
    c->for_requests = (struct requests_owner){.replica = c->replica,
                                              .store = c->store,
                                              .listeners = &c->listeners,
                                              .id = c->id,
                                              .start = c->start,
                                              .queue_bytes_max = o->queue_bytes_max,
                                              .dirty_bytes_max = o->dirty_bytes_max,
                                              .value_bytes_max = o->value_bytes_max,
                                              .budgets = REQUESTS_BUDGETS,
                                              .ctx = c,
                                              .now_ms = requests_now,
                                              .now_us = cluster_now_us,
                                              .clock_ms = requests_clock,
                                              .stamp = stamp,
                                              .add_time = unix_time_add_to_entries,
                                              .log = on_log,
                                              .store_failed = on_store_failed};
    c->requests = requests_open(&c->for_requests);
    if (c->requests != NULL)
        requests_set_quota(c->requests, o->quota_bytes);
    return c->requests != NULL;
}

static void open_member_changes(struct cluster *c, const struct cluster_options *o)
{
    c->member_changes.now_ms = requests_now;
    c->member_changes.on_transferred = priority_note_manual_transfer;
    c->member_changes.ctx = c;
    member_changes_init(&c->member_changes, c->replica, c->id, c->start);
    c->promotion = (struct promotion){.wanted = o->wants_vote || o->replaces != 0,
                                      .votes = o->wants_vote,
                                      .replaces = o->replaces,
                                      .log = on_log,
                                      .ctx = c};
}

static void on_odd(void *ctx, const char *why)
{
    struct cluster *c = ctx;
    c->diverged = true;
    cluster_condemn(c, why);
}

static void open_compare(struct cluster *c)
{
    c->compare.replica = c->replica;
    c->compare.self = c->id;
    c->compare.now_ms = requests_now;
    c->compare.log = on_log;
    c->compare.odd = on_odd;
    c->compare.ctx = c;
    compare_init(&c->compare);
    compare_applied(&c->compare, store_applied(c->store), store_fingerprint(c->store));
}

static int exit_from_store(int rc)
{
    return rc == STORE_ENOMEM ? NODE_EXIT_INTERNAL : rc == STORE_EIO ? NODE_EXIT_DISK : NODE_EXIT_DATA_DIR;
}

static int exit_from_replica(int rc)
{
    if (rc == REPLICA_ENOMEM || rc == REPLICA_EVERSION)
        return NODE_EXIT_INTERNAL;
    if (rc == REPLICA_EEXPELLED)
        return NODE_EXIT_EXPELLED;
    if (rc == REPLICA_EUNREADABLE)
        return NODE_EXIT_DISK;
    return rc == REPLICA_EINVAL ? NODE_EXIT_USAGE : NODE_EXIT_DATA_DIR;
}

/* Begin with an empty state. */
static int open_anew(struct cluster *c, const struct cluster_options *o, uint64_t index, const char *why,
                     char error[256])
{
    char text[512];
    snprintf(c->quarantine_why, sizeof c->quarantine_why, "%s", why);
    int rc = store_quarantine(o->store.dir, index, error, c->quarantine_name);
    if (rc != 0)
        return rc;
    snprintf(text, sizeof text, "the state file was quarantined as %s: %s", c->quarantine_name, c->quarantine_why);
    on_log(c, 0, text);
    return store_open(&o->store, error, &c->store);
}

static int open_store(struct cluster *c, const struct cluster_options *o, char error[256])
{
    char why[256];
    int rc = store_open(&o->store, error, &c->store);
    if (rc != STORE_ECORRUPT)
        return rc;
    memcpy(why, error, sizeof why);
    return open_anew(c, o, 0, why, error);
}

/* What is in it cannot be made whole with the log, and another one takes its place. */
static int drop_older_state(struct cluster *c, const struct cluster_options *o, char error[256])
{
    uint64_t index = store_applied(c->store);
    if (!replica_awaits_state(c->replica) || index == 0)
        return 0;
    store_abandon(c->store);
    c->store = NULL;
    return open_anew(c, o, index, "the state file is older than the first entry of the Raft log", error);
}

/* A log without the state before it, and nobody to ask. */
static int refuse_alone(const struct cluster *c, char error[256])
{
    struct replica_status s;
    if (!replica_awaits_state(c->replica) || !replica_is_alone(c->replica))
        return 0;
    replica_status(c->replica, &s);
    snprintf(error, 256,
             "the Raft log starts at index %llu, the state file %s%s, and there is no other node to resync from; see "
             "'All nodes are lost' in docs/operating/runbook.md",
             (unsigned long long)s.first,
             c->quarantine_name[0] != '\0'  ? "was corrupt and was renamed to "
             : store_applied(c->store) == 0 ? "is missing or was quarantined"
                                            : "is older than that",
             c->quarantine_name);
    return STORE_ECORRUPT;
}

static uint64_t synced_before(const struct cluster *c)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    return replica_awaits_state(c->replica) ? 0 : s.first - 1;
}

int cluster_open(struct cluster *c, const struct cluster_options *o, char error[256])
{
    memset(c, 0, sizeof *c);
    c->owner = o->owner;
    c->id = o->replica.id;
    if (replica_make_room_to_start(o->io))
        on_log(c, 1, "the disk is full: deleted a preallocated log file to free space for startup");
    int rc = open_store(c, o, error);
    if (rc == 0)
        rc = cluster_reuse_state(c, o, error);
    if (rc != 0)
        return exit_from_store(rc);
    c->io = o->io;
    struct replica_options r = o->replica;
    uint64_t seq = 0;
    r.io = o->io;
    r.applied = store_applied(c->store);
    r.applied_term = store_applied_term(c->store);
    r.conf = store_configuration(c->store, &r.conf_len, &r.conf_index);
    store_origin(c->store, c->id, &r.past_start, &seq);
    r.identity = store_identity(c->store);
    r.past_id = store_origin_highest(c->store);
    r.owner = (struct replica_owner){c,
                                     on_stamp,
                                     apply_committed_entry,
                                     on_changed,
                                     on_message,
                                     on_link,
                                     on_read_ready,
                                     on_snapshot_make,
                                     on_snapshot_check,
                                     on_snapshot_replace,
                                     on_snapshot_install,
                                     on_failed,
                                     on_expelled,
                                     on_log,
                                     slow_disk_pauses_apply};
    rc = replica_open(&r, error, &c->replica);
    if (rc != 0)
        return exit_from_replica(rc);
    rc = refuse_alone(c, error);
    if (rc == 0)
        rc = drop_older_state(c, o, error);
    if (rc != 0)
        return exit_from_store(rc);
    c->synced_before = synced_before(c);
    c->start = replica_start(c->replica);
    if (!open_requests(c, o)) {
        snprintf(error, 256, "out of memory");
        return NODE_EXIT_INTERNAL;
    }
    open_member_changes(c, o);
    open_compare(c);
    c->levels.replica = c->replica;
    c->levels.self = c->id;
    c->levels.change_bytes = c->levels.own_change_bytes = o->change_bytes_max;
    levels_limit(&c->levels, o->level_max);
    c->priority = (struct priority){.own = o->leader_priority, .election_timeout_ms = r.election_timeout_ms};
    c->reads_by_lease = o->reads_by_lease;
    script_guard_open(c, o->script_timeout_ms);
    store_on_event(c->store, apply_event, c);
    timekeeping_follow_state(c);
    return 0;
}

void cluster_close(struct cluster *c)
{
    zone_watch_reset(&c->zone_watch);
    requests_close(c->requests);
    listeners_release(&c->listeners);
    replica_close(c->replica);
    store_close(c->store);
    outcome_buf_release(&c->outcomes);
    free(c->events);
    memset(c, 0, sizeof *c);
}
