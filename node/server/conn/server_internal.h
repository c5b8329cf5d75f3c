/* server_internal.h - struct server, for the files of this directory. */
#pragma once
#include "node/server/conn/denials.h"
#include "node/server/conn/login.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/old_logins.h"
#include "node/server/conn/peer_clients.h"
#include "node/server/conn/server.h"
#include "node/server/conn/shares.h"
#include "node/server/conn/slow.h"
#include "store/base/min_heap.h"
#include <sys/queue.h>

enum { LISTENER_MAIN, LISTENER_TLS, LISTENERS_N };

/* The links by which the server's lists hold a connection. */
struct server_links {
    TAILQ_ENTRY(conn) all, handshake;
    SLIST_ENTRY(conn) dirty;
    LIST_ENTRY(conn) blocked, poll;
    struct min_heap_link sleep; /* Replaces `blocked` while the connection sleeps. */
    bool is_dirty, is_blocked, is_asleep, is_poll;
};

struct server {
    /* server.c: opening, closing and the settings */
    uv_loop_t *loop;
    struct node *node;
    const struct config *config; /* The node's. */
    struct resp_limits limits;
    uint64_t node_id, started_ms;
    int64_t started_wall_s;
    unsigned n_handles; /* The open libuv handles of the server and of its connections. */
    bool closing;
    void (*on_closed)(void *ctx), (*on_shutdown)(void *ctx);
    void *on_closed_ctx, *on_shutdown_ctx;

    /* server_listen.c */
    uv_tcp_t listeners[LISTENERS_N];
    uv_tcp_t rejected; /* Open while is_rejecting. */
    bool is_rejecting, awaits_rejection[LISTENERS_N], has_stopped_listening;
    bool is_reachable[LISTENERS_N]; /* From other machines. */
    bool has_open_peer_port;
    unsigned port;
    uint64_t accept_warned_ms;

    /* server_clients.c */
    TAILQ_HEAD(conn_list, conn) conns;
    LIST_HEAD(, conn) polls;
    struct conn *unchecked; /* All connections before this one have authenticated or are closing. */
    size_t n_conns;
    uint64_t next_id, newest_peer;

    /* server_waits.c. A blocked connection is either in `blocked` or in `sleepers`. */
    LIST_HEAD(, conn) blocked;
    struct min_heap sleepers;
    size_t n_blocked;
    uint64_t pause_until_ms; /* 0: not paused. */
    bool pause_writes_only;
    uint64_t retry_ms;  /* When held connections are tried again, or 0. */
    uint64_t wakeup_ms; /* The earliest of all these times, or UINT64_MAX if `wakeup` is not running. */
    uv_timer_t wakeup;

    /* server_loop.c */
    SLIST_HEAD(, conn) dirty;
    uv_prepare_t prepare;
    uv_idle_t idle;
    uv_timer_t cron;

    /* secure.c */
    struct conn_list handshakes;       /* The one that has been silent for longest is first. */
    int n_handshakes, handshake_reads; /* The reads are those of this iteration. */
    uint64_t handshake_warned_ms;

    /* The state of other files */
    uint64_t long_work_at_us; /* Requests with HOLD_TURN may run from then on. */
    unsigned n_pushes;
    struct server_stats stats;
    struct job_census *census;
    struct slow slow;
    struct denials denials;
    struct monitors monitors;
    struct shares shares;
    struct buffer_budget buffer_budget;
    struct isolation isolation;
    struct barrier tracking_probe; /* See trackers_tick(). */
    struct peer_clients peer_clients;
    struct old_logins old_logins;
    struct login_watch logins;
    char read_space[64 << 10]; /* Shared by all connections. Each must consume it before its read callback returns. */
};

/* The callback of uv_close() for the server's own handles. */
void server_on_handle_closed(uv_handle_t *handle);
/* Returns 0, or -1 with a message. Call server_stop_listening() in both cases. */
int server_start_listening(struct server *s, char error[256]);
uint64_t server_first_id(uint64_t node_id);
void server_announce_new_member(struct server *s);
/* Checks the blocked connections, and ends the waits that have expired. */
void server_check_waits(struct server *s);
void server_start_loop(struct server *s);
void server_stop_loop(struct server *s);
/* The next poll of the event loop returns immediately. */
void server_keep_awake(struct server *s);
/* Attach and detach; the id is fresh. After server_remove_conn() the connection's handle still has to close, and then
 * server_conn_gone() is the connection's last call of the server. */
uint64_t server_add_conn(struct server *s, struct conn *c);
void server_remove_conn(struct server *s, struct conn *c);
void server_conn_gone(struct server *s);
/* A poll connection that must be closed to make room; NULL when there is none. */
struct conn *server_surplus_poll(const struct server *s);
/* The oldest open connection that has yet to finish its TLS handshake or to log in; NULL when there is none. */
struct conn *server_oldest_unauthenticated(struct server *s);
/* Visit the connection by conn_tick() at the end of this loop iteration. */
void server_mark_dirty(struct server *s, struct conn *c);
/* Visit it in every iteration by conn_check_blocked(), and at the latest at deadline_ms (UINT64_MAX: no deadline). */
void server_add_blocked(struct server *s, struct conn *c, uint64_t deadline_ms);
void server_remove_blocked(struct server *s, struct conn *c);
/* Do not visit this blocked connection until until_ms, or until server_wake_blocked(). */
void server_sleep_blocked(struct server *s, struct conn *c, uint64_t until_ms);
void server_wake_blocked(struct server *s, struct conn *c);
/* Is a command of this kind held back by CLIENT PAUSE? */
bool server_is_paused(struct server *s, bool is_write);
/* Visits all connections again shortly, because one is waiting for a time to pass. */
void server_retry_held_soon(struct server *s);
