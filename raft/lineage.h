/* lineage.h - detects that two nodes have committed different entries. Inside the replica; loop thread.
 *
 * Raft rules that out, unless a majority forgets what it has acknowledged, as when disks are reverted to snapshots. That
 * majority continues from the past, and would overwrite the only node that has the lost writes.
 *
 * Nodes therefore exchange their landmarks (landmarks.h).
 *
 * A node ignores a peer with which it has a conflict. It exits, with its files unchanged, if that peer is its leader or
 * if such peers are a majority. */
#pragma once
#include "raft/io/background_file.h"
#include "raft/landmarks.h"
#include "raft/link/frames.h"
#include "raft/replica.h"
#include <raft.h>

#define LINEAGE_CONFLICTS_MAX (2 * REPLICA_MEMBERS_MAX)

struct lineage {
    struct landmarks ours;
    struct log_id heard; /* The last committed entry that a peer has reported. */
    struct lineage_conflict {
        uint64_t peer; /* 0: a free slot. */
        struct landmark ours, theirs;
    } conflicts[LINEAGE_CONFLICTS_MAX];
    bool has_reported_vote, has_stopped;
    struct background_file file;
};

/* After the log is open. `applied` is the last entry of the state. A missing or corrupt file counts as empty. */
void lineage_open(struct replica *r, struct log_id applied);
void lineage_close(struct replica *r);
/* Call this after each step of the core. */
void lineage_follow_core(struct replica *r);
/* The entry is about to be applied. */
void lineage_apply(struct replica *r, uint64_t index, const struct log_entry *e);
/* Sends this node's landmarks. */
void lineage_send(struct replica *r, uint64_t peer);

/* These return true if the frame or message must go no further. */
bool lineage_takes_frame(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
bool lineage_rejects_entries(struct replica *r, uint64_t from, const struct raft_append_entries *m,
                             const struct frame_entry *entries);
bool lineage_rejects_snapshot(struct replica *r, uint64_t from, const struct frame_install *m);
bool lineage_rejects_candidate(struct replica *r, const struct raft_message *m);
