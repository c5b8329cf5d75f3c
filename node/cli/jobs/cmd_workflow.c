/* cmd_workflow.c - `holdfast workflow`, and its short verbs. ctl->argv[1] is the name of the run. */
#include "node/cli/base/payload.h"
#include "node/cli/jobs/delete.h"
#include "node/cli/jobs/workflow.h"
#include "node/cli/base/json.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/operator.h"
#include "store/codec/job_args.h"
#include <inttypes.h>

/* Reads the verb's optional argument at `index` as $VALUE. `word` is its name in the usage. */
static enum ctl_exit read_value(const struct ctl *ctl, int index, const char *word)
{
    if (index < ctl->argc)
        return payload_read_at_most(ctl, ctl->argv[index], JOB_RESULT_BYTES_MAX, ctl->value);
    return option_text(ctl->options, "type") != NULL ? ctl_say(CTL_USAGE, "--type and --json need a %s", word) : CTL_OK;
}

static enum ctl_exit prepare_signal(const struct ctl *ctl)
{
    return read_value(ctl, 3, "PAYLOAD");
}

static void note_signal(const struct ctl *ctl, const struct resp_value *run)
{
    const char *name = ctl->argv[1];
    if (workflow_in_state(run, "pending"))
        ctl_note("workflow '%s' has not started; check the name if that is unexpected", name);
    else if (view_field(run, "ending") != NULL)
        loss_report(CTL_REFUSED, "workflow '%s' is ending, so no step will consume the signal", name);
    else if (workflow_in_state(run, "failed"))
        loss_report(CTL_REFUSED, "workflow '%s' has failed, so no step will consume the signal", name);
    else if (workflow_in_state(run, "stopped"))
        ctl_note("nothing will resume workflow '%s': it has stopped; see 'holdfast workflow show'", name);
    else
        workflow_note_resumer(ctl, run);
    if (workflow_needs_code(run))
        ctl_note("workflow '%s' waits for a worker with matching code; see 'holdfast workflow show'", name);
}

static enum ctl_exit print_signaled(const struct ctl *ctl, struct resp_value *reply)
{
    enum { STORED, DELIVERED, REPEATED }; /* The replies of WORKFLOW SIGNAL. */
    int64_t n = STORED;
    enum ctl_exit status = view_count(reply, &n);
    if (status != CTL_OK)
        return status;
    struct resp_value *run = workflow_peek(ctl, ctl->argv[1]);
    if (n == REPEATED)
        ctl_note("workflow '%s' has already received a signal with this ID, so nothing was sent", ctl->argv[1]);
    if (run != NULL && (n == STORED || (view_field(run, "ending") == NULL && !workflow_has_finished(run))))
        note_signal(ctl, run);
    resp_value_free(run);
    if (ctl->options->json && option_given(ctl->options, "id"))
        return ctl_print_json(json_pack("{s:b, s:b}", "delivered", n == DELIVERED, "repeated", n == REPEATED));
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "delivered", n == DELIVERED));
    puts(n == DELIVERED ? "delivered" : n == REPEATED ? "repeated" : "stored");
    return CTL_OK;
}

/* The nodes' logs record who made a decision about a run. */
static void audit_decision(const struct ctl *ctl, const char *decision)
{
    operator_sign(ctl->client);
    operator_audit(ctl->client, decision, ctl->argv[1]);
}

static enum ctl_exit prepare_skip(const struct ctl *ctl)
{
    audit_decision(ctl, "workflow skip");
    return read_value(ctl, 2, "RESULT");
}

static enum ctl_exit print_skipped(const struct ctl *ctl, struct resp_value *reply)
{
    int64_t n = 0;
    enum ctl_exit status = view_count(reply, &n);
    if (status != CTL_OK)
        return status;
    struct resp_value *run = workflow_peek(ctl, ctl->argv[1]);
    if (n == 0)
        ctl_say(CTL_NO, "workflow '%s' has no step to skip%s", ctl->argv[1],
                option_given(ctl->options, "step") ? " at that position"
                                                   : "; to end a sleep or a wait, give its position with --step");
    workflow_note_obstacle(ctl, run);
    resp_value_free(run);
    return n != 0 ? view_changed(ctl, true) : CTL_NO;
}

