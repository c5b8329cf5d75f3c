/* blocking_ops.h - the ops of sorted sets and streams that can block. */
#pragma once
#include "store/context/op.h"

/* The nums of OP_BZPOP and OP_BZMPOP. The first two are those of OP_ZMPOP. */
enum {
    BZPOP_END, /* enum zset_end */
    BZPOP_COUNT,
    BZPOP_TIMEOUT, /* Milliseconds. 0: none. */
    BZPOP_NUMS,
};

/* The number of elements that the key has for its waiters, or for those of one group. WAKEUP_EVERYBODY: their commands
 * would fail. */
uint64_t blocking_zset_supply(struct op_context *cx, struct bytes key);
uint64_t blocking_group_supply(struct op_context *cx, struct bytes key, struct bytes group);
