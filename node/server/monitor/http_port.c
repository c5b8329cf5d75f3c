/* http_port.c - accepts connections and hands them to libmicrohttpd.
 *
 * The library does not get the listening socket: at its connection limit it stops accepting, and it can forget to
 * resume. One epoll descriptor covers both the listening socket and the library's own epoll descriptor.
 *
 * With a certificate, the port has a second server of the library for HTTPS. The kernel then defers each connection until
 * its first byte has arrived, and that byte selects the server.
 *
 * A full port evicts a connection of the host that has the most, and of these the one that has gone longest without a
 * complete request. Sending a request byte by byte therefore does not keep a connection. Eviction shuts the socket
 * down; the library then closes it in the same call of http_port_run(). */
#include "node/server/monitor/http_port.h"
#include "node/server/monitor/https.h"
#include "raft/tls/stream.h"
#include "store/base/minmax.h"
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACCEPTS_PER_RUN 8u /* Bounds the work of one loop iteration, and the evicted sockets that are still open. */
#define SLOTS (HTTP_CONNECTIONS_MAX + ACCEPTS_PER_RUN)
#define REQUEST_BYTES ((size_t)16 << 10)
#define FIRST_BYTE_S 1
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
    struct MHD_Daemon *plain, *secure; /* The second may be nullptr. */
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

/* http_port_run() keeps at most SLOTS connections, so a slot is free. */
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

static struct MHD_Daemon *daemon_for(const struct http_port *p, int fd, bool expects_tls)
{
    char first;
    if (p->secure == nullptr)
        return p->plain;
    bool is_tls = recv(fd, &first, 1, MSG_PEEK) == 1 ? first == TLS_FIRST_BYTE : expects_tls;
    return is_tls ? p->secure : p->plain;
}

/* False: the process is out of file descriptors or memory. */
static bool accept_some(struct http_port *p, bool expects_tls)
{
    for (unsigned i = 0; i < ACCEPTS_PER_RUN; i++) {
        struct sockaddr_storage address;
        socklen_t len = sizeof address;
        int fd = accept4(p->listen_fd, (struct sockaddr *)&address, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            return errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM;
        /* Closes fd on failure. */
        MHD_add_connection(daemon_for(p, fd, expects_tls), fd, (struct sockaddr *)&address, len);
    }
    return true;
}

/* Linux fails accept() with EMFILE even when no connection is pending. */
static bool has_pending(const struct http_port *p)
{
    return poll(&(struct pollfd){.fd = p->listen_fd, .events = POLLIN}, 1, 0) > 0;
}

/* Returns the milliseconds until it must run again, or INT_MAX. */
static int run_daemon(struct MHD_Daemon *daemon)
{
    MHD_UNSIGNED_LONG_LONG wait_ms;
    if (daemon == nullptr)
        return INT_MAX;
    MHD_run(daemon);
    return MHD_get_timeout(daemon, &wait_ms) == MHD_YES ? (int)wait_ms : INT_MAX;
}

int http_port_run(struct http_port *p, unsigned limit, bool expects_tls)
{
    unsigned n_before = p->n_open;
    bool is_short = !accept_some(p, expects_tls) && p->n_open == n_before && has_pending(p);
    bool must_pause = is_short && p->n_open == 0;
    if (is_short)
        evict_one(p);
    while (p->n_open > limit)
        evict_one(p);
    https_begin_run();
    p->has_resumed = false;
    int wait_ms = run_daemon(p->plain);
    wait_ms = MIN(wait_ms, run_daemon(p->secure));
    /* A connection that cannot be accepted keeps the socket readable, and the caller would spin. */
    watch(p, EPOLL_CTL_MOD, p->listen_fd, must_pause ? 0 : EPOLLIN);
    if (p->has_resumed)
        return 0;
    if (must_pause)
        return ACCEPT_RETRY_MS;
    return wait_ms < INT_MAX ? wait_ms : -1;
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

static bool watch_daemon(const struct http_port *p, struct MHD_Daemon *daemon)
{
    return daemon != nullptr &&
           watch(p, EPOLL_CTL_ADD, MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, EPOLLIN);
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
    p->plain = start_daemon(p, false, calls);
    if (tls) {
        p->secure = start_daemon(p, true, calls);
        setsockopt(listen_fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){FIRST_BYTE_S}, sizeof(int));
    }
    if (p->epoll_fd >= 0 && watch(p, EPOLL_CTL_ADD, listen_fd, EPOLLIN) && watch_daemon(p, p->plain) &&
        (!tls || watch_daemon(p, p->secure)))
        return p;
    http_port_close(p);
    return NULL;
}

void http_port_close(struct http_port *p)
{
    if (p == NULL)
        return;
    if (p->plain != NULL)
        MHD_stop_daemon(p->plain);
    if (p->secure != NULL)
        MHD_stop_daemon(p->secure);
    if (p->epoll_fd >= 0)
        close(p->epoll_fd);
    close(p->listen_fd);
    free(p);
}
