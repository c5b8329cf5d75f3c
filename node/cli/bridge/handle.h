/* handle.h - the bridge's side of one Lua client: a struct client, and the methods that lua/native/core.c has for it.
 * A function with a `body` appends exactly one result to it (body.h). One thread at a time. */
#pragma once
#include "node/cli/bridge/host.h"
#include "node/cli/bridge/pipes.h"
#include "node/client/client.h"

#define HANDLE_STATUS_MAX 384

struct handle;

/* `settings` are pairs of a name and a value. Returns NULL, with a failure in `body`, or else appends nothing.
 * `pipes` and `host` are borrowed. */
struct handle *handle_open(struct request settings, struct pipes *pipes, const struct host *host, struct buf *body);
/* Closes the session too. NULL is fine. */
void handle_close(struct handle *h);
struct client *handle_client(const struct handle *h);

void handle_call(struct handle *h, bool is_write, unsigned wait_ms, struct request command, struct buf *body);
void handle_lengths(struct handle *h, struct request keys, struct buf *body);
/* Sets the command that is sent if the next call is interrupted. */
void handle_on_interrupt(struct handle *h, struct request command);
/* While on, all calls together get one second. */
void handle_set_cleanup(struct handle *h, bool on);
/* See hold_watches.h. The result is an array of tokens, or is left empty. */
void handle_watch_hold(struct handle *h, struct bytes name, uint64_t token);
void handle_unwatch_hold(struct handle *h, uint64_t token);
void handle_ended_holds(struct handle *h, struct buf *body);
/* The session, the three counters and the last node, as one line. */
void handle_status(struct handle *h, char ret[HANDLE_STATUS_MAX]);
/* Closes the connection, and the session if it owns nothing. Returns whether the handle now has no session. */
bool handle_rest(struct handle *h);
/* Call this function when the Lua state has gone. If that state was a task, warns of the locks that it has left. */
void handle_warn_of_locks(struct handle *h);

/* A decimal number in a request. Returns 0 for anything else. */
uint64_t handle_number(struct bytes digits);
