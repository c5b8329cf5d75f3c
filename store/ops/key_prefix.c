/* key_prefix.c - KEYS visits the names with the prefix. So does SCAN, but its cursor remains a hash: a call returns
 * the keys whose hashes lie in a window that starts at the cursor. The next call can therefore go to a node that has no
 * index, or to an older version. */
#include "store/ops/key_prefix.h"
#include "store/coordination/users.h"
#include "store/text/glob.h"
#include "store/text/number.h"
#include <stdlib.h>

#define HASH_END ((uint64_t)1 << 63)
#define WORK_NAME_HASHED 6
#define SCAN_WORK_MAX 1000000 /* A call that takes more falls back to the walk, which can stop at any row. */

bool key_prefix_open(struct op_context *cx, struct bytes glob, struct key_prefix *ret)
{
    struct key_prefix p = {.index = key_prefix_index(cx)};
    if (p.index == NULL || !glob_has_prefix(glob) || (p.bytes = malloc(glob.len)) == NULL)
        return false;
    p.len = glob_prefix(glob, p.bytes);
    p.n_keys = name_tree_count(p.index, bytes_at(p.bytes, p.len));
    work_add(&cx->work, p.len / WORK_BYTES_A_UNIT);
    *ret = p;
    return true;
}

void key_prefix_close(struct key_prefix *p)
{
    free(p->bytes);
    *p = (struct key_prefix){0};
}

static void walk_prefix(const struct key_prefix *p, bool (*each)(void *ctx, struct bytes name), void *ctx)
{
    struct bytes prefix = bytes_at(p->bytes, p->len);
    name_tree_walk(p->index, prefix, prefix, each, ctx);
}

struct matches {
    struct op_context *cx;
    struct bytes glob;
    int64_t kind; /* enum value_kind; -1: any. */
    struct outcome_buf *out;
    uint32_t n;
};

static bool add_if_matches(void *ctx, struct bytes name)
{
    struct matches *m = ctx;
    const struct row *row =
        op_matches(m->cx, m->glob, name) && users_caller_lists(m->cx, name) ? key_find(m->cx, name) : NULL;
    if (row != NULL && (m->kind < 0 || m->kind == (int64_t)value_kind(row->type))) {
        outcome_bulk(m->out, name.base, name.len);
        m->n++;
    }
    return op_step(m->cx, WORK_ROW_WALKED + name.len / WORK_BYTES_A_UNIT);
}

bool key_prefix_keys(struct op_context *cx, const struct command *c)
{
    struct key_prefix p;
    if (!key_prefix_open(cx, c->args[0], &p))
        return false;
    struct matches m = {.cx = cx, .glob = c->args[0], .kind = -1, .out = cx->out};
    size_t at = cx->out->len;
    if (op_can_walk(cx, p.n_keys)) {
        outcome_array(cx->out, 0);
        walk_prefix(&p, add_if_matches, &m);
        outcome_array_recount(cx->out, at, m.n);
    }
    key_prefix_close(&p);
    return true;
}

struct window {
    struct matches matches;
    uint64_t from, to; /* Hashes. */
    uint64_t work_end;
};

static bool add_if_in_window(void *ctx, struct bytes name)
{
    struct window *w = ctx;
    struct op_context *cx = w->matches.cx;
    uint64_t hash = rows_hash_in(cx->keys, name.base, name.len);
    if (hash >= w->from && hash < w->to)
        add_if_matches(&w->matches, name);
    return op_step(cx, WORK_NAME_HASHED + name.len / WORK_BYTES_A_UNIT) && cx->work.done <= w->work_end;
}

/* Each call hashes all n names, and the loop takes n / count calls. A walk visits each key of the database once. */
static bool index_is_faster(const struct op_context *cx, const struct key_prefix *p, uint64_t count)
{
    uint64_t n = p->n_keys, name_work = p->len / WORK_BYTES_A_UNIT + WORK_NAME_HASHED;
    uint64_t match_work = (count < n ? count : n) * (WORK_ROW_WALKED + p->len);
    return n * name_work + match_work <= SCAN_WORK_MAX / 2 &&
           n / count * n * name_work <= rows_total(cx->rows, cx->keys).count * WORK_ROW_WALKED;
}

/* The end of a window that has about `count` of n keys. It is a whole cursor. */
static uint64_t window_end(uint64_t from, uint64_t count, uint64_t n)
{
    uint64_t width = count >= n ? HASH_END : HASH_END / n * count;
    if (from >= HASH_END - width)
        return HASH_END;
    return (((from + width) >> CURSOR_SHIFT) + 1) << CURSOR_SHIFT;
}

static bool scan_window(struct op_context *cx, const struct command *c, const struct key_prefix *p, uint64_t count)
{
    char cursor[NUMBER_INT_BYTES_MAX];
    size_t start = cx->out->len;
    struct window w = {.matches = {.cx = cx, .glob = c->args[0], .kind = c->nums[2], .out = cx->out},
                       .from = op_cursor_place(cx, (uint64_t)c->nums[0]),
                       .work_end = cx->work.done + SCAN_WORK_MAX};
    w.to = window_end(w.from, count, p->n_keys);
    int64_t next = w.to == HASH_END ? 0 : (int64_t)(w.to >> CURSOR_SHIFT);
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, cursor, number_write_int(cursor, next));
    size_t at = cx->out->len;
    outcome_array(cx->out, 0);
    walk_prefix(p, add_if_in_window, &w);
    outcome_array_recount(cx->out, at, w.matches.n);
    if (cx->work.done <= w.work_end)
        return true;
    cx->out->len = start;
    return false;
}

bool key_prefix_scan(struct op_context *cx, const struct command *c)
{
    struct key_prefix p;
    if (!key_prefix_open(cx, c->args[0], &p))
        return false;
    uint64_t count = c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    bool replied = index_is_faster(cx, &p, count) && scan_window(cx, c, &p, count);
    key_prefix_close(&p);
    return replied;
}
