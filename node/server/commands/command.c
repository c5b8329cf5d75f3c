/* command.c - COMMAND: what commands there are, told from their table. */
#include "node/server/commands/commands_internal.h"
#include "node/server/dispatch/rights.h"
#include "store/codec/sort_options.h"
#include <stdcountof.h>
#include <string.h>

static void put_words(struct call *call, const char *const *words, size_t n)
{
    resp_set(call->out, call->proto, n);
    for (size_t i = 0; i < n; i++)
        resp_simple(call->out, words[i]);
}

static void put_flags(struct call *call, const struct command_row *row)
{
    static const struct {
        uint32_t flag;
        const char *word;
    } names[] = {
        {ROW_WRITE, "write"},   {ROW_READONLY, "readonly"}, {ROW_DENYOOM, "denyoom"},   {ROW_ADMIN, "admin"},
        {ROW_PUBSUB, "pubsub"}, {ROW_NOSCRIPT, "noscript"}, {ROW_BLOCKING, "blocking"}, {ROW_LOADING, "loading"},
        {ROW_STALE, "stale"},   {ROW_FAST, "fast"},         {ROW_NO_AUTH, "no_auth"},
    };
    const char *words[countof(names) + 1];
    size_t n = 0;
    for (size_t i = 0; i < countof(names); i++)
        if ((row->flags & names[i].flag) != 0)
            words[n++] = names[i].word;
    if (row->key_count_at > 0 || row->streams_from > 0 || row->reach == REACH_SORT)
        words[n++] = "movablekeys";
    put_words(call, words, n);
}

#define CATEGORIES_MAX 16

static size_t categories_of(const struct command_row *row, const char *words[CATEGORIES_MAX])
{
    size_t n = 0;
    for (size_t i = 0; category_name(i) != NULL; i++)
        if (category_has(i, row))
            words[n++] = category_name(i);
    return n;
}

static void put_key_flags(struct call *call, enum command_key_use use)
{
    static const char *const words[][3] = {
        [KEYS_NONE] = {NULL},
        [KEYS_RO_ACCESS] = {"RO", "access"},
        [KEYS_RO] = {"RO"},
        [KEYS_RW_ACCESS_UPDATE] = {"RW", "access", "update"},
        [KEYS_RW_ACCESS_DELETE] = {"RW", "access", "delete"},
        [KEYS_RW_ACCESS_INSERT] = {"RW", "access", "insert"},
        [KEYS_RW_UPDATE] = {"RW", "update"},
        [KEYS_RW_INSERT] = {"RW", "insert"},
        [KEYS_RW_DELETE] = {"RW", "delete"},
        [KEYS_RW_VARIABLE] = {"RW", "access", "update"},
        [KEYS_OW_UPDATE] = {"OW", "update"},
        [KEYS_OW_INSERT] = {"OW", "insert"},
        [KEYS_RM_DELETE] = {"RM", "delete"},
    };
    const char *flags[4];
    size_t n = 0;
    while (n < 3 && words[use][n] != NULL) {
        flags[n] = words[use][n];
        n++;
    }
    if (use == KEYS_RW_VARIABLE)
        flags[n++] = "variable_flags";
    put_words(call, flags, n);
}

static void put_spec_number(struct call *call, const char *name, int n)
{
    resp_text(call->out, name);
    resp_int(call->out, n);
}

static void put_key_range(struct call *call, int first, int last, int step)
{
    resp_text(call->out, "range");
    resp_text(call->out, "spec");
    resp_map(call->out, call->proto, 3);
    put_spec_number(call, "lastkey", last < 0 ? last : last - first);
    put_spec_number(call, "keystep", step);
    put_spec_number(call, "limit", 0);
}

static void put_key_count(struct call *call)
{
    resp_text(call->out, "keynum");
    resp_text(call->out, "spec");
    resp_map(call->out, call->proto, 3);
    put_spec_number(call, "keynumidx", 0);
    put_spec_number(call, "firstkey", 1);
    put_spec_number(call, "keystep", 1);
}

