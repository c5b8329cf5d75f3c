/* session.c - a client's session, and the writes that it makes exactly once. */
#include "node/client/client_internal.h"
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CLOSE_MS_MAX 1000 /* For closing the session. */
#define ONCE_ARGS 5       /* ONCE session serial ACK n */

static void drop_session(struct client *c)
{
    struct keepalive *keepalive = c->keepalive;
    pthread_mutex_lock(&c->mutex);
    c->n_failures += keepalive_failures(keepalive);
    c->keepalive = NULL;
    c->session = 0;
    pthread_mutex_unlock(&c->mutex);
    keepalive_stop(keepalive); /* Can take a second, so it is not under the mutex. */
}

/* Begins to use a session that was opened by a request sent at sent_ms. */
static int adopt_session(struct client *c, uint64_t session, int64_t sent_ms)
{
    struct keepalive *keepalive;
    int rc = keepalive_start(&c->leader_conn, session, c->session_ttl_ms, sent_ms, &keepalive);
    if (rc == CLIENT_ENOMEM)
        return client_no_memory(c);
    if (rc != 0) {
        snprintf(c->message, sizeof c->message,
                 "the request was not executed: cannot start a thread to keep the session alive (see ulimit -u)");
        return rc;
    }
    pthread_mutex_lock(&c->mutex);
    c->keepalive = keepalive;
    c->session = session;
    pthread_mutex_unlock(&c->mutex);
    c->serial = 0;
    return 0;
}

/* An opening whose answer is lost leaves a session behind that nobody renews. So it may be sent again like a read. */
static int open_session(struct client *c, int64_t deadline_ms)
{
    char ttl[16], host[HOST_NAME_MAX + 1] = "", name[HOST_NAME_MAX + 32];
    const char *const argv[] = {"SESSION", "OPEN", "TTL",
                                ttl,       "NAME", c->session_name != NULL ? c->session_name : name};
    const struct client_request request = {6, argv, NULL};
    struct resp_value *reply = NULL;
    struct call call = {.deadline_ms = deadline_ms, .n = 1, .replies = &reply};
    snprintf(ttl, sizeof ttl, "%u", c->session_ttl_ms);
    gethostname(host, sizeof host - 1);
    snprintf(name, sizeof name, "%s:%ld", host, (long)getpid());
    int rc = call_many(c, &call, &request);
    if (rc == 0 && reply->type != RESP_INT) {
        snprintf(c->message, sizeof c->message, "%s: cannot open a session: %s", c->node,
                 reply->type == RESP_ERROR ? reply->bytes : "unexpected reply type");
        rc = CLIENT_EPROTOCOL;
    }
    uint64_t session = rc == 0 ? (uint64_t)reply->n : 0;
    resp_value_free(reply);
    return rc == 0 ? adopt_session(c, session, call.sent_ms) : rc;
}

void client_repeat_write(struct client *c)
{
    if (c->session != 0 && c->serial > 0)
        c->serial--;
}

uint64_t client_session(const struct client *c)
{
    return c->session;
}

uint64_t client_sessions_lost(const struct client *c)
{
    return c->n_sessions_lost;
}

bool client_session_alive(struct client *c, uint64_t session)
{
    return client_session_left_ms(c, session) > 0;
}

int64_t client_session_left_ms(struct client *c, uint64_t session)
{
    client_check_process(c);
    pthread_mutex_lock(&c->mutex);
    int64_t left_ms = session != 0 && session == c->session ? keepalive_left_ms(c->keepalive) : 0;
    pthread_mutex_unlock(&c->mutex);
    return left_ms;
}

/* The request with ONCE session serial ACK n before it. */
static void encode_once(struct client *c, const struct client_request *request)
{
    char numbers[3][24];
    const uint64_t values[3] = {c->session, c->serial, c->serial - 1};
    const char *const head[ONCE_ARGS] = {"ONCE", numbers[0], numbers[1], "ACK", numbers[2]};
    for (int i = 0; i < 3; i++)
        snprintf(numbers[i], sizeof numbers[i], "%llu", (unsigned long long)values[i]);
    resp_array(&c->out, (size_t)request->argc + ONCE_ARGS);
    for (int i = 0; i < ONCE_ARGS; i++)
        resp_bulk(&c->out, head[i], strlen(head[i]));
    for (int i = 0; i < request->argc; i++)
        resp_bulk(&c->out, request->argv[i], request->lens != NULL ? request->lens[i] : strlen(request->argv[i]));
}

