#include "store/script/heap.h"
#include <stdlib.h>
#include <string.h>

/* Precedes each block from malloc(). */
struct heap_block {
    struct heap_block *previous, *next;
};

static struct heap_block *header_of(void *block)
{
    return (struct heap_block *)block - 1;
}

/* Makes the neighbors of a new or moved block point to it, and returns its contents. */
static void *link_block(struct heap *h, struct heap_block *b)
{
    *(b->previous != NULL ? &b->previous->next : &h->outside) = b;
    if (b->next != NULL)
        b->next->previous = b;
    return b + 1;
}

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
    struct heap_block *b = malloc(sizeof *b + size);
    if (b == NULL)
        return NULL;
    *b = (struct heap_block){.next = h->outside};
    return link_block(h, b);
}

void *heap_resize(struct heap *h, void *block, size_t old_size, size_t size)
{
    if (is_outside(h, block)) {
        struct heap_block *moved = realloc(header_of(block), sizeof *moved + size);
        return moved != NULL ? link_block(h, moved) : NULL;
    }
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
    struct heap_block *b = header_of(block);
    *(b->previous != NULL ? &b->previous->next : &h->outside) = b->next;
    if (b->next != NULL)
        b->next->previous = b->previous;
    free(b);
}

void heap_release(struct heap *h)
{
    while (h->outside != NULL) {
        struct heap_block *b = h->outside;
        h->outside = b->next;
        free(b);
    }
}
