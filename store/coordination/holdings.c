/* holdings.c - one B+ tree in SPACE_JOBS has a key without a value for each item:
 *
 *     u8 kind, u8 length of the user's name, that name, the item's name
 *
 * The tree counts its entries, so the items of a user are the difference of two ranks. */
#include "store/coordination/holdings.h"
#include "store/base/little.h"
#include "store/base/share.h"
#include "store/codec/job_args.h"
#include "store/context/btree.h"
#include "store/context/invariants.h"
#include "store/coordination/users.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define ROOT 1
#define KEY_HEAD_BYTES 2

static const char record_key[] = "\0\0\0\0\0\0\0\0x" HOLDINGS_RECORD;

struct tree {
    struct parts_head head;
    struct btree tree;
};

struct key {
    size_t len;
    uint8_t base[KEY_HEAD_BYTES + USER_NAME_BYTES_MAX + JOB_NAME_BYTES_MAX];
};

static const struct row *find_record(struct op_context *cx)
{
    bool may_exist = cx->level >= LEVEL_FIFTH && rows_total(cx->rows, SPACE_JOBS).count > 0;
    return may_exist ? rows_get_in(cx->rows, SPACE_JOBS, record_key, sizeof record_key - 1) : NULL;
}

bool holdings_exist(struct op_context *cx)
{
    return find_record(cx) != NULL;
}

/* False: there is no tree. */
static bool open_tree(struct op_context *cx, struct tree *ret)
{
    const struct row *row = find_record(cx);
    if (row == NULL)
        return false;
    ret->head = (struct parts_head){.id = little_u64(row->value), .next = little_u64(row->value + 8)};
    btree_open(cx, &ret->head, ROOT, bytes_at(NULL, 0), &ret->tree);
    return true;
}

static void create_tree(struct op_context *cx, struct tree *ret)
{
    ret->head = (struct parts_head){.id = parts_new_id(cx) | PARTS_OF_JOBS, .next = PARTS_TREES_MAX + 1};
    btree_open(cx, &ret->head, ROOT, bytes_at(NULL, 0), &ret->tree);
}

static void close_tree(struct op_context *cx, struct tree *t)
{
    uint8_t buffer[16] = {};
    const struct bytes ref = bytes_at(buffer, sizeof buffer);
    if (t->tree.changed)
        btree_flush(&t->tree);
    little_put_u64(buffer, t->head.id);
    little_put_u64(buffer + 8, t->head.next);
    const struct row *row = find_record(cx);
    if (row == NULL || !bytes_equal(row_bytes(row), ref))
        space_put(cx, SPACE_JOBS, bytes_at(record_key, sizeof record_key - 1), row, VALUE_RAW, ref, EXPIRY_NEVER);
}

static struct bytes key_of(enum holding kind, struct bytes user, struct bytes item, struct key *ret)
{
    assert(user.len > 0 && user.len <= USER_NAME_BYTES_MAX && item.len <= JOB_NAME_BYTES_MAX);
    ret->base[0] = (uint8_t)kind;
    ret->base[1] = (uint8_t)user.len;
    memcpy(ret->base + KEY_HEAD_BYTES, user.base, user.len);
    memcpy(ret->base + KEY_HEAD_BYTES + user.len, item.base, item.len);
    ret->len = KEY_HEAD_BYTES + user.len + item.len;
    return bytes_at(ret->base, ret->len);
}

static struct bytes user_in(struct bytes key)
{
    return bytes_at(key.base + KEY_HEAD_BYTES, key.base[1]);
}

static uint64_t count_of(struct tree *t, enum holding kind, struct bytes user)
{
    struct key key;
    struct bytes prefix = key_of(kind, user, bytes_of_text(""), &key);
    return btree_rank_after_prefix(&t->tree, prefix) - btree_rank(&t->tree, prefix, NULL);
}

struct user_name user_name_copy(struct bytes name)
{
    struct user_name copy = {.len = name.len};
    assert(name.len <= sizeof copy.base);
    if (name.len > 0)
        memcpy(copy.base, name.base, name.len);
    return copy;
}

/* The user who gets what the running command creates. Empty: nobody. An import restores the items of all users.
 * A schedule acts on behalf of its user, who must be known even while there is no other. */
