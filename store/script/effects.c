/* effects.c - records and replays the effects of scripts. Records come from disks and peers, so they are checked. */
#include "store/script/effects.h"
#include "store/base/little.h"
#include "store/context/savepoint.h"
#include "store/coordination/session.h"
#include "store/ops/op_table.h"
#include "store/script/inputs.h"
#include "store/script/stored.h"
#include <stdlib.h>
#include <xxhash.h>
#include <string.h>

#define NESTING_MAX 8           /* Deeper than the state machine runs nested commands. */
#define RECORD_HEAD_BYTES 36    /* With the length of the writes. */
#define ERROR_RECORD_BYTES 1200 /* Enough for the record of a script that was stopped, and for OP_EFFECTS itself. */
#define BUFFER_KEPT_BYTES (1u << 20)
#define LOGGED_REPLY_BYTES_MAX (4u << 10) /* Logging so little is cheaper than running the script again. */

enum { AT_REVISION = 0, AT_HASH = 8, AT_FOOTPRINT = 16, AT_WORK = 24, AT_WRITES_LEN = 32 };
enum { OMITTED_AT_LEN = 1, OMITTED_AT_HASH = 5, OMITTED_AT_INPUTS = 13 };

void effects_release(struct effects *e)
{
    buf_release(&e->command);
    buf_release(&e->recorded);
    free(e->scripts);
    command_release(&e->decoded);
    outcome_buf_release(&e->out);
    *e = (struct effects){0};
}

/* ---- Commands with scripts ---- */

static bool is_script(enum command_op op)
{
    return op == OP_EVAL || op == OP_EVAL_RO || op == OP_SCRIPT_LOAD;
}

static bool holds_commands(enum command_op op)
{
    return op == OP_EXEC || op == OP_EXEC_READ || op_is(op, TRAIT_FRAME);
}

/* How many of the first arguments are commands. */
static uint32_t count_nested(const struct command *c)
{
    int64_t n = op_is(c->op, TRAIT_FRAME) ? 1 : c->n_nums > 0 ? c->nums[0] : 0;
    return n >= 0 && n <= c->n_args ? (uint32_t)n : 0;
}

/* Without memory the result is false. A script that is missed is rejected when it is reached. */
static bool has_script(struct bytes command, unsigned depth)
{
    enum command_op op = command_op_at(command.base, command.len);
    if (!holds_commands(op) || depth == NESTING_MAX)
        return is_script(op);
    if (op_is(op, TRAIT_FRAME)) {
        command.base = command_first_arg(command.base, command.len, &command.len);
        return command.base != NULL && has_script(command, depth + 1);
    }
    struct command c = {0};
    size_t used;
    bool found = false;
    uint32_t n = command_decode(command.base, command.len, &c, &used) == 0 ? count_nested(&c) : 0;
    for (uint32_t i = 0; i < n && !found; i++)
        found = has_script(c.args[i], depth + 1);
    command_release(&c);
    return found;
}

bool effects_has_script(struct bytes command)
{
    return has_script(command, 0);
}

void effects_add_cut(struct buf *batch)
{
    command_add(batch, OP_EFFECTS, 0, NULL, 0, NULL, 0);
}

static void encode(struct buf *b, const struct command *c)
{
    long at = command_add(b, c->op, c->flags, c->nums, c->n_nums, c->args, c->n_args);
    if (at < 0)
        return;
    command_set_database(b->base + at, c->database);
    if (c->stamp.len > 0)
        command_stamp(b, (size_t)at, c->stamp);
}

/* A placeholder has the op of its script, and thus its traits. Its first number says which script it stands for. */
static void add_placeholder(struct effects *e, struct bytes script, const struct command *c, struct buf *b)
{
    struct bytes empty[2] = {bytes_of_text(""), bytes_of_text("")};
    const struct command placeholder = {.op = c->op,
                                        .database = c->database,
                                        .stamp = c->stamp,
                                        .nums = {(int64_t)e->n_scripts},
                                        .n_nums = op_table[c->op].nums_min > 1 ? op_table[c->op].nums_min : 1,
                                        .args = empty,
                                        .n_args = op_table[c->op].args_min};
    if (!vec_reserve(&e->scripts, &e->scripts_cap, e->n_scripts + 1)) {
        b->failed = true;
        return;
    }
    e->scripts[e->n_scripts++] = script;
    encode(b, &placeholder);
}

