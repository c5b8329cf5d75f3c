/* client.h - a connection to a Holdfast cluster: finds the leader, follows it, retries what is safe.
 * Used by the command line and by Lua. Blocking, one thread at a time per client, except as client_act_for() says.
 *
 * Which retries are safe: a request that was certainly not executed (no connection, one that broke before the whole
 * request was handed over, CLUSTERDOWN, TRYAGAIN, OVERLOADED, LOADING) is sent again, to the next node, until the
 * deadline. A request that may have been executed (the connection broke later, or UNKNOWN came back) is sent again when
 * it is a read, or when the client has a session: then each write carries a serial number, under which the cluster does
 * it once, and gives each repeat the first answer. A write without one gives CLIENT_EUNKNOWN.
 *
 * A request that may be sent again also goes to the next node if the first one is slow (exchange.h). A copy can thus
 * run after later writes, so an idempotent write must not be sent like a read, unless a token or an ID fences it.
 *
 * The client also fails over to members that it has learned from the cluster (discovery.h). The functions that take or
 * count nodes see only the listed ones.
 *
 * The session is opened by the first write that needs it and kept alive by a background thread. When
 * it is lost all the same (the client was cut off, or stopped, for longer than its time to live), the next write opens
 * a new one; only a write that was under way just then may end as CLIENT_EUNKNOWN. */
#pragma once
#include "node/client/cause.h"
#include "node/resp/value.h"

struct client;

enum client_err {
    CLIENT_ENOMEM = -1,
    CLIENT_EINVAL = -2,       /* The node list or an option is malformed; client_message() names it. */
    CLIENT_EUNAVAILABLE = -3, /* No node would take it within the deadline: nothing was done. */
    CLIENT_EUNKNOWN = -4,     /* It may or may not have been done. */
    CLIENT_EDENIED = -5,      /* NOAUTH, WRONGPASS, NOPERM */
    CLIENT_EPROTOCOL = -6,    /* A node answered something that is not RESP. */
};

/* What neither an option nor its variable sets comes from the client profile (profile.h), if one applies. */
struct client_options {
    const char *nodes;           /* "host:port[,host:port...]"; NULL: HOLDFAST_NODES, else 127.0.0.1:7401,:7402,:7403 */
    unsigned timeout_ms;         /* Deadline of one call, connecting and retries included; 0: 5,000 */
    const char *user, *password; /* NULL: HOLDFAST_USER, HOLDFAST_PASSWORD or HOLDFAST_PASSWORD_FILE, else none */
    const char *database;        /* 0 to 15; NULL: HOLDFAST_DATABASE, else 0 */
    unsigned session_ttl_ms;     /* 0: no session */
    const char *session_name;    /* Shown to others; NULL: this machine's name and the process id */
    /* Files. With ca all connections are TLS. NULL: HOLDFAST_CA, HOLDFAST_CERT, HOLDFAST_KEY, else none */
    const char *ca, *cert, *key;
    const char *password_file;      /* Read if there is no password. NULL: HOLDFAST_PASSWORD_FILE, else none */
    const char *profile;            /* A path, or "none". NULL: HOLDFAST_PROFILE, else the usual places */
    const char *home, *config_home; /* Where to look for the profile. NULL: HOME, XDG_CONFIG_HOME */
    const char *only_node; /* Connect to this member alone. `nodes` still decides whether the profile applies. */
    /* This is one more connection of a running program. If a client with the same options is open, use its last good
     * configuration instead of reading the files. */
    bool is_extra;
    /* The first lookup of a name takes 5 s for each dead name server. It may extend timeout_ms up to this value, which is
     * for a timeout that the user did not choose. A timeout_ms of 0 is extended without limit. */
    unsigned extended_timeout_ms;
};
#define CLIENT_NODES_MAX 16
#define CLIENT_DATABASES 16
#define CLIENT_TIMEOUT_MS_DEFAULT 5000
#define CLIENT_CLEANUP_MS_MIN 1000
#define CLIENT_NODES_DEFAULT "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"

/* Parses the options and connects to nobody yet. Options are copied. On CLIENT_EINVAL too *ret is set, but good only
 * for client_message() and client_close(). */