/* Says what must still happen before a run that is ending has finished. */
static void note_ending(const struct ctl *ctl, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step"), *map = step != NULL ? view_field(step, "map") : NULL;
    const char *name = ctl->argv[1];
    int64_t n_undo = option_given(ctl->options, "force") ? 0 : workflow_read_undos(ctl, run).n_left;
    if (workflow_in_state(step, "running"))
        ctl_note("workflow '%s' has not ended yet: its worker is still executing step '%s'", name,
                 view_text(step, "name"));
    if (workflow_in_state(step, "mapping") && map != NULL)
        ctl_note("workflow '%s' has not ended yet: jobs or child runs in queue '%s' must end first (%" PRId64
                 " left)%s",
                 name, view_text(map, "queue"), view_int(map, "open"),
                 option_given(ctl->options, "force") ? "" : ", which needs their workers");
    if (n_undo > 0)
        ctl_note("workflow '%s' has not ended yet: a worker must run its undo steps (%" PRId64 " left)", name, n_undo);
    workflow_note_resumer(ctl, run);
}

static enum ctl_exit prepare_cancel(const struct ctl *ctl)
{
    audit_decision(ctl, option_given(ctl->options, "force") ? "workflow cancel --force" : "workflow cancel");
    return CTL_OK;
}

static void report_omitted_undos(const struct ctl *ctl)
{
    if (option_given(ctl->options, "force"))
        ctl_note("workflow '%s' has ended without all of its undo steps; clean up by hand", ctl->argv[1]);
    else
        loss_report(CTL_NO, "workflow '%s' has ended without all of its undo steps; clean up by hand", ctl->argv[1]);
}

static enum ctl_exit print_canceled(const struct ctl *ctl, struct resp_value *reply)
{
    int64_t n = 0;
    enum ctl_exit status = view_count(reply, &n);
    if (status != CTL_OK)
        return status;
    struct resp_value *run = workflow_peek(ctl, ctl->argv[1]);
    bool is_ending = workflow_is_ending(run);
    if (n == 0)
        ctl_say(CTL_NO, "workflow '%s' %s", ctl->argv[1], is_ending ? "is already ending" : "has already finished");
    if (is_ending && !workflow_print_decision(ctl, run, stderr))
        note_ending(ctl, run);
    else if (n != 0 && workflow_has_finished(run) && workflow_read_undos(ctl, run).n_left > 0)
        report_omitted_undos(ctl);
    resp_value_free(run);
    return n != 0 ? view_changed(ctl, true) : CTL_NO;
}

// clang-format off
static const struct ctl_verb signal_verb = {
    .name = "signal", .usage = "NAME SIGNAL [PAYLOAD]", .args_min = 2, .args_max = 3, .run = action_run,
    .action = ACTION(.prepare = prepare_signal, .print = print_signaled,
                     .write = "WORKFLOW SIGNAL $1 $2 [KEEP $ttl] [ID $id] [PAYLOAD $VALUE] [TYPE $TYPE]"),
    .options = OPTIONS(
        OPTION_TTL("If the run does not exist, discard its signals unless it starts within TIME (default: 1d)."),
        {"id", "ID", .help = "Send nothing if the run has received a signal with this ID."},
        OPTION_TYPE_AND_JSON("the payload"),
        OPTION_NAMESPACE),
    .help = {
        .summary = "Send a signal to a run",
        .details = "Prints 'delivered' if a step was waiting for SIGNAL. Otherwise it prints 'stored', and a later "
                   "step can consume the signal, even if the run has not started yet. PAYLOAD becomes the result of "
                   "that step. If PAYLOAD is '-', it is read from standard input.\n"
                   "Use --id if the command may be repeated; it then prints 'repeated'. If nothing will resume the "
                   "run, a note on standard error says what to do.",
        .examples = "holdfast workflow signal deploy:v2 approved alice --id request-7\n"
                    "holdfast workflow signal deploy:v2 sized '{\"replicas\": 3}'",
        .exits = "0\tThe signal was delivered or stored, now or earlier.\n"
                 "5\tThe signal was rejected, or no step can consume it because the run is ending or has finished."}};

