/* cmd_revert.c - `holdfast revert`: gives a key, or all keys of a prefix, the values of an earlier moment. */
#include "node/cli/base/json.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/operator.h"
#include "node/cli/keys/condition.h"
#include "node/cli/keys/difference.h"
#include "node/cli/keys/fence.h"
#include "node/cli/keys/version_call.h"
#include "store/base/clock.h"
#include "store/base/duration.h"
#include "store/codec/level.h"
#include "store/codec/version.h"
#include <inttypes.h>
#include <stdcountof.h>

enum { DIFF_NEXT, DIFF_REVISION, DIFF_TIME, DIFF_CHANGES, N_DIFF_FIELDS };

/* ---- A change ---- */

static struct bytes bytes_field(const struct resp_value *map, const char *name)
{
    const struct resp_value *v = view_field(map, name);
    return v != NULL ? bytes_at(v->bytes, v->len) : (struct bytes){0};
}

static void print_heading(const char *sign, const struct resp_value *change, const char *when, const char *type_field)
{
    const char *type = view_field(change, type_field) != NULL ? view_text(change, type_field) : "does not exist";
    bool shows_type = strcmp(view_text(change, "from-type"), view_text(change, "to-type")) != 0;
    printf("%s ", sign);
    view_print(stdout, change, "key");
    printf(" (%s%s%s)\n", when, shows_type ? ", " : "", shows_type ? type : "");
}

static void print_lifetime(const struct resp_value *change)
{
    int64_t from_ms = view_int(change, "from-ttl"), to_ms = view_int(change, "to-ttl");
    if (view_field(change, "to-type") != NULL && from_ms != to_ms)
        printf("TTL: %s now, %s afterward\n", from_ms > 0 ? duration_text(from_ms, false).text : "none",
               to_ms > 0 ? duration_text(to_ms, false).text : "none");
    if (view_int(change, "ttl-ended") != 0)
        puts("the TTL of that version has ended");
    if (view_field(change, VERSION_FIELD_REMARK) != NULL)
        printf("note: %s\n", view_text(change, VERSION_FIELD_REMARK));
}

static enum ctl_exit print_change(const struct ctl *ctl, const struct resp_value *change)
{
    char then[32] = "then";
    if (ctl->options->json)
        return ctl_print_json(view_json(change));
    if (view_field(change, "problem") != NULL) {
        struct bytes key = bytes_field(change, "key");
        return ctl_note("%s '%.*s': %s", view_int(change, "left-alone") != 0 ? "leaving alone" : "cannot revert",
                        (int)key.len, key.base, view_text(change, "problem"));
    }
    if (view_field(change, "to-revision") != NULL)
        snprintf(then, sizeof then, "revision %" PRId64, view_int(change, "to-revision"));
    print_heading("---", change, "now", "from-type");
    print_heading("+++", change, then, "to-type");
    if (bytes_equal(bytes_field(change, "from-value"), bytes_field(change, "to-value")) &&
        strcmp(view_text(change, "from-type"), view_text(change, "to-type")) == 0)
        puts("the value is the same, and the TTL differs");
    else if (!difference_print(bytes_field(change, "from-value"), bytes_field(change, "to-value")))
        return ctl_failed(ctl, CLIENT_ENOMEM);
    print_lifetime(change);
    return CTL_OK;
}

/* ---- Feature level 6 ---- */

/* The changes of a plan that a cluster below feature level 7 gets wrong without an error. */
struct old_faults {
    bool is_old_level; /* False if the level is not known. */
    int64_t n_ended;   /* Keys that would return, although their TTL has ended. */
    int64_t n_left;    /* Keys that would be left out, although they are not ephemeral. */
};

static enum ctl_exit read_version(const struct ctl *ctl, const struct resp_value *change, const char *moment, int64_t n,
                                  struct resp_value **ret)
{
    struct bytes key = bytes_field(change, "key");
    char number[24];
    size_t number_len = (size_t)snprintf(number, sizeof number, "%" PRId64, n);
    const char *const argv[] = {"VERSIONS", "GET", (const char *)key.base, moment, number};
    const size_t lens[] = {strlen(argv[0]), strlen(argv[1]), key.len, strlen(moment), number_len};
    int rc = client_call(ctl->client, false, countof(argv), argv, lens, ret);
    return rc != 0 ? ctl_failed(ctl, rc) : (*ret)->type == RESP_ERROR ? ctl_reply(ret) : CTL_OK;
}

