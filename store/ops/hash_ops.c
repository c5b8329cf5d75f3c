/* hash_ops.c - commands about hashes. A key whose hash has no field left is gone. */
#include "store/ops/float_work.h"
#include "store/types/hash.h"
#include "store/ops/cost.h"
#include "store/context/footprint.h"
#include <stdckdint.h>
#include <stdlib.h>
#include <xxhash.h>

#define HASH_OP_SLOTS 64          /* Of a part, for drawing lots; longer ones are drawn from whole. */
#define HASH_OP_LOTS_MAX 1000     /* Drawn for one field at most, before all are walked over. */
#define HASH_OP_RANDOM_MAX 262144 /* Fields of one HRANDFIELD that may come again. */
#define HASH_OP_MANY_DRAWS 1024   /* So many are drawn in one walk over the hash, */
#define HASH_OP_FIELDS_A_DRAW 64  /* unless it has more than so many fields for each. */

/* ---- Writing ---- */

static void hash_op_set(struct op_context *cx, const struct command *c)
{
    struct hash h;
    struct bytes ignored;
    int64_t n = 0;
    if (c->n_args % 2 == 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    hash_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &h);
    for (uint32_t i = 1; i < c->n_args && footprint_may_continue(cx); i += 2)
        if ((c->flags & CMD_NX) == 0 || !hash_get(&h, c->args[i], &ignored))
            n += hash_set(&h, c->args[i], c->args[i + 1]);
    hash_close(&h);
    if (c->nums[0] != 0)
        outcome_ok(cx->out);
    else
        outcome_int(cx->out, n);
}

static void hash_op_del(struct op_context *cx, const struct command *c)
{
    struct hash h;
    int64_t n = 0;
    hash_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &h);
    for (uint32_t i = 1; i < c->n_args && hash_n(&h) > 0 && footprint_may_continue(cx); i++)
        n += hash_delete(&h, c->args[i]);
    hash_close(&h);
    outcome_int(cx->out, n);
}

static void hash_op_incrby(struct op_context *cx, const struct command *c)
{
    struct hash h;
    struct bytes old;
    int64_t n = 0;
    char text[NUMBER_INT_BYTES_MAX];
    hash_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &h);
    if (hash_get(&h, c->args[1], &old) && !number_read_int(old.base, old.len, &n)) {
        op_refuse(cx, REFUSAL_HASH_NOT_INTEGER);
        return;
    }
    if (ckd_add(&n, n, c->nums[0])) {
        op_refuse(cx, REFUSAL_OVERFLOW);
        return;
    }
    hash_set(&h, c->args[1], bytes_at(text, number_write_int(text, n)));
    hash_close(&h);
    outcome_int(cx->out, n);
}

static void hash_op_incrbyfloat(struct op_context *cx, const struct command *c)
{
    struct hash h;
    struct bytes old;
    struct float80 n = {0}, delta;
    char text[NUMBER_FLOAT80_BYTES_MAX];
    if (!float_read(cx, c->args[2], &delta)) {
        op_refuse(cx, REFUSAL_NOT_FLOAT);
        return;
    }
    if (!float80_is_finite(delta)) {
        op_refuse(cx, REFUSAL_VALUE_NAN_OR_INFINITY);
        return;
    }
    hash_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &h);
    if (hash_get(&h, c->args[1], &old) && !float_read(cx, old, &n)) {
        op_refuse(cx, REFUSAL_HASH_NOT_FLOAT);
        return;
    }
    n = float80_add(n, delta);
    if (!float80_is_finite(n)) {
        op_refuse(cx, REFUSAL_NAN_OR_INFINITY);
        return;
    }
    struct bytes value = float_write(cx, text, n);
    hash_set(&h, c->args[1], value);
    hash_close(&h);
    outcome_bulk(cx->out, value.base, value.len);
}

/* ---- Reading ---- */

static void answer_field(struct op_context *cx, const struct row *row, struct bytes field)
{
    struct bytes value;
    if (row != NULL && hash_find(cx, row, field, &value))
        outcome_bulk(cx->out, value.base, value.len);
    else
        outcome_nil(cx->out);
}

static void hash_op_get(struct op_context *cx, const struct command *c)
{
    answer_field(cx, key_find(cx, c->args[0]), c->args[1]);
}

static void hash_op_mget(struct op_context *cx, const struct command *c)
{
    op_charge_from_sixth(cx, c->n_args * (c->args[0].len / WORK_BYTES_A_UNIT)); /* Each field looks up the key. */
    outcome_array(cx->out, c->n_args - 1);
    for (uint32_t i = 1; i < c->n_args && op_step(cx, 0); i++)
        answer_field(cx, key_find(cx, c->args[0]), c->args[i]);
}

