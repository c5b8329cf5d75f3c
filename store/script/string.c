/* string.c - `string`: Lua's own functions charged for what they read, and those that can make much of little. */
#include "store/script/lib.h"
#include "store/script/rates.h"
#include <lualib.h>
#include <string.h>

/* One of Lua's own string functions, charged for what it reads, with its numbers as 5.1 takes them: argument 1 a
 * string, the others integers. */
static int lib_string(lua_State *L)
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

static int lib_rep(lua_State *L)
{
    size_t len;
    lib_fix_number(L, 1);
    const char *s = luaL_checklstring(L, 1, &len);
    lua_Integer n = lib_check_integer(L, 2, 0);
    luaL_Buffer b;
    rates_charge(L, RATE_STRING_CALL);
    if (n <= 0 || len == 0) {
        lua_pushliteral(L, "");
        return 1;
    }
    if ((uint64_t)n > SCRIPT_MEMORY_BYTES_MAX / len)
        return luaL_error(L, "resulting string too large");
    script_charge(L, (uint64_t)n * len / BYTES_A_STEP);
    char *to = luaL_buffinitsize(L, &b, (size_t)n * len);
    memcpy(to, s, len);
    for (size_t done = len, all = (size_t)n * len; done < all; done *= 2)
        memcpy(to + done, to, done < all - done ? done : all - done);
    luaL_pushresultsize(&b, (size_t)n * len);
    return 1;
}

static int lib_char(lua_State *L)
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
static int lib_arithmetic(lua_State *L)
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
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        lua_pushinteger(L, all[i].op);
        lua_pushstring(L, all[i].event);
        lua_pushcclosure(L, lib_arithmetic, 2);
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

void lib_open_strings(lua_State *L)
{
    static const char *const own[] = {"len", "sub", "lower", "upper", "reverse", "byte", NULL};
    static const luaL_Reg ours[] = {{"rep", lib_rep},     {"format", lib_format}, {"find", lib_find},
                                    {"match", lib_match}, {"gmatch", lib_gmatch}, {"gsub", lib_gsub},
                                    {NULL, NULL}};
    luaL_requiref(L, "string", luaopen_string, 0);
    lua_createtable(L, 0, 16);
    for (size_t i = 0; own[i] != NULL; i++)
        wrap(L, own[i], lib_string);
    wrap(L, "char", lib_char);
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
