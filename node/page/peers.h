/* peers.h - what the other members say of themselves, asked at their client addresses in words that every version
 * knows. A thread asks; these calls are the loop's, and only peers_close() waits for it. */
#pragma once
#include "node/member/node.h"
#include "node/resp/value.h"

#define PEERS_SLOW_MAX 20 /* Slow requests of each node. */

struct peers;

/* In the order of the status's members. NULL: it has not answered of late, or is this node. */
struct peers_told {
    const char *info[NODE_MEMBERS_MAX];              /* INFO holdfast clients */
    const struct resp_value *slow[NODE_MEMBERS_MAX]; /* SLOWLOG PHASES: an array of anything, arguments included. */
};

/* NULL: no memory. */
struct peers *peers_open(void);
void peers_close(struct peers *p);
/* What was told so far, which lives until the next call; and have all asked once more. */
void peers_look(struct peers *p, const struct node_status *status, struct peers_told *ret);
