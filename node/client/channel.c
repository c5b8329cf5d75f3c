/* channel.c - a non-blocking socket and poll() make calls that end on time.
 * Invariants: fd is non-blocking and never passed on by exec; in holds unread bytes only beyond `taken`; scan belongs
 * to the bytes from `taken` on.
 * Failure: connect closes what it opened; after any other failure the caller closes, since the place in the stream
 * is lost. */
#include "node/client/channel.h"
#include "node/client/cipher.h"
#include "node/client/descriptor.h"
#include "store/base/clock.h"
#include "raft/net/resolver.h"
#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SIGNAL_LOOK_MS 250
#define LOOKUP_WAIT_MS 250
#define STAGGER_MS_MAX 250
#define READ_BYTES 16384
#define IN_BYTES_KEPT (256 << 10) /* A larger buffer is given back once it is empty. */

int64_t channel_now_ms(void)
{
    return clock_boot_ns() / 1000000;
}

void channel_init(struct channel *ch)
{
    *ch = (struct channel){.fd = -1};
}

static bool has_socket(const struct channel *ch)
{
    return ch->fd >= 0 && (ch->inode == 0 || descriptor_is_socket(ch->fd, ch->inode));
}

void channel_shut_down(const struct channel *ch)
{
    if (has_socket(ch))
        shutdown(ch->fd, SHUT_RDWR);
}

void channel_abandon(const struct channel *ch)
{
    if (has_socket(ch))
        close(ch->fd);
}

void channel_close(struct channel *ch)
{
    channel_abandon(ch);
    ch->fd = -1;
    ch->inode = 0;
    cipher_close(ch->tls);
    ch->tls = NULL;
    ch->has_ended = ch->has_declared_capa = false;
    ch->take_message = NULL;
    buf_release(&ch->in);
    ch->taken = 0;
    ch->scan = (struct resp_scan){0};
}

bool channel_is_open(const struct channel *ch)
{
    return ch->fd >= 0;
}

static int fail(struct channel *ch, int rc, const char *why)
{
    snprintf(ch->why, sizeof ch->why, "%.*s", (int)sizeof ch->why - 1, why);
    ch->cause = CAUSE_OTHER;
    return rc;
}

static int fail_because(struct channel *ch, int rc, enum cause cause, const char *why)
{
    fail(ch, rc, why);
    ch->cause = cause;
    return rc;
}

static int fail_tls(struct channel *ch)
{
    static const enum cause causes[] = {[TLS_FAULT_OTHER] = CAUSE_TLS_FAILED,
                                        [TLS_FAULT_UNTRUSTED] = CAUSE_TLS_UNTRUSTED,
                                        [TLS_FAULT_WRONG_HOST] = CAUSE_TLS_WRONG_HOST,
                                        [TLS_FAULT_EXPIRED] = CAUSE_TLS_EXPIRED,
                                        [TLS_FAULT_OWN_CERT] = CAUSE_TLS_CLIENT_CERT};
    return fail_because(ch, CHANNEL_ECLOSED, causes[tls_stream_fault(ch->tls)], tls_stream_why(ch->tls));
}

static int fail_errno(struct channel *ch, int rc, int error)
{
    return fail_because(ch, rc, error == ECONNRESET || error == EPIPE ? CAUSE_CLOSED : CAUSE_OTHER,
                        strerrordesc_np(error) != NULL ? strerrordesc_np(error) : "system error");
}

static int fail_without_socket(struct channel *ch)
{
    return fail_because(ch, CHANNEL_ECLOSED, CAUSE_CLOSED, "the program has closed the connection's file descriptor");
}

static _Thread_local bool (*signal_ends)(void);
static _Thread_local int wake_fd = -1; /* poll() ignores -1. */

void channel_on_signal(bool (*ends)(void))
{
    signal_ends = ends;
}

void channel_wake_on(int fd)
{
    wake_fd = fd;
}

void channel_pause(int ms)
{
    poll(&(struct pollfd){.fd = wake_fd, .events = POLLIN}, 1, ms);
    if (signal_ends != NULL)
        signal_ends();
}

