/* lib.c - the library of Lua 5.1, for scripts that must come out the same on every node.
 * Lua 5.4's own functions do the work where they can be trusted; here is what they do differently:
 *     pairs, next    order.c: in the order of the keys; a table's own order differs from run to run
 *     #, getn        order.c: from the elements alone; Lua's goes by what the table has been through
 *     table.sort     order.c: Lua's looks at the clock for a pivot
 *     strings        string.c, format.c; patterns are match.c's: Lua's may take for ever
 *     bit            bits.c: as LuaJIT has it
 *     exp, ^ ...     math.c: the C library's differ from processor to processor
 *     tostring ...   numbers without ".0", tables without addresses
 *     pcall          does not catch what ends a script for good, and shows the text of a command's error
 *     setmetatable   without finalizers: those run when the collector likes
 *     __mode         is a field like any other: weak tables would show when the collector has come by
 *     random         from the script's own chance
 * Whatever takes long for a few instructions of Lua is charged as cost. */
#include "store/script/lib.h"
#include "store/text/number.h"
#include "store/script/dialect.h"
#include "store/script/nan.h"
#include "store/script/rates.h"
#include "store/script/source.h"
#include <lualib.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define PCALL_COST 300 /* An error that is caught takes its time. */
#define LOAD_COST 8    /* For each byte of a source: its translation may have 13 for it. */
#define MOVES_A_STEP 4 /* Elements of a table. */
#define WHITE_SPACE " \f\n\r\t\v"

size_t script_number_digits(lua_State *L, char text[SCRIPT_NUMBER_MAX], double d, int digits)
{
    if (fabs(d) < (digits >= 17 ? 1e17 : 1e14) && d == trunc(d) && (d != 0 || !signbit(d))) {
        rates_charge(L, RATE_INTEGER_TEXT);
        return number_write_int(text, (int64_t)d);
    }
    /* The sign of a NaN depends on the processor. */
    size_t len = (size_t)snprintf(text, SCRIPT_NUMBER_MAX, "%.*g", digits, isnan(d) ? copysign(d, -1) : d);
    rates_charge_float(L, d, len);
    return len;
}

size_t script_number(lua_State *L, char text[SCRIPT_NUMBER_MAX], double d)
{
    return script_number_digits(L, text, d, 14);
}

void lib_fix_number(lua_State *L, int at)
{
    char text[SCRIPT_NUMBER_MAX];
    if (lua_type(L, at) != LUA_TNUMBER)
        return;
    at = lua_absindex(L, at);
    lua_pushlstring(L, text, script_number(L, text, lua_tonumber(L, at)));
    lua_replace(L, at);
}

void lib_fix_integer(lua_State *L, int at)
{
    lua_Integer i;
    if (lua_type(L, at) == LUA_TNUMBER && !lua_isinteger(L, at)) {
        double d = trunc(lua_tonumber(L, at));
        if (d >= -0x1p63 && d < 0x1p63)
            i = (lua_Integer)d;
        else
            i = d > 0 ? LUA_MAXINTEGER : LUA_MININTEGER;
        lua_pushinteger(L, i);
        lua_replace(L, at);
    }
}

lua_Integer lib_check_integer(lua_State *L, int at, lua_Integer missing)
{
    if (lua_isnoneornil(L, at))
        return missing;
    rates_charge_numeral(L, at);
    luaL_checknumber(L, at);
    if (lua_type(L, at) == LUA_TSTRING) {
        lua_pushnumber(L, lua_tonumber(L, at));
        lua_replace(L, at);
    }
    lib_fix_integer(L, at);
    return luaL_checkinteger(L, at);
}

bool lib_to_number(lua_State *L, int at, double *ret)
{
    int is_number;
    *ret = lua_tonumberx(L, at, &is_number);
    if (is_number || lua_type(L, at) != LUA_TSTRING || script_of(L)->level < LEVEL_THIRD)
        return is_number != 0;
    size_t len;
    const char *text = lua_tolstring(L, at, &len);
    char *end;
    *ret = strtod(text, &end);
    return end != text && end + strspn(end, WHITE_SPACE) == text + len;
}

