/* zset_combine_ops.c - unions, intersections and differences of sorted sets. A set counts as a sorted set in which
 * every score is 1. A command may name any number of keys, so only one source is open at a time. */
#include "store/text/score.h"
#include "store/types/hash_order.h"
#include "store/types/set.h"
#include "store/ops/zset_result.h"
#include <math.h>
#include <stdlib.h>

#define COUNT_SLICE_MEMBERS 128 /* ZINTERCARD tests so many members at a time, or so many bytes. */
#define COUNT_SLICE_BYTES ((size_t)1 << 20)
#define WORK_SOURCE 100      /* To check, sort and open a source. */
#define WORK_UNION_MEMBER 20 /* Beside reading and hashing it. */

struct source {
    struct bytes key;
    double weight;
    uint64_t count;
    uint32_t position; /* In the command. */
};

struct combination {
    struct op_context *cx;
    enum zset_combination how;
    enum zset_aggregate aggregate;
    struct source *sources;
    uint32_t n_sources;
    struct zset_result result;
};

/* ---- Sources ---- */

struct reader {
    bool is_set;
    union {
        struct set set;
        struct zset zset;
    };
};

static void reader_open(struct op_context *cx, const struct source *source, struct reader *ret)
{
    const struct row *row = key_find(cx, source->key);
    work_add(&cx->work, WORK_ARGUMENT);
    ret->is_set = row != NULL && row->type == VALUE_SET;
    if (ret->is_set)
        set_open(cx, source->key, row, &ret->set);
    else
        zset_open(cx, source->key, row, &ret->zset);
}

static struct zset_item reader_at(struct reader *r, uint64_t rank)
{
    return r->is_set ? (struct zset_item){1, set_at(&r->set, rank)} : zset_at(&r->zset, rank);
}

static bool reader_score(struct reader *r, struct bytes member, double *ret)
{
    *ret = 1;
    return r->is_set ? set_contains(&r->set, member) : zset_score(&r->zset, member, ret);
}

/* The encoder has checked this, but a command may come from a broken peer. */
static bool has_args(const struct command *c, int64_t first)
{
    int64_t n = c->nums[ZCOMBINE_KEYS];
    return first >= 0 && n > 0 && first < c->n_args && n <= c->n_args - first;
}

/* False: the error has been replied. */
static bool read_source(struct op_context *cx, const struct command *c, uint32_t i, struct source *ret)
{
    int64_t weights = c->nums[ZCOMBINE_FIRST_WEIGHT];
    *ret = (struct source){.key = c->args[c->nums[ZCOMBINE_FIRST_KEY] + i], .weight = 1, .position = i};
    work_add(&cx->work, WORK_SOURCE + (weights != 0 ? c->args[weights + i].len : 0));
    if (weights != 0 && !score_read(c->args[weights + i], &ret->weight)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return false;
    }
    const struct row *row = key_find(cx, ret->key);
    if (row != NULL && row->type != VALUE_ZSET && row->type != VALUE_SET) {
        op_refuse(cx, REFUSAL_WRONGTYPE);
        return false;
    }
    ret->count = row == NULL ? 0 : parts_head_read(row->value).n;
    return true;
}

static int compare_sources(const void *a, const void *b)
{
    const struct source *left = a, *right = b;
    if (left->count != right->count)
        return left->count < right->count ? -1 : 1;
    return (left->position > right->position) - (left->position < right->position);
}

/* The smallest source comes first. Redis adds scores in that order too, which decides how their sum is rounded.
 * False: the error has been replied. Call combination_release() either way. */
static bool combination_init(struct op_context *cx, const struct command *c, struct combination *ret)
{
    *ret = (struct combination){.cx = cx,
                                .how = (enum zset_combination)c->nums[ZCOMBINE_HOW],
                                .aggregate = (enum zset_aggregate)c->nums[ZCOMBINE_AGGREGATE],
                                .n_sources = (uint32_t)c->nums[ZCOMBINE_KEYS],
                                .result = {.cx = cx}};
    if (!has_args(c, c->nums[ZCOMBINE_FIRST_KEY]) || !has_args(c, c->nums[ZCOMBINE_FIRST_WEIGHT])) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return false;
    }
    ret->sources = op_allocate(cx, ret->n_sources * sizeof *ret->sources);
    if (ret->sources == NULL)
        return false;
    for (uint32_t i = 0; i < ret->n_sources; i++)
        if (!read_source(cx, c, i, &ret->sources[i]))
            return false;
    if (ret->how != ZSET_DIFF)
        qsort(ret->sources, ret->n_sources, sizeof *ret->sources, compare_sources);
    return true;
}

static void combination_release(struct combination *c)
{
    zset_result_release(&c->result);
    free(c->sources);
}

/* ---- Scores ---- */

static double zero_if_nan(double score)
{
    return isnan(score) ? 0 : score;
}

static double aggregate(enum zset_aggregate how, double so_far, double score)
{
    if (how == ZSET_LEAST)
        return score < so_far ? score : so_far;
    if (how == ZSET_GREATEST)
        return score > so_far ? score : so_far;
    return zero_if_nan(so_far + score);
}

static struct zset_item weighted_at(struct reader *r, const struct source *source, uint64_t rank)
{
    struct zset_item item = reader_at(r, rank);
    return (struct zset_item){zero_if_nan(item.score * source->weight), item.member};
}

/* ---- Unions ---- */

/* A hash table with linear probing over the result. A slot holds 0, or 1 + the index of an entry. */
struct table {
    uint32_t *slots;
    size_t n_slots;
};

