/* cmd_versions.c - `holdfast versions`: the rules for keeping versions, and the lists of who changed what. */
#include "node/cli/base/loss.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/text.h"
#include "node/cli/keys/version_call.h"
#include "store/base/buf.h"
#include "store/base/duration.h"
#include "store/codec/version.h"
#include <stdlib.h>

/* ---- Rules ---- */

static void print_prefix(FILE *to, const struct resp_value *rule)
{
    view_print(to, rule, "prefix");
    fputc('*', to);
}

static void print_since(FILE *to, const struct resp_value *rule)
{
    fputs(moment_text(view_int(rule, "since-time"), (char[MOMENT_TEXT_BYTES]){0}), to);
}

static bool is_retention(const char *text)
{
    int64_t ms;
    return options_duration(text, &ms) && ms <= VERSION_FOR_MS_MAX;
}

static bool has_versions(const struct ctl *ctl, const char *prefix)
{
    struct resp_value *page = NULL;
    client_call(ctl->client, false, 5, (const char *const[]){"VERSIONS", "KEYS", prefix, "COUNT", "1"}, NULL, &page);
    bool has_none = page != NULL && page->type == RESP_ARRAY && page->n == 2 && page->parts[0].type == RESP_NIL &&
                    page->parts[1].n == 0;
    resp_value_free(page);
    return !has_none;
}

/* A new rule has the default limits, which may be lower than those of the shorter rule that it overrides. */
static enum ctl_exit confirm_limits(const struct ctl *ctl, const char *prefix)
{
    const struct version_limits old = version_call_limits(ctl, prefix);
    if (old.has_failed)
        return operator_confirm(ctl->options, "The current rules cannot be read. Risk deleting versions?", false,
                                "changed");
    int64_t last = option_number(ctl->options, "last", old.is_own ? old.last : VERSION_LAST_DEFAULT);
    int64_t for_ms = option_number(ctl->options, "for", old.is_own ? old.for_ms : VERSION_FOR_MS_DEFAULT);
    if (old.last <= 0 || (last >= old.last && for_ms >= old.for_ms) || !has_versions(ctl, prefix))
        return CTL_OK;
    ctl_note("the prefix '%s' would get --last %lld --for %s, instead of --last %lld --for %s", prefix, (long long)last,
             duration_text(for_ms, false).text, (long long)old.last, duration_text(old.for_ms, false).text);
    return operator_confirm(ctl->options, "Delete the versions beyond the new limits?", false, "changed");
}

/* A script that names lower limits means them. A default is no such choice. */
static enum ctl_exit check_defaults(const struct ctl *ctl, const char *prefix)
{
    const struct version_limits old = version_call_limits(ctl, prefix);
    bool lowers = (!option_given(ctl->options, "last") && old.last > VERSION_LAST_DEFAULT) ||
                  (!option_given(ctl->options, "for") && old.for_ms > VERSION_FOR_MS_DEFAULT);
    if (old.is_own || old.last <= 0 || !lowers || option_number(ctl->options, "last", 1) == 0 ||
        !has_versions(ctl, prefix))
        return CTL_OK;
    return loss_foresee(CTL_REFUSED, ctl->options, "yes",
                        "the default limits would delete versions of the prefix '%s', which has --last %lld --for %s "
                        "now; give both options",
                        prefix, (long long)old.last, duration_text(old.for_ms, false).text);
}

static const struct view_column rule_columns[] = {
    {"keys", .print = print_prefix}, {"last"}, {"for"}, {"since", .print = print_since}, {NULL}};

static enum ctl_exit prepare_keep(const struct ctl *ctl)
{
    action_expand_key(ctl);
    return operator_asks(ctl->options) ? confirm_limits(ctl, ctl->argv[1]) : check_defaults(ctl, ctl->argv[1]);
}

static enum ctl_exit print_rule(const struct ctl *ctl, struct resp_value *rule)
{
    struct view_table table = {.columns = rule_columns};
    return view_pairs(rule) < 0 ? ctl_surprised() : view_end(ctl, &table, view_rows(ctl, &table, rule, 1), "");
}

static enum ctl_exit run_keep(struct ctl *ctl)
{
    static const struct ctl_action list_rules = {
        .read = "VERSIONS RULES",
        .print = action_print_table,
        .columns = rule_columns,
        .none = "no versions are kept; to start, run 'holdfast versions keep PREFIX'"};
    if (ctl->argc > 1)
        return action_run(ctl);
    if (option_given(ctl->options, "last") || option_given(ctl->options, "for"))
        return ctl_say(CTL_USAGE, "--last and --for need a PREFIX; for all keys, use ''");
    return action_run_other(ctl, &list_rules);
}

/* ---- Deleting versions ---- */

static enum ctl_exit confirm_stop(const struct ctl *ctl)
{
    bool is_all = ctl->argv[1][0] == '\0';
    action_expand_key(ctl);
    return operator_confirm(ctl->options, "Remove the rule and delete its versions?", is_all, "deleted");
}

