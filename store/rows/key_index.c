/* key_index.c - nothing here fails the store. An index that cannot be allocated, or whose keys cannot be read, is
 * dropped like one that is too large. Listings then walk all rows, and report any error themselves. */
#include "store/rows/key_index.h"

#define HASH_END ((uint64_t)1 << ROWS_HASH_BITS)
#define KEY_BYTES_A_STEP 256 /* A long key counts as several. */

static void discard(struct key_indexes *k, enum space space)
{
    struct key_index *index = &k->of[space];
    if (k->pending.space == space)
        k->pending.n = 0;
    if (index->names != NULL)
        k->bytes -= name_tree_bytes(index->names);
    k->trash->names = name_tree_join(k->trash->names, index->names);
    *index = (struct key_index){.state = KEY_INDEX_DROPPED, .retry_keys = k->areas[space].total.count / 2};
}

void key_indexes_reset(struct key_indexes *k, enum space space)
{
    if (!space_has_keys(space) && space != SPACE_WAITS)
        return;
    discard(k, space);
    struct name_tree *names = name_tree_new();
    if (names == NULL)
        return;
    bool is_empty = k->areas[space].total.count == 0;
    k->of[space] = (struct key_index){
        .state = is_empty ? KEY_INDEX_READY : KEY_INDEX_BUILDING, .names = names, .next_hash = is_empty ? HASH_END : 0};
    k->bytes += name_tree_bytes(names);
}

void key_indexes_release(struct key_indexes *k)
{
    for (size_t i = 0; i < SPACE_N; i++)
        if (k->of[i].names != NULL)
            discard(k, (enum space)i);
}

static void apply_pending(struct key_indexes *k)
{
    struct key_changes *c = &k->pending;
    struct name_tree *names = k->of[c->space].names;
    bool has_memory = true;
    if (c->n == 0)
        return;
    name_tree_prefetch(names, c->names, c->n);
    k->bytes -= name_tree_bytes(names);
    for (size_t i = 0; i < c->n && has_memory; i++) {
        if (c->is_added[i])
            has_memory = name_tree_add(names, c->names[i]);
        else
            name_tree_remove(names, c->names[i]);
    }
    k->bytes += name_tree_bytes(names);
    c->n = 0;
    if (!has_memory || k->bytes > k->bytes_max)
        discard(k, c->space);
}

static bool is_indexed(const struct place *at)
{
    const uint8_t *name = at->key;
    return at->space != SPACE_WAITS || (at->len > 0 && (*name == WAITS_MARK_WAKEUPS || *name == WAITS_MARK_LIST ||
                                                        *name >= WAITS_MARK_OTHER_LISTS));
}

static void note_change(struct key_indexes *k, const struct place *at, bool is_added)
{
    struct key_changes *c = &k->pending;
    if (at->hash >= k->of[at->space].next_hash || !is_indexed(at))
        return;
    if (c->space != at->space)
        apply_pending(k);
    bool is_short = at->len <= KEY_INDEX_PENDING_BYTES;
    c->space = at->space;
    c->names[c->n] = bytes_at(is_short ? memcpy(c->copies[c->n], at->key, at->len) : at->key, at->len);
    c->is_added[c->n++] = is_added;
    if (!is_short || c->n == NAME_TREE_PREFETCH_MAX)
        apply_pending(k);
}

void key_indexes_add(struct key_indexes *k, const struct place *at)
{
    note_change(k, at, true);
}

void key_indexes_remove(struct key_indexes *k, const struct place *at)
{
    note_change(k, at, false);
}

struct name_tree *key_indexes_names(struct key_indexes *k, enum space space)
{
    apply_pending(k);
    return k->of[space].state == KEY_INDEX_READY ? k->of[space].names : NULL;
}

struct build {
    struct key_indexes *indexes;
    size_t steps, steps_max;
    bool paused;
};

static bool build_key(void *ctx, const struct row *row)
{
    struct build *b = ctx;
    struct key_index *index = &b->indexes->of[row->space];
    b->paused = b->steps >= b->steps_max && row->key_hash >= index->next_hash; /* Equal hashes stay together. */
    if (b->paused)
        return false;
    b->steps += 1 + row->key_len / KEY_BYTES_A_STEP;
    index->next_hash = row->key_hash + 1;
    key_indexes_add(b->indexes, &(struct place){row->space, row->key, row->key_len, row->key_hash});
    return index->state == KEY_INDEX_BUILDING;
}

static void build(struct key_indexes *k, enum space space, const struct walk_fetch *fetch, size_t n)
{
    struct key_index *index = &k->of[space];
    struct build b = {.indexes = k, .steps_max = n};
    if (area_walk_keys(&k->areas[space], index->next_hash, fetch, build_key, &b) != 0)
        discard(k, space);
    if (b.paused || index->state != KEY_INDEX_BUILDING)
        return;
    index->state = KEY_INDEX_READY;
    index->next_hash = HASH_END;
}

bool key_indexes_advance(struct key_indexes *k, enum space space, const struct walk_fetch *fetch, size_t n)
{
    apply_pending(k);
    if (k->of[space].state != KEY_INDEX_BUILDING)
        return false;
    build(k, space, fetch, n);
    return true;
}

bool key_indexes_build(struct key_indexes *k, const struct walk_fetch *fetch, size_t n)
{
    apply_pending(k);
    for (enum space space = 0; space < SPACE_N; space++) {
        const struct key_index *index = &k->of[space];
        if (index->state == KEY_INDEX_DROPPED && k->areas[space].total.count <= index->retry_keys)
            key_indexes_reset(k, space);
        if (index->state == KEY_INDEX_BUILDING)
            return key_indexes_advance(k, space, fetch, n);
    }
    return false;
}