static enum ctl_exit count_old_faults(const struct ctl *ctl, const struct resp_value *change, struct old_faults *f)
{
    struct resp_value *v = nullptr;
    enum ctl_exit status = CTL_OK;
    int64_t to_ms = view_int(change, "to-ttl");
    bool loses_ttl = to_ms == 0 && view_field(change, VERSION_FIELD_REMARK) != NULL;
    bool takes_present_ttl = f->is_old_level && to_ms > 0 && to_ms == view_int(change, "from-ttl");
    if (f->is_old_level && view_int(change, "left-alone") != 0) {
        status = read_version(ctl, change, "AGO", 0, &v);
        f->n_left += status == CTL_OK && view_int(v, "ephemeral") == 0;
    } else if (strcmp(view_text(change, "action"), "set") == 0 && (loses_ttl || takes_present_ttl)) {
        status = read_version(ctl, change, "REVISION", view_int(change, "to-revision"), &v);
        int64_t ttl_ms = status == CTL_OK ? view_int(v, "ttl") : 0;
        f->n_ended += ttl_ms > 0 && (loses_ttl || ttl_ms <= clock_wall_ms() - view_int(v, "time"));
    }
    resp_value_free(v);
    return status;
}

static enum ctl_exit judge_old_faults(const struct ctl *ctl, const struct old_faults *f)
{
    if (f->n_left > 0 && loss_foresee(CTL_REFUSED, ctl->options, "skip",
                                      "keys that would be left out, because no version would keep their present "
                                      "values: %" PRId64,
                                      f->n_left) != CTL_OK)
        return CTL_REFUSED;
    if (f->n_ended == 0)
        return CTL_OK;
    return loss_foresee(CTL_REFUSED, ctl->options, "accept-loss",
                        "keys whose TTL has ended would return, because the cluster is below feature level 7: %" PRId64,
                        f->n_ended);
}

/* ---- One key ---- */

static enum ctl_exit report_key(const struct ctl *ctl, const struct resp_value *change)
{
    const char *action = view_text(change, "action");
    bool has_problem = view_field(change, "problem") != NULL, changes = strcmp(action, "none") != 0;
    if (ctl->options->json || has_problem || (changes && option_given(ctl->options, "dry-run"))) {
        enum ctl_exit status = print_change(ctl, change);
        return status == CTL_OK && has_problem ? CTL_REFUSED : status;
    }
    if (strcmp(action, "set") == 0)
        printf("reverted to revision %" PRId64 "\n", view_int(change, "to-revision"));
    else if (view_int(change, "ttl-ended") != 0)
        printf("%s, because the TTL of revision %" PRId64 " has ended\n", changes ? "deleted" : "the key stays absent",
               view_int(change, "to-revision"));
    else
        puts(changes ? "deleted, because the key did not exist then" : "no difference");
    const char *remark = view_text(change, VERSION_FIELD_REMARK);
    return view_field(change, VERSION_FIELD_REMARK) != NULL ? ctl_note("%s", remark) : CTL_OK;
}

/* Sends the request as a dry run. An error is left to the real request. */
static enum ctl_exit check_key(const struct ctl *ctl, struct ctl_request *call, int64_t level)
{
    struct resp_value *change = nullptr;
    struct old_faults faults = {.is_old_level = level != 0};
    ctl_request_add(call, "DRYRUN");
    client_call(ctl->client, false, call->argc, call->argv, call->lens, &change);
    call->argc--;
    enum ctl_exit status = CTL_OK;
    if (change != nullptr && view_field(change, "action") != NULL)
        status = count_old_faults(ctl, change, &faults);
    resp_value_free(change);
    return status == CTL_OK ? judge_old_faults(ctl, &faults) : status;
}

static enum ctl_exit revert_key(const struct ctl *ctl, struct condition condition, void *context)
{
    struct ctl_request *call = context;
    struct resp_value *change;
    const int argc = call->argc;
    call->is_write = !option_given(ctl->options, "dry-run");
    if (condition.word != NULL)
        ctl_request_add(call, "IFVER %s", condition.operand != NULL ? condition.operand : "0");
    ctl_request_add(call, "[DRYRUN $dry-run]");
    enum ctl_exit status = version_call_send(call, &change);
    call->argc = argc;
    if (status != CTL_OK)
        return status;
    namespace_strip_field(change, "key");
    if (view_field(change, "action") != NULL)
        status = report_key(ctl, change);
    else
        status = change->type == RESP_NIL && condition.word != NULL ? CTL_NO : ctl_surprised();
    resp_value_free(change);
    return status;
}

