/* strings.c - values as bytes. What a type says is typed.c's business: SET, APPEND and SETRANGE leave raw bytes. */
#include "store/ops/ops.h"
#include "store/context/notify.h"
#include "store/ops/cost.h"
#include "store/ops/string_edit.h"
#include "store/context/footprint.h"
#include "store/context/version_notes.h"
#include <stdlib.h>
#include <string.h>

/* NX XX IFEQ IFNE of SET. */
static bool strings_set_wanted(const struct row *row, const struct command *c)
{
    if ((c->flags & CMD_NX) != 0 && row != NULL)
        return false;
    if ((c->flags & CMD_XX) != 0 && row == NULL)
        return false;
    if ((c->flags & CMD_IFNE) != 0)
        return row == NULL || !bytes_equal(row_bytes(row), c->args[2]);
    return (c->flags & CMD_IFEQ) == 0 || (row != NULL && bytes_equal(row_bytes(row), c->args[2]));
}

static struct expiry strings_set_expiry(const struct op_context *cx, const struct row *row, const struct command *c)
{
    if ((c->flags & CMD_EXPIRE) != 0)
        return expiry_from_now(cx, c->nums[0], c->nums[1]);
    return (c->flags & CMD_KEEPTTL) != 0 && row != NULL ? expiry_of_row(row) : EXPIRY_NEVER;
}

static void strings_set(struct op_context *cx, const struct command *c)
{
    if ((c->flags & (CMD_IFEQ | CMD_IFNE)) != 0 && c->n_args < 3) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    struct bytes key = c->args[0];
    const struct row *row = key_find_for_write(cx, key);
    if ((c->flags & (CMD_GET | CMD_IFEQ | CMD_IFNE)) != 0 && row != NULL && value_kind(row->type) != KIND_STRING) {
        op_refuse(cx, REFUSAL_WRONGTYPE);
        return;
    }
    bool wanted = strings_set_wanted(row, c);
    if ((c->flags & CMD_GET) != 0)
        op_reply_value(cx, row);
    else if (wanted)
        outcome_ok(cx->out);
    else
        outcome_nil(cx->out);
    if (!wanted)
        return;
    bool at_once_gone = (c->flags & CMD_EXPIRE) != 0 && c->nums[0] <= 0;
    if (!at_once_gone && (c->flags & CMD_KEEPTTL) != 0)
        key_put(cx, key, row, VALUE_RAW, c->args[1], strings_set_expiry(cx, row, c));
    else if (!at_once_gone)
        key_overwrite(cx, key, row, VALUE_RAW, c->args[1], strings_set_expiry(cx, row, c), 0);
    else if (row != NULL)
        key_delete(cx, key, row);
    if (at_once_gone)
        notify_set_past(cx, key);
}

static bool strings_any_exists(struct op_context *cx, const struct command *c)
{
    for (uint32_t i = 0; i < c->n_args; i += 2)
        if (key_find(cx, c->args[i]) != NULL)
            return true;
    return false;
}

static void strings_mset(struct op_context *cx, const struct command *c)
{
    bool only_new = (c->flags & CMD_NX) != 0;
    if (c->n_args % 2 != 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (only_new && strings_any_exists(cx, c)) {
        outcome_int(cx->out, 0);
        return;
    }
    if (!version_notes_admit(cx, c, 2))
        return;
    for (uint32_t i = 0; i < c->n_args && footprint_may_continue(cx); i += 2) {
        const struct row *row = key_find_for_write(cx, c->args[i]);
        key_overwrite(cx, c->args[i], row, VALUE_RAW, c->args[i + 1], EXPIRY_NEVER, 0);
    }
    if (only_new)
        outcome_int(cx->out, 1);
    else
        outcome_ok(cx->out);
}

/* Writes the piece, and replies with the new length. */
static void strings_write(struct op_context *cx, struct bytes key, const struct row *row, size_t len, size_t offset,
                          struct bytes piece)
{
    struct string_edit e;
    if (!string_edit_begin(&e, cx, key, row, len, 1))
        return;
    string_edit_write(&e, offset, piece);
    string_edit_end(&e);
    outcome_int(cx->out, (int64_t)len);
}

static void strings_append(struct op_context *cx, const struct command *c)
{
    struct bytes key = c->args[0], tail = c->args[1];
    const struct row *row = key_find_for_write(cx, key);
    struct bytes old = row == NULL ? (struct bytes){0} : row_bytes(row);
    if (tail.len > cx->value_bytes_max || old.len > cx->value_bytes_max - tail.len) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return;
    }
    strings_write(cx, key, row, old.len + tail.len, old.len, tail);
}

