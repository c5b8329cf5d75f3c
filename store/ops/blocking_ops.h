/* blocking_ops.h - the ops of sorted sets and streams that can block. */
#pragma once

/* The nums of OP_BZPOP and OP_BZMPOP. The first two are those of OP_ZMPOP. */
enum {
    BZPOP_END, /* enum zset_end */
    BZPOP_COUNT,
    BZPOP_TIMEOUT, /* Milliseconds. 0: none. */
    BZPOP_NUMS,
};
