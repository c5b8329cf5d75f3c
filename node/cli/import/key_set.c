/* key_set.c - open addressing with linear probing. A key is identified by 95 bits of its XXH3 hash, so a collision
 * among a billion keys has a probability of about 1e-11. */
#include "node/cli/import/key_set.h"
#include <stdlib.h>
#include <xxhash.h>

#define FIRST_CAPACITY 1024 /* A power of two. */

struct key_set_entry {
    uint64_t low;
    uint32_t high; /* Odd; 0 marks a free entry. */
    uint32_t content;
};

/* The entry with that key, or the free one in which it belongs. */
static struct key_set_entry *find(const struct key_set *set, const struct key_set_entry *wanted)
{
    for (size_t i = wanted->low;; i++) {
        struct key_set_entry *e = &set->entries[i & (set->capacity - 1)];
        if (e->high == 0 || (e->high == wanted->high && e->low == wanted->low))
            return e;
    }
}

static bool grow(struct key_set *set)
{
    struct key_set larger = {.n = set->n, .capacity = set->capacity == 0 ? FIRST_CAPACITY : 2 * set->capacity};
    larger.entries = calloc(larger.capacity, sizeof *larger.entries);
    if (larger.entries == NULL)
        return false;
    for (size_t i = 0; i < set->capacity; i++)
        if (set->entries[i].high != 0)
            *find(&larger, &set->entries[i]) = set->entries[i];
    free(set->entries);
    *set = larger;
    return true;
}

enum key_set_result key_set_add(struct key_set *set, unsigned database, struct bytes key, struct bytes content,
                                unsigned kind)
{
    if (set->n >= set->capacity / 4 * 3 && !grow(set))
        return KEY_SET_NO_MEMORY;
    XXH128_hash_t hash = XXH3_128bits_withSeed(key.base, key.len, database);
    const struct key_set_entry added = {hash.low64, (uint32_t)hash.high64 | 1,
                                        (uint32_t)XXH3_64bits_withSeed(content.base, content.len, kind)};
    struct key_set_entry *e = find(set, &added);
    if (e->high != 0)
        return e->content == added.content ? KEY_SET_SAME_CONTENT : KEY_SET_OTHER_CONTENT;
    *e = added;
    set->n++;
    return KEY_SET_NEW;
}

void key_set_release(struct key_set *set)
{
    free(set->entries);
    *set = (struct key_set){0};
}
