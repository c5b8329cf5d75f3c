/* cmd_queue_work.c - `holdfast queue work`: takes a job, runs a command for it, reports the outcome, and again.
 * With --parallel, each worker is a process with its own guard and session, because the supervisor treats all
 * descendants of its process as one command. */
#include "node/cli/bridge/host.h"
#include "node/client/channel.h"
#include "node/cli/jobs/attempt.h"
#include "node/cli/jobs/queue.h"
#include "node/cli/process/gate.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/pool.h"
#include "node/cli/process/stop_request.h"
#include "store/codec/job_args.h"
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define TTL_MS_MIN 100
#define TTL_MS_MAX (24 * 3600 * 1000)
#define WATCH_PAUSE_MS 100 /* A shorter command needs no request to learn of a cancellation. */

/* The supervisor's timer resumes only this process. The worker as a whole stays paused until its guard is resumed. */
static void wait_while_guard_is_stopped(void)
{
    struct host guard;
    if (!host_open(&guard, getppid()))
        return;
    while (!stop_request_is_closing() && host_state(&guard) == PROCESS_STOPPED)
        channel_pause(JOB_WORKER_PAUSE_MS);
    host_close(&guard);
}

static enum ctl_exit run_job(struct job_worker *w, struct taken_job *job)
{
    struct execution e;
    job->watch = holdwatch_start(w->watcher, taken_job_ask_lost, job, WATCH_PAUSE_MS);
    if (job->watch == NULL) {
        attempt_release(w, job);
        return ctl_say(CTL_NOT_RUN, "cannot start a thread (see ulimit -u)");
    }
    taken_job_run(job, w->command, &e);
    if (e.supervisor.child.stop_signal != 0)
        stop_request_set(e.supervisor.child.stop_signal);
    if (e.supervisor.child.unguarded)
        stop_request_set(GUARD_GONE);
    child_unblock_signals();
    enum ctl_exit status = attempt_report(w, job, &e);
    holdwatch_stop(job->watch);
    w->n_left -= e.supervisor.was_started;
    if (e.supervisor.was_paused)
        wait_while_guard_is_stopped();
    execution_release(&e);
    return status;
}

/* After a long wait, an outage or a pause, the session may be close to its end, and the reply does not say when the
 * attempt began. A job whose time is in doubt goes back, which costs no attempt and renews the session. */
static enum ctl_exit work_on(struct job_worker *w, const struct resp_value *reply, int64_t sent_ms)
{
    struct client *client = w->ctl->client;
    int index = job_worker_queue_of(w, reply);
    if (index < 0)
        return ctl_surprised();
    struct taken_job job = {.queue = w->queues[index],
                            .client = client,
                            .session = client_session(client),
                            .ttl_ms = w->ttl_ms,
                            .grace_ms = w->grace_ms,
                            .gate = w->gate};
    if (!taken_job_read(&job, reply))
        return ctl_surprised();
    if (job.is_run) {
        attempt_release(w, &job);
        return ctl_say(CTL_REFUSED,
                       "queue '%s' belongs to a defined workflow, so no command was run; start the program that "
                       "defines the workflow",
                       job.queue);
    }
    bool has_neighbors = option_number(w->ctl->options, "parallel", 1) > 1;
    if (!gate_admit(w->gate, has_neighbors && taken_job_ask_crashed(&job))) {
        w->first = index;
        return attempt_release(w, &job);
    }
    w->first = (index + 1) % w->n_queues; /* A busy queue must not starve the others. */
    bool is_timed = job.timeout_ms == 0 || channel_now_ms() - sent_ms <= JOB_WORKER_LATE_MS;
    if (is_timed)
        job.timeout_at_ms = sent_ms + job.timeout_ms;
    bool is_usable =
        (is_timed || taken_job_ask_timeout(&job)) && client_session_left_ms(client, job.session) > w->ttl_ms / 2;
    child_block_signals();
    if (is_usable && !stop_request_is_closing())
        return run_job(w, &job);
    child_unblock_signals();
    return attempt_release(w, &job);
}

static enum ctl_exit work(struct job_worker *w)
{
    enum ctl_exit status = CTL_OK;
    bool is_empty = false;
    while (status == CTL_OK && !is_empty && w->n_left > 0 && gate_enter(w->gate)) {
        struct resp_value *reply = NULL;
        int64_t sent_ms = channel_now_ms();
        status = job_worker_take(w, &reply);
        is_empty = reply != NULL && reply->type == RESP_SIMPLE;
        if (reply != NULL && reply->type != RESP_NIL && !is_empty)
            status = work_on(w, reply, sent_ms);
        resp_value_free(reply);
        gate_leave(w->gate);
    }
    return status;
}