/* A key specification, up to the type of its "find_keys". */
static void begin_key_spec(struct call *call, enum command_key_use use, int index)
{
    struct buf *out = call->out;
    int proto = call->proto;
    resp_map(out, proto, 3);
    resp_text(out, "flags");
    put_key_flags(call, use);
    resp_text(out, "begin_search");
    resp_map(out, proto, 2);
    resp_text(out, "type");
    resp_text(out, "index");
    resp_text(out, "spec");
    resp_map(out, proto, 1);
    put_spec_number(call, "index", index);
    resp_text(out, "find_keys");
    resp_map(out, proto, 2);
    resp_text(out, "type");
}

static void begin_spec_step(struct call *call, const char *step, const char *type, size_t n_fields)
{
    resp_text(call->out, step);
    resp_map(call->out, call->proto, 2);
    resp_text(call->out, "type");
    resp_text(call->out, type);
    resp_text(call->out, "spec");
    resp_map(call->out, call->proto, n_fields);
}

/* The keys are the first half of what follows STREAMS. */
static void put_stream_key_spec(struct call *call, const struct command_row *row)
{
    struct buf *out = call->out;
    resp_map(out, call->proto, 3);
    resp_text(out, "flags");
    put_key_flags(call, row->key_use);
    begin_spec_step(call, "begin_search", "keyword", 2);
    resp_text(out, "keyword");
    resp_text(out, "STREAMS");
    put_spec_number(call, "startfrom", row->streams_from);
    begin_spec_step(call, "find_keys", "range", 3);
    put_spec_number(call, "lastkey", -1);
    put_spec_number(call, "keystep", 1);
    put_spec_number(call, "limit", 2);
}

/* For keys that only a parser of the command can find. */
static void put_unknown_key_spec(struct call *call, enum command_key_use use)
{
    resp_map(call->out, call->proto, 3);
    resp_text(call->out, "flags");
    put_key_flags(call, use);
    begin_spec_step(call, "begin_search", "unknown", 0);
    begin_spec_step(call, "find_keys", "unknown", 0);
}

/* The key, the keys that BY and GET name, and the destination. */
static void put_sort_key_specs(struct call *call, const struct command_row *row)
{
    bool may_store = (row->flags & ROW_WRITE) != 0;
    resp_set(call->out, call->proto, may_store ? 3 : 2);
    begin_key_spec(call, row->key_use, row->first_key);
    put_key_range(call, row->first_key, row->last_key, row->key_step);
    put_unknown_key_spec(call, KEYS_RO_ACCESS);
    if (may_store)
        put_unknown_key_spec(call, KEYS_OW_UPDATE);
}

static void put_key_specs(struct call *call, const struct command_row *row)
{
    bool stores = row->reach == REACH_STORE, has_range = row->first_key != 0, counted = row->key_count_at > 0;
    resp_set(call->out, call->proto, stores ? 2 : row->key_use != KEYS_NONE);
    if (row->streams_from > 0)
        put_stream_key_spec(call, row);
    if (has_range) {
        begin_key_spec(call, row->key_use, row->first_key);
        put_key_range(call, row->first_key, stores ? row->first_key : row->last_key, row->key_step);
    }
    if (counted) {
        begin_key_spec(call, stores ? KEYS_RO_ACCESS : row->key_use, row->key_count_at);
        put_key_count(call);
    } else if (stores) {
        begin_key_spec(call, KEYS_RO_ACCESS, row->first_key + 1);
        put_key_range(call, row->first_key + 1, row->last_key, row->key_step);
    }
}

static void put_row_info(struct call *call, const struct command_row *row)
{
    const char *categories[CATEGORIES_MAX];
    size_t subs = command_row_count_subs(row);
    resp_array(call->out, 10);
    resp_text(call->out, row->name);
    resp_int(call->out, row->arity);
    put_flags(call, row);
    resp_int(call->out, row->first_key);
    resp_int(call->out, row->last_key);
    resp_int(call->out, row->key_step);
    size_t n = categories_of(row, categories);
    put_words(call, categories, n);
    resp_set(call->out, call->proto, 0); /* tips */
    if (row->reach == REACH_SORT)
        put_sort_key_specs(call, row);
    else
        put_key_specs(call, row);
    resp_set(call->out, call->proto, subs);
    for (size_t i = 1; i <= subs; i++)
        put_row_info(call, &row[i]);
}

