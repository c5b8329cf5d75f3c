/* zsets.c - the commands of sorted sets. Syntax is checked in Redis's order. */
#include "node/server/commands/commands_internal.h"
#include "store/text/score.h"
#include "store/ops/zset_ops.h"

static enum zset_shape shape_of(const struct encoding *e, bool with_scores)
{
    return !with_scores ? ZSET_MEMBERS : e->proto == 3 ? ZSET_PAIRS : ZSET_FLAT;
}

static void encode_nums(struct encoding *e, const int64_t *nums, size_t n)
{
    for (size_t i = 0; i < n; i++)
        encode_num(e, nums[i]);
}

static bool is_score(struct bytes arg)
{
    double ignored;
    return score_read(arg, &ignored);
}

/* ---- Members ---- */

/* False: the argument is not an option of ZADD. */
static bool read_add_option(struct encoding *e, const struct bytes *arg, int64_t nums[ZADD_NUMS])
{
    if (arg_is(arg, "nx"))
        e->flags |= CMD_NX;
    else if (arg_is(arg, "xx"))
        e->flags |= CMD_XX;
    else if (arg_is(arg, "gt"))
        e->flags |= CMD_GT;
    else if (arg_is(arg, "lt"))
        e->flags |= CMD_LT;
    else if (arg_is(arg, "ch"))
        nums[ZADD_CH] = 1;
    else if (arg_is(arg, "incr"))
        nums[ZADD_INCR] = 1;
    else
        return false;
    return true;
}

static int add(struct encoding *e, bool increments)
{
    int64_t nums[ZADD_NUMS] = {[ZADD_INCR] = increments};
    size_t first = 2;
    while (first < e->argc && read_add_option(e, &e->argv[first], nums))
        first++;
    if (first == e->argc || (e->argc - first) % 2 != 0)
        return encode_refuse(e, REPLY_SYNTAX);
    if ((e->flags & CMD_NX) != 0 && (e->flags & CMD_XX) != 0)
        return encode_refuse(e, REPLY_ZADD_NX_XX);
    if (__builtin_popcount(e->flags & (CMD_NX | CMD_GT | CMD_LT)) > 1)
        return encode_refuse(e, REPLY_ZADD_GT_LT_NX);
    if (nums[ZADD_INCR] != 0 && e->argc - first > 2)
        return encode_refuse(e, REPLY_ZADD_INCR);
    for (size_t i = first; i < e->argc; i += 2)
        if (!is_score(e->argv[i]))
            return encode_refuse(e, REPLY_NOT_FLOAT);
    nums[ZADD_FIRST_SCORE] = (int64_t)first - 1;
    encode_nums(e, nums, ZADD_NUMS);
    return encode_args(e, OP_ZADD, 1, e->argc - 1);
}

static int encode_zadd(struct encoding *e)
{
    return add(e, false);
}

static int encode_zincrby(struct encoding *e)
{
    return add(e, true);
}

static int rank(struct encoding *e, enum zset_end from)
{
    if (e->argc > 4)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (e->argc == 4 && !arg_is(&e->argv[3], "withscore"))
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, from);
    encode_num(e, e->argc == 4);
    return encode_args(e, OP_ZRANK, 1, 2);
}

static int encode_zrank(struct encoding *e)
{
    return rank(e, ZSET_MIN);
}

static int encode_zrevrank(struct encoding *e)
{
    return rank(e, ZSET_MAX);
}

static int encode_zrandmember(struct encoding *e)
{
    int64_t count;
    encode_num(e, encoding_chance(e));
    if (e->argc == 2)
        return encode_key(e, OP_ZRANDMEMBER);
    if (!arg_int(&e->argv[2], &count))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (count == INT64_MIN)
        return encode_refuse(e, REPLY_LONG_RANGE);
    if (e->argc > 4 || (e->argc == 4 && !arg_is(&e->argv[3], "withscores")))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 4 && (count < -(INT64_MAX / 2) || count > INT64_MAX / 2))
        return encode_refuse(e, REPLY_VALUE_RANGE);
    encode_num(e, count);
    encode_num(e, shape_of(e, e->argc == 4));
    return encode_key(e, OP_ZRANDMEMBER);
}

