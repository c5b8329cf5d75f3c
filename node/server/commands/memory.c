/* memory.c - MEMORY: what monitoring asks a Redis for, answered as far as it means something here. */
#include "node/server/commands/commands_internal.h"
#include "node/server/member/status/status.h"
#include "node/settings/memory.h"
#include <inttypes.h>
#include <malloc.h>
#include <stdcountof.h>
#include <stdio.h>

static void run_memory_doctor(struct call *call)
{
    char text[256];
    struct node_status s;
    node_status(call->node, &s);
    int len = snprintf(text, sizeof text,
                       "This node has %zu bytes resident in memory. The row cache uses %" PRIu64
                       " bytes, of which %" PRIu64 " bytes are not yet written to the state file.\n",
                       memory_resident_bytes(), s.cache_bytes, s.dirty_bytes);
    resp_verbatim(call->out, call->proto, text, (size_t)len);
}

static void run_memory_purge(struct call *call)
{
    memory_trim();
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
        {"total.allocated", memory_resident_bytes()},
        {"keys.count", s.keys},
        {"dataset.bytes", s.cache_bytes},
        {"dataset.dirty.bytes", s.dirty_bytes},
        {"clients.normal", server_n_clients(call->server)},
    };
    resp_map(call->out, call->proto, countof(fields));
    for (size_t i = 0; i < countof(fields); i++) {
        resp_text(call->out, fields[i].name);
        resp_int(call->out, (int64_t)fields[i].n);
    }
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
    {"memory", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "4.0.0", "depends on the subcommand",
     "Inspect this node's memory use"},
    {"memory|doctor", 2, 0, NO_KEYS, LOCAL(run_memory_doctor), "server", "4.0.0", "O(1)",
     "Summarize this node's memory use in a sentence"},
    {"memory|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "4.0.0", "O(1)", "List the subcommands"},
    {"memory|malloc-stats", 2, 0, NO_KEYS, LOCAL(run_memory_malloc_stats), "server", "4.0.0", "O(1)",
     "Return the statistics of the memory allocator"},
    {"memory|purge", 2, 0, NO_KEYS, LOCAL(run_memory_purge), "server", "4.0.0", "O(N) in the free memory",
     "Return free memory to the operating system"},
    {"memory|stats", 2, 0, NO_KEYS, LOCAL(run_memory_stats), "server", "4.0.0", "O(1)",
     "Return this node's memory use as named numbers"},
    {"memory|usage", -3, READ, 2, 2, 1, KEYS_RO, DATA(encode_memory_usage), "server", "4.0.0", "O(1)",
     "Estimate the size of a key and its value in bytes", "key [SAMPLES count:int]"},
    {NULL},
};
