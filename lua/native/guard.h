/* guard.h - the userdata that core.drain_guard returns: a worker's drain (drain.h). */
#pragma once
#include "lua/native/compat.h"

/* Once per Lua state. */
void guard_init(lua_State *L);
/* core.drain_guard(options of core.open, drain_ms, takes_signals) -> guard; or false, message, code. */
int guard_open(lua_State *L);
