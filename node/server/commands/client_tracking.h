/* client_tracking.h - the subcommands of CLIENT for client-side caching. Their rows are in connection.c. */
#pragma once
#include "node/server/conn/call.h"

void run_client_tracking(struct call *call);
void run_client_trackinginfo(struct call *call);
void run_client_caching(struct call *call);
void run_client_getredir(struct call *call);
