/* zset_result.c - entries refer to their members by offset, because the buffer moves as it grows. */
#include "store/ops/zset_result.h"
#include "store/base/buf.h"
#include "store/context/footprint.h"
#include <math.h>
#include <stdlib.h>

#define WORK_ITEM_ADDED 40   /* To copy an item and sort it later, beside its bytes. */
#define WORK_ITEM_STORED 200 /* An estimate, beside its bytes. */

void zset_result_release(struct zset_result *r)
{
    outcome_buf_release(&r->members);
    free(r->entries);
}

void zset_result_clear(struct zset_result *r)
{
    r->n = r->members.len = 0;
}

bool zset_result_step(struct zset_result *r, uint64_t units)
{
    return op_step(r->cx, units) && !r->members.full;
}

bool zset_result_add(struct zset_result *r, struct zset_item item)
{
    size_t at = r->members.len;
    r->members.bound = footprint_result_max(r->cx);
    if (item.member.len > 0)
        outcome_append(&r->members, item.member.base, item.member.len);
    if (r->members.failed || !vec_reserve(&r->entries, &r->cap, r->n + 1))
        r->cx->out->failed = true;
    if (!zset_result_step(r, WORK_ITEM_ADDED + item.member.len / 4))
        return false;
    r->entries[r->n++] = (struct zset_result_entry){item.score, (uint32_t)at, (uint32_t)item.member.len};
    return true;
}

struct bytes zset_result_member(const struct zset_result *r, size_t i)
{
    const struct zset_result_entry *entry = &r->entries[i];
    return entry->len == 0 ? bytes_at("", 0) : bytes_at(r->members.base + entry->at, entry->len);
}

void zset_result_compact(struct zset_result *r)
{
    size_t kept = 0;
    work_add(&r->cx->work, r->n);
    for (size_t i = 0; i < r->n; i++)
        if (!isnan(r->entries[i].score))
            r->entries[kept++] = r->entries[i];
    r->n = kept;
}

/* The number of comparisons depends on the C library, so they are reported rather than charged. */
static int compare_items(const void *a, const void *b, void *work)
{
    const struct zset_item *left = a;
    work_note(work, 2 + left->member.len / WORK_PART_BYTES_A_UNIT);
    return zset_compare(a, b);
}

/* The caller frees them. NULL: memory ran out. */
static struct zset_item *sorted_items(const struct zset_result *r)
{
    struct zset_item *items = op_allocate(r->cx, r->n * sizeof *items);
    if (items == NULL)
        return NULL;
    for (size_t i = 0; i < r->n; i++)
        items[i] = (struct zset_item){r->entries[i].score, zset_result_member(r, i)};
    qsort_r(items, r->n, sizeof *items, compare_items, &r->cx->work);
    return items;
}

void zset_result_reply(struct zset_result *r, enum zset_shape shape)
{
    struct op_context *cx = r->cx;
    cx->out->full = cx->out->full || r->members.full;
    struct zset_item *items = op_step(cx, 0) ? sorted_items(r) : NULL;
    zset_reply_array(cx, r->n, shape);
    for (size_t i = 0; items != NULL && i < r->n && op_step(cx, WORK_ELEMENT); i++)
        zset_reply_item(cx, items[i], shape);
    free(items);
}

void zset_result_store(struct zset_result *r, struct bytes key)
{
    struct zset z;
    if (!op_may_store(r->cx, &r->members, r->n * WORK_ITEM_STORED + r->members.len / 2))
        return;
    struct zset_item *items = sorted_items(r);
    if (items == NULL)
        return;
    zset_open(r->cx, key, NULL, &z);
    zset_fill(&z, items, r->n);
    zset_close(&z);
    free(items);
    outcome_int(r->cx->out, (int64_t)r->n);
}
