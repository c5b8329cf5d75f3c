/* hashtable.h - hash tables of things that carry their own links. There are twice as many chains whenever there are as
 * many things as chains; a link knows its hash, so that this needs to know nothing else of them. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct chain_link {
    struct chain_link *next;
    uint64_t hash;
};

struct chains {
    struct chain_link **list; /* cap chains; NULL before the first thing. */
    size_t n, cap;
};

/* The thing whose member this link is; NULL of NULL. */
#define chain_entry(link, type, member)                                                                                \
    ((link) == NULL ? NULL : (type *)(void *)((char *)(link) - offsetof(type, member)))

/* Room for one more. False: no memory. */
bool chains_reserve(struct chains *t);
/* After that: put it in. */
void chains_add(struct chains *t, struct chain_link *x, uint64_t hash);
void chains_remove(struct chains *t, struct chain_link *x);
/* The first with this hash, the latest added; and the next after x. NULL: there is none. */
struct chain_link *chains_first(const struct chains *t, uint64_t hash);
struct chain_link *chains_next(const struct chain_link *x);
/* Lets go of the table, not of what is in it. */
void chains_release(struct chains *t);
