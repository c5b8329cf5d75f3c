/* match.c - find, match, gmatch and gsub over store/pattern, whose steps are counted. */
#include "store/ops/cost.h"
#include "store/script/library/lib.h"
#include "store/script/library/pattern.h"
#include "store/script/frozen/rates.h"
#include <string.h>

#define SEARCH_BYTES_A_UNIT 8
#define SEARCH_WINDOW_BYTES (256u << 10)

static void set_up(lua_State *L, struct pattern *p, bool *ret_anchored)
{
    size_t len, subject_len;
    lib_fix_number(L, 1);
    lib_fix_number(L, 2);
    p->subject = luaL_checklstring(L, 1, &subject_len);
    p->source = luaL_checklstring(L, 2, &len);
    rates_charge(L, RATE_STRING_CALL + len / BYTES_A_STEP);
    p->work = &script_of(L)->cx->work;
    p->subject_end = p->subject + subject_len;
    p->source_end = p->source + len;
    *ret_anchored = len > 0 && *p->source == '^';
    p->source += *ret_anchored;
}

/* One try at this place; charged for. */
static bool try_match(lua_State *L, struct pattern *p, const char *at, const char **ret_end)
{
    struct script_run *run = script_of(L);
    uint64_t left = run->cost < COST_MAX ? COST_MAX - run->cost : 0;
    p->steps = left;
    enum pattern_result r = pattern_match(p, at, ret_end);
    run->cost += left - p->steps; /* The steps are on the work meter already. */
    script_charge(L, (r == PATTERN_TIRED) + 1);
    rates_charge(L, RATE_MATCH_TRY);
    if (r == PATTERN_MALFORMED)
        luaL_error(L, "%s", p->error);
    return r == PATTERN_MATCH;
}

static bool search(lua_State *L, struct pattern *p, const char *from, bool anchored, const char **ret_at,
                   const char **ret_end)
{
    for (const char *at = from; at <= p->subject_end; at++) {
        if (try_match(L, p, at, ret_end)) {
            *ret_at = at;
            return true;
        }
        if (anchored)
            break;
    }
    return false;
}

static void push_capture(lua_State *L, const struct pattern *p, size_t i, const char *at, const char *end)
{
    rates_charge(L, RATE_CAPTURE);
    if (p->n_captures == 0)
        lua_pushlstring(L, at, (size_t)(end - at));
    else if (p->captures[i].is_position)
        lib_push_integer(L, p->captures[i].base - p->subject + 1);
    else
        lua_pushlstring(L, p->captures[i].base, p->captures[i].len);
}

/* All captures, or the whole match when there are none. */
static int push_captures(lua_State *L, const struct pattern *p, const char *at, const char *end)
{
    size_t n = p->n_captures > 0 ? p->n_captures : 1;
    luaL_checkstack(L, (int)n, "too many captures");
    for (size_t i = 0; i < n; i++)
        push_capture(L, p, i, at, end);
    return (int)n;
}

static const char *start_at(lua_State *L, const struct pattern *p)
{
    lua_Integer len = p->subject_end - p->subject, init = lib_check_integer(L, 3, 1);
    if (init < 0)
        init = init < -len ? 1 : len + init + 1;
    else if (init == 0)
        init = 1;
    if (init > len + 1)
        return script_is_frozen(L) ? NULL : p->subject_end;
    return p->subject + init - 1;
}

/* memmem() is slow for a text that almost matches everywhere, so it gets a window at a time. */
static const char *find_text(lua_State *L, const char *from, const char *end, const char *what, size_t len)
{
    for (size_t step = SEARCH_WINDOW_BYTES + len; (size_t)(end - from) > step + len; from += step) {
        const char *at = memmem(from, step + len, what, len);
        if (at != NULL)
            return at;
        if (!script_is_frozen(L))
            limits_report(L);
    }
    return memmem(from, (size_t)(end - from), what, len);
}

static int find_plain(lua_State *L, const struct pattern *p, const char *from, const char *what, size_t len)
{
    script_charge(L, (uint64_t)(p->subject_end - from) / BYTES_A_STEP);
    const char *at = find_text(L, from, p->subject_end, what, len);
    if (len > 1) /* A single byte is found much faster. */
        rates_charge(L, (uint64_t)((at != NULL ? at : p->subject_end) - from) / SEARCH_BYTES_A_UNIT);
    if (at == NULL) {
        lua_pushnil(L);
        return 1;
    }
    lib_push_integer(L, at - p->subject + 1);
    lib_push_integer(L, at - p->subject + (lua_Integer)len);
    return 2;
}

