/* integer.c - one implementation for Lua versions with integers, and one for those without. */
#include "lua/native/integer.h"
#include "lua/native/number.h"

#define BIG_METATABLE "holdfast.big_integer"

/* Until core.use_big_integers() replaces it, the metatable is empty. */
void integer_init(lua_State *L)
{
    luaL_newmetatable(L, BIG_METATABLE);
    lua_pop(L, 1);
}

void integer_set_metatable(lua_State *L)
{
    lua_setfield(L, LUA_REGISTRYINDEX, BIG_METATABLE);
}

#if LUA_VERSION_NUM >= 503

void integer_push(lua_State *L, int64_t n)
{
    lua_pushinteger(L, n);
}

bool integer_is_big(lua_State *L, int index)
{
    (void)L;
    (void)index;
    return false;
}

bool integer_get(lua_State *L, int index, int64_t *ret)
{
    if (!lua_isinteger(L, index))
        return false;
    *ret = lua_tointeger(L, index);
    return true;
}

int64_t integer_check(lua_State *L, int arg)
{
    return luaL_checkinteger(L, arg);
}

#else

#define EXACT_MAX (INT64_C(1) << 53)

void integer_push(lua_State *L, int64_t n)
{
    char text[NUMBER_TEXT_MAX];
    if (n >= -EXACT_MAX && n <= EXACT_MAX) {
        lua_pushnumber(L, (lua_Number)n);
        return;
    }
    lua_createtable(L, 0, 1);
    lua_pushlstring(L, text, number_write_integer(text, n));
    lua_setfield(L, -2, "text");
    luaL_setmetatable(L, BIG_METATABLE);
}

bool integer_is_big(lua_State *L, int index)
{
    if (!lua_istable(L, index) || !lua_getmetatable(L, index))
        return false;
    luaL_getmetatable(L, BIG_METATABLE);
    bool same = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    return same;
}

static bool get_big(lua_State *L, int index, int64_t *ret)
{
    size_t len;
    index = lua_absindex(L, index);
    lua_pushliteral(L, "text");
    lua_rawget(L, index);
    const char *text = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &len) : NULL;
    bool ok = text != NULL && number_is_integer(text, len, ret);
    lua_pop(L, 1);
    return ok;
}

static bool get_whole(lua_Number d, int64_t *ret)
{
    bool in_range = d >= (lua_Number)-EXACT_MAX && d <= (lua_Number)EXACT_MAX; /* False for NaN. */
    if (!in_range || (lua_Number)(int64_t)d != d)
        return false;
    *ret = (int64_t)d;
    return true;
}

bool integer_get(lua_State *L, int index, int64_t *ret)
{
    if (lua_type(L, index) == LUA_TNUMBER)
        return get_whole(lua_tonumber(L, index), ret);
    return integer_is_big(L, index) && get_big(L, index, ret);
}

int64_t integer_check(lua_State *L, int arg)
{
    int64_t n = 0;
    if (!integer_get(L, arg, &n) && !get_whole(luaL_checknumber(L, arg), &n))
        luaL_argerror(L, arg, "number has no integer representation");
    return n;
}

#endif

unsigned integer_check_ms(lua_State *L, int arg, unsigned max_ms)
{
    int64_t ms = integer_check(L, arg);
    if (ms < 0 || ms > max_ms) {
        char limit[NUMBER_TEXT_MAX];
        number_write_integer(limit, max_ms);
        luaL_argerror(L, arg, lua_pushfstring(L, "out of range: expected 0 to %s ms", limit));
    }
    return (unsigned)ms;
}
