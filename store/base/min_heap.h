/* min_heap.h - a priority queue of items that carry their own links, so no operation allocates or fails.
 * Adding takes constant time; removing any item takes amortized logarithmic time. Loop thread. */
#pragma once
#include <stddef.h>
#include <stdint.h>

struct min_heap_link {
    uint64_t key;
    struct min_heap_link *child, *next;
    struct min_heap_link *prev; /* The previous sibling, or the parent of a first child. */
};

/* Zero-initialise. */
struct min_heap {
    struct min_heap_link *first; /* Has the smallest key; NULL when the heap is empty. */
};

/* The item that contains this link. */
#define min_heap_entry(link, type, member) ((type *)(void *)((char *)(link) - offsetof(type, member)))

void min_heap_add(struct min_heap *h, struct min_heap_link *x, uint64_t key);
void min_heap_remove(struct min_heap *h, struct min_heap_link *x);

/* The smallest key; UINT64_MAX when the heap is empty. */
static inline uint64_t min_heap_key(const struct min_heap *h)
{
    return h->first != NULL ? h->first->key : UINT64_MAX;
}

/* The first item if its key is at most `limit`; otherwise NULL. */
static inline struct min_heap_link *min_heap_up_to(const struct min_heap *h, uint64_t limit)
{
    return h->first != NULL && h->first->key <= limit ? h->first : NULL;
}
