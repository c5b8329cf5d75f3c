/* cmd_queue_work.c - `holdfast queue work`: takes a job, runs a command for it, reports the outcome, and again.
 * A write without a reply is repeated under the same serial number until it gets one, so no job is taken or finished
 * twice, and the worker never holds a job that it does not know. With --parallel, each worker is a process with its own
 * guard and session, because the supervisor treats all descendants of its process as one command. */
#include "node/cli/bridge/host.h"
#include "node/client/channel.h"
#include "node/client/codes.h"
#include "node/client/leader_conn.h"
#include "node/cli/jobs/job_call.h"
#include "node/cli/jobs/taken_job.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/pool.h"
#include "node/cli/process/stop_request.h"
#include "store/codec/job_args.h"
#include "node/cli/jobs/queue.h"
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TTL_MS_DEFAULT 10000
#define TTL_MS_MIN 100
#define TTL_MS_MAX (24 * 3600 * 1000)
#define TAKE_WAIT_MS 10000
#define RETRY_PAUSE_MS 100
#define OUTAGE_WAIT_MS 30000 /* Then the worker turns to other jobs, which may need no space. */
#define WATCH_PAUSE_MS 100   /* A shorter command needs no request to learn of a cancellation. */
#define LATE_MS 50           /* After a slower take, the cluster is asked when the attempt times out. */

struct worker {
    struct ctl *ctl;        /* Its client holds the jobs. */
    struct client *watcher; /* Waits for the loss of the current job. */
    const char *queue;
    char **command;
    int64_t ttl_ms, grace_ms;
    int64_t n_left;     /* Commands still to run. */
    bool is_unanswered; /* The last write got no reply. */
    bool is_cut_off;    /* An outage has been reported, and has not ended. */
};

/* ---- Requests ---- */

static int write_once(struct worker *w, unsigned wait_ms, const struct client_request *r, struct resp_value **ret)
{
    if (w->is_unanswered)
        client_repeat_write(w->ctl->client);
    int rc = client_call_wait(w->ctl->client, true, wait_ms, r->argc, r->argv, r->lens, ret);
    w->is_unanswered = rc != 0;
    return rc;
}

static void note_outage(struct worker *w, const char *message)
{
    if (!w->is_cut_off)
        ctl_say(CTL_OK, "the cluster is unavailable, retrying: %s", message);
    w->is_cut_off = true;
    channel_pause(RETRY_PAUSE_MS);
}

/* Retries through any outage. After a request to stop, it tries only once. Returns an error of the client. */
static int write_until_replied(struct worker *w, unsigned wait_ms, const struct client_request *r,
                               struct resp_value **ret)
{
    for (;;) {
        int rc = write_once(w, wait_ms, r, ret);
        bool is_put_off =
            rc == 0 && (*ret)->type == RESP_ERROR && strcmp(code_from_error((*ret)->bytes), "unavailable") == 0;
        bool may_retry = is_put_off || rc == CLIENT_EUNAVAILABLE || rc == CLIENT_EUNKNOWN;
        if (rc == 0 && !is_put_off && w->is_cut_off) {
            ctl_say(CTL_OK, "the cluster is available again");
            w->is_cut_off = false;
        }
        if (!may_retry || stop_request_signal() != 0)
            return rc;
        note_outage(w, is_put_off ? (*ret)->bytes : client_message(w->ctl->client));
        if (is_put_off)
            resp_value_free(*ret);
    }
}

/* A signal may interrupt the wait just as the cluster hands out a job. The same request without the wait finds that
 * job, which the caller then releases. *ret stays NULL if the worker is to stop and has no reply. */
