/* node_conn.c - a state machine, and a queue of the replies that the node owes.
 * Invariants: the channel is open from NODE_CONN_CONNECTING on. A connection has at most one request, and has it before
 * NODE_CONN_READY only if the request was sent with the handshake. */
#include "node/client/leader_conn.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define NODE_TIMEOUT_MS_DEFAULT 1500
#define NODE_TIMEOUT_MS_MAX 600000

static void enter(struct node_conn *c, enum node_conn_state state)
{
    static const unsigned allowed[] = {
        [NODE_CONN_CLOSED] = 1 << NODE_CONN_RESOLVING,
        [NODE_CONN_RESOLVING] = 1 << NODE_CONN_CONNECTING,
        [NODE_CONN_CONNECTING] = 1 << NODE_CONN_CONNECTED | 1 << NODE_CONN_RESOLVING,
        [NODE_CONN_CONNECTED] = 1 << NODE_CONN_HANDSHAKING,
        [NODE_CONN_HANDSHAKING] = 1 << NODE_CONN_IDENTIFIED,
        [NODE_CONN_IDENTIFIED] = 1 << NODE_CONN_READY,
        [NODE_CONN_READY] = 1 << NODE_CONN_HANDSHAKING,
    };
    assert((allowed[c->state] & 1U << state) != 0);
    assert(state < NODE_CONN_CONNECTED || channel_is_up(&c->channel));
    c->state = state;
    c->progress_ms = channel_now_ms();
}

static int from_channel(const struct node_conn *c, struct leader_conn *s, int rc)
{
    return rc == 0 ? 0 : leader_conn_from_channel(s, c->node, &c->channel, rc);
}

void node_conn_open(struct node_conn *c, struct leader_conn *s, int node)
{
    *c = (struct node_conn){.node = node, .endpoint = s->nodes.all[node].address.first_endpoint++};
    channel_init(&c->channel);
    c->channel.last_good_tls = client_group_tls(s->group);
    enter(c, NODE_CONN_RESOLVING);
}

void node_conn_close(struct node_conn *c)
{
    if (c->state == NODE_CONN_CLOSED)
        return;
    c->state = NODE_CONN_CLOSED;
    node_conn_forget_request(c);
    buf_release(&c->replies);
    resp_value_free(c->identity);
    channel_close(&c->channel);
}

/* ---- Sending ---- */

static void expect(struct node_conn *c, enum reply_kind kind, size_t n)
{
    assert(c->n_expected < NODE_CONN_EXPECTED_MAX);
    c->expected[c->n_expected].kind = kind;
    c->expected[c->n_expected].n = n;
    c->n_expected += n > 0;
}

/* The arguments end with NULL. */
static void put(struct node_conn *c, struct buf *out, enum reply_kind kind, const char *const *argv)
{
    int argc = 0;
    while (argv[argc] != NULL)
        argc++;
    leader_conn_encode(out, argc, argv, NULL);
    expect(c, kind, 1);
}

static void put_login(struct node_conn *c, const struct leader_conn *s, struct buf *out)
{
    const char *user = leader_conn_user(s), *password = leader_conn_password(s);
    char database[12];
    snprintf(database, sizeof database, "%u", s->database);
    c->login_version = s->login_version;
    if (password != NULL && user != NULL)
        put(c, out, REPLY_LOGIN, (const char *const[]){"AUTH", user, password, NULL});
    else if (password != NULL)
        put(c, out, REPLY_LOGIN, (const char *const[]){"AUTH", password, NULL});
    if (leader_conn_has_password_file(s))
        put(c, out, REPLY_IGNORED, (const char *const[]){"CLIENT", "CAPA", "password-file", nullptr});
    if (s->database != 0)
        put(c, out, REPLY_LOGIN, (const char *const[]){"SELECT", database, NULL});
    if (s->name[0] != '\0')
        put(c, out, REPLY_NAME, (const char *const[]){"CLIENT", "SETNAME", s->name, NULL});
}

