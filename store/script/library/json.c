/* json.c - `cjson`. Objects are written with their keys in order. A table is an array if its keys are positive
 * integers. An empty table is an object. Below feature level 4 there are no settings, and the limits are fixed. */
#include "store/base/hex.h"
#include "store/script/library/json_settings.h"
#include "store/script/library/lib.h"
#include "store/script/frozen/rates.h"
#include "store/script/library/scratch.h"
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define JSON_DEPTH_MAX 8000 /* Whatever the settings say. This bounds the C stack. */
#define JSON_OLD_DEPTH_MAX 100
#define JSON_REPORT_BYTES 65536
#define JSON_OLD_SPARSE_SAFE 10

/* ---- encode ---- */

static void put_char(lua_State *L, char c)
{
    scratch_put(L, &c, 1);
}

static void put_escaped(lua_State *L, unsigned char c)
{
    static const char shorts[] = "\bb\ff\nn\rr\tt\"\"\\\\//";
    char text[8];
    for (size_t i = 0; shorts[i] != '\0'; i += 2) {
        if ((unsigned char)shorts[i] != c)
            continue;
        put_char(L, '\\');
        put_char(L, shorts[i + 1]);
        return;
    }
    if (c < 0x20 || c == 0x7f) {
        rates_charge(L, RATE_PRINTF / 2);
        scratch_put(L, text, (size_t)snprintf(text, sizeof text, "\\u%04x", c));
    } else {
        put_char(L, (char)c);
    }
}

static void put_string(lua_State *L, int at)
{
    size_t len;
    const char *s = lua_tolstring(L, at, &len);
    script_charge(L, len);
    put_char(L, '"');
    for (size_t i = 0; i < len; i++) {
        rates_charge(L, 1);
        put_escaped(L, (unsigned char)s[i]);
    }
    put_char(L, '"');
}

static void put_number(lua_State *L, int at)
{
    char text[SCRIPT_NUMBER_MAX];
    double d = lua_tonumber(L, at);
    const struct json_settings *s = json_settings_of(L);
    if (!isfinite(d) && (s == NULL || s->encode_invalid_numbers == JSON_OFF))
        luaL_error(L, "Cannot serialise number: must not be NaN or %s", s == NULL ? "Infinity" : "Inf");
    if (!isfinite(d) && s->encode_invalid_numbers == JSON_AS_NULL)
        scratch_put(L, "null", 4);
    else if (isnan(d))
        scratch_put(L, "nan", 3);
    else
        scratch_put(L, text, script_number_digits(L, text, d, s == NULL ? 14 : s->number_precision));
}

static bool is_too_sparse(const struct json_settings *s, lua_Integer last, lua_Integer n)
{
    if (s == NULL)
        return last > JSON_OLD_SPARSE_SAFE && last / 2 > n;
    return s->sparse_ratio > 0 && last > s->sparse_safe && last > n * s->sparse_ratio;
}

static void check_encode_depth(lua_State *L, int depth)
{
    const struct json_settings *s = json_settings_of(L);
    if (s == NULL && depth > JSON_OLD_DEPTH_MAX)
        luaL_error(L, "Cannot serialise, excessive depth (%d)", depth);
    if (s != NULL && (depth > s->encode_max_depth || depth > JSON_DEPTH_MAX))
        luaL_error(L, "Cannot serialise, excessive nesting (%d)", depth);
}

/* The length of the array at `at`, or -1 when it is an object. */
static lua_Integer array_length(lua_State *L, int at)
{
    lua_Integer max = 0, n = 0;
    for (lua_pushnil(L); lua_next(L, at) != 0; n++) {
        lua_pop(L, 1);
        lua_Integer i = lua_isinteger(L, -1) ? lua_tointeger(L, -1) : 0;
        if (i <= 0) {
            lua_pop(L, 1);
            return -1;
        }
        max = i > max ? i : max;
    }
    script_charge(L, (uint64_t)n);
    rates_charge_walk(L, at, &(struct rates_walk){.keys = (uint64_t)n}, false);
    const struct json_settings *s = json_settings_of(L);
    bool is_sparse = is_too_sparse(s, max, n);
    if (is_sparse && (s == NULL || s->sparse_convert == JSON_OFF))
        luaL_error(L, "Cannot serialise table: excessively sparse array");
    return n == 0 || is_sparse ? -1 : max;
}

