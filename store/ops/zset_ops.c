/* zset_ops.c - commands about the members of one sorted set. A key is deleted with its last member. */
#include "store/ops/zset_ops.h"
#include "store/text/score.h"
#include "store/types/draws.h"
#include "store/context/footprint.h"
#include <math.h>
#include <stdlib.h>

#define WORK_SCORE_BYTE 2 /* To parse a score twice. */

/* ---- Replies ---- */

static void reply_score(struct op_context *cx, double score)
{
    char text[SCORE_TEXT_BYTES_MAX];
    work_add(&cx->work, WORK_SCORE_TEXT);
    outcome_double(cx->out, text, score_write(text, score));
}

static uint32_t values_of(uint64_t n_items, enum zset_shape shape)
{
    return (uint32_t)(shape == ZSET_FLAT ? 2 * n_items : n_items);
}

void zset_reply_array(struct op_context *cx, uint64_t n, enum zset_shape shape)
{
    outcome_array(cx->out, values_of(n, shape));
}

void zset_reply_item(struct op_context *cx, struct zset_item item, enum zset_shape shape)
{
    if (shape == ZSET_PAIRS)
        outcome_array(cx->out, 2);
    outcome_bulk(cx->out, item.member.base, item.member.len);
    if (shape == ZSET_PAIRS || shape == ZSET_FLAT)
        reply_score(cx, item.score);
}

/* ---- ZADD and ZREM ---- */

enum add_result { ADD_SKIPPED, ADD_UNCHANGED, ADD_UPDATED, ADD_ADDED, ADD_NAN };

/* With INCR, replaces the item's score by the sum. */
static enum add_result add_item(struct zset *z, const struct command *c, struct zset_item *item)
{
    double old;
    if (!zset_score(z, item->member, &old)) {
        if ((c->flags & CMD_XX) != 0)
            return ADD_SKIPPED;
        zset_add(z, *item);
        return ADD_ADDED;
    }
    if ((c->flags & CMD_NX) != 0)
        return ADD_SKIPPED;
    if (c->nums[ZADD_INCR] != 0)
        item->score += old;
    if (isnan(item->score))
        return ADD_NAN;
    if (((c->flags & CMD_GT) != 0 && item->score <= old) || ((c->flags & CMD_LT) != 0 && item->score >= old))
        return ADD_SKIPPED;
    if (item->score == old)
        return ADD_UNCHANGED;
    zset_rescore(z, (struct zset_item){old, item->member}, item->score);
    return ADD_UPDATED;
}

/* The encoder has checked this, but a command may come from a broken peer. */
static bool has_valid_pairs(struct op_context *cx, const struct command *c)
{
    int64_t first = c->nums[ZADD_FIRST_SCORE];
    double ignored;
    if (first < 1 || first >= c->n_args || (c->n_args - first) % 2 != 0)
        return false;
    for (uint32_t i = (uint32_t)first; i < c->n_args; i += 2) {
        work_add(&cx->work, c->args[i].len * WORK_SCORE_BYTE);
        if (!score_read(c->args[i], &ignored))
            return false;
    }
    return c->nums[ZADD_INCR] == 0 || c->n_args - first == 2;
}

static void zset_op_add(struct op_context *cx, const struct command *c)
{
    struct zset z;
    struct zset_item item = {.score = 0};
    int64_t results[ADD_NAN + 1] = {0};
    if (!has_valid_pairs(cx, c)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    zset_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &z);
    for (uint32_t i = (uint32_t)c->nums[ZADD_FIRST_SCORE]; i < c->n_args && footprint_may_continue(cx); i += 2) {
        (void)score_read(c->args[i], &item.score); /* has_valid_pairs() has checked it. */
        item.member = c->args[i + 1];
        results[add_item(&z, c, &item)]++;
    }
    zset_close(&z);
    if (c->nums[ZADD_INCR] == 0)
        outcome_int(cx->out, results[ADD_ADDED] + (c->nums[ZADD_CH] != 0 ? results[ADD_UPDATED] : 0));
    else if (results[ADD_NAN] > 0)
        op_refuse(cx, REFUSAL_SCORE_NAN);
    else if (results[ADD_SKIPPED] > 0)
        outcome_nil(cx->out);
    else
        reply_score(cx, item.score);
}

