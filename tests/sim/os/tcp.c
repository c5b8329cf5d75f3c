/* tcp.c - each write schedules an event that delivers the stream up to that write. A delivery that meets a cut is
 * retried until the cut ends. Descriptors are never reused, so an event can name a socket that was closed meanwhile. */
#include "tests/sim/os/tcp.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include <errno.h>
#include <stdlib.h>

#define FIRST_FD (1 << 21) /* Above those of real and of simulated files. */
#define FIRST_NODE_ADDRESS 0x0a000001u
#define CLIENT_ADDRESS 0x0a000101u
#define FIRST_EPHEMERAL_PORT 32768
#define EPHEMERAL_PORTS 28000
#define WINDOW_BYTES ((size_t)256 << 10)
#define PIECE_BYTES 8192
#define RETRANSMIT_US 50000
#define PROBE_MS 250
#define ALL_BYTES UINT64_MAX

static struct tcp **sockets;
static size_t n_sockets, sockets_cap;

static void schedule(const struct tcp *s, uint64_t in_us, void (*run)(struct event *e), uint64_t number)
{
    world_in_with(in_us, -1, run, (uint64_t)(s->fd - FIRST_FD), number);
}

static void wake(const struct tcp *s)
{
    if (s->owner != NULL && s->state != TCP_IS_CLOSED)
        process_wake(s->owner);
}

static void break_with(struct tcp *s, int error)
{
    s->error = s->error != 0 ? s->error : error;
    wake(s);
}

/* ---- Hosts ---- */

struct sockaddr_in tcp_address(int host, unsigned port)
{
    uint32_t ip = host == PROCESS_CLIENT_HOST ? CLIENT_ADDRESS : FIRST_NODE_ADDRESS + (uint32_t)host;
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(ip)}};
}

/* NODES_MAX: no host has this address. */
static int host_at(const struct sockaddr_in *address, int own_host)
{
    uint32_t ip = ntohl(address->sin_addr.s_addr);
    if (ip == INADDR_ANY || ip == INADDR_LOOPBACK)
        return own_host;
    return ip - FIRST_NODE_ADDRESS < NODES_MAX ? (int)(ip - FIRST_NODE_ADDRESS) : NODES_MAX;
}

static bool are_nodes(int host, int other)
{
    return host != PROCESS_CLIENT_HOST && other != PROCESS_CLIENT_HOST && host < NODES_MAX && other < NODES_MAX;
}

static bool is_cut(int from, int to)
{
    return are_nodes(from, to) && net_is_cut(from, to);
}

static bool is_off(const struct tcp *s)
{
    return s->lost_power && !nodes[s->host].up;
}

static bool can_reach_peer(const struct tcp *s)
{
    return !is_cut(s->host, s->peer->host) && !is_off(s) && !is_off(s->peer);
}

/* ---- Delivery ---- */

static void deliver(struct event *e);

/* A position beyond the last byte stands for the end of the stream. */
static void send_up_to(struct tcp *s, uint64_t position)
{
    uint64_t delay_us =
        net_travel_us() + (are_nodes(s->host, s->peer->host) ? net_slowness_us(s->host, s->peer->host) : 0);
    if (s->arrives_us < world.now_us + delay_us)
        s->arrives_us = world.now_us + delay_us;
    schedule(s, s->arrives_us - world.now_us, deliver, position);
}

/* On a narrow link, the bytes from `position` on leave piece by piece, after those that are still waiting. */
static void send_at_rate(struct tcp *s, uint64_t position, uint64_t rate)
{
    while (position < s->n_written) {
        uint64_t len = s->n_written - position < PIECE_BYTES ? s->n_written - position : PIECE_BYTES;
        s->leaves_us = (s->leaves_us > world.now_us ? s->leaves_us : world.now_us) + len * 1000000 / rate;
        uint64_t at_us = s->leaves_us + net_slowness_us(s->host, s->peer->host);
        s->arrives_us = at_us > s->arrives_us ? at_us : s->arrives_us;
        send_up_to(s, position += len);
    }
}

void buf_drop_front(struct buf *b, size_t len)
{
    b->len -= len;
    if (b->len > 0)
        memmove(b->base, b->base + len, b->len);
}

static void receive(struct tcp *to, struct bytes bytes)
{
    if (to->state != TCP_IS_CLOSED && to->error == 0) {
        must(buf_append(&to->in, bytes.base, bytes.len) ? to : NULL);
    } else if (!to->resets) {
        to->is_shut = to->resets = true;
        send_up_to(to, ALL_BYTES);
    }
}

static void retransmit(struct event *e)
{
    sockets[e->a]->retransmits = false;
    deliver(e);
}

