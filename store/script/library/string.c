/* string.c - the functions of `string` that take no pattern and no format. */
#include "store/script/frozen/rates.h"
#include "store/script/library/lib.h"
#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#define BYTES_MAX 1000000 /* Results of string.byte. */

int lib_rep(lua_State *L)
{
    size_t len;
    lib_fix_number(L, 1);
    const char *s = luaL_checklstring(L, 1, &len);
    lua_Integer n = lib_require_integer(L, 2, 0);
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

static int lib_len(lua_State *L)
{
    lua_pushnumber(L, (double)lib_check_string(L, 1).len);
    return 1;
}

/* The bytes from `first` to `last`, which count from 1, or from the end if negative. */
static struct bytes slice(struct bytes s, lua_Integer first, lua_Integer last)
{
    lua_Integer len = (lua_Integer)s.len;
    first = first < 0 ? first + len + 1 : first;
    last = last < 0 ? last + len + 1 : last;
    first = first < 1 ? 1 : first;
    last = last > len ? len : last;
    return first > last ? bytes_at(s.base, 0) : bytes_at(s.base + first - 1, (size_t)(last - first + 1));
}

static int lib_sub(lua_State *L)
{
    struct bytes s = lib_check_string(L, 1);
    lua_Integer first = lib_require_integer(L, 2, 0);
    s = slice(s, first, lib_check_integer(L, 3, -1));
    limits_progress(L, s.len / BYTES_A_STEP);
    lua_pushlstring(L, (const char *)s.base, s.len);
    return 1;
}

static int lib_byte(lua_State *L)
{
    struct bytes s = lib_check_string(L, 1);
    lua_Integer first = lib_check_integer(L, 2, 1);
    s = slice(s, first, lib_check_integer(L, 3, first));
    luaL_checkstack(L, s.len < BYTES_MAX ? (int)s.len : BYTES_MAX, "string slice too long");
    limits_progress(L, s.len);
    for (size_t i = 0; i < s.len; i++)
        lua_pushnumber(L, s.base[i]);
    return (int)s.len;
}

static int lib_char(lua_State *L)
{
    int n = lua_gettop(L);
    luaL_Buffer b;
    char *to = luaL_buffinitsize(L, &b, (size_t)n);
    for (int i = 1; i <= n; i++) {
        limits_progress(L, 4);
        lua_Integer code = lib_require_integer(L, i, 0);
        luaL_argcheck(L, code >= 0 && code <= UCHAR_MAX, i, "invalid value");
        to[i - 1] = (char)code;
    }
    luaL_pushresultsize(&b, (size_t)n);
    return 1;
}

enum mapping { LOWER, UPPER, REVERSE };

static int push_mapped(lua_State *L, enum mapping mapping)
{
    struct bytes s = lib_check_string(L, 1);
    luaL_Buffer b;
    limits_progress(L, s.len / 4);
    char *to = luaL_buffinitsize(L, &b, s.len);
    for (size_t i = 0; i < s.len; i++) {
        int c = s.base[mapping == REVERSE ? s.len - 1 - i : i];
        to[i] = (char)(mapping == LOWER ? tolower(c) : mapping == UPPER ? toupper(c) : c);
    }
    luaL_pushresultsize(&b, s.len);
    return 1;
}

static int lib_lower(lua_State *L)
{
    return push_mapped(L, LOWER);
}

static int lib_upper(lua_State *L)
{
    return push_mapped(L, UPPER);
}

static int lib_reverse(lua_State *L)
{
    return push_mapped(L, REVERSE);
}

/* Lua 5.4 leaves arithmetic on strings to their metatable. Upvalues: the operation, and the name of its metamethod. */
static int string_arithmetic(lua_State *L)
{
    double a, b;
    if (!lib_to_number(L, 1, &a) || !lib_to_number(L, 2, &b))
        return lib_call_arithmetic(L, lua_tostring(L, lua_upvalueindex(2)));
    lua_pushnumber(L, a);
    lua_pushnumber(L, b);
    lua_arith(L, (int)lua_tointeger(L, lua_upvalueindex(1)));
    return 1;
}

/* `string` is on top. getmetatable('') returns a stand-in, so a script cannot add __call or other metamethods. */
static void set_string_metatable(lua_State *L)
{
    static const struct {
        const char *event;
        int operation;
    } all[] = {
        {"__add", LUA_OPADD}, {"__sub", LUA_OPSUB}, {"__mul", LUA_OPMUL}, {"__div", LUA_OPDIV}, {"__unm", LUA_OPUNM}};
    int library = lua_gettop(L);
    lua_pushliteral(L, "");
    lua_newtable(L);
    for (size_t i = 0; i < countof(all); i++) {
        lua_pushinteger(L, all[i].operation);
        lua_pushstring(L, all[i].event);
        lua_pushcclosure(L, string_arithmetic, 2);
        lua_setfield(L, -2, all[i].event);
    }
    lua_pushvalue(L, library);
    lua_setfield(L, -2, "__index");
    lua_newtable(L);
    lua_pushvalue(L, library);
    lua_setfield(L, -2, "__index");
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_pop(L, 1);
}

void lib_open_strings(lua_State *L)
{
    static const luaL_Reg functions[] = {{"byte", lib_byte},     {"char", lib_char},    {"find", lib_find},
                                         {"format", lib_format}, {"gfind", lib_gmatch}, {"gmatch", lib_gmatch},
                                         {"gsub", lib_gsub},     {"len", lib_len},      {"lower", lib_lower},
                                         {"match", lib_match},   {"rep", lib_rep},      {"reverse", lib_reverse},
                                         {"sub", lib_sub},       {"upper", lib_upper},  {NULL, NULL}};
    luaL_newlib(L, functions);
    set_string_metatable(L);
    lua_setfield(L, -2, "string");
}
