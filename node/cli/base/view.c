/* view.c - formats the fields of replies, and lays them out. */
#include "node/cli/base/view.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/show.h"
#include "node/cli/base/text.h"
#include "store/base/escape.h"
#include "store/base/utf8.h"
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define BUFFERED_ROWS_MAX 1000
#define BUFFERED_BYTES_MAX (4 << 20)
#define FIELD_NAME_BYTES 64

/* ---- Fields ---- */

static const char *const durations[] = {"backoff",       "deadline-in", "delay",       "due-in", "for",
                                        "keep",          "keep-dead",   "max-backoff", "oldest", "rate-period",
                                        "start-timeout", "timeout",     NULL};
static const char *const flags[] = {"bug",        "defined", "ephemeral", "fair",   "imported",
                                    "left-alone", "ordered", "overlap",   "paused", NULL};
static const char *const lists[] = {"locks", "signals", NULL}; /* An even number of names looks like a map. */

static bool is_time(const char *name)
{
    const char *suffix = strrchr(name, '-');
    return suffix != NULL && strcmp(suffix, "-at") == 0;
}

int64_t view_pairs(const struct resp_value *v)
{
    bool is_map = v->type == RESP_MAP || (v->type == RESP_ARRAY && v->n > 0 && v->n % 2 == 0);
    int64_t pairs = !is_map ? -1 : v->type == RESP_MAP ? v->n : v->n / 2;
    for (int64_t i = 0; i < pairs; i++)
        if (v->parts[2 * i].bytes == NULL)
            return -1;
    return pairs;
}

const struct resp_value *view_field(const struct resp_value *map, const char *name)
{
    const struct resp_value *v = resp_value_field(map, name);
    return v != NULL && v->type != RESP_NIL ? v : NULL;
}

const char *view_text(const struct resp_value *map, const char *field)
{
    const struct resp_value *v = view_field(map, field);
    return v != NULL && v->bytes != NULL ? v->bytes : "";
}

int64_t view_int(const struct resp_value *map, const char *field)
{
    const struct resp_value *v = view_field(map, field);
    return v != NULL && v->type == RESP_INT ? v->n : 0;
}

enum ctl_exit view_count(const struct resp_value *reply, int64_t *ret)
{
    if (reply->type != RESP_INT && reply->type != RESP_SIMPLE)
        return ctl_surprised();
    *ret = reply->type == RESP_INT ? reply->n : 1;
    return CTL_OK;
}

static void print_number(FILE *to, const char *name, int64_t n)
{
    if (is_time(name))
        fputs(show_time(n).text, to);
    else if (text_is_one_of(name, durations))
        fputs(duration_text(n, false).text, to);
    else if (text_is_one_of(name, flags))
        fputs(n != 0 ? "yes" : "no", to);
    else
        fprintf(to, "%" PRId64, n);
}

/* The name of a step, which has a position, is in the namespace only if it is that of a lock. */
static struct resp_value without_namespace(const struct resp_value *map, const char *field, struct resp_value value)
{
    static const char *const names[] = {"awaited-lock", "locks", "name", "parent", "queue", NULL};
    static const char *const lock_kinds[] = {"lock", "unlock", NULL};
    if (value.bytes != NULL && text_is_one_of(field, names) &&
        (resp_value_field(map, "position") == NULL || text_is_one_of(view_text(map, "kind"), lock_kinds))) {
        struct bytes name = namespace_strip(bytes_at(value.bytes, value.len));
        value.bytes = (const char *)name.base;
        value.len = name.len;
    }
    return value;
}

static void print_value(FILE *to, const struct resp_value *map, const char *field, const struct resp_value *v)
{
    if (v != NULL && v->type == RESP_ARRAY) {
        fputs(v->n == 0 ? "-" : "", to);
        for (int64_t i = 0; i < v->n; i++) {
            fputs(i > 0 ? ", " : "", to);
            print_value(to, map, field, &v->parts[i]);
        }
    } else if (v != NULL && v->bytes != NULL) {
        struct resp_value shown = without_namespace(map, field, *v);
        text_print(to, shown.bytes, shown.len, TEXT_UNLIMITED);
    } else if (v != NULL) {
        print_number(to, field, v->n);
    } else {
        fputs("-", to);
    }
}

void view_print(FILE *to, const struct resp_value *map, const char *field)
{
    print_value(to, map, field, view_field(map, field));
}

/* ---- JSON ---- */

