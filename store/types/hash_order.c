/* hash_order.c - a cursor is the first 53 bits of a hash, because many clients keep it in a double. A page never ends
 * between two entries that share these bits. */
#include "store/types/hash_order.h"
#include "store/text/number.h"
#include <endian.h>
#include <xxhash.h>

#define CURSOR_BITS 53
#define PAGE_BYTES_MAX ((size_t)16 << 20) /* The entry that exceeds this ends the page. */

uint64_t hash_order_seed(const struct family *f)
{
    return f->identity;
}

uint64_t hash_order_hash(struct family *f, uint64_t seed, struct bytes member)
{
    work_add(&f->work, WORK_ELEMENT + member.len / WORK_BYTES_A_UNIT);
    return XXH3_64bits_withSeed(member.base, member.len, seed);
}

struct bytes hash_order_key(struct family *f, uint64_t hash, struct bytes rest)
{
    uint8_t *key = family_kept(f, KEEP_TREE_KEY, HASH_ORDER_BYTES + rest.len);
    if (key == NULL)
        return bytes_at("", 0);
    hash = htobe64(hash);
    memcpy(key, &hash, HASH_ORDER_BYTES);
    if (rest.len > 0)
        memcpy(key + HASH_ORDER_BYTES, rest.base, rest.len);
    return bytes_at(key, HASH_ORDER_BYTES + rest.len);
}

static uint64_t cursor_of(const struct btree_entry *entry)
{
    uint64_t hash;
    memcpy(&hash, entry->key.base, HASH_ORDER_BYTES);
    return be64toh(hash) >> (64 - CURSOR_BITS);
}

static uint64_t rank_of(struct btree *t, uint64_t cursor)
{
    if (cursor >> CURSOR_BITS != 0)
        return btree_count(t);
    uint64_t hash = htobe64(cursor << (64 - CURSOR_BITS));
    return btree_rank(t, bytes_at(&hash, HASH_ORDER_BYTES), NULL);
}

void hash_order_scan(struct btree *t, uint64_t cursor, uint64_t count, hash_order_visit *visit, void *ctx)
{
    struct family *f = t->f;
    struct outcome_buf page = {.bound = FAMILY_REPLY_BYTES_MAX};
    struct btree_entry entry;
    char text[NUMBER_INT_BYTES_MAX];
    uint64_t first = rank_of(t, cursor), next = 0;
    uint32_t n = 0;
    for (uint64_t i = 0; !page.full && family_step(f, WORK_ELEMENT) && btree_at(t, first + i, &entry); i++) {
        bool is_full = i >= count || page.len > PAGE_BYTES_MAX || family_page_is_full(f);
        if (i > 0 && is_full && cursor_of(&entry) != cursor) {
            next = cursor_of(&entry);
            break;
        }
        cursor = cursor_of(&entry);
        n += visit(ctx, &entry, &page);
    }
    outcome_array(f->out, 2);
    outcome_bulk(f->out, text, number_write_int(text, (int64_t)next));
    outcome_array(f->out, n);
    outcome_append(f->out, page.base, page.len);
    f->out->failed = f->out->failed || page.failed;
    f->out->full = f->out->full || page.full;
    outcome_buf_release(&page);
}
