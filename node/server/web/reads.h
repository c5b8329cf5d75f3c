/* reads.h - a batch of commands from the key browser, and its replies. Only the read commands of a fixed list are
 * accepted, and none of them blocks. */
#pragma once
#include "node/server/conn/conn.h"

#define READS_COMMANDS_MAX 256
#define READS_REPLY_BYTES_MAX ((size_t)16 << 20) /* All replies of a batch together. */

struct reads {
    size_t n, n_answered;
    bool is_scan[READS_COMMANDS_MAX];
    struct buf replies;
};

/* Checks the RESP commands in body, and appends them to out. Returns NULL, or a RESP error that rejects the batch. */
const char *reads_init(struct reads *r, struct bytes body, struct buf *out);
/* Takes the next reply from the user's connection. A reply that exceeds the limit is replaced by a TOOLARGE error. */
void reads_add_reply(struct reads *r, struct conn *c, struct bytes reply);
void reads_release(struct reads *r);
