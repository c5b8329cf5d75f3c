/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* long_strings.c - the operators that the charging translation inserts, and wrappers for the library functions that
 * read a whole string without charging for it. */
#include "store/script/frozen/long_strings.h"
#include "store/script/frozen/dialect.h"
#include <stdcountof.h>
#include <string.h>

#define SHORT_BYTES 256                /* Scripts with only such strings are never run again. */
#define UNCHARGED_BYTES_MAX 100000000u /* Instructions times the longest string. */
#define OPERATOR_WORK 8
#define EQUAL_BYTES_A_UNIT 32
#define CACHED_BYTES 16384 /* Strings up to this length are compared faster. */
#define CACHED_BYTES_A_UNIT 128
#define ZERO_BYTE_WORK 3 /* Lua orders strings piecewise between zero bytes, which is slow if there are many. */

bool long_strings_need_charging(const struct script_run *run)
{
    return run->strings == STRINGS_WATCHED &&
           (run->instructions + SCRIPT_HOOK_INSTRUCTIONS) * run->longest_string > UNCHARGED_BYTES_MAX;
}

/* Short strings are left out: whether Lua allocates one anew depends on when it has collected garbage. */
void long_strings_note(struct script_run *run, size_t bytes)
{
    if (bytes <= SHORT_BYTES)
        return;
    work_add(&run->cx->work, bytes / EQUAL_BYTES_A_UNIT);
    if (bytes > run->longest_string)
        run->longest_string = bytes;
    if (long_strings_need_charging(run))
        run->stop = SCRIPT_STOP_RERUN;
}

static void charge(lua_State *L, int at, size_t bytes_a_unit)
{
    size_t len = lua_type(L, at) == LUA_TSTRING ? lua_rawlen(L, at) : 0;
    work_add(&script_of(L)->cx->work, OPERATOR_WORK + len / bytes_a_unit);
    script_charge(L, 0);
}

static void charge_order(lua_State *L, int at)
{
    size_t len = 0;
    const char *text = lua_type(L, at) == LUA_TSTRING ? lua_tolstring(L, at, &len) : "";
    for (const char *zero = text; (zero = memchr(zero, 0, len - (size_t)(zero - text))) != NULL; zero++)
        work_add(&script_of(L)->cx->work, ZERO_BYTE_WORK);
    charge(L, at, EQUAL_BYTES_A_UNIT);
}

void long_strings_charge_order(lua_State *L, int at)
{
    if (lua_type(L, at) == LUA_TSTRING && lua_rawlen(L, at) > SHORT_BYTES)
        charge_order(L, at);
}

/* Each of the two returns its right operand. */
static int before_equality(lua_State *L)
{
    bool is_cached = lua_type(L, 2) == LUA_TSTRING && lua_rawlen(L, 2) <= CACHED_BYTES;
    charge(L, 2, is_cached ? CACHED_BYTES_A_UNIT : EQUAL_BYTES_A_UNIT);
    return 1;
}

static int before_order(lua_State *L)
{
    charge_order(L, 2);
    return 1;
}

static int call_charged(lua_State *L)
{
    for (int at = 1; at <= lua_gettop(L); at++)
        charge(L, at, (size_t)lua_tointeger(L, lua_upvalueindex(2)));
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* Replaces the value on top by a wrapper, if it is a C function that can be called without its closure. */
static void wrap(lua_State *L, lua_Integer bytes_a_unit)
{
    if (!lua_iscfunction(L, -1))
        return;
    if (lua_getupvalue(L, -1, 1) != NULL) {
        lua_pop(L, 1);
        return;
    }
    lua_pushinteger(L, bytes_a_unit);
    lua_pushcclosure(L, call_charged, 2);
}

/* The functions of these libraries convert strings to numbers. */
static void wrap_library(lua_State *L, const char *name)
{
    lua_getfield(L, -1, name);
    for (lua_pushnil(L); lua_next(L, -2) != 0;) {
        wrap(L, 1);
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, -4);
    }
    lua_pop(L, 1);
}

void long_strings_open(lua_State *L)
{
    static const char *const comparing[] = {"rawequal", "rawget", "rawset"};
    static const luaL_Reg operators[] = {{"__bor", before_equality}, {"__bxor", before_order}, {NULL, NULL}};
    lua_getfield(L, -1, DIALECT_OPERATORS);
    lua_getmetatable(L, -1);
    luaL_setfuncs(L, operators, 0);
    lua_pop(L, 2);
    for (size_t i = 0; i < countof(comparing); i++) {
        lua_getfield(L, -1, comparing[i]);
        wrap(L, EQUAL_BYTES_A_UNIT);
        lua_setfield(L, -2, comparing[i]);
    }
    wrap_library(L, "math");
    wrap_library(L, "bit");
}
