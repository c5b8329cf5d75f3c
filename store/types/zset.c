/* zset.c - a sorted set is two B+ trees with one entry each for every member.
 *
 *     the order:  key = score, member           no value
 *     the index:  key = hash, member            value = score
 *                 key = hash, overflow number   value = score     (for a long member)
 *
 * A score is 8 bytes that sort as the number does. The entry of a long member in the order has a part of its own, and
 * the index refers to that part, so the member is stored once. The lowest bit of the hash is set for long members only,
 * so the two kinds of key never collide. The head holds the seed of the hashes in `first`. */
#include "store/types/zset.h"
#include "store/base/little.h"
#include "store/text/score.h"
#include "store/types/hash_order.h"
#include "store/context/footprint.h"
#include <stdlib.h>

#define PREFIX_BYTES 8 /* Of a key in either tree. */
#define SIGN_BIT ((uint64_t)1 << 63)
#define LONG_BIT 1
#define SWEEP_MEMBERS_MIN 16 /* To remove so many members, one pass over the index is cheaper than a search for each, */
#define SWEEP_RATIO 64       /* unless the index has more than so many entries for each of them. */
#define WORK_INDEX_SORTED 40 /* For each member of zset_fill(). */

static_assert(PREFIX_BYTES == HASH_ORDER_BYTES, "hash_order_key() builds the keys of both trees");

static struct btree *order_of(struct zset *z)
{
    return &z->value.trees[0];
}

static struct btree *index_of(struct zset *z)
{
    return &z->value.trees[1];
}

void zset_open(struct op_context *cx, struct bytes key, const struct row *row, struct zset *ret)
{
    tree_value_open(cx, key, row, VALUE_ZSET, &ret->value);
    if (row == NULL)
        ret->value.head.first = hash_order_seed(cx);
}

void zset_close(struct zset *z)
{
    if (zset_count(z) > 0)
        tree_value_close(&z->value);
    else
        tree_value_delete(&z->value);
}

/* ---- Keys ---- */

static uint64_t sortable(double score)
{
    uint64_t bits = 0;
    if (score != 0)
        memcpy(&bits, &score, sizeof bits);
    return (bits & SIGN_BIT) != 0 ? ~bits : bits | SIGN_BIT;
}

static uint64_t prefix_of(struct bytes key)
{
    uint64_t prefix;
    memcpy(&prefix, key.base, PREFIX_BYTES);
    return be64toh(prefix);
}

static struct bytes rest_of(struct bytes key)
{
    return bytes_at(key.base + PREFIX_BYTES, key.len - PREFIX_BYTES);
}

/* From a key of the order, or a value of the index. */
static double score_of(struct bytes stored)
{
    uint64_t prefix = prefix_of(stored), bits = (prefix & SIGN_BIT) != 0 ? prefix ^ SIGN_BIT : ~prefix;
    double score;
    memcpy(&score, &bits, sizeof score);
    return score;
}

static bool is_long(struct bytes member)
{
    return btree_is_long(PREFIX_BYTES + member.len, 0);
}

static uint64_t hash_of(struct zset *z, struct bytes member)
{
    return (hash_order_hash(z->value.cx, z->value.head.first, member) & ~(uint64_t)LONG_BIT) | is_long(member);
}

/* This key and the next share one buffer. */
static struct bytes order_key(struct zset *z, struct zset_item item)
{
    return hash_order_key(z->value.cx, sortable(item.score), item.member);
}

/* overflow: that of the member's entry in the order. The member is not read if it is long. */
static struct bytes index_key(struct zset *z, uint64_t hash, struct bytes member, uint64_t overflow)
{
    uint8_t number[sizeof overflow];
    little_put_u64(number, overflow);
    return hash_order_key(z->value.cx, hash, overflow != 0 ? bytes_at(number, sizeof number) : member);
}

/* A part is missing only if the disk has failed. The node then exits without using the result. */
static const struct zset_item unreadable = {.member = {.base = (const uint8_t *)""}};

static struct zset_item item_in_order(const struct btree_entry *entry)
{
    return (struct zset_item){score_of(entry->key), rest_of(entry->key)};
}

static struct zset_item item_in_index(struct zset *z, const struct btree_entry *entry)
{
    struct btree_entry whole;
    if ((prefix_of(entry->key) & LONG_BIT) == 0)
        return (struct zset_item){score_of(entry->value), rest_of(entry->key)};
    bool found = btree_get_overflow(order_of(z), little_u64(rest_of(entry->key).base), &whole);
    return found ? item_in_order(&whole) : unreadable;
}

int zset_compare(const struct zset_item *a, const struct zset_item *b)
{
    if (a->score != b->score)
        return a->score < b->score ? -1 : 1;
    return bytes_compare(a->member, b->member);
}

/* ---- Reading ---- */

