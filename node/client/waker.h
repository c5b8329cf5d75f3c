/* waker.h - a descriptor that one thread makes readable to wake another. It is a socket rather than an eventfd, so that
 * the client can recognize it after the program has closed descriptors (descriptor.h). The caller provides the lock. */
#pragma once
#include <stdint.h>
#include <sys/types.h>

struct waker {
    int fd; /* -1: closed. */
    ino_t inode;
};

#define WAKER_CLOSED ((struct waker){.fd = -1})

/* Opens the descriptor, unless it is open and intact. Returns 0 or an errno value. */
int waker_open(struct waker *w);
void waker_close(struct waker *w);
bool waker_is_intact(const struct waker *w);
/* The descriptor is readable from waker_wake() until waker_reset(). Both do nothing unless it is intact. */
void waker_wake(const struct waker *w);
void waker_reset(const struct waker *w);

/* For an event loop that can wait only on its own sockets, as in nginx. waker_listen() replaces the descriptor by a UDP
 * socket on 127.0.0.1, and returns 0 or an errno value. The loop sends `secret` to that port. If that datagram has
 * arrived, waker_accept() returns true, and waker_wake() then sends a byte to the loop's socket. */
int waker_listen(struct waker *w, uint16_t *ret_port);
bool waker_accept(const struct waker *w, const char *secret, size_t len);
