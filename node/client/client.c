/* client.c - one call: attempts at one node after another until an answer or the deadline.
 *   attempt: connect --> send --> receive --> judge the reply
 *               |             |          |             `-- not now (CLUSTERDOWN, ...): pause, next node
 *               |             |          `-- lost: a read or a write with a serial goes on to the next node, another
 *               |             |              write is unknown
 *               `-------------`-- not done for sure: next node
 * Invariants: between calls the connection holds no answer that is still owed; after any failure in the middle of
 * one the connection is closed. Failure: every way out that is not 0 leaves a sentence in c->message. */
#include "node/client/client.h"
#include "node/client/keepalive.h"
#include "node/client/pulse.h"
#include "store/base/clock.h"
#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAUSE_MS_MIN 10
#define PAUSE_MS_MAX 100
#define OUT_BYTES_KEPT (256 << 10)
#define CLOSE_MS_MAX 1000 /* For closing the session. */
#define ONCE_ARGS 5       /* ONCE session serial ACK n */

struct client {
    struct client_group *group; /* NULL if the options are invalid. */
    struct leader_conn leader_conn;
    unsigned timeout_ms, delay_ms;
    pid_t pid;                /* The process that may use leader_conn. */
    bool is_shared;           /* See client_share(). */
    struct buf out;           /* The call under way as bytes. */
    const char *_Atomic node; /* Name of the last node that answered. */
    unsigned session_ttl_ms;  /* 0: there are no sessions. */
    char *session_name;       /* NULL: the host and the process. */
    uint64_t serial;          /* Of the last write. */
    pthread_mutex_t mutex;    /* Held to replace `session` and `keepalive`, and by other threads to use `keepalive`. */
    _Atomic uint64_t session; /* 0: none. */
    struct keepalive *keepalive;
    _Atomic uint64_t n_sessions_lost;
    _Atomic uint64_t n_failures; /* Failed attempts, and failed renewals of earlier sessions. */
    _Atomic int64_t lookup_ms;   /* See client_clock_ms(). */
    volatile sig_atomic_t is_interrupted;
    char message[CLIENT_CONFIG_WHY_MAX];
    enum cause cause;
};

/* ---- Opening ---- */

bool client_guesses_nodes(const struct client *c)
{
    return client_group_guesses_nodes(c->group);
}

bool client_has_password(const struct client *c)
{
    return leader_conn_password(&c->leader_conn) != NULL;
}

struct tls_files client_tls_files(const struct client *c)
{
    return certs_files(&c->leader_conn.certs);
}

const char *client_profile(const struct client *c)
{
    const struct profile *p = client_group_profile(c->group);
    return p->path[0] != '\0' && !p->is_ignored ? p->path : NULL;
}

const char *client_ignored_profile(const struct client *c)
{
    const struct profile *p = client_group_profile(c->group);
    return p->is_ignored ? p->path : NULL;
}

int client_open(const struct client_options *options, struct client **ret)
{
    struct client *c = calloc(1, sizeof *c);
    if (c == NULL)
        return CLIENT_ENOMEM;
    channel_init(&c->leader_conn.channel);
    pthread_mutex_init(&c->mutex, NULL);
    c->pid = getpid();
    c->node = "";
    client_set_timeout(c, options->timeout_ms);
    c->session_ttl_ms = options->session_ttl_ms;
    int rc = client_group_open(options, c->message, &c->group);
    if (rc == 0)
        leader_conn_init(&c->leader_conn, c->group);
    if (options->session_name != NULL && (c->session_name = strdup(options->session_name)) == NULL)
        rc = CLIENT_ENOMEM;
    if (rc == CLIENT_ENOMEM)
        client_close(c);
    else
        *ret = c;
    return rc;
}

void client_set_name(struct client *c, const char *name)
{
    snprintf(c->leader_conn.name, sizeof c->leader_conn.name, "%s", name);
}

void client_set_timeout(struct client *c, unsigned timeout_ms)
{
    c->timeout_ms = timeout_ms != 0 ? timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT;
}

void client_set_delay(struct client *c, unsigned delay_ms)
{
    c->delay_ms = delay_ms;
}

int64_t client_clock_ms(const struct client *c)
{
    return channel_now_ms() - c->lookup_ms;
}

unsigned client_elapsed_ms(const struct client *c, int64_t since_ms)
{
    int64_t ms = client_clock_ms(c) - since_ms; /* The clock steps back after an attempt that waited for a lookup. */
    return ms > 0 ? (unsigned)ms : 0;
}

