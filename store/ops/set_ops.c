/* set_ops.c - commands on the members of one set, and SMOVE. The key of a set is deleted with its last member. */
#include "store/types/draws.h"
#include "store/types/set.h"
#include "store/context/footprint.h"
#include <stdlib.h>

/* Estimates, so that SPOP can be rejected before it changes anything. */
#define WORK_MEMBER_POPPED 150
#define WORK_LEAF_REWRITTEN 500

/* ---- Writing ---- */

static void change_members(struct op_context *cx, const struct command *c,
                           bool (*change)(struct set *s, struct bytes member))
{
    struct set s;
    set_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &s);
    uint64_t n = set_change_many(&s, change, c->args + 1, c->n_args - 1);
    set_close(&s);
    outcome_int(cx->out, (int64_t)n);
}

static void set_op_add(struct op_context *cx, const struct command *c)
{
    change_members(cx, c, set_add);
}

static void set_op_remove(struct op_context *cx, const struct command *c)
{
    change_members(cx, c, set_remove);
}

static bool change_member(struct op_context *cx, struct bytes key, bool (*change)(struct set *s, struct bytes member),
                          struct bytes member)
{
    struct set s;
    set_open(cx, key, key_find_for_write(cx, key), &s);
    bool changed = change(&s, member);
    set_close(&s);
    return changed;
}

static void set_op_move(struct op_context *cx, const struct command *c)
{
    struct bytes from = c->args[0], to = c->args[1], member = c->args[2];
    const struct row *row;
    if (key_find_for_write(cx, from) != NULL && !key_find_of_kind(cx, to, KIND_SET, &row))
        return;
    bool is_move = !bytes_equal(from, to);
    bool found = change_member(cx, from, is_move ? set_remove : set_contains, member);
    if (found && is_move)
        change_member(cx, to, set_add, member);
    outcome_int(cx->out, found);
}

static const char *set_op_move_event(const struct command *c, struct bytes key)
{
    return bytes_equal(key, c->args[0]) ? "srem" : "sadd";
}

/* ---- Reading ---- */

static void open_for_reading(struct op_context *cx, const struct command *c, struct set *ret)
{
    set_open(cx, c->args[0], key_find(cx, c->args[0]), ret);
}

static void set_op_count(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

static void set_op_contains(struct op_context *cx, const struct command *c)
{
    struct set s;
    open_for_reading(cx, c, &s);
    if (c->nums[0] == 0) {
        outcome_int(cx->out, set_contains(&s, c->args[1]));
        return;
    }
    outcome_array(cx->out, c->n_args - 1);
    for (uint32_t i = 1; i < c->n_args && op_step(cx, 0); i++)
        outcome_int(cx->out, set_contains(&s, c->args[i]));
}

static void set_op_members(struct op_context *cx, const struct command *c)
{
    struct set s;
    open_for_reading(cx, c, &s);
    outcome_set(cx->out, (uint32_t)set_count(&s));
    set_write_members(&s, cx->out);
}

static void set_op_scan(struct op_context *cx, const struct command *c)
{
    struct set s;
    open_for_reading(cx, c, &s);
    set_scan(&s, (uint64_t)c->nums[0], (uint64_t)c->nums[1], c->args[1]);
}

/* ---- Random members ---- */

static void reply_member(struct op_context *cx, struct set *s, uint64_t rank)
{
    struct bytes member = set_at(s, rank);
    outcome_bulk(cx->out, member.base, member.len);
}

/* Appends k different members. Returns their ranks, which the caller frees, or NULL as draws_distinct() does. */
static uint64_t *reply_distinct(struct op_context *cx, struct set *s, struct draws *d, uint64_t k)
{
    uint64_t *ranks = draws_distinct(cx, d, set_count(s), k);
    for (uint64_t i = 0; ranks != NULL && i < k && op_step(cx, WORK_ELEMENT); i++)
        reply_member(cx, s, ranks[i]);
    return ranks;
}

static void reply_repeated(struct op_context *cx, struct set *s, struct draws *d, uint64_t k)
{
    if (k > DRAWS_REPEATED_MAX) {
        op_refuse_limit(cx, REFUSAL_TOO_MANY_MEMBERS_DRAWN, DRAWS_REPEATED_MAX);
        return;
    }
    outcome_array(cx->out, (uint32_t)k);
    for (uint64_t i = 0; i < k && op_step(cx, WORK_ELEMENT); i++)
        reply_member(cx, s, draws_next(d, set_count(s)));
}

static void set_op_random(struct op_context *cx, const struct command *c)
{
    struct set s;
    struct draws d = {(uint64_t)c->nums[0]};
    open_for_reading(cx, c, &s);
    uint64_t n = set_count(&s);
    if (c->n_nums == 1 && n == 0) {
        outcome_nil(cx->out);
    } else if (c->n_nums == 1) {
        reply_member(cx, &s, draws_next(&d, n));
    } else if (n > 0 && c->nums[1] < 0) {
        reply_repeated(cx, &s, &d, 0 - (uint64_t)c->nums[1]);
    } else if ((uint64_t)c->nums[1] >= n) {
        outcome_array(cx->out, (uint32_t)n);
        set_write_members(&s, cx->out);
    } else {
        outcome_array(cx->out, (uint32_t)c->nums[1]);
        free(reply_distinct(cx, &s, &d, (uint64_t)c->nums[1]));
    }
}

static void set_op_pop(struct op_context *cx, const struct command *c)
{
    struct set s;
    set_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &s);
    if (set_count(&s) == 0) {
        outcome_nil(cx->out);
        return;
    }
    uint64_t rank = draws_next(&(struct draws){(uint64_t)c->nums[0]}, set_count(&s));
    reply_member(cx, &s, rank);
    set_remove_at(&s, rank, 1);
    set_close(&s);
}

