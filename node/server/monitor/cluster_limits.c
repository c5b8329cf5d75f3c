/* cluster_limits.c - each count takes a few lookups, and none a walk. */
#include "node/server/monitor/cluster_limits.h"
#include "node/server/conn/server.h"
#include "node/server/member/status/onlooker.h"
#include <assert.h>

static void add(void *ctx, const char *name, uint64_t used, uint64_t max)
{
    struct cluster_limits *limits = ctx;
    assert(limits->n < CLUSTER_LIMITS_MAX);
    limits->all[limits->n++] = (struct cluster_limit){name, used, max};
}

static void add_from_state(struct family *f, void *ctx)
{
    store_each_limit(f, add, ctx);
}

void cluster_limits_read(struct server *server, const struct node_status *status, struct cluster_limits *ret)
{
    ret->n = 0;
    add(ret, "members", status->n_members, NODE_MEMBERS_MAX);
    if (status->data_quota_bytes != 0)
        add(ret, "data_bytes", status->data_bytes, status->data_quota_bytes);
    if (!node_inspect(server_node(server), add_from_state, ret))
        ret->n = 0;
}
