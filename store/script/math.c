/* math.c - what the C library computes differently from one processor, or version, to the next: the last digit
 * of a sine or a power depends on whether there are instructions for FMA. Computed to 113 bits and rounded to a
 * double's 53, all come out alike: hardly one result in 2^50 lies so near the middle between two doubles that it could
 * fall to either side. That takes microseconds, so each counts for many instructions. */
#include "store/text/quad.h"
#include "store/script/lib.h"
#include "store/script/nan.h"
#include "store/script/rates.h"
#include <math.h>

#define MATH_COST 300

/* Not declared for every compiler. */
quad acosf128(quad x);
quad asinf128(quad x);
quad atanf128(quad x);
quad atan2f128(quad y, quad x);
quad cosf128(quad x);
quad expf128(quad x);
quad logf128(quad x);
quad log10f128(quad x);
quad powf128(quad x, quad y);
quad sinf128(quad x);
quad tanf128(quad x);

static const struct math_function {
    const char *name;
    quad (*f)(quad x);
} functions[] = {{"acos", acosf128}, {"asin", asinf128}, {"atan", atanf128},   {"cos", cosf128}, {"exp", expf128},
                 {"log", logf128},   {"sin", sinf128},   {"log10", log10f128}, {"tan", tanf128}};

static int lib_math(lua_State *L)
{
    const struct math_function *function = lua_touserdata(L, lua_upvalueindex(1));
    rates_charge_numeral(L, 1);
    double x = luaL_checknumber(L, 1);
    script_charge(L, MATH_COST);
    lua_pushnumber(L, (double)function->f(x));
    return 1;
}

/* Lua 5.4's make integers, whose products wrap around. */
static int lib_floor(lua_State *L)
{
    lua_pushnumber(L, floor(luaL_checknumber(L, 1)));
    return 1;
}

static int lib_ceil(lua_State *L)
{
    lua_pushnumber(L, ceil(luaL_checknumber(L, 1)));
    return 1;
}

static int lib_atan2(lua_State *L)
{
    double y = luaL_checknumber(L, 1), x = luaL_checknumber(L, 2);
    script_charge(L, MATH_COST);
    lua_pushnumber(L, (double)atan2f128(y, x));
    return 1;
}

static int lib_pow(lua_State *L)
{
    double x = luaL_checknumber(L, 1), y = luaL_checknumber(L, 2);
    script_charge(L, MATH_COST);
    lua_pushnumber(L, (double)powf128(x, y));
    return 1;
}

/* "a ^X^ b": X^b comes first and leaves b behind, a^X takes it up. What is no number is left to Lua. */
int lib_power(lua_State *L)
{
    struct script_run *run = script_of(L);
    rates_charge_numeral(L, 1);
    rates_charge_numeral(L, 2);
    if (lua_type(L, 1) == LUA_TUSERDATA) {
        run->exponent = lua_tonumber(L, 2);
        lua_settop(L, lua_isnumber(L, 2) ? 1 : 2);
        return 1;
    }
    if (!lua_isnumber(L, 1))
        return luaL_error(L, "attempt to perform arithmetic on a %s value", luaL_typename(L, 1));
    lua_pushnumber(L, run->exponent);
    lua_replace(L, 2);
    return lib_pow(L);
}

/* As Lua's on x86. The result for a NaN is one that nan_fix() makes positive. */
static int lib_abs(lua_State *L)
{
    if (lua_isinteger(L, 1)) {
        lua_Integer n = lua_tointeger(L, 1);
        lua_pushinteger(L, n < 0 ? (lua_Integer)(0 - (lua_Unsigned)n) : n);
        return 1;
    }
    double x = luaL_checknumber(L, 1);
    lua_pushnumber(L, copysign(x, isnan(x) ? NAN_SIGN_ON_X86 : 1));
    return 1;
}

/* As Lua's on x86, where the second argument is checked first. On arm64, Lua's reports the first one. */
static int lib_fmod(lua_State *L)
{
    if (lua_isinteger(L, 1) && lua_isinteger(L, 2)) {
        lua_Integer divisor = lua_tointeger(L, 2);
        if (divisor == 0)
            return luaL_argerror(L, 2, "zero");
        lua_pushinteger(L, divisor == -1 ? 0 : lua_tointeger(L, 1) % divisor);
        return 1;
    }
    double divisor = luaL_checknumber(L, 2);
    lua_pushnumber(L, fmod(luaL_checknumber(L, 1), divisor));
    return 1;
}

void lib_replace_stock_math(lua_State *L)
{
    static const luaL_Reg ours[] = {{"abs", lib_abs}, {"fmod", lib_fmod}, {NULL, NULL}};
    luaL_setfuncs(L, ours, 0);
}

void lib_open_math(lua_State *L)
{
    static const luaL_Reg more[] = {
        {"atan2", lib_atan2}, {"ceil", lib_ceil}, {"floor", lib_floor}, {"pow", lib_pow}, {NULL, NULL}};
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushlightuserdata(L, (void *)(uintptr_t)&functions[i]);
        lua_pushcclosure(L, lib_math, 1);
        lua_setfield(L, -2, functions[i].name);
    }
    luaL_setfuncs(L, more, 0);
}
