/* channel.c - a non-blocking socket and poll() make calls that end on time.
 * Invariants: fd is non-blocking and never passed on by exec; in holds unread bytes only beyond `taken`; scan belongs
 * to the bytes from `taken` on.
 * Failure: connect closes what it opened; after any other failure the caller closes, since the place in the stream
 * is lost. */
#include "node/client/channel.h"
#include "node/client/cipher.h"
#include "node/client/descriptor.h"
#include "store/base/clock.h"
#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SIGNAL_LOOK_MS 250
#define POLL_MS_MAX 1000 /* Then the caller checks whether the program has closed its sockets. */
#define LOOKUP_WAIT_MS 250
#define STAGGER_MS_MAX 250
#define KEEPALIVE_S 10 /* Otherwise a NAT gateway may silently drop the connection of a blocked request. */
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
    ch->has_ended = ch->is_connecting = false;
    buf_release(&ch->in);
    buf_release(&ch->out);
    ch->taken = ch->flushed = 0;
    ch->scan = (struct resp_scan){0};
}

bool channel_is_open(const struct channel *ch)
{
    return ch->fd >= 0;
}

bool channel_is_up(const struct channel *ch)
{
    return channel_is_open(ch) && !ch->is_connecting && (ch->tls == NULL || tls_stream_is_up(ch->tls));
}

int channel_fail(struct channel *ch, int rc, enum cause cause, const char *why)
{
    bool is_unanswered = ch->tls != NULL && !channel_is_up(ch) && (cause == CAUSE_OTHER || cause == CAUSE_CLOSED);
    snprintf(ch->why, sizeof ch->why, "%s%s", why,
             is_unanswered ? " during the TLS handshake; the server may be hung, or may not use TLS" : "");
    ch->cause = is_unanswered ? CAUSE_TLS_UNANSWERED : cause;
    return rc;
}

static int fail(struct channel *ch, int rc, const char *why)
{
    return channel_fail(ch, rc, CAUSE_OTHER, why);
}

static int fail_tls(struct channel *ch)
{
    static const enum cause causes[] = {[TLS_FAULT_OTHER] = CAUSE_TLS_FAILED,
                                        [TLS_FAULT_UNTRUSTED] = CAUSE_TLS_UNTRUSTED,
                                        [TLS_FAULT_WRONG_HOST] = CAUSE_TLS_WRONG_HOST,
                                        [TLS_FAULT_EXPIRED] = CAUSE_TLS_EXPIRED,
                                        [TLS_FAULT_OWN_CERT] = CAUSE_TLS_CLIENT_CERT};
    return channel_fail(ch, CHANNEL_ECLOSED, causes[tls_stream_fault(ch->tls)], tls_stream_why(ch->tls));
}

static int fail_errno(struct channel *ch, int rc, int error)
{
    return channel_fail(ch, rc, error == ECONNRESET || error == EPIPE ? CAUSE_CLOSED : CAUSE_OTHER,
                        strerrordesc_np(error) != NULL ? strerrordesc_np(error) : "system error");
}

static int fail_without_socket(struct channel *ch)
{
    return channel_fail(ch, CHANNEL_ECLOSED, CAUSE_CLOSED, "the program has closed the connection's file descriptor");
}

static thread_local bool (*signal_ends)(void);
static thread_local int wake_fd = -1; /* poll() ignores -1. */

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

int channel_poll(struct pollfd *fds, unsigned n_fds, int64_t deadline_ms)
{
    if (signal_ends != NULL && signal_ends()) /* One that comes between two polls interrupts neither. */
        return -1;
    int64_t left = deadline_ms - channel_now_ms(), most = signal_ends != NULL ? SIGNAL_LOOK_MS : POLL_MS_MAX;
    fds[n_fds] = (struct pollfd){.fd = wake_fd, .events = POLLIN};
    int n = poll(fds, n_fds + 1, (int)(left < 0 ? 0 : left > most ? most : left));
    return n > 0 ? n - (fds[n_fds].revents != 0) : 0;
}

/* Waits until one of n_fds sockets is ready or has failed. */
static int wait_any(struct channel *ch, struct pollfd *fds, unsigned n_fds, int64_t deadline_ms)
{
    for (;;) {
        int n = channel_poll(fds, n_fds, deadline_ms);
        if (n != 0)
            return n > 0 ? 0 : fail(ch, CHANNEL_EDEADLINE, "interrupted");
        if (channel_is_open(ch) && !has_socket(ch))
            return fail_without_socket(ch);
        if (channel_now_ms() >= deadline_ms)
            return fail(ch, CHANNEL_EDEADLINE, "timed out");
    }
}

static int wait_and_advance(struct channel *ch, int64_t deadline_ms)
{
    struct pollfd fds[2] = {channel_pollfd(ch)};
    int rc = wait_any(ch, fds, 1, deadline_ms);
    return rc == 0 ? channel_advance(ch, fds[0].revents) : rc;
}

