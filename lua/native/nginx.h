/* nginx.h - notices the end of an nginx request. ngx_lua has no callback for that, and simply never resumes the
 * coroutines of a request that has exited or whose client has left. */
#pragma once
#include "lua/native/compat.h"

/* Once per Lua state. */
void nginx_init(lua_State *L);
/* core.nginx_watch(address, bell, id) -> watch. `address` is that of the running request. At the end of the request,
 * watch:has_ended() becomes true, and the bell rings. Raises an error outside nginx. */
int nginx_watch(lua_State *L);
/* core.nginx_is_yieldable() -> as coroutine.isyieldable, which ngx_lua hides. */
int nginx_is_yieldable(lua_State *L);
