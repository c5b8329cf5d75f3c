/* cmd_workflow.c - the verbs of `holdfast workflow`, with their help. ctl->argv[1] is the name of the run. */
#include "node/cli/base/payload.h"
#include "node/cli/jobs/delete.h"
#include "node/cli/jobs/workflow.h"
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

/* ---- Reading ---- */

static void print_last_step(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (step == NULL) {
        fputc('-', to);
        return;
    }
    workflow_print_step_name(to, step);
    fputs(" (", to);
    view_print(to, step, "state");
    fputc(')', to);
}

/* Returns false if no lock or step blocks the run. */
static bool print_obstacle(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (view_field(run, "awaited-lock") != NULL) {
        fputs("lock ", to);
        view_print(to, run, "awaited-lock");
        fputs(view_int(run, "deadlock") != 0 ? " (deadlock)" : "", to);
    } else if (workflow_in_state(step, "waiting")) {
        fputs("signal ", to);
        view_print(to, step, "name");
    } else if (workflow_in_state(step, "sleeping") || workflow_in_state(step, "backoff")) {
        view_print(to, step, "due-in");
        fputs(workflow_in_state(step, "sleeping") ? " of sleep" : " of backoff", to);
    } else if (workflow_in_state(step, "mapping") && view_field(step, "map") != NULL) {
        const struct resp_value *map = view_field(step, "map");
        fprintf(to, "%" PRId64 " of %" PRId64 " items", view_int(map, "pending") + view_int(map, "open"),
                view_int(map, "size"));
    } else {
        return false;
    }
    return true;
}

static void print_waits_for(FILE *to, const struct resp_value *run)
{
    enum workflow_resumer resumer = workflow_known_resumer(run);
    bool is_idle = workflow_in_state(run, "idle");
    if (workflow_has_finished(run))
        fputc('-', to);
    else if (workflow_in_state(run, "pending"))
        fputs("its start", to);
    else if (workflow_in_state(run, "stopped"))
        fputs(workflow_has_bug(run) ? "corrected code" : "a decision", to);
    else if (is_idle && resumer == RESUMER_DEAD_JOB)
        fputs("a retry of its job", to);
    else if (is_idle && resumer == RESUMER_LOST_JOB)
        fputs("a new job", to);
    else if (workflow_needs_code(run))
        fputs("matching code", to);
    else if (!print_obstacle(to, run))
        fputs(!is_idle ? "-" : resumer == RESUMER_PROGRAM ? "its program" : "a worker", to);
}

static void print_state(FILE *to, const struct resp_value *run)
{
    view_print(to, run, "state");
    if (view_field(run, "ending") != NULL)
        fputs(" (ending)", to);
}

/* RECENT accepts no PREFIX, so another listing checks the permission, and other namespaces are skipped here. */
static enum ctl_exit print_recent_in_namespace(const struct ctl *ctl, struct view_table *table)
{
    struct resp_value *reply = NULL;
    enum ctl_exit status =
        ctl_request_ask(NEW_READ(ctl, "WORKFLOW LIST PREFIX %s COUNT 1", namespace_prefix()), &reply);
    resp_value_free(reply);
    if (status != CTL_OK)
        return status;
    int64_t cursor = 0, n_left = JOB_CALL_PAGE;
    do {
        const struct ctl_request *list =
            NEW_READ(ctl, "WORKFLOW LIST [STATE $state] RECENT COUNT %d CURSOR %" PRId64, JOB_CALL_PAGE, cursor);
        struct resp_value *page;
        if ((status = job_call_send(list, &page)) != CTL_OK)
            return status;
        status = job_call_is_page(page) ? CTL_OK : ctl_surprised();
        for (int64_t i = 0; status == CTL_OK && n_left > 0 && i < page->parts[1].n; i++) {
            const struct resp_value *run = &page->parts[1].parts[i];
            if (!bytes_begin(bytes_of_text(view_text(run, "name")), namespace_prefix()))
                continue;
            status = view_rows(ctl, table, run, 1);
            n_left--;
        }
        cursor = status == CTL_OK ? page->parts[0].n : 0;
        resp_value_free(page);
    } while (cursor != 0 && n_left > 0);
    return status;
}

