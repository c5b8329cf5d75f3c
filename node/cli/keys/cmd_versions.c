/* cmd_versions.c - `holdfast versions`: the rules for keeping versions, and the lists of who changed what. */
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
    ctl_say(CTL_OK, "the prefix '%s' would get --last %lld --for %s, instead of --last %lld --for %s", prefix,
            (long long)last, duration_text(for_ms, false).text, (long long)old.last,
            duration_text(old.for_ms, false).text);
    return operator_confirm(ctl->options, "Delete the versions beyond the new limits?", false, "changed");
}

/* Without a prefix, it prints all rules. */
static enum ctl_exit run_keep(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"keys", .print = print_prefix}, {"last"}, {"for"}, {"since", .print = print_since}, {NULL}};
    bool sets = ctl->argc > 1;
    if (!sets && (option_given(ctl->options, "last") || option_given(ctl->options, "for")))
        return ctl_say(CTL_USAGE, "--last and --for need a PREFIX; for all keys, use ''");
    struct job_call call;
    struct resp_value *reply;
    job_call_init(&call, "VERSIONS", sets ? "KEEP" : "RULES", sets ? namespace_key(ctl->argv[1]) : NULL);
    job_call_int_option(&call, ctl->options, "last", "LAST");
    job_call_int_option(&call, ctl->options, "for", "FOR");
    struct view_table table = {.columns = columns};
    enum ctl_exit status = sets && operator_asks(ctl->options) ? confirm_limits(ctl, call.argv[2]) : CTL_OK;
    if (status != CTL_OK)
        return status;
    status = version_call_send(ctl, sets, &call, &reply);
    if (status == CTL_OK && (sets ? view_pairs(reply) < 0 : reply->type != RESP_ARRAY))
        status = ctl_surprised();
    if (status == CTL_OK)
        status = view_rows(ctl, &table, sets ? reply : reply->parts, sets ? 1 : reply->n);
    resp_value_free(reply);
    return view_end(ctl, &table, status, "no versions are kept; to start, run 'holdfast versions keep PREFIX'");
}

/* ---- Deleting versions ---- */

static enum ctl_exit delete_versions(const struct ctl *ctl, const char *subcommand, const char *question, bool is_all,
                                     int64_t *ret)
{
    struct job_call call;
    struct resp_value *reply;
    job_call_init(&call, "VERSIONS", subcommand, namespace_key(ctl->argv[1]));
    enum ctl_exit status = operator_confirm(ctl->options, question, is_all, "deleted");
    if (status != CTL_OK || (status = version_call_send(ctl, true, &call, &reply)) != CTL_OK)
        return status;
    *ret = reply->n;
    status = reply->type == RESP_INT ? CTL_OK : ctl_surprised();
    resp_value_free(reply);
    return status;
}

static enum ctl_exit run_stop(struct ctl *ctl)
{
    int64_t n = 0;
    enum ctl_exit status =
        delete_versions(ctl, "STOP", "Remove the rule and delete its versions?", ctl->argv[1][0] == '\0', &n);
    if (status == CTL_OK && n == 0)
        return ctl_say(CTL_NO, "no rule has the prefix '%s'; 'holdfast versions keep' lists the rules",
                       namespace_key(ctl->argv[1]));
    return status == CTL_OK ? view_changed(ctl, true) : status;
}