static void put_question(struct node_conn *c, struct buf *out)
{
    c->asked_ms = channel_now_ms();
    put(c, out, REPLY_IDENTITY, (const char *const[]){"MEMBER", "DISCOVER", c->is_poll ? "POLL" : NULL, NULL});
}

static void put_timeout(struct node_conn *c, const struct node_request *request, struct buf *out)
{
    unsigned ms = request->timeout_ms < NODE_TIMEOUT_MS_MAX ? request->timeout_ms : NODE_TIMEOUT_MS_MAX;
    char text[12];
    if (request->needs_default ? c->timeout_ms == 0 : ms <= NODE_TIMEOUT_MS_DEFAULT || ms <= c->timeout_ms)
        return;
    c->timeout_ms = request->needs_default ? 0 : ms;
    snprintf(text, sizeof text, "%u", c->timeout_ms);
    put(c, out, REPLY_IGNORED,
        (const char *const[]){"CLIENT", "DEADLINE", text, c->timeout_ms > 0 ? "GT" : NULL, NULL});
}

static void put_lock_grace(struct node_conn *c, const struct node_request *request, struct buf *out)
{
    char text[12];
    if (request->lock_grace_ms == 0 || request->lock_grace_ms == c->lock_grace_ms)
        return;
    c->lock_grace_ms = request->lock_grace_ms;
    snprintf(text, sizeof text, "%u", c->lock_grace_ms);
    put(c, out, REPLY_IGNORED, (const char *const[]){"CLIENT", "LOCKGRACE", text, NULL});
}

/* A script can write and then return any error, such as TRYAGAIN. CLIENT CAPA asks the node to mark those errors, so
 * that they are not taken for its own (codes.h). */
static void begin_request(struct node_conn *c, const struct node_request *request, struct buf *out)
{
    if (request->has_script && !c->has_declared_capa)
        put(c, out, REPLY_IGNORED, (const char *const[]){"CLIENT", "CAPA", "script-errors", NULL});
    put_timeout(c, request, out);
    put_lock_grace(c, request, out);
    expect(c, REPLY_REQUEST, request->n);
    c->has_declared_capa |= request->has_script;
    c->has_request = true;
    c->sent_ms = c->progress_ms = channel_now_ms();
}

/* Sends and releases `out`, which the request follows unless that is NULL. */
static int send_with(struct node_conn *c, struct leader_conn *s, struct buf *out, const struct node_request *request)
{
    struct bytes bytes = {0};
    if (request != NULL) {
        begin_request(c, request, out);
        bytes = request->bytes;
    }
    if (out->len > 0 && buf_append(out, bytes.base, bytes.len))
        bytes = buf_bytes(out);
    int rc = out->failed     ? channel_fail(&c->channel, CHANNEL_ENOMEM, CAUSE_OTHER, "out of memory")
             : bytes.len > 0 ? channel_write(&c->channel, bytes.base, bytes.len)
                             : 0;
    if (request != NULL)
        c->request_end = rc == 0 ? c->channel.n_sent + channel_backlog(&c->channel) : UINT64_MAX;
    buf_release(out);
    return from_channel(c, s, rc);
}

int node_conn_handshake(struct node_conn *c, struct leader_conn *s, const struct node_request *request)
{
    struct buf out = {0};
    if (c->state == NODE_CONN_CONNECTED)
        put_login(c, s, &out);
    enter(c, NODE_CONN_HANDSHAKING);
    c->is_poll |= s->declares_poll;
    put_question(c, &out);
    return send_with(c, s, &out, request);
}

int node_conn_send(struct node_conn *c, struct leader_conn *s, const struct node_request *request)
{
    assert(node_conn_is_idle(c));
    return send_with(c, s, &(struct buf){0}, request);
}

/* ---- Receiving ---- */