static void hash_op_exists(struct op_context *cx, const struct command *c)
{
    struct bytes value;
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row != NULL && hash_find(cx, row, c->args[1], &value));
}

static void hash_op_strlen(struct op_context *cx, const struct command *c)
{
    struct bytes value = {.len = 0};
    const struct row *row = key_find(cx, c->args[0]);
    bool found = row != NULL && hash_find(cx, row, c->args[1], &value);
    outcome_int(cx->out, found ? (int64_t)value.len : 0);
}

static void hash_op_len(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

/* What of a record is answered. */
enum { BOTH = 0, FIELDS = 1, VALUES = 2 };

static void answer_record(struct outcome_buf *out, const struct hash_record *r, int64_t what)
{
    if (what != VALUES)
        outcome_bulk(out, r->field.base, r->field.len);
    if (what != FIELDS)
        outcome_bulk(out, r->value.base, r->value.len);
}

static void hash_op_getall(struct op_context *cx, const struct command *c)
{
    if ((uint64_t)c->nums[0] > VALUES) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    struct hash_walk w;
    struct hash_record r;
    struct bytes records;
    const struct row *row = key_find(cx, c->args[0]);
    uint32_t n = row == NULL ? 0 : (uint32_t)parts_head_read(row->value).n;
    if (c->nums[0] == BOTH)
        outcome_map(cx->out, n);
    else
        outcome_array(cx->out, n);
    if (row == NULL)
        return;
    hash_walk_begin(cx, c->args[0], row, 0, &w);
    while (op_step(cx, 0) && hash_walk_next(&w, &records))
        for (size_t at = 0; hash_next(records, &at, &r) && op_step(cx, 2 * WORK_ELEMENT);)
            answer_record(cx->out, &r, c->nums[0]);
}

/* ---- HSCAN ---- */

static uint32_t scan_records(struct op_context *cx, struct bytes records, struct bytes glob, struct outcome_buf *out)
{
    struct hash_record r;
    uint32_t n = 0;
    for (size_t at = 0; hash_next(records, &at, &r) && op_step(cx, 2 * WORK_ELEMENT);) {
        if (glob.len > 0 && !op_matches(cx, glob, r.field))
            continue;
        answer_record(out, &r, BOTH);
        n += 2;
    }
    return n;
}

/* Whole stretches until COUNT fields have been looked at. The cursor is where the next one begins. */
static uint64_t scan(struct op_context *cx, const struct command *c, struct outcome_buf *out, uint32_t *ret_n)
{
    struct hash_walk w;
    struct bytes records;
    struct hash_record r;
    uint64_t seen = 0, place = op_cursor_place(cx, (uint64_t)c->nums[0]),
             count = c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    const struct row *row = key_find(cx, c->args[0]);
    if (row == NULL)
        return 0;
    hash_walk_begin(cx, c->args[0], row, place, &w);
    bool more = true;
    while (seen < count && !out->full && op_step(cx, 0) && (more = hash_walk_next(&w, &records))) {
        *ret_n += scan_records(cx, records, c->args[1], out);
        seen += records.len == 0; /* Empty stretches count too, so that a call has an end. */
        for (size_t at = 0; hash_next(records, &at, &r);)
            seen++;
        if (op_page_is_full(cx))
            break;
    }
    return more && w.place >> 63 == 0 ? w.place >> op_cursor_shift(cx) : 0; /* A stretch begins at a round place. */
}

static void hash_op_scan(struct op_context *cx, const struct command *c)
{
    struct outcome_buf found = {.bound = footprint_reply_max(cx)};
    char cursor[NUMBER_INT_BYTES_MAX];
    uint32_t n = 0;
    uint64_t next = scan(cx, c, &found, &n);
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, cursor, number_write_int(cursor, (int64_t)next));
    outcome_array(cx->out, n);
    cx->out->failed = cx->out->failed || found.failed;
    cx->out->full = cx->out->full || found.full;
    outcome_append(cx->out, found.base, found.len);
    outcome_buf_release(&found);
}

/* ---- HRANDFIELD ---- */

struct chance {
    uint64_t seed, drawn;
};

static uint64_t draw(struct chance *c)
{
    uint64_t n[2] = {c->seed, c->drawn++};
    return XXH3_64bits(n, sizeof n);
}

static uint64_t count_records(struct bytes records)
{
    struct hash_record r;
    uint64_t n = 0;
    for (size_t at = 0; hash_next(records, &at, &r);)
        n++;
    return n;
}

/* The nth field there is. */
static struct hash_record nth_record(struct op_context *cx, struct bytes key, uint64_t nth)
{
    struct hash_walk w;
    struct hash_record r = {.field = {.len = 0}, .value = {.len = 0}};
    struct bytes records;
    hash_walk_begin(cx, key, key_find(cx, key), 0, &w);
    while (hash_walk_next(&w, &records))
        for (size_t at = 0; hash_next(records, &at, &r); nth--)
            if (nth == 0)
                return r;
    return r;
}

