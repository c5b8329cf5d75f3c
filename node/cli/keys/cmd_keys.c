/* cmd_keys.c - the commands set, incr, del, keys and ping.
 * Results go to stdout, everything said to people to stderr, so that a script can use one and show the other. */
#include "node/cli/cluster/ask.h"
#include "node/cli/keys/condition.h"
#include "node/cli/keys/fence.h"
#include "node/cli/base/action.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/payload.h"
#include "node/cli/keys/scan.h"
#include "node/cli/base/show.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The cluster has no command that deletes a key depending on its version. */
#define DELETE_IF_VERSION                                                                                              \
    "local row = redis.call('VGET', KEYS[1]) "                                                                         \
    "return row and row[3] == tonumber(ARGV[1]) and redis.call('DEL', KEYS[1]) or 0"

/* ---- set ---- */

static bool reports_version(const struct ctl *ctl)
{
    return option_given(ctl->options, "with-version") || condition_is_given(ctl);
}

/* VSET returns the new version. */
static enum ctl_exit judge_set(const struct ctl *ctl, const struct resp_value *reply, struct condition condition)
{
    if (reply->type == RESP_NIL && condition.word != NULL)
        return CTL_NO;
    if (reply->type != RESP_INT && (reply->type != RESP_SIMPLE || reports_version(ctl)))
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(
            json_pack("{s:b, s:o*}", "set", 1, "version", reports_version(ctl) ? json_integer(reply->n) : NULL));
    if (option_given(ctl->options, "with-version"))
        printf("%" PRId64 "\n", reply->n);
    else
        puts("OK");
    return CTL_OK;
}

