/* meta.h - the small file "meta": whose directory this is, how often it was started, term and vote.
 *
 * The file is two slots of META_SLOT_BYTES, each a whole copy. Little-endian, from the start of the slot:
 *    0 crc u32          CRC-32C of the rest of the slot, bytes 4 to 4095
 *    4 version u32      META_VERSION; crc, version and magic keep their place in every version
 *    8 magic            "HFLTMETA"
 *   16 sequence u64     one more for each store; the higher valid one counts
 *   24 cluster id       16 bytes
 *   40 node id u64
 *   48 start u64        how often the directory was opened; those that met nobody, one after another, are one
 *   56 term u64
 *   64 vote u64
 *   72 segment u64      a segment file of this or a higher number must exist; 0: none was ever made
 *   80 incarnation u64  drawn by chance when the directory was made: an emptied directory is another one
 *   88 synced u64       the entries in that file reach at least to this offset
 *   96 alone u64        the lot of the last start while that has met no other node, else 0
 *  104 cluster name     64 bytes, with zeros behind it; all zeros: not known
 *  168 identity u64     the cluster identity, once it is committed; else 0
 *  176 lost term u64    the last entry that was fsynced and then lost (log_lost()); 0: none
 *  184 lost index u64
 *  192 watermark u64    1: the last process kept the file "watermark" current. Versions up to 0.3 write 0
 *  200 zeros
 * Each store writes the first slot, syncs, writes the second, syncs. So once a store has returned, either slot
 * alone tells it, and one damaged slot loses nothing; a crash in between leaves at least one slot whole,
 * with the state before or after. The file is created as "meta.new" and renamed when it is whole. */
#pragma once
#include "raft/log/log.h"

#define META_NAME "meta"
#define META_NAME_NEW "meta.new"
#define META_SLOT_BYTES 4096
#define META_VERSION 1
#define META_VERSION_LOST 2 /* While entries are lost: a version that would vote without them must not start. */

struct meta_state {
    uint8_t cluster_id[LOG_CLUSTER_ID_BYTES];
    uint64_t node_id;
    uint64_t start, term, vote, segment;
    uint64_t synced;      /* Of the file `segment`; 0: stored before this was. */
    uint64_t alone;       /* Drawn by the last start, and kept while that has met nobody; else 0. */
    uint64_t incarnation; /* 0: made before there were any; the next start draws one. */
    char cluster_name[LOG_CLUSTER_NAME_BYTES];
    uint64_t identity;
    struct log_id lost;
    bool has_watermark;
};

struct meta {
    struct io *io;
    struct io_file *file; /* NULL when not open. */
    uint64_t sequence;
    struct meta_state state; /* As stored. */
};

/* Make the file with this state. Errors: LOG_EIO, LOG_ENOSPC, with a sentence. */
[[nodiscard]] int meta_create(struct meta *m, struct io *io, const struct meta_state *state, char error[256]);
/* Read the file. Errors: LOG_ENOENT, LOG_EIO, LOG_ECORRUPT, LOG_EVERSION, each but the first with a sentence. */
int meta_open(struct meta *m, struct io *io, char error[256]);
/* Set only m->sequence and m->state, from both slots in memory. Errors: LOG_ECORRUPT, LOG_EVERSION, with a sentence. */
[[nodiscard]] int meta_decode(struct meta *m, const void *slots, char error[256]);
/* Store the state in both slots, durable on return. On failure the file may hold the new state or the old one:
 * the node must stop. Errors: LOG_EIO, LOG_ENOSPC; io_error() has the message. */
[[nodiscard]] int meta_store(struct meta *m, const struct meta_state *state);
void meta_close(struct meta *m); /* Also of one that is zeroed or failed to open. */
