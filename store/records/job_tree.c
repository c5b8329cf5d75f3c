/* job_tree.c - a reference is the u64 id of the tree and the u64 number of its next part. A shared tree's reference is
 * a record of its own. One shared tree holds all names, each after the byte of its kind. The value is the
 * name of its user, or empty. */
#include "store/records/job_tree.h"
#include "store/base/little.h"
#include "store/context/btree_parts.h"
#include "store/coordination/users.h"
#include <assert.h>

#define ROOT 1
#define NAMES "names"
#define WORK_LONG_NAME (75 * WORK_A_US) /* It is a row of its own, and a search reads such rows, often from disk. */
#define NAMES_PAGE_DEFAULT 100

static void open_head(struct op_context *cx, uint64_t id, uint64_t next, struct job_tree *ret)
{
    ret->head = (struct parts_head){.id = id, .next = next};
    btree_open(cx, &ret->head, ROOT, bytes_at(NULL, 0), &ret->tree);
}

void job_tree_create(struct op_context *cx, struct job_tree *ret)
{
    open_head(cx, parts_new_id(cx) | PARTS_OF_JOBS, PARTS_TREES_MAX + 1, ret);
}

void job_tree_open(struct op_context *cx, const uint8_t *ref, struct job_tree *ret)
{
    open_head(cx, ref == NULL ? 0 : little_u64(ref), ref == NULL ? 0 : little_u64(ref + 8), ret);
}

void job_tree_close(struct job_tree *t, uint8_t ret_ref[JOB_TREE_REF_BYTES])
{
    if (t->tree.changed)
        btree_flush(&t->tree);
    little_put_u64(ret_ref, t->head.id);
    little_put_u64(ret_ref + 8, t->head.next);
}

void job_tree_discard(struct job_tree *t)
{
    if (t->tree.changed)
        btree_flush(&t->tree);
    btree_parts_discard(t->tree.cx, t->head.id);
}

bool job_tree_seek(struct job_tree *t, struct bytes prefix, struct bytes from, struct btree_entry *ret,
                   uint64_t *ret_rank)
{
    uint64_t rank = btree_rank(&t->tree, bytes_compare(from, prefix) > 0 ? from : prefix, NULL);
    if (ret_rank != NULL)
        *ret_rank = rank;
    return btree_at(&t->tree, rank, ret) && bytes_have_prefix(ret->key, prefix);
}

void job_tree_open_shared(struct op_context *cx, const char *name, bool for_writing, struct job_tree *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(name));
    if (row == NULL && for_writing)
        job_tree_create(cx, ret);
    else
        job_tree_open(cx, row == NULL ? NULL : row->value, ret);
}

void job_tree_close_shared(struct job_tree *t, const char *name)
{
    uint8_t buffer[JOB_TREE_REF_BYTES];
    job_tree_close(t, buffer);
    struct bytes ref = bytes_at(buffer, sizeof buffer);
    const struct row *row = jobs_record(t->tree.cx, JOB_KIND_SHARED, bytes_of_text(name));
    if (row == NULL || !bytes_equal(row_bytes(row), ref))
        jobs_put_record(t->tree.cx, JOB_KIND_SHARED, bytes_of_text(name), ref, ROW_NO_EXPIRY);
}

/* ---- Keys ---- */

void job_key_begin(struct job_key *k, uint8_t first)
{
    k->base[0] = first;
    k->len = 1;
}

void job_key_add_number(struct job_key *k, uint64_t n, unsigned bytes)
{
    assert(k->len + bytes <= sizeof k->base);
    while (bytes-- > 0)
        k->base[k->len++] = (uint8_t)(n >> 8 * bytes);
}

void job_key_add(struct job_key *k, struct bytes text)
{
    assert(k->len + text.len <= sizeof k->base);
    if (text.len > 0)
        memcpy(k->base + k->len, text.base, text.len);
    k->len += text.len;
}

void job_key_set(struct job_key *k, struct bytes text)
{
    k->len = 0;
    job_key_add(k, text);
}

void job_key_add_counted(struct job_key *k, struct bytes text)
{
    assert(text.len <= UINT8_MAX);
    job_key_add_number(k, text.len, 1);
    job_key_add(k, text);
}

uint64_t job_key_take_number(const uint8_t **at, unsigned bytes)
{
    uint64_t n = 0;
    while (bytes-- > 0)
        n = n << 8 | *(*at)++;
    return n;
}

void job_name_set(struct job_name *name, struct bytes text)
{
    assert(text.len <= sizeof name->base);
    name->len = (uint8_t)text.len;
    if (text.len > 0)
        memmove(name->base, text.base, text.len);
}

/* ---- Names ---- */

static struct bytes name_key(enum job_kind kind, struct bytes name, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)kind);
    job_key_add(ret, name);
    return job_key_bytes(ret);
}

uint64_t job_names_count_with(struct op_context *cx, enum job_kind kind, struct bytes prefix)
{
    struct job_tree t;
    struct job_key key;
    struct bytes first = name_key(kind, prefix, &key);
    job_tree_open_shared(cx, NAMES, false, &t);
    return btree_rank_after_prefix(&t.tree, first) - btree_rank(&t.tree, first, NULL);
}

uint64_t job_names_count(struct op_context *cx, enum job_kind kind)
{
    return job_names_count_with(cx, kind, bytes_of_text(""));
}

