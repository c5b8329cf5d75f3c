/* script_queries.c - runs the handlers of INFO and PUBSUB for a script, and converts their replies to outcomes. */
#include "node/resp/value.h"
#include "node/server/commands/commands.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/scripts.h"
#include "node/server/member/node.h"
#include "store/text/glob.h"
#include <string.h>

static void add_reply(struct outcome_buf *out, const struct resp_value *v)
{
    if (v->type == RESP_ARRAY) {
        outcome_array(out, (uint32_t)v->n);
        for (int64_t i = 0; i < v->n; i++)
            add_reply(out, &v->parts[i]);
    } else if (v->type == RESP_INT) {
        outcome_int(out, v->n);
    } else if (v->type == RESP_ERROR) {
        outcome_refusal(out, REFUSAL_SCRIPT, v->bytes, v->len);
    } else {
        outcome_bulk(out, v->bytes, v->len);
    }
}

void scripts_ask_node(void *server, struct bytes rights, const struct bytes *args, size_t n, struct outcome_buf *out)
{
    struct buf reply = {0};
    struct resp_value *value;
    size_t used;
    struct call call = {.server = server,
                        .node = server_node(server),
                        .row = commands_match(args, n),
                        .args = args,
                        .n = n,
                        .out = &reply,
                        .script_rights = rights,
                        .proto = 2};
    struct slice slice = node_long_slice(call.node);
    glob_use_slice(&slice);
    call.row->run(&call);
    glob_use_slice(NULL);
    if (slice.is_over) {
        reply.len = 0;
        resp_error(&reply, REPLY_LOCAL_TOO_SLOW);
    }
    if (!reply.failed && resp_value_parse(reply.text, reply.len, &used, &value) == RESP_VALUE_DONE) {
        add_reply(out, value);
        resp_value_free(value);
    } else {
        outcome_refusal(out, REFUSAL_SCRIPT, REPLY_NO_MEMORY, strlen(REPLY_NO_MEMORY));
    }
    buf_release(&reply);
}
