/* suggest.h - what the user may have meant by an invalid command line. Suggestions follow the error on stderr, and are
 * never executed. */
#pragma once
#include "node/cli/base/ctl.h"

#define WORD_UNRELATED 100

/* How far a typed word is from a name: 0 if only the case differs, 1 for a plural or a synonym, more for an
 * abbreviation or a typo, or else WORD_UNRELATED. */
unsigned word_distance(const char *typed, const char *name);

/* Do the first two arguments resemble a command? `second` may be NULL. */
bool resembles_command(const char *first, const char *second);
/* Prints the commands and subcommands that these arguments resemble, if any. */
void suggest_command(const char *first, const char *second);
/* Prints a replacement for an option that the command does not accept, or the commands that accept the option.
 * `command` and `verb` may be NULL. `typed` has no dashes and no value. */
void suggest_option(const struct command_line *line, const struct ctl_command *command, const struct ctl_verb *verb,
                    const char *typed);
