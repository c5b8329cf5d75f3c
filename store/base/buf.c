/* buf.c - capacities grow by a factor, so appending takes amortized constant time. The factor is small for large
 * buffers, because unused capacity counts against the resource limits of the process. */
#include "store/base/buf.h"
#include <assert.h>
#include <stdlib.h>

#define FIRST_BYTES 256
#define DOUBLING_BYTES_MAX (8u << 20)
#define LARGE_GROWTH_PART 8
#define SPARE_BYTES_MIN (1u << 20)
#define SPARE_BYTES_MAX (4u << 20)

static thread_local bool keeps_spare;
static thread_local struct buf spare;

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

void buf_reset_spare(void)
{
    free(spare.base);
    spare = (struct buf){0};
    keeps_spare = true;
}

void buf_release(struct buf *b)
{
    if (b->cap >= SPARE_BYTES_MIN && b->cap <= SPARE_BYTES_MAX && keeps_spare) {
        free(spare.base);
        spare = *b;
    } else {
        free(b->base);
    }
    *b = (struct buf){0};
}

/* The spare must have the capacity that the buffer would get anyway, because memory limits count capacities. */
static bool take_spare(struct buf *b, size_t len)
{
    if (len > spare.cap || vec_capacity_for(b->cap, len, 1) != spare.cap)
        return false;
    if (b->cap > 0)
        memcpy(spare.base, b->base, b->cap);
    free(b->base);
    b->base = spare.base;
    b->cap = spare.cap;
    spare = (struct buf){0};
    return true;
}

bool buf_grow(struct buf *b, size_t more)
{
    size_t len = b->len + more;
    b->failed = len < more || !(take_spare(b, len) || vec_grow(&b->base, &b->cap, len, 1));
    return !b->failed;
}