static struct bytes holder(struct op_context *cx, enum holding kind)
{
    bool needs_user = cx->level >= LEVEL_SEVENTH && kind == HOLDING_SCHEDULES && cx->caller.name.len > 0;
    if (cx->level < LEVEL_FIFTH || (!cx->caller.is_client && cx->caller.name.len == 0) ||
        cx->nesting.command->op == OP_JOBS_IMPORT || (!needs_user && !users_are_several(cx->rows)))
        return bytes_of_text("");
    return cx->caller.name.len > 0 ? cx->caller.name : bytes_of_text(USER_DEFAULT);
}

uint64_t holdings_of(struct op_context *cx, enum holding kind, struct bytes user)
{
    struct tree t;
    return user.len > 0 && open_tree(cx, &t) ? count_of(&t, kind, user) : 0;
}

uint64_t holdings_of_caller(struct op_context *cx, enum holding kind)
{
    return holdings_of(cx, kind, holder(cx, kind));
}

bool holdings_allow(struct op_context *cx, enum holding kind, uint64_t used, uint64_t max)
{
    return share_allows(used, used, max) || (used < max && share_allows(holdings_of_caller(cx, kind), used, max));
}

struct holdings_reason holdings_reason(struct op_context *cx, enum holding kind, uint64_t used, uint64_t max)
{
    struct holdings_reason reason = {""};
    if (used >= max)
        return reason;
    struct bytes user = holder(cx, kind);
    snprintf(reason.text, sizeof reason.text, "; user '%.*s' has %" PRIu64 ", and the rest is kept for other users",
             (int)user.len, (const char *)user.base, holdings_of_caller(cx, kind));
    return reason;
}

struct user_name holdings_add(struct op_context *cx, enum holding kind, struct bytes item)
{
    struct tree t;
    struct key key;
    struct bytes user = holder(cx, kind);
    if (user.len > 0) {
        if (!open_tree(cx, &t))
            create_tree(cx, &t);
        btree_put(&t.tree, key_of(kind, user, item, &key), bytes_of_text(""), NULL);
        close_tree(cx, &t);
    }
    return user_name_copy(user);
}

void holdings_remove(struct op_context *cx, enum holding kind, struct bytes user, struct bytes item)
{
    struct tree t;
    struct key key;
    if (user.len > 0 && open_tree(cx, &t) && btree_delete(&t.tree, key_of(kind, user, item, &key)))
        close_tree(cx, &t);
}

void holdings_remove_all(struct op_context *cx, enum holding kind)
{
    struct tree t;
    const uint8_t first = (uint8_t)kind;
    if (!open_tree(cx, &t))
        return;
    uint64_t begin = btree_rank(&t.tree, bytes_at(&first, 1), NULL);
    uint64_t end = btree_rank_after_prefix(&t.tree, bytes_at(&first, 1));
    if (end > begin)
        btree_delete_range(&t.tree, begin, end - begin);
    close_tree(cx, &t);
}

void holdings_each_user(struct op_context *cx, enum holding kind,
                        void (*each)(void *ctx, struct bytes user, uint64_t held), void *ctx)
{
    struct tree t;
    struct btree_entry entry;
    const uint8_t first = (uint8_t)kind;
    if (!open_tree(cx, &t))
        return;
    uint64_t rank = btree_rank(&t.tree, bytes_at(&first, 1), NULL);
    while (btree_at(&t.tree, rank, &entry) && entry.key.base[0] == first) {
        const struct user_name user = user_name_copy(user_in(entry.key));
        uint64_t held = count_of(&t, kind, user_name_bytes(&user));
        if (rows_failed(cx->rows))
            return;
        each(ctx, user_name_bytes(&user), held);
        rank += held;
    }
}

void holdings_check_invariants(struct invariants *c, void (*check)(struct invariants *c, enum holding kind,
                                                                   struct bytes user, struct bytes item))
{
    struct tree t;
    struct btree_entry entry;
    if (!invariant(c, open_tree(c->cx, &t), "holdings: they exist only from feature level 5"))
        return;
    btree_check_invariants(c, &t.tree);
    for (uint64_t rank = 0; c->violated == NULL && btree_at(&t.tree, rank, &entry); rank++) {
        size_t head = KEY_HEAD_BYTES + user_in(entry.key).len;
        check(c, (enum holding)entry.key.base[0], user_in(entry.key),
              bytes_at(entry.key.base + head, entry.key.len - head));
    }
}
