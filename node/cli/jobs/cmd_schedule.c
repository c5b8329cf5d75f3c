/* cmd_schedule.c - the verbs of `holdfast schedule`, with their help. ctl->argv[1] is the name of the schedule. */
#include "node/cli/base/payload.h"
#include "node/cli/jobs/delete.h"
#include "node/cli/jobs/queue.h"
#include "node/cli/base/json.h"
#include "node/cli/base/show.h"
#include "node/cli/base/text.h"
#include "node/cli/jobs/resume.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <limits.h>

#define SET_ARGS_MAX 4

static enum ctl_exit prepare_set(const struct ctl *ctl)
{
    if (ctl->argc - 1 > SET_ARGS_MAX)
        return ctl_say(CTL_USAGE, "too many arguments; put CRON in quotes, as in '30 2 * * *'");
    ctl->argv[3] = namespace_name(ctl->argv[3]);
    const char *source = ctl->argc - 1 == SET_ARGS_MAX ? ctl->argv[SET_ARGS_MAX] : "";
    return payload_read_at_most(ctl, source, JOB_PAYLOAD_BYTES_MAX, ctl->value);
}

static void print_next(FILE *to, const struct resp_value *schedule)
{
    if (view_int(schedule, "paused") != 0)
        fputs("paused", to);
    else if (view_int(schedule, "stopped") != 0)
        fputs("stopped", to);
    else
        view_print(to, schedule, "next-at");
}

static void print_success(FILE *to, const struct resp_value *schedule)
{
    view_print(to, schedule, "succeeded-at");
    if (view_int(schedule, "overdue-at") != 0)
        fputs(" (overdue)", to);
}

static enum ctl_exit print_id(const struct ctl *ctl, struct resp_value *id)
{
    if (id->bytes == NULL)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:o}", "id", ctl_json_bytes(id->bytes, id->len)));
    text_print_value(id->bytes, id->len);
    return CTL_OK;
}

static enum ctl_exit read_period(const struct ctl *ctl)
{
    int64_t period_ms;
    if (!options_duration(ctl->argv[2], &period_ms))
        return ctl_say(CTL_USAGE, "invalid PERIOD '%s': expected " DURATION_FORMS ", but not 0", ctl->argv[2]);
    return action_set_value(ctl, "%" PRId64, period_ms);
}

/* It prints nothing for people, because cron mails all output. */
static enum ctl_exit print_due(const struct ctl *ctl, struct resp_value *reply)
{
    int64_t is_due = 0;
    enum ctl_exit status = view_count(reply, &is_due);
    if (status == CTL_OK && ctl->options->json)
        status = ctl_print_json(json_pack("{s:b}", "due", is_due != 0));
    return status == CTL_OK && is_due == 0 ? CTL_NO : status;
}

static enum ctl_exit print_now(const struct ctl *ctl, struct resp_value *now)
{
    if (now->type != RESP_INT)
        return ctl_surprised();
    if (ctl->options->json)
        return view_integer(ctl, "now_ms", now->n);
    puts(show_time(now->n).text);
    return CTL_OK;
}

// clang-format off
static const struct ctl_verb set_verb = {
    .name = "set", .usage = "NAME CRON QUEUE [PAYLOAD] [OPTION...]", .args_min = 3, .args_max = INT_MAX,
    .run = action_run,
    .action = ACTION(.prepare = prepare_set, .print = action_print_changed,
                     .write = "SCHEDULE SET $1 $2 $3 PAYLOAD $VALUE [TYPE $TYPE] [ZONE $zone] [MISSED $missed] "
                              "[NOOVERLAP $no-overlap] " WORDS_OF_JOB),
    .options = OPTIONS(
        OPTION_TYPE_AND_JSON("the payload"),
        OPTIONS_OF_JOB("Add each job to BATCH."),
        {"zone", "ZONE", .help = "Interpret CRON in a time zone such as Europe/Berlin (default: UTC)."},
        {"missed", "POLICY",
         .help = "Choose which slots still get a job if they are more than a minute late: 'last' for the latest, "
                 "'all' for the latest 100, or 'skip' for none (default: last)."},
        {"no-overlap", .help = "Skip a slot while the schedule's previous job has not finished."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Create a schedule, or replace its definition",
        .details = "The cluster puts one job into QUEUE for each slot, which is a time that CRON matches. CRON has "
                   "five fields, or six with leading seconds, or is a shorthand such as '@daily' or '@every 90s'. "
                   "PAYLOAD is the payload of each job (default: empty). If it is '-', it is read from standard "
                   "input.\n"
                   "Options that you omit return to their defaults. An unchanged definition changes nothing, so "
                   "every host can run the command. A paused schedule stays paused.",
        .examples = "holdfast schedule set nightly '30 2 * * *' reports sales --no-overlap\n"
                    "holdfast schedule set cleanup @hourly chores '{\"days\": 7}'",
        .exits = "0\tThe schedule has this definition.\n"
                 "5\tThe cluster rejected the definition, for example because CRON or the zone is invalid."}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PREFIX]", .args_max = 1, .run = job_call_list,
    .action = ACTION(
        .read = "SCHEDULE LIST", .none = "no schedules",
        .columns = COLUMNS({"schedule", "name"}, {"cron"}, {"zone"}, {"queue"}, {"next", .print = print_next},
                           {"last", "last-at"}, {"error", .width_max = 60, .is_whole_in_pipe = true},
                           {"succeeded", .print = print_success}, {"user"})),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "List the schedules with their next slots",
        .details = "PREFIX selects the schedules whose names start with it. SUCCEEDED is when a job of the "
                   "schedule was last completed. It is marked '(overdue)' after a whole period without a success. "
                   "ERROR is the reason why the schedule puts no job, such as a full queue or a removed user.",
        .examples = "holdfast schedule list"}};

