/* refused_state.h - protects a client that goes on after SELECT, AUTH, MULTI or WATCH was refused for a temporary
 * reason, such as LOADING. Pipelines and many client libraries do not check those replies. Their next commands would
 * run in the wrong database, as the wrong user, or outside the transaction. Those commands are refused instead, until
 * the client repeats the refused one. Permanent errors change nothing, as in Redis. Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/dispatch/table.h"

struct refused_state {
    bool select, login, multi;
    uint64_t close_ms; /* From then on, a refusal also closes the connection. 0: no command was refused yet. */
};

/* This request was refused for a temporary reason. */
void refused_state_note(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n);
/* The queued transaction failed for a temporary reason, and so did each SELECT in it. */
void refused_state_note_transaction(struct conn *c);
/* Call before a request runs, once it is admitted. Returns false, with the error, if it must not run. */
bool refused_state_admits(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n,
                          char error[ENCODING_ERROR_MAX]);
/* Call after such an error was written. Closes a connection whose client does not recover, so that it reconnects. */
void refused_state_enforce(struct conn *c);
/* SELECT succeeded. */
void refused_state_selected(struct conn *c);
