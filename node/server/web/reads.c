/* reads.c - commands are parsed and encoded again, so the connection runs exactly the arguments that were checked. */
#include "node/server/web/reads.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/arg.h"
#include "node/server/dispatch/table.h"
#include "node/resp/value.h"
#include <assert.h>

#define FORM_WORDS_MAX 7
#define COUNT_MAX 1000

/* "*" stands for any argument, and "#" for a number from 1 to COUNT_MAX. */
static const char *const forms[][FORM_WORDS_MAX + 1] = {
    {"dbsize"},
    {"vlist", "*", "from", "*", "count", "#", "keysonly"},
    {"scan", "*", "match", "*", "count", "#"},
    {"history", "*", "from", "*", "count", "#"},
    {"type", "*"},
    {"pttl", "*"},
    {"strlen", "*"},
    {"vget", "*"},
    {"get", "*"},
    {"getrange", "*", "*", "*"},
    {"pfcount", "*"},
    {"llen", "*"},
    {"lrange", "*", "*", "*"},
    {"hlen", "*"},
    {"hscan", "*", "*", "count", "#"},
    {"scard", "*"},
    {"sscan", "*", "*", "count", "#"},
    {"zcard", "*"},
    {"zrange", "*", "*", "*", "withscores"},
    {"xlen", "*"},
    {"xrevrange", "*", "*", "-", "count", "#"},
    {"xinfo", "groups", "*"},
    {"lock", "list", "match", "*"},
    {"lock", "info", "*"},
    {"session", "list"},
    {"session", "info", "*"},
};

static bool fits_word(const struct bytes *arg, const char *word)
{
    int64_t n;
    if (strcmp(word, "#") == 0)
        return arg_int(arg, &n) && n >= 1 && n <= COUNT_MAX;
    return strcmp(word, "*") == 0 || arg_is(arg, word);
}

static bool fits_form(const struct bytes *args, size_t n, const char *const *form)
{
    size_t i = 0;
    while (i < n && form[i] != NULL && fits_word(&args[i], form[i]))
        i++;
    return i == n && form[i] == NULL;
}

static bool is_listed(const struct bytes *args, size_t n)
{
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        if (fits_form(args, n, forms[i]))
            return true;
    return false;
}

static const char *add_command(struct reads *r, const struct bytes *args, size_t n, struct buf *out)
{
    if (!is_listed(args, n))
        return "ERR the web UI runs only the read commands that its key browser needs";
    if (r->n == READS_COMMANDS_MAX)
        return "TOOLARGE the request has too many commands (limit: 256)";
    const struct command_row *row = commands_match(args, n);
    assert(row != NULL);
    assert((row->flags & ROW_WRITE) == 0);
    r->is_scan[r->n++] = arg_is(&args[0], "scan");
    resp_array(out, n);
    for (size_t i = 0; i < n; i++)
        resp_bulk(out, args[i].base, args[i].len);
    return NULL;
}

const char *reads_init(struct reads *r, struct bytes body, struct buf *out)
{
    const struct resp_limits limits = {body.len, body.len, body.len, body.len, false};
    struct resp_parser parser;
    const char *error = body.len == 0 ? "ERR the request has no command" : NULL;
    *r = (struct reads){0};
    resp_parser_init(&parser, &limits);
    for (size_t at = 0, used = 0; error == NULL && at < body.len; at += used) {
        if (resp_parse(&parser, (const char *)body.base + at, body.len - at, &used) == RESP_REQUEST)
            error = add_command(r, parser.args, parser.n_args, out);
        else
            error = "ERR the request is not a sequence of RESP commands";
    }
    resp_parser_release(&parser);
    return error;
}

/* As in Redis, SCAN also returns the names of keys that the user may not read. The key browser leaves those out. */
static void add_readable_keys(struct buf *out, struct conn *c, struct bytes reply)
{
    struct resp_value *page = NULL;
    size_t n = 0;
    if (resp_value_parse((const char *)reply.base, reply.len, &(size_t){0}, &page) != RESP_VALUE_DONE) {
        out->failed = true;
        return;
    }
    struct resp_value *keys = page->parts[1].parts;
    for (int64_t i = 0; i < page->parts[1].n; i++)
        if (login_reads_key(c, bytes_at(keys[i].bytes, keys[i].len)))
            keys[n++] = keys[i];
    resp_array(out, 2);
    resp_bulk(out, page->parts[0].bytes, page->parts[0].len);
    resp_array(out, n);
    for (size_t i = 0; i < n; i++)
        resp_bulk(out, keys[i].bytes, keys[i].len);
    resp_value_free(page);
}

void reads_add_reply(struct reads *r, struct conn *c, struct bytes reply)
{
    assert(r->n_answered < r->n);
    bool is_scan = r->is_scan[r->n_answered++];
    if (r->replies.len + reply.len > READS_REPLY_BYTES_MAX)
        resp_errorf(&r->replies, "TOOLARGE the reply has %zu bytes (limit of the web UI: 16 MiB)", reply.len);
    else if (is_scan && reply.base[0] == '*')
        add_readable_keys(&r->replies, c, reply);
    else
        buf_append(&r->replies, reply.base, reply.len);
}

void reads_release(struct reads *r)
{
    buf_release(&r->replies);
}