static void deliver(struct event *e)
{
    struct tcp *s = sockets[e->a], *to = s->peer;
    if (!can_reach_peer(s)) {
        if (!s->retransmits && to->state != TCP_IS_CLOSED)
            schedule(s, RETRANSMIT_US, retransmit, ALL_BYTES);
        s->retransmits = true;
        return;
    }
    uint64_t n_delivered = s->n_written - s->out.len, end = e->b < s->n_written ? e->b : s->n_written;
    if (end > n_delivered) {
        receive(to, bytes_at(s->out.base, end - n_delivered));
        buf_drop_front(&s->out, end - n_delivered);
    }
    if (e->b > s->n_written && s->is_shut && s->resets)
        break_with(to, ECONNRESET);
    else if (e->b > s->n_written && s->is_shut)
        to->at_eof = true;
    wake(to);
}

static void probe(struct event *e)
{
    struct tcp *s = sockets[e->a];
    if (s->state != TCP_IS_CONNECTED)
        return;
    s->silent_ms = can_reach_peer(s) && can_reach_peer(s->peer) ? 0 : s->silent_ms + PROBE_MS;
    if (s->silent_ms < s->timeout_ms) {
        schedule(s, PROBE_MS * UINT64_C(1000), probe, 0);
        return;
    }
    s->out.len = 0;
    s->resets = true;
    break_with(s, ETIMEDOUT);
}

void tcp_set_timeout(struct tcp *s, unsigned ms)
{
    s->timeout_ms = ms;
    schedule(s, PROBE_MS * UINT64_C(1000), probe, 0);
}

/* ---- Opening ---- */

struct tcp *tcp_open(struct process *owner)
{
    struct tcp *s = must(calloc(1, sizeof *s));
    must_reserve(&sockets, &sockets_cap, n_sockets + 1);
    s->fd = FIRST_FD + (int)n_sockets;
    s->owner = owner;
    s->host = owner != NULL ? owner->host : PROCESS_CLIENT_HOST;
    s->local = tcp_address(s->host, FIRST_EPHEMERAL_PORT + (unsigned)(n_sockets % EPHEMERAL_PORTS));
    sockets[n_sockets++] = s;
    return s;
}

struct tcp *tcp_of(int fd)
{
    struct tcp *s = fd >= FIRST_FD && (size_t)(fd - FIRST_FD) < n_sockets ? sockets[fd - FIRST_FD] : NULL;
    return s != NULL && s->state != TCP_IS_CLOSED ? s : NULL;
}

static struct tcp *listener_at(int host, in_port_t port)
{
    for (size_t i = 0; i < n_sockets; i++)
        if (sockets[i]->state == TCP_IS_LISTENING && sockets[i]->host == host && sockets[i]->local.sin_port == port)
            return sockets[i];
    return NULL;
}

int tcp_bind(struct tcp *s, const struct sockaddr *address)
{
    const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)address;
    if (address->sa_family != AF_INET)
        return -EAFNOSUPPORT;
    if (host_at(in, s->host) != s->host)
        return -EADDRNOTAVAIL;
    if (listener_at(s->host, in->sin_port) != NULL)
        return -EADDRINUSE;
    if (in->sin_port != 0)
        s->local.sin_port = in->sin_port;
    return 0;
}

void tcp_listen(struct tcp *s)
{
    s->state = TCP_IS_LISTENING;
}

struct tcp *tcp_accept(struct tcp *listener)
{
    struct tcp *s = listener->pending;
    if (s != NULL)
        listener->pending = s->pending;
    return s;
}

static void establish(struct tcp *s, struct tcp *listener)
{
    struct tcp *accepted = tcp_open(listener->owner), **last = &listener->pending;
    accepted->local = listener->local;
    accepted->remote = s->local;
    accepted->peer = s;
    s->peer = accepted;
    s->state = accepted->state = TCP_IS_CONNECTED;
    while (*last != NULL)
        last = &(*last)->pending;
    *last = accepted;
    wake(s);
    wake(listener);
}

static void try_connecting(struct event *e)
{
    struct tcp *s = sockets[e->a];
    int host = host_at(&s->remote, s->host);
    struct tcp *listener = listener_at(host, s->remote.sin_port);
    if (s->state != TCP_IS_CONNECTING)
        return;
    if (is_cut(s->host, host) || is_cut(host, s->host))
        schedule(s, RETRANSMIT_US, try_connecting, 0);
    else if (listener == NULL)
        break_with(s, ECONNREFUSED);
    else
        establish(s, listener);
}

int tcp_connect(struct tcp *s, const struct sockaddr *address)
{
    if (address->sa_family != AF_INET)
        return -EAFNOSUPPORT;
    memcpy(&s->remote, address, sizeof s->remote);
    s->state = TCP_IS_CONNECTING;
    schedule(s, 2 * net_travel_us(), try_connecting, 0);
    return 0;
}

