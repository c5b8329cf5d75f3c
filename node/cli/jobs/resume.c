#include "node/cli/jobs/resume.h"
#include "node/cli/base/grace.h"
#include "node/cli/base/json.h"
#include "node/cli/base/loss.h"
#include "node/client/leader_conn.h"
#include "store/base/minmax.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>

constexpr int64_t RESUME_TIMEOUT_MS = 60000;

/* A pass over all queues or all schedules. */
struct pass {
    const char *kind;
    bool selects_recovered;
    bool is_dry;
    bool has_checked_level;
    int64_t n_resumed;
    int64_t n_outside; /* Paused by a recovery, but outside the namespace. */
};

/* A user who may not see the grace period still waits for the usual one. */
static void prepare_to_wait(const struct ctl *ctl)
{
    struct resp_value *lock = nullptr;
    client_call(ctl->client, false, countof(grace_request), grace_request, nullptr, &lock);
    int64_t left_s = grace_left_s(lock), timeout_ms = MIN(RESUME_TIMEOUT_MS + left_s * 1000, INT_MAX);
    resp_value_free(lock);
    if (left_s > 0)
        ctl_note("resuming has to wait %" PRId64 " s, because old workers may still be running; if they are stopped, "
                 "run 'holdfast lock break " LOCK_RECOVERY_NAME "%s'",
                 left_s, namespace_opt_out());
    if (!option_given(ctl->options, "timeout") && default_timeout_ms(ctl->options) < timeout_ms)
        client_set_timeout(ctl->client, (unsigned)timeout_ms);
}

static bool is_recovered(const struct resp_value *entry)
{
    return strcmp(view_text(entry, "paused-by"), "recovery") == 0;
}

static bool is_excepted(const struct ctl *ctl, const struct resp_value *name)
{
    for (int i = 1; i < ctl->argc; i++)
        if (strlen(ctl->argv[i]) == name->len && memcmp(ctl->argv[i], name->bytes, name->len) == 0)
            return true;
    return false;
}

/* A missing permission for one name does not end the pass. */
static enum ctl_exit send_resume(const struct ctl *ctl, struct pass *p, const struct resp_value *name,
                                 bool only_recovered)
{
    struct ctl_request *request = NEW_WRITE(ctl, "%s RESUME %.*s", p->kind, (int)name->len, name->bytes);
    int64_t changed = 0;
    if (only_recovered)
        ctl_request_add(request, "RECOVERED");
    enum ctl_exit status = job_call_write(request, &changed);
    p->n_resumed += changed;
    if (status != CTL_REFUSED && status != CTL_NO)
        return status;
    loss_report(status, "the %s '%s' was not resumed", p->kind, name->bytes);
    return CTL_OK;
}

static void print_foreseen(const struct ctl *ctl, struct pass *p, const struct resp_value *entry)
{
    p->n_resumed++;
    if (ctl->options->json)
        return;
    printf("would resume the %s ", p->kind);
    view_print(stdout, entry, "name");
    putchar('\n');
}

/* RESUME without RECOVERED would take a stopped schedule over, which needs a decision of its own. */
static enum ctl_exit resume_entry(const struct ctl *ctl, struct pass *p, const struct resp_value *entry,
                                  const struct resp_value *name)
{
    bool is_stopped = view_int(entry, "stopped") != 0;
    if (is_stopped && !is_recovered(entry)) {
        loss_report(CTL_NO,
                    "the schedule '%s' stays paused, because its user has lost access; to take it over, resume it by "
                    "name",
                    name->bytes);
        return CTL_OK;
    }
    if (is_stopped)
        loss_report(CTL_NO,
                    "the schedule '%s' puts no job while its user '%s' lacks access; enable that user, or take the "
                    "schedule over with 'holdfast schedule resume NAME'",
                    name->bytes, view_text(entry, "user"));
    if (!p->is_dry)
        return send_resume(ctl, p, name, p->selects_recovered || is_stopped);
    print_foreseen(ctl, p, entry);
    return CTL_OK;
}

/* Below feature level 7, a load makes an ordinary pause. From that level, this request changes nothing. */
static enum ctl_exit check_level(const struct ctl *ctl, struct pass *p, const struct resp_value *name)
{
    struct resp_value *reply;
    p->has_checked_level = true;
    enum ctl_exit status =
        ctl_request_call(NEW_WRITE(ctl, "%s RESUME %.*s RECOVERED", p->kind, (int)name->len, name->bytes), &reply);
    if (status != CTL_OK)
        return status;
    if (leader_conn_reply_is(reply, "ERR"))
        loss_report(CTL_REFUSED,
                    "the %s '%s' stays paused, because a cluster below feature level 7 does not know the cause of a "
                    "pause; run 'holdfast %s resume NAME'",
                    p->kind, name->bytes, p->kind);
    resp_value_free(reply);
    return CTL_OK;
}

static enum ctl_exit resume_page(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *context)
{
    struct pass *p = context;
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        const struct resp_value *name = view_field(&maps[i], "name");
        if (name == NULL || name->type != RESP_BULK)
            return ctl_surprised();
        if (view_int(&maps[i], "paused") == 0 || is_excepted(ctl, name))
            continue;
        if (p->selects_recovered && !is_recovered(&maps[i]))
            status = p->has_checked_level ? CTL_OK : check_level(ctl, p, name);
        else if (bytes_begin(bytes_at(name->bytes, name->len), namespace_prefix()))
            status = resume_entry(ctl, p, &maps[i], name);
        else
            p->n_outside++;
    }
    return status;
}

