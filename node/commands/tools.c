/* tools.c - MEMORY, FUNCTION, MODULE: what monitoring asks a Redis for, answered as far as it means
 * something here. */
#include "node/dispatch/table.h"
#include "node/monitor/info.h"
#include "node/logging/log.h"
#include "node/member/node.h"
#include "node/dispatch/reply.h"
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>

void run_memory_doctor(struct call *call)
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

void run_memory_purge(struct call *call)
{
    malloc_trim(0);
    resp_ok(call->out);
}

void run_memory_malloc_stats(struct call *call)
{
    struct mallinfo2 m = mallinfo2();
    char text[256];
    int len = snprintf(text, sizeof text, "arena %zu\nmapped %zu\nin use %zu\nfree %zu\n", m.arena, m.hblkhd,
                       m.uordblks, m.fordblks);
    resp_verbatim(call->out, call->proto, text, (size_t)len);
}

void run_memory_stats(struct call *call)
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

void run_memory_help(struct call *call)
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

/* ---- FUNCTION: there are none, and test suites begin by flushing them ---- */

void run_function_flush(struct call *call)
{
    if (call->n > 3)
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
    else if (call->n == 3 && !arg_is(&call->args[2], "sync") && !arg_is(&call->args[2], "async"))
        resp_error(call->out, REPLY_FUNCTION_FLUSH);
    else
        resp_ok(call->out);
}

void run_function_list(struct call *call)
{
    resp_array(call->out, 0);
}

static void put_zero(struct call *call, const char *name)
{
    resp_text(call->out, name);
    resp_int(call->out, 0);
}

void run_function_stats(struct call *call)
{
    resp_map(call->out, call->proto, 2);
    resp_text(call->out, "running_script");
    resp_nil(call->out, call->proto);
    resp_text(call->out, "engines");
    resp_map(call->out, call->proto, 1);
    resp_text(call->out, "LUA");
    resp_map(call->out, call->proto, 2);
    put_zero(call, "libraries_count");
    put_zero(call, "functions_count");
}

void run_function_help(struct call *call)
{
    static const char *const lines[] = {
        "FLUSH [ASYNC|SYNC]",
        "    Return OK: there are no functions.",
        "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
        "    Return an empty list.",
        "STATS",
        "    Return that no function runs.",
        NULL,
    };
    reply_help(call->out, "FUNCTION", lines);
}

void run_module_list(struct call *call)
{
    resp_array(call->out, 0);
}
