/* succession.c - if the file cannot be written, the node still exits, and its next process meets the successor again. */
#include "raft/succession.h"
#include "raft/replica_internal.h"
#include "store/base/generation.h"
#include "store/base/hex.h"
#include <inttypes.h>
#include <stdio.h>

#define ID_DIGITS (2 * FRAME_CLUSTER_ID_BYTES)
#define SUPERSEDED_TEXT                                                                                                \
    "this node's cluster was superseded by the recovered cluster %s. The data directory is intact. Replace this "      \
    "node, or undo the recovery: see docs/operating/runbook.md#there-are-two-clusters"

bool succession_is_shown(const struct replica *r, const uint8_t *own_cluster_id, const struct frame_greeting *g)
{
    struct generation other = generation_of(g->cluster_id, g->identity);
    bool is_replacement = g->kind == FRAME_REFUSED || other.is_confirmed;
    return is_replacement && generation_supersedes(other, generation_of(own_cluster_id, r->identity));
}

void succession_yield(struct replica *r, const struct frame_greeting *g)
{
    char id[ID_DIGITS + 1] = "";
    hex_encode(g->cluster_id, sizeof g->cluster_id, id);
    replica_say(r, 0, "node %" PRIu64 " at %s belongs to a later recovery of this cluster", g->from, g->peer);
    io_replace_file(r->io, SUPERSEDED_FILE, SUPERSEDED_FILE ".new", id, ID_DIGITS);
    replica_expel(r, SUPERSEDED_TEXT, id);
}

int succession_check(struct replica *r, char error[256])
{
    char id[ID_DIGITS + 1] = "";
    long got = io_read_file(r->io, SUPERSEDED_FILE, id, ID_DIGITS);
    if (got == IO_ENOENT)
        return 0;
    if (got < 0) {
        snprintf(error, 256, "the file " SUPERSEDED_FILE " cannot be read: %.180s", io_error());
        return REPLICA_EIO;
    }
    snprintf(error, 256, SUPERSEDED_TEXT, id);
    return REPLICA_EEXPELLED;
}
