/* table.c - the table and the way into it.
 * Rows stand in the order of COMMAND LIST; a container's subcommands follow it. Names are found through an open hash
 * table built once; the checks that hold for every command (is there such a one, does it have its arguments, are they
 * within the limits) are made here, so that encoders see only what is theirs to judge. */
#include "node/server/dispatch/table.h"
#include "node/server/dispatch/reply.h"
#include "node/settings/config.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define ROWS_MAX 500
#define INDEX_N 1024
static_assert(ROWS_MAX * 2 < INDEX_N, "the index must stay half empty");

static struct command_row rows[ROWS_MAX];
static size_t n_rows;
static uint16_t name_index[INDEX_N]; /* 1 + the row's position; 0: free */
static struct command_counts counts[ROWS_MAX];
static bool is_sub[ROWS_MAX]; /* The name has a '|'. */

/* ---- Finding rows ---- */

static unsigned char lower(unsigned char c)
{
    return c >= 'A' && c <= 'Z' ? (unsigned char)(c | 0x20) : c;
}

/* FNV-1a of the lower-case name. */
static uint32_t name_hash(const char *name, size_t len)
{
    uint32_t h = 2166136261u;
    for (size_t i = 0; i < len; i++)
        h = (h ^ lower((unsigned char)name[i])) * 16777619u;
    return h ^ (h >> 15);
}

static bool same_name(const char *row_name, const char *name, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (row_name[i] == '\0' || (unsigned char)row_name[i] != lower((unsigned char)name[i]))
            return false;
    return row_name[len] == '\0';
}

static void add_row(const struct command_row *row)
{
    assert(n_rows < ROWS_MAX);
    uint32_t at = name_hash(row->name, strlen(row->name)) % INDEX_N;
    for (; name_index[at] != 0; at = (at + 1) % INDEX_N)
        assert(strcmp(rows[name_index[at] - 1].name, row->name) != 0);
    is_sub[n_rows] = strchr(row->name, '|') != NULL;
    rows[n_rows++] = *row;
    name_index[at] = (uint16_t)n_rows;
}

void commands_add(const struct command_row *family)
{
    for (const struct command_row *row = family; row->name != NULL; row++)
        add_row(row);
}

const struct command_row *commands_find(const void *name, size_t len)
{
    assert(n_rows > 0);
    for (uint32_t at = name_hash(name, len) % INDEX_N; name_index[at] != 0; at = (at + 1) % INDEX_N) {
        const struct command_row *row = &rows[name_index[at] - 1];
        if (same_name(row->name, name, len))
            return row;
    }
    return NULL;
}

const struct command_row *commands_find_sub(const struct command_row *container, const void *sub, size_t len)
{
    size_t prefix = strlen(container->name);
    for (const struct command_row *row = container + 1; row < rows + n_rows; row++) {
        if (strncmp(row->name, container->name, prefix) != 0 || row->name[prefix] != '|')
            return NULL;
        if (same_name(row->name + prefix + 1, sub, len))
            return row;
    }
    return NULL;
}

bool command_row_is_sub(const struct command_row *row)
{
    return is_sub[row - rows];
}

size_t command_row_count_subs(const struct command_row *row)
{
    size_t n = 0;
    if ((row->flags & ROW_CONTAINER) == 0)
        return 0;
    while (row + n + 1 < rows + n_rows && command_row_is_sub(&row[n + 1]))
        n++;
    return n;
}

const struct command_row *commands_table(size_t *ret_n)
{
    *ret_n = n_rows;
    return rows;
}

struct command_counts *commands_counts(const struct command_row *row)
{
    return &counts[row - rows];
}

const char *commands_family(const struct bytes *name, struct histogram *ret)
{
    const char *family = NULL;
    memset(ret, 0, sizeof *ret);
    for (size_t i = 0; i < n_rows; i++) {
        if (!arg_is(name, rows[i].group))
            continue;
        family = rows[i].group;
        histogram_add(ret, &counts[i].times);
    }
    return family;
}

size_t command_row_last_key(const struct command_row *row, size_t argc)
{
    if (row->first_key == 0)
        return 0;
    return row->last_key >= 0 ? (size_t)row->last_key : argc + (size_t)(ptrdiff_t)row->last_key;
}

