/* stream_ops.c - the commands that add, remove and read the entries of a stream. */
#include "store/ops/stream_ops.h"
#include "store/context/notify.h"
#include "store/context/footprint.h"
#include <stdlib.h>

/* Approximate trimming removes whole blocks, which are as large as Redis's nodes with its default settings. */
#define TRIM_BLOCK_ENTRIES 100
#define TRIM_BLOCK_BYTES 4096

bool stream_open_existing(struct op_context *cx, struct bytes key, struct stream *ret)
{
    const struct row *row = key_find(cx, key);
    if (row != NULL)
        stream_open(cx, key, row, ret);
    return row != NULL;
}

static int compare_ids(const void *a, const void *b)
{
    const struct stream_id *left = a, *right = b;
    return stream_id_less(*left, *right) ? -1 : stream_id_less(*right, *left);
}

struct stream_id *stream_sorted_ids(struct op_context *cx, const struct bytes *args, size_t n)
{
    if (n > STREAM_BATCH_MAX) {
        op_refuse_limit(cx, REFUSAL_STREAM_TOO_MANY_IDS, STREAM_BATCH_MAX);
        return NULL;
    }
    struct stream_id *ids = op_scratch(cx, SCRATCH_STREAM, n * sizeof *ids);
    if (ids == NULL)
        return NULL;
    for (size_t i = 0; i < n; i++) {
        if (!stream_id_read(args[i], &ids[i])) {
            op_refuse(cx, REFUSAL_STREAM_INVALID_ID);
            return NULL;
        }
    }
    qsort(ids, n, sizeof *ids, compare_ids);
    return ids;
}

/* ---- Trimming ---- */

static uint64_t count_excess(struct stream *s, const int64_t *nums)
{
    uint64_t keep = (uint64_t)nums[XTRIM_MS];
    if (nums[XTRIM_BY] == STREAM_TRIM_MINID)
        return stream_count_before(s, stream_id_of_nums(&nums[XTRIM_MS]));
    return stream_length(s) > keep ? stream_length(s) - keep : 0;
}

static uint64_t round_to_blocks(const struct stream *s, uint64_t excess, uint64_t limit)
{
    uint64_t n = limit > 0 && limit < excess ? limit : excess;
    if (n == stream_length(s))
        return n;
    uint64_t block = TRIM_BLOCK_BYTES / (s->value.head.bytes / stream_length(s) + 1) + 1;
    return n - n % (block < TRIM_BLOCK_ENTRIES ? block : TRIM_BLOCK_ENTRIES);
}

/* nums: those of OP_XTRIM. Returns how many entries were removed. */
static uint64_t trim(struct stream *s, const int64_t *nums)
{
    uint64_t n = count_excess(s, nums);
    if (nums[XTRIM_LIMIT] >= 0)
        n = round_to_blocks(s, n, (uint64_t)nums[XTRIM_LIMIT]);
    stream_trim(s, n);
    return n;
}

static void stream_op_trim(struct op_context *cx, const struct command *c)
{
    struct stream s;
    uint64_t n = 0;
    if (stream_open_existing(cx, c->args[0], &s)) {
        n = trim(&s, c->nums);
        stream_close(&s);
    }
    outcome_int(cx->out, (int64_t)n);
}

/* ---- XADD, XDEL and XSETID ---- */

/* False: the ID would not be greater than the last one. */
static bool choose_id(const struct command *c, struct stream_id last, struct stream_id *ret)
{
    int64_t mode = c->nums[XADD_ID_MODE];
    *ret = stream_id_of_nums(&c->nums[XADD_MS]);
    if (mode == STREAM_ID_GIVEN || ret->ms > last.ms)
        return stream_id_less(last, *ret);
    if (mode == STREAM_ID_NEXT_SEQ && (ret->ms < last.ms || last.seq == UINT64_MAX))
        return false;
    *ret = last;
    return stream_id_increment(ret);
}

static void add_entry(struct stream *s, const struct command *c, const struct bytes *strings, size_t n)
{
    struct op_context *cx = s->value.cx;
    struct stream_id id;
    if (!choose_id(c, s->last_id, &id)) {
        bool is_exhausted = stream_id_equal(s->last_id, STREAM_ID_MAX);
        op_refuse(cx, is_exhausted ? REFUSAL_STREAM_EXHAUSTED : REFUSAL_STREAM_ID_TOO_SMALL);
        return;
    }
    stream_append(s, id, strings, n);
    bool was_trimmed = c->n_nums >= XADD_NUMS + XTRIM_NUMS && trim(s, c->nums + XADD_NUMS) > 0;
    stream_close(s);
    if (was_trimmed)
        notify_told(cx, "xtrim", c->args[0]);
    stream_reply_id(cx->out, id);
}

