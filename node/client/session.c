/* session.c - a client's session, and the writes that it makes exactly once. */
#include "node/client/client_internal.h"
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ONCE_ARGS 5 /* ONCE session serial ACK n */

static void encode_number(struct buf *out, uint64_t n)
{
    char digits[24];
    resp_bulk(out, digits, (size_t)snprintf(digits, sizeof digits, "%llu", (unsigned long long)n));
}

static void encode_word(struct buf *out, const char *word)
{
    resp_bulk(out, word, strlen(word));
}

/* ---- Opening ---- */

void session_encode_open(struct client *c)
{
    char ttl[16], host[HOST_NAME_MAX + 1] = "", name[HOST_NAME_MAX + 32];
    const char *const argv[] = {"SESSION", "OPEN", "TTL",
                                ttl,       "NAME", c->session->name != NULL ? c->session->name : name};
    snprintf(ttl, sizeof ttl, "%u", c->session->ttl_ms);
    gethostname(host, sizeof host - 1);
    snprintf(name, sizeof name, "%s:%ld", host, (long)getpid());
    leader_conn_encode(&c->out, 6, argv, NULL);
}

int session_adopt(struct client *c, const struct resp_value *reply, int64_t sent_ms)
{
    struct session *s = c->session;
    if (reply->type != RESP_INT) {
        snprintf(c->message, sizeof c->message, "%s: cannot open a session: %s", c->node,
                 reply->type == RESP_ERROR ? reply->bytes : "unexpected reply type");
        return CLIENT_EPROTOCOL;
    }
    if (s->id != 0) /* A nested call has opened one meanwhile. */
        return 0;
    struct heartbeat *heartbeat = client_group_heartbeat(c->group, c->leader_conn, NULL);
    if (heartbeat == NULL) {
        snprintf(c->message, sizeof c->message,
                 "the request was not executed: cannot start a thread to keep the session alive "
                 "(see ulimit -u, or insecure-fork-wanted in HAProxy)");
        return CLIENT_EUNAVAILABLE;
    }
    struct keepalive *keepalive = heartbeat_keep(heartbeat, client_cluster(c), (uint64_t)reply->n, s->ttl_ms, sent_ms);
    if (keepalive == NULL)
        return client_no_memory(c);
    pthread_mutex_lock(&s->mutex);
    s->keepalive = keepalive;
    s->id = (uint64_t)reply->n;
    pthread_mutex_unlock(&s->mutex);
    s->serial = 0;
    return 0;
}

/* call_run() for what the caller has encoded after call_begin(). */
static int run_encoded(struct client *c, struct call *call)
{
    int rc = c->out.failed ? client_no_memory(c) : call_run(c, call);
    if (rc == 0)
        c->message[0] = '\0';
    return rc;
}

void client_make_session_optional(struct client *c)
{
    c->own_session.is_optional = true;
}

static bool lacks_permission(const struct call *call, int rc)
{
    return rc == CLIENT_EDENIED && call->lacks_permission;
}

/* An opening whose answer is lost leaves a session behind that nobody renews. So it may be sent again like a read.
 * Also returns 0 if an optional session was rejected. */
static int open_session(struct client *c, int64_t deadline_ms)
{
    struct resp_value *reply = NULL;
    struct call call = {.deadline_ms = deadline_ms,
                        .opens_session = true,
                        .accepts_overloaded = c->session->is_optional,
                        .n = 1,
                        .replies = &reply};
    call_begin(c, 0, NULL);
    session_encode_open(c);
    int rc = run_encoded(c, &call);
    if (c->session->is_optional && (rc == 0 ? reply->type != RESP_INT : lacks_permission(&call, rc)))
        rc = 0;
    else if (rc == 0)
        rc = session_adopt(c, reply, call.sent_ms);
    if (lacks_permission(&call, rc)) /* The reply names a command that the caller has not sent. */
        snprintf(c->message, sizeof c->message,
                 "%s: NOPERM this user may not write, lock or run jobs, because it may not open a session; "
                 "an administrator can grant that with 'holdfast user change'",
                 c->node);
    if (rc != 0 && reply != NULL && reply->type == RESP_INT) { /* Nothing can renew the session. */
        char message[sizeof c->message];
        memcpy(message, c->message, sizeof message);
        session_close(c, (uint64_t)reply->n);
        memcpy(c->message, message, sizeof message);
    }
    resp_value_free(reply);
    return rc;
}

