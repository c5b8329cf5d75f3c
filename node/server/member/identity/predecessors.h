/* predecessors.h - after `holdfast recover apply --supersede`, the first node keeps dialing the members of the old
 * cluster. Its handshake stops them (other_clusters.c), even if they know none of the new addresses. Loop thread. */
#pragma once
#include "node/settings/config.h"
#include "raft/link/link.h"

#define PREDECESSORS_FILE "predecessors" /* In the data directory: a line "ID HOST:PORT" for each old member. */
#define PREDECESSORS_TEXT_MAX (CONFIG_MEMBERS_MAX * 280)

struct node;

struct predecessors {
    struct links *links; /* NULL: there is nobody to dial. */
    struct config_member members[CONFIG_MEMBERS_MAX];
    size_t n;
};

/* `peers` are the options of the node's own links. Returns 0, or an exit status with a message. */
int predecessors_open(struct node *n, const struct links_options *peers, char error[256]);
/* Call it periodically. */
void predecessors_dial(struct node *n);
/* Runs the loop until the connections are closed. */
void predecessors_close(struct node *n);