static const char *zset_event_add(const struct command *c, struct bytes key)
{
    (void)key;
    return c->nums[ZADD_INCR] != 0 ? "zincr" : "zadd";
}

static void zset_op_rem(struct op_context *cx, const struct command *c)
{
    struct zset z;
    zset_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &z);
    uint64_t before = zset_count(&z);
    for (uint32_t i = 1; i < c->n_args && footprint_may_continue(cx); i++) {
        struct zset_item item = {.member = c->args[i]};
        if (zset_score(&z, item.member, &item.score))
            zset_remove(&z, item);
    }
    outcome_int(cx->out, (int64_t)(before - zset_count(&z)));
    zset_close(&z);
}

/* ---- Popping ---- */

void zset_pop(struct zset *z, enum zset_end end, uint64_t max, enum zset_shape shape)
{
    struct op_context *cx = z->value.cx;
    uint64_t count = zset_count(z), n = 0;
    size_t at = cx->out->len;
    outcome_array(cx->out, 0);
    for (; n < max && n < count && cx->out->len - at <= ZSET_POP_BYTES_MAX; n++) {
        work_add(&cx->work, WORK_ELEMENT);
        zset_reply_item(cx, zset_at(z, end == ZSET_MIN ? n : count - 1 - n), shape);
    }
    outcome_array_recount(cx->out, at, values_of(n, shape));
    zset_remove_range(z, end == ZSET_MIN ? 0 : count - n, n);
}

static void pop_key(struct op_context *cx, const struct command *c, struct bytes key, enum zset_shape shape)
{
    struct zset z;
    zset_open(cx, key, key_find_for_write(cx, key), &z);
    zset_pop(&z, c->nums[0] == ZSET_MIN ? ZSET_MIN : ZSET_MAX, (uint64_t)c->nums[1], shape);
    zset_close(&z);
}

static void zset_op_pop(struct op_context *cx, const struct command *c)
{
    pop_key(cx, c, c->args[0], (enum zset_shape)c->nums[2]);
}

void zset_op_mpop(struct op_context *cx, const struct command *c)
{
    for (uint32_t i = 0; i < c->n_args; i++) {
        const struct row *row;
        if (!key_find_of_kind(cx, c->args[i], KIND_ZSET, &row))
            return;
        if (row == NULL)
            continue;
        outcome_array(cx->out, 2);
        outcome_bulk(cx->out, c->args[i].base, c->args[i].len);
        pop_key(cx, c, c->args[i], ZSET_PAIRS);
        return;
    }
    outcome_nil_array(cx->out);
}

const char *zset_event_pop(const struct command *c, struct bytes key)
{
    (void)key;
    return c->nums[0] == ZSET_MIN ? "zpopmin" : "zpopmax";
}

/* ---- Reading ---- */

static void open_first_arg(struct op_context *cx, const struct command *c, struct zset *ret)
{
    zset_open(cx, c->args[0], key_find(cx, c->args[0]), ret);
}

