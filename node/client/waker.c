/* waker.c - a datagram socket that is connected to itself, and so receives from nobody else. */
#include "node/client/waker.h"
#include "node/client/descriptor.h"
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define SECRET_BYTES_MAX 64
#define DATAGRAMS_MAX 1024 /* How many datagrams one call discards. */

static int fail(struct waker *w)
{
    int error = errno;
    waker_close(w);
    return error;
}

int waker_open(struct waker *w)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t len = sizeof address;
    if (waker_is_intact(w))
        return 0;
    w->fd = descriptor_open_socket(AF_UNIX, SOCK_DGRAM, &w->inode);
    bool is_open = w->fd >= 0 && bind(w->fd, any, sizeof address.sun_family) == 0 && /* The kernel picks a name. */
                   getsockname(w->fd, any, &len) == 0 && connect(w->fd, any, len) == 0;
    return is_open ? 0 : fail(w);
}

void waker_close(struct waker *w)
{
    descriptor_close_socket(w->fd, w->inode);
    *w = WAKER_CLOSED;
}

bool waker_is_intact(const struct waker *w)
{
    return descriptor_is_socket(w->fd, w->inode);
}

void waker_wake(const struct waker *w)
{
    if (waker_is_intact(w))
        send(w->fd, "!", 1, MSG_NOSIGNAL); /* A full socket is readable already. */
}

void waker_reset(const struct waker *w)
{
    char byte;
    if (!waker_is_intact(w))
        return;
    for (int i = 0; i < DATAGRAMS_MAX && recv(w->fd, &byte, 1, 0) >= 0; i++)
        ;
}

int waker_listen(struct waker *w, uint16_t *ret_port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t len = sizeof address;
    waker_close(w);
    w->fd = descriptor_open_socket(AF_INET, SOCK_DGRAM, &w->inode);
    if (w->fd < 0 || bind(w->fd, any, len) != 0 || getsockname(w->fd, any, &len) != 0)
        return fail(w);
    *ret_port = ntohs(address.sin_port);
    return 0;
}

bool waker_accept(const struct waker *w, const char *secret, size_t len)
{
    for (int i = 0; i < DATAGRAMS_MAX && waker_is_intact(w); i++) {
        char bytes[SECRET_BYTES_MAX];
        struct sockaddr_in from;
        socklen_t from_len = sizeof from;
        ssize_t n = recvfrom(w->fd, bytes, sizeof bytes, 0, (struct sockaddr *)&from, &from_len);
        if (n < 0)
            break;
        if ((size_t)n == len && memcmp(bytes, secret, len) == 0)
            return connect(w->fd, (struct sockaddr *)&from, from_len) == 0;
    }
    return false;
}
