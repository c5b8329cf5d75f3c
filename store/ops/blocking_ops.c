/* blocking_ops.c - the commands of sorted sets and streams that can block. Each first runs like its non-blocking form.
 * If that finds nothing, a pop or a group read joins the replicated queues of its keys (wakeup.h). XREAD changes
 * nothing, so it waits at its node instead (node/server/events/key_waiters.h). */
#include "store/ops/blocking_ops.h"
#include "store/ops/stream_ops.h"
#include "store/coordination/wakeup.h"
#include "store/ops/zset_ops.h"
#include <stdlib.h>

/* Of each stream, for a blocked XREAD. One RENAME can wake thousands of readers on a large stream, and their node
 * serves them all before it does anything else. */
#define WOKEN_READ_ENTRIES_MAX 1000
#define WOKEN_READ_BYTES_MAX ((size_t)1 << 20)

/* If the command may wait, and its reply from `mark` on is the null array, removes that reply. */
static bool begins_to_wait(struct op_context *cx, size_t mark)
{
    if (cx->nesting.at_once || cx->out->failed || cx->out->len == mark || cx->out->base[mark] != OUTCOME_NIL_ARRAY)
        return false;
    cx->out->len = mark;
    return true;
}

/* ---- Sorted sets ---- */

static void pop_one(struct op_context *cx, const struct command *c)
{
    for (uint32_t i = 0; i < c->n_args; i++) {
        const struct row *row;
        struct zset z;
        if (!key_find_of_kind(cx, c->args[i], KIND_ZSET, &row))
            return;
        if (row == NULL)
            continue;
        zset_open(cx, c->args[i], row, &z);
        uint64_t rank = c->nums[BZPOP_END] == ZSET_MIN ? 0 : zset_count(&z) - 1;
        outcome_array(cx->out, 3);
        outcome_bulk(cx->out, c->args[i].base, c->args[i].len);
        zset_reply_item(cx, zset_at(&z, rank), ZSET_FLAT);
        zset_remove_range(&z, rank, 1);
        zset_close(&z);
        return;
    }
    outcome_nil_array(cx->out);
}

static void blocking_op_zpop(struct op_context *cx, const struct command *c)
{
    size_t mark = cx->out->len;
    if (c->op == OP_BZMPOP)
        zset_op_mpop(cx, c);
    else
        pop_one(cx, c);
    const struct wait want = {
        .kind = WAIT_FOR_ZSET, .count = c->nums[BZPOP_COUNT], .keys = c->args, .n_keys = c->n_args};
    if (begins_to_wait(cx, mark))
        wait_begin(cx, &want, c->nums[BZPOP_TIMEOUT]);
}

/* ---- XREADGROUP ---- */

/* The ID arguments follow the keys. */
static bool finds_nothing(struct op_context *cx, const struct wait *want)
{
    struct stream_id first;
    for (uint32_t i = 0; i < want->n_keys; i++)
        if (stream_read_group_wants_pending(want->keys[want->n_keys + i], &first) ||
            wakeup_group_supply(cx, want->keys[i], want->group) > 0)
            return false;
    return true;
}

/* Even an empty read creates its consumer, so the limits of waiting are checked before it. */
static void blocking_op_read_group(struct op_context *cx, const struct command *c)
{
    uint32_t n_keys = stream_read_group_check(cx, c);
    if (n_keys == 0)
        return;
    const struct wait want = {.kind = WAIT_FOR_GROUP,
                              .group = c->args[c->nums[XREADGROUP_GROUP_AT]],
                              .count = c->nums[XREAD_COUNT] > 0 ? c->nums[XREAD_COUNT] : INT64_MAX,
                              .keys = c->args + c->nums[XREAD_KEYS_AT],
                              .n_keys = n_keys};
    bool may_wait = c->nums[XREAD_BLOCK] >= 0 && !cx->nesting.at_once;
    if (may_wait && finds_nothing(cx, &want) && wait_refuse_past_limits(cx, &want))
        return;
    size_t mark = cx->out->len;
    struct command now = *c;
    now.nums[XREADGROUP_WALL] = (int64_t)((uint64_t)c->nums[XREADGROUP_WALL] + cx->nesting.waited_ms);
    stream_read_group_deliver(cx, &now, n_keys);
    if (may_wait && begins_to_wait(cx, mark))
        wait_begin(cx, &want, c->nums[XREAD_BLOCK]);
}

/* ---- XREAD ---- */

/* LATER, with the OP_XREAD_AGAIN that the node is to run whenever one of the streams has a newer entry. */
static void reply_question(struct op_context *cx, const struct command *c, const struct bytes *args, uint32_t n_args)
{
    struct buf question = {0};
    int64_t nums[XREAD_NUMS];
    memcpy(nums, c->nums, sizeof nums);
    nums[XREAD_KEYS_AT] = 0;
    if (command_add(&question, OP_XREAD_AGAIN, 0, nums, XREAD_NUMS, args, n_args) < 0) {
        cx->out->failed = true;
    } else {
        uint64_t timeout_ms = nums[XREAD_BLOCK] == 0 ? UINT64_MAX : (uint64_t)nums[XREAD_BLOCK];
        command_set_database(question.base, cx->database);
        outcome_later(cx->out, *cx->revision, timeout_ms, question.base, question.len);
    }
    buf_release(&question);
}

