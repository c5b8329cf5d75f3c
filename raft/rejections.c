/* rejections.c - see rejections.h. A peer that rejects this node does so again at every redial, at least once a second.
 * A rejection stands until that peer accepts the node, even if the peer goes down.
 *
 * If a file cannot be written, this process still acts on the rejection, and the next one depends on being rejected
 * again. */
#include "raft/replica_internal.h"
#include "raft/io/le.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define DISPUTED_BYTES 32 /* u64 each, little-endian: the peer's id, identity and incarnation, and the code. */
#define NEW_FILE "rejection.new"
/* How versions up to 0.2 began TURNED_AWAY_FILE, which they wrote at the first rejection by any peer. */
#define OLD_OTHER_DIRECTORY "its data directory is not the one"

/* ---- Files ---- */

static void remove_file(struct io *io, const char *name)
{
    if (io->ops->unlink(io, name) == 0)
        io->ops->sync_dir(io);
}

/* Returns 1 if the file exists, 0 if it does not, or REPLICA_EIO with a message. */
static int read_file(struct io *io, const char *name, void *bytes, size_t len, char error[256])
{
    long got = io_read_file(io, name, bytes, len);
    if (got == IO_ENOENT)
        return 0;
    if (got < 0)
        snprintf(error, 256, "the file %s cannot be read: %.180s", name, io_error());
    return got < 0 ? REPLICA_EIO : 1;
}

/* A full disk does not stop the node, so every review repeats a failed write. Only the first failure is reported. */
static void write_dispute(struct replica *r, const struct peer_answer *a)
{
    uint8_t bytes[DISPUTED_BYTES];
    le64_put(bytes, a->id);
    le64_put(bytes + 8, a->identity);
    le64_put(bytes + 16, a->incarnation);
    le64_put(bytes + 24, a->code);
    bool has_failed = io_replace_file(r->io, DISPUTED_FILE, NEW_FILE, bytes, sizeof bytes) != 0;
    if (has_failed && !r->rejections.write_has_failed)
        replica_say(r, 0, "cannot write the file " DISPUTED_FILE ", and will retry: %s", io_error());
    r->rejections.write_has_failed = has_failed;
}

/* ---- Judging the rejections ---- */

/* Returns the slot of that peer. A new peer takes the slot of one that is gone, if none is free. NULL: all are used. */
static struct peer_answer *answer_of(struct replica *r, uint64_t id)
{
    struct peer_answer *spare = NULL, *all = r->rejections.peers;
    for (struct peer_answer *a = all; a < all + REJECTIONS_PEERS_MAX; a++) {
        if (a->id == id)
            return a;
        if (spare == NULL && !a->disputes && replica_place(r, a->id) == r->n_peers)
            spare = a;
    }
    if (spare != NULL)
        *spare = (struct peer_answer){.id = id};
    return spare;
}

/* A peer that lacks our identity is of another cluster, or lags too far to know better than the other peers. */
static bool is_trusted(const struct replica *r, const struct peer_answer *a)
{
    uint64_t known = peer_dirs_incarnation(&r->peer_dirs, a->id);
    return (r->identity == 0 || a->identity == r->identity) && (known == 0 || known == a->incarnation);
}

static bool is_about_directory(unsigned code)
{
    return code == FRAME_REFUSED_LOST || code == FRAME_REFUSED_DIRECTORY;
}

/* A list of members that omits this node proves a removal only if it is newer than one that named this node. */
static bool proves_removal(const struct replica *r, const struct frame_greeting *g)
{
    bool was_named = r->is_member || !r->joins || (r->joined_at != 0 && g->configuration >= r->joined_at);
    return g->code == FRAME_REFUSED_MEMBER && was_named && g->configuration > r->raft.configuration_committed_index;
}

/* Returns the code of that peer's standing rejection, or 0 if there is none or the peer is not trusted. */
static unsigned rejection_by(const struct replica *r, uint64_t id)
{
    const struct peer_answer *all = r->rejections.peers;
    for (const struct peer_answer *a = all; a < all + REJECTIONS_PEERS_MAX; a++)
        if (a->id == id)
            return is_trusted(r, a) ? a->code : 0;
    return 0;
}