static enum ctl_exit print_stopped(const struct ctl *ctl, struct resp_value *reply)
{
    if (reply->type != RESP_INT)
        return ctl_surprised();
    return reply->n == 0 ? action_report_none(ctl) : view_changed(ctl, true);
}

static enum ctl_exit confirm_erase(const struct ctl *ctl)
{
    action_expand_key(ctl);
    return operator_confirm(ctl->options, "Erase all versions of the key?", false, "deleted");
}

/* ---- Lists ---- */

static void print_time(FILE *to, const struct resp_value *version)
{
    fprintf(to, "%s%s", strcmp(view_text(version, "event"), "existed") == 0 ? "before " : "",
            moment_text(view_int(version, "time"), (char[MOMENT_TEXT_BYTES]){0}));
}

static void print_user(FILE *to, const struct resp_value *version)
{
    view_print(to, version, "user");
    fputs(view_int(version, "imported") != 0 ? " (imported)" : "", to);
}

static void print_client(FILE *to, const struct resp_value *version)
{
    view_print(to, version, view_field(version, "client") != NULL ? "client" : "address");
}

static void print_value(FILE *to, const struct resp_value *version)
{
    if (view_field(version, "value") != NULL)
        view_print(to, version, "value");
    else if (view_field(version, "type") != NULL)
        fprintf(to, "(%s, no value is kept)", view_text(version, "type"));
    else
        fputs("(does not exist)", to);
}

#define AUTHOR_COLUMNS                                                                                                 \
    {"revision"}, {"time", .print = print_time}, {"user", .print = print_user}, {"client", .print = print_client},     \
        {"event"}

static int compare_newest_first(const void *a, const void *b)
{
    int64_t left = view_int(a, "revision"), right = view_int(b, "revision");
    return left != right ? (left < right) - (left > right) : strcmp(view_text(a, "key"), view_text(b, "key"));
}

/* An empty list must not suggest that nothing has changed. A user may lack the permission to read the rules. */
static enum ctl_exit require_rule(const struct ctl *ctl, const char *prefix)
{
    struct resp_value *longer = nullptr;
    const struct version_limits covering = version_call_limits(ctl, prefix);
    bool is_kept = covering.has_failed || covering.last > 0;
    if (!is_kept)
        client_call(ctl->client, false, 4, (const char *const[]){"VERSIONS", "RULES", "PREFIX", prefix}, nullptr,
                    &longer);
    for (int64_t i = 0; longer != nullptr && longer->type == RESP_ARRAY && i < longer->n; i++)
        is_kept |= view_int(&longer->parts[i], "last") > 0;
    resp_value_free(longer);
    return is_kept
               ? CTL_OK
               : ctl_say(
                     CTL_REFUSED,
                     "no rule keeps versions of keys with the prefix '%s'; 'holdfast versions keep' lists the rules",
                     prefix);
}

/* The pages are in the order of the keys, so all of them are needed before the first row. */
static enum ctl_exit list_prefix(const struct ctl *ctl, const char *prefix, struct view_table *table)
{
    struct version_pages p = {NEW_READ(ctl, "VERSIONS KEYS %s", prefix), .cursor_word = "FROM", .keeps_pages = true};
    struct buf pages = {0}, rows = {0};
    enum ctl_exit status = CTL_OK;
    while (version_pages_next(&p, &status))
        if (!buf_append(&pages, &p.page, sizeof p.page) ||
            !buf_append(&rows, p.items->parts, (size_t)p.items->n * sizeof *p.items->parts))
            status = ctl_failed(ctl, CLIENT_ENOMEM);
    size_t n = rows.len / sizeof(struct resp_value);
    if (status == CTL_OK && n == 0) {
        status = require_rule(ctl, prefix);
    } else if (status == CTL_OK) {
        qsort(rows.base, n, sizeof(struct resp_value), compare_newest_first);
        status = view_rows(ctl, table, (struct resp_value *)rows.base, (int64_t)n);
    }
    for (size_t i = 0; i < pages.len / sizeof p.page; i++)
        resp_value_free(((struct resp_value **)pages.base)[i]);
    buf_release(&pages);
    buf_release(&rows);
    return status;
}

static enum ctl_exit list_key(const struct ctl *ctl, const char *key, struct view_table *table)
{
    struct version_pages p = {NEW_READ(ctl, "VERSIONS LIST %s", key), .cursor_word = "BEFORE"};
    enum ctl_exit status = CTL_OK;
    while (version_pages_next(&p, &status))
        status = view_rows(ctl, table, p.items->parts, p.items->n);
    resp_value_free(p.page);
    return status;
}

