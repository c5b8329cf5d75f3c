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
bool node_inspect(struct node *n, void (*inspect)(struct op_context *cx, void *ctx), void *ctx);
/* For questions that read no rows. NULL: the node has no usable state. */
const struct store *node_store_to_inspect(const struct node *n);