static enum ctl_exit workflow_list(struct ctl *ctl)
{
    bool is_recent = option_given(ctl->options, "recent");
    if (is_recent && ctl->argc > 1)
        return ctl_say(CTL_USAGE, "--recent cannot be used with a PREFIX");
    if (!is_recent || namespace_prefix()[0] == '\0')
        return job_call_list(ctl);
    struct view_table table = {.columns = ctl->action->columns};
    return view_end(ctl, &table, print_recent_in_namespace(ctl, &table), ctl->action->none);
}

static enum ctl_exit workflow_wait(struct ctl *ctl)
{
    struct resp_value *run = NULL;
    enum ctl_exit status = job_call_wait(NEW_READ(ctl, "WORKFLOW WAIT $1"), "workflow", ctl->argv[1], &run);
    if (status != CTL_OK)
        return status;
    status = workflow_print_outcome(ctl, run, ctl->argv[1]);
    resp_value_free(run);
    return status;
}

/* ---- Changing ---- */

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
        ctl_say(CTL_OK, "workflow '%s' has not started; check the name if that is unexpected", name);
    else if (view_field(run, "ending") != NULL)
        ctl_say(CTL_OK, "workflow '%s' is ending, so no step will consume the signal", name);
    else if (workflow_in_state(run, "failed") && workflow_survey(ctl, run).is_undone)
        ctl_say(CTL_OK, "workflow '%s' has failed and been undone; send the signal after 'holdfast workflow retry'",
                name);
    else if (workflow_in_state(run, "failed") || workflow_in_state(run, "stopped"))
        ctl_say(CTL_OK, "nothing will resume workflow '%s': it has %s; see 'holdfast workflow show'", name,
                view_text(run, "state"));
    else
        workflow_note_resumer(ctl, run);
    if (workflow_needs_code(run))
        ctl_say(CTL_OK, "workflow '%s' waits for a worker with matching code; see 'holdfast workflow show'", name);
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
        ctl_say(CTL_OK, "workflow '%s' has already received a signal with this ID, so nothing was sent", ctl->argv[1]);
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
                workflow_is_strict(run) ? "; to end a sleep or a wait, give its position with --step" : "");
    else
        workflow_note_resumer(ctl, run);
    resp_value_free(run);
    return n != 0 ? view_changed(ctl, true) : CTL_NO;
}

/* Says what must still happen before a run that is ending has finished. */
static void note_ending(const struct ctl *ctl, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step"), *map = step != NULL ? view_field(step, "map") : NULL;
    const char *name = ctl->argv[1];
    int64_t n_undo = option_given(ctl->options, "force") ? 0 : workflow_survey(ctl, run).n_undo_left;
    if (workflow_in_state(step, "running"))
        ctl_say(CTL_OK, "workflow '%s' has not ended yet: its worker is still executing step '%s'", name,
                view_text(step, "name"));
    if (workflow_in_state(step, "mapping") && map != NULL)
        ctl_say(CTL_OK,
                "workflow '%s' has not ended yet: jobs or child runs in queue '%s' must end first (%" PRId64 " left)%s",
                name, view_text(map, "queue"), view_int(map, "open"),
                option_given(ctl->options, "force") ? "" : ", which needs their workers");
    if (n_undo > 0 && !workflow_in_state(run, "stopped"))
        ctl_say(CTL_OK,
                "workflow '%s' has not ended yet: a worker must run its undo steps (%" PRId64
                " left); --force omits them",
                name, n_undo);
    if (workflow_in_state(run, "stopped"))
        ctl_say(CTL_OK, "workflow '%s' has stopped and needs a decision; see 'holdfast workflow show'", name);
    workflow_note_resumer(ctl, run);
}

static enum ctl_exit prepare_cancel(const struct ctl *ctl)
{
    audit_decision(ctl, option_given(ctl->options, "force") ? "workflow cancel --force" : "workflow cancel");
    return CTL_OK;
}