/* Top-level commands only. */
static size_t count_commands(void)
{
    size_t n_rows, n = 0;
    const struct command_row *rows = commands_table(&n_rows);
    for (size_t i = 0; i < n_rows; i++)
        n += !command_row_is_sub(&rows[i]);
    return n;
}

static void put_each_command(struct call *call, void (*put)(struct call *call, const struct command_row *row))
{
    size_t n_rows;
    const struct command_row *rows = commands_table(&n_rows);
    for (size_t i = 0; i < n_rows; i++)
        if (!command_row_is_sub(&rows[i]))
            put(call, &rows[i]);
}

static void run_command(struct call *call)
{
    resp_array(call->out, count_commands());
    put_each_command(call, put_row_info);
}

/* Names may repeat, so the reply could have any size. One that exceeds max_output_bytes is never sent. */
static void put_named_commands(struct call *call, void (*put)(struct call *call, const struct command_row *row),
                               bool has_nil_for_unknown)
{
    size_t end = call->out->len + server_config(call->server)->max_output_bytes;
    for (size_t i = 2; i < call->n && call->out->len <= end; i++) {
        const struct command_row *row = commands_find(call->args[i].base, call->args[i].len);
        if (row != NULL)
            put(call, row);
        else if (has_nil_for_unknown)
            resp_nil(call->out, call->proto);
    }
}

static void run_command_info(struct call *call)
{
    if (call->n == 2) {
        run_command(call);
        return;
    }
    resp_array(call->out, call->n - 2);
    put_named_commands(call, put_row_info, true);
}

static void run_command_count(struct call *call)
{
    resp_int(call->out, (int64_t)count_commands());
}

static void run_command_docs(struct call *call)
{
    if (call->n == 2) {
        resp_map(call->out, call->proto, count_commands());
        put_each_command(call, help_put_docs);
        return;
    }
    size_t known = 0;
    for (size_t i = 2; i < call->n; i++)
        known += commands_find(call->args[i].base, call->args[i].len) != NULL;
    resp_map(call->out, call->proto, known);
    put_named_commands(call, help_put_docs, false);
}

static bool has_category(const struct command_row *row, const struct bytes *name)
{
    size_t category;
    return category_find(*name, &category) && category_has(category, row);
}

static bool is_command_listed(struct call *call, const struct command_row *row)
{
    if (call->n == 2)
        return true;
    if (arg_is(&call->args[3], "module"))
        return false;
    return arg_is(&call->args[3], "pattern") ? arg_matches_name(&call->args[4], row->name)
                                             : has_category(row, &call->args[4]);
}

static void run_command_list(struct call *call)
{
    bool filtered =
        call->n == 5 && arg_is(&call->args[2], "filterby") &&
        (arg_is(&call->args[3], "module") || arg_is(&call->args[3], "pattern") || arg_is(&call->args[3], "aclcat"));
    if (call->n != 2 && !filtered) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    size_t n_rows, n = 0;
    const struct command_row *rows = commands_table(&n_rows);
    for (size_t i = 0; i < n_rows; i++)
        n += is_command_listed(call, &rows[i]);
    resp_array(call->out, n);
    for (size_t i = 0; i < n_rows; i++)
        if (is_command_listed(call, &rows[i]))
            resp_text(call->out, rows[i].name);
}