static enum ctl_exit take(struct worker *w, struct resp_value **ret)
{
    char wait[24];
    const char *argv[7] = {"QUEUE", "TAKE", w->queue, "-", "UNTILEMPTY"};
    int argc = option_given(w->ctl->options, "until-empty") ? 5 : 4;
    snprintf(wait, sizeof wait, "%d", TAKE_WAIT_MS);
    argv[argc] = "WAIT";
    argv[argc + 1] = wait;
    stop_request_interrupts(w->ctl->client);
    int rc = write_until_replied(w, TAKE_WAIT_MS, &(struct client_request){argc + 2, argv, NULL}, ret);
    stop_request_interrupts(NULL);
    if (stop_request_signal() != 0) {
        client_disconnect(w->ctl->client);
        client_resume(w->ctl->client);
    }
    if (rc != 0 && stop_request_signal() != 0 && client_session(w->ctl->client) != 0)
        rc = write_once(w, 0, &(struct client_request){argc, argv, NULL}, ret);
    if (rc == 0)
        return ctl_reply(ret);
    *ret = NULL;
    return stop_request_signal() != 0 ? CTL_OK : ctl_failed(w->ctl, rc);
}

/* ---- The end of an attempt ---- */

static void tell(const struct taken_job *job, const char *what)
{
    char id[JOB_ID_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < job->id->len && i < JOB_ID_BYTES_MAX; i++)
        id[i] = iscntrl((unsigned char)job->id->bytes[i]) ? '?' : job->id->bytes[i];
    job_say(CTL_OK, "job '%s', attempt %" PRId64 ": %s", id, job->attempt, what);
}

static void begin_call(struct job_call *call, const struct taken_job *job, const char *verb)
{
    job_call_init(call, "QUEUE", verb, job->queue);
    job_call_bytes(call, job->id->bytes, job->id->len);
    job_call_text(call, job->token);
}

/* Sends the call that ends the attempt. If the cluster rejects it with ERR, it is sent again without its last
 * n_optional arguments. */
static enum ctl_exit finish(struct worker *w, const struct taken_job *job, const struct job_call *call, int n_optional)
{
    struct client_request request = {call->argc, call->argv, call->lens};
    struct resp_value *reply;
    int rc = write_until_replied(w, 0, &request, &reply);
    if (rc == 0 && n_optional > 0 && leader_conn_reply_is(reply, "ERR")) {
        resp_value_free(reply);
        request.argc -= n_optional;
        rc = write_until_replied(w, 0, &request, &reply);
    }
    if (rc != 0)
        return ctl_failed(w->ctl, rc);
    if (leader_conn_reply_is(reply, "STALETOKEN"))
        tell(job, "the job was lost, so the outcome was not recorded");
    else if (!leader_conn_reply_is(reply, "COMPLETED") && reply->type == RESP_ERROR)
        return ctl_reply(&reply);
    resp_value_free(reply);
    return CTL_OK;
}

static enum ctl_exit release_with_delay(struct worker *w, const struct taken_job *job, int64_t delay_ms)
{
    struct job_call call;
    begin_call(&call, job, "RELEASE");
    if (delay_ms > 0) {
        job_call_text(&call, "DELAY");
        job_call_int(&call, delay_ms);
    }
    return finish(w, job, &call, 0);
}

static enum ctl_exit release(struct worker *w, const struct taken_job *job)
{
    return release_with_delay(w, job, 0);
}

static enum ctl_exit complete(struct worker *w, const struct taken_job *job, const struct capture *output)
{
    struct job_call call;
    if (output->is_truncated)
        tell(job, "the output exceeds 256 KiB, so only its end is stored as the result");
    begin_call(&call, job, "COMPLETE");
    if (output->len > 0) {
        job_call_text(&call, "RESULT");
        job_call_bytes(&call, output->bytes, output->len);
    }
    return finish(w, job, &call, 0);
}

/* `how` is NULL if the command ended by itself. Its stderr has been printed already. */
static enum ctl_exit fail(struct worker *w, const struct taken_job *job, const struct execution *e, const char *how)
{
    char reason[EXECUTION_FAILURE_BYTES], summary[EXECUTION_FAILURE_BYTES], trace[EXECUTION_TRACE_BYTES];
    size_t len = execution_describe(e, how, reason), trace_len = execution_trace(e, trace);
    struct job_call call;
    snprintf(summary, sizeof summary, "%.*s", (int)strcspn(reason, ":"), reason);
    tell(job, summary);
    begin_call(&call, job, "FAIL");
    job_call_bytes(&call, reason, len);
    if (trace_len == 0)
        return finish(w, job, &call, 0);
    job_call_text(&call, "TRACE");
    job_call_bytes(&call, trace, trace_len);
    return finish(w, job, &call, 2); /* TRACE needs feature level 4. */
}

