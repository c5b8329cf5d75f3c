/* order.c - the length of a table, the order of its keys, and table.sort.
 * Keys are ordered by type first: numbers, strings, booleans, and then all others. The sort is a stable merge sort. */
#include "store/script/frozen/frozen.h"
#include "store/script/frozen/long_strings.h"
#include "store/script/frozen/rates.h"
#include "store/script/inputs.h"
#include <string.h>

#define SHORT_TABLE 8
#define REPORT_ELEMENTS 4096
#define END_COST 20                /* To find the end of a longer one. */
#define END_MAX (INT64_C(1) << 40) /* Nobody has so many elements; some may have that one. */

static bool has_element(lua_State *L, int at, lua_Integer i)
{
    bool has = lua_rawgeti(L, at, i) != LUA_TNIL;
    lua_pop(L, 1);
    return has;
}

/* With holes there are several ends. Lua takes the one that the table's layout suggests, which depends on the seed of
 * its hashes; here only elements are asked for. A short table ends with its last one, as it mostly does for Lua. */
lua_Integer lib_end_of(lua_State *L, int at)
{
    lua_Integer low = SHORT_TABLE, high = 2 * SHORT_TABLE;
    rates_charge(L, RATE_LENGTH);
    if (!has_element(L, at, low)) {
        while (--low > 0 && !has_element(L, at, low))
            ;
        return low;
    }
    script_charge(L, END_COST);
    for (; high < END_MAX && has_element(L, at, high); high *= 2) {
        rates_charge(L, RATE_MOVE);
        low = high;
    }
    while (high - low > 1) {
        lua_Integer middle = low + (high - low) / 2;
        *(has_element(L, at, middle) ? &low : &high) = middle;
    }
    return low;
}

static int rank_of(int type)
{
    return type == LUA_TNUMBER ? 0 : type == LUA_TSTRING ? 1 : type == LUA_TBOOLEAN ? 2 : 3;
}

bool lib_key_before(lua_State *L, int a, int b)
{
    int ta = lua_type(L, a), tb = lua_type(L, b);
    if (ta != tb && rank_of(ta) != rank_of(tb))
        return rank_of(ta) < rank_of(tb);
    if (ta == LUA_TNUMBER)
        return lua_compare(L, a, b, LUA_OPLT) != 0;
    if (ta == LUA_TBOOLEAN)
        return !lua_toboolean(L, a) && lua_toboolean(L, b);
    if (ta != LUA_TSTRING) {
        inputs_forbid_rerun(script_of(L)->cx);
        return (uintptr_t)lua_topointer(L, a) < (uintptr_t)lua_topointer(L, b);
    }
    size_t la, lb;
    const char *sa = lua_tolstring(L, a, &la), *sb = lua_tolstring(L, b, &lb);
    int order = memcmp(sa, sb, la < lb ? la : lb);
    return order < 0 || (order == 0 && la < lb);
}

/* Does what stands at the two top places belong the other way round? Called with the values of a merge. */
static bool sort_before(lua_State *L, int a, int b, int compare)
{
    if (!script_is_frozen(L))
        limits_progress(L, RATE_CALL + (lua_type(L, b) == LUA_TSTRING ? lua_rawlen(L, b) / BYTES_A_STEP : 0));
    else if (compare ==
             0) /* Which keys are compared depends on the layout of their table, so those are charged ahead. */
        long_strings_charge_order(L, b);
    /* For two strings, < gives the order of keys, but Lua reads each of them twice. */
    if (compare == 0 && (lua_type(L, a) != LUA_TSTRING || lua_type(L, b) != LUA_TSTRING))
        return lua_compare(L, a, b, LUA_OPLT) != 0;
    if (compare <= 0)
        return lib_key_before(L, a, b);
    rates_charge(L, RATE_CALL);
    lua_pushvalue(L, compare);
    lua_pushvalue(L, a);
    lua_pushvalue(L, b);
    lua_call(L, 2, 1);
    bool before = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
    return before;
}