/* A script may have none, and whatever count it names. */
static void put_counted_keys(struct call *call, const struct command_row *row, const struct bytes *args, size_t n)
{
    size_t at = (size_t)row->key_count_at;
    int64_t keys = 0;
    bool ok = arg_int(&args[at], &keys) && keys > 0 && (uint64_t)keys < n - at;
    if (!ok && (row->flags & ROW_SCRIPTING) == 0) {
        resp_error(call->out, REPLY_GETKEYS_ARGS);
        return;
    }
    bool stores = row->reach == REACH_STORE;
    resp_array(call->out, ok ? (size_t)keys + stores : 0);
    if (stores)
        resp_bulk(call->out, args[row->first_key].base, args[row->first_key].len);
    for (size_t i = 1; ok && i <= (size_t)keys; i++)
        resp_bulk(call->out, args[at + i].base, args[at + i].len);
}

static void put_stream_keys(struct call *call, const struct bytes *args, size_t n)
{
    size_t first, count = command_stream_keys(args, n, &first);
    if (count == 0) {
        resp_error(call->out, REPLY_GETKEYS_ARGS);
        return;
    }
    resp_array(call->out, count);
    for (size_t i = first; i < first + count; i++)
        resp_bulk(call->out, args[i].base, args[i].len);
}

static void put_sort_keys(struct call *call, const struct bytes *args, size_t n)
{
    struct sort_options o;
    (void)sort_options_parse(args + 2, n - 2, &o); /* Like Redis, report the keys even if an option is invalid. */
    resp_array(call->out, o.store != NULL ? 2 : 1);
    resp_bulk(call->out, args[1].base, args[1].len);
    if (o.store != NULL)
        resp_bulk(call->out, o.store->base, o.store->len);
}

static void run_command_getkeys(struct call *call)
{
    const struct bytes *args = call->args + 2;
    size_t n = call->n - 2;
    const struct command_row *row = commands_find(args[0].base, args[0].len);
    if (row != NULL && (row->flags & ROW_CONTAINER) != 0 && n > 1)
        row = commands_find_sub(row, args[1].base, args[1].len);
    if (row == NULL) {
        resp_error(call->out, REPLY_GETKEYS_COMMAND);
        return;
    }
    if (row->key_use == KEYS_NONE) {
        resp_error(call->out, REPLY_GETKEYS_NONE);
        return;
    }
    if (row->arity >= 0 ? n != (size_t)row->arity : n < (size_t)-row->arity) {
        resp_error(call->out, REPLY_GETKEYS_ARITY);
        return;
    }
    if (row->reach == REACH_SORT && (row->flags & ROW_WRITE) != 0) {
        put_sort_keys(call, args, n);
        return;
    }
    if (row->streams_from > 0) {
        put_stream_keys(call, args, n);
        return;
    }
    if (row->key_count_at > 0) {
        put_counted_keys(call, row, args, n);
        return;
    }
    size_t first = (size_t)row->first_key, last = command_row_last_key(row, n), step = (size_t)row->key_step;
    resp_array(call->out, (last - first) / step + 1);
    for (size_t i = first; i <= last; i += step)
        resp_bulk(call->out, args[i].base, args[i].len);
}

const struct command_row command_commands[] = {
    {"command", -1, ANYTIME | ROW_CONTAINER | ROW_CONNECTION, NO_KEYS, LOCAL(run_command), "server", "2.8.13",
     "O(N) in the number of commands", "Describe the commands that this node supports"},
    {"command|count", 2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_command_count), "server", "2.8.13", "O(1)",
     "Count the supported commands"},
    {"command|docs", -2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_command_docs), "server", "7.0.0",
     "O(N) in the number of commands requested", "Return the summary and argument syntax of commands", "[command...]"},
    {"command|getkeys", -4, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_command_getkeys), "server", "2.8.13",
     "O(N) in the number of arguments", "Return the arguments of a command that are keys", "command argument..."},
    {"command|help", 2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_help), "server", "5.0.0", "O(1)",
     "List the subcommands"},
    {"command|info", -2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_command_info), "server", "2.8.13",
     "O(N) in the number of commands requested", "Return the arity, flags and key positions of commands",
     "[command...]"},
    {"command|list", -2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_command_list), "server", "7.0.0",
     "O(N) in the number of commands", "List the names of the supported commands",
     "[FILTERBY (MODULE name | ACLCAT category | PATTERN pattern)]"},
    {NULL},
};