/* The end of the session fails the attempt, and makes the job available without a backoff. */
static enum ctl_exit abandon(struct worker *w, const struct taken_job *job, const char *why)
{
    client_end_session(w->ctl->client);
    tell(job, why);
    return CTL_OK;
}

/* Sends a write that needs space, but changes nothing, because no job has the ID auto-0. A retry also counts as a
 * rejection if it has taken long: the outage has then ended just now. */
static bool rejects_writes(struct worker *w)
{
    const char *const argv[] = {"QUEUE", "RETRY", w->queue, "auto-0"};
    struct resp_value *reply = NULL;
    struct client *client = w->ctl->client;
    uint64_t n_failures = client_failures(client);
    int64_t sent_ms = channel_now_ms();
    int rc = client_call(client, false, 4, argv, NULL, &reply);
    bool rejects = rc == CLIENT_EUNAVAILABLE || (rc == 0 && leader_conn_reply_is(reply, "MISCONF"));
    resp_value_free(reply);
    return rejects || (client_failures(client) != n_failures && channel_now_ms() - sent_ms > LATE_MS);
}

/* The command may have failed because of the cluster. Waiting keeps the worker from running job after job in vain. */
static enum ctl_exit release_after_outage(struct worker *w, const struct taken_job *job)
{
    int64_t deadline_ms = channel_now_ms() + OUTAGE_WAIT_MS;
    tell(job, "the command failed while the cluster was rejecting writes, so the attempt does not count");
    while (stop_request_signal() == 0 && rejects_writes(w)) {
        if (channel_now_ms() >= deadline_ms)
            return release_with_delay(w, job, OUTAGE_WAIT_MS);
        channel_pause(RETRY_PAUSE_MS);
    }
    return release(w, job);
}

static enum ctl_exit fail_unless_outage(struct worker *w, const struct taken_job *job, const struct execution *e,
                                        const char *how)
{
    return job->may_repeat && rejects_writes(w) ? release_after_outage(w, job) : fail(w, job, e, how);
}

/* The session survives an outage of the cluster, and the release then succeeds. If only this worker was cut off, the
 * session expires, and the attempt counts. */
static enum ctl_exit report_unrenewed(struct worker *w, const struct taken_job *job, const struct supervisor *s)
{
    const char *why = "the command was stopped because the session was not renewed in time";
    if (!job->may_repeat || s->was_paused)
        return abandon(w, job, why);
    tell(job, why);
    return release(w, job);
}

/* The command may have done any part of its work, even if it has exited with 0. */
static enum ctl_exit report_disturbed(struct worker *w, const struct taken_job *job, const struct execution *e)
{
    if (stop_request_signal() == GUARD_GONE)
        return abandon(w, job, "the command was stopped because the worker was killed");
    if (!job->may_repeat)
        return fail(w, job, e, "the command was interrupted because the worker shut down, and may not have finished");
    tell(job, "the worker is shutting down, and releases the job");
    return release(w, job);
}

static enum ctl_exit report(struct worker *w, const struct taken_job *job, const struct execution *e)
{
    const struct supervisor *s = &e->supervisor;
    if (s->child.error != 0) {
        tell(job, "the command cannot be executed, so the worker releases the job and exits");
        release(w, job);
        return (enum ctl_exit)e->status;
    }
    if (!s->was_started && s->cause != STOP_TIMEOUT)
        return release(w, job);
    if (s->cause == STOP_EXPIRING)
        return report_unrenewed(w, job, s);
    if (s->cause == STOP_TIMEOUT)
        return fail_unless_outage(w, job, e, "the command was stopped because of the job's timeout");
    if (s->cause == STOP_REVOKED) {
        tell(job, "the command was stopped because the job was canceled or lost");
        return CTL_OK;
    }
    if (s->child.was_disturbed || (s->child.ended_by != 0 && s->child.ended_by == stop_request_signal()))
        return report_disturbed(w, job, e);
    if (e->status == 0)
        return complete(w, job, &e->output);
    return fail_unless_outage(w, job, e, NULL);
}

/* ---- The loop ---- */

