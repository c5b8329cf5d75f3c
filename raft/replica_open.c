/* replica_open.c - opens a replica with its log and its other files, and closes it. start.c then starts the core. */
#include "raft/replica_internal.h"
#include "raft/core_writes.h"
#include "raft/guard.h"
#include "raft/heap.h"
#include "raft/log/spares.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REPLICA_SEGMENT_SPARES 2
#define START_ROOM_BYTES (4u << 20)
/* A follower that takes longer to swallow a snapshot is sent it again; one that is still at it ignores that. Short,
 * as the core may wait for a later one than the one under way, when the log has been cut meanwhile. */
#define REPLICA_INSTALL_RETRY_MS 1000

bool replica_make_room_to_start(struct io *io)
{
    return spares_give_to_start(io, START_ROOM_BYTES);
}

static int take_scratch(struct replica *r)
{
    r->slices = calloc(FRAME_ENTRIES_MAX, sizeof *r->slices);
    r->table = calloc(FRAME_ENTRIES_MAX, sizeof *r->table);
    r->head = malloc(FRAME_HEAD_MAX);
    r->entries = calloc(FRAME_ENTRIES_MAX, sizeof *r->entries);
    r->log_entries = calloc(FRAME_ENTRIES_MAX, sizeof *r->log_entries);
    return r->slices && r->table && r->head && r->entries && r->log_entries ? 0 : REPLICA_ENOMEM;
}

int replica_from_log(int rc)
{
    switch (rc) {
    case LOG_ENOMEM:
        return REPLICA_ENOMEM;
    case LOG_ECORRUPT:
        return REPLICA_ECORRUPT;
    case LOG_EVERSION:
    case LOG_EFOREIGN:
        return REPLICA_EFOREIGN;
    case LOG_EUNREADABLE:
        return REPLICA_EUNREADABLE;
    case LOG_ENOSPC:
        return REPLICA_ENOSPC;
    default:
        return REPLICA_EIO;
    }
}

/* The configuration cannot decide this, because it may be among the lost entries. */
static bool has_had_peers(const struct replica *r)
{
    for (size_t i = 0; i < r->peer_dirs.n; i++)
        if (r->peer_dirs.nodes[i].id != r->id && r->peer_dirs.nodes[i].incarnation != 0)
            return true;
    for (size_t i = 0; i < r->n_contacts; i++)
        if (r->contacts[i].id != r->id)
            return true;
    return false;
}

static void log_has_failed(void *ctx, const char *why)
{
    replica_fail(ctx, "writing the Raft log failed: %s", why);
}

static int open_log(struct replica *r, const struct replica_options *o, char error[256])
{
    struct log_options options = {.node_id = o->id,
                                  .applied = {o->applied_term, o->applied},
                                  .has_peers = has_had_peers(r),
                                  .past_start = o->past_start,
                                  .segment_bytes = o->segment_bytes,
                                  .memory_bytes = o->log_memory_bytes,
                                  .reserve_bytes = o->reserve_bytes,
                                  .spares = REPLICA_SEGMENT_SPARES,
                                  .on_durable = replica_log_is_durable,
                                  .on_vote_durable = votes_on_durable,
                                  .on_failed = log_has_failed,
                                  .ctx = r};
    memcpy(options.cluster_id, o->cluster_id, sizeof options.cluster_id);
    memcpy(options.cluster_name, o->cluster_name, sizeof options.cluster_name);
    int rc = log_open(o->io, &options, error, &r->log);
    if (rc == 0 && log_damage(r->log)[0] != '\0')
        replica_say(r, 0, "the Raft log is corrupt (%s): %s. Check the disk", log_damage(r->log),
                    replica_lacks_entries(r) ? "kept the entries before the damage; keep the files damaged-log-* until "
                                               "the log is complete again"
                                             : "no entry that this node needs is lost");
    return rc == 0 ? 0 : replica_from_log(rc);
}

static int replica_from_peer_dirs(int rc)
{
    return rc == 0 ? 0 : rc == PEER_DIRS_ECORRUPT ? REPLICA_ECORRUPT : REPLICA_EIO;
}

void replica_set_timeouts(struct replica *r, unsigned election_timeout_ms, unsigned heartbeat_ms)
{
    if (election_timeout_ms == r->election_timeout_ms && heartbeat_ms == r->heartbeat_ms)
        return; /* The core would draw a new timeout. */
    r->election_timeout_ms = election_timeout_ms;
    r->heartbeat_ms = heartbeat_ms;
    raft_set_election_timeout(&r->raft, election_timeout_ms);
    raft_set_heartbeat_timeout(&r->raft, heartbeat_ms);
}

static void configure_core(struct replica *r, const struct replica_options *o)
{
    core_disable_tracer(&r->raft);
    raft_seed(&r->raft, (unsigned)o->io->ops->random(o->io));
    replica_set_timeouts(r, o->election_timeout_ms, o->heartbeat_ms);
    raft_set_pre_vote(&r->raft, true);
    raft_set_max_inflight_entries(&r->raft, REPLICA_INFLIGHT_ENTRIES);
    raft_set_install_snapshot_timeout(&r->raft, REPLICA_INSTALL_RETRY_MS);
}