/* ---- Popping ---- */

static int pop(struct encoding *e, enum zset_end end)
{
    int64_t count = 1;
    if (e->argc > 3)
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 3 && (!arg_int(&e->argv[2], &count) || count < 0))
        return encode_refuse(e, REPLY_NOT_IN_RANGE);
    encode_num(e, end);
    encode_num(e, count);
    encode_num(e, e->argc == 3 ? shape_of(e, true) : ZSET_FLAT);
    return encode_key(e, OP_ZPOP);
}

static int encode_zpopmin(struct encoding *e)
{
    return pop(e, ZSET_MIN);
}

static int encode_zpopmax(struct encoding *e)
{
    return pop(e, ZSET_MAX);
}

/* numkeys key... MIN|MAX [COUNT n], from argument i on. */
static int mpop(struct encoding *e, enum command_op op, size_t i)
{
    int64_t n_keys, count = 1;
    if (!arg_int(&e->argv[i], &n_keys) || n_keys <= 0)
        return encode_refuse(e, REPLY_NUMKEYS);
    if (n_keys >= (int64_t)(e->argc - i - 1))
        return encode_refuse(e, REPLY_SYNTAX);
    const struct bytes *rest = &e->argv[i + 1 + (size_t)n_keys];
    size_t n_rest = e->argc - i - 1 - (size_t)n_keys;
    bool has_count = n_rest >= 3 && arg_is(&rest[1], "count");
    if (!arg_is(rest, "min") && !arg_is(rest, "max"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (has_count && (!arg_int(&rest[2], &count) || count <= 0))
        return encode_refuse(e, REPLY_COUNT);
    if (n_rest != (has_count ? 3 : 1))
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, arg_is(rest, "min") ? ZSET_MIN : ZSET_MAX);
    encode_num(e, count);
    return encode_args(e, op, i + 1, (size_t)n_keys);
}

static int encode_zmpop(struct encoding *e)
{
    return mpop(e, OP_ZMPOP, 1);
}

static int encode_bzmpop(struct encoding *e)
{
    return mpop(e, OP_BZMPOP, 2) != 0 ? -1 : encode_timeout(e, 1);
}

static int blocking_pop(struct encoding *e, enum zset_end end)
{
    encode_num(e, end);
    encode_num(e, 1);
    return encode_timeout(e, e->argc - 1) != 0 ? -1 : encode_args(e, OP_BZPOP, 1, e->argc - 2);
}

static int encode_bzpopmin(struct encoding *e)
{
    return blocking_pop(e, ZSET_MIN);
}

static int encode_bzpopmax(struct encoding *e)
{
    return blocking_pop(e, ZSET_MAX);
}

/* ---- Ranges ---- */

struct range {
    enum command_op op;
    enum zset_by by;
    bool reverse;
    bool is_general; /* ZRANGE and ZRANGESTORE take `by` and `reverse` as options. */
    bool with_scores;
    int64_t offset, count;
};

static int read_range_options(struct encoding *e, size_t i, struct range *r)
{
    for (; i < e->argc; i++) {
        const struct bytes *arg = &e->argv[i];
        if (r->op == OP_ZRANGE && arg_is(arg, "withscores")) {
            r->with_scores = true;
        } else if (i + 2 < e->argc && arg_is(arg, "limit")) {
            if (!arg_int(arg + 1, &r->offset) || !arg_int(arg + 2, &r->count))
                return encode_refuse(e, REPLY_NOT_INTEGER);
            i += 2;
        } else if (r->is_general && !r->reverse && arg_is(arg, "rev")) {
            r->reverse = true;
        } else if (r->is_general && r->by == ZSET_BY_RANK && (arg_is(arg, "byscore") || arg_is(arg, "bylex"))) {
            r->by = arg_is(arg, "bylex") ? ZSET_BY_LEX : ZSET_BY_SCORE;
        } else {
            return encode_refuse(e, REPLY_SYNTAX);
        }
    }
    if (r->by == ZSET_BY_RANK && r->count != -1)
        return encode_refuse(e, REPLY_ZRANGE_LIMIT);
    return r->by == ZSET_BY_LEX && r->with_scores ? encode_refuse(e, REPLY_ZRANGE_LEX_SCORES) : 0;
}

/* Adds `exclusive_option` to the options if the bound is exclusive. */
static bool read_score_bound(struct bytes arg, enum zrange_option exclusive_option, int64_t *options, int64_t *ret_bits)
{
    double score;
    bool is_exclusive;
    if (!score_read_bound(arg, &score, &is_exclusive))
        return false;
    memcpy(ret_bits, &score, sizeof score);
    *options |= is_exclusive ? exclusive_option : 0;
    return true;
}

static bool is_lex_bound(const struct bytes *arg)
{
    return bytes_begin(*arg, "[") || bytes_begin(*arg, "(") || arg_is(arg, "-") || arg_is(arg, "+");
}

static int read_bounds(struct encoding *e, const struct bytes *low, const struct bytes *high, int64_t nums[ZRANGE_NUMS])
{
    int64_t *options = &nums[ZRANGE_OPTIONS];
    if (nums[ZRANGE_BY] == ZSET_BY_RANK) {
        bool ok = arg_int(low, &nums[ZRANGE_LOW]) && arg_int(high, &nums[ZRANGE_HIGH]);
        return ok ? 0 : encode_refuse(e, REPLY_NOT_INTEGER);
    }
    if (nums[ZRANGE_BY] == ZSET_BY_SCORE) {
        bool ok = read_score_bound(*low, ZRANGE_LOW_EXCLUSIVE, options, &nums[ZRANGE_LOW]) &&
                  read_score_bound(*high, ZRANGE_HIGH_EXCLUSIVE, options, &nums[ZRANGE_HIGH]);
        return ok ? 0 : encode_refuse(e, REPLY_SCORE_RANGE);
    }
    encode_arg(e, *low);
    encode_arg(e, *high);
    return is_lex_bound(low) && is_lex_bound(high) ? 0 : encode_refuse(e, REPLY_LEX_RANGE);
}

/* [destination] key start stop [options]. A reverse range of scores or members names its upper end first. */
static int range(struct encoding *e, struct range r)
{
    size_t start = r.op == OP_ZRANGESTORE ? 3 : 2;
    r.count = -1;
    if (read_range_options(e, start + 2, &r) != 0)
        return -1;
    int64_t nums[ZRANGE_NUMS] = {[ZRANGE_BY] = r.by,
                                 [ZRANGE_OPTIONS] = r.reverse ? ZRANGE_REVERSE : 0,
                                 [ZRANGE_OFFSET] = r.offset,
                                 [ZRANGE_COUNT] = r.count,
                                 [ZRANGE_SHAPE] = shape_of(e, r.with_scores)};
    bool is_swapped = r.reverse && r.by != ZSET_BY_RANK;
    for (size_t i = 1; i < start; i++)
        encode_arg(e, e->argv[i]);
    if (read_bounds(e, &e->argv[start + is_swapped], &e->argv[start + !is_swapped], nums) != 0)
        return -1;
    encode_nums(e, nums, ZRANGE_NUMS);
    return encode_op(e, r.op);
}

static int encode_zrange(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, .is_general = true});
}