/* `prefix` may be NULL. */
static enum ctl_exit run_pass(const struct ctl *ctl, struct pass *p, const char *prefix)
{
    return job_call_pages(NEW_READ(ctl, "%s LIST [PREFIX %s]", p->kind, prefix), "FROM", resume_page, p);
}

/* ---- queue resume, schedule resume ---- */

/* A misspelled exception would resume what was meant to stay paused. */
static enum ctl_exit check_exceptions(const struct ctl *ctl, const char *command)
{
    const char *subcommand = strcmp(command, "queue") == 0 ? "INFO" : "GET";
    enum ctl_exit status = CTL_OK;
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++) {
        struct resp_value *map = NULL;
        status =
            job_call_get(NEW_READ(ctl, "%s %s %s", command, subcommand, ctl->argv[i]), command, ctl->argv[i], &map);
        resp_value_free(map);
    }
    return status;
}

static enum ctl_exit resume_all(const struct ctl *ctl, const char *command)
{
    struct pass pass = {.kind = command};
    if (!option_given(ctl->options, "all") || option_given(ctl->options, "except") != (ctl->argc > 1))
        return ctl_say(CTL_USAGE, "usage: holdfast %s resume NAME | --all [--except NAME...]", command);
    for (int i = 2; i < ctl->argc; i++)
        ctl->argv[i] = namespace_name(ctl->argv[i]);
    enum ctl_exit status = check_exceptions(ctl, command);
    if (status == CTL_OK)
        status = run_pass(ctl, &pass, job_call_prefix(NULL));
    if (status != CTL_OK)
        return status;
    if (ctl->options->json)
        return view_integer(ctl, "resumed", pass.n_resumed);
    printf("%ss resumed: %" PRId64 "\n", command, pass.n_resumed);
    return CTL_OK;
}

enum ctl_exit resume_run(struct ctl *ctl)
{
    bool is_single = ctl->argc == 2 && !option_given(ctl->options, "all") && !option_given(ctl->options, "except");
    prepare_to_wait(ctl);
    return is_single ? action_run(ctl) : resume_all(ctl, ctl->command->name);
}

/* ---- resume ---- */

/* NULL if the command line selects nothing. A namespace from the environment may then be an oversight, so the passes
 * count the names outside it. */
static const char *selected_prefix(const struct command_line *o)
{
    if (option_given(o, "prefix"))
        return namespace_key(option_text(o, "prefix"));
    return option_given(o, "namespace") ? job_call_prefix(nullptr) : nullptr;
}

static enum ctl_exit cmd_resume(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    bool is_dry = option_given(o, "dry-run");
    struct pass queues = {"queue", .selects_recovered = true, .is_dry = is_dry};
    struct pass schedules = {"schedule", .selects_recovered = true, .is_dry = is_dry};
    enum ctl_exit status = ctl_check_prefix(option_text(o, "prefix"));
    if (status != CTL_OK)
        return status;
    prepare_to_wait(ctl);
    const char *prefix = selected_prefix(o);
    if ((status = run_pass(ctl, &queues, prefix)) != CTL_OK || (status = run_pass(ctl, &schedules, prefix)) != CTL_OK)
        return status;
    if (queues.n_outside + schedules.n_outside > 0)
        loss_report(CTL_NO,
                    "queues and schedules that stay paused outside HOLDFAST_NAMESPACE: %" PRId64
                    "; to resume them, run 'holdfast resume --namespace='",
                    queues.n_outside + schedules.n_outside);
    if (o->json)
        return ctl_print_json(json_pack("{s:I, s:I, s:b}", "queues", (json_int_t)queues.n_resumed, "schedules",
                                        (json_int_t)schedules.n_resumed, "dry_run", is_dry));
    printf("queues resumed: %" PRId64 ", schedules resumed: %" PRId64 "%s\n", queues.n_resumed, schedules.n_resumed,
           is_dry ? " (dry run)" : "");
    return CTL_OK;
}

// clang-format off
const struct ctl_command resume_command = {
    .name = "resume", .usage = "", .group = GROUP_BACKUP, .run = cmd_resume, .has_json = true,
    .options = OPTIONS({"prefix", "TEXT", .help = "Resume only the names that start with TEXT."},
                       OPTION_DRY_RUN, OPTION_NAMESPACE),
    .help = {
        .summary = "Resume the queues and schedules after a recovery, restore or import",
        .details = "Those commands pause the queues and schedules that they bring, because their jobs may have run "
                   "since the copy was made. Cancel the jobs that must not run again, and then run this command. "
                   "A queue or schedule that an operator has paused stays paused.\n"
                   "A schedule keeps its user, and puts no job while that user is disabled or missing. The slots "
                   "since the copy are missed, and the schedule's own policy decides which of them get a job.\n"
                   "After a recovery, the command waits until the workers of the old cluster have lost their "
                   "sessions, usually for 10 s.",
        .timeout = "Wait at most TIME for each request (default: until 60 s after the wait for the old workers).",
        .examples = "holdfast resume --dry-run\n"
                    "holdfast resume",
        .exits = "0\tEverything was resumed, or there was nothing to resume.\n"
                 "1\tA schedule's user lacks access, or names outside HOLDFAST_NAMESPACE stay paused.\n"
                 "5\tThe user may not resume some of them, or the cluster is below feature level 7."}};
// clang-format on
