/* redis_scan.c - lists the keys of one server with SCAN. The result is not a snapshot, so INFO is compared before and
 * after: the server must have had all of its data, and SCAN must have returned as many keys as it counts. */
#include "node/client/fields.h"
#include "node/cli/import/redis.h"
#include <inttypes.h>
#include <stdlib.h>

#define SCAN_COUNT 200
#define DATABASE_LINE "\ndb"

struct scan {
    struct redis_reader reader;
    struct redis_slots *slots;
    uint64_t n_listed; /* Keys that SCAN has returned, selected or not. */
};

/* ---- INFO ---- */

static bool check_complete(struct dialog *d, const struct resp_value *info)
{
    if (redis_info_is(info, "loading", "1") || redis_info_is(info, "async_loading", "1"))
        return job_fail(d->job, JOB_INPUT, "%s is still loading its data: retry when it has finished", d->name);
    return redis_check_link(d, info);
}

/* The line of a database is "db0:keys=5,expires=2,...". `name` ends with "=". Returns -1 if there is no such count. */
static int64_t count_of(const struct resp_value *info, unsigned database, const char *name)
{
    char field[16], line[256];
    snprintf(field, sizeof field, "db%u", database);
    fields_copy(info->bytes, field, line, sizeof line);
    const char *found = strstr(line, name);
    return found != NULL ? strtoll(found + strlen(name), NULL, 10) : -1;
}

/* Returns the next database that has keys, or false. *line starts at the beginning of INFO. */
static bool next_database(const char **line, unsigned *ret)
{
    while ((*line = strstr(*line, DATABASE_LINE)) != NULL) {
        char *end;
        *line += strlen(DATABASE_LINE);
        *ret = (unsigned)strtoul(*line, &end, 10);
        if (end != *line && *end == ':')
            return true;
    }
    return false;
}

static bool is_selected(const struct sink *s, unsigned database)
{
    return s->database < 0 || (unsigned)s->database == database;
}

/* Keys with a TTL are not counted, because INFO includes expired keys that SCAN does not return. */
static uint64_t count_lasting_keys(const struct resp_value *info, const struct sink *s)
{
    uint64_t n = 0;
    unsigned database;
    for (const char *line = info->bytes; next_database(&line, &database);) {
        int64_t keys = count_of(info, database, "keys="), expires = count_of(info, database, "expires=");
        if (is_selected(s, database) && expires >= 0 && keys > expires)
            n += (uint64_t)(keys - expires);
    }
    return n;
}

static bool differs(const struct resp_value *before, const struct resp_value *after, const char *field)
{
    char a[64], b[64];
    fields_copy(before->bytes, field, a, sizeof a);
    fields_copy(after->bytes, field, b, sizeof b);
    return strcmp(a, b) != 0;
}

/* A save resets the count of changes, so after one, only the changes that followed it are known. */
static bool counts_changes(const struct resp_value *before, const struct resp_value *after)
{
    int64_t n = 0;
    if (!differs(before, after, "rdb_last_save_time"))
        return differs(before, after, "rdb_changes_since_last_save");
    return fields_number(after->bytes, "rdb_changes_since_last_save", &n) && n > 0;
}

/* Redis lists all keys to every user, but Holdfast and some proxies hide those that the user may not read. */
static void compare(struct scan *scan, const struct resp_value *before, const struct resp_value *after)
{
    struct sink *s = scan->reader.sink;
    char why[400];
    uint64_t n = count_lasting_keys(before, s);
    bool was_written = n != count_lasting_keys(after, s) || counts_changes(before, after);
    s->has_source_been_written |= was_written;
    if (was_written || scan->n_listed >= n)
        return;
    snprintf(why, sizeof why, "%.100s has at least %" PRIu64 " key%s, but lists only %" PRIu64 " to this user",
             scan->reader.dialog->name, n, n == 1 ? "" : "s", scan->n_listed);
    sink_skip_unnamed(s, OMIT_DENIED, n - scan->n_listed, why);
}

/* ---- SCAN ---- */

