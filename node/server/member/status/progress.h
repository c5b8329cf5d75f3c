/* progress.h - the changes in a node's condition that status.h reports. The event loop calls these functions. */
#pragma once
#include "node/server/member/status/facade.h"
#include "node/server/member/status/leaders.h"

enum disk_space { DISK_HAS_SPACE, DISK_LOW, DISK_FULL };

struct node_progress {
    uint64_t caught_up_ms;
    uint64_t caught_up_index; /* The cluster's commit index at that moment. */
    bool has_reached_voters;  /* Since then, the node was once linked to all voters. */
    uint64_t awaited_voter;
    struct facade_watch watch;
    struct leaders leaders;
    enum disk_space reported_space;
    uint64_t next_space_report_ms;
};

void node_watch_readiness(struct node *n);
void node_watch_leader(struct node *n);
void node_watch_disk_space(struct node *n);
