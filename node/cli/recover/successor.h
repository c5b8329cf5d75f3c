/* successor.h - how a recovered cluster relates to the cluster of its sources. */
#pragma once
#include "node/cli/recover/remains.h"

enum successor_kind {
    SUCCESSOR_DEFAULT,   /* It stops the old nodes that find it at the address of one of their members. */
    SUCCESSOR_CONFIRMED, /* It also stops the old nodes that it lists as members. */
    SUCCESSOR_ANNOUNCED, /* Its first node also dials the old members. */
    SUCCESSOR_CLONE,     /* It is unrelated to the old cluster. */
};

/* Chooses the new cluster's ID, and writes the list of old members to `dir` if the node needs it. Returns false and sets
 * errno on failure. */
bool successor_prepare(enum successor_kind kind, const struct remains *source, const char *dir,
                       uint8_t ret_id[STORE_CLUSTER_ID_BYTES]);
