/* list_ops.c - commands about lists. Indexes and counts are clamped before the list is touched. A key whose list has
 * become empty is gone. */
#include "store/types/list.h"
#include "store/context/notify.h"
#include "store/ops/ops.h"
#include "store/coordination/wait.h"
#include "store/ops/cost.h"
#include "store/context/footprint.h"

static enum list_where where_of(int64_t n)
{
    return n == LIST_HEAD ? LIST_HEAD : LIST_TAIL;
}

/* ---- Pushing ---- */

static void list_op_push(struct op_context *cx, const struct command *c)
{
    struct list l;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL && (c->flags & CMD_XX) != 0) {
        outcome_int(cx->out, 0);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    for (uint32_t i = 1; i < c->n_args; i++)
        list_push(&l, where_of(c->nums[0]), c->args[i]);
    outcome_int(cx->out, (int64_t)list_n(&l));
    list_close(&l);
    wait_note(cx, c->args[0]);
}

/* The index of the first equal element; n when there is none. */
static uint64_t find(struct list *l, struct bytes element)
{
    uint64_t i = 0;
    while (i < list_n(l) && !bytes_equal(list_at(l, i), element))
        i++;
    return i;
}

static void list_op_insert(struct op_context *cx, const struct command *c)
{
    struct list l;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL) {
        outcome_int(cx->out, 0);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    uint64_t at = find(&l, c->args[1]);
    bool found = at < list_n(&l);
    work_add(&cx->work, at * WORK_ELEMENT / 2);
    if (found)
        list_insert(&l, c->nums[0] == 0 ? at : at + 1, c->args[2]);
    outcome_int(cx->out, found ? (int64_t)list_n(&l) : -1);
    list_close(&l);
}

/* ---- Popping ---- */

static void pop_many(struct op_context *cx, struct list *l, enum list_where where, uint64_t max)
{
    size_t at = cx->out->len;
    outcome_array(cx->out, 0);
    outcome_array_recount(cx->out, at, (uint32_t)list_pop(l, where, max, cx->out));
}

static void list_op_pop(struct op_context *cx, const struct command *c)
{
    struct list l;
    bool one = c->nums[1] < 0;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL) {
        if (one)
            outcome_nil(cx->out);
        else
            outcome_nil_array(cx->out);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    if (one)
        list_pop(&l, where_of(c->nums[0]), 1, cx->out);
    else
        pop_many(cx, &l, where_of(c->nums[0]), (uint64_t)c->nums[1]);
    list_close(&l);
}

static bool pop_first(struct op_context *cx, const struct command *c, uint32_t n_keys, int64_t count, bool *ret_refused)
{
    struct list l;
    *ret_refused = false;
    for (uint32_t i = 0; i < n_keys; i++) {
        const struct row *row;
        if (!key_find_of_kind(cx, c->args[i], KIND_LIST, &row)) {
            *ret_refused = true;
            return false;
        }
        if (row == NULL)
            continue;
        list_open(cx, c->args[i], row, &l);
        outcome_array(cx->out, 2);
        outcome_bulk(cx->out, c->args[i].base, c->args[i].len);
        if (count < 0)
            list_pop(&l, where_of(c->nums[0]), 1, cx->out);
        else
            pop_many(cx, &l, where_of(c->nums[0]), (uint64_t)count);
        list_close(&l);
        return true;
    }
    return false;
}

static void list_op_mpop(struct op_context *cx, const struct command *c)
{
    bool refused;
    int64_t count = c->nums[1] < 1 ? 1 : c->nums[1];
    if (!pop_first(cx, c, c->n_args, count, &refused) && !refused)
        outcome_nil_array(cx->out);
}

static void move_live(struct op_context *cx, const struct command *c, const struct row *from)
{
    struct list l;
    const struct row *to;
    if (!key_find_of_kind(cx, c->args[1], KIND_LIST, &to))
        return;
    from = key_find(cx, c->args[0]);
    list_open(cx, c->args[0], from, &l);
    enum list_where end = where_of(c->nums[0]);
    struct bytes e = op_scratch_copy(cx, SCRATCH_ELEMENT, list_at(&l, end == LIST_HEAD ? 0 : list_n(&l) - 1));
    list_cut(&l, end, 1);
    if (!bytes_equal(c->args[0], c->args[1])) {
        list_close(&l);
        list_open(cx, c->args[1], key_find_for_write(cx, c->args[1]), &l);
    }
    list_push(&l, where_of(c->nums[1]), e);
    list_close(&l);
    notify_moved(cx, c);
    wait_note(cx, c->args[1]);
    outcome_bulk(cx->out, e.base, e.len);
}

