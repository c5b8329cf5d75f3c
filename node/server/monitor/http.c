/* http.c - the replies of the HTTP server. Our loop polls the descriptor of http_port.c and runs its timeouts.
 *
 * Not in a thread of its own: every answer is made from the loop's state, which then would need locks or copies, and
 * takes a few milliseconds at most. But a start may take long, or wait for others: so long there is no such state, and
 * a thread says that the process lives. The library's sockets do not block, so a scraper that reads slowly keeps its
 * answer in memory and nobody waiting. What strangers can take is bounded: connections, memory for a request's head,
 * and the time for which one may be silent. Only http_post.c reads a body. */
#include "node/server/monitor/http.h"
#include "node/server/conn/server.h"
#include "node/server/dispatch/rules.h"
#include "node/server/logging/exit.h"
#include "node/server/tls/trust.h"
#include "node/server/member/status/status.h"
#include "node/server/monitor/http_port.h"
#include "node/server/monitor/http_post.h"
#include "node/server/monitor/metrics.h"
#include "node/settings/config.h"
#include "store/base/thread.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#define HTTP_BACKLOG 4096 /* The kernel drops connections beyond this, and a probe would retry only after a second. */
#define HTTP_LOOK_MS 50   /* How often the thread looks whether it is to end. */

struct http {
    struct node *node;
    struct server *server; /* NULL: not there yet. */
    struct http_site site;
    struct http_port *port;
    struct http_posts posts;
    unsigned max_clients;  /* As configured; the server has the current value. */
    bool metrics_tls;      /* Likewise. */
    struct buf metrics[2]; /* Without and with names. Rendered at most once per loop iteration, however many ask. */
    struct thread thread;  /* Until http_serve(). */
    uv_poll_t poll;
    uv_timer_t timer;
    unsigned open_handles;
};

/* ---- Answers ---- */

static enum MHD_Result answer(struct MHD_Connection *c, unsigned status, const char *type, const char *text, size_t len)
{
    struct MHD_Response *r = MHD_create_response_from_buffer(len, (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY);
    if (r == NULL)
        return MHD_NO; /* Closes the connection. */
    MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
        MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    if (status == MHD_HTTP_UNAUTHORIZED)
        MHD_add_response_header(r, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
    enum MHD_Result rc = MHD_queue_response(c, status, r);
    MHD_destroy_response(r);
    return rc;
}

static enum MHD_Result answer_line(struct MHD_Connection *c, unsigned status, const char *sentence)
{
    char line[METRICS_WHY_MAX + 1];
    int len = snprintf(line, sizeof line, "%s\n", sentence);
    return answer(c, status, "text/plain; charset=utf-8", line, (size_t)len);
}

/* NULL: the request has none. Other kinds of credentials are meant for a reverse proxy. */
static const char *bearer_token(struct MHD_Connection *c)
{
    const char *value = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION);
    if (value == NULL || strncasecmp(value, "Bearer ", strlen("Bearer ")) != 0)
        return NULL;
    return value + strlen("Bearer") + strspn(value + strlen("Bearer"), " ");
}

/* A node without metrics_token_hash ignores a token, so that Prometheus can get the token before the nodes do. */
static enum MHD_Result answer_metrics(struct http *h, struct MHD_Connection *c)
{
    if (h->server == NULL)
        return answer_line(c, MHD_HTTP_SERVICE_UNAVAILABLE, "starting");
    char hash[USER_HASH_CHARS + 1];
    const char *token = bearer_token(c), *expected = server_config(h->server)->metrics_token_hash;
    bool has_token = token != NULL && expected[0] != '\0';
    if (has_token && !(password_hash(bytes_of_text(token), hash) && strcasecmp(hash, expected) == 0))
        return answer_line(c, MHD_HTTP_UNAUTHORIZED, "wrong token: its SHA-256 is not this node's metrics_token_hash");
    struct buf *text = &h->metrics[has_token];
    if (text->len == 0)
        metrics_write(h->server, has_token, text);
    return text->failed ? MHD_NO : answer(c, MHD_HTTP_OK, METRICS_TYPE, text->text, text->len);
}

static enum MHD_Result answer_ready(struct http *h, struct MHD_Connection *c)
{
    static const char warning[] = "warning: this node " SERVER_UNPROTECTED "\n";
    struct node_status status;
    char why[METRICS_WHY_MAX];
    if (h->server == NULL)
        return answer_line(c, MHD_HTTP_SERVICE_UNAVAILABLE, "not ready: starting");
    node_status(h->node, &status);
    bool ready = metrics_ready(&status, why);
    if (ready &&
        MHD_lookup_connection_value_n(c, MHD_GET_ARGUMENT_KIND, "rollout", strlen("rollout"), NULL, NULL) == MHD_YES)
        ready = metrics_ready_for_rollout(&status, why);
    char text[sizeof why + sizeof warning];
    int len = snprintf(text, sizeof text, "%s\n%s", why, server_is_unprotected(h->server) ? warning : "");
    return answer(c, ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, "text/plain; charset=utf-8", text,
                  (size_t)len);
}

/* A browser would keep six connections, and a few browsers all that scrapers and probes need: so it is hung up on. */
static enum MHD_Result answer_file(struct MHD_Connection *c, const struct http_file *f)
{
    struct MHD_Response *r =
        MHD_create_response_from_buffer(f->len, (void *)(uintptr_t)f->bytes, MHD_RESPMEM_MUST_COPY);
    if (r == NULL)
        return MHD_NO;
    MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, f->type);
    MHD_add_response_header(r, MHD_HTTP_HEADER_CONNECTION, "close");
    MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    MHD_add_response_header(r, "Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'");
    MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
    enum MHD_Result rc = MHD_queue_response(c, MHD_HTTP_OK, r);
    MHD_destroy_response(r);
    return rc;
}

