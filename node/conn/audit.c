/* audit.c - the request is noted before it runs: it may end the node, or its client may not stay for the answer. Of
 * answers only refusals are quoted, since a token is an answer, too. */
#include "node/conn/audit.h"
#include "node/conn/conn_internal.h"
#include "node/dispatch/table.h"
#include "node/logging/log.h"
#include "node/member/node.h"
#include <inttypes.h>
#include <stdio.h>

#define AUDIT_WORD_BYTES 200
#define AUDIT_WORDS_BYTES 1200
#define FRAME_WORDS 3 /* ONCE session serial, GUARD name token; */
#define ACK_WORDS 2   /* and ACK n. */

/* What stands in its frames, if it has any. NULL: no command. */
static const struct command_row *innermost(const struct command_row *row, const struct bytes *args, size_t n)
{
    size_t at = 0;
    while (row != NULL && (row->flags & ROW_FRAMED) != 0) {
        at += FRAME_WORDS;
        at += at < n && arg_is(&args[at], "ack") ? ACK_WORDS : 0;
        row = at < n ? commands_find(args[at].base, args[at].len) : NULL;
    }
    if (row != NULL && (row->flags & ROW_CONTAINER) != 0 && at + 1 < n)
        return commands_find_sub(row, args[at + 1].base, args[at + 1].len);
    return row;
}

bool audit_wants(struct conn *c, const struct command_row *row)
{
    c->audit.in_transaction &= c->tx.queueing;
    row = innermost(row, c->parser.args, c->parser.n_args);
    return row != NULL && (row->flags & (ROW_AUDITED | (c->audit.in_transaction ? ROW_TX_NOW : 0))) != 0;
}

static bool precedes_secret(const struct bytes *word)
{
    static const char *const words[] = {"join", "join_token", "join-token", "requirepass", "masterauth"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (arg_is(word, words[i]))
            return true;
    return false;
}

static const char *name_of(const struct conn *c)
{
    return c->facts.name[0] != '\0' ? c->facts.name : "no name";
}

void audit_request(struct conn *c)
{
    char words[AUDIT_WORDS_BYTES] = "", database[32] = "";
    struct node_status status;
    if (c->audit.awaits_answer)
        return; /* It was held back, and comes again. */
    for (size_t i = 0, len = 0; i < c->parser.n_args && len < sizeof words; i++) {
        struct bytes word =
            i > 0 && precedes_secret(&c->parser.args[i - 1]) ? bytes_of_text("(secret)") : c->parser.args[i];
        len +=
            (size_t)snprintf(words + len, sizeof words - len, " %.*s",
                             (int)(word.len < AUDIT_WORD_BYTES ? word.len : AUDIT_WORD_BYTES), (const char *)word.base);
    }
    if (c->facts.database != 0)
        snprintf(database, sizeof database, " in database %u", c->facts.database);
    node_status(c->node, &status);
    log_write(LOG_AUDIT, "client %s (%s) asks after index %" PRIu64 "%s:%s", c->facts.address, name_of(c),
              status.applied_index, database, words);
    c->audit = (struct audit){.awaits_answer = !arg_is(&c->parser.args[0], "audit"), .in_transaction = c->tx.queueing};
}

static bool begins(const char *reply, size_t len, const char *with)
{
    return len >= strlen(with) && memcmp(reply, with, strlen(with)) == 0;
}

void audit_reply(struct conn *c, const char *reply, size_t len)
{
    struct bytes words = bytes_of_text("done");
    if (reply[0] == '>')
        return; /* A message for a subscriber. */
    if (reply[0] == '-' || begins(reply, len, "+QUEUED"))
        words = bytes_at(reply + 1, len - strlen("-\r\n"));
    else if (reply[0] == '_' || begins(reply, len, "*-1"))
        words = bytes_of_text("not done");
    c->audit.awaits_answer = false;
    log_write(LOG_AUDIT, "client %s (%s) is answered: %.*s", c->facts.address, name_of(c), (int)words.len,
              (const char *)words.base);
}
