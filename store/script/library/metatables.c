/* metatables.c - metatables with the rules of Lua 5.1.
 *
 * Lua 5.4 never sees a script's metatable, because it would act on fields that Lua 5.1 treats differently. It follows a
 * cycle of __call fields forever, runs __gc without the instruction hook, and applies __mode, __name and others. So
 * setmetatable() installs a proxy instead, which holds the script's metatable at index 1. The metamethods of a proxy
 * look up the script's at each use, so later changes take effect.
 *
 * Those metamethods are written in Lua and end in a tail call. A recursion through them therefore reaches the same
 * depth as without a proxy. */
#include "store/script/library/lib.h"
#include <stdcountof.h>
#include <string.h>

#define CHAIN_MAX 2000           /* Tables that are linked by __index or __newindex. */
#define DISPATCH_INSTRUCTIONS 11 /* The most that a metamethod of a proxy runs. */
#define SCRIPT_LEVEL 2 /* Of the stack, as the functions below see it. The proxy's metamethod is at level 1. */

static const char proxy_source[] =
    "local index, newindex, callee, arithmetic, comparison = ...\n"
    "local function operator(find, event) return function(a, b) return find(a, b, event)(a, b) end end\n"
    "return {\n"
    "  __index = function(t, k) local v, o = index(t, k) if o then return v(o, k) end return v end,\n"
    "  __newindex = function(t, k, v) local f, o = newindex(t, k, v) if f then return f(o, k, v) end end,\n"
    "  __call = function(t, ...) return callee(t)(t, ...) end,\n"
    "  __add = operator(arithmetic, '__add'), __sub = operator(arithmetic, '__sub'),\n"
    "  __mul = operator(arithmetic, '__mul'), __div = operator(arithmetic, '__div'),\n"
    "  __unm = operator(arithmetic, '__unm'), __eq = operator(comparison, '__eq'),\n"
    "  __lt = operator(comparison, '__lt'), __le = operator(comparison, '__le')}";
#define PROXY_METAMETHODS 11

/* Their addresses are keys in the registry: for the table that each proxy copies, and for the proxies by metatable. */
static char template_key, proxies_key;

/* Pushes the proxy and the metatable that the script has set. False: there is none, and up to two values are pushed. */
static bool push_metatables(lua_State *L, int at)
{
    return lua_getmetatable(L, at) && lua_rawgeti(L, -1, 1) == LUA_TTABLE;
}

bool lib_get_metafield(lua_State *L, int at, const char *name)
{
    int top = lua_gettop(L);
    bool has_field = push_metatables(L, at);
    if (has_field) {
        lua_pushstring(L, name);
        has_field = lua_rawget(L, -2) != LUA_TNIL;
    }
    if (has_field)
        lua_copy(L, -1, top + 1);
    lua_settop(L, top + has_field);
    return has_field;
}

/* Raises "attempt to ACTION a TYPE value", with the position of the function at this level of the stack. */
static int type_error(lua_State *L, int level, const char *action, int at)
{
    const char *type = luaL_typename(L, at);
    luaL_where(L, level);
    lua_pushfstring(L, "attempt to %s a %s value", action, type);
    lua_concat(L, 2);
    return lua_error(L);
}

static int plain_error(lua_State *L, const char *message)
{
    luaL_where(L, SCRIPT_LEVEL);
    lua_pushstring(L, message);
    lua_concat(L, 2);
    return lua_error(L);
}

/* ---- Indexing and calling ---- */

/* Follows the chain of `event` from the table at 1, which lacks the key at 2. Leaves the last object of the chain at 1.
 * True: its metamethod is a function, and is pushed. False: the chain ends at an object that has the key or has no
 * metamethod of the script's. */
static bool follow_chain(lua_State *L, const char *event)
{
    limits_refund(L, DISPATCH_INSTRUCTIONS);
    for (int i = 0; i < CHAIN_MAX; i++) {
        if (!lib_get_metafield(L, 1, event))
            return false;
        if (lua_isfunction(L, -1))
            return true;
        lua_replace(L, 1);
        limits_progress(L, 10);
        if (!lua_istable(L, 1))
            return false;
        lua_pushvalue(L, 2);
        bool has_key = lua_rawget(L, 1) != LUA_TNIL;
        lua_pop(L, 1);
        if (has_key)
            return false;
    }
    return plain_error(L, strcmp(event, "__index") == 0 ? "loop in gettable" : "loop in settable");
}

/* Strings and the table of globals have metatables that are no proxies. */
static bool has_builtin_metatable(lua_State *L, int at)
{
    if (luaL_getmetafield(L, at, "__metatable") == LUA_TNIL)
        return false;
    lua_pop(L, 1);
    return true;
}

/* Returns the value, or a function and its first argument. */
static int find_index(lua_State *L)
{
    if (follow_chain(L, "__index")) {
        lua_pushvalue(L, 1);
        return 2;
    }
    lua_pushvalue(L, 2);
    if (lua_istable(L, 1) && lua_rawget(L, 1) != LUA_TNIL)
        return 1;
    if (has_builtin_metatable(L, 1)) {
        lua_settop(L, 2);
        lua_gettable(L, 1);
    } else if (!lua_istable(L, 1)) {
        return type_error(L, SCRIPT_LEVEL, "index", 1);
    }
    return 1;
}

/* Stores the value, or returns a function and its first argument. */
static int find_newindex(lua_State *L)
{
    if (lua_isnil(L, 2) || !lua_rawequal(L, 2, 2))
        return plain_error(L, lua_isnil(L, 2) ? "table index is nil" : "table index is NaN");
    if (follow_chain(L, "__newindex")) {
        lua_pushvalue(L, 1);
        return 2;
    }
    if (!lua_istable(L, 1))
        return type_error(L, SCRIPT_LEVEL, "index", 1);
    if (has_builtin_metatable(L, 1))
        lua_settable(L, 1);
    else
        lua_rawset(L, 1);
    return 0;
}

