/* blocking_ops.h - the ops of sorted sets and streams that can block. */
#pragma once
#include "store/context/family.h"

/* The nums of OP_BZPOP and OP_BZMPOP. The first two are those of OP_ZMPOP. */
enum {
    BZPOP_END, /* enum zset_end */
    BZPOP_COUNT,
    BZPOP_TIMEOUT, /* Milliseconds. 0: none. */
    BZPOP_NUMS,
};

void blocking_op_zpop(struct family *f, const struct command *c);
void blocking_op_read_group(struct family *f, const struct command *c);
void blocking_op_read(struct family *f, const struct command *c);
void blocking_op_read_again(struct family *f, const struct command *c);
void blocking_op_newest(struct family *f, const struct command *c);

/* The number of elements that the key has for its waiters, or for those of one group. WAKEUP_EVERYBODY: their commands
 * would fail. */
uint64_t blocking_zset_supply(struct family *f, struct bytes key);
uint64_t blocking_group_supply(struct family *f, struct bytes key, struct bytes group);
