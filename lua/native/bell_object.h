/* bell_object.h - the bell that core.bell returns: one descriptor for the requests of an event loop (bell.h). */
#pragma once
#include "lua/native/compat.h"
#include "node/client/bell.h"

/* Once per Lua state. */
void bell_object_init(lua_State *L);
/* core.bell() -> bell; or false, message, code. */
int bell_object_open(lua_State *L);
struct bell *bell_object_check(lua_State *L, int arg);
uint32_t bell_object_check_id(lua_State *L, int arg);
