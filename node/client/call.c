/* call.c - one call: attempts at one node after another until an answer or the deadline.
 *   attempt: connect --> send --> receive --> judge the reply
 *               |             |          |             `-- not now (CLUSTERDOWN, ...): pause, next node
 *               |             |          `-- lost: a read or a write with a serial goes on to the next node, another
 *               |             |              write is unknown
 *               `-------------`-- not done for sure: next node
 * Invariants: between calls the connection holds no answer that is still owed; after any failure in the middle of
 * one the connection is closed. Failure: every way out that is not 0 leaves a sentence in c->message. */
#include "node/client/client_internal.h"
#include "node/client/pulse.h"
#include "store/base/clock.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define PAUSE_MS_MIN 10
#define PAUSE_MS_MAX 100
#define OUT_BYTES_KEPT (256 << 10)
#define COMMAND_NAME_AT_MAX 8 /* After ONCE and GUARD. */

static int count_usable(const struct client *c)
{
    return node_list_count_usable(&c->leader_conn->nodes);
}

/* ---- One attempt ---- */

static void record_error(struct call *call, enum error_rank rank, const char *message)
{
    if (rank < call->last_rank)
        return;
    call->last_rank = rank;
    snprintf(call->last, sizeof call->last, "%.*s", LEADER_CONN_MESSAGE_MAX - 1, message);
}

/* The last attempts of a call get almost no time, so they can time out on any node. Such a timeout must not hide the
 * error that the node gave when it had enough time. */
static void record_conn_error(struct call *call, const struct leader_conn *conn)
{
    if (conn->timed_out && call->has_failed[conn->at])
        return;
    call->has_failed[conn->at] = true;
    call->has_failed_tls[conn->at] = cause_is_tls_failure(conn->cause);
    bool replied = conn->cause != CAUSE_OTHER && conn->cause != CAUSE_TLS_UNANSWERED &&
                   conn->cause != CAUSE_UNRESOLVED && conn->cause != CAUSE_CLOSED;
    if (!conn->nodes.all[conn->at].is_configured && (!replied || conn->cause == CAUSE_WRONG_SERVER))
        record_error(call, RANK_LEARNED, conn->message);
    else
        record_error(call, replied ? RANK_HANDSHAKE : RANK_CONNECTION, conn->message);
}

void call_drop_replies(struct call *call)
{
    for (size_t i = 0; i < call->n; i++) {
        resp_value_free(call->replies[i]);
        call->replies[i] = NULL;
    }
}

static enum attempt failed(struct call *call, int rc)
{
    call->rc = rc;
    return ATTEMPT_FAILED;
}

/* Nothing was done, or doing it twice does no harm: another node may be asked, unless rc is about more than this
 * one. */
static enum attempt leave(struct client *c, struct call *call, int rc)
{
    snprintf(c->message, sizeof c->message, "%s", c->leader_conn->message);
    record_conn_error(call, c->leader_conn);
    leader_conn_move_on(c->leader_conn, true);
    return rc == CLIENT_EUNAVAILABLE ? ATTEMPT_NEXT : failed(call, rc);
}

/* The request was handed over, and no whole answer came. */
static enum attempt lost(struct client *c, struct call *call, int rc)
{
    rc = leader_conn_from_channel(c->leader_conn, c->leader_conn->at, &c->leader_conn->channel, rc);
    call->maybe = true;
    if (rc != CLIENT_EUNAVAILABLE || !call->is_write || call->is_once)
        return leave(c, call, rc);
    snprintf(c->message, sizeof c->message, "the outcome is unknown: the request was sent, but no reply arrived: %s",
             c->leader_conn->message);
    leader_conn_move_on(c->leader_conn, true);
    return failed(call, CLIENT_EUNKNOWN);
}

static bool reply_is_one_of(const struct resp_value *reply, const char *const *words)
{
    while (*words != NULL && !leader_conn_reply_is(reply, *words))
        words++;
    return *words != NULL;
}