uint64_t session_drop(struct client *c)
{
    struct session *s = c->session;
    struct keepalive *keepalive = s->keepalive;
    uint64_t id = s->id;
    pthread_mutex_lock(&s->mutex);
    s->n_failures += keepalive_failures(keepalive);
    s->keepalive = NULL;
    s->id = 0;
    pthread_mutex_unlock(&s->mutex);
    s->outer_serial = 0;
    s->is_stuck = false;
    keepalive_stop(keepalive);
    return id;
}

/* ---- Status ---- */

uint64_t client_session(const struct client *c)
{
    return c->own_session.id;
}

uint64_t client_sessions_lost(const struct client *c)
{
    return c->own_session.n_lost;
}

uint64_t client_failures(struct client *c)
{
    struct session *s = &c->own_session;
    client_check_process(c);
    pthread_mutex_lock(&s->mutex);
    uint64_t n = s->n_failures + s->n_lost + keepalive_failures(s->keepalive);
    pthread_mutex_unlock(&s->mutex);
    return n;
}

bool client_session_alive(struct client *c, uint64_t session)
{
    return client_session_left_ms(c, session) > 0;
}

int64_t client_session_left_ms(struct client *c, uint64_t session)
{
    struct session *s = &c->own_session;
    client_check_process(c);
    pthread_mutex_lock(&s->mutex);
    int64_t left_ms = session != 0 && session == s->id ? keepalive_left_ms(s->keepalive) : 0;
    pthread_mutex_unlock(&s->mutex);
    return left_ms;
}

void client_send_later(struct client *c, const struct client_request *request)
{
    struct session *s = &c->own_session;
    client_check_process(c);
    pthread_mutex_lock(&s->mutex);
    if (s->keepalive != NULL)
        keepalive_send_later(s->keepalive, request);
    pthread_mutex_unlock(&s->mutex);
}

/* ---- Writes ---- */

void client_repeat_write(struct client *c)
{
    if (c->session->is_stuck)
        client_end_session(c);
    else if (c->session->id != 0 && c->session->serial > 0)
        c->session->serial--;
}

/* A write has named its session, so this process may hold a lock, a key or a job. A supervisor expects that such a process
 * leaves no session at all when it exits. */
static _Atomic bool may_hold;

void session_encode_write(struct client *c, uint64_t serial, uint64_t acknowledged,
                          const struct client_request *request)
{
    char id[24];
    snprintf(id, sizeof id, "%llu", (unsigned long long)c->session->id);
    call_note_request(c, request);
    resp_array(&c->out, (size_t)request->argc + ONCE_ARGS);
    encode_word(&c->out, "ONCE");
    encode_word(&c->out, id);
    encode_number(&c->out, serial);
    encode_word(&c->out, "ACK");
    encode_number(&c->out, acknowledged);
    for (int i = 0; i < request->argc; i++) {
        struct bytes arg =
            bytes_at(request->argv[i], request->lens != NULL ? request->lens[i] : strlen(request->argv[i]));
        if (bytes_equal(arg, bytes_of_text("-")) || bytes_equal(arg, bytes_of_text(id)))
            may_hold = true;
        resp_bulk(&c->out, arg.base, arg.len);
    }
}

/* One write through the session there is. A signal handler of the Lua module may make nested calls meanwhile, which
 * may even replace the session. */
static int run_once(struct client *c, struct call *call, const struct client_request *request)
{
    struct session *s = c->session;
    if (call->serial == 0) {
        call->session = s->id;
        call->serial = ++s->serial;
    }
    bool is_outermost = s->outer_serial == 0;
    if (is_outermost)
        s->outer_serial = call->serial;
    call_begin(c, 0, NULL);
    session_encode_write(c, call->serial, s->outer_serial - 1, request);
    int rc = run_encoded(c, call);
    if (is_outermost)
        s->outer_serial = 0;
    call->serial = 0;
    s->is_stuck = call->is_stuck;
    if (rc == 0 && call->session == s->id && call->replies[0]->type != RESP_ERROR)
        keepalive_renewed(s->keepalive, call->sent_ms); /* A refusal may be the node's own, which renews nothing. */
    return rc;
}

/* The call's session has ended. A write that was never sent before was not done: it may go through a new session. One
 * that was may have been done while the session lived. */
static int session_ended(struct client *c, struct call *call)
{
    if (call->session == c->session->id) {
        c->session->n_lost++;
        session_drop(c);
    }
    call->serial = 0;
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
    snprintf(session, sizeof session, "%llu", (unsigned long long)c->session->id);
    bool lives = call_many(c, &call, &request) == 0 && reply->type != RESP_ERROR;
    resp_value_free(reply);
    return lives;
}

/* Below feature level 7, the session records NOAUTH as the outcome of a wait whose password was removed, and returns
 * that to every retry. If the same login can renew the session, the NOAUTH was such a record, and nothing was executed. */
