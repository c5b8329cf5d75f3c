/* clients.h - the subcommands of CLIENT that describe or end connections. Their rows are in connection.c. */
#pragma once
#include "node/server/conn/call.h"

void run_client_info(struct call *call);
void run_client_list(struct call *call);
void run_acl_oldlogins(struct call *call);
void run_client_kill(struct call *call);
void run_client_unblock(struct call *call);