/* A node that rejects only this user sends the details in a second error. */
static int fail_with_reply(struct node_conn *c, struct leader_conn *s, const struct resp_value *reply)
{
    struct resp_value *details = NULL;
    enum cause cause = cause_from_reply(reply);
    if (cause == CAUSE_MAX_CLIENTS)
        channel_take(&c->channel, &details);
    leader_conn_fail(s, c->node, cause, details != NULL && details->type == RESP_ERROR ? details->bytes : reply->bytes);
    resp_value_free(details);
    if (cause == CAUSE_WRONG_PASSWORD)
        leader_conn_explain_wrong_password(s);
    return cause == CAUSE_LOADING || cause == CAUSE_MAX_CLIENTS ? CLIENT_EUNAVAILABLE : CLIENT_EDENIED;
}

/* A rejected name or question does no harm. But some errors mean that the node will not serve the connection. */
static bool ends_handshake(enum reply_kind kind, const struct resp_value *reply)
{
    if (reply->type != RESP_ERROR || kind == REPLY_REQUEST || kind == REPLY_IGNORED)
        return false;
    enum cause cause = cause_from_reply(reply);
    return kind == REPLY_LOGIN || cause == CAUSE_TLS_REQUIRED || cause == CAUSE_MAX_CLIENTS ||
           (kind == REPLY_IDENTITY && cause == CAUSE_DENIED);
}

/* Takes ownership of the reply. */
static void note_identity(struct node_conn *c, struct resp_value *reply)
{
    resp_value_free(c->identity);
    c->identity = reply;
    discovery_read_cluster(c->identity, c->cluster);
    enter(c, NODE_CONN_IDENTIFIED);
}

/* Takes ownership of the reply. */
static int note_reply(struct node_conn *c, struct leader_conn *s, struct resp_value *reply)
{
    enum reply_kind kind = c->expected[0].kind;
    if (--c->expected[0].n == 0)
        memmove(c->expected, c->expected + 1, --c->n_expected * sizeof *c->expected);
    int rc = ends_handshake(kind, reply) ? fail_with_reply(c, s, reply) : 0;
    if (rc == 0 && kind == REPLY_IDENTITY) {
        note_identity(c, reply);
        return 0;
    }
    if (kind == REPLY_REQUEST && buf_append(&c->replies, &reply, sizeof(struct resp_value *)))
        return 0;
    if (kind == REPLY_REQUEST)
        rc = from_channel(c, s, channel_fail(&c->channel, CHANNEL_ENOMEM, CAUSE_OTHER, "out of memory"));
    resp_value_free(reply);
    return rc;
}

/* A node may reply and then close the connection, so the replies count for more than a failure of the channel. */
static int receive(struct node_conn *c, struct leader_conn *s, int channel_rc)
{
    struct resp_value *reply = NULL;
    bool was_awaiting = c->has_request && c->n_expected > 0;
    int rc = 0;
    while (rc == 0 && c->n_expected > 0 && (rc = from_channel(c, s, channel_take(&c->channel, &reply))) == 0 &&
           reply != NULL)
        rc = note_reply(c, s, reply);
    return rc != 0 || (was_awaiting && c->n_expected == 0) ? rc : from_channel(c, s, channel_rc);
}

/* ---- Connecting ---- */

/* If one of the host's addresses rejects the connection, the next one is tried at once. */
static int try_next_endpoint(struct node_conn *c, struct leader_conn *s, int channel_rc)
{
    if (++c->n_failed_endpoints >= c->n_endpoints)
        return from_channel(c, s, channel_rc);
    channel_close(&c->channel);
    c->endpoint++;
    enter(c, NODE_CONN_RESOLVING);
    return 0;
}

static int resolve(struct node_conn *c, struct leader_conn *s)
{
    const struct address *to = &s->nodes.all[c->node].address;
    struct endpoints found;
    int rc = resolver_find(to->host, to->port, 0, &found);
    if (rc == RESOLVER_PENDING)
        return 0;
    if (rc != 0)
        return leader_conn_fail(s, c->node, CAUSE_UNRESOLVED, resolver_strerror(rc));
    c->n_endpoints = found.n;
    enter(c, NODE_CONN_CONNECTING);
    rc = channel_start(&c->channel, &found.all[c->endpoint % found.n]);
    return rc == 0 ? 0 : try_next_endpoint(c, s, rc);
}

