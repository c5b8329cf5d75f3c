/* stream_groups.c - the commands that manage and inspect consumer groups, and XINFO. XREADGROUP is in streams.c. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/stream_args.h"

#define SUBCOMMAND_SHOWN_MAX 128
#define XAUTOCLAIM_COUNT_DEFAULT 100
#define XAUTOCLAIM_COUNT_MAX (INT64_MAX / 16)
#define XINFO_COUNT_DEFAULT 10

static int refuse_subcommand(struct encoding *e, const char *container)
{
    int len = e->argv[1].len < SUBCOMMAND_SHOWN_MAX ? (int)e->argv[1].len : SUBCOMMAND_SHOWN_MAX;
    return encode_refuse(e, REPLY_STREAM_SUBCOMMAND, len, (const char *)e->argv[1].base, container);
}

/* ---- XGROUP ---- */

/* CREATE and SETID: appends ENTRIESREAD and MKSTREAM. */
static int encode_position(struct encoding *e, enum command_op op, size_t argc_max)
{
    int64_t entries_read = -1;
    bool mkstream = false;
    for (size_t i = 5; i < e->argc; i++) {
        if (op == OP_XGROUP_CREATE && arg_is(&e->argv[i], "mkstream"))
            mkstream = true;
        else if (!arg_is(&e->argv[i], "entriesread") || !encoding_has_next(e, i))
            return refuse_subcommand(e, "XGROUP");
        else if (!arg_int(&e->argv[++i], &entries_read))
            return encode_refuse(e, REPLY_NOT_INTEGER);
        else if (entries_read < -1)
            return encode_refuse(e, REPLY_STREAM_ENTRIES_READ);
    }
    if (e->argc > argc_max)
        return refuse_subcommand(e, "XGROUP");
    encode_num(e, entries_read);
    encode_num(e, mkstream);
    return encode_args(e, op, 2, 3);
}

static int encode_xgroup_create(struct encoding *e)
{
    return encode_position(e, OP_XGROUP_CREATE, 8);
}

static int encode_xgroup_setid(struct encoding *e)
{
    return encode_position(e, OP_XGROUP_SETID, 7);
}

static int encode_xgroup_destroy(struct encoding *e)
{
    return encode_args(e, OP_XGROUP_DESTROY, 2, 2);
}

static int encode_xgroup_createconsumer(struct encoding *e)
{
    encode_num(e, encoding_stream_wall_ms(e));
    return encode_args(e, OP_XGROUP_CREATECONSUMER, 2, 3);
}

static int encode_xgroup_delconsumer(struct encoding *e)
{
    return encode_args(e, OP_XGROUP_DELCONSUMER, 2, 3);
}

/* ---- Pending entries ---- */

static int encode_xpending(struct encoding *e)
{
    int64_t min_idle_ms = 0, count;
    if (e->argc == 3)
        return encode_args(e, OP_XPENDING_SUMMARY, 1, 2);
    if (e->argc < 6 || e->argc > 9)
        return encode_refuse(e, REPLY_SYNTAX);
    bool has_idle = arg_is(&e->argv[3], "idle");
    size_t at = has_idle ? 5 : 3;
    if (has_idle && !arg_int(&e->argv[4], &min_idle_ms))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (at + 3 > e->argc)
        return encode_refuse(e, REPLY_SYNTAX);
    if (!arg_int(&e->argv[at + 2], &count))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (encode_stream_start(e, at) != 0 || encode_stream_end(e, at + 1) != 0)
        return -1;
    encode_num(e, count > 0 ? count : 0);
    encode_num(e, min_idle_ms);
    encode_arg(e, e->argv[1]);
    encode_arg(e, e->argv[2]);
    if (at + 3 < e->argc)
        encode_arg(e, e->argv[at + 3]);
    return encode_op(e, OP_XPENDING_RANGE);
}

static int encode_xclaim(struct encoding *e)
{
    encode_num(e, encoding_stream_wall_ms(e));
    return encode_args(e, OP_XCLAIM, 1, e->argc - 1);
}

static int encode_xautoclaim(struct encoding *e)
{
    int64_t min_idle_ms, count = XAUTOCLAIM_COUNT_DEFAULT;
    bool just_id = false;
    if (!arg_int(&e->argv[4], &min_idle_ms))
        return encode_refuse(e, REPLY_STREAM_AUTOCLAIM_IDLE);
    encode_num(e, min_idle_ms);
    if (encode_stream_start(e, 5) != 0)
        return -1;
    for (size_t i = 6; i < e->argc; i++) {
        if (arg_is(&e->argv[i], "justid"))
            just_id = true;
        else if (!arg_is(&e->argv[i], "count") || !encoding_has_next(e, i))
            return encode_refuse(e, REPLY_SYNTAX);
        else if (!arg_int(&e->argv[++i], &count) || count < 1 || count > XAUTOCLAIM_COUNT_MAX)
            return encode_refuse(e, REPLY_STREAM_AUTOCLAIM_COUNT);
    }
    encode_num(e, count);
    encode_num(e, just_id);
    encode_num(e, encoding_stream_wall_ms(e));
    return encode_args(e, OP_XAUTOCLAIM, 1, 3);
}

/* ---- XINFO ---- */

static int encode_xinfo_stream(struct encoding *e)
{
    int64_t count = XINFO_COUNT_DEFAULT;
    if (e->argc == 3)
        return encode_args(e, OP_XINFO_STREAM, 2, 1);
    if (!arg_is(&e->argv[3], "full") || (e->argc != 4 && (e->argc != 6 || !arg_is(&e->argv[4], "count"))))
        return refuse_subcommand(e, "XINFO");
    if (e->argc == 6 && !arg_int(&e->argv[5], &count))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    encode_num(e, count >= 0 ? count : XINFO_COUNT_DEFAULT);
    return encode_args(e, OP_XINFO_FULL, 2, 1);
}

