/* server_listen.c - the listening sockets for clients, and the file descriptors that the clients need. */
#include "node/server/conn/server_internal.h"
#include "node/server/logging/log.h"
#include "node/server/tls/exposure.h"
#include "node/server/tls/trust.h"
#include "raft/net/resolver.h"
#include <stdio.h>
#include <sys/resource.h>

#define ACCEPT_WARN_MS 10000
#define FILES_RESERVED 256 /* For the log, the state, peers, scrapers and connections that are closing. */
#define FILES_SPARE 256    /* Requested in addition, for more HTTP connections. The node works without them. */

static void on_connection(uv_stream_t *listener, int status);

static void on_rejected(uv_handle_t *handle)
{
    struct server *s = handle->data;
    s->is_rejecting = false;
    for (size_t i = 0; i < LISTENERS_N; i++) {
        bool again = s->awaits_rejection[i] && !s->has_stopped_listening;
        s->awaits_rejection[i] = false;
        if (again)
            on_connection((uv_stream_t *)&s->listeners[i], 0);
    }
    server_conn_gone(s);
}

/* libuv stops listening until the pending connection is accepted. A client for which there is no memory is therefore
 * accepted into a spare handle and closed, one at a time. */
static void reject(struct server *s, size_t which)
{
    s->awaits_rejection[which] = s->is_rejecting;
    if (s->is_rejecting)
        return;
    uv_tcp_init(s->loop, &s->rejected);
    s->rejected.data = s;
    s->is_rejecting = true;
    s->n_handles++;
    uv_accept((uv_stream_t *)&s->listeners[which], (uv_stream_t *)&s->rejected);
    uv_close((uv_handle_t *)&s->rejected, on_rejected);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct server *s = listener->data;
    size_t which = (size_t)((uv_tcp_t *)listener - s->listeners);
    if (status == 0)
        status =
            conn_accept(s, listener, which == LISTENER_TLS || (s->config->tls_only && trust_for_clients() != nullptr));
    if (status == 0)
        return;
    if (status == UV_ENOMEM)
        reject(s, which);
    uint64_t now = uv_now(s->loop);
    if (now - s->accept_warned_ms < ACCEPT_WARN_MS)
        return; /* Without memory or file descriptors, every attempt fails. */
    s->accept_warned_ms = now;
    log_warning("cannot accept a client connection: %s", uv_strerror(status));
}

static int listen_at(struct server *s, size_t which, const char *address, char error[256])
{
    char host[256], port[16];
    union endpoint at;
    if (!config_split_address(address, host, sizeof host, port, sizeof port)) {
        snprintf(error, 256, "invalid listen address '%.100s': expected HOST:PORT", address);
        return -1;
    }
    int rc = resolver_find_local(host, port, &at);
    if (rc != 0) {
        snprintf(error, 256, "cannot resolve the listen address %.100s: %s", address, resolver_strerror(rc));
        return -1;
    }
    rc = uv_tcp_bind(&s->listeners[which], &at.any, 0);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&s->listeners[which], (int)s->config->tcp_backlog, on_connection);
    if (rc != 0) {
        snprintf(error, 256, "cannot listen for clients on %.100s: %s", address, uv_strerror(rc));
        return -1;
    }
    s->is_reachable[which] = !endpoint_is_loopback(&at);
    return 0;
}

int server_start_listening(struct server *s, char error[256])
{
    for (size_t i = 0; i < LISTENERS_N; i++) {
        uv_tcp_init(s->loop, &s->listeners[i]);
        s->listeners[i].data = s;
        s->n_handles++;
    }
    s->has_open_peer_port = !s->config->protected_mode && exposure_has_open_peer_port(s->config->peer_listen);
    if (listen_at(s, LISTENER_MAIN, s->config->listen, error) != 0)
        return -1;
    union endpoint bound = {0};
    uv_tcp_getsockname(&s->listeners[LISTENER_MAIN], &bound.any, &(int){sizeof bound});
    s->port = ntohs(bound.any.sa_family == AF_INET6 ? bound.v6.sin6_port : bound.v4.sin_port);
    return s->config->tls_listen[0] != '\0' ? listen_at(s, LISTENER_TLS, s->config->tls_listen, error) : 0;
}

void server_stop_listening(struct server *s)
{
    if (s->has_stopped_listening)
        return;
    s->has_stopped_listening = true;
    for (size_t i = 0; i < LISTENERS_N; i++)
        uv_close((uv_handle_t *)&s->listeners[i], server_on_handle_closed);
}

bool server_is_unprotected(struct server *s)
{
    const struct config *c = s->config;
    bool needs_no_certificate = (s->is_reachable[LISTENER_MAIN] && !(c->tls_client_certs && c->tls_only)) ||
                                (s->is_reachable[LISTENER_TLS] && !c->tls_client_certs);
    return s->has_open_peer_port || (!c->protected_mode && needs_no_certificate && login_is_needless(s));
}

unsigned server_fit_clients(unsigned wanted)
{
    struct rlimit limit;
    rlim_t want = (rlim_t)wanted + FILES_RESERVED;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= want + FILES_SPARE)
        return wanted;
    /* RLIM_INFINITY is larger than any other limit. */
    limit.rlim_cur = limit.rlim_max < want + FILES_SPARE ? limit.rlim_max : want + FILES_SPARE;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_cur >= want)
        return wanted;
    return limit.rlim_cur > FILES_RESERVED ? (unsigned)(limit.rlim_cur - FILES_RESERVED) : 1;
}

unsigned server_spare_descriptors(unsigned max_clients)
{
    struct rlimit limit;
    rlim_t needed = (rlim_t)max_clients + FILES_RESERVED;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur <= needed)
        return 0;
    return limit.rlim_cur - needed < FILES_SPARE ? (unsigned)(limit.rlim_cur - needed) : FILES_SPARE;
}
