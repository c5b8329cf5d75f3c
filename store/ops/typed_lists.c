/* typed_lists.c - VPUSH, VPOP and VLEN, which work on a JSON array and on a Redis list.
 * An array is scanned and spliced as text, so the items that remain keep their bytes. A Redis list is handed to the
 * ops of RPUSH, LPOP and LLEN. */
#include "store/text/json_text.h"
#include "store/types/list.h"
#include "store/ops/op_table.h"
#include "store/ops/ops.h"
#include "store/coordination/session.h"
#include "store/ops/cost.h"

#define REPLY_OVERHEAD_BYTES 1024 /* More than a session needs to remember a reply, beyond the item. */

static bool is_redis_list(const struct row *row)
{
    return row != NULL && row->type == VALUE_LIST;
}

/* Runs a list op on the first n_args arguments of the current command. Its events have the names of that op. */
static void run_list_op(struct op_context *cx, enum command_op op, enum list_where where, uint32_t n_args)
{
    const struct command *typed = cx->nesting.command;
    const struct command plain = {
        .op = op, .database = typed->database, .n_nums = 2, .nums = {where, -1}, .args = typed->args, .n_args = n_args};
    cx->nesting.command = &plain;
    op_table[op].run(cx, &plain);
    cx->nesting.command = typed;
}

/* A missing row is an empty array. False: the command has been rejected. */
static bool scan_array(struct op_context *cx, const struct row *row, struct json_text_array *ret)
{
    *ret = (struct json_text_array){0};
    if (row == NULL)
        return true;
    if (row->type == VALUE_JSON) {
        work_add(&cx->work, row->value_len / WORK_JSON_BYTES_A_UNIT);
        if (json_text_scan_array(row_bytes(row), ret))
            return true;
    }
    op_refuse(cx, REFUSAL_WRONGTYPE);
    return false;
}

static struct bytes slice(const struct row *row, size_t start, size_t end)
{
    return start == end ? bytes_at("", 0) : bytes_at(row->value + start, end - start);
}

/* op_scratch() within the limit for a value. NULL: the command has failed. */
static uint8_t *value_memory(struct op_context *cx, enum scratch_slot which, size_t len)
{
    if (len <= cx->value_bytes_max)
        return op_scratch(cx, which, len);
    op_refuse_too_long(cx, cx->value_bytes_max);
    return NULL;
}

/* Stores "[items,item]". Either part may be empty. The key keeps its TTL. False: the command has failed. */
static bool put_array(struct op_context *cx, struct bytes key, const struct row *row, struct bytes items,
                      struct bytes item)
{
    size_t comma = items.len > 0 && item.len > 0, len = items.len + comma + item.len + 2;
    uint8_t *text = item.len > 0 ? value_memory(cx, SCRATCH_VALUE, len) : op_scratch(cx, SCRATCH_VALUE, len);
    if (text == NULL)
        return false;
    text[0] = '[';
    memcpy(text + 1, items.base, items.len);
    text[1 + items.len] = ',';
    memcpy(text + 1 + items.len + comma, item.base, item.len);
    text[len - 1] = ']';
    key_put(cx, key, row, VALUE_JSON, bytes_at(text, len), row == NULL ? EXPIRY_NEVER : expiry_of_row(row));
    return true;
}

static bool looks_like_integer(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.base[i] == '.' || text.base[i] == 'e' || text.base[i] == 'E')
            return false;
    return true;
}

/* Converts a typed value to JSON text, which the caller validates. False: the command has failed. */
static bool item_text(struct op_context *cx, int64_t type, struct bytes value, struct bytes *ret)
{
    *ret = value;
    bool is_string = type == VALUE_STR || type == VALUE_RAW;
    if (!is_string && !(type == VALUE_FLOAT && looks_like_integer(value)))
        return true;
    size_t len = is_string ? json_text_quote(NULL, value) : value.len + 2;
    uint8_t *text = value_memory(cx, SCRATCH_ELEMENT, len);
    if (text == NULL)
        return false;
    if (is_string) {
        json_text_quote(text, value);
    } else { /* Without a fraction, the float would be read as an integer. */
        memcpy(text, value.base, value.len);
        memcpy(text + value.len, ".0", 2);
    }
    *ret = bytes_at(text, len);
    return true;
}

