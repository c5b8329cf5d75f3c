/* hashtable.h - hash tables of things that carry their own links. There are twice as many chains whenever there are as
 * many things as chains; a link knows its hash, so that this needs to know nothing else of them. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct hashtable_link {
    struct hashtable_link *next;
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
