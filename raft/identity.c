/* identity.c - checks the node at the other end of a link: is it of this cluster, is it a member, and does it have the
 * data directory that it always had? rejections.c handles the opposite case, in which a peer rejects this node.
 *
 * Only a committed cluster identity is ever stored or sent. A node that has none yet takes the identity of the first
 * peer that accepts it, in memory only, so that it never replicates from two clusters. */
#include "raft/replica_internal.h"
#include "raft/log/meta.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void take_whose(const struct meta_state *state, struct replica_whose *ret)
{
    *ret = (struct replica_whose){.id = state->node_id};
    memcpy(ret->cluster_id, state->cluster_id, sizeof ret->cluster_id);
    memcpy(ret->cluster_name, state->cluster_name, sizeof ret->cluster_name);
}

bool replica_whose(struct io *io, struct replica_whose *ret)
{
    struct meta meta;
    char error[256];
    if (meta_open(&meta, io, error) != 0)
        return false;
    take_whose(&meta.state, ret);
    meta_close(&meta);
    return true;
}

bool replica_whose_from(const void *bytes, struct replica_whose *ret, char error[256])
{
    static_assert(REPLICA_META_BYTES == 2 * META_SLOT_BYTES, "the file has two slots");
    struct meta meta;
    if (meta_decode(&meta, bytes, error) != 0)
        return false;
    take_whose(&meta.state, ret);
    return true;
}

/* ---- The cluster identity ---- */

static int keep_identity(struct replica *r, uint64_t identity, char error[256])
{
    uint64_t stored = log_identity(r->log);
    if (frame_identities_differ(identity, stored)) {
        snprintf(error, 256,
                 "the state file belongs to another cluster: its identity is %016" PRIx64
                 ", and the identity of this data directory is %016" PRIx64
                 ". Restore the correct state file, or remove this file",
                 identity, stored);
        return REPLICA_EFOREIGN;
    }
    if (identity != 0 && stored == 0 && log_set_identity(r->log, identity) != 0) {
        snprintf(error, 256, "cannot store the cluster identity: %.200s", io_error());
        return REPLICA_EIO;
    }
    r->identity = log_identity(r->log);
    return 0;
}

int identity_open(struct replica *r, uint64_t state_identity, char error[256])
{
    return keep_identity(r, state_identity, error);
}

void replica_set_identity(struct replica *r, uint64_t identity)
{
    char error[256];
    if (identity != 0 && !r->failed && keep_identity(r, identity, error) != 0)
        replica_fail(r, "%s", error);
}

uint64_t replica_identity(const struct replica *r)
{
    return r->identity;
}

/* ---- The handshake ---- */

void replica_introduce(const struct replica *r, struct frame_greeting *g)
{
    g->identity = r->identity;
    g->expected = peer_dirs_incarnation(&r->peer_dirs, g->to);
    g->incarnation = log_incarnation(r->log);
    g->lot = log_lot(r->log);
    g->last = lost_entries_last_index(r);
    g->configuration = r->raft.configuration_committed_index;
    replica_address_of(r, r->id, g->peer);
    if (g->peer[0] == '\0' && r->joins)
        memcpy(g->peer, r->address, sizeof g->peer);
}

/* The sender expects another directory here, so either this node has lost its disk or the sender is a twin. A new node
 * must not record a twin's directory: it would then reject its own cluster's node. If it dials the sender's address
 * anyway, the node at that address will settle the question. Otherwise it has to accept the sender and dial back. */
static bool may_be_twin_of_a_peer(const struct replica *r, const struct frame_greeting *g)
{
    char address[REPLICA_ADDRESS_MAX];
    if (r->identity != 0 || g->identity == 0 || g->expected == 0 || g->expected == log_incarnation(r->log))
        return false;
    replica_address_of(r, g->from, address);
    for (size_t i = 0; r->raft.configuration.n == 0 && i < r->n_contacts; i++)
        if (r->contacts[i].id == g->from)
            memcpy(address, r->contacts[i].address, sizeof address);
    return address[0] != '\0' && strcmp(address, g->peer) == 0;
}

