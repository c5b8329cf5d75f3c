/* help.h - the help pages. deploy/manuals and tests/docs/cli_page.py parse their layout: "Usage: " and "   or: " lines,
 * paragraphs, headings that end in a colon, and entries that are indented by two spaces. An entry's description follows
 * after two or more spaces, and continues on lines that are indented by eight or more. */
#pragma once

#include "node/cli/commands.h"

/* These print to standard output. */
void print_help(void);
/* Prints the page of a verb if `word`, which may be NULL, names one of the command's verbs. */
void print_command_help(const struct ctl_command *command, const char *word);
