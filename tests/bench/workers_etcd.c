/* workers_etcd.c - the workers' requests to etcd, with the field numbers of its rpc.proto, kv.proto and v3lock.proto.
 * As in etcd's Go client, renewals and watches use a stream that stays open. */
#include "tests/bench/grpc.h"
#include "tests/bench/workers.h"
#include <stdlib.h>

struct channel {
    nghttp2_session *session;
    int32_t stream;         /* The one that stays open, or 0. */
    struct message request; /* Empty once it is sent. */
    struct message reply;
    struct message unlock; /* The request that releases the lock. */
};

static ssize_t on_unary_body(nghttp2_session *s, int32_t id, uint8_t *to, size_t cap, uint32_t *flags,
                             nghttp2_data_source *from, void *ctx)
{
    (void)s, (void)id, (void)ctx;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    return grpc_frame(from->ptr, to, cap);
}

static ssize_t on_stream_body(nghttp2_session *s, int32_t id, uint8_t *to, size_t cap, uint32_t *flags,
                              nghttp2_data_source *from, void *ctx)
{
    (void)s, (void)id, (void)flags, (void)ctx;
    struct message *m = from->ptr;
    if (m->len == 0)
        return NGHTTP2_ERR_DEFERRED;
    ssize_t len = grpc_frame(m, to, cap);
    m->len = 0;
    return len;
}

/* The number for worker_replied(). */
static uint64_t read_reply(const struct worker *w, struct channel *c)
{
    const uint8_t *bytes = NULL;
    char value[VALUE_BYTES + 1] = "";
    if (w->request == REQUEST_OPEN)
        return number_at(&c->reply, "2");
    if (w->request == REQUEST_RENEW && number_at(&c->reply, "3") == 0)
        errx(1, "a lease has expired in etcd");
    if (w->request == REQUEST_WATCH) {
        if (field_at(&c->reply, "b25", &bytes) == VALUE_BYTES)
            memcpy(value, bytes, VALUE_BYTES);
        return strtoull(value, NULL, 10);
    }
    if (w->request == REQUEST_ACQUIRE) {
        size_t len = field_at(&c->reply, "2", &bytes);
        if (len == 0)
            errx(1, "etcd granted a lock without a key");
        c->unlock.len = 0;
        put_field(&c->unlock, 1, bytes, len);
    }
    return number_at(&c->reply, "13"); /* The revision. */
}

static bool is_complete(const struct message *m)
{
    uint32_t len;
    memcpy(&len, m->bytes + 1, sizeof len);
    return m->len >= GRPC_HEAD && m->len == GRPC_HEAD + ntohl(len);
}

static int on_data(nghttp2_session *s, uint8_t flags, int32_t id, const uint8_t *bytes, size_t len, void *ctx)
{
    (void)s, (void)flags, (void)id;
    struct channel *c = ((struct worker *)ctx)->own;
    if (len > sizeof c->reply.bytes - c->reply.len)
        errx(1, "a reply from etcd is longer than %zu bytes", sizeof c->reply.bytes);
    memcpy(c->reply.bytes + c->reply.len, bytes, len);
    c->reply.len += len;
    return 0;
}

static int on_header(nghttp2_session *s, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t len, uint8_t flags, void *ctx)
{
    (void)s, (void)frame, (void)name_len, (void)flags, (void)ctx;
    if (strcmp((const char *)name, "grpc-message") == 0 && len > 0)
        errx(1, "etcd replied %s", (const char *)value);
    return 0;
}

static struct channel *channel_open(struct worker *w)
{
    nghttp2_session_callbacks *callbacks;
    struct channel *c = calloc(1, sizeof *c);
    if (c == NULL || nghttp2_session_callbacks_new(&callbacks) != 0)
        errx(1, "out of memory");
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_client_new(&c->session, callbacks, w);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, NULL, 0);
    return c;
}

static void flush(const struct worker *w, const struct channel *c)
{
    uint8_t bytes[4 * MESSAGE_BYTES_MAX];
    const uint8_t *piece;
    size_t len = 0;
    for (ssize_t n; (n = nghttp2_session_mem_send(c->session, &piece)) > 0; len += (size_t)n) {
        if ((size_t)n > sizeof bytes - len)
            errx(1, "a request to etcd is longer than %zu bytes", sizeof bytes);
        memcpy(bytes + len, piece, (size_t)n);
    }
    if (len > 0)
        worker_write(w, bytes, len);
}

static void put_number(struct message *m, unsigned field, uint64_t n)
{
    put_varint(m, field << 3);
    put_varint(m, n);
}

/* Returns the path of the method. */
static const char *put_request(const struct worker *w, struct channel *c)
{
    struct message *m = &c->request, key = {0};
    put_field(&key, 1, WATCHED_KEY, strlen(WATCHED_KEY));
    m->len = 0;
    switch (w->request) {
    case REQUEST_OPEN:
        put_number(m, 1, workers_ttl_s);
        return "/etcdserverpb.Lease/LeaseGrant";
    case REQUEST_RENEW:
        put_number(m, 1, w->session);
        return "/etcdserverpb.Lease/LeaseKeepAlive";
    case REQUEST_ACQUIRE:
        put_field(m, 1, LOCK_NAME, strlen(LOCK_NAME));
        put_number(m, 2, w->session);
        return "/v3lockpb.Lock/Lock";
    case REQUEST_RELEASE:
        *m = c->unlock;
        return "/v3lockpb.Lock/Unlock";
    case REQUEST_WATCH:
        put_field(m, 1, key.bytes, key.len);
        return "/etcdserverpb.Watch/Watch";
    case REQUEST_PUT:
        *m = key;
        put_field(m, 2, workers_value, VALUE_BYTES);
        return "/etcdserverpb.KV/Put";
    case REQUEST_NONE:
        break;
    }
    abort();
}

static void send_request(struct worker *w)
{
    if (w->own == NULL)
        w->own = channel_open(w);
    struct channel *c = w->own;
    if (w->request == REQUEST_WATCH && c->stream != 0)
        return; /* The watch continues. */
    const char *path = put_request(w, c);
    if (w->request != REQUEST_RENEW && w->request != REQUEST_WATCH)
        grpc_call(c->session, path, &c->request, on_unary_body);
    else if (c->stream == 0)
        c->stream = grpc_call(c->session, path, &c->request, on_stream_body);
    else
        nghttp2_session_resume_data(c->session, c->stream);
    flush(w, c);
}

static void receive(struct worker *w, const char *bytes, size_t len)
{
    if (w->own == NULL)
        w->own = channel_open(w);
    struct channel *c = w->own;
    if (nghttp2_session_mem_recv(c->session, (const uint8_t *)bytes, len) < 0)
        errx(1, "etcd's reply is not valid HTTP/2");
    if (is_complete(&c->reply)) {
        uint64_t number = read_reply(w, c);
        c->reply.len = 0;
        worker_replied(w, number);
    }
    flush(w, c);
}

const struct protocol protocol_etcd = {"etcd", 500, send_request, receive};
