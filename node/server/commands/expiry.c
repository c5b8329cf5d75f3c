/* expiry.c - times to live: EXPIRE, TTL, PERSIST and their kin. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/set_options.h"
#include <stdckdint.h>

#define TTL_SECONDS 0
#define TTL_MS 1
#define EXPIRETIME_SECONDS 2
#define EXPIRETIME_MS 3

static int expire_options(struct encoding *e)
{
    for (size_t i = 3; i < e->argc; i++) {
        const struct bytes *arg = &e->argv[i];
        if (arg_is(arg, "nx"))
            e->flags |= CMD_NX;
        else if (arg_is(arg, "xx"))
            e->flags |= CMD_XX;
        else if (arg_is(arg, "gt"))
            e->flags |= CMD_GT;
        else if (arg_is(arg, "lt"))
            e->flags |= CMD_LT;
        else
            return encode_refuse(e, REPLY_EXPIRE_OPTION, (int)(arg->len < 128 ? arg->len : 128), arg->base);
    }
    if ((e->flags & CMD_NX) != 0 && (e->flags & (CMD_XX | CMD_GT | CMD_LT)) != 0)
        return encode_refuse(e, REPLY_EXPIRE_NX);
    if ((e->flags & CMD_GT) != 0 && (e->flags & CMD_LT) != 0)
        return encode_refuse(e, REPLY_EXPIRE_GT_LT);
    return 0;
}

/* Unlike SET's, the time may be zero or negative: the key is gone at once. */
static int expire(struct encoding *e, enum time_unit unit, enum time_base base)
{
    int64_t ms, now = encoding_wall_ms(e);
    if (expire_options(e) != 0)
        return -1;
    if (!arg_int(&e->argv[2], &ms))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (unit == IN_SECONDS && ckd_mul(&ms, ms, 1000))
        return encode_refuse(e, REPLY_INVALID_EXPIRE, e->row->name);
    if (base == FROM_NOW && ms > INT64_MAX - now)
        return encode_refuse(e, REPLY_INVALID_EXPIRE, e->row->name);
    int64_t wall = base == FROM_NOW ? ms + now : ms, left;
    if (base == FROM_NOW)
        left = ms;
    else if (ckd_sub(&left, ms, now))
        left = INT64_MIN; /* Long past. */
    encode_num(e, left);
    encode_num(e, wall);
    return encode_key(e, OP_EXPIRE);
}

static int encode_expire(struct encoding *e)
{
    return expire(e, IN_SECONDS, FROM_NOW);
}

static int encode_pexpire(struct encoding *e)
{
    return expire(e, IN_MS, FROM_NOW);
}

static int encode_expireat(struct encoding *e)
{
    return expire(e, IN_SECONDS, FROM_EPOCH);
}

static int encode_pexpireat(struct encoding *e)
{
    return expire(e, IN_MS, FROM_EPOCH);
}

static int time_left(struct encoding *e, int64_t what)
{
    encode_num(e, what);
    return encode_key(e, OP_TTL);
}

static int encode_ttl(struct encoding *e)
{
    return time_left(e, TTL_SECONDS);
}

static int encode_pttl(struct encoding *e)
{
    return time_left(e, TTL_MS);
}

static int encode_expiretime(struct encoding *e)
{
    return time_left(e, EXPIRETIME_SECONDS);
}

static int encode_pexpiretime(struct encoding *e)
{
    return time_left(e, EXPIRETIME_MS);
}

const struct command_row expiry_commands[] = {
    {"expire", -3, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_expire), "generic", "1.0.0", "O(1)",
     "Set the TTL of a key in seconds", "key seconds:int [NX | XX | GT | LT]"},
    {"pexpire", -3, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_pexpire), "generic", "2.6.0", "O(1)",
     "Set the TTL of a key in milliseconds", "key milliseconds:int [NX | XX | GT | LT]"},
    {"expireat", -3, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_expireat), "generic", "1.2.0",
     "O(1)", "Make a key expire at a Unix time in seconds", "key unix-seconds:time [NX | XX | GT | LT]"},
    {"pexpireat", -3, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_pexpireat), "generic", "2.6.0",
     "O(1)", "Make a key expire at a Unix time in milliseconds", "key unix-milliseconds:time [NX | XX | GT | LT]"},
    {"ttl", 2, READ | FAST | KEYSPACE, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_ttl), "generic", "1.0.0", "O(1)",
     "Return the remaining TTL of a key in seconds", "key"},
    {"pttl", 2, READ | FAST | KEYSPACE, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_pttl), "generic", "2.6.0", "O(1)",
     "Return the remaining TTL of a key in milliseconds", "key"},
    {"expiretime", 2, READ | FAST | KEYSPACE, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_expiretime), "generic", "7.0.0",
     "O(1)", "Return the Unix time in seconds at which a key expires", "key"},
    {"pexpiretime", 2, READ | FAST | KEYSPACE, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_pexpiretime), "generic", "7.0.0",
     "O(1)", "Return the Unix time in milliseconds at which a key expires", "key"},
    {"persist", 2, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_as_is), "generic", "2.2.0", "O(1)",
     "Remove the TTL of a key", "key", .op = OP_PERSIST},
    {NULL},
};
