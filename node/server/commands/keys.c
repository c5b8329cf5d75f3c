/* keys.c - commands about keys, whatever their values. */
#include "node/server/commands/commands_internal.h"

static int encode_renamenx(struct encoding *e)
{
    e->flags = CMD_NX;
    return encode_args(e, OP_RENAME, 1, 2);
}

static int read_database(struct encoding *e, const struct bytes *arg, const char *no_number, unsigned *ret)
{
    int64_t database;
    *ret = 0;
    if (!arg_int(arg, &database))
        return encode_refuse(e, "%s", no_number);
    if (database != (int32_t)database && e->level >= LEVEL_THIRD)
        return encode_refuse(e, "%s", strcmp(no_number, REPLY_NOT_INTEGER) == 0 ? REPLY_INT_RANGE : no_number);
    if (database < 0 || database >= DATABASES || (database != 0 && !encoding_has_level(e, LEVEL_DATABASES)))
        return encode_refuse(e, REPLY_DB_INDEX);
    *ret = (unsigned)database;
    return 0;
}

/* The command is about the keys of that database, and is told where it comes from. */
static void turn_to(struct encoding *e, unsigned database)
{
    encode_num(e, e->database);
    e->database = database;
}

static int encode_copy(struct encoding *e)
{
    unsigned database = e->database;
    for (size_t i = 3; i < e->argc; i++) {
        if (arg_is(&e->argv[i], "replace")) {
            e->flags = CMD_XX;
        } else if (arg_is(&e->argv[i], "db") && encoding_has_next(e, i)) {
            if (read_database(e, &e->argv[++i], REPLY_NOT_INTEGER, &database) != 0)
                return -1;
        } else {
            return encode_refuse(e, REPLY_SYNTAX);
        }
    }
    const struct bytes *from = &e->argv[1], *to = &e->argv[2];
    if (database != e->database)
        turn_to(e, database);
    else if (from->len == to->len && memcmp(from->base, to->base, to->len) == 0)
        return encode_refuse(e, REPLY_SAME_OBJECT);
    return encode_args(e, OP_COPY, 1, 2);
}

static int encode_move(struct encoding *e)
{
    unsigned database;
    if (read_database(e, &e->argv[2], REPLY_NOT_INTEGER, &database) != 0)
        return -1;
    if (database == e->database)
        return encode_refuse(e, REPLY_SAME_OBJECT);
    turn_to(e, database);
    return encode_key(e, OP_MOVE);
}

static int encode_swapdb(struct encoding *e)
{
    unsigned first, second;
    if (read_database(e, &e->argv[1], REPLY_DB_FIRST, &first) != 0 ||
        read_database(e, &e->argv[2], REPLY_DB_SECOND, &second) != 0)
        return -1;
    encode_num(e, first);
    encode_num(e, second);
    e->database = first > second ? first : second;
    return encode_op(e, OP_SWAPDB);
}

static int encode_scan(struct encoding *e)
{
    int64_t type = -1;
    if (encode_scan_options(e, 1, &e->few[0], &type) != 0)
        return -1;
    encode_num(e, type);
    e->op = OP_SCAN;
    e->args = e->few;
    e->n_args = 1;
    return 0;
}

static int encode_randomkey(struct encoding *e)
{
    encode_num(e, encoding_chance(e));
    return encode_op(e, OP_RANDOMKEY);
}

static int encode_dbsize(struct encoding *e)
{
    return encode_op(e, OP_DBSIZE);
}

static int encode_flush(struct encoding *e)
{
    bool known = e->argc == 2 && (arg_is(&e->argv[1], "async") || arg_is(&e->argv[1], "sync"));
    if (e->argc > 1 && !known)
        return encode_refuse(e, REPLY_SYNTAX);
    e->flags = e->row->name[5] == 'd' ? CMD_XX : 0; /* FLUSHDB */
    return encode_op(e, OP_FLUSHALL);
}

static int object(struct encoding *e, int64_t what)
{
    encode_num(e, what);
    return encode_args(e, OP_OBJECT, 2, 1);
}

static int encode_object_encoding(struct encoding *e)
{
    return object(e, 0);
}

static int encode_object_refcount(struct encoding *e)
{
    return object(e, 1);
}

static int encode_object_idletime(struct encoding *e)
{
    return object(e, 2);
}

static int encode_object_freq(struct encoding *e)
{
    return object(e, 3);
}