static enum ctl_exit run_erase(struct ctl *ctl)
{
    int64_t n = 0;
    enum ctl_exit status = delete_versions(ctl, "ERASE", "Erase all versions of the key?", false, &n);
    if (status == CTL_OK)
        status = view_integer(ctl, "erased", n);
    return status == CTL_OK && n == 0 ? ctl_say(CTL_NO, "key '%s' has no versions", namespace_key(ctl->argv[1]))
                                      : status;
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

/* The pages are in the order of the keys, so all of them are needed before the first row. */
static enum ctl_exit list_prefix(const struct ctl *ctl, const char *prefix, struct view_table *table)
{
    struct version_pages p = {.cursor_word = "FROM", .keeps_pages = true};
    struct buf pages = {0}, rows = {0};
    enum ctl_exit status = CTL_OK;
    job_call_init(&p.call, "VERSIONS", "KEYS", prefix);
    while (version_pages_next(ctl, &p, &status))
        if (!buf_append(&pages, &p.page, sizeof p.page) ||
            !buf_append(&rows, p.items->parts, (size_t)p.items->n * sizeof *p.items->parts))
            status = ctl_failed(ctl, CLIENT_ENOMEM);
    size_t n = rows.len / sizeof(struct resp_value);
    if (status == CTL_OK && n > 0) {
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
    struct version_pages p = {.cursor_word = "BEFORE"};
    enum ctl_exit status = CTL_OK;
    job_call_init(&p.call, "VERSIONS", "LIST", key);
    while (version_pages_next(ctl, &p, &status))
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
        return ctl_usage(ctl->command, find_verb(ctl->command, "list"));
    const char *name = namespace_key(prefix != NULL ? prefix : ctl->argv[1]);
    struct view_table table = {.columns = prefix != NULL ? of_prefix : of_key};
    enum ctl_exit status = prefix != NULL ? list_prefix(ctl, name, &table) : list_key(ctl, name, &table);
    return view_end(ctl, &table, status,
                    prefix != NULL ? "no changes are recorded; 'holdfast versions keep' lists the rules"
                                   : "no changes are recorded for this key; for a prefix, use --prefix");
}

// clang-format off
static const struct ctl_verb keep_verb = {
    .name = "keep", .usage = "[PREFIX]", .args_max = 1, .run = run_keep,
    .options = OPTIONS(
        {"last", "N", OPTION_INTEGER, 0, VERSION_LAST_MAX,
         .help = "Keep at most N versions of each key (default: 100). 0 excludes PREFIX from a shorter rule."},
        {"for", "TIME", OPTION_DURATION, .is_valid = is_retention, .reuses_abbreviation = true,
         .expected = "a duration of up to 3650d, such as 12h or 90d",
         .help = "Keep a version for TIME after it was replaced (default: 90d)."},
        OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Keep the versions of the keys with a prefix, or list the rules",
        .details = "Creates or changes a rule, and prints it with its full prefix. An omitted option keeps the value "
                   "of an existing rule. The rule with the longest prefix applies to a key, and an empty PREFIX "
                   "covers all keys. Without PREFIX, the command lists the rules.\n"
                   "Lower limits delete versions, so the command then asks for confirmation on a terminal. Versions "
                   "that only repeat the value before them are deleted first.",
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
    .name = "erase", .usage = "KEY", .args_min = 1, .args_max = 1, .run = run_erase,
    .options = OPTIONS(OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Erase the versions of a key and print how many there were",
        .details = "Use it for a leaked secret, after you have changed or deleted the key. The key keeps its "
                   "current value, but no revert can return to that value later. Earlier backups and the slow log are "
                   "not changed. One version without a value records who erased the others. On a terminal, the "
                   "command asks for confirmation.",
        .examples = "holdfast versions erase flags:search"}};

static const struct ctl_verb stop_verb = {
    .name = "stop", .usage = "PREFIX", .args_min = 1, .args_max = 1, .run = run_stop,
    .options = OPTIONS(OPTION_YES, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Remove a rule and delete the versions that no other rule covers",
        .details = "The keys keep their values. On a terminal, the command asks for confirmation. In a script it does "
                   "not ask, but requires --yes if PREFIX is empty.",
        .examples = "holdfast versions keep trial: && holdfast versions stop trial:"}};

const struct ctl_command versions_command = {
    .name = "versions", .group = GROUP_KEYS, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX, .has_json = true,
    .verbs = VERBS(&keep_verb, &list_verb, &erase_verb, &stop_verb),
    .help = {
        .summary = "Keep and show the history of keys: who changed what, and when",
        .details = "A version is the state of a key after one change. The cluster records versions only under the "
                   "prefixes of its rules, which an administrator sets. 'holdfast get --at' reads an earlier value, "
                   "and 'holdfast revert' restores it. These commands need feature level 5.",
        .exits = "0\tSuccess, even if a list is empty.\n"
                 "1\tThere was no rule to stop or no version to erase, or you declined the confirmation.\n"
                 "5\tThe cluster rejected the request, for example because no rule covers the key."}};
// clang-format on
