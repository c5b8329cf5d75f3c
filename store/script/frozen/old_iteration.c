/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* old_iteration.c - pairs and next below feature level 4. */
#include "store/script/frozen/frozen.h"
#include "store/script/frozen/rates.h"

bool old_has_order(lua_State *L, int at)
{
    int type = lua_type(L, at);
    return type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TBOOLEAN;
}

/* Called after a walk, so that the charge does not depend on where in the table the bad key lies. */
void old_check_order(lua_State *L, bool all_have_order)
{
    if (all_have_order)
        return;
    if (script_of(L)->cx->level >= LEVEL_THIRD)
        luaL_error(L, "cannot iterate over a table with a key that is not a number, string or boolean");
    luaL_error(L, "a table with a key that is no number, string or boolean has no order to be walked in");
}

/* The next key with a value; upvalues: the keys, how far they are used. */
static int pairs_step(lua_State *L)
{
    lua_Integer i = lua_tointeger(L, lua_upvalueindex(2));
    lua_settop(L, 1);
    do {
        rates_charge(L, RATE_ITERATION);
        lua_settop(L, 1);
        lua_rawgeti(L, lua_upvalueindex(1), ++i);
        lua_pushvalue(L, 2);
        if (!lua_isnil(L, 2))
            lua_rawget(L, 1);
    } while (!lua_isnil(L, 2) && lua_isnil(L, 3));
    lua_pushinteger(L, i);
    lua_replace(L, lua_upvalueindex(2));
    return lua_isnil(L, 2) ? 1 : 2;
}

int old_pairs(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    script_push_keys(L, 1);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, pairs_step, 2);
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
}

/* The least key after the one given: no state, and a walk of the whole table for each. */
int old_next(lua_State *L)
{
    struct rates_walk walk = {0};
    bool all_have_order = true;
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 2);
    old_check_order(L, lua_isnil(L, 2) || old_has_order(L, 2));
    lua_pushnil(L); /* 3: the best yet */
    for (lua_pushnil(L); lua_next(L, 1) != 0;) {
        lua_pop(L, 1);
        rates_note_key(L, &walk);
        all_have_order = all_have_order && old_has_order(L, 4);
        if (!all_have_order)
            continue;
        bool after = lua_isnil(L, 2) || lib_key_before(L, 2, 4);
        if (after && (lua_isnil(L, 3) || lib_key_before(L, 4, 3))) {
            lua_pushvalue(L, 4);
            lua_replace(L, 3);
        }
    }
    rates_charge_walk(L, 1, &walk, true);
    old_check_order(L, all_have_order);
    script_charge(L, walk.keys);
    if (lua_isnil(L, 3))
        return 1;
    lua_pushvalue(L, 3);
    lua_pushvalue(L, 3);
    lua_rawget(L, 1);
    return 2;
}
