/* json_items.c - a line is a flat object. Each field has one JSON type, so that a mistake is reported, not guessed at. */
#include "node/cli/import/json_items.h"
#include "node/values/import_jobs.h"
#include "node/cli/import/json_out.h"
#include "store/text/number.h"
#include "store/base/hex.h"

/* ---- Writing ---- */

static json_t *value_of(const struct job_item *item, const struct field_row *row)
{
    int64_t n = item->number[row->field];
    if (row->type == FIELD_IS_TEXT)
        return json_out_bytes(item->text[row->field]);
    if (row->type == FIELD_IS_CHOICE)
        return json_string(row->choices[n]);
    return row->type == FIELD_IS_BOOLEAN ? json_boolean(n != 0) : json_integer(n);
}

json_t *json_items_line(const struct job_item *item)
{
    json_t *line = json_pack("{s:s}", JSON_ITEM_KIND, job_item_kind_name(item->kind));
    bool ok = line != NULL;
    for (const struct field_row *row = job_item_fields(item->kind); ok && row->name != NULL; row++)
        ok = !item->has[row->field] || json_object_set_new(line, row->name, value_of(item, row)) == 0;
    if (ok)
        return line;
    json_decref(line);
    return NULL;
}

/* ---- Reading ---- */

bool json_items_decode_hex(const json_t *hex, char *to, struct bytes *ret)
{
    size_t len = 0;
    for (int byte; (byte = hex_number(json_string_value(hex) + 2 * len, 2)) >= 0;)
        to[len++] = (char)byte;
    *ret = bytes_at(to, len);
    return 2 * len == json_string_length(hex);
}

static const json_t *hex_of(const json_t *value)
{
    const json_t *hex = json_object_get(value, "hex");
    return json_object_size(value) == 1 && json_is_string(hex) ? hex : NULL;
}

/* The item points into r->texts, which therefore must not move while a line is read. */
static bool reserve_texts(struct json_items *r, json_t *line)
{
    size_t len = 0;
    for (void *it = json_object_iter(line); it != NULL; it = json_object_iter_next(line, it))
        len += NUMBER_INT_BYTES_MAX + json_string_length(hex_of(json_object_iter_value(it)));
    r->texts.len = 0;
    return buf_reserve(&r->texts, len);
}

/* False: the value does not have the JSON type of that field. */
static bool text_of(struct json_items *r, enum field_type type, const json_t *value, struct bytes *ret)
{
    char *to = r->texts.text + r->texts.len;
    const json_t *hex = hex_of(value);
    bool ok = true;
    *ret = bytes_at(to, 0);
    if (type == FIELD_IS_BOOLEAN && json_is_boolean(value))
        ret->len = number_write_int(to, json_is_true(value));
    else if (type == FIELD_IS_INTEGER && json_is_integer(value))
        ret->len = number_write_int(to, json_integer_value(value));
    else if (type == FIELD_IS_TEXT && hex != NULL)
        ok = json_items_decode_hex(hex, to, ret);
    else {
        *ret = bytes_at(json_string_value(value), json_string_length(value));
        return json_is_string(value) && (type == FIELD_IS_TEXT || type == FIELD_IS_CHOICE);
    }
    r->texts.len += ret->len;
    return ok;
}

static bool read_field(struct json_items *r, const char *name, const json_t *value, struct job_item *item,
                       char error[JOB_ERROR_TEXT_BYTES])
{
    static const char *const expected[] = {[FIELD_IS_TEXT] = "a string or {\"hex\": \"00ff\"}",
                                           [FIELD_IS_INTEGER] = "an integer",
                                           [FIELD_IS_BOOLEAN] = "true or false",
                                           [FIELD_IS_CHOICE] = "a string"};
    const struct field_row *row = job_item_find_field(item->kind, bytes_of_text(name));
    struct bytes text = bytes_of_text("");
    if (row == NULL || text_of(r, row->type, value, &text))
        return job_item_set(item, bytes_of_text(name), text, error);
    snprintf(error, JOB_ERROR_TEXT_BYTES, "%s must be %s", name, expected[row->type]);
    return false;
}

static bool reject(char error[JOB_ERROR_TEXT_BYTES], const char *why)
{
    snprintf(error, JOB_ERROR_TEXT_BYTES, "%s", why);
    return false;
}

static bool note_head(struct json_items *r, const struct job_item *head, char error[JOB_ERROR_TEXT_BYTES])
{
    r->head = head->kind;
    r->name_len = head->text[FIELD_NAME].len;
    memcpy(r->name, head->text[FIELD_NAME].base, r->name_len);
    r->run = (struct run_parts){0};
    json_decref(r->ids);
    r->ids = json_object();
    return r->ids != NULL || reject(error, "out of memory");
}

static bool note_part(struct json_items *r, const struct job_item *part, char error[JOB_ERROR_TEXT_BYTES])
{
    struct bytes name = part->text[FIELD_NAME], id = part->text[FIELD_ID];
    if (job_item_head(part->kind) != r->head || !bytes_equal(name, bytes_at(r->name, r->name_len))) {
        snprintf(error, JOB_ERROR_TEXT_BYTES, "a %s record must follow the record of its %s, '%.*s'",
                 job_item_kind_name(part->kind), job_item_kind_name(job_item_head(part->kind)), RECORD_SHOWN(name));
        return false;
    }
    if (r->head == ITEM_WORKFLOW)
        return job_item_add_to_run(&r->run, part, error);
    if (part->kind != ITEM_JOB)
        return true;
    if (json_object_getn(r->ids, (const char *)id.base, id.len) != NULL) {
        snprintf(error, JOB_ERROR_TEXT_BYTES, "the queue already has a job with the ID '%.*s'", RECORD_SHOWN(id));
        return false;
    }
    return json_object_setn_new_nocheck(r->ids, (const char *)id.base, id.len, json_true()) == 0 ||
           reject(error, "out of memory");
}

bool json_items_read(struct json_items *r, json_t *line, struct job_item *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    const char *kind = json_string_value(json_object_get(line, JSON_ITEM_KIND));
    if (!reserve_texts(r, line))
        return reject(error, "out of memory");
    bool ok = job_item_begin(bytes_of_text(kind != NULL ? kind : ""), LEVEL_NEWEST, ret, error);
    for (void *it = json_object_iter(line); ok && it != NULL; it = json_object_iter_next(line, it))
        ok = strcmp(json_object_iter_key(it), JSON_ITEM_KIND) == 0 ||
             read_field(r, json_object_iter_key(it), json_object_iter_value(it), ret, error);
    if (!ok || !job_item_end(ret, error) || !import_jobs_check_types(ret, error))
        return false;
    return ret->kind < ITEM_HEADS ? note_head(r, ret, error) : note_part(r, ret, error);
}

void json_items_release(struct json_items *r)
{
    buf_release(&r->texts);
    json_decref(r->ids);
}