/* The whole reply is built first. If it is too large, or removing the members would take too long, nothing changes. */
static void pop_some(struct op_context *cx, struct set *s, struct draws *d, uint64_t k)
{
    size_t at = op_begin_bounded(cx);
    uint64_t leaves = s->value.head.bytes / (BTREE_LEAF_BYTES_MAX / 2) + 1;
    outcome_set(cx->out, (uint32_t)k);
    uint64_t *ranks = reply_distinct(cx, s, d, k);
    op_expect_work(cx, k * WORK_MEMBER_POPPED + (k < leaves ? k : leaves) * WORK_LEAF_REWRITTEN);
    if (!op_reject_incomplete(cx, at) && ranks != NULL) {
        while (k > 0 && footprint_may_continue(cx))
            set_remove_at(s, ranks[--k], 1);
        set_close(s);
    }
    free(ranks);
}

static void pop_all(struct op_context *cx, struct set *s)
{
    size_t at = op_begin_bounded(cx);
    outcome_set(cx->out, (uint32_t)set_count(s));
    set_write_members(s, cx->out);
    if (!op_reject_incomplete(cx, at))
        tree_value_delete(&s->value);
}

static void set_op_pop_many(struct op_context *cx, const struct command *c)
{
    struct set s;
    set_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &s);
    if ((uint64_t)c->nums[1] >= set_count(&s))
        pop_all(cx, &s);
    else
        pop_some(cx, &s, &(struct draws){(uint64_t)c->nums[0]}, (uint64_t)c->nums[1]);
}

const struct op_row set_ops[] = {
    {OP_SADD, set_op_add, 2, ARGS_ANY, 0, KIND_SET, TRAIT_ELEMENTS | TRAIT_MANY_ROWS, .event = "sadd"},
    {OP_SREM, set_op_remove, 2, ARGS_ANY, 0, KIND_SET, TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_MANY_ROWS,
     .event = "srem"},
    {OP_SMOVE, set_op_move, 3, 3, 0, KIND_SET, TRAIT_ELEMENTS, .event_of = set_op_move_event},
    {OP_SPOP, set_op_pop, 1, 1, 1, KIND_SET, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
     .event = "spop"},
    {OP_SPOP_MANY, set_op_pop_many, 1, 1, 2, KIND_SET,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS, .event = "spop"},
    {OP_SCARD, set_op_count, 1, 1, 0, KIND_SET, TRAIT_READS},
    {OP_SISMEMBER, set_op_contains, 2, ARGS_ANY, 1, KIND_SET, TRAIT_READS},
    {OP_SMEMBERS, set_op_members, 1, 1, 0, KIND_SET, TRAIT_READS},
    {OP_SSCAN, set_op_scan, 2, 2, 2, KIND_SET, TRAIT_READS},
    {OP_SRANDMEMBER, set_op_random, 1, 1, 1, KIND_SET, TRAIT_READS},
    {0},
};