static void strings_setrange(struct op_context *cx, const struct command *c)
{
    struct bytes key = c->args[0], piece = c->args[1];
    if (c->nums[0] < 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find_for_write(cx, key);
    struct bytes old = row == NULL ? (struct bytes){0} : row_bytes(row);
    if (piece.len == 0) { /* Changes nothing, wherever it is put. */
        outcome_int(cx->out, (int64_t)old.len);
        return;
    }
    uint64_t offset = (uint64_t)c->nums[0];
    if (piece.len > cx->value_bytes_max || offset > cx->value_bytes_max - piece.len) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return;
    }
    size_t len = offset + piece.len > old.len ? offset + piece.len : old.len;
    if (footprint_may_grow(cx, len - old.len))
        strings_write(cx, key, row, len, offset, piece);
}

static void strings_getdel(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    op_reply_value(cx, row);
    if (row != NULL)
        key_delete(cx, c->args[0], row);
}

static void strings_getex(struct op_context *cx, const struct command *c)
{
    struct bytes key = c->args[0];
    const struct row *row = key_find_for_write(cx, key);
    op_reply_value(cx, row);
    if (row == NULL)
        return;
    if ((c->flags & CMD_EXPIRE) != 0) {
        if (c->nums[0] <= 0)
            key_delete(cx, key, row);
        else
            key_set_expiry(cx, key, row, expiry_from_now(cx, c->nums[0], c->nums[1]));
    } else if ((c->flags & CMD_PERSIST) != 0 && row->expire_ms != ROW_NO_EXPIRY) {
        key_set_expiry(cx, key, row, EXPIRY_NEVER);
    }
}

static void strings_delif(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    bool same = row != NULL && bytes_equal(row_bytes(row), c->args[1]);
    bool wanted = row != NULL && same == ((c->flags & CMD_IFNE) == 0);
    if (wanted)
        key_delete(cx, c->args[0], row);
    outcome_int(cx->out, wanted);
}

static void strings_get(struct op_context *cx, const struct command *c)
{
    op_reply_value(cx, key_find(cx, c->args[0]));
}

/* The live row, or NULL when there is none or it holds no string. */
static const struct row *strings_live(struct op_context *cx, struct bytes key)
{
    const struct row *row = key_find(cx, key);
    return row == NULL || value_kind(row->type) != KIND_STRING ? NULL : row;
}

static void strings_mget(struct op_context *cx, const struct command *c)
{
    outcome_array(cx->out, c->n_args);
    for (uint32_t i = 0; i < c->n_args && op_step(cx, 0); i++)
        op_reply_value(cx, strings_live(cx, c->args[i]));
}

static void strings_strlen(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)row->value_len);
}

/* The part from start to end, both counted from the end where negative, clamped; empty when they cross. */
static struct bytes strings_part(struct bytes value, int64_t start, int64_t end)
{
    const struct bytes empty = {.base = value.base, .len = 0};
    int64_t len = (int64_t)value.len;
    if (len == 0 || (start < 0 && end < 0 && start > end))
        return empty;
    if (start < 0)
        start = start < -len ? 0 : len + start;
    if (end < 0)
        end = end < -len ? 0 : len + end;
    if (end >= len)
        end = len - 1;
    if (start > end)
        return empty;
    return (struct bytes){.base = value.base + start, .len = (size_t)(end - start + 1)};
}

static void strings_getrange(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    struct bytes value = row == NULL ? (struct bytes){0} : row_bytes(row);
    struct bytes part = strings_part(value, c->nums[0], c->nums[1]);
    outcome_bulk(cx->out, part.base, part.len);
}

/* cells[i * (b.len + 1) + j] is the length of the longest common subsequence of a's first i and b's first j bytes. */
static void strings_lcs_fill(uint32_t *cells, struct bytes a, struct bytes b)
{
    size_t width = b.len + 1;
    memset(cells, 0, width * sizeof *cells);
    for (size_t i = 1; i <= a.len; i++) {
        uint32_t *above = cells + (i - 1) * width;
        uint32_t *row = above + width;
        row[0] = 0;
        for (size_t j = 1; j <= b.len; j++) {
            if (a.base[i - 1] == b.base[j - 1])
                row[j] = above[j - 1] + 1;
            else
                row[j] = above[j] > row[j - 1] ? above[j] : row[j - 1];
        }
    }
}

