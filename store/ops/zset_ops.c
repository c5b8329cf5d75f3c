/* zset_ops.c - commands about the members of one sorted set. A key is deleted with its last member. */
#include "store/ops/zset_ops.h"
#include "store/text/score.h"
#include "store/types/draws.h"
#include "store/context/footprint.h"
#include <math.h>
#include <stdlib.h>

#define WORK_SCORE_BYTE 2 /* To parse a score twice. */

/* ---- Replies ---- */

static void reply_score(struct family *f, double score)
{
    char text[SCORE_TEXT_BYTES_MAX];
    work_add(&f->work, WORK_SCORE_TEXT);
    outcome_double(f->out, text, score_write(text, score));
}

static uint32_t values_of(uint64_t n_items, enum zset_shape shape)
{
    return (uint32_t)(shape == ZSET_FLAT ? 2 * n_items : n_items);
}

void zset_reply_array(struct family *f, uint64_t n, enum zset_shape shape)
{
    outcome_array(f->out, values_of(n, shape));
}

void zset_reply_item(struct family *f, struct zset_item item, enum zset_shape shape)
{
    if (shape == ZSET_PAIRS)
        outcome_array(f->out, 2);
    outcome_bulk(f->out, item.member.base, item.member.len);
    if (shape == ZSET_PAIRS || shape == ZSET_FLAT)
        reply_score(f, item.score);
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
static bool has_valid_pairs(struct family *f, const struct command *c)
{
    int64_t first = c->nums[ZADD_FIRST_SCORE];
    double ignored;
    if (first < 1 || first >= c->n_args || (c->n_args - first) % 2 != 0)
        return false;
    for (uint32_t i = (uint32_t)first; i < c->n_args; i += 2) {
        work_add(&f->work, c->args[i].len * WORK_SCORE_BYTE);
        if (!score_read(c->args[i], &ignored))
            return false;
    }
    return c->nums[ZADD_INCR] == 0 || c->n_args - first == 2;
}

static void zset_op_add(struct family *f, const struct command *c)
{
    struct zset z;
    struct zset_item item = {.score = 0};
    int64_t results[ADD_NAN + 1] = {0};
    if (!has_valid_pairs(f, c)) {
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    zset_open(f, c->args[0], family_live_for_write(f, c->args[0]), &z);
    for (uint32_t i = (uint32_t)c->nums[ZADD_FIRST_SCORE]; i < c->n_args && footprint_may_continue(f); i += 2) {
        score_read(c->args[i], &item.score);
        item.member = c->args[i + 1];
        results[add_item(&z, c, &item)]++;
    }
    zset_close(&z);
    if (c->nums[ZADD_INCR] == 0)
        outcome_int(f->out, results[ADD_ADDED] + (c->nums[ZADD_CH] != 0 ? results[ADD_UPDATED] : 0));
    else if (results[ADD_NAN] > 0)
        family_refuse(f, REFUSAL_SCORE_NAN);
    else if (results[ADD_SKIPPED] > 0)
        outcome_nil(f->out);
    else
        reply_score(f, item.score);
}

static const char *zset_event_add(const struct command *c, struct bytes key)
{
    (void)key;
    return c->nums[ZADD_INCR] != 0 ? "zincr" : "zadd";
}

static void zset_op_rem(struct family *f, const struct command *c)
{
    struct zset z;
    zset_open(f, c->args[0], family_live_for_write(f, c->args[0]), &z);
    uint64_t before = zset_count(&z);
    for (uint32_t i = 1; i < c->n_args && footprint_may_continue(f); i++) {
        struct zset_item item = {.member = c->args[i]};
        if (zset_score(&z, item.member, &item.score))
            zset_remove(&z, item);
    }
    outcome_int(f->out, (int64_t)(before - zset_count(&z)));
    zset_close(&z);
}

/* ---- Popping ---- */

void zset_pop(struct zset *z, enum zset_end end, uint64_t max, enum zset_shape shape)
{
    struct family *f = z->value.f;
    uint64_t count = zset_count(z), n = 0;
    size_t at = f->out->len;
    outcome_array(f->out, 0);
    for (; n < max && n < count && f->out->len - at <= ZSET_POP_BYTES_MAX; n++) {
        work_add(&f->work, WORK_ELEMENT);
        zset_reply_item(f, zset_at(z, end == ZSET_MIN ? n : count - 1 - n), shape);
    }
    outcome_array_recount(f->out, at, values_of(n, shape));
    zset_remove_range(z, end == ZSET_MIN ? 0 : count - n, n);
}

static void pop_key(struct family *f, const struct command *c, struct bytes key, enum zset_shape shape)
{
    struct zset z;
    zset_open(f, key, family_live_for_write(f, key), &z);
    zset_pop(&z, c->nums[0] == ZSET_MIN ? ZSET_MIN : ZSET_MAX, (uint64_t)c->nums[1], shape);
    zset_close(&z);
}

static void zset_op_pop(struct family *f, const struct command *c)
{
    pop_key(f, c, c->args[0], (enum zset_shape)c->nums[2]);
}

void zset_op_mpop(struct family *f, const struct command *c)
{
    for (uint32_t i = 0; i < c->n_args; i++) {
        const struct row *row;
        if (!family_of_kind(f, c->args[i], KIND_ZSET, &row))
            return;
        if (row == NULL)
            continue;
        outcome_array(f->out, 2);
        outcome_bulk(f->out, c->args[i].base, c->args[i].len);
        pop_key(f, c, c->args[i], ZSET_PAIRS);
        return;
    }
    outcome_nil_array(f->out);
}

const char *zset_event_pop(const struct command *c, struct bytes key)
{
    (void)key;
    return c->nums[0] == ZSET_MIN ? "zpopmin" : "zpopmax";
}

/* ---- Reading ---- */

static void open_first_arg(struct family *f, const struct command *c, struct zset *ret)
{
    zset_open(f, c->args[0], family_live(f, c->args[0]), ret);
}

static void zset_op_card(struct family *f, const struct command *c)
{
    const struct row *row = family_live(f, c->args[0]);
    outcome_int(f->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

static void zset_op_score(struct family *f, const struct command *c)
{
    struct zset z;
    double score;
    open_first_arg(f, c, &z);
    for (uint32_t i = 1; i < c->n_args && family_step(f, 0); i++) {
        if (zset_score(&z, c->args[i], &score))
            reply_score(f, score);
        else
            outcome_nil(f->out);
    }
}

static void zset_op_mscore(struct family *f, const struct command *c)
{
    outcome_array(f->out, c->n_args - 1);
    zset_op_score(f, c);
}

static void zset_op_rank(struct family *f, const struct command *c)
{
    struct zset z;
    struct zset_item item = {.member = c->args[1]};
    bool with_score = c->nums[1] != 0;
    open_first_arg(f, c, &z);
    if (!zset_score(&z, item.member, &item.score)) {
        if (with_score)
            outcome_nil_array(f->out);
        else
            outcome_nil(f->out);
        return;
    }
    uint64_t rank = zset_rank(&z, item);
    if (with_score)
        outcome_array(f->out, 2);
    outcome_int(f->out, (int64_t)(c->nums[0] == ZSET_MIN ? rank : zset_count(&z) - 1 - rank));
    if (with_score)
        reply_score(f, item.score);
}

static void zset_op_scan(struct family *f, const struct command *c)
{
    struct zset z;
    open_first_arg(f, c, &z);
    zset_scan(&z, (uint64_t)c->nums[0], (uint64_t)c->nums[1], c->args[1]);
}

/* ---- ZRANDMEMBER ---- */

static void draw_with_repeats(struct zset *z, struct draws *d, uint64_t n, enum zset_shape shape)
{
    struct family *f = z->value.f;
    if (n > DRAWS_REPEATED_MAX) {
        family_refuse_past(f, REFUSAL_TOO_MANY_MEMBERS_DRAWN, DRAWS_REPEATED_MAX);
        return;
    }
    zset_reply_array(f, n, shape);
    for (uint64_t i = 0; i < n && family_step(f, WORK_ELEMENT); i++)
        zset_reply_item(f, zset_at(z, draws_next(d, zset_count(z))), shape);
}

static void draw_distinct(struct zset *z, struct draws *d, uint64_t n, enum zset_shape shape)
{
    struct family *f = z->value.f;
    uint64_t *ranks = draws_distinct(f, d, zset_count(z), n);
    zset_reply_array(f, n, shape);
    for (uint64_t i = 0; ranks != NULL && i < n && family_step(f, WORK_ELEMENT); i++)
        zset_reply_item(f, zset_at(z, ranks[i]), shape);
    free(ranks);
}

static void zset_op_randmember(struct family *f, const struct command *c)
{
    struct zset z;
    struct draws d = {(uint64_t)c->nums[0]};
    open_first_arg(f, c, &z);
    uint64_t size = zset_count(&z), count = c->n_nums < 3 ? 1 : (uint64_t)c->nums[1];
    if (c->n_nums < 3 && size == 0)
        outcome_nil(f->out);
    else if (c->n_nums < 3)
        zset_reply_item(f, zset_at(&z, draws_next(&d, size)), ZSET_MEMBERS);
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