size_t command_stream_option_words(const struct bytes *args, size_t n)
{
    if (n >= 2 && (arg_is(args, "count") || arg_is(args, "block")))
        return 2;
    if (n >= 3 && arg_is(args, "group"))
        return 3;
    return n >= 1 && arg_is(args, "noack");
}

/* The options are skipped one by one, because a group or a consumer may be named STREAMS. */
size_t command_stream_keys(const struct bytes *args, size_t n, size_t *ret_first)
{
    size_t at = 1;
    for (size_t words; (words = command_stream_option_words(args + at, n - at)) > 0;)
        at += words;
    *ret_first = at + 1;
    return at < n && arg_is(&args[at], "streams") ? (n - at - 1) / 2 : 0;
}

/* ---- From a request to what is to be done ---- */

static bool has_arity(const struct command_row *row, size_t n)
{
    return row->arity >= 0 ? n == (size_t)row->arity : n >= (size_t)-row->arity;
}

const struct command_row *commands_match(const struct bytes *args, size_t n)
{
    const struct command_row *row = n > 0 ? commands_find(args[0].base, args[0].len) : NULL;
    if (row == NULL || command_row_is_sub(row))
        return NULL;
    if ((row->flags & ROW_CONTAINER) != 0 && n > 1)
        row = commands_find_sub(row, args[1].base, args[1].len);
    return row != NULL && has_arity(row, n) ? row : NULL;
}

bool command_row_changes_jobs(const struct command_row *row)
{
    return row->reach == REACH_JOB && (row->flags & ROW_WRITE) != 0;
}

/* ONCE session serial [ACK n], GUARD name token. */
size_t command_row_frame_words(const struct command_row *row, const struct bytes *args, size_t n)
{
    return (row->flags & ROW_IN_SESSION) != 0 && n > 5 && arg_is(&args[3], "ack") ? 5 : 3;
}

const struct command_row *command_row_innermost(const struct command_row *row, const struct bytes *args, size_t n,
                                                size_t *ret_at)
{
    size_t at = 0;
    for (; row != NULL && (row->flags & ROW_FRAMED) != 0; row = commands_match(args + at, n - at))
        at += command_row_frame_words(row, args + at, n - at);
    *ret_at = at;
    return row;
}

/* Redis shows a container in the upper case of the table, not as the client wrote it. */
static void put_unknown_subcommand(struct encoding *e, const struct command_row *row, const struct bytes *sub)
{
    char text[129], name[32];
    size_t len = sub->len < sizeof text - 1 ? sub->len : sizeof text - 1;
    memcpy(text, sub->base, len);
    text[len] = '\0';
    size_t i = 0;
    for (; row->name[i] != '\0' && i < sizeof name - 1; i++)
        name[i] = (char)(row->name[i] >= 'a' && row->name[i] <= 'z' ? row->name[i] & ~0x20 : row->name[i]);
    name[i] = '\0';
    snprintf(e->error, sizeof e->error, REPLY_UNKNOWN_SUBCOMMAND, text, name);
}

/* The row that handles the request, or NULL with the error. */
static const struct command_row *find_row(struct encoding *e, const struct bytes *args, size_t n)
{
    const struct command_row *row = commands_find(args[0].base, args[0].len);
    if (row == NULL || command_row_is_sub(row) || !encoding_has_level(e, row->level)) {
        e->new_command = row != NULL ? row->name : NULL;
        reply_unknown_command(e->error, sizeof e->error, args, n);
        return NULL;
    }
    if ((row->flags & ROW_CONTAINER) != 0 && n > 1) {
        const struct command_row *sub = commands_find_sub(row, args[1].base, args[1].len);
        if (sub == NULL || (sub->level >= LEVEL_FOURTH && !encoding_has_level(e, sub->level))) {
            put_unknown_subcommand(e, row, &args[1]);
            return NULL;
        }
        row = sub;
    }
    if (has_arity(row, n))
        return row;
    snprintf(e->error, sizeof e->error, REPLY_ARITY, row->name);
    return NULL;
}

/* Some argument is past a limit: say which, if it is one for its place. */
static bool is_too_large(const struct config *config, const struct command_row *row, const struct bytes *args, size_t n,
                         char error[ENCODING_ERROR_MAX])
{
    size_t last = command_row_last_key(row, n);
    for (size_t i = 1; i < n; i++) {
        size_t first = (size_t)row->first_key;
        bool is_key = last > 0 && i >= first && i <= last && (i - first) % (size_t)row->key_step == 0;
        if (is_key && args[i].len > config->max_key_bytes) {
            snprintf(error, ENCODING_ERROR_MAX, REPLY_KEY_TOO_LARGE, args[i].len, config->max_key_bytes);
            return true;
        }
        if (!is_key && args[i].len > config->max_value_bytes) {
            snprintf(error, ENCODING_ERROR_MAX, REPLY_VALUE_TOO_LARGE, args[i].len, config->max_value_bytes);
            return true;
        }
    }
    return false;
}