static void strip(struct effects *e, struct bytes command, unsigned depth, struct buf *b);

static void strip_nested(struct effects *e, struct command *c, unsigned depth, struct buf *b)
{
    struct buf nested = {0};
    uint32_t n = count_nested(c);
    for (uint32_t i = 0; i < n; i++) {
        size_t at = nested.len;
        strip(e, c->args[i], depth + 1, &nested);
        c->args[i].len = nested.len - at;
    }
    for (size_t i = 0, at = 0; i < n && !nested.failed; at += c->args[i++].len)
        c->args[i].base = nested.base + at;
    b->failed = b->failed || nested.failed;
    if (!nested.failed)
        encode(b, c);
    buf_release(&nested);
}

/* Appends the command with a placeholder for each of its scripts. A malformed command is copied. */
static void strip(struct effects *e, struct bytes command, unsigned depth, struct buf *b)
{
    struct command c = {0};
    size_t used = 0;
    int rc = has_script(command, depth) ? command_decode(command.base, command.len, &c, &used) : COMMAND_EMALFORMED;
    if (rc == COMMAND_ENOMEM)
        b->failed = true;
    else if (rc != 0 || used != command.len)
        buf_append(b, command.base, command.len);
    else if (is_script(c.op))
        add_placeholder(e, command, &c, b);
    else
        strip_nested(e, &c, depth, b);
    command_release(&c);
}

static int decode_whole(struct bytes command, struct command *c)
{
    size_t used;
    int rc = command_decode(command.base, command.len, c, &used);
    return rc == 0 && used != command.len ? COMMAND_EMALFORMED : rc;
}

int effects_begin_recording(struct op_context *cx, struct bytes command, size_t room, struct command *c)
{
    struct effects *e = cx->scripts->effects;
    e->is_recording = true;
    e->blocked_sha[0] = '\0';
    e->revision = *cx->revision;
    e->state_hash = rows_state_hash(cx->rows);
    e->command_len = command.len;
    e->time = (struct script_time){0};
    e->command.len = e->recorded.len = e->n_scripts = 0;
    strip(e, command, 0, &e->command);
    if (e->command.failed)
        return COMMAND_ENOMEM;
    size_t reserved = e->command.len + (e->n_scripts + 1) * ERROR_RECORD_BYTES;
    if (reserved > room)
        return COMMAND_EMALFORMED;
    e->recorded_max = room - reserved;
    return decode_whole(buf_bytes(&e->command), c);
}

int effects_reduce_to_placeholder(struct effects *e, struct command *c)
{
    struct buf placeholder = {0};
    struct bytes script = e->scripts[0];
    e->n_scripts = 0;
    add_placeholder(e, script, &(struct command){.op = OP_EVAL, .stamp = c->stamp}, &placeholder);
    buf_release(&e->command);
    e->command = placeholder;
    return placeholder.failed ? COMMAND_ENOMEM : decode_whole(buf_bytes(&e->command), c);
}

static void add_field(struct buf *b, struct bytes field)
{
    uint8_t len[4];
    little_put_u32(len, (uint32_t)field.len);
    buf_append(b, len, sizeof len);
    buf_append(b, field.base, field.len);
}

void effects_reject(struct op_context *cx, const char *error)
{
    outcome_refusal(cx->out, REFUSAL_TEXT, error, strlen(error));
    if (cx->scripts->effects != NULL)
        cx->scripts->effects->rejection = error;
}

/* The record has the most work that a command can have, so that other clients get their turn after it. */
static void record_rejection(struct effects *e, struct command *c)
{
    uint8_t head[RECORD_HEAD_BYTES] = {0};
    struct outcome_buf reply = {0};
    little_put_u64(head + AT_REVISION, e->revision);
    little_put_u64(head + AT_HASH, e->state_hash);
    little_put_u64(head + AT_WORK, WORK_COMMAND_MAX);
    outcome_refusal(&reply, REFUSAL_TEXT, e->rejection, strlen(e->rejection));
    e->recorded.len = 0;
    buf_append(&e->recorded, head, sizeof head);
    add_field(&e->recorded, bytes_of_text(""));
    add_field(&e->recorded, bytes_at(reply.base, reply.len));
    e->recorded.failed = e->recorded.failed || reply.failed || effects_reduce_to_placeholder(e, c) != 0;
    outcome_buf_release(&reply);
}

