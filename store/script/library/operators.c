/* operators.c - the helpers that a translation calls (translate.c). */
#include "store/script/library/lib.h"
#include <math.h>
#include <stdcountof.h>

static int concat_by_metamethod(lua_State *L)
{
    int left = lua_gettop(L) - 1, right = left + 1;
    if (!lib_get_metafield(L, left, "__concat") && !lib_get_metafield(L, right, "__concat"))
        return luaL_error(L, "attempt to concatenate a %s value",
                          luaL_typename(L, lua_isstring(L, left) ? right : left));
    lua_insert(L, left);
    lua_call(L, 2, 1);
    return 1;
}

/* Works from the right, and joins each run of strings and numbers at once. */
static int operator_concat(lua_State *L)
{
    for (int top; (top = lua_gettop(L)) > 1;) {
        int n = 0;
        while (n < top && lua_isstring(L, top - n))
            n++;
        if (n < 2) {
            concat_by_metamethod(L);
            continue;
        }
        for (int i = 0; i < n; i++)
            lib_fix_number(L, top - i);
        lua_concat(L, n);
    }
    return 1;
}

static int operator_length(lua_State *L)
{
    int type = lua_type(L, 1);
    if (type != LUA_TTABLE && type != LUA_TSTRING)
        return luaL_error(L, "attempt to get length of a %s value",
                          lua_typename(L, type == LUA_TNONE ? LUA_TNIL : type));
    lua_pushnumber(L, type == LUA_TTABLE ? (double)lib_end_of(L, 1) : (double)lua_rawlen(L, 1));
    return 1;
}

static int operator_mod(lua_State *L)
{
    double a, b;
    limits_refund(L, 4);
    if (!lib_to_number(L, 1, &a) || !lib_to_number(L, 2, &b))
        return lib_call_arithmetic(L, "__mod");
    lua_pushnumber(L, a - floor(a / b) * b);
    return 1;
}

static int operator_pow(lua_State *L)
{
    double a, b;
    if (!lib_to_number(L, 1, &a) || !lib_to_number(L, 2, &b))
        return lib_call_arithmetic(L, "__pow");
    lua_pushnumber(L, lib_power(L, a, b));
    return 1;
}

static int first_value(lua_State *L)
{
    limits_refund(L, 3);
    lua_settop(L, 1);
    return 1;
}

static int first_three_values(lua_State *L)
{
    limits_refund(L, 2);
    lua_settop(L, 3);
    return 3;
}

static int make_arg(lua_State *L)
{
    int n = lua_gettop(L);
    lua_createtable(L, n, 1);
    lua_insert(L, 1);
    for (int i = n; i > 0; i--)
        lua_rawseti(L, 1, i);
    lua_pushnumber(L, n);
    lua_setfield(L, 1, "n");
    return 1;
}

/* Upvalues: a method and its object. */
static int call_bound(lua_State *L)
{
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_pushvalue(L, lua_upvalueindex(2));
    lua_rotate(L, 1, 2);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

/* For "object:goto", which Lua 5.4 cannot parse. */
static int bind_goto(lua_State *L)
{
    lua_settop(L, 1);
    lua_getfield(L, 1, "goto");
    lua_insert(L, 1);
    lua_pushcclosure(L, call_bound, 2);
    return 1;
}

/* The script may have a `next` of its own. */
static int choose_any_key(lua_State *L)
{
    limits_refund(L, 2);
    if (lua_tocfunction(L, 1) == lib_next)
        lua_pushcfunction(L, lib_any_key);
    return 1;
}

void lib_bind_operators(lua_State *L)
{
    /* In the order of TRANSLATE_HELPERS. */
    static const lua_CFunction helpers[] = {operator_concat, operator_length, operator_mod,
                                            operator_pow,    first_value,     first_three_values,
                                            make_arg,        bind_goto,       choose_any_key};
    int n = countof(helpers);
    for (int i = 0; i < n; i++)
        lua_pushcfunction(L, helpers[i]);
    lua_call(L, n, 1);
}
