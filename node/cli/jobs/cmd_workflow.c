/* cmd_workflow.c - the verbs of `holdfast workflow`, with their help. ctl->argv[1] is the name of the run. */
#include "node/cli/jobs/job_call.h"
#include "node/cli/base/payload.h"
#include "node/cli/jobs/workflow_show.h"
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "store/codec/job_args.h"
#include <string.h>

#define HELP_RESUMING                                                                                                  \
    "If the run belongs to a job, the job becomes available, and a worker resumes the run. Otherwise the run resumes " \
    "when a program starts it again."

/* ---- Reading ---- */

static void print_last_step(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (step == NULL) {
        fputc('-', to);
        return;
    }
    view_print(to, step, "name");
    fputs(" (", to);
    view_print(to, step, "state");
    fputc(')', to);
}

static enum ctl_exit workflow_list(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"workflow", "name"},
        {"state"},
        {"steps", "step-count"},
        {"last step", .print = print_last_step},
        {"changed", "changed-at"},
        {"error", .width_max = 60},
        {NULL},
    };
    bool is_recent = (ctl->options->given & OPTION_RECENT) != 0;
    struct job_call call;
    if (is_recent && ctl->argc > 1)
        return ctl_say(CTL_USAGE, "--recent cannot be used with a PREFIX");
    job_call_init(&call, "WORKFLOW", "LIST", NULL);
    job_call_option(&call, "STATE", ctl->options->state);
    if (is_recent)
        job_call_text(&call, "RECENT");
    return job_call_list(ctl, &call, columns, "no workflows");
}

static enum ctl_exit workflow_wait(struct ctl *ctl)
{
    struct job_call call;
    struct resp_value *run = NULL;
    job_call_init(&call, "WORKFLOW", "WAIT", ctl->argv[1]);
    enum ctl_exit status = job_call_wait(ctl, &call, "workflow", ctl->argv[1], &run);
    if (status != CTL_OK)
        return status;
    status = job_print_outcome(ctl, run, "workflow", ctl->argv[1]);
    resp_value_free(run);
    return status;
}

/* ---- Changing ---- */

/* Prints a note if the run is in `state` and no job will start it. The write has succeeded, so errors are ignored. */
static void note_if_unattended(const struct ctl *ctl, const char *state, const char *note)
{
    const char *const argv[] = {"WORKFLOW", "GET", ctl->argv[1], "BRIEF", "COUNT", "1"};
    struct resp_value *run = NULL;
    if (client_call(ctl->client, false, sizeof argv / sizeof *argv, argv, NULL, &run) == 0 &&
        strcmp(view_text(run, "state"), state) == 0 && view_field(run, "job") == NULL)
        job_say(CTL_OK, "workflow '%s' %s", ctl->argv[1], note);
    resp_value_free(run);
}

/* Sends the write with the verb's optional argument at `index`, which follows `word`, and with its type. */
static enum ctl_exit write_with_value(const struct ctl *ctl, struct job_call *call, int index, const char *word,
                                      int64_t *ret)
{
    struct resp_buf value = {0};
    if (index >= ctl->argc && ctl->options->type != NULL)
        return ctl_say(CTL_USAGE, "--type and --json need a %s", word);
    if (index >= ctl->argc)
        return job_call_write(ctl, call, ret);
    enum ctl_exit status = payload_read_at_most(ctl->argv[index], JOB_RESULT_BYTES_MAX, &value);
    if (status == CTL_OK) {
        job_call_text(call, word);
        job_call_bytes(call, value.base, value.len);
        job_call_option(call, "TYPE", ctl->options->type);
        status = job_call_write(ctl, call, ret);
    }
    resp_buf_release(&value);
    return status;
}

static enum ctl_exit workflow_signal(struct ctl *ctl)
{
    struct job_call call;
    int64_t was_awaited = 0;
    job_call_init(&call, "WORKFLOW", "SIGNAL", ctl->argv[1]);
    job_call_text(&call, ctl->argv[2]);
    job_call_int_option(&call, ctl->options, OPTION_TTL, "KEEP", ctl->options->ttl_ms);
    enum ctl_exit status = write_with_value(ctl, &call, 3, "PAYLOAD", &was_awaited);
    if (status != CTL_OK)
        return status;
    if (was_awaited == 0)
        note_if_unattended(ctl, "pending", "has not started; check the name if that is unexpected");
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "delivered", was_awaited != 0));
    puts(was_awaited != 0 ? "delivered" : "stored");
    return CTL_OK;
}

/* The nodes' logs record who made a decision about a run. */
static void begin_decision(const struct ctl *ctl, struct job_call *call, const char *subcommand, const char *action)
{
    operator_sign(ctl->client);
    operator_audit(ctl->client, action, ctl->argv[1]);
    job_call_init(call, "WORKFLOW", subcommand, ctl->argv[1]);
}

static enum ctl_exit report_decision(const struct ctl *ctl, int64_t has_changed, const char *why_not)
{
    if (has_changed == 0)
        return job_say(CTL_NO, "workflow '%s' %s", ctl->argv[1], why_not);
    note_if_unattended(ctl, "idle", "resumes when a program starts it again");
    return view_changed(ctl, true);
}

static enum ctl_exit workflow_retry(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "RETRY", "workflow retry");
    job_call_int_option(&call, ctl->options, OPTION_FROM_STEP, "FROMSTEP", ctl->options->from_step);
    enum ctl_exit status = job_call_write(ctl, &call, &n);
    return status == CTL_OK ? report_decision(ctl, n, "has nothing to retry") : status;
}