/* ---- Text of values ---- */

int lib_tostring(lua_State *L)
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
    lua_pushcfunction(L, lib_power);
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

/* What ends a script for good is raised again. */
static void raise_stop(lua_State *L, int status)
{
    struct script_run *run = script_of(L);
    if (status == LUA_ERRMEM && run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_MEMORY;
    if (run->stop != SCRIPT_RUNS)
        script_stop(L, run->stop);
}

/* A command's error is a table with its text: the caller of pcall sees the text. */
static void show_text(lua_State *L, int at)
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

static int lib_pcall(lua_State *L)
{
    luaL_checkany(L, 1);
    script_charge(L, PCALL_COST);
    lua_Integer concats = script_of(L)->concats;
    int status = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
    script_of(L)->concats = concats;
    raise_stop(L, status);
    lua_pushboolean(L, status == LUA_OK);
    lua_insert(L, 1);
    if (status == LUA_OK)
        return lua_gettop(L);
    show_text(L, 2);
    return 2;
}

static int lib_xpcall(lua_State *L)
{
    luaL_checktype(L, 2, LUA_TFUNCTION);
    script_charge(L, PCALL_COST);
    lua_settop(L, 2);
    lua_insert(L, 1); /* The handler below the function. */
    lua_Integer concats = script_of(L)->concats;
    int status = lua_pcall(L, 0, LUA_MULTRET, 1);
    script_of(L)->concats = concats;
    raise_stop(L, status);
    lua_pushboolean(L, status == LUA_OK);
    lua_replace(L, 1);
    return lua_gettop(L);
}

/* ---- Tables ---- */

static int lib_setmetatable(lua_State *L)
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
    _Static_assert(sizeof other == sizeof "__mode", "the letters change, not the length");
    lua_pushliteral(L, "__mode");
    memcpy((char *)(uintptr_t)lua_tostring(L, -1), other, sizeof other - 1);
    lua_pop(L, 1);
}

static int lib_unpack(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_Integer i = lib_check_integer(L, 2, 1);
    lua_Integer e = lib_check_integer(L, 3, lib_end_of(L, 1));
    if (i > e)
        return 0;
    if ((lua_Unsigned)e - (lua_Unsigned)i >= 8000 || !lua_checkstack(L, (int)(e - i) + 1))
        return luaL_error(L, "too many results to unpack");
    script_charge(L, (uint64_t)(e - i));
    rates_charge(L, RATE_STRING_CALL + (uint64_t)(e - i) / 2);
    int n = (int)(e - i) + 1;
    for (int k = 0; k < n; k++)
        lua_geti(L, 1, i + k);
    return n;
}

static int lib_table_concat(lua_State *L)
{
    size_t sep_len = 0;
    luaL_checktype(L, 1, LUA_TTABLE);
    const char *sep = lua_isnoneornil(L, 2) ? "" : (lib_fix_number(L, 2), luaL_checklstring(L, 2, &sep_len));
    lua_Integer i = lib_check_integer(L, 3, 1), last = lib_check_integer(L, 4, lib_end_of(L, 1));
    luaL_Buffer b;
    rates_charge(L, RATE_STRING_CALL);
    luaL_buffinit(L, &b);
    for (; i <= last; i++) {
        script_charge(L, 1);
        rates_charge(L, RATE_CALL);
        lua_geti(L, 1, i);
        if (!lua_isstring(L, -1))
            return luaL_error(L, "invalid value (%s) at index %d in table for 'concat'", luaL_typename(L, -1), (int)i);
        lib_fix_number(L, -1);
        luaL_addvalue(&b);
        if (i == last)
            break; /* There may be no integer after it. */
        luaL_addlstring(&b, sep, sep_len);
    }
    luaL_pushresult(&b);
    return 1;
}

