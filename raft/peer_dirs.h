/* peer_dirs.h - what this node remembers of the others' data directories, in the file "known".
 *
 * A node that lost its disk and comes back with an empty one has forgotten its votes and what it acknowledged; under
 * its old id it could vote twice in a term, or be counted for entries it no longer has. So each directory has an
 * incarnation, drawn by chance, and is believed to be its id's only while it is the one that was met first, counts its
 * starts upwards, and holds what it is known to have held. Each start draws a lot, too: a copy made before the last
 * start counts the next one as that was counted, but draws another lot; and does not count past what is known by being
 * started often while the others are away, since a start that met nobody is begun again (log_start()).
 *
 * Ids are given once, each higher than all before. So whoever a committed list of members leaves out, though it names a
 * higher id, has gone for good, and is forgotten: the file is no longer for a cluster that has had a thousand members.
 *
 * What one does not see: a copy made since the last start, put back when nobody is up who has counted on what it lacks;
 * and one older copy in 65,535, which draws the lot of the directory it stands for.
 *
 * Little-endian: crc u32 (CRC-32C of the rest), version u32, magic "HFLTKNOW", n u32, zero u32, then for each node id,
 * incarnation, start, held, lot u64. Written as "known.new" and renamed. Version 1, which is read, too, has no more of
 * a node than the first three. */
#pragma once
#include "raft/io/background_file.h"

#define PEER_DIRS_NAME "known"
#define PEER_DIRS_NAME_NEW "known.new"
#define PEER_DIRS_NODES_MAX 1024 /* Members, and guests of theirs: many more than there are. */
#define PEER_DIRS_VERSION 2
#define PEER_DIRS_NODE_BYTES 40

enum peer_dirs_err {
    PEER_DIRS_EIO = -1,      /* io_error() has the message. */
    PEER_DIRS_ECORRUPT = -2, /* With a sentence. */
    PEER_DIRS_EOTHER = -3,   /* Not the directory that this id had. */
    PEER_DIRS_EOLDER = -4,   /* The directory, but as it was before. */
};

struct peer_dir {
    uint64_t id, incarnation, start; /* incarnation 0: named, not met */
    uint64_t held;    /* Committed entries up to here were acknowledged by it. Stored with the rest only. */
    uint64_t lot;     /* Of its last start; 0: not known */
    uint64_t version; /* Of the file, from which it has this id and incarnation. Not stored. */
};

struct peer_dirs {
    struct background_file file;
    struct peer_dir nodes[PEER_DIRS_NODES_MAX];
    size_t n;
    bool has_news; /* Somebody was met for the first time, or after another start, that others may not know of. */
};

/* Read the file; without one nobody is known. Blocking. PEER_DIRS_EIO, PEER_DIRS_ECORRUPT, with a sentence. */
int peer_dirs_open(struct peer_dirs *k, struct io *io, char error[256]);
void peer_dirs_close(struct peer_dirs *k);
/* Is this the directory of node `id`? One met for the first time is, and is stored in the background.
 * lot: 0 when it drew none. last: index of the last entry in its log. PEER_DIRS_EOTHER, PEER_DIRS_EOLDER;
 * PEER_DIRS_EIO: too many nodes are on record. */
int peer_dirs_meet(struct peer_dirs *k, uint64_t id, uint64_t incarnation, uint64_t start, uint64_t lot, uint64_t last);
/* Nodes tell one another whom they have met of these members: who joined while a node was away would take any directory
 * for its own. bytes: PEER_DIRS_NODE_BYTES for each, as in the file, without `held`. Returns how many bytes there
 * are. */
size_t peer_dirs_tell(const struct peer_dirs *k, const uint64_t *ids, size_t n, uint8_t *bytes);
int peer_dirs_hear(struct peer_dirs *k, const uint8_t *bytes, size_t len); /* PEER_DIRS_ECORRUPT: no such bytes. */
/* False while the record of node `id`, or the directory in it, is only in memory. */
bool peer_dirs_is_durable(const struct peer_dirs *k, uint64_t id);
/* Has a directory of node `id` been met? */
bool peer_dirs_has_met(const struct peer_dirs *k, uint64_t id);
/* Returns the incarnation of the directory that node `id` was met with; 0: none. */
uint64_t peer_dirs_incarnation(const struct peer_dirs *k, uint64_t id);
/* It has acknowledged committed entries up to index. */
void peer_dirs_holds(struct peer_dirs *k, uint64_t id, uint64_t index);
/* These are, or were, members, met or not: remembered if that can be done. */
void peer_dirs_name(struct peer_dirs *k, const uint64_t *ids, size_t n);
/* These are all members, by a committed list. */
void peer_dirs_members(struct peer_dirs *k, const uint64_t *ids, size_t n);
/* The highest id ever met or named; 0: none. */
uint64_t peer_dirs_highest(const struct peer_dirs *k);
