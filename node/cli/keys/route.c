/* route.c - COMMAND INFO supplies the flags, so commands of newer servers work too. The tables have only what COMMAND
 * INFO does not report. lua/state/session/routes.lua does the same for the Lua client. */
#include "node/cli/keys/route.h"
#include "node/cli/base/namespace.h"
#include "node/cli/fences/request_words.h"
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS_MAX INT32_MAX /* About 24 days. */

enum { INFO_NAME, INFO_FLAGS = 2, INFO_SUBCOMMANDS = 9, N_INFO_FIELDS };

// clang-format off
static const struct {
    const char *names, *alternative;
} stateful[] = {
    {"multi exec discard watch unwatch", "send a script with EVAL"},
    {"subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe client|tracking client|caching",
     "use 'holdfast watch' or a Redis client"},
    {"lock|watch client|lockgrace", "use 'holdfast lock' or a Redis client"},
    {"select", "use --database"},
    {"auth hello", "use --user or the client profile"},
    {"client|deadline", "use --timeout"},
    {"monitor quit reset readonly readwrite asking client|reply client|capa client|setinfo client|setname "
     "client|no-evict client|no-touch", "use a Redis client"},
};

/* Where a blocking command has its timeout: after a keyword, or at a position. Position -1 is the last argument. */
static const struct wait_rule {
    const char *names, *keyword;
    int at, unit_ms;
    bool zero_is_forever;
} wait_rules[] = {
    {"blpop brpop blmove brpoplpush bzpopmin bzpopmax", NULL, -1, 1000, true},
    {"blmpop bzmpop", NULL, 1, 1000, true},
    {"wait waitaof", NULL, -1, 1, true},
    {"xread xreadgroup history", "block", 0, 1, true},
    {"waitfor", "timeout", 0, 1, false},
    {"queue|wait queue|waitbatch", NULL, 4, 1, false},
    {"workflow|wait", NULL, 3, 1, false},
    {"lock|acquire lock|request queue|take queue|takeany workflow|start workflow|step workflow|sleep workflow|await "
     "workflow|map",
     "wait", 0, 1, false},
};
// clang-format on

/* ---- Commands that cannot work ---- */

static bool holds_for_own_session(const struct client_request *r)
{
    for (int i = 4; request_is_command(r, "lock|request") && i < r->argc; i++)
        if (request_has_word(r, i, "owner"))
            return false;
    if (request_is_command(r, "lock|acquire lock|request queue|take workflow|start"))
        return request_has_word(r, 3, "-");
    for (int i = 3; request_is_command(r, "vset") && i < r->argc; i++)
        if (request_has_word(r, i, "session") && request_has_word(r, i + 1, "-"))
            return true;
    return request_is_command(r, "queue|takeany") && request_has_word(r, 2, "-");
}

enum ctl_exit route_check(const struct client_request *request)
{
    struct client_request r = request_innermost(request);
    bool has_subcommand = request_is_command(&r, "client") && r.argc > 1;
    for (size_t i = 0; i < countof(stateful); i++)
        if (request_is_command(&r, stateful[i].names))
            return ctl_say(CTL_USAGE, "%s%s%s needs a connection that stays open, but 'call' sends one command; %s",
                           r.argv[0], has_subcommand ? " " : "", has_subcommand ? r.argv[1] : "",
                           stateful[i].alternative);
    if (!request_is_command(request, "once") && holds_for_own_session(&r))
        return ctl_say(CTL_USAGE, "the session '-' would end as soon as 'call' exits; give an ID from SESSION OPEN, or "
                                  "use 'holdfast lock', 'holdfast ephemeral' or 'holdfast queue work'");
    return CTL_OK;
}

/* ---- Names outside the namespace ---- */

static enum ctl_exit check_name(const char *name, size_t len)
{
    if (bytes_begin(bytes_at(name, len), namespace_prefix()))
        return CTL_OK;
    return ctl_say(CTL_USAGE, "'call' does not add the namespace to '%.*s'; write '%s%.*s', or add --namespace ''",
                   (int)len, name, namespace_prefix(), (int)len, name);
}

/* Returns the position of a name or prefix that COMMAND GETKEYS does not report, or 0. */
static int name_position(const struct client_request *r)
{
    if (r->argc > 1 && request_is_command(r, "history vlist"))
        return 1;
    bool has_name =
        request_is_command(r, "lock queue workflow schedule versions") &&
        !request_is_command(r, "lock|list queue|list queue|takeany workflow|list workflow|counts schedule|list "
                               "versions|rules");
    return r->argc > 2 && has_name ? 2 : 0;
}

/* A command without keys gets an error reply. Without the permission to ask, some argument must have the namespace. */
static enum ctl_exit check_keys(const struct ctl *ctl, const struct client_request *r)
{
    const char **argv = calloc((size_t)r->argc + 2, sizeof *argv);
    size_t *lens = calloc((size_t)r->argc + 2, sizeof *lens);
    struct resp_value *keys = nullptr;
    bool has_prefix = false;
    int rc = argv != nullptr && lens != nullptr ? 0 : CLIENT_ENOMEM;
    for (int i = 0; rc == 0 && i < r->argc + 2; i++) {
        argv[i] = i == 0 ? "COMMAND" : i == 1 ? "GETKEYS" : r->argv[i - 2];
        lens[i] = i < 2 ? strlen(argv[i]) : r->lens[i - 2];
        has_prefix |= bytes_begin(bytes_at(argv[i], lens[i]), namespace_prefix());
    }
    if (rc == 0)
        rc = client_call(ctl->client, false, r->argc + 2, argv, lens, &keys);
    free(argv);
    free(lens);
    if (rc == CLIENT_EDENIED && has_prefix)
        return CTL_OK;
    if (rc == CLIENT_EDENIED)
        ctl_say(CTL_REFUSED, "cannot check that the keys start with '%s'; --namespace '' omits the check",
                namespace_prefix());
    enum ctl_exit status = rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    for (int64_t i = 0; status == CTL_OK && keys->type == RESP_ARRAY && i < keys->n; i++)
        status = check_name(keys->parts[i].bytes, keys->parts[i].len);
    resp_value_free(keys);
    return status;
}