/* The supervisor's timer resumes only this process. The worker as a whole stays paused until its guard is resumed. */
static void wait_while_guard_is_stopped(void)
{
    struct host guard;
    if (!host_open(&guard, getppid()))
        return;
    while (stop_request_signal() == 0 && host_state(&guard) == HOST_STOPPED)
        channel_pause(RETRY_PAUSE_MS);
    host_close(&guard);
}

static enum ctl_exit run_job(struct worker *w, struct taken_job *job)
{
    struct execution e;
    job->watch = holdwatch_start(w->watcher, taken_job_ask_lost, job, WATCH_PAUSE_MS);
    if (job->watch == NULL) {
        release(w, job);
        return ctl_say(CTL_NOT_RUN, "cannot start a thread (see ulimit -u)");
    }
    taken_job_run(job, w->command, &e);
    if (e.supervisor.child.stop_signal != 0)
        stop_request_set(e.supervisor.child.stop_signal);
    if (e.supervisor.child.unguarded)
        stop_request_set(GUARD_GONE);
    child_unblock_signals();
    enum ctl_exit status = report(w, job, &e);
    holdwatch_stop(job->watch);
    w->n_left -= e.supervisor.was_started;
    if (e.supervisor.was_paused)
        wait_while_guard_is_stopped();
    execution_release(&e);
    return status;
}

/* After a long wait, an outage or a pause, the session may be close to its end, and the reply does not say when the
 * attempt began. A job whose time is in doubt goes back, which costs no attempt and renews the session. */
static enum ctl_exit work_on(struct worker *w, const struct resp_value *reply, int64_t sent_ms)
{
    struct client *client = w->ctl->client;
    struct taken_job job = {.queue = w->queue,
                            .client = client,
                            .session = client_session(client),
                            .ttl_ms = w->ttl_ms,
                            .grace_ms = w->grace_ms};
    if (!taken_job_read(&job, reply))
        return ctl_surprised();
    bool is_timed = job.timeout_ms == 0 || channel_now_ms() - sent_ms <= LATE_MS;
    if (is_timed)
        job.timeout_at_ms = sent_ms + job.timeout_ms;
    bool is_usable =
        (is_timed || taken_job_ask_timeout(&job)) && client_session_left_ms(client, job.session) > w->ttl_ms / 2;
    child_block_signals();
    if (is_usable && stop_request_signal() == 0)
        return run_job(w, &job);
    child_unblock_signals();
    return release(w, &job);
}

static enum ctl_exit work(struct worker *w)
{
    enum ctl_exit status = CTL_OK;
    bool is_empty = false;
    while (status == CTL_OK && !is_empty && w->n_left > 0 && stop_request_signal() == 0) {
        struct resp_value *reply = NULL;
        int64_t sent_ms = channel_now_ms();
        status = take(w, &reply);
        is_empty = reply != NULL && reply->type == RESP_SIMPLE;
        if (reply != NULL && reply->type != RESP_NIL && !is_empty)
            status = work_on(w, reply, sent_ms);
        resp_value_free(reply);
    }
    return status;
}

static enum ctl_exit run_worker(struct worker *w)
{
    struct ctl own = *w->ctl;
    enum ctl_exit status = CTL_OK;
    if (!guard_begin())
        return ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
    stop_request_watch();
    guard_survive(SIGUSR1); /* These two are meant for a command. */
    guard_survive(SIGUSR2);
    own.client = ctl_open(&own, (unsigned)w->ttl_ms, 0, &status);
    w->watcher = ctl_open(&own, 0, 0, &status);
    w->ctl = &own;
    if (status == CTL_OK)
        status = work(w);
    client_close(own.client);
    client_close(w->watcher);
    w->ctl = NULL;
    stop_request_obey();
    return status;
}

