/* arguments.h - reads the arguments of a command from the Lua stack. */
#pragma once
#include "lua/native/compat.h"
#include "node/client/client.h"

#define ARGUMENTS_SMALL 16

/* Storage for a short command. Longer commands use a userdata. */
struct arguments {
    const char *argv[ARGUMENTS_SMALL];
    size_t lens[ARGUMENTS_SMALL];
};

/* Reads the values from index `first` to the top. Each is a string, a number or a big integer, and the last can be an
 * array of those. Raises an error for any other value. The result points into *storage and into values on the stack,
 * some of which this function pushes. */
struct client_request arguments_check(lua_State *L, int first, struct arguments *storage);