static void put_value(lua_State *L, int at, int depth);

static void put_array(lua_State *L, int at, lua_Integer n, int depth)
{
    put_char(L, '[');
    for (lua_Integer i = 1; i <= n; i++) {
        if (i > 1)
            put_char(L, ',');
        lua_rawgeti(L, at, i);
        put_value(L, lua_gettop(L), depth);
        lua_pop(L, 1);
    }
    put_char(L, ']');
}

static void put_key(lua_State *L, int at)
{
    if (lua_type(L, at) == LUA_TSTRING) {
        put_string(L, at);
    } else if (lua_type(L, at) == LUA_TNUMBER) {
        put_char(L, '"');
        put_number(L, at);
        put_char(L, '"');
    } else {
        luaL_error(L, "Cannot serialise %s: table key must be a number or string", luaL_typename(L, at));
    }
}

static void put_object(lua_State *L, int at, int depth)
{
    script_push_keys(L, at);
    int keys = lua_gettop(L);
    lua_Integer n = (lua_Integer)lua_rawlen(L, keys);
    put_char(L, '{');
    for (lua_Integer i = 1; i <= n; i++) {
        if (i > 1)
            put_char(L, ',');
        lua_rawgeti(L, keys, i);
        put_key(L, lua_gettop(L));
        put_char(L, ':');
        lua_rawget(L, at);
        put_value(L, lua_gettop(L), depth);
        lua_pop(L, 1);
    }
    put_char(L, '}');
    lua_pop(L, 1);
}

static void put_value(lua_State *L, int at, int depth)
{
    luaL_checkstack(L, 8, "too many nested tables");
    script_charge(L, 4);
    rates_charge(L, RATE_JSON_VALUE);
    switch (lua_type(L, at)) {
    case LUA_TSTRING:
        put_string(L, at);
        break;
    case LUA_TNUMBER:
        put_number(L, at);
        break;
    case LUA_TBOOLEAN:
        lua_toboolean(L, at) ? scratch_put(L, "true", 4) : scratch_put(L, "false", 5);
        break;
    case LUA_TNIL:
        scratch_put(L, "null", 4);
        break;
    case LUA_TTABLE: {
        check_encode_depth(L, depth);
        lua_Integer n = array_length(L, at);
        n < 0 ? put_object(L, at, depth + 1) : put_array(L, at, n, depth + 1);
        break;
    }
    default:
        if (lua_islightuserdata(L, at) && lua_touserdata(L, at) == NULL)
            scratch_put(L, "null", 4);
        else
            luaL_error(L, "Cannot serialise %s: type not supported", luaL_typename(L, at));
    }
}

static int json_encode(lua_State *L)
{
    luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
    scratch_clear(L);
    put_value(L, 1, 1);
    scratch_push(L);
    return 1;
}

/* ---- decode ---- */

struct reader {
    const char *start, *at, *end;
    const struct json_settings *settings;
};

static void take_value(lua_State *L, struct reader *r, int depth);

/* cjson's name for the token that starts here. */
static const char *token_name(const char *at)
{
    static const struct {
        const char *prefix, *name;
    } tokens[] = {{"{", "T_OBJ_BEGIN"},   {"}", "T_OBJ_END"}, {"[", "T_ARR_BEGIN"}, {"]", "T_ARR_END"},
                  {":", "T_COLON"},       {",", "T_COMMA"},   {"\"", "T_STRING"},   {"true", "T_BOOLEAN"},
                  {"false", "T_BOOLEAN"}, {"null", "T_NULL"}};
    for (size_t i = 0; i < countof(tokens); i++)
        if (strncmp(at, tokens[i].prefix, strlen(tokens[i].prefix)) == 0)
            return tokens[i].name;
    return *at >= '0' && *at <= '9' ? "T_NUMBER" : *at == '-' ? "invalid number" : "invalid token";
}

static void expected(lua_State *L, const struct reader *r, const char *what)
{
    const char *found = r->at == r->end ? "T_END" : r->settings == NULL ? "invalid token" : token_name(r->at);
    luaL_error(L, "Expected %s but found %s at character %d", what, found, (int)(r->at - r->start) + 1);
}

