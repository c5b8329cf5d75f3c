/* hashtable.c - the number of chains is a power of two; a thing is in the chain that the low bits of its hash name. */
#include "node/listeners/hashtable.h"
#include <stdlib.h>

#define CHAINS_FIRST 64

static struct chain_link **chain_of(const struct chains *t, uint64_t hash)
{
    return &t->list[hash & (t->cap - 1)];
}

static void push(struct chains *t, struct chain_link *x)
{
    struct chain_link **chain = chain_of(t, x->hash);
    x->next = *chain;
    *chain = x;
}

bool chains_reserve(struct chains *t)
{
    if (t->n < t->cap)
        return true;
    struct chains old = *t;
    size_t cap = old.cap == 0 ? CHAINS_FIRST : 2 * old.cap;
    struct chain_link **list = calloc(cap, sizeof *list);
    if (list == NULL)
        return false;
    t->list = list;
    t->cap = cap;
    for (size_t i = 0; i < old.cap; i++)
        for (struct chain_link *x = old.list[i], *next; x != NULL; x = next) {
            next = x->next;
            push(t, x);
        }
    free(old.list);
    return true;
}

void chains_add(struct chains *t, struct chain_link *x, uint64_t hash)
{
    x->hash = hash;
    push(t, x);
    t->n++;
}

void chains_remove(struct chains *t, struct chain_link *x)
{
    struct chain_link **at = chain_of(t, x->hash);
    while (*at != x)
        at = &(*at)->next;
    *at = x->next;
    t->n--;
}

static struct chain_link *with_hash(struct chain_link *x, uint64_t hash)
{
    while (x != NULL && x->hash != hash)
        x = x->next;
    return x;
}

struct chain_link *chains_first(const struct chains *t, uint64_t hash)
{
    return t->n == 0 ? NULL : with_hash(*chain_of(t, hash), hash);
}

struct chain_link *chains_next(const struct chain_link *x)
{
    return with_hash(x->next, x->hash);
}

void chains_release(struct chains *t)
{
    free(t->list);
    *t = (struct chains){0};
}
