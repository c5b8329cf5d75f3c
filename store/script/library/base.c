/* base.c - the basic functions of Lua 5.1, and the list of a script's globals. */
#include "store/script/inputs.h"
#include "store/script/library/lib.h"
#include "store/script/source.h"
#include <time.h>

#define PCALL_COST 300 /* Catching an error takes about as long as this many instructions. */
#define LOAD_COST 8    /* For each byte of a source. */

/* ---- Errors ---- */

void lib_raise_stop(lua_State *L, int status)
{
    struct script_run *run = script_of(L);
    if (status == LUA_ERRMEM && run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_MEMORY;
    if (status != LUA_OK) /* Lua scans the whole function to name a variable in a message. */
        work_report(&run->cx->work);
    if (run->stop != SCRIPT_RUNS)
        script_stop(L, run->stop);
}

void lib_show_text(lua_State *L, int at)
{
    if (!lua_istable(L, at))
        return;
    lua_pushliteral(L, "err");
    lua_rawget(L, at);
    if (lua_isstring(L, -1))
        lua_replace(L, at);
    else
        lua_pop(L, 1);
}

int lib_raise_at(lua_State *L, lua_Integer level)
{
    if (lua_isstring(L, -1) && level > 0) {
        lib_fix_number(L, -1);
        luaL_where(L, level < INT32_MAX ? (int)level : INT32_MAX);
        lua_insert(L, -2);
        lua_concat(L, 2);
    }
    return lua_error(L);
}

static int lib_error(lua_State *L)
{
    lua_Integer level = lib_check_integer(L, 2, 1);
    lua_settop(L, 1);
    return lib_raise_at(L, level);
}

static int lib_assert(lua_State *L)
{
    luaL_checkany(L, 1);
    if (lua_toboolean(L, 1))
        return lua_gettop(L);
    lua_settop(L, 2);
    if (lua_isnil(L, 2))
        lua_pushliteral(L, "assertion failed!");
    return lib_raise_at(L, 1);
}

static int lib_pcall(lua_State *L)
{
    luaL_checkany(L, 1);
    script_charge(L, PCALL_COST);
    int status = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
    lib_raise_stop(L, status);
    luaL_checkstack(L, 2, "too many results");
    lua_pushboolean(L, status == LUA_OK);
    lua_insert(L, 1);
    if (status != LUA_OK)
        lib_show_text(L, 2);
    return lua_gettop(L);
}

/* A limit raises its error inside the instruction hook, and Lua calls the handler with the hook still disabled. So the
 * script's handler, the upvalue, must not run once the script is stopped. */
static int handle_error(lua_State *L)
{
    struct script_run *run = script_of(L);
    if (run->stop != SCRIPT_RUNS)
        return 1;
    work_report(&run->cx->work);
    if (!lua_isfunction(L, lua_upvalueindex(1))) {
        lua_pushliteral(L, "error in error handling");
        return 1;
    }
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, 1, 1);
    return 1;
}

static int lib_xpcall(lua_State *L)
{
    luaL_checkany(L, 2);
    script_charge(L, PCALL_COST - 2); /* The closure costs the rest. */
    lua_settop(L, 2);
    lua_pushcclosure(L, handle_error, 1);
    lua_insert(L, 1);
    int status = lua_pcall(L, 0, LUA_MULTRET, 1);
    lib_raise_stop(L, status);
    luaL_checkstack(L, 1, "too many results");
    lua_pushboolean(L, status == LUA_OK);
    lua_replace(L, 1);
    return lua_gettop(L);
}

/* ---- Values ---- */

static int lib_type(lua_State *L)
{
    luaL_checkany(L, 1);
    lua_pushstring(L, luaL_typename(L, 1));
    return 1;
}

int lib_tostring(lua_State *L)
{
    luaL_checkany(L, 1);
    lua_settop(L, 1);
    if (lib_get_metafield(L, 1, "__tostring")) {
        lua_insert(L, 1);
        lua_call(L, 1, 1);
    } else if (lua_isstring(L, 1)) {
        lib_fix_number(L, 1);
    } else if (lua_isnil(L, 1) || lua_isboolean(L, 1)) {
        luaL_tolstring(L, 1, NULL);
    } else {
        lua_pushfstring(L, "%s: 0x0", luaL_typename(L, 1)); /* Scripts see no addresses. */
    }
    return 1;
}

static int lib_select(lua_State *L)
{
    int n = lua_gettop(L) - 1;
    if (lua_type(L, 1) == LUA_TSTRING && *lua_tostring(L, 1) == '#') {
        lua_pushnumber(L, n);
        return 1;
    }
    lua_Integer i = lib_require_integer(L, 1, 0);
    luaL_argcheck(L, i != 0 && i >= -n, 1, "index out of range");
    return i < 0 ? (int)-i : i > n ? 0 : n - (int)i + 1;
}

static int lib_rawequal(lua_State *L)
{
    luaL_checkany(L, 1);
    luaL_checkany(L, 2);
    lua_pushboolean(L, lua_rawequal(L, 1, 2));
    return 1;
}

/* _G is empty, and has the globals as its __index. Scripts use rawget(_G, name) to test for a global. */
static int lib_rawget(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_checkany(L, 2);
    lua_settop(L, 2);
    lua_pushglobaltable(L);
    lua_pushvalue(L, 2);
    if (lua_rawget(L, 1) == LUA_TNIL && lua_rawequal(L, 1, 3) && luaL_getmetafield(L, 1, "__index") == LUA_TTABLE) {
        lua_pushvalue(L, 2);
        lua_rawget(L, -2);
    }
    return 1;
}

