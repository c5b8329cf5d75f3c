/* cluster_clock.c - gives every node of a cluster a manual clock, which holdfastd offers only to a single node.
 *
 * Link it with --wrap=node_open_clock. A follower takes the time from the log, so a new leader continues at the time of
 * the last advance. Send CLOCK ADVANCE only to the leader. */
#include "node/server/member/lifecycle/steps.h"

constexpr int64_t OFFSET_MS = 1'767'225'600'000; /* 2026-01-01. All nodes need the same Unix time. */

int __wrap_node_open_clock(struct node *n, char error[256]);

int __wrap_node_open_clock(struct node *n, [[maybe_unused]] char error[256])
{
    manual_clock_start(&n->cluster, false);
    n->cluster.manual.offset_ms = OFFSET_MS;
    return 0;
}