int client_open(const struct client_options *options, struct client **ret);
/* Includes client_leave_session(). NULL is fine. */
void client_close(struct client *c);
/* True if the client uses CLIENT_NODES_DEFAULT because nothing lists the nodes. */
bool client_guesses_nodes(const struct client *c);
bool client_has_password(const struct client *c);
/* The user whose login comes from the profile, as after installing a user's bundle. NULL: the user is default, or the
 * password has another source. */
const char *client_bundle_user(const struct client *c);
/* The TLS files in use. They live as long as the client. */
struct tls_files client_tls_files(const struct client *c);
/* The path of the profile in use, or NULL. */
const char *client_profile(const struct client *c);
/* The path of a profile that was found but not used because it lists other nodes, or NULL. */
const char *client_ignored_profile(const struct client *c);
/* Follows that path in messages. The message of CLIENT_EDENIED already contains it. */
#define CLIENT_PROFILE_IGNORED                                                                                         \
    "was not used, because it lists other nodes; give a node as the profile lists it, or name the profile in "         \
    "HOLDFAST_PROFILE"
/* What its connections call themselves from now on. Copied. */
void client_set_name(struct client *c, const char *name);
/* Replaces options->timeout_ms for the calls that follow. 0: the default. */
void client_set_timeout(struct client *c, unsigned timeout_ms);
/* The calls that follow have already spent this much of their timeout, for example in a queue. */
void client_set_delay(struct client *c, unsigned delay_ms);
/* The timeout for a request that only saves others from waiting for a TTL: a second, plus what the measured distance
 * and disks need. Thread-safe. NULL is fine. */
unsigned client_cleanup_ms(const struct client *c);
/* How long a write usually takes, or -1 before the first one. */
int64_t client_commit_ms(const struct client *c);
/* The total time by which name lookups have extended the client's timeouts. */
int64_t client_lookup_ms(const struct client *c);
/* Another connection to the same cluster, without a session of its own. NULL: out of memory. Thread-safe. */
struct client *client_open_like(const struct client *like);
/* A client that opens sessions as `like` does, and that others will usually act for. It lacks the 45 KB of a connection
 * until client_prepare(), which must come before its own calls and before the functions about nodes. Both fail only if
 * memory runs out. */
struct client *client_open_sibling(const struct client *like);
bool client_prepare(struct client *c);
bool client_is_prepared(const struct client *c);
/* The calls that follow use the session of `owner`, which may be `c` itself. One thread at a time may make calls with a
 * session. Meanwhile the owner's thread may fork(), and may use the owner's client_node_count(), client_node_name(),
 * client_session(), client_sessions_lost(), client_replacements(), client_failures(), client_session_alive() and
 * client_session_left_ms(). */
void client_act_for(struct client *c, struct client *owner);
bool client_is_connected(const struct client *c);
/* The cluster that the client has pinned, as text that begins with the cluster ID; "" before the first connection. */
const char *client_cluster(const struct client *c);
/* Closes the connection between two calls. The session and the pinned cluster stay, and the next call reconnects. */
void client_disconnect(struct client *c);
/* What went wrong last, for people; "" when nothing. Lives until the next call. */
const char *client_message(const struct client *c);
/* host:port of the node the last answer came from; "" before the first. */
const char *client_node(const struct client *c);

/* One request; lens may be NULL when every argument is a C string. On 0 *ret is the reply (maybe RESP_ERROR: the
 * server's refusal is an answer), freed by the caller. is_write decides what a lost connection means (see above). */
int client_call(struct client *c, bool is_write, int argc, const char *const *argv, const size_t *lens,
                struct resp_value **ret);
/* The same for a command that the server answers only after up to wait_ms, on top of the deadline. */
int client_call_wait(struct client *c, bool is_write, unsigned wait_ms, int argc, const char *const *argv,
                     const size_t *lens, struct resp_value **ret);
/* After one of these two has returned 0: when its request was first sent, as in channel_now_ms(). A lease counts from
 * then, and not from before the connection was made. */
int64_t client_sent_ms(const struct client *c);
/* Call this after a write that got no reply, and then send that write again: the retry has the same serial number, so
 * the cluster runs it at most once in this session. If the cluster would reject that number for ever, the function
 * closes the session instead, which frees whatever the write may have acquired. */
void client_repeat_write(struct client *c);
/* If the cluster rejects a session, or the user may not use one, a write is sent without one, and may end as
 * CLIENT_EUNKNOWN. */