const struct command_row keys_commands[] = {
    {"del", -2, WRITE | KEYSPACE, ALL_KEYS(KEYS_RM_DELETE), DATA(encode_as_is), "generic", "1.0.0",
     "O(N) in the number of keys", "Delete keys", "key...", .op = OP_DEL},
    {"unlink", -2, WRITE | FAST | KEYSPACE, ALL_KEYS(KEYS_RM_DELETE), DATA(encode_as_is), "generic", "4.0.0",
     "O(N) in the number of keys", "Delete keys (same as DEL)", "key...", .op = OP_DEL},
    {"exists", -2, READ | FAST | KEYSPACE | ROW_LOOKS_UP, ALL_KEYS(KEYS_RO), DATA(encode_as_is), "generic", "1.0.0",
     "O(N) in the number of keys", "Count how many of the given keys exist", "key...", .op = OP_EXISTS},
    {"touch", -2, READ | FAST | KEYSPACE, ALL_KEYS(KEYS_RO), DATA(encode_as_is), "generic", "3.2.1",
     "O(N) in the number of keys", "Count how many of the given keys exist (same as EXISTS)", "key...",
     .op = OP_EXISTS},
    {"type", 2, READ | FAST | KEYSPACE, ONE_KEY(KEYS_RO), DATA(encode_as_is), "generic", "1.0.0", "O(1)",
     "Return the data type of a key", "key", .op = OP_TYPE},
    {"rename", 3, WRITE | KEYSPACE, 1, 2, 1, KEYS_RW_ACCESS_DELETE, DATA(encode_as_is), "generic", "1.0.0", "O(1)",
     "Rename a key", "key newkey:key", .reach = REACH_TARGET, .op = OP_RENAME},
    {"renamenx", 3, WRITE | FAST | KEYSPACE, 1, 2, 1, KEYS_RW_ACCESS_DELETE, DATA(encode_renamenx), "generic", "1.0.0",
     "O(1)", "Rename a key only if the new name is unused", "key newkey:key", .reach = REACH_TARGET},
    {"copy", -3, WRITE | OOM | KEYSPACE, 1, 2, 1, KEYS_RO_ACCESS, DATA(encode_copy), "generic", "6.2.0",
     "O(N) in the length of the value", "Copy a value to another key",
     "source:key destination:key [DB database:int] [REPLACE]", .reach = REACH_TARGET},
    {"move", 3, WRITE | FAST | KEYSPACE, ONE_KEY(KEYS_RW_ACCESS_DELETE), DATA(encode_move), "generic", "1.0.0", "O(1)",
     "Move a key to another database", "key database:int", .level = LEVEL_DATABASES},
    {"keys", 2, READ | KEYSPACE | ROW_DANGEROUS, NO_KEYS, DATA(encode_as_is), "generic", "1.0.0",
     "O(N) in the number of keys with the pattern's literal prefix", "List the keys that match a pattern", "pattern",
     .op = OP_KEYS},
    {"scan", -2, READ | KEYSPACE, NO_KEYS, DATA(encode_scan), "generic", "2.8.0", "O(1) per call",
     "Iterate over the keys of the database with a cursor", "cursor:int [MATCH pattern] [COUNT count:int] [TYPE type]"},
    {"randomkey", 1, READ | KEYSPACE, NO_KEYS, DATA(encode_randomkey), "generic", "1.0.0", "O(1)",
     "Return the name of a random key"},
    {"dbsize", 1, READ | FAST | KEYSPACE, NO_KEYS, DATA(encode_dbsize), "server", "1.0.0", "O(1)",
     "Count the keys in the current database"},
    {"flushdb", -1, WRITE | KEYSPACE | ROW_DANGEROUS | ROW_AUDITED, NO_KEYS, DATA(encode_flush), "server", "1.0.0",
     "O(N) in the total number of keys", "Delete every key in the current database", "[ASYNC | SYNC]",
     .reach = REACH_ALL_KEYS},
    {"flushall", -1, WRITE | KEYSPACE | ROW_DANGEROUS | ROW_AUDITED, NO_KEYS, DATA(encode_flush), "server", "1.0.0",
     "O(N) in the total number of keys", "Delete every key in every database", "[ASYNC | SYNC]",
     .reach = REACH_ALL_KEYS},
    {"swapdb", 3, WRITE | FAST | KEYSPACE | ROW_DANGEROUS | ROW_AUDITED, NO_KEYS, DATA(encode_swapdb), "server",
     "4.0.0", "O(1)", "Exchange the contents of two databases atomically", "database1:int database2:int",
     .level = LEVEL_DATABASES, .reach = REACH_ALL_KEYS},
    {"object", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "generic", "2.2.3", "depends on the subcommand",
     "Inspect how a value is stored"},
    {"object|encoding", 3, READ | KEYSPACE, 2, 2, 1, KEYS_RO, DATA(encode_object_encoding), "generic", "2.2.3", "O(1)",
     "Return the name that Redis would use for a value's encoding", "key"},
    {"object|freq", 3, READ | KEYSPACE, 2, 2, 1, KEYS_RO, DATA(encode_object_freq), "generic", "4.0.0", "O(1)",
     "Return 0, because Holdfast does not count accesses", "key"},
    {"object|idletime", 3, READ | KEYSPACE, 2, 2, 1, KEYS_RO, DATA(encode_object_idletime), "generic", "2.2.3", "O(1)",
     "Return 0, because Holdfast does not record access times", "key"},
    {"object|refcount", 3, READ | KEYSPACE, 2, 2, 1, KEYS_RO, DATA(encode_object_refcount), "generic", "2.2.3", "O(1)",
     "Return 1, because Holdfast does not share values between keys", "key"},
    {"object|help", 2, ANYTIME | KEYSPACE, NO_KEYS, LOCAL(run_help), "generic", "6.2.0", "O(1)",
     "List the subcommands"},
    {NULL},
};
