/* table.c - JSON written here, so that keys are sorted and floats are shortest; strings inside are checked and escaped
 * by jansson, which also reads all JSON back. Invariants: whatever lives on the C heap hangs on a userdata with __gc
 * before Lua can raise. Failure: the first reason found is kept in the writer and every caller up the tables returns
 * false. */
#include "lua/native/table.h"
#include "lua/native/integer.h"
#include "lua/native/number.h"
#include "store/base/buf.h"
#include <errno.h>
#include <jansson.h>
#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define LIST_METATABLE "holdfast.list" /* Of tables that were JSON arrays: without elements they still are. */
#define WRITER_METATABLE "holdfast.writer"
#define JSON_METATABLE "holdfast.json"

static_assert(TABLE_BYTES_MAX == 64u << 20 && TABLE_DEPTH_MAX == 128, "error messages name these limits");

/* ---- Writing ---- */

struct writer {
    struct buf json;
    const char *why; /* Why the value cannot be stored; a constant, or NULL. */
};

/* The tables that the one being written is inside of, innermost first. */
struct frame {
    const struct frame *outer;
    const void *table;
    int depth;
};

struct member {
    const char *name; /* Kept alive by the table that is being written. */
    size_t len;
};

static int writer_gc(lua_State *L)
{
    struct writer *w = lua_touserdata(L, 1);
    buf_release(&w->json);
    return 0;
}

static struct writer *writer_push(lua_State *L)
{
    struct writer *w = compat_new_userdata(L, sizeof *w);
    *w = (struct writer){0};
    luaL_setmetatable(L, WRITER_METATABLE);
    return w;
}

static bool writer_fail(struct writer *w, const char *why)
{
    w->why = why;
    return false;
}

static bool put(struct writer *w, const char *bytes, size_t len)
{
    if (len > TABLE_BYTES_MAX - w->json.len)
        return writer_fail(w, "the table is too large as JSON (limit: 64 MiB)");
    return buf_append(&w->json, bytes, len) || writer_fail(w, "not enough memory");
}

static int put_jansson(const char *bytes, size_t len, void *writer)
{
    return put(writer, bytes, len) ? 0 : -1;
}

static bool put_string(struct writer *w, const char *bytes, size_t len)
{
    errno = 0;
    json_t *string = json_stringn(bytes, len);
    if (string == NULL)
        return writer_fail(w, errno == ENOMEM ? "not enough memory"
                                              : "the table contains a string that is not valid UTF-8");
    int rc = json_dump_callback(string, put_jansson, w, JSON_ENCODE_ANY);
    json_decref(string);
    if (rc != 0 && w->why == NULL)
        return writer_fail(w, "not enough memory");
    return rc == 0;
}

static bool put_float(struct writer *w, double d)
{
    char text[NUMBER_TEXT_MAX];
    if (isnan(d))
        return writer_fail(w, "the table contains NaN, which cannot be stored");
    if (isinf(d))
        return writer_fail(w, "the table contains infinity, which cannot be stored");
    size_t len = number_write_float(text, d);
    if (strpbrk(text, ".e") == NULL) { /* Without one of them JSON would read an integer. */
        text[len++] = '.';
        text[len++] = '0';
    }
    return put(w, text, len);
}

static bool put_number(lua_State *L, struct writer *w)
{
    char text[NUMBER_TEXT_MAX];
    int64_t n;
    if (integer_get(L, -1, &n))
        return put(w, text, number_write_integer(text, n));
    return lua_istable(L, -1) ? writer_fail(w, INTEGER_INVALID_BIG) : put_float(w, lua_tonumber(L, -1));
}

static bool put_table(lua_State *L, struct writer *w, const struct frame *outer);

/* Write the value on top of the stack and leave it there. */
static bool put_value(lua_State *L, struct writer *w, const struct frame *outer)
{
    size_t len;
    const char *bytes;
    switch (lua_type(L, -1)) {
    case LUA_TSTRING:
        bytes = lua_tolstring(L, -1, &len);
        return put_string(w, bytes, len);
    case LUA_TNUMBER:
        return put_number(L, w);
    case LUA_TBOOLEAN:
        return lua_toboolean(L, -1) ? put(w, "true", 4) : put(w, "false", 5);
    case LUA_TTABLE:
        return integer_is_big(L, -1) ? put_number(L, w) : put_table(L, w, outer);
    case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(L, -1) == NULL)
            return put(w, "null", 4);
        return writer_fail(w, "the table contains a userdata, which cannot be stored");
    case LUA_TFUNCTION:
        return writer_fail(w, "the table contains a function, which cannot be stored");
    case LUA_TTHREAD:
        return writer_fail(w, "the table contains a thread, which cannot be stored");
    default:
        return writer_fail(w, "the table contains a userdata, which cannot be stored");
    }
}

