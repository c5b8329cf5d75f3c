/* listing.c - a page ends after COUNT names or LISTING_BYTES_MAX, and names the key at which the next page starts.
 * Keys that have expired but are not removed yet count as names, which bounds the work for one page. */
#include "store/ops/listing.h"
#include "store/ops/key_prefix.h"
#include "store/ops/cost.h"
#include <stdlib.h>

#define LISTING_BYTES_MAX ((size_t)4 << 20) /* The entry that passes it is the last of its page. */
#define WORK_NAME_SORTED 100

enum { ARG_PREFIX, ARG_FROM, N_ARGS };
enum { NUM_COUNT, NUM_KEYS_ONLY, N_NUMS };

bool listing_is_valid(const struct command *c)
{
    return c->n_args == N_ARGS && c->n_nums >= N_NUMS && c->nums[NUM_COUNT] >= 1 &&
           c->nums[NUM_COUNT] <= VLIST_COUNT_MAX;
}

/* ---- The page ---- */

struct page {
    struct op_context *cx;
    const struct command *command;
    size_t entries_at;
    uint32_t n_entries;
    int64_t n_names;
    size_t name_bytes;
    bool has_next;
};

static struct page page_begin(struct op_context *cx, const struct command *c)
{
    outcome_array(cx->out, 3);
    struct page p = {.cx = cx, .command = c, .entries_at = cx->out->len};
    outcome_array(cx->out, 0);
    return p;
}

static void put_entry(struct op_context *cx, const struct row *row)
{
    enum value_kind kind = value_kind(row->type);
    outcome_array(cx->out, 5);
    outcome_bulk(cx->out, row->key, row->key_len);
    if (kind == KIND_STRING)
        outcome_bulk(cx->out, row->value, row->value_len);
    else
        outcome_nil(cx->out);
    outcome_simple(cx->out, kind == KIND_STRING ? value_type_name(row->type) : value_kind_name(kind));
    outcome_int(cx->out, (int64_t)row->version);
    outcome_int(cx->out, expiry_left_ms(cx, row));
}

/* False: the page has ended. */
static bool page_add(void *ctx, struct bytes name)
{
    struct page *p = ctx;
    struct op_context *cx = p->cx;
    p->has_next = p->n_names == p->command->nums[NUM_COUNT] || p->name_bytes >= LISTING_BYTES_MAX ||
                  cx->out->len - p->entries_at >= LISTING_BYTES_MAX;
    if (p->has_next) {
        outcome_bulk(cx->out, name.base, name.len);
        return false;
    }
    size_t before = cx->out->len;
    const struct row *row = key_find(cx, name);
    if (row != NULL && p->command->nums[NUM_KEYS_ONLY] != 0)
        outcome_bulk(cx->out, name.base, name.len);
    else if (row != NULL)
        put_entry(cx, row);
    p->n_entries += row != NULL;
    p->n_names++;
    p->name_bytes += name.len;
    return op_step(cx, WORK_ROW_WALKED + (cx->out->len - before) / WORK_BYTES_A_UNIT);
}

/* next: where the next page starts, unless page_add() has ended this one; `base` is NULL after the last page. */
static void page_end(const struct page *p, struct bytes next)
{
    struct outcome_buf *out = p->cx->out;
    outcome_array_recount(out, p->entries_at, p->n_entries);
    if (!p->has_next && next.base != NULL)
        outcome_bulk(out, next.base, next.len);
    else if (!p->has_next)
        outcome_nil(out);
    outcome_int(out, (int64_t)*p->cx->revision);
}

/* ---- Without the index ---- */

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void free_name(struct bytes name)
{
    free((void *)(uintptr_t)name.base);
}

static bool fills_pages(const struct listing *l, size_t pages)
{
    return l->n >= pages * (size_t)l->command->nums[NUM_COUNT] || l->bytes >= pages * LISTING_BYTES_MAX;
}

/* Sorts the names, and keeps the distinct ones that fit into one page. */
static void trim(struct listing *l)
{
    size_t n = l->n;
    if (n > 1)
        qsort(l->names, n, sizeof *l->names, compare_names);
    l->n = l->bytes = 0;
    for (size_t i = 0; i < n; i++) {
        struct bytes name = l->names[i];
        if (l->n > 0 && bytes_equal(name, l->names[l->n - 1])) {
            free_name(name);
        } else if (!fills_pages(l, 1)) {
            l->names[l->n++] = name;
            l->bytes += name.len;
        } else {
            bool is_least = l->end.base == NULL || bytes_compare(name, l->end) < 0;
            free_name(is_least ? l->end : name);
            l->end = is_least ? name : l->end;
        }
    }
}

static bool keep(struct listing *l, struct bytes name)
{
    if (l->names == NULL)
        l->names = malloc(2 * (size_t)l->command->nums[NUM_COUNT] * sizeof *l->names);
    uint8_t *copy = l->names == NULL ? NULL : malloc(name.len + 1);
    if (copy == NULL)
        return false;
    memcpy(copy, name.base, name.len);
    l->names[l->n++] = bytes_at(copy, name.len);
    l->bytes += name.len;
    return true;
}

uint64_t listing_offer(struct listing *l, struct bytes name)
{
    const struct bytes *args = l->command->args;
    uint64_t work = name.len / WORK_BYTES_A_UNIT;
    if (!bytes_have_prefix(name, args[ARG_PREFIX]) || bytes_compare(name, args[ARG_FROM]) < 0 ||
        (l->end.base != NULL && bytes_compare(name, l->end) >= 0))
        return work;
    l->failed = l->failed || !keep(l, name);
    if (fills_pages(l, 2))
        trim(l);
    return 2 * work + WORK_NAME_SORTED;
}

void listing_reply(struct listing *l, struct op_context *cx)
{
    trim(l);
    struct page p = page_begin(cx, l->command);
    for (size_t i = 0; i < l->n && page_add(&p, l->names[i]);)
        i++;
    page_end(&p, l->end);
    cx->out->failed = cx->out->failed || l->failed;
}

void listing_release(struct listing *l)
{
    for (size_t i = 0; i < l->n; i++)
        free_name(l->names[i]);
    free(l->names);
    free_name(l->end);
    *l = (struct listing){.command = l->command};
}

struct walk {
    struct op_context *cx;
    struct listing listing;
};

static bool offer_row(void *ctx, const struct row *row)
{
    struct walk *w = ctx;
    work_add(&w->cx->work, listing_offer(&w->listing, bytes_at(row->key, row->key_len)));
    return op_step_row(w->cx, row);
}

static void reply_by_walk(struct op_context *cx, const struct command *c)
{
    struct walk w = {.cx = cx, .listing = {.command = c}};
    if (!op_can_walk(cx, rows_total(cx->rows, cx->keys).count))
        return;
    rows_walk_in(cx->rows, cx->keys, 0, offer_row, &w);
    listing_reply(&w.listing, cx);
    listing_release(&w.listing);
}

static void listing_run(struct op_context *cx, const struct command *c)
{
    struct name_tree *index = key_prefix_index(cx);
    if (cx->level < LEVEL_THIRD || !listing_is_valid(c)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    } else if (index == NULL) {
        reply_by_walk(cx, c);
    } else {
        struct page p = page_begin(cx, c);
        name_tree_walk(index, c->args[ARG_PREFIX], c->args[ARG_FROM], page_add, &p);
        page_end(&p, (struct bytes){0});
    }
}

const struct op_row listing_ops[] = {
    {OP_VLIST, listing_run, 2, 2, 2, ANY_KIND, TRAIT_READS, .cost = cost_all_keys},
    {0},
};