static int lib_getn(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_pushinteger(L, lib_end_of(L, 1));
    return 1;
}

static int lib_maxn(lua_State *L)
{
    lua_Number max = 0;
    struct rates_walk walk = {0};
    luaL_checktype(L, 1, LUA_TTABLE);
    for (lua_pushnil(L); lua_next(L, 1) != 0;) {
        lua_pop(L, 1);
        rates_note_key(L, &walk);
        if (lua_type(L, -1) == LUA_TNUMBER && lua_tonumber(L, -1) > max)
            max = lua_tonumber(L, -1);
    }
    script_charge(L, walk.keys);
    rates_charge_walk(L, 1, &walk, false);
    lua_pushnumber(L, max);
    return 1;
}

/* insert and remove ask no metamethod for the length, which Lua 5.4's do, and move as many elements as it says. */
static int lib_insert(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    int n = lua_gettop(L);
    lua_Integer end = lib_end_of(L, 1) + 1, at = end;
    rates_charge(L, RATE_CALL);
    if (n != 2 && n != 3)
        return luaL_error(L, "wrong number of arguments to 'insert'");
    if (n == 3) {
        luaL_checknumber(L, 2);
        at = lib_check_integer(L, 2, end);
    }
    if (at < end)
        script_charge(L, ((lua_Unsigned)end - (lua_Unsigned)at) / MOVES_A_STEP);
    for (lua_Integer i = end; i > at; i--) {
        rates_charge(L, RATE_MOVE);
        lua_rawgeti(L, 1, i - 1);
        lua_rawseti(L, 1, i);
    }
    lua_rawseti(L, 1, at);
    return 0;
}

static int lib_remove(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_Integer end = lib_end_of(L, 1), at = lib_check_integer(L, 2, end);
    rates_charge(L, RATE_CALL);
    if (at < 1 || at > end)
        return 0;
    script_charge(L, (uint64_t)(end - at) / MOVES_A_STEP);
    lua_rawgeti(L, 1, at);
    for (; at < end; at++) {
        rates_charge(L, RATE_MOVE);
        lua_rawgeti(L, 1, at + 1);
        lua_rawseti(L, 1, at);
    }
    lua_pushnil(L);
    lua_rawseti(L, 1, end);
    return 1;
}

/* ---- Numbers ---- */

static int lib_random(lua_State *L)
{
    double r = (double)(script_chance(&script_of(L)->chance) >> 11) * 0x1p-53;
    int n = lua_gettop(L);
    rates_charge(L, RATE_CALL + (uint64_t)n * RATE_ITERATION);
    if (n == 0) {
        lua_pushnumber(L, r);
        return 1;
    }
    lua_Integer low = n > 1 ? lib_check_integer(L, 1, 1) : 1, high = lib_check_integer(L, n > 1 ? 2 : 1, 1);
    luaL_argcheck(L, low <= high, n > 1 ? 2 : 1, "interval is empty");
    lua_pushnumber(L, floor(r * ((double)high - (double)low + 1)) + (double)low);
    return 1;
}

static int lib_randomseed(lua_State *L)
{
    nan_fix(L, 1);
    double seed = luaL_checknumber(L, 1);
    memcpy(&script_of(L)->chance, &seed, sizeof seed);
    return 0;
}

static int lib_ldexp(lua_State *L)
{
    rates_charge(L, RATE_STRING_CALL);
    int exponent = (int)lib_check_integer(L, 2, 0); /* The order decides which error a script sees. */
    lua_pushnumber(L, ldexp(luaL_checknumber(L, 1), exponent));
    return 1;
}

static int lib_frexp(lua_State *L)
{
    int exponent;
    rates_charge(L, RATE_CALL);
    lua_pushnumber(L, frexp(luaL_checknumber(L, 1), &exponent));
    lua_pushinteger(L, exponent);
    return 2;
}

/* ---- The rest ---- */