/* A part and a slot in it, until there is a field in that slot: so all fields are equally likely. Where few are left of
 * many, hardly any slot has one. */
static struct hash_record pick(struct op_context *cx, struct bytes key, bool packed, struct chance *c)
{
    struct bytes records;
    struct hash_record r = {.field = {.len = 0}, .value = {.len = 0}};
    for (int lots = 0; lots < HASH_OP_LOTS_MAX; lots++) {
        records = hash_stretch(cx, key, draw(c));
        uint64_t n = count_records(records);
        work_add(&cx->work, n * WORK_ELEMENT / 2);
        if (packed && n == 0)
            return r; /* It could not be read, which the store looks at. */
        uint64_t slot = draw(c) % (packed || n > HASH_OP_SLOTS ? n : HASH_OP_SLOTS);
        for (size_t at = 0; slot < n && hash_next(records, &at, &r); slot--)
            if (slot == 0)
                return r;
    }
    const struct row *row = key_find(cx, key);
    return row == NULL ? r : nth_record(cx, key, draw(c) % parts_head_read(row->value).n);
}

/* how: one field, fields, fields and values one after another, pairs of them. */
enum { ONE = 0, WITHOUT_VALUES = 1, WITH_VALUES = 2, PAIRS = 3 };

static void answer_random(struct op_context *cx, const struct hash_record *r, int64_t how)
{
    if (how == PAIRS)
        outcome_array(cx->out, 2);
    answer_record(cx->out, r, how >= WITH_VALUES ? BOTH : FIELDS);
}

/* Any, one as often as it comes. */
static void random_any(struct op_context *cx, const struct command *c, bool packed, uint64_t count,
                       struct chance *chance)
{
    outcome_array(cx->out, (uint32_t)(c->nums[0] == WITH_VALUES ? 2 * count : count));
    for (uint64_t i = 0; i < count && op_step(cx, WORK_ELEMENT); i++) {
        struct hash_record r = pick(cx, c->args[0], packed, chance);
        answer_random(cx, &r, c->nums[0]);
    }
}

struct drawn {
    uint64_t rank;  /* The field's position in a walk. */
    uint64_t order; /* The draw's position in the reply. */
    size_t at, len; /* Where the field's bytes are in the reply. */
};

static int by_rank(const void *a, const void *b)
{
    const struct drawn *left = a, *right = b;
    return left->rank < right->rank ? -1 : left->rank > right->rank;
}

static int by_order(const void *a, const void *b)
{
    const struct drawn *left = a, *right = b;
    return left->order < right->order ? -1 : left->order > right->order;
}

/* Encodes each drawn field once, into cx->out. draws is sorted by rank. */
static void encode_drawn(struct op_context *cx, const struct command *c, struct drawn *draws, uint64_t count)
{
    struct hash_walk w;
    struct hash_record r;
    struct bytes records;
    uint64_t rank = 0, i = 0;
    hash_walk_begin(cx, c->args[0], key_find(cx, c->args[0]), 0, &w);
    while (i < count && op_step(cx, 0) && hash_walk_next(&w, &records)) {
        for (size_t at = 0; i < count && hash_next(records, &at, &r) && op_step(cx, WORK_ELEMENT); rank++) {
            size_t begin = cx->out->len;
            if (draws[i].rank == rank)
                answer_random(cx, &r, c->nums[0]);
            for (; i < count && draws[i].rank == rank; i++) {
                draws[i].at = begin;
                draws[i].len = cx->out->len - begin;
            }
        }
    }
}

/* As random_any(), but in one walk: drawing each of many fields separately takes ten times as long. */
static void random_many(struct op_context *cx, const struct command *c, uint64_t n, uint64_t count,
                        struct chance *chance)
{
    struct outcome_buf *out = cx->out, fields = {.bound = footprint_reply_max(cx)};
    struct drawn *draws = op_step(cx, count * WORK_ROW_WALKED) ? op_allocate(cx, count * sizeof *draws) : NULL;
    if (draws == NULL)
        return;
    for (uint64_t i = 0; i < count; i++)
        draws[i] = (struct drawn){.rank = draw(chance) % n, .order = i};
    qsort(draws, count, sizeof *draws, by_rank);
    cx->out = &fields;
    encode_drawn(cx, c, draws, count);
    cx->out = out;
    out->failed = out->failed || fields.failed;
    out->full = out->full || fields.full;
    qsort(draws, count, sizeof *draws, by_order);
    outcome_array(out, (uint32_t)(c->nums[0] == WITH_VALUES ? 2 * count : count));
    for (uint64_t i = 0; i < count && draws[i].len > 0 && op_step(cx, 0); i++)
        outcome_append(out, fields.base + draws[i].at, draws[i].len);
    outcome_buf_release(&fields);
    free(draws);
}