/* One write through the session there is, under a serial of its own. */
static int run_once(struct client *c, struct call *call, const struct client_request *request)
{
    c->serial++;
    int rc = call_begin(c, 0, NULL);
    if (rc == 0)
        encode_once(c, request);
    if (rc == 0 && c->out.failed)
        rc = client_no_memory(c);
    if (rc == 0)
        rc = call_run(c, call);
    if (rc != 0)
        return rc;
    c->message[0] = '\0';
    if (call->replies[0]->type != RESP_ERROR) /* A refusal may be the node's own, which renews nothing. */
        keepalive_renewed(c->keepalive, call->sent_ms);
    return 0;
}

/* The session has ended. A write that was never sent before was not done: it may go through a new session. One that was
 * may have been done while the session lived. */
static int session_ended(struct client *c, struct call *call)
{
    c->n_sessions_lost++;
    drop_session(c);
    call_drop_replies(call);
    snprintf(c->message, sizeof c->message, "the session expired or was closed before the write's outcome was known");
    if (call->maybe)
        return CLIENT_EUNKNOWN;
    return channel_now_ms() < call->deadline_ms ? 0 : CLIENT_EUNAVAILABLE;
}

/* A command can name another session, as LOCK RELEASE does, so SESSIONEXPIRED need not be about the client's own. */
static bool own_session_lives(struct client *c, int64_t deadline_ms)
{
    char session[24];
    const char *const argv[] = {"SESSION", "KEEPALIVE", session};
    const struct client_request request = {3, argv, NULL};
    struct resp_value *reply = NULL;
    struct call call = {.deadline_ms = deadline_ms, .n = 1, .replies = &reply};
    snprintf(session, sizeof session, "%llu", (unsigned long long)c->session);
    bool lives = call_many(c, &call, &request) == 0 && reply->type != RESP_ERROR;
    resp_value_free(reply);
    return lives;
}

/* When a waiter's password is removed, the session records NOAUTH as the outcome of its request, and returns that to
 * every retry. If the same login can renew the session, the NOAUTH was such a record, and nothing was executed. */
static bool wait_was_revoked(struct client *c, const struct call *call)
{
    if (!call->is_logged_out || call->wait_ms == 0)
        return false;
    char message[sizeof c->message];
    struct client_login login = c->leader_conn.login;
    memcpy(message, c->message, sizeof message);
    bool is_valid = own_session_lives(c, call->deadline_ms) && client_login_equal(&login, &c->leader_conn.login);
    memcpy(c->message, message, sizeof message);
    explicit_bzero(&login, sizeof login);
    return is_valid;
}

int call_once(struct client *c, struct call *call, const struct client_request *request)
{
    call->is_once = true;
    for (;;) {
        int64_t lookup_ms = c->lookup_ms;
        int rc = c->session == 0 ? open_session(c, call->deadline_ms - call->wait_ms) : 0;
        call->deadline_ms += c->lookup_ms - lookup_ms;
        if (rc == 0)
            rc = run_once(c, call, request);
        if (rc != 0 && wait_was_revoked(c, call))
            rc = run_once(c, call, request);
        if (rc != 0 || !leader_conn_reply_is(call->replies[0], "SESSIONEXPIRED"))
            return rc;
        if (own_session_lives(c, call->deadline_ms))
            return 0;
        rc = session_ended(c, call);
        if (rc != 0)
            return rc;
    }
}

/* Closing twice is harmless, so each node is tried once. The deadline is short, because a session that is not closed
 * expires anyway. */
void client_end_session(struct client *c)
{
    char session[24];
    const char *const argv[] = {"SESSION", "CLOSE", session};
    const struct client_request request = {3, argv, NULL};
    struct resp_value *reply = NULL;
    struct call call = {.n = 1, .replies = &reply};
    client_check_process(c);
    if (c->session == 0)
        return;
    snprintf(session, sizeof session, "%llu", (unsigned long long)c->session);
    drop_session(c);
    call.deadline_ms = channel_now_ms() + (c->timeout_ms < CLOSE_MS_MAX ? c->timeout_ms : CLOSE_MS_MAX);
    bool again = call_begin(c, 1, &request) == 0;
    for (int i = 0; again && i < node_list_count_usable(&c->leader_conn.nodes); i++) {
        enum attempt outcome = call_attempt(c, &call);
        call_drop_replies(&call);
        again = (outcome == ATTEMPT_NEXT || outcome == ATTEMPT_LATER) && channel_now_ms() < call.deadline_ms;
    }
}
