/* strings.c - values as bytes, and as numbers. Where Redis looks at the key before it judges an argument (GETEX of a
 * missing key with a bad time), the argument is judged first here. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/set_options.h"
#include "store/text/number.h"

/* ---- SET and its kin ---- */

static bool take_ifne(struct encoding *e, size_t i, struct set_options *o)
{
    if (!arg_is(&e->argv[i], "ifne") || !encoding_has_next(e, i) || (e->flags & SET_CONDITIONS) != 0 ||
        !encoding_has_level(e, LEVEL_THIRD))
        return false;
    e->flags |= CMD_IFNE;
    o->expected = &e->argv[i + 1];
    return true;
}

static int encode_set(struct encoding *e)
{
    struct set_options o = {0};
    for (size_t i = 3; i < e->argc; i++) {
        if (set_options_take_flag(e, &e->argv[i], &o))
            continue;
        if (!set_options_take(e, i, &o) && !take_ifne(e, i, &o))
            return encode_refuse(e, REPLY_SYNTAX);
        i++;
    }
    if (set_options_encode_expiry(e, &o) != 0)
        return -1;
    if (o.expected == NULL)
        return encode_args(e, OP_SET, 1, 2);
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[2]);
    encode_arg(e, *o.expected);
    return encode_op(e, OP_SET);
}

static int encode_setnx(struct encoding *e)
{
    e->flags = CMD_NX;
    return encode_args(e, OP_MSET, 1, 2); /* Answers 1 or 0, as SETNX does. */
}

static int set_with_expiry(struct encoding *e, enum time_unit unit)
{
    if (set_options_encode_time(e, &e->argv[2], unit, FROM_NOW) != 0)
        return -1;
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[3]);
    return encode_op(e, OP_SET);
}

static int encode_setex(struct encoding *e)
{
    return set_with_expiry(e, IN_SECONDS);
}

static int encode_psetex(struct encoding *e)
{
    return set_with_expiry(e, IN_MS);
}

static int encode_getset(struct encoding *e)
{
    e->flags = CMD_GET;
    return encode_args(e, OP_SET, 1, 2);
}

static int set_many(struct encoding *e)
{
    if (e->argc % 2 == 0)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    return encode_args(e, OP_MSET, 1, e->argc - 1);
}

static int encode_mset(struct encoding *e)
{
    return set_many(e);
}

static int encode_msetnx(struct encoding *e)
{
    e->flags = CMD_NX;
    return set_many(e);
}

/* ---- Reading and changing values ---- */

static int encode_getex(struct encoding *e)
{
    struct set_options o = {0};
    for (size_t i = 2; i < e->argc; i++) {
        if (arg_is(&e->argv[i], "persist") && o.expiry == NULL && (e->flags == 0 || e->level >= LEVEL_THIRD))
            e->flags = CMD_PERSIST;
        else if (e->flags == 0 && set_options_take_expiry(e, i, &o))
            i++;
        else
            return encode_refuse(e, REPLY_SYNTAX);
    }
    if (e->argc == 2)
        return encode_key(e, OP_GET); /* Changes nothing: a read. */
    if (set_options_encode_expiry(e, &o) != 0)
        return -1;
    return encode_key(e, OP_GETEX);
}

static int encode_getrange(struct encoding *e)
{
    int64_t start, end;
    if (!arg_int(&e->argv[2], &start) || !arg_int(&e->argv[3], &end))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    encode_num(e, start);
    encode_num(e, end);
    return encode_key(e, OP_GETRANGE);
}

#define REDIS_STRING_BYTES_MAX (512u << 20)

/* Redis's exact reply where Redis would refuse too. Otherwise the reply goes on to name our lower limit. */
static int refuse_too_long(struct encoding *e, uint64_t len)
{
    char limit[NUMBER_INT_BYTES_MAX];
    if (len > REDIS_STRING_BYTES_MAX)
        return encode_refuse(e, REPLY_STRING_TOO_LONG);
    return encode_refuse(e, REPLY_VALUE_TOO_LONG, (int)number_write_int(limit, (int64_t)e->value_bytes_max), limit);
}

