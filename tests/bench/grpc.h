/* grpc.h - as much of gRPC and protocol buffers as the load generators need for etcd. */
#pragma once
#include <arpa/inet.h>
#include <err.h>
#include <nghttp2/nghttp2.h>
#include <stdcountof.h>
#include <string.h>

#define GRPC_HEAD 5
#define MESSAGE_BYTES_MAX 512
#define HEADER(name, value) {(uint8_t *)(name), (uint8_t *)(value), strlen(name), strlen(value), 0}

/* A reply starts with its gRPC header. A request gets that header from grpc_frame(). */
struct message {
    uint8_t bytes[MESSAGE_BYTES_MAX];
    size_t len;
};

static inline void put_varint(struct message *m, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        m->bytes[m->len++] = (uint8_t)(n | 0x80);
    m->bytes[m->len++] = (uint8_t)n;
}

static inline void put_field(struct message *m, unsigned field, const void *bytes, size_t len)
{
    put_varint(m, field << 3 | 2);
    put_varint(m, len);
    memcpy(m->bytes + m->len, bytes, len);
    m->len += len;
}

static inline uint64_t take_varint(const uint8_t **at)
{
    uint64_t n = 0;
    for (unsigned shift = 0, more = 1; more; shift += 7, more = *(*at)++ & 0x80)
        n |= (uint64_t)(**at & 0x7f) << shift;
    return n;
}

/* Finds a field of a reply by a path of field numbers, one hexadecimal digit each. Returns the field's number or
 * length, or 0 if the field is absent. *ret_bytes points to the contents of a field that has a length. */
static inline uint64_t field_at(const struct message *m, const char *path, const uint8_t **ret_bytes)
{
    for (const uint8_t *at = m->bytes + GRPC_HEAD, *end = m->bytes + m->len; at < end;) {
        uint64_t tag = take_varint(&at), n = take_varint(&at);
        if (tag >> 3 != (uint64_t)(*path <= '9' ? *path - '0' : *path - 'a' + 10)) {
            at += (tag & 7) == 2 ? n : 0;
        } else if (*++path == '\0') {
            *ret_bytes = at;
            return n;
        } else {
            end = at + n;
        }
    }
    return 0;
}

static inline uint64_t number_at(const struct message *m, const char *path)
{
    const uint8_t *unused;
    return field_at(m, path, &unused);
}

/* Copies a request and its gRPC header into a DATA frame. Returns the length. */
static inline ssize_t grpc_frame(const struct message *m, uint8_t *to, size_t cap)
{
    if (cap < GRPC_HEAD + m->len)
        errx(1, "etcd's flow control window is closed");
    to[0] = 0;
    memcpy(to + 1, &(uint32_t){htonl((uint32_t)m->len)}, 4);
    memcpy(to + GRPC_HEAD, m->bytes, m->len);
    return (ssize_t)(GRPC_HEAD + m->len);
}

/* Starts a call and returns its stream ID. on_body receives `request` as its source. */
static inline int32_t grpc_call(nghttp2_session *s, const char *path, struct message *request,
                                nghttp2_data_source_read_callback on_body)
{
    const nghttp2_nv headers[] = {HEADER(":method", "POST"),
                                  HEADER(":scheme", "http"),
                                  HEADER(":path", path),
                                  HEADER(":authority", "localhost"),
                                  HEADER("content-type", "application/grpc"),
                                  HEADER("te", "trailers")};
    return nghttp2_submit_request(s, NULL, headers, countof(headers),
                                  &(nghttp2_data_provider){{.ptr = request}, on_body}, NULL);
}