/* "$" becomes the ID that it stands for now. */
static void reply_first_question(struct op_context *cx, const struct command *c, uint32_t n)
{
    const struct bytes *given = c->args + c->nums[XREAD_KEYS_AT];
    struct bytes *args = op_allocate(cx, n * (2 * sizeof *args + STREAM_ID_TEXT_BYTES_MAX));
    if (args == NULL)
        return;
    char *text = (char *)(args + 2 * (size_t)n);
    for (uint32_t i = 0; i < n; i++, text += STREAM_ID_TEXT_BYTES_MAX) {
        struct stream s;
        struct stream_id id;
        if (!stream_id_read(given[n + i], &id))
            id = stream_find(cx, given[i], &s) ? s.last_id : STREAM_ID_MIN;
        args[i] = given[i];
        args[n + i] = bytes_at(text, stream_id_write(text, id));
    }
    reply_question(cx, c, args, 2 * n);
    free(args);
}

/* Inside ONCE or GUARD the command is in the log, from where a read cannot wait. */
static void blocking_op_read(struct op_context *cx, const struct command *c)
{
    size_t mark = cx->out->len;
    stream_op_read(cx, c);
    if (c->nums[XREAD_BLOCK] < 0 || cx->nesting.depth > 0 || !begins_to_wait(cx, mark))
        return;
    uint32_t n = stream_read_count_keys(cx, c);
    if (n > WAIT_KEYS_MAX)
        op_refuse_limit(cx, REFUSAL_TOO_MANY_WAIT_KEYS, n);
    else
        reply_first_question(cx, c, n);
}

/* The COUNT, at most `max`, with which a read after that ID stays within WOKEN_READ_BYTES_MAX and one entry. 0: there
 * is nothing to read. */
static uint64_t count_portion(struct op_context *cx, struct bytes key, struct bytes after, uint64_t max)
{
    struct stream s;
    struct stream_entry entry;
    struct stream_id id;
    if (!stream_id_read(after, &id) || !stream_find(cx, key, &s))
        return 0;
    uint64_t first = stream_count_through(&s, id), n = 0;
    for (size_t bytes = 0; n < max && op_step(cx, WORK_ELEMENT) && stream_at(&s, first + n, &entry); n++) {
        bytes += entry.fields.len;
        if (bytes >= WOKEN_READ_BYTES_MAX)
            return n + 1;
    }
    return n == 0 ? 0 : max;
}

/* A key that was deleted or holds another type does not end the wait, as in Redis. */
static void blocking_op_read_again(struct op_context *cx, const struct command *c)
{
    struct command portion = *c;
    uint64_t count = (uint64_t)c->nums[XREAD_COUNT];
    uint32_t n = c->n_args / 2;
    bool has_entries = false;
    if (count == 0 || count > WOKEN_READ_ENTRIES_MAX)
        count = WOKEN_READ_ENTRIES_MAX;
    for (uint32_t i = 0; i < n && op_step(cx, WORK_ARGUMENT); i++) {
        uint64_t fits = count_portion(cx, c->args[i], c->args[n + i], count);
        has_entries = has_entries || fits > 0;
        count = fits > 0 ? fits : count;
    }
    portion.nums[XREAD_COUNT] = (int64_t)count;
    if (has_entries)
        stream_op_read(cx, &portion);
    else
        reply_question(cx, c, c->args, c->n_args);
}

static void blocking_op_newest(struct op_context *cx, const struct command *c)
{
    struct stream s;
    bool has_entries = stream_find(cx, c->args[0], &s) && stream_length(&s) > 0;
    stream_reply_id(cx->out, has_entries ? stream_id_at(&s, stream_length(&s) - 1) : STREAM_ID_MIN);
}

const struct op_row blocking_ops[] = {
    {OP_BZPOP, blocking_op_zpop, 1, ARGS_ANY, BZPOP_NUMS, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS, .event_of = zset_event_pop},
    {OP_BZMPOP, blocking_op_zpop, 1, ARGS_ANY, BZPOP_NUMS, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY | TRAIT_MANY_ROWS,
     .event_of = zset_event_pop},
    {OP_XREAD_AGAIN, blocking_op_read_again, 2, ARGS_ANY, XREAD_NUMS, ANY_KIND, TRAIT_READS | TRAIT_ALONE},
    {OP_XNEWEST, blocking_op_newest, 1, 1, 0, ANY_KIND, TRAIT_READS | TRAIT_ALONE},
    {OP_XREAD, blocking_op_read, 2, ARGS_ANY, XREAD_NUMS, ANY_KIND, TRAIT_READS},
    {OP_XREADGROUP, blocking_op_read_group, 4, ARGS_ANY, XREADGROUP_NUMS, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY, .event = "xreadgroup"},
    {0},
};
