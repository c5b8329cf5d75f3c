/* versions.c - VERSIONS. */
#include "node/server/commands/commands_internal.h"
#include "node/values/value_text.h"
#include "store/codec/version.h"
#include "store/text/calendar.h"

#define TARGET "(REVISION revision:int | TIME unix-milliseconds:time | AGO milliseconds:int)"
#define TIME_MS_MAX (CALENDAR_END_S * 1000 - 1)

enum option { REVISION, TIME, AGO, LAST, FOR, SINCE, BEFORE, COUNT, IFVER, UNCHANGED, FROM, DRYRUN, SKIP, OPTIONS };
#define ALLOWS(option) (1u << (option))
#define ALLOWS_TARGET (ALLOWS(REVISION) | ALLOWS(TIME) | ALLOWS(AGO))

static const struct {
    const char *name;
    size_t n_values;
    int64_t min, max; /* Of an integer. max is 0 for a text. */
} known[OPTIONS] = {
    [REVISION] = {"REVISION", 1, 0, INT64_MAX},
    [TIME] = {"TIME", 1, 0, TIME_MS_MAX},
    [AGO] = {"AGO", 1, 0, TIME_MS_MAX},
    [LAST] = {"LAST", 1, 0, VERSION_LAST_MAX},
    [FOR] = {"FOR", 1, 1, VERSION_FOR_MS_MAX},
    [SINCE] = {"SINCE", 2, 0, INT64_MAX},
    [BEFORE] = {"BEFORE", 1, 1, INT64_MAX},
    [COUNT] = {"COUNT", 1, 1, VERSION_PAGE_MAX},
    [IFVER] = {"IFVER", 1, 0, INT64_MAX},
    [UNCHANGED] = {"UNCHANGED", 1, 0, INT64_MAX},
    [FROM] = {"FROM", 1},
    [DRYRUN] = {"DRYRUN"},
    [SKIP] = {"SKIP"},
};

struct options {
    size_t at[OPTIONS];      /* The position of the option's name, or 0. */
    int64_t number[OPTIONS]; /* -1: not given. */
};

static int read_number(struct encoding *e, const char *name, size_t i, int64_t min, int64_t max, int64_t *ret)
{
    if (!arg_int(&e->argv[i], ret))
        return encode_refuse(e, "ERR the value of %s is not an integer", name);
    if (*ret < min || *ret > max)
        return encode_refuse(e, "ERR %s %lld is out of range (%lld to %lld)", name, (long long)*ret, (long long)min,
                             (long long)max);
    return 0;
}

static int read_options(struct encoding *e, unsigned allowed, struct options *ret)
{
    for (enum option o = 0; o < OPTIONS; o++) {
        ret->at[o] = 0;
        ret->number[o] = o == COUNT ? VERSION_PAGE_DEFAULT : -1;
    }
    for (size_t i = 3; i < e->argc;) {
        enum option o = 0;
        while (o < OPTIONS && ((allowed & ALLOWS(o)) == 0 || !bytes_is_word(e->argv[i], known[o].name)))
            o++;
        if (o == OPTIONS || ret->at[o] != 0 || i + known[o].n_values >= e->argc)
            return encode_refuse(e, REPLY_SYNTAX);
        if (known[o].max > 0 && read_number(e, known[o].name, i + 1, known[o].min, known[o].max, &ret->number[o]) != 0)
            return -1;
        ret->at[o] = i;
        i += 1 + known[o].n_values;
    }
    encode_arg(e, e->argv[2]);
    if ((allowed & ALLOWS(FROM)) != 0)
        encode_arg(e, ret->at[FROM] != 0 ? e->argv[ret->at[FROM] + 1] : bytes_of_text(""));
    return 0;
}

/* read_options() for a command with a target, which becomes its first two numbers. */
static int read_target(struct encoding *e, unsigned allowed, bool is_required, struct options *ret)
{
    if (read_options(e, allowed | ALLOWS_TARGET, ret) != 0)
        return -1;
    int n = (ret->at[REVISION] != 0) + (ret->at[TIME] != 0) + (ret->at[AGO] != 0);
    if (n > 1 || (n == 0 && is_required))
        return encode_refuse(e, "ERR give one of REVISION, TIME and AGO");
    enum option given = ret->at[REVISION] != 0 ? REVISION : ret->at[TIME] != 0 ? TIME : AGO;
    encode_num(e, n == 0              ? TARGET_PREVIOUS
                  : given == REVISION ? TARGET_REVISION
                  : given == TIME     ? TARGET_TIME
                                      : TARGET_AGO);
    encode_num(e, n == 0 ? 0 : ret->number[given]);
    return 0;
}

