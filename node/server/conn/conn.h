/* conn.h - one client connection: bytes in, requests in order, replies in order, bytes out. Loop thread.
 *
 * Its life (enum conn_life):
 *
 *     state      event                                                             then
 *     OPEN       QUIT; CLIENT KILL of itself; past max_clients or its share        ENDING
 *                end of input, or broken protocol, and all before is answered      ENDING
 *                its login has lapsed (login.h)                                    ENDING
 *                the node is isolated (isolation.h); it has missed messages        ENDING
 *                end of input while it waits; HTTP; far past max_clients           CLOSED
 *     ENDING     all is answered and sent                                          CLOSED
 *                the same, but it was told of an error and may still be sending    LINGERING
 *                CONN_ENDING_MS pass                                               CLOSED
 *     LINGERING  end of input; CONN_LINGER_MS pass                                 CLOSED
 *     any        a read or write fails; max_output_bytes; no memory                CLOSED
 *                client_idle_s; CLIENT KILL; the node stops                        CLOSED
 *                it counts for no user (shares.h), and a new client needs room     CLOSED
 *     CLOSED     the handle is closed and the last answer dropped                  freed */
#pragma once
#include "node/server/requests/pipeline.h"
#include "node/server/requests/requests.h"
#include "node/server/conn/sentinel_mode.h"
#include "node/server/conn/server.h"
#include "node/resp/resp.h"
#include <uv.h>

struct command_row;
struct encoding;

#define CONN_NAME_MAX 256

enum conn_reply_mode { CONN_REPLY_ON, CONN_REPLY_OFF, CONN_REPLY_SKIP };

/* What a client has set up or may ask about its connection. */
struct conn_facts {
    uint64_t id;
    char address[64], local_address[64]; /* host:port */
    char name[CONN_NAME_MAX], lib_name[CONN_NAME_MAX], lib_version[CONN_NAME_MAX];
    int proto;     /* 2 or 3 */
    bool readonly; /* READONLY: reads from this node's own state. */
    unsigned database;
    bool no_evict, no_touch, capa_redirect, capa_script_errors, capa_password_file;
    bool is_monitor; /* Set by monitors.h. */
    enum conn_reply_mode reply_mode;
    enum sentinel_mode sentinel_mode;
    unsigned deadline_ms;         /* CLIENT DEADLINE; 0: the setting. */
    unsigned lock_grace_ms;       /* CLIENT LOCKGRACE; 0: not set. */
    uint64_t created_ms, last_ms; /* loop clock */
    uint64_t commands;
    const struct command_row *last_row;       /* NULL before the first command. */
    const struct command_row *last_inner_row; /* The same, but the command inside ONCE or GUARD. */
};

/* How messages reach subscribers. */
extern const struct conn_calls conn_calls;

/* Take the next connection off the listener. UV_ENOMEM: it is still there. */
int conn_accept(struct server *s, uv_stream_t *listener, bool tls_only);
struct conn_facts *conn_facts(struct conn *c);
/* Its line of CLIENT LIST, as snprintf() writes. Each of more_fields begins with a space. */
int conn_describe(struct conn *c, const char *more_fields, char *line, size_t cap);
/* The same, appended with its newline. */
void conn_put_description(struct conn *c, struct buf *out);
int conn_fd(const struct conn *c);
size_t conn_output_bytes(const struct conn *c);
size_t conn_output_cap(const struct conn *c);
/* Sends a command to the cluster. Its result later becomes the reply, or goes to the transaction. may_be_stale: after
 * READONLY, a read may use this node's own state. It closes the connection if memory runs out. */
void conn_submit(struct conn *c, const struct encoding *e, bool may_be_stale);
/* The same for OP_SETTINGS. Takes over a map for node_set_machine_settings(), which applies if the op succeeds. */
void conn_submit_settings(struct conn *c, const struct encoding *e, struct buf *machine_settings);

/* This node could not serve its request, and another node might (isolation.h). */
void conn_note_failure(struct conn *c);