static void zset_op_card(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

static void zset_op_score(struct op_context *cx, const struct command *c)
{
    struct zset z;
    double score;
    open_first_arg(cx, c, &z);
    for (uint32_t i = 1; i < c->n_args && op_step(cx, 0); i++) {
        if (zset_score(&z, c->args[i], &score))
            reply_score(cx, score);
        else
            outcome_nil(cx->out);
    }
}

static void zset_op_mscore(struct op_context *cx, const struct command *c)
{
    outcome_array(cx->out, c->n_args - 1);
    zset_op_score(cx, c);
}

static void zset_op_rank(struct op_context *cx, const struct command *c)
{
    struct zset z;
    struct zset_item item = {.member = c->args[1]};
    bool with_score = c->nums[1] != 0;
    open_first_arg(cx, c, &z);
    if (!zset_score(&z, item.member, &item.score)) {
        if (with_score)
            outcome_nil_array(cx->out);
        else
            outcome_nil(cx->out);
        return;
    }
    uint64_t rank = zset_rank(&z, item);
    if (with_score)
        outcome_array(cx->out, 2);
    outcome_int(cx->out, (int64_t)(c->nums[0] == ZSET_MIN ? rank : zset_count(&z) - 1 - rank));
    if (with_score)
        reply_score(cx, item.score);
}

static void zset_op_scan(struct op_context *cx, const struct command *c)
{
    struct zset z;
    open_first_arg(cx, c, &z);
    zset_scan(&z, (uint64_t)c->nums[0], (uint64_t)c->nums[1], c->args[1]);
}

/* ---- ZRANDMEMBER ---- */

static void draw_with_repeats(struct zset *z, struct draws *d, uint64_t n, enum zset_shape shape)
{
    struct op_context *cx = z->value.cx;
    if (n > DRAWS_REPEATED_MAX) {
        op_refuse_limit(cx, REFUSAL_TOO_MANY_MEMBERS_DRAWN, DRAWS_REPEATED_MAX);
        return;
    }
    zset_reply_array(cx, n, shape);
    for (uint64_t i = 0; i < n && op_step(cx, WORK_ELEMENT); i++)
        zset_reply_item(cx, zset_at(z, draws_next(d, zset_count(z))), shape);
}

static void draw_distinct(struct zset *z, struct draws *d, uint64_t n, enum zset_shape shape)
{
    struct op_context *cx = z->value.cx;
    uint64_t *ranks = draws_distinct(cx, d, zset_count(z), n);
    zset_reply_array(cx, n, shape);
    for (uint64_t i = 0; ranks != NULL && i < n && op_step(cx, WORK_ELEMENT); i++)
        zset_reply_item(cx, zset_at(z, ranks[i]), shape);
    free(ranks);
}

static void zset_op_randmember(struct op_context *cx, const struct command *c)
{
    struct zset z;
    struct draws d = {(uint64_t)c->nums[0]};
    open_first_arg(cx, c, &z);
    uint64_t size = zset_count(&z), count = c->n_nums < 3 ? 1 : (uint64_t)c->nums[1];
    if (c->n_nums < 3 && size == 0)
        outcome_nil(cx->out);
    else if (c->n_nums < 3)
        zset_reply_item(cx, zset_at(&z, draws_next(&d, size)), ZSET_MEMBERS);
    else if (c->nums[1] < 0 && size > 0)
        draw_with_repeats(&z, &d, 0 - count, (enum zset_shape)c->nums[2]);
    else
        draw_distinct(&z, &d, count < size ? count : size, (enum zset_shape)c->nums[2]);
}

const struct op_row zset_ops[] = {
    {OP_ZADD, zset_op_add, 3, ARGS_ANY, ZADD_NUMS, KIND_ZSET, TRAIT_ELEMENTS | TRAIT_MANY_ROWS,
     .event_of = zset_event_add},
    {OP_ZREM, zset_op_rem, 2, ARGS_ANY, 0, KIND_ZSET, TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_MANY_ROWS,
     .event = "zrem"},
    {OP_ZPOP, zset_op_pop, 1, 1, 3, KIND_ZSET,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS,
     .event_of = zset_event_pop},
    {OP_ZMPOP, zset_op_mpop, 1, ARGS_ANY, 2, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS,
     .event_of = zset_event_pop},
    {OP_ZCARD, zset_op_card, 1, 1, 0, KIND_ZSET, TRAIT_READS},
    {OP_ZSCORE, zset_op_score, 2, 2, 0, KIND_ZSET, TRAIT_READS},
    {OP_ZMSCORE, zset_op_mscore, 2, ARGS_ANY, 0, KIND_ZSET, TRAIT_READS},
    {OP_ZRANK, zset_op_rank, 2, 2, 2, KIND_ZSET, TRAIT_READS},
    {OP_ZRANDMEMBER, zset_op_randmember, 1, 1, 1, KIND_ZSET, TRAIT_READS},
    {OP_ZSCAN, zset_op_scan, 2, 2, 2, KIND_ZSET, TRAIT_READS},
    {0},
};
