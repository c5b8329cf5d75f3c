/* examples.h - generates example requests for driver.h from the syntax strings of the command table. */
#pragma once
#include "node/server/commands/syntax.h"
#include "node/server/dispatch/table.h"

#define EXAMPLE_BYTES_MAX 1024
#define EXAMPLE_CANDIDATES 2 /* An argument has up to this many example values. */

/* Requests that create the state on which the examples of some commands work. */
struct example_setup {
    const char *scopes; /* Names of commands, containers and command groups, separated by spaces. */
    const char *requests;
};
extern const struct example_setup example_setups[];
extern const size_t example_n_setups;

const struct example_setup *example_setup_of(const struct command_row *row);
/* An ordinary value for an argument of the row, as inline text. */
const char *example_value(const struct command_row *row, const struct syntax_arg *arg, unsigned candidate);

/* Writes one line. Bit i of `wanted` selects element i of the pool that syntax_parse() fills. The line has the required
 * arguments, and the options and alternatives that contain a selected element. False: some selected elements
 * exclude each other, and the line lacks one of them. */
bool example_write(const struct command_row *row, uint64_t wanted, unsigned candidate, char ret[EXAMPLE_BYTES_MAX]);