const struct pipeline *conn_pipeline(const struct conn *c);
/* With manual_clock_runs: the u64 IDs of the sessions that the connection has opened, renewed or used with ONCE. */
struct bytes conn_sessions(const struct conn *c);
struct subscriptions *conn_subscriptions(struct conn *c);
struct lock_watcher *conn_lock_watcher(struct conn *c);
/* CLIENT DEADLINE, or else the setting. */
uint64_t conn_timeout_ms(const struct conn *c);
/* Is it a RESP2 connection with a subscription, which may do little else? */
bool conn_only_listens(const struct conn *c);

/* The next two are for commands (QUIT, CLIENT KILL), and the debug log says so.
 * Close at once, dropping output. Requests under way stay so; their answers are dropped. Idempotent. */
void conn_close(struct conn *c);
/* Take no further requests; close when what is in the output buffer has been sent. */
void conn_close_after_output(struct conn *c);

enum conn_wait_kind {
    WAIT_POLLED,      /* answer() is called in each loop iteration. */
    WAIT_BACKING_OFF, /* The same at first, and then less and less often. */
    WAIT_FOR_MEMBERS, /* As WAIT_POLLED, but it cannot be unblocked, because the change of membership goes on. */
    WAIT_WOKEN,       /* answer() is called only after conn_wake() and at the timeout, which follows a manual clock. */
    /* As WAIT_WOKEN, with the request timeout, for a command that does not block in Redis. The connection is not
     * reported as blocked, cannot be unblocked, and gets its reply even if the client has finished sending. */
    WAIT_FOR_PEERS,
};

/* A local command that replies later. The caller sets the first four fields. */
struct conn_wait {
    enum conn_wait_kind kind;
    bool (*answer)(void *ctx, struct buf *out, int proto, struct node *node, bool has_timed_out); /* True: replied. */
    void (*release)(void *ctx);
    void *ctx;
    uint64_t since_ms, until_ms, manual_until_ms;
};
/* The connection runs no request until answer() has replied. timeout_ms 0: none. */
void conn_wait(struct conn *c, struct conn_wait w, uint64_t timeout_ms);
void conn_wake(struct conn *c);
bool conn_is_waiting(const struct conn *c); /* Or for a lock. */
/* CLIENT UNBLOCK: answer a WAIT, or a wait for a lock, now, with an error or as if it timed out. False when it was not
 * waiting. */
bool conn_unblock(struct conn *c, bool with_error);

/* ---- In-process connections ---- */

/* The client of a connection that has no socket. The connection is a client like any other, with one exception: its
 * owner, not the connection, must enforce the TLS settings. */
struct conn_owner {
    /* One or more complete replies, borrowed for this call. It may send requests, or close the connection. */
    void (*on_replies)(struct conn_owner *owner, struct bytes replies);
    /* The node has closed the connection, which must not be used again. */
    void (*on_closed)(struct conn_owner *owner);
};

/* The addresses are those that logs and CLIENT LIST show. NULL: max_clients is reached, or out of memory. */
struct conn *conn_open_owned(struct server *s, const struct sockaddr_storage *remote,
                             const struct sockaddr_storage *local, struct conn_owner *owner);
/* Runs or queues requests. Replies arrive later, but on_closed may be called before this returns. */
void conn_send_owned(struct conn *c, struct bytes requests);
/* Closes the connection without a call of on_closed. */
void conn_close_owned(struct conn *c);

/* ---- For server.c ---- */

struct conn *conn_ref(struct conn *c);
void conn_unref(struct conn *c);
/* True when it is not in a TLS handshake, and has logged in or needs no password. */
bool conn_is_authenticated(struct conn *c);
/* End of a loop iteration: take up held-back requests, write what there is. True when it took up requests. */
bool conn_tick(struct conn *c);
void conn_check_blocked(struct conn *c, uint64_t now_ms);
/* Once a second: give back the memory of an idle connection, close one that is idle or lingers for too long. */
void conn_cron(struct conn *c, uint64_t now_ms);
/* The server ends: send what is there without waiting, then close. */
void conn_finish(struct conn *c, const char *why);