static json_t *json_from_array(enum view_style style, const struct resp_value *map, const char *field,
                               const struct resp_value *array)
{
    json_t *list = json_array();
    for (int64_t i = 0; i < array->n; i++) {
        struct resp_value value = without_namespace(map, field, array->parts[i]);
        if (json_array_append_new(list, view_json_as(style, &value)) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static int add_named_field(json_t *object, const struct resp_value *map, const char *field, struct resp_value value)
{
    char name[FIELD_NAME_BYTES];
    snprintf(name, sizeof name, "%s", field);
    for (char *hyphen = name; (hyphen = strchr(hyphen, '-')) != NULL;)
        *hyphen = '_';
    value = without_namespace(map, field, value);
    if (value.type == RESP_INT && text_is_one_of(field, flags))
        return json_object_set_new(object, name, json_boolean(value.n));
    if (value.type == RESP_ARRAY && text_is_one_of(field, lists))
        return json_object_set_new(object, name, json_from_array(VIEW_NAMED, map, field, &value));
    return json_object_set_new(object, name, view_json(&value));
}

static json_t *json_from_map(enum view_style style, const struct resp_value *map)
{
    json_t *object = json_object();
    for (int64_t i = 0, n = view_pairs(map); i < n; i++) {
        const struct resp_value *pair = &map->parts[2 * i];
        if (style == VIEW_PLAIN) { /* This omits a field whose name is not UTF-8. */
            bool is_list = pair[1].type == RESP_ARRAY && text_is_one_of(pair[0].bytes, lists);
            json_object_set_new(object, pair[0].bytes,
                                is_list ? json_from_array(style, NULL, "", &pair[1]) : view_json_as(style, &pair[1]));
        } else if (add_named_field(object, map, pair[0].bytes, pair[1]) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

json_t *view_json_as(enum view_style style, const struct resp_value *value)
{
    if (style != VIEW_RAW && view_pairs(value) >= 0)
        return json_from_map(style, value);
    if (value->type == RESP_ARRAY)
        return json_from_array(style, NULL, "", value);
    if (value->type == RESP_INT)
        return json_integer(value->n);
    if (value->bytes == NULL)
        return json_null();
    if (style == VIEW_PLAIN && !utf8_is_valid(bytes_at(value->bytes, value->len)))
        return json_string("?");
    json_t *text = ctl_json_bytes(value->bytes, value->len);
    return style == VIEW_RAW && value->type == RESP_ERROR ? json_pack("{s:o}", "error", text) : text;
}

json_t *view_json(const struct resp_value *value)
{
    return view_json_as(VIEW_NAMED, value);
}

/* ---- One map ---- */

enum ctl_exit view_map(const struct ctl *ctl, const struct resp_value *map, const char *const *fields)
{
    struct table t = {(struct table_column[2]){{0}}, 2};
    if (view_pairs(map) < 0)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(view_json(map));
    for (const char *const *name = fields; *name != NULL; name++) {
        const struct resp_value *v = view_field(map, *name);
        if (v != NULL && (v->type != RESP_ARRAY || v->n > 0) && table_row(&t, SCREEN_PLAIN)) {
            fputs(*name, table_cell(&t));
            view_print(table_cell(&t), map, *name);
        }
    }
    return table_flush(&t);
}

/* ---- One value ---- */

enum ctl_exit view_changed(const struct ctl *ctl, bool has_changed)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "changed", has_changed));
    puts("OK");
    return CTL_OK;
}

enum ctl_exit view_integer(const struct ctl *ctl, const char *name, int64_t n)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I}", name, (json_int_t)n));
    printf("%" PRId64 "\n", n);
    return CTL_OK;
}

/* ---- Tables ---- */

static void add_titles(struct view_table *view)
{
    struct table *t = &view->table;
    t->columns = view->layout;
    if (!table_row(t, SCREEN_PLAIN))
        return;
    for (const struct view_column *column = view->columns; column->title != NULL; column++) {
        assert(t->n_columns < VIEW_COLUMNS_MAX);
        t->columns[t->n_columns++] =
            (struct table_column){.width_max = column->width_max, .is_whole_in_pipe = column->is_whole_in_pipe};
        FILE *cell = table_cell(t);
        for (const char *c = column->title; *c != '\0'; c++)
            fputc(toupper((unsigned char)*c), cell);
    }
}

static enum ctl_exit add_row(struct view_table *view, const struct resp_value *map)
{
    struct table *t = &view->table;
    if (view->n_rows++ == 0)
        add_titles(view);
    if (!table_row(t, SCREEN_PLAIN))
        return CTL_UNAVAILABLE; /* view_end() reports it. */
    for (const struct view_column *column = view->columns; column->title != NULL; column++) {
        if (column->print != NULL)
            column->print(table_cell(t), map);
        else
            view_print(table_cell(t), map, column->field != NULL ? column->field : column->title);
    }
    bool is_full = view->n_rows % BUFFERED_ROWS_MAX == 0 || ftell(t->buffer) > BUFFERED_BYTES_MAX;
    return is_full ? table_flush(t) : CTL_OK;
}

enum ctl_exit view_rows(const struct ctl *ctl, struct view_table *table, const struct resp_value *maps, int64_t n)
{
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++)
        status = ctl->options->json ? ctl_print_json(view_json(&maps[i])) : add_row(table, &maps[i]);
    return status;
}