/* SCAN can return a key more than once. */
static bool select_keys(struct scan *scan, const struct resp_value *page, struct buf *ret)
{
    struct sink *s = scan->reader.sink;
    unsigned database = scan->reader.database;
    for (int64_t i = 0; i < page->n; i++) {
        struct bytes key = redis_bytes(&page->parts[i]);
        scan->n_listed++;
        if (scan->slots != NULL)
            redis_slots_add(scan->slots, key);
        if (!sink_select(s, database, key))
            continue;
        enum key_set_result result = key_set_add(&s->seen, database, key, bytes_of_text(""), 0);
        if (result == KEY_SET_NO_MEMORY)
            return false;
        if (result == KEY_SET_NEW)
            pieces_add(ret, key);
    }
    return !ret->failed;
}

static bool read_page(struct scan *scan, char cursor[REDIS_CURSOR_BYTES])
{
    struct dialog *d = scan->reader.dialog;
    struct buf keys = {0};
    if (!dialog_ask(d, RESP_ARRAY, DIALOG_NO_ARG, "SCAN %s COUNT %d", cursor, SCAN_COUNT) ||
        !redis_take_cursor(d, cursor))
        return false;
    bool ok = (select_keys(scan, &d->reply->parts[1], &keys) || job_fail(d->job, JOB_OUTPUT, "out of memory")) &&
              redis_read_keys(&scan->reader, &keys);
    buf_release(&keys);
    return ok;
}

static bool read_database(struct scan *scan, const struct resp_value *info, unsigned database)
{
    struct redis_reader *r = &scan->reader;
    char cursor[REDIS_CURSOR_BYTES] = "0";
    if (database != r->database && !dialog_ask(r->dialog, RESP_SIMPLE, DIALOG_NO_ARG, "SELECT %u", database))
        return false;
    r->database = database;
    /* Redis and Valkey count hashes with TTLs on fields under different names. */
    r->has_field_ttls =
        count_of(info, database, "subexpiry=") != 0 && count_of(info, database, "keys_with_volatile_items=") != 0;
    do {
        if (!read_page(scan, cursor))
            return false;
    } while (strcmp(cursor, "0") != 0);
    return true;
}

static bool read_databases(struct scan *scan, const struct resp_value *info)
{
    struct sink *s = scan->reader.sink;
    unsigned database;
    for (const char *line = info->bytes; next_database(&line, &database);) {
        int64_t n_keys = count_of(info, database, "keys=");
        if (scan->slots != NULL && database != 0)
            scan->slots->has_other_databases = true;
        if (!is_selected(s, database))
            sink_omit_database(s, database, n_keys > 0 ? (uint64_t)n_keys : 0);
        else if (!read_database(scan, info, database))
            return false;
    }
    return true;
}

bool redis_scan(struct dialog *d, struct sink *s, struct redis_slots *slots)
{
    struct scan scan = {.reader = {.dialog = d, .sink = s, .can_watch = true}, .slots = slots};
    d->channel.takes_any_size = true; /* Redis limits a page by its number of elements, not by their size. */
    struct resp_value *before = redis_info(d), *after = NULL;
    bool ok = before != NULL && check_complete(d, before) && read_databases(&scan, before) &&
              (after = redis_info(d)) != NULL && check_complete(d, after);
    if (ok)
        compare(&scan, before, after);
    resp_value_free(before);
    resp_value_free(after);
    return ok;
}

/* An error means that the server has no functions, or does not show them to this user. */
bool redis_omit_functions(struct dialog *d, struct sink *s)
{
    dialog_add(d, "FUNCTION LIST", DIALOG_NO_ARG);
    if (!dialog_next(d))
        return false;
    for (int64_t i = 0; d->reply->type == RESP_ARRAY && i < d->reply->n; i++) {
        const struct resp_value *library = &d->reply->parts[i]; /* "library_name", the name, ... */
        if (library->type == RESP_ARRAY && library->n >= 2)
            omissions_add(&s->omissions, OMIT_FUNCTION, redis_bytes(&library->parts[1]));
    }
    return true;
}
