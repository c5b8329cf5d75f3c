/* hyperloglog.c - the encoders of the HyperLogLog commands. */
#include "node/server/commands/commands_internal.h"

static int encode_pfadd(struct encoding *e)
{
    return encode_args(e, OP_PFADD, 1, e->argc - 1);
}

static int encode_pfcount(struct encoding *e)
{
    return encode_args(e, OP_PFCOUNT, 1, e->argc - 1);
}

static int encode_pfmerge(struct encoding *e)
{
    return encode_args(e, OP_PFMERGE, 1, e->argc - 1);
}

const struct command_row hyperloglog_commands[] = {
    {"pfadd", -2, WRITE | OOM | FAST | HYPERLOGLOG, ONE_KEY(KEYS_RW_INSERT), DATA(encode_pfadd), "hyperloglog", "2.8.9",
     "O(1) for each element", "Add elements to a HyperLogLog", "key [element...]", .level = LEVEL_THIRD},
    {"pfcount", -2, READ | HYPERLOGLOG, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_pfcount), "hyperloglog", "2.8.9",
     "O(N) in the number of keys", "Estimate the number of distinct elements that were added", "key...",
     .level = LEVEL_THIRD},
    {"pfmerge", -2, WRITE | OOM | HYPERLOGLOG, ALL_KEYS(KEYS_RW_ACCESS_INSERT), DATA(encode_pfmerge), "hyperloglog",
     "2.8.9", "O(N) in the number of keys", "Add the elements of other HyperLogLogs to one",
     "destination:key [source:key...]", .level = LEVEL_THIRD, .reach = REACH_STORE},
    {NULL},
};
