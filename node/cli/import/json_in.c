/* json_in.c - one JSON document after another, however they are spread over lines. What people write by hand is taken,
 * too: numbers, booleans, arrays and objects without a type. The fields of an object, the elements of a top-level array
 * and etcd's pairs are parsed one at a time, so the input can have any size. */
#include "node/values/value_text.h"
#include "node/cli/import/export_marks.h"
#include "node/cli/import/json_input.h"
#include "node/cli/import/json_items.h"
#include "node/cli/import/json_out.h"
#include "node/cli/import/json_versions.h"
#include "node/cli/import/sources.h"
#include "store/text/score.h"
#include <inttypes.h>
#include <jansson.h>
#include <openssl/evp.h>

/* These end JSON of another kind early. No record comes close to them. */
constexpr size_t FIELDS_MAX = 100;
constexpr size_t FIELD_NAME_BYTES_MAX = 1024;
constexpr size_t NESTED_BYTES_MAX = 1 << 20; /* For an array or object, except for a key's value and for hex. */

#define FORMATS "JSON, as from 'holdfast export', 'etcdctl get -w json' or 'consul kv export'"

struct reading {
    const struct source *source;
    struct sink *sink;
    struct json_input input;
    size_t line; /* Where the document begins. */
    struct buf scratch;
    struct json_items items;
    struct export_marks marks;
    size_t n_etcd_pairs;    /* In this document, */
    bool has_etcd_value;    /* and whether any has a value. */
    bool may_lack_values;   /* Some document of etcd had only empty values. */
    bool has_etcd;          /* Some document was etcd's. */
    bool has_consul_scopes; /* Some key of Consul was outside the default namespace. */
};

static bool refuse(const struct reading *r, const char *why)
{
    return job_fail(r->sink->job, JOB_INPUT, "%s, line %zu: %s", r->source->name, r->line, why);
}

/* ---- Bytes, good until the next ---- */

static bool from_hex(struct reading *r, const json_t *hex, struct bytes *ret)
{
    return json_is_string(hex) && buf_reserve(&r->scratch, json_string_length(hex) + 1) &&
           json_items_decode_hex(hex, r->scratch.text, ret);
}

/* An absent string is empty. */
static bool from_base64(struct reading *r, const json_t *string, struct bytes *ret)
{
    const char *text = string != NULL ? json_string_value(string) : "";
    size_t len = json_string_length(string), digits = strcspn(text, "="), padding = strspn(text + digits, "=");
    int n = buf_reserve(&r->scratch, len + 1)
                ? EVP_DecodeBlock((uint8_t *)r->scratch.text, (const uint8_t *)text, (int)len)
                : -1;
    *ret = bytes_at(r->scratch.text, (size_t)n - padding);
    return (n >= (int)padding && padding <= 2 && digits + padding == len) ||
           refuse(r, "a key or value of etcd or Consul is not valid base64");
}

/* A fraction with 15 digits, as it was probably written, unless that is another number. */
static bool spell(struct reading *r, const json_t *json, struct bytes *ret)
{
    char short_form[32];
    snprintf(short_form, sizeof short_form, "%.15g", json_real_value(json));
    bool is_short = json_is_real(json) && strtod(short_form, NULL) == json_real_value(json);
    size_t flags = JSON_ENCODE_ANY | JSON_COMPACT | JSON_REAL_PRECISION(is_short ? 15 : 17);
    size_t len = json_dumpb(json, NULL, 0, flags);
    bool ok = len > 0 && buf_reserve(&r->scratch, len) && json_dumpb(json, r->scratch.text, len, flags) == len;
    *ret = bytes_at(r->scratch.text, len);
    return ok || refuse(r, "out of memory");
}

static bool is_hex(const json_t *json)
{
    return json_object_size(json) == 1 && json_object_get(json, "hex") != NULL;
}

static bool bytes_of(struct reading *r, const json_t *json, struct bytes *ret)
{
    *ret = bytes_at(json_string_value(json), json_string_length(json));
    if (json_is_number(json) || json_is_boolean(json))
        return spell(r, json, ret);
    return json_is_string(json) || (is_hex(json) && from_hex(r, json_object_get(json, "hex"), ret)) ||
           refuse(r, "a key, value or element must be a string, a number, true, false or {\"hex\": \"00ff\"}; a nested "
                     "value requires \"type\": \"json\"");
}

