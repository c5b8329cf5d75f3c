/* script_cache.c - a hash table by SHA-1. Two texts can have the same SHA-1, and a node that confused them would
 * diverge from a node with an empty cache. So an entry keeps its text, and a lookup compares the text unless the entry
 * has already been compared with the same version of the stored script. */
#include "store/script/script_cache.h"
#include <stdlib.h>
#include <string.h>

struct script_cache_entry {
    struct hashtable_link by_sha;
    struct min_heap_link by_last_use;
    struct script_source source;
    struct script_image image;
    uint8_t data[]; /* The image's memory, and then the text. */
};

static size_t entry_bytes(const struct script_source *source, const struct script_image *image)
{
    return sizeof(struct script_cache_entry) + image->memory.len + source->text.len;
}

static uint64_t sha_hash(const struct script_source *source)
{
    return rows_hash_in(SPACE_SCRIPTS, source->sha, SCRIPT_SHA_LEN);
}

static void evict_oldest(struct script_cache *c)
{
    struct script_cache_entry *e = min_heap_entry(c->by_last_use.first, struct script_cache_entry, by_last_use);
    min_heap_remove(&c->by_last_use, &e->by_last_use);
    hashtable_remove(&c->by_sha, &e->by_sha);
    c->bytes -= entry_bytes(&e->source, &e->image);
    free(e);
}

void script_cache_release(struct script_cache *c)
{
    while (c->by_sha.n > 0)
        evict_oldest(c);
    hashtable_release(&c->by_sha);
    free(c->arena);
    c->arena = NULL;
}

uint8_t *script_cache_arena(struct script_cache *c)
{
    if (c->arena == NULL)
        c->arena = malloc(SCRIPT_ARENA_BYTES);
    return c->arena;
}

static bool is_same(const struct script_source *cached, const struct script_source *source)
{
    if (cached->variant != source->variant || memcmp(cached->sha, source->sha, SCRIPT_SHA_LEN) != 0)
        return false;
    return (source->version != 0 && cached->version == source->version) || bytes_equal(cached->text, source->text);
}

const struct script_image *script_cache_find(struct script_cache *c, const struct script_source *source)
{
    c->lookups++;
    for (struct hashtable_link *x = hashtable_first(&c->by_sha, sha_hash(source)); x != NULL; x = hashtable_next(x)) {
        struct script_cache_entry *e = hashtable_entry(x, struct script_cache_entry, by_sha);
        if (!is_same(&e->source, source))
            continue;
        e->source.version = source->version;
        min_heap_remove(&c->by_last_use, &e->by_last_use);
        min_heap_add(&c->by_last_use, &e->by_last_use, c->lookups);
        return &e->image;
    }
    c->misses++;
    return NULL;
}

void script_cache_add(struct script_cache *c, const struct script_source *source, const struct script_image *image)
{
    size_t bytes = entry_bytes(source, image);
    struct script_cache_entry *e =
        bytes <= SCRIPT_CACHE_BYTES_MAX / 4 && hashtable_reserve(&c->by_sha) ? malloc(bytes) : NULL;
    if (e == NULL)
        return;
    while (c->bytes + bytes > SCRIPT_CACHE_BYTES_MAX)
        evict_oldest(c);
    *e = (struct script_cache_entry){.source = *source, .image = *image};
    e->image.memory.base = memcpy(e->data, image->memory.base, image->memory.len);
    e->source.text.base = e->data + image->memory.len;
    if (source->text.len > 0)
        memcpy(e->data + image->memory.len, source->text.base, source->text.len);
    hashtable_add(&c->by_sha, &e->by_sha, sha_hash(source));
    min_heap_add(&c->by_last_use, &e->by_last_use, c->lookups);
    c->bytes += bytes;
}

static bool add_source_bytes(void *ctx, const struct row *row)
{
    size_t *bytes = ctx;
    *bytes += row->value_len;
    return *bytes <= SCRIPT_RESIDENT_BYTES_MAX;
}

bool script_cache_fits_stored(struct script_cache *c, struct rows *rows)
{
    struct rows_total total = rows_total(rows, SPACE_SCRIPTS);
    if (total.count > SCRIPT_RESIDENT_MAX)
        return false;
    if (total.hash != c->measured_hash) {
        c->measured_hash = total.hash;
        c->measured_bytes = 0;
        rows_walk_in(rows, SPACE_SCRIPTS, 0, add_source_bytes, &c->measured_bytes);
    }
    return c->measured_bytes <= SCRIPT_RESIDENT_BYTES_MAX;
}