static bool score_of_long(struct zset *z, uint64_t hash, struct bytes member, double *ret)
{
    struct btree_entry entry;
    uint64_t rank = btree_rank(index_of(z), hash_order_key(z->value.cx, hash, bytes_at(NULL, 0)), NULL);
    for (; btree_at(index_of(z), rank, &entry) && prefix_of(entry.key) == hash; rank++) {
        struct zset_item item = item_in_index(z, &entry);
        if (bytes_equal(item.member, member)) {
            *ret = item.score;
            return true;
        }
    }
    return false;
}

bool zset_score(struct zset *z, struct bytes member, double *ret)
{
    struct btree_entry entry;
    if (zset_count(z) == 0)
        return false;
    uint64_t hash = hash_of(z, member);
    if (is_long(member))
        return score_of_long(z, hash, member, ret);
    if (!btree_get(index_of(z), index_key(z, hash, member, 0), &entry))
        return false;
    *ret = score_of(entry.value);
    return true;
}

struct zset_item zset_at(struct zset *z, uint64_t rank)
{
    struct btree_entry entry;
    return btree_at(order_of(z), rank, &entry) ? item_in_order(&entry) : unreadable;
}

uint64_t zset_rank(struct zset *z, struct zset_item item)
{
    return btree_rank(order_of(z), order_key(z, item), NULL);
}

uint64_t zset_count_below_score(struct zset *z, double score, bool or_equal)
{
    uint64_t prefix = htobe64(sortable(score) + or_equal);
    return btree_rank(order_of(z), bytes_at(&prefix, PREFIX_BYTES), NULL);
}

