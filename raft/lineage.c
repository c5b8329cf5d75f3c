/* lineage.c - see lineage.h. */
#include "raft/io/le.h"
#include "raft/replica_internal.h"
#include <inttypes.h>
#include <stdio.h>

#define LIST_BYTES_MAX (LANDMARKS_MAX * LANDMARK_BYTES)
#define RUNBOOK "docs/operating/runbook.md#disks-were-rolled-back"

/* ---- This node's landmarks ---- */

static size_t encode_file(const void *ctx, uint8_t *ret)
{
    const struct replica *r = ctx;
    return landmarks_encode_file(&r->lineage.ours, r->log, ret);
}

void lineage_open(struct replica *r, struct log_id applied)
{
    landmarks_load(&r->lineage.ours, r->io, r->log, applied);
    r->lineage.file = (struct background_file){.io = r->io,
                                               .lane = IO_LANE_SPARE,
                                               .name = LANDMARKS_FILE,
                                               .draft = LANDMARKS_FILE ".new",
                                               .bytes_max = LANDMARKS_FILE_BYTES_MAX,
                                               .encode = encode_file,
                                               .ctx = r};
}

void lineage_close(struct replica *r)
{
    background_file_release(&r->lineage.file);
}

void lineage_send(struct replica *r, uint64_t peer)
{
    uint8_t bytes[LANDMARK_BYTES + LIST_BYTES_MAX];
    landmark_encode(bytes, r->lineage.ours.commit);
    size_t len = LANDMARK_BYTES + landmarks_encode(&r->lineage.ours, bytes + LANDMARK_BYTES);
    r->io->ops->send(r->io, peer, FRAME_LINEAGE, bytes, len, NULL, 0);
}

void lineage_follow_core(struct replica *r)
{
    uint64_t index = raft_commit_index(&r->raft);
    if (index <= r->lineage.ours.commit.index || r->raft.snapshot.installing || log_term_at(r->log, index) == 0)
        return;
    r->lineage.ours.commit = (struct landmark){index, log_term_at(r->log, index)};
    log_note_commit(r->log, (struct log_id){r->lineage.ours.commit.term, index});
}

/* A leader sends the landmarks of its term before any entry of a client, because nothing else reveals a conflict if two
 * histories have entries with the same index and term. */
void lineage_apply(struct replica *r, uint64_t index, const struct log_entry *e)
{
    struct lineage *g = &r->lineage;
    uint64_t term_before = log_term_at(r->log, index - 1);
    if (e->term == term_before)
        return;
    uint64_t nonce = e->type == LOG_BARRIER && e->len >= 8 ? le64_get(e->blob->bytes + e->offset) : 0;
    bool has_changed = landmarks_add(&g->ours, (struct landmark){index, e->term, nonce});
    if (landmarks_add(&g->ours, (struct landmark){index - 1, term_before}) || has_changed)
        background_file_change(&g->file);
    for (size_t k = 0; k < r->n_peers && raft_state(&r->raft) == RAFT_LEADER; k++)
        if (r->up[k])
            lineage_send(r, r->peers[k]);
}

/* ---- Conflicts ---- */

static const struct lineage_conflict *conflict_with(const struct replica *r, uint64_t peer)
{
    for (size_t i = 0; i < LINEAGE_CONFLICTS_MAX; i++)
        if (r->lineage.conflicts[i].peer == peer)
            return &r->lineage.conflicts[i];
    return NULL;
}

static void replace_conflict(struct replica *r, uint64_t peer, struct lineage_conflict with)
{
    const struct lineage_conflict *slot = conflict_with(r, peer);
    if (slot != NULL)
        r->lineage.conflicts[slot - r->lineage.conflicts] = with;
}

static bool has_conflict(const struct replica *r, uint64_t peer)
{
    return conflict_with(r, peer) != NULL;
}

static const char *describe(const struct lineage_conflict *c, char ret[256])
{
    snprintf(ret, 256,
             "history conflict: this node has committed index %" PRIu64 " in term %" PRIu64 ", but node %" PRIu64
             " has committed a different entry at index %" PRIu64 " in term %" PRIu64,
             c->ours.index, c->ours.term, c->peer, c->theirs.index, c->theirs.term);
    return ret;
}

static void stop(struct replica *r, const struct lineage_conflict *c)
{
    char text[256];
    r->lineage.has_stopped = true;
    replica_expel(r,
                  "%s. The disks of a majority were probably rolled back. This data directory is unchanged and may "
                  "hold the only copy of acknowledged writes, so keep it; see " RUNBOOK,
                  describe(c, text));
}

bool replica_stopped_at_conflict(const struct replica *r)
{
    return r->lineage.has_stopped;
}

uint64_t replica_conflicts_with(const struct replica *r)
{
    for (size_t k = 0; k < r->n_peers; k++)
        if (has_conflict(r, r->peers[k]))
            return r->peers[k];
    return 0;
}