static int64_t deadline_from_now(const struct client *c)
{
    return channel_now_ms() + c->timeout_ms - c->delay_ms;
}

const char *client_message(const struct client *c)
{
    return c->message;
}

enum cause client_cause(const struct client *c)
{
    return c->cause;
}

const char *client_node(const struct client *c)
{
    return c->node;
}

int client_node_count(const struct client *c)
{
    return c->leader_conn.nodes.n_listed;
}

/* Converts a place among the listed nodes to an index into all nodes. */
static int listed_index(const struct client *c, int node)
{
    assert(node >= 0 && node < client_node_count(c));
    return c->leader_conn.nodes.listed[node];
}

static int count_usable(const struct client *c)
{
    return node_list_count_usable(&c->leader_conn.nodes);
}

const char *client_node_name(const struct client *c, int node)
{
    return c->leader_conn.nodes.all[listed_index(c, node)].address.name;
}

int client_add_node(struct client *c, const char *address)
{
    struct address parsed;
    if (client_node_count(c) == CLIENT_NODES_MAX)
        snprintf(c->message, sizeof c->message, "more than %d nodes are listed", CLIENT_NODES_MAX);
    else if (!address_parse(address, strlen(address), &parsed))
        snprintf(c->message, sizeof c->message, "'%.80s' is not host:port", address);
    else {
        node_list_add(&c->leader_conn.nodes, &parsed);
        return 0;
    }
    return CLIENT_EINVAL;
}

/* ---- One attempt ---- */

enum attempt {
    ATTEMPT_DONE,
    ATTEMPT_NEXT,   /* Not done: the next node may do it at once. */
    ATTEMPT_LATER,  /* Not done: the cluster needs a moment. */
    ATTEMPT_FAILED, /* The call ends with call->rc. */
};

/* A call that runs out of time reports the latest error of the highest rank. */
enum error_rank {
    RANK_LEARNED,    /* A learned node was unreachable, or was not of this cluster. */
    RANK_CONNECTION, /* A connection was refused, was lost or timed out. */
    RANK_HANDSHAKE,  /* A server replied, but the client could not use it: a rejected certificate, for example. */
    RANK_REPLY,      /* A node replied to the request itself: CLUSTERDOWN, for example. */
};

struct call {
    bool is_write;
    int64_t deadline_ms;
    int64_t sent_ms;             /* When the request was first sent; 0: not yet. */
    unsigned wait_ms;            /* How long the server may take on purpose. */
    bool is_once;                /* A write that may be sent again. */
    bool maybe;                  /* It may have been done. */
    bool is_logged_out;          /* The last error reply was NOAUTH. */
    int n_strangers;             /* Nodes in a row that do not speak RESP. */
    size_t n;                    /* Requests in c->out. */
    struct resp_value **replies; /* n of them; NULL where none has come. */
    int rc;
    int64_t refusal_ms;                 /* How long the slowest refusal took; 0: there was none. */
    char last[LEADER_CONN_MESSAGE_MAX]; /* The error to report if the time runs out. */
    enum error_rank last_rank;
    bool has_failed[NODE_LIST_MAX];
    bool has_failed_tls[NODE_LIST_MAX]; /* In the latest attempt at that node. */
    bool was_compacted[NODE_LIST_MAX];
};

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

static void drop_replies(struct call *call)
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
    snprintf(c->message, sizeof c->message, "%s", c->leader_conn.message);
    record_conn_error(call, &c->leader_conn);
    leader_conn_move_on(&c->leader_conn, true);
    return rc == CLIENT_EUNAVAILABLE ? ATTEMPT_NEXT : failed(call, rc);
}

/* The request was handed over, and no whole answer came. */
static enum attempt lost(struct client *c, struct call *call, int rc)
{
    rc = leader_conn_from_channel(&c->leader_conn, c->leader_conn.at, &c->leader_conn.channel, rc);
    call->maybe = true;
    if (rc != CLIENT_EUNAVAILABLE || !call->is_write || call->is_once)
        return leave(c, call, rc);
    snprintf(c->message, sizeof c->message, "the outcome is unknown: the request was sent, but no reply arrived: %s",
             c->leader_conn.message);
    leader_conn_move_on(&c->leader_conn, true);
    return failed(call, CLIENT_EUNKNOWN);
}

