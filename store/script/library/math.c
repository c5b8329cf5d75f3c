/* math.c - `math`. The C library's last digit of a sine or a power depends on the processor. So those functions are
 * computed with 113 bits and rounded to a double's 53, which gives the same result everywhere. That takes microseconds,
 * so each call counts for many instructions. */
#include "store/text/quad.h"
#include "store/script/library/binary.h"
#include "store/script/library/lib.h"
#include "store/script/frozen/rates.h"
#include <math.h>
#include <stdcountof.h>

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
quad coshf128(quad x);
quad sinhf128(quad x);
quad tanhf128(quad x);

static const struct math_function {
    const char *name;
    quad (*f)(quad x);
} functions[] = {{"acos", acosf128}, {"asin", asinf128}, {"atan", atanf128},   {"cos", cosf128}, {"exp", expf128},
                 {"log", logf128},   {"sin", sinf128},   {"log10", log10f128}, {"tan", tanf128}};

static const struct math_function hyperbolic[] = {{"cosh", coshf128}, {"sinh", sinhf128}, {"tanh", tanhf128}};

static int lib_math(lua_State *L)
{
    const struct math_function *function = lua_touserdata(L, lua_upvalueindex(1));
    rates_charge_numeral(L, 1);
    double x = lib_check_number(L, 1);
    script_charge(L, MATH_COST);
    lua_pushnumber(L, (double)function->f(x));
    return 1;
}

/* Lua 5.4's make integers, whose products wrap around. */
static int lib_floor(lua_State *L)
{
    lua_pushnumber(L, floor(lib_check_number(L, 1)));
    return 1;
}

static int lib_ceil(lua_State *L)
{
    lua_pushnumber(L, ceil(lib_check_number(L, 1)));
    return 1;
}

static int lib_atan2(lua_State *L)
{
    double y = lib_check_number(L, 1), x = lib_check_number(L, 2);
    script_charge(L, MATH_COST);
    lua_pushnumber(L, (double)atan2f128(y, x));
    return 1;
}

double lib_power(lua_State *L, double x, double y)
{
    if (x == 2 && y == trunc(y) && fabs(y) < 1000 && !script_is_frozen(L))
        return ldexp(1, (int)y);
    script_charge(L, MATH_COST);
    return (double)powf128(x, y);
}

int lib_pow(lua_State *L)
{
    double x = lib_check_number(L, 1), y = lib_check_number(L, 2);
    lua_pushnumber(L, lib_power(L, x, y));
    return 1;
}

int lib_random(lua_State *L)
{
    double r = (double)(script_chance(&script_of(L)->chance) >> 11) * 0x1p-53;
    int n = lua_gettop(L);
    rates_charge(L, RATE_CALL + (uint64_t)n * RATE_ITERATION);
    if (n == 0) {
        lua_pushnumber(L, r);
        return 1;
    }
    if (n > 2 && !script_is_frozen(L))
        return luaL_error(L, "wrong number of arguments");
    lua_Integer low = n > 1 ? lib_require_integer(L, 1, 1) : 1, high = lib_require_integer(L, n > 1 ? 2 : 1, 1);
    luaL_argcheck(L, low <= high, n > 1 ? 2 : 1, "interval is empty");
    lua_pushnumber(L, floor(r * ((double)high - (double)low + 1)) + (double)low);
    return 1;
}

int lib_frexp(lua_State *L)
{
    int exponent;
    rates_charge(L, RATE_CALL);
    lua_pushnumber(L, frexp(lib_check_number(L, 1), &exponent));
    lib_push_integer(L, exponent);
    return 2;
}

static void add_rounded(lua_State *L, const struct math_function *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        lua_pushlightuserdata(L, (void *)(uintptr_t)&list[i]);
        lua_pushcclosure(L, lib_math, 1);
        lua_setfield(L, -2, list[i].name);
    }
}

void lib_add_shared_math(lua_State *L)
{
    static const luaL_Reg more[] = {
        {"atan2", lib_atan2}, {"ceil", lib_ceil}, {"floor", lib_floor}, {"pow", lib_pow}, {NULL, NULL}};
    add_rounded(L, functions, countof(functions));
    luaL_setfuncs(L, more, 0);
}

/* ---- From feature level 4 on ---- */

static int lib_abs(lua_State *L)
{
    lua_pushnumber(L, fabs(lib_check_number(L, 1)));
    return 1;
}

static int lib_sqrt(lua_State *L)
{
    lua_pushnumber(L, sqrt(lib_check_number(L, 1)));
    return 1;
}

static int lib_deg(lua_State *L)
{
    lua_pushnumber(L, lib_check_number(L, 1) / (M_PI / 180));
    return 1;
}

static int lib_rad(lua_State *L)
{
    lua_pushnumber(L, lib_check_number(L, 1) * (M_PI / 180));
    return 1;
}

static int lib_fmod(lua_State *L)
{
    double y = lib_check_number(L, 2), x = lib_check_number(L, 1);
    lua_pushnumber(L, fmod(x, y));
    return 1;
}

static int lib_modf(lua_State *L)
{
    double whole, fraction = modf(lib_check_number(L, 1), &whole);
    lua_pushnumber(L, whole);
    lua_pushnumber(L, fraction);
    return 2;
}

static int lib_ldexp(lua_State *L)
{
    lua_Integer exponent = lib_require_integer(L, 2, 0);
    lua_pushnumber(L, scalbln(lib_check_number(L, 1), (long)exponent));
    return 1;
}

static int push_extreme(lua_State *L, bool is_max)
{
    double best = lib_check_number(L, 1);
    int n = lua_gettop(L);
    limits_progress(L, (uint64_t)n);
    for (int i = 2; i <= n; i++) {
        double d = lib_check_number(L, i);
        if (is_max ? d > best : d < best)
            best = d;
    }
    lua_pushnumber(L, best);
    return 1;
}

static int lib_max(lua_State *L)
{
    return push_extreme(L, true);
}

static int lib_min(lua_State *L)
{
    return push_extreme(L, false);
}

static int lib_randomseed(lua_State *L)
{
    script_of(L)->chance = binary_from_float(lib_check_number(L, 1), sizeof(double));
    return 0;
}

void lib_open_math(lua_State *L)
{
    static const luaL_Reg plain[] = {
        {"abs", lib_abs},     {"deg", lib_deg}, {"fmod", lib_fmod},     {"frexp", lib_frexp},
        {"ldexp", lib_ldexp}, {"max", lib_max}, {"min", lib_min},       {"mod", lib_fmod},
        {"modf", lib_modf},   {"rad", lib_rad}, {"random", lib_random}, {"randomseed", lib_randomseed},
        {"sqrt", lib_sqrt},   {NULL, NULL}};
    luaL_newlib(L, plain);
    lib_add_shared_math(L);
    add_rounded(L, hyperbolic, countof(hyperbolic));
    lua_pushnumber(L, M_PI);
    lua_setfield(L, -2, "pi");
    lua_pushnumber(L, HUGE_VAL);
    lua_setfield(L, -2, "huge");
    lua_setfield(L, -2, "math");
}
