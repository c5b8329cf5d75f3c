/* hashes.c - hashes: arguments in, the log's language out. */
#include "node/server/commands/commands_internal.h"

static int hset(struct encoding *e, int64_t answers_ok)
{
    if (e->argc % 2 != 0)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    encode_num(e, answers_ok);
    return encode_args(e, OP_HSET, 1, e->argc - 1);
}

static int encode_hset(struct encoding *e)
{
    return hset(e, 0);
}

static int encode_hmset(struct encoding *e)
{
    return hset(e, 1);
}

static int encode_hsetnx(struct encoding *e)
{
    e->flags = CMD_NX;
    return hset(e, 0);
}

static int hgetall(struct encoding *e, int64_t what)
{
    encode_num(e, what);
    return encode_args(e, OP_HGETALL, 1, 1);
}

static int encode_hgetall(struct encoding *e)
{
    return hgetall(e, 0);
}

static int encode_hkeys(struct encoding *e)
{
    return hgetall(e, 1);
}

static int encode_hvals(struct encoding *e)
{
    return hgetall(e, 2);
}

static int encode_hincrby(struct encoding *e)
{
    return encode_int(e, 3) != 0 ? -1 : encode_args(e, OP_HINCRBY, 1, 2);
}

/* HRANDFIELD key [count [WITHVALUES]] */
static int encode_hrandfield(struct encoding *e)
{
    enum { ONE, FIELDS, WITH_VALUES, PAIRS };
    int64_t count = 1;
    if (e->argc > 2 && !arg_int(&e->argv[2], &count))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (count == INT64_MIN)
        return encode_refuse(e, REPLY_LONG_RANGE);
    if (e->argc > 4 || (e->argc == 4 && !arg_is(&e->argv[3], "withvalues")))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 4 && (count < -(INT64_MAX / 2) || count > INT64_MAX / 2))
        return encode_refuse(e, REPLY_VALUE_RANGE);
    encode_num(e, e->argc == 2 ? ONE : e->argc == 3 ? FIELDS : e->proto == 3 ? PAIRS : WITH_VALUES);
    encode_num(e, count);
    encode_num(e, encoding_chance(e));
    return encode_args(e, OP_HRANDFIELD, 1, 1);
}

const struct command_row hashes_commands[] = {
    {"hset", -4, WRITE | OOM | FAST | HASH, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_hset), "hash", "2.0.0",
     "O(1) for each field", "Set fields of a hash", "key (field value)..."},
    {"hmset", -4, WRITE | OOM | FAST | HASH, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_hmset), "hash", "2.0.0",
     "O(1) for each field", "Set fields of a hash (older form of HSET)", "key (field value)..."},
    {"hsetnx", 4, WRITE | OOM | FAST | HASH, ONE_KEY(KEYS_RW_INSERT), DATA(encode_hsetnx), "hash", "2.0.0", "O(1)",
     "Set a hash field only if it does not exist", "key field value"},
    {"hget", 3, READ | FAST | HASH | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "hash", "2.0.0", "O(1)",
     "Return the value of a hash field", "key field", .op = OP_HGET},
    {"hmget", -3, READ | FAST | HASH, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "hash", "2.0.0",
     "O(N) in the number of fields requested", "Return the values of several hash fields", "key field...",
     .op = OP_HMGET},
    {"hgetall", 2, READ | HASH | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_hgetall), "hash", "2.0.0",
     "O(N) in the number of fields", "Return every field of a hash with its value", "key"},
    {"hkeys", 2, READ | HASH | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_hkeys), "hash", "2.0.0",
     "O(N) in the number of fields", "Return the field names of a hash", "key"},
    {"hvals", 2, READ | HASH | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_hvals), "hash", "2.0.0",
     "O(N) in the number of fields", "Return the field values of a hash", "key"},
    {"hdel", -3, WRITE | FAST | HASH, ONE_KEY(KEYS_RW_DELETE), DATA(encode_as_is), "hash", "2.0.0",
     "O(1) for each field", "Delete fields from a hash", "key field...", .op = OP_HDEL},
    {"hexists", 3, READ | FAST | HASH, ONE_KEY(KEYS_RO), DATA(encode_as_is), "hash", "2.0.0", "O(1)",
     "Check whether a hash has a field", "key field", .op = OP_HEXISTS},
    {"hlen", 2, READ | FAST | HASH | ROW_LOOKS_UP, ONE_KEY(KEYS_RO), DATA(encode_as_is), "hash", "2.0.0", "O(1)",
     "Count the fields of a hash", "key", .op = OP_HLEN},
    {"hstrlen", 3, READ | FAST | HASH, ONE_KEY(KEYS_RO), DATA(encode_as_is), "hash", "3.2.0", "O(1)",
     "Return the length of a hash field's value in bytes", "key field", .op = OP_HSTRLEN},
    {"hincrby", 4, WRITE | OOM | FAST | HASH, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_hincrby), "hash", "2.0.0",
     "O(1)", "Add an amount to an integer in a hash field", "key field amount:int"},
    {"hincrbyfloat", 4, WRITE | OOM | FAST | HASH, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_as_is), "hash", "2.6.0",
     "O(1)", "Add an amount to a floating-point number in a hash field", "key field amount:float",
     .op = OP_HINCRBYFLOAT},
    {"hscan", -3, READ | HASH, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_member_scan), "hash", "2.8.0", "O(1) per call",
     "Iterate over the fields of a hash with a cursor", "key cursor:int [MATCH pattern] [COUNT count:int]",
     .op = OP_HSCAN},
    {"hrandfield", -2, READ | HASH, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_hrandfield), "hash", "6.2.0",
     "O(N) in the number of fields if a count is given", "Return random fields of a hash",
     "key [count:int [WITHVALUES]]"},
    {NULL},
};
