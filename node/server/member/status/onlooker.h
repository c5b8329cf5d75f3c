/* onlooker.h - what may be seen of a node beyond its status, without a leader: perhaps stale. Loop thread. */
#pragma once
#include "node/server/member/status/leaders.h"
#include "node/server/member/node.h"
#include "store/store_inspect.h"
#include "store/store_locks.h"

const struct leaders *node_leaders(const struct node *n);
/* As store_locks_step(). False: the node has no state to believe. */
bool node_locks_step(struct node *n, struct store_locks_walk *walk, size_t n_locks);
/* In room; empty when it is not known. */
struct bytes node_session_name(struct node *n, uint64_t session, char room[STORE_SESSION_NAME_MAX]);
/* As store_inspect(). False: the node has no usable state. */
bool node_inspect(struct node *n, void (*inspect)(struct family *f, void *ctx), void *ctx);

enum node_wait { NODE_WAIT_NONE, NODE_WAIT_LOCK, NODE_WAIT_LIST, NODE_WAIT_KEY };
/* What a connection waits for whose request is done but for its answer. */
enum node_wait node_wait_of(const struct node *n, const struct conn *c);

/* ---- The members' accounts of themselves, which are only carried here ----
 * Any frame may be lost. A node without its state sends none: who is heard from counts as up when another is drained. */
struct node_accounts {
    void (*asked)(void *ctx, uint64_t peer);
    void (*told)(void *ctx, uint64_t peer, struct bytes account); /* Borrowed, and not checked. */
    void *ctx;
};

/* All zero: nobody listens. */
void node_on_accounts(struct node *n, struct node_accounts listener);
/* Is it linked, and of a version that gives none? */
bool node_peer_is_untelling(const struct node *n, uint64_t peer);
void node_ask_account(struct node *n, uint64_t peer);
void node_give_account(struct node *n, uint64_t peer, struct bytes account);

/* ---- Requests for a member's INFO, and the replies. They are carried in the same way. ---- */
struct node_info_listener {
    void (*received)(void *ctx, uint64_t peer, bool is_request, struct bytes payload); /* Borrowed, and not checked. */
    void *ctx;
};

/* All zero: nobody listens. */
void node_on_info(struct node *n, struct node_info_listener listener);
/* False: nothing was sent, because the peer's version is too old or this node has no state. */
bool node_send_info(struct node *n, uint64_t peer, bool is_request, struct bytes payload);
