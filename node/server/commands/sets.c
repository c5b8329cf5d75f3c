/* sets.c - the encoders of the set commands. */
#include "node/server/commands/commands_internal.h"

static int encode_sismember(struct encoding *e)
{
    encode_num(e, 0);
    return encode_args(e, OP_SISMEMBER, 1, 2);
}

static int encode_smismember(struct encoding *e)
{
    encode_num(e, 1);
    return encode_args(e, OP_SISMEMBER, 1, e->argc - 1);
}

static int encode_spop(struct encoding *e)
{
    int64_t count;
    if (e->argc > 3)
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, encoding_chance(e));
    if (e->argc == 2)
        return encode_key(e, OP_SPOP);
    if (!arg_int(&e->argv[2], &count) || count < 0)
        return encode_refuse(e, REPLY_NOT_IN_RANGE);
    encode_num(e, count);
    return encode_key(e, OP_SPOP_MANY);
}

static int encode_srandmember(struct encoding *e)
{
    if (e->argc > 3)
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, encoding_chance(e));
    if (e->argc == 3 && encode_int(e, 2) != 0)
        return -1;
    if (e->argc == 3 && e->nums[1] == INT64_MIN)
        return encode_refuse(e, REPLY_LONG_RANGE);
    return encode_key(e, OP_SRANDMEMBER);
}

static int combine(struct encoding *e, enum set_operation operation)
{
    encode_num(e, operation);
    return encode_args(e, (e->row->flags & ROW_WRITE) != 0 ? OP_SCOMBINE_STORE : OP_SCOMBINE, 1, e->argc - 1);
}

static int encode_sinter(struct encoding *e)
{
    return combine(e, SET_INTERSECTION);
}

static int encode_sunion(struct encoding *e)
{
    return combine(e, SET_UNION);
}

static int encode_sdiff(struct encoding *e)
{
    return combine(e, SET_DIFFERENCE);
}

static int encode_sintercard(struct encoding *e)
{
    int64_t n_keys, limit = 0;
    if (!arg_int(&e->argv[1], &n_keys) || n_keys < 1)
        return encode_refuse(e, REPLY_NUMKEYS);
    if ((uint64_t)n_keys > e->argc - 2)
        return encode_refuse(e, REPLY_KEYS_MORE_THAN_ARGS);
    for (size_t i = 2 + (size_t)n_keys; i < e->argc; i += 2) {
        if (!arg_is(&e->argv[i], "limit") || !encoding_has_next(e, i))
            return encode_refuse(e, REPLY_SYNTAX);
        if (!arg_int(&e->argv[i + 1], &limit) || limit < 0)
            return encode_refuse(e, REPLY_LIMIT_NEGATIVE);
    }
    encode_num(e, limit);
    return encode_args(e, OP_SINTERCARD, 2, (size_t)n_keys);
}

const struct command_row sets_commands[] = {
    {"sadd", -3, WRITE | OOM | FAST | SET, ONE_KEY(KEYS_RW_INSERT), DATA(encode_as_is), "set", "1.0.0",
     "O(log N) for each member", "Add members to a set", "key member...", .level = LEVEL_THIRD, .op = OP_SADD},
    {"srem", -3, WRITE | FAST | SET, ONE_KEY(KEYS_RW_DELETE), DATA(encode_as_is), "set", "1.0.0",
     "O(log N) for each member", "Remove members from a set", "key member...", .level = LEVEL_THIRD, .op = OP_SREM},
    {"smove", 4, WRITE | FAST | SET, 1, 2, 1, KEYS_RW_ACCESS_DELETE, DATA(encode_as_is), "set", "1.0.0", "O(log N)",
     "Move a member from one set to another", "source:key destination:key member", .level = LEVEL_THIRD,
     .reach = REACH_TARGET, .op = OP_SMOVE},
    {"spop", -2, WRITE | FAST | SET, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_spop), "set", "1.0.0",
     "O(log N) for each member", "Remove and return random members of a set", "key [count:int]", .level = LEVEL_THIRD},
    {"scard", 2, READ | FAST | SET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO), DATA(encode_as_is), "set", "1.0.0", "O(1)",
     "Count the members of a set", "key", .level = LEVEL_THIRD, .op = OP_SCARD},
    {"sismember", 3, READ | FAST | SET, ONE_KEY(KEYS_RO), DATA(encode_sismember), "set", "1.0.0", "O(log N)",
     "Check whether a set has a member", "key member", .level = LEVEL_THIRD},
    {"smismember", -3, READ | FAST | SET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_smismember), "set", "6.2.0",
     "O(log N) for each member", "Check which of several members a set has", "key member...", .level = LEVEL_THIRD},
    {"smembers", 2, READ | SET | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "set", "1.0.0",
     "O(N) in the number of members", "Return all members of a set", "key", .level = LEVEL_THIRD, .op = OP_SMEMBERS},
    {"srandmember", -2, READ | SET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_srandmember), "set", "1.0.0",
     "O(log N) for each member", "Return random members of a set", "key [count:int]", .level = LEVEL_THIRD},
    {"sscan", -3, READ | SET, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_member_scan), "set", "2.8.0",
     "O(log N + count) per call", "Iterate over the members of a set with a cursor",
     "key cursor:int [MATCH pattern] [COUNT count:int]", .level = LEVEL_THIRD, .op = OP_SSCAN},
    {"sinter", -2, READ | SET, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_sinter), "set", "1.0.0",
     "O(M*K) lookups for K sets, the smallest of which has M members", "Return the intersection of sets", "key...",
     .level = LEVEL_THIRD},
    {"sintercard", -3, READ | SET, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_sintercard), "set", "7.0.0",
     "O(M*K) lookups for K sets, the smallest of which has M members", "Count the members of the intersection of sets",
     "numkeys:int key... [LIMIT limit:int]", .key_count_at = 1, .level = LEVEL_THIRD},
    {"sinterstore", -3, WRITE | OOM | SET, ALL_KEYS(KEYS_OW_UPDATE), DATA(encode_sinter), "set", "1.0.0",
     "as SINTER, and O(log N) for each member stored", "Store the intersection of sets", "destination:key key...",
     .level = LEVEL_THIRD, .reach = REACH_STORE},
    {"sunion", -2, READ | SET, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_sunion), "set", "1.0.0",
     "O(N) in the number of members of all sets", "Return the union of sets", "key...", .level = LEVEL_THIRD},
    {"sunionstore", -3, WRITE | OOM | SET, ALL_KEYS(KEYS_OW_UPDATE), DATA(encode_sunion), "set", "1.0.0",
     "as SUNION, and O(log N) for each member stored", "Store the union of sets", "destination:key key...",
     .level = LEVEL_THIRD, .reach = REACH_STORE},
    {"sdiff", -2, READ | SET, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_sdiff), "set", "1.0.0",
     "O(M*K) lookups for K sets, the first of which has M members",
     "Return the members of the first set that are in none of the others", "key...", .level = LEVEL_THIRD},
    {"sdiffstore", -3, WRITE | OOM | SET, ALL_KEYS(KEYS_OW_UPDATE), DATA(encode_sdiff), "set", "1.0.0",
     "as SDIFF, and O(log N) for each member stored", "Store the difference of sets", "destination:key key...",
     .level = LEVEL_THIRD, .reach = REACH_STORE},
    {NULL},
};
