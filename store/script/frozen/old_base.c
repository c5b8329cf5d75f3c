/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* old_base.c - the basic functions, the operators and the list of globals below feature level 4. The order in which
 * the globals are created decides what Lua allocates. */
#include "store/script/frozen/frozen.h"
#include "store/script/frozen/dialect.h"
#include "store/script/frozen/nan.h"
#include "store/script/frozen/rates.h"
#include "store/script/source.h"
#include <lualib.h>
#include <stdlib.h>
#include <string.h>

#define PCALL_COST 300 /* An error that is caught takes its time. */
#define LOAD_COST 8    /* For each byte of a source: its translation may have 13 for it. */

bool old_to_number(lua_State *L, int at, double *ret)
{
    int is_number;
    *ret = lua_tonumberx(L, at, &is_number);
    if (is_number || lua_type(L, at) != LUA_TSTRING || script_of(L)->level < LEVEL_THIRD)
        return is_number != 0;
    size_t len;
    const char *text = lua_tolstring(L, at, &len);
    char *end;
    *ret = strtod(text, &end);
    return end != text && end + strspn(end, LIB_WHITE_SPACE) == text + len;
}

/* ---- Text of values ---- */

int old_tostring(lua_State *L)
{
    luaL_checkany(L, 1);
    rates_charge(L, RATE_CALL);
    lua_settop(L, 1);
    if (luaL_callmeta(L, 1, "__tostring")) {
        if (lua_type(L, -1) != LUA_TSTRING)
            return luaL_error(L, "'tostring' must return a string to 'print'");
        return 1;
    }
    switch (lua_type(L, 1)) {
    case LUA_TNUMBER:
        lib_fix_number(L, 1);
        break;
    case LUA_TSTRING:
        break;
    case LUA_TBOOLEAN:
        lua_pushstring(L, lua_toboolean(L, 1) ? "true" : "false");
        break;
    case LUA_TNIL:
        lua_pushliteral(L, "nil");
        break;
    default:
        rates_charge(L, RATE_STRING_CALL);
        lua_pushfstring(L, "%s: 0x0", luaL_typename(L, 1)); /* No addresses. */
        break;
    }
    return 1;
}

/* Left sides wait for their right ones in a table, the last one first: what is between the two may concatenate, too. */
static int concat_left(lua_State *L)
{
    struct script_run *run = script_of(L);
    lua_settop(L, 1);
    lua_rawseti(L, lua_upvalueindex(1), ++run->concats);
    lua_pushvalue(L, lua_upvalueindex(2));
    return 1;
}

static int concat_right(lua_State *L)
{
    struct script_run *run = script_of(L);
    rates_charge(L, RATE_CONCAT);
    lua_settop(L, 2);
    lua_rawgeti(L, lua_upvalueindex(1), run->concats--);
    lua_replace(L, 1);
    if (lua_isstring(L, 1) && lua_isstring(L, 2)) {
        lib_fix_number(L, 1);
        lib_fix_number(L, 2);
        lua_concat(L, 2);
        return 1;
    }
    if (luaL_getmetafield(L, 1, "__concat") == LUA_TNIL && luaL_getmetafield(L, 2, "__concat") == LUA_TNIL)
        return luaL_error(L, "attempt to concatenate a %s value", luaL_typename(L, lua_isstring(L, 1) ? 2 : 1));
    lua_insert(L, 1);
    lua_call(L, 2, 1);
    return 1;
}

/* Pushes a value whose shift is f, with two upvalues that are taken from the stack. */
static void push_shifting(lua_State *L, lua_CFunction f)
{
    lua_pushcclosure(L, f, 2);
    lua_newuserdatauv(L, 1, 0);
    lua_createtable(L, 0, 2);
    lua_rotate(L, -3, -1); /* value, metatable, f */
    lua_setfield(L, -2, "__shl");
    lua_pushliteral(L, "locked");
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
}

/* Pushes what stands in every "..": shifted to from the left side it answers what waits for the right one. It stands in
 * every "^", too. */
static void push_operators(lua_State *L)
{
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_pushnil(L);
    push_shifting(L, concat_right);
    push_shifting(L, concat_left);
    lua_getmetatable(L, -1);
    lua_pushcfunction(L, old_power);
    lua_setfield(L, -2, "__pow");
    lua_pop(L, 1);
}

/* "#a" is "X^a". In 5.1 tables have no say in it. */
static int length_power(lua_State *L)
{
    int type = lua_type(L, 2);
    rates_charge(L, RATE_CALL);
    if (type != LUA_TTABLE && type != LUA_TSTRING)
        return luaL_error(L, "attempt to get length of a %s value", luaL_typename(L, 2));
    lua_pushinteger(L, type == LUA_TTABLE ? lib_end_of(L, 2) : (lua_Integer)lua_rawlen(L, 2));
    return 1;
}

static void push_length(lua_State *L)
{
    static const luaL_Reg meta[] = {{"__pow", length_power}, {NULL, NULL}};
    lua_newuserdatauv(L, 1, 0);
    luaL_newlib(L, meta);
    lua_pushliteral(L, "locked");
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
}

/* ---- Errors ---- */

