/* call.c - one call: an exchange, and the verdict on its replies.
 * A reply such as CLUSTERDOWN makes the exchange go on at the next node. So does a lost connection, unless the request
 * is a write without a sequence number: its outcome is then unknown.
 * Failure: every result but 0 leaves a sentence in c->message. */
#include "node/client/client_internal.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define OUT_BYTES_KEPT (256 << 10)
#define COMMAND_NAME_AT_MAX 8   /* After ONCE and GUARD. */
#define HARMLESS_BYTES_MAX 1024 /* A node limits what it reads before the login. */
#define NARROWED_MAX 10         /* One change of a user causes two such replies at most. */

/* ---- What kind of request is it? ---- */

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

static bool is_about_node(const struct client *c, const struct call *call)
{
    static const char *const commands[] = {"ACL",  "AUDIT",    "BACKUP",   "BGSAVE",  "CLIENT", "CONFIG", "DEBUG",
                                           "INFO", "LASTSAVE", "LATENCY",  "MEMBER",  "MEMORY", "PING",   "PUBSUB",
                                           "ROLE", "SAVE",     "SHUTDOWN", "SLOWLOG", NULL};
    return is_command(c, call, commands);
}

/* Some writes that a token fences are sent like reads, so only the reads that programs often begin with are
 * trusted. */
static bool is_harmless(const struct client *c, const struct call *call)
{
    static const char *const reads[] = {"COMMAND", "EXISTS", "GET", "MGET", "PTTL", "VGET", "VMGET", NULL};
    return call->opens_session || (c->out.len <= HARMLESS_BYTES_MAX && !call->is_write && is_command(c, call, reads));
}

/* Did the reply need a quorum? A node rejects malformed requests, and answers these commands, by itself. */
static bool needed_quorum(const struct client *c, const struct call *call)
{
    static const char *const local[] = {"ACL",    "CLIENT",   "COMMAND", "CONFIG",  "ECHO",   "HELLO",
                                        "INFO",   "LASTSAVE", "LATENCY", "MEMBER",  "MEMORY", "PING",
                                        "PUBSUB", "ROLE",     "SELECT",  "SLOWLOG", "TIME",   NULL};
    return call->n > 0 && !leader_conn_reply_is(call->replies[call->n - 1], "ERR") && !is_command(c, call, local);
}

/* A first request shows whether the configured nodes serve, as health checks expect. If only one node is configured,
 * a command about a node means that node.
 * The node's own timeout may be shorter than a commit, so a commit gets most of the caller's time. The rest is for the
 * node's error to arrive. A request that gets no early copy needs that error sooner, to go to the next node. */
static void begin(struct client *c, const struct call *call, struct exchange *x)
{
    static const char *const may_commit[] = {"LOCK", "SESSION", NULL}; /* Their renewals are sent like reads. */
    struct node_list *nodes = &c->leader_conn->nodes;
    bool is_at_node = is_about_node(c, call), commits = call->is_write || call->opens_session || call->closes_session;
    nodes->allows_learned = call->wait_ms > 0 || (client_group_was_served(c->group) &&
                                                  (!is_at_node || node_list_count_configured(nodes) > 1));
    *x = (struct exchange){.kind = is_at_node ? EXCHANGE_AT_NODE
                                   : commits  ? EXCHANGE_COMMIT
                                              : EXCHANGE_READ,
                           .request = {buf_bytes(&c->out), call->n, c->has_script},
                           .replies = call->replies,
                           .deadline_ms = call->deadline_ms,
                           .wait_ms = call->wait_ms,
                           .is_repeatable = !call->is_write || call->is_once,
                           .is_harmless = is_harmless(c, call)};
    x->request.timeout_ms = commits || is_command(c, call, may_commit) ? c->timeout_ms / 3 * 2 : 0;
    x->request.needs_default = !x->is_repeatable || is_at_node;
    x->request.lock_grace_ms = c->has_lock && call->wait_ms > 0 ? client_group_lock_grace_ms(c->group) : 0;
    if (c->is_interrupted && channel_now_ms() + client_cleanup_ms(c) < x->deadline_ms)
        x->deadline_ms = channel_now_ms() + client_cleanup_ms(c);
    c->is_exchanging = true;
    exchange_begin(x, c->leader_conn);
}

/* ---- The verdict ---- */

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

static bool reply_is_one_of(const struct resp_value *reply, const char *const *words)
{
    while (*words != NULL && !leader_conn_reply_is(reply, *words))
        words++;
    return *words != NULL;
}

