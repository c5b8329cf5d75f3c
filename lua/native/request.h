/* request.h - the request that core.request returns: a call that an event loop can wait for. handle:start begins it. */
#pragma once
#include "lua/native/compat.h"
#include "node/client/client_future.h"

/* Once per Lua state. */
void request_init(lua_State *L);
/* core.request([is_polled]) -> request; or false, message, code. The descriptor of a polled request is -1. */
int request_open(lua_State *L);
/* Raises an error unless the argument is a request that can be started. */
struct client_future *request_check_idle(lua_State *L, int arg);
/* Pushes the failure for an errno value of client_future.h, and returns the number of results. */
int request_push_error(lua_State *L, int error);