static bool wants_html(struct MHD_Connection *c)
{
    const char *types = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_ACCEPT);
    return types != NULL && strstr(types, "text/html") != NULL;
}

static enum MHD_Result answer_site(struct http *h, struct MHD_Connection *c, const char *path)
{
    struct http_file file = {0};
    if (h->server == NULL && wants_html(c))
        return answer_line(c, MHD_HTTP_SERVICE_UNAVAILABLE, "starting");
    if (h->site.get != NULL && (strcmp(path, "/") != 0 || wants_html(c)))
        file = h->site.get(h->site.ctx, path);
    if (file.type == NULL)
        return answer_line(c, MHD_HTTP_NOT_FOUND, "not found: use /metrics, /livez or /readyz, or open / in a browser");
    return file.bytes != NULL ? answer_file(c, &file) : MHD_NO;
}

static bool has_body(struct MHD_Connection *c)
{
    const char *len = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return (len != NULL && strcmp(len, "0") != 0) ||
           MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_TRANSFER_ENCODING) != NULL;
}

static bool requires_https(struct http *h)
{
    return h->server != nullptr ? server_config(h->server)->metrics_tls : h->metrics_tls;
}

/* Probes still work over plain HTTP, so that metrics_tls can change while they run. */
static bool lacks_https(struct http *h, struct MHD_Connection *c)
{
    return requires_https(h) && MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION) == nullptr;
}

static bool is_api_call(struct http *h, const char *url, const char *method)
{
    return h->site.post != NULL && strcmp(method, MHD_HTTP_METHOD_POST) == 0 &&
           strncmp(url, HTTP_POST_PREFIX, strlen(HTTP_POST_PREFIX)) == 0;
}

/* The state of a request is a struct http_post, or else h itself. */
static void on_completed(void *ctx, struct MHD_Connection *c, void **request, enum MHD_RequestTerminationCode why)
{
    (void)c, (void)why;
    if (*request != ctx)
        http_post_close(*request);
    *request = NULL;
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c, const char *url, const char *method,
                                  const char *version, const char *upload, size_t *upload_len, void **request)
{
    struct http *h = ctx;
    (void)version;
    if (*request != NULL && *request != h)
        return http_post_continue(*request, upload, upload_len);
    if (is_api_call(h, url, method) && !lacks_https(h, c))
        return http_post_open(&h->posts, c, url, request);
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
        return answer_line(c, MHD_HTTP_METHOD_NOT_ALLOWED, "method not allowed: use GET or HEAD");
    if (*request == NULL && !has_body(c)) { /* Its head is there. Who is answered so early is hung up on. */
        *request = h;
        return MHD_YES;
    }
    http_port_keep(h->port, c);
    if (strcmp(url, "/readyz") == 0)
        return answer_ready(h, c);
    if (strcmp(url, "/livez") == 0)
        return answer_line(c, MHD_HTTP_OK, "alive"); /* The loop turns, or nobody would say so. */
    if (lacks_https(h, c))
        return answer_line(c, MHD_HTTP_FORBIDDEN,
                           trust_for_clients() != nullptr
                               ? "this cluster requires HTTPS (metrics_tls): use https://"
                               : "this cluster requires HTTPS: set tls_cert_file on this node");
    return strcmp(url, "/metrics") == 0 ? answer_metrics(h, c) : answer_site(h, c, url);
}

/* ---- In the loop ---- */

static void turn(struct http *h);

static void on_timer(uv_timer_t *timer)
{
    turn(timer->data);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    turn(poll->data);
}

static void turn_soon(void *ctx)
{
    struct http *h = ctx;
    uv_timer_start(&h->timer, on_timer, 0, 0);
}

