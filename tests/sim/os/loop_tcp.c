/* loop_tcp.c - libuv's TCP streams on simulated sockets. A stream has at most one write in progress. libuv's error codes
 * are negative errno values, like those of tcp.h. */
#include "tests/sim/os/loop.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/world.h"
#include <stdlib.h>

#define SUGGESTED_READ_BYTES 65536

static struct tcp *socket_of(const void *uv)
{
    struct handle *h = handle_of(uv);
    if (h->socket == NULL)
        h->socket = tcp_open(process_current());
    return h->socket;
}

static bool is_connected(const void *uv)
{
    return handle_of(uv)->socket != NULL && handle_of(uv)->socket->state == TCP_IS_CONNECTED;
}

int uv_tcp_init(uv_loop_t *loop, uv_tcp_t *uv)
{
    handle_new(loop, uv, UV_TCP);
    return 0;
}

int uv_fileno(const uv_handle_t *uv, uv_os_fd_t *ret)
{
    if (!is_connected(uv))
        return UV_EBADF;
    *ret = socket_of(uv)->fd;
    return 0;
}

int uv_tcp_nodelay(uv_tcp_t *uv, int is_on)
{
    (void)uv, (void)is_on;
    return 0;
}

int uv_tcp_keepalive(uv_tcp_t *uv, int is_on, unsigned delay_s)
{
    (void)uv, (void)is_on, (void)delay_s;
    return 0;
}

static int copy_address(const struct sockaddr_in *address, struct sockaddr *ret, int *ret_len)
{
    memcpy(ret, address, sizeof *address);
    *ret_len = sizeof *address;
    return 0;
}

int uv_tcp_getsockname(const uv_tcp_t *uv, struct sockaddr *ret, int *ret_len)
{
    return copy_address(&socket_of(uv)->local, ret, ret_len);
}

int uv_tcp_getpeername(const uv_tcp_t *uv, struct sockaddr *ret, int *ret_len)
{
    return is_connected(uv) ? copy_address(&socket_of(uv)->remote, ret, ret_len) : UV_ENOTCONN;
}

/* ---- Connecting ---- */

int uv_tcp_bind(uv_tcp_t *uv, const struct sockaddr *address, unsigned flags)
{
    (void)flags;
    return tcp_bind(socket_of(uv), address);
}

int uv_listen(uv_stream_t *uv, int backlog, uv_connection_cb callback)
{
    (void)backlog;
    tcp_listen(socket_of(uv));
    handle_of(uv)->on_connection = callback;
    handle_of(uv)->is_active = true;
    return 0;
}

int uv_accept(uv_stream_t *listener, uv_stream_t *uv)
{
    handle_of(uv)->socket = tcp_accept(socket_of(listener));
    return handle_of(uv)->socket != NULL ? 0 : UV_EAGAIN;
}

int uv_tcp_connect(uv_connect_t *request, uv_tcp_t *uv, const struct sockaddr *address, uv_connect_cb callback)
{
    int rc = tcp_connect(socket_of(uv), address);
    request->cb = callback;
    handle_of(uv)->connect = rc == 0 ? request : NULL;
    return rc;
}

static void end_connect(struct handle *h, int status)
{
    uv_connect_t *request = h->connect;
    h->connect = NULL;
    request->cb(request, status);
}

/* ---- Reading ---- */

int uv_read_start(uv_stream_t *uv, uv_alloc_cb on_alloc, uv_read_cb on_read)
{
    if (!is_connected(uv))
        return UV_ENOTCONN;
    handle_of(uv)->on_alloc = on_alloc;
    handle_of(uv)->on_read = on_read;
    handle_of(uv)->is_active = true;
    return 0;
}

int uv_read_stop(uv_stream_t *uv)
{
    handle_of(uv)->on_read = NULL;
    handle_of(uv)->is_active = false;
    return 0;
}

static void read_once(struct handle *h)
{
    uv_stream_t *uv = (uv_stream_t *)h->uv;
    uv_read_cb on_read = h->on_read;
    uv_buf_t buf = {0};
    h->on_alloc(h->uv, SUGGESTED_READ_BYTES, &buf);
    if (buf.base == NULL || buf.len == 0) {
        on_read(uv, UV_ENOBUFS, &buf);
        return;
    }
    long n = tcp_read(h->socket, buf.base, buf.len, false);
    if (n <= 0)
        uv_read_stop(uv);
    on_read(uv, n == 0 ? UV_EOF : n, &buf);
}

/* ---- Writing ---- */

int uv_try_write(uv_stream_t *uv, const uv_buf_t bufs[], unsigned n)
{
    if (!is_connected(uv))
        return UV_EBADF;
    if (handle_of(uv)->write != NULL)
        return UV_EAGAIN;
    struct buf all = {0};
    for (unsigned i = 0; i < n; i++)
        must(buf_append(&all, bufs[i].base, bufs[i].len) ? uv : NULL);
    long written = tcp_write(socket_of(uv), buf_bytes(&all));
    buf_release(&all);
    return (int)written;
}

int uv_write(uv_write_t *request, uv_stream_t *uv, const uv_buf_t bufs[], unsigned n, uv_write_cb callback)
{
    struct handle *h = handle_of(uv);
    if (!is_connected(uv))
        return UV_EBADF;
    if (h->write != NULL)
        fail("the simulated libuv supports one write at a time on a stream");
    request->cb = callback;
    h->write = request;
    h->unwritten = memcpy(must(malloc(n * sizeof *bufs)), bufs, n * sizeof *bufs);
    h->n_unwritten = n;
    return 0;
}

size_t uv_stream_get_write_queue_size(const uv_stream_t *uv)
{
    const struct handle *h = handle_of(uv);
    size_t len = 0;
    for (unsigned i = 0; h->write != NULL && i < h->n_unwritten; i++)
        len += h->unwritten[i].len;
    return len;
}

static void end_write(struct handle *h, int status)
{
    uv_write_t *request = h->write;
    h->write = NULL;
    free(h->unwritten);
    request->cb(request, status);
}

static void continue_write(struct handle *h)
{
    for (uv_buf_t *b = h->unwritten; b < h->unwritten + h->n_unwritten; b++) {
        long n = b->len > 0 ? tcp_write(h->socket, bytes_at(b->base, b->len)) : 0;
        if (n < 0 && n != UV_EAGAIN)
            end_write(h, (int)n);
        if (n < 0)
            return;
        b->base += n;
        b->len -= (size_t)n;
        if (b->len > 0)
            return;
    }
    end_write(h, 0);
}

/* ---- For the loop ---- */

bool loop_tcp_is_ready(const struct handle *h)
{
    return ((h->on_connection != NULL || h->on_read != NULL) && tcp_is_readable(h->socket)) ||
           ((h->connect != NULL || h->write != NULL) && tcp_is_writable(h->socket));
}

void loop_tcp_serve(struct handle *h)
{
    if (h->on_connection != NULL)
        h->on_connection((uv_stream_t *)h->uv, 0);
    else if (h->connect != NULL)
        end_connect(h, -h->socket->error);
    else if (h->on_read != NULL && tcp_is_readable(h->socket))
        read_once(h);
    if (!h->is_closing && h->write != NULL)
        continue_write(h);
}

void loop_tcp_close(struct handle *h)
{
    if (h->socket != NULL)
        tcp_close(h->socket);
}

void loop_tcp_cancel(struct handle *h)
{
    if (h->connect != NULL)
        end_connect(h, UV_ECANCELED);
    if (h->write != NULL)
        end_write(h, UV_ECANCELED);
}
