/* json_out.c - numbers stay the text that they are stored as: JSON's would lose digits. */
#include "node/cli/import/json_out.h"
#include "node/values/value_text.h"
#include "store/text/number.h"
#include "store/base/hex.h"
#include <stdlib.h>

/* JSON needs six bytes for a zero byte, and an import reads at most 2 GiB per line. */
#define TEXT_WITH_NUL_BYTES_MAX (64 << 20)

json_t *json_out_bytes(struct bytes bytes)
{
    bool is_large_bitmap = bytes.len > TEXT_WITH_NUL_BYTES_MAX && memchr(bytes.base, '\0', bytes.len) != NULL;
    json_t *text = is_large_bitmap ? NULL : json_stringn((const char *)bytes.base, bytes.len);
    if (text != NULL)
        return text;
    char *hex = malloc(2 * bytes.len + 1);
    if (hex == NULL)
        return NULL;
    hex_encode(bytes.base, bytes.len, hex);
    json_t *object = json_pack("{s:s%}", "hex", hex, 2 * bytes.len);
    free(hex);
    return object;
}

/* Takes up to n pieces. */
static json_t *as_array(const struct record *r, size_t *at, size_t n)
{
    json_t *array = json_array();
    for (struct bytes piece; n > 0 && pieces_next(&r->pieces, at, &piece); n--) {
        if (json_array_append_new(array, json_out_bytes(piece)) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

/* With a field that is no name in JSON, it is an array of fields and values in turn. */
static json_t *as_object(const struct record *r, size_t first)
{
    json_t *object = json_object();
    struct bytes field, value;
    for (size_t at = first; pieces_next(&r->pieces, &at, &field) && pieces_next(&r->pieces, &at, &value);) {
        if (memchr(field.base, '\0', field.len) != NULL ||
            json_object_setn_new(object, (const char *)field.base, field.len, json_out_bytes(value)) != 0) {
            json_decref(object);
            return as_array(r, &first, SIZE_MAX);
        }
    }
    return object;
}

/* ---- Streams ---- */

static json_t *next_bytes(const struct record *r, size_t *at)
{
    struct bytes piece;
    pieces_next(&r->pieces, at, &piece);
    return json_out_bytes(piece);
}

/* A negative number stands for an unknown one. */
static json_t *next_count(const struct record *r, size_t *at)
{
    struct bytes piece;
    int64_t n;
    pieces_next(&r->pieces, at, &piece);
    return number_read_int(piece.base, piece.len, &n) && n >= 0 ? json_integer(n) : json_null();
}

/* These take over `value`, which may be NULL. */
static bool set(json_t *object, const char *name, json_t *value)
{
    return json_object_set_new(object, name, value) == 0;
}

static bool append(json_t *object, const char *name, json_t *value)
{
    if (json_object_get(object, name) == NULL)
        set(object, name, json_array());
    return json_array_append_new(json_object_get(object, name), value) == 0;
}

/* Returns a new object at the end of the named array, which owns it. */
static json_t *append_object(json_t *object, const char *name)
{
    json_t *child = json_object();
    return append(object, name, child) ? child : NULL;
}

static bool add_item(const struct record *r, size_t *at, enum stream_item item, size_t n_parts, json_t *stream)
{
    json_t *groups = json_object_get(stream, "groups"), *group = json_array_get(groups, json_array_size(groups) - 1),
           *o;
    struct bytes group_name;
    switch (item) {
    case STREAM_ITEM_GROUP:
        o = append_object(stream, "groups");
        return set(o, "name", next_bytes(r, at)) && set(o, "last_id", next_bytes(r, at)) &&
               set(o, "entries_read", next_count(r, at)) && set(o, "consumers", json_array()) &&
               set(o, "pending", json_array());
    case STREAM_ITEM_CONSUMER:
        return pieces_next(&r->pieces, at, &group_name) && append(group, "consumers", next_bytes(r, at));
    case STREAM_ITEM_PENDING:
        o = append_object(group, "pending");
        return pieces_next(&r->pieces, at, &group_name) && set(o, "consumer", next_bytes(r, at)) &&
               set(o, "id", next_bytes(r, at)) && set(o, "idle_ms", next_count(r, at)) &&
               set(o, "deliveries", next_count(r, at));
    case STREAM_ITEM_ENTRY:
        o = append_object(stream, "entries");
        return set(o, "id", next_bytes(r, at)) && set(o, "fields", as_array(r, at, n_parts - 1));
    case STREAM_ITEM_COUNTERS:
        return set(stream, "last_id", next_bytes(r, at)) && set(stream, "entries_added", next_count(r, at)) &&
               set(stream, "max_deleted_id", next_bytes(r, at));
    }
    return false;
}

static json_t *as_stream(const struct record *r, size_t at)
{
    json_t *stream = json_pack("{s:[]}", "entries");
    enum stream_item item;
    for (size_t n_parts; record_next_item(r, &at, &item, &n_parts);) {
        if (!add_item(r, &at, item, n_parts, stream)) {
            json_decref(stream);
            return NULL;
        }
    }
    return stream;
}

/* ---- Records ---- */

static json_t *value_of(const struct record *r, size_t at)
{
    if (r->type == VALUE_STREAM)
        return as_stream(r, at);
    if (record_has_pairs(r->type))
        return as_object(r, at);
    return value_has_parts(r->type) ? as_array(r, &at, SIZE_MAX) : next_bytes(r, &at);
}

/* A script or INCRBYFLOAT can store a value that is invalid for its type. An import would reject it with that type. */
static const char *type_of(const struct record *r, size_t at)
{
    struct bytes value;
    pieces_next(&r->pieces, &at, &value);
    return record_type_name(value_text_fits((int)r->type, &value) ? r->type : VALUE_RAW);
}

json_t *json_out_key(const struct record *r)
{
    size_t at = 0;
    json_t *key = next_bytes(r, &at);
    return json_pack("{s:o, s:s, s:o}", "key", key, "type", type_of(r, at), "value", value_of(r, at));
}

json_t *json_out_record(const struct record *r)
{
    json_t *line = json_out_key(r);
    if ((r->ttl_ms == 0 || set(line, "ttl_ms", json_integer(r->ttl_ms))) &&
        (r->database == 0 || set(line, "database", json_integer(r->database))))
        return line;
    json_decref(line);
    return NULL;
}