void tcp_connect_to_itself(struct tcp *s)
{
    s->state = TCP_IS_CONNECTED;
    s->peer = s;
}

/* ---- Reading and writing ---- */

static uint64_t rate_of(const struct tcp *s)
{
    return are_nodes(s->host, s->peer->host) ? net_rate(s->host, s->peer->host) : 0;
}

static size_t free_window(const struct tcp *s)
{
    bool is_client = !are_nodes(s->host, s->peer->host);
    size_t window = is_client && profile.client_window_bytes != 0 ? profile.client_window_bytes : WINDOW_BYTES;
    return window - s->out.len - s->peer->in.len;
}

bool tcp_is_readable(const struct tcp *s)
{
    return s->state == TCP_IS_LISTENING ? s->pending != NULL : s->in.len > 0 || s->at_eof || s->error != 0;
}

bool tcp_is_writable(const struct tcp *s)
{
    return s->error != 0 || (s->state == TCP_IS_CONNECTED && (s->is_shut || free_window(s) > 0));
}

/* As in a kernel, the bytes are readable at once. Only a thread that waits for them wakes up later. */
static void write_to_itself(struct tcp *s, struct bytes bytes)
{
    receive(s, bytes);
    s->n_written += bytes.len;
    send_up_to(s, s->n_written);
}

long tcp_write(struct tcp *s, struct bytes bytes)
{
    if (s->error != 0 || s->is_shut)
        return s->error != 0 ? -s->error : -EPIPE;
    if (!tcp_is_writable(s))
        return -EAGAIN;
    size_t len = bytes.len < free_window(s) ? bytes.len : free_window(s);
    /* A node whose power has failed in a disk call runs until it next waits. Its output must not leave. */
    if (s->host != PROCESS_CLIENT_HOST && !fakedisk_powered(nodes[s->host].disk))
        return (long)len;
    if (s->peer == s) {
        write_to_itself(s, bytes_at(bytes.base, len));
        return (long)len;
    }
    must(buf_append(&s->out, bytes.base, len) ? s : NULL);
    if (rate_of(s) != 0) {
        s->n_written += len;
        send_at_rate(s, s->n_written - len, rate_of(s));
        return (long)len;
    }
    if (len > 1 && percent(CHANCE_NET, profile.split_percent))
        send_up_to(s, s->n_written + between(CHANCE_NET, 1, len - 1));
    s->n_written += len;
    send_up_to(s, s->n_written);
    return (long)len;
}

long tcp_read(struct tcp *s, void *ret, size_t cap, bool only_peeks)
{
    if (s->in.len == 0)
        return s->at_eof ? 0 : s->error != 0 ? -s->error : -EAGAIN;
    size_t len = cap < s->in.len ? cap : s->in.len;
    memcpy(ret, s->in.base, len);
    if (only_peeks)
        return (long)len;
    if (free_window(s->peer) == 0)
        wake(s->peer);
    buf_drop_front(&s->in, len);
    return (long)len;
}

/* ---- Closing ---- */

void tcp_shut_down(struct tcp *s)
{
    if (s->state != TCP_IS_CONNECTED || s->is_shut)
        return;
    s->is_shut = true;
    send_up_to(s, ALL_BYTES);
}

void tcp_close(struct tcp *s)
{
    for (struct tcp *waiting; s->state == TCP_IS_LISTENING && (waiting = tcp_accept(s)) != NULL;) {
        waiting->resets = true;
        tcp_close(waiting);
    }
    if (s->in.len > 0) {
        s->resets = true;
        s->is_shut = false;
    }
    tcp_shut_down(s);
    s->state = TCP_IS_CLOSED;
    buf_release(&s->in);
}

void tcp_close_all(const struct process *owner, bool lost_power)
{
    for (size_t i = 0; i < n_sockets; i++) {
        struct tcp *s = sockets[i];
        if (s->owner != owner || s->state == TCP_IS_CLOSED)
            continue;
        s->lost_power = lost_power;
        s->resets |= lost_power;
        s->out.len = lost_power ? 0 : s->out.len;
        tcp_close(s);
    }
}

void tcp_reset_between(int host, int other)
{
    for (size_t i = 0; i < n_sockets; i++) {
        struct tcp *s = sockets[i];
        if (s->state != TCP_IS_CONNECTED || s->host != host || s->peer->host != other)
            continue;
        s->out.len = s->peer->out.len = 0;
        break_with(s, ECONNRESET);
        break_with(s->peer, ECONNRESET);
    }
}

void tcp_end(void)
{
    while (n_sockets > 0) {
        struct tcp *s = sockets[--n_sockets];
        buf_release(&s->in);
        buf_release(&s->out);
        free(s);
    }
}