void client_make_session_optional(struct client *c);
/* The id of the session, for comparing: 0 when there is none (yet, or any more). */
uint64_t client_session(const struct client *c);
/* How many sessions of this client a write has found expired or closed. */
uint64_t client_sessions_lost(const struct client *c);
/* How often the client has found its cluster replaced by another one, whose revisions mean something else. */
uint64_t client_replacements(const struct client *c);
/* Counts failed attempts, failed renewals and lost sessions, including those that a retry has hidden. */
uint64_t client_failures(struct client *c);
/* Is that session still the client's, and alive for sure? False for 0. Judged without asking anybody, and never
 * optimistic; safe as long as this machine's clock does not run slower than the cluster's. */
bool client_session_alive(struct client *c, uint64_t session);
/* For how long it is that, if nothing renews it; 0 when client_session_alive() would say no. */
int64_t client_session_left_ms(struct client *c, uint64_t session);
/* Closes the session, if there is one, and so frees its locks. The next write opens a new session. */
void client_end_session(struct client *c);
/* The same, and disconnects. If the process cannot hold anything, the function does not wait for the reply. */
void client_leave_session(struct client *c);
/* The caller has released everything that the process held. */
void client_note_released(void);
/* From a signal handler or another thread: the call under way, and all that follow, end soon, as if their time were
 * over. */
void client_interrupt(struct client *c);
/* If a call is in progress and will never return, makes the client ready for the next. */
void client_abandon_call(struct client *c);
/* Calls are taken again. */
void client_resume(struct client *c);
/* n requests at once in one pipeline to one node, reads only. On 0 ret[0..n) are the replies. */
struct client_request {
    int argc;
    const char *const *argv;
    const size_t *lens;
};

/* The heartbeat sends this request with a renewal of the session in about a second, and ignores the reply. The request must be idempotent. A
 * further call replaces it, or withdraws it if argc is 0. Does nothing without a session. */
void client_send_later(struct client *c, const struct client_request *request);
int client_read_many(struct client *c, size_t n, const struct client_request *requests, struct resp_value **ret);
/* The same, also for writes. These use no session, and must be one transaction, because a retry repeats them all. */
int client_call_many(struct client *c, bool is_write, size_t n, const struct client_request *requests,
                     struct resp_value **ret);
/* A write that ONCE cannot wrap. It is not retried once it may have been executed, and so may end as CLIENT_EUNKNOWN. */
int client_call_unwrapped(struct client *c, int argc, const char *const *argv, const size_t *lens,
                          struct resp_value **ret);
/* What earlier attempts at a write have done. All zero for a new request. */
struct client_progress {
    uint64_t session, serial;
    int64_t sent_ms;
    bool may_be_done;
};
/* client_call_wait() for a request that may have been sent before, in a pipeline. */
int client_continue_call(struct client *c, bool is_write, unsigned wait_ms, const struct client_request *request,
                         const struct client_progress *progress, struct resp_value **ret);
/* One request to one given node by its place in the list, without following the leader and without retry
 * (status asks every node). client_node_count() says how many there are; client_node_name() what they are. */
int client_call_node(struct client *c, int node, int argc, const char *const *argv, const size_t *lens,
                     struct resp_value **ret);
/* A connection of the caller's own to that node, logged in (channel.h). On failure it is closed. */
struct channel;
int client_dial(struct client *c, int node, struct channel *ret);
/* Waits for the first lookup of the node's name, as the two functions above do. Returns the part of the wait that
 * counts toward the timeout. */
unsigned client_await_lookup(struct client *c, int node);
/* Why the last client_call_node() or client_dial() failed. CAUSE_OTHER if it succeeded. After any other call:
 * CAUSE_TLS_FAILED if TLS failed at every node, which also ends client_call_wait() early. */
enum cause client_cause(const struct client *c);
int client_node_count(const struct client *c);
const char *client_node_name(const struct client *c, int node);
/* One more node, "host:port", at the end of the list; its place is the count before. CLIENT_EINVAL: that is no address,
 * or the list is full. */
int client_add_node(struct client *c, const char *address);
/* A fork()ed child must not share its parent's sockets: every call checks whether the process changed since
 * client_open(), and if so lets go of the inherited connection and session, saying nothing on it, and makes its own.
 * Call this function before another client acts for `c`. */
void client_check_process(struct client *c);
