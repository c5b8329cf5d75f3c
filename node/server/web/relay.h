/* relay.h - a batch of commands from the web UI, and its replies. Only the commands of two fixed lists are accepted:
 * reads, and actions, which change jobs and locks or revert keys. None of them blocks. */
#pragma once
#include "node/server/conn/conn.h"

#define RELAY_COMMANDS_MAX 256
#define RELAY_REPLY_BYTES_MAX ((size_t)16 << 20) /* All replies of a batch together. */

enum relay_kind { RELAY_READS, RELAY_ACTIONS };

struct relay {
    enum relay_kind kind;
    size_t n, n_answered;
    bool is_scan[RELAY_COMMANDS_MAX];
    struct buf replies;
};

/* Calls `each` for every command in the body of a request, until it returns a RESP error. Returns NULL or an error. */
const char *relay_each_command(struct bytes body, const char *(*each)(void *ctx, const struct bytes *args, size_t n),
                               void *ctx);
/* Checks the RESP commands in body, and appends them to out. Returns NULL, or a RESP error that rejects the batch. */
const char *relay_init(struct relay *r, enum relay_kind kind, struct bytes body, struct buf *out);
/* Takes the next reply from the user's connection. A reply that exceeds the limit is replaced by a TOOLARGE error. */
void relay_add_reply(struct relay *r, struct conn *c, struct bytes reply);
void relay_release(struct relay *r);
