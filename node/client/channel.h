/* channel.h - one connection to one node: bytes out, replies in. Each step has a form that waits until a deadline, and
 * one that never waits. Deadlines are points on channel_now_ms()'s clock. */
#pragma once
#include "node/client/address.h"
#include "node/client/cause.h"
#include "node/resp/resp.h"
#include "raft/net/resolver.h"
#include "raft/tls/stream.h"
#include <poll.h>
#include <sys/types.h>

enum channel_err {
    CHANNEL_ENOMEM = -1,
    CHANNEL_ECONNECT = -2,  /* Never connected; why says more. */
    CHANNEL_EDEADLINE = -3, /* The deadline passed. */
    CHANNEL_ECLOSED = -4,   /* The connection is lost. */
    CHANNEL_EPROTOCOL = -5, /* What came is not RESP. */
};

/* Asked while this thread waits on a channel, after a signal and every second: true ends the wait. NULL: it goes on. */
void channel_on_signal(bool (*ends)(void));
/* On this thread, also call that function as soon as fd is readable. The function must then return true. */
void channel_wake_on(int fd);
/* Sleeps for up to ms. A signal or a readable wake descriptor ends the sleep. Then calls that function. */
void channel_pause(int ms);

/* Asks that function, and then waits once for the descriptors, until deadline_ms at the latest. `fds` has space for one
 * more entry. Returns how many are ready, which can be 0 before the deadline, or -1 if the function has ended the wait. */
int channel_poll(struct pollfd *fds, unsigned n_fds, int64_t deadline_ms);

struct channel {
    int fd;        /* -1: closed */
    ino_t inode;   /* Of the socket (descriptor.h); 0 if the caller has opened it. */
    struct buf in; /* Received; the first `taken` bytes are replies already given out. */
    size_t taken;
    struct buf out; /* Without TLS: the bytes that the kernel has not accepted yet begin at `flushed`. */
    size_t flushed;
    uint64_t n_sent;                    /* Bytes that the kernel has accepted. */
    struct resp_scan scan;              /* Of the reply under way. */
    struct tls_stream *tls;             /* NULL: plain. */
    struct tls_context **last_good_tls; /* Optional, for channel_secure(): see cipher_open(). */
    bool is_connecting;                 /* The TCP handshake of channel_start() is in progress. */
    bool has_ended;                     /* By the word of TLS; the socket follows. */
    bool takes_any_size;                /* A reply may exceed RESP_VALUE_BYTES_MAX, if none of its strings does. */
    char why[200];                      /* The last failure, for people. */
    enum cause cause;                   /* The same failure, for programs. */
};

/* Never set by anybody, and counts the time that a machine sleeps: leases go on meanwhile. */
int64_t channel_now_ms(void);

void channel_init(struct channel *ch);
/* Closes without sending anything; the why stays readable. */
void channel_close(struct channel *ch);
bool channel_is_open(const struct channel *ch);
/* Ends the connection but keeps the descriptor, which wakes a thread that waits on it. Safe in a signal handler. */
void channel_shut_down(const struct channel *ch);
/* In a forked child: closes the inherited descriptor. Another thread may have been changing the rest, so it stays. */
void channel_abandon(const struct channel *ch);

/* Waits a moment for the first lookup of the host. True if that lookup is still in progress. */
bool channel_awaits_lookup(const struct address *to, int64_t deadline_ms);
/* Fails with CAUSE_UNRESOLVED instead of waiting for a slow first lookup. On failure the channel is closed. */
int channel_connect(struct channel *ch, const struct address *to, int64_t deadline_ms);
/* Right after that: speak TLS, with one whose certificate is for host. On failure the channel is closed. */
int channel_secure(struct channel *ch, const struct tls_files *files, const char *host, int64_t deadline_ms);
/* False when the node hung up, or sent what nobody asked for, since the last reply: close it. */
bool channel_is_quiet(struct channel *ch);
/* 0: all of it is in the kernel's hands. Else the node cannot have got all of it. Replies that arrive meanwhile are
 * kept, so that a long pipeline and its answers cannot wait for each other. */
int channel_send(struct channel *ch, const void *bytes, size_t len, int64_t deadline_ms);
/* The next reply, to be freed by the caller. */
int channel_receive(struct channel *ch, int64_t deadline_ms, struct resp_value **ret);

/* ---- The same steps without waiting. After a failure, the caller closes the channel. ---- */

int channel_start(struct channel *ch, const union endpoint *to);
int channel_start_tls(struct channel *ch, const struct tls_files *files, const char *host);
/* Have the handshakes of TCP and TLS ended? */
bool channel_is_up(const struct channel *ch);
/* Sends what the kernel accepts now, and keeps the rest. */
int channel_write(struct channel *ch, const void *bytes, size_t len);
/* How many bytes wait to be sent. */
size_t channel_backlog(const struct channel *ch);
/* The entry for channel_poll(). Pass its `revents` to channel_advance(), which connects, sends and receives. */
struct pollfd channel_pollfd(const struct channel *ch);
int channel_advance(struct channel *ch, short revents);
/* *ret is the next reply, or NULL if that is incomplete. Replies that arrived before a failure can still be taken. */
int channel_take(struct channel *ch, struct resp_value **ret);
/* Records a failure, and returns rc. */
int channel_fail(struct channel *ch, int rc, enum cause cause, const char *why);