/* Waits until one of n_fds sockets is ready or has failed. `fds` has space for one more entry. */
static int wait_any(struct channel *ch, struct pollfd *fds, unsigned n_fds, int64_t deadline_ms)
{
    for (;;) {
        if (signal_ends != NULL && signal_ends()) /* One that comes between two polls interrupts neither. */
            return fail(ch, CHANNEL_EDEADLINE, "interrupted");
        int64_t left = deadline_ms - channel_now_ms(), most = signal_ends != NULL ? SIGNAL_LOOK_MS : INT_MAX;
        fds[n_fds] = (struct pollfd){.fd = wake_fd, .events = POLLIN};
        int n = poll(fds, n_fds + 1, (int)(left < 0 ? 0 : left > most ? most : left));
        if (n > (fds[n_fds].revents != 0))
            return 0;
        if (n < 0 && errno != EINTR)
            return fail_errno(ch, CHANNEL_ECLOSED, errno);
        if (n == 0 && channel_is_open(ch) && !has_socket(ch))
            return fail_without_socket(ch);
        if (n == 0 && left <= 0)
            return fail(ch, CHANNEL_EDEADLINE, "timed out");
    }
}

static int wait_ready(struct channel *ch, short events, int64_t deadline_ms, short *ret_events)
{
    struct pollfd fds[2] = {{.fd = ch->fd, .events = events}};
    int rc = wait_any(ch, fds, 1, deadline_ms);
    *ret_events = fds[0].revents;
    return rc;
}

/* ---- Connecting ---- */

/* Connections to the addresses of one host start one after another, and the first to succeed is used (RFC 8305). */
struct race {
    struct pollfd fds[RESOLVER_ENDPOINTS_MAX + 1]; /* fd -1: failed. */
    ino_t inodes[RESOLVER_ENDPOINTS_MAX];
    unsigned n_started, n_open;
};

static int race_start(struct race *r, struct channel *ch, const union endpoint *to)
{
    int rc = 0, fd = descriptor_open_socket(to->any.sa_family, SOCK_STREAM, &r->inodes[r->n_started]);
    if (fd < 0 || (connect(fd, &to->any, endpoint_len(to)) != 0 && errno != EINPROGRESS))
        rc = fail_errno(ch, CHANNEL_ECONNECT, errno);
    if (rc != 0 && fd >= 0)
        close(fd);
    r->fds[r->n_started++] = (struct pollfd){.fd = rc == 0 ? fd : -1, .events = POLLOUT};
    r->n_open += rc == 0;
    return rc;
}

/* Waits for the next connection to succeed or fail. After a success, the channel has its socket. */
static int race_await(struct race *r, struct channel *ch, int64_t deadline_ms, unsigned *ret_winner)
{
    int error = 0, rc = wait_any(ch, r->fds, r->n_started, deadline_ms);
    if (rc != 0)
        return rc;
    unsigned i = 0;
    while (r->fds[i].revents == 0)
        i++;
    int fd = r->fds[i].fd;
    r->fds[i].fd = -1;
    r->n_open--;
    if (!descriptor_is_socket(fd, r->inodes[i]))
        return fail_errno(ch, CHANNEL_ECONNECT, EBADF);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) != 0)
        error = errno;
    if (error != 0) {
        close(fd);
        return fail_errno(ch, CHANNEL_ECONNECT, error);
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)); /* Only a matter of speed. */
    ch->inode = r->inodes[i];
    ch->fd = fd;
    *ret_winner = i;
    return 0;
}

static int connect_any(struct channel *ch, const struct endpoints *to, unsigned first, int64_t deadline_ms)
{
    struct race r = {0};
    int64_t stagger_ms = (deadline_ms - channel_now_ms()) / (2 * (int64_t)to->n);
    unsigned winner = 0;
    int rc = CHANNEL_ECONNECT;
    if (stagger_ms > STAGGER_MS_MAX)
        stagger_ms = STAGGER_MS_MAX;
    while (rc != 0 && r.n_started < to->n) {
        rc = race_start(&r, ch, &to->all[(first + r.n_started) % to->n]);
        if (rc == 0)
            rc = race_await(&r, ch, r.n_started < to->n ? channel_now_ms() + stagger_ms : deadline_ms, &winner);
    }
    while (rc == CHANNEL_ECONNECT && r.n_open > 0)
        rc = race_await(&r, ch, deadline_ms, &winner);
    for (unsigned i = 0; i < r.n_started; i++)
        descriptor_close_socket(r.fds[i].fd, r.inodes[i]);
    ch->endpoint = (first + winner) % to->n;
    return rc;
}

bool channel_awaits_lookup(const struct address *to, int64_t deadline_ms)
{
    struct endpoints found;
    int64_t left_ms = deadline_ms - channel_now_ms();
    unsigned wait_ms = left_ms < LOOKUP_WAIT_MS ? (unsigned)left_ms : LOOKUP_WAIT_MS;
    return left_ms > 0 && resolver_find(to->host, to->port, wait_ms, &found) == RESOLVER_PENDING &&
           (signal_ends == NULL || !signal_ends());
}