static const struct ctl_verb cancel_verb = {
    .name = "cancel", .usage = "NAME [--force]", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = prepare_cancel, .write = "WORKFLOW CANCEL $1 [FORCE $force]", .print = print_canceled),
    .options = OPTIONS(
        {"force", .help = "Omit the undo steps of the run and its child runs, and do not wait for work in progress."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Cancel a run",
        .details = "The worker loses the run, and the jobs and child runs of its map are canceled. Recorded steps "
                   "stay.\n"
                   "A run with undo steps first lets its running step and its active jobs finish. A worker then "
                   "executes the undo steps in reverse order. The command does not wait for that, but reports on "
                   "standard error what is left, or which decision the run needs. Use "
                   "'holdfast workflow wait' to wait.",
        .examples = "holdfast workflow cancel deploy:v2\n"
                    "holdfast workflow cancel deploy:v3 --force",
        .exits = "0\tThe run was canceled, or has begun to end.\n"
                 "1\tThe run does not exist, has already finished, or is already ending. Without --force, also if "
                 "it has ended without its undo steps."}};

static const struct ctl_verb skip_verb = {
    .name = "skip", .usage = "NAME [RESULT]", .args_min = 1, .args_max = 2, .run = action_run,
    .action = ACTION(.prepare = prepare_skip, .print = print_skipped,
                     .write = "WORKFLOW SKIP $1 [POSITION $step] [RESULT $VALUE] [TYPE $TYPE]"),
    .options = OPTIONS(
        {"step", "N", OPTION_INTEGER, 1, WORKFLOW_STEPS_MAX,
         .help = "Skip the step only if it has the position N. A run that has not stopped needs this option."},
        OPTION_TYPE_AND_JSON("RESULT"), OPTION_NAMESPACE),
    .help = {
        .summary = "Skip the current step of a run, and let the run continue",
        .details = "Use this command when you have finished an interrupted or failed step by hand, or to end a "
                   "sleep or a wait. The worker receives RESULT as the step's result. If RESULT is '-', it is read "
                   "from standard input. In a run that is ending, --step can also select any undo step that has not "
                   "begun.\n" HELP_RESUMING,
        .examples = "holdfast workflow skip deploy:v1 'migrated by hand'",
        .exits = "0\tThe step was skipped.\n"
                 "1\tThe run does not exist, or has no step to skip.\n"
                 "5\tThe cluster rejected the request, for example because a worker is executing the step."}};

static const struct ctl_verb delete_verb = {
    .name = "delete", .usage = "(NAME | --prefix TEXT [--state STATE]) [--force]",
    .args_max = 1, .run = delete_run,
    .options = OPTIONS(
        {"force", .help = "Delete the run even if it has started and not finished."},
        OPTION_DELETE_PREFIX,
        {"state", "STATE", .only_one = "--state or --dead", .help = "With --prefix, delete only the runs in STATE."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Delete a run with its steps and signals",
        .details = "Afterward, the same name starts a new run, which repeats all steps. Deleting an unfinished run "
                   "also cancels its job and the jobs of its map, and omits its undo steps. To stop a run and keep "
                   "its record, cancel it instead.",
        .examples = "holdfast workflow delete deploy:v2 --force\n"
                    "holdfast workflow delete --prefix billing: --state pending"}};

const struct ctl_command workflow_command = {
    .name = "workflow", .group = GROUP_JOBS, .run = job_run_verb, .args_min = 1, .args_max = INT_MAX,
    .has_json = true, .send = job_call_send,
    .verbs = VERBS(&workflow_start_verb, &signal_verb, &workflow_list_verb, &workflow_show_verb, &workflow_wait_verb,
                   &cancel_verb, &workflow_retry_verb, &skip_verb, &delete_verb),
    .help = {
        .summary = "Start, inspect, signal and repair the runs of workflows",
        .exits = "0\tSuccess.\n"
                 "1\tThe run does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
