/* job_worker.c - a write without a reply is repeated under the same serial number until it gets one, so no job is taken
 * or finished twice, and the worker never holds a job that it does not know. */
#include "node/cli/jobs/job_worker.h"
#include "node/client/channel.h"
#include "node/client/codes.h"
#include "node/cli/base/view.h"
#include "node/cli/process/stop_request.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define TAKE_WAIT_MS 20000

static int write_once(struct job_worker *w, unsigned wait_ms, const struct client_request *r, struct resp_value **ret)
{
    if (w->is_unanswered)
        client_repeat_write(w->ctl->client);
    int rc = client_call_wait(w->ctl->client, true, wait_ms, r->argc, r->argv, r->lens, ret);
    w->is_unanswered = rc != 0;
    return rc;
}

static void note_outage(struct job_worker *w, const char *message)
{
    if (!w->is_cut_off)
        ctl_note("the cluster is unavailable, retrying: %s", message);
    w->is_cut_off = true;
    channel_pause(JOB_WORKER_PAUSE_MS);
}

static bool is_put_off(const struct resp_value *reply)
{
    return reply->type == RESP_ERROR && strcmp(code_from_error(reply->bytes), "unavailable") == 0;
}

/* Retries through any outage, unless gives_up() returns true. */
static int write_until(struct job_worker *w, bool (*gives_up)(void), unsigned wait_ms, const struct client_request *r,
                       struct resp_value **ret)
{
    for (;;) {
        int rc = write_once(w, wait_ms, r, ret);
        bool may_retry = rc == 0 ? is_put_off(*ret) : rc == CLIENT_EUNAVAILABLE || rc == CLIENT_EUNKNOWN;
        if (rc == 0 && !may_retry && w->is_cut_off) {
            ctl_note("the cluster is available again");
            w->is_cut_off = false;
        }
        if (!may_retry || gives_up())
            return rc;
        note_outage(w, rc == 0 ? (*ret)->bytes : client_message(w->ctl->client));
        if (rc == 0)
            resp_value_free(*ret);
    }
}

static bool is_stopping(void)
{
    return stop_request_signal() != 0;
}

int job_worker_write(struct job_worker *w, const struct client_request *r, struct resp_value **ret)
{
    return write_until(w, is_stopping, 0, r, ret);
}

/* A single queue uses QUEUE TAKE, because a user may be limited to that subcommand. */
static int write_take(struct job_worker *w, bool (*gives_up)(void), unsigned wait_ms, struct resp_value **ret)
{
    char wait[24];
    const char *argv[7 + QUEUE_TAKE_ANY_MAX] = {"QUEUE", w->n_queues == 1 ? "TAKE" : "TAKEANY"};
    int argc = 2;
    snprintf(wait, sizeof wait, "%u", wait_ms);
    if (w->n_queues == 1)
        argv[argc++] = w->queues[0];
    argv[argc++] = "-";
    if (option_given(w->ctl->options, "until-empty"))
        argv[argc++] = "UNTILEMPTY";
    if (wait_ms > 0) {
        argv[argc++] = "WAIT";
        argv[argc++] = wait;
    }
    if (w->n_queues > 1) {
        argv[argc++] = "QUEUES";
        for (int i = 0; i < w->n_queues; i++)
            argv[argc++] = w->queues[(w->first + i) % w->n_queues];
    }
    return write_until(w, gives_up, wait_ms, &(struct client_request){argc, argv, NULL}, ret);
}

/* After an interrupted request for a job. The release changes nothing, because no job has the ID auto-0, but it is
 * committed after that request. A request that still waits has no connection, and so can no longer get a job. */
static bool may_hold_job(const struct job_worker *w)
{
    struct client *client = w->ctl->client;
    char session[24];
    const char *const release[] = {"QUEUE", "RELEASE", w->queues[0], "auto-0", "1"};
    struct resp_value *released = nullptr, *info = nullptr;
    snprintf(session, sizeof session, "%" PRIu64, client_session(client));
    int rc = client_call(client, false, 5, release, nullptr, &released);
    if (rc == 0)
        rc = client_call(client, false, 3, (const char *const[]){"SESSION", "INFO", session}, nullptr, &info);
    bool may_hold = rc == 0 ? view_int(info, "jobs") > 0 : rc == CLIENT_EDENIED;
    resp_value_free(released);
    resp_value_free(info);
    return may_hold;
}

/* A signal may interrupt the wait just as the cluster hands out a job. Repeating the request returns that job, which
 * the caller then releases. Without a job, the repetition would go on waiting. */
enum ctl_exit job_worker_take(struct job_worker *w, struct resp_value **ret)
{
    struct client *client = w->ctl->client;
    stop_request_interrupts(client);
    int rc = write_take(w, stop_request_has_interrupted, TAKE_WAIT_MS, ret);
    stop_request_interrupts(NULL);
    if (!stop_request_has_interrupted())
        return rc == 0 ? ctl_reply(ret) : ctl_failed(w->ctl, rc);
    client_disconnect(client); /* The client stays interrupted for now, which keeps its calls short. */
    if (rc != 0 && client_session(client) != 0 && may_hold_job(w))
        rc = write_take(w, stop_request_is_closing, 0, ret);
    client_resume(client);
    if (rc == 0 && !is_put_off(*ret))
        return ctl_reply(ret);
    if (rc == 0)
        resp_value_free(*ret);
    client_end_session(client); /* That takes the request out of the wait queue. */
    w->is_unanswered = false;
    *ret = NULL;
    return CTL_OK;
}

int job_worker_queue_of(const struct job_worker *w, const struct resp_value *reply)
{
    if (w->n_queues == 1)
        return 0;
    const struct resp_value *name = resp_value_field(reply, "queue");
    for (int i = 0; name != NULL && name->type == RESP_BULK && i < w->n_queues; i++)
        if (strcmp(name->bytes, w->queues[i]) == 0)
            return i;
    return -1;
}