/* ---- Our own ---- */

static bool add(struct reading *r, const json_t *json)
{
    struct bytes piece;
    if (!bytes_of(r, json, &piece))
        return false;
    pieces_add(&r->sink->record.pieces, piece);
    return true;
}

static bool are_pairs(const json_t *json)
{
    return json_is_object(json) || (json_is_array(json) && json_array_size(json) % 2 == 0);
}

/* The elements of an array, or the names and values of an object. */
static bool add_all(struct reading *r, json_t *value)
{
    bool ok = true;
    for (size_t i = 0; ok && i < json_array_size(value); i++)
        ok = add(r, json_array_get(value, i));
    for (void *it = json_object_iter(value); ok && it != NULL; it = json_object_iter_next(value, it)) {
        pieces_add(&r->sink->record.pieces, bytes_of_text(json_object_iter_key(it)));
        ok = add(r, json_object_iter_value(it));
    }
    return ok;
}

static bool check_scores(const struct reading *r)
{
    const struct buf *pieces = &r->sink->record.pieces;
    struct bytes member, score;
    size_t at = 0;
    char why[300];
    pieces_next(pieces, &at, &member); /* The key. */
    while (pieces_next(pieces, &at, &member) && pieces_next(pieces, &at, &score)) {
        if (!score_read(score, &(double){0})) {
            snprintf(why, sizeof why, "invalid score '%.*s' of member '%.*s': expected a number, \"inf\" or \"-inf\"",
                     RECORD_SHOWN(score), RECORD_SHOWN(member));
            return refuse(r, why);
        }
    }
    return true;
}

static bool add_parts(struct reading *r, enum value_type type, json_t *value)
{
    if (!record_has_pairs(type))
        return json_is_array(value) ? add_all(r, value) : refuse(r, "a list or a set must be an array");
    if (!are_pairs(value))
        return refuse(r, type == VALUE_HASH
                             ? "a hash must be an object, or an array of alternating fields and values"
                             : "a sorted set must be an object, or an array of alternating members and scores");
    return add_all(r, value) && (type != VALUE_ZSET || check_scores(r));
}

/* ---- Streams ---- */

/* Reports the result of json_unpack_ex(). */
static bool check_fields(const struct reading *r, int rc, const json_error_t *error, const char *what)
{
    char why[sizeof error->text + 40];
    if (rc == 0)
        return true;
    snprintf(why, sizeof why, "invalid %s: %s", what, error->text);
    return refuse(r, why);
}

/* text NULL: *ret keeps its default. */
static bool read_id(const struct reading *r, const char *text, struct stream_id *ret)
{
    char why[160];
    if (text == NULL || stream_id_read(bytes_of_text(text), ret))
        return true;
    snprintf(why, sizeof why, "invalid stream ID '%.60s': expected MILLISECONDS-SEQUENCE", text);
    return refuse(r, why);
}

static bool add_pending(struct reading *r, const json_t *group_name, json_t *json)
{
    struct record *record = &r->sink->record;
    json_t *consumer;
    const char *id_text;
    json_int_t idle_ms = 0, deliveries = 1;
    json_error_t error;
    struct stream_id id = STREAM_ID_MIN;
    int rc = json_unpack_ex(json, &error, JSON_STRICT, "{s:o, s:s, s?I, s?I}", "consumer", &consumer, "id", &id_text,
                            "idle_ms", &idle_ms, "deliveries", &deliveries);
    if (!check_fields(r, rc, &error, "pending entry") || !read_id(r, id_text, &id))
        return false;
    if (stream_id_equal(id, STREAM_ID_MIN) || idle_ms < 0 || deliveries < 0)
        return refuse(r, "a pending entry must have an ID above 0-0, and idle_ms and deliveries of at least 0");
    record_add_item(record, STREAM_ITEM_PENDING, 5);
    if (!add(r, group_name) || !add(r, consumer))
        return false;
    record_add_id(record, id);
    record_add_int(record, idle_ms);
    record_add_int(record, deliveries);
    return true;
}