/* What the table on top of the stack is: *ret_names strings, or a sequence of *ret_items. */
static bool table_shape(lua_State *L, struct writer *w, size_t *ret_names, size_t *ret_items)
{
    size_t names = 0, items = 0, last = 0;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
        int64_t at = 0;
        bool is_index = lua_type(L, -2) == LUA_TNUMBER && integer_get(L, -2, &at) && at >= 1;
        bool is_name = lua_type(L, -2) == LUA_TSTRING;
        if (!is_name && !is_index)
            return writer_fail(w, "table keys must be strings or consecutive integers from 1");
        names += is_name;
        items += !is_name;
        if (!is_name && (size_t)at > last)
            last = (size_t)at;
    }
    if (names > 0 && items > 0)
        return writer_fail(w, "the table mixes string keys and integer keys; use only one kind");
    if (last != items)
        return writer_fail(w, "the array has holes; its keys must be consecutive integers from 1");
    *ret_names = names;
    *ret_items = items;
    return true;
}

static bool put_items(lua_State *L, struct writer *w, const struct frame *here, size_t n)
{
    for (size_t i = 1; i <= n; i++) {
        lua_rawgeti(L, -1, (int)i);
        bool ok = put(w, i == 1 ? "[" : ",", 1) && put_value(L, w, here);
        lua_pop(L, 1);
        if (!ok)
            return false;
    }
    return put(w, "]", 1);
}

static int member_order(const void *left, const void *right)
{
    const struct member *a = left, *b = right;
    int order = memcmp(a->name, b->name, a->len < b->len ? a->len : b->len);
    if (order != 0)
        return order;
    return (a->len > b->len) - (a->len < b->len);
}

/* Push a userdata that holds the sorted keys of the table on top of the stack. */
static struct member *members_push(lua_State *L, size_t n)
{
    struct member *members = compat_new_userdata(L, n * sizeof *members);
    size_t i = 0;
    for (lua_pushnil(L); lua_next(L, -3) != 0; lua_pop(L, 1)) {
        assert(i < n);
        members[i].name = lua_tolstring(L, -2, &members[i].len);
        i++;
    }
    qsort(members, n, sizeof *members, member_order);
    return members;
}

static bool put_member(lua_State *L, struct writer *w, const struct frame *here, const struct member *m)
{
    if (memchr(m->name, '\0', m->len) != NULL)
        return writer_fail(w, "a table key contains a NUL byte");
    if (!put_string(w, m->name, m->len) || !put(w, ":", 1))
        return false;
    lua_pushlstring(L, m->name, m->len);
    lua_rawget(L, -3); /* The table, under the members. */
    bool ok = put_value(L, w, here);
    lua_pop(L, 1);
    return ok;
}

static bool put_members(lua_State *L, struct writer *w, const struct frame *here, size_t n)
{
    struct member *members = members_push(L, n);
    bool ok = true;
    for (size_t i = 0; ok && i < n; i++)
        ok = put(w, i == 0 ? "{" : ",", 1) && put_member(L, w, here, &members[i]);
    lua_pop(L, 1);
    return ok && put(w, "}", 1);
}

/* Has the table on top of the stack been marked? */
static bool is_list(lua_State *L)
{
    if (!lua_getmetatable(L, -1))
        return false;
    luaL_getmetatable(L, LIST_METATABLE);
    bool same = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    return same;
}

static bool put_table(lua_State *L, struct writer *w, const struct frame *outer)
{
    struct frame here = {outer, lua_topointer(L, -1), outer == NULL ? 1 : outer->depth + 1};
    for (const struct frame *f = outer; f != NULL; f = f->outer)
        if (f->table == here.table)
            return writer_fail(w, "the table contains a cycle, which cannot be stored");
    if (here.depth > TABLE_DEPTH_MAX)
        return writer_fail(w, "tables are nested too deeply (limit: 128 levels)");
    luaL_checkstack(L, 6, "value");
    size_t names, items;
    if (!table_shape(L, w, &names, &items))
        return false;
    if (items > 0)
        return put_items(L, w, &here, items);
    return names > 0 ? put_members(L, w, &here, names) : put(w, is_list(L) ? "[]" : "{}", 2);
}

bool table_encode(lua_State *L, int index)
{
    index = lua_absindex(L, index);
    struct writer *w = writer_push(L);
    int top = lua_gettop(L);
    lua_pushvalue(L, index);
    bool ok = put_table(L, w, NULL);
    lua_settop(L, top); /* A failure may leave keys behind. */
    if (ok)
        lua_pushlstring(L, w->json.text, w->json.len);
    else
        lua_pushstring(L, w->why);
    buf_release(&w->json); /* Now, and not when the collector comes by. */
    lua_remove(L, top);
    return ok;
}

/* ---- Reading ---- */

static int json_gc(lua_State *L)
{
    json_t **root = lua_touserdata(L, 1);
    json_decref(*root);
    *root = NULL;
    return 0;
}

static void push_json(lua_State *L, const json_t *json);

static void push_object(lua_State *L, const json_t *object)
{
    lua_createtable(L, 0, (int)json_object_size(object));
    /* Jansson's walk takes no const, and changes nothing. */
    json_t *walked = (json_t *)(uintptr_t)object;
    for (void *at = json_object_iter(walked); at != NULL; at = json_object_iter_next(walked, at)) {
        lua_pushlstring(L, json_object_iter_key(at), json_object_iter_key_len(at));
        push_json(L, json_object_iter_value(at));
        lua_rawset(L, -3);
    }
}