/* ---- Connecting ---- */

int channel_start(struct channel *ch, const union endpoint *to)
{
    assert(!channel_is_open(ch));
    ch->is_connecting = true;
    ch->fd = descriptor_open_socket(to->any.sa_family, SOCK_STREAM, &ch->inode);
    if (ch->fd < 0 || (connect(ch->fd, &to->any, endpoint_len(to)) != 0 && errno != EINPROGRESS))
        return fail_errno(ch, CHANNEL_ECONNECT, errno);
    return 0;
}

static int finish_connect(struct channel *ch)
{
    int error = has_socket(ch) ? 0 : EBADF;
    if (error == 0 && getsockopt(ch->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) != 0)
        error = errno;
    if (error != 0)
        return fail_errno(ch, CHANNEL_ECONNECT, error);
    setsockopt(ch->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)); /* Only a matter of speed. */
    setsockopt(ch->fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    setsockopt(ch->fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_S}, sizeof(int));
    setsockopt(ch->fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_S}, sizeof(int));
    ch->is_connecting = false;
    return 0;
}

/* Connections to the addresses of one host start one after another, and the first to succeed is used (RFC 8305). */
struct race {
    struct pollfd fds[RESOLVER_ENDPOINTS_MAX + 1]; /* fd -1: failed, or in the channel. */
    ino_t inodes[RESOLVER_ENDPOINTS_MAX];
    unsigned n_started, n_open;
};

static int race_start(struct race *r, struct channel *ch, const union endpoint *to)
{
    int rc = channel_start(ch, to);
    if (rc != 0)
        channel_close(ch);
    r->inodes[r->n_started] = ch->inode;
    r->fds[r->n_started++] = channel_pollfd(ch);
    r->n_open += rc == 0;
    ch->fd = -1;
    return rc;
}

/* Waits for the next connection to succeed or fail. After a success, the channel has its socket. */
static int race_await(struct race *r, struct channel *ch, int64_t deadline_ms)
{
    int rc = wait_any(ch, r->fds, r->n_started, deadline_ms);
    if (rc != 0)
        return rc;
    unsigned i = 0;
    while (r->fds[i].revents == 0)
        i++;
    ch->fd = r->fds[i].fd;
    ch->inode = r->inodes[i];
    r->fds[i].fd = -1;
    r->n_open--;
    if ((rc = finish_connect(ch)) != 0)
        channel_close(ch);
    return rc;
}

static int connect_any(struct channel *ch, const struct endpoints *to, unsigned first, int64_t deadline_ms)
{
    struct race r = {0};
    int64_t stagger_ms = (deadline_ms - channel_now_ms()) / (2 * (int64_t)to->n);
    int rc = CHANNEL_ECONNECT;
    if (stagger_ms > STAGGER_MS_MAX)
        stagger_ms = STAGGER_MS_MAX;
    while (rc != 0 && r.n_started < to->n) {
        rc = race_start(&r, ch, &to->all[(first + r.n_started) % to->n]);
        if (rc == 0)
            rc = race_await(&r, ch, r.n_started < to->n ? channel_now_ms() + stagger_ms : deadline_ms);
    }
    while (rc == CHANNEL_ECONNECT && r.n_open > 0)
        rc = race_await(&r, ch, deadline_ms);
    for (unsigned i = 0; i < r.n_started; i++)
        descriptor_close_socket(r.fds[i].fd, r.inodes[i]);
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
        return channel_fail(ch, CHANNEL_ECONNECT, CAUSE_UNRESOLVED, resolver_strerror(rc));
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
        return channel_fail(ch, CHANNEL_ECLOSED, CAUSE_MAX_CLIENTS, CAUSE_MAX_CLIENTS_REPLY);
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
        return channel_fail(ch, CHANNEL_ECLOSED, CAUSE_CLOSED, "the node closed the connection");
    if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        return fail_errno(ch, CHANNEL_ECLOSED, errno);
    return 0;
}