static enum ctl_exit run_worker(struct job_worker *w, int number)
{
    struct ctl own = *w->ctl;
    enum ctl_exit status = CTL_OK;
    stop_request_watch();
    if (!guard_begin_with_drain(w->drain_ms))
        return ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
    if (w->drain_ms > 0 && !child_has_terminal())
        setpgid(0, 0);      /* A SIGTERM to the process group must reach only the guard. */
    guard_survive(SIGUSR1); /* These two are meant for a command. */
    guard_survive(SIGUSR2);
    gate_join(w->gate, number);
    own.client = ctl_open(&own, (unsigned)w->ttl_ms, 0, &status);
    w->watcher = ctl_open(&own, 0, 0, &status);
    w->ctl = &own;
    if (status == CTL_OK)
        status = work(w);
    client_close(own.client);
    client_close(w->watcher);
    w->ctl = NULL;
    return status;
}

static enum ctl_exit check_arguments(const struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    int64_t ttl_ms = effective_ttl_ms(o), parallel = option_number(o, "parallel", 1);
    int n_queues = o->n_before - 2;
    if (n_queues < 1 || o->n_before == o->argc)
        return ctl_say(CTL_USAGE, "expected QUEUE, then '--' and the command; see 'holdfast help queue work'");
    if (n_queues > QUEUE_TAKE_ANY_MAX)
        return ctl_say(CTL_USAGE, "%d queues are too many for one worker (limit: %d)", n_queues, QUEUE_TAKE_ANY_MAX);
    if (ttl_ms < TTL_MS_MIN || ttl_ms > TTL_MS_MAX)
        return ctl_say(CTL_USAGE, "%s of %" PRId64 " ms is out of range: expected 100ms to 1d",
                       option_given(o, "ttl") ? "--ttl" : "HOLDFAST_SESSION_TTL", ttl_ms);
    if (parallel > POOL_MAX)
        return ctl_say(CTL_USAGE, "--parallel of %" PRId64 " is too high (limit: %d)", parallel, POOL_MAX);
    int error = child_find_program(o->argv[o->n_before]);
    if (error != 0)
        return ctl_say(error == ENOENT ? CTL_NOT_FOUND : CTL_NOT_RUN, "%s: %s", o->argv[o->n_before], strerror(error));
    return CTL_OK;
}

static enum ctl_exit cmd_queue_work(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    enum ctl_exit status = check_arguments(ctl);
    if (status != CTL_OK)
        return status;
    struct job_worker w = {
        .ctl = ctl, .queues = ctl->argv + 1, .n_queues = o->n_before - 2, .command = o->argv + o->n_before};
    for (int i = 1; i < w.n_queues; i++)
        w.queues[i] = namespace_name(w.queues[i]);
    w.ttl_ms = effective_ttl_ms(o);
    w.grace_ms = option_number(o, "grace", deadline_default_grace_ms(w.ttl_ms));
    w.drain_ms = option_number(o, "drain", 0);
    w.n_left = option_number(o, "stop-after", INT64_MAX);
    int64_t parallel = option_number(o, "parallel", 1);
    w.gate = gate_open((int)parallel);
    if (w.gate == NULL)
        return ctl_say(CTL_NOT_RUN, "cannot allocate shared memory: %s", strerror(errno));
    int number = parallel > 1 ? pool_begin((int)parallel) : 0;
    w.first = number % w.n_queues;
    w.n_left = w.n_left / parallel + (number < w.n_left % parallel);
    status = run_worker(&w, number);
    gate_close(w.gate);
    stop_request_obey();
    return status;
}

/* Another type could reject the result of a command that has succeeded. */
static bool is_text_type(const char *name)
{
    return text_is_one_of(name, (const char *const[]){"str", "raw", nullptr});
}

