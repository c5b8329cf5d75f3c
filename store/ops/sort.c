/* sort.c - SORT and SORT_RO.
 *
 * The elements, and with BY and ALPHA their weights, are copied into one buffer as outcomes. An array of small items
 * that refer to them is sorted. Strings compare by their bytes, never by a locale. The result is complete before STORE
 * changes anything. */
#include "store/text/quad.h"
#include "store/codec/sort_options.h"
#include "store/context/footprint.h"
#include "store/types/hash.h"
#include "store/types/list.h"
#include "store/types/set.h"
#include "store/coordination/wait.h"
#include "store/types/zset.h"
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>

#define WORK_ITEM 20        /* Also bounds the memory of the items. */
#define WORK_COMPARISON 2   /* Of numbers. */
#define WORK_NUMBER 20      /* To parse one, beside its bytes. */
#define WORK_LOOKUP 200     /* Of a key by a pattern. Such keys are scattered, and often not cached. */
#define WORK_ITEM_STORED 20 /* An estimate, beside its bytes. */

struct item {
    uint32_t element, weight; /* Offsets in `values`. The weight is the element unless BY and ALPHA are given. */
    double score;
};

struct sort {
    struct op_context *cx;
    struct sort_options options;
    struct outcome_buf values;
    struct item *items;
    size_t n;
    size_t first, end; /* The items that LIMIT selects. */
    bool has_bad_number;
};

static bool step(struct sort *s, uint64_t units)
{
    return op_step(s->cx, units) && !s->values.full && !s->values.failed;
}

/* The base is NULL for a nil. */
static struct bytes take_value(const struct outcome_buf *values, size_t *at)
{
    struct outcome o = {.len = 0};
    *at += outcome_next(values->base + *at, values->len - *at, &o);
    return o.tag == OUTCOME_BULK ? bytes_at(o.bytes, o.len) : bytes_at(NULL, 0);
}

static struct bytes value_at(const struct sort *s, size_t at)
{
    return take_value(&s->values, &at);
}

static void put_value(struct op_context *cx, struct outcome_buf *out, struct bytes value)
{
    work_add(&cx->work, value.len / WORK_BYTES_A_UNIT);
    if (value.base == NULL)
        outcome_nil(out);
    else
        outcome_bulk(out, value.base, value.len);
}

/* ---- Loading ---- */

static void select_window(struct sort *s, uint64_t n)
{
    uint64_t offset = s->options.offset < 0 ? 0 : (uint64_t)s->options.offset, count = (uint64_t)s->options.count;
    s->first = offset < n ? offset : n;
    s->end = s->first + (count < n - s->first ? count : n - s->first);
}

/* A list or a sorted set. If it is not to be sorted, only the elements that LIMIT selects are loaded. */
static void load_sequence(struct sort *s, struct bytes key, const struct row *row)
{
    struct list list;
    struct zset zset;
    bool is_list = row->type == VALUE_LIST, is_reversed = s->options.is_unsorted && s->options.descending;
    uint64_t n = s->n, skipped = 0;
    if (is_list)
        list_open(s->cx, key, row, &list);
    else
        zset_open(s->cx, key, row, &zset);
    if (s->options.is_unsorted) {
        skipped = s->first;
        s->n = s->end -= skipped;
        s->first = 0;
    }
    for (uint64_t i = skipped; i < skipped + s->n && step(s, WORK_ELEMENT); i++) {
        uint64_t index = is_reversed ? n - 1 - i : i;
        struct bytes element = is_list ? list_at(&list, index) : zset_at(&zset, index).member;
        put_value(s->cx, &s->values, element.len > 0 ? element : bytes_at("", 0));
    }
}

static void load_set(struct sort *s, struct bytes key, const struct row *row)
{
    struct set set;
    set_open(s->cx, key, row, &set);
    set_write_members(&set, &s->values);
    work_add(&s->cx->work, s->values.len / WORK_BYTES_A_UNIT);
}

static void load(struct sort *s, struct bytes key, const struct row *row)
{
    s->n = parts_head_read(row->value).n;
    select_window(s, s->n);
    if (row->type == VALUE_SET)
        load_set(s, key, row);
    else
        load_sequence(s, key, row);
    s->items = step(s, s->n * WORK_ITEM) ? op_allocate(s->cx, s->n * sizeof *s->items) : NULL;
    for (size_t i = 0, at = 0; s->items != NULL && i < s->n; i++) {
        s->items[i] = (struct item){.element = (uint32_t)at, .weight = (uint32_t)at};
        take_value(&s->values, &at);
    }
}

/* ---- Patterns ---- */

