/* server.c - opens and closes the server, applies its settings, and gives access to its parts. The server is freed
 * when the last of its libuv handles and of its connections' handles has closed. */
#include "node/server/conn/server_internal.h"
#include "node/server/events/listeners.h"
#include "node/server/logging/exit.h"
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings.h"
#include "node/settings/memory.h"
#include "store/base/clock.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define RESP_BULK_FLOOR (64u << 10)

static void apply_settings(void *ctx)
{
    struct server *s = ctx;
    const struct config *config = s->config;
    size_t request = config->max_request_bytes;
    s->limits = (struct resp_limits){
        .inline_bytes_max = config->max_inline_bytes,
        .args_max = config->max_args,
        /* Not max_value_bytes: a larger value gets an error with its size, and the connection stays open. */
        .bulk_bytes_max = request > RESP_BULK_FLOOR ? request : RESP_BULK_FLOOR,
        .request_bytes_max = request,
    };
    tracking_set_limit(&node_listeners(s->node)->tracking, config->max_tracking_bytes);
    slow_set(&s->slow, config->slowlog_log_slower_than, config->slowlog_max_len, config->latency_monitor_threshold);
    snprintf(node_listeners(s->node)->pubsub.key_events, KEY_EVENTS_LETTERS_MAX, "%s", config->notify_keyspace_events);
}

static void fit_clients(struct server *s)
{
    unsigned wanted = s->config->max_clients;
    unsigned most = server_fit_clients(wanted);
    if (most == wanted)
        return;
    log_warning("max_clients was lowered to %u from %u to fit the limit on open files; raise that limit (ulimit "
                "-n, or LimitNOFILE in systemd)",
                most, wanted);
    node_set_machine_settings(s->node, SETTINGS_KEY("max_clients=%u", most), ORIGIN_DEFAULT);
}

int server_open(uv_loop_t *loop, struct node *node, char error[256], struct server **ret)
{
    struct server *s = calloc(1, sizeof *s);
    if (s == NULL) {
        snprintf(error, 256, "out of memory");
        return NODE_EXIT_INTERNAL;
    }
    s->loop = loop;
    s->node = node;
    s->config = node_config(node);
    s->node_id = s->config->node_id;
    s->next_id = server_first_id(s->node_id);
    TAILQ_INIT(&s->conns);
    TAILQ_INIT(&s->handshakes);
    TAILQ_INIT(&s->shares.unassigned);
    s->wakeup_ms = UINT64_MAX;
    s->started_ms = uv_now(loop);
    s->started_wall_s = clock_wall_ms() / 1000;
    s->buffer_budget.limit_bytes = memory_limits_of(s->config, memory_available()).client_bytes;
    fit_clients(s);
    apply_settings(s);
    node_on_settings(node, apply_settings, s);
    server_start_loop(s);
    peer_clients_init(&s->peer_clients, s);
    if (server_start_listening(s, error) != 0) {
        server_close(s, NULL, NULL);
        return NODE_EXIT_LISTEN;
    }
    if (server_is_unprotected(s))
        log_warning("this node " SERVER_UNPROTECTED "; remove protected_mode = no, and run holdfastd --check");
    *ret = s;
    return 0;
}

void server_close(struct server *s, void (*on_closed)(void *ctx), void *ctx)
{
    assert(!s->closing);
    s->closing = true;
    s->on_closed = on_closed;
    s->on_closed_ctx = ctx;
    server_stop_listening(s);
    for (struct conn *c = server_first_conn(s), *next; c != NULL; c = next) {
        next = server_next_conn(c);
        conn_finish(c, "the node is shutting down");
    }
    barrier_cancel(&s->isolation.probe);
    barrier_cancel(&s->tracking_probe);
    peer_clients_release(&s->peer_clients);
    old_logins_release(&s->old_logins);
    node_on_settings(s->node, nullptr, nullptr);
    server_stop_loop(s);
}

void server_conn_gone(struct server *s)
{
    assert(s->n_handles > 0);
    if (--s->n_handles > 0 || !s->closing)
        return;
    if (s->on_closed != NULL)
        s->on_closed(s->on_closed_ctx);
    slow_release(&s->slow);
    hashtable_release(&s->shares.users);
    free(s);
}

void server_on_handle_closed(uv_handle_t *handle)
{
    server_conn_gone(handle->data);
}

void server_on_shutdown(struct server *s, void (*on_shutdown)(void *ctx), void *ctx)
{
    s->on_shutdown = on_shutdown;
    s->on_shutdown_ctx = ctx;
}

void server_request_shutdown(struct server *s)
{
    if (s->on_shutdown != NULL)
        s->on_shutdown(s->on_shutdown_ctx);
}

/* ---- Parts ---- */

struct node *server_node(const struct server *s)
{
    return s->node;
}

uv_loop_t *server_loop(const struct server *s)
{
    return s->loop;
}

const struct config *server_config(struct server *s)
{
    return s->config;
}

const char *server_password_hash(const struct server *s)
{
    return s->config->requirepass_hash;
}

struct server_stats *server_stats(struct server *s)
{
    return &s->stats;
}

unsigned server_port(const struct server *s)
{
    return s->port;
}

uint64_t server_started_ms(const struct server *s)
{
    return s->started_ms;
}

int64_t server_started_wall_s(const struct server *s)
{
    return s->started_wall_s;
}

struct denials *server_denials(struct server *s)
{
    return &s->denials;
}

struct isolation *server_isolation(struct server *s)
{
    return &s->isolation;
}

struct slow *server_slow(struct server *s)
{
    return &s->slow;
}

void server_set_census(struct server *s, struct job_census *census)
{
    s->census = census;
}

struct job_census *server_census(const struct server *s)
{
    return s->census;
}