static bool wait_was_revoked(struct client *c, const struct call *call)
{
    if (!call->is_logged_out || call->wait_ms == 0 || call->session != c->session->id)
        return false;
    char message[sizeof c->message];
    struct client_login login = c->leader_conn->login;
    memcpy(message, c->message, sizeof message);
    bool is_valid = own_session_lives(c, call->deadline_ms) && client_login_equal(&login, &c->leader_conn->login);
    memcpy(c->message, message, sizeof message);
    explicit_bzero(&login, sizeof login);
    return is_valid;
}

/* Any other NOPERM can come from a script that has run. The text is that of Redis, and is fixed. */
static bool was_once_denied(const struct client *c, const struct call *call, int rc)
{
    return lacks_permission(call, rc) && !call->maybe && strstr(c->message, "to run the 'once' command") != nullptr;
}

static int run_without_session(struct client *c, struct call *call, const struct client_request *request)
{
    call->is_once = false;
    return call_many(c, call, request);
}

int call_once(struct client *c, struct call *call, const struct client_request *request)
{
    call->is_once = true;
    int rc = call->serial != 0 && call->session != c->session->id ? session_ended(c, call) : 0;
    while (rc == 0) {
        int64_t lookup_ms = c->lookup_ms;
        rc = c->session->id == 0 ? open_session(c, call->deadline_ms - call->wait_ms) : 0;
        call->deadline_ms += c->lookup_ms - lookup_ms;
        if (rc == 0 && c->session->id == 0 && c->session->is_optional)
            return run_without_session(c, call, request);
        if (rc == 0)
            rc = run_once(c, call, request);
        if (c->session->is_optional && was_once_denied(c, call, rc))
            return run_without_session(c, call, request);
        if (rc != 0 && wait_was_revoked(c, call))
            rc = run_once(c, call, request);
        if (rc != 0 || !leader_conn_reply_is(call->replies[0], "SESSIONEXPIRED"))
            return rc;
        if (call->session == c->session->id && own_session_lives(c, call->deadline_ms))
            return 0;
        rc = session_ended(c, call);
    }
    return rc;
}

/* ---- Closing ---- */

void session_encode_close(struct client *c, uint64_t id)
{
    resp_array(&c->out, 3);
    encode_word(&c->out, "SESSION");
    encode_word(&c->out, "CLOSE");
    encode_number(&c->out, id);
}

/* Closing twice is harmless. The deadline is short, because a session that is not closed expires anyway. */
void session_close(struct client *c, uint64_t id)
{
    struct resp_value *reply = NULL;
    struct call call = {.closes_session = true, .n = 1, .replies = &reply};
    if (id == 0 || client_group_close_has_just_failed(c->group) || !client_prepare(c))
        return;
    unsigned ms = client_cleanup_ms(c);
    call.deadline_ms = channel_now_ms() + (c->timeout_ms < ms ? c->timeout_ms : ms);
    call_begin(c, 0, NULL);
    session_encode_close(c, id);
    if (run_encoded(c, &call) != 0 && channel_now_ms() >= call.deadline_ms && c->timeout_ms >= CLIENT_CLEANUP_MS_MIN)
        client_group_set_close_failed(c->group);
    resp_value_free(reply);
}

void client_end_session(struct client *c)
{
    client_check_process(c);
    session_close(c, session_drop(c));
}

void client_note_released(void)
{
    may_hold = false;
}

/* A node executes a request even if its sender has disconnected. The connection must have no unread input, or closing
 * it would send a reset. Returns false if the request was not sent. */
static bool send_close(struct client *c, uint64_t id)
{
    struct leader_conn *s = c->leader_conn;
    struct node_conn *conn = client_is_prepared(c) ? leader_conn_find(s, s->at) : NULL;
    if (conn == NULL || !node_conn_is_idle(conn) || !cluster_pin_allows(s, conn) || !channel_is_quiet(&conn->channel))
        return false;
    call_begin(c, 0, NULL);
    session_encode_close(c, id);
    return !c->out.failed && node_conn_send(conn, s, &(struct node_request){buf_bytes(&c->out), 1}) == 0 &&
           node_conn_has_delivered(conn);
}

/* After a failure, the reply matters too: it proves that a write with an unknown outcome can no longer be applied. */
void client_leave_session(struct client *c)
{
    client_check_process(c);
    uint64_t id = session_drop(c);
    if (id != 0 && (may_hold || c->session->n_failures > 0 || !send_close(c, id)))
        session_close(c, id);
    client_disconnect(c);
}
