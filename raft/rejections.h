/* rejections.h - what a node does when a peer rejects its handshake because the node was removed, or because its data
 * directory is not the one that the peer knows. Loop thread.
 *
 * The peer may be wrong: it may belong to another cluster, or have lost its own disk. So there are three outcomes.
 *
 *     ignored    The peer is not trusted: it has another cluster identity, or another directory than we know for it.
 *     disputed   A trusted peer reports a lost or rolled-back directory. The node keeps running, but it neither votes,
 *                campaigns nor acknowledges. The file "disputed" keeps that over a restart.
 *     expelled   The node exits. That takes rejections by a majority of the voters, or one rejection while the node
 *                has had no links to a majority for REJECTIONS_GRACE_MS. If the directory was the reason, the file
 *                "turned-away" keeps the node from starting again.
 *
 * A directory can be lost or rolled back only while its node is down. So a peer that has already accepted this process
 * cannot dispute it. Neither can a peer that expects another directory, if this one already held replicated entries at
 * startup: a lost disk comes back empty.
 *
 * A dispute ends when the peer accepts the node, or turns out not to be trusted. A dispute about an older copy does not
 * end after a restart, because every start makes an older copy look more recent. */
#pragma once
#include "raft/link/frames.h"

#define TURNED_AWAY_FILE "turned-away"
#define DISPUTED_FILE "disputed"
#define REJECTIONS_GRACE_MS 2500 /* Enough to dial every peer again: the longest backoff is 1 s. */
#define REJECTIONS_PEERS_MAX 32

struct replica;

/* How one peer has answered our handshakes. */
struct peer_answer {
    uint64_t id;                    /* 0: a free slot. */
    bool has_accepted;              /* At some time since startup. */
    enum frame_refusal code;        /* Of its standing rejection; 0: none. */
    uint64_t identity, incarnation; /* The peer's, as sent with the rejection. */
    bool disputes;                  /* The rejection keeps this node from voting, if the peer is trusted. */
    bool is_from_file;              /* The dispute began before this start. */
};

struct rejections {
    struct peer_answer peers[REJECTIONS_PEERS_MAX];
    bool began_empty;      /* At startup the log held at most the bootstrap entry. */
    uint64_t disputed_by;  /* A peer whose dispute stands; 0: none. */
    bool write_has_failed; /* The file "disputed" does not hold that dispute yet. */
    uint64_t expel_ms;     /* When the grace period ends; 0: it is not running. */
    uint64_t expel_by;     /* The peer whose rejection started it, and the reason that the peer gave. */
    char expel_why[FRAME_GREETING_TEXT_MAX + 1];
};

/* Reads the two files; the log must be open. Errors: REPLICA_EEXPELLED, REPLICA_EIO, with a message. */
int rejections_open(struct replica *r, char error[256]);
/* The peer has accepted our handshake. */
void rejections_accepted(struct replica *r, uint64_t peer);
/* Takes account of what was learned about the peers and links since. Call it periodically. */
void rejections_review(struct replica *r);
/* Does `holds` hold for a majority of the voters? Until there is a list of members, the contacts stand for them. */
bool rejections_is_majority(const struct replica *r, bool (*holds)(const struct replica *r, uint64_t id));