/* ---- A prefix ---- */

/* Replaces AGO with the time of this page, because AGO names a later moment in each further request. */
static void fix_time(struct ctl_request *revert, struct version_pages *p)
{
    if (p->page->parts[DIFF_TIME].type != RESP_INT || strcmp(revert->argv[3], "AGO") != 0)
        return;
    revert->argc = p->call->argc = 3;
    ctl_request_add(revert, "TIME %" PRId64, p->page->parts[DIFF_TIME].n);
    ctl_request_add(p->call, "%s %s", revert->argv[3], revert->argv[4]);
}

/* Prints the difference, and fixes the request's target and condition so that a revert makes exactly those changes. */
static enum ctl_exit preview(const struct ctl *ctl, struct ctl_request *revert, int64_t *ret_n_changes)
{
    struct version_pages p = {
        NEW_READ(ctl, "VERSIONS DIFF %s %s %s", revert->argv[2], revert->argv[3], revert->argv[4]),
        .cursor_word = "FROM"};
    enum ctl_exit status = CTL_OK;
    int64_t n_problems = 0, n_left_alone = 0, n = 0;
    for (bool is_first = true; version_pages_next(&p, &status); is_first = false) {
        if (p.page->n != N_DIFF_FIELDS) {
            status = ctl_surprised();
        } else if (is_first) {
            fix_time(revert, &p);
            ctl_request_add(revert, "UNCHANGED %" PRId64, p.page->parts[DIFF_REVISION].n);
        }
        for (int64_t i = 0; status == CTL_OK && i < p.items->n; i++, n++) {
            n_problems += view_field(&p.items->parts[i], "problem") != NULL;
            n_left_alone += view_int(&p.items->parts[i], "left-alone");
            status = print_change(ctl, &p.items->parts[i]);
        }
    }
    resp_value_free(p.page);
    *ret_n_changes = n - n_problems;
    if (status != CTL_OK)
        return status;
    if (n_problems > n_left_alone && !option_given(ctl->options, "skip"))
        return ctl_say(CTL_REFUSED, "keys that cannot be reverted: %" PRId64 "; --skip leaves them out",
                       n_problems - n_left_alone);
    return ctl_note("keys to revert: %" PRId64, *ret_n_changes);
}

/* A user may be allowed to revert without VERSIONS DIFF. */
static enum ctl_exit check_prefix(const struct ctl *ctl, struct ctl_request *revert, int64_t level)
{
    struct version_pages p = {
        NEW_READ(ctl, "VERSIONS DIFF %s %s %s", revert->argv[2], revert->argv[3], revert->argv[4]),
        .cursor_word = "FROM", .ignores_errors = true, .keeps_namespace = true};
    struct old_faults faults = {.is_old_level = level != 0};
    enum ctl_exit status = CTL_OK;
    while (version_pages_next(&p, &status) && p.page->n == N_DIFF_FIELDS) {
        fix_time(revert, &p);
        for (int64_t i = 0; status == CTL_OK && i < p.items->n; i++)
            status = count_old_faults(ctl, &p.items->parts[i], &faults);
    }
    resp_value_free(p.page);
    return status == CTL_OK ? judge_old_faults(ctl, &faults) : status;
}

static enum ctl_exit report_prefix(const struct ctl *ctl, const struct resp_value *reply)
{
    if (reply->type == RESP_NIL)
        return ctl_say(CTL_CONFLICT, "nothing was reverted because a key has changed meanwhile; run the command again");
    if (reply->type != RESP_ARRAY || reply->n != 2)
        return ctl_surprised();
    json_int_t changed = reply->parts[0].n, skipped = reply->parts[1].n;
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I, s:I}", "changed", changed, "skipped", skipped));
    printf("reverted %lld key%s\n", changed, changed == 1 ? "" : "s");
    return skipped == 0 ? CTL_OK : ctl_note("keys skipped: %lld; --dry-run names them", skipped);
}