static enum ctl_exit check_arguments(const struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    int64_t ttl_ms = option_number(o, "ttl", TTL_MS_DEFAULT), parallel = option_number(o, "parallel", 1);
    if (o->n_before != 3)
        return ctl_say(CTL_USAGE, "expected QUEUE, then '--' and the command; see 'holdfast help queue work'");
    if (ttl_ms < TTL_MS_MIN || ttl_ms > TTL_MS_MAX)
        return ctl_say(CTL_USAGE, "--ttl of %" PRId64 " ms is out of range: expected 100ms to 1d", ttl_ms);
    if (parallel > POOL_MAX)
        return ctl_say(CTL_USAGE, "--parallel of %" PRId64 " is too high (limit: %d)", parallel, POOL_MAX);
    int error = child_find_program(ctl->argv[2]);
    if (error != 0)
        return ctl_say(error == ENOENT ? CTL_NOT_FOUND : CTL_NOT_RUN, "%s: %s", ctl->argv[2], strerror(error));
    return CTL_OK;
}

static enum ctl_exit cmd_queue_work(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    enum ctl_exit status = check_arguments(ctl);
    if (status != CTL_OK)
        return status;
    struct worker w = {.ctl = ctl, .queue = ctl->argv[1], .command = ctl->argv + 2};
    w.ttl_ms = option_number(o, "ttl", TTL_MS_DEFAULT);
    w.grace_ms = option_number(o, "grace", deadline_default_grace_ms(w.ttl_ms));
    w.n_left = option_number(o, "stop-after", INT64_MAX);
    int64_t parallel = option_number(o, "parallel", 1);
    if (parallel > 1) {
        int number = pool_begin((int)parallel);
        w.n_left = w.n_left / parallel + (number < w.n_left % parallel);
    }
    return run_worker(&w);
}

// clang-format off
const struct ctl_verb queue_work_verb = {
    .name = "work", .usage = "QUEUE [OPTION...] -- COMMAND [ARGUMENT...]", .args_min = 2, .args_max = INT_MAX,
    .run = cmd_queue_work,
    .options = OPTIONS(
        OPTION_TTL("Set the session's TTL, from 100ms to 1d. The job of a worker that has vanished returns after "
                   "this time (default: 10 s)."),
        {"until-empty",
         .help = "Exit when the queue has no waiting, delayed or active job (default: wait for more jobs)."},
        {"stop-after", "N", OPTION_INTEGER, 1, INT64_MAX,
         .help = "Exit after running COMMAND N times (default: no limit)."},
        {"parallel", "N", OPTION_INTEGER, 1, INT64_MAX,
         .help = "Run up to N commands at a time, at most 256 (default: 1)."},
        {"grace", "TIME", OPTION_DURATION,
         .help = "Wait at most TIME between SIGTERM and SIGKILL. Before a timeout or the end of the session, the "
                 "wait is at most a quarter of that timeout or TTL (default: a quarter of the TTL, at most 2 s)."}),
    .help = {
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
                   "other status fails the attempt, with the last 2 KiB of standard error in the reason, and "
                   "the last 4 KiB as the trace in the job's history. All output is also passed on. "
                   "Processes that COMMAND leaves behind are stopped.\n"
                   "COMMAND and its descendants receive SIGTERM and then SIGKILL when the job is canceled, before "
                   "its timeout passes, and before the worker's session can expire. They are killed if the worker "
                   "is killed. This does not include processes that run as another user, or that a service such as "
                   "Docker or systemd started for COMMAND.\n"
                   "The worker waits out elections and outages. On SIGTERM, SIGINT, SIGHUP or SIGQUIT, it forwards "
                   "the signal, and waits for COMMAND for the grace period. If COMMAND and its descendants ignore "
                   "the signal and exit in time, the exit status counts. Otherwise COMMAND may not have finished, "
                   "even if it exits with 0. The worker then releases the job without counting the attempt, but a "
                   "job with a single attempt becomes dead, so that it never runs twice.\n"
                   "If COMMAND cannot be executed, the worker releases the job and exits.",
        .timeout = "Report an outage after TIME, and keep retrying (default: 5 s).",
        .omits_output = true,
        .examples = "holdfast queue put words hello\n"
                    "holdfast queue work words --until-empty -- tr a-z A-Z",
        .exits = "0\tThe worker reached --until-empty or --stop-after. Jobs may have failed.\n"
                 "5\tThe cluster rejected a request. The message gives the reason.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found.\n"
                 "128+N\tThe worker shut down because of signal N."}};
// clang-format on
