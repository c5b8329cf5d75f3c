/* driver_etcd.c - the driver's words for etcd: gRPC, with the numbers of the fields of its rpc.proto. It has no
 * increment: that is a transaction on the version, which reads the key when it fails, until one succeeds. */
#include "tests/bench/driver.h"
#include <arpa/inet.h>
#include <err.h>
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#define GRPC_HEAD 5
#define HEADER(name, value) {(uint8_t *)(name), (uint8_t *)(value), strlen(name), strlen(value), 0}

struct message {
    uint8_t bytes[2 * REQUEST_BYTES_MAX];
    size_t len;
};

struct call {
    nghttp2_session *session;
    struct message request, reply;
    char key[KEY_BYTES + 1];
    uint64_t version;
};

/* ---- Protocol buffers ---- */

static void put_varint(struct message *m, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        m->bytes[m->len++] = (uint8_t)(n | 0x80);
    m->bytes[m->len++] = (uint8_t)n;
}

static void put_field(struct message *m, unsigned field, const void *bytes, size_t len)
{
    put_varint(m, field << 3 | 2);
    put_varint(m, len);
    memcpy(m->bytes + m->len, bytes, len);
    m->len += len;
}

static uint64_t take_varint(const uint8_t **at)
{
    uint64_t n = 0;
    for (unsigned shift = 0, more = 1; more; shift += 7, more = *(*at)++ & 0x80)
        n |= (uint64_t)(**at & 0x7f) << shift;
    return n;
}

/* The number at the end of a path of fields, a digit each; 0 if it is left out. */
static uint64_t number_at(const struct message *m, const char *path)
{
    for (const uint8_t *at = m->bytes + GRPC_HEAD, *end = m->bytes + m->len; at < end;) {
        uint64_t tag = take_varint(&at), n = take_varint(&at);
        if (tag >> 3 != (uint64_t)(*path - '0'))
            at += (tag & 7) == 2 ? n : 0;
        else if (*++path == '\0')
            return n;
        else
            end = at + n;
    }
    return 0;
}

/* ---- Calls ---- */

static void put_transaction(struct call *k, const struct message *put, const struct message *range)
{
    struct message compare = {0}, then = {0}, otherwise = {0};
    put_field(&compare, 3, k->key, KEY_BYTES);
    put_varint(&compare, 4 << 3);
    put_varint(&compare, k->version);
    put_field(&then, 2, put->bytes, put->len);
    put_field(&otherwise, 1, range->bytes, range->len);
    k->request.len = 0;
    put_field(&k->request, 1, compare.bytes, compare.len);
    put_field(&k->request, 2, then.bytes, then.len);
    put_field(&k->request, 3, otherwise.bytes, otherwise.len);
}

static const char *put_request(const struct client *c, struct call *k)
{
    struct message range = {0};
    put_field(&range, 1, k->key, KEY_BYTES);
    struct message put = k->request = range;
    put_field(&put, 2, driver_value, c->work == WORK_INCR ? 8 : VALUE_BYTES);
    if (c->work == WORK_GET || (c->work == WORK_LOCK && c->turn % 2 == 1))
        return c->work == WORK_GET ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/DeleteRange";
    k->request = put;
    if (c->work != WORK_LOCK && c->work != WORK_INCR)
        return "/etcdserverpb.KV/Put";
    put_transaction(k, &put, &range);
    return "/etcdserverpb.KV/Txn";
}

static ssize_t on_body(nghttp2_session *s, int32_t id, uint8_t *to, size_t cap, uint32_t *flags,
                       nghttp2_data_source *from, void *ctx)
{
    (void)s, (void)id, (void)ctx;
    const struct message *m = from->ptr;
    if (cap < GRPC_HEAD + m->len)
        errx(1, "etcd's window is closed");
    to[0] = 0;
    memcpy(to + 1, &(uint32_t){htonl((uint32_t)m->len)}, 4);
    memcpy(to + GRPC_HEAD, m->bytes, m->len);
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)(GRPC_HEAD + m->len);
}

static void submit(struct client *c)
{
    struct call *k = c->own;
    const char *path = put_request(c, k);
    const nghttp2_nv headers[] = {HEADER(":method", "POST"),
                                  HEADER(":scheme", "http"),
                                  HEADER(":path", path),
                                  HEADER(":authority", "localhost"),
                                  HEADER("content-type", "application/grpc"),
                                  HEADER("te", "trailers")};
    k->reply.len = 0;
    nghttp2_submit_request(k->session, NULL, headers, sizeof headers / sizeof *headers,
                           &(nghttp2_data_provider){{.ptr = &k->request}, on_body}, NULL);
}

static int on_data(nghttp2_session *s, uint8_t flags, int32_t id, const uint8_t *bytes, size_t len, void *ctx)
{
    (void)s, (void)flags, (void)id;
    struct call *k = ((struct client *)ctx)->own;
    if (len > sizeof k->reply.bytes - k->reply.len)
        errx(1, "an answer that was not expected");
    memcpy(k->reply.bytes + k->reply.len, bytes, len);
    k->reply.len += len;
    return 0;
}

static int on_close(nghttp2_session *s, int32_t id, uint32_t error, void *ctx)
{
    (void)s, (void)id;
    struct client *c = ctx;
    struct call *k = c->own;
    if (error != 0 || k->reply.len == 0 || (c->work == WORK_LOCK && number_at(&k->reply, "2") == 0) ||
        (c->work == WORK_GET && number_at(&k->reply, "4") == 0)) {
        driver_refused("by etcd", strlen("by etcd"));
    } else if (c->work == WORK_INCR && number_at(&k->reply, "2") == 0) {
        k->version = number_at(&k->reply, "3124");
        submit(c);
        return 0;
    }
    c->awaited = 0;
    return 0;
}

static void begin(struct client *c)
{
    nghttp2_session_callbacks *callbacks;
    struct call *k = c->own = calloc(1, sizeof *k);
    if (k == NULL || c->pipeline != 1 || c->work == WORK_TTL || nghttp2_session_callbacks_new(&callbacks) != 0)
        errx(2, "no pipelines or TTLs with etcd");
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&k->session, callbacks, c);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(k->session, NGHTTP2_FLAG_NONE, NULL, 0);
}

static void flush(struct client *c)
{
    static uint8_t bytes[1 << 16];
    const uint8_t *piece;
    size_t len = 0;
    for (ssize_t n; (n = nghttp2_session_mem_send(((struct call *)c->own)->session, &piece)) > 0; len += (size_t)n)
        memcpy(bytes + len, piece, (size_t)n);
    if (len > 0)
        driver_send(c, bytes, len);
}

static void ask(struct client *c)
{
    if (c->own == NULL)
        begin(c);
    struct call *k = c->own;
    driver_key(c, k->key);
    k->version = 0;
    c->awaited = 1;
    submit(c);
    flush(c);
}

static void hear(struct client *c, const char *bytes, size_t len)
{
    if (nghttp2_session_mem_recv(((struct call *)c->own)->session, (const uint8_t *)bytes, len) < 0)
        errx(1, "that is no HTTP/2");
    if (c->awaited > 0)
        flush(c);
}

const struct dialect dialect_etcd = {"etcd", ask, hear};
