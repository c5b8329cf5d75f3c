/* audit.h - who asked for what, in this node's log: commands with ROW_AUDITED, and what came of them. Loop thread.
 *
 *     audit   client 10.0.0.9:51234 (ops@desk) asks after index 812: MEMBER REMOVE 3
 *     audit   client 10.0.0.9:51234 (ops@desk) is answered: done */
#pragma once
#include "node/conn/conn.h"

struct audit {
    bool awaits_answer;  /* The connection's next reply is to an audited request. */
    bool in_transaction; /* One was queued since MULTI. */
};

/* Is the request that the parser has found one to be noted? */
bool audit_wants(struct conn *c, const struct command_row *row);
/* Before it runs, with nothing unanswered. */
void audit_request(struct conn *c);
void audit_reply(struct conn *c, const char *reply, size_t len);
