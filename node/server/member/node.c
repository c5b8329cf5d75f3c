/* node.c - gives the other modules access to the parts of a node. */
#include "node/server/member/node_state.h"
#include "store/text/number.h"
#include <stdio.h>

struct cluster *node_cluster(struct node *n)
{
    return &n->cluster;
}

struct requests *node_requests(const struct node *n)
{
    return n->cluster.requests;
}

struct listeners *node_listeners(struct node *n)
{
    return &n->cluster.listeners;
}

struct member_changes *node_member_changes(const struct node *n)
{
    return (struct member_changes *)&n->cluster.member_changes;
}

bool node_caches_all(const struct node *n)
{
    return store_caches_all(n->cluster.store);
}

const struct config *node_config(const struct node *n)
{
    return &n->config;
}

uint64_t node_now_ms(const struct node *n)
{
    return uv_now(n->loop);
}

uint64_t node_clock_ms(const struct node *n)
{
    return cluster_clock_ms(&n->cluster);
}

uint64_t node_newest_peer(const struct node *n)
{
    return n->newest_peer;
}

/* A node that has just joined does not know yet that it is a member, and one that was removed exits. */
struct user node_machine_user(const struct node *n, uint64_t id)
{
    static const char *const texts[] = {[TENURE_FUTURE] =
                                            "on\n-@all +@connection -@admin +info +member|list " USER_HIDE_NAMES,
                                        [TENURE_MEMBER] = "on\n" USER_ALL_RIGHTS,
                                        [TENURE_ENDED] = USER_TEXT_NEW " " USER_HIDE_NAMES};
    enum tenure tenure = id == n->cluster.id ? TENURE_MEMBER : replica_tenure(n->cluster.replica, id);
    return user_parse(bytes_of_text(texts[tenure]));
}

uint64_t node_members_index(const struct node *n)
{
    uint64_t index = 0;
    store_configuration(n->cluster.store, &(size_t){0}, &index);
    return index;
}

bool node_user(const struct node *n, struct bytes name, struct user *ret)
{
    int64_t id;
    size_t at = strlen(USER_NODE_PREFIX);
    if (store_user(n->cluster.store, name, ret))
        return true;
    if (!bytes_begin(name, USER_NODE_PREFIX) || !number_read_int(name.base + at, name.len - at, &id))
        return false;
    *ret = node_machine_user(n, (uint64_t)id);
    return user_may_all(ret);
}

void node_each_user(const struct node *n, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx)
{
    store_each_user(n->cluster.store, each, ctx);
}

bool node_has_several_users(const struct node *n)
{
    return store_has_several_users(n->cluster.store);
}

bool node_keeps_versions(const struct node *n, unsigned database, const struct bytes *key)
{
    return store_keeps_versions(n->cluster.store, database, key);
}

unsigned node_level(const struct node *n)
{
    return store_level(n->cluster.store);
}

unsigned node_request_level(const struct node *n)
{
    return node_level(n) > LEVEL_SERVED ? node_level(n) : LEVEL_SERVED;
}

void node_set_isolated(struct node *n, bool is_isolated)
{
    n->is_isolated = is_isolated;
}

void node_on_script_query(struct node *n,
                          void (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n,
                                      struct outcome_buf *out),
                          void *ctx)
{
    n->cluster.script_guard.ask = ask;
    n->cluster.script_guard.ask_ctx = ctx;
}

bool node_scrub(struct node *n)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    return !replica_replaces_state(n->cluster.replica) && scrubber_ask(&n->scrubber, s.snapshots_installed);
}

const struct scrubber *node_scrubber(const struct node *n)
{
    return &n->scrubber;
}

struct cluster *node_manual_clock(struct node *n)
{
    return n->cluster.manual.is_on ? &n->cluster : NULL;
}

void node_path_in(const struct node *n, const char *name, char path[NODE_PATH_BYTES])
{
    snprintf(path, NODE_PATH_BYTES, "%s/%s", n->config.data_dir, name);
}
