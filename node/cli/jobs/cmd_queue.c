/* cmd_queue.c - the verbs of `holdfast queue`, with their help. The longer verbs have files of their own. */
#include "node/cli/base/payload.h"
#include "node/cli/jobs/queue.h"
#include <limits.h>

#define OPTION_SELECTS_JOBS (OPTION_STATE | OPTION_DEAD | OPTION_BATCH)
#define HELP_SELECTION                                                                                                 \
    "The command first selects the jobs, and then changes them one at a time, so it is not atomic. It prints the "     \
    "number of jobs that it changed."
#define EXITS_OF_CHANGE                                                                                                \
    "0\tSuccess, even if the options selected no job.\n"                                                               \
    "1\tThe queue or batch does not exist, or a job that was named is missing or in another state."

static enum ctl_exit queue_list(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"queue", "name"}, {"waiting"},  {"delayed"}, {"active"}, {"done"},
        {"dead"},          {"canceled"}, {"oldest"},  {"paused"}, {NULL},
    };
    struct job_call call;
    job_call_init(&call, "QUEUE", "LIST", NULL);
    return job_call_list(ctl, &call, columns, "no queues");
}

/* A job with QUEUE GET, or a batch with QUEUE BATCH. */
static enum ctl_exit show_part(const struct ctl *ctl, const char *subcommand, const char *kind, const char *name,
                               const char *const *fields)
{
    struct job_call call;
    job_call_init(&call, "QUEUE", subcommand, ctl->argv[1]);
    job_call_text(&call, name);
    return job_call_show(ctl, &call, kind, name, fields);
}

static enum ctl_exit queue_show(struct ctl *ctl)
{
    static const char *const of_queue[] = {"name",       "paused",       "waiting",    "delayed", "active",
                                           "done",       "dead",         "canceled",   "oldest",  "total-put",
                                           "total-done", "total-failed", "total-dead", NULL};
    static const char *const of_job[] = {"id",     "state",      "payload",    "type",        "result",
                                         "error",  "progress",   "attempt",    "attempts",    "priority",
                                         "group",  "batch",      "timeout",    "worker",      "token",
                                         "due-in", "created-at", "started-at", "finished-at", NULL};
    static const char *const of_batch[] = {"total", "pending", "done", "dead", "canceled", NULL};
    const char *batch = ctl->options->batch;
    if (batch != NULL && ctl->argc > 2)
        return ctl_say(CTL_USAGE, "give a job ID or --batch, but not both");
    if (batch != NULL)
        return show_part(ctl, "BATCH", "batch", batch, of_batch);
    return ctl->argc > 2 ? show_part(ctl, "GET", "job", ctl->argv[2], of_job) : queue_print_info(ctl, of_queue);
}

static enum ctl_exit queue_delete(struct ctl *ctl)
{
    return job_call_delete(ctl, "queue");
}