static void skip_blanks(struct reader *r)
{
    while (r->at < r->end && (*r->at == ' ' || *r->at == '\t' || *r->at == '\n' || *r->at == '\r'))
        r->at++;
}

/* The next character that is no blank is this one: step over it. */
static bool take_char(struct reader *r, char c)
{
    skip_blanks(r);
    if (r->at == r->end || *r->at != c)
        return false;
    r->at++;
    return true;
}

static bool take_word(struct reader *r, const char *word)
{
    size_t len = strlen(word);
    if ((size_t)(r->end - r->at) < len || memcmp(r->at, word, len) != 0)
        return false;
    r->at += len;
    return true;
}

static uint32_t take_hex4(lua_State *L, struct reader *r)
{
    uint32_t code = 0;
    for (int i = 0; i < 4; i++, r->at++) {
        int digit = r->at < r->end ? hex_value(*r->at) : -1;
        if (digit < 0)
            luaL_error(L, "Expected value but found invalid unicode escape code at character %d",
                       (int)(r->at - r->start) + 1);
        code = code * 16 + (uint32_t)digit;
    }
    return code;
}

static void put_utf8(lua_State *L, uint32_t code)
{
    char text[4];
    size_t n = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    static const uint8_t heads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    for (size_t i = n; i-- > 1; code >>= 6)
        text[i] = (char)(0x80 | (code & 0x3f));
    text[0] = (char)(heads[n] | code);
    scratch_put(L, text, n);
}

static void take_escape(lua_State *L, struct reader *r)
{
    static const char shorts[] = "b\bf\fn\nr\rt\t\"\"\\\\//";
    int escape_at = (int)(r->at - r->start);
    char c = r->at < r->end ? *r->at++ : '\0';
    if (c == 'u') {
        uint32_t code = take_hex4(L, r);
        bool is_paired = (code & 0xf800) != 0xd800;
        if (code >= 0xd800 && code < 0xdc00 && take_word(r, "\\u")) {
            uint32_t low = take_hex4(L, r);
            is_paired = (low & 0xfc00) == 0xdc00;
            code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff);
        }
        if (!is_paired && r->settings != NULL)
            luaL_error(L, "Expected value but found invalid unicode escape code at character %d", escape_at);
        put_utf8(L, code);
        return;
    }
    for (size_t i = 0; shorts[i] != '\0'; i += 2) {
        if (shorts[i] != c)
            continue;
        put_char(L, shorts[i + 1]);
        return;
    }
    luaL_error(L, "Expected value but found invalid escape code at character %d", (int)(r->at - r->start));
}

/* Behind its opening quote. */
static void take_string(lua_State *L, struct reader *r)
{
    scratch_clear(L);
    for (;;) {
        if (r->at == r->end)
            luaL_error(L, "Expected value but found unexpected end of string at character %d",
                       (int)(r->at - r->start) + 1);
        if ((r->at - r->start) % JSON_REPORT_BYTES < 2)
            work_report(&script_of(L)->cx->work);
        char c = *r->at++;
        if (c == '"')
            break;
        if (c == '\\')
            take_escape(L, r);
        else
            put_char(L, c);
    }
    scratch_push(L);
}

static void take_plain_number(lua_State *L, struct reader *r)
{
    char text[64];
    size_t n = strspn(r->at, "+-0123456789.eE"); /* Ends at the string's own zero at the latest. */
    char *stop;
    memcpy(text, r->at, n < sizeof text ? n : 0);
    text[n < sizeof text ? n : 0] = '\0';
    double d = strtod(text, &stop);
    if (n == 0 || n >= sizeof text || stop != text + n)
        expected(L, r, "value");
    r->at += n;
    lua_pushnumber(L, d);
}

/* Numbers that JSON does not allow, but strtod() reads: with "+" or leading zeros, in hex, infinity and NaN. */
static bool is_invalid_number(const char *at)
{
    if (*at == '+')
        return true;
    at += *at == '-';
    if (*at == '0')
        return at[1] == 'x' || at[1] == 'X' || (at[1] >= '0' && at[1] <= '9');
    return strncasecmp(at, "inf", 3) == 0 || strncasecmp(at, "nan", 3) == 0;
}

