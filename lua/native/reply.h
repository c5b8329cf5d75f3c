/* reply.h - pushes the outcome of a call as the results of a Lua function. Both functions return the number of results.
 */
#pragma once
#include "lua/native/compat.h"
#include "node/client/client_job.h"

/* Pushes false, message, code. */
int reply_push_failure(lua_State *L, const char *message, const char *code);
/* Pushes true and the reply, or a failure. An error reply is a failure. Takes result->reply, and frees it even if Lua
 * runs out of memory. Raises an error for CLIENT_ENOMEM. */
int reply_push_result(lua_State *L, struct client_result *result);
