/* held_job.c - the requests of give_back and release_unknown in lua/state/jobs/attempts.lua, without a Lua state. */
#include "lua/native/held_job.h"
#include "node/client/channel.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define STOPPED "the worker stopped before the job had finished" /* Also in attempts.lua. */
#define NUMBER_BYTES 24

bool held_job_set(struct held_job *j, const struct held_view *view)
{
    j->bytes.len = 0;
    for (int i = 0; i < HELD_WORDS; i++)
        buf_append(&j->bytes, view->words[i], view->lens[i]);
    if (j->bytes.failed) {
        held_job_release(j);
        return false;
    }
    j->view = *view;
    for (size_t i = 0, at = 0; i < HELD_WORDS; at += view->lens[i++])
        j->view.words[i] = j->bytes.text + at;
    j->is_running = view->lens[HELD_TOKEN] > 0;
    j->delay_ms = 0;
    return true;
}

void held_job_release(struct held_job *j)
{
    buf_release(&j->bytes);
    *j = (struct held_job){0};
}

/* Returns the reply, which the caller frees, or NULL. */
static struct resp_value *call(struct client *c, int64_t until_ms, int argc, const char *const *argv,
                               const size_t *lens)
{
    struct resp_value *reply = NULL;
    int64_t left_ms = until_ms - channel_now_ms();
    if (left_ms <= 0)
        return NULL;
    client_set_timeout(c, (unsigned)left_ms);
    return client_call(c, false, argc, argv, lens, &reply) == 0 ? reply : NULL;
}

static bool give_back(const struct held_view *v, struct client *c, unsigned delay_ms, int64_t until_ms)
{
    char delay[NUMBER_BYTES];
    snprintf(delay, sizeof delay, "%u", delay_ms);
    const char *verb = v->is_at_most_once ? "FAIL" : "RELEASE", *extra = v->is_at_most_once ? STOPPED : "DELAY";
    const char *const argv[] = {"QUEUE", verb, v->words[HELD_QUEUE], v->words[HELD_ID], v->words[HELD_TOKEN],
                                extra,   delay};
    const size_t lens[] = {strlen("QUEUE"),     strlen(verb),  v->lens[HELD_QUEUE], v->lens[HELD_ID],
                           v->lens[HELD_TOKEN], strlen(extra), strlen(delay)};
    struct resp_value *reply = call(c, until_ms, v->is_at_most_once ? 6 : delay_ms > 0 ? 7 : 5, argv, lens);
    bool is_settled = reply != NULL;
    resp_value_free(reply);
    return is_settled;
}

bool held_job_return_running(struct held_job *j, struct client *c, unsigned delay_ms, int64_t until_ms)
{
    if (!j->is_running)
        return true;
    j->is_running = false;
    return give_back(&j->view, c, delay_ms > j->delay_ms ? delay_ms : j->delay_ms, until_ms);
}

/* The stored reply to the latest request of a session that holds a job, or NULL. ONCE ignores the repeated command. */
static struct resp_value *latest_reply(const struct held_view *v, struct client *c, int64_t until_ms)
{
    char session[NUMBER_BYTES], serial[NUMBER_BYTES];
    snprintf(session, sizeof session, "%" PRIu64, v->session);
    struct resp_value *info = call(c, until_ms, 3, (const char *const[]){"SESSION", "INFO", session}, NULL);
    const struct resp_value *n_jobs = resp_value_field(info, "jobs"), *last = resp_value_field(info, "last-serial");
    bool holds_job = n_jobs != NULL && n_jobs->n > 0 && last != NULL;
    snprintf(serial, sizeof serial, "%" PRId64, holds_job ? last->n : 0);
    resp_value_free(info);
    const char *const argv[] = {"ONCE", session, serial, "QUEUE", "RELEASE", v->words[HELD_QUEUE], "auto-0", "1"};
    size_t lens[8];
    for (size_t i = 0; i < 8; i++)
        lens[i] = argv[i] == v->words[HELD_QUEUE] ? v->lens[HELD_QUEUE] : strlen(argv[i]);
    return holds_job ? call(c, until_ms, 8, argv, lens) : NULL;
}

void held_job_return_unseen(const struct held_job *j, struct client *c, unsigned delay_ms, int64_t until_ms)
{
    struct resp_value *reply = j->view.session == 0 ? NULL : latest_reply(&j->view, c, until_ms);
    const struct resp_value *queue = resp_value_field(reply, "queue"), *id = resp_value_field(reply, "id"),
                            *token = resp_value_field(reply, "token");
    if (id != NULL && token != NULL) {
        char digits[NUMBER_BYTES];
        snprintf(digits, sizeof digits, "%" PRId64, token->n);
        struct held_view taken = {
            .words = {queue != NULL ? queue->bytes : j->view.words[HELD_QUEUE], id->bytes, digits},
            .lens = {queue != NULL ? queue->len : j->view.lens[HELD_QUEUE], id->len, strlen(digits)}};
        give_back(&taken, c, delay_ms, until_ms);
    }
    resp_value_free(reply);
}
