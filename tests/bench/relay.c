/* relay LISTEN:TARGET... - a TCP relay on loopback that delays bytes, for kernels without netem.
 *
 * Each argument is a link: connections to the port LISTEN are relayed to the port TARGET. A line "LISTEN MICROSECONDS"
 * on standard input sets the delay of that link, in each direction. A third number limits each direction of each of its
 * connections to so many bytes per second. The relay prints "ok" when it listens and after each line, and exits at the
 * end of its input.
 *
 * Bytes keep their order, and the end of a connection is delayed like its bytes. The relay does not model loss or TCP's
 * slow start, and it does not delay the TCP handshake. */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

#define LINKS_MAX 64
#define CONNECTIONS_MAX 1024
#define EVENTS_MAX 64
#define READ_BYTES (256u << 10)
#define LIMITED_READ_BYTES (8u << 10) /* With a rate limit, bytes arrive in pieces of this size. */
#define WINDOW_BYTES (4u << 20) /* In transit in one direction. This is Linux's default limit for a send buffer. */
#define NS_PER_S 1000000000

/* An epoll event carries the kind of its descriptor in the high half, and an index in the low half. */
enum source { SOURCE_INPUT, SOURCE_LINK, SOURCE_END };

struct link {
    int fd;
    unsigned port, target;
    uint64_t delay_ns;
    uint64_t bytes_per_s; /* 0: no limit. */
};

struct piece {
    STAILQ_ENTRY(piece) next;
    uint64_t due_ns;
    size_t len, sent; /* A length of 0 stands for the end of the stream. */
    char bytes[];
};

/* One socket of a connection. Its partner is ends[index ^ 1]. */
struct end {
    const struct link *link; /* NULL if this slot is free. */
    int fd;
    bool is_readable, is_writable, has_hung_up, is_at_eof;
    STAILQ_HEAD(, piece) pieces; /* Read from this socket, and not yet written to the partner. */
    size_t bytes;
    uint64_t busy_until_ns; /* When the last piece has passed the rate limit. */
};