static enum ctl_exit run_list(struct ctl *ctl)
{
    static const struct view_column of_key[] = {AUTHOR_COLUMNS, {"value", NULL, 60, print_value}, {NULL}};
    static const struct view_column of_prefix[] = {AUTHOR_COLUMNS, {"key"}, {NULL}};
    const char *prefix = option_text(ctl->options, "prefix");
    if ((prefix != NULL) == (ctl->argc > 1))
        return ctl_usage(ctl->command, ctl->verb);
    const char *name = namespace_key(prefix != NULL ? prefix : ctl->argv[1]);
    struct view_table table = {.columns = prefix != NULL ? of_prefix : of_key};
    enum ctl_exit status = prefix != NULL ? list_prefix(ctl, name, &table) : list_key(ctl, name, &table);
    return view_end(ctl, &table, status,
                    prefix != NULL ? "no changes are recorded"
                                   : "no changes are recorded for this key; for a prefix, use --prefix");
}

// clang-format off
static const struct ctl_verb keep_verb = {
    .name = "keep", .usage = "[PREFIX]", .args_max = 1, .run = run_keep,
    .action = ACTION(.prepare = prepare_keep, .write = "VERSIONS KEEP $1 [LAST $last] [FOR $for]", .print = print_rule),
    .options = OPTIONS(
        {"last", "N", OPTION_INTEGER, 0, VERSION_LAST_MAX,
         .help = "Keep the last N changes of each key (default: 100). 0 excludes PREFIX from a shorter rule."},
        {"for", "TIME", OPTION_DURATION, .is_valid = is_retention,
         .expected = "a duration of up to 3650d, such as 12h or 90d",
         .help = "Keep a version for TIME after it was replaced (default: 90d)."},
        OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Keep the versions of the keys with a prefix, or list the rules",
        .details = "Creates or changes a rule, and prints it with its full prefix. An omitted option keeps the value "
                   "of an existing rule. The rule with the longest prefix applies to a key, and an empty PREFIX "
                   "covers all keys. Without PREFIX, the command lists the rules.\n"
                   "Lower limits delete versions, so the command then asks for confirmation on a terminal. A script "
                   "needs --yes if the default of an omitted option would delete versions. Writes that keep the "
                   "value, such as EXPIRE, never displace a version with another value.",
        .examples = "holdfast versions keep flags: --last 50 --for 90d\n"
                    "holdfast versions keep"}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "KEY\n--prefix TEXT", .args_max = 1, .run = run_list,
    .options = OPTIONS(
        {"prefix", "TEXT", .help = "List the latest change of each key that starts with TEXT, deleted keys included."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Show who changed a key, when, and to which value",
        .details = "The newest change comes first, and times are local. The server verifies USER. CLIENT is the name "
                   "that the connection gave itself, or else its address. The event 'existed' is the value from "
                   "before the rule. A terminal shows only the start of a long value; 'holdfast get KEY --at "
                   "REVISION' prints all of it. The JSON output has one line for each version, with times in Unix "
                   "milliseconds.",
        .examples = "holdfast set flags:search on && holdfast versions list flags:search\n"
                    "holdfast versions list --prefix flags:"}};

static const struct ctl_verb erase_verb = {
    .name = "erase", .usage = "KEY", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = confirm_erase, .write = "VERSIONS ERASE $1", .print = action_print_integer,
                     .json_name = "erased", .none = "key '$1' has no versions"),
    .options = OPTIONS(OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Erase the versions of a key and print how many there were",
        .details = "Use it for a leaked secret, after you have changed or deleted the key. The key keeps its "
                   "current value, but no revert can return to that value later. Earlier backups and the slow log are "
                   "not changed. One version without a value records who erased the others. On a terminal, the "
                   "command asks for confirmation.",
        .examples = "holdfast versions erase flags:search"}};

static const struct ctl_verb stop_verb = {
    .name = "stop", .usage = "PREFIX", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = confirm_stop, .write = "VERSIONS STOP $1", .print = print_stopped,
                     .none = "no rule has the prefix '$1'; 'holdfast versions keep' lists the rules"),
    .options = OPTIONS(OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Remove a rule and delete the versions that no other rule covers",
        .details = "The keys keep their values. On a terminal, the command asks for confirmation. In a script it does "
                   "not ask, but requires --yes if PREFIX is empty.",
        .examples = "holdfast versions keep trial: && holdfast versions stop trial:"}};

const struct ctl_command versions_command = {
    .name = "versions", .group = GROUP_KEYS, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX, .has_json = true,
    .send = version_call_send,
    .verbs = VERBS(&keep_verb, &list_verb, &erase_verb, &stop_verb),
    .help = {
        .summary = "Keep and show the history of keys: who changed what, and when",
        .details = "A version is the state of a key after one change. The cluster records versions only under the "
                   "prefixes of its rules, which an administrator sets. 'holdfast get --at' reads an earlier value, "
                   "and 'holdfast revert' restores it.",
        .exits = "0\tSuccess, even if a list is empty.\n"
                 "1\tThere was no rule to stop or no version to erase, or you declined the confirmation.\n"
                 "5\tThe cluster rejected the request, for example because no rule covers the key."}};
// clang-format on