static int encode_zrangestore(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGESTORE, .is_general = true});
}

static int encode_zrevrange(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, ZSET_BY_RANK, .reverse = true});
}

static int encode_zrangebyscore(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, ZSET_BY_SCORE});
}

static int encode_zrevrangebyscore(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, ZSET_BY_SCORE, .reverse = true});
}

static int encode_zrangebylex(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, ZSET_BY_LEX});
}

static int encode_zrevrangebylex(struct encoding *e)
{
    return range(e, (struct range){OP_ZRANGE, ZSET_BY_LEX, .reverse = true});
}

static int encode_zcount(struct encoding *e)
{
    return range(e, (struct range){OP_ZCOUNT, ZSET_BY_SCORE});
}

static int encode_zlexcount(struct encoding *e)
{
    return range(e, (struct range){OP_ZCOUNT, ZSET_BY_LEX});
}

static int encode_zremrangebyrank(struct encoding *e)
{
    return range(e, (struct range){OP_ZREMRANGE, ZSET_BY_RANK});
}

static int encode_zremrangebyscore(struct encoding *e)
{
    return range(e, (struct range){OP_ZREMRANGE, ZSET_BY_SCORE});
}

static int encode_zremrangebylex(struct encoding *e)
{
    return range(e, (struct range){OP_ZREMRANGE, ZSET_BY_LEX});
}