static void merge_item(struct combination *c, const struct table *table, struct zset_item item)
{
    struct zset_result *r = &c->result;
    size_t slot = hash_order_hash(c->cx, hash_order_seed(c->cx), item.member) % table->n_slots;
    for (; table->slots[slot] != 0; slot = (slot + 1) % table->n_slots) {
        size_t i = table->slots[slot] - 1;
        if (!zset_result_step(r, WORK_ELEMENT + item.member.len / WORK_BYTES_A_UNIT))
            return;
        if (bytes_equal(zset_result_member(r, i), item.member)) {
            r->entries[i].score = aggregate(c->aggregate, r->entries[i].score, item.score);
            return;
        }
    }
    if (zset_result_add(r, item))
        table->slots[slot] = (uint32_t)r->n;
}

static void unite(struct combination *c)
{
    struct reader reader;
    uint64_t total = 0;
    for (uint32_t i = 0; i < c->n_sources; i++)
        total += c->sources[i].count;
    if (!op_step(c->cx, total * WORK_UNION_MEMBER)) /* This also bounds the table. */
        return;
    struct table table = {.slots = calloc(2 * total + 1, sizeof *table.slots), .n_slots = 2 * total + 1};
    c->cx->out->failed = c->cx->out->failed || table.slots == NULL;
    for (uint32_t i = 0; table.slots != NULL && i < c->n_sources && zset_result_step(&c->result, 0); i++) {
        reader_open(c->cx, &c->sources[i], &reader);
        for (uint64_t rank = 0; rank < c->sources[i].count && zset_result_step(&c->result, 0); rank++)
            merge_item(c, &table, weighted_at(&reader, &c->sources[i], rank));
    }
    free(table.slots);
}

/* ---- Intersections and differences ---- */

/* Adds the first source's members from `rank` on, until one of the maximums is reached. Returns the next rank. */
static uint64_t load_first(struct combination *c, uint64_t rank, size_t members_max, size_t bytes_max)
{
    struct reader reader;
    struct zset_result *r = &c->result;
    reader_open(c->cx, &c->sources[0], &reader);
    for (; rank < c->sources[0].count && r->n < members_max && r->members.len < bytes_max; rank++)
        if (!zset_result_add(r, weighted_at(&reader, &c->sources[0], rank)))
            break;
    return rank;
}

static void filter_by(struct combination *c, const struct source *source)
{
    struct reader reader;
    struct zset_result *r = &c->result;
    reader_open(c->cx, source, &reader);
    for (size_t i = 0; i < r->n && zset_result_step(r, WORK_ELEMENT); i++) {
        double score, *so_far = &r->entries[i].score;
        bool found = reader_score(&reader, zset_result_member(r, i), &score);
        if (found != (c->how == ZSET_INTER))
            *so_far = NAN;
        else if (found)
            *so_far = aggregate(c->aggregate, *so_far, score * source->weight);
    }
    zset_result_compact(r);
}

/* No source of an intersection is empty if the first, the smallest, has members. */
static void filter_by_others(struct combination *c)
{
    for (uint32_t i = 1; i < c->n_sources && c->result.n > 0 && zset_result_step(&c->result, 1); i++)
        if (c->sources[i].count > 0)
            filter_by(c, &c->sources[i]);
}

/* ---- Commands ---- */

static void combine(struct combination *c)
{
    if (c->how == ZSET_UNION) {
        unite(c);
        return;
    }
    load_first(c, 0, SIZE_MAX, SIZE_MAX);
    filter_by_others(c);
}

static void zset_op_combine(struct op_context *cx, const struct command *c)
{
    struct combination combination;
    if (combination_init(cx, c, &combination)) {
        combine(&combination);
        zset_result_reply(&combination.result, (enum zset_shape)c->nums[ZCOMBINE_SHAPE]);
    }
    combination_release(&combination);
}

static void zset_op_combine_store(struct op_context *cx, const struct command *c)
{
    struct combination combination;
    if (combination_init(cx, c, &combination)) {
        combine(&combination);
        zset_result_store(&combination.result, c->args[0]);
    }
    combination_release(&combination);
}

static uint64_t count_intersection(struct combination *c, uint64_t limit)
{
    uint64_t n = 0;
    for (uint64_t rank = 0; rank < c->sources[0].count && n < limit && zset_result_step(&c->result, 0);) {
        zset_result_clear(&c->result);
        rank = load_first(c, rank, COUNT_SLICE_MEMBERS, COUNT_SLICE_BYTES);
        filter_by_others(c);
        n += c->result.n;
    }
    c->cx->out->full = c->cx->out->full || c->result.members.full;
    return n < limit ? n : limit;
}

static void zset_op_intercard(struct op_context *cx, const struct command *c)
{
    struct combination combination;
    uint64_t limit = c->nums[ZCOMBINE_LIMIT] > 0 ? (uint64_t)c->nums[ZCOMBINE_LIMIT] : UINT64_MAX;
    if (combination_init(cx, c, &combination))
        outcome_int(cx->out, (int64_t)count_intersection(&combination, limit));
    combination_release(&combination);
}

static const char *zset_event_combine(const struct command *c, struct bytes key)
{
    (void)key;
    if (c->nums[ZCOMBINE_HOW] == ZSET_UNION)
        return "zunionstore";
    return c->nums[ZCOMBINE_HOW] == ZSET_INTER ? "zinterstore" : "zdiffstore";
}

const struct op_row zset_combine_ops[] = {
    {OP_ZCOMBINE_STORE, zset_op_combine_store, 3, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_HEAVY | TRAIT_MANY_ROWS,
     .event_of = zset_event_combine},
    {OP_ZCOMBINE, zset_op_combine, 2, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_READS},
    {OP_ZINTERCARD, zset_op_intercard, 2, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_READS},
    {0},
};
