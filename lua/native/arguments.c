/* arguments.c - strings are borrowed, never copied. The elements of an array do not stay on the stack, because Lua 5.1
 * limits a C function to 8,000 slots. */
#include "lua/native/arguments.h"
#include "lua/native/integer.h"
#include "lua/native/number.h"
#include <limits.h>

#define ARRAY_MAX (INT_MAX / 32) /* Keeps all sizes from overflowing. */

/* Pushes the text of the number or big integer on top of the stack. Lua 5.1 itself would round to 14 digits. */
static bool push_number_text(lua_State *L)
{
    char text[NUMBER_TEXT_MAX];
    int64_t n;
    if (integer_get(L, -1, &n))
        lua_pushlstring(L, text, number_write_integer(text, n));
    else if (lua_type(L, -1) == LUA_TNUMBER)
        lua_pushlstring(L, text, number_write_float(text, lua_tonumber(L, -1)));
    else
        return false;
    return true;
}

/* Replaces the value on top of the stack with its text. The table at index `texts`, made on demand, keeps the text
 * alive. */
static void convert(lua_State *L, int position, int texts)
{
    if (!push_number_text(L))
        luaL_error(L, "bad argument #%d of the command (string expected, got %s)", position, luaL_typename(L, -1));
    lua_replace(L, -2);
    if (lua_isnil(L, texts)) {
        lua_newtable(L);
        lua_replace(L, texts);
    }
    lua_pushvalue(L, -1);
    lua_rawseti(L, texts, position);
}

struct client_request arguments_check(lua_State *L, int first, struct arguments *storage)
{
    int last = lua_gettop(L);
    luaL_checkstack(L, 8, "arguments");
    bool has_array = last >= first && lua_istable(L, last) && !integer_is_big(L, last);
    size_t n_array = has_array ? lua_rawlen(L, last) : 0;
    luaL_argcheck(L, n_array <= ARRAY_MAX, last, "the array is too long");
    int n_plain = last - first + 1 - has_array, n = n_plain + (int)n_array;
    bool is_small = n <= ARGUMENTS_SMALL;
    const char **argv = is_small ? storage->argv : compat_new_userdata(L, (size_t)n * sizeof *argv);
    size_t *lens = is_small ? storage->lens : compat_new_userdata(L, (size_t)n * sizeof *lens);
    lua_pushnil(L);
    int texts = lua_gettop(L);
    for (int i = 0; i < n; i++) {
        if (i < n_plain)
            lua_pushvalue(L, first + i);
        else
            lua_rawgeti(L, last, i - n_plain + 1);
        if (lua_type(L, -1) != LUA_TSTRING)
            convert(L, i + 1, texts);
        argv[i] = lua_tolstring(L, -1, &lens[i]);
        lua_pop(L, 1);
    }
    return (struct client_request){n, argv, lens};
}