static bool is_array_or_absent(const json_t *json)
{
    return json == NULL || json_is_array(json);
}

/* names: an object whose keys are the names of the stream's earlier groups. */
static bool add_group_name(struct reading *r, const json_t *json, json_t *names)
{
    struct bytes name;
    if (!bytes_of(r, json, &name))
        return false;
    if (json_object_getn(names, (const char *)name.base, name.len) != NULL)
        return refuse(r, "two groups of a stream have the same name");
    pieces_add(&r->sink->record.pieces, name);
    return json_object_setn_new_nocheck(names, (const char *)name.base, name.len, json_true()) == 0 ||
           refuse(r, "out of memory");
}

static bool add_group(struct reading *r, json_t *json, json_t *names)
{
    struct record *record = &r->sink->record;
    json_t *name, *n_read = json_null(), *consumers = NULL, *pending = NULL;
    const char *id_text;
    json_error_t error;
    struct stream_id last_id = STREAM_ID_MIN;
    int rc = json_unpack_ex(json, &error, JSON_STRICT, "{s:o, s:s, s?o, s?o, s?o}", "name", &name, "last_id", &id_text,
                            "entries_read", &n_read, "consumers", &consumers, "pending", &pending);
    if (!check_fields(r, rc, &error, "group") || !read_id(r, id_text, &last_id))
        return false;
    if (!json_is_null(n_read) && (!json_is_integer(n_read) || json_integer_value(n_read) < 0))
        return refuse(r, "entries_read must be null or an integer of at least 0");
    if (!is_array_or_absent(consumers) || !is_array_or_absent(pending))
        return refuse(r, "consumers and pending must be arrays");
    record_add_item(record, STREAM_ITEM_GROUP, 3);
    bool ok = add_group_name(r, name, names);
    record_add_id(record, last_id);
    record_add_int(record, json_is_null(n_read) ? -1 : json_integer_value(n_read));
    for (size_t i = 0; ok && i < json_array_size(consumers); i++) {
        record_add_item(record, STREAM_ITEM_CONSUMER, 2);
        ok = add(r, name) && add(r, json_array_get(consumers, i));
    }
    for (size_t i = 0; ok && i < json_array_size(pending); i++)
        ok = add_pending(r, name, json_array_get(pending, i));
    return ok;
}

/* *top: the ID of the previous entry, and afterwards of this one. */
static bool add_entry(struct reading *r, json_t *json, struct stream_id *top)
{
    json_t *fields;
    const char *id_text;
    json_error_t error;
    struct stream_id before = *top;
    int rc = json_unpack_ex(json, &error, JSON_STRICT, "{s:s, s:o}", "id", &id_text, "fields", &fields);
    if (!check_fields(r, rc, &error, "stream entry") || !read_id(r, id_text, top))
        return false;
    if (!stream_id_less(before, *top))
        return refuse(r, "the IDs of a stream's entries must be above 0-0 and in ascending order");
    size_t n = json_array_size(fields) + 2 * json_object_size(fields);
    if (n == 0 || !are_pairs(fields))
        return refuse(r, "fields must be an object, or an array of alternating fields and values, and not empty");
    record_add_item(&r->sink->record, STREAM_ITEM_ENTRY, 1 + n);
    record_add_id(&r->sink->record, *top);
    return add_all(r, fields);
}

static bool add_counters(struct reading *r, json_t *stream, struct stream_id top)
{
    struct record *record = &r->sink->record;
    struct stream_id last_id = top, max_deleted_id = STREAM_ID_MIN;
    const json_t *added = json_object_get(stream, "entries_added");
    json_int_t length = (json_int_t)json_array_size(json_object_get(stream, "entries"));
    if (!read_id(r, json_string_value(json_object_get(stream, "last_id")), &last_id) ||
        !read_id(r, json_string_value(json_object_get(stream, "max_deleted_id")), &max_deleted_id))
        return false;
    if (stream_id_less(last_id, top) || stream_id_less(last_id, max_deleted_id))
        return refuse(r, "last_id must not be below the ID of the last entry or below max_deleted_id");
    if (added != NULL && json_integer_value(added) < length)
        return refuse(r, "entries_added must not be below the number of entries");
    record_add_item(record, STREAM_ITEM_COUNTERS, 3);
    record_add_id(record, last_id);
    record_add_int(record, added != NULL ? json_integer_value(added) : length);
    record_add_id(record, max_deleted_id);
    return true;
}

