/* scrub.c - SCRUB: have this node look at all of its state file now, and hear what it found. */
#include "node/server/commands/commands_internal.h"
#include "node/server/member/node.h"
#include "node/server/guards/scrubber.h"
#include <inttypes.h>
#include <stdio.h>

static void put_hash(struct buf *out, uint64_t hash)
{
    char text[17];
    snprintf(text, sizeof text, "%016" PRIx64, hash);
    resp_text(out, text);
}

static void put_number(struct buf *out, const char *name, int64_t n)
{
    resp_text(out, name);
    resp_int(out, n);
}

static void put_report(struct call *call)
{
    static const char *const states[] = {"running", "sound", "damaged", "failed"};
    const struct scrubber *s = node_scrubber(call->node);
    struct scrub_report r = {0};
    bool any = scrubber_report(s, &r);
    bool ended = any && r.state != SCRUB_RUNNING;
    resp_map(call->out, call->proto, 8);
    resp_text(call->out, "state");
    resp_text(call->out, any ? states[r.state] : "never");
    put_number(call->out, "rows", (int64_t)r.rows);
    put_number(call->out, "of", (int64_t)r.of);
    put_number(call->out, "index", (int64_t)r.applied);
    resp_text(call->out, "hash");
    put_hash(call->out, r.hash);
    put_number(call->out, "took_ms", (int64_t)r.took_ms);
    put_number(call->out, "ago_ms", ended ? (int64_t)(node_now_ms(call->node) - s->ended_ms) : -1);
    resp_text(call->out, "error");
    resp_text(call->out, r.error);
}

static void run_scrub_start(struct call *call)
{
    if (node_scrub(call->node))
        put_report(call);
    else
        resp_error(call->out, "TRYAGAIN cannot start a scrub: this node is installing a snapshot or is out of memory");
}

static void run_scrub_status(struct call *call)
{
    put_report(call);
}

const struct command_row scrub_commands[] = {
    {"scrub", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "7.2.0", "depends on the subcommand",
     "Check this node's state file for corruption"},
    {"scrub|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {"scrub|start", 2, ADMIN | ROW_NO_MULTI | ROW_STALE, NO_KEYS, LOCAL(run_scrub_start), "server", "7.2.0",
     "O(N) in the size of the data, in the background", "Start verifying this node's state file in the background"},
    {"scrub|status", 2, ANYTIME, NO_KEYS, LOCAL(run_scrub_status), "server", "7.2.0", "O(1)",
     "Return the progress or result of the latest scrub"},
    {NULL},
};
