/* typed.c - values with a type and a version, as the Lua client keeps them. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/set_options.h"
#include "node/values/value_text.h"
#include "store/types/list.h"

#define VLIST_COUNT_DEFAULT 1000

static int refuse_type(struct encoding *e, const struct bytes *arg)
{
    char name[33];
    size_t len = arg->len < sizeof name - 1 ? arg->len : sizeof name - 1;
    memcpy(name, arg->base, len);
    name[len] = '\0';
    return encode_refuse(e, REPLY_TYPE_NAME, name);
}

/* TYPE, SESSION and IFVER of VSET, at i. */
static bool vset_option(struct encoding *e, size_t i, struct set_options *o)
{
    const struct bytes *arg = &e->argv[i];
    if (!encoding_has_next(e, i))
        return false;
    if (arg_is(arg, "type") && o->type == NULL) {
        o->type = arg + 1;
        return true;
    }
    if (arg_is(arg, "session") && o->session == NULL && encoding_has_level(e, LEVEL_THIRD)) {
        o->session = arg + 1;
        return true;
    }
    if (!arg_is(arg, "ifver") || (e->flags & (CMD_NX | CMD_XX | CMD_IFEQ | CMD_IFVER)) != 0)
        return false;
    e->flags |= CMD_IFVER;
    o->ifver = arg + 1;
    return true;
}

static int vset_read_options(struct encoding *e, struct set_options *o)
{
    for (size_t i = 3; i < e->argc; i++) {
        if (set_options_take_flag(e, &e->argv[i], o))
            continue;
        if (!set_options_take(e, i, o) && !vset_option(e, i, o))
            return encode_refuse(e, REPLY_SYNTAX);
        i++;
    }
    bool other_condition = (e->flags & (CMD_NX | CMD_XX | CMD_IFEQ)) != 0;
    if (o->ifver != NULL && other_condition)
        return encode_refuse(e, REPLY_SYNTAX);
    return 0;
}

/* Not in scripts: those of old log entries are run again, and come to what they came to then. */
static int check_type(struct encoding *e, int type, const struct bytes *value)
{
    if (e->wall_ms != 0 || value_text_fits(type, value))
        return 0;
    return encode_refuse(e, REPLY_NOT_OF_TYPE, value_type_name(type));
}

static int encode_vset(struct encoding *e)
{
    struct set_options o = {0};
    int64_t version = 0;
    if (vset_read_options(e, &o) != 0)
        return -1;
    int type = o.type == NULL ? VALUE_RAW : value_type_from_name(o.type->base, o.type->len);
    if (type < 0 || type == VALUE_NIL)
        return refuse_type(e, o.type);
    if (check_type(e, type, &e->argv[2]) != 0)
        return -1;
    if (o.ifver != NULL && (!arg_int(o.ifver, &version) || version < 0))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    encode_num(e, type);
    if (set_options_encode_expiry(e, &o) != 0)
        return -1;
    while (e->n_nums < 3)
        encode_num(e, 0);
    encode_num(e, version);
    if (o.session != NULL && encode_session_id(e, o.session) != 0)
        return -1;
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[2]);
    if (o.expected != NULL)
        encode_arg(e, *o.expected);
    return encode_op(e, o.session != NULL ? OP_VSET_SESSION : OP_VSET);
}

static int encode_cas(struct encoding *e)
{
    struct set_options o = {0};
    int told = VALUE_RAW, tnew = VALUE_RAW;
    for (size_t i = 4; i < e->argc; i++) {
        if (arg_is(&e->argv[i], "types") && i + 2 < e->argc && o.type == NULL) {
            o.type = &e->argv[i + 1];
            i += 2;
        } else if (o.expiry == NULL && encoding_has_next(e, i) &&
                   set_options_is_expiry(&e->argv[i], &o.unit, &o.base)) {
            o.expiry = &e->argv[++i];
        } else {
            return encode_refuse(e, REPLY_SYNTAX);
        }
    }
    if (o.type != NULL && (told = value_type_from_name(o.type[0].base, o.type[0].len)) < 0)
        return refuse_type(e, &o.type[0]);
    if (o.type != NULL && (tnew = value_type_from_name(o.type[1].base, o.type[1].len)) < 0)
        return refuse_type(e, &o.type[1]);
    if (check_type(e, tnew, &e->argv[3]) != 0)
        return -1;
    encode_num(e, told);
    encode_num(e, tnew);
    if (set_options_encode_expiry(e, &o) != 0)
        return -1;
    return encode_args(e, OP_CAS, 1, 3);
}

/* VINCR key delta [[TYPE] int|float] [TTLNX ms]: without a type, an integer where the text is one. */
static int encode_vincr(struct encoding *e)
{
    int64_t ignored;
    int type = arg_int(&e->argv[2], &ignored) ? VALUE_INT : VALUE_FLOAT;
    bool has_ttl = e->argc >= 5 && arg_is(&e->argv[e->argc - 2], "ttlnx") && encoding_has_level(e, LEVEL_THIRD);
    size_t argc = has_ttl ? e->argc - 2 : e->argc;
    size_t at = argc == 5 && arg_is(&e->argv[3], "type") ? 4 : 3;
    if (argc > at + 1)
        return encode_refuse(e, REPLY_SYNTAX);
    if (argc == at + 1)
        type = value_type_from_name(e->argv[at].base, e->argv[at].len);
    if (type != VALUE_INT && type != VALUE_FLOAT)
        return refuse_type(e, &e->argv[at]);
    encode_num(e, type);
    if (has_ttl && set_options_encode_time(e, &e->argv[argc + 1], IN_MS, FROM_NOW) != 0)
        return -1;
    /* No CMD_EXPIRE, which would report an event even if the key keeps its TTL. */
    e->flags = e->wall_ms == 0 && e->level >= LEVEL_DATABASES ? CMD_NX : 0; /* Old scripts are run again. */
    return encode_args(e, OP_VINCR, 1, 2);
}

