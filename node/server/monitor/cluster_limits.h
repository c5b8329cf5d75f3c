/* cluster_limits.h - how much of each cluster-wide limit is in use, and by whom, according to this node's own state.
 * INFO, ACL USAGE, the metrics, the alerts and `holdfast status` all take a new limit from here. Loop thread. */
#pragma once
#include "store/codec/user.h"

#define CLUSTER_LIMITS_MAX 16
#define LIMIT_HOLDERS_MAX 5

struct server;
struct node_status;

struct cluster_limits {
    size_t n; /* 0 if the node has no state. */
    struct cluster_limit {
        const char *name;
        uint64_t used, max;
        size_t n_holders;
        struct limit_holder {
            char user[USER_NAME_BYTES_MAX + 1];
            uint64_t held;
        } holders[LIMIT_HOLDERS_MAX]; /* The largest first, and then by name. */
    } all[CLUSTER_LIMITS_MAX];
};

/* Without the holders. */
void cluster_limits_read(struct server *server, const struct node_status *status, struct cluster_limits *ret);
/* Adds this node's limit "connections", and the holders of each limit: the largest, or only `user` unless it is NULL. */
void cluster_limits_add_holders(struct server *server, const struct bytes *user, struct cluster_limits *limits);
