/* sockets.c - the socket calls of simulated processes. No socket of such a process is real. All sockets are
 * non-blocking. A local datagram socket only talks to itself, which is how one thread of the client wakes another. */
#include "tests/sim/os/tcp.h"
#include "tests/sim/os/wrap.h"
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <sys/ioctl.h>

WRAPPED(socket);
WRAPPED(bind);
WRAPPED(connect);
WRAPPED(getsockname);
WRAPPED(getsockopt);
WRAPPED(setsockopt);
WRAPPED(send);
WRAPPED(recv);
WRAPPED(shutdown);
WRAPPED(ioctl);
WRAPPED(poll);

static long with_errno(long rc)
{
    if (rc >= 0)
        return rc;
    errno = (int)-rc;
    return -1;
}

int __wrap_socket(int family, int type, int protocol)
{
    if (process_current() == NULL)
        return __real_socket(family, type, protocol);
    if (family != AF_UNIX && (family != AF_INET || (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) != SOCK_STREAM))
        return (int)with_errno(-EAFNOSUPPORT);
    struct tcp *s = tcp_open(process_current());
    if (family == AF_UNIX)
        tcp_connect_to_itself(s);
    return s->fd;
}

int __wrap_bind(int fd, __CONST_SOCKADDR_ARG address, socklen_t len)
{
    struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_bind(fd, address, len);
    return s->peer == s ? 0 : (int)with_errno(tcp_bind(s, address.__sockaddr__));
}

int __wrap_connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t len)
{
    struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_connect(fd, address, len);
    if (s->peer == s)
        return 0;
    int rc = tcp_connect(s, address.__sockaddr__);
    return (int)with_errno(rc != 0 ? rc : -EINPROGRESS);
}

int __wrap_getsockname(int fd, __SOCKADDR_ARG ret, socklen_t *len)
{
    const struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_getsockname(fd, ret, len);
    memcpy(ret.__sockaddr__, &s->local, sizeof s->local);
    *len = sizeof s->local;
    return 0;
}

int __wrap_getsockopt(int fd, int level, int name, void *ret, socklen_t *len)
{
    const struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_getsockopt(fd, level, name, ret, len);
    if (level == SOL_SOCKET && name == SO_ERROR)
        *(int *)ret = s->error;
    else if (level == IPPROTO_TCP && name == TCP_INFO)
        *(struct tcp_info *)ret = (struct tcp_info){.tcpi_last_ack_recv = s->silent_ms};
    else
        return (int)with_errno(-ENOPROTOOPT);
    return 0;
}

int __wrap_setsockopt(int fd, int level, int name, const void *value, socklen_t len)
{
    struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_setsockopt(fd, level, name, value, len);
    if (level == IPPROTO_TCP && name == TCP_USER_TIMEOUT)
        tcp_set_timeout(s, *(const unsigned *)value);
    return 0;
}

ssize_t __wrap_send(int fd, const void *bytes, size_t len, int flags)
{
    struct tcp *s = tcp_of(fd);
    return s == NULL ? __real_send(fd, bytes, len, flags) : with_errno(tcp_write(s, bytes_at(bytes, len)));
}

ssize_t __wrap_recv(int fd, void *ret, size_t cap, int flags)
{
    struct tcp *s = tcp_of(fd);
    return s == NULL ? __real_recv(fd, ret, cap, flags) : with_errno(tcp_read(s, ret, cap, (flags & MSG_PEEK) != 0));
}

int __wrap_shutdown(int fd, int how)
{
    struct tcp *s = tcp_of(fd);
    if (s == NULL)
        return __real_shutdown(fd, how);
    tcp_shut_down(s);
    s->at_eof |= how == SHUT_RDWR;
    process_wake(s->owner);
    return 0;
}

int __wrap_ioctl(int fd, unsigned long request, ...)
{
    va_list args;
    va_start(args, request);
    void *argument = va_arg(args, void *);
    va_end(args);
    const struct tcp *s = tcp_of(fd);
    if (s == NULL || request != FIONREAD)
        return __real_ioctl(fd, request, argument);
    *(int *)argument = (int)s->in.len;
    return 0;
}

static int ready_events(const struct pollfd *p)
{
    const struct tcp *s = tcp_of(p->fd);
    if (s == NULL)
        return p->fd < 0 ? 0 : POLLNVAL;
    int events = (tcp_is_readable(s) ? POLLIN : 0) | (tcp_is_writable(s) ? POLLOUT : 0);
    return (events & p->events) | (s->error != 0 ? POLLERR : 0);
}

static int count_ready(struct pollfd *fds, nfds_t n)
{
    int n_ready = 0;
    for (nfds_t i = 0; i < n; i++) {
        fds[i].revents = (short)ready_events(&fds[i]);
        n_ready += fds[i].revents != 0;
    }
    return n_ready;
}

int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    if (process_current() == NULL)
        return __real_poll(fds, n, timeout_ms);
    uint64_t until_us = timeout_ms < 0 ? PROCESS_FOREVER : process_now_us() + (uint64_t)timeout_ms * 1000;
    while (count_ready(fds, n) == 0 && process_wait(process_current(), until_us))
        continue;
    return count_ready(fds, n);
}