static void list_op_move(struct op_context *cx, const struct command *c)
{
    const struct row *from = key_find_for_write(cx, c->args[0]);
    if (from == NULL)
        outcome_nil(cx->out);
    else
        move_live(cx, c, from);
}

/* ---- Popping, or waiting until there is something ---- */

/* nums of OP_BPOP and OP_BMOVE. */
enum { BPOP_TIMEOUT = 1, BPOP_COUNT = 2, BMOVE_TIMEOUT = 2 };

static void list_op_bpop(struct op_context *cx, const struct command *c)
{
    bool refused;
    if (pop_first(cx, c, c->n_args, c->nums[BPOP_COUNT], &refused) || refused)
        return;
    if (cx->nesting.at_once) {
        outcome_nil_array(cx->out);
        return;
    }
    const struct wait want = {
        .where = where_of(c->nums[0]), .count = c->nums[BPOP_COUNT], .keys = c->args, .n_keys = c->n_args};
    wait_begin(cx, &want, c->nums[BPOP_TIMEOUT]);
}

static void list_op_bmove(struct op_context *cx, const struct command *c)
{
    const struct row *from = key_find_for_write(cx, c->args[0]);
    const struct wait want = {.moves = true,
                              .where = where_of(c->nums[0]),
                              .to_where = where_of(c->nums[1]),
                              .keys = c->args,
                              .n_keys = 1,
                              .to = c->args[1]};
    if (from != NULL)
        move_live(cx, c, from);
    else if (cx->nesting.at_once)
        outcome_nil(cx->out);
    else
        wait_begin(cx, &want, c->nums[BMOVE_TIMEOUT]);
}

/* ---- Changing ---- */

/* Counted from the tail where negative; false when there is no such element. */
static bool index_of(uint64_t n, int64_t index, uint64_t *ret)
{
    uint64_t from_tail = (uint64_t)0 - (uint64_t)index;
    *ret = index >= 0 ? (uint64_t)index : n - from_tail;
    return index >= 0 ? *ret < n : from_tail <= n;
}

static void list_op_set(struct op_context *cx, const struct command *c)
{
    struct list l;
    uint64_t index;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL) {
        op_refuse(cx, REFUSAL_NO_SUCH_KEY);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    if (index_of(list_n(&l), c->nums[0], &index)) {
        list_replace(&l, index, c->args[1]);
        outcome_ok(cx->out);
    } else {
        op_refuse(cx, REFUSAL_INDEX);
    }
    list_close(&l);
}

static void list_op_rem(struct op_context *cx, const struct command *c)
{
    struct list l;
    int64_t count = c->nums[0];
    uint64_t max = count == 0 ? UINT64_MAX : count > 0 ? (uint64_t)count : (uint64_t)0 - (uint64_t)count;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL) {
        outcome_int(cx->out, 0);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    outcome_int(cx->out, (int64_t)list_remove(&l, count < 0 ? LIST_TAIL : LIST_HEAD, max, c->args[1]));
    list_close(&l);
}

/* The elements from start to end, both counted from the tail where negative. How many; 0 when there are none. */
static uint64_t clamp(uint64_t n, int64_t start, int64_t end, uint64_t *ret_first)
{
    int64_t len = (int64_t)n;
    if (start < 0)
        start = start < -len ? 0 : len + start;
    if (end < 0)
        end = end < -len ? -1 : len + end;
    if (end >= len)
        end = len - 1;
    *ret_first = (uint64_t)start;
    return start > end ? 0 : (uint64_t)(end - start) + 1;
}

/* An estimate: each part that is removed leaves a tombstone. */
static size_t trim_footprint(const struct row *row, uint64_t n_kept)
{
    uint64_t n = parts_head_read(row->value).n, n_parts = parts_bytes(row) / PARTS_LIST_BYTES + 1;
    return (n - n_kept) / ((n + n_parts - 1) / n_parts) * ROWS_FOOTPRINT_BYTES;
}

static void list_op_trim(struct op_context *cx, const struct command *c)
{
    struct list l;
    uint64_t first;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL) {
        outcome_ok(cx->out);
        return;
    }
    uint64_t n = clamp(parts_head_read(row->value).n, c->nums[0], c->nums[1], &first);
    if (n > 0 && !footprint_admit(cx, trim_footprint(row, n)))
        return;
    outcome_ok(cx->out);
    if (n == 0) {
        key_delete(cx, c->args[0], row);
        return;
    }
    list_open(cx, c->args[0], row, &l);
    if (n == list_n(&l))
        notify_told(cx, "ltrim", c->args[0]);
    list_cut(&l, LIST_TAIL, list_n(&l) - first - n);
    list_cut(&l, LIST_HEAD, first);
    list_close(&l);
}

