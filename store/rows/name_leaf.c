/* name_leaf.c - each name is stored as its difference from the previous name:
 *
 *     varint shared    varint suffix length    suffix
 *
 * Invariant: `shared` is the length of the longest common prefix of the two names, and 0 for the first name. A search
 * therefore passes most entries by that number alone, and never has to rebuild a name. */
#include "store/rows/name_leaf.h"
#include <assert.h>
#include <stdlib.h>

#define LEAF_NAMES_MAX 48
#define LEAF_BYTES_MAX 2048 /* Without the first name, which holds the prefix that all names may share. */
#define LEAF_SPARE_BYTES 96 /* Allocated beyond what is needed. */
#define VARINT_MORE 0x80

struct entry {
    uint32_t shared, len;
    const uint8_t *suffix;
};

static inline const uint8_t *varint_read(const uint8_t *at, uint32_t *ret)
{
    uint32_t n = *at++;
    if (__builtin_expect(n >= VARINT_MORE, 0)) {
        n -= VARINT_MORE;
        unsigned shift = 7;
        for (; *at >= VARINT_MORE; shift += 7)
            n |= (uint32_t)(*at++ - VARINT_MORE) << shift;
        n |= (uint32_t)*at++ << shift;
    }
    *ret = n;
    return at;
}

static uint8_t *varint_write(uint8_t *at, uint32_t n)
{
    for (; n >= VARINT_MORE; n >>= 7)
        *at++ = (uint8_t)(n | VARINT_MORE);
    *at++ = (uint8_t)n;
    return at;
}

static uint32_t varint_bytes(uint32_t n)
{
    uint32_t bytes = 1;
    for (; n >= VARINT_MORE; n >>= 7)
        bytes++;
    return bytes;
}

static inline struct entry entry_read(const uint8_t *at)
{
    struct entry e;
    e.suffix = varint_read(varint_read(at, &e.shared), &e.len);
    return e;
}

static const uint8_t *entry_end(struct entry e)
{
    return e.suffix + e.len;
}

static uint32_t head_bytes(uint32_t shared, uint32_t len)
{
    return varint_bytes(shared) + varint_bytes(len);
}

/* Returns where the suffix goes. */
static uint8_t *head_write(uint8_t *at, uint32_t shared, uint32_t len)
{
    return varint_write(varint_write(at, shared), len);
}

/* Reallocates the leaf, which may be NULL, for so many bytes of entries. */
static bool resize(struct name_leaf **leaf, uint32_t len)
{
    struct name_leaf *moved = realloc(*leaf, sizeof *moved + len + LEAF_SPARE_BYTES);
    if (moved == NULL)
        return false;
    moved->cap = len + LEAF_SPARE_BYTES;
    *leaf = moved;
    return true;
}

static void shrink(struct name_leaf **leaf)
{
    if ((*leaf)->cap > (*leaf)->len + 2 * LEAF_SPARE_BYTES)
        resize(leaf, (*leaf)->len);
}

struct name_leaf *name_leaf_new(void)
{
    return calloc(1, sizeof(struct name_leaf));
}

struct name_position name_leaf_find(const struct name_leaf *leaf, struct bytes name)
{
    struct name_position p = {0};
    const uint8_t *at = leaf->entries;
    for (; p.rank < leaf->n; p.rank++) {
        struct entry e = entry_read(at);
        if (e.shared < p.shared_before) {
            p.shared_at = e.shared;
            break;
        }
        bool starts_less = e.len > 0 && e.shared < name.len && e.suffix[0] < name.base[e.shared];
        if (e.shared == p.shared_before && !starts_less) {
            struct bytes rest = bytes_at(name.base + e.shared, name.len - e.shared);
            uint32_t same = (uint32_t)bytes_common(rest, bytes_at(e.suffix, e.len));
            if (same == rest.len || (same < e.len && rest.base[same] < e.suffix[same])) {
                p.shared_at = e.shared + same;
                p.found = same == rest.len && same == e.len;
                break;
            }
            p.shared_before += same;
        }
        at = entry_end(e);
    }
    p.offset = (uint32_t)(at - leaf->entries);
    return p;
}

