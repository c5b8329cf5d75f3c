/* answer.c - converts the value that a script returns to an outcome.
 *
 *     Lua -> outcome    number: its integer part   string   true: 1   false, nil: nil   {ok=}, {err=}, {double=},
 *                       {map=}, {set=}, {big_number=}: what they say   table: array up to its first nil
 */
#include "store/script/frozen/rates.h"
#include "store/text/number.h"
#include "store/text/score.h"
#include <math.h>

/* Pushes the raw field, when the table at the top has it and its type is that one. */
static bool has_field(lua_State *L, const char *name, int type)
{
    lua_pushstring(L, name);
    lua_rawget(L, -2);
    if (lua_type(L, -1) == type)
        return true;
    lua_pop(L, 1);
    return false;
}

static int64_t integer_of(double d)
{
    if (!(d >= -9223372036854775808.0 && d < 9223372036854775808.0))
        return INT64_MIN; /* What the conversion gives that Redis makes. */
    return (int64_t)d;
}

static void answer(lua_State *L, struct outcome_buf *out, int depth);

static void answer_text(lua_State *L, struct outcome_buf *out, void (*put)(struct outcome_buf *, const void *, size_t))
{
    size_t len;
    const char *text = lua_tolstring(L, -1, &len);
    put(out, text, len);
    lua_pop(L, 1);
}

static void answer_status(lua_State *L, struct outcome_buf *out)
{
    outcome_simple(out, lua_tostring(L, -1));
    lua_pop(L, 1);
}

static void answer_error(lua_State *L, struct outcome_buf *out)
{
    size_t len;
    const char *text = lua_tolstring(L, -1, &len);
    if (len > 0 && *text == '-') {
        text++;
        len--;
    }
    outcome_refusal(out, REFUSAL_SCRIPT, text, len < SCRIPT_ERROR_MAX ? len : SCRIPT_ERROR_MAX);
    lua_pop(L, 1);
}

static void answer_double(lua_State *L, struct outcome_buf *out)
{
    char text[NUMBER_DOUBLE_BYTES_MAX];
    static_assert(sizeof text >= SCORE_TEXT_BYTES_MAX, "either function may write it");
    double d = lua_tonumber(L, -1);
    rates_charge_float(L, d, sizeof text);
    bool is_old_form = isfinite(d) && script_of(L)->level < LEVEL_THIRD;
    outcome_double(out, text, is_old_form ? number_write_double(text, d) : score_write(text, d));
    lua_pop(L, 1);
}

/* A table of keys, with their values for a map; in order. */
static void answer_keys(lua_State *L, struct outcome_buf *out, bool is_map, int depth)
{
    int at = lua_gettop(L);
    script_push_keys(L, at);
    lua_Integer n = (lua_Integer)lua_rawlen(L, at + 1);
    is_map ? outcome_map(out, (uint32_t)n) : outcome_set(out, (uint32_t)n);
    for (lua_Integer i = 1; i <= n; i++) {
        lua_rawgeti(L, at + 1, i);
        lua_pushvalue(L, -1);
        answer(L, out, depth + 1);
        lua_pop(L, 1);
        if (is_map) {
            lua_rawget(L, at);
            answer(L, out, depth + 1);
        }
        lua_pop(L, 1);
    }
    lua_pop(L, 2);
}

static void answer_array(lua_State *L, struct outcome_buf *out, int depth)
{
    size_t at = out->len;
    uint32_t n = 0;
    outcome_array(out, 0);
    for (;; n++) {
        lua_rawgeti(L, -1, (lua_Integer)n + 1);
        if (lua_isnil(L, -1))
            break;
        answer(L, out, depth + 1);
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    outcome_array_recount(out, at, n);
}

/* Pushes the text of {verbatim_string = {format = ..., string = ...}}. There is no such type of outcome. */
static bool has_verbatim_string(lua_State *L)
{
    int top = lua_gettop(L);
    if (script_is_frozen(L) || !has_field(L, "verbatim_string", LUA_TTABLE))
        return false;
    bool has_format = has_field(L, "format", LUA_TSTRING);
    lua_settop(L, top + 1);
    bool is_valid = has_format && has_field(L, "string", LUA_TSTRING);
    lua_remove(L, top + 1);
    return is_valid;
}

static void answer_table(lua_State *L, struct outcome_buf *out, int depth)
{
    if (has_field(L, "err", LUA_TSTRING))
        answer_error(L, out);
    else if (has_field(L, "ok", LUA_TSTRING))
        answer_status(L, out);
    else if (has_field(L, "double", LUA_TNUMBER))
        answer_double(L, out);
    else if (has_field(L, "map", LUA_TTABLE))
        answer_keys(L, out, true, depth);
    else if (has_field(L, "set", LUA_TTABLE))
        answer_keys(L, out, false, depth);
    else if (has_field(L, "big_number", LUA_TSTRING))
        answer_text(L, out, outcome_big_number);
    else if (has_verbatim_string(L))
        answer_text(L, out, outcome_bulk);
    else
        answer_array(L, out, depth);
}

/* The value at the top, which stays. */
static void answer(lua_State *L, struct outcome_buf *out, int depth)
{
    size_t len;
    const char *text;
    luaL_checkstack(L, 8, "reply nested too deeply");
    script_charge(L, 2);
    if (depth > SCRIPT_NESTING_MAX || out->len > SCRIPT_REPLY_BYTES_MAX)
        script_stop(L, SCRIPT_STOP_REPLY);
    switch (lua_type(L, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(L, -1, &len);
        script_require_budget(L, len);
        outcome_bulk(out, text, len);
        break;
    case LUA_TNUMBER:
        outcome_int(out, integer_of(lua_tonumber(L, -1)));
        break;
    case LUA_TBOOLEAN:
        if (script_of(L)->resp == 3)
            outcome_bool(out, lua_toboolean(L, -1) != 0);
        else if (lua_toboolean(L, -1))
            outcome_int(out, 1);
        else
            outcome_nil(out);
        break;
    case LUA_TTABLE:
        answer_table(L, out, depth);
        break;
    default:
        outcome_nil(out);
    }
}

void script_answer(lua_State *L, struct outcome_buf *out)
{
    answer(L, out, 0);
    script_require_budget(L, 0);
}
