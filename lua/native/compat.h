/* compat.h - the parts of Lua 5.4's C API that this module uses, for Lua 5.1 and 5.3. The build for 5.1 also loads in
 * LuaJIT. Include this file instead of lua.h and lauxlib.h. */
#pragma once
#include <lauxlib.h>
#include <lua.h>

#if LUA_VERSION_NUM != 501 && LUA_VERSION_NUM < 503
#error "Holdfast supports Lua 5.1, 5.3, 5.4, 5.5 and LuaJIT"
#endif

#if LUA_VERSION_NUM == 501
/* No later Lua has lua_objlen(), so the dynamic linker already rejects this build in those versions. */
#define luaL_checkversion(L) ((void)(L))
#define lua_rawlen lua_objlen
#define lua_absindex compat_absindex
#define luaL_setmetatable compat_setmetatable

static inline int compat_absindex(lua_State *L, int index)
{
    return index > 0 || index <= LUA_REGISTRYINDEX ? index : lua_gettop(L) + index + 1;
}

static inline void compat_setmetatable(lua_State *L, const char *name)
{
    luaL_getmetatable(L, name);
    lua_setmetatable(L, -2);
}
#endif

/* Pushes a userdata without user values. */
static inline void *compat_new_userdata(lua_State *L, size_t bytes)
{
#if LUA_VERSION_NUM >= 504
    return lua_newuserdatauv(L, bytes, 0);
#else
    return lua_newuserdata(L, bytes);
#endif
}

/* Pushes a table of functions. */
static inline void compat_new_library(lua_State *L, const luaL_Reg *functions)
{
    lua_newtable(L);
    for (; functions->name != NULL; functions++) {
        lua_pushcfunction(L, functions->func);
        lua_setfield(L, -2, functions->name);
    }
}

/* Registers the metatable of a userdata type. `close` serves as __gc and __close. */
static inline void compat_new_class(lua_State *L, const char *name, const luaL_Reg *methods, lua_CFunction close)
{
    luaL_newmetatable(L, name);
    lua_pushcfunction(L, close);
    lua_setfield(L, -2, "__gc");
    lua_pushcfunction(L, close);
    lua_setfield(L, -2, "__close");
    compat_new_library(L, methods);
    lua_setfield(L, -2, "__index");
    lua_pop(L, 1);
}