void effects_end_recording(struct effects *e, struct command *c, struct buf *batch)
{
    if (e->rejection != NULL)
        record_rejection(e, c);
    const int64_t nums[] = {(int64_t)e->revision, (int64_t)e->command_len, (int64_t)e->time.last_us, e->time.offset_us};
    const struct bytes args[] = {buf_bytes(&e->command), buf_bytes(&e->recorded)};
    batch->failed = batch->failed || e->recorded.failed;
    command_add(batch, OP_EFFECTS, 0, nums, e->time.last_us != 0 ? 4 : 2, args, 2);
    if (e->command.cap + e->recorded.cap > BUFFER_KEPT_BYTES) {
        buf_release(&e->command);
        buf_release(&e->recorded);
    }
}

int effects_begin_replay(struct effects *e, uint64_t revision, unsigned level, struct command *c)
{
    bool has_time = level >= LEVEL_FIFTH && c->n_nums == 4;
    if (c->op != OP_EFFECTS || c->n_args != 2 || (c->n_nums != 2 && !has_time))
        return COMMAND_EMALFORMED;
    e->time = has_time ? (struct script_time){(uint64_t)c->nums[2], c->nums[3]} : (struct script_time){0};
    e->mismatches += (uint64_t)c->nums[0] != revision;
    e->is_recording = false;
    e->n_scripts = 0;
    e->command_len = (uint32_t)c->nums[1];
    e->records = c->args[1];
    return decode_whole(c->args[0], c);
}

/* ---- Both ways ---- */

/* A replay skips the script's reads. So each write, and the end of the script, first forgets the earlier lookups. */
static void run_command(struct op_context *cx, const struct command *c)
{
    key_forget_lookups(cx);
    op_run(cx, c);
}

/* Into e->decoded. */
static int decode_script(struct effects *e, const struct command *placeholder)
{
    uint64_t i = placeholder->n_nums > 0 ? (uint64_t)placeholder->nums[0] : UINT64_MAX;
    int rc = i < e->n_scripts ? decode_whole(e->scripts[i], &e->decoded) : COMMAND_EMALFORMED;
    return rc == 0 && !op_row_accepts(&op_table[e->decoded.op], &e->decoded) ? COMMAND_EMALFORMED : rc;
}

/* ---- Recording ---- */

const struct command *effects_open_record(struct op_context *cx, const struct command *placeholder)
{
    struct effects *e = cx->scripts->effects;
    int rc = decode_script(e, placeholder);
    e->record_at = e->recorded.len;
    e->work_before = cx->work.done;
    e->ready_before = *cx->ready;
    cx->out->failed = cx->out->failed || rc == COMMAND_ENOMEM || buf_extend(&e->recorded, RECORD_HEAD_BYTES) == NULL;
    if (rc == 0 && !cx->out->failed)
        return &e->decoded;
    op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    return NULL;
}

/* Differs after every command that has changed a row, sent an event or a message, or woken a waiter. */
static uint64_t state_sum(const struct op_context *cx)
{
    return rows_state_hash(cx->rows) + (*cx->revision << 32) + rows_footprint(cx->rows) + cx->ready->lists.len +
           cx->ready->wakeups.len;
}

void effects_run(struct op_context *cx, const struct command *c, struct bytes encoded)
{
    struct effects *e = cx->scripts->effects;
    uint8_t work[4];
    if (!op_is_write(c->op)) {
        op_run(cx, c);
        return;
    }
    if (e == NULL) {
        run_command(cx, c);
        return;
    }
    uint64_t before = state_sum(cx);
    little_put_u32(work, (uint32_t)(cx->work.done - e->work_before));
    run_command(cx, c);
    if (state_sum(cx) == before)
        return;
    buf_append(&e->recorded, work, sizeof work);
    buf_append(&e->recorded, encoded.base, encoded.len);
}

size_t effects_record_bytes(const struct effects *e)
{
    return e->recorded.len - e->record_at;
}