int channel_connect(struct channel *ch, const struct address *to, int64_t deadline_ms)
{
    assert(!channel_is_open(ch));
    struct endpoints found;
    int64_t half_ms = (deadline_ms - channel_now_ms()) / 2;
    unsigned wait_ms = half_ms < 0 ? 0 : half_ms < LOOKUP_WAIT_MS ? (unsigned)half_ms : LOOKUP_WAIT_MS;
    int rc = resolver_find(to->host, to->port, wait_ms, &found);
    if (rc == RESOLVER_PENDING) {
        channel_pause(0); /* Notices a signal. */
        rc = resolver_peek(to->host, to->port, &found);
    }
    if (rc != 0)
        return fail_because(ch, CHANNEL_ECONNECT, CAUSE_UNRESOLVED, resolver_strerror(rc));
    return connect_any(ch, &found, to->first_endpoint % found.n, deadline_ms);
}

/* ---- Bytes ---- */

/* Replies given out make room for those to come. */
static void in_compact(struct channel *ch)
{
    if (ch->taken == ch->in.len && ch->in.cap > IN_BYTES_KEPT)
        buf_release(&ch->in);
    else if (ch->taken > 0 && ch->taken >= ch->in.len / 2) {
        memmove(ch->in.text, ch->in.text + ch->taken, ch->in.len - ch->taken);
        ch->in.len -= ch->taken;
    } else {
        return;
    }
    ch->taken = 0;
}

/* The end that counts is the socket's: a node that was told to stop closes it with its process. */
static int decipher(struct channel *ch, const char *bytes, size_t len)
{
    static const char full[] = "-" CAUSE_MAX_CLIENTS_REPLY;
    if (!tls_stream_is_up(ch->tls) && len >= sizeof full - 1 && memcmp(bytes, full, sizeof full - 1) == 0)
        return fail_because(ch, CHANNEL_ECLOSED, CAUSE_MAX_CLIENTS, CAUSE_MAX_CLIENTS_REPLY);
    int rc = cipher_read(ch->tls, bytes, len, &ch->in);
    ch->has_ended |= rc == TLS_EENDED;
    if (ch->in.failed)
        return fail(ch, CHANNEL_ENOMEM, "out of memory");
    return rc == TLS_EFAILED ? fail_tls(ch) : 0;
}

/* What has arrived, if anything. */
static int read_some(struct channel *ch)
{
    char wire[READ_BYTES];
    if (!has_socket(ch))
        return fail_without_socket(ch);
    in_compact(ch);
    if (!buf_reserve(&ch->in, READ_BYTES))
        return fail(ch, CHANNEL_ENOMEM, "out of memory");
    ssize_t n = ch->tls != NULL ? recv(ch->fd, wire, sizeof wire, 0)
                                : recv(ch->fd, ch->in.text + ch->in.len, ch->in.cap - ch->in.len, 0);
    if (n > 0 && ch->tls != NULL)
        return decipher(ch, wire, (size_t)n);
    if (n > 0)
        ch->in.len += (size_t)n;
    if (n == 0)
        return fail_because(ch, CHANNEL_ECLOSED, CAUSE_CLOSED, "the node closed the connection");
    if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        return fail_errno(ch, CHANNEL_ECLOSED, errno);
    return 0;
}

/* As much as the kernel takes now. */
static int write_some(struct channel *ch, const char *bytes, size_t len, size_t *sent)
{
    if (!has_socket(ch))
        return fail_without_socket(ch);
    ssize_t n = send(ch->fd, bytes, len, MSG_NOSIGNAL);
    if (n >= 0)
        *sent += (size_t)n;
    else if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        return fail_errno(ch, CHANNEL_ECLOSED, errno);
    return 0;
}

static bool has_input(const struct channel *ch)
{
    return ch->in.len > ch->taken;
}

