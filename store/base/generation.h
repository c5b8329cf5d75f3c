/* generation.h - orders a cluster and the clusters that were recovered from it. Any thread.
 *
 * The ID of a recovered cluster names its family and the time of the recovery. A family is a cluster and all that was
 * recovered from it, directly or not. Handshakes, INFO and backups carry the cluster ID at every feature level, so the
 * order needs no other state. docs/internals/peer-protocol.md has the layout. */
#pragma once
#include <stdint.h>

#define GENERATION_ID_BYTES 16

struct generation {
    uint64_t family;
    uint16_t twin;     /* Distinguishes clusters that were bootstrapped with the same settings. 0: unknown. */
    uint64_t number;   /* Grows with each recovery. 0: the cluster is the first of its family. */
    bool is_confirmed; /* The recovery is known not to be a rehearsal. */
};

/* `identity` is the cluster identity, or 0. */
struct generation generation_of(const uint8_t id[GENERATION_ID_BYTES], uint64_t identity);
/* The same from hexadecimal text, as in INFO. An invalid ID gives the family 0, which is related to nothing. */
struct generation generation_from_hex(const char *id, const char *identity);
bool generation_supersedes(struct generation later, struct generation earlier);
/* Must a node of `own` stop when it meets `other`? A rehearsal is a later generation too, and must not stop a running
 * cluster. So `other` must either hold the peer address of one of the node's members, or be confirmed. */
bool generation_must_stop(struct generation own, struct generation other, bool holds_address);
/* Makes the ID of a cluster that supersedes `source`, whatever the wall clock shows. */
void generation_next_id(struct generation source, int64_t wall_ms, uint16_t nonce, bool is_confirmed,
                        uint8_t ret[GENERATION_ID_BYTES]);
