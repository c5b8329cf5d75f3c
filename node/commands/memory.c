/* memory.c - MEMORY: what monitoring asks a Redis for, answered as far as it means something here. */
#include "node/commands/commands_internal.h"
#include "node/member/node.h"
#include "node/monitor/info.h"
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>

static void run_memory_doctor(struct call *call)
{
    char text[256];
    struct node_status s;
    node_status(call->node, &s);
    int len = snprintf(text, sizeof text,
                       "%zu bytes resident, %" PRIu64 " of them rows in the cache (%" PRIu64
                       " not yet in the state file). Nothing to complain about.\n",
                       info_resident_bytes(), s.cache_bytes, s.dirty_bytes);
    resp_verbatim(call->out, call->proto, text, (size_t)len);
}

static void run_memory_purge(struct call *call)
{
    malloc_trim(0);
    resp_ok(call->out);
}

static void run_memory_malloc_stats(struct call *call)
{
    struct mallinfo2 m = mallinfo2();
    char text[256];
    int len = snprintf(text, sizeof text, "arena %zu\nmapped %zu\nin use %zu\nfree %zu\n", m.arena, m.hblkhd,
                       m.uordblks, m.fordblks);
    resp_verbatim(call->out, call->proto, text, (size_t)len);
}

static void run_memory_stats(struct call *call)
{
    struct node_status s;
    node_status(call->node, &s);
    const struct {
        const char *name;
        uint64_t n;
    } fields[] = {
        {"total.allocated", info_resident_bytes()},
        {"keys.count", s.keys},
        {"dataset.bytes", s.cache_bytes},
        {"dataset.dirty.bytes", s.dirty_bytes},
        {"clients.normal", server_n_clients(call->server)},
    };
    resp_map(call->out, call->proto, sizeof fields / sizeof *fields);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        resp_text(call->out, fields[i].name);
        resp_int(call->out, (int64_t)fields[i].n);
    }
}

static void run_memory_help(struct call *call)
{
    static const char *const lines[] = {
        "DOCTOR",
        "    Say where memory is.",
        "MALLOC-STATS",
        "    Return what the allocator says of itself.",
        "PURGE",
        "    Give free memory back to the system.",
        "STATS",
        "    Return where memory is, as numbers.",
        "USAGE <key> [SAMPLES <count>]",
        "    Return the bytes a key takes.",
        NULL,
    };
    reply_help(call->out, "MEMORY", lines);
}

static int encode_memory_usage(struct encoding *e)
{
    int64_t samples;
    if (e->argc > 3 && (e->argc != 5 || !arg_is(&e->argv[3], "samples")))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 5 && !arg_int(&e->argv[4], &samples))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (e->argc == 5 && samples < 0)
        return encode_refuse(e, REPLY_SYNTAX);
    return encode_args(e, OP_MEMORY_USAGE, 2, 1);
}

const struct command_row memory_commands[] = {
    {"memory", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "4.0.0", "depends on the subcommand", "About memory"},
    {"memory|doctor", 2, 0, NO_KEYS, LOCAL(run_memory_doctor), "server", "4.0.0", "O(1)", "Is memory used well?"},
    {"memory|help", 2, ANYTIME, NO_KEYS, LOCAL(run_memory_help), "server", "4.0.0", "O(1)", "The subcommands"},
    {"memory|malloc-stats", 2, 0, NO_KEYS, LOCAL(run_memory_malloc_stats), "server", "4.0.0", "O(1)",
     "What the allocator says of itself"},
    {"memory|purge", 2, 0, NO_KEYS, LOCAL(run_memory_purge), "server", "4.0.0", "O(N) in the free memory",
     "Give free memory back to the system"},
    {"memory|stats", 2, 0, NO_KEYS, LOCAL(run_memory_stats), "server", "4.0.0", "O(1)", "Where memory is"},
    {"memory|usage", -3, READ, 2, 2, 1, KEYS_RO, DATA(encode_memory_usage), "server", "4.0.0", "O(1)",
     "Bytes a key takes"},
    {NULL},
};
