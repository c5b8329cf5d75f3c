/* http_port.c - accepts connections and hands them to libmicrohttpd.
 *
 * The library does not get the listening socket: at its connection limit it stops accepting, and it can forget to
 * resume. One epoll descriptor covers both the listening socket and the library's own epoll descriptor.
 *
 * A full port evicts a connection of the host that has the most, and of these the one that has gone longest without a
 * complete request. Sending a request byte by byte therefore does not keep a connection. Eviction shuts the socket
 * down; the library then closes it in the same call of http_port_run(). */
#include "node/server/monitor/http_port.h"
#include "node/server/monitor/https.h"
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACCEPTS_PER_RUN 8u /* Bounds the work of one loop iteration, and the evicted sockets that are still open. */
#define SLOTS (HTTP_CONNECTIONS_MAX + ACCEPTS_PER_RUN)
#define REQUEST_BYTES ((size_t)16 << 10)
#define FIRST_REQUEST_S 10u
#define NEXT_REQUEST_S 65u /* Longer than most scrape intervals. */
#define ACCEPT_RETRY_MS 50 /* After accept() failed for lack of file descriptors or memory. */

enum slot_state { SLOT_FREE, SLOT_OPEN, SLOT_EVICTED };

struct slot {
    enum slot_state state;
    bool is_suspended; /* The library cannot close it now, so it is not evicted. */
    int fd;
    struct in6_addr host; /* An IPv4 address takes the first four bytes. */
    unsigned n_of_host;   /* Open connections from this host, this one included. */
    uint64_t used;        /* The port's counter when it was accepted, or at its last complete request. */
};

struct http_port {
    struct MHD_Daemon *daemon;
    struct http_port_calls calls;
    bool has_tls;
    int listen_fd, epoll_fd;
    uint64_t counter;
    unsigned n_open;
    bool has_resumed; /* Since the library last began to run. */
    struct slot slots[SLOTS];
};

/* ---- Slots ---- */

static bool is_open_from(const struct slot *s, const struct in6_addr *host)
{
    return s->state == SLOT_OPEN && memcmp(&s->host, host, sizeof *host) == 0;
}

static void set_state(struct http_port *p, struct slot *s, enum slot_state state)
{
    unsigned n = 0;
    p->n_open -= s->state == SLOT_OPEN;
    p->n_open += state == SLOT_OPEN;
    s->state = state;
    for (size_t i = 0; i < SLOTS; i++)
        n += is_open_from(&p->slots[i], &s->host);
    for (size_t i = 0; i < SLOTS; i++)
        if (is_open_from(&p->slots[i], &s->host))
            p->slots[i].n_of_host = n;
}

