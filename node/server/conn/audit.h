/* audit.h - who asked for what, in this node's log: commands with ROW_AUDITED, and what came of them. With the
 * setting audit_file the same as JSON, and logins and refusals besides. Loop thread.
 *
 *     audit   client 10.0.0.9:51234 (ops@desk) asks after index 812: MEMBER REMOVE 3
 *     audit   client 10.0.0.9:51234 (ops@desk) is answered: done */
#pragma once
#include "node/server/conn/conn.h"

struct audit {
    bool awaits_answer;  /* The connection's next reply is to an audited request. */
    bool is_secret;      /* An error would quote its words. */
    bool has_data;       /* It is an ordinary write, from the web UI. */
    bool in_transaction; /* One was queued since MULTI. */
};

/* Is the request that the parser has found one to be noted? Every write of the web UI is. */
bool audit_wants(struct conn *c, const struct command_row *row);
/* Before it runs, with nothing unanswered. is_doubtful: its encoder has not accepted it. */
void audit_request(struct conn *c, const struct command_row *row, bool is_doubtful);
void audit_reply(struct conn *c, const char *reply, size_t len);
void audit_login(struct conn *c);
void audit_denial(struct conn *c, struct bytes user, const char *reason, struct bytes object);
/* Once a second. */
void audit_cron(struct server *s);
