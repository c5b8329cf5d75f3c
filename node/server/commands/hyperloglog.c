/* hyperloglog.c - the encoders of the HyperLogLog commands. */
#include "node/server/commands/commands_internal.h"

const struct command_row hyperloglog_commands[] = {
    {"pfadd", -2, WRITE | OOM | FAST | HYPERLOGLOG, ONE_KEY(KEYS_RW_INSERT), DATA(encode_as_is), "hyperloglog", "2.8.9",
     "O(1) for each element", "Add elements to a HyperLogLog", "key [element...]", .level = LEVEL_THIRD,
     .op = OP_PFADD},
    {"pfcount", -2, READ | HYPERLOGLOG, ALL_KEYS(KEYS_RO_ACCESS), DATA(encode_as_is), "hyperloglog", "2.8.9",
     "O(N) in the number of keys", "Estimate the number of distinct elements that were added", "key...",
     .level = LEVEL_THIRD, .op = OP_PFCOUNT},
    {"pfmerge", -2, WRITE | OOM | HYPERLOGLOG, ALL_KEYS(KEYS_RW_ACCESS_INSERT), DATA(encode_as_is), "hyperloglog",
     "2.8.9", "O(N) in the number of keys", "Add the elements of other HyperLogLogs to one",
     "destination:key [source:key...]", .level = LEVEL_THIRD, .reach = REACH_STORE, .op = OP_PFMERGE},
    {NULL},
};