static int encode_setrange(struct encoding *e)
{
    int64_t offset;
    size_t len = e->argv[3].len;
    if (!arg_int(&e->argv[2], &offset))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (offset < 0)
        return encode_refuse(e, REPLY_OFFSET);
    if (len > 0 && (len > e->value_bytes_max || (uint64_t)offset > e->value_bytes_max - len))
        return refuse_too_long(e, (uint64_t)offset + len);
    encode_num(e, offset);
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[3]);
    return encode_op(e, OP_SETRANGE);
}

static int increment(struct encoding *e, int64_t delta)
{
    encode_num(e, delta);
    return encode_key(e, OP_INCRBY);
}

static int encode_incr(struct encoding *e)
{
    return increment(e, 1);
}

static int encode_decr(struct encoding *e)
{
    return increment(e, -1);
}

static int encode_incrby(struct encoding *e)
{
    int64_t delta;
    return arg_int(&e->argv[2], &delta) ? increment(e, delta) : encode_refuse(e, REPLY_NOT_INTEGER);
}

static int encode_decrby(struct encoding *e)
{
    int64_t delta;
    if (!arg_int(&e->argv[2], &delta))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (delta == INT64_MIN)
        return encode_refuse(e, REPLY_DECR_OVERFLOW);
    return increment(e, -delta);
}

static int encode_incrbyfloat(struct encoding *e)
{
    return encode_args(e, OP_INCRBYFLOAT, 1, 2); /* The store judges the number: it is the one that adds. */
}

static int encode_lcs(struct encoding *e)
{
    bool len = false, idx = false;
    for (size_t i = 3; i < e->argc; i++) {
        if (arg_is(&e->argv[i], "len"))
            len = true;
        else if (arg_is(&e->argv[i], "idx"))
            idx = true;
        else if (arg_is(&e->argv[i], "minmatchlen") && encoding_has_next(e, i))
            i++;
        else if (!arg_is(&e->argv[i], "withmatchlen"))
            return encode_refuse(e, REPLY_SYNTAX);
    }
    if (idx)
        return encode_refuse(e, len ? REPLY_LCS_BOTH : REPLY_LCS_IDX);
    encode_num(e, len);
    return encode_args(e, OP_LCS, 1, 2);
}

static int encode_delifeq(struct encoding *e)
{
    e->flags = CMD_IFEQ;
    return encode_args(e, OP_DELIF, 1, 2);
}

static int encode_delex(struct encoding *e)
{
    if (e->argc == 2)
        return encode_key(e, OP_DEL);
    if (e->argc != 4)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (arg_is(&e->argv[2], "ifeq"))
        e->flags = CMD_IFEQ;
    else if (arg_is(&e->argv[2], "ifne"))
        e->flags = CMD_IFNE;
    else
        return encode_refuse(e, REPLY_SYNTAX);
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[3]);
    return encode_op(e, OP_DELIF);
}

