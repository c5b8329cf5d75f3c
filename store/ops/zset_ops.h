/* zset_ops.h - the ops of sorted sets, the numbers that their encoded commands carry, and the parts of their replies.
 * The values of the enums are part of the log's format. */
#pragma once
#include "store/types/zset.h"

#define ZSET_POP_BYTES_MAX ((size_t)16 << 20) /* A pop ends with the member that takes its reply past this. */

/* How a reply lists items: members only, members and scores alternately (RESP2), or as pairs (RESP3). */
enum zset_shape { ZSET_MEMBERS, ZSET_FLAT, ZSET_PAIRS };
enum zset_end { ZSET_MIN, ZSET_MAX };
enum zset_by { ZSET_BY_RANK, ZSET_BY_SCORE, ZSET_BY_LEX };
enum zset_combination { ZSET_UNION, ZSET_INTER, ZSET_DIFF };
enum zset_aggregate { ZSET_SUM, ZSET_LEAST, ZSET_GREATEST };

/* The nums of OP_ZADD. */
enum {
    ZADD_FIRST_SCORE, /* The index of that arg. */
    ZADD_CH,
    ZADD_INCR,
    ZADD_NUMS,
};

/* The nums of the ops that take a range. With ZSET_BY_LEX, their last two args are the lower and the upper end, as the
 * client wrote them. */
enum {
    ZRANGE_BY,
    ZRANGE_OPTIONS, /* enum zrange_option */
    ZRANGE_LOW,     /* A rank, or the bits of a double. */
    ZRANGE_HIGH,
    ZRANGE_OFFSET,
    ZRANGE_COUNT, /* Negative: all. */
    ZRANGE_SHAPE,
    ZRANGE_NUMS,
};
enum zrange_option { ZRANGE_REVERSE = 1, ZRANGE_LOW_EXCLUSIVE = 2, ZRANGE_HIGH_EXCLUSIVE = 4 };

/* The nums of the ops that combine keys. */
enum {
    ZCOMBINE_HOW,       /* enum zset_combination */
    ZCOMBINE_FIRST_KEY, /* The index of that arg. */
    ZCOMBINE_KEYS,
    ZCOMBINE_FIRST_WEIGHT, /* The index of that arg. 0: all weights are 1. */
    ZCOMBINE_AGGREGATE,
    ZCOMBINE_SHAPE,
    ZCOMBINE_LIMIT, /* Of OP_ZINTERCARD. 0: none. */
    ZCOMBINE_NUMS,
};

/* zset_ops.c */
void zset_op_mpop(struct op_context *cx, const struct command *c);
/* nums[0] is the enum zset_end. */
const char *zset_event_pop(const struct command *c, struct bytes key);

/* The head of an array of n items, and one of its items. */
void zset_reply_array(struct op_context *cx, uint64_t n, enum zset_shape shape);
void zset_reply_item(struct op_context *cx, struct zset_item item, enum zset_shape shape);
/* Removes up to `max` members from one end, and replies with an array of them. */
void zset_pop(struct zset *z, enum zset_end end, uint64_t max, enum zset_shape shape);