size_t effects_room(const struct effects *e)
{
    return e->recorded_max > e->recorded.len ? e->recorded_max - e->recorded.len : 0;
}

void effects_reserve(struct effects *e, size_t bytes)
{
    e->recorded_max -= bytes;
}

void effects_drop_writes(struct op_context *cx)
{
    struct effects *e = cx->scripts->effects;
    e->recorded.len = e->record_at + RECORD_HEAD_BYTES;
    cx->ready->lists.len = e->ready_before.lists.len;
    cx->ready->wakeups.len = e->ready_before.wakeups.len;
}

static bool omits_reply(const struct op_context *cx, size_t len)
{
    const struct script_inputs *inputs = cx->scripts->inputs;
    if (inputs == NULL || inputs->noted.full || inputs->noted.failed)
        return false;
    return len > inputs->noted.len + LOGGED_REPLY_BYTES_MAX &&
           (cx->nesting.once_session == 0 || len > SESSION_ANSWERS_BYTES_MAX);
}

static void add_reply(struct op_context *cx, struct bytes reply)
{
    struct buf *b = &cx->scripts->effects->recorded;
    uint8_t head[4 + OMITTED_AT_INPUTS] = {0};
    if (!omits_reply(cx, reply.len)) {
        add_field(b, reply);
        return;
    }
    const struct outcome_buf *inputs = &cx->scripts->inputs->noted;
    little_put_u32(head, (uint32_t)(OMITTED_AT_INPUTS + inputs->len));
    little_put_u32(head + 4 + OMITTED_AT_LEN, (uint32_t)reply.len);
    little_put_u64(head + 4 + OMITTED_AT_HASH, XXH3_64bits(reply.base, reply.len));
    buf_append(b, head, sizeof head);
    buf_append(b, inputs->base, inputs->len);
}

void effects_close_record(struct op_context *cx, struct bytes stored_change, size_t reply_at)
{
    struct effects *e = cx->scripts->effects;
    if (cx->out->failed || e->recorded.failed) {
        cx->out->failed = true;
        return;
    }
    uint8_t *head = e->recorded.base + e->record_at;
    little_put_u64(head + AT_REVISION, *cx->revision);
    little_put_u64(head + AT_HASH, rows_state_hash(cx->rows));
    little_put_u64(head + AT_FOOTPRINT, rows_footprint(cx->rows));
    e->script_work += cx->work.done - e->work_before;
    little_put_u64(head + AT_WORK, cx->work.done - e->work_before);
    little_put_u32(head + AT_WRITES_LEN, (uint32_t)(effects_record_bytes(e) - RECORD_HEAD_BYTES));
    e->recorded_max += stored_change.len; /* It was reserved. */
    add_field(&e->recorded, stored_change);
    add_reply(cx, bytes_at(cx->out->base + reply_at, cx->out->len - reply_at));
    key_forget_lookups(cx);
    stored_apply(cx, stored_change);
}

/* ---- Replaying ---- */

struct record {
    const uint8_t *head;
    struct bytes writes, stored_change, reply;
    size_t omitted_len; /* 0: `reply` is the reply itself. */
};

static const uint8_t *take(struct bytes *from, size_t len)
{
    const uint8_t *at = from->base;
    if (len > from->len)
        return NULL;
    *from = bytes_at(at + len, from->len - len);
    return at;
}

static bool take_field(struct bytes *from, struct bytes *ret)
{
    const uint8_t *len = take(from, 4);
    ret->len = len != NULL ? little_u32(len) : SIZE_MAX;
    ret->base = take(from, ret->len);
    return ret->base != NULL;
}

static bool take_record(struct bytes *from, unsigned level, struct record *ret)
{
    ret->head = take(from, AT_WRITES_LEN);
    if (ret->head == NULL || !take_field(from, &ret->writes) || !take_field(from, &ret->stored_change) ||
        !take_field(from, &ret->reply) || ret->reply.len == 0)
        return false;
    bool is_omitted = level >= LEVEL_FIFTH && ret->reply.len >= OMITTED_AT_INPUTS && ret->reply.base[0] == 0;
    ret->omitted_len = is_omitted ? little_u32(ret->reply.base + OMITTED_AT_LEN) : 0;
    if (is_omitted)
        return ret->omitted_len > LOGGED_REPLY_BYTES_MAX && ret->omitted_len <= OP_BATCH_REPLIES_BYTES_MAX;
    return ret->reply.base[0] != OUTCOME_LATER && outcome_span(ret->reply.base, ret->reply.len) == ret->reply.len;
}

