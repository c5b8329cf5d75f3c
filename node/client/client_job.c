/* client_job.c - maps each kind of job to the calls of client.h. */
#include "node/client/client_job.h"
#include "node/client/client_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct strlen_command {
    const char *argv[2];
    size_t lens[2];
};

/* Sends one STRLEN for each key, in one pipeline. */
static int send_strlens(struct client *c, const struct client_request *keys, struct resp_value **ret)
{
    size_t n = (size_t)keys->argc;
    struct strlen_command *commands = calloc(n + 1, sizeof *commands);
    struct client_request *requests = calloc(n + 1, sizeof *requests);
    int rc = commands != NULL && requests != NULL ? 0 : CLIENT_ENOMEM;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        commands[i] = (struct strlen_command){{"STRLEN", keys->argv[i]}, {strlen("STRLEN"), keys->lens[i]}};
        requests[i] = (struct client_request){2, commands[i].argv, commands[i].lens};
    }
    if (rc == 0)
        rc = client_read_many(c, n, requests, ret);
    free(requests);
    free(commands);
    return rc;
}

/* A key that is not a string has the length 0, because VMGET omits its value. */
static int read_lengths(struct client *c, const struct client_request *keys, struct resp_value **ret)
{
    size_t n = (size_t)keys->argc;
    struct resp_value **replies = calloc(n + 1, sizeof *replies);
    struct resp_value *array = calloc(n + 1, sizeof *array); /* One allocation, like a parsed reply. */
    int rc = replies != NULL && array != NULL ? send_strlens(c, keys, replies) : CLIENT_ENOMEM;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        array[i + 1] = (struct resp_value){.type = RESP_INT, .n = replies[i]->type == RESP_INT ? replies[i]->n : 0};
        resp_value_free(replies[i]);
    }
    free(replies);
    if (rc != 0) {
        free(array);
        return rc;
    }
    array[0] = (struct resp_value){.type = RESP_ARRAY, .n = keys->argc, .parts = array + 1};
    *ret = array;
    return 0;
}

static int run(const struct client_job *job, struct client *c, struct resp_value **ret)
{
    const struct client_request *args = &job->args;
    if (job->kind == CLIENT_JOB_LENGTHS)
        return read_lengths(c, args, ret);
    if (job->kind != CLIENT_JOB_END_SESSION)
        return client_continue_call(c, job->kind == CLIENT_JOB_WRITE, job->wait_ms, args, &job->progress, ret);
    session_close(c, job->progress.session); /* A pipeline has dropped this session, but has failed to close it. */
    client_end_session(c);
    return 0;
}

unsigned client_job_timeout_ms(const struct client_job *job)
{
    return job->timeout_ms != 0 ? job->timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT;
}

bool client_job_is_watch(const struct client_job *job)
{
    return job->kind == CLIENT_JOB_WATCH_LOCK || job->kind == CLIENT_JOB_WATCH_HOLD;
}

bool client_job_requests_lock(const struct client_job *job)
{
    const struct client_request *args = &job->args;
    return job->kind == CLIENT_JOB_WRITE && job->wait_ms == 0 && args->argc > 2 &&
           bytes_is_word(bytes_at(args->argv[0], args->lens[0]), "LOCK") &&
           bytes_is_word(bytes_at(args->argv[1], args->lens[1]), "REQUEST");
}

void client_job_run(const struct client_job *job, struct client *c, struct client_result *ret)
{
    client_set_timeout(c, job->timeout_ms);
    client_set_delay(c, job->delay_ms);
    ret->reply = NULL;
    ret->rc = run(job, c, &ret->reply);
    if (ret->rc != 0)
        client_result_fail(ret, ret->rc, client_message(c));
}

void client_job_time_out(const struct client_job *job, const char *last_error, struct client_result *ret)
{
    bool is_unknown = job->progress.may_be_done;
    *ret = (struct client_result){.rc = is_unknown ? CLIENT_EUNKNOWN : CLIENT_EUNAVAILABLE};
    snprintf(ret->message, sizeof ret->message, "%s within %u ms: earlier requests had not finished%s%.400s",
             is_unknown ? "the outcome is unknown: the request was sent, but could not be retried"
                        : "the request was not executed",
             client_job_timeout_ms(job), last_error[0] != '\0' ? "; their last error: " : "", last_error);
}

void client_result_fail(struct client_result *result, int rc, const char *message)
{
    result->rc = rc;
    result->reply = NULL;
    snprintf(result->message, sizeof result->message, "%s", message);
}