static int encode_keep(struct encoding *e)
{
    struct options o;
    int64_t since_ms = -1;
    if (e->argv[2].len > VERSION_PREFIX_BYTES_MAX)
        return encode_refuse(e, "TOOLARGE the prefix has %zu bytes (limit: %d)", e->argv[2].len,
                             VERSION_PREFIX_BYTES_MAX);
    if (read_options(e, ALLOWS(LAST) | ALLOWS(FOR) | ALLOWS(SINCE), &o) != 0 ||
        (o.at[SINCE] != 0 && read_number(e, "SINCE", o.at[SINCE] + 2, 0, TIME_MS_MAX, &since_ms) != 0))
        return -1;
    encode_num(e, encoding_wall_ms(e));
    encode_num(e, o.number[LAST]);
    encode_num(e, o.number[FOR]);
    encode_num(e, o.number[SINCE]);
    encode_num(e, since_ms);
    return encode_op(e, OP_VERSIONS_KEEP);
}

static int encode_arguments(struct encoding *e)
{
    return encode_args(e, e->row->op, 2, e->argc - 2);
}

static int encode_rules(struct encoding *e)
{
    if (e->argc != 2 && (e->argc != 4 || !arg_is(&e->argv[2], "prefix")))
        return encode_refuse(e, REPLY_SYNTAX);
    return encode_args(e, OP_VERSIONS_RULES, e->argc - 1, e->argc == 4);
}

static int encode_listing(struct encoding *e)
{
    struct options o;
    if (read_options(e, ALLOWS(COUNT) | ALLOWS(e->row->op == OP_VERSIONS_LIST ? BEFORE : FROM), &o) != 0)
        return -1;
    encode_num(e, o.number[COUNT]);
    encode_num(e, o.number[BEFORE]);
    return encode_op(e, e->row->op);
}

static int encode_get(struct encoding *e)
{
    struct options o;
    return read_target(e, 0, true, &o) != 0 ? -1 : encode_op(e, OP_VERSIONS_GET);
}

static int encode_diff(struct encoding *e)
{
    struct options o;
    if (read_target(e, ALLOWS(FROM) | ALLOWS(COUNT), true, &o) != 0)
        return -1;
    encode_num(e, o.number[COUNT]);
    return encode_op(e, OP_VERSIONS_DIFF);
}

static int encode_revert(struct encoding *e)
{
    struct options o;
    if (read_target(e, ALLOWS(IFVER) | ALLOWS(DRYRUN), false, &o) != 0)
        return -1;
    encode_num(e, o.number[IFVER]);
    return encode_op(e, o.at[DRYRUN] != 0 ? OP_VERSIONS_GET : OP_VERSIONS_REVERT);
}

static int encode_revert_prefix(struct encoding *e)
{
    struct options o;
    if (read_target(e, ALLOWS(UNCHANGED) | ALLOWS(SKIP), true, &o) != 0)
        return -1;
    encode_num(e, o.number[UNCHANGED]);
    encode_num(e, o.at[SKIP] != 0);
    return encode_op(e, OP_VERSIONS_REVERTPREFIX);
}

/* A revert stores the value as it is, so the value must be valid for its type. The state checks the rest. */
static int encode_load(struct encoding *e)
{
    struct version v;
    for (size_t i = 3; i + VERSION_LOAD_ARGS <= e->argc; i += VERSION_LOAD_ARGS)
        if (version_args_read(e->argv + i, &v) == NULL && (v.flags & VERSION_HAS_VALUE) != 0 &&
            !value_text_fits(v.type, &v.value))
            return encode_refuse(e, REPLY_NOT_OF_TYPE, value_type_name(v.type));
    return encode_arguments(e);
}

#define OF_KEY(use, encoder) 2, 2, 1, use, DATA(encoder), "generic", "7.2.0"
#define OF_PREFIX(encoder) NO_KEYS, DATA(encoder), "generic", "7.2.0"
#define VERSIONS_OP(name) .op = (name), .level = LEVEL_FIFTH
#define MANAGES (WRITE | ADMIN | ROW_NO_MULTI | ROW_AUDITED)