static enum ctl_exit workflow_skip(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "SKIP", "workflow skip");
    enum ctl_exit status = write_with_value(ctl, &call, 2, "RESULT", &n);
    return status == CTL_OK ? report_decision(ctl, n, "has no step to skip") : status;
}

static enum ctl_exit workflow_cancel(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "CANCEL", "workflow cancel");
    enum ctl_exit status = job_call_write(ctl, &call, &n);
    return status == CTL_OK ? report_decision(ctl, n, "has already finished") : status;
}

static enum ctl_exit workflow_delete(struct ctl *ctl)
{
    return job_call_delete(ctl, "workflow");
}

// clang-format off
const struct ctl_verb workflow_verbs[] = {
    {"signal", "NAME SIGNAL [PAYLOAD]", 2, 3, workflow_signal, OPTION_TYPE | OPTION_JSON | OPTION_TTL, .help = {
         .summary = "Send a signal to a run",
         .details = "Prints 'delivered' if a step was waiting for SIGNAL. Otherwise it prints 'stored', and a later "
                    "step can consume the signal, even if the run has not started yet. PAYLOAD becomes the result of "
                    "that step. If PAYLOAD is '-', it is read from standard input.",
         .notes = {{OPTION_TYPE, HELP_PAYLOAD_TYPE},
                   {OPTION_TTL, "If the run does not exist, discard its signals unless it starts within TIME "
                                "(default: 1d)."}},
         .examples = "holdfast workflow signal deploy:v2 approved\n"
                     "holdfast workflow signal deploy:v2 sized '{\"replicas\": 3}' --json",
         .exits = "0\tThe signal was delivered or stored.\n"
                  "5\tThe cluster rejected the signal, for example because the run is done or canceled."}},
    {"list", "[PREFIX] [--state STATE]", 0, 1, workflow_list, OPTION_STATE | OPTION_RECENT, .help = {
         .summary = "List the runs with their last steps",
         .details = "Runs are ordered by name. PREFIX selects those whose names start with it.",
         .notes = {{OPTION_STATE, "Select the runs that are pending, running, idle, stopped, done, failed or "
                                  "canceled."}},
         .examples = "holdfast workflow list deploy:\n"
                     "holdfast workflow list --state stopped"}},
    {"show", "NAME", 1, 1, workflow_show, .help = {
         .summary = "Show a run and the timeline of its steps",
         .details = "If the run has stopped, has failed or waits for a signal, the output ends with the commands that "
                    "let it continue. TOOK includes all attempts of a step and the delays between them.",
         .examples = "holdfast workflow show deploy:v2"}},
    {"wait", "NAME", 1, 1, workflow_wait, .help = {
         .summary = "Wait until a run has finished or stopped, and print its result",
         .details = "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                    "failovers and outages.",
         .notes = {{OPTION_TIMEOUT, "Wait at most TIME (default: no limit)."}},
         .examples = "holdfast workflow wait deploy:v2 --timeout 100ms || echo $?",
         .exits = "0\tThe run is done.\n"
                  "1\tThe run has failed or stopped, was canceled, or does not exist.\n"
                  "9\tThe timeout expired."}},
    {"cancel", "NAME", 1, 1, workflow_cancel, .help = {
         .summary = "Cancel a run",
         .details = "The worker loses the run. Recorded steps stay, and their effects are not undone.",
         .examples = "holdfast workflow cancel deploy:v2",
         .exits = "0\tThe run was canceled.\n"
                  "1\tThe run does not exist or has already finished."}},
    {"retry", "NAME [--from-step N]", 1, 1, workflow_retry, OPTION_FROM_STEP, .help = {
         .summary = "Let a stopped, failed or canceled run continue",
         .details = "The last step is executed again, unless it is done or skipped. For a run in a backoff or a sleep, "
                    "the rest of the delay is skipped. A run that is done never runs again.\n" HELP_RESUMING,
         .examples = "holdfast workflow retry deploy:v2",
         .exits = "0\tThe run can continue.\n"
                  "1\tThe run or the step does not exist, or there is nothing to retry."}},
    {"skip", "NAME [RESULT]", 1, 2, workflow_skip, OPTION_TYPE | OPTION_JSON, .help = {
         .summary = "Skip the last step of a run, and let the run continue",
         .details = "Use this command when you have finished an interrupted or failed step by hand, or to end a sleep "
                    "or a wait. The worker receives RESULT as the step's result. If RESULT is '-', it is read from "
                    "standard input.\n" HELP_RESUMING,
         .notes = {{OPTION_TYPE, "Store RESULT with a type for Lua: str, int, float, bool or json (default: untyped)."}},
         .examples = "holdfast workflow skip deploy:v1 'migrated by hand'",
         .exits = "0\tThe step was skipped.\n"
                  "1\tThe run does not exist, or has no step to skip.\n"
                  "5\tThe cluster rejected the request, for example because a worker is executing the step."}},
    {"delete", "NAME [--force]", 1, 1, workflow_delete, OPTION_FORCE, .help = {
         .summary = "Delete a run with its steps and signals",
         .details = "Afterward, the same name starts a new run, which repeats all steps. Deleting an unfinished run "
                    "also cancels its job. To stop a run and keep its record, cancel it instead.",
         .notes = {{OPTION_FORCE, "Delete the run even if it has started and not finished."}},
         .examples = "holdfast workflow delete deploy:v2 --force"}},
    {NULL},
};
// clang-format on

enum ctl_exit cmd_workflow(struct ctl *ctl)
{
    return ctl_run_verb(ctl, "workflow", workflow_verbs);
}
