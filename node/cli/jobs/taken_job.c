/* taken_job.c - what a job's command receives, and when the command must end. */
#include "node/cli/jobs/taken_job.h"
#include "node/client/channel.h"
#include "node/client/descriptor.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/view.h"
#include "node/cli/process/gate.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define WATCH_WAIT_MS 10000
#define PAYLOAD_VARIABLE_BYTES_MAX (32 << 10) /* Linux may limit the whole environment to 128 KiB. */
#define VARIABLE_NAME_BYTES 32

bool taken_job_read(struct taken_job *job, const struct resp_value *reply)
{
    const struct resp_value *token = resp_value_typed_field(reply, "token", RESP_INT);
    const struct resp_value *attempt = resp_value_typed_field(reply, "attempt", RESP_INT);
    const struct resp_value *attempts = resp_value_typed_field(reply, "attempts", RESP_INT);
    const struct resp_value *timeout = resp_value_typed_field(reply, "timeout", RESP_INT);
    job->id = resp_value_typed_field(reply, "id", RESP_BULK);
    job->group = resp_value_typed_field(reply, "group", RESP_BULK);
    job->payload = resp_value_typed_field(reply, "payload", RESP_BULK);
    if (token == NULL || attempt == NULL || job->id == NULL || job->payload == NULL)
        return false;
    snprintf(job->token, sizeof job->token, "%" PRId64, token->n);
    job->attempt = attempt->n;
    job->may_repeat = attempts != NULL && attempts->n > 1;
    job->is_run = resp_value_typed_field(reply, "defined", RESP_INT) != NULL;
    job->timeout_ms = timeout != NULL ? timeout->n : 0;
    job->timeout_at_ms = channel_now_ms() + job->timeout_ms;
    return true;
}

bool taken_job_ask_timeout(struct taken_job *job)
{
    const char *const argv[] = {"QUEUE", "GET", job->queue, job->id->bytes, "BRIEF"};
    const size_t lens[] = {5, 3, strlen(job->queue), job->id->len, 5};
    struct resp_value *reply;
    int64_t sent_ms = channel_now_ms();
    if (client_call(job->client, false, 5, argv, lens, &reply) != 0)
        return false;
    const struct resp_value *token = resp_value_typed_field(reply, "token", RESP_INT);
    const struct resp_value *left = resp_value_typed_field(reply, "due-in", RESP_INT);
    char text[sizeof job->token];
    snprintf(text, sizeof text, "%" PRId64, token != NULL ? token->n : 0);
    bool is_held =
        left != NULL && strcmp(text, job->token) == 0 && resp_value_typed_field(reply, "worker", RESP_BULK) != NULL;
    if (is_held && sent_ms + left->n < job->timeout_at_ms)
        job->timeout_at_ms = sent_ms + left->n;
    resp_value_free(reply);
    return is_held;
}

static bool has_text(const struct resp_value *map, const char *name, const char *text)
{
    const struct resp_value *v = resp_value_field(map, name);
    return v != NULL && (v->type == RESP_BULK || v->type == RESP_SIMPLE) && strcmp(v->bytes, text) == 0;
}

/* A worker that runs reports a timeout as a failure before it passes. So the outcome `timeout` can be a crash too,
 * which the cluster has noticed before the session expired. */
static bool shows_crash(const struct resp_value *job)
{
    const struct resp_value *history = resp_value_typed_field(job, "history", RESP_ARRAY);
    if (history == NULL || history->n == 0) /* Version 0.3 stored no history, but its texts are fixed. */
        return has_text(job, "error", "the worker's session ended");
    return !has_text(&history->parts[history->n - 1], "outcome", "failed");
}

bool taken_job_ask_crashed(const struct taken_job *job)
{
    const char *const argv[] = {"QUEUE", "GET", job->queue, job->id->bytes, "BRIEF", "HISTORY"};
    const size_t lens[] = {5, 3, strlen(job->queue), job->id->len, 5, 7};
    struct resp_value *reply;
    if (job->attempt == 1)
        return false;
    if (client_call(job->client, false, 6, argv, lens, &reply) != 0)
        return true;
    bool has_crashed = shows_crash(reply);
    resp_value_free(reply);
    return has_crashed;
}

