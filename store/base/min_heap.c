/* min_heap.c - a pairing heap (Fredman, Sedgewick, Sleator and Tarjan, 1986), without recursion.
 * Invariant: no child has a smaller key than its parent. The root's prev and next are not used. */
#include "store/base/min_heap.h"

/* Joins two trees, either of which may be NULL. With equal keys, a stays the root. */
static struct min_heap_link *join(struct min_heap_link *a, struct min_heap_link *b)
{
    if (a == NULL || b == NULL)
        return a != NULL ? a : b;
    struct min_heap_link *root = b->key < a->key ? b : a, *child = root == a ? b : a;
    child->prev = root;
    child->next = root->child;
    if (root->child != NULL)
        root->child->prev = child;
    root->child = child;
    return root;
}

/* Joins siblings in pairs from the left, and then the pairs from the right. */
static struct min_heap_link *join_siblings(struct min_heap_link *x)
{
    struct min_heap_link *pairs = NULL, *root = NULL;
    while (x != NULL) {
        struct min_heap_link *rest = x->next != NULL ? x->next->next : NULL, *pair = join(x, x->next);
        pair->next = pairs;
        pairs = pair;
        x = rest;
    }
    for (struct min_heap_link *next; pairs != NULL; pairs = next) {
        next = pairs->next;
        root = join(root, pairs);
    }
    return root;
}

void min_heap_add(struct min_heap *h, struct min_heap_link *x, uint64_t key)
{
    *x = (struct min_heap_link){.key = key};
    h->first = join(h->first, x);
}

void min_heap_remove(struct min_heap *h, struct min_heap_link *x)
{
    if (x == h->first) {
        h->first = join_siblings(x->child);
        return;
    }
    *(x->prev->child == x ? &x->prev->child : &x->prev->next) = x->next;
    if (x->next != NULL)
        x->next->prev = x->prev;
    h->first = join(h->first, join_siblings(x->child));
}