static int find_callee(lua_State *L)
{
    limits_refund(L, DISPATCH_INSTRUCTIONS);
    if (!lib_get_metafield(L, 1, "__call") || !lua_isfunction(L, -1))
        return type_error(L, SCRIPT_LEVEL, "call", 1);
    return 1;
}

/* ---- Operators, whose operands are at 1 and 2 ---- */

static void push_arithmetic(lua_State *L, int level, const char *event)
{
    double number;
    if (!lib_get_metafield(L, 1, event) && !lib_get_metafield(L, 2, event))
        type_error(L, level, "perform arithmetic on", lib_to_number(L, 1, &number) ? 2 : 1);
}

int lib_call_arithmetic(lua_State *L, const char *event)
{
    lua_settop(L, 2);
    push_arithmetic(L, 1, event);
    lua_insert(L, 1);
    lua_call(L, 2, 1);
    return 1;
}

static int find_arithmetic(lua_State *L)
{
    limits_refund(L, DISPATCH_INSTRUCTIONS);
    push_arithmetic(L, SCRIPT_LEVEL, lua_tostring(L, 3));
    return 1;
}

/* A comparison needs the same metamethod on both sides. */
static bool push_comparison(lua_State *L, const char *event)
{
    return lib_get_metafield(L, 1, event) && lib_get_metafield(L, 2, event) && lua_rawequal(L, -1, -2);
}

static int never_equal(lua_State *L)
{
    lua_pushboolean(L, false);
    return 1;
}

/* Without __le, "a <= b" is "not (b < a)". */
static int not_greater(lua_State *L)
{
    lua_pushboolean(L, !lua_compare(L, 2, 1, LUA_OPLT));
    return 1;
}

static int find_comparison(lua_State *L)
{
    const char *event = lua_tostring(L, 3), *left = luaL_typename(L, 1), *right = luaL_typename(L, 2);
    limits_refund(L, DISPATCH_INSTRUCTIONS);
    if (push_comparison(L, event))
        return 1;
    if (strcmp(event, "__eq") == 0)
        lua_pushcfunction(L, never_equal);
    else if (strcmp(event, "__le") == 0 && push_comparison(L, "__lt"))
        lua_pushcfunction(L, not_greater);
    else if (strcmp(left, right) == 0)
        return plain_error(L, lua_pushfstring(L, "attempt to compare two %s values", left));
    else
        return plain_error(L, lua_pushfstring(L, "attempt to compare %s with %s", left, right));
    return 1;
}

/* ---- The functions of scripts ---- */

/* Pushes the proxy of the metatable at 2. */
static void push_proxy(lua_State *L)
{
    lua_rawgetp(L, LUA_REGISTRYINDEX, &proxies_key);
    int proxies = lua_gettop(L), proxy = proxies + 1, template = proxies + 2;
    lua_pushvalue(L, 2);
    if (lua_rawget(L, proxies) == LUA_TNIL) {
        lua_pop(L, 1);
        lua_createtable(L, 1, PROXY_METAMETHODS);
        lua_rawgetp(L, LUA_REGISTRYINDEX, &template_key);
        for (lua_pushnil(L); lua_next(L, template) != 0; lua_rawset(L, proxy)) {
            lua_pushvalue(L, -2);
            lua_insert(L, -2);
        }
        lua_pushvalue(L, 2);
        lua_rawseti(L, proxy, 1);
        lua_pushvalue(L, 2);
        lua_pushvalue(L, proxy);
        lua_rawset(L, proxies);
        lua_settop(L, proxy);
    }
    lua_remove(L, proxies);
}

int lib_setmetatable(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_argcheck(L, lua_isnil(L, 2) || lua_istable(L, 2), 2, "nil or table expected");
    if (has_builtin_metatable(L, 1) || lib_get_metafield(L, 1, "__metatable"))
        return luaL_error(L, "cannot change a protected metatable");
    lua_settop(L, 2);
    if (lua_istable(L, 2))
        push_proxy(L);
    lua_setmetatable(L, 1);
    lua_settop(L, 1);
    return 1;
}

/* For a builtin metatable, the script gets the stand-in in its field __metatable. */
int lib_getmetatable(lua_State *L)
{
    luaL_checkany(L, 1);
    if (luaL_getmetafield(L, 1, "__metatable") == LUA_TNIL && !lib_get_metafield(L, 1, "__metatable") &&
        !push_metatables(L, 1))
        lua_pushnil(L);
    return 1;
}

void lib_push_weak_table(lua_State *L, const char *mode)
{
    lua_newtable(L);
    lua_createtable(L, 0, 1);
    lua_pushstring(L, mode);
    lua_setfield(L, -2, "__mode");
    lua_setmetatable(L, -2);
}

void lib_open_metatables(lua_State *L)
{
    static const lua_CFunction finders[] = {find_index, find_newindex, find_callee, find_arithmetic, find_comparison};
    int n = countof(finders);
    if (luaL_loadbufferx(L, proxy_source, sizeof proxy_source - 1, SCRIPT_PROXY_CHUNK_NAME, "t") != LUA_OK)
        lua_error(L);
    for (int i = 0; i < n; i++)
        lua_pushcfunction(L, finders[i]);
    lua_call(L, n, 1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &template_key);
    lib_push_weak_table(L, "v");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &proxies_key);
}