/* Merge from[lo, mid) and from[mid, hi) into to. Stable: the right side goes first only when it is before the left. */
static void merge(lua_State *L, int from, int to, lua_Integer lo, lua_Integer mid, lua_Integer hi, int compare)
{
    lua_Integer i = lo, j = mid;
    for (lua_Integer k = lo; k < hi; k++) {
        if (k % REPORT_ELEMENTS == 0)
            work_report(&script_of(L)->cx->work);
        lua_rawgeti(L, from, i);
        lua_rawgeti(L, from, j < hi ? j : i);
        bool right = i >= mid || (j < hi && sort_before(L, lua_gettop(L), lua_gettop(L) - 1, compare));
        if (right)
            j++;
        else
            i++;
        lua_rawgeti(L, from, right ? j - 1 : i - 1);
        lua_rawseti(L, to, k);
        lua_pop(L, 2);
    }
    script_charge(L, (uint64_t)(hi - lo));
}

/* Sort elements 1 to n of the array at `at`; compare: the place of a function, 0 for <, -1 for the order of keys. */
static void sort(lua_State *L, int at, lua_Integer n, int compare)
{
    lua_createtable(L, n < INT32_MAX ? (int)n : 0, 0);
    int from = at, to = lua_gettop(L);
    for (lua_Integer width = 1; width < n; width *= 2) {
        for (lua_Integer lo = 1; lo <= n; lo += 2 * width) {
            lua_Integer mid = lo + width <= n + 1 ? lo + width : n + 1;
            lua_Integer hi = lo + 2 * width <= n + 1 ? lo + 2 * width : n + 1;
            merge(L, from, to, lo, mid, hi, compare);
        }
        int swap = from;
        from = to;
        to = swap;
    }
    for (lua_Integer i = 1; from != at && i <= n; i++) {
        lua_rawgeti(L, from, i);
        lua_rawseti(L, at, i);
    }
    lua_pop(L, 1);
}

int lib_sort(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    if (!lua_isnoneornil(L, 2))
        luaL_checktype(L, 2, LUA_TFUNCTION);
    lua_settop(L, 2);
    lua_Integer n = lib_end_of(L, 1);
    bool of_strings = lua_rawgeti(L, 1, 1) == LUA_TSTRING;
    lua_pop(L, 1);
    rates_charge_sort(L, &(struct rates_walk){.keys = (uint64_t)n, .strings = of_strings ? (uint64_t)n : 0}, false);
    sort(L, 1, n, lua_isnil(L, 2) ? 0 : 2);
    return 0;
}

/* lua_rawlen() may return any end of a table with holes, even one far beyond its number of keys. */
static int elements_before_a_hole(lua_State *L, int at)
{
    int n = 0;
    while (has_element(L, at, n + 1))
        n++;
    return n;
}

void script_push_keys(lua_State *L, int at)
{
    lua_Integer n = 0, highest = 0;
    bool in_order = true, all_positive_integers = true, all_have_order = true;
    struct rates_walk walk = {0};
    at = lua_absindex(L, at);
    luaL_checkstack(L, 8, "too many nested tables");
    lua_createtable(L, elements_before_a_hole(L, at), 0);
    int keys = lua_gettop(L);
    for (lua_pushnil(L); lua_next(L, at) != 0;) {
        lua_pop(L, 1);
        rates_note_key(L, &walk);
        all_have_order = all_have_order && (!script_is_frozen(L) || old_has_order(L, -1));
        if (!all_have_order)
            continue;
        lua_pushvalue(L, -1);
        lua_rawseti(L, keys, ++n);
        in_order = in_order && lua_isinteger(L, -1) && lua_tointeger(L, -1) == n;
        lua_Integer key = lua_isinteger(L, -1) ? lua_tointeger(L, -1) : 0;
        all_positive_integers = all_positive_integers && key > 0;
        highest = key > highest ? key : highest;
    }
    rates_charge_walk(L, at, &walk, true);
    old_check_order(L, all_have_order);
    script_charge(L, (uint64_t)n);
    bool is_array = all_positive_integers && highest == n;
    if (!is_array)
        rates_charge_sort(L, &walk, true);
    struct work *work = &script_of(L)->cx->work, before = *work;
    if (!in_order)
        sort(L, keys, n, -1);
    if (is_array && script_is_frozen(L)) /* Another node's table may have had these in order. */
        *work = before;
}
