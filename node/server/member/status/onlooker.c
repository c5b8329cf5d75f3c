/* onlooker.c - damage that an onlooker comes upon is dealt with as if a client's read had. */
#include "node/server/member/status/onlooker.h"
#include "node/server/member/node_state.h"
#include "node/server/member/status/progress.h"

const struct leaders *node_leaders(const struct node *n)
{
    return &n->progress->leaders;
}

static bool has_state(const struct node *n)
{
    return !n->cluster.damaged && !replica_awaits_state(n->cluster.replica);
}

static bool went_well(struct node *n, int rc)
{
    if (rc != 0)
        cluster_store_failed(&n->cluster, rc);
    return rc == 0;
}

bool node_locks_step(struct node *n, struct store_locks_walk *walk, size_t n_locks)
{
    return has_state(n) && went_well(n, store_locks_step(n->cluster.store, walk, n_locks));
}

struct bytes node_session_name(struct node *n, uint64_t session, char room[STORE_SESSION_NAME_MAX])
{
    size_t len = 0;
    bool known = has_state(n) && went_well(n, store_session_name(n->cluster.store, session, room, &len));
    return bytes_at(room, known ? len : 0);
}

bool node_inspect(struct node *n, void (*inspect)(struct op_context *cx, void *ctx), void *ctx)
{
    return has_state(n) && went_well(n, store_inspect(n->cluster.store, node_clock_ms(n), inspect, ctx));
}

const struct store *node_store_to_inspect(const struct node *n)
{
    return has_state(n) ? n->cluster.store : NULL;
}