/* Walks back from the far corner; where both ways are as good, b gets shorter first. That choice is Redis's. */
static void strings_lcs_trace(const uint32_t *cells, struct bytes a, struct bytes b, uint8_t *out)
{
    size_t width = b.len + 1;
    size_t at = cells[a.len * width + b.len];
    size_t i = a.len, j = b.len;
    while (i > 0 && j > 0) {
        if (a.base[i - 1] == b.base[j - 1]) {
            out[--at] = a.base[--i];
            j--;
        } else if (cells[(i - 1) * width + j] > cells[i * width + j - 1]) {
            i--;
        } else {
            j--;
        }
    }
}

static void strings_lcs_answer(struct op_context *cx, struct bytes a, struct bytes b, bool only_length)
{
    if ((a.len + 1) > STRINGS_LCS_CELLS_MAX / (b.len + 1)) {
        if (cx->level >= LEVEL_THIRD)
            op_refuse_limit(cx, REFUSAL_LCS_TOO_LARGE, STRINGS_LCS_CELLS_MAX);
        else
            op_refuse_too_long(cx, STRINGS_LCS_CELLS_MAX * sizeof(uint32_t));
        return;
    }
    size_t n_cells = (a.len + 1) * (b.len + 1);
    if (!op_step(cx, n_cells / 2))
        return;
    uint32_t *cells = op_allocate(cx, n_cells * sizeof *cells + a.len);
    if (cells == NULL)
        return;
    strings_lcs_fill(cells, a, b);
    uint32_t len = cells[n_cells - 1];
    uint8_t *common = (uint8_t *)(cells + n_cells);
    if (only_length) {
        outcome_int(cx->out, len);
    } else {
        strings_lcs_trace(cells, a, b, common);
        outcome_bulk(cx->out, common, len);
    }
    free(cells);
}

static void strings_lcs(struct op_context *cx, const struct command *c)
{
    const struct row *row;
    for (int i = 0; i < 2; i++) {
        row = key_find(cx, c->args[i]);
        if (row != NULL && value_kind(row->type) != KIND_STRING) {
            op_refuse(cx, REFUSAL_NOT_STRINGS);
            return;
        }
    }
    row = key_find(cx, c->args[0]);
    struct bytes a = row == NULL ? (struct bytes){0} : row_bytes(row);
    work_add(&cx->work, a.len / WORK_BYTES_A_UNIT);
    uint8_t *copy = op_allocate(cx, a.len); /* The second look-up ends the first row's loan. */
    if (copy == NULL)
        return;
    if (a.len > 0)
        memcpy(copy, a.base, a.len);
    a.base = copy;
    row = key_find(cx, c->args[1]);
    struct bytes b = row == NULL ? (struct bytes){0} : row_bytes(row);
    strings_lcs_answer(cx, a, b, c->nums[0] != 0);
    free(copy);
}

const struct op_row strings_ops[] = {
    {OP_SET, strings_set, 2, 3, 0, ANY_KIND, 0, .nums_expiring = 2},
    {OP_MSET, strings_mset, 2, ARGS_ANY, 0, ANY_KIND, 0},
    {OP_APPEND, strings_append, 2, 2, 0, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "append"},
    {OP_SETRANGE, strings_setrange, 2, 2, 1, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "setrange"},
    {OP_GETDEL, strings_getdel, 1, 1, 0, KIND_STRING, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE},
    {OP_GETEX, strings_getex, 1, 1, 0, KIND_STRING, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE, .nums_expiring = 2},
    {OP_DELIF, strings_delif, 2, 2, 0, KIND_STRING, TRAIT_FREES_SPACE},
    {OP_GET, strings_get, 1, 1, 0, KIND_STRING, TRAIT_READS},
    {OP_MGET, strings_mget, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {OP_STRLEN, strings_strlen, 1, 1, 0, KIND_STRING, TRAIT_READS},
    {OP_GETRANGE, strings_getrange, 1, 1, 2, KIND_STRING, TRAIT_READS},
    {OP_LCS, strings_lcs, 2, 2, 1, ANY_KIND, TRAIT_READS, .cost = cost_compare},
    {0},
};
