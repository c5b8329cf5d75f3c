/* info.c - INFO. Its sections are in node/server/monitor/info.c. */
#include "node/server/commands/commands_internal.h"
#include "node/server/monitor/info.h"

static void run_info(struct call *call)
{
    struct buf text = {0};
    bool as_sentinel = call->facts != NULL && call->facts->sentinel_mode == SENTINEL_MODE_ON;
    info_write(call->server, as_sentinel, call->args + 1, call->n - 1, &text);
    if (text.failed)
        resp_error(call->out, REPLY_NO_MEMORY);
    else
        resp_verbatim(call->out, call->proto, text.text, text.len);
    buf_release(&text);
}

const struct command_row info_commands[] = {
    {"info", -1, ANYTIME | ROW_DANGEROUS, NO_KEYS, LOCAL(run_info), "server", "1.0.0", "O(1)",
     "Return status fields and counters of this node and its cluster", "[section...]"},
    {NULL},
};