static bool add_stream(struct reading *r, json_t *json)
{
    json_t *entries, *groups = NULL;
    json_error_t error;
    struct stream_id top = STREAM_ID_MIN;
    int rc = json_unpack_ex(json, &error, JSON_STRICT, "{s:o, s?o, s?s, s?I, s?s}", "entries", &entries, "groups",
                            &groups, "last_id", &(const char *){NULL}, "entries_added", &(json_int_t){0},
                            "max_deleted_id", &(const char *){NULL});
    if (!check_fields(r, rc, &error, "stream"))
        return false;
    if (!json_is_array(entries) || !is_array_or_absent(groups))
        return refuse(r, "entries and groups must be arrays");
    json_t *names = json_object();
    bool ok = true;
    for (size_t i = 0; ok && i < json_array_size(groups); i++)
        ok = add_group(r, json_array_get(groups, i), names);
    json_decref(names);
    for (size_t i = 0; ok && i < json_array_size(entries); i++)
        ok = add_entry(r, json_array_get(entries, i), &top);
    return ok && add_counters(r, json, top);
}

/* ---- Records ---- */

static bool add_value(struct reading *r, int type, const json_t *value)
{
    struct bytes text;
    if (!(type == VALUE_JSON && !json_is_string(value) && !is_hex(value) ? spell(r, value, &text)
                                                                         : bytes_of(r, value, &text)))
        return false;
    pieces_add(&r->sink->record.pieces, text);
    return value_text_fits(type, &text) || refuse(r, "the value is not valid for its type");
}

static int type_by_looks(const json_t *value)
{
    if (json_is_array(value) || (json_is_object(value) && !is_hex(value)))
        return json_is_array(value) ? VALUE_LIST : VALUE_HASH;
    return json_is_integer(value)   ? VALUE_INT
           : json_is_real(value)    ? VALUE_FLOAT
           : json_is_boolean(value) ? VALUE_BOOL
                                    : VALUE_RAW;
}

static bool read_key(struct reading *r, json_t *json)
{
    json_t *key, *value, *ttl = json_null();
    const char *name = NULL;
    json_int_t database = 0;
    json_error_t error;
    struct bytes key_bytes;
    char why[sizeof error.text + 100];
    if (json_unpack_ex(json, &error, JSON_STRICT, "{s:o, s:o, s?s, s?o, s?I}", "key", &key, "value", &value, "type",
                       &name, "ttl_ms", &ttl, "database", &database) != 0) {
        snprintf(why, sizeof why, "%s (a line must have key and value, and may have type, ttl_ms and database)",
                 error.text);
        return refuse(r, why);
    }
    int type = name != NULL ? record_type_from_name(name) : type_by_looks(value);
    if (type < 0)
        return refuse(r, "type must be string, list, hash, set, zset, stream, str, int, float, bool or json");
    if (!json_is_null(ttl) && json_integer_value(ttl) <= 0)
        return refuse(r, "ttl_ms must be a positive integer");
    if (database < 0 || database >= DATABASES)
        return refuse(r, "database must be an integer from 0 to 15");
    if (!bytes_of(r, key, &key_bytes))
        return false;
    record_begin(&r->sink->record, (unsigned)database, key_bytes, (enum value_type)type, json_integer_value(ttl));
    r->sink->record.since_ms = r->sink->began_ms;
    bool ok = type == VALUE_STREAM    ? add_stream(r, value)
              : value_has_parts(type) ? add_parts(r, (enum value_type)type, value)
                                      : add_value(r, type, value);
    return ok &&
           (!sink_select(r->sink, (unsigned)database, record_key(&r->sink->record)) || sink_put_from_file(r->sink));
}