// clang-format off
const struct ctl_verb queue_verbs[] = {
    {"put", "QUEUE PAYLOAD [OPTION...]\nQUEUE --lines [OPTION...]", 1, 2, queue_put,
     OPTION_OF_JOBS | OPTION_ID | OPTION_LINES, .help = {
         .summary = "Add a job to a queue and print its ID",
         .details = "Creates the queue if it does not exist. If PAYLOAD is '-', the payload is read from standard "
                    "input, byte for byte. A payload may have 512 KiB. With --json, a Lua worker receives it as a "
                    "table. Without --type, a Lua worker infers the type from the text, as for a key.\n"
                    "With --lines, the entire input is read and validated first. The jobs are then added in order, "
                    "in atomic requests of up to 1000 jobs or about 4 MiB.\n"
                    "A failover does not duplicate a job. Use --id if the command itself may be repeated. "
                    "--timeout limits this command; the time limit of the job is --job-timeout.",
         .notes = {{OPTION_TYPE, HELP_PAYLOAD_TYPE},
                   {OPTION_BATCH, "Add the job to a batch, for which 'holdfast queue wait' can wait."}},
         .examples = "holdfast queue put mail alice@example.com\n"
                     "holdfast queue put mail '{\"to\": \"bob\"}' --json --priority 5\n"
                     "holdfast queue put reminders call --id r1 --delay 1h\n"
                     "printf '%s\\n' a b c | holdfast queue put thumbnails --lines --batch album-7",
         .exits = "0\tThe job was added, or a job with the same --id exists.\n"
                  "4\tThe outcome is unknown. The job was added once or not at all.\n"
                  "5\tThe cluster rejected the job, for example because the queue is full.\n"
                  "8\tA line of the input is too long or not valid for --type. No job was added."}},
    {"work", "QUEUE [OPTION...] -- COMMAND [ARGUMENT...]", 2, INT_MAX, cmd_queue_work,
     OPTION_UNTIL_EMPTY | OPTION_STOP_AFTER | OPTION_PARALLEL | OPTION_GRACE | OPTION_TTL, .help = {
         .summary = "Run a command for each job",
         .details = "Takes jobs from QUEUE, and runs COMMAND for each, without a shell. COMMAND receives the payload "
                    "on standard input, and these variables:\n"
                    "HOLDFAST_JOB_QUEUE\tThe name of the queue.\n"
                    "HOLDFAST_JOB_ID\tThe job's ID.\n"
                    "HOLDFAST_JOB_TOKEN\tThe fencing token of this attempt.\n"
                    "HOLDFAST_JOB_ATTEMPT\tThe number of this attempt, from 1.\n"
                    "HOLDFAST_JOB_GROUP\tThe job's group, if it has one.\n"
                    "HOLDFAST_JOB_PAYLOAD\tThe payload, if it has at most 32 KiB and no NUL byte.\n"
                    "Exit status 0 completes the job, with the last 256 KiB of standard output as its result. Any "
                    "other status fails the attempt, with the last 2 KiB of standard error in the reason. All output "
                    "is also passed on. Processes that COMMAND leaves behind are stopped.\n"
                    "COMMAND and its descendants receive SIGTERM and then SIGKILL when the job is canceled, before "
                    "its timeout passes, and before the worker's session can expire. They are killed if the worker is "
                    "killed. This does not include processes that run as another user, or that a service such as "
                    "Docker or systemd started for COMMAND.\n"
                    "The worker waits out elections and outages. On SIGTERM, SIGINT, SIGHUP or SIGQUIT, it forwards "
                    "the signal, waits for COMMAND for the grace period, and releases the job without counting the "
                    "attempt. If COMMAND cannot be executed, the worker releases the job and exits.",
         .notes = {{OPTION_TTL, "Set the session's TTL, from 100ms to 1d. The job of a worker that has vanished "
                                "returns after this time (default: 10 s)."},
                   {OPTION_GRACE, "Wait at most TIME between SIGTERM and SIGKILL. Before a timeout or the end of the "
                                  "session, the wait is at most a quarter of that timeout or TTL (default: a quarter "
                                  "of the TTL, at most 2 s)."},
                   {OPTION_TIMEOUT, "Report an outage after TIME, and keep retrying (default: 5 s)."},
                   {OPTION_OUTPUT, NULL}},
         .examples = "holdfast queue put words hello\n"
                     "holdfast queue work words --until-empty -- tr a-z A-Z",
         .exits = "0\tThe worker reached --until-empty or --stop-after. Jobs may have failed.\n"
                  "5\tThe cluster rejected a request. The message gives the reason.\n"
                  "126\tCOMMAND could not be executed.\n"
                  "127\tCOMMAND was not found.\n"
                  "128+N\tThe worker shut down because of signal N."}},
    {"list", "[PREFIX]", 0, 1, queue_list, .help = {
         .summary = "List the queues with their numbers of jobs",
         .details = "PREFIX selects the queues whose names start with it. OLDEST is how long the oldest waiting job "
                    "has been waiting.",
         .examples = "holdfast queue list"}},
    {"show", "QUEUE [ID]\nQUEUE --batch BATCH", 1, 2, queue_show, OPTION_BATCH, .help = {
         .summary = "Show a queue, a job or a batch",
         .details = "For a job, 'attempt' counts the attempts that have begun, and 'error' is the reason of the latest "
                    "failure. 'due-in' is the time until a delayed job can be taken or an active job times out.",
         .notes = {{OPTION_BATCH, "Show the numbers of jobs in BATCH."}},
         .examples = "holdfast queue show mail\n"
                     "holdfast queue show reminders r1\n"
                     "holdfast queue show thumbnails --batch album-7"}},
    {"jobs", "QUEUE [--state STATE] [--batch BATCH]", 1, 1, queue_jobs, OPTION_SELECTS_JOBS, .help = {
         .summary = "List jobs with their results or errors",
         .details = "With --dead, this is the dead-letter list. The table shortens long values; JSON output has them "
                    "in full. A job whose state changes during the listing may appear twice or not at all.",
         .examples = "holdfast queue jobs mail\n"
                     "holdfast queue jobs mail --dead\n"
                     "holdfast queue jobs thumbnails --batch album-7 --output json"}},
    {"wait", "QUEUE ID\nQUEUE --batch BATCH", 1, 2, queue_wait, OPTION_BATCH, .help = {
         .summary = "Wait for a job or a batch, and print the results",
         .details = "For a job, the command prints its result. For a batch, it lists the jobs that retention has not "
                    "removed yet, with their results or errors. Put all jobs of a batch before you wait.\n"
                    "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                    "failovers and outages.",
         .notes = {{OPTION_BATCH, "Wait until all jobs of BATCH have finished."},
                   {OPTION_TIMEOUT, "Wait at most TIME (default: no limit)."}},
         .examples = "holdfast queue wait thumbnails --batch album-7 --timeout 100ms || echo $?\n"
                     "holdfast queue wait reminders r1 --timeout 100ms || echo $?",
         .exits = "0\tThe job, or every job of the batch, is done.\n"
                  "1\tA job is dead or canceled, or the job or batch does not exist.\n"
                  "9\tThe timeout expired."}},
    {"retry", "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", 1, INT_MAX, queue_retry, OPTION_SELECTS_JOBS,
     .help = {
         .summary = "Make dead, canceled or delayed jobs available now",
         .details = "A dead or canceled job gets all its attempts again. A delayed job skips the rest of its delay. A "
                    "job that is done never runs again.\n" HELP_SELECTION,
         .notes = {{OPTION_STATE, "Select the jobs that are dead, canceled or delayed."}},
         .examples = "holdfast queue retry reminders r1\n"
                     "holdfast queue retry mail --dead",
         .exits = EXITS_OF_CHANGE}},
    {"cancel", "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", 1, INT_MAX, queue_cancel,
     OPTION_STATE | OPTION_BATCH, .help = {
         .summary = "Cancel jobs that have not finished",
         .details = "The worker of an active job can no longer complete it.\n" HELP_SELECTION,
         .notes = {{OPTION_STATE, "Select the jobs that are waiting, delayed or active."}},
         .examples = "holdfast queue cancel reminders r1\n"
                     "holdfast queue cancel thumbnails --batch album-7",
         .exits = EXITS_OF_CHANGE}},
    {"remove", "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", 1, INT_MAX, queue_remove, OPTION_SELECTS_JOBS,
     .help = {
         .summary = "Remove finished jobs, so that their IDs can be used again",
         .details = HELP_SELECTION,
         .notes = {{OPTION_STATE, "Select the jobs that are done, dead or canceled."}},
         .examples = "holdfast queue remove reminders r1\n"
                     "holdfast queue remove mail --dead",
         .exits = EXITS_OF_CHANGE}},
    {"pause", "QUEUE", 1, 1, queue_pause, .help = {
         .summary = "Stop handing out the jobs of a queue",
         .details = "Active jobs continue, and jobs can still be put. The queue must exist; 'holdfast queue config' "
                    "can create it.",
         .examples = "holdfast queue pause mail"}},
    {"resume", "QUEUE", 1, 1, queue_resume, .help = {
         .summary = "Resume a paused queue",
         .examples = "holdfast queue resume mail"}},
    {"config", "QUEUE [SETTING=VALUE...]", 1, INT_MAX, queue_config, .help = {
         .summary = "Show or change the settings of a queue",
         .details = "Changes the given settings atomically, and then prints all settings. A change creates the queue "
                    "if it does not exist, and also applies to jobs that were put earlier. The settings are:\n"
                    "attempts=N\tAttempts before a job is dead (default: 3).\n"
                    "backoff=TIME\tDelay after the first failure, which doubles with each further one (default: 1 s).\n"
                    "max-backoff=TIME\tThe longest delay, even if backoff is longer (default: 5m).\n"
                    "timeout=TIME\tTime limit of each attempt (default: 0, no limit).\n"
                    "per-group=N\tActive jobs in each group (default: 1).\n"
                    "concurrency=N\tActive jobs in the queue (default and limit: 20000).\n"
                    "max-jobs=N\tUnfinished jobs (default: 1000000).\n"
                    "keep=TIME\tHow long done and canceled jobs are kept (default: 1d).\n"
                    "keep-count=N\tHow many done jobs, and how many canceled jobs, are kept (default: 100000).\n"
                    "keep-dead=TIME\tHow long dead jobs are kept (default: 30d).\n"
                    "keep-dead-count=N\tHow many dead jobs are kept (default: 100000).",
         .examples = "holdfast queue config mail attempts=5 timeout=10m\n"
                     "holdfast queue config mail"}},
    {"delete", "QUEUE [--force]", 1, 1, queue_delete, OPTION_FORCE, .help = {
         .summary = "Delete a queue with its jobs and settings",
         .notes = {{OPTION_FORCE, "Delete the queue even if it has unfinished jobs."}},
         .examples = "holdfast queue delete mail --force"}},
    {NULL},
};
// clang-format on

enum ctl_exit cmd_queue(struct ctl *ctl)
{
    return ctl_run_verb(ctl, "queue", queue_verbs);
}
