/* hashtable.c - the number of chains is a power of two; a thing is in the chain that the low bits of its hash name. */
#include "store/base/hashtable.h"
#include <stdlib.h>

#define HASHTABLE_CAP_FIRST 64

static struct hashtable_link **chain_of(const struct hashtable *t, uint64_t hash)
{
    return &t->list[hash & (t->cap - 1)];
}

static void push(struct hashtable *t, struct hashtable_link *x)
{
    struct hashtable_link **chain = chain_of(t, x->hash);
    x->next = *chain;
    x->at = chain;
    if (x->next != NULL)
        x->next->at = &x->next;
    *chain = x;
}

bool hashtable_reserve(struct hashtable *t)
{
    if (t->n < t->cap)
        return true;
    struct hashtable old = *t;
    size_t cap = old.cap == 0 ? HASHTABLE_CAP_FIRST : 2 * old.cap;
    struct hashtable_link **list = calloc(cap, sizeof *list);
    if (list == NULL)
        return false;
    t->list = list;
    t->cap = cap;
    for (size_t i = 0; i < old.cap; i++)
        for (struct hashtable_link *x = old.list[i], *next; x != NULL; x = next) {
            next = x->next;
            push(t, x);
        }
    free(old.list);
    return true;
}

void hashtable_add(struct hashtable *t, struct hashtable_link *x, uint64_t hash)
{
    x->hash = hash;
    push(t, x);
    t->n++;
}

void hashtable_remove(struct hashtable *t, struct hashtable_link *x)
{
    *x->at = x->next;
    if (x->next != NULL)
        x->next->at = x->at;
    t->n--;
}

static struct hashtable_link *with_hash(struct hashtable_link *x, uint64_t hash)
{
    while (x != NULL && x->hash != hash)
        x = x->next;
    return x;
}

struct hashtable_link *hashtable_first(const struct hashtable *t, uint64_t hash)
{
    return t->n == 0 ? NULL : with_hash(*chain_of(t, hash), hash);
}

struct hashtable_link *hashtable_next(const struct hashtable_link *x)
{
    return with_hash(x->next, x->hash);
}

void hashtable_release(struct hashtable *t)
{
    free(t->list);
    *t = (struct hashtable){0};
}