/* Removes "->field" from what follows the '*' of a pattern, and returns the field. It is empty if there is none. */
static struct bytes split_field(struct bytes *suffix)
{
    const uint8_t *arrow = memmem(suffix->base, suffix->len, "->", 2), *end = suffix->base + suffix->len;
    if (arrow == NULL || arrow + 2 == end)
        return bytes_at("", 0);
    suffix->len = (size_t)(arrow - suffix->base);
    return bytes_at(arrow + 2, (size_t)(end - arrow - 2));
}

/* The string or the hash field that the pattern names for this element. The base is NULL if there is none. The bytes
 * are valid until the next lookup. */
static struct bytes look_up(struct op_context *cx, struct bytes pattern, struct bytes element)
{
    const struct bytes none = bytes_at(NULL, 0);
    if (bytes_is_word(pattern, "#"))
        return element;
    work_add(&cx->work, WORK_LOOKUP + (pattern.len + element.len) / 4);
    const uint8_t *star = memchr(pattern.base, '*', pattern.len);
    uint8_t *key = star == NULL ? NULL : op_scratch(cx, SCRATCH_SORT_TEXT, pattern.len + element.len);
    if (key == NULL)
        return none;
    size_t prefix_len = (size_t)(star - pattern.base);
    struct bytes suffix = bytes_at(star + 1, pattern.len - prefix_len - 1), field = split_field(&suffix), value;
    memcpy(key, pattern.base, prefix_len);
    memcpy(key + prefix_len, element.base, element.len);
    memcpy(key + prefix_len + element.len, suffix.base, suffix.len);
    const struct row *row = key_find(cx, bytes_at(key, prefix_len + element.len + suffix.len));
    if (row == NULL || value_kind(row->type) != (field.len > 0 ? KIND_HASH : KIND_STRING))
        return none;
    value = row_bytes(row);
    if (field.len > 0 && !hash_find(cx, row, field, &value))
        return none;
    return value.len > 0 ? value : bytes_at("", 0);
}

/* ---- Sorting ---- */

/* strtod() has returned the smallest normal double. On arm64 it reports an underflow if the text is any smaller. On x86
 * it does so only if the text is still smaller after rounding to 53 bits. This function gives the result of x86. */
static bool underflows(const char *text)
{
    return quad_abs(quad_parse_directed(text, FE_TOWARDZERO)) < DBL_MIN * (1 - (quad)0x1p-54);
}

/* Redis takes whatever strtod() accepts, including leading blanks and the empty string. */
static bool read_score(struct op_context *cx, struct bytes text, double *ret)
{
    char *copy = op_scratch(cx, SCRATCH_SORT_TEXT, text.len + 1), *end;
    if (copy == NULL)
        return false;
    work_add(&cx->work, WORK_NUMBER + text.len);
    memcpy(copy, text.base, text.len);
    copy[text.len] = '\0';
    errno = 0;
    *ret = strtod(copy, &end);
    bool is_out_of_range = fabs(*ret) == DBL_MIN ? underflows(copy) : errno == ERANGE;
    return *end == '\0' && !is_out_of_range && !isnan(*ret);
}

static void weigh(struct sort *s)
{
    for (size_t i = 0; i < s->n && !s->has_bad_number && step(s, 0); i++) {
        struct item *item = &s->items[i];
        struct bytes weight = value_at(s, item->element);
        if (s->options.by != NULL)
            weight = look_up(s->cx, *s->options.by, weight);
        if (!s->options.alpha) {
            s->has_bad_number = weight.base != NULL && !read_score(s->cx, weight, &item->score);
        } else if (s->options.by != NULL) {
            item->weight = (uint32_t)s->values.len;
            put_value(s->cx, &s->values, weight);
        }
    }
}

/* A nil comes before all strings. */
static int compare_values(struct sort *s, size_t a_at, size_t b_at)
{
    struct bytes a = value_at(s, a_at), b = value_at(s, b_at);
    if (a.base == NULL || b.base == NULL)
        return (a.base != NULL) - (b.base != NULL);
    work_add(&s->cx->work, WORK_ELEMENT + (a.len < b.len ? a.len : b.len) / WORK_PART_BYTES_A_UNIT);
    return bytes_compare(a, b);
}

static bool comes_before(struct sort *s, const struct item *a, const struct item *b)
{
    int order =
        a->score != b->score ? (a->score > b->score) - (a->score < b->score) : compare_values(s, a->weight, b->weight);
    return s->options.descending ? order > 0 : order < 0;
}

static void merge(struct sort *s, size_t begin, size_t middle, size_t end, struct item *to)
{
    const struct item *from = s->items;
    for (size_t i = begin, left = begin, right = middle; i < end && step(s, WORK_COMPARISON); i++) {
        bool takes_right = left == middle || (right < end && comes_before(s, &from[right], &from[left]));
        to[i] = takes_right ? from[right++] : from[left++];
    }
}