/* Below feature level 7, a session remembers this error if it ends a wait. The text of those levels is fixed. */
static bool is_stuck(const struct resp_value *reply, struct call *call)
{
    call->n_narrowed += bytes_begin(bytes_at(reply->bytes, reply->len), "TRYAGAIN this user's ");
    return call->is_once && call->wait_ms > 0 && call->n_narrowed == NARROWED_MAX;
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
    call->is_stuck = is_stuck(reply, call);
    if (reply_is_one_of(reply, not_now))
        return call->is_stuck ? failed(call, CLIENT_EUNAVAILABLE) : ATTEMPT_LATER;
    if (call->is_write && call->maybe && leader_conn_reply_is(reply, "MISCONF"))
        return ATTEMPT_LATER; /* A full disk rejects the retry even if an earlier attempt was applied. */
    if (reply_is_one_of(reply, denied))
        return failed(call, CLIENT_EDENIED);
    if (!leader_conn_reply_is(reply, "UNKNOWN"))
        return ATTEMPT_DONE;
    call->maybe = true;
    return call->is_write && !call->is_once ? failed(call, CLIENT_EUNKNOWN) : ATTEMPT_LATER;
}

/* A node that has restarted has a shorter history than the others. COMPACTED is therefore the call's reply only when
 * the attempts come back to a node that has already sent it. */
static bool may_have_history_elsewhere(const struct client *c, struct call *call)
{
    bool *was_compacted = &call->was_compacted[c->leader_conn->at];
    if (call->n != 1 || call->is_write || node_list_count_usable(&c->leader_conn->nodes) == 1 || *was_compacted ||
        !leader_conn_reply_is(call->replies[0], "COMPACTED"))
        return false;
    *was_compacted = true;
    return true;
}

/* A session keeps only so many bytes of replies, and a full disk rejects a second copy. Another copy may yet bring the
 * write's result. */
static bool must_await_other_copy(const struct client *c, const struct call *call)
{
    static const char *const of_second_copy[] = {"ANSWERNOTKEPT", "SERIALPAST", "MISCONF", NULL};
    for (size_t i = 0; call->is_write && i < call->n; i++)
        if (reply_is_one_of(call->replies[i], of_second_copy))
            return exchange_count_copies(c->leader_conn) > 0;
    return false;
}

/* The whole pipeline's verdict is that of the first reply that is no answer. */
static enum attempt judge_all(struct client *c, struct call *call, struct exchange *x)
{
    call->maybe |= x->has_lost_copy;
    for (size_t i = 0; i < call->n; i++) {
        const struct resp_value *reply = call->replies[i];
        enum attempt verdict = call_judge(reply, call);
        if (verdict == ATTEMPT_DONE && !may_have_history_elsewhere(c, call))
            continue;
        snprintf(c->message, sizeof c->message, "%s: %s", c->node, reply->bytes);
        exchange_note_error(x, RANK_REPLY, c->message);
        return verdict == ATTEMPT_DONE ? ATTEMPT_LATER : verdict;
    }
    return ATTEMPT_DONE;
}

void call_served(struct client *c)
{
    cluster_pin_served(c->leader_conn);
    client_group_set_served(c->group);
}

/* ---- The call ---- */

static bool tls_fails_everywhere(const struct client *c, const struct exchange *x)
{
    for (int i = 0; i < c->leader_conn->nodes.n; i++)
        if (node_list_is_usable(&c->leader_conn->nodes, i) && !x->nodes[i].has_failed_tls)
            return false;
    return true;
}

/* A wrong CA or certificate must not look like a long wait. A session that is not closed expires anyway. */
static bool gives_up(const struct client *c, const struct call *call, const struct exchange *x, bool was_interrupted)
{
    if (c->is_interrupted && !was_interrupted)
        return true;
    if (x->n_failures == 0 || exchange_count_copies(c->leader_conn) > 0)
        return false;
    if (call->closes_session || was_interrupted)
        return x->n_failures >= (unsigned)node_list_count_usable(&c->leader_conn->nodes);
    return call->wait_ms > 0 && !call->maybe && !x->has_lost_copy && tls_fails_everywhere(c, x);
}

/* Returns true when a node has replied. The first lookup of a name extends the deadline. */
static bool await_replies(struct client *c, struct call *call, struct exchange *x, bool was_interrupted)
{
    struct leader_conn *s = c->leader_conn;
    enum exchange_status status = EXCHANGE_PENDING;
    while (status == EXCHANGE_PENDING && !gives_up(c, call, x, was_interrupted)) {
        int64_t start_ms = x->now_ms;
        bool is_resolving = x->first_sent_ms == 0 && !leader_conn_is_connected(s) && node_list_start_lookups(&s->nodes);
        status = exchange_step(x, s);
        if (status == EXCHANGE_REPLIED && must_await_other_copy(c, call)) {
            call_drop_replies(call);
            exchange_retry(x, s);
            status = EXCHANGE_PENDING;
        }
        int64_t more_ms = is_resolving ? client_discount_lookup(c, x->now_ms - start_ms) : 0;
        x->deadline_ms += more_ms;
        call->deadline_ms += more_ms;
        if (x->error[0] != '\0') /* The tasks that are queued behind this call quote it. */
            memcpy(c->message, x->error, sizeof x->error);
    }
    if (status == EXCHANGE_PENDING)
        exchange_stop(x, s, "interrupted");
    if (status == EXCHANGE_REPLIED)
        c->node = s->nodes.all[s->at].address.name;
    return status == EXCHANGE_REPLIED;
}