static void take_number(lua_State *L, struct reader *r)
{
    if (r->settings == NULL) {
        take_plain_number(L, r);
        return;
    }
    char *stop;
    double d = strtod(r->at, &stop);
    bool is_allowed = is_invalid_number(r->at) ? r->settings->decode_invalid_numbers == JSON_ON
                                               : *r->at != '\0' && strchr("-0123456789", *r->at) != NULL;
    if (!is_allowed || stop == r->at)
        expected(L, r, "value");
    r->at = stop;
    lua_pushnumber(L, d);
}

static void check_decode_depth(lua_State *L, struct reader *r, int depth)
{
    if (r->settings == NULL && depth > JSON_OLD_DEPTH_MAX)
        luaL_error(L, "Found too many nested data structures (%d)", depth);
    if (r->settings == NULL || (depth <= r->settings->decode_max_depth && depth <= JSON_DEPTH_MAX))
        return;
    if (take_char(r, '{') || take_char(r, '['))
        luaL_error(L, "Found too many nested data structures (%d) at character %d", depth, (int)(r->at - r->start));
}

static void take_array(lua_State *L, struct reader *r, int depth)
{
    lua_newtable(L);
    if (take_char(r, ']'))
        return;
    for (lua_Integer i = 1;; i++) {
        take_value(L, r, depth);
        lua_rawseti(L, -2, i);
        if (take_char(r, ']'))
            return;
        if (!take_char(r, ','))
            expected(L, r, "comma or array end");
    }
}

static void take_object(lua_State *L, struct reader *r, int depth)
{
    lua_newtable(L);
    if (take_char(r, '}'))
        return;
    for (;;) {
        if (!take_char(r, '"'))
            expected(L, r, "object key string");
        take_string(L, r);
        if (!take_char(r, ':'))
            expected(L, r, "colon");
        take_value(L, r, depth);
        lua_rawset(L, -3);
        if (take_char(r, '}'))
            return;
        if (!take_char(r, ','))
            expected(L, r, "comma or object end");
    }
}

static void take_value(lua_State *L, struct reader *r, int depth)
{
    luaL_checkstack(L, 8, "too many nested data structures");
    rates_charge(L, RATE_JSON_VALUE);
    check_decode_depth(L, r, depth);
    if (take_char(r, '{'))
        take_object(L, r, depth + 1);
    else if (take_char(r, '['))
        take_array(L, r, depth + 1);
    else if (take_char(r, '"'))
        take_string(L, r);
    else if (take_word(r, "true"))
        lua_pushboolean(L, 1);
    else if (take_word(r, "false"))
        lua_pushboolean(L, 0);
    else if (take_word(r, "null"))
        lua_pushlightuserdata(L, NULL);
    else
        take_number(L, r);
}

static int json_decode(lua_State *L)
{
    size_t len;
    luaL_argcheck(L, lua_gettop(L) == 1 || script_is_frozen(L), 1, "expected 1 argument");
    lib_fix_argument(L, 1);
    const char *text = luaL_checklstring(L, 1, &len);
    struct reader r = {.start = text, .at = text, .end = text + len, .settings = json_settings_of(L)};
    script_charge(L, 2 * len + 10);
    take_value(L, &r, 1);
    skip_blanks(&r);
    if (r.at != r.end)
        expected(L, &r, "the end");
    return 1;
}

static int json_new(lua_State *L)
{
    script_json_open(L);
    return 1;
}

void script_json_open(lua_State *L)
{
    static const luaL_Reg functions[] = {{"encode", json_encode}, {"decode", json_decode}, {NULL, NULL}};
    luaL_newlib(L, functions);
    lua_pushlightuserdata(L, NULL);
    lua_setfield(L, -2, "null");
    if (script_is_frozen(L))
        return;
    json_settings_open(L, functions);
    lua_pushcfunction(L, json_new);
    lua_setfield(L, -2, "new");
    lua_pushliteral(L, "cjson");
    lua_setfield(L, -2, "_NAME");
    lua_pushliteral(L, "2.1.0");
    lua_setfield(L, -2, "_VERSION");
}