bool channel_is_quiet(struct channel *ch)
{
    char byte;
    if (ch->take_message != NULL)
        return true;
    if (has_input(ch) || !has_socket(ch))
        return false;
    if (ch->tls != NULL) /* Which may have things of its own to say. */
        return read_some(ch) == 0 && !has_input(ch) && !ch->has_ended;
    ssize_t n = recv(ch->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
}

/* A node refuses what is too long before it has all of it, and hangs up: that answer is worth more than the rest. */
static int send_all(struct channel *ch, const void *bytes, size_t len, int64_t deadline_ms)
{
    size_t sent = 0;
    int rc = write_some(ch, bytes, len, &sent);
    while (rc == 0 && sent < len) {
        short ready = 0;
        rc = wait_ready(ch, POLLOUT | POLLIN, deadline_ms, &ready);
        if (rc == 0 && (ready & POLLIN) != 0)
            rc = read_some(ch);
        if (rc == 0 && (ready & ~POLLIN) != 0)
            rc = write_some(ch, (const char *)bytes + sent, len - sent, &sent);
    }
    if (rc == CHANNEL_ECLOSED && (has_input(ch) || (read_some(ch) == 0 && has_input(ch))))
        rc = 0;
    return rc;
}

/* As much as there is now: that a later word of TLS cannot be sent must not call a request unsent. */
static int send_output(struct channel *ch, int64_t deadline_ms)
{
    int rc = 0;
    for (size_t left = tls_stream_backlog(ch->tls), len; rc == 0 && left > 0; left -= len) {
        const char *bytes = tls_stream_output(ch->tls, &len);
        len = len < left ? len : left;
        rc = send_all(ch, bytes, len, deadline_ms);
        tls_stream_sent(ch->tls, len);
    }
    return rc;
}

int channel_send(struct channel *ch, const void *bytes, size_t len, int64_t deadline_ms)
{
    if (ch->tls == NULL)
        return send_all(ch, bytes, len, deadline_ms);
    if (cipher_write(ch->tls, bytes, len) != 0)
        return fail_tls(ch);
    return send_output(ch, deadline_ms);
}

/* ---- The handshake ---- */

static int shake_hands(struct channel *ch, int64_t deadline_ms)
{
    short ready;
    int rc = decipher(ch, NULL, 0);
    while (rc == 0 && (rc = send_output(ch, deadline_ms)) == 0 && !tls_stream_is_up(ch->tls)) {
        rc = wait_ready(ch, POLLIN, deadline_ms, &ready);
        if (rc == 0)
            rc = read_some(ch);
    }
    size_t len = strlen(ch->why);
    if (rc != 0 && (ch->cause == CAUSE_OTHER || ch->cause == CAUSE_CLOSED)) {
        snprintf(ch->why + len, sizeof ch->why - len,
                 " during the TLS handshake; the server may be hung, or may not use TLS");
        ch->cause = CAUSE_TLS_UNANSWERED;
    }
    return rc == CHANNEL_ECLOSED ? CHANNEL_ECONNECT : rc;
}

int channel_secure(struct channel *ch, const struct tls_files *files, const char *host, int64_t deadline_ms)
{
    char why[TLS_WHY_MAX];
    assert(ch->tls == NULL);
    ch->tls = cipher_open(files, ch->last_good_tls, host, why);
    int rc = ch->tls != NULL ? shake_hands(ch, deadline_ms) : fail_because(ch, CHANNEL_ECONNECT, CAUSE_TLS_FAILED, why);
    if (rc != 0)
        channel_close(ch);
    return rc;
}

/* ---- Replies ---- */

static int take_reply(struct channel *ch, struct resp_value **ret)
{
    if (resp_value_build(&ch->scan, ch->in.text + ch->taken, ret) != RESP_VALUE_DONE)
        return fail(ch, CHANNEL_ENOMEM, "out of memory");
    ch->taken += ch->scan.pos;
    ch->scan = (struct resp_scan){0};
    return 0;
}

static enum resp_value_status scan_more(struct channel *ch)
{
    size_t len = ch->in.len - ch->taken;
    ch->scan.has_no_total_limit = ch->takes_any_size;
    return len == 0 ? RESP_VALUE_MORE : resp_value_scan(&ch->scan, ch->in.text + ch->taken, len);
}

static int receive_value(struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    enum resp_value_status status;
    while ((status = scan_more(ch)) == RESP_VALUE_MORE) {
        short ready;
        int rc = wait_ready(ch, POLLIN, deadline_ms, &ready);
        if (rc == 0)
            rc = read_some(ch);
        if (rc != 0)
            return rc;
    }
    if (status == RESP_VALUE_DONE)
        return take_reply(ch, ret);
    return fail_because(ch, CHANNEL_EPROTOCOL, CAUSE_WRONG_SERVER, "the reply is not valid RESP");
}

int channel_receive(struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    int rc;
    while ((rc = receive_value(ch, deadline_ms, ret)) == 0 && ch->take_message != NULL && ch->take_message(*ret))
        *ret = NULL;
    return rc;
}
