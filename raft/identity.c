/* identity.c - who is at the other end of a link: is it the member it says it is, with the disk it always had? And what
 * the others think of us: a node that its cluster has removed, or whose disk is not the one they know, ends.
 *
 * A refusal is believed only with its evidence. "Not a member" comes with the index of the list of members that the
 * other one has committed: one that is newer than ours and does not name us is final, one that is older only lags. Who
 * has no list yet that names it knows where in the log the one is that took it in. */
#include "raft/replica_internal.h"
#include "raft/log/meta.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

bool replica_whose(struct io *io, struct replica_whose *ret)
{
    struct meta meta;
    char error[256];
    if (meta_open(&meta, io, error) != 0)
        return false;
    *ret = (struct replica_whose){.id = meta.state.node_id};
    memcpy(ret->cluster_id, meta.state.cluster_id, sizeof ret->cluster_id);
    memcpy(ret->cluster_name, meta.state.cluster_name, sizeof ret->cluster_name);
    meta_close(&meta);
    return true;
}

void replica_introduce(const struct replica *r, struct frame_greeting *g)
{
    g->incarnation = log_incarnation(r->log);
    g->lot = log_lot(r->log);
    g->last = log_last(r->log);
    g->configuration = r->raft.configuration_committed_index;
    replica_address_of(r, r->id, g->peer);
    if (g->peer[0] == '\0' && r->joins)
        memcpy(g->peer, r->address, sizeof g->peer);
}

unsigned replica_judge(struct replica *r, const struct frame_greeting *g, char *why)
{
    unsigned long long id = g->from;
    if (!membership_admits(r, g)) {
        snprintf(why, FRAME_GREETING_TEXT_MAX, "node %llu is not a member of this cluster", id);
        return FRAME_REFUSED_MEMBER;
    }
    switch (peer_dirs_meet(&r->peer_dirs, g->from, g->incarnation, g->start, g->lot, g->last)) {
    case 0:
        return 0;
    case PEER_DIRS_EOTHER:
        snprintf(why, FRAME_GREETING_TEXT_MAX, "its data directory is not the one that node %llu had", id);
        return FRAME_REFUSED_LOST;
    case PEER_DIRS_EOLDER:
        snprintf(why, FRAME_GREETING_TEXT_MAX, "its data directory is an older copy of the one that node %llu had", id);
        return FRAME_REFUSED_LOST;
    default:
        snprintf(why, FRAME_GREETING_TEXT_MAX, "node %llu cannot remember it: %.150s", (unsigned long long)r->id,
                 r->io->error);
        return FRAME_REFUSED_LIMIT;
    }
}

void replica_expel(struct replica *r, const char *format, ...)
{
    char why[600];
    va_list args;
    if (r->failed)
        return;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    r->failed = true; /* Not a vote, not an acknowledgement from now on. */
    r->owner.expelled(r->owner.ctx, why);
}

/* Has the list with this index been made after one that named us? */
static bool is_after_ours(const struct replica *r, uint64_t configuration)
{
    bool named = r->is_member || !r->joins || (r->joined_at != 0 && configuration >= r->joined_at);
    return named && configuration > r->raft.configuration_committed_index;
}

/* ---- A directory that was turned away ----
 * An old copy of one is found out by its first start: that has a number which was counted before. Were it started once
 * more it would count on like any other, so it is marked itself. Without room for the mark this start ends, and the
 * next may be believed. */
#define TURNED_AWAY_FILE "turned-away"

int identity_check(struct io *io, char error[256])
{
    char why[128] = "";
    struct io_file *file;
    int rc = io->ops->open(io, TURNED_AWAY_FILE, IO_READ, &file);
    if (rc == IO_ENOENT)
        return 0;
    if (rc != 0) {
        snprintf(error, 256, "the file " TURNED_AWAY_FILE " cannot be read: %.180s", io->error);
        return REPLICA_EIO;
    }
    io->ops->pread(file, (uint8_t *)why, sizeof why - 1, 0);
    io->ops->close(file);
    snprintf(error, 256,
             "the other nodes have turned this data directory away, as the file " TURNED_AWAY_FILE
             " says: %.110s. Bring the right one back, or start a new node with --join",
             why);
    return REPLICA_EEXPELLED;
}

static void mark_directory(struct replica *r, const char *why)
{
    const struct io_ops *ops = r->io->ops;
    struct iovec iov = {(void *)(uintptr_t)why, strlen(why)};
    struct io_file *file;
    if (ops->open(r->io, TURNED_AWAY_FILE, IO_READ | IO_WRITE | IO_CREATE, &file) != 0)
        return;
    if (ops->pwritev(file, &iov, 1, 0) == 0)
        ops->sync(file);
    ops->close(file);
    ops->sync_dir(r->io);
}

void replica_refused(struct replica *r, uint64_t by, const struct frame_greeting *g)
{
    unsigned long long self = r->id, other = by;
    if (g->code == FRAME_REFUSED_LOST && !r->failed)
        mark_directory(r, g->text);
    if (g->code == FRAME_REFUSED_LOST)
        replica_expel(
            r,
            "node %llu refuses this node %llu: %s. A node whose disk was lost may not take part under its old id: "
            "bring "
            "the right data directory back, or start a new node in its place, with an empty directory and --join "
            "ADDRESS --replace %llu",
            other, self, g->text, self);
    else if (g->code == FRAME_REFUSED_MEMBER && is_after_ours(r, g->configuration))
        replica_expel(r, "node %llu was removed from its cluster, says node %llu", self, other);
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

void identity_note(struct replica *r)
{
    const struct raft_configuration *c = &r->raft.configuration;
    uint64_t commit = raft_commit_index(&r->raft);
    peer_dirs_save(&r->peer_dirs);
    spread_news(r);
    if (raft_state(&r->raft) != RAFT_LEADER)
        return;
    for (unsigned i = 0; i < c->n; i++) {
        uint64_t match = replica_match(r, c->servers[i].id);
        peer_dirs_holds(&r->peer_dirs, c->servers[i].id, match < commit ? match : commit);
    }
}
