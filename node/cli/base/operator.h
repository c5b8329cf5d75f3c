/* operator.h - the person at the command line: named in the nodes' logs, and asked before what cannot be undone. */
#pragma once
#include "node/cli/base/ctl.h"

/* Names the client's later connections user@host. ctl_call() does this for a write, and ctl_open() for a client with
 * a session. Other clients are spared the lookup of the account and the round trip. */
void operator_sign(struct client *client);
/* Have a node note what is about to be done, where the commands would not tell. One that cannot is no obstacle. */
void operator_audit(struct client *client, const char *what, const char *of);
/* Will operator_confirm() ask? It does on a terminal, unless the command line has --yes. */
bool operator_asks(const struct command_line *o);
/* Returns CTL_OK to proceed. A script needs --yes only if the selection `is_all`, which is often an empty variable.
 * `done` completes the message "nothing was ...". */
enum ctl_exit operator_confirm(const struct command_line *o, const char *question, bool is_all, const char *done);