/* An UNKNOWN write with a serial is asked about again, to learn what became of it. */
enum attempt call_judge(const struct resp_value *reply, struct call *call)
{
    static const char *const not_now[] = {"CLUSTERDOWN", "TRYAGAIN", "OVERLOADED", "LOADING", "UNBLOCKED", NULL};
    static const char *const denied[] = {"NOAUTH", "WRONGPASS", "NOPERM", NULL};
    if (reply->type != RESP_ERROR || (call->accepts_overloaded && leader_conn_reply_is(reply, "OVERLOADED")))
        return ATTEMPT_DONE;
    call->is_logged_out = leader_conn_reply_is(reply, "NOAUTH");
    call->lacks_permission = leader_conn_reply_is(reply, "NOPERM");
    if (reply_is_one_of(reply, not_now))
        return ATTEMPT_LATER;
    if (call->is_write && call->maybe && leader_conn_reply_is(reply, "MISCONF"))
        return ATTEMPT_LATER; /* A full disk rejects the retry even if an earlier attempt was applied. */
    if (reply_is_one_of(reply, denied))
        return failed(call, CLIENT_EDENIED);
    if (!leader_conn_reply_is(reply, "UNKNOWN"))
        return ATTEMPT_DONE;
    call->maybe = true;
    return call->is_write && !call->is_once ? failed(call, CLIENT_EUNKNOWN) : ATTEMPT_LATER;
}

/* The whole pipeline's verdict is that of the first reply that is no answer. */
static enum attempt judge_all(struct client *c, struct call *call)
{
    for (size_t i = 0; i < call->n; i++) {
        enum attempt verdict = call_judge(call->replies[i], call);
        if (verdict == ATTEMPT_DONE)
            continue;
        snprintf(c->message, sizeof c->message, "%s: %s", c->node, call->replies[i]->bytes);
        record_error(call, RANK_REPLY, c->message);
        if (verdict == ATTEMPT_LATER && count_usable(c) > 1)
            leader_conn_move_on(c->leader_conn, false);
        else if (verdict == ATTEMPT_LATER)
            client_group_reload(c->group);
        return verdict;
    }
    return ATTEMPT_DONE;
}

static bool has_other(const struct client *c, const struct call *call)
{
    return (!call->is_write || call->is_once) && count_usable(c) > 1;
}

/* What may be asked elsewhere gives one silent node half of the time only. */
static int64_t answer_deadline(const struct client *c, const struct call *call)
{
    int64_t now = channel_now_ms(), left = call->deadline_ms - now;
    if (!has_other(c, call) || node_list_count_configured(&c->leader_conn->nodes) == 1)
        return call->deadline_ms;
    return left > call->wait_ms ? now + call->wait_ms + (left - call->wait_ms) / 2 : now + left / 2;
}

/* What is in the list and no node gets no request, and is no reason not to ask the others. */
static int arrive(struct client *c, struct call *call)
{
    int rc = leader_conn_open(c->leader_conn, call->deadline_ms);
    call->n_strangers = rc == CLIENT_EPROTOCOL ? call->n_strangers + 1 : 0;
    return rc == CLIENT_EPROTOCOL && call->n_strangers < node_list_count_configured(&c->leader_conn->nodes)
               ? CLIENT_EUNAVAILABLE
               : rc;
}

static bool is_interrupted(void *ctx)
{
    return ((const struct client *)ctx)->is_interrupted != 0;
}

static int receive_all(struct client *c, struct call *call, int64_t deadline_ms)
{
    struct pulse pulse;
    int rc = 0;
    pulse_init(&pulse, is_interrupted, c);
    for (size_t i = 0; rc == 0 && i < call->n; i++)
        rc = has_other(c, call) ? pulse_receive(&pulse, c->leader_conn, deadline_ms, &call->replies[i])
                                : channel_receive(&c->leader_conn->channel, deadline_ms, &call->replies[i]);
    pulse_release(&pulse);
    return rc;
}

/* Is the call a single request for one of these commands? The list ends with NULL. */
static bool is_command(const struct client *c, const struct call *call, const char *const *commands)
{
    const char *name = (const char *)c->out.text, *end = name + c->out.len;
    for (int lines = 0; lines < 2 && name < end; name++) /* Skips the headers of the array and of its first string. */
        lines += *name == '\n';
    for (; call->n == 1 && *commands != NULL; commands++) {
        size_t len = strlen(*commands);
        if (len < (size_t)(end - name) && name[len] == '\r' && strncasecmp(name, *commands, len) == 0)
            return true;
    }
    return false;
}

/* A first request shows whether the configured nodes serve, as health checks expect. If only one node is configured,
 * a command about a node means that node. */
static bool may_use_learned(const struct client *c, const struct call *call)
{
    static const char *const about_node[] = {"ACL",    "BACKUP",   "BGSAVE",  "CLIENT",   "CONFIG",  "DEBUG",
                                             "INFO",   "LASTSAVE", "LATENCY", "MEMBER",   "MEMORY",  "PING",
                                             "PUBSUB", "ROLE",     "SAVE",    "SHUTDOWN", "SLOWLOG", NULL};
    if (call->wait_ms > 0)
        return true;
    return client_group_was_served(c->group) &&
           (node_list_count_configured(&c->leader_conn->nodes) > 1 || !is_command(c, call, about_node));
}