/* The next entry loses the bytes that it shares with the new name, but did not share with its old predecessor. */
bool name_leaf_insert(struct name_leaf **leaf, const struct name_position *at, struct bytes name)
{
    assert(!at->found);
    bool has_next = at->rank < (*leaf)->n;
    uint32_t len = (uint32_t)name.len - at->shared_before, next_len = 0, tail = at->offset;
    uint32_t new_tail = at->offset + head_bytes(at->shared_before, len) + len;
    if (has_next) {
        struct entry next = entry_read((*leaf)->entries + at->offset);
        next_len = next.shared + next.len - at->shared_at;
        tail = (uint32_t)(entry_end(next) - (*leaf)->entries) - next_len;
        new_tail += head_bytes(at->shared_at, next_len);
    }
    uint32_t tail_len = (*leaf)->len - tail;
    if (new_tail + tail_len > (*leaf)->cap && !resize(leaf, new_tail + tail_len))
        return false;
    struct name_leaf *l = *leaf;
    memmove(l->entries + new_tail, l->entries + tail, tail_len);
    uint8_t *suffix = head_write(l->entries + at->offset, at->shared_before, len);
    memcpy(suffix, name.base + at->shared_before, len);
    if (has_next)
        head_write(suffix + len, at->shared_at, next_len);
    l->len = new_tail + tail_len;
    l->n++;
    return true;
}

/* The next entry inherits the bytes that it shared with the removed name only. Its head grows by less than its old
 * head took, so everything fits in place. */
void name_leaf_remove(struct name_leaf **leaf, const struct name_position *at)
{
    assert(at->found);
    struct name_leaf *l = *leaf;
    uint8_t *to = l->entries + at->offset;
    if (at->rank + 1 < l->n) {
        struct entry gone = entry_read(to), next = entry_read(entry_end(gone));
        uint32_t inherited = next.shared > gone.shared ? next.shared - gone.shared : 0;
        uint32_t shared = next.shared - inherited, len = next.len + inherited;
        size_t tail_len = (size_t)(l->entries + l->len - next.suffix);
        memmove(to + head_bytes(shared, len), gone.suffix, inherited);
        to = head_write(to, shared, len) + inherited;
        memmove(to, next.suffix, tail_len);
        to += tail_len;
    }
    l->len = (uint32_t)(to - l->entries);
    l->n--;
    shrink(leaf);
}

/* Writes the first `len` bytes of the name whose entry ends at `end`. */
static void rebuild_prefix(const struct name_leaf *leaf, const uint8_t *end, uint8_t *to, uint32_t len)
{
    for (const uint8_t *at = leaf->entries; at < end;) {
        struct entry e = entry_read(at);
        if (e.shared < len)
            memcpy(to + e.shared, e.suffix, e.len < len - e.shared ? e.len : len - e.shared);
        at = entry_end(e);
    }
}

struct name_leaf *name_leaf_split(struct name_leaf **leaf, uint32_t n, struct bytes *ret_separator)
{
    struct name_leaf *left = *leaf, *right = NULL;
    assert(n > 0 && n < left->n);
    const uint8_t *at = left->entries;
    for (uint32_t i = 0; i < n; i++)
        at = entry_end(entry_read(at));
    struct entry first = entry_read(at);
    uint32_t tail_len = (uint32_t)(left->entries + left->len - first.suffix);
    uint32_t len = head_bytes(0, first.shared + first.len) + first.shared + tail_len;
    if (!resize(&right, len))
        return NULL;
    uint8_t *name = head_write(right->entries, 0, first.shared + first.len);
    rebuild_prefix(left, at, name, first.shared);
    memcpy(name + first.shared, first.suffix, tail_len);
    right->n = left->n - n;
    right->len = len;
    left->n = n;
    left->len = (uint32_t)(at - left->entries);
    shrink(leaf);
    *ret_separator = bytes_at(name, first.shared + 1);
    return right;
}

bool name_leaf_is_overfull(const struct name_leaf *leaf)
{
    if (leaf->len <= LEAF_BYTES_MAX)
        return leaf->n > LEAF_NAMES_MAX;
    return leaf->n > LEAF_NAMES_MAX || (leaf->n > 3 && leaf->len - entry_read(leaf->entries).len > LEAF_BYTES_MAX);
}

bool name_leaf_walk(const struct name_leaf *leaf, struct bytes from, uint8_t *buffer,
                    bool (*each)(void *ctx, struct bytes name), void *ctx)
{
    struct name_position p = name_leaf_find(leaf, from);
    memcpy(buffer, from.base, p.shared_before);
    for (const uint8_t *at = leaf->entries + p.offset; at < leaf->entries + leaf->len;) {
        struct entry e = entry_read(at);
        memcpy(buffer + e.shared, e.suffix, e.len);
        if (!each(ctx, bytes_at(buffer, e.shared + e.len)))
            return false;
        at = entry_end(e);
    }
    return true;
}