static void push_to_array(struct op_context *cx, const struct command *c, const struct row *row)
{
    struct json_text_array a;
    struct bytes item;
    work_add(&cx->work, c->args[1].len); /* Escaping and checking take several passes. */
    if (!scan_array(cx, row, &a) || !item_text(cx, c->nums[0], c->args[1], &item))
        return;
    if (!json_text_is_item(item))
        op_refuse_limit(cx, REFUSAL_NOT_JSON_ITEM, JSON_TEXT_DEPTH_MAX - 1);
    else if (put_array(cx, c->args[0], row, slice(row, a.first_start, a.last_end), item))
        outcome_int(cx->out, (int64_t)a.n + 1);
}

static void typed_lists_push(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (is_redis_list(row))
        run_list_op(cx, OP_PUSH, LIST_TAIL, 2);
    else
        push_to_array(cx, c, row);
}

/* A session cannot repeat a very large reply, so a lost connection would lose the item. */
static bool is_too_large_for_once(const struct op_context *cx, struct bytes item)
{
    return cx->nesting.once_session != 0 && !cx->nesting.at_once &&
           item.len > SESSION_ANSWERS_BYTES_MAX - REPLY_OVERHEAD_BYTES;
}

static void pop_from_array(struct op_context *cx, struct bytes key, const struct row *row, enum list_where where)
{
    struct json_text_array a;
    if (!scan_array(cx, row, &a))
        return;
    if (a.n == 0) {
        outcome_nil(cx->out);
        return;
    }
    bool is_head = where == LIST_HEAD;
    struct bytes item = is_head ? slice(row, a.first_start, a.first_end) : slice(row, a.last_start, a.last_end);
    struct bytes rest = a.n == 1  ? bytes_at("", 0)
                        : is_head ? slice(row, a.second_start, a.last_end)
                                  : slice(row, a.first_start, a.before_last_end);
    if (is_too_large_for_once(cx, item)) {
        op_refuse_limit(cx, REFUSAL_ITEM_TOO_LARGE, SESSION_ANSWERS_BYTES_MAX - REPLY_OVERHEAD_BYTES);
        return;
    }
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, item.base, item.len);
    outcome_simple(cx->out, value_type_name(VALUE_JSON));
    put_array(cx, key, row, rest, bytes_at("", 0));
}

static void typed_lists_pop(struct op_context *cx, const struct command *c)
{
    enum list_where where = c->nums[0] == LIST_HEAD ? LIST_HEAD : LIST_TAIL;
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (!is_redis_list(row)) {
        pop_from_array(cx, c->args[0], row, where);
        return;
    }
    outcome_array(cx->out, 2); /* A Redis list is never empty. */
    run_list_op(cx, OP_POP, where, 1);
    outcome_simple(cx->out, value_type_name(VALUE_RAW));
}

static void typed_lists_length(struct op_context *cx, const struct command *c)
{
    struct json_text_array a;
    const struct row *row = key_find(cx, c->args[0]);
    if (is_redis_list(row))
        list_op_len(cx, c);
    else if (scan_array(cx, row, &a))
        outcome_int(cx->out, (int64_t)a.n);
}

const struct op_row typed_lists_ops[] = {
    {OP_VPUSH, typed_lists_push, 2, 2, 1, ANY_KIND, TRAIT_REBUILDS, .cost = cost_rewrite},
    {OP_VPOP, typed_lists_pop, 1, 1, 1, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_REBUILDS,
     .cost = cost_rewrite},
    {OP_VLEN, typed_lists_length, 1, 1, 0, ANY_KIND, TRAIT_READS, .cost = cost_rewrite},
    {0},
};