static int find(lua_State *L, bool wants_place)
{
    struct pattern p;
    bool anchored;
    const char *at, *end;
    set_up(L, &p, &anchored);
    const char *from = start_at(L, &p);
    if (from == NULL) {
        lua_pushnil(L);
        return 1;
    }
    const char *what = p.source - anchored;
    size_t len = (size_t)(p.source_end - what);
    if (wants_place && (lua_toboolean(L, 4) || strcspn(what, "^$*+?.([%-") == len))
        return find_plain(L, &p, from, what, len);
    if (!search(L, &p, from, anchored, &at, &end)) {
        lua_pushnil(L);
        return 1;
    }
    if (!wants_place)
        return push_captures(L, &p, at, end);
    lib_push_integer(L, at - p.subject + 1);
    lib_push_integer(L, end - p.subject);
    return 2 + (p.n_captures > 0 ? push_captures(L, &p, at, end) : 0);
}

int lib_find(lua_State *L)
{
    return find(L, true);
}

int lib_match(lua_State *L)
{
    return find(L, false);
}

/* Upvalues: subject, pattern, where to go on. */
static int gmatch_step(lua_State *L)
{
    struct pattern p;
    bool anchored;
    const char *at, *end;
    lua_settop(L, 0);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_pushvalue(L, lua_upvalueindex(2));
    set_up(L, &p, &anchored);
    p.source -= anchored; /* Here a ^ is itself. */
    lua_Integer from = lua_tointeger(L, lua_upvalueindex(3));
    if (p.subject + from > p.subject_end || !search(L, &p, p.subject + from, false, &at, &end))
        return 0;
    lua_pushinteger(L, end - p.subject + (end == at));
    lua_replace(L, lua_upvalueindex(3));
    return push_captures(L, &p, at, end);
}

int lib_gmatch(lua_State *L)
{
    lib_fix_number(L, 1);
    lib_fix_number(L, 2);
    luaL_checkstring(L, 1);
    luaL_checkstring(L, 2);
    lua_settop(L, 2);
    rates_charge(L, RATE_CALL);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, gmatch_step, 3);
    return 1;
}

/* The replacement's text with %0 to %9 filled in. */
static void add_text(lua_State *L, luaL_Buffer *b, const struct pattern *p, const char *at, const char *end)
{
    size_t len;
    const char *text = lua_tolstring(L, 3, &len);
    rates_charge(L, RATE_VALUE + len / 2);
    for (size_t i = 0; i < len; i++) {
        if (text[i] != '%' || i + 1 == len) {
            luaL_addchar(b, text[i]);
            continue;
        }
        char c = text[++i];
        if (c < '0' || c > '9') { /* 5.1: any other character stands for itself. */
            luaL_addchar(b, c);
            continue;
        }
        if (c == '0') {
            luaL_addlstring(b, at, (size_t)(end - at));
            continue;
        }
        size_t k = (size_t)(c - '1');
        if (k >= (p->n_captures > 0 ? p->n_captures : 1))
            luaL_error(L, "invalid capture index");
        push_capture(L, p, k, at, end);
        lib_fix_number(L, -1);
        luaL_addvalue(b);
    }
}

static void add_replacement(lua_State *L, luaL_Buffer *b, const struct pattern *p, const char *at, const char *end)
{
    switch (lua_type(L, 3)) {
    case LUA_TFUNCTION:
        rates_charge(L, RATE_CALL);
        lua_pushvalue(L, 3);
        lua_call(L, push_captures(L, p, at, end), 1);
        break;
    case LUA_TTABLE:
        push_capture(L, p, 0, at, end);
        lua_gettable(L, 3);
        break;
    default:
        add_text(L, b, p, at, end);
        return;
    }
    if (!lua_toboolean(L, -1)) {
        lua_pop(L, 1);
        lua_pushlstring(L, at, (size_t)(end - at));
    } else if (!lua_isstring(L, -1)) {
        luaL_error(L, "invalid replacement value (a %s)", luaL_typename(L, -1));
    }
    lib_fix_number(L, -1);
    luaL_addvalue(b);
}

int lib_gsub(lua_State *L)
{
    struct pattern p;
    bool anchored;
    const char *end;
    lua_Integer n = 0;
    set_up(L, &p, &anchored);
    lua_Integer max = lib_check_integer(L, 4, (p.subject_end - p.subject) + 1);
    lib_fix_number(L, 3);
    int type = lua_type(L, 3);
    luaL_argcheck(L, type == LUA_TSTRING || type == LUA_TTABLE || type == LUA_TFUNCTION, 3,
                  "string/function/table expected");
    lua_settop(L, 4);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    const char *at = p.subject;
    while (n < max) {
        bool found = try_match(L, &p, at, &end);
        if (found) {
            n++;
            add_replacement(L, &b, &p, at, end);
        }
        if (found && end > at)
            at = end;
        else if (at < p.subject_end)
            luaL_addchar(&b, *at++);
        else
            break;
        if (anchored)
            break;
    }
    if (at < p.subject_end)
        luaL_addlstring(&b, at, (size_t)(p.subject_end - at));
    luaL_pushresult(&b);
    lib_push_integer(L, n);
    return 2;
}
