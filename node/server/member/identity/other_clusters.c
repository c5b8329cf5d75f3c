/* other_clusters.c - what a node does about nodes that have another cluster ID. */
#include "node/server/logging/log.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/node_state.h"
#include "node/server/tls/trust.h"
#include "store/base/file.h"
#include "store/base/generation.h"
#include <errno.h>
#include <string.h>

#define FIRST_DIALS_MS 2000
#define SUPERSEDED_FILE "superseded"

static const char *describe_successor(const char *id, char ret[256])
{
    snprintf(ret, 256,
             "this node's cluster was superseded by the recovered cluster %.32s. The data directory is intact. "
             "Replace this node, or undo the recovery: see docs/operating/runbook.md#there-are-two-clusters",
             id);
    return ret;
}

int node_check_superseded(const struct node *n, char error[256])
{
    char path[NODE_PATH_BYTES], id[STORE_CLUSTER_HEX_BYTES];
    node_path_in(n, SUPERSEDED_FILE, path);
    if (!disk_exists(path))
        return 0;
    file_read_text(path, id, sizeof id);
    describe_successor(id, error);
    return NODE_EXIT_EXPELLED;
}

void node_meet_other_cluster(void *ctx, const struct frame_greeting *g)
{
    struct node *n = ctx;
    char path[NODE_PATH_BYTES], id[STORE_CLUSTER_HEX_BYTES], why[256];
    struct generation own = generation_of(n->cluster_id, replica_identity(n->cluster.replica));
    if (!generation_must_stop(own, generation_of(g->cluster_id, g->identity), g->kind == FRAME_REFUSED))
        return;
    if (trust_peer_tls() == STEP_REQUIRE && replica_tenure(n->cluster.replica, g->from) == TENURE_ENDED)
        return; /* A removed machine could recover its old data, and stop the cluster with it. */
    node_exit_if_bootstrapping(n);
    log_error("node %llu at %s belongs to a later recovery of this cluster", (unsigned long long)g->from, g->peer);
    node_path_in(n, SUPERSEDED_FILE, path);
    disk_sync_bans = 0; /* The node exits. */
    if (!file_replace(path, bytes_of_text(store_cluster_hex(g->cluster_id, id)), 0600))
        log_error("cannot write %s: %s; do not start this node again", path, strerror(errno));
    n->cluster.owner.die(n, NODE_EXIT_EXPELLED, describe_successor(id, why));
}

void node_exit_if_bootstrapping(struct node *n)
{
    if (!n->joined && replica_last(n->cluster.replica) <= 1)
        n->cluster.owner.die(
            n, NODE_EXIT_USAGE,
            "this node was about to bootstrap a second, empty cluster, but a peer already has a cluster that expects "
            "this node to join; empty the data directory and start with --join (see docs/operating/runbook.md)");
}

bool node_awaits_first_dials(const struct node *n)
{
    struct replica_status s;
    if (n->caught_up || uv_now(n->loop) >= n->began_ms + FIRST_DIALS_MS)
        return false;
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; s.leader == 0 && i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id != s.id && !replica_link_up(n->cluster.replica, id) && links_trouble(n->links, id)[0] == '\0')
            return true;
    }
    return false;
}