static enum ctl_exit revert_prefix(const struct ctl *ctl, struct ctl_request *call, int64_t level)
{
    const struct command_line *o = ctl->options;
    int64_t n_changes = 1;
    enum ctl_exit status = option_given(o, "dry-run") || operator_asks(o) ? preview(ctl, call, &n_changes) : CTL_OK;
    if (status == CTL_OK && level < LEVEL_SEVENTH)
        status = check_prefix(ctl, call, level);
    if (status != CTL_OK || option_given(o, "dry-run"))
        return status;
    if (n_changes > 0 &&
        (status = operator_confirm(o, "Revert these keys?", option_text(o, "prefix")[0] == '\0', "reverted")) != CTL_OK)
        return status;
    ctl_request_add(call, "[SKIP $skip]");
    struct resp_value *reply;
    if ((status = version_call_send(call, &reply)) == CTL_OK)
        status = report_prefix(ctl, reply);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit cmd_revert(struct ctl *ctl)
{
    const char *prefix = option_text(ctl->options, "prefix");
    bool has_target = option_given(ctl->options, "to");
    if ((prefix != NULL) == (ctl->argc > 0) || (prefix != NULL ? !has_target : option_given(ctl->options, "skip")))
        return ctl_usage(ctl->command, NULL);
    if (condition_check(ctl) != CTL_OK || fence_check(ctl, prefix != NULL ? prefix : ctl->argv[0]) != CTL_OK)
        return CTL_USAGE;
    if (prefix != NULL && condition_is_given(ctl))
        return ctl_say(CTL_USAGE, "an --if option needs a KEY, and cannot be used with --prefix");
    if (prefix == NULL)
        action_expand_key(ctl);
    struct ctl_request *call = prefix != NULL ? NEW_WRITE(ctl, "VERSIONS REVERTPREFIX %s", namespace_key(prefix))
                                              : NEW_WRITE(ctl, "VERSIONS REVERT $1");
    if (has_target && version_call_target(call, "to") != CTL_OK)
        return CTL_USAGE;
    int64_t level = version_call_level(ctl);
    if (prefix != NULL)
        return revert_prefix(ctl, call, level);
    enum ctl_exit status = level < LEVEL_SEVENTH ? check_key(ctl, call, level) : CTL_OK;
    return status == CTL_OK ? condition_write_by_version(ctl, revert_key, call) : status;
}

// clang-format off
const struct ctl_command revert_command = {
    .name = "revert", .usage = "KEY [--to MOMENT]\n--prefix TEXT --to MOMENT [--skip]", .group = GROUP_KEYS,
    .run = cmd_revert, .args_max = 1, .has_json = true,
    .options = OPTIONS(
        {"to", "MOMENT", .help = "Restore the state of MOMENT (default: the last state that differs)."},
        {"prefix", "TEXT", .help = "Revert all keys that start with TEXT, atomically."},
        {"dry-run", .help = "Print the difference, but change nothing."},
        {"skip", .help = "With --prefix, leave out the keys that cannot be reverted, instead of failing."},
        {"accept-loss", .help = "Below feature level 7, let a key return although its TTL has ended."},
        OPTION_YES, OPTIONS_IF_STATE, OPTION_IF_VALUE, OPTION_IF_TYPE("raw"),
        OPTION_FENCED, OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Undo changes to a key, or to the keys of a prefix",
        .details = "The keys need a rule of 'holdfast versions keep'. A key that did not exist then is deleted. A "
                   "revert adds a version, so a second revert undoes the first, unless a note says otherwise. A "
                   "revert is applied exactly once during a failover. Collections, erased values and ephemeral keys "
                   "cannot be restored.\n"
                   "A value returns with the deadline that it had, or to which it was renewed afterward. If that "
                   "deadline has passed, the key is absent after the revert. --dry-run shows each change of a TTL. "
                   "With --prefix, ephemeral keys are left alone and counted as skipped.\n"
                   MOMENT_HELP "\n"
                   "With --prefix on a terminal, the command prints the difference and asks for confirmation. In a "
                   "script it does not ask, but requires --yes if TEXT is empty.",
        .examples = "holdfast set flags:checkout on && holdfast set flags:checkout off\n"
                    "holdfast revert flags:checkout --dry-run\n"
                    "holdfast revert flags:checkout --if-value off\n"
                    "holdfast revert --prefix flags: --to 1h --dry-run\n"
                    "holdfast revert --prefix flags: --to 'yesterday 14:00'",
        .exits = "0\tThe keys were reverted, would be with --dry-run, or did not differ.\n"
                 "1\tYou declined the confirmation.\n"
                 "5\tThe earlier state is not known, or a key cannot be reverted. Nothing was changed.\n"
                 "10\tThe condition of an --if option was not met, or a key changed before you confirmed.\n"
                 EXIT_FENCED}};
// clang-format on