static bool read_record(struct reading *r, json_t *json)
{
    r->sink->is_export = true;
    const char *kind = json_string_value(json_object_get(json, JSON_ITEM_KIND));
    struct job_item item;
    struct version_rule rule;
    struct key_version version;
    char why[JOB_ERROR_TEXT_BYTES];
    if (json_object_get(json, JSON_INCOMPLETE_FIELD) != NULL)
        return refuse(r, "the export that wrote this file failed or was interrupted: export again");
    if (json_object_get(json, JSON_ITEM_KIND) == NULL)
        return read_key(r, json);
    if (kind != NULL && strcmp(kind, JSON_RULE_KIND) == 0)
        return json_versions_read_rule(json, &rule, why) ? sink_put_rule(r->sink, &rule) : refuse(r, why);
    if (kind != NULL && strcmp(kind, JSON_VERSION_KIND) == 0)
        return json_versions_read(json, &version, why) ? sink_put_version(r->sink, &version) : refuse(r, why);
    return json_items_read(&r->items, json, &item, why) ? sink_put_item(r->sink, &item) : refuse(r, why);
}

/* ---- etcd's ---- */

/* A line of keys or jobs with a stray field "header" must be rejected, not be taken for etcd output without keys. */
static bool is_etcds(const json_t *json)
{
    const json_t *pairs = json_object_get(json, "kvs");
    return json_is_object(json_object_get(json, "header")) &&
           (pairs == NULL || json_is_array(pairs) || json_is_null(pairs)) && json_object_get(json, "key") == NULL &&
           json_object_get(json, JSON_ITEM_KIND) == NULL;
}

/* The gRPC gateway writes 64-bit integers as strings. */
static double etcd_number(const json_t *json, const char *name)
{
    const json_t *value = json_object_get(json, name);
    return json_is_string(value) ? strtod(json_string_value(value), NULL) : json_number_value(value);
}

/* Completes the record with a value in base64. */
static bool put_base64(struct reading *r, const json_t *value)
{
    struct bytes bytes;
    if (!from_base64(r, value, &bytes))
        return false;
    pieces_add(&r->sink->record.pieces, bytes);
    return sink_put_from_file(r->sink);
}

static bool read_etcd_pair(struct reading *r, json_t *pair)
{
    struct bytes bytes;
    bool is_leased = etcd_number(pair, "lease") != 0;
    r->n_etcd_pairs++;
    r->has_etcd_value |= json_object_get(pair, "value") != nullptr;
    if (json_unpack(pair, "{s:s, s?s}", "key", &(const char *){NULL}, "value", &(const char *){NULL}) != 0)
        return refuse(r, "an entry in etcd's kvs array has no key");
    if (!from_base64(r, json_object_get(pair, "key"), &bytes))
        return false;
    if (!sink_select(r->sink, 0, bytes))
        return true;
    if (is_leased && r->source->lease_ms == 0)
        return sink_skip(r->sink, OMIT_LEASE, bytes,
                         "has an etcd lease whose TTL is not in the output: set a TTL with --ttl");
    record_begin(&r->sink->record, 0, bytes, VALUE_RAW, is_leased ? r->source->lease_ms : 0);
    return put_base64(r, json_object_get(pair, "value"));
}

/* Reads the array `kvs`, whose bracket has been taken. Lease IDs can be too large for Jansson's integers. */
static bool read_etcd_pairs(struct reading *r)
{
    struct json_input *in = &r->input;
    if (json_input_take(in, ']'))
        return true;
    do {
        json_t *pair = json_input_value(in, JSON_DECODE_INT_AS_REAL, JSON_VALUE_BYTES_MAX);
        bool ok = pair != nullptr && read_etcd_pair(r, pair);
        json_decref(pair);
        if (!ok)
            return false;
    } while (json_input_take(in, ','));
    return json_input_take(in, ']') || json_input_reject(in, "',' or ']'");
}

/* `json` has the other fields of the document. */
static bool end_etcd(struct reading *r, const json_t *json)
{
    char why[200];
    r->has_etcd = true;
    r->may_lack_values |= r->n_etcd_pairs > 0 && !r->has_etcd_value;
    if (!json_is_true(json_object_get(json, "more")) && etcd_number(json, "count") <= (double)r->n_etcd_pairs)
        return true;
    snprintf(why, sizeof why, "the etcd output has only %zu of %.0f keys: run etcdctl without --limit and --count-only",
             r->n_etcd_pairs, etcd_number(json, "count"));
    return refuse(r, why);
}

