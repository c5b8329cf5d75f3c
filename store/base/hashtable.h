/* hashtable.h - hash tables of things that carry their own links. There are twice as many chains whenever there are as
 * many things as chains; a link knows its hash, so that this needs to know nothing else of them. Loop thread. */
#pragma once
#include "store/base/bytes.h"
#include <stddef.h>
#include <stdint.h>

struct hashtable_link {
    struct hashtable_link *next;
    struct hashtable_link **at; /* The pointer to this link, so that removal does not walk the chain. */
    uint64_t hash;
};

struct hashtable {
    struct hashtable_link **list; /* cap chains; NULL before the first thing. */
    size_t n, cap;
};

/* The thing whose member this link is; NULL of NULL. */
#define hashtable_entry(link, type, member)                                                                            \
    ((link) == NULL ? NULL : (type *)(void *)((char *)(link) - offsetof(type, member)))

/* Room for one more. False: no memory. */
bool hashtable_reserve(struct hashtable *t);
/* After that: put it in. */
void hashtable_add(struct hashtable *t, struct hashtable_link *x, uint64_t hash);
void hashtable_remove(struct hashtable *t, struct hashtable_link *x);
/* The first with this hash, the latest added; and the next after x. NULL: there is none. */
struct hashtable_link *hashtable_first(const struct hashtable *t, uint64_t hash);
struct hashtable_link *hashtable_next(const struct hashtable_link *x);
/* Lets go of the table, not of what is in it. */
void hashtable_release(struct hashtable *t);

/* Hashes for the tables of this node only. FNV-1a, folded so that the low bits can be used.
 * Source: https://datatracker.ietf.org/doc/html/draft-eastlake-fnv */
#define HASH_START 0xcbf29ce484222325u

static inline uint64_t hash_step(uint64_t h, uint8_t byte)
{
    return (h ^ byte) * 0x100000001b3u;
}

static inline uint64_t hash_finish(uint64_t h)
{
    return h ^ h >> 32;
}

static inline uint64_t hash_of(struct bytes name)
{
    uint64_t h = HASH_START;
    for (size_t i = 0; i < name.len; i++)
        h = hash_step(h, name.base[i]);
    return hash_finish(h);
}

static inline uint64_t hash_of_number(uint64_t n)
{
    return n * 0x9e3779b97f4a7c15u >> 32;
}

static inline uint64_t hash_of_pointer(const void *p)
{
    return hash_of_number((uint64_t)(uintptr_t)p);
}
