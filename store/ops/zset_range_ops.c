/* zset_range_ops.c - commands about a range of a sorted set. Every kind of range is first turned into a span of ranks,
 * so counting and skipping take O(log n). */
#include "store/ops/zset_ops.h"
#include "store/ops/zset_result.h"

struct span {
    uint64_t first, n;
};

static bool has_option(const struct command *c, enum zrange_option option)
{
    return (c->nums[ZRANGE_OPTIONS] & option) != 0;
}

/* A negative rank counts from the end. With REV, all ranks count from the other end. */
static struct span span_by_rank(const struct command *c, uint64_t count)
{
    int64_t n = (int64_t)count, start = c->nums[ZRANGE_LOW], stop = c->nums[ZRANGE_HIGH];
    if (start < 0)
        start = start < -n ? 0 : n + start;
    stop = stop < 0 ? n + stop : stop < n ? stop : n - 1;
    if (start > stop)
        return (struct span){0, 0};
    return (struct span){(uint64_t)(has_option(c, ZRANGE_REVERSE) ? n - 1 - stop : start),
                         (uint64_t)(stop - start + 1)};
}

static uint64_t count_below_score(struct zset *z, int64_t bits, bool or_equal)
{
    double score;
    memcpy(&score, &bits, sizeof score);
    return zset_count_below_score(z, score, or_equal);
}

/* bound: "-", "+", or a member after "[" or "(". */
static uint64_t count_below_member(struct zset *z, struct bytes bound, bool is_upper)
{
    if (bound.len == 0 || bound.base[0] == '-')
        return 0;
    if (bound.base[0] == '+')
        return zset_count(z);
    return zset_count_below_member(z, bytes_at(bound.base + 1, bound.len - 1), is_upper == (bound.base[0] == '['));
}

static struct span span_between_bounds(struct zset *z, const struct command *c)
{
    uint64_t first = 0, end = 0;
    if (c->nums[ZRANGE_BY] == ZSET_BY_SCORE) {
        first = count_below_score(z, c->nums[ZRANGE_LOW], has_option(c, ZRANGE_LOW_EXCLUSIVE));
        end = count_below_score(z, c->nums[ZRANGE_HIGH], !has_option(c, ZRANGE_HIGH_EXCLUSIVE));
    } else if (c->n_args >= 3) {
        first = count_below_member(z, c->args[c->n_args - 2], false);
        end = count_below_member(z, c->args[c->n_args - 1], true);
    }
    return (struct span){first, end > first ? end - first : 0};
}

/* As unsigned numbers, a negative offset skips everything, and a negative count takes everything. */
static struct span apply_limit(const struct command *c, struct span all)
{
    uint64_t offset = (uint64_t)c->nums[ZRANGE_OFFSET], count = (uint64_t)c->nums[ZRANGE_COUNT];
    if (offset >= all.n)
        return (struct span){0, 0};
    uint64_t n = count < all.n - offset ? count : all.n - offset;
    return (struct span){all.first + (has_option(c, ZRANGE_REVERSE) ? all.n - offset - n : offset), n};
}

static struct span span_of(struct zset *z, const struct command *c)
{
    if (c->nums[ZRANGE_BY] == ZSET_BY_RANK)
        return span_by_rank(c, zset_count(z));
    return apply_limit(c, span_between_bounds(z, c));
}

static void zset_op_count(struct op_context *cx, const struct command *c)
{
    struct zset z;
    zset_open(cx, c->args[0], key_find(cx, c->args[0]), &z);
    outcome_int(cx->out, (int64_t)span_of(&z, c).n);
}

static void zset_op_range(struct op_context *cx, const struct command *c)
{
    struct zset z;
    enum zset_shape shape = (enum zset_shape)c->nums[ZRANGE_SHAPE];
    zset_open(cx, c->args[0], key_find(cx, c->args[0]), &z);
    struct span span = span_of(&z, c);
    zset_reply_array(cx, span.n, shape);
    for (uint64_t i = 0; i < span.n && op_step(cx, WORK_ELEMENT); i++)
        zset_reply_item(cx, zset_at(&z, span.first + (has_option(c, ZRANGE_REVERSE) ? span.n - 1 - i : i)), shape);
}

static void zset_op_rangestore(struct op_context *cx, const struct command *c)
{
    struct zset z;
    struct zset_result result = {.cx = cx};
    const struct row *row;
    if (!key_find_of_kind(cx, c->args[1], KIND_ZSET, &row))
        return;
    zset_open(cx, c->args[1], row, &z);
    struct span span = span_of(&z, c);
    for (uint64_t i = 0; i < span.n && zset_result_step(&result, WORK_ELEMENT); i++)
        zset_result_add(&result, zset_at(&z, span.first + i));
    zset_result_store(&result, c->args[0]);
    zset_result_release(&result);
}

static void zset_op_remrange(struct op_context *cx, const struct command *c)
{
    struct zset z;
    zset_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &z);
    struct span span = span_of(&z, c);
    zset_remove_range(&z, span.first, span.n);
    zset_close(&z);
    outcome_int(cx->out, (int64_t)span.n);
}

static const char *zset_event_remrange(const struct command *c, struct bytes key)
{
    (void)key;
    if (c->nums[ZRANGE_BY] == ZSET_BY_RANK)
        return "zremrangebyrank";
    return c->nums[ZRANGE_BY] == ZSET_BY_SCORE ? "zremrangebyscore" : "zremrangebylex";
}

const struct op_row zset_range_ops[] = {
    {OP_ZREMRANGE, zset_op_remrange, 1, 3, ZRANGE_NUMS, KIND_ZSET,
     TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS, .event_of = zset_event_remrange},
    {OP_ZRANGESTORE, zset_op_rangestore, 2, 4, ZRANGE_NUMS, ANY_KIND, TRAIT_HEAVY | TRAIT_MANY_ROWS,
     .event = "zrangestore"},
    {OP_ZCOUNT, zset_op_count, 1, 3, ZRANGE_NUMS, KIND_ZSET, TRAIT_READS},
    {OP_ZRANGE, zset_op_range, 1, 3, ZRANGE_NUMS, KIND_ZSET, TRAIT_READS},
    {0},
};