static enum ctl_exit print_canceled(const struct ctl *ctl, struct resp_value *reply)
{
    int64_t n = 0;
    enum ctl_exit status = view_count(reply, &n);
    if (status != CTL_OK)
        return status;
    struct resp_value *run = workflow_peek(ctl, ctl->argv[1]);
    bool is_ending = run != NULL && view_field(run, "ending") != NULL;
    if (n == 0)
        ctl_say(CTL_NO, "workflow '%s' %s", ctl->argv[1], is_ending ? "is already ending" : "has already finished");
    if (is_ending)
        note_ending(ctl, run);
    else if (n != 0 && workflow_has_finished(run) && workflow_survey(ctl, run).n_undo_left > 0)
        ctl_say(CTL_OK, "workflow '%s' has ended without all of its undo steps; clean up by hand", ctl->argv[1]);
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
                 "5\tThe cluster rejected the signal, for example because the run is done or canceled."}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PREFIX] [--state STATE]", .args_max = 1, .run = workflow_list,
    .action = ACTION(
        .read = "WORKFLOW LIST [STATE $state] [RECENT $recent]", .none = "no workflows",
        .columns = COLUMNS({"workflow", "name"}, {"state", .print = print_state}, {"steps", "step-count"},
                           {"last step", .print = print_last_step}, {"changed", "changed-at"},
                           {"error", .width_max = 60, .is_whole_in_pipe = true},
                           {"waits for", .print = print_waits_for}, {"locks"}, {"user"})),
    .options = OPTIONS(
        {"state", "STATE", .only_one = "--state or --dead",
         .help = "Select the runs that are pending, running, idle, stopped, done, failed or canceled."},
        {"recent", .help = "List up to 1000 runs that changed most recently, newest first."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "List the runs, and what each waits for",
        .details = "Runs are ordered by name. PREFIX selects those whose names start with it.",
        .examples = "holdfast workflow list deploy:\n"
                    "holdfast workflow list --state stopped"}};

static const struct ctl_verb wait_verb = {
    .name = "wait", .usage = "NAME", .args_min = 1, .args_max = 1, .run = workflow_wait,
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Wait until a run has finished or stopped, and print its result",
        .details = "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                   "failovers and outages.",
        .timeout = "Wait at most TIME (default: no limit).",
        .examples = "holdfast workflow wait deploy:v2 --timeout 100ms || echo $?",
        .exits = "0\tThe run is done.\n"
                 "1\tThe run has failed or stopped, was canceled, or does not exist.\n"
                 "9\tThe timeout expired."}};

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
                   "standard error what is left. Use 'holdfast workflow wait' to wait.",
        .examples = "holdfast workflow cancel deploy:v2\n"
                    "holdfast workflow cancel deploy:v3 --force",
        .exits = "0\tThe run was canceled, or has begun to end.\n"
                 "1\tThe run does not exist, has already finished, or is already ending."}};

static const struct ctl_verb skip_verb = {
    .name = "skip", .usage = "NAME [RESULT]", .args_min = 1, .args_max = 2, .run = action_run,
    .action = ACTION(.prepare = prepare_skip, .print = print_skipped,
                     .write = "WORKFLOW SKIP $1 [POSITION $step] [RESULT $VALUE] [TYPE $TYPE]"),
    .options = OPTIONS(
        {"step", "N", OPTION_INTEGER, 1, WORKFLOW_STEPS_MAX,
         .help = "Skip the step only if it has the position N. A strict run that has not stopped needs this option."},
        OPTION_TYPE_AND_JSON("RESULT"), OPTION_NAMESPACE),
    .help = {
        .summary = "Skip the current step of a run, and let the run continue",
        .details = "Use this command when you have finished an interrupted or failed step by hand, or to end a "
                   "sleep or a wait. The worker receives RESULT as the step's result. If RESULT is '-', it is read "
                   "from standard input.\n" HELP_RESUMING,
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
    .verbs = VERBS(&workflow_start_verb, &signal_verb, &list_verb, &workflow_show_verb, &wait_verb, &cancel_verb,
                   &workflow_retry_verb, &skip_verb, &delete_verb),
    .help = {
        .summary = "Start, inspect, signal and repair the runs of workflows",
        .exits = "0\tSuccess.\n"
                 "1\tThe run does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