static struct link links[LINKS_MAX];
static struct end ends[2 * CONNECTIONS_MAX];
static size_t n_links, n_ends;
static int poll_fd;

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static struct sockaddr_in loopback(unsigned port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void watch(int fd, uint32_t events, enum source source, size_t index)
{
    struct epoll_event event = {events, {.u64 = (uint64_t)source << 32 | index}};
    if (epoll_ctl(poll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
        err(1, "cannot poll descriptor %d", fd);
}

/* ---- Connections ---- */

static void end_open(size_t index, const struct link *link, int fd)
{
    ends[index] = (struct end){.link = link, .fd = fd};
    STAILQ_INIT(&ends[index].pieces);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    watch(fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, SOURCE_END, index);
    if (index >= n_ends)
        n_ends = index + 1;
}

static void end_drop_piece(struct end *e)
{
    struct piece *p = STAILQ_FIRST(&e->pieces);
    STAILQ_REMOVE_HEAD(&e->pieces, next);
    e->bytes -= p->len;
    free(p);
}

static void end_close(struct end *e)
{
    while (!STAILQ_EMPTY(&e->pieces))
        end_drop_piece(e);
    close(e->fd);
    e->link = NULL;
}

static bool end_may_read(const struct end *e)
{
    return e->is_readable && !e->is_at_eof && e->bytes < WINDOW_BYTES;
}

static void end_read(struct end *e)
{
    static char bytes[READ_BYTES];
    uint64_t left_ns = now_ns(), rate = e->link->bytes_per_s;
    size_t wanted = rate != 0 ? LIMITED_READ_BYTES : sizeof bytes;
    ssize_t got = recv(e->fd, bytes, wanted, 0);
    /* A short read has emptied the socket, but no further event reports an end that has already arrived. */
    e->is_readable = got == (ssize_t)wanted || e->has_hung_up;
    if (got < 0 && errno == EAGAIN)
        return;
    size_t len = got > 0 ? (size_t)got : 0;
    struct piece *p = malloc(sizeof *p + len);
    if (p == NULL)
        err(1, "cannot queue %zu bytes", len);
    if (rate != 0)
        left_ns = e->busy_until_ns = (e->busy_until_ns > left_ns ? e->busy_until_ns : left_ns) + len * NS_PER_S / rate;
    *p = (struct piece){.due_ns = left_ns + e->link->delay_ns, .len = len};
    memcpy(p->bytes, bytes, len);
    STAILQ_INSERT_TAIL(&e->pieces, p, next);
    e->bytes += len;
    e->is_at_eof = len == 0;
}

/* Writes the pieces that are due, and closes the connection at the end of the stream. Bytes for a broken socket are
 * dropped: reading from that socket ends the connection. */
static void end_deliver(struct end *e, struct end *to)
{
    for (struct piece *p; to->is_writable && (p = STAILQ_FIRST(&e->pieces)) != NULL && p->due_ns <= now_ns();) {
        if (p->len == 0) {
            end_close(e);
            end_close(to);
            return;
        }
        ssize_t sent = send(to->fd, p->bytes + p->sent, p->len - p->sent, MSG_NOSIGNAL);
        to->is_writable = sent >= 0 || errno != EAGAIN;
        p->sent += sent > 0 ? (size_t)sent : 0;
        if (p->sent == p->len || (sent < 0 && to->is_writable))
            end_drop_piece(e);
    }
}

/* When this end has work to do without another event. UINT64_MAX: never. */
static uint64_t end_due_ns(const struct end *e, const struct end *to)
{
    if (end_may_read(e))
        return 0;
    return to->is_writable && !STAILQ_EMPTY(&e->pieces) ? STAILQ_FIRST(&e->pieces)->due_ns : UINT64_MAX;
}

/* ---- Links ---- */

static void link_open(const char *argument)
{
    struct link *l = &links[n_links];
    if (sscanf(argument, "%u:%u", &l->port, &l->target) != 2 || l->port > UINT16_MAX || l->target > UINT16_MAX)
        errx(2, "invalid link '%s': expected two ports, as in 7001:7002", argument);
    const struct sockaddr_in address = loopback(l->port);
    l->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    setsockopt(l->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(l->fd, (const struct sockaddr *)&address, sizeof address) != 0 || listen(l->fd, SOMAXCONN) != 0)
        err(1, "cannot listen on port %u", l->port);
    watch(l->fd, EPOLLIN, SOURCE_LINK, n_links++);
}

static void link_accept(const struct link *l)
{
    const struct sockaddr_in address = loopback(l->target);
    size_t index = 0;
    while (index < n_ends && ends[index].link != NULL)
        index += 2;
    if (index / 2 == CONNECTIONS_MAX)
        errx(1, "too many connections (limit: %d)", CONNECTIONS_MAX);
    int near = accept(l->fd, NULL, NULL);
    if (near < 0)
        return;
    /* A stopped target must not block the other links. If it refuses the connection, the first read fails. */
    int far = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (connect(far, (const struct sockaddr *)&address, sizeof address) != 0 && errno != EINPROGRESS) {
        close(near);
        close(far);
        return;
    }
    end_open(index, l, near);
    end_open(index + 1, l, far);
}

/* The sender waits for "ok" after each line, so no line stays behind in the buffer of stdin. */
static void read_command(void)
{
    char line[64];
    unsigned port, delay_us, bytes_per_s = 0;
    size_t i = 0;
    if (fgets(line, sizeof line, stdin) == NULL)
        exit(0);
    if (sscanf(line, "%u %u %u", &port, &delay_us, &bytes_per_s) < 2)
        errx(2, "invalid command: expected a port and a delay in microseconds");
    while (i < n_links && links[i].port != port)
        i++;
    if (i == n_links)
        errx(2, "no link listens on port %u", port);
    links[i].delay_ns = (uint64_t)delay_us * 1000;
    links[i].bytes_per_s = bytes_per_s;
    puts("ok");
}

/* ---- The loop ---- */

static void handle(const struct epoll_event *event)
{
    size_t index = (uint32_t)event->data.u64;
    switch ((enum source)(event->data.u64 >> 32)) {
    case SOURCE_INPUT:
        read_command();
        break;
    case SOURCE_LINK:
        link_accept(&links[index]);
        break;
    case SOURCE_END:
        ends[index].is_readable |= (event->events & ~(uint32_t)EPOLLOUT) != 0;
        ends[index].is_writable |= (event->events & ~(uint32_t)EPOLLIN) != 0;
        ends[index].has_hung_up |= (event->events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
        break;
    }
}

/* Moves the bytes of all connections, and returns when to do so again. */
static uint64_t relay(void)
{
    uint64_t next_ns = UINT64_MAX;
    for (size_t i = 0; i < n_ends; i++) {
        struct end *e = &ends[i], *to = &ends[i ^ 1];
        if (e->link != NULL && end_may_read(e))
            end_read(e);
        if (e->link != NULL)
            end_deliver(e, to);
        if (e->link != NULL && end_due_ns(e, to) < next_ns)
            next_ns = end_due_ns(e, to);
    }
    return next_ns;
}

static void wait_until(uint64_t at_ns)
{
    struct epoll_event events[EVENTS_MAX];
    uint64_t now = now_ns(), left_ns = at_ns > now ? at_ns - now : 0;
    const struct timespec timeout = {(time_t)(left_ns / NS_PER_S), (long)(left_ns % NS_PER_S)};
    int n = epoll_pwait2(poll_fd, events, EVENTS_MAX, at_ns != UINT64_MAX ? &timeout : NULL, NULL);
    if (n < 0 && errno != EINTR)
        err(1, "epoll_pwait2, which needs Linux 5.11");
    for (int i = 0; i < n; i++)
        handle(&events[i]);
}

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 1 + LINKS_MAX)
        errx(2, "usage: relay LISTEN:TARGET... (at most %d links)", LINKS_MAX);
    prctl(PR_SET_TIMERSLACK, 1); /* By default, the kernel lets timers expire 50 us late. */
    setvbuf(stdout, NULL, _IOLBF, 0);
    poll_fd = epoll_create1(0);
    watch(STDIN_FILENO, EPOLLIN, SOURCE_INPUT, 0);
    for (int i = 1; i < argc; i++)
        link_open(argv[i]);
    puts("ok");
    for (;;)
        wait_until(relay());
}
