/* buf.c - capacities double, so appending takes amortized constant time. */
#include "store/base/buf.h"
#include <assert.h>
#include <stdlib.h>

#define FIRST_BYTES 256

bool vec_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes)
{
    assert(n > *cap);
    if (n > PTRDIFF_MAX / 2 / item_bytes)
        return false;
    size_t new_cap = *cap > 0 ? *cap : (FIRST_BYTES + item_bytes - 1) / item_bytes;
    while (new_cap < n)
        new_cap *= 2;
    void *list; /* Copied in and out, because the caller's pointer has another type. */
    memcpy(&list, list_address, sizeof list);
    void *grown = realloc(list, new_cap * item_bytes);
    if (grown == NULL)
        return false;
    memcpy(list_address, &grown, sizeof grown);
    *cap = new_cap;
    return true;
}

void buf_release(struct buf *b)
{
    free(b->base);
    *b = (struct buf){0};
}

bool buf_grow(struct buf *b, size_t more)
{
    b->failed = more > SIZE_MAX - b->len || !vec_grow(&b->base, &b->cap, b->len + more, 1);
    return !b->failed;
}
