/* value_invariants.c - checks that the head of a value agrees with its trees or its chain of parts. */
#include "store/types/value_invariants.h"
#include "store/base/little.h"
#include "store/types/zset.h"

static void check_trees(struct invariants *c, struct bytes key, const struct row *row)
{
    struct tree_value v;
    uint64_t bytes = 0;
    tree_value_open(c->cx, key, row, row->type, &v);
    for (unsigned i = 0; i < v.n_trees; i++)
        bytes += btree_check_invariants(c, &v.trees[i]);
    invariant(c, v.head.n == btree_count(&v.trees[0]) && v.head.bytes == bytes,
              "value: the head has the totals of its trees");
}

static void check_zset(struct invariants *c, struct bytes key, const struct row *row)
{
    struct zset order, index;
    zset_open(c->cx, key, row, &order);
    zset_open(c->cx, key, row, &index);
    bool agree = btree_count(&index.value.trees[1]) == zset_count(&order);
    for (uint64_t rank = 0; agree && rank < zset_count(&order); rank++) {
        struct zset_item item = zset_at(&order, rank);
        double score;
        agree = zset_score(&index, item.member, &score) && score == item.score;
    }
    invariant(c, agree, "sorted set: both trees have the same members and scores");
}

static void check_parts(struct invariants *c, const struct row *row)
{
    struct parts parts = parts_of(row);
    uint64_t number, previous = 0, n = 0;
    for (const struct row *part; c->violated == NULL && (part = parts_next(c->cx, &parts, &number)) != NULL;
         previous = number)
        if (parts.chained &&
            invariant(c, little_u64(part->value + 8) == previous, "list: a part links to the one before"))
            n += little_u32(part->value + 16);
    invariant(c, !parts.chained || (previous == parts.end && n == parts_head_read(row->value).n),
              "list: the head has the end and the length of the chain");
}

void value_check_invariants(struct invariants *c, const struct row *row)
{
    struct bytes key = bytes_at(row->key, row->key_len);
    if (row->ephemeral)
        c->balances[BALANCE_SESSION_KEYS] += fact_hash(row->space, 0, key);
    if (!value_has_parts(row->type))
        return;
    invariant(c, row->type == VALUE_STREAM || parts_head_read(row->value).n > 0, "value: only a stream may be empty");
    if (value_has_trees(row->type))
        check_trees(c, key, row);
    else if (parts_of(row).id != 0)
        check_parts(c, row);
    if (row->type == VALUE_ZSET && c->violated == NULL)
        check_zset(c, key, row);
}
