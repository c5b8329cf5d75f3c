/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* rates.c - the charges that depend on the arguments of a library function. */
#include "store/script/frozen/rates.h"
#include "store/script/frozen/sparse_tables.h"
#include <math.h>
#include <stdlib.h>

#define FLOAT_WORK 40
#define KEY_WORK 5
#define KEY_COMPARE_WORK 3
#define STRING_KEY_WORK 7
#define KEY_BYTES_A_UNIT 64
#define SORT_WORK 11 /* For each element in each pass. */
#define SORT_STRING_WORK 4
#define CACHED_STRINGS 16384 /* Beyond so many, each string is likely a cache miss. */
#define CACHE_MISS_WORK 32
#define REPORT_KEYS 4096
#define REGISTERS_MAX 256 /* A Lua function has no more, so a taller stack holds values that are being passed on. */
#define PASSED_VALUES_A_UNIT 6

static int exponent_of(double d)
{
    return isfinite(d) && d != 0 ? ilogb(d) : 0;
}

/* printf computes each digit from an integer that is as wide as the exponent is large. */
void rates_charge_float(lua_State *L, double d, size_t len)
{
    uint64_t bits = (uint64_t)abs(exponent_of(d));
    rates_charge(L, FLOAT_WORK + bits / 16 + len * (512 + bits) / 256);
}

void rates_charge_numeral(lua_State *L, int at)
{
    if (lua_type(L, at) == LUA_TSTRING)
        rates_charge(L, RATE_NUMERAL + lua_rawlen(L, at) / 2);
}

void rates_charge_passed_values(lua_State *L, uint64_t step)
{
    int values = lua_gettop(L);
    if (values > REGISTERS_MAX)
        rates_charge(L, (uint64_t)values * step / PASSED_VALUES_A_UNIT);
}

void rates_note_key(lua_State *L, struct rates_walk *walk)
{
    if (lua_type(L, -1) == LUA_TSTRING) {
        walk->strings++;
        walk->bytes += lua_rawlen(L, -1);
    }
    if (++walk->keys % REPORT_KEYS == 0)
        work_report(&script_of(L)->cx->work);
}

static uint64_t cache_misses(const struct rates_walk *walk)
{
    return walk->strings > CACHED_STRINGS ? walk->strings - CACHED_STRINGS : 0;
}

void rates_charge_walk(lua_State *L, int at, const struct rates_walk *walk, bool compares)
{
    uint64_t units = RATE_CALL + walk->keys * KEY_WORK + walk->strings * STRING_KEY_WORK;
    if (compares)
        units += walk->keys * KEY_COMPARE_WORK + walk->bytes / KEY_BYTES_A_UNIT;
    rates_charge(L, units + cache_misses(walk) * CACHE_MISS_WORK);
    work_report(&script_of(L)->cx->work); /* The slots of removed keys take time too, and cannot be counted. */
    sparse_tables_after_walk(L, at, walk->keys);
}

void rates_charge_sort(lua_State *L, const struct rates_walk *walk, bool are_keys)
{
    uint64_t pass = walk->keys * SORT_WORK + walk->strings * SORT_STRING_WORK + walk->bytes / KEY_BYTES_A_UNIT +
                    cache_misses(walk) * (are_keys ? CACHE_MISS_WORK / 2 : SORT_STRING_WORK);
    for (uint64_t width = 1; width < walk->keys; width *= 2)
        rates_charge(L, pass);
}

static int call_plain(lua_State *L)
{
    rates_charge(L, RATE_CALL + (uint64_t)lua_gettop(L));
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_select(lua_State *L)
{
    if (lua_type(L, 1) == LUA_TSTRING && lua_rawlen(L, 1) > 1) /* Not "#". */
        rates_charge_numeral(L, 1);
    return call_plain(L);
}

static int ipairs_step(lua_State *L)
{
    lua_Integer i = (lua_Integer)((lua_Unsigned)luaL_checkinteger(L, 2) + 1);
    rates_charge(L, RATE_CALL);
    lua_pushinteger(L, i);
    return lua_geti(L, 1, i) == LUA_TNIL ? 1 : 2;
}

static int call_ipairs(lua_State *L)
{
    int n = call_plain(L);
    lua_pushcfunction(L, ipairs_step);
    lua_replace(L, -n - 1);
    return n;
}

/* fmod() takes a step for each bit of the quotient. */
static int call_fmod(lua_State *L)
{
    rates_charge_numeral(L, 1);
    rates_charge_numeral(L, 2);
    int bits = exponent_of(lua_tonumber(L, 1)) - exponent_of(lua_tonumber(L, 2));
    rates_charge(L, RATE_CALL + (uint64_t)(bits > 0 ? bits / 4 : 0));
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_comparing(lua_State *L)
{
    rates_charge(L, RATE_CALL + (uint64_t)lua_gettop(L) * RATE_VALUE);
    for (int at = 1; at <= lua_gettop(L); at++)
        rates_charge_numeral(L, at);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static void wrap(lua_State *L, const char *name, lua_CFunction wrapper)
{
    lua_getfield(L, -1, name);
    lua_pushcclosure(L, wrapper, 1);
    lua_setfield(L, -2, name);
}

void rates_open(lua_State *L)
{
    wrap(L, "select", call_select);
    wrap(L, "ipairs", call_ipairs);
    wrap(L, "type", call_plain);
    lua_getfield(L, -1, "math");
    wrap(L, "max", call_comparing);
    wrap(L, "min", call_comparing);
    wrap(L, "fmod", call_fmod);
    lua_getfield(L, -1, "fmod");
    lua_setfield(L, -2, "mod");
    lua_pop(L, 1);
}