static bool reply_is_one_of(const struct resp_value *reply, const char *const *words)
{
    while (*words != NULL && !leader_conn_reply_is(reply, *words))
        words++;
    return *words != NULL;
}

/* An UNKNOWN write with a serial is asked about again, to learn what became of it. */
static enum attempt judge(const struct resp_value *reply, struct call *call)
{
    static const char *const not_now[] = {"CLUSTERDOWN", "TRYAGAIN", "OVERLOADED", "LOADING", "UNBLOCKED", NULL};
    static const char *const denied[] = {"NOAUTH", "WRONGPASS", "NOPERM", NULL};
    if (reply->type != RESP_ERROR)
        return ATTEMPT_DONE;
    call->is_logged_out = leader_conn_reply_is(reply, "NOAUTH");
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
        enum attempt verdict = judge(call->replies[i], call);
        if (verdict == ATTEMPT_DONE)
            continue;
        snprintf(c->message, sizeof c->message, "%s: %s", c->node, call->replies[i]->bytes);
        record_error(call, RANK_REPLY, c->message);
        if (verdict == ATTEMPT_LATER && count_usable(c) > 1)
            leader_conn_move_on(&c->leader_conn, false);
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
    if (!has_other(c, call) || node_list_count_configured(&c->leader_conn.nodes) == 1)
        return call->deadline_ms;
    return left > call->wait_ms ? now + call->wait_ms + (left - call->wait_ms) / 2 : now + left / 2;
}

/* What is in the list and no node gets no request, and is no reason not to ask the others. */
static int arrive(struct client *c, struct call *call)
{
    int rc = leader_conn_open(&c->leader_conn, call->deadline_ms);
    call->n_strangers = rc == CLIENT_EPROTOCOL ? call->n_strangers + 1 : 0;
    return rc == CLIENT_EPROTOCOL && call->n_strangers < node_list_count_configured(&c->leader_conn.nodes)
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
        rc = has_other(c, call) ? pulse_receive(&pulse, &c->leader_conn, deadline_ms, &call->replies[i])
                                : channel_receive(&c->leader_conn.channel, deadline_ms, &call->replies[i]);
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
           (node_list_count_configured(&c->leader_conn.nodes) > 1 || !is_command(c, call, about_node));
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
    return call->n == 1 && !call->is_write && count_usable(c) > 1 && !call->was_compacted[c->leader_conn.at] &&
           leader_conn_reply_is(call->replies[0], "COMPACTED");
}