unsigned replica_judge(struct replica *r, const struct frame_greeting *g, char *why)
{
    unsigned long long id = g->from;
    if (frame_identities_differ(g->identity, r->identity)) {
        snprintf(why, FRAME_GREETING_TEXT_MAX,
                 "node %llu (identity %016" PRIx64 ") and node %llu (identity %016" PRIx64
                 ") belong to different clusters",
                 id, g->identity, (unsigned long long)r->id, r->identity);
        return FRAME_REFUSED_CLUSTER;
    }
    if (may_be_twin_of_a_peer(r, g)) {
        snprintf(why, FRAME_GREETING_TEXT_MAX,
                 "the data directory of node %llu is not the one that node %llu has on record: either the disk was "
                 "lost, or the two nodes belong to different clusters",
                 (unsigned long long)r->id, id);
        return FRAME_REFUSED_CLUSTER;
    }
    if (!membership_admits(r, g)) {
        snprintf(why, FRAME_GREETING_TEXT_MAX, "node %llu is not a member of this cluster", id);
        return FRAME_REFUSED_MEMBER;
    }
    switch (peer_dirs_meet(&r->peer_dirs, g->from, g->incarnation, g->start, g->lot, g->last)) {
    case 0:
        if (g->kind == FRAME_WELCOME && r->identity == 0)
            r->identity = g->identity;
        return 0;
    case PEER_DIRS_EOTHER:
        snprintf(why, FRAME_GREETING_TEXT_MAX, "its data directory is not the one that node %llu used before%s", id,
                 g->last > 1 ? "; the two nodes may belong to different clusters with the same members" : "");
        return FRAME_REFUSED_DIRECTORY;
    case PEER_DIRS_EOLDER:
        snprintf(why, FRAME_GREETING_TEXT_MAX,
                 "its data directory is an older copy of the one that node %llu used before", id);
        return FRAME_REFUSED_LOST;
    default:
        snprintf(why, FRAME_GREETING_TEXT_MAX, "node %llu cannot record the peer's data directory: %.150s",
                 (unsigned long long)r->id, io_error());
        return FRAME_REFUSED_LIMIT;
    }
}

void replica_expel(struct replica *r, const char *format, ...)
{
    char why[640];
    va_list args;
    if (r->failed)
        return;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    r->failed = true; /* Not a vote, not an acknowledgement from now on. */
    r->owner.expelled(r->owner.ctx, why);
}

/* ---- What one node knows all are to know ---- */

void identity_tell(struct replica *r, uint64_t peer)
{
    const struct raft_configuration *c =
        &r->raft.configuration_committed; /* Who is still to be taken in has no id yet. */
    uint8_t bytes[REPLICA_MEMBERS_MAX * PEER_DIRS_NODE_BYTES];
    uint64_t ids[REPLICA_MEMBERS_MAX];
    size_t n = 0;
    for (unsigned i = 0; i < c->n && n < REPLICA_MEMBERS_MAX; i++)
        ids[n++] = c->servers[i].id;
    size_t len = peer_dirs_tell(&r->peer_dirs, ids, n, bytes);
    if (len > 0)
        r->io->ops->send(r->io, peer, FRAME_PEER_DIRS, bytes, len, NULL, 0);
}

void identity_hear(struct replica *r, uint64_t from, const uint8_t *payload, size_t len)
{
    if (peer_dirs_hear(&r->peer_dirs, payload, len) != 0)
        replica_say(r, 1, "dropped a malformed frame of kind %d from node %llu", FRAME_PEER_DIRS,
                    (unsigned long long)from);
}

static void spread_news(struct replica *r)
{
    if (!r->peer_dirs.has_news)
        return;
    r->peer_dirs.has_news = false;
    for (size_t k = 0; k < r->n_peers; k++)
        if (r->up[k])
            identity_tell(r, r->peers[k]);
}

static void store_peer_dirs(struct replica *r)
{
    struct background_file *file = &r->peer_dirs.file;
    bool has_failed = file->error[0] != '\0';
    if (has_failed && !r->has_reported_peer_dirs)
        replica_say(r, 1,
                    "cannot update the file " PEER_DIRS_NAME
                    " (%s): new peers do not count, and their removal is not applied, until that succeeds",
                    file->error);
    r->has_reported_peer_dirs = has_failed;
    background_file_poll(file);
}

void identity_note(struct replica *r)
{
    const struct raft_configuration *c = &r->raft.configuration;
    uint64_t commit = raft_commit_index(&r->raft);
    store_peer_dirs(r);
    spread_news(r);
    rejections_review(r);
    if (raft_state(&r->raft) != RAFT_LEADER)
        return;
    for (unsigned i = 0; i < c->n; i++) {
        uint64_t match = replica_match(r, c->servers[i].id);
        peer_dirs_holds(&r->peer_dirs, c->servers[i].id, match < commit ? match : commit);
    }
}