/* Did the reply need a quorum? A node rejects malformed requests, and answers these commands, by itself. */
static bool needed_quorum(const struct client *c, const struct call *call)
{
    static const char *const local[] = {"ACL",    "CLIENT",   "COMMAND", "CONFIG",  "ECHO",   "HELLO",
                                        "INFO",   "LASTSAVE", "LATENCY", "MEMBER",  "MEMORY", "PING",
                                        "PUBSUB", "ROLE",     "SELECT",  "SLOWLOG", "TIME",   NULL};
    return call->n > 0 && !leader_conn_reply_is(call->replies[call->n - 1], "ERR") && !is_command(c, call, local);
}

/* A node that has restarted has a shorter history than the others. COMPACTED is therefore the call's reply only when
 * the attempts come back to a node that has already sent it. */
static bool may_have_history_elsewhere(const struct client *c, const struct call *call)
{
    return call->n == 1 && !call->is_write && count_usable(c) > 1 && !call->was_compacted[c->leader_conn->at] &&
           leader_conn_reply_is(call->replies[0], "COMPACTED");
}

/* A script can write and then return any error, such as TRYAGAIN. This asks the node to mark those errors, so that
 * they are not taken for its own (codes.h). Versions up to 0.4 ignore or reject the request. */
static int declare_capa(struct leader_conn *conn, int64_t deadline_ms)
{
    const char *const argv[] = {"CLIENT", "CAPA", "script-errors"};
    struct resp_value *reply = NULL;
    int rc = leader_conn_ask(conn, conn->at, &conn->channel, 3, argv, deadline_ms, &reply);
    conn->channel.has_declared_capa = rc == 0;
    resp_value_free(reply);
    return rc;
}

enum attempt call_exchange(struct client *c, struct call *call)
{
    struct channel *channel = &c->leader_conn->channel;
    c->leader_conn->nodes.allows_learned = may_use_learned(c, call);
    int rc = arrive(c, call);
    if (rc == 0 && c->has_script && !channel->has_declared_capa)
        rc = declare_capa(c->leader_conn, answer_deadline(c, call));
    if (rc != 0)
        return leave(c, call, rc);
    int64_t deadline_ms = answer_deadline(c, call);
    if (call->sent_ms == 0)
        call->sent_ms = channel_now_ms();
    rc = channel_send(channel, c->out.text, c->out.len, deadline_ms);
    if (rc != 0)
        return leave(c, call, leader_conn_from_channel(c->leader_conn, c->leader_conn->at, channel, rc));
    rc = receive_all(c, call, deadline_ms);
    if (rc != 0)
        return lost(c, call, rc);
    c->node = c->leader_conn->nodes.all[c->leader_conn->at].address.name;
    return ATTEMPT_DONE;
}

void call_served(struct client *c)
{
    leader_conn_served(c->leader_conn);
    client_group_set_served(c->group);
}

enum attempt call_attempt(struct client *c, struct call *call)
{
    c->is_exchanging = true;
    enum attempt outcome = call_exchange(c, call);
    c->is_exchanging = false;
    if (outcome != ATTEMPT_DONE)
        return outcome;
    if (may_have_history_elsewhere(c, call)) {
        call->was_compacted[c->leader_conn->at] = true;
        record_error(call, RANK_REPLY, call->replies[0]->bytes);
        leader_conn_move_on(c->leader_conn, true); /* Without `failed`, the next node would redirect to this one. */
        return ATTEMPT_NEXT;
    }
    if (leader_conn_reply_is(call->replies[0], "NOAUTH") && leader_conn_renew_login(c->leader_conn)) {
        record_error(call, RANK_REPLY, call->replies[0]->bytes);
        return ATTEMPT_NEXT;
    }
    enum attempt verdict = judge_all(c, call);
    if (verdict == ATTEMPT_DONE && needed_quorum(c, call))
        call_served(c);
    return verdict;
}

/* ---- The call ---- */

/* Clients that failed together must not come back together; the clock's nanoseconds are chance enough for that. */
static void pause_before_retry(unsigned n_pauses, int64_t deadline_ms)
{
    int64_t ms = PAUSE_MS_MIN << (n_pauses < 4 ? n_pauses : 4);
    if (ms > PAUSE_MS_MAX)
        ms = PAUSE_MS_MAX;
    ms -= clock_boot_ns() % (ms / 2 + 1);
    int64_t left = deadline_ms - channel_now_ms();
    if (left > 0)
        channel_pause((int)(ms < left ? ms : left));
}