/* No field twice: each is taken with the chance that those still wanted have among those still to come. */
static void random_distinct(struct op_context *cx, const struct command *c, const struct row *row, uint64_t count,
                            struct chance *chance)
{
    struct hash_walk w;
    struct hash_record r;
    struct bytes records;
    uint64_t left = parts_head_read(row->value).n, wanted = count < left ? count : left;
    outcome_array(cx->out, (uint32_t)(c->nums[0] == WITH_VALUES ? 2 * wanted : wanted));
    hash_walk_begin(cx, c->args[0], row, 0, &w);
    while (wanted > 0 && op_step(cx, 0) && hash_walk_next(&w, &records))
        for (size_t at = 0; wanted > 0 && hash_next(records, &at, &r) && op_step(cx, WORK_ELEMENT); left--)
            if (draw(chance) % left < wanted) {
                answer_random(cx, &r, c->nums[0]);
                wanted--;
            }
}

static void refuse_so_many(struct op_context *cx)
{
    if (cx->level >= LEVEL_THIRD)
        op_refuse_limit(cx, REFUSAL_TOO_MANY_DRAWS, HASH_OP_RANDOM_MAX);
    else
        op_refuse_limit(cx, REFUSAL_REPLY_TOO_LARGE, OP_REPLY_BYTES_MAX);
}

static void hash_op_randfield(struct op_context *cx, const struct command *c)
{
    if ((uint64_t)c->nums[0] > PAIRS) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    struct chance chance = {.seed = (uint64_t)c->nums[2]};
    const struct row *row = key_find(cx, c->args[0]);
    uint64_t count = c->nums[1] < 0 ? (uint64_t)0 - (uint64_t)c->nums[1] : (uint64_t)c->nums[1];
    if (row == NULL) {
        if (c->nums[0] == ONE)
            outcome_nil(cx->out);
        else
            outcome_array(cx->out, 0);
        return;
    }
    bool packed = parts_head_read(row->value).id == 0;
    uint64_t n = parts_head_read(row->value).n;
    if (c->nums[0] == ONE) {
        struct hash_record r = pick(cx, c->args[0], packed, &chance);
        answer_random(cx, &r, WITHOUT_VALUES);
    } else if (c->nums[1] >= 0) {
        random_distinct(cx, c, row, count, &chance);
    } else if (count > HASH_OP_RANDOM_MAX) {
        refuse_so_many(cx);
    } else if (cx->work.limit != 0 && count >= HASH_OP_MANY_DRAWS && n / HASH_OP_FIELDS_A_DRAW < count) {
        random_many(cx, c, n, count, &chance); /* Other draws, so not in entries from before the work limit. */
    } else {
        random_any(cx, c, packed, count, &chance);
    }
}

const struct op_row hash_ops[] = {
    {OP_HSET, hash_op_set, 3, ARGS_ANY, 1, KIND_HASH, TRAIT_ELEMENTS | TRAIT_MANY_ROWS, .event = "hset"},
    {OP_HDEL, hash_op_del, 2, ARGS_ANY, 0, KIND_HASH, TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_MANY_ROWS,
     .event = "hdel"},
    {OP_HINCRBY, hash_op_incrby, 2, 2, 1, KIND_HASH, TRAIT_ELEMENTS, .event = "hincrby"},
    {OP_HINCRBYFLOAT, hash_op_incrbyfloat, 3, 3, 0, KIND_HASH, TRAIT_ELEMENTS, .event = "hincrbyfloat"},
    {OP_HGET, hash_op_get, 2, 2, 0, KIND_HASH, TRAIT_READS},
    {OP_HMGET, hash_op_mget, 2, ARGS_ANY, 0, KIND_HASH, TRAIT_READS},
    {OP_HGETALL, hash_op_getall, 1, 1, 1, KIND_HASH, TRAIT_READS},
    {OP_HEXISTS, hash_op_exists, 2, 2, 0, KIND_HASH, TRAIT_READS},
    {OP_HLEN, hash_op_len, 1, 1, 0, KIND_HASH, TRAIT_READS},
    {OP_HSTRLEN, hash_op_strlen, 2, 2, 0, KIND_HASH, TRAIT_READS},
    {OP_HSCAN, hash_op_scan, 2, 2, 2, KIND_HASH, TRAIT_READS},
    {OP_HRANDFIELD, hash_op_randfield, 1, 1, 3, KIND_HASH, TRAIT_READS, .cost = cost_elements},
    {0},
};