static void end(struct client *c, struct call *call, struct exchange *x)
{
    call->maybe |= exchange_is_in_doubt(x, c->leader_conn);
    if (call->sent_ms == 0)
        call->sent_ms = x->first_sent_ms;
    c->session->n_failures += exchange_has_had_failures(x);
    exchange_end(x, c->leader_conn);
    c->is_exchanging = false;
}

void call_exchange(struct client *c, struct call *call)
{
    struct exchange x;
    begin(c, call, &x);
    x.accepts_part = true;
    await_replies(c, call, &x, c->is_interrupted);
    end(c, call, &x);
}

static void mention_ignored_profile(struct client *c)
{
    size_t len = strlen(c->message);
    snprintf(c->message + len, sizeof c->message - len, "; the client profile %.150s " CLIENT_PROFILE_IGNORED,
             client_ignored_profile(c));
}

/* A denied retry does not show whether an earlier attempt was applied. */
static int failure(struct client *c, const struct call *call, struct exchange *x)
{
    int rc = x->rc != 0 ? x->rc : call->rc;
    if (x->rc != 0)
        snprintf(c->message, sizeof c->message, "%s%s",
                 rc == CLIENT_EUNKNOWN ? "the outcome is unknown: the request was sent, but no reply arrived: " : "",
                 c->leader_conn->message);
    if (rc == CLIENT_EDENIED && client_ignored_profile(c) != NULL)
        mention_ignored_profile(c);
    if (rc == CLIENT_EDENIED && call->is_write && call->maybe)
        exchange_note_error(x, RANK_REPLY, c->message);
    else if (rc != CLIENT_EUNAVAILABLE)
        return rc;
    c->cause = tls_fails_everywhere(c, x) ? CAUSE_TLS_FAILED : CAUSE_OTHER;
    if (call->is_write && call->maybe) {
        snprintf(c->message, sizeof c->message,
                 "the outcome is unknown: the request was sent, but no node confirmed it: %s", x->error);
        return CLIENT_EUNKNOWN;
    }
    snprintf(c->message, sizeof c->message, "the request was not executed within %u ms; last error: %s", c->timeout_ms,
             x->error);
    return CLIENT_EUNAVAILABLE;
}

int call_run(struct client *c, struct call *call)
{
    struct exchange x;
    bool was_interrupted = c->is_interrupted;
    enum attempt verdict = ATTEMPT_LATER;
    begin(c, call, &x);
    while (verdict == ATTEMPT_LATER && await_replies(c, call, &x, was_interrupted)) {
        verdict = judge_all(c, call, &x);
        if (verdict != ATTEMPT_DONE)
            call_drop_replies(call);
        if (verdict == ATTEMPT_LATER)
            exchange_retry(&x, c->leader_conn);
        else if (verdict == ATTEMPT_FAILED && call->is_logged_out && exchange_log_in_again(&x, c->leader_conn))
            verdict = ATTEMPT_LATER;
    }
    if (verdict == ATTEMPT_DONE && needed_quorum(c, call))
        call_served(c);
    end(c, call, &x);
    return verdict == ATTEMPT_DONE ? 0 : failure(c, call, &x);
}

/* An argument that looks like the name of a command only costs one more command. */
void call_note_request(struct client *c, const struct client_request *request)
{
    for (int i = 0, last = COMMAND_NAME_AT_MAX; i < request->argc && i <= last; i++) {
        size_t len = request->lens != NULL ? request->lens[i] : strlen(request->argv[i]);
        if (bytes_is_word(bytes_at(request->argv[i], len), "GUARD")) /* Further locks move the command's name. */
            last = i + COMMAND_NAME_AT_MAX;
        c->has_script |= len >= 4 && strncasecmp(request->argv[i], "EVAL", 4) == 0;
        c->has_lock |= len == 4 && strncasecmp(request->argv[i], "LOCK", 4) == 0;
    }
}

/* The start of every call. */
int call_begin(struct client *c, size_t n, const struct client_request *requests)
{
    c->message[0] = '\0';
    c->cause = CAUSE_OTHER;
    if (c->out.failed || c->out.cap > OUT_BYTES_KEPT)
        buf_release(&c->out);
    c->out.len = 0;
    c->has_script = c->has_lock = false;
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