static int go_on_connecting(struct node_conn *c, struct leader_conn *s, int channel_rc)
{
    struct tls_files files = certs_files(&s->certs);
    if (c->channel.is_connecting)
        return channel_rc == 0 ? 0 : try_next_endpoint(c, s, channel_rc);
    if (channel_rc == 0 && files.ca != NULL && c->channel.tls == NULL)
        channel_rc = channel_start_tls(&c->channel, &files, s->nodes.all[c->node].address.host);
    if (channel_rc == 0 && channel_is_up(&c->channel))
        enter(c, NODE_CONN_CONNECTED);
    return from_channel(c, s, channel_rc);
}

int node_conn_advance(struct node_conn *c, struct leader_conn *s, short revents)
{
    if (c->state == NODE_CONN_RESOLVING)
        return resolve(c, s);
    int rc = channel_advance(&c->channel, revents);
    if (revents != 0)
        c->progress_ms = channel_now_ms();
    return c->state == NODE_CONN_CONNECTING ? go_on_connecting(c, s, rc) : receive(c, s, rc);
}

void node_conn_admit(struct node_conn *c)
{
    enter(c, NODE_CONN_READY);
}

/* ---- The request ---- */

bool node_conn_is_idle(const struct node_conn *c)
{
    return c->state == NODE_CONN_READY && !c->has_request && c->n_expected == 0;
}

bool node_conn_has_delivered(const struct node_conn *c)
{
    return c->has_request && c->channel.n_sent >= c->request_end;
}

void node_conn_take_replies(struct node_conn *c, struct resp_value **ret)
{
    if (c->replies.len > 0)
        memcpy(ret, c->replies.base, c->replies.len);
    c->replies.len = 0;
    node_conn_forget_request(c);
}

void node_conn_forget_request(struct node_conn *c)
{
    for (size_t at = 0; at < c->replies.len; at += sizeof(struct resp_value *)) {
        struct resp_value *reply;
        memcpy(&reply, c->replies.base + at, sizeof(struct resp_value *));
        resp_value_free(reply);
    }
    for (size_t i = 0; i < c->n_expected; i++)
        if (c->expected[i].kind == REPLY_REQUEST)
            c->expected[i].kind = REPLY_IGNORED;
    c->replies.len = 0;
    c->has_request = false;
}

/* ---- A connection for the caller ---- */

static int log_in(struct node_conn *c, struct leader_conn *s, int64_t deadline_ms)
{
    const struct address *to = &s->nodes.all[c->node].address;
    struct tls_files files = certs_files(&s->certs);
    struct buf out = {0};
    int rc = channel_connect(&c->channel, to, deadline_ms);
    if (rc == 0 && files.ca != NULL)
        rc = channel_secure(&c->channel, &files, to->host, deadline_ms);
    if (rc != 0)
        return from_channel(c, s, rc);
    put_login(c, s, &out);
    rc = send_with(c, s, &out, NULL);
    for (struct resp_value *reply; rc == 0 && c->n_expected > 0;)
        if ((rc = from_channel(c, s, channel_receive(&c->channel, deadline_ms, &reply))) == 0)
            rc = note_reply(c, s, reply);
    return rc;
}

int node_conn_dial(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret)
{
    struct node_conn c;
    int rc;
    do {
        c = (struct node_conn){.node = node};
        channel_init(&c.channel);
        c.channel.last_good_tls = client_group_tls(s->group);
        if ((rc = log_in(&c, s, deadline_ms)) != 0)
            channel_close(&c.channel);
    } while (rc == CLIENT_EDENIED && leader_conn_has_newer_login(s, &c));
    *ret = c.channel;
    return rc;
}
