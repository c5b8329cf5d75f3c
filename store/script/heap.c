#include "store/script/heap.h"
#include <stdalign.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static bool is_outside(const struct heap *h, const void *block)
{
    return block != NULL && (uintptr_t)block - (uintptr_t)h->arena >= h->used;
}

static void *take(struct heap *h, size_t size)
{
    size_t rounded = (size + alignof(max_align_t) - 1) / alignof(max_align_t) * alignof(max_align_t);
    if (rounded <= h->limit - h->used) {
        h->used += rounded;
        return h->arena + h->used - rounded;
    }
    void *block = malloc(size);
    h->n_outside += block != NULL;
    return block;
}

void *heap_resize(struct heap *h, void *block, size_t old_size, size_t size)
{
    if (is_outside(h, block))
        return realloc(block, size);
    if (size <= old_size)
        return block;
    void *grown = take(h, size);
    if (grown != NULL && block != NULL)
        memcpy(grown, block, old_size);
    return grown;
}

void heap_free(struct heap *h, void *block)
{
    if (!is_outside(h, block))
        return;
    free(block);
    h->n_outside--;
}
