/* relay.c - commands are parsed and encoded again, so the connection runs exactly the arguments that were checked. */
#include "node/server/web/relay.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/arg.h"
#include "node/server/dispatch/table.h"
#include "node/resp/value.h"
#include <assert.h>

#define FORM_WORDS_MAX 7
#define COUNT_MAX 1000

/* "*" stands for any argument, "#" for a number from 1 to COUNT_MAX, and "..." for any further arguments. */
typedef const char *form[FORM_WORDS_MAX + 1];

static const form read_forms[] = {
    {"dbsize"},
    {"acl", "usage"},
    {"client", "list", "local", "id", "..."},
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
    {"versions", "rules"},
    {"versions", "list", "*", "count", "#"},
    {"versions", "list", "*", "before", "*", "count", "#"},
    {"versions", "keys", "*", "from", "*", "count", "#"},
    {"versions", "get", "*", "revision", "*"},
    {"lock", "list", "match", "*"},
    {"lock", "info", "*"},
    {"session", "list"},
    {"session", "info", "*"},
    {"queue", "list", "..."},
    {"queue", "info", "..."},
    {"queue", "jobs", "..."},
    {"queue", "get", "..."},
    {"queue", "batch", "..."},
    {"queue", "errors", "..."},
    {"queue", "workers", "..."},
    {"workflow", "list", "..."},
    {"workflow", "counts", "..."},
    {"workflow", "get", "..."},
    {"workflow", "results", "..."},
    {"schedule", "list", "..."},
    {"schedule", "get", "..."},
    {"schedule", "now"},
    {NULL},
};

static const form action_forms[] = {
    {"queue", "retry", "..."},
    {"queue", "retrymany", "..."},
    {"queue", "cancel", "..."},
    {"queue", "cancelmany", "..."},
    {"queue", "remove", "..."},
    {"queue", "pause", "..."},
    {"queue", "resume", "..."},
    {"workflow", "retry", "..."},
    {"workflow", "skip", "..."},
    {"workflow", "cancel", "..."},
    {"workflow", "signal", "..."},
    {"schedule", "run", "..."},
    {"schedule", "pause", "..."},
    {"schedule", "resume", "..."},
    {"guard", "*", "*", "lock", "break", "..."},
    {"versions", "revert", "*", "revision", "*", "dryrun"},
    {"versions", "revert", "*", "revision", "*", "ifver", "*"},
    {NULL},
};

static bool fits_word(const struct bytes *arg, const char *word)
{
    int64_t n;
    if (strcmp(word, "#") == 0)
        return arg_int(arg, &n) && n >= 1 && n <= COUNT_MAX;
    return strcmp(word, "*") == 0 || arg_is(arg, word);
}

static bool fits_form(const struct bytes *args, size_t n, const form words)
{
    size_t i = 0;
    while (i < n && words[i] != NULL && strcmp(words[i], "...") != 0 && fits_word(&args[i], words[i]))
        i++;
    return words[i] == NULL ? i == n : strcmp(words[i], "...") == 0;
}

static bool is_listed(const struct bytes *args, size_t n, const form *list)
{
    while ((*list)[0] != NULL && !fits_form(args, n, *list))
        list++;
    return (*list)[0] != NULL && commands_match(args, n) != NULL;
}

struct checking {
    struct relay *relay;
    struct buf *out;
};

static const char *add_command(void *ctx, const struct bytes *args, size_t n)
{
    const struct checking *c = ctx;
    struct relay *r = c->relay;
    if (!is_listed(args, n, r->kind == RELAY_ACTIONS ? action_forms : read_forms))
        return "ERR the web UI runs only the commands that its pages need";
    assert(r->kind == RELAY_ACTIONS || (commands_match(args, n)->flags & ROW_WRITE) == 0);
    r->is_scan[r->n++] = arg_is(&args[0], "scan");
    resp_array(c->out, n);
    for (size_t i = 0; i < n; i++)
        resp_bulk(c->out, args[i].base, args[i].len);
    return NULL;
}

const char *relay_each_command(struct bytes body, const char *(*each)(void *ctx, const struct bytes *args, size_t n),
                               void *ctx)
{
    const struct resp_limits limits = {body.len, body.len, body.len, body.len, false};
    struct resp_parser parser;
    const char *error = body.len == 0 ? "ERR the request has no command" : NULL;
    resp_parser_init(&parser, &limits);
    for (size_t at = 0, used = 0, n = 0; error == NULL && at < body.len; at += used, n++) {
        if (n == RELAY_COMMANDS_MAX)
            error = "TOOLARGE the request has too many commands (limit: 256)";
        else if (resp_parse(&parser, (const char *)body.base + at, body.len - at, &used) == RESP_REQUEST)
            error = each(ctx, parser.args, parser.n_args);
        else
            error = "ERR the request is not a sequence of RESP commands";
    }
    resp_parser_release(&parser);
    return error;
}

const char *relay_init(struct relay *r, enum relay_kind kind, struct bytes body, struct buf *out)
{
    *r = (struct relay){.kind = kind};
    return relay_each_command(body, add_command, &(struct checking){r, out});
}

/* As in Redis, SCAN also returns the names of keys that the user may not read. The web UI leaves those out. */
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

void relay_add_reply(struct relay *r, struct conn *c, struct bytes reply)
{
    assert(r->n_answered < r->n);
    bool is_scan = r->is_scan[r->n_answered++];
    if (r->replies.len + reply.len > RELAY_REPLY_BYTES_MAX)
        resp_errorf(&r->replies, "TOOLARGE the reply has %zu bytes (limit of the web UI: 16 MiB)", reply.len);
    else if (is_scan && reply.base[0] == '*')
        add_readable_keys(&r->replies, c, reply);
    else
        buf_append(&r->replies, reply.base, reply.len);
}

void relay_release(struct relay *r)
{
    buf_release(&r->replies);
}