enum ctl_exit view_end(const struct ctl *ctl, struct view_table *table, enum ctl_exit status, const char *none)
{
    enum ctl_exit flushed = table_flush(&table->table);
    if (status == CTL_OK && !ctl->options->json && table->n_rows == 0)
        fprintf(stderr, "%s\n", none);
    return status == CTL_OK ? flushed : status;
}

/* ---- The plain format ---- */

static void print_name(FILE *to, struct bytes name)
{
    if (text_is_for_terminal())
        escape_print(to, name, ESCAPE_LINE);
    else
        for (size_t i = 0; i < name.len; i++)
            fputc(escape_plain_len(bytes_at(name.base + i, 1), ESCAPE_PIPED_KEY) > 0 ? name.base[i] : '?', to);
}

static void print_cell(FILE *to, const struct resp_value *v)
{
    if (v->type == RESP_INT || v->type == RESP_BOOL)
        fprintf(to, "%" PRId64, v->n);
    else if (v->type == RESP_ARRAY || v->type == RESP_MAP)
        fprintf(to, "%" PRId64 " item%s", v->n, v->n == 1 ? "" : "s");
    else
        print_name(to, v->bytes != NULL ? bytes_at(v->bytes, v->len) : bytes_of_text("-"));
}

/* "session=5  token=7" */
static void print_inline(const struct resp_value *map)
{
    for (int64_t i = 0; i < view_pairs(map); i++) {
        printf("  %s=", map->parts[2 * i].bytes);
        print_cell(stdout, &map->parts[2 * i + 1]);
    }
    putchar('\n');
}

static void print_field(const struct resp_value *name, const struct resp_value *value)
{
    printf("%-10s  ", name->bytes);
    print_cell(stdout, value);
    putchar('\n');
    for (int64_t i = 0; value->type == RESP_ARRAY && i < value->n; i++)
        if (view_pairs(&value->parts[i]) >= 0)
            print_inline(&value->parts[i]);
}

enum ctl_exit view_plain_map(const struct ctl *ctl, struct resp_value *map)
{
    int64_t pairs = view_pairs(map);
    if (pairs < 0)
        return ctl_surprised();
    namespace_strip_field(map, "name");
    if (ctl->options->json)
        return ctl_print_json(view_json_as(VIEW_PLAIN, map));
    for (int64_t i = 0; i < pairs; i++)
        print_field(&map->parts[2 * i], &map->parts[2 * i + 1]);
    return CTL_OK;
}

/* Returns -1 unless the reply is an array of maps that have the same number of fields. */
static int64_t count_columns(const struct resp_value *maps)
{
    int64_t columns = 0;
    if (maps->type != RESP_ARRAY)
        return -1;
    for (int64_t i = 0; i < maps->n; i++) {
        int64_t pairs = view_pairs(&maps->parts[i]);
        if (pairs < 1 || (i > 0 && pairs != columns))
            return -1;
        columns = pairs;
    }
    return columns;
}

enum ctl_exit view_plain_table(const struct ctl *ctl, struct resp_value *maps, const char *none)
{
    int64_t columns = count_columns(maps);
    if (columns < 0)
        return ctl_surprised();
    for (int64_t i = 0; i < maps->n; i++)
        namespace_strip_field(&maps->parts[i], "name");
    if (ctl->options->json)
        return ctl_print_json(view_json_as(VIEW_PLAIN, maps));
    if (maps->n == 0) {
        fprintf(stderr, "%s\n", none);
        return CTL_OK;
    }
    struct table t = {calloc((size_t)columns, sizeof *t.columns), (size_t)columns, .is_piped_raw = true};
    if (t.columns == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    for (int64_t row = -1; row < maps->n && table_row(&t, SCREEN_PLAIN); row++) { /* Row -1 has the fields' names. */
        for (int64_t c = 0; c < columns; c++)
            print_cell(table_cell(&t), row < 0 ? &maps->parts[0].parts[2 * c] : &maps->parts[row].parts[2 * c + 1]);
    }
    enum ctl_exit status = table_flush(&t);
    free(t.columns);
    return status;
}