static void take_contacts(struct replica *r, const struct replica_options *o)
{
    r->n_contacts = o->n_members < REPLICA_MEMBERS_MAX ? o->n_members : REPLICA_MEMBERS_MAX;
    memcpy(r->contacts, o->members, r->n_contacts * sizeof *o->members);
}

static int own_address(struct replica *r, const struct replica_options *o, char error[256])
{
    r->joins = o->joins;
    r->joined_at = o->joined_at;
    take_contacts(r, o);
    if (o->joins) {
        snprintf(r->address, sizeof r->address, "%s", o->address != NULL ? o->address : "");
        return 0;
    }
    for (size_t i = 0; i < o->n_members; i++) {
        if (o->members[i].id != o->id)
            continue;
        memcpy(r->address, o->members[i].address, sizeof r->address);
        return 0;
    }
    snprintf(error, 256, "node %llu is not in the initial member list; check node_id and members",
             (unsigned long long)o->id);
    return REPLICA_EINVAL;
}

/* What an earlier process was about to send or to receive. */
static void remove_leftovers(struct replica *r)
{
    r->io->ops->unlink(r->io, REPLICA_SNAPSHOT_FILE);
    r->io->ops->unlink(r->io, REPLICA_SNAPSHOT_FILE ".part");
    r->io->ops->unlink(r->io, REPLICA_INCOMING_FILE);
}

int replica_open(const struct replica_options *o, char error[256], struct replica **ret)
{
    heap_use();
    snprintf(error, 256, "out of memory");
    if (guard_library() != 0) {
        if (heap_was_short())
            return REPLICA_ENOMEM;
        snprintf(error, 256, "the installed libraft is not compatible with this program; install libraft 0.22.1");
        return REPLICA_EVERSION;
    }
    struct replica *r = calloc(1, sizeof *r);
    if (r == NULL)
        return REPLICA_ENOMEM;
    r->io = o->io;
    r->owner = o->owner;
    r->logs_debug = o->logs_debug;
    r->id = o->id;
    r->keep_entries = o->keep_entries;
    r->pending_bytes_max = o->pending_bytes_max;
    r->keep_bytes = o->keep_bytes;
    r->keeps_on_demand = o->keeps_on_demand;
    r->reserve_bytes = o->reserve_bytes;
    r->snapshot_bytes_per_s = o->snapshot_bytes_per_s;
    r->lease.ms = o->lease_ms;
    r->applied = o->applied;
    r->apply_us = r->apply_left_us = o->apply_us > 0 ? o->apply_us : 1;
    int rc = own_address(r, o, error);
    if (rc == 0)
        rc = take_scratch(r);
    if (rc == 0)
        rc = replica_from_peer_dirs(peer_dirs_open(&r->peer_dirs, o->io, error));
    if (rc == 0)
        rc = open_log(r, o, error);
    if (rc == 0)
        rc = identity_open(r, o->identity, error);
    if (rc == 0)
        rc = rejections_open(r, error);
    if (rc == 0 && raft_init(&r->raft, NULL, NULL, o->id, r->address[0] != '\0' ? r->address : "joining") != 0)
        rc = REPLICA_ENOMEM;
    if (rc != 0)
        goto fail;
    lineage_open(r, (struct log_id){o->applied_term, o->applied});
    configure_core(r, o);
    o->io->replica = r;
    remove_leftovers(r);
    rc = start_core(r, o, error);
    if (rc != 0)
        goto fail;
    if (o->applied != 0)
        membership_know(r, o->past_id);
    membership_remember_peers(r); /* A link may come up before the first timer. */
    r->armed_ms = replica_now(r);
    o->io->ops->timer(o->io, r->armed_ms);
    *ret = r;
    return 0;
fail:
    replica_close(r);
    return rc;
}

void replica_stop(struct replica *r)
{
    r->failed = true; /* Nothing that still completes may step the core. */
}

bool replica_begins_log(const struct replica *r)
{
    return !r->failed && r->opened && !r->fetch.awaiting && log_durable(r->log) + 1 < log_first(r->log);
}

bool replica_busy(const struct replica *r)
{
    return r->receiving.writing || r->sending.working;
}

void replica_close(struct replica *r)
{
    if (r == NULL)
        return;
    assert(!replica_busy(r));
    replica_stop(r);
    snapshot_receive_release(r);
    snapshot_send_release(r);
    lineage_close(r);
    peer_dirs_close(&r->peer_dirs);
    log_close(r->log);
    if (r->raft.address != NULL && !r->core_broken)
        raft_close(&r->raft, NULL);
    r->io->replica = NULL;
    free(r->slices);
    free(r->table);
    free(r->head);
    free(r->entries);
    free(r->log_entries);
    free(r);
}