static int run_port(struct http *h)
{
    unsigned max_clients = h->server != NULL ? server_config(h->server)->max_clients : h->max_clients;
    unsigned limit = HTTP_CONNECTIONS_MIN + server_spare_descriptors(max_clients);
    int wait_ms =
        http_port_run(h->port, limit < HTTP_CONNECTIONS_MAX ? limit : HTTP_CONNECTIONS_MAX, requires_https(h));
    buf_release(&h->metrics[false]);
    buf_release(&h->metrics[true]);
    return wait_ms;
}

static void turn(struct http *h)
{
    int wait_ms = run_port(h);
    if (wait_ms >= 0)
        uv_timer_start(&h->timer, on_timer, (uint64_t)wait_ms, 0);
    else
        uv_timer_stop(&h->timer);
}

/* ---- Opening and closing ---- */

static int listen_at(const union endpoint *where)
{
    int yes = 1, fd = socket(where->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (where->any.sa_family == AF_INET6) /* [::] accepts IPv4 too, as on the other ports. */
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    if (bind(fd, &where->any, endpoint_len(where)) == 0 && listen(fd, HTTP_BACKLOG) == 0)
        return fd;
    int rc = -errno;
    close(fd);
    return rc;
}

/* The listening socket, or -1 and a sentence. */
static int open_socket(const char *address, char error[256])
{
    char host[256], port[16];
    union endpoint found;
    config_split_address(address, host, sizeof host, port, sizeof port);
    int rc = resolver_find_local(host, port, &found);
    if (rc != 0) {
        snprintf(error, 256, "metrics_listen: cannot resolve %.100s: %s", address, resolver_strerror(rc));
        return -1;
    }
    int fd = listen_at(&found);
    if (fd >= 0)
        return fd;
    snprintf(error, 256, "metrics_listen: cannot listen on %.100s: %s", address, strerror(-fd));
    return -1;
}

static void *answer_meanwhile(void *ctx)
{
    struct http *h = ctx;
    struct pollfd port = {.fd = http_port_fd(h->port), .events = POLLIN};
    while (thread_sleep_ms(&h->thread, 0)) {
        int wait_ms = run_port(h);
        poll(&port, 1, wait_ms >= 0 && wait_ms < HTTP_LOOK_MS ? wait_ms : HTTP_LOOK_MS);
    }
    return NULL;
}

static void join_loop(struct http *h, uv_loop_t *loop)
{
    uv_poll_init(loop, &h->poll, http_port_fd(h->port));
    uv_timer_init(loop, &h->timer);
    h->poll.data = h->timer.data = h;
    h->open_handles = 2;
    uv_poll_start(&h->poll, UV_READABLE, on_poll);
}

int http_open(const struct config *config, char error[256], struct http **ret)
{
    if (config->metrics_listen[0] == '\0')
        return 0;
    int fd = open_socket(config->metrics_listen, error);
    if (fd < 0)
        return NODE_EXIT_LISTEN;
    struct http *h = calloc(1, sizeof *h);
    if (h != NULL)
        h->port =
            http_port_open(fd, trust_for_clients() != nullptr, &(struct http_port_calls){on_request, on_completed, h});
    else
        close(fd);
    if (h == NULL || h->port == NULL) {
        snprintf(error, 256, "metrics_listen: cannot start the HTTP server: out of memory or file descriptors");
        free(h);
        return NODE_EXIT_INTERNAL;
    }
    h->metrics_tls = config->metrics_tls;
    h->max_clients = server_fit_clients(config->max_clients);
    thread_init(&h->thread);
    thread_start(&h->thread, answer_meanwhile, h); /* Without one nobody answers until the loop does. */
    *ret = h;
    return 0;
}

void http_serve(struct http *h, uv_loop_t *loop, struct node *node, struct server *server, struct http_site site)
{
    if (h == NULL)
        return;
    thread_stop(&h->thread);
    h->node = node;
    h->server = server;
    h->site = site;
    h->posts = (struct http_posts){.port = h->port, .site = &h->site, .wake = turn_soon, .ctx = h};
    join_loop(h, loop);
    turn(h);
}

static void on_closed(uv_handle_t *handle)
{
    struct http *h = handle->data;
    if (--h->open_handles == 0)
        free(h);
}

void http_close(struct http *h)
{
    if (h == NULL)
        return;
    thread_release(&h->thread);
    if (h->open_handles == 0) { /* It never served. */
        http_port_close(h->port);
        free(h);
        return;
    }
    uv_poll_stop(&h->poll); /* Before the descriptor goes. */
    http_port_close(h->port);
    uv_close((uv_handle_t *)&h->poll, on_closed);
    uv_close((uv_handle_t *)&h->timer, on_closed);
}
