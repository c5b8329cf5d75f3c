/* other_clusters.c - what a node does about nodes that have another cluster ID. */
#include "node/server/member/node_internal.h"
#include "raft/succession.h"

#define FIRST_DIALS_MS 2000

void node_meet_other_cluster(void *ctx, const struct frame_greeting *g)
{
    struct node *n = ctx;
    if (!succession_is_shown(n->cluster.replica, n->cluster_id, g))
        return;
    node_exit_if_bootstrapping(n);
    succession_yield(n->cluster.replica, g);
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