static void note_conflict(struct replica *r, struct lineage_conflict c)
{
    char text[256];
    if (has_conflict(r, c.peer) || !membership_knows(r, c.peer))
        return;
    replace_conflict(r, 0, c);
    r->lineage.heard = (struct log_id){0};
    if (rejections_is_majority(r, has_conflict))
        stop(r, &c);
    else
        replica_say(r, 0, "%s. The two nodes ignore each other. Keep both data directories, and see " RUNBOOK,
                    describe(&c, text));
}

/* A snapshot skips entries, so a node adopts the landmarks of the nodes that may send it one. */
static void receive_landmarks(struct replica *r, uint64_t from, const uint8_t *payload, size_t len)
{
    struct lineage *g = &r->lineage;
    if (len == 0 || len % LANDMARK_BYTES != 0 || len > LANDMARK_BYTES + LIST_BYTES_MAX) {
        replica_say(r, 1, "dropped a malformed frame of kind %d from node %" PRIu64, FRAME_LINEAGE, from);
        return;
    }
    for (size_t at = 0; at < len; at += LANDMARK_BYTES) {
        struct landmark theirs = landmark_decode(payload + at), ours = landmarks_find_contradiction(&g->ours, theirs);
        if (ours.index != 0) {
            note_conflict(r, (struct lineage_conflict){from, ours, theirs});
            return;
        }
    }
    replace_conflict(r, from, (struct lineage_conflict){0});
    struct landmark commit = landmark_decode(payload);
    if (commit.index > g->heard.index)
        g->heard = (struct log_id){commit.term, commit.index};
    bool may_send_snapshot = from == (r->fetch.awaiting ? r->fetch.asked : r->leader);
    if (may_send_snapshot && landmarks_add_encoded(&g->ours, payload + LANDMARK_BYTES, len - LANDMARK_BYTES))
        background_file_change(&g->file);
}

/* A leader of an earlier term may simply be out of date. */
static void stop_if_leader(struct replica *r, uint64_t peer, uint64_t term)
{
    if (term >= log_term(r->log) && has_conflict(r, peer))
        stop(r, conflict_with(r, peer));
}

bool lineage_takes_frame(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    if (kind == FRAME_LINEAGE)
        receive_landmarks(r, from, payload, len);
    else if (kind == FRAME_APPEND && len >= 8)
        stop_if_leader(r, from, le64_get(payload));
    return kind == FRAME_LINEAGE || has_conflict(r, from);
}

/* The checks of entries and snapshots also cover a leader whose landmarks have not arrived. */
bool lineage_rejects_entries(struct replica *r, uint64_t from, const struct raft_append_entries *m,
                             const struct frame_entry *entries)
{
    struct landmark commit = r->lineage.ours.commit;
    if (m->term < log_term(r->log))
        return false; /* The core rejects it. */
    for (size_t i = 0; i <= m->n_entries; i++) {
        struct landmark theirs = {m->prev_log_index + i, i == 0 ? m->prev_log_term : entries[i - 1].term};
        struct landmark ours = commit;
        if (theirs.index <= raft_commit_index(&r->raft) && log_term_at(r->log, theirs.index) != 0)
            ours = (struct landmark){theirs.index, log_term_at(r->log, theirs.index)};
        if (!landmark_contradicts(ours, theirs))
            continue;
        if (theirs.index <= m->leader_commit) { /* Otherwise the sender may be a deposed leader. */
            note_conflict(r, (struct lineage_conflict){from, ours, theirs});
            stop_if_leader(r, from, m->term);
        }
        return true;
    }
    return false;
}

bool lineage_rejects_snapshot(struct replica *r, uint64_t from, const struct frame_install *m)
{
    struct landmark theirs = {m->last_index, m->last_term},
                    ours = landmarks_find_contradiction(&r->lineage.ours, theirs);
    if (ours.index != 0)
        note_conflict(r, (struct lineage_conflict){from, ours, theirs});
    return ours.index != 0;
}

/* Prevents a conflict. A candidate that lacks a committed entry could win only if a majority has lost that entry. If
 * this node has the entry, the core rejects the candidate anyway. */
bool lineage_rejects_candidate(struct replica *r, const struct raft_message *m)
{
    if (m->type != RAFT_REQUEST_VOTE)
        return false;
    struct log_id theirs = {m->request_vote.last_log_term, m->request_vote.last_log_index};
    struct log_id ours = {log_term_at(r->log, log_last(r->log)), log_last(r->log)};
    if (!log_id_before(theirs, r->lineage.heard) || !log_id_before(ours, r->lineage.heard))
        return false;
    if (!r->lineage.has_reported_vote)
        replica_say(r, 2, "not voting for node %llu: it lacks index %" PRIu64 ", which another node has committed",
                    m->server_id, r->lineage.heard.index);
    r->lineage.has_reported_vote = true;
    return true;
}