bool taken_job_ask_lost(struct client *client, const void *hold)
{
    const struct taken_job *job = hold;
    char wait[24];
    size_t wait_len = (size_t)snprintf(wait, sizeof wait, "%d", WATCH_WAIT_MS);
    const char *const argv[] = {"QUEUE", "WAIT", job->queue, job->id->bytes, wait, "TOKEN", job->token};
    const size_t lens[] = {5, 4, strlen(job->queue), job->id->len, wait_len, 5, strlen(job->token)};
    struct resp_value *reply;
    if (client_call_wait(client, false, WATCH_WAIT_MS, 7, argv, lens, &reply) != 0)
        return false;
    bool is_lost = view_pairs(reply) > 0 || leader_conn_reply_is(reply, "NOTFOUND");
    resp_value_free(reply);
    return is_lost;
}

static struct deadline job_deadline(void *ctx)
{
    const struct taken_job *job = ctx;
    int64_t now_ms = channel_now_ms(), left_ms = client_session_left_ms(job->client, job->session);
    struct deadline d = deadline_before(STOP_EXPIRING, now_ms + left_ms, job->ttl_ms, job->grace_ms);
    if (job->timeout_ms != 0)
        d = deadline_min(d, deadline_before(STOP_TIMEOUT, job->timeout_at_ms, job->timeout_ms, job->grace_ms));
    return holdwatch_gone(job->watch) ? deadline_min(d, deadline_now(STOP_REVOKED, job->grace_ms)) : d;
}

/* Another worker of the pool must not start the retry alongside a process that survives. */
static void block_pool(void *ctx, bool is_killing)
{
    const struct taken_job *job = ctx;
    gate_block(job->gate, is_killing);
}

/* A file rather than a pipe, so that nothing blocks if the command does not read. -1: errno is set. */
static int open_input(const struct resp_value *payload)
{
    int fd = descriptor_above_standard(memfd_create("payload", MFD_CLOEXEC));
    if (fd < 0 || pwrite(fd, payload->bytes, payload->len, 0) == (ssize_t)payload->len)
        return fd;
    close(fd);
    return -1;
}

/* If the value is missing or cannot be in the environment, the variable is removed. */
static char *variable(char *ret, size_t size, const char *name, const struct resp_value *value)
{
    if (value != NULL && value->len <= size - VARIABLE_NAME_BYTES && strlen(value->bytes) == value->len)
        snprintf(ret, size, "%s=%s", name, value->bytes);
    else
        snprintf(ret, size, "%s", name);
    return ret;
}

void taken_job_run(struct taken_job *job, char **argv, struct execution *ret)
{
    char id[VARIABLE_NAME_BYTES + JOB_ID_BYTES_MAX], group[sizeof id], token[64], attempt[64];
    char queue[VARIABLE_NAME_BYTES + JOB_NAME_BYTES_MAX], payload[VARIABLE_NAME_BYTES + PAYLOAD_VARIABLE_BYTES_MAX];
    snprintf(token, sizeof token, "HOLDFAST_JOB_TOKEN=%s", job->token);
    snprintf(attempt, sizeof attempt, "HOLDFAST_JOB_ATTEMPT=%" PRId64, job->attempt);
    snprintf(queue, sizeof queue, "HOLDFAST_JOB_QUEUE=%s", job->queue);
    char *variables[] = {variable(id, sizeof id, "HOLDFAST_JOB_ID", job->id),
                         variable(group, sizeof group, "HOLDFAST_JOB_GROUP", job->group),
                         variable(payload, sizeof payload, "HOLDFAST_JOB_PAYLOAD", job->payload),
                         token,
                         attempt,
                         queue,
                         NULL};
    int64_t span_ms = job->timeout_ms != 0 && job->timeout_ms < job->ttl_ms ? job->timeout_ms : job->ttl_ms;
    *ret = (struct execution){
        .supervisor = {.deadline = job_deadline,
                       .on_killing = block_pool,
                       .ctx = job,
                       .span_ms = span_ms,
                       .grace_ms = job->grace_ms},
        .argv = argv,
        .variables = variables,
        .input_fd = open_input(job->payload),
        .output = {.limit_bytes = JOB_RESULT_BYTES_MAX, .echo_fd = STDOUT_FILENO},
    };
    execution_run(ret);
    ret->variables = NULL;
    if (ret->input_fd >= 0)
        close(ret->input_fd);
}
