/* operator.h - the person at the command line: named in the nodes' logs, and asked before what cannot be undone. */
#pragma once
#include "node/cli/base/ctl.h"

/* Before the client's first call: its connections are called user@host. */
void operator_sign(struct client *client);
/* Have a node note what is about to be done, where the commands would not tell. One that cannot is no obstacle. */
void operator_audit(struct client *client, const char *what, const char *of);
/* Ask on standard error, and read y or yes from standard input. */
bool operator_agrees(const char *question);
