/* handle.h - the handle that core.open returns: a userdata with one connection and one session. */
#pragma once
#include "lua/native/compat.h"
#include "node/client/client.h"

/* Once per Lua state. */
void handle_init(lua_State *L);
/* Reads the table at index 1, as core.open does. The strings are pushed, and must stay on the stack. */
struct client_options handle_check_options(lua_State *L);
/* core.open{nodes=, timeout_ms=, user=, password=, database=, session_ttl_ms=, session_name=, ca=, cert=, key=}
 * -> handle; or false, message, code. Does not connect yet. A true second argument sets is_extra (client.h). If that
 * argument is a handle, the new handle has all its options but the timeout, and shares its threads. */
int handle_open(lua_State *L);
