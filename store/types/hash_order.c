/* hash_order.c - a cursor is the first 53 bits of a hash, because many clients keep it in a double. A page never ends
 * between two entries that share these bits. */
#include "store/types/hash_order.h"
#include "store/text/number.h"
#include <endian.h>
#include <xxhash.h>

#define CURSOR_BITS 53
#define PAGE_BYTES_MAX ((size_t)16 << 20) /* The entry that exceeds this ends the page. */

uint64_t hash_order_seed(const struct op_context *cx)
{
    return cx->identity;
}

uint64_t hash_order_hash(struct op_context *cx, uint64_t seed, struct bytes member)
{
    work_add(&cx->work, WORK_ELEMENT + member.len / WORK_BYTES_A_UNIT);
    return XXH3_64bits_withSeed(member.base, member.len, seed);
}

struct bytes hash_order_key(struct op_context *cx, uint64_t hash, struct bytes rest)
{
    uint8_t *key = op_scratch(cx, SCRATCH_TREE_KEY, HASH_ORDER_BYTES + rest.len);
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
    struct op_context *cx = t->cx;
    struct outcome_buf page = {.bound = OP_REPLY_BYTES_MAX};
    struct btree_entry entry;
    char text[NUMBER_INT_BYTES_MAX];
    uint64_t first = rank_of(t, cursor), next = 0;
    uint32_t n = 0;
    for (uint64_t i = 0; !page.full && op_step(cx, WORK_ELEMENT) && btree_at(t, first + i, &entry); i++) {
        bool is_full = i >= count || page.len > PAGE_BYTES_MAX || op_page_is_full(cx);
        if (i > 0 && is_full && cursor_of(&entry) != cursor) {
            next = cursor_of(&entry);
            break;
        }
        cursor = cursor_of(&entry);
        n += visit(ctx, &entry, &page);
    }
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, text, number_write_int(text, (int64_t)next));
    outcome_array(cx->out, n);
    outcome_append(cx->out, page.base, page.len);
    cx->out->failed = cx->out->failed || page.failed;
    cx->out->full = cx->out->full || page.full;
    outcome_buf_release(&page);
}