/* As much as the kernel takes now. */
static int write_some(struct channel *ch, const char *bytes, size_t len, size_t *ret_sent)
{
    if (!has_socket(ch))
        return fail_without_socket(ch);
    ssize_t n = send(ch->fd, bytes, len, MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        return fail_errno(ch, CHANNEL_ECLOSED, errno);
    *ret_sent = n > 0 ? (size_t)n : 0;
    ch->n_sent += *ret_sent;
    return 0;
}

size_t channel_backlog(const struct channel *ch)
{
    return ch->tls != NULL ? tls_stream_backlog(ch->tls) : ch->out.len - ch->flushed;
}

static int flush(struct channel *ch)
{
    for (size_t len = 0, sent = 0; sent == len && (len = channel_backlog(ch)) > 0;) {
        const char *bytes = ch->tls != NULL ? tls_stream_output(ch->tls, &len) : ch->out.text + ch->flushed;
        int rc = write_some(ch, bytes, len, &sent);
        if (rc != 0)
            return rc;
        if (ch->tls != NULL)
            tls_stream_sent(ch->tls, sent);
        else
            ch->flushed += sent;
    }
    if (ch->flushed > 0 && ch->flushed == ch->out.len) {
        buf_release(&ch->out);
        ch->flushed = 0;
    }
    return 0;
}

int channel_write(struct channel *ch, const void *bytes, size_t len)
{
    if (ch->tls != NULL)
        return cipher_write(ch->tls, bytes, len) == 0 ? flush(ch) : fail_tls(ch);
    size_t sent = 0;
    int rc = channel_backlog(ch) == 0 ? write_some(ch, bytes, len, &sent) : 0;
    if (sent < len && !buf_append(&ch->out, (const char *)bytes + sent, len - sent))
        return fail(ch, CHANNEL_ENOMEM, "out of memory");
    return rc;
}

struct pollfd channel_pollfd(const struct channel *ch)
{
    return (struct pollfd){.fd = ch->fd,
                           .events = ch->is_connecting || channel_backlog(ch) > 0 ? POLLIN | POLLOUT : POLLIN};
}

int channel_advance(struct channel *ch, short revents)
{
    if (revents == 0)
        return has_socket(ch) ? 0 : fail_without_socket(ch);
    if (ch->is_connecting)
        return finish_connect(ch);
    int rc = (revents & ~POLLOUT) != 0 ? read_some(ch) : 0;
    return rc == 0 ? flush(ch) : rc;
}

static bool has_input(const struct channel *ch)
{
    return ch->in.len > ch->taken;
}

bool channel_is_quiet(struct channel *ch)
{
    char byte;
    if (has_input(ch) || !has_socket(ch))
        return false;
    if (ch->tls != NULL) /* Which may have things of its own to say. */
        return read_some(ch) == 0 && !has_input(ch) && !ch->has_ended;
    ssize_t n = recv(ch->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
}

/* A node refuses what is too long before it has all of it, and hangs up: that answer is worth more than the rest. */
int channel_send(struct channel *ch, const void *bytes, size_t len, int64_t deadline_ms)
{
    int rc = channel_write(ch, bytes, len);
    uint64_t end = ch->n_sent + channel_backlog(ch); /* TLS may add messages of its own later. */
    while (rc == 0 && ch->n_sent < end)
        rc = wait_and_advance(ch, deadline_ms);
    if (rc == CHANNEL_ECLOSED && (has_input(ch) || (read_some(ch) == 0 && has_input(ch))))
        rc = 0;
    return rc;
}

/* ---- The handshake ---- */

int channel_start_tls(struct channel *ch, const struct tls_files *files, const char *host)
{
    char why[TLS_WHY_MAX];
    assert(ch->tls == NULL);
    if ((ch->tls = cipher_open(files, ch->last_good_tls, host, why)) == NULL)
        return channel_fail(ch, CHANNEL_ECONNECT, CAUSE_TLS_FAILED, why);
    int rc = decipher(ch, NULL, 0);
    return rc == 0 ? flush(ch) : rc;
}

int channel_secure(struct channel *ch, const struct tls_files *files, const char *host, int64_t deadline_ms)
{
    int rc = channel_start_tls(ch, files, host);
    while (rc == 0 && !channel_is_up(ch))
        rc = wait_and_advance(ch, deadline_ms);
    if (rc != 0)
        channel_close(ch);
    return rc == CHANNEL_ECLOSED ? CHANNEL_ECONNECT : rc;
}

/* ---- Replies ---- */

int channel_take(struct channel *ch, struct resp_value **ret)
{
    size_t len = ch->in.len - ch->taken;
    ch->scan.has_no_total_limit = ch->takes_any_size;
    enum resp_value_status status =
        len == 0 ? RESP_VALUE_MORE : resp_value_scan(&ch->scan, ch->in.text + ch->taken, len);
    if (status == RESP_VALUE_MORE) {
        *ret = NULL;
        return 0;
    }
    if (status != RESP_VALUE_DONE)
        return channel_fail(ch, CHANNEL_EPROTOCOL, CAUSE_WRONG_SERVER, "the reply is not valid RESP");
    if (resp_value_build(&ch->scan, ch->in.text + ch->taken, ret) != RESP_VALUE_DONE)
        return fail(ch, CHANNEL_ENOMEM, "out of memory");
    ch->taken += ch->scan.pos;
    ch->scan = (struct resp_scan){0};
    return 0;
}

int channel_receive(struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    for (int wait_rc = 0;; wait_rc = wait_and_advance(ch, deadline_ms)) {
        struct resp_value *reply = NULL;
        int rc = channel_take(ch, &reply);
        if (reply != NULL)
            *ret = reply;
        if (reply != NULL || rc != 0)
            return rc;
        if (wait_rc != 0)
            return wait_rc;
    }
}
