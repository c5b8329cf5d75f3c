/* integer.h - 64-bit integers as Lua values, never rounded.
 * Lua 5.1 and LuaJIT have only floats. There, a whole number from -2^53 to 2^53 counts as an integer, and -0.0 counts
 * as 0. An integer beyond that range is a big integer: a table { text = "9007199254740993" } with a known metatable.
 * Lua 5.3 and later never see a big integer. Each function needs three free stack slots. */
#pragma once
#include "lua/native/compat.h"
#include <stdint.h>

#define INTEGER_INVALID_BIG "the field 'text' of a big integer must be a decimal integer of 64 bits"

/* Once per Lua state, before the others. */
void integer_init(lua_State *L);
/* Pops a table, which becomes the metatable of big integers. */
void integer_set_metatable(lua_State *L);

void integer_push(lua_State *L, int64_t n);
/* Does the value have the metatable of big integers? */
bool integer_is_big(lua_State *L, int index);
/* False unless the value is an integer or a valid big integer. Calls no metamethods, and converts no strings. */
bool integer_get(lua_State *L, int index, int64_t *ret);
/* Like luaL_checkinteger() of Lua 5.4, and also accepts a big integer. */
int64_t integer_check(lua_State *L, int arg);
/* The same for a duration. Raises an error unless it is from 0 to max_ms. */
unsigned integer_check_ms(lua_State *L, int arg, unsigned max_ms);
