/* lib.h - what the parts of Lua 5.1's library share; lib.c puts them together.
 * A lib_NAME(L) without a word of its own is the function of that name as the reference manual of Lua 5.1 has it. */
#pragma once
#include "store/script/script_internal.h"

#define BYTES_A_STEP 16 /* That the library moves in the time of an instruction. */

/* Make the number at `at` a string as 5.1 would; others stay. */
void lib_fix_number(lua_State *L, int at);
/* 5.1 cuts the fraction off where it wants an integer. */
void lib_fix_integer(lua_State *L, int at);
/* The integer at `at`, or `missing` where there is none or nil. Raises for anything else. */
lua_Integer lib_check_integer(lua_State *L, int at, lua_Integer missing);
/* Reads a number or a numeral. From feature level 3 on, "inf" and "nan" are numerals, as in Lua 5.1. */
bool lib_to_number(lua_State *L, int at, double *ret);

/* Where the table at `at` ends, for `#` and all that goes by it: an n with [n] but no [n + 1], or 0 without [1]. */
lua_Integer lib_end_of(lua_State *L, int at);

int lib_tostring(lua_State *L);
int lib_sort(lua_State *L);
int lib_pairs(lua_State *L);
int lib_next(lua_State *L);
int lib_format(lua_State *L);
int lib_find(lua_State *L);
int lib_match(lua_State *L);
int lib_gmatch(lua_State *L);
int lib_gsub(lua_State *L);
int lib_power(lua_State *L); /* The metamethod of the value that stands in "^". */

/* Each puts its library into the table of globals on top. */
void lib_open_strings(lua_State *L);
void lib_open_bits(lua_State *L);
/* Replaces the functions of Lua's own `math`, on top, that differ between processors. Allocates nothing. */
void lib_replace_stock_math(lua_State *L);
/* Into `math`, on top. */
void lib_open_math(lua_State *L);