static void stream_op_add(struct op_context *cx, const struct command *c)
{
    struct stream s;
    uint64_t at = (uint64_t)c->nums[XADD_FIELDS_AT];
    if (at == 0 || at >= c->n_args || (c->n_args - at) % 2 != 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (stream_entry_bytes(c->args + at, c->n_args - at) > STREAM_ENTRY_BYTES_MAX) {
        op_refuse_limit(cx, REFUSAL_STREAM_ENTRY_TOO_LARGE, STREAM_ENTRY_BYTES_MAX);
        return;
    }
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if (row == NULL && (c->flags & CMD_XX) != 0) {
        outcome_nil(cx->out);
        return;
    }
    stream_open(cx, c->args[0], row, &s);
    add_entry(&s, c, c->args + at, c->n_args - at);
}

static void stream_op_delete(struct op_context *cx, const struct command *c)
{
    struct stream s;
    int64_t n = 0;
    if (stream_open_existing(cx, c->args[0], &s)) {
        const struct stream_id *ids = stream_sorted_ids(cx, c->args + 1, c->n_args - 1);
        if (ids == NULL)
            return;
        for (uint32_t i = 0; i < c->n_args - 1 && footprint_may_continue(cx); i++)
            n += stream_delete(&s, ids[i]);
        stream_close(&s);
    }
    outcome_int(cx->out, n);
}

/* 0: it may be set. */
static int why_id_cannot_be_set(struct stream *s, struct stream_id id, int64_t entries_added)
{
    if (stream_id_less(id, s->max_deleted_id))
        return REFUSAL_STREAM_SETID_BELOW_DELETED;
    if (stream_count_through(s, id) < stream_length(s))
        return REFUSAL_STREAM_SETID_BELOW_TOP;
    return entries_added >= 0 && (uint64_t)entries_added < stream_length(s) ? REFUSAL_STREAM_SETID_FEW_ADDED : 0;
}

static void stream_op_set_id(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_id id = stream_id_of_nums(&c->nums[0]), max_deleted_id = stream_id_of_nums(&c->nums[3]);
    int64_t entries_added = c->nums[2];
    bool exists = stream_open_existing(cx, c->args[0], &s);
    int refusal = exists ? why_id_cannot_be_set(&s, id, entries_added) : REFUSAL_NO_SUCH_KEY;
    if (refusal != 0) {
        op_refuse(cx, (enum refusal)refusal);
        return;
    }
    s.last_id = id;
    if (entries_added >= 0)
        s.entries_added = (uint64_t)entries_added;
    if (!stream_id_equal(max_deleted_id, STREAM_ID_MIN))
        s.max_deleted_id = max_deleted_id;
    s.value.changed = true;
    stream_close(&s);
    outcome_ok(cx->out);
}

/* ---- Reading ---- */

static void stream_op_length(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)parts_head_read(row->value).n);
}

static void stream_op_range(struct op_context *cx, const struct command *c)
{
    struct stream s;
    int64_t count = c->nums[4];
    if (!stream_open_existing(cx, c->args[0], &s)) {
        outcome_array(cx->out, 0);
    } else if (count == 0) {
        outcome_nil_array(cx->out);
    } else {
        struct stream_span span = {.end = stream_count_through(&s, stream_id_of_nums(&c->nums[2]))};
        span.first = stream_count_before(&s, stream_id_of_nums(&c->nums[0]));
        stream_reply_span(&s, span, count > 0 ? (uint64_t)count : 0, c->nums[5] != 0);
    }
}

uint32_t stream_read_count_keys(struct op_context *cx, const struct command *c)
{
    uint64_t at = (uint64_t)c->nums[XREAD_KEYS_AT];
    if (at < c->n_args && (c->n_args - at) % 2 == 0)
        return (uint32_t)(c->n_args - at) / 2;
    op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    return 0;
}

static bool check_read(struct op_context *cx, struct bytes key, struct bytes after)
{
    const struct row *row;
    struct stream_id id;
    if (!key_find_of_kind(cx, key, KIND_STREAM, &row))
        return false;
    if (bytes_equal(after, bytes_of_text("$")) || stream_id_read(after, &id))
        return true;
    op_refuse(cx, bytes_equal(after, bytes_of_text(">")) ? REFUSAL_STREAM_ID_NEEDS_GROUP : REFUSAL_STREAM_INVALID_ID);
    return false;
}

/* "$" is not an ID, and nothing follows it yet. */
static void read_stream(struct op_context *cx, struct stream_read_reply *reply, struct bytes key, struct bytes after,
                        uint64_t count)
{
    struct stream s;
    struct stream_id id;
    if (!stream_id_read(after, &id) || !stream_open_existing(cx, key, &s))
        return;
    struct stream_span span = {stream_count_through(&s, id), stream_length(&s)};
    if (span.first == span.end)
        return;
    stream_read_reply_add(reply, key);
    stream_reply_span(&s, span, count, false);
}

void stream_op_read(struct op_context *cx, const struct command *c)
{
    uint32_t n = stream_read_count_keys(cx, c);
    if (n == 0)
        return;
    const struct bytes *keys = c->args + c->nums[XREAD_KEYS_AT], *ids = keys + n;
    for (uint32_t i = 0; i < n; i++)
        if (!check_read(cx, keys[i], ids[i]))
            return;
    struct stream_read_reply reply = stream_read_reply_begin(cx, c);
    for (uint32_t i = 0; i < n && op_step(cx, WORK_ARGUMENT); i++)
        read_stream(cx, &reply, keys[i], ids[i], (uint64_t)c->nums[XREAD_COUNT]);
    stream_read_reply_end(&reply);
}

const struct op_row stream_ops[] = {
    {OP_XADD, stream_op_add, 4, ARGS_ANY, XADD_NUMS, KIND_STREAM, 0, .event = "xadd"},
    {OP_XTRIM, stream_op_trim, 1, 1, XTRIM_NUMS, KIND_STREAM, TRAIT_FREES_SPACE, .event = "xtrim"},
    {OP_XDEL, stream_op_delete, 2, ARGS_ANY, 0, KIND_STREAM, TRAIT_FREES_SPACE | TRAIT_MANY_ROWS, .event = "xdel"},
    {OP_XSETID, stream_op_set_id, 1, 1, 5, KIND_STREAM, 0, .event = "xsetid"},
    {OP_XLEN, stream_op_length, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    {OP_XRANGE, stream_op_range, 1, 1, 6, KIND_STREAM, TRAIT_READS},
    {0},
};