static int lib_tonumber(lua_State *L)
{
    lua_Integer base = lib_check_integer(L, 2, 10);
    luaL_checkany(L, 1);
    if (lua_type(L, 1) == LUA_TSTRING)
        script_charge(L, lua_rawlen(L, 1));
    rates_charge(L, lua_type(L, 1) == LUA_TSTRING ? RATE_NUMERAL : RATE_CALL);
    if (base == 10) {
        double d;
        if (lib_to_number(L, 1, &d))
            lua_pushnumber(L, d);
        else
            lua_pushnil(L);
        return 1;
    }
    lib_fix_number(L, 1);
    const char *text = luaL_checkstring(L, 1);
    luaL_argcheck(L, base >= 2 && base <= 36, 2, "base out of range");
    char *end;
    unsigned long long n = strtoull(text, &end, (int)base);
    if (end != text && end[strspn(end, WHITE_SPACE)] == '\0')
        lua_pushnumber(L, (double)n);
    else
        lua_pushnil(L);
    return 1;
}

static int lib_collectgarbage(lua_State *L)
{
    lua_pushinteger(L, 0); /* Nobody's business. */
    return 1;
}

static int lib_loadstring(lua_State *L)
{
    size_t len;
    nan_fix(L, 1);
    nan_fix(L, 2);
    const char *source = luaL_checklstring(L, 1, &len);
    const char *name = luaL_optstring(L, 2, source);
    script_charge(L, LOAD_COST * len);
    rates_charge(L, RATE_COMPILE);
    if (source_load(L, source, len, name) == LUA_OK)
        return 1;
    raise_stop(L, LUA_ERRRUN);
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* ---- Opening ---- */

static void take_from(lua_State *L, const char *const *names)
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

static void open_math(lua_State *L)
{
    static const char *const own[] = {"abs", "max", "min", "sqrt", "deg", "rad", "fmod", "modf", "pi", "huge", NULL};
    static const luaL_Reg ours[] = {{"random", lib_random},
                                    {"randomseed", lib_randomseed},
                                    {"ldexp", lib_ldexp},
                                    {"frexp", lib_frexp},
                                    {NULL, NULL}};
    luaL_requiref(L, "math", luaopen_math, 0);
    lib_replace_stock_math(L);
    lua_createtable(L, 0, 32);
    take_from(L, own);
    lua_getfield(L, -2, "fmod");
    lua_setfield(L, -2, "mod");
    luaL_setfuncs(L, ours, 0);
    lib_open_math(L);
    lua_remove(L, -2);
    lua_setfield(L, -2, "math");
}

void script_lib_open(lua_State *L)
{
    static const char *const own[] = {"assert", "error",  "getmetatable", "ipairs", "rawequal",
                                      "rawget", "rawset", "select",       "type",   NULL};
    static const luaL_Reg ours[] = {{"tostring", lib_tostring},
                                    {"tonumber", lib_tonumber},
                                    {"pairs", lib_pairs},
                                    {"next", lib_next},
                                    {"pcall", lib_pcall},
                                    {"xpcall", lib_xpcall},
                                    {"setmetatable", lib_setmetatable},
                                    {"unpack", lib_unpack},
                                    {"collectgarbage", lib_collectgarbage},
                                    {"gcinfo", lib_collectgarbage},
                                    {"loadstring", lib_loadstring},
                                    {"load", lib_loadstring},
                                    {NULL, NULL}};
    end_weakness(L);
    luaL_requiref(L, "_G", luaopen_base, 0);
    lua_insert(L, -2);
    take_from(L, own);
    luaL_setfuncs(L, ours, 0);
    lua_remove(L, -2);
    lua_pushliteral(L, "Lua 5.1");
    lua_setfield(L, -2, "_VERSION");
    lib_open_strings(L);
    open_tables(L);
    open_math(L);
    lib_open_bits(L);
    push_operators(L);
    lua_setfield(L, -2, DIALECT_OPERATORS);
    push_length(L);
    lua_setfield(L, -2, DIALECT_LENGTH);
}
