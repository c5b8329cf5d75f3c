/* onlooker.c - damage that an onlooker comes upon is dealt with as if a client's read had. */
#include "node/server/member/status/onlooker.h"
#include "node/server/member/node_internal.h"

#define WIRE_WITH_ACCOUNTS 3

const struct leaders *node_leaders(const struct node *n)
{
    return &n->leaders;
}

static bool has_state(const struct node *n)
{
    return !n->cluster.damaged && !replica_awaits_state(n->cluster.replica);
}

static bool went_well(struct node *n, int rc)
{
    if (rc != 0)
        n->cluster.requests.store_failed(n->cluster.requests.ctx, rc);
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

bool node_inspect(struct node *n, void (*inspect)(struct family *f, void *ctx), void *ctx)
{
    return has_state(n) && went_well(n, store_inspect(n->cluster.store, node_clock_ms(n), inspect, ctx));
}

enum node_wait node_wait_of(const struct node *n, const struct conn *c)
{
    bool for_list;
    if (lock_waiters_has(&n->cluster.requests.lock_waiters, c, &for_list))
        return for_list ? NODE_WAIT_LIST : NODE_WAIT_LOCK;
    return key_waiters_has(&n->cluster.listeners.key_waiters, c) ? NODE_WAIT_KEY : NODE_WAIT_NONE;
}

void node_on_accounts(struct node *n, struct node_accounts listener)
{
    n->accounts = listener;
}

bool node_peer_is_untelling(const struct node *n, uint64_t peer)
{
    return links_linked(n->links, peer) && links_version(n->links, peer) < WIRE_WITH_ACCOUNTS;
}

void node_ask_account(struct node *n, uint64_t peer)
{
    if (links_version(n->links, peer) >= WIRE_WITH_ACCOUNTS && !replica_awaits_state(n->cluster.replica))
        replica_send(n->cluster.replica, peer, PEER_ACCOUNT_WANTED, "", 0, NULL, 0);
}

void node_give_account(struct node *n, uint64_t peer, struct bytes account)
{
    if (!replica_awaits_state(n->cluster.replica))
        replica_send(n->cluster.replica, peer, PEER_ACCOUNT, account.base, account.len, NULL, 0);
}

void node_hear_account(struct node *n, uint64_t peer, uint8_t kind, struct bytes payload)
{
    if (kind == PEER_ACCOUNT_WANTED && n->accounts.asked != NULL)
        n->accounts.asked(n->accounts.ctx, peer);
    else if (kind == PEER_ACCOUNT && n->accounts.told != NULL)
        n->accounts.told(n->accounts.ctx, peer, payload);
}

void node_on_info(struct node *n, struct node_info_listener listener)
{
    n->info_listener = listener;
}

bool node_send_info(struct node *n, uint64_t peer, bool is_request, struct bytes payload)
{
    if (links_version(n->links, peer) < FRAME_VERSION_LEVEL_THIRD || replica_awaits_state(n->cluster.replica))
        return false;
    replica_send(n->cluster.replica, peer, is_request ? PEER_INFO_WANTED : PEER_INFO, payload.base, payload.len, NULL,
                 0);
    return true;
}

void node_receive_info(struct node *n, uint64_t peer, uint8_t kind, struct bytes payload)
{
    if (kind == PEER_INFO && node_receive_backup_time(n, payload))
        return;
    if (n->info_listener.received != NULL)
        n->info_listener.received(n->info_listener.ctx, peer, kind == PEER_INFO_WANTED, payload);
}
