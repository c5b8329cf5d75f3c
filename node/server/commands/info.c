/* info.c - INFO. Its sections are in node/server/monitor/info.c. */
#include "node/server/commands/commands_internal.h"
#include "node/server/monitor/info.h"
#include "store/codec/user.h"
#include <ctype.h>

/* With expose_job_names, the lines queue_<n> name the queues of all users. */
static void drop_queue_names(struct buf *text)
{
    size_t kept = 0, head = strlen("queue_");
    for (size_t at = 0, len; at < text->len; at += len) {
        const uint8_t *line = text->base + at, *end = memchr(line, '\n', text->len - at);
        len = end != NULL ? (size_t)(end - line) + 1 : text->len - at;
        if (len > head && bytes_begin(bytes_at(line, len), "queue_") && isdigit(line[head]))
            continue;
        memmove(text->base + kept, line, len);
        kept += len;
    }
    text->len = kept;
}

static void run_info(struct call *call)
{
    struct buf text = {0};
    bool as_sentinel = call->facts != NULL && call->facts->sentinel_mode == SENTINEL_MODE_ON;
    info_write(call->server, as_sentinel, call->args + 1, call->n - 1, &text);
    if (user_hides_names(call_rights(call)) && !user_may_read_all(call_rights(call)))
        drop_queue_names(&text);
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