const struct command_row strings_commands[] = {
    {"get", 2, READ | FAST | STRING | ROW_LOOKS_UP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "string", "1.0.0",
     "O(1)", "Get the value of a key", "key", .op = OP_GET},
    {"set", -3, WRITE | OOM | STRING, ONE_KEY(KEYS_RW_VARIABLE), DATA(encode_set), "string", "1.0.0", "O(1)",
     "Set the value of a key, optionally with a condition or an expiry",
     "key value [NX | XX | IFEQ expected | IFNE unwanted] [GET] [" EXPIRY_SYNTAX " | KEEPTTL]"},
    {"setnx", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_OW_INSERT), DATA(encode_setnx), "string", "1.0.0", "O(1)",
     "Set a key only if it does not exist", "key value"},
    {"setex", 4, WRITE | OOM | STRING, ONE_KEY(KEYS_OW_UPDATE), DATA(encode_setex), "string", "2.0.0", "O(1)",
     "Set a key with a TTL in seconds", "key seconds:int value"},
    {"psetex", 4, WRITE | OOM | STRING, ONE_KEY(KEYS_OW_UPDATE), DATA(encode_psetex), "string", "2.6.0", "O(1)",
     "Set a key with a TTL in milliseconds", "key milliseconds:int value"},
    {"getset", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_getset), "string", "1.0.0",
     "O(1)", "Set a key and return its previous value", "key value"},
    {"getdel", 2, WRITE | FAST | STRING | ROW_LOOKS_UP, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_as_is), "string",
     "6.2.0", "O(1)", "Delete a key and return its value", "key", .op = OP_GETDEL},
    {"getex", -2, WRITE | FAST | STRING | ROW_LOOKS_UP, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_getex), "string",
     "6.2.0", "O(1)", "Return the value of a key and change its expiry", "key [" EXPIRY_SYNTAX " | PERSIST]"},
    {"mget", -2, READ | FAST | STRING | ROW_LOOKS_UP_EACH, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_as_is), "string",
     "1.0.0", "O(N) in the number of keys", "Return the values of several keys", "key...", .op = OP_MGET},
    {"mset", -3, WRITE | OOM | STRING, 1, -1, 2, KEYS_OW_UPDATE, DATA(encode_mset), "string", "1.0.1",
     "O(N) in the number of keys", "Set several keys atomically", "(key value)..."},
    {"msetnx", -3, WRITE | OOM | STRING, 1, -1, 2, KEYS_OW_INSERT, DATA(encode_msetnx), "string", "1.0.1",
     "O(N) in the number of keys", "Set several keys atomically if none of them exists", "(key value)..."},
    {"strlen", 2, READ | FAST | STRING, ONE_KEY(KEYS_RO), DATA(encode_as_is), "string", "2.2.0", "O(1)",
     "Return the length of a string in bytes", "key", .op = OP_STRLEN},
    {"append", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_INSERT), DATA(encode_as_is), "string", "2.0.0",
     "O(N) in the bytes written; the first edit of a value copies it", "Add bytes to the end of a string", "key value",
     .op = OP_APPEND},
    {"getrange", 4, READ | STRING, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_getrange), "string", "2.4.0",
     "O(N) in the length returned", "Return a range of bytes from a string", "key start:int end:int"},
    {"substr", 4, READ | STRING, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_getrange), "string", "1.0.0",
     "O(N) in the length returned", "Return a range of bytes from a string (older name of GETRANGE)",
     "key start:int end:int"},
    {"setrange", 4, WRITE | OOM | STRING, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_setrange), "string", "2.2.0",
     "O(N) in the bytes written; the first edit of a value copies it",
     "Overwrite bytes of a string, starting at an offset", "key offset:int value"},
    {"incr", 2, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_incr), "string", "1.0.0",
     "O(1)", "Add 1 to an integer", "key"},
    {"decr", 2, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_decr), "string", "1.0.0",
     "O(1)", "Subtract 1 from an integer", "key"},
    {"incrby", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_incrby), "string", "1.0.0",
     "O(1)", "Add an amount to an integer", "key amount:int"},
    {"decrby", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_decrby), "string", "1.0.0",
     "O(1)", "Subtract an amount from an integer", "key amount:int"},
    {"incrbyfloat", 3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_incrbyfloat), "string",
     "2.6.0", "O(1)", "Add an amount to a floating-point number", "key amount:float"},
    {"lcs", -3, READ | STRING, 1, 2, 1, KEYS_RO_ACCESS, DATA(encode_lcs), "string", "7.0.0",
     "O(N*M) in the lengths of the two strings", "Return the longest common subsequence of two strings",
     "key1:key key2:key [LEN]"},
    {"delifeq", 3, WRITE | FAST | STRING, ONE_KEY(KEYS_RM_DELETE), DATA(encode_delifeq), "string", "7.2.0", "O(1)",
     "Delete a key if it has the expected value", "key expected"},
    {"delex", -2, WRITE | FAST | STRING, ONE_KEY(KEYS_RM_DELETE), DATA(encode_delex), "string", "7.2.0", "O(1)",
     "Delete a key, optionally depending on its value", "key [IFEQ value | IFNE value]"},
    {NULL},
};