static bool tls_fails_everywhere(const struct client *c, const struct call *call)
{
    for (int i = 0; i < c->leader_conn->nodes.n; i++)
        if (node_list_is_usable(&c->leader_conn->nodes, i) && !call->has_failed_tls[i])
            return false;
    return true;
}

static int unavailable(struct client *c, const struct call *call)
{
    c->cause = tls_fails_everywhere(c, call) ? CAUSE_TLS_FAILED : CAUSE_OTHER;
    if (call->is_write && call->maybe) {
        snprintf(c->message, sizeof c->message,
                 "the outcome is unknown: the request was sent, but no node confirmed it: %s", call->last);
        return CLIENT_EUNKNOWN;
    }
    snprintf(c->message, sizeof c->message, "the request was not executed within %u ms; last error: %s", c->timeout_ms,
             call->last);
    return CLIENT_EUNAVAILABLE;
}

static void mention_ignored_profile(struct client *c)
{
    size_t len = strlen(c->message);
    snprintf(c->message + len, sizeof c->message - len, "; the client profile %.150s " CLIENT_PROFILE_IGNORED,
             client_ignored_profile(c));
}

/* A denied retry does not show whether an earlier attempt was applied. */
static int failure(struct client *c, struct call *call)
{
    if (call->rc == CLIENT_EDENIED && client_ignored_profile(c) != NULL)
        mention_ignored_profile(c);
    if (call->rc != CLIENT_EDENIED || !call->is_write || !call->maybe)
        return call->rc;
    record_error(call, RANK_REPLY, c->message);
    return unavailable(c, call);
}

/* Cut off by our deadline, a write that would have been refused once more becomes one of unknown outcome: better to
 * stop while it is known not to be done. */
static bool is_time_for_another(const struct client *c, const struct call *call)
{
    int64_t left = call->deadline_ms - channel_now_ms();
    if (call->wait_ms > 0 && !call->maybe && tls_fails_everywhere(c, call))
        return false; /* A wrong CA or certificate must not look like a long wait. */
    return left > 0 && !c->is_interrupted && !(call->is_write && !call->is_once && left < call->refusal_ms);
}

int call_run(struct client *c, struct call *call)
{
    unsigned n_failed = 0, n_pauses = 0;
    do {
        int64_t start_ms = channel_now_ms();
        bool is_resolving =
            !channel_is_open(&c->leader_conn->channel) && node_list_start_lookups(&c->leader_conn->nodes);
        enum attempt outcome = call_attempt(c, call);
        if (outcome == ATTEMPT_DONE)
            return 0;
        call_drop_replies(call);
        if (outcome == ATTEMPT_FAILED)
            return failure(c, call);
        int64_t took_ms = channel_now_ms() - start_ms;
        if (outcome == ATTEMPT_LATER && took_ms >= call->refusal_ms)
            call->refusal_ms = took_ms + 1; /* Rounded up, so that 0 stays "none". */
        n_failed++;
        c->session->n_failures++;
        if (outcome == ATTEMPT_LATER || n_failed % (unsigned)count_usable(c) == 0)
            pause_before_retry(n_pauses++, call->deadline_ms);
        if (is_resolving && call->sent_ms == 0)
            call->deadline_ms += client_discount_lookup(c, channel_now_ms() - start_ms);
    } while (is_time_for_another(c, call));
    return unavailable(c, call);
}

/* An argument that looks like the name of a script command only costs one round trip. */
void call_note_request(struct client *c, const struct client_request *request)
{
    for (int i = 0; i < request->argc && i <= COMMAND_NAME_AT_MAX; i++)
        c->has_script |=
            (request->lens == NULL || request->lens[i] >= 4) && strncasecmp(request->argv[i], "EVAL", 4) == 0;
}

/* The start of every call. */
int call_begin(struct client *c, size_t n, const struct client_request *requests)
{
    c->message[0] = '\0';
    c->cause = CAUSE_OTHER;
    if (c->out.failed || c->out.cap > OUT_BYTES_KEPT)
        buf_release(&c->out);
    c->out.len = 0;
    c->has_script = false;
    for (size_t i = 0; i < n; i++) {
        assert(requests[i].argc > 0);
        call_note_request(c, &requests[i]);
        leader_conn_encode(&c->out, requests[i].argc, requests[i].argv, requests[i].lens);
    }
    return c->out.failed ? client_no_memory(c) : 0;
}

int call_many(struct client *c, struct call *call, const struct client_request *requests)
{
    int rc = call_begin(c, call->n, requests);
    if (rc == 0)
        rc = call_run(c, call);
    if (rc == 0)
        c->message[0] = '\0';
    return rc;
}