static int encode_vappend(struct encoding *e)
{
    if (e->argc > 4)
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 4)
        return encode_args(e, OP_VAPPEND, 1, 3);
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[2]);
    encode_arg(e, bytes_at("", 0));
    return encode_op(e, OP_VAPPEND);
}

static int encode_vpush(struct encoding *e)
{
    if (e->argc != 3 && (e->argc != 5 || !arg_is(&e->argv[3], "type")))
        return encode_refuse(e, REPLY_SYNTAX);
    int type = e->argc == 3 ? VALUE_STR : value_type_from_name(e->argv[4].base, e->argv[4].len);
    if (type < 0 || type == VALUE_NIL)
        return refuse_type(e, &e->argv[4]);
    if (check_type(e, type, &e->argv[2]) != 0)
        return -1;
    encode_num(e, type);
    return encode_args(e, OP_VPUSH, 1, 2);
}

static int encode_vpop(struct encoding *e)
{
    bool is_left = e->argc == 3 && arg_is(&e->argv[2], "left");
    if (e->argc > 3 || (e->argc == 3 && !is_left && !arg_is(&e->argv[2], "right")))
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, is_left ? LIST_HEAD : LIST_TAIL);
    return encode_key(e, OP_VPOP);
}

static int encode_vlist(struct encoding *e)
{
    struct bytes from = bytes_of_text("");
    int64_t count = VLIST_COUNT_DEFAULT;
    bool keys_only = false;
    for (size_t i = 2; i < e->argc; i++) {
        const struct bytes *option = &e->argv[i];
        if (arg_is(option, "keysonly"))
            keys_only = true;
        else if (arg_is(option, "from") && encoding_has_next(e, i))
            from = e->argv[++i];
        else if (!arg_is(option, "count") || !encoding_has_next(e, i))
            return encode_refuse(e, REPLY_SYNTAX);
        else if (!arg_int(&e->argv[++i], &count))
            return encode_refuse(e, REPLY_NOT_INTEGER);
    }
    if (count < 1 || count > VLIST_COUNT_MAX)
        return encode_refuse(e, REPLY_VLIST_COUNT, (long long)count, VLIST_COUNT_MAX);
    encode_num(e, count);
    encode_num(e, keys_only);
    encode_arg(e, e->argv[1]);
    encode_arg(e, from);
    return encode_op(e, OP_VLIST);
}

#define ARRAY_COMPLEXITY "O(N) in the bytes of a JSON array; O(1) for a list"

const struct command_row typed_commands[] = {
    {"vget", 2, READ | FAST | STRING, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_as_is), "string", "7.2.0", "O(1)",
     "Return the value, type, version and TTL of a key", "key", .op = OP_VGET},
    {"vmget", -2, READ | FAST | STRING, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_as_is), "string", "7.2.0",
     "O(N) in the number of keys", "Return the value, type, version and TTL of several keys", "key...", .op = OP_VMGET},
    {"vlist", -2, READ | KEYSPACE, NO_KEYS, DATA(encode_vlist), "string", "7.2.0",
     "O(log N + M) for M returned keys out of N", "Return a page of the keys with a prefix and their values, in order",
     "prefix [FROM start] [COUNT count:int] [KEYSONLY]", .level = LEVEL_THIRD, .reach = REACH_PREFIX},
    {"vset", -3, WRITE | OOM | STRING, ONE_KEY(KEYS_RW_VARIABLE), DATA(encode_vset), "string", "7.2.0", "O(1)",
     "Set a typed value, optionally only if the key has a given version",
     "key value [TYPE type] [IFVER version:int | IFEQ expected | NX | XX] [GET] [" EXPIRY_SYNTAX
     " | KEEPTTL] [SESSION session]"},
    {"cas", -4, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_cas), "string", "7.2.0",
     "O(1)", "Replace a value if it equals the expected value (compare-and-swap)",
     "key expected new [TYPES expected-type new-type] [" EXPIRY_SYNTAX "]"},
    {"vincr", -3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_vincr), "string", "7.2.0",
     "O(1)", "Add an amount to a typed integer or float",
     "key amount:float [TYPE (INT | FLOAT)] [TTLNX milliseconds:int]"},
    {"vappend", -3, WRITE | OOM | FAST | STRING, ONE_KEY(KEYS_RW_INSERT), DATA(encode_vappend), "string", "7.2.0",
     "O(N) in the length of the new value", "Add text to the end of a typed value, with an optional separator",
     "key text [separator]"},
    {"vpush", -3, WRITE | OOM | LIST | STRING, ONE_KEY(KEYS_RW_INSERT), DATA(encode_vpush), "list", "7.2.0",
     ARRAY_COMPLEXITY, "Append a typed item to a JSON array or a list", "key item [TYPE type]", .level = LEVEL_THIRD},
    {"vpop", -2, WRITE | LIST | STRING, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_vpop), "list", "7.2.0",
     ARRAY_COMPLEXITY, "Remove and return the first or last item of a JSON array or a list", "key [LEFT | RIGHT]",
     .level = LEVEL_THIRD},
    {"vlen", 2, READ | LIST | STRING, ONE_KEY(KEYS_RO), DATA(encode_as_is), "list", "7.2.0", ARRAY_COMPLEXITY,
     "Return the number of items in a JSON array or a list", "key", .level = LEVEL_THIRD, .op = OP_VLEN},
    {NULL},
};