static int old_pcall(lua_State *L)
{
    luaL_checkany(L, 1);
    script_charge(L, PCALL_COST);
    lua_Integer concats = script_of(L)->concats;
    int status = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
    script_of(L)->concats = concats;
    lib_raise_stop(L, status);
    lua_pushboolean(L, status == LUA_OK);
    lua_insert(L, 1);
    if (status == LUA_OK)
        return lua_gettop(L);
    lib_show_text(L, 2);
    return 2;
}

static int old_xpcall(lua_State *L)
{
    luaL_checktype(L, 2, LUA_TFUNCTION);
    script_charge(L, PCALL_COST);
    lua_settop(L, 2);
    lua_insert(L, 1); /* The handler below the function. */
    lua_Integer concats = script_of(L)->concats;
    int status = lua_pcall(L, 0, LUA_MULTRET, 1);
    script_of(L)->concats = concats;
    lib_raise_stop(L, status);
    lua_pushboolean(L, status == LUA_OK);
    lua_replace(L, 1);
    return lua_gettop(L);
}

/* ---- Tables ---- */

static int old_setmetatable(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_argcheck(L, lua_isnil(L, 2) || lua_istable(L, 2), 2, "nil or table expected");
    rates_charge(L, RATE_STRING_CALL + RATE_OBJECT);
    lua_settop(L, 2);
    if (luaL_getmetafield(L, 1, "__metatable") != LUA_TNIL)
        return luaL_error(L, "cannot change a protected metatable");
    if (lua_isnil(L, 2)) {
        lua_setmetatable(L, 1);
        return 1;
    }
    lua_pushliteral(L, "__gc"); /* Not there while the metatable is set, a finalizer is never called. */
    lua_rawget(L, 2);
    lua_pushliteral(L, "__gc");
    lua_pushnil(L);
    lua_rawset(L, 2);
    lua_pushvalue(L, 2);
    lua_setmetatable(L, 1);
    lua_pushliteral(L, "__gc");
    lua_pushvalue(L, 3);
    lua_rawset(L, 2);
    lua_settop(L, 1);
    return 1;
}

/* When the collector comes by depends on how large tables have grown, and so on the seed of their hashes. It knows a
 * weak table by a field that is named by this very string, made with the state. With other letters in it there is no
 * such field: whoever writes "__mode" from now on makes another string. A metatable may get the field at any time, so
 * setmetatable alone could not keep it out. */
static void end_weakness(lua_State *L)
{
    static const char other[] = "\1weak\1";
    static_assert(sizeof other == sizeof "__mode", "the letters change, not the length");
    lua_pushliteral(L, "__mode");
    memcpy((char *)(uintptr_t)lua_tostring(L, -1), other, sizeof other - 1);
    lua_pop(L, 1);
}

/* ---- The rest ---- */

static int old_collectgarbage(lua_State *L)
{
    lua_pushinteger(L, 0); /* Nobody's business. */
    return 1;
}

static int old_loadstring(lua_State *L)
{
    size_t len;
    nan_fix(L, 1);
    nan_fix(L, 2);
    const char *source = luaL_checklstring(L, 1, &len);
    const char *name = luaL_optstring(L, 2, source);
    script_charge(L, LOAD_COST * len);
    rates_charge(L, RATE_COMPILE);
    if (old_source_load(L, source, len, name) == LUA_OK)
        return 1;
    lib_raise_stop(L, LUA_ERRRUN);
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* ---- Opening ---- */

void old_take_from(lua_State *L, const char *const *names)
{
    for (; *names != NULL; names++) {
        lua_getfield(L, -2, *names);
        lua_setfield(L, -2, *names);
    }
}

static void open_tables(lua_State *L)
{
    static const luaL_Reg ours[] = {
        {"concat", lib_table_concat}, {"insert", lib_insert}, {"remove", lib_remove}, {"sort", lib_sort},
        {"getn", lib_getn},           {"maxn", lib_maxn},     {"unpack", lib_unpack}, {NULL, NULL}};
    luaL_newlib(L, ours);
    lua_setfield(L, -2, "table");
}

void old_base_open(lua_State *L)
{
    static const char *const own[] = {"assert", "error",  "getmetatable", "ipairs", "rawequal",
                                      "rawget", "rawset", "select",       "type",   NULL};
    static const luaL_Reg ours[] = {{"tostring", old_tostring},
                                    {"tonumber", lib_tonumber},
                                    {"pairs", old_pairs},
                                    {"next", old_next},
                                    {"pcall", old_pcall},
                                    {"xpcall", old_xpcall},
                                    {"setmetatable", old_setmetatable},
                                    {"unpack", lib_unpack},
                                    {"collectgarbage", old_collectgarbage},
                                    {"gcinfo", old_collectgarbage},
                                    {"loadstring", old_loadstring},
                                    {"load", old_loadstring},
                                    {NULL, NULL}};
    end_weakness(L);
    luaL_requiref(L, "_G", luaopen_base, 0);
    lua_insert(L, -2);
    old_take_from(L, own);
    luaL_setfuncs(L, ours, 0);
    lua_remove(L, -2);
    lua_pushliteral(L, "Lua 5.1");
    lua_setfield(L, -2, "_VERSION");
    old_string_open(L);
    open_tables(L);
    old_math_open(L);
    lib_open_bits(L);
    push_operators(L);
    lua_setfield(L, -2, DIALECT_OPERATORS);
    push_length(L);
    lua_setfield(L, -2, DIALECT_LENGTH);
}