static bool is_rejected_by(const struct replica *r, uint64_t id)
{
    return rejection_by(r, id) != 0;
}

static bool is_connected_to(const struct replica *r, uint64_t id)
{
    return id == r->id || replica_link_up(r, id);
}

bool rejections_is_majority(const struct replica *r, bool (*holds)(const struct replica *r, uint64_t id))
{
    const struct raft_configuration *c = &r->raft.configuration;
    size_t voters = 0, n = 0;
    for (size_t i = 0; i < (c->n > 0 ? c->n : r->n_contacts); i++) {
        if (c->n > 0 && c->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        n += holds(r, c->n > 0 ? c->servers[i].id : r->contacts[i].id);
    }
    return n > voters / 2;
}

static void report_dispute(struct replica *r)
{
    replica_say(r, 0,
                "node %" PRIu64 " reports that this data directory was lost or rolled back: this node does not vote "
                "or acknowledge writes. Stop and replace this node (holdfast member replace %" PRIu64
                "), or, if the directory is intact, remove the file " DISPUTED_FILE " from it and restart the node",
                r->rejections.disputed_by, r->id);
}

/* The dispute that is the hardest to end goes into the file. NULL: none stands. */
static const struct peer_answer *strongest_dispute(const struct replica *r)
{
    const struct peer_answer *found = NULL, *all = r->rejections.peers;
    for (const struct peer_answer *a = all; a < all + REJECTIONS_PEERS_MAX; a++)
        if (a->disputes && is_trusted(r, a) &&
            (found == NULL || (a->code == FRAME_REFUSED_LOST && a->code != found->code)))
            found = a;
    return found;
}

static void review_disputes(struct replica *r)
{
    struct rejections *j = &r->rejections;
    const struct peer_answer *dispute = strongest_dispute(r);
    uint64_t by = dispute != NULL ? dispute->id : 0;
    bool has_changed = j->disputed_by != by;
    if (!has_changed && !j->write_has_failed)
        return;
    j->disputed_by = by;
    /* A node does not vote while it is disputed, so no quorum waits for these rare fsyncs. */
    io_sync_bans--;
    if (dispute != NULL) {
        write_dispute(r, dispute);
        if (has_changed)
            report_dispute(r);
    } else {
        j->write_has_failed = false;
        remove_file(r->io, DISPUTED_FILE);
        replica_say(r, 2, "no peer disputes this data directory any more: this node votes again");
    }
    io_sync_bans++;
}

static void expel(struct replica *r)
{
    const char *why = r->rejections.expel_why;
    uint64_t by = r->rejections.expel_by;
    char text[FRAME_GREETING_TEXT_MAX + 48];
    if (!is_about_directory(rejection_by(r, by))) {
        replica_expel(r, "node %" PRIu64 " was removed from the cluster, according to node %" PRIu64, r->id, by);
        return;
    }
    snprintf(text, sizeof text, "rejected by node %" PRIu64 ": %s", by, why);
    io_sync_bans = 0; /* The node exits. */
    if (io_replace_file(r->io, TURNED_AWAY_FILE, NEW_FILE, text, strlen(text)) != 0)
        replica_say(r, 0, "cannot write the file " TURNED_AWAY_FILE ", so do not restart this node: %s", io_error());
    replica_expel(r,
                  "node %" PRIu64 " rejected this node (ID %" PRIu64
                  "): %s. A node whose disk was lost cannot rejoin under its old ID. Restore the correct data "
                  "directory, or start a replacement with an empty directory and --join ADDRESS --replace %" PRIu64,
                  by, r->id, why, r->id);
}

static void review_grace_period(struct replica *r)
{
    struct rejections *j = &r->rejections;
    if (j->expel_ms == 0)
        return;
    if (rejections_is_majority(r, is_connected_to) || !is_rejected_by(r, j->expel_by))
        j->expel_ms = 0;
    else if (rejections_is_majority(r, is_rejected_by) || replica_now(r) >= j->expel_ms)
        expel(r);
}

void rejections_review(struct replica *r)
{
    if (r->failed)
        return;
    review_disputes(r);
    review_grace_period(r);
}

static void start_grace_period(struct replica *r, uint64_t by, const struct frame_greeting *g)
{
    struct rejections *j = &r->rejections;
    j->expel_ms = replica_now(r) + REJECTIONS_GRACE_MS;
    j->expel_by = by;
    memcpy(j->expel_why, g->text, sizeof j->expel_why);
}

static void record(struct replica *r, struct peer_answer *a, const struct peer_answer *rejection)
{
    bool may_be_true = rejection->code == FRAME_REFUSED_LOST ||
                       (rejection->code == FRAME_REFUSED_DIRECTORY && r->rejections.began_empty);
    if (a->disputes && is_trusted(r, a))
        return; /* A later rejection does not weaken a dispute. */
    bool has_accepted = a->has_accepted;
    *a = *rejection;
    a->has_accepted = has_accepted;
    a->disputes = may_be_true && !has_accepted;
}

void replica_refused(struct replica *r, uint64_t by, const struct frame_greeting *g)
{
    struct peer_answer rejection = {.id = by, .code = g->code, .identity = g->identity, .incarnation = g->incarnation};
    if (r->failed || !(is_about_directory(g->code) || proves_removal(r, g)) || !is_trusted(r, &rejection))
        return;
    struct peer_answer *a = answer_of(r, by);
    if (a == NULL)
        return;
    record(r, a, &rejection);
    /* A rejection that cannot dispute the directory is probably wrong, so it counts only as part of a majority. */
    bool is_lone_doubt = is_about_directory(g->code) && !a->disputes && !rejections_is_majority(r, is_rejected_by);
    if (!is_lone_doubt && r->rejections.expel_ms == 0)
        start_grace_period(r, by, g);
    rejections_review(r);
}

void rejections_accepted(struct replica *r, uint64_t peer)
{
    struct peer_answer *a = answer_of(r, peer);
    if (a != NULL && !(a->is_from_file && a->code == FRAME_REFUSED_LOST && is_trusted(r, a)))
        *a = (struct peer_answer){.id = peer, .has_accepted = true};
    review_disputes(r);
}

uint64_t replica_disputed_by(const struct replica *r)
{
    return r->rejections.disputed_by;
}

/* ---- Startup ---- */

static int check_turned_away(struct replica *r, char error[256])
{
    char why[128] = "";
    int rc = read_file(r->io, TURNED_AWAY_FILE, why, sizeof why - 1, error);
    if (rc <= 0)
        return rc;
    if (!r->rejections.began_empty && strncmp(why, OLD_OTHER_DIRECTORY, strlen(OLD_OTHER_DIRECTORY)) == 0) {
        replica_say(r, 1,
                    "removing the file " TURNED_AWAY_FILE ": an earlier version wrote it after a single rejection, "
                    "which may have come from a node of another cluster");
        remove_file(r->io, TURNED_AWAY_FILE);
        return 0;
    }
    snprintf(error, 256,
             "peers rejected this data directory (file " TURNED_AWAY_FILE
             ": %.120s). Restore the correct directory, or start a replacement node with --join",
             why);
    return REPLICA_EEXPELLED;
}

static int load_dispute(struct replica *r, char error[256])
{
    uint8_t bytes[DISPUTED_BYTES] = {0};
    int rc = read_file(r->io, DISPUTED_FILE, bytes, sizeof bytes, error);
    if (rc <= 0 || le64_get(bytes) == 0)
        return rc < 0 ? rc : 0;
    r->rejections.peers[0] = (struct peer_answer){.id = le64_get(bytes),
                                                  .identity = le64_get(bytes + 8),
                                                  .incarnation = le64_get(bytes + 16),
                                                  .code = (enum frame_refusal)le64_get(bytes + 24),
                                                  .disputes = true,
                                                  .is_from_file = true};
    r->rejections.disputed_by = le64_get(bytes);
    report_dispute(r);
    return 0;
}

int rejections_open(struct replica *r, char error[256])
{
    r->rejections.began_empty = log_last(r->log) <= 1 && r->applied <= 1;
    int rc = check_turned_away(r, error);
    return rc != 0 ? rc : load_dispute(r, error);
}
