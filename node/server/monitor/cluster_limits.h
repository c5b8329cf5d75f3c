/* cluster_limits.h - how much of each cluster-wide limit is in use, according to this node's own state. INFO, the
 * metrics, the alerts and `holdfast status` all take a new limit from here. Loop thread. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define CLUSTER_LIMITS_MAX 16

struct server;
struct node_status;

struct cluster_limits {
    size_t n; /* 0 if the node has no state. */
    struct cluster_limit {
        const char *name;
        uint64_t used, max;
    } all[CLUSTER_LIMITS_MAX];
};

void cluster_limits_read(struct server *server, const struct node_status *status, struct cluster_limits *ret);
