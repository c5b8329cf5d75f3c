/* tcp.h - TCP between simulated hosts, subject to the cuts and delays of net.h. Node 1 has the address 10.0.0.1, and so
 * on; clients have 10.0.1.1. No call blocks, and a change of a socket wakes its owner (process_wake()). Errors are
 * negative errno values. */
#pragma once
#include "store/base/buf.h"
#include "tests/sim/os/process.h"
#include <netinet/in.h>

enum tcp_state { TCP_IS_NEW, TCP_IS_LISTENING, TCP_IS_CONNECTING, TCP_IS_CONNECTED, TCP_IS_CLOSED };

struct tcp {
    int fd, host;
    struct process *owner; /* NULL: the test itself, on the clients' host. */
    enum tcp_state state;
    struct sockaddr_in local, remote;
    struct tcp *peer;
    struct tcp *pending; /* The next connection that a listener has yet to accept. */
    int error;           /* Reported once the input has been read. */

    struct buf in, out; /* Received and not read; written and not received. */
    uint64_t n_written;
    uint64_t arrives_us; /* Of the last segment. */
    uint64_t leaves_us;  /* Of the last segment, on a link with a limited rate. */
    bool is_shut;        /* The end of the stream follows `out`. */
    bool resets;         /* That end is a reset. */
    bool at_eof;
    bool retransmits;
    bool lost_power;     /* The peer learns nothing until the host is up again. */
    unsigned timeout_ms; /* TCP_USER_TIMEOUT; 0: none. */
    unsigned silent_ms;  /* For how long the peer has been unreachable. Counted only with a timeout. */
};

struct sockaddr_in tcp_address(int host, unsigned port);

struct tcp *tcp_open(struct process *owner);
/* NULL: fd is no open simulated socket. */
struct tcp *tcp_of(int fd);
int tcp_bind(struct tcp *s, const struct sockaddr *address);
void tcp_listen(struct tcp *s);
/* NULL: no connection is waiting. */
struct tcp *tcp_accept(struct tcp *listener);
/* The socket becomes writable when it has connected or failed. */
int tcp_connect(struct tcp *s, const struct sockaddr *address);
/* The socket receives what it sends. */
void tcp_connect_to_itself(struct tcp *s);
void tcp_set_timeout(struct tcp *s, unsigned ms);
/* Both return the number of bytes. A read of 0 bytes is the end of the stream. */
long tcp_write(struct tcp *s, struct bytes bytes);
long tcp_read(struct tcp *s, void *ret, size_t cap, bool only_peeks);
bool tcp_is_readable(const struct tcp *s);
bool tcp_is_writable(const struct tcp *s);
void tcp_shut_down(struct tcp *s);
void tcp_close(struct tcp *s);

/* Closes all sockets of a process that has ended. */
void tcp_close_all(const struct process *owner, bool lost_power);
/* Resets all connections between two hosts. */
void tcp_reset_between(int host, int other);
/* Frees all sockets at the end of a run. */
void tcp_end(void);

void buf_drop_front(struct buf *b, size_t len);