// clang-format off
const struct ctl_verb queue_work_verb = {
    .name = "work", .usage = "QUEUE... [OPTION...] -- COMMAND [ARGUMENT...]", .args_min = 2, .args_max = INT_MAX,
    .run = cmd_queue_work,
    .options = OPTIONS(
        OPTION_TTL("Set the session's TTL, from 100ms to 1d. The job of a worker that has vanished returns after "
                   "this time (default: HOLDFAST_SESSION_TTL, or 10 s)."),
        {"until-empty",
         .help = "Exit when no QUEUE has a waiting, delayed or active job (default: wait for more jobs)."},
        {"stop-after", "N", OPTION_INTEGER, 1, INT64_MAX,
         .help = "Exit after running COMMAND N times (default: no limit)."},
        {"parallel", "N", OPTION_INTEGER, 1, INT64_MAX,
         .help = "Run up to N commands at a time, at most 256 (default: 1)."},
        {"drain", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "On SIGTERM, take no more jobs, and let running commands finish for up to TIME before they get the "
                 "signal (default: 0)."},
        {"grace", "TIME", OPTION_DURATION,
         .help = "Wait at most TIME between SIGTERM and SIGKILL. Before a timeout or the end of the session, the "
                 "wait is at most a quarter of that timeout or TTL (default: a quarter of the TTL, at most 2 s)."},
        {"type", "TYPE", .is_valid = is_text_type, .expected = "str or raw",
         .help = "Store each result as str, or without a type as raw (default: json for a JSON object or array, and "
                 "otherwise raw)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Run a command for each job",
        .details = "Takes jobs from QUEUE, and runs COMMAND for each, without a shell. Up to 64 queues are served in "
                   "rotation. COMMAND receives the payload on standard input, and these variables:\n"
                   "HOLDFAST_JOB_QUEUE\tThe name of the job's queue, with its namespace.\n"
                   "HOLDFAST_JOB_ID\tThe job's ID.\n"
                   "HOLDFAST_JOB_TOKEN\tThe fencing token of this attempt.\n"
                   "HOLDFAST_JOB_ATTEMPT\tThe number of this attempt, from 1.\n"
                   "HOLDFAST_JOB_GROUP\tThe job's group, if it has one.\n"
                   "HOLDFAST_JOB_PAYLOAD\tThe payload, if it has at most 32 KiB and no NUL byte.\n"
                   "Exit status 0 completes the job, with the last 256 KiB of standard output as its result. Any "
                   "other status fails the attempt, with the last 2 KiB of standard error in the reason, and "
                   "the last 4 KiB as the trace in the job's history. All output is also passed on. "
                   "Processes that COMMAND leaves behind are stopped.\n"
                   "COMMAND and its descendants receive SIGTERM and then SIGKILL when the job is canceled, before "
                   "its timeout passes, and before the worker's session can expire. They are killed if the worker "
                   "is killed. This does not include processes that a service such as Docker or systemd started for "
                   "COMMAND.\n"
                   "If some processes cannot be stopped, as after sudo, the worker prints them, and starts no job "
                   "until they have ended. Workers that were started separately can still start the retry after the "
                   "job's timeout. A signal after that message ends the wait and the worker.\n"
                   "With --parallel, a job whose previous attempt was lost with its worker runs alone, so that a job "
                   "that crashes the whole worker cannot use up the attempts of other jobs.\n"
                   "The worker waits out elections and outages. On SIGTERM, SIGINT, SIGHUP or SIGQUIT, it forwards "
                   "the signal, and waits for COMMAND for the grace period. If COMMAND and its descendants ignore "
                   "the signal and exit in time, the exit status counts. Otherwise COMMAND may not have finished, "
                   "even if it exits with 0. The worker then releases the job without counting the attempt, but a "
                   "job with a single attempt becomes dead, so that it never runs twice.\n"
                   "With --drain, the first SIGTERM is not forwarded until the drain time is over or a second "
                   "SIGTERM arrives. Send it only to the process that you started; under systemd, set "
                   "KillMode=mixed. Allow 5 s more than the drain time before SIGKILL; with Docker's default of 10 s, "
                   "use at most --drain 5s.\n"
                   "If COMMAND cannot be executed, the worker releases the job and exits.",
        .timeout = "Report an outage after TIME, and keep retrying (default: 5 s).",
        .omits_output = true,
        .examples = "holdfast queue put words hello\n"
                    "holdfast queue work words --until-empty -- tr a-z A-Z\n"
                    "holdfast queue work mail sms --drain 25s --until-empty -- cat",
        .exits = "0\tThe worker reached --until-empty or --stop-after. Jobs may have failed.\n"
                 "5\tThe cluster rejected a request, or a job belongs to a defined workflow.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found.\n"
                 "128+N\tThe worker shut down because of signal N."}};
// clang-format on
