/* json_versions.c - a line is a flat object. Export omits the fields that are 0, false or absent. */
#include "node/cli/import/json_versions.h"
#include "node/cli/import/json_items.h"
#include "node/cli/import/json_out.h"
#include "node/values/value_text.h"
#include "store/text/calendar.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>

#define TIME_MS_MAX (CALENDAR_END_S * 1000 - 1)

static const struct {
    const char *name;
    enum version_flag bit;
} flags[] = {{"first", VERSION_IS_FIRST},
             {"continues", VERSION_CONTINUES},
             {"ephemeral", VERSION_IS_EPHEMERAL},
             {"imported", VERSION_IS_IMPORTED}};

/* ---- Writing ---- */

/* Takes over `line` and `value`, either of which may be NULL. Returns the line, or NULL. */
static json_t *with(json_t *line, const char *name, json_t *value)
{
    if (json_object_set_new(line, name, value) == 0)
        return line;
    json_decref(line);
    return NULL;
}

static json_t *with_number(json_t *line, const char *name, int64_t n)
{
    return n == 0 ? line : with(line, name, json_integer(n));
}

static json_t *with_text(json_t *line, const char *name, struct bytes text)
{
    return text.len == 0 ? line : with(line, name, json_out_bytes(text));
}

json_t *json_versions_rule_line(const struct version_rule *rule)
{
    json_t *line =
        json_pack("{s:s, s:o, s:I, s:I}", JSON_ITEM_KIND, JSON_RULE_KIND, "prefix", json_out_bytes(rule->prefix),
                  "last", (json_int_t)rule->last, "for_ms", (json_int_t)rule->for_ms);
    line = with_number(line, "since_revision", (int64_t)rule->since.revision);
    line = with_number(line, "since_at", rule->since.time_ms);
    return with_number(line, "database", rule->database);
}

json_t *json_versions_line(const struct key_version *kv)
{
    const struct version *v = &kv->version;
    bool has_value = (v->flags & VERSION_HAS_VALUE) != 0;
    json_t *line = json_pack("{s:s, s:o, s:I, s:I}", JSON_ITEM_KIND, JSON_VERSION_KIND, "key", json_out_bytes(kv->key),
                             "revision", (json_int_t)v->at.revision, "changed_at", (json_int_t)v->at.time_ms);
    line = with_text(with_text(line, "user", v->author.user), "address", v->author.address);
    line = with_text(with_text(line, "client", v->author.client), "event", v->event);
    enum value_type type = has_value && !value_text_fits((int)v->type, &v->value) ? VALUE_RAW : v->type;
    if (type != VALUE_NIL)
        line = with(line, "type", json_string(record_type_name(type)));
    if (has_value)
        line = with(line, "value", json_out_bytes(v->value));
    line = with_number(line, "ttl_ms", v->ttl_ms);
    for (size_t i = 0; i < countof(flags); i++)
        line = v->flags & flags[i].bit ? with(line, flags[i].name, json_true()) : line;
    return with_number(line, "database", kv->database);
}

/* ---- Reading ---- */

struct fields {
    json_t *line, *unread;
    char *error; /* The first one stays. */
};

[[gnu::format(printf, 2, 3)]] static void reject(struct fields *f, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (f->error[0] == '\0')
        vsnprintf(f->error, JOB_ERROR_TEXT_BYTES, format, args);
    va_end(args);
}

static json_t *take(struct fields *f, const char *name)
{
    json_object_del(f->unread, name);
    return json_object_get(f->line, name);
}

static int64_t take_number(struct fields *f, const char *name, int64_t min, int64_t max, int64_t absent)
{
    const json_t *json = take(f, name);
    int64_t n = json_integer_value(json);
    if (json != NULL && (!json_is_integer(json) || n < min || n > max))
        reject(f, "%s must be an integer from %" PRId64 " to %" PRId64, name, min, max);
    return json != NULL ? n : absent;
}

static struct bytes take_text(struct fields *f, const char *name, size_t bytes_max)
{
    json_t *json = take(f, name), *hex = json_object_size(json) == 1 ? json_object_get(json, "hex") : NULL;
    struct bytes text =
        json_is_string(json) ? bytes_at(json_string_value(json), json_string_length(json)) : bytes_of_text("");
    bool is_hex = json_is_string(hex) && json_items_decode_hex(hex, (char *)json_string_value(hex), &text);
    if (json != NULL && !json_is_string(json) && !is_hex)
        reject(f, "%s must be a string or {\"hex\": \"00ff\"}", name);
    if (text.len > bytes_max)
        reject(f, "%s has %zu bytes (limit: %zu)", name, text.len, bytes_max);
    return text;
}