/* ---- Unions, intersections and differences ---- */

/* The op's args begin with argv[1], so an argument's index among them is one less. */
static int read_weights(struct encoding *e, size_t first, int64_t nums[ZCOMBINE_NUMS])
{
    for (size_t i = 0; i < (size_t)nums[ZCOMBINE_KEYS]; i++)
        if (!is_score(e->argv[first + i]))
            return encode_refuse(e, REPLY_WEIGHT);
    nums[ZCOMBINE_FIRST_WEIGHT] = (int64_t)first - 1;
    return 0;
}

static int read_aggregate(struct encoding *e, const struct bytes *arg, int64_t *ret)
{
    *ret = arg_is(arg, "min") ? ZSET_LEAST : arg_is(arg, "max") ? ZSET_GREATEST : ZSET_SUM;
    return *ret != ZSET_SUM || arg_is(arg, "sum") ? 0 : encode_refuse(e, REPLY_SYNTAX);
}

static int read_combine_options(struct encoding *e, size_t i, enum command_op op, int64_t nums[ZCOMBINE_NUMS])
{
    size_t n_keys = (size_t)nums[ZCOMBINE_KEYS];
    bool has_scores = nums[ZCOMBINE_HOW] != ZSET_DIFF && op != OP_ZINTERCARD;
    int rc = 0;
    for (; rc == 0 && i < e->argc; i++) {
        const struct bytes *arg = &e->argv[i];
        if (has_scores && i + n_keys < e->argc && arg_is(arg, "weights")) {
            rc = read_weights(e, i + 1, nums);
            i += n_keys;
        } else if (has_scores && encoding_has_next(e, i) && arg_is(arg, "aggregate")) {
            rc = read_aggregate(e, &e->argv[++i], &nums[ZCOMBINE_AGGREGATE]);
        } else if (op == OP_ZCOMBINE && arg_is(arg, "withscores")) {
            nums[ZCOMBINE_SHAPE] = shape_of(e, true);
        } else if (op == OP_ZINTERCARD && encoding_has_next(e, i) && arg_is(arg, "limit")) {
            if (!arg_int(&e->argv[++i], &nums[ZCOMBINE_LIMIT]) || nums[ZCOMBINE_LIMIT] < 0)
                rc = encode_refuse(e, REPLY_LIMIT_NEGATIVE);
        } else {
            rc = encode_refuse(e, REPLY_SYNTAX);
        }
    }
    return rc;
}

/* [destination] numkeys key... [options] */
static int combine(struct encoding *e, enum command_op op, enum zset_combination how)
{
    size_t first_key = (size_t)e->row->key_count_at + 1;
    int64_t nums[ZCOMBINE_NUMS] = {[ZCOMBINE_HOW] = how, [ZCOMBINE_FIRST_KEY] = (int64_t)first_key - 1};
    if (!arg_int(&e->argv[first_key - 1], &nums[ZCOMBINE_KEYS]))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (nums[ZCOMBINE_KEYS] < 1)
        return encode_refuse(e, REPLY_NO_INPUT_KEY, e->row->name);
    if (nums[ZCOMBINE_KEYS] > (int64_t)(e->argc - first_key))
        return encode_refuse(e, REPLY_SYNTAX);
    if (read_combine_options(e, first_key + (size_t)nums[ZCOMBINE_KEYS], op, nums) != 0)
        return -1;
    encode_nums(e, nums, ZCOMBINE_NUMS);
    return encode_args(e, op, 1, e->argc - 1);
}