enum ctl_exit route_check_names(const struct ctl *ctl, const struct client_request *request)
{
    struct client_request r = request_innermost(request);
    int at = name_position(&r);
    if (namespace_prefix()[0] == '\0' || r.argc == 1)
        return CTL_OK;
    for (int guard = request_once_words(request); guard < request->argc - r.argc; guard += GUARD_WORDS)
        if (check_name(request->argv[guard + 1], request->lens[guard + 1]) != CTL_OK)
            return CTL_USAGE;
    return at != 0 ? check_name(r.argv[at], r.lens[at]) : check_keys(ctl, &r);
}

/* ---- Waiting ---- */

/* The server rejects a timeout that is negative or not a number. */
static double timeout_ms_at(const struct client_request *r, int i, const struct wait_rule *rule)
{
    if (i >= r->argc)
        return 0;
    char *end;
    double ms = ceil(strtod(r->argv[i], &end) * rule->unit_ms);
    if (end == r->argv[i] || *end != '\0' || !(ms >= 0))
        return 0;
    return ms > WAIT_MS_MAX || (ms == 0 && rule->zero_is_forever) ? WAIT_MS_MAX : ms;
}

/* A value that looks like the keyword can only lengthen the result, and so only the retries during an outage. */
unsigned route_wait_ms(const struct client_request *request)
{
    struct client_request r = request_innermost(request);
    double ms = 0;
    for (const struct wait_rule *w = wait_rules; w < wait_rules + countof(wait_rules); w++) {
        if (!request_is_command(&r, w->names))
            continue;
        if (w->keyword == NULL)
            ms = timeout_ms_at(&r, w->at < 0 ? r.argc - 1 : w->at, w);
        for (int i = 1; w->keyword != NULL && i < r.argc; i++)
            if (request_has_word(&r, i, w->keyword))
                ms = fmax(ms, timeout_ms_at(&r, i + 1, w));
    }
    return (unsigned)ms;
}

/* ---- Reads and writes ---- */

/* The value of BY or GET may be the word STORE, so the options are read in order. */
static bool sort_stores(const struct client_request *r)
{
    int i = 2;
    while (i < r->argc && !request_has_word(r, i, "store"))
        i += request_has_word(r, i, "by") || request_has_word(r, i, "get") ? 2 : 1;
    return i < r->argc;
}

static bool is_info(const struct resp_value *v)
{
    return v->type == RESP_ARRAY && v->n >= N_INFO_FIELDS && v->parts[INFO_NAME].bytes != NULL &&
           v->parts[INFO_FLAGS].type == RESP_ARRAY && v->parts[INFO_SUBCOMMANDS].type == RESP_ARRAY;
}

static bool has_flag(const struct resp_value *info, const char *name)
{
    const struct resp_value *flags = &info->parts[INFO_FLAGS];
    for (int64_t i = 0; i < flags->n; i++)
        if (flags->parts[i].bytes != NULL && strcmp(flags->parts[i].bytes, name) == 0)
            return true;
    return false;
}

static enum route_kind kind_of(const struct client_request *r, const struct resp_value *info)
{
    if (!is_info(info)) /* The node does not know the command, but a newer node may. */
        return ROUTE_ADMIN;
    const struct resp_value *subcommands = &info->parts[INFO_SUBCOMMANDS];
    for (const struct resp_value *sub = subcommands->parts; sub < subcommands->parts + subcommands->n; sub++)
        if (is_info(sub) && request_is_command(r, sub->parts[INFO_NAME].bytes))
            info = sub;
    if ((request_is_command(r, "getex") && r->argc == 2) || (request_is_command(r, "sort") && !sort_stores(r)))
        return ROUTE_READ;
    if (request_is_command(r, "once session|open session|keepalive session|close"))
        return ROUTE_IDEMPOTENT;
    if (request_is_command(r, "session|kill acl|installed script|kill"))
        return ROUTE_ADMIN;
    if (has_flag(info, "write") || request_is_command(r, "eval evalsha publish spublish script|load script|flush"))
        return ROUTE_WRITE;
    return has_flag(info, "admin") ? ROUTE_ADMIN : ROUTE_READ;
}

/* A wrong password is CLIENT_EDENIED too. The command itself then fails for the same reason. */
enum ctl_exit route_find(const struct ctl *ctl, const struct client_request *request, enum route_kind *ret)
{
    const char *const argv[] = {"COMMAND", "INFO", request->argv[0]};
    struct resp_value *reply = NULL;
    int rc = client_call(ctl->client, false, 3, argv, NULL, &reply);
    if (rc != 0 && rc != CLIENT_EDENIED)
        return ctl_failed(ctl, rc);
    *ret = rc == 0 && reply->type == RESP_ARRAY && reply->n == 1 ? kind_of(request, reply->parts) : ROUTE_UNKNOWN;
    resp_value_free(reply);
    return CTL_OK;
}
