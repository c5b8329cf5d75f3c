/* stream_ops.h - the ops of streams: what their numbers mean, their limits, and what their files share.
 *
 * Redis checks some IDs and options only after it has found the key or the group. The ops read those from their
 * arguments, so that a client gets the same one of two errors. `wall` is the Unix time in milliseconds of the node that
 * received the command. */
#pragma once
#include "store/types/stream_group.h"
#include <stdckdint.h>

/* The IDs of XDEL or XACK, the entries that XREADGROUP delivers, and the pending entries that XAUTOCLAIM inspects. */
#define STREAM_BATCH_MAX 50000
/* XCLAIM takes its IDs in the order given, which may write several nodes for each. */
#define STREAM_CLAIM_IDS_MAX 10000
/* A command delivers or claims no more entries once its reply has this size. */
#define STREAM_DELIVERY_BYTES_MAX ((size_t)16 << 20)
#define STREAM_READ_GROUP_KEYS_MAX 10000
/* The pending entries of a consumer that is deleted. */
#define STREAM_DELETE_CONSUMER_PENDING_MAX 500000
/* Pending entries are copied this many at a time. */
#define STREAM_PENDING_BATCH 128

enum stream_id_mode { STREAM_ID_GIVEN, STREAM_ID_NEXT_SEQ, STREAM_ID_FROM_CLOCK };
enum stream_trim_by { STREAM_TRIM_NONE, STREAM_TRIM_MAXLEN, STREAM_TRIM_MINID };

/* The numbers of OP_XTRIM. */
enum {
    XTRIM_BY,    /* enum stream_trim_by */
    XTRIM_MS,    /* The length to keep, or the first half of the ID. */
    XTRIM_SEQ,   /* Its second half. */
    XTRIM_LIMIT, /* -1: trim exactly. Else approximately, and at most so many entries, unless it is 0. */
    XTRIM_NUMS,
};
/* The numbers of OP_XADD. Those of OP_XTRIM may follow. */
enum {
    XADD_FIELDS_AT, /* The position of the first field in args. */
    XADD_ID_MODE,   /* enum stream_id_mode */
    XADD_MS,        /* With STREAM_ID_FROM_CLOCK: wall. */
    XADD_SEQ,
    XADD_NUMS,
};
/* The numbers of OP_XREAD, and more for OP_XREADGROUP. */
enum {
    XREAD_KEYS_AT, /* The position of the first key in args. The keys, and then as many IDs, end the args. */
    XREAD_COUNT,   /* For each key. 0: all. */
    XREAD_BLOCK,   /* Milliseconds. 0: for ever; -1: do not wait. */
    XREAD_AS_MAP,  /* 1: reply with a MAP, as RESP3 has it; 0: with an ARRAY of pairs. */
    XREAD_NUMS,
    XREADGROUP_GROUP_AT = XREAD_NUMS, /* The position of the group in args. The consumer follows it. */
    XREADGROUP_NOACK,
    XREADGROUP_WALL,
    XREADGROUP_NUMS,
};

/* ---- stream_ops.c ---- */

void stream_op_read(struct op_context *cx, const struct command *c);

/* The ID in two numbers of a command. */
static inline struct stream_id stream_id_of_nums(const int64_t *nums)
{
    return (struct stream_id){(uint64_t)nums[0], (uint64_t)nums[1]};
}

/* Opens the key if it exists. It must not hold another kind of value. */
bool stream_open_existing(struct op_context *cx, struct bytes key, struct stream *ret);
/* The IDs in n args, in kept memory. They are sorted, so that each node of a tree is written once. NULL: they are
 * invalid or too many, and the command is refused; or there is no memory. */
struct stream_id *stream_sorted_ids(struct op_context *cx, const struct bytes *args, size_t n);
/* The number of keys of OP_XREAD or OP_XREADGROUP. 0: the command is malformed, and refused. */
uint32_t stream_read_count_keys(struct op_context *cx, const struct command *c);

/* ---- stream_reply.c ---- */

void stream_reply_id(struct outcome_buf *out, struct stream_id id);
/* An ARRAY of the ID and an ARRAY of the fields and values. */
void stream_reply_entry(struct outcome_buf *out, const struct stream *s, struct stream_entry entry);
/* For reads: an ARRAY of at most `count` entries (0: all) from one end of a span. Stops at the limits of a read. */
void stream_reply_span(struct stream *s, struct stream_span span, uint64_t count, bool is_reversed);

/* The reply of OP_XREAD and OP_XREADGROUP: the streams that have something to return, or NIL_ARRAY without any. */
struct stream_read_reply {
    struct outcome_buf *out;
    size_t at;
    uint32_t n;
    bool is_map;
};
struct stream_read_reply stream_read_reply_begin(struct op_context *cx, const struct command *c);
/* The caller then appends the ARRAY of entries. */
void stream_read_reply_add(struct stream_read_reply *r, struct bytes key);
void stream_read_reply_end(struct stream_read_reply *r);

/* Redis has three texts for a missing group. */
enum stream_no_group { NO_KEY_OR_GROUP, NO_KEY_OR_GROUP_TO_READ, NO_GROUP_IN_KEY };
void stream_refuse_no_group(struct op_context *cx, enum stream_no_group text, struct bytes key, struct bytes group);

/* ---- stream_group_ops.c ---- */

/* May a group or a consumer have this name? If not, the command is refused. */
bool stream_check_name(struct op_context *cx, struct bytes name);

/* A consumer that reads or claims. */
struct stream_visit {
    struct stream stream;
    struct stream_group group;
    struct stream_consumer consumer;
    struct stream_time now;
    bool is_new_consumer;
};
/* With v->stream and v->group open: finds or creates the consumer, and notes that it was seen. */
void stream_visit_begin(struct stream_visit *v, struct bytes consumer, int64_t wall_ms);
/* Makes the consumer the owner of a pending entry, and notes that it was active. */
void stream_visit_take(struct stream_visit *v, struct stream_id id, struct stream_time delivered, uint64_t deliveries);
/* Saves the consumer and the group, and closes the stream. */
void stream_visit_end(struct stream_visit *v);

/* Milliseconds since then, on the replicated clock. */
static inline int64_t stream_idle_ms(const struct op_context *cx, struct stream_time then)
{
    int64_t ms;
    if (ckd_sub(&ms, (int64_t)cx->now_ms, then.clock_ms))
        return INT64_MAX;
    return ms > 0 ? ms : 0;
}

/* ---- stream_read_group_ops.c ---- */

/* Returns the number of keys of OP_XREADGROUP, and changes nothing. 0: the command is refused. */
uint32_t stream_read_group_check(struct op_context *cx, const struct command *c);
/* Runs a command that has passed the check, without waiting. */
void stream_read_group_deliver(struct op_context *cx, const struct command *c, uint32_t n_keys);
/* Does this ID argument select the consumer's pending entries, rather than new ones? */
bool stream_read_group_wants_pending(struct bytes after, struct stream_id *ret_first);
/* The number of entries that were added after the group's last ID. False: it is not known. */
bool stream_group_lag(struct stream_group *g, int64_t *ret);