static int encode_xinfo_groups(struct encoding *e)
{
    return encode_args(e, OP_XINFO_GROUPS, 2, 1);
}

static int encode_xinfo_consumers(struct encoding *e)
{
    return encode_args(e, OP_XINFO_CONSUMERS, 2, 2);
}

#define SECOND_KEY(use) 2, 2, 1, use /* It follows the subcommand. */

const struct command_row stream_groups_commands[] = {
    {"xack", -4, WRITE | FAST | STREAM, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_as_is), "stream", "5.0.0",
     "O(log N) for each ID", "Acknowledge entries that a group has delivered", "key group id...", .level = LEVEL_THIRD,
     .op = OP_XACK},
    {"xpending", -3, READ | STREAM, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_xpending), "stream", "5.0.0",
     "O(log N) for each entry inspected, or for each consumer in the summary",
     "Return the delivered but unacknowledged entries of a group",
     "key group [[IDLE min-idle-time:int] start end count:int [consumer]]", .level = LEVEL_THIRD},
    {"xclaim", -6, WRITE | FAST | STREAM, ONE_KEY(KEYS_RW_UPDATE), DATA(encode_xclaim), "stream", "5.0.0",
     "O(log N) for each ID", "Transfer pending entries to a consumer",
     "key group consumer min-idle-time:int id... [IDLE milliseconds:int] [TIME unix-milliseconds:time] "
     "[RETRYCOUNT count:int] [FORCE] [JUSTID] [LASTID last-id]",
     .level = LEVEL_THIRD},
    {"xautoclaim", -6, WRITE | FAST | STREAM, ONE_KEY(KEYS_RW_DELETE), DATA(encode_xautoclaim), "stream", "6.2.0",
     "O(log N) for each entry inspected", "Find idle pending entries and transfer them to a consumer",
     "key group consumer min-idle-time:int start [COUNT count:int] [JUSTID]", .level = LEVEL_THIRD},
    {"xgroup", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "stream", "5.0.0", "depends on the subcommand",
     "Manage the consumer groups of a stream", .level = LEVEL_THIRD},
    {"xgroup|create", -5, WRITE | OOM | STREAM, SECOND_KEY(KEYS_RW_INSERT), DATA(encode_xgroup_create), "stream",
     "5.0.0", "O(log N) in the number of groups and pending entries", "Create a consumer group",
     "key group (id | $) [MKSTREAM] [ENTRIESREAD entries-read:int]", .level = LEVEL_THIRD},
    {"xgroup|createconsumer", 5, WRITE | OOM | STREAM, SECOND_KEY(KEYS_RW_INSERT), DATA(encode_xgroup_createconsumer),
     "stream", "6.2.0", "O(log N) in the number of consumers and pending entries", "Add a consumer to a group",
     "key group consumer", .level = LEVEL_THIRD},
    {"xgroup|delconsumer", 5, WRITE | STREAM, SECOND_KEY(KEYS_RW_DELETE), DATA(encode_xgroup_delconsumer), "stream",
     "5.0.0", "O(log N) for each pending entry of the consumer", "Delete a consumer and its pending entries",
     "key group consumer", .level = LEVEL_THIRD},
    {"xgroup|destroy", 4, WRITE | STREAM, SECOND_KEY(KEYS_RW_DELETE), DATA(encode_xgroup_destroy), "stream", "5.0.0",
     "O(log N) in the number of groups and pending entries", "Delete a group with its consumers and pending entries",
     "key group", .level = LEVEL_THIRD},
    {"xgroup|help", 2, ANYTIME | STREAM, NO_KEYS, LOCAL(run_help), "stream", "5.0.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {"xgroup|setid", -5, WRITE | STREAM, SECOND_KEY(KEYS_RW_UPDATE), DATA(encode_xgroup_setid), "stream", "5.0.0",
     "O(log N) in the number of groups and pending entries", "Set the last delivered ID of a group",
     "key group (id | $) [ENTRIESREAD entries-read:int]", .level = LEVEL_THIRD},
    {"xinfo", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "stream", "5.0.0", "depends on the subcommand",
     "Inspect a stream, its groups and their consumers", .level = LEVEL_THIRD},
    {"xinfo|consumers", 4, READ | STREAM, SECOND_KEY(KEYS_RO_ACCESS), DATA(encode_xinfo_consumers), "stream", "5.0.0",
     "O(log N) for each consumer", "List the consumers of a group", "key group", .level = LEVEL_THIRD},
    {"xinfo|groups", 3, READ | STREAM, SECOND_KEY(KEYS_RO_ACCESS), DATA(encode_xinfo_groups), "stream", "5.0.0",
     "O(log N) for each group", "List the consumer groups of a stream", "key", .level = LEVEL_THIRD},
    {"xinfo|help", 2, ANYTIME | STREAM, NO_KEYS, LOCAL(run_help), "stream", "5.0.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {"xinfo|stream", -3, READ | STREAM, SECOND_KEY(KEYS_RO_ACCESS), DATA(encode_xinfo_stream), "stream", "5.0.0",
     "O(log N), or O(log N) for each item returned with FULL", "Describe a stream", "key [FULL [COUNT count:int]]",
     .level = LEVEL_THIRD},
    {NULL},
};