/* etcdctl omits empty values, so their output is byte for byte that of --keys-only. Only the user knows which it is. */
static bool check_etcd_values(const struct reading *r)
{
    return !r->may_lack_values ||
           sink_foresee_loss(
               r->sink, JOB_INPUT, "empty-values", "all_values_empty",
               "all values in the etcd output are empty, as they also are with 'etcdctl get --keys-only'");
}

/* ---- Consul's ---- */

/* `consul kv export` prints an array in which every object has these fields. Only Consul Enterprise has the last two. */
static bool is_consuls(json_t *json)
{
    const char *text;
    return json_unpack(json, "{s:s, s:F, s:s, s?s, s?s !}", "key", &text, "flags", &(double){0}, "value", &text,
                       "namespace", &text, "partition", &text) == 0;
}

static const char *consul_scope(const json_t *pair, const char *field)
{
    const json_t *name = json_object_get(pair, field);
    return json_string_length(name) > 0 ? json_string_value(name) : "default";
}

/* Equal keys of different namespaces must stay apart, so a key becomes [[PARTITION:]NAMESPACE:]KEY. */
static bool name_consul_key(struct reading *r, const json_t *pair, struct bytes *ret)
{
    const json_t *key = json_object_get(pair, "key");
    const char *const scopes[] = {consul_scope(pair, "partition"), consul_scope(pair, "namespace")};
    struct buf *name = &r->scratch;
    name->len = 0;
    for (size_t i = 0; i < 2; i++) {
        if (name->len > 0 || strcmp(scopes[i], "default") != 0) {
            buf_append(name, scopes[i], strlen(scopes[i]));
            buf_append(name, ":", 1);
        }
    }
    if (name->len > 0 && !r->has_consul_scopes)
        sink_note(r->sink, "consul_namespaces", "keys outside Consul's default namespace get a prefix, such as '%.*s'",
                  RECORD_SHOWN(buf_bytes(name)));
    r->has_consul_scopes |= name->len > 0;
    buf_append(name, json_string_value(key), json_string_length(key));
    *ret = buf_bytes(name);
    return !name->failed || refuse(r, "out of memory");
}

static bool read_consul_pair(struct reading *r, json_t *pair)
{
    struct bytes key;
    if (!name_consul_key(r, pair, &key))
        return false;
    if (!sink_select(r->sink, 0, key))
        return true;
    if (json_number_value(json_object_get(pair, "flags")) != 0)
        return sink_skip(r->sink, OMIT_FLAGS, key, "has Consul flags, which Holdfast cannot store");
    record_begin(&r->sink->record, 0, key, VALUE_RAW, 0);
    return put_base64(r, json_object_get(pair, "value"));
}

/* ---- Documents ---- */

static bool is_nested(struct json_input *in)
{
    constexpr size_t hex_head_bytes = 100; /* Allows for indentation. */
    int first = json_input_peek(in);
    if (first != '{')
        return first == '[';
    const struct bytes head = json_input_ahead(in, hex_head_bytes);
    return memmem(head.base, head.len, "\"hex\"", strlen("\"hex\"")) == nullptr;
}

/* etcd's pairs are passed on at once, and leave an empty array.
 * etcd's IDs and Consul's flags have 64 bits without a sign, which are too many for Jansson's integers. */
static json_t *parse_field_value(struct reading *r, const char *name)
{
    struct json_input *in = &r->input;
    if (strcmp(name, "kvs") == 0 && json_input_take(in, '['))
        return read_etcd_pairs(r) ? json_array() : nullptr;
    bool is_unsigned = strcmp(name, "header") == 0 || strcmp(name, "flags") == 0;
    bool is_small = strcmp(name, "value") != 0 && is_nested(in);
    json_t *value = json_input_value(in, is_unsigned ? JSON_DECODE_INT_AS_REAL : 0,
                                     is_small ? NESTED_BYTES_MAX : JSON_VALUE_BYTES_MAX);
    if (value == nullptr && is_small)
        job_add_advice(in->job, "expected " FORMATS);
    return value;
}

