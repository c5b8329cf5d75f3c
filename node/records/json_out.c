/* json_out.c - numbers stay the text that they are stored as: JSON's would lose digits. */
#include "node/records/json_out.h"
#include <stdlib.h>

json_t *json_out_bytes(struct bytes bytes)
{
    json_t *text = json_stringn((const char *)bytes.base, bytes.len);
    if (text != NULL)
        return text;
    char *hex = malloc(2 * bytes.len + 1);
    if (hex == NULL)
        return NULL;
    for (size_t i = 0; i < 2 * bytes.len; i++)
        hex[i] = "0123456789abcdef"[bytes.base[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    json_t *object = json_pack("{s:s%}", "hex", hex, 2 * bytes.len);
    free(hex);
    return object;
}

static json_t *as_array(const struct record *r, size_t at)
{
    json_t *array = json_array();
    for (struct bytes piece; pieces_next(&r->pieces, &at, &piece);) {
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
            return as_array(r, first);
        }
    }
    return object;
}

static json_t *value_of(const struct record *r, size_t at)
{
    struct bytes value;
    if (value_has_parts(r->type))
        return r->type == VALUE_LIST ? as_array(r, at) : as_object(r, at);
    pieces_next(&r->pieces, &at, &value);
    return json_out_bytes(value);
}

bool json_out_record(const struct record *r, FILE *file)
{
    struct bytes key;
    size_t at = 0;
    pieces_next(&r->pieces, &at, &key);
    json_t *line = json_pack("{s:o, s:s, s:o}", "key", json_out_bytes(key), "type", record_type_name(r->type), "value",
                             value_of(r, at));
    bool ok = line != NULL && (r->ttl_ms == 0 || json_object_set_new(line, "ttl_ms", json_integer(r->ttl_ms)) == 0) &&
              (r->database == 0 || json_object_set_new(line, "database", json_integer(r->database)) == 0) &&
              json_dumpf(line, file, JSON_COMPACT) == 0 && fputc('\n', file) != EOF;
    json_decref(line);
    return ok;
}
