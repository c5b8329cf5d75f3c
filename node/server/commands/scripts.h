/* scripts.h - what the state asks the command table when a script calls a command. */
#pragma once
#include "store/script/script.h"

extern const struct script_host scripts_host;

/* script_queries.c. Runs INFO or PUBSUB for a script (struct script_node). `server` is the struct server. */
void scripts_ask_node(void *server, struct bytes rights, const struct bytes *args, size_t n, struct outcome_buf *out);