/* A stable merge sort. qsort() could neither stop at the work limit, nor be charged alike on all nodes. */
static void sort_items(struct sort *s)
{
    struct item *spare = op_allocate(s->cx, s->n * sizeof *spare);
    for (size_t width = 1; width < s->n && step(s, 0); width *= 2) {
        for (size_t begin = 0; begin < s->n; begin += 2 * width) {
            size_t middle = begin + width < s->n ? begin + width : s->n;
            merge(s, begin, middle, middle + width < s->n ? middle + width : s->n, spare);
        }
        struct item *merged = spare;
        spare = s->items;
        s->items = merged;
    }
    free(spare);
}

/* ---- The result ---- */

/* Returns the number of values. */
static uint64_t write_result(struct sort *s, const struct command *c, struct outcome_buf *out)
{
    uint32_t n_gets = s->options.n_gets > 0 ? s->options.n_gets : 1;
    struct bytes *gets = op_allocate(s->cx, n_gets * sizeof *gets);
    if (gets == NULL)
        return 0;
    gets[0] = bytes_of_text("#");
    sort_options_gets(c->args + 1, c->n_args - 1, gets);
    for (size_t i = s->first; i < s->end && !out->full && step(s, 0); i++)
        for (uint32_t k = 0; k < n_gets && !out->full && step(s, WORK_ELEMENT); k++)
            put_value(s->cx, out, look_up(s->cx, gets[k], value_at(s, s->items[i].element)));
    free(gets);
    return (uint64_t)(s->end - s->first) * n_gets;
}

static void reply(struct sort *s, const struct command *c)
{
    struct outcome_buf *out = s->cx->out;
    size_t at = out->len;
    outcome_array(out, 0);
    outcome_array_recount(out, at, (uint32_t)write_result(s, c, out));
}

static void replace_by_list(struct op_context *cx, struct bytes key, const struct outcome_buf *elements)
{
    struct list list;
    list_open(cx, key, NULL, &list);
    for (size_t at = 0; at < elements->len;) {
        struct bytes element = take_value(elements, &at);
        work_add(&cx->work, WORK_ELEMENT);
        list_push(&list, LIST_TAIL, element.base != NULL ? element : bytes_at("", 0));
    }
    list_close_replacing(&list);
    if (elements->len > 0)
        wait_note(cx, key);
}

static void store(struct sort *s, const struct command *c)
{
    struct outcome_buf result = {.bound = footprint_result_max(s->cx)};
    uint64_t n = write_result(s, c, &result);
    outcome_buf_release(&s->values); /* The new list needs as much memory again. */
    if (op_may_store(s->cx, &result, n * WORK_ITEM_STORED + result.len / 4)) {
        replace_by_list(s->cx, *s->options.store, &result);
        outcome_int(s->cx->out, (int64_t)n);
    }
    outcome_buf_release(&result);
}

/* ---- The command ---- */

static void prepare(struct sort *s, const struct command *c, const struct row *row)
{
    /* Where the order of a set could be stored, Redis sorts it after all. */
    if (row->type == VALUE_SET && s->options.is_unsorted && (s->options.store != NULL || c->nums[0] != 0)) {
        s->options.is_unsorted = false;
        s->options.alpha = true;
        s->options.by = NULL;
    }
    load(s, c->args[0], row);
    if (!s->options.is_unsorted)
        weigh(s);
    if (!s->options.is_unsorted && !s->has_bad_number && step(s, 0))
        sort_items(s);
    s->cx->out->failed = s->cx->out->failed || s->values.failed;
}

static void finish(struct sort *s, const struct command *c)
{
    if (s->cx->work.stopped)
        op_reject_incomplete(s->cx, s->cx->out->len);
    else if (s->values.full)
        op_refuse_limit(s->cx, REFUSAL_SORT_TOO_LARGE, s->values.bound);
    else if (s->has_bad_number)
        op_refuse(s->cx, REFUSAL_SORT_NOT_NUMBERS);
    else if (s->options.store != NULL)
        store(s, c);
    else
        reply(s, c);
}

static void sort_run(struct op_context *cx, const struct command *c)
{
    struct sort s = {.cx = cx, .values = {.bound = footprint_result_max(cx)}};
    if (sort_options_parse(c->args + 1, c->n_args - 1, &s.options) != SORT_OPTIONS_OK ||
        (s.options.store != NULL) != (c->op == OP_SORT_STORE)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find(cx, c->args[0]);
    if (row != NULL && !value_is_sortable(row->type)) {
        op_refuse(cx, REFUSAL_WRONGTYPE);
        return;
    }
    if (row != NULL)
        prepare(&s, c, row);
    finish(&s, c);
    outcome_buf_release(&s.values);
    free(s.items);
}

const struct op_row sort_ops[] = {
    {OP_SORT_READ, sort_run, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},
    {OP_SORT_STORE, sort_run, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY, .event = "sortstore"},
    {0},
};
