/* cluster_limits.c - each count takes a few lookups. Only the holders need a walk, over the users. */
#include "node/server/monitor/cluster_limits.h"
#include "node/server/conn/server.h"
#include "node/server/member/status/onlooker.h"
#include "node/server/member/status/status.h"
#include <assert.h>

static void add(void *ctx, const char *name, uint64_t used, uint64_t max)
{
    struct cluster_limits *limits = ctx;
    assert(limits->n < CLUSTER_LIMITS_MAX);
    limits->all[limits->n++] = (struct cluster_limit){name, used, max};
}

static void add_from_state(struct op_context *cx, void *ctx)
{
    store_each_limit(cx, add, ctx);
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

/* ---- Holders ---- */

struct search {
    struct cluster_limits *limits;
    const struct bytes *user;
};

static bool ranks_before(const struct limit_holder *a, const struct limit_holder *b)
{
    return a->held != b->held ? a->held > b->held : strcmp(a->user, b->user) < 0;
}

static void rank(struct cluster_limit *l, struct bytes user, uint64_t held)
{
    struct limit_holder holder = {.held = held};
    size_t at = l->n_holders;
    memcpy(holder.user, user.base, user.len < USER_NAME_BYTES_MAX ? user.len : USER_NAME_BYTES_MAX);
    while (at > 0 && ranks_before(&holder, &l->holders[at - 1]))
        at--;
    if (at == LIMIT_HOLDERS_MAX)
        return;
    l->n_holders += l->n_holders < LIMIT_HOLDERS_MAX;
    memmove(l->holders + at + 1, l->holders + at, (l->n_holders - 1 - at) * sizeof holder);
    l->holders[at] = holder;
}

static void add_holder(void *ctx, const char *limit, struct bytes user, uint64_t held)
{
    const struct search *s = ctx;
    if (s->user != NULL && !bytes_equal(*s->user, user))
        return;
    for (size_t i = 0; i < s->limits->n; i++)
        if (strcmp(s->limits->all[i].name, limit) == 0)
            rank(&s->limits->all[i], user, held);
}

static void add_holders_from_state(struct op_context *cx, void *search)
{
    store_each_holder(cx, add_holder, search);
}

void cluster_limits_add_holders(struct server *server, const struct bytes *user, struct cluster_limits *limits)
{
    struct search search = {limits, user};
    if (node_inspect(server_node(server), add_holders_from_state, &search))
        store_each_writer(node_store_to_inspect(server_node(server)), add_holder, &search);
    else
        limits->n = 0;
    add(limits, "connections", server_n_clients(server), server_config(server)->max_clients);
    server_each_holder(server, add_holder, &search);
}