enum holding job_names_holding(enum job_kind kind)
{
    switch (kind) {
    case JOB_KIND_QUEUE:
        return HOLDING_QUEUES;
    case JOB_KIND_WORKFLOW:
        return HOLDING_RUNS;
    case JOB_KIND_SCHEDULE:
        return HOLDING_SCHEDULES;
    case JOB_KIND_CLAIM:
        return HOLDING_PERIOD_CLAIMS;
    case JOB_KIND_RUNNING_RUN:
        return HOLDING_RUNNING_RUNS;
    case JOB_KIND_PENDING_RUN:
        return HOLDING_PENDING_RUNS;
    default:
        return HOLDING_NONE;
    }
}

bool job_names_allow(struct op_context *cx, enum job_kind kind, uint64_t max)
{
    return holdings_allow(cx, job_names_holding(kind), job_names_count(cx, kind), max);
}

struct holdings_reason job_names_reason(struct op_context *cx, enum job_kind kind, uint64_t max)
{
    if (cx->level < LEVEL_FIFTH) /* Counting is charged as work, which must not change below that level. */
        return (struct holdings_reason){""};
    return holdings_reason(cx, job_names_holding(kind), job_names_count(cx, kind), max);
}

bool job_names_find(struct op_context *cx, enum job_kind kind, struct bytes name, struct user_name *ret_user)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    job_tree_open_shared(cx, NAMES, false, &t);
    bool exists = btree_get(&t.tree, name_key(kind, name, &key), &entry);
    *ret_user = exists ? user_name_copy(entry.value) : (struct user_name){};
    return exists;
}

struct user_name job_names_user(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    struct user_name user = {};
    if (job_names_holding(kind) != HOLDING_NONE && holdings_exist(cx))
        job_names_find(cx, kind, name, &user);
    return user;
}

static void charge_name(struct op_context *cx, struct bytes name)
{
    if (btree_is_long(1 + name.len, 0))
        work_add(&cx->work, WORK_LONG_NAME);
}

void job_names_add(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    struct job_tree t;
    struct job_key key;
    enum holding holding = job_names_holding(kind);
    const struct user_name user = holding != HOLDING_NONE ? holdings_add(cx, holding, name) : (struct user_name){0};
    job_tree_open_shared(cx, NAMES, true, &t);
    charge_name(cx, name);
    btree_put(&t.tree, name_key(kind, name, &key), user_name_bytes(&user), NULL);
    job_tree_close_shared(&t, NAMES);
}

void job_names_remove(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    struct job_tree t;
    struct job_key key;
    const struct user_name user = job_names_user(cx, kind, name);
    holdings_remove(cx, job_names_holding(kind), user_name_bytes(&user), name);
    job_tree_open_shared(cx, NAMES, true, &t);
    charge_name(cx, name);
    btree_delete(&t.tree, name_key(kind, name, &key));
    job_tree_close_shared(&t, NAMES);
}

/* Copies the name at that rank. False: the names with the prefix have ended. */
static bool name_at(struct job_tree *t, uint64_t rank, struct bytes prefix, struct job_key *ret)
{
    struct btree_entry entry;
    if (!btree_at(&t->tree, rank, &entry) || !bytes_have_prefix(entry.key, prefix))
        return false;
    ret->len = 0;
    job_key_add(ret, bytes_at(entry.key.base + 1, entry.key.len - 1));
    return true;
}

bool job_names_seek(struct op_context *cx, enum job_kind kind, struct bytes from, struct job_key *ret)
{
    struct job_tree t;
    struct job_key key;
    const uint8_t first = (uint8_t)kind;
    job_tree_open_shared(cx, NAMES, false, &t);
    return name_at(&t, btree_rank(&t.tree, name_key(kind, from, &key), NULL), bytes_at(&first, 1), ret);
}

/* A page ends only at a name that the caller may read, because the next FROM reveals that name. */
void job_names_reply(struct op_context *cx, enum job_kind kind, const struct job_args *a,
                     bool (*describe)(struct op_context *cx, struct bytes name, const struct job_args *a))
{
    struct job_tree t;
    struct job_key prefix_key, name;
    struct btree_entry entry;
    struct outcome_buf items = {.bound = OP_REPLY_BYTES_MAX}, *out = cx->out;
    struct bytes prefix = name_key(kind, a->text[ARG_PREFIX], &prefix_key);
    uint32_t n = 0, count = a->has[ARG_COUNT] ? (uint32_t)a->number[ARG_COUNT] : NAMES_PAGE_DEFAULT;
    uint64_t rank;
    bool has_more = false;
    job_tree_open_shared(cx, NAMES, false, &t);
    job_tree_seek(&t, prefix, name_key(kind, a->text[ARG_FROM], &name), &entry, &rank);
    cx->out = &items;
    while (!has_more && op_step(cx, WORK_ROW_WALKED) && name_at(&t, rank++, prefix, &name)) {
        if (!users_caller_sees(cx, job_key_bytes(&name)))
            continue;
        has_more = n == count || op_page_is_full(cx);
        n += !has_more && describe(cx, job_key_bytes(&name), a);
    }
    cx->out = out;
    outcome_array(out, 2);
    if (has_more)
        outcome_bulk(out, name.base, name.len);
    else
        outcome_nil(out);
    outcome_array(out, n);
    outcome_append(out, items.base, items.len);
    out->failed = out->failed || items.failed;
    out->full = out->full || items.full;
    outcome_buf_release(&items);
}