static struct in6_addr host_of(const struct sockaddr *address)
{
    struct in6_addr host = {0};
    if (address->sa_family == AF_INET6)
        return ((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    memcpy(&host, &((const struct sockaddr_in *)(const void *)address)->sin_addr, sizeof(struct in_addr));
    return host;
}

/* The library's connection limit is SLOTS, so a slot is free. */
static struct slot *take_slot(struct http_port *p, struct MHD_Connection *c)
{
    struct slot *s = p->slots;
    while (s < p->slots + SLOTS && s->state != SLOT_FREE)
        s++;
    if (s == p->slots + SLOTS)
        return NULL;
    s->fd = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    s->host = host_of(MHD_get_connection_info(c, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
    s->used = ++p->counter;
    set_state(p, s, SLOT_OPEN);
    return s;
}

static void on_connection(void *ctx, struct MHD_Connection *c, void **slot, enum MHD_ConnectionNotificationCode code)
{
    if (code == MHD_CONNECTION_NOTIFY_STARTED)
        *slot = take_slot(ctx, c);
    else if (*slot != NULL)
        set_state(ctx, *slot, SLOT_FREE);
}

static bool is_evicted_before(const struct slot *a, const struct slot *b)
{
    return a->n_of_host != b->n_of_host ? a->n_of_host > b->n_of_host : a->used < b->used;
}

static void evict_one(struct http_port *p)
{
    struct slot *victim = NULL;
    for (struct slot *s = p->slots; s < p->slots + SLOTS; s++)
        if (s->state == SLOT_OPEN && !s->is_suspended && (victim == NULL || is_evicted_before(s, victim)))
            victim = s;
    if (victim == NULL)
        return;
    shutdown(victim->fd, SHUT_RDWR);
    set_state(p, victim, SLOT_EVICTED);
}

static struct slot *slot_of(struct MHD_Connection *c)
{
    return MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

void http_port_suspend(struct MHD_Connection *c)
{
    if (slot_of(c) != NULL)
        slot_of(c)->is_suspended = true;
    MHD_suspend_connection(c);
}

void http_port_resume(struct http_port *p, struct MHD_Connection *c)
{
    if (slot_of(c) != NULL)
        slot_of(c)->is_suspended = false;
    MHD_resume_connection(c);
    p->has_resumed = true;
}

void http_port_keep(struct http_port *p, struct MHD_Connection *c)
{
    struct slot *s = slot_of(c);
    if (s != NULL)
        s->used = ++p->counter;
    MHD_set_connection_option(c, MHD_CONNECTION_OPTION_TIMEOUT, NEXT_REQUEST_S);
}

/* ---- Serving ---- */

static bool watch(const struct http_port *p, int operation, int fd, uint32_t events)
{
    return epoll_ctl(p->epoll_fd, operation, fd, &(struct epoll_event){.events = events}) == 0;
}

/* False: the process is out of file descriptors or memory. */
static bool accept_some(struct http_port *p)
{
    for (unsigned i = 0; i < ACCEPTS_PER_RUN; i++) {
        struct sockaddr_storage address;
        socklen_t len = sizeof address;
        int fd = accept4(p->listen_fd, (struct sockaddr *)&address, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            return errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM;
        MHD_add_connection(p->daemon, fd, (struct sockaddr *)&address, len); /* Closes fd on failure. */
    }
    return true;
}

/* Linux fails accept() with EMFILE even when no connection is pending. */
static bool has_pending(const struct http_port *p)
{
    return poll(&(struct pollfd){.fd = p->listen_fd, .events = POLLIN}, 1, 0) > 0;
}

int http_port_run(struct http_port *p, unsigned limit)
{
    MHD_UNSIGNED_LONG_LONG wait_ms;
    unsigned n_before = p->n_open;
    bool is_short = !accept_some(p) && p->n_open == n_before && has_pending(p);
    bool must_pause = is_short && p->n_open == 0;
    if (is_short)
        evict_one(p);
    while (p->n_open > limit)
        evict_one(p);
    https_begin_run();
    p->has_resumed = false;
    MHD_run(p->daemon);
    /* A connection that cannot be accepted keeps the socket readable, and the caller would spin. */
    watch(p, EPOLL_CTL_MOD, p->listen_fd, must_pause ? 0 : EPOLLIN);
    if (p->has_resumed)
        return 0;
    if (must_pause)
        return ACCEPT_RETRY_MS;
    return MHD_get_timeout(p->daemon, &wait_ms) == MHD_YES ? (int)wait_ms : -1;
}

int http_port_fd(const struct http_port *p)
{
    return p->epoll_fd;
}

/* ---- Opening and closing ---- */

static struct MHD_Daemon *start_daemon(struct http_port *p, bool tls, const struct http_port_calls *calls)
{
    static const struct MHD_OptionItem none[] = {{MHD_OPTION_END, 0, NULL}};
    return MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | (tls ? MHD_USE_TLS : 0), 0, NULL, NULL,
        calls->on_request, calls->ctx, MHD_OPTION_NOTIFY_COMPLETED, calls->on_completed, calls->ctx,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection, p, MHD_OPTION_CONNECTION_LIMIT, SLOTS,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, REQUEST_BYTES, MHD_OPTION_CONNECTION_TIMEOUT, FIRST_REQUEST_S,
        MHD_OPTION_ARRAY, tls ? https_options : none, MHD_OPTION_END);
}

/* Replaces the library's server. Its descriptor leaves the epoll set when it is closed. */
static bool restart_daemon(struct http_port *p, bool tls)
{
    struct MHD_Daemon *next = start_daemon(p, tls, &p->calls);
    bool is_started = next != nullptr &&
                      watch(p, EPOLL_CTL_ADD, MHD_get_daemon_info(next, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, EPOLLIN);
    struct MHD_Daemon *unused = is_started ? p->daemon : next;
    if (unused != nullptr)
        MHD_stop_daemon(unused);
    if (is_started) {
        p->daemon = next;
        p->has_tls = tls;
    }
    return is_started;
}

void http_port_use_tls(struct http_port *p, bool tls)
{
    if (tls == p->has_tls || p->has_resumed)
        return;
    for (const struct slot *s = p->slots; s < p->slots + SLOTS; s++)
        if (s->state != SLOT_FREE && s->is_suspended)
            return;
    restart_daemon(p, tls);
}

bool http_port_has_tls(const struct http_port *p)
{
    return p->has_tls;
}

struct http_port *http_port_open(int listen_fd, bool tls, const struct http_port_calls *calls)
{
    struct http_port *p = calloc(1, sizeof *p);
    if (p == NULL) {
        close(listen_fd);
        return NULL;
    }
    p->listen_fd = listen_fd;
    p->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    p->calls = *calls;
    if (p->epoll_fd >= 0 && watch(p, EPOLL_CTL_ADD, listen_fd, EPOLLIN) && restart_daemon(p, tls))
        return p;
    http_port_close(p);
    return NULL;
}

void http_port_close(struct http_port *p)
{
    if (p == NULL)
        return;
    if (p->daemon != NULL)
        MHD_stop_daemon(p->daemon);
    if (p->epoll_fd >= 0)
        close(p->epoll_fd);
    close(p->listen_fd);
    free(p);
}