static enum ctl_exit set_value(const struct ctl *ctl, struct condition condition, void *context)
{
    const struct buf *value = context;
    const char *type = payload_type(ctl, buf_bytes(value));
    type = type != nullptr && strcasecmp(type, "raw") == 0 ? nullptr : type; /* The permission for SET is enough. */
    const char *command = type != nullptr || reports_version(ctl) ? "VSET" : "SET";
    struct ctl_request *set = NEW_WRITE(ctl, "%s $1 %.*s", command, (int)value->len, value->text);
    if (type != nullptr)
        ctl_request_add(set, "TYPE %s", type);
    ctl_request_add(set, "[PX $ttl] [KEEPTTL $keep-ttl] [%s] [%s]", condition.word, condition.operand);
    struct resp_value *reply;
    enum ctl_exit status = ctl_request_call(set, &reply);
    if (status == CTL_REFUSED && type != option_text(ctl->options, "type") && type != nullptr)
        ctl_say(status, "a JSON value needs the permission to run VSET; without it, add --type raw to store text");
    if (status != CTL_OK || (status = ctl_reply(&reply)) != CTL_OK)
        return status;
    status = judge_set(ctl, reply, condition);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit cmd_set(struct ctl *ctl)
{
    if (condition_check(ctl) != CTL_OK || fence_check(ctl, ctl->argv[0]) != CTL_OK)
        return CTL_USAGE;
    if (option_given(ctl->options, "ttl") && option_given(ctl->options, "keep-ttl"))
        return ctl_say(CTL_USAGE, "--ttl and --keep-ttl cannot be used together");
    ctl->argv[0] = namespace_key(ctl->argv[0]);
    struct buf input = {0};
    enum ctl_exit status = payload_read(ctl, ctl->argv[1], &input);
    if (status == CTL_OK)
        status = condition_write(ctl, set_value, &input);
    buf_release(&input);
    return status;
}

/* ---- incr, del ---- */

/* Sends a write whose reply is an integer. */
static enum ctl_exit write_integer(const struct ctl *ctl, int argc, const char *const *argv, int64_t *ret)
{
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, argc, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    *ret = reply->n;
    status = reply->type == RESP_INT ? CTL_OK : ctl_surprised();
    resp_value_free(reply);
    return status;
}

static enum ctl_exit prepare_incr(const struct ctl *ctl)
{
    if (fence_check(ctl, ctl->argv[0]) != CTL_OK)
        return CTL_USAGE;
    action_expand_key(ctl);
    return action_set_value(ctl, "%s", ctl->argc > 1 ? ctl->argv[1] : "1");
}

static enum ctl_exit delete_if(const struct ctl *ctl, struct condition condition, void *unused)
{
    const char *const by_value[] = {"DELIFEQ", ctl->argv[0], condition.operand};
    const char *const by_version[] = {"EVAL", (DELETE_IF_VERSION), "1", ctl->argv[0], condition.operand};
    int64_t n = 0;
    (void)unused;
    enum ctl_exit status = strcmp(condition.word, "IFEQ") == 0 ? write_integer(ctl, 3, by_value, &n)
                                                               : write_integer(ctl, 5, by_version, &n);
    if (status != CTL_OK)
        return status;
    return n > 0 ? view_integer(ctl, "deleted", n) : CTL_NO;
}

static enum ctl_exit delete_keys(const struct ctl *ctl)
{
    const char **argv = malloc(((size_t)ctl->argc + 1) * sizeof *argv);
    int64_t n = 0;
    if (argv == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    argv[0] = "DEL";
    for (int i = 0; i < ctl->argc; i++)
        argv[i + 1] = ctl->argv[i];
    enum ctl_exit status = write_integer(ctl, ctl->argc + 1, argv, &n);
    free(argv);
    if (status == CTL_OK)
        status = view_integer(ctl, "deleted", n);
    return status == CTL_OK && n == 0 ? ctl_say(CTL_NO, "no such key: '%s'", ctl->argv[0]) : status;
}

static enum ctl_exit cmd_del(struct ctl *ctl)
{
    const char *selection = option_text(ctl->options, option_given(ctl->options, "prefix") ? "prefix" : "match");
    if (condition_check(ctl) != CTL_OK || fence_check(ctl, ctl->argc > 0 ? ctl->argv[0] : selection) != CTL_OK)
        return CTL_USAGE;
    if (condition_is_given(ctl) && ctl->argc != 1)
        return ctl_say(CTL_USAGE, "--if-value and --if-version need exactly one KEY");
    if (ctl->argc == 0 && selection != NULL)
        return scan_delete(ctl);
    if (ctl->argc == 0 || selection != NULL || option_given(ctl->options, "dry-run"))
        return ctl_usage(ctl->command, NULL);
    for (int i = 0; i < ctl->argc; i++)
        ctl->argv[i] = namespace_key(ctl->argv[i]);
    return condition_is_given(ctl) ? condition_write(ctl, delete_if, NULL) : delete_keys(ctl);
}

/* ---- keys ---- */

static enum ctl_exit print_key(const struct ctl *ctl, void *ctx, const struct resp_value *key)
{
    (void)ctx;
    struct bytes name = namespace_strip(bytes_at(key->bytes, key->len));
    if (ctl->options->json)
        return ctl_print_json(ctl_json_bytes((const char *)name.base, name.len));
    if (option_given(ctl->options, "raw"))
        fwrite(name.base, 1, name.len, stdout);
    else
        show_key((const char *)name.base, name.len);
    putchar('\n');
    return CTL_OK;
}

static enum ctl_exit cmd_keys(struct ctl *ctl)
{
    return scan_keys(ctl, namespace_pattern("", ctl->argc > 0 ? ctl->argv[0] : "*"), print_key, NULL);
}

/* ---- ping ---- */

static enum ctl_exit print_ping(const struct ctl *ctl, const struct ask *ask)
{
    const char *says = ask->reply == NULL ? NULL : ask->reply->bytes != NULL ? ask->reply->bytes : "an unexpected type";
    bool answered = says != NULL && strcmp(says, "PONG") == 0;
    double took_ms = (double)(ask->came_us - ask->sent_us) / 1e3;
    enum ctl_exit status = answered ? CTL_OK : cause_is_denial(ask->cause) ? CTL_REFUSED : CTL_UNAVAILABLE;
    if (says == NULL)
        ctl_say(status, "%s: %s", ask->address, ask->why);
    if (ctl->options->json) {
        json_t *json =
            json_pack("{s:s, s:b, s:f}", "node", ask->address, "answers", (int)answered, "milliseconds", took_ms);
        return ctl_print_json(json) == CTL_OK ? status : CTL_OUTPUT;
    }
    if (answered)
        printf("%s  responds in %.1f ms\n", ask->address, took_ms);
    else if (says != NULL || ask_got_error(ask))
        printf("%s  replies %s\n", ask->address, says != NULL ? says : ask->why);
    else
        printf("%s  %s\n", ask->address, ask_failure(ask));
    return status;
}

static enum ctl_exit cmd_ping(struct ctl *ctl)
{
    static const char *const argv[] = {"PING"};
    struct ask asks[CLIENT_NODES_MAX];
    size_t n;
    int rc = ask_listed(ctl, 1, argv, asks, &n);
    enum ctl_exit worst = rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        enum ctl_exit status = print_ping(ctl, &asks[i]);
        if (status != CTL_OK)
            worst = status;
    }
    ask_release(asks, n);
    return worst;
}

// clang-format off
const struct ctl_command set_command = {
    .name = "set", .usage = "KEY VALUE", .group = GROUP_KEYS, .run = cmd_set, .args_min = 2, .args_max = 2,
    .has_json = true,
    .options = OPTIONS(
        OPTION_TTL("Expire the key after TIME, such as 30, 500ms, 10m, 2h or 7d (default: never)."),
        OPTION_TYPE_AND_JSON("the value"),
        {"keep-ttl", .help = "Keep the key's TTL. An ephemeral key also keeps its session."},
        OPTIONS_IF_STATE,
        OPTION_IF_VALUE,
        OPTION_IF_TYPE("the value of --type, or raw"),
        {"with-version", .help = "Print the key's new version instead of 'OK'."},
        {"nx", .help = "Like --if-absent, but with exit status 1."},
        {"xx", .help = "Like --if-present, but with exit status 1."},
        OPTION_FENCED, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Set a key to a value",
        .details = "If VALUE is '-', the value is read from standard input, byte for byte. Without --ttl or "
                   "--keep-ttl, the key does not expire, and an existing TTL is removed.\n"
                   "Lua and Python receive a JSON object or array decoded; its bytes are stored unchanged. They read "
                   "other text without --type as a number if it is one, such as 2.1 but not 1.10, and otherwise as "
                   "a string.\n"
                   "An --if option makes the command an atomic compare-and-set. With such an option or "
                   "--with-version, the JSON output has the new 'version'.",
        .examples = "holdfast set greeting hello\n"
                    "holdfast set cache:report ready --ttl 10m --if-absent\n"
                    "holdfast set cache:report sent --if-value ready --keep-ttl --with-version\n"
                    "holdfast lock deploy -- holdfast set release v2\n"
                    "printf '{\"replicas\": 3}' | holdfast set config -",
        .exits = "0\tThe key was set.\n"
                 "1\tThe condition of --nx or --xx was not met.\n"
                 "5\tThe cluster rejected the write, for example because VALUE is not valid for --type.\n"
                 EXIT_CONFLICT "\n" EXIT_FENCED}};

const struct ctl_command incr_command = {
    .name = "incr", .usage = "KEY [BY]", .group = GROUP_KEYS, .run = action_run, .args_min = 1, .args_max = 2,
    .has_json = true,
    .action = ACTION(.prepare = prepare_incr, .write = "INCRBY $1 $VALUE", .print = action_print_integer,
                     .json_name = "value"),
    .options = OPTIONS(OPTION_FENCED, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Add to an integer atomically and print the result",
        .details = "BY is an integer and may be negative (default: 1). A missing key counts as 0.",
        .examples = "holdfast incr builds\n"
                    "holdfast incr stock -5",
        .exits = "0\tThe key was incremented.\n"
                 "4\tThe cluster did not reply until the timeout. The increment was applied once or not at all.\n"
                 "5\tThe cluster rejected the write, for example because the value is not an integer.\n"
                 EXIT_FENCED}};

const struct ctl_command keys_command = {
    .name = "keys", .usage = "[PATTERN]", .group = GROUP_KEYS, .run = cmd_keys, .args_max = 1, .has_json = true,
    .has_no_session = true,
    .options = OPTIONS({"raw", .help = "Write control characters to a file or pipe unchanged, instead of as '\\xNN'."},
                       OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "List keys",
        .details = "PATTERN is a glob pattern that may use '*', '?' and '[a-z]' (default: all keys). Keys are "
                   "printed one per line, in no particular order. A key that is written during the scan may or may "
                   "not appear.",
        .examples = "holdfast keys 'cache:*'",
        .exits = "0\tThe scan finished, even if no key matched."}};

const struct ctl_command del_command = {
    .name = "del", .usage = "KEY...\n--prefix TEXT\n--match PATTERN", .group = GROUP_KEYS, .run = cmd_del,
    .args_max = INT_MAX, .has_json = true,
    .options = OPTIONS(
        OPTION_PREFIX_AND_MATCH,
        OPTION_YES,
        {"dry-run", .help = "Only count the keys that --prefix or --match selects."},
        {"if-version", "N", OPTION_INTEGER, 1, INT64_MAX, CONDITION_ROW,
         .help = "Write only if the key has version N, which 'holdfast get --with-version' prints."},
        OPTION_IF_VALUE,
        OPTION_IF_TYPE("raw"),
        OPTION_FENCED, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Delete keys and print how many were deleted",
        .details = "With --prefix or --match, the command first counts the matching keys. It then deletes them in "
                   "batches of up to 500, so the deletion is not atomic. On a terminal it asks for confirmation. In "
                   "a script it does not ask, but requires --yes if the selection could be every key. Under a lock, "
                   "the deletion stops at the first batch after the lock is lost.\n"
                   "An --if option needs a single KEY that holds a string. The comparison and the deletion are "
                   "atomic. --if-version and --if-type need the permission to run EVAL.",
        .examples = "holdfast del builds stock\n"
                    "holdfast del release --if-value v2\n"
                    "holdfast del --prefix cache: --dry-run",
        .exits = "0\tAt least one key was deleted, or would be with --dry-run.\n"
                 "1\tNo key matched, or you declined the confirmation.\n"
                 EXIT_CONFLICT "\n" EXIT_FENCED}};

const struct ctl_command ping_command = {
    .name = "ping", .usage = "", .group = GROUP_MONITORING, .run = cmd_ping, .timeout_ms = QUICK_TIMEOUT_MS,
    .has_json = true,
    .help = {
        .summary = "Measure the response time of each node in --nodes",
        .timeout = NODE_TIMEOUT_NOTE,
        .examples = "holdfast ping",
        .exits = "0\tEvery node responded.\n"
                 "3\tA node did not respond.\n"
                 "5\tA node rejected the login."}};
// clang-format on
