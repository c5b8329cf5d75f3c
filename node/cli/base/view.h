/* view.h - prints replies, as text for people or as JSON.
 *
 * The name of a field selects its format for people: a time, a duration, or yes and no. All text is escaped. JSON has
 * every field, with underscores for the hyphens in its name. Both formats omit the namespace from the names of queues,
 * runs, schedules and locks.
 *
 * Locks and sessions were released with the plain format instead, which prints all fields as the node sends them. */
#pragma once
#include "node/cli/base/table.h"
#include <jansson.h>
#include <stdio.h>

#define VIEW_COLUMNS_MAX 12

/* Returns the number of fields of a map, whose parts are names and values in turn, or -1 if `v` is not a map. */
int64_t view_pairs(const struct resp_value *v);
/* Returns NULL if the field is missing or nil. */
const struct resp_value *view_field(const struct resp_value *map, const char *name);
/* A field as text, which is "" if the field is missing or nil. */
const char *view_text(const struct resp_value *map, const char *field);
/* A field as an integer, which is 0 if the field is missing or nil. */
int64_t view_int(const struct resp_value *map, const char *field);
/* Reads the reply to a write: an integer, or OK, which counts as 1. Reports any other reply as unexpected. */
enum ctl_exit view_count(const struct resp_value *reply, int64_t *ret);
/* Prints a field for people, or "-" if it is missing or nil. */
void view_print(FILE *to, const struct resp_value *map, const char *field);

/* The released JSON formats of a reply. The client speaks RESP2, so a map is an array of names and values. */
enum view_style {
    VIEW_NAMED, /* As described above. Bytes that are not UTF-8 are {"hex": ...}. */
    VIEW_PLAIN, /* For locks and sessions. Fields are unchanged, and bytes that are not UTF-8 are "?". */
    VIEW_RAW,   /* Maps stay arrays, and an error is {"error": ...}. Bytes are as in VIEW_NAMED. */
};
/* Both return NULL if memory runs out. view_json() uses VIEW_NAMED. */
json_t *view_json_as(enum view_style style, const struct resp_value *value);
json_t *view_json(const struct resp_value *value);

/* Prints a map with one field on each line, without those that are nil or empty lists. `fields` is a list that
 * ends with NULL, and selects and orders the fields for people. */
enum ctl_exit view_map(const struct ctl *ctl, const struct resp_value *map, const char *const *fields);

/* Scripts count columns, so add a new one at the end. */
struct view_column {
    const char *title;                                     /* NULL ends a list of columns. */
    const char *field;                                     /* NULL: the same as the title. */
    size_t width_max;                                      /* 0: no limit. The last column is cut only on a terminal. */
    void (*print)(FILE *to, const struct resp_value *map); /* Instead of `field`. It must escape users' text. */
    bool is_whole_in_pipe;                                 /* As in table.h. */
};

/* A table that is printed about 1,000 rows at a time, so a long listing needs little memory. Columns widen when later
 * rows need it. Initialize `columns` only, and always call view_end(). */
struct view_table {
    const struct view_column *columns;
    struct table_column layout[VIEW_COLUMNS_MAX];
    struct table table;
    int64_t n_rows;
};

/* Adds n maps as rows, or prints them as one JSON value a line. */
enum ctl_exit view_rows(const struct ctl *ctl, struct view_table *table, const struct resp_value *maps, int64_t n);
/* Prints the remaining rows. `status` is that of the listing, and is returned unless printing fails. If a successful
 * listing for people has no rows, the text `none` goes to stderr. */
enum ctl_exit view_end(const struct ctl *ctl, struct view_table *table, enum ctl_exit status, const char *none);
/* Reports a successful write: "OK", or {"changed": ...} as JSON. */
enum ctl_exit view_changed(const struct ctl *ctl, bool has_changed);
/* `name` is the number's field in JSON. */
enum ctl_exit view_integer(const struct ctl *ctl, const char *name, int64_t n);

/* The plain format of a map, and of an array of maps. Both remove the namespace from the field "name" in place. */
enum ctl_exit view_plain_map(const struct ctl *ctl, struct resp_value *map);
enum ctl_exit view_plain_table(const struct ctl *ctl, struct resp_value *maps, const char *none);