static bool any_longer(const struct bytes *args, size_t n, size_t limit)
{
    for (size_t i = 1; i < n; i++)
        if (args[i].len > limit)
            return true;
    return false;
}

enum prepared commands_check(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                             const struct command_row **ret_row)
{
    e->lacks_level = 0;
    const struct command_row *row = find_row(e, args, n);
    *ret_row = row;
    if (row == NULL)
        return PREPARED_REFUSED;
    if (row->encode == NULL)
        return PREPARED_LOCAL;
    size_t least = config->max_key_bytes < config->max_value_bytes ? config->max_key_bytes : config->max_value_bytes;
    bool framed = (row->flags & ROW_FRAMED) != 0;
    if (!framed && any_longer(args, n, least) && is_too_large(config, row, args, n, e->error))
        return PREPARED_REFUSED;
    return PREPARED_DATA;
}

enum prepared commands_prepare(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                               const struct command_row **ret_row)
{
    return commands_prepare_at(config, args, n, e, ret_row, 0, 0);
}

enum prepared commands_prepare_at(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                                  const struct command_row **ret_row, int64_t wall_ms, uint64_t chance)
{
    enum prepared checked = commands_check(config, args, n, e, ret_row);
    if (checked != PREPARED_DATA)
        return checked;
    const struct command_row *row = *ret_row;
    e->config = config;
    e->row = row;
    e->wall_ms = wall_ms;
    e->chance = chance;
    e->argv = args;
    e->argc = n;
    e->value_bytes_max = config->max_value_bytes;
    e->flags = 0;
    e->n_nums = 0;
    e->args = NULL;
    e->n_args = 0;
    e->blocks = false;
    return row->encode(e) == 0 ? PREPARED_DATA : PREPARED_REFUSED;
}

int encode_nested(struct encoding *e, size_t first, struct buf *buf, enum command_op *ret_op)
{
    struct encoding nested;
    nested.who = e->who;
    nested.proto = e->proto;
    nested.database = e->database;
    nested.level = e->level;
    bool takes_secrets =
        (e->row->flags & ROW_IN_SESSION) != 0 && e->level >= LEVEL_SEVENTH && arg_is(&e->argv[first], "acl");
    nested.node_password = takes_secrets ? e->node_password : nullptr;
    nested.uses_node_password = nested.node_password != nullptr && e->uses_node_password;
    nested.session = (e->row->flags & ROW_IN_SESSION) != 0 ? e->nums[0] : e->session;
    const struct command_row *row = commands_find(e->argv[first].base, e->argv[first].len);
    if (row != NULL && (row->flags & ROW_FRAMED) != 0 && (row == e->row || (e->row->flags & ROW_IN_SESSION) == 0))
        return encode_refuse(e, REPLY_NOT_NESTED, row->name, e->row->name); /* So that frames are two deep at most. */
    switch (commands_prepare_at(e->config, e->argv + first, e->argc - first, &nested, &row, e->wall_ms, e->chance)) {
    case PREPARED_REFUSED:
        e->lacks_level = nested.lacks_level;
        e->new_command = nested.lacks_level != 0 ? nested.new_command : NULL;
        return encode_refuse(e, "%s", nested.error);
    case PREPARED_LOCAL:
        return encode_refuse(e, REPLY_NOT_NESTED, row->name, e->row->name);
    case PREPARED_DATA:
        break;
    }
    if ((row->flags & ROW_SECRET) != 0 && !takes_secrets)
        return encode_refuse(e, REPLY_NOT_NESTED, row->name, e->row->name);
    assert(first == command_row_frame_words(e->row, e->argv, e->argc)); /* Rights are judged by that. */
    buf->len = 0;
    buf->failed = false;
    *ret_op = nested.op;
    e->blocks = nested.blocks;
    e->database = nested.database;
    if (encoding_add(&nested, buf) < 0)
        return encode_refuse(e, REPLY_NO_MEMORY);
    return 0;
}
