/* server_internal.h - struct server, for the files of this directory. */
#pragma once
#include "node/server/conn/denials.h"
#include "node/server/conn/login.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/peer_clients.h"
#include "node/server/conn/server.h"
#include "node/server/conn/slow.h"

enum { LISTENER_MAIN, LISTENER_TLS, LISTENERS_N };

struct server {
    /* server.c: opening, closing and the settings */
    uv_loop_t *loop;
    struct node *node;
    struct config config;
    struct resp_limits limits;
    char password_hash[USER_HASH_CHARS + 1];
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
    bool is_reachable; /* Other machines can connect without a certificate. */
    unsigned port;
    uint64_t accept_warned_ms;

    /* server_clients.c */
    TAILQ_HEAD(server_links, server_link) conns;
    LIST_HEAD(, server_link) polls;
    struct conn *unchecked; /* All connections before this one have authenticated or are closing. */
    size_t n_conns;
    uint64_t next_id, newest_peer;

    /* server_waits.c. A blocked connection is either in `blocked` or in `sleepers`. */
    LIST_HEAD(, server_link) blocked;
    struct min_heap sleepers;
    size_t n_blocked;
    uint64_t pause_until_ms; /* 0: not paused. */
    bool pause_writes_only;
    uint64_t retry_ms;  /* When held connections are tried again, or 0. */
    uint64_t wakeup_ms; /* The earliest of all these times, or UINT64_MAX if `wakeup` is not running. */
    uv_timer_t wakeup;

    /* server_loop.c */
    SLIST_HEAD(, server_link) dirty;
    uv_prepare_t prepare;
    uv_idle_t idle;
    uv_timer_t cron;

    /* The state of other files */
    struct server_stats stats;
    struct server_handshakes handshakes;
    struct job_census *census;
    struct slow slow;
    struct denials denials;
    struct monitors monitors;
    struct buffer_budget buffer_budget;
    struct isolation isolation;
    struct barrier tracking_probe; /* See trackers_tick(). */
    struct peer_clients peer_clients;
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