static const struct ctl_verb show_verb = {
    .name = "show", .usage = "NAME", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(
        .read = "SCHEDULE GET $1", .print = action_print_map, .none = "no such schedule: '$1'",
        .fields = FIELDS("name", "cron", "zone", "queue", "payload", "type", "paused", "paused-by", "next-at", "error",
                         "last-at", "last-job", "succeeded-at", "overdue-at", "missed", "overlap", "delay", "priority",
                         "group", "batch", "attempts", "timeout", "total-put", "total-missed", "total-overlapped",
                         "skipped-at", "user")),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Show a schedule and count its slots",
        .examples = "holdfast schedule show nightly"}};

static const struct ctl_verb run_verb = {
    .name = "run", .usage = "NAME", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.write = "SCHEDULE RUN $1", .print = print_id),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Put a job of a schedule now, and print its ID",
        .details = "The job has the schedule's payload and options, but no delay. The slots do not move, and a paused "
                   "schedule stays paused. To wait for the job, pass its ID to 'holdfast queue wait'.",
        .examples = "holdfast schedule run cleanup",
        .exits = "0\tThe job was added.\n"
                 "1\tThe schedule does not exist.\n"
                 "5\tThe queue is full, or the schedule has --no-overlap and an unfinished job."}};

static const struct ctl_verb pause_verb = {
    .name = "pause", .usage = "NAME", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.write = "SCHEDULE PAUSE $1", .print = action_print_changed),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Stop putting the jobs of a schedule",
        .details = "Slots that pass during the pause get no job.",
        .examples = "holdfast schedule pause nightly"}};

static const struct ctl_verb resume_verb = {
    .name = "resume", .usage = "NAME | --all [--except NAME...]", .args_max = INT_MAX, .run = resume_run,
    .action = ACTION(.write = "SCHEDULE RESUME $1", .print = action_print_changed),
    .options = OPTIONS_RESUME,
    .help = {
        .summary = "Continue a paused schedule, or take over a stopped one",
        .details = "A schedule is stopped while its user is removed, disabled or not permitted to set it. Resuming it "
                   "by name makes you its user. --all takes none over, and exits with status 1 if it finds one.",
        .examples = "holdfast schedule resume nightly"}};

static const struct ctl_verb delete_verb = {
    .name = "delete", .usage = "(NAME | --prefix TEXT)", .args_max = 1, .run = delete_run,
    .options = OPTIONS(OPTION_DELETE_PREFIX, OPTION_NAMESPACE),
    .help = {
        .summary = "Delete a schedule",
        .details = "Jobs that the schedule has put stay in their queue.",
        .examples = "holdfast schedule delete cleanup\n"
                    "holdfast schedule delete --prefix billing:"}};

static const struct ctl_verb due_verb = {
    .name = "due", .usage = "NAME PERIOD", .args_min = 2, .args_max = 2, .run = action_run,
    .action = ACTION(.prepare = read_period, .write = "SCHEDULE DUE $1 $VALUE [EARLY $early]", .print = print_due),
    .options = OPTIONS(
        {"early", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Begin each aligned period TIME sooner (default: 30 s, or half the period if that is less)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Succeed for one caller in each period",
        .details = "Use this command when crontab starts the same task on several hosts. It needs no schedule, and "
                   "prints only errors. PERIOD is a TIME: the interval of the crontab line. The line can have any "
                   "time of day, and daylight saving time neither skips nor repeats the task. For a caller that "
                   "polls, periods are aligned to the cluster's Unix time.\n"
                   "No other host repeats the task if the caller crashes. For retries, use 'holdfast schedule set' "
                   "with 'holdfast queue work'.",
        .examples = "holdfast schedule due report 1h && echo 'run the report'",
        .exits = "0\tThe task is due, and this caller must run it.\n"
                 "1\tThe task is not due, because an earlier call has claimed this period.\n"
                 "3\tThe cluster is unavailable. The period was not claimed.\n"
                 "4\tThe outcome is unknown. If this call has claimed the period, no host runs the task."}};

static const struct ctl_verb now_verb = {
    .name = "now", .usage = "", .run = action_run,
    .action = ACTION(.read = "SCHEDULE NOW", .print = print_now),
    .help = {
        .summary = "Print the cluster's time",
        .details = "Schedules use this clock. JSON output has it as a Unix time in ms.",
        .examples = "holdfast schedule now"}};

const struct ctl_command schedule_command = {
    .name = "schedule", .group = GROUP_JOBS, .run = job_run_verb, .args_min = 1, .args_max = INT_MAX,
    .has_json = true, .send = job_call_send,
    .verbs = VERBS(&set_verb, &list_verb, &show_verb, &run_verb, &pause_verb, &resume_verb, &delete_verb, &due_verb,
                   &now_verb),
    .help = {
        .summary = "Put jobs on a cron schedule, or run a task once per period",
        .exits = "0\tSuccess.\n"
                 "1\tThe schedule does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
