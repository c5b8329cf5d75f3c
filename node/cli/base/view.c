/* view.c - formats the fields of jobs, workflows and schedules, and lays them out. */
#include "node/cli/base/view.h"
#include "node/cli/base/json.h"
#include "node/cli/base/show.h"
#include "node/cli/base/text.h"
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COLUMN_GAP 2
#define BUFFERED_ROWS_MAX 1000
#define BUFFERED_BYTES_MAX (4 << 20)
#define FIELD_NAME_BYTES 64
#define NUMBER_BYTES 64

/* ---- Fields ---- */

static const char *const durations[] = {"backoff",     "delay",  "due-in",  "keep", "keep-dead",
                                        "max-backoff", "oldest", "timeout", NULL};
static const char *const flags[] = {"overlap", "paused", NULL};

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

static bool is_time(const char *name)
{
    const char *suffix = strrchr(name, '-');
    return suffix != NULL && strcmp(suffix, "-at") == 0;
}

const struct resp_value *view_field(const struct resp_value *map, const char *name)
{
    const struct resp_value *v = show_field(map, name);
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

static const char *format_number(const char *name, int64_t n, char buffer[NUMBER_BYTES])
{
    if (is_time(name))
        return show_time(n / 1000, buffer);
    if (is_one_of(name, durations))
        return text_duration(n, buffer);
    if (is_one_of(name, flags))
        return n != 0 ? "yes" : "no";
    snprintf(buffer, NUMBER_BYTES, "%" PRId64, n);
    return buffer;
}

void view_print(FILE *to, const struct resp_value *map, const char *field)
{
    char buffer[NUMBER_BYTES];
    const struct resp_value *v = view_field(map, field);
    if (v != NULL && v->bytes != NULL)
        text_print(to, v->bytes, v->len, TEXT_UNLIMITED);
    else
        fputs(v != NULL ? format_number(field, v->n, buffer) : "-", to);
}

/* ---- JSON ---- */

static json_t *json_from_map(const struct resp_value *map)
{
    json_t *object = json_object();
    for (int64_t i = 0, n = show_pairs(map); i < n; i++) {
        const struct resp_value *value = &map->parts[2 * i + 1];
        char name[FIELD_NAME_BYTES];
        snprintf(name, sizeof name, "%s", map->parts[2 * i].bytes);
        bool is_flag = value->type == RESP_INT && is_one_of(name, flags);
        for (char *hyphen = name; (hyphen = strchr(hyphen, '-')) != NULL;)
            *hyphen = '_';
        if (json_object_set_new(object, name, is_flag ? json_boolean(value->n) : view_json(value)) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

static json_t *json_from_array(const struct resp_value *array)
{
    json_t *list = json_array();
    for (int64_t i = 0; i < array->n; i++) {
        if (json_array_append_new(list, view_json(&array->parts[i])) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

json_t *view_json(const struct resp_value *value)
{
    if (show_pairs(value) >= 0)
        return json_from_map(value);
    if (value->type == RESP_ARRAY)
        return json_from_array(value);
    if (value->type == RESP_INT)
        return json_integer(value->n);
    return value->bytes != NULL ? ctl_json_bytes(value->bytes, value->len) : json_null();
}

/* ---- One map ---- */

enum ctl_exit view_map(const struct ctl *ctl, const struct resp_value *map, const char *const *fields)
{
    size_t width = 0;
    if (show_pairs(map) < 0)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(view_json(map));
    for (const char *const *name = fields; *name != NULL; name++)
        if (view_field(map, *name) != NULL && strlen(*name) > width)
            width = strlen(*name);
    for (const char *const *name = fields; *name != NULL; name++) {
        if (view_field(map, *name) == NULL)
            continue;
        printf("%-*s", (int)(width + COLUMN_GAP), *name);
        view_print(stdout, map, *name);
        putchar('\n');
    }
    return CTL_OK;
}

enum ctl_exit view_changed(const struct ctl *ctl, bool has_changed)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "changed", has_changed));
    puts("OK");
    return CTL_OK;
}

/* ---- Tables ---- */

static size_t width_max_of(const struct view_column *column)
{
    return column->width_max != 0 ? column->width_max : TEXT_UNLIMITED;
}

static void end_cell(const struct view_table *table, size_t i, size_t width)
{
    if (table->columns[i + 1].title != NULL)
        printf("%*s", (int)(table->widths[i] + COLUMN_GAP - width), "");
    else
        putchar('\n');
}

static void print_titles(const struct view_table *table)
{
    for (size_t i = 0; table->columns[i].title != NULL; i++) {
        for (const char *c = table->columns[i].title; *c != '\0'; c++)
            putchar(toupper((unsigned char)*c));
        end_cell(table, i, strlen(table->columns[i].title));
    }
}

static void widen_columns(struct view_table *table)
{
    for (const char *cell = table->cells; cell < table->cells + table->cells_len;) {
        for (size_t i = 0; table->columns[i].title != NULL; i++, cell += strlen(cell) + 1) {
            assert(i < VIEW_COLUMNS_MAX);
            size_t width = text_print(NULL, cell, strlen(cell), width_max_of(&table->columns[i]));
            if (width < strlen(table->columns[i].title))
                width = strlen(table->columns[i].title);
            if (width > table->widths[i])
                table->widths[i] = width;
        }
    }
}

static void print_cells(const struct view_table *table)
{
    bool is_terminal = isatty(STDOUT_FILENO);
    for (const char *cell = table->cells; cell < table->cells + table->cells_len;) {
        for (size_t i = 0; table->columns[i].title != NULL; i++, cell += strlen(cell) + 1) {
            bool may_cut = is_terminal || table->columns[i + 1].title != NULL;
            size_t width_max = may_cut ? width_max_of(&table->columns[i]) : TEXT_UNLIMITED;
            end_cell(table, i, text_print(stdout, cell, strlen(cell), width_max));
        }
    }
}

static enum ctl_exit flush_rows(const struct ctl *ctl, struct view_table *table)
{
    if (table->buffer == NULL)
        return CTL_OK;
    bool is_intact = !ferror(table->buffer);
    is_intact = fclose(table->buffer) == 0 && is_intact;
    if (is_intact) {
        widen_columns(table);
        if (table->n_printed == 0)
            print_titles(table);
        print_cells(table);
    }
    free(table->cells);
    table->buffer = NULL;
    table->n_printed += table->n_buffered;
    table->n_buffered = 0;
    if (!is_intact)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    return ferror(stdout) ? CTL_OUTPUT : CTL_OK;
}

static enum ctl_exit add_row(const struct ctl *ctl, struct view_table *table, const struct resp_value *map)
{
    if (table->buffer == NULL && (table->buffer = open_memstream(&table->cells, &table->cells_len)) == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    for (const struct view_column *column = table->columns; column->title != NULL; column++) {
        if (column->print != NULL)
            column->print(table->buffer, map);
        else
            view_print(table->buffer, map, column->field != NULL ? column->field : column->title);
        fputc('\0', table->buffer);
    }
    bool is_full = ++table->n_buffered == BUFFERED_ROWS_MAX || ftell(table->buffer) > BUFFERED_BYTES_MAX;
    return is_full ? flush_rows(ctl, table) : CTL_OK;
}

enum ctl_exit view_rows(const struct ctl *ctl, struct view_table *table, const struct resp_value *maps, int64_t n)
{
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++)
        status = ctl->options->json ? ctl_print_json(view_json(&maps[i])) : add_row(ctl, table, &maps[i]);
    return status;
}

enum ctl_exit view_end(const struct ctl *ctl, struct view_table *table, enum ctl_exit status, const char *none)
{
    enum ctl_exit flushed = flush_rows(ctl, table);
    if (status == CTL_OK && !ctl->options->json && table->n_printed == 0)
        fprintf(stderr, "%s\n", none);
    return status == CTL_OK ? flushed : status;
}
