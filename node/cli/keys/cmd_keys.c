/* cmd_keys.c - get, set, incr, del, keys, ping: one request each, and what of its reply goes where.
 * Results go to stdout, everything said to people to stderr, so that a script can use one and show the other. */
#include "node/client/leader_conn.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/keys/collection.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/payload.h"
#include "node/cli/keys/scan.h"
#include "node/cli/base/show.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Output ---- */

static enum ctl_exit no(const char *why, const char *key)
{
    return ctl_say(CTL_NO, "%s: '%s'", why, key);
}

/* ---- get ---- */

static enum ctl_exit print_value(const struct ctl *ctl, const struct resp_value *value)
{
    const char *key = namespace_strip_text(ctl->argv[0]);
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:o, s:o}", "key", ctl_json_bytes(key, strlen(key)), "value",
                                        ctl_json_bytes(value->bytes, value->len)));
    fwrite(value->bytes, 1, value->len, stdout);
    if (!option_given(ctl->options, "raw"))
        putchar('\n');
    return CTL_OK;
}

static enum ctl_exit cmd_get(struct ctl *ctl)
{
    ctl->argv[0] = namespace_key(ctl->argv[0]);
    const char *const argv[] = {"GET", ctl->argv[0]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_call(ctl, false, 2, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (leader_conn_reply_is(reply, "WRONGTYPE")) {
        resp_value_free(reply);
        if (option_given(ctl->options, "raw"))
            return ctl_say(CTL_REFUSED, "WRONGTYPE --raw requires a string, but key '%s' has another type: omit --raw",
                           ctl->argv[0]);
        status = collection_print(ctl, ctl->argv[0]);
        return status == CTL_NO ? no("no such key", ctl->argv[0]) : status;
    }
    if ((status = ctl_reply(&reply)) != CTL_OK)
        return status;
    if (reply->type == RESP_NIL)
        status = no("no such key", ctl->argv[0]);
    else if (reply->type == RESP_BULK)
        status = print_value(ctl, reply);
    else
        status = ctl_surprised();
    resp_value_free(reply);
    return status;
}

/* ---- set ---- */

static enum ctl_exit judge_set(const struct ctl *ctl, const struct resp_value *reply)
{
    bool done = reply->type == RESP_SIMPLE || reply->type == RESP_INT; /* VSET answers the version. */
    if (done && ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "set", 1));
    if (done) {
        puts("OK");
        return CTL_OK;
    }
    if (reply->type != RESP_NIL)
        return ctl_surprised();
    return no(option_given(ctl->options, "nx") ? "not set because the key already exists"
                                               : "not set because the key does not exist",
              ctl->argv[0]);
}

static enum ctl_exit set_value(const struct ctl *ctl, const char *value, size_t len)
{
    const char *type = option_text(ctl->options, "type");
    char ttl_ms[24];
    const char *argv[8] = {type != NULL ? "VSET" : "SET", ctl->argv[0], value};
    int argc = 3;
    if (type != NULL) {
        argv[argc++] = "TYPE";
        argv[argc++] = type;
    }
    snprintf(ttl_ms, sizeof ttl_ms, "%" PRId64, option_number(ctl->options, "ttl", 0));
    if (option_given(ctl->options, "ttl")) {
        argv[argc++] = "PX";
        argv[argc++] = ttl_ms;
    }
    if (option_given(ctl->options, "nx") || option_given(ctl->options, "xx"))
        argv[argc++] = option_given(ctl->options, "nx") ? "NX" : "XX";
    size_t lens[8];
    for (int i = 0; i < argc; i++)
        lens[i] = i == 2 ? len : strlen(argv[i]);
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, argc, argv, lens, &reply);
    if (status != CTL_OK)
        return status;
    status = judge_set(ctl, reply);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit cmd_set(struct ctl *ctl)
{
    if (option_given(ctl->options, "nx") && option_given(ctl->options, "xx"))
        return ctl_say(CTL_USAGE, "--nx and --xx cannot be used together");
    ctl->argv[0] = namespace_key(ctl->argv[0]);
    struct buf input = {0};
    enum ctl_exit status = payload_read(ctl, ctl->argv[1], &input);
    if (status == CTL_OK)
        status = set_value(ctl, input.text, input.len);
    buf_release(&input);
    return status;
}

/* ---- incr, del ---- */

static enum ctl_exit cmd_incr(struct ctl *ctl)
{
    const char *by = ctl->argc > 1 ? ctl->argv[1] : "1";
    const char *const argv[] = {"INCRBY", namespace_key(ctl->argv[0]), by};
    return show_write(ctl, 3, argv, "value", &(int64_t){0});
}

static enum ctl_exit cmd_del(struct ctl *ctl)
{
    bool selects = option_given(ctl->options, "prefix") || option_given(ctl->options, "match");
    if (ctl->argc == 0 && selects)
        return scan_delete(ctl);
    if (ctl->argc == 0 || selects || option_given(ctl->options, "dry-run"))
        return ctl_usage(ctl->command, NULL);
    const char **argv = malloc(((size_t)ctl->argc + 1) * sizeof *argv);
    int64_t n = 0;
    if (argv == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    argv[0] = "DEL";
    for (int i = 0; i < ctl->argc; i++)
        argv[i + 1] = ctl->argv[i] = namespace_key(ctl->argv[i]);
    enum ctl_exit status = show_write(ctl, ctl->argc + 1, argv, "deleted", &n);
    free(argv);
    return status == CTL_OK && n == 0 ? no("no such key", ctl->argv[0]) : status;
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
        {"nx", .help = "Set the key only if it does not exist."},
        {"xx", .help = "Set the key only if it exists."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Set a key to a value",
        .details = "If VALUE is '-', the value is read from standard input, byte for byte. Without --ttl the key "
                   "does not expire, and an existing TTL is removed.\n"
                   "Values are stored as text. Without --type, the Lua module infers the type from the text: it "
                   "reads 2.1 as a number and 1.10 as a string.",
        .examples = "holdfast set greeting hello\n"
                    "holdfast set cache:report ready --ttl 10m --nx\n"
                    "printf '{\"replicas\": 3}' | holdfast set config - --json",
        .exits = "0\tThe key was set.\n"
                 "1\tThe condition of --nx or --xx was not met.\n"
                 "5\tThe cluster rejected the write, for example because VALUE is not valid for --type."}};

const struct ctl_command get_command = {
    .name = "get", .usage = "KEY", .group = GROUP_KEYS, .run = cmd_get, .args_min = 1, .args_max = 1, .has_json = true,
    .options = OPTIONS(
        {"raw", .help = "Do not print a newline after the value, which must be a string."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Print the value of a key",
        .details = "A file or pipe gets a string byte for byte; a terminal shows its control characters as \\xNN. "
                   "Other types are printed with one line for each element of a list, "
                   "member of a set, field and value of a hash, member and score of a sorted set, or ID, fields and "
                   "values of a stream entry. Tabs separate the strings of a line, and control characters appear as "
                   "\\xNN.\n"
                   "For these types, the JSON output has 'key', 'type' and 'value' as in 'holdfast export'; a "
                   "stream has only its entries. Use 'holdfast export' for a value that is too large for one reply.",
        .examples = "holdfast get greeting\n"
                    "holdfast get config --raw > config.json",
        .exits = "0\tThe value was printed.\n"
                 "1\tThe key does not exist. Nothing is printed to standard output."}};

const struct ctl_command incr_command = {
    .name = "incr", .usage = "KEY [BY]", .group = GROUP_KEYS, .run = cmd_incr, .args_min = 1, .args_max = 2,
    .has_json = true,
    .options = OPTIONS(OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Add to an integer atomically and print the result",
        .details = "BY is an integer and may be negative (default: 1). A missing key counts as 0.",
        .examples = "holdfast incr builds\n"
                    "holdfast incr stock -5",
        .exits = "0\tThe key was incremented.\n"
                 "4\tThe outcome is unknown. The increment was applied once or not at all.\n"
                 "5\tThe cluster rejected the write, for example because the value is not an integer."}};

const struct ctl_command keys_command = {
    .name = "keys", .usage = "[PATTERN]", .group = GROUP_KEYS, .run = cmd_keys, .args_max = 1, .has_json = true,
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
        {"yes", .letter = 'y', .help = "Do not ask for confirmation."},
        {"dry-run", .help = "Only count the keys that --prefix or --match selects."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Delete keys and print how many were deleted",
        .details = "With --prefix or --match, the command first counts the matching keys. It then deletes them in "
                   "batches of up to 500, so the deletion is not atomic. On a terminal it asks for confirmation. In "
                   "a script it does not ask, but requires --yes if the selection could be every key.",
        .examples = "holdfast del builds stock\n"
                    "holdfast del --prefix cache: --dry-run",
        .exits = "0\tAt least one key was deleted, or would be with --dry-run.\n"
                 "1\tNo key matched, or you declined the confirmation."}};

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