static bool add_field(struct reading *r, json_t *object, const json_t *json_name)
{
    const char *name = json_string_value(json_name);
    char why[200];
    if (strlen(name) != json_string_length(json_name))
        return refuse(r, "the name of a field has a zero byte");
    if (json_object_size(object) == FIELDS_MAX)
        return refuse(r, "an object has too many fields; expected " FORMATS);
    if (json_object_get(object, name) != nullptr) {
        snprintf(why, sizeof why, "duplicate field '%.100s'", name);
        return refuse(r, why);
    }
    json_t *value = parse_field_value(r, name);
    return value != nullptr && (json_object_set_new_nocheck(object, name, value) == 0 || refuse(r, "out of memory"));
}

static bool parse_field(struct reading *r, json_t *object)
{
    struct json_input *in = &r->input;
    if (json_input_peek(in) != '"')
        return json_input_reject(in, "the name of a field in double quotes");
    json_t *name = json_input_value(in, 0, FIELD_NAME_BYTES_MAX);
    bool ok =
        name != nullptr && (json_input_take(in, ':') || json_input_reject(in, "':'")) && add_field(r, object, name);
    json_decref(name);
    return ok;
}

/* The opening brace has been taken. */
static bool parse_object(struct reading *r, json_t *object)
{
    struct json_input *in = &r->input;
    if (json_input_take(in, '}'))
        return true;
    do {
        if (!parse_field(r, object))
            return false;
        export_marks_read(&r->marks, json_input_ahead(in, EXPORT_MARK_BYTES_MAX));
    } while (json_input_take(in, ','));
    return json_input_take(in, '}') || json_input_reject(in, "',' or '}'");
}

static bool read_object(struct reading *r, bool is_in_array)
{
    if (!json_input_take(&r->input, '{'))
        return json_input_reject(&r->input, FORMATS);
    r->line = r->input.line;
    r->n_etcd_pairs = 0;
    r->has_etcd_value = false;
    r->marks.n_lines++;
    json_t *json = json_object();
    bool ok = parse_object(r, json);
    if (ok && !is_in_array && is_etcds(json))
        ok = end_etcd(r, json);
    else if (ok)
        ok = is_in_array && is_consuls(json) ? read_consul_pair(r, json) : read_record(r, json);
    json_decref(json);
    return ok;
}

static bool read_document(struct reading *r)
{
    struct json_input *in = &r->input;
    if (!json_input_take(in, '['))
        return read_object(r, false);
    if (json_input_take(in, ']'))
        return true;
    do {
        if (!read_object(r, true))
            return false;
    } while (json_input_take(in, ','));
    return json_input_take(in, ']') || json_input_reject(in, "',' or ']'");
}

static bool check_complete(const struct reading *r)
{
    const struct export_marks *m = &r->marks;
    struct sink *s = r->sink;
    if (m->n_first > m->n_last) {
        s->n_lines_missing = 1;
        return sink_foresee_loss(s, JOB_INPUT, "partial", "lines_missing",
                                 "%s is truncated: the last line of the export is missing (lines read: %" PRIu64 ")",
                                 r->source->name, m->n_lines);
    }
    s->n_lines_missing = m->n_lines < m->n_lines_written ? m->n_lines_written - m->n_lines : 0;
    return s->n_lines_missing == 0 ||
           sink_foresee_loss(s, JOB_INPUT, "partial", "lines_missing",
                             "%s is incomplete: it has only %" PRIu64 " of the %" PRIu64 " lines that were exported",
                             r->source->name, m->n_lines, m->n_lines_written);
}

bool source_read_json(const struct source *source, struct bytes head, FILE *rest, struct sink *s)
{
    struct reading r = {.source = source, .sink = s, .input = {.job = s->job, .name = source->name, .file = rest}};
    bool ok = json_input_open(&r.input, head);
    s->is_empty_file = ok && json_input_peek(&r.input) == EOF;
    while (ok && json_input_peek(&r.input) != EOF)
        ok = read_document(&r);
    json_input_close(&r.input);
    buf_release(&r.scratch);
    json_items_release(&r.items);
    /* Empty input has no kind. It is usually from a command that has failed. */
    return ok && s->job->fault == JOB_FINE &&
           (s->is_empty_file || source_check_options(source, r.has_etcd ? SOURCE_ETCD : SOURCE_JSON, s->job)) &&
           check_complete(&r) && check_etcd_values(&r);
}
