/* help.h - documentation that the node serves from the command table: COMMAND DOCS and the HELP subcommands. */
#pragma once
#include "node/server/conn/call.h"

/* Writes the name and the documentation of a command: one pair of the map that COMMAND DOCS returns. */
void help_put_docs(struct call *call, const struct command_row *row);

/* Handles the HELP subcommand of any container: lists the syntax and summary of each subcommand. */
void run_help(struct call *call);
/* The same, followed by further lines. The last element of notes is NULL. */
void help_reply(struct call *call, const char *const *notes);