const struct command_row versions_commands[] = {
    {"versions", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "generic", "7.2.0", "depends on the subcommand",
     "Keep, read and restore earlier versions of keys", .level = LEVEL_FIFTH},
    {"versions|keep", -3, MANAGES, OF_PREFIX(encode_keep), "O(N) in the number of rules",
     "Keep the versions of the keys with a prefix",
     "prefix [LAST count:int] [FOR milliseconds:int] [SINCE revision:int unix-milliseconds:time]",
     VERSIONS_OP(OP_VERSIONS_KEEP), .reach = REACH_PREFIX},
    {"versions|stop", 3, MANAGES, OF_PREFIX(encode_arguments), "O(N) in the number of rules",
     "Remove a rule, and delete the versions that it has kept", "prefix", VERSIONS_OP(OP_VERSIONS_STOP),
     .reach = REACH_PREFIX},
    {"versions|rules", -2, READ | KEYSPACE, OF_PREFIX(encode_rules), "O(N) in the number of rules",
     "List the prefixes whose versions are kept", "[PREFIX prefix]", VERSIONS_OP(OP_VERSIONS_RULES),
     .permitted_as = "vget"},
    {"versions|list", -3, READ | STRING, OF_KEY(KEYS_RO_ACCESS, encode_listing), "O(N) in the returned versions",
     "Return the versions of a key, newest first", "key [BEFORE revision:int] [COUNT count:int]",
     VERSIONS_OP(OP_VERSIONS_LIST), .permitted_as = "vget"},
    {"versions|keys", -3, READ | KEYSPACE, OF_PREFIX(encode_listing), "O(log N + M) for M returned keys out of N",
     "Return the last change of each key with a prefix", "prefix [FROM start] [COUNT count:int]",
     VERSIONS_OP(OP_VERSIONS_KEYS), .reach = REACH_PREFIX, .permitted_as = "vlist"},
    {"versions|get", -5, READ | STRING, OF_KEY(KEYS_RO_ACCESS, encode_get), "O(log N) in the versions of the key",
     "Return what a key was at a revision or time", "key " TARGET, VERSIONS_OP(OP_VERSIONS_GET),
     .permitted_as = "vget"},
    {"versions|diff", -5, READ | KEYSPACE, OF_PREFIX(encode_diff),
     "O(N) in the keys with the prefix that have versions",
     "Return how the keys with a prefix differ from an earlier moment",
     "prefix " TARGET " [FROM start] [COUNT count:int]", VERSIONS_OP(OP_VERSIONS_DIFF), .reach = REACH_PREFIX,
     .permitted_as = "vget"},
    {"versions|revert", -3, WRITE | OOM | STRING, OF_KEY(KEYS_RW_ACCESS_UPDATE, encode_revert),
     "O(N) in the versions of the key", "Return a key to an earlier state",
     "key [REVISION revision:int | TIME unix-milliseconds:time | AGO milliseconds:int] [IFVER version:int] [DRYRUN]",
     VERSIONS_OP(OP_VERSIONS_REVERT), .permitted_as = "vset"},
    {"versions|revertprefix", -5, WRITE | OOM | STRING, OF_PREFIX(encode_revert_prefix),
     "O(N) in the keys with the prefix that have versions",
     "Atomically return the keys with a prefix to an earlier state",
     "prefix " TARGET " [UNCHANGED revision:int] [SKIP]", VERSIONS_OP(OP_VERSIONS_REVERTPREFIX), .reach = REACH_PREFIX,
     .permitted_as = "vset"},
    {"versions|erase", 3, MANAGES, OF_KEY(KEYS_RW_DELETE, encode_arguments), "O(N) in the versions of the key",
     "Delete the versions of a key", "key", VERSIONS_OP(OP_VERSIONS_ERASE)},
    {"versions|load", -3, WRITE | OOM | ADMIN | ROW_NO_MULTI, OF_KEY(KEYS_RW_INSERT, encode_load),
     "O(N) in the number of versions", "Add the versions of a key from an export",
     "key [revision:int time:int user address client event type value ttl:int flags:int]...",
     VERSIONS_OP(OP_VERSIONS_LOAD)},
    {"versions|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "generic", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_FIFTH},
    {NULL},
};
