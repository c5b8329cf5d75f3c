/* stream_pack.h - how streams store numbers. A number below 248 is one byte. A larger number is the byte 247 + n and
 * then its n bytes, big-endian. Packed numbers sort like their values, and none is a prefix of another. */
#pragma once
#include "store/text/stream_id.h"

#define STREAM_PACKED_BYTES_MAX ((size_t)9)
#define STREAM_PACKED_ID_BYTES_MAX (2 * STREAM_PACKED_BYTES_MAX)
#define STREAM_PACKED_SMALL_MAX 247

/* Both return the number of bytes written. */
static inline size_t stream_pack(uint8_t *to, uint64_t n)
{
    if (n <= STREAM_PACKED_SMALL_MAX) {
        *to = (uint8_t)n;
        return 1;
    }
    size_t len = 8 - (size_t)__builtin_clzll(n) / 8;
    *to = (uint8_t)(STREAM_PACKED_SMALL_MAX + len);
    for (size_t i = len; i > 0; i--, n >>= 8)
        to[i] = (uint8_t)n;
    return 1 + len;
}

static inline size_t stream_pack_id(uint8_t *to, struct stream_id id)
{
    size_t len = stream_pack(to, id.ms);
    return len + stream_pack(to + len, id.seq);
}

/* These take from the front of *rest, and never read beyond its end. A number that is missing reads as 0. */
static inline struct bytes stream_unpack_bytes(struct bytes *rest, uint64_t len)
{
    struct bytes taken = bytes_at(rest->base, len < rest->len ? len : rest->len);
    if (taken.len > 0)
        *rest = bytes_at(rest->base + taken.len, rest->len - taken.len);
    return taken;
}

static inline uint64_t stream_unpack(struct bytes *rest)
{
    struct bytes first = stream_unpack_bytes(rest, 1);
    uint64_t n = first.len > 0 ? first.base[0] : 0;
    if (n <= STREAM_PACKED_SMALL_MAX)
        return n;
    struct bytes digits = stream_unpack_bytes(rest, n - STREAM_PACKED_SMALL_MAX);
    n = 0;
    for (size_t i = 0; i < digits.len; i++)
        n = n << 8 | digits.base[i];
    return n;
}

static inline struct stream_id stream_unpack_id(struct bytes *rest)
{
    uint64_t ms = stream_unpack(rest);
    return (struct stream_id){.ms = ms, .seq = stream_unpack(rest)};
}