static enum value_type take_type(struct fields *f)
{
    const json_t *json = take(f, "type");
    for (enum value_type type = VALUE_RAW; json_is_string(json) && type <= VALUE_STREAM; type++)
        if (type != VALUE_NIL && strcmp(record_type_name(type), json_string_value(json)) == 0)
            return type;
    if (json != NULL)
        reject(f, "type must be string, str, int, float, bool, json, list, hash, set, zset, stream, limit or breaker");
    return VALUE_NIL;
}

static struct fields begin(json_t *line, const char *const *required, char *error)
{
    struct fields f = {line, json_copy(line), error};
    error[0] = '\0';
    const char *kind = json_string_value(take(&f, JSON_ITEM_KIND));
    for (; *required != NULL; required++)
        if (json_object_get(line, *required) == NULL)
            reject(&f, "a %s record requires the field %s", kind, *required);
    return f;
}

static bool end(struct fields *f)
{
    if (json_object_size(f->unread) > 0)
        reject(f, "unknown field '%.60s'", json_object_iter_key(json_object_iter(f->unread)));
    json_decref(f->unread);
    return f->error[0] == '\0';
}

bool json_versions_read_rule(json_t *line, struct version_rule *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    struct fields f = begin(line, (const char *const[]){"prefix", NULL}, error);
    ret->prefix = take_text(&f, "prefix", VERSION_PREFIX_BYTES_MAX);
    ret->last = (uint32_t)take_number(&f, "last", 0, VERSION_LAST_MAX, VERSION_LAST_DEFAULT);
    ret->for_ms = take_number(&f, "for_ms", 1, VERSION_FOR_MS_MAX, VERSION_FOR_MS_DEFAULT);
    ret->since.revision = (uint64_t)take_number(&f, "since_revision", 0, STAGED_REVISION_MAX, 0);
    ret->since.time_ms = take_number(&f, "since_at", 0, TIME_MS_MAX, 0);
    ret->database = (unsigned)take_number(&f, "database", 0, DATABASES - 1, 0);
    return end(&f);
}

bool json_versions_read(json_t *line, struct key_version *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    struct fields f = begin(line, (const char *const[]){"key", "revision", "changed_at", "event", NULL}, error);
    struct version *v = &ret->version;
    ret->key = take_text(&f, "key", SIZE_MAX);
    ret->database = (unsigned)take_number(&f, "database", 0, DATABASES - 1, 0);
    v->at.revision = (uint64_t)take_number(&f, "revision", 0, STAGED_REVISION_MAX, 0);
    v->at.time_ms = take_number(&f, "changed_at", 0, TIME_MS_MAX, 0);
    v->author.user = take_text(&f, "user", AUTHOR_TEXT_BYTES_MAX);
    v->author.address = take_text(&f, "address", AUTHOR_TEXT_BYTES_MAX);
    v->author.client = take_text(&f, "client", AUTHOR_TEXT_BYTES_MAX);
    v->event = take_text(&f, "event", VERSION_EVENT_BYTES_MAX);
    v->type = take_type(&f);
    v->value = take_text(&f, "value", SIZE_MAX);
    v->ttl_ms = take_number(&f, "ttl_ms", 0, INT64_MAX, 0);
    v->flags = json_object_get(line, "value") != NULL ? VERSION_HAS_VALUE : 0;
    if (v->flags != 0 && v->type >= VALUE_NIL)
        reject(&f, "a version with a value requires the type string, str, int, float, bool or json");
    else if (v->flags != 0 && !value_text_fits((int)v->type, &v->value))
        reject(&f, "the value is not valid for its type");
    if (v->event.len == 0)
        reject(&f, "event must not be empty");
    for (size_t i = 0; i < countof(flags); i++) {
        const json_t *flag = take(&f, flags[i].name);
        if (flag != NULL && !json_is_boolean(flag))
            reject(&f, "%s must be true or false", flags[i].name);
        v->flags |= json_is_true(flag) ? flags[i].bit : 0;
    }
    return end(&f);
}
