/* set_options.c - an option that one before it excludes is a syntax error, as in Redis. */
#include "node/server/commands/set_options.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/table.h"
#include "store/codec/level.h"
#include <stdckdint.h>
#include <stdcountof.h>

int set_options_encode_time(struct encoding *e, const struct bytes *arg, enum time_unit unit, enum time_base base)
{
    int64_t ms, now = encoding_wall_ms(e);
    if (!arg_int(arg, &ms))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (ms <= 0 || (unit == IN_SECONDS && ckd_mul(&ms, ms, 1000)))
        return encode_refuse(e, REPLY_INVALID_EXPIRE, e->row->name);
    if (base == FROM_NOW && ms > INT64_MAX - now)
        return encode_refuse(e, REPLY_INVALID_EXPIRE, e->row->name);
    encode_num(e, base == FROM_NOW ? ms : ms - now);
    encode_num(e, base == FROM_NOW ? ms + now : ms);
    e->flags |= CMD_EXPIRE;
    return 0;
}

bool set_options_is_expiry(const struct bytes *arg, enum time_unit *ret_unit, enum time_base *ret_base)
{
    static const struct {
        const char *word;
        enum time_unit unit;
        enum time_base base;
    } options[] = {
        {"ex", IN_SECONDS, FROM_NOW},
        {"px", IN_MS, FROM_NOW},
        {"exat", IN_SECONDS, FROM_EPOCH},
        {"pxat", IN_MS, FROM_EPOCH},
    };
    for (size_t i = 0; i < countof(options); i++) {
        if (!arg_is(arg, options[i].word))
            continue;
        *ret_unit = options[i].unit;
        *ret_base = options[i].base;
        return true;
    }
    return false;
}

int set_options_encode_expiry(struct encoding *e, const struct set_options *o)
{
    return o->expiry == NULL ? 0 : set_options_encode_time(e, o->expiry, o->unit, o->base);
}

bool set_options_take_flag(struct encoding *e, const struct bytes *arg, const struct set_options *o)
{
    uint32_t flag;
    if (arg_is(arg, "nx") && (e->flags & (CMD_XX | CMD_IFEQ | CMD_IFNE)) == 0)
        flag = CMD_NX;
    else if (arg_is(arg, "xx") && (e->flags & (CMD_NX | CMD_IFEQ | CMD_IFNE)) == 0)
        flag = CMD_XX;
    else if (arg_is(arg, "get"))
        flag = CMD_GET;
    else if (arg_is(arg, "keepttl") && o->expiry == NULL)
        flag = CMD_KEEPTTL;
    else
        return false;
    e->flags |= flag;
    return true;
}

bool set_options_take_expiry(struct encoding *e, size_t i, struct set_options *o)
{
    enum time_unit unit;
    enum time_base base;
    if (!encoding_has_next(e, i) || !set_options_is_expiry(&e->argv[i], &unit, &base))
        return false;
    if (o->expiry != NULL && (unit != o->unit || base != o->base || e->level < LEVEL_THIRD))
        return false;
    o->expiry = &e->argv[i + 1];
    o->unit = unit;
    o->base = base;
    return true;
}

bool set_options_take(struct encoding *e, size_t i, struct set_options *o)
{
    const struct bytes *arg = &e->argv[i];
    if (!encoding_has_next(e, i))
        return false;
    if ((e->flags & CMD_KEEPTTL) == 0 && set_options_take_expiry(e, i, o))
        return true;
    if (!arg_is(arg, "ifeq") || (e->flags & SET_CONDITIONS) != 0)
        return false;
    e->flags |= CMD_IFEQ;
    o->expected = arg + 1;
    return true;
}
