/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* old_string.c - `string` and the metatable of strings below feature level 4. */
#include "store/script/frozen/frozen.h"
#include "store/script/frozen/rates.h"
#include <lualib.h>
#include <stdcountof.h>

/* One of Lua's own string functions, charged for what it reads, with its numbers as 5.1 takes them: argument 1 a
 * string, the others integers. */
static int old_string(lua_State *L)
{
    int n = lua_gettop(L);
    lib_fix_number(L, 1);
    for (int i = 2; i <= n; i++) {
        rates_charge_numeral(L, i);
        lib_fix_integer(L, i);
    }
    if (lua_type(L, 1) == LUA_TSTRING)
        script_charge(L, lua_rawlen(L, 1) / BYTES_A_STEP);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, n, LUA_MULTRET);
    rates_charge(L, RATE_STRING_CALL + (uint64_t)n * RATE_VALUE + (uint64_t)lua_gettop(L) / 2);
    return lua_gettop(L);
}

static int old_char(lua_State *L)
{
    int n = lua_gettop(L);
    for (int i = 1; i <= n; i++) {
        rates_charge_numeral(L, i);
        lib_fix_integer(L, i);
    }
    rates_charge(L, RATE_STRING_CALL + (uint64_t)n * RATE_CALL);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, n, 1);
    return 1;
}

/* Strings that are added and so on count as floats: to Lua 5.4 they may be integers, which wrap around. */
static int old_arithmetic(lua_State *L)
{
    for (int i = 1; i <= 2; i++)
        if (lua_type(L, i) == LUA_TSTRING)
            script_charge(L, lua_rawlen(L, i));
    rates_charge(L, RATE_NUMERAL + RATE_CALL);
    lua_settop(L, 2);
    double left, right;
    if (lib_to_number(L, 1, &left) && lib_to_number(L, 2, &right)) {
        lua_pushnumber(L, left);
        lua_pushnumber(L, right);
        lua_arith(L, (int)lua_tointeger(L, lua_upvalueindex(1)));
        return 1;
    }
    if (lua_type(L, 2) == LUA_TSTRING || luaL_getmetafield(L, 2, lua_tostring(L, lua_upvalueindex(2))) == LUA_TNIL)
        return luaL_error(L, "attempt to perform arithmetic on a %s value",
                          luaL_typename(L, lua_isnumber(L, 1) ? 2 : 1));
    lua_insert(L, 1);
    lua_call(L, 2, 1);
    return 1;
}

/* Into the metatable of strings, on top. */
static void open_arithmetic(lua_State *L)
{
    static const struct {
        const char *event;
        int op;
    } all[] = {{"__add", LUA_OPADD}, {"__sub", LUA_OPSUB}, {"__mul", LUA_OPMUL},
               {"__div", LUA_OPDIV}, {"__mod", LUA_OPMOD}, {"__unm", LUA_OPUNM}};
    for (size_t i = 0; i < countof(all); i++) {
        lua_pushinteger(L, all[i].op);
        lua_pushstring(L, all[i].event);
        lua_pushcclosure(L, old_arithmetic, 2);
        lua_setfield(L, -2, all[i].event);
    }
}

/* A closure over Lua's function of that name in the library below the top, as a field of the table on top. */
static void wrap(lua_State *L, const char *name, lua_CFunction f)
{
    lua_getfield(L, -2, name);
    lua_pushcclosure(L, f, 1);
    lua_setfield(L, -2, name);
}

void old_string_open(lua_State *L)
{
    static const char *const own[] = {"len", "sub", "lower", "upper", "reverse", "byte", NULL};
    static const luaL_Reg ours[] = {{"rep", lib_rep},     {"format", lib_format}, {"find", lib_find},
                                    {"match", lib_match}, {"gmatch", lib_gmatch}, {"gsub", lib_gsub},
                                    {NULL, NULL}};
    luaL_requiref(L, "string", luaopen_string, 0);
    lua_createtable(L, 0, 16);
    for (size_t i = 0; own[i] != NULL; i++)
        wrap(L, own[i], old_string);
    wrap(L, "char", old_char);
    luaL_setfuncs(L, ours, 0);
    lua_pushliteral(L, ""); /* Methods of strings are these, too. */
    lua_getmetatable(L, -1);
    lua_pushvalue(L, -3);
    lua_setfield(L, -2, "__index");
    lua_pushboolean(L, 0);
    lua_setfield(L, -2, "__metatable");
    open_arithmetic(L);
    lua_pop(L, 2);
    lua_remove(L, -2);
    lua_setfield(L, -2, "string");
}