/* With one score for all members, this is a search by key. Otherwise it is a binary search over the ranks. */
uint64_t zset_count_below_member(struct zset *z, struct bytes member, bool or_equal)
{
    uint64_t low = 0, high = zset_count(z);
    if (high == 0)
        return 0;
    struct zset_item item = {zset_at(z, 0).score, member};
    if (item.score == zset_at(z, high - 1).score) {
        bool found;
        uint64_t rank = btree_rank(order_of(z), order_key(z, item), &found);
        return rank + (found && or_equal);
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (bytes_compare(zset_at(z, middle).member, member) < (or_equal ? 1 : 0))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- ZSCAN ---- */

struct scan {
    struct zset *z;
    struct bytes glob;
};

/* The scores of ZSCAN are strings in RESP3, too. */
static uint32_t scan_item(const struct scan *scan, struct zset_item item, struct outcome_buf *out)
{
    char text[SCORE_TEXT_BYTES_MAX];
    if (scan->glob.len > 0 && !op_matches(scan->z->value.cx, scan->glob, item.member))
        return 0;
    work_add(&scan->z->value.cx->work, WORK_SCORE_TEXT);
    outcome_bulk(out, item.member.base, item.member.len);
    outcome_bulk(out, text, score_write(text, item.score));
    return 2;
}

static uint32_t scan_entry(void *ctx, const struct btree_entry *entry, struct outcome_buf *out)
{
    const struct scan *scan = ctx;
    return scan_item(scan, item_in_index(scan->z, entry), out);
}

/* Like Redis, return a compact sorted set in one page and in order, whatever the cursor and the count are. */
void zset_scan(struct zset *z, uint64_t cursor, uint64_t count, struct bytes glob)
{
    struct op_context *cx = z->value.cx;
    struct scan scan = {z, glob};
    uint32_t n = 0;
    if ((z->value.head.flags & PARTS_LARGE) != 0) {
        hash_order_scan(index_of(z), cursor, count, scan_entry, &scan);
        return;
    }
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, "0", 1);
    size_t at = cx->out->len;
    outcome_array(cx->out, 0);
    for (uint64_t rank = 0; rank < zset_count(z) && op_step(cx, WORK_ELEMENT); rank++)
        n += scan_item(&scan, zset_at(z, rank), cx->out);
    outcome_array_recount(cx->out, at, n);
}

/* ---- Adding ---- */

/* Returns the overflow number of the new entry. */
static uint64_t put_in_order(struct zset *z, struct zset_item item)
{
    struct parts_head *head = &z->value.head;
    uint64_t overflow;
    btree_put(order_of(z), order_key(z, item), bytes_at("", 0), &overflow);
    head->n++;
    if (head->n > ZSET_LISTPACK_MEMBERS_MAX || item.member.len > ZSET_LISTPACK_MEMBER_BYTES_MAX)
        head->flags |= PARTS_LARGE;
    return overflow;
}

static void put_in_index(struct zset *z, uint64_t hash, struct zset_item item, uint64_t overflow)
{
    uint64_t score = htobe64(sortable(item.score));
    btree_put(index_of(z), index_key(z, hash, item.member, overflow), bytes_at(&score, sizeof score), NULL);
}

void zset_add(struct zset *z, struct zset_item item)
{
    uint64_t overflow = put_in_order(z, item);
    put_in_index(z, hash_of(z, item.member), item, overflow);
}

struct pending {
    uint64_t hash, overflow;
    size_t item;
};

/* The order is total, so the result does not depend on the C library. The number of comparisons does. */
static int compare_pending(const void *a, const void *b, void *work)
{
    const struct pending *left = a, *right = b;
    work_note(work, 1);
    if (left->hash != right->hash)
        return left->hash < right->hash ? -1 : 1;
    return (left->item > right->item) - (left->item < right->item);
}

void zset_fill(struct zset *z, const struct zset_item *items, size_t n)
{
    struct pending *pending = op_allocate(z->value.cx, n * sizeof *pending);
    if (pending == NULL)
        return;
    for (size_t i = 0; i < n; i++) {
        uint64_t overflow = put_in_order(z, items[i]);
        pending[i] = (struct pending){hash_of(z, items[i].member), overflow, i};
    }
    work_add(&z->value.cx->work, n * WORK_INDEX_SORTED);
    qsort_r(pending, n, sizeof *pending, compare_pending, &z->value.cx->work);
    for (size_t i = 0; i < n && footprint_may_continue(z->value.cx); i++)
        put_in_index(z, pending[i].hash, items[pending[i].item], pending[i].overflow);
    free(pending);
}

/* ---- Removing ---- */

static void remove_ranks_from_order(struct zset *z, uint64_t rank, uint64_t n)
{
    btree_delete_range(order_of(z), rank, n);
    z->value.head.n -= n;
}

static void remove_each(struct zset *z, uint64_t rank, uint64_t n)
{
    struct btree_entry entry;
    for (uint64_t i = 0; i < n && footprint_may_continue(z->value.cx) && btree_at(order_of(z), rank + i, &entry); i++) {
        struct bytes member = rest_of(entry.key);
        btree_delete(index_of(z), index_key(z, hash_of(z, member), member, entry.overflow));
    }
    remove_ranks_from_order(z, rank, n);
}

static void remove_item_from_order(struct zset *z, struct zset_item item)
{
    z->value.head.n -= btree_delete(order_of(z), order_key(z, item));
}

void zset_remove(struct zset *z, struct zset_item item)
{
    struct btree_entry entry = {.overflow = 0};
    if (is_long(item.member))
        btree_get(order_of(z), order_key(z, item), &entry);
    btree_delete(index_of(z), index_key(z, hash_of(z, item.member), item.member, entry.overflow));
    remove_item_from_order(z, item);
}

/* The index entry of a short member keeps its key, so zset_add() replaces it. */
void zset_rescore(struct zset *z, struct zset_item item, double new_score)
{
    if (is_long(item.member))
        zset_remove(z, item);
    else
        remove_item_from_order(z, item);
    zset_add(z, (struct zset_item){new_score, item.member});
}

/* A long member is read only if its score does not decide. */
static bool is_between(struct zset *z, const struct btree_entry *entry, const struct zset_item *first,
                       const struct zset_item *last)
{
    double score = score_of(entry->value);
    if (score != first->score && score != last->score)
        return score > first->score && score < last->score;
    struct zset_item item = item_in_index(z, entry);
    return zset_compare(&item, first) >= 0 && zset_compare(&item, last) <= 0;
}

static struct zset_item kept_item_at(struct zset *z, uint64_t rank, enum scratch_slot keep)
{
    struct zset_item item = zset_at(z, rank);
    return (struct zset_item){item.score, op_scratch_copy(z->value.cx, keep, item.member)};
}

/* One pass over the index, which removes each run of entries at once. */
static void remove_by_sweep(struct zset *z, uint64_t rank, uint64_t n)
{
    struct zset_item first = kept_item_at(z, rank, SCRATCH_ELEMENT),
                     last = kept_item_at(z, rank + n - 1, SCRATCH_TREE_KEY);
    struct btree_entry entry;
    uint64_t kept = 0, run = 0;
    while (footprint_may_continue(z->value.cx) && btree_at(index_of(z), kept + run, &entry)) {
        work_add(&z->value.cx->work, WORK_ELEMENT / 2);
        if (is_between(z, &entry, &first, &last)) {
            run++;
            continue;
        }
        if (run > 0)
            btree_delete_range(index_of(z), kept, run);
        run = 0;
        kept++;
    }
    btree_delete_range(index_of(z), kept, run);
    remove_ranks_from_order(z, rank, n);
}

void zset_remove_range(struct zset *z, uint64_t rank, uint64_t n)
{
    if (n == zset_count(z))
        z->value.head.n = 0; /* zset_close() frees both trees incrementally. */
    else if (n >= SWEEP_MEMBERS_MIN && n >= zset_count(z) / SWEEP_RATIO)
        remove_by_sweep(z, rank, n);
    else if (n > 0)
        remove_each(z, rank, n);
}