static int encode_zunion(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE, ZSET_UNION);
}

static int encode_zunionstore(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE_STORE, ZSET_UNION);
}

static int encode_zinter(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE, ZSET_INTER);
}

static int encode_zinterstore(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE_STORE, ZSET_INTER);
}

static int encode_zintercard(struct encoding *e)
{
    return combine(e, OP_ZINTERCARD, ZSET_INTER);
}

static int encode_zdiff(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE, ZSET_DIFF);
}

static int encode_zdiffstore(struct encoding *e)
{
    return combine(e, OP_ZCOMBINE_STORE, ZSET_DIFF);
}

const struct command_row zsets_commands[] = {
    {"zadd", -4, WRITE | OOM | FAST | SORTEDSET, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_zadd), "sorted-set", "1.2.0",
     "O(log N) for each member", "Add members to a sorted set, or change their scores",
     "key [NX | XX] [GT | LT] [CH] [INCR] (score:float member)...", .level = LEVEL_THIRD},
    {"zincrby", 4, WRITE | OOM | FAST | SORTEDSET, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_zincrby), "sorted-set",
     "1.2.0", "O(log N)", "Add an amount to the score of a member", "key amount:float member", .level = LEVEL_THIRD},
    {"zrem", -3, WRITE | FAST | SORTEDSET, ONE_KEY(KEYS_RW_DELETE), DATA(encode_as_is), "sorted-set", "1.2.0",
     "O(log N) for each member", "Remove members from a sorted set", "key member...", .level = LEVEL_THIRD,
     .op = OP_ZREM},
    {"zcard", 2, READ | FAST | SORTEDSET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO), DATA(encode_as_is), "sorted-set", "1.2.0",
     "O(1)", "Count the members of a sorted set", "key", .level = LEVEL_THIRD, .op = OP_ZCARD},
    {"zscore", 3, READ | FAST | SORTEDSET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "sorted-set",
     "1.2.0", "O(log N)", "Return the score of a member", "key member", .level = LEVEL_THIRD, .op = OP_ZSCORE},
    {"zmscore", -3, READ | FAST | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "sorted-set", "6.2.0",
     "O(log N) for each member", "Return the scores of several members", "key member...", .level = LEVEL_THIRD,
     .op = OP_ZMSCORE},
    {"zrank", -3, READ | FAST | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrank), "sorted-set", "2.0.0",
     "O(log N)", "Return the rank of a member, counted from the lowest score", "key member [WITHSCORE]",
     .level = LEVEL_THIRD},
    {"zrevrank", -3, READ | FAST | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrevrank), "sorted-set", "2.0.0",
     "O(log N)", "Return the rank of a member, counted from the highest score", "key member [WITHSCORE]",
     .level = LEVEL_THIRD},
    {"zcount", 4, READ | FAST | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zcount), "sorted-set", "2.0.0",
     "O(log N)", "Count the members in a range of scores", "key min:float max:float", .level = LEVEL_THIRD},
    {"zlexcount", 4, READ | FAST | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zlexcount), "sorted-set", "2.8.9",
     "O(log N)", "Count the members in a lexicographical range", "key min max", .level = LEVEL_THIRD},
    {"zrange", -4, READ | SORTEDSET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrange), "sorted-set", "1.2.0",
     "O(log N + M) for M members returned", "Return a range of a sorted set",
     "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset:int count:int] [WITHSCORES]", .level = LEVEL_THIRD},
    {"zrevrange", -4, READ | SORTEDSET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrevrange), "sorted-set",
     "1.2.0", "O(log N + M) for M members returned", "Return a range of ranks, highest score first",
     "key start:int stop:int [WITHSCORES]", .level = LEVEL_THIRD},
    {"zrangebyscore", -4, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrangebyscore), "sorted-set", "1.0.5",
     "O(log N + M) for M members returned", "Return a range of scores",
     "key min:float max:float [WITHSCORES] [LIMIT offset:int count:int]", .level = LEVEL_THIRD},
    {"zrevrangebyscore", -4, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrevrangebyscore), "sorted-set",
     "2.2.0", "O(log N + M) for M members returned", "Return a range of scores, highest first",
     "key max:float min:float [WITHSCORES] [LIMIT offset:int count:int]", .level = LEVEL_THIRD},
    {"zrangebylex", -4, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrangebylex), "sorted-set", "2.8.9",
     "O(log N + M) for M members returned", "Return a lexicographical range",
     "key min max [LIMIT offset:int count:int]", .level = LEVEL_THIRD},
    {"zrevrangebylex", -4, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrevrangebylex), "sorted-set",
     "2.8.9", "O(log N + M) for M members returned", "Return a lexicographical range in reverse order",
     "key max min [LIMIT offset:int count:int]", .level = LEVEL_THIRD},
    {"zrangestore", -5, WRITE | OOM | SORTEDSET, 1, 2, 1, KEYS_OW_UPDATE, DATA(encode_zrangestore), "sorted-set",
     "6.2.0", "O(log N + M log M) for M members stored", "Store a range of a sorted set in a key",
     "destination:key source:key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset:int count:int]", .reach = REACH_STORE,
     .level = LEVEL_THIRD},
    {"zpopmin", -2, WRITE | FAST | SORTEDSET, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_zpopmin), "sorted-set",
     "5.0.0", "O(log N) for each member popped", "Remove and return the members with the lowest scores",
     "key [count:int]", .level = LEVEL_THIRD},
    {"zpopmax", -2, WRITE | FAST | SORTEDSET, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_zpopmax), "sorted-set",
     "5.0.0", "O(log N) for each member popped", "Remove and return the members with the highest scores",
     "key [count:int]", .level = LEVEL_THIRD},
    {"zmpop", -4, WRITE | SORTEDSET, COUNTED_KEYS(KEYS_RW_ACCESS_DELETE), DATA(encode_zmpop), "sorted-set", "7.0.0",
     "O(1) for each key, and O(log N) for each member popped",
     "Pop members from the first of several sorted sets that is not empty",
     "numkeys:int key... (MIN | MAX) [COUNT count:int]", .key_count_at = 1, .level = LEVEL_THIRD},
    {"bzpopmin", -3, WRITE | FAST | SORTEDSET | ROW_BLOCKING, 1, -2, 1, KEYS_RW_ACCESS_DELETE, DATA(encode_bzpopmin),
     "sorted-set", "5.0.0", "O(1) for each key, and O(log N) for the pop",
     "Pop the member with the lowest score, or wait for one", "key... timeout:float", .level = LEVEL_THIRD},
    {"bzpopmax", -3, WRITE | FAST | SORTEDSET | ROW_BLOCKING, 1, -2, 1, KEYS_RW_ACCESS_DELETE, DATA(encode_bzpopmax),
     "sorted-set", "5.0.0", "O(1) for each key, and O(log N) for the pop",
     "Pop the member with the highest score, or wait for one", "key... timeout:float", .level = LEVEL_THIRD},
    {"bzmpop", -5, WRITE | SORTEDSET | ROW_BLOCKING, COUNTED_KEYS(KEYS_RW_ACCESS_DELETE), DATA(encode_bzmpop),
     "sorted-set", "7.0.0", "O(1) for each key, and O(log N) for each member popped",
     "Pop members from one of several sorted sets, or wait for a member",
     "timeout:float numkeys:int key... (MIN | MAX) [COUNT count:int]", .key_count_at = 2, .level = LEVEL_THIRD},
    {"zremrangebyrank", 4, WRITE | SORTEDSET, ONE_KEY(KEYS_RW_DELETE), DATA(encode_zremrangebyrank), "sorted-set",
     "2.0.0", "O(M log N) for M members removed, and at most O(N)", "Remove the members in a range of ranks",
     "key start:int stop:int", .level = LEVEL_THIRD},
    {"zremrangebyscore", 4, WRITE | SORTEDSET, ONE_KEY(KEYS_RW_DELETE), DATA(encode_zremrangebyscore), "sorted-set",
     "1.2.0", "O(M log N) for M members removed, and at most O(N)", "Remove the members in a range of scores",
     "key min:float max:float", .level = LEVEL_THIRD},
    {"zremrangebylex", 4, WRITE | SORTEDSET, ONE_KEY(KEYS_RW_DELETE), DATA(encode_zremrangebylex), "sorted-set",
     "2.8.9", "O(M log N) for M members removed, and at most O(N)", "Remove the members in a lexicographical range",
     "key min max", .level = LEVEL_THIRD},
    {"zrandmember", -2, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_zrandmember), "sorted-set", "6.2.0",
     "O(log N) for each member returned", "Return random members of a sorted set", "key [count:int [WITHSCORES]]",
     .level = LEVEL_THIRD},
    {"zscan", -3, READ | SORTEDSET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_member_scan), "sorted-set", "2.8.0",
     "O(log N + COUNT) per call", "Iterate over the members of a sorted set with a cursor",
     "key cursor:int [MATCH pattern] [COUNT count:int]", .level = LEVEL_THIRD, .op = OP_ZSCAN},
    {"zunion", -3, READ | SORTEDSET, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_zunion), "sorted-set", "6.2.0",
     "O(N + M log M) for N members in all keys and M in the result", "Return the union of sorted sets",
     "numkeys:int key... [WEIGHTS weight:float...] [AGGREGATE (SUM | MIN | MAX)] [WITHSCORES]", .key_count_at = 1,
     .level = LEVEL_THIRD},
    {"zunionstore", -4, WRITE | OOM | SORTEDSET, ONE_KEY(KEYS_OW_UPDATE), DATA(encode_zunionstore), "sorted-set",
     "2.0.0", "O(N + M log M) for N members in all keys and M in the result", "Store the union of sorted sets",
     "destination:key numkeys:int key... [WEIGHTS weight:float...] [AGGREGATE (SUM | MIN | MAX)]", .key_count_at = 2,
     .reach = REACH_STORE, .level = LEVEL_THIRD},
    {"zinter", -3, READ | SORTEDSET, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_zinter), "sorted-set", "6.2.0",
     "O(K M log N) for K keys, of which the smallest has M members", "Return the intersection of sorted sets",
     "numkeys:int key... [WEIGHTS weight:float...] [AGGREGATE (SUM | MIN | MAX)] [WITHSCORES]", .key_count_at = 1,
     .level = LEVEL_THIRD},
    {"zinterstore", -4, WRITE | OOM | SORTEDSET, ONE_KEY(KEYS_OW_UPDATE), DATA(encode_zinterstore), "sorted-set",
     "2.0.0", "O(K M log N) for K keys, of which the smallest has M members", "Store the intersection of sorted sets",
     "destination:key numkeys:int key... [WEIGHTS weight:float...] [AGGREGATE (SUM | MIN | MAX)]", .key_count_at = 2,
     .reach = REACH_STORE, .level = LEVEL_THIRD},
    {"zintercard", -3, READ | SORTEDSET, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_zintercard), "sorted-set", "7.0.0",
     "O(K M log N) for K keys, of which the smallest has M members",
     "Count the members of the intersection of sorted sets", "numkeys:int key... [LIMIT limit:int]", .key_count_at = 1,
     .level = LEVEL_THIRD},
    {"zdiff", -3, READ | SORTEDSET, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_zdiff), "sorted-set", "6.2.0",
     "O(K M log N) for K keys, of which the first has M members",
     "Return the members of a sorted set that are in none of the others", "numkeys:int key... [WITHSCORES]",
     .key_count_at = 1, .level = LEVEL_THIRD},
    {"zdiffstore", -4, WRITE | OOM | SORTEDSET, ONE_KEY(KEYS_OW_UPDATE), DATA(encode_zdiffstore), "sorted-set", "6.2.0",
     "O(K M log N) for K keys, of which the first has M members", "Store the difference of sorted sets",
     "destination:key numkeys:int key...", .key_count_at = 2, .reach = REACH_STORE, .level = LEVEL_THIRD},
    {NULL},
};