static void push_array(lua_State *L, const json_t *array)
{
    size_t n = json_array_size(array);
    lua_createtable(L, (int)n, 0);
    for (size_t i = 0; i < n; i++) {
        push_json(L, json_array_get(array, i));
        lua_rawseti(L, -2, (int)i + 1);
    }
    luaL_setmetatable(L, LIST_METATABLE);
}

/* Depth is bounded by jansson's JSON_PARSER_MAX_DEPTH (2,048), counts by the bytes of one reply. */
static void push_json(lua_State *L, const json_t *json)
{
    luaL_checkstack(L, 4, "value");
    switch (json_typeof(json)) {
    case JSON_OBJECT:
        push_object(L, json);
        break;
    case JSON_ARRAY:
        push_array(L, json);
        break;
    case JSON_STRING:
        lua_pushlstring(L, json_string_value(json), json_string_length(json));
        break;
    case JSON_INTEGER:
        integer_push(L, json_integer_value(json));
        break;
    case JSON_REAL:
        lua_pushnumber(L, json_real_value(json));
        break;
    case JSON_TRUE:
    case JSON_FALSE:
        lua_pushboolean(L, json_is_true(json));
        break;
    case JSON_NULL:
        lua_pushlightuserdata(L, NULL);
        break;
    }
}

/* ---- Numbers of other programs ----
 * Theirs may have more digits than 64 bits hold. Jansson takes none of the text then; with a fraction it reads them as
 * the nearest float. */
#define WHOLE_DIGITS_MIN 19 /* Shorter ones fit. */

static bool is_too_long(const char *digits, size_t len)
{
    int64_t ignored;
    return len >= WHOLE_DIGITS_MIN && !number_read_integer(digits, len, &ignored);
}

/* Copy what stands between strings, and give whole numbers that are too long a fraction. Returns how much that is. */
static size_t copy_plain(const char *from, size_t len, char *to)
{
    size_t n = 0, used = 0;
    while (used < len) {
        size_t word = strspn(from + used, "-+.0123456789eE");
        bool whole = word > 0 && memchr(from + used, '.', word) == NULL && strcspn(from + used, "eE") >= word;
        size_t take = word > 0 ? word : 1;
        memcpy(to + n, from + used, take);
        n += take;
        if (whole && is_too_long(from + used, word)) {
            memcpy(to + n, ".0", 2);
            n += 2;
        }
        used += take;
    }
    return n;
}

/* The same JSON with such numbers as floats, at most so much longer: pushes a userdata that holds it. */
static const char *with_fractions(lua_State *L, const char *bytes, size_t len, size_t *ret_len)
{
    char *to = compat_new_userdata(L, len + len / WHOLE_DIGITS_MIN * 2 + 1);
    size_t n = 0;
    bool inside = false;
    for (size_t at = 0, end; at < len; at = end) {
        for (end = at; end < len && bytes[end] != '"'; end++)
            end += inside && bytes[end] == '\\';
        end = end < len ? end : len;
        if (inside)
            memcpy(to + n, bytes + at, end - at);
        n += inside ? end - at : copy_plain(bytes + at, end - at, to + n);
        if (end < len)
            to[n++] = bytes[end++];
        inside = !inside;
    }
    *ret_len = n;
    return to;
}

static json_t *load(lua_State *L, const char *bytes, size_t len, json_error_t *error)
{
    const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL;
    json_t *root = json_loadb(bytes, len, flags, error);
    if (root != NULL || json_error_code(error) != json_error_numeric_overflow)
        return root;
    const char *text = with_fractions(L, bytes, len, &len);
    root = json_loadb(text, len, flags, error);
    lua_pop(L, 1);
    return root;
}

bool table_decode(lua_State *L, const char *bytes, size_t len)
{
    json_error_t error;
    json_t **root = compat_new_userdata(L, sizeof *root);
    *root = NULL;
    luaL_setmetatable(L, JSON_METATABLE);
    int box = lua_gettop(L);
    errno = 0;
    *root = load(L, bytes, len, &error);
    bool ok = *root != NULL;
    if (!ok && errno == ENOMEM)
        luaL_error(L, "not enough memory"); /* That says nothing about the value. */
    if (ok)
        push_json(L, *root);
    else
        lua_pushfstring(L, "invalid JSON: %s", error.text);
    json_decref(*root);
    *root = NULL;
    lua_remove(L, box);
    return ok;
}

static void metatable(lua_State *L, const char *name, lua_CFunction gc)
{
    luaL_newmetatable(L, name);
    lua_pushcfunction(L, gc);
    lua_setfield(L, -2, "__gc");
    lua_pop(L, 1);
}

void table_mark_list(lua_State *L)
{
    luaL_setmetatable(L, LIST_METATABLE);
}

void table_init(lua_State *L)
{
    luaL_newmetatable(L, LIST_METATABLE);
    lua_pop(L, 1);
    metatable(L, WRITER_METATABLE, writer_gc);
    metatable(L, JSON_METATABLE, json_gc);
}