/* ---- Reading ---- */

void list_op_len(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

static void list_op_range(struct op_context *cx, const struct command *c)
{
    struct list l;
    uint64_t first, n;
    const struct row *row = key_find(cx, c->args[0]);
    list_open(cx, c->args[0], row, &l);
    n = clamp(list_n(&l), c->nums[0], c->nums[1], &first);
    outcome_array(cx->out, (uint32_t)n);
    for (uint64_t i = first; i < first + n && op_step(cx, WORK_ELEMENT); i++) {
        struct bytes e = list_at(&l, i);
        outcome_bulk(cx->out, e.base, e.len);
    }
}

static void list_op_index(struct op_context *cx, const struct command *c)
{
    struct list l;
    uint64_t index;
    const struct row *row = key_find(cx, c->args[0]);
    list_open(cx, c->args[0], row, &l);
    if (index_of(list_n(&l), c->nums[0], &index)) {
        struct bytes e = list_at(&l, index);
        outcome_bulk(cx->out, e.base, e.len);
    } else {
        outcome_nil(cx->out);
    }
}

struct search {
    struct bytes element;
    bool from_tail;
    uint64_t skip, max, look; /* Matches to pass by, matches wanted, elements looked at. */
};

static struct search search_of(const struct command *c, uint64_t n)
{
    int64_t rank = c->nums[0], count = c->nums[1], look = c->nums[2];
    uint64_t nth = rank < 0 ? (uint64_t)0 - (uint64_t)rank : (uint64_t)rank;
    return (struct search){.element = c->args[1],
                           .from_tail = rank < 0,
                           .skip = nth > 0 ? nth - 1 : 0,
                           .max = count < 0    ? 1
                                  : count == 0 ? UINT64_MAX
                                               : (uint64_t)count,
                           .look = look > 0 && (uint64_t)look < n ? (uint64_t)look : n};
}

/* The places of what is found, as outcomes. How many. */
static uint32_t search(struct op_context *cx, struct list *l, struct search s)
{
    uint32_t n = 0;
    for (uint64_t i = 0; i < s.look && n < s.max && op_step(cx, WORK_ELEMENT); i++) {
        uint64_t index = s.from_tail ? list_n(l) - 1 - i : i;
        if (!bytes_equal(list_at(l, index), s.element))
            continue;
        if (s.skip > 0) {
            s.skip--;
            continue;
        }
        outcome_int(cx->out, (int64_t)index);
        n++;
    }
    return n;
}

static void list_op_pos(struct op_context *cx, const struct command *c)
{
    struct list l;
    bool one = c->nums[1] < 0;
    size_t at = cx->out->len;
    const struct row *row = key_find(cx, c->args[0]);
    list_open(cx, c->args[0], row, &l);
    if (!one)
        outcome_array(cx->out, 0);
    uint32_t n = search(cx, &l, search_of(c, list_n(&l)));
    if (!one)
        outcome_array_recount(cx->out, at, n);
    else if (n == 0)
        outcome_nil(cx->out);
}

const struct op_row list_ops[] = {
    {OP_PUSH, list_op_push, 2, ARGS_ANY, 1, KIND_LIST, TRAIT_ELEMENTS, .event_of = notify_name_push},
    {OP_POP, list_op_pop, 1, 1, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
     .event_of = notify_name_pop},
    {OP_LSET, list_op_set, 2, 2, 1, KIND_LIST, TRAIT_ELEMENTS, .cost = cost_elements, .event = "lset"},
    {OP_LREM, list_op_rem, 2, 2, 1, KIND_LIST,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS, .cost = cost_elements,
     .event = "lrem"},
    {OP_LTRIM, list_op_trim, 1, 1, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
     .cost = cost_elements, .event = "ltrim"},
    {OP_LINSERT, list_op_insert, 3, 3, 1, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS, .cost = cost_elements,
     .event = "linsert"},
    {OP_LMOVE, list_op_move, 2, 2, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS, .event_of = notify_name_move},
    {OP_LMPOP, list_op_mpop, 1, ARGS_ANY, 2, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
     .event_of = notify_name_pop},
    {OP_LLEN, list_op_len, 1, 1, 0, KIND_LIST, TRAIT_READS},
    {OP_LRANGE, list_op_range, 1, 1, 2, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    {OP_LINDEX, list_op_index, 1, 1, 1, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    {OP_LPOS, list_op_pos, 2, 2, 3, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    {OP_BPOP, list_op_bpop, 1, ARGS_ANY, 3, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
     .event_of = notify_name_pop},
    {OP_BMOVE, list_op_bmove, 2, 2, 3, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS, .event_of = notify_name_move},
    {0},
};
