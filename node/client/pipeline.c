/* pipeline.c - encodes one request for each job, sends them together, and sorts the replies.
 * A write whose client has no session is replaced by SESSION OPEN, and goes into the next pipeline. A write keeps its
 * serial number in job->progress, so that a retry in any form is executed only once. */
#include "node/client/pipeline.h"
#include "node/client/client_internal.h"
#include <assert.h>

#define JOB_BYTES_MAX 16384 /* A larger request would delay the others. */

enum sent { SENT_NOTHING, SENT_READ, SENT_WRITE, SENT_OPEN, SENT_CLOSE };

bool pipeline_accepts(const struct client_job *job, const struct client *owner)
{
    size_t bytes = 0;
    for (int i = 0; i < job->args.argc; i++)
        bytes += job->args.lens[i];
    return job->wait_ms == 0 && bytes <= JOB_BYTES_MAX && job->kind != CLIENT_JOB_LENGTHS &&
           (job->kind != CLIENT_JOB_WRITE || owner->own_session.ttl_ms != 0);
}

/* The first entry of the same owner as entries[i]. */
static size_t first_of_owner(const struct pipeline_entry *entries, size_t i)
{
    size_t first = 0;
    while (entries[first].owner != entries[i].owner)
        first++;
    return first;
}

/* If the write must wait for another, only its session is opened. */
static enum sent encode_write(struct client *c, struct pipeline_entry *entry, const struct pipeline_entry *first,
                              bool must_wait)
{
    struct client_progress *progress = &entry->job->progress;
    if (progress->serial != 0 && progress->session != c->session->id) {
        entry->outcome = PIPELINE_ALONE;
        return SENT_NOTHING;
    }
    if (c->session->id == 0) {
        session_encode_open(c);
        return SENT_OPEN;
    }
    if (must_wait)
        return SENT_NOTHING;
    if (progress->serial == 0)
        *progress = (struct client_progress){c->session->id, ++c->session->serial, channel_now_ms()};
    session_encode_write(c, progress->serial, first->job->progress.serial - 1, &entry->job->args);
    return SENT_WRITE;
}

static enum sent encode_close(struct client *c, struct pipeline_entry *entry)
{
    struct client_progress *progress = &entry->job->progress;
    if (progress->session == 0)
        progress->session = session_drop(c);
    if (progress->session == 0) {
        entry->outcome = PIPELINE_DONE;
        return SENT_NOTHING;
    }
    session_encode_close(c, progress->session);
    return SENT_CLOSE;
}

/* A job that opens or closes the session is the only one of its owner, and no job overtakes one that is left out. */
static void encode(struct client *c, struct pipeline_entry *entries, size_t n, enum sent *sent)
{
    bool is_cut[PIPELINE_JOBS_MAX] = {false}; /* By the first entry of each owner. */
    bool are_locks_cut = false;
    for (size_t i = 0; i < n; i++) {
        struct client_job *job = entries[i].job;
        size_t first = first_of_owner(entries, i);
        client_act_for(c, entries[i].owner);
        entries[i].outcome = PIPELINE_AGAIN;
        sent[i] = SENT_NOTHING;
        if (job->kind == CLIENT_JOB_READ) {
            call_note_request(c, &job->args);
            leader_conn_encode(&c->out, job->args.argc, job->args.argv, job->args.lens);
            sent[i] = SENT_READ;
        } else if (job->kind == CLIENT_JOB_WRITE && !is_cut[first]) {
            sent[i] = encode_write(c, &entries[i], &entries[first], are_locks_cut && client_job_requests_lock(job));
        } else if (i == first) {
            sent[i] = encode_close(c, &entries[i]);
        }
        is_cut[first] |= sent[i] != SENT_WRITE;
        are_locks_cut |= sent[i] != SENT_WRITE && client_job_requests_lock(job);
    }
}

/* Takes ownership of the reply if that is the job's result. `reply` is NULL if none has arrived. Returns false if the
 * node could not serve the request. */
static bool settle(struct client *c, struct pipeline_entry *entry, enum sent sent, struct resp_value **reply,
                   const struct call *whole)
{
    int64_t sent_ms = whole->sent_ms;
    struct client_progress *progress = &entry->job->progress;
    struct call call = {
        .is_write = sent == SENT_WRITE, .is_once = true, .maybe = progress->may_be_done || whole->maybe};
    enum attempt verdict = *reply != NULL ? call_judge(*reply, &call) : ATTEMPT_LATER;
    client_act_for(c, entry->owner);
    progress->may_be_done = sent == SENT_WRITE && (call.maybe || (*reply == NULL && sent_ms != 0));
    if (verdict == ATTEMPT_LATER) {
        c->session->n_failures++;
        return false;
    }
    if (sent == SENT_CLOSE) {
        entry->outcome = PIPELINE_DONE;
    } else if (verdict == ATTEMPT_FAILED || leader_conn_reply_is(*reply, "SESSIONEXPIRED") ||
               leader_conn_reply_is(*reply, "COMPACTED")) {
        entry->outcome = PIPELINE_ALONE;
    } else if (sent == SENT_OPEN) {
        entry->outcome = session_adopt(c, *reply, sent_ms) == 0 ? PIPELINE_AGAIN : PIPELINE_ALONE;
    } else {
        if (sent == SENT_WRITE && (*reply)->type != RESP_ERROR) {
            keepalive_renewed(c->session->keepalive, progress->sent_ms);
            call_served(c);
        }
        entry->outcome = PIPELINE_DONE;
        entry->result->reply = *reply;
        *reply = NULL;
    }
    return true;
}

static int64_t earliest_deadline_ms(const struct pipeline_entry *entries, size_t n)
{
    int64_t left_ms = INT64_MAX;
    for (size_t i = 0; i < n; i++) {
        int64_t ms = (int64_t)client_job_timeout_ms(entries[i].job) - entries[i].job->delay_ms;
        left_ms = ms < left_ms ? ms : left_ms;
    }
    return channel_now_ms() + left_ms;
}

void pipeline_run(struct client *c, struct pipeline_entry *entries, size_t n)
{
    assert(n > 0 && n <= PIPELINE_JOBS_MAX);
    enum sent sent[PIPELINE_JOBS_MAX];
    struct resp_value *replies[PIPELINE_JOBS_MAX] = {NULL};
    struct call call = {.is_write = entries[0].job->kind != CLIENT_JOB_READ, .is_once = true, .replies = replies};
    call_begin(c, 0, NULL);
    encode(c, entries, n, sent);
    for (size_t i = 0; i < n; i++)
        call.n += sent[i] != SENT_NOTHING;
    call.deadline_ms = earliest_deadline_ms(entries, n);
    if (call.n > 0 && !c->out.failed)
        call_exchange(c, &call);
    bool is_served = true;
    for (size_t i = 0, at = 0; i < n; i++)
        if (sent[i] != SENT_NOTHING)
            is_served &= settle(c, &entries[i], sent[i], &replies[at++], &call);
    call_drop_replies(&call);
    if (!is_served)
        client_disconnect(c);
}
