/* attempt.c - a job is completed only if nothing can have cut its command short. Once its command has started, a job
 * with a single attempt is never released. */
#include "node/cli/jobs/attempt.h"
#include "node/client/channel.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/payload.h"
#include "node/cli/base/request.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/stop_request.h"
#include "store/base/escape.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define OUTAGE_WAIT_MS 30000 /* Then the worker turns to other jobs, which may need no space. */

static void tell(const struct taken_job *job, const char *what)
{
    char id[ESCAPE_GROWTH_MAX * JOB_ID_BYTES_MAX + 1];
    escape_line(bytes_at(job->id->bytes, job->id->len), id, sizeof id);
    ctl_note("job '%s' of queue '%s', attempt %" PRId64 ": %s", id, job->queue, job->attempt, what);
}

struct stop_text {
    char text[sizeof((struct supervisor *)nullptr)->survivors + 128];
};

/* `why` is a phrase that starts with "because". */
static struct stop_text describe_stop(const struct supervisor *s, const char *why)
{
    struct stop_text t;
    if (s->survivors[0] != '\0')
        snprintf(t.text, sizeof t.text, "the command had to end %s, but %s", why, s->survivors);
    else
        snprintf(t.text, sizeof t.text, "the command was stopped %s", why);
    return t;
}

/* Starts the request that ends an attempt. */
#define NEW_ENDING(w, job, subcommand)                                                                                 \
    NEW_WRITE((w)->ctl, "QUEUE " subcommand " %s %.*s %s", (job)->queue, (int)(job)->id->len, (job)->id->bytes,        \
              (job)->token)

/* Sends the call that ends the attempt. */
static enum ctl_exit finish(struct job_worker *w, const struct taken_job *job, const struct ctl_request *call)
{
    struct client_request request = {call->argc, call->argv, call->lens};
    struct resp_value *reply;
    int rc = job_worker_write(w, &request, &reply);
    if (rc != 0)
        return ctl_failed(w->ctl, rc);
    if (leader_conn_reply_is(reply, "STALETOKEN"))
        tell(job, "the job was lost, so the outcome was not recorded");
    else if (!leader_conn_reply_is(reply, "COMPLETED") && reply->type == RESP_ERROR)
        return ctl_reply(&reply);
    resp_value_free(reply);
    return CTL_OK;
}

static enum ctl_exit release_with_delay(struct job_worker *w, const struct taken_job *job, int64_t delay_ms)
{
    struct ctl_request *call = NEW_ENDING(w, job, "RELEASE");
    if (delay_ms > 0)
        ctl_request_add(call, "DELAY %" PRId64, delay_ms);
    return finish(w, job, call);
}

enum ctl_exit attempt_release(struct job_worker *w, const struct taken_job *job)
{
    return release_with_delay(w, job, 0);
}

static enum ctl_exit complete(struct job_worker *w, const struct taken_job *job, const struct capture *output)
{
    if (output->is_truncated)
        tell(job, "the output exceeds 256 KiB, so only its end is stored as the result");
    struct ctl_request *call = NEW_ENDING(w, job, "COMPLETE");
    if (output->len > 0)
        ctl_request_add(call, "RESULT %.*s", (int)output->len, output->bytes);
    if (output->len > 0 && !output->is_truncated)
        ctl_request_add(call, "[TYPE %s]", payload_type(w->ctl, bytes_at(output->bytes, output->len)));
    return finish(w, job, call);
}

/* `how` is NULL if the command ended by itself. Its stderr has been printed already. */
static enum ctl_exit fail(struct job_worker *w, const struct taken_job *job, const struct execution *e, const char *how)
{
    char reason[EXECUTION_FAILURE_BYTES], summary[EXECUTION_FAILURE_BYTES], trace[EXECUTION_TRACE_BYTES];
    size_t len = execution_describe(e, how, reason), trace_len = execution_trace(e, trace);
    snprintf(summary, sizeof summary, "%.*s", (int)strcspn(reason, ":"), reason);
    tell(job, how != nullptr ? how : summary);
    struct ctl_request *call = ctl_request_add(NEW_ENDING(w, job, "FAIL"), "%.*s", (int)len, reason);
    if (trace_len > 0)
        ctl_request_add(call, "TRACE %.*s", (int)trace_len, trace);
    return finish(w, job, call);
}