static int lib_rawset(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_checkany(L, 2);
    luaL_checkany(L, 3);
    lua_settop(L, 3);
    lua_rawset(L, 1);
    return 1;
}

/* ---- Chunks ---- */

static int load_chunk(lua_State *L, struct bytes source, const char *name)
{
    script_charge(L, LOAD_COST * source.len);
    int status = source_load(L, source, name);
    lib_raise_stop(L, status);
    if (status == LUA_OK) {
        lib_bind_operators(L);
        return 1;
    }
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

static int lib_loadstring(lua_State *L)
{
    struct bytes source = lib_check_string(L, 1);
    lib_fix_number(L, 2);
    return load_chunk(L, source, luaL_optstring(L, 2, (const char *)source.base));
}

/* Returns all pieces that the function at 1 returns, as one string. */
static int read_pieces(lua_State *L)
{
    luaL_Buffer source;
    luaL_buffinit(L, &source);
    for (;;) {
        script_charge(L, LOAD_COST);
        lua_pushvalue(L, 1);
        lua_call(L, 0, 1);
        lib_fix_number(L, -1);
        if (!lua_isnil(L, -1) && !lua_isstring(L, -1))
            return luaL_error(L, "reader function must return a string");
        if (lua_rawlen(L, -1) == 0)
            break;
        luaL_addvalue(&source);
    }
    lua_pop(L, 1);
    luaL_pushresult(&source);
    return 1;
}

static int lib_load(lua_State *L)
{
    if (lua_type(L, 1) == LUA_TSTRING) /* Version 0.3 accepted this. */
        return lib_loadstring(L);
    lib_fix_number(L, 2);
    const char *name = luaL_optstring(L, 2, "=(load)");
    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_pushcfunction(L, read_pieces);
    lua_pushvalue(L, 1);
    int status = lua_pcall(L, 1, 1, 0);
    lib_raise_stop(L, status);
    if (status == LUA_OK)
        return load_chunk(L, lib_check_string(L, -1), name);
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* ---- Resources ---- */

static int lib_gcinfo(lua_State *L)
{
    lua_pushnumber(L, lua_gc(L, LUA_GCCOUNT));
    return 1;
}

/* A script cannot control the collector, because the memory limit relies on it. */
static int lib_collectgarbage(lua_State *L)
{
    static const char *const options[] = {"count",   "step", "setpause", "setstepmul",
                                          "collect", "stop", "restart",  NULL};
    enum { COUNT, STEP, SET_PAUSE, SET_STEP_MULTIPLIER };
    int option = luaL_checkoption(L, 1, "collect", options);
    lib_check_integer(L, 2, 0);
    if (option == COUNT)
        lua_pushnumber(L, (double)script_of(L)->bytes / 1024);
    else if (option == STEP)
        lua_pushboolean(L, true);
    else
        lua_pushnumber(L, option == SET_PAUSE || option == SET_STEP_MULTIPLIER ? 200 : 0);
    return 1;
}

static int lib_clock(lua_State *L)
{
    limits_progress(L, 100);
    lua_pushnumber(L, (double)inputs_pass_number(script_of(L)->cx, clock()) / CLOCKS_PER_SEC);
    return 1;
}

/* ---- The globals ---- */

static void add_library(lua_State *L, const char *name, const luaL_Reg *functions)
{
    lua_newtable(L);
    luaL_setfuncs(L, functions, 0);
    lua_setfield(L, -2, name);
}

void script_lib_open(lua_State *L)
{
    static const luaL_Reg basic[] = {{"assert", lib_assert},
                                     {"collectgarbage", lib_collectgarbage},
                                     {"error", lib_error},
                                     {"gcinfo", lib_gcinfo},
                                     {"getmetatable", lib_getmetatable},
                                     {"ipairs", lib_ipairs},
                                     {"load", lib_load},
                                     {"loadstring", lib_loadstring},
                                     {"next", lib_next},
                                     {"pairs", lib_pairs},
                                     {"pcall", lib_pcall},
                                     {"rawequal", lib_rawequal},
                                     {"rawget", lib_rawget},
                                     {"rawset", lib_rawset},
                                     {"select", lib_select},
                                     {"setmetatable", lib_setmetatable},
                                     {"tonumber", lib_tonumber},
                                     {"tostring", lib_tostring},
                                     {"type", lib_type},
                                     {"unpack", lib_unpack},
                                     {"xpcall", lib_xpcall},
                                     {NULL, NULL}};
    static const luaL_Reg table[] = {{"concat", lib_table_concat}, {"foreach", lib_foreach},
                                     {"foreachi", lib_foreachi},   {"getn", lib_getn},
                                     {"insert", lib_insert},       {"maxn", lib_maxn},
                                     {"remove", lib_remove},       {"sort", lib_sort},
                                     {"unpack", lib_unpack},       {NULL, NULL}};
    static const luaL_Reg os[] = {{"clock", lib_clock}, {NULL, NULL}};
    luaL_setfuncs(L, basic, 0);
    lua_pushliteral(L, "Lua 5.1");
    lua_setfield(L, -2, "_VERSION");
    add_library(L, "table", table);
    add_library(L, "os", os);
    lib_open_metatables(L);
    lib_open_iteration(L);
    lib_open_strings(L);
    lib_open_math(L);
    lib_open_coroutines(L);
    lib_open_bits(L);
}
