/* buf.h - memory that grows: vectors of any type, and byte buffers. */
#pragma once
#include "store/base/bytes.h"

/* A vector is a pointer and a capacity, both zero at first. Its owner counts the items and calls free().
 * vec_reserve(&list, &cap, n) makes space for n items in total, and may move the list. If memory runs out, it returns
 * false and changes nothing. The arguments are evaluated more than once. */
#define vec_reserve(list, cap, n) ((n) <= *(cap) || vec_grow(list, cap, n, sizeof **(list)))
bool vec_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes);
/* The capacity that a list with capacity `cap` has after making room for n items. */
size_t vec_capacity_for(size_t cap, size_t n, size_t item_bytes);

/* Zero-initialize. Once an append has failed, all later appends fail too, so the contents have no gaps and the owner
 * can check `failed` once at the end. */
struct buf {
    union {
        uint8_t *base;
        char *text; /* The same bytes. They are not terminated. */
    };
    size_t len, cap;
    bool failed;
};

/* Frees the memory. The buffer can be used again. */
void buf_release(struct buf *b);
/* From the first call on, the calling thread keeps the last large buffer that it has released, and reuses it. Otherwise
 * the allocator would return that memory to the system, and each large reply would fault it in again. Each call frees
 * this spare buffer. */
void buf_reset_spare(void);
/* The slow path of buf_reserve(). */
bool buf_grow(struct buf *b, size_t more);

/* Makes space for `more` bytes after the first `len`. */
static inline bool buf_reserve(struct buf *b, size_t more)
{
    return !b->failed && (more <= b->cap - b->len || buf_grow(b, more));
}

/* Appends `len` bytes, at least one, for the caller to fill in. Returns NULL on failure. */
static inline uint8_t *buf_extend(struct buf *b, size_t len)
{
    if (!buf_reserve(b, len))
        return NULL;
    b->len += len;
    return b->base + b->len - len;
}

/* `bytes` must not point into the buffer. */
static inline bool buf_append(struct buf *b, const void *bytes, size_t len)
{
    if (!buf_reserve(b, len))
        return false;
    if (len > 0)
        memcpy(b->base + b->len, bytes, len);
    b->len += len;
    return true;
}

static inline struct bytes buf_bytes(const struct buf *b)
{
    return bytes_at(b->base, b->len);
}