const struct command *effects_find_rerun(struct op_context *cx, const struct command *placeholder,
                                         struct bytes *ret_inputs)
{
    struct effects *e = cx->scripts->effects;
    struct bytes records = e->records;
    struct record r;
    if (e->original.len == 0 || !take_record(&records, cx->level, &r) || r.omitted_len == 0)
        return NULL;
    if (e->n_scripts == 0) {
        struct buf unused = {0};
        strip(e, e->original, 0, &unused);
        buf_release(&unused);
    }
    *ret_inputs = bytes_at(r.reply.base + OMITTED_AT_INPUTS, r.reply.len - OMITTED_AT_INPUTS);
    return decode_script(e, placeholder) == 0 ? &e->decoded : NULL;
}

static void put_reply(struct op_context *cx, const struct record *r, size_t at)
{
    struct outcome_buf *out = cx->out;
    if (r->omitted_len == 0) {
        outcome_append(out, r->reply.base, r->reply.len);
        return;
    }
    cx->scripts->effects->has_omitted = true;
    if (out->len - at == r->omitted_len &&
        XXH3_64bits(out->base + at, r->omitted_len) == little_u64(r->reply.base + OMITTED_AT_HASH))
        return;
    out->len = at;
    outcome_padded_refusal(out, REFUSAL_REPLY_OMITTED, r->omitted_len);
}

static bool replay_write(struct op_context *cx, struct bytes *writes)
{
    struct effects *e = cx->scripts->effects;
    size_t used;
    const uint8_t *work = take(writes, 4);
    int rc = work != NULL ? command_decode(writes->base, writes->len, &e->decoded, &used) : COMMAND_EMALFORMED;
    e->out.failed = rc == COMMAND_ENOMEM;
    if (rc != 0 || op_is(e->decoded.op, TRAIT_NO_SCRIPT | TRAIT_ALONE))
        return false;
    take(writes, used);
    cx->work.done = e->work_before + little_u32(work);
    e->out.len = 0;
    run_command(cx, &e->decoded);
    return !e->out.failed && !cx->footprint.must_roll_back;
}

/* The savepoint is also needed when all goes well, because writes measure its undo log. */
static bool replay_writes(struct op_context *cx, const struct record *r)
{
    struct effects *e = cx->scripts->effects;
    struct outcome_buf *out = cx->out;
    struct savepoint savepoint;
    bool at_once = cx->nesting.at_once, ok = true;
    savepoint_begin(&savepoint, cx);
    cx->out = &e->out;
    cx->nesting.at_once = true;
    cx->nesting.depth++;
    for (struct bytes writes = r->writes; ok && writes.len > 0;)
        ok = replay_write(cx, &writes);
    cx->nesting.depth--;
    cx->nesting.at_once = at_once;
    cx->out = out;
    out->failed = out->failed || e->out.failed;
    if (e->out.cap > BUFFER_KEPT_BYTES)
        outcome_buf_release(&e->out);
    savepoint_end(&savepoint, cx, !ok);
    return ok;
}

void effects_replay(struct op_context *cx, size_t reply_at)
{
    struct effects *e = cx->scripts->effects;
    struct record r;
    e->work_before = cx->work.done;
    if (!take_record(&e->records, cx->level, &r) || !replay_writes(cx, &r)) {
        cx->out->len = reply_at;
        e->mismatches++;
        op_refuse(cx, REFUSAL_SCRIPT_MISMATCH);
        return;
    }
    uint64_t work = little_u64(r.head + AT_WORK);
    e->mismatches +=
        *cx->revision != little_u64(r.head + AT_REVISION) || rows_state_hash(cx->rows) != little_u64(r.head + AT_HASH);
    e->script_work += work;
    cx->work.done = e->work_before + work;
    rows_footprint_set(cx->rows, (size_t)little_u64(r.head + AT_FOOTPRINT));
    put_reply(cx, &r, reply_at);
    key_forget_lookups(cx);
    stored_apply(cx, r.stored_change);
}