static enum attempt attempt(struct client *c, struct call *call)
{
    struct channel *channel = &c->leader_conn.channel;
    c->leader_conn.nodes.allows_learned = may_use_learned(c, call);
    int rc = arrive(c, call);
    if (rc != 0)
        return leave(c, call, rc);
    int64_t deadline_ms = answer_deadline(c, call);
    if (call->sent_ms == 0)
        call->sent_ms = channel_now_ms();
    rc = channel_send(channel, c->out.text, c->out.len, deadline_ms);
    if (rc != 0)
        return leave(c, call, leader_conn_from_channel(&c->leader_conn, c->leader_conn.at, channel, rc));
    rc = receive_all(c, call, deadline_ms);
    if (rc != 0)
        return lost(c, call, rc);
    c->node = c->leader_conn.nodes.all[c->leader_conn.at].address.name;
    if (may_have_history_elsewhere(c, call)) {
        call->was_compacted[c->leader_conn.at] = true;
        record_error(call, RANK_REPLY, call->replies[0]->bytes);
        leader_conn_move_on(&c->leader_conn, true); /* Without `failed`, the next node would redirect to this one. */
        return ATTEMPT_NEXT;
    }
    if (leader_conn_reply_is(call->replies[0], "NOAUTH") && leader_conn_renew_login(&c->leader_conn)) {
        record_error(call, RANK_REPLY, call->replies[0]->bytes);
        return ATTEMPT_NEXT;
    }
    enum attempt verdict = judge_all(c, call);
    if (verdict == ATTEMPT_DONE && needed_quorum(c, call)) {
        leader_conn_served(&c->leader_conn);
        client_group_set_served(c->group);
    }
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
    for (int i = 0; i < c->leader_conn.nodes.n; i++)
        if (node_list_is_usable(&c->leader_conn.nodes, i) && !call->has_failed_tls[i])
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

static void discount_lookup(struct client *c, struct call *call, int64_t took_ms)
{
    c->lookup_ms += took_ms;
    call->deadline_ms += took_ms;
}

static int run(struct client *c, struct call *call)
{
    unsigned n_failed = 0, n_pauses = 0;
    do {
        int64_t start_ms = channel_now_ms();
        bool is_resolving = !channel_is_open(&c->leader_conn.channel) && node_list_start_lookups(&c->leader_conn.nodes);
        enum attempt outcome = attempt(c, call);
        if (outcome == ATTEMPT_DONE)
            return 0;
        drop_replies(call);
        if (outcome == ATTEMPT_FAILED)
            return failure(c, call);
        int64_t took_ms = channel_now_ms() - start_ms;
        if (outcome == ATTEMPT_LATER && took_ms >= call->refusal_ms)
            call->refusal_ms = took_ms + 1; /* Rounded up, so that 0 stays "none". */
        n_failed++;
        c->n_failures++;
        if (outcome == ATTEMPT_LATER || n_failed % (unsigned)count_usable(c) == 0)
            pause_before_retry(n_pauses++, call->deadline_ms);
        if (is_resolving && call->sent_ms == 0)
            discount_lookup(c, call, channel_now_ms() - start_ms);
    } while (is_time_for_another(c, call));
    return unavailable(c, call);
}

static void check_process(struct client *c)
{
    if (c->pid == getpid())
        return;
    if (c->is_shared) { /* The parent's other thread may have been changing these, so they cannot be freed. */
        channel_init(&c->leader_conn.channel);
        c->out = (struct buf){0};
        c->is_interrupted = 0;
        pthread_mutex_init(&c->mutex, NULL);
    }
    channel_close(&c->leader_conn.channel); /* Only our copy of it: the parent's goes on undisturbed. */
    keepalive_abandon(c->keepalive);
    c->keepalive = NULL;
    c->session = 0;
    c->pid = getpid();
}

void client_share(struct client *c)
{
    check_process(c); /* From here on, the two threads only read c->pid. */
    c->is_shared = true;
}

void client_disconnect(struct client *c)
{
    check_process(c);
    channel_close(&c->leader_conn.channel);
}

static int no_memory(struct client *c)
{
    snprintf(c->message, sizeof c->message, "out of memory");
    return CLIENT_ENOMEM;
}

/* The start of every call. */
static int begin(struct client *c, size_t n, const struct client_request *requests)
{
    c->message[0] = '\0';
    c->cause = CAUSE_OTHER;
    if (c->out.failed || c->out.cap > OUT_BYTES_KEPT)
        buf_release(&c->out);
    c->out.len = 0;
    for (size_t i = 0; i < n; i++) {
        assert(requests[i].argc > 0);
        leader_conn_encode(&c->out, requests[i].argc, requests[i].argv, requests[i].lens);
    }
    return c->out.failed ? no_memory(c) : 0;
}

static int call_many(struct client *c, struct call *call, const struct client_request *requests)
{
    int rc = begin(c, call->n, requests);
    if (rc == 0)
        rc = run(c, call);
    if (rc == 0)
        c->message[0] = '\0';
    return rc;
}

/* ---- The session ---- */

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
        return no_memory(c);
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

uint64_t client_replacements(const struct client *c)
{
    return c->leader_conn.n_replacements;
}

uint64_t client_failures(struct client *c)
{
    check_process(c);
    pthread_mutex_lock(&c->mutex);
    uint64_t n = c->n_failures + c->n_sessions_lost + keepalive_failures(c->keepalive);
    pthread_mutex_unlock(&c->mutex);
    return n;
}

/* Hanging up wakes whoever waits for an answer. */
void client_interrupt(struct client *c)
{
    c->is_interrupted = 1;
    if (c->leader_conn.channel.fd >= 0)
        shutdown(c->leader_conn.channel.fd, SHUT_RDWR);
}

void client_resume(struct client *c)
{
    c->is_interrupted = 0;
}

bool client_session_alive(struct client *c, uint64_t session)
{
    return client_session_left_ms(c, session) > 0;
}

int64_t client_session_left_ms(struct client *c, uint64_t session)
{
    check_process(c);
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
    int rc = begin(c, 0, NULL);
    if (rc == 0)
        encode_once(c, request);
    if (rc == 0 && c->out.failed)
        rc = no_memory(c);
    if (rc == 0)
        rc = run(c, call);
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
    drop_replies(call);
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

static int call_once(struct client *c, struct call *call, const struct client_request *request)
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
    check_process(c);
    if (c->session == 0)
        return;
    snprintf(session, sizeof session, "%llu", (unsigned long long)c->session);
    drop_session(c);
    call.deadline_ms = channel_now_ms() + (c->timeout_ms < CLOSE_MS_MAX ? c->timeout_ms : CLOSE_MS_MAX);
    bool again = begin(c, 1, &request) == 0;
    for (int i = 0; again && i < count_usable(c); i++) {
        enum attempt outcome = attempt(c, &call);
        drop_replies(&call);
        again = (outcome == ATTEMPT_NEXT || outcome == ATTEMPT_LATER) && channel_now_ms() < call.deadline_ms;
    }
}

void client_close(struct client *c)
{
    if (c == NULL)
        return;
    client_end_session(c);
    leader_conn_release(&c->leader_conn);
    client_group_close(c->group);
    buf_release(&c->out);
    pthread_mutex_destroy(&c->mutex);
    free(c->session_name);
    free(c);
}

/* ---- The calls ---- */

int client_call_wait(struct client *c, bool is_write, unsigned wait_ms, int argc, const char *const *argv,
                     const size_t *lens, struct resp_value **ret)
{
    const struct client_request request = {argc, argv, lens};
    struct resp_value *reply = NULL;
    struct call call = {.is_write = is_write, .wait_ms = wait_ms, .n = 1, .replies = &reply};
    call.deadline_ms = deadline_from_now(c) + wait_ms;
    check_process(c);
    int rc = is_write && c->session_ttl_ms != 0 ? call_once(c, &call, &request) : call_many(c, &call, &request);
    if (rc == 0)
        *ret = reply;
    return rc;
}

int client_call(struct client *c, bool is_write, int argc, const char *const *argv, const size_t *lens,
                struct resp_value **ret)
{
    return client_call_wait(c, is_write, 0, argc, argv, lens, ret);
}

int client_read_many(struct client *c, size_t n, const struct client_request *requests, struct resp_value **ret)
{
    if (n == 0)
        return 0;
    struct resp_value **replies = calloc(n, sizeof *replies);
    struct call call = {.deadline_ms = deadline_from_now(c), .n = n, .replies = replies};
    check_process(c);
    int rc = replies == NULL ? no_memory(c) : call_many(c, &call, requests);
    if (rc == 0)
        memcpy(ret, replies, n * sizeof *ret);
    free(replies);
    return rc;
}

static int call_channel(struct client *c, int node, struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    int rc = channel_send(ch, c->out.text, c->out.len, deadline_ms);
    if (rc != 0)
        return leader_conn_from_channel(&c->leader_conn, node, ch, rc);
    rc = channel_receive(ch, deadline_ms, ret);
    if (rc == 0) {
        c->node = c->leader_conn.nodes.all[node].address.name;
        return 0;
    }
    rc = leader_conn_from_channel(&c->leader_conn, node, ch, rc);
    return rc == CLIENT_EUNAVAILABLE ? CLIENT_EUNKNOWN : rc;
}

void client_await_lookup(struct client *c, int node)
{
    while (channel_awaits_lookup(&c->leader_conn.nodes.all[listed_index(c, node)].address) && !c->is_interrupted)
        ;
}

int client_dial(struct client *c, int node, struct channel *ret)
{
    client_await_lookup(c, node);
    int rc = leader_conn_dial(&c->leader_conn, listed_index(c, node), deadline_from_now(c), ret);
    snprintf(c->message, sizeof c->message, "%s", rc != 0 ? c->leader_conn.message : "");
    c->cause = rc != 0 ? c->leader_conn.cause : CAUSE_OTHER;
    return rc;
}

int client_call_node(struct client *c, int node, int argc, const char *const *argv, const size_t *lens,
                     struct resp_value **ret)
{
    client_await_lookup(c, node);
    int64_t deadline_ms = deadline_from_now(c);
    struct client_request request = {argc, argv, lens};
    struct channel channel;
    check_process(c);
    int rc = begin(c, 1, &request);
    if (rc != 0)
        return rc;
    rc = leader_conn_dial(&c->leader_conn, listed_index(c, node), deadline_ms, &channel);
    if (rc == 0)
        rc = call_channel(c, listed_index(c, node), &channel, deadline_ms, ret);
    channel_close(&channel);
    if (rc != 0) {
        snprintf(c->message, sizeof c->message, "%s", c->leader_conn.message);
        c->cause = c->leader_conn.cause;
    }
    return rc;
}
