/* buf.c - capacities grow by a factor, so appending takes amortized constant time. The factor is small for large
 * buffers, because unused capacity counts against the resource limits of the process. */
#include "store/base/buf.h"
#include <assert.h>
#include <stdlib.h>

#define FIRST_BYTES 256
#define DOUBLING_BYTES_MAX (8u << 20)
#define LARGE_GROWTH_PART 8

size_t vec_capacity_for(size_t cap, size_t n, size_t item_bytes)
{
    if (cap == 0)
        cap = (FIRST_BYTES + item_bytes - 1) / item_bytes;
    while (cap < n)
        cap += cap * item_bytes < DOUBLING_BYTES_MAX ? cap : cap / LARGE_GROWTH_PART + 1;
    return cap;
}

bool vec_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes)
{
    assert(n > *cap);
    if (n > PTRDIFF_MAX / 2 / item_bytes)
        return false;
    size_t new_cap = vec_capacity_for(*cap, n, item_bytes);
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
