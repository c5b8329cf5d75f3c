/* wait_names.c - the names come from the key index of the space, which is local to a node. The result must not depend
 * on it, so an index that is still being built is finished first, and a dropped one is replaced by a walk. Neither is
 * charged as work. */
#include "store/coordination/wait_names.h"
#include "store/rows/name_tree.h"

struct walk {
    struct op_context *cx;
    struct bytes prefix;
    struct name_tree *found;
    bool (*each)(void *ctx, struct bytes name);
    void *ctx;
};

static bool pass_name(void *ctx, const struct row *row)
{
    const struct walk *w = ctx;
    return w->each(w->ctx, bytes_at(row->key, row->key_len));
}

static bool collect_name(void *ctx, const struct row *row)
{
    struct walk *w = ctx;
    work_note_row(&w->cx->work, row->value_len);
    bool matches = row->key_len >= w->prefix.len && memcmp(row->key, w->prefix.base, w->prefix.len) == 0;
    if (matches && !name_tree_add(w->found, bytes_at(row->key, row->key_len)))
        w->cx->out->failed = true;
    return !w->cx->out->failed;
}

static void walk_without_index(struct walk *w)
{
    struct op_context *cx = w->cx;
    w->found = name_tree_new();
    if (w->found == NULL) {
        cx->out->failed = true;
        return;
    }
    rows_walk_in(cx->rows, SPACE_WAITS, 0, collect_name, w);
    if (!cx->out->failed)
        name_tree_walk(w->found, w->prefix, w->prefix, w->each, w->ctx);
    name_tree_free(w->found);
}

void wait_names_walk(struct op_context *cx, struct bytes prefix, bool (*each)(void *ctx, struct bytes name), void *ctx)
{
    enum { STEP_ROWS = 500 };
    struct walk w = {.cx = cx, .prefix = prefix, .each = each, .ctx = ctx};
    if (cx->level < LEVEL_FOURTH) {
        rows_walk_in(cx->rows, SPACE_WAITS, 0, pass_name, &w);
        return;
    }
    while (rows_advance_key_index(cx->rows, SPACE_WAITS, STEP_ROWS))
        work_report(&cx->work);
    struct name_tree *index = rows_key_index(cx->rows, SPACE_WAITS);
    if (index != NULL)
        name_tree_walk(index, prefix, prefix, each, ctx);
    else
        walk_without_index(&w);
}