/* The end of the session fails the attempt, and makes the job available without a backoff. */
static enum ctl_exit abandon(struct job_worker *w, const struct taken_job *job, const char *why)
{
    client_end_session(w->ctl->client);
    tell(job, why);
    return CTL_OK;
}

/* Sends a write that needs space, but changes nothing, because no job has the ID auto-0. A retry also counts as a
 * rejection if it has taken long: the outage has then ended just now. */
static bool rejects_writes(struct job_worker *w, const struct taken_job *job)
{
    const char *const argv[] = {"QUEUE", "RETRY", job->queue, "auto-0"};
    struct resp_value *reply = NULL;
    struct client *client = w->ctl->client;
    uint64_t n_failures = client_failures(client);
    int64_t sent_ms = channel_now_ms();
    int rc = client_call(client, false, 4, argv, NULL, &reply);
    bool rejects = rc == CLIENT_EUNAVAILABLE || (rc == 0 && leader_conn_reply_is(reply, "MISCONF"));
    resp_value_free(reply);
    return rejects || (client_failures(client) != n_failures && channel_now_ms() - sent_ms > JOB_WORKER_LATE_MS);
}

/* The command may have failed because of the cluster. Waiting keeps the worker from running job after job in vain. */
static enum ctl_exit release_after_outage(struct job_worker *w, const struct taken_job *job)
{
    int64_t deadline_ms = channel_now_ms() + OUTAGE_WAIT_MS;
    tell(job, "the command failed while the cluster was rejecting writes, so the attempt does not count");
    while (!stop_request_is_closing() && rejects_writes(w, job)) {
        if (channel_now_ms() >= deadline_ms)
            return release_with_delay(w, job, OUTAGE_WAIT_MS);
        channel_pause(JOB_WORKER_PAUSE_MS);
    }
    return attempt_release(w, job);
}

static enum ctl_exit fail_unless_outage(struct job_worker *w, const struct taken_job *job, const struct execution *e,
                                        const char *how)
{
    return job->may_repeat && rejects_writes(w, job) ? release_after_outage(w, job) : fail(w, job, e, how);
}

/* The session survives an outage of the cluster, and the release then succeeds. If only this worker was cut off, the
 * session expires, and the attempt counts. */
static enum ctl_exit report_unrenewed(struct job_worker *w, const struct taken_job *job, const struct supervisor *s)
{
    struct stop_text why = describe_stop(s, "because the session was not renewed in time");
    if (!job->may_repeat || s->was_paused)
        return abandon(w, job, why.text);
    tell(job, why.text);
    return attempt_release(w, job);
}

/* The command may have done any part of its work, even if it has exited with 0. */
static enum ctl_exit report_disturbed(struct job_worker *w, const struct taken_job *job, const struct execution *e)
{
    if (stop_request_signal() == GUARD_GONE)
        return abandon(w, job, describe_stop(&e->supervisor, "because the worker was killed").text);
    if (!job->may_repeat)
        return fail(w, job, e, "the worker shut down, and the interrupted command may not have finished (see --drain)");
    tell(job, "the worker is shutting down, and releases the job");
    return attempt_release(w, job);
}

enum ctl_exit attempt_report(struct job_worker *w, const struct taken_job *job, const struct execution *e)
{
    const struct supervisor *s = &e->supervisor;
    if (s->child.error != 0) {
        tell(job, "the command cannot be executed, so the worker releases the job and exits");
        attempt_release(w, job);
        return (enum ctl_exit)e->status;
    }
    if (!s->was_started && s->cause != STOP_TIMEOUT)
        return attempt_release(w, job);
    if (s->cause == STOP_EXPIRING)
        return report_unrenewed(w, job, s);
    if (s->cause == STOP_TIMEOUT)
        return fail_unless_outage(w, job, e, describe_stop(s, "because of the job's timeout").text);
    if (s->cause == STOP_REVOKED) {
        tell(job, describe_stop(s, "because the job was canceled or lost").text);
        return CTL_OK;
    }
    if (s->child.was_disturbed || (s->child.ended_by != 0 && s->child.ended_by == stop_request_signal()))
        return report_disturbed(w, job, e);
    if (e->status == 0)
        return complete(w, job, &e->output);
    return fail_unless_outage(w, job, e, NULL);
}
