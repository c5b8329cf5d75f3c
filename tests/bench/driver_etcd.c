/* driver_etcd.c - the driver's words for etcd: gRPC, with the numbers of the fields of its rpc.proto. It has no
 * increment: that is a transaction on the version, which reads the key when it fails, until one succeeds. */
#include "tests/bench/driver.h"
#include "tests/bench/grpc.h"
#include <err.h>
#include <stdlib.h>
#include <string.h>

struct call {
    nghttp2_session *session;
    struct message request, reply;
    char key[KEY_BYTES + 1];
    uint64_t version;
};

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
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    return grpc_frame(from->ptr, to, cap);
}

static void submit(struct client *c)
{
    struct call *k = c->own;
    const char *path = put_request(c, k);
    k->reply.len = 0;
    grpc_call(k->session, path, &k->request, on_body);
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
