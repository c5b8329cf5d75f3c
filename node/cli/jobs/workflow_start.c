/* workflow_start.c - `holdfast workflow start`: creates the run of a defined workflow, and may wait for its outcome. */
#include "node/cli/base/json.h"
#include "node/cli/base/payload.h"
#include "node/cli/base/text.h"
#include "node/cli/jobs/workflow.h"
#include "node/client/leader_conn.h"
#include "store/codec/job_args.h"
#include <string.h>

static enum ctl_exit read_input(const struct ctl *ctl)
{
    if (ctl->argc < 4 && option_text(ctl->options, "type") != NULL)
        return ctl_say(CTL_USAGE, "--type and --json need an INPUT, which follows the ID");
    if (ctl->argc > 2 && ctl->argv[2][0] == '\0')
        ctl->argv[2] = NULL; /* The request omits an empty ID. */
    return ctl->argc > 3 ? payload_read_at_most(ctl, ctl->argv[3], JOB_PAYLOAD_BYTES_MAX, ctl->value) : CTL_OK;
}

/* A cluster at feature level 6 accepts the ID of a final run. */
static enum ctl_exit judge_existing(const struct ctl *ctl, const struct resp_value *run, const char *name)
{
    if (workflow_is_final(run))
        return workflow_refuse_final(ctl, run);
    ctl_note("workflow '%s' already exists%s%s, so nothing was started and its input is unchanged", name,
             run != nullptr ? " in state " : "", run != nullptr ? view_text(run, "state") : "");
    if (workflow_is_ending(run))
        return ctl_say(CTL_REFUSED, "workflow '%s' is ending, and cannot succeed; start a run with a new ID", name);
    return workflow_in_state(run, "stopped") ? CTL_NO : CTL_OK;
}

/* Success means that the run is done, or will continue. The user may lack the permission to read the run. */
static enum ctl_exit check_existing(const struct ctl *ctl, const char *name)
{
    struct resp_value *reply = nullptr;
    enum ctl_exit status = ctl_request_call(NEW_READ(ctl, "WORKFLOW GET %s BRIEF COUNT 1", name), &reply);
    if (status == CTL_OK && !leader_conn_reply_is(reply, "NOPERM"))
        status = job_call_check(&reply);
    if (status != CTL_OK)
        return status;
    const struct resp_value *run = view_pairs(reply) > 0 ? reply : nullptr;
    status = judge_existing(ctl, run, name);
    if (status == CTL_NO && option_given(ctl->options, "wait"))
        status = CTL_OK; /* The wait reports the outcome. */
    else
        workflow_note_obstacle(ctl, run);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit note_new(const struct ctl *ctl, const char *name)
{
    struct resp_value *run = workflow_peek(ctl, name);
    workflow_note_resumer(ctl, run);
    resp_value_free(run);
    return CTL_OK;
}

static enum ctl_exit print_name(const struct ctl *ctl, const struct resp_value *reply)
{
    const char *name = namespace_strip_text(view_text(reply, "name")), *id = view_text(reply, "id");
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:o, s:o, s:b}", "name", ctl_json_bytes(name, strlen(name)), "id",
                                        ctl_json_bytes(id, strlen(id)), "created", view_int(reply, "new") != 0));
    text_print_value(name, strlen(name));
    return CTL_OK;
}

static enum ctl_exit print_outcome(const struct ctl *ctl, const char *name)
{
    enum ctl_exit status = workflow_await(ctl, name, option_number(ctl->options, "wait", 0));
    if (status == CTL_TIMED_OUT)
        ctl_say(status, "workflow '%s' is not canceled; use 'holdfast workflow wait' to wait longer", name);
    return status;
}

static enum ctl_exit print_started(const struct ctl *ctl, struct resp_value *reply)
{
    const char *name = view_text(reply, "name");
    if (name[0] == '\0')
        return ctl_surprised();
    enum ctl_exit status = view_int(reply, "new") != 0 ? note_new(ctl, name) : check_existing(ctl, name);
    if (status != CTL_OK)
        return status;
    return option_given(ctl->options, "wait") ? print_outcome(ctl, name) : print_name(ctl, reply);
}

// clang-format off
const struct ctl_verb workflow_start_verb = {
    .name = "start", .usage = "WORKFLOW [ID [INPUT]] [OPTION...]", .args_min = 1, .args_max = 3, .run = action_run,
    .action = ACTION(.prepare = read_input, .print = print_started,
                     .write = "WORKFLOW CREATE $1 [ID $2] [KEEP $keep] [DELAY $delay] [DEADLINE $deadline] "
                              "[PRIORITY $priority] [GROUP $group] [INPUT $VALUE] [TYPE $TYPE] STRICT"),
    .options = OPTIONS(
        OPTION_TYPE_AND_JSON("the input"),
        {"delay", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Keep the run from workers for TIME (default: 0)."},
        {"deadline", "TIME", OPTION_DURATION,
         .help = "Fail and undo the run unless it has finished TIME after its delay (default: that of the workflow, "
                 "if any)."},
        {"priority", "N", OPTION_INTEGER, -JOB_PRIORITY_MAX, JOB_PRIORITY_MAX,
         .help = "Set the priority, from -1000000 to 1000000. Higher goes first (default: 0)."},
        {"group", "GROUP", .help = "Put the run's job into a group of the queue WORKFLOW."},
        {"keep", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Keep the run for TIME after it has finished (default: that of the workflow, or 30d)."},
        {"wait", "TIME", OPTION_DURATION,
         .help = "Wait at most TIME until the run has finished or stopped, and print its result instead of its name."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Start a run of a defined workflow, and print its name",
        .details = "The run is named WORKFLOW:ID, and a worker of the queue WORKFLOW executes it. If ID is omitted or "
                   "empty, the cluster generates one. The command is idempotent by ID: if the run exists, nothing "
                   "changes, even if INPUT differs. The command then fails if that run has stopped, is ending, "
                   "has failed or was canceled.\n"
                   "INPUT may have 512 KiB. If INPUT is '-', it is read from standard input. The workflow receives a "
                   "JSON object or array decoded.",
        .examples = "holdfast workflow start deploy v2 '{\"version\": \"v2\"}'\n"
                    "holdfast workflow start report --delay 1h\n"
                    "holdfast workflow start deploy v3 --wait 100ms || echo $?",
        .exits = "0\tThe run was started, is under way, or is done. With --wait, it is done.\n"
                 "1\tThe run has stopped. With --wait, also if it fails or is canceled meanwhile.\n"
                 "4\tThe outcome is unknown. The run was started once or not at all.\n"
                 "5\tThe run was rejected, for example because its ID has failed or its queue is full.\n"
                 "9\tThe time of --wait expired. The run continues."}};
// clang-format on
