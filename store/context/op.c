/* family.c - running a command by its row of op_table.c, and what all families do alike.
 * The rules that hold for every command live here: a due row is no row; each change of a row takes the next revision; a
 * change of expiry is told to `due`. When memory runs out in the middle of a command, out->failed is set, and the store
 * stops the node before anything of it is answered. */
#include "store/text/glob.h"
#include "store/context/op_hooks.h"
#include "store/text/number.h"
#include "store/context/notify.h"
#include "store/context/parts.h"
#include "store/context/rereads.h"
#include "store/context/session_keys.h"
#include "store/context/version_notes.h"
#include "store/rows/due.h"
#include "store/context/footprint.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 2
#define NAME_SHOWN_MAX 128 /* Bytes of a key that a refusal repeats. */

void op_refuse_limit(struct op_context *cx, enum refusal code, size_t limit)
{
    char detail[NUMBER_INT_BYTES_MAX];
    outcome_refusal(cx->out, code, detail, number_write_int(detail, (int64_t)limit));
}

static bool charge_glob(void *ctx, uint64_t steps)
{
    return work_step(ctx, steps / 2);
}

bool op_matches(struct op_context *cx, struct bytes glob, struct bytes text)
{
    return glob_match_metered(glob, text, &(struct glob_meter){charge_glob, &cx->work});
}

bool op_reject_incomplete(struct op_context *cx, size_t at)
{
    bool too_large = cx->out->full, too_costly = cx->work.stopped;
    cx->out->bound = 0;
    cx->out->full = cx->work.stopped = false;
    if (too_large || too_costly) {
        op_charge_from_sixth(cx, (cx->out->len - at) / WORK_BYTES_A_UNIT); /* Other replies are charged later. */
        cx->out->len = at;
    }
    if (too_large)
        op_refuse_limit(cx, REFUSAL_REPLY_TOO_LARGE, footprint_reply_max(cx));
    else if (too_costly)
        op_refuse(cx, REFUSAL_WORK_LIMIT);
    return too_large || too_costly;
}

size_t op_begin_bounded(struct op_context *cx)
{
    cx->out->bound = cx->out->len + footprint_reply_max(cx);
    return cx->out->len;
}

bool op_may_store(struct op_context *cx, const struct outcome_buf *result, uint64_t work)
{
    cx->out->failed = cx->out->failed || result->failed;
    if (result->full) {
        cx->work.stopped = false;
        op_refuse_limit(cx, REFUSAL_RESULT_TOO_LARGE, result->bound);
        return false;
    }
    op_expect_work(cx, work);
    return !op_reject_incomplete(cx, cx->out->len) && !cx->out->failed && footprint_may_grow(cx, result->len);
}

static void run_bounded(struct op_context *cx, const struct command *c,
                        void (*run)(struct op_context *cx, const struct command *c))
{
    size_t at = op_begin_bounded(cx);
    if (work_step(&cx->work, 0)) /* Its arguments alone may exceed the limit. */
        run(cx, c);
    op_reject_incomplete(cx, at);
}

static bool kind_fits(struct op_context *cx, const struct op_row *op, const struct command *c)
{
    const struct row *row;
    return op->kind == ANY_KIND || key_find_of_kind(cx, c->args[0], (enum value_kind)op->kind, &row);
}

static void run_checked(struct op_context *cx, const struct command *c)
{
    const struct op_row *op = &cx->hooks->ops[c->op];
    if (op->run == NULL || (c->is_escaped && cx->level < LEVEL_FOURTH) || !op_row_accepts(op, c))
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    else if (!kind_fits(cx, op, c))
        return;
    else if (op_row_answers_values(op, c->flags) && cx->out->len > OP_BATCH_REPLIES_BYTES_MAX)
        op_refuse(cx, REFUSAL_BATCH_TOO_LARGE);
    else if (!op_row_is(op, TRAIT_READS))
        footprint_run(cx, op, c);
    else
        run_bounded(cx, c, op->run);
}

unsigned op_enter_database(struct op_context *cx, unsigned database)
{
    unsigned before = cx->database;
    cx->database = database;
    cx->keys = space_of_database(*cx->databases, database);
    return before;
}

void op_use_databases(struct op_context *cx)
{
    if (*cx->databases == 0)
        *cx->databases = DATABASES_IN_ORDER;
}

void op_run(struct op_context *cx, const struct command *c)
{
    const struct command *outer = cx->command;
    unsigned database = op_enter_database(cx, c->database);
    if (c->database != 0 && cx->ready != NULL)
        op_use_databases(cx);
    cx->command = c;
    cx->all_or_nothing = cx->all_or_nothing || op_row_is(&cx->hooks->ops[c->op], TRAIT_ALL_OR_NOTHING);
    bool is_from_script = outer != NULL && (outer->op == OP_EVAL || outer->op == OP_EVAL_RO);
    work_add(&cx->work, (uint64_t)c->n_args * (is_from_script ? WORK_SCRIPT_ARGUMENT : WORK_ARGUMENT));
    run_checked(cx, c);
    cx->command = outer;
    op_enter_database(cx, database);
}

bool op_run_nested(struct op_context *cx, struct bytes nested)
{
    size_t used = 0;
    struct command c = {0};
    int rc = command_decode(nested.base, nested.len, &c, &used);
    bool sound =
        rc == 0 && used == nested.len && !op_row_is(&cx->hooks->ops[c.op], TRAIT_ALONE) && cx->depth < DEPTH_MAX;
    cx->out->failed = cx->out->failed || rc == COMMAND_ENOMEM;
    if (sound) {
        cx->depth++;
        op_run(cx, &c);
        cx->depth--;
    } else {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    }
    command_release(&c);
    return sound;
}

bool row_has_expired(const struct op_context *cx, const struct row *row)
{
    return row_is_due(row, cx->clock_ms);
}

static const struct row *look_up(struct op_context *cx, struct bytes key)
{
    const struct row *row = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    work_note_row(&cx->work, row == NULL ? 0 : row->value_len);
    if (row != NULL && cx->rereads != NULL)
        work_add(&cx->work, rereads_charge(cx->rereads, cx->database, key, row->value_len));
    return row;
}

const struct row *key_find(struct op_context *cx, struct bytes key)
{
    const struct row *row = look_up(cx, key);
    return row == NULL || row_has_expired(cx, row) ? NULL : row;
}

bool key_find_of_kind(struct op_context *cx, struct bytes key, enum value_kind kind, const struct row **ret)
{
    *ret = key_find(cx, key);
    if (*ret == NULL || value_kind((*ret)->type) == kind)
        return true;
    op_refuse(cx, REFUSAL_WRONGTYPE);
    return false;
}

/* What `due` knows of a row that ends or loses its expiry. */
static void forget_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old)
{
    if (old != NULL && old->expire_ms != ROW_NO_EXPIRY)
        due_forget(cx->due, space, key.base, key.len);
}

static void remove_row(struct op_context *cx, enum space space, struct bytes key, const struct row *old, bool expired)
{
    bool was_ephemeral = old != NULL && old->ephemeral;
    bool was_stream = old != NULL && old->type == VALUE_STREAM;
    bool has_versions = space == cx->keys && version_rule_of(cx, key) != NULL;
    forget_expiry(cx, space, key, old);
    if (has_versions)
        version_note_before(cx, key);
    work_add(&cx->work, WORK_ROW_CHANGED);
    ++*cx->revision;
    rows_delete_in(cx->rows, space, key.base, key.len);
    if (has_versions)
        version_note_after(cx, key, expired ? "expired" : NULL);
    if (space_has_keys(space))
        notify_delete(cx, key, expired);
    if (was_ephemeral)
        session_keys_detach(cx, space, key);
    if (was_stream && space_has_keys(space))
        cx->hooks->wake_waiters(cx, key);
}

void key_expire(struct op_context *cx, struct bytes key, const struct row *old)
{
    struct parts gone = parts_of(old);
    remove_row(cx, cx->keys, key, old, true);
    parts_discard(cx, &gone);
    ++*cx->expired_total;
}

const struct row *key_find_for_write(struct op_context *cx, struct bytes key)
{
    const struct row *row = look_up(cx, key);
    if (row == NULL || !row_has_expired(cx, row))
        return row;
    key_expire(cx, key, row);
    return NULL;
}

void space_note_expiry(struct op_context *cx, enum space space, struct bytes key, int64_t ms)
{
    if (ms != ROW_NO_EXPIRY && due_note(cx->due, space, key.base, key.len, ms) != 0)
        cx->out->failed = true;
}

bool key_remove_if_expired(struct op_context *cx, struct bytes key)
{
    const struct row *row = look_up(cx, key);
    if (row == NULL)
        return false;
    if (row_has_expired(cx, row)) {
        key_expire(cx, key, row);
        return true;
    }
    space_note_expiry(cx, cx->keys, key, row->expire_ms); /* Put off since it was named. */
    return false;
}

struct expiry expiry_from_now(const struct op_context *cx, int64_t left_ms, int64_t wall_ms)
{
    const int64_t last = ROW_NO_EXPIRY - 1;
    int64_t clock_ms = cx->clock_ms > (uint64_t)last ? last : (int64_t)cx->clock_ms;
    int64_t ms;
    if (__builtin_add_overflow(clock_ms, left_ms, &ms) || ms > last)
        ms = last; /* Only a positive left_ms can overflow: the clock is not negative. */
    return (struct expiry){.ms = ms, .wall_ms = wall_ms};
}

struct expiry expiry_of_row(const struct row *row)
{
    return (struct expiry){.ms = row->expire_ms, .wall_ms = row->wall_ms};
}

int64_t expiry_left_ms(const struct op_context *cx, const struct row *row)
{
    if (row->expire_ms == ROW_NO_EXPIRY)
        return -1;
    if (row->expire_ms < 0 || (uint64_t)row->expire_ms <= cx->now_ms)
        return 0;
    return row->expire_ms - (int64_t)cx->now_ms;
}

static void change_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old, int64_t ms)
{
    if (ms == ROW_NO_EXPIRY)
        forget_expiry(cx, space, key, old);
    else if (old == NULL || old->expire_ms != ms)
        space_note_expiry(cx, space, key, ms);
}

static void write_row(struct op_context *cx, enum space space, struct bytes key, const struct row *old,
                      enum value_type type, struct bytes value, struct expiry expiry, unsigned flags)
{
    uint8_t stored_type = (uint8_t)(type | flags);
    assert(expiry.ms != ROW_NO_EXPIRY || expiry.wall_ms == 0);
    change_expiry(cx, space, key, old, expiry.ms);
    work_add(&cx->work, WORK_ROW_CHANGED + (key.len + value.len) / WORK_BYTES_A_UNIT);
    ++*cx->revision;
    if (space_has_keys(space))
        notify_value(cx, type, value);
    rows_put_in(cx->rows, space, key.base, key.len, stored_type, value.base, value.len, *cx->revision, expiry.ms,
                expiry.wall_ms);
    if (space_has_keys(space))
        notify_put(cx, key, expiry.ms != ROW_NO_EXPIRY);
}

void space_put(struct op_context *cx, enum space space, struct bytes key, const struct row *old, enum value_type type,
               struct bytes value, struct expiry expiry)
{
    assert(old == NULL || !old->ephemeral);
    write_row(cx, space, key, old, type, value, expiry, 0);
}

/* The first patch of an entry may find the row frozen by a flush, and then copies it. */
uint64_t row_patch_work(const struct op_context *cx, const struct row *row)
{
    return WORK_ROW_PATCHED + (row->version > cx->entry_revision ? 0 : row->value_len / WORK_PART_BYTES_A_UNIT);
}

void space_set_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old,
                      struct expiry expiry)
{
    assert(expiry.ms != ROW_NO_EXPIRY || expiry.wall_ms == 0);
    change_expiry(cx, space, key, old, expiry.ms);
    if (old != NULL && row_is_patchable(old))
        work_add(&cx->work, row_patch_work(cx, old));
    else
        work_add(&cx->work, WORK_ROW_CHANGED + (old == NULL ? 0 : old->value_len) / WORK_BYTES_A_UNIT);
    ++*cx->revision;
    if (space_has_keys(space) && old != NULL)
        notify_value(cx, (enum value_type)old->type, row_bytes(old));
    rows_set_expiry_in(cx->rows, space, key.base, key.len, *cx->revision, expiry.ms, expiry.wall_ms);
    if (space_has_keys(space))
        notify_expiry(cx, key, expiry.ms != ROW_NO_EXPIRY);
}

void space_delete(struct op_context *cx, enum space space, struct bytes key, const struct row *old)
{
    remove_row(cx, space, key, old, false);
}

/* Quiet changes, such as XACK, add nothing. A stream may have thousands of groups whose waiters would be checked. */
static bool may_wake(const struct op_context *cx, const struct row *old, enum value_type type)
{
    bool is_stream = type == VALUE_STREAM || (old != NULL && old->type == VALUE_STREAM);
    return type == VALUE_ZSET ||
           (is_stream && (cx->command == NULL || !op_row_is(&cx->hooks->ops[cx->command->op], TRAIT_QUIET)));
}

/* The note looks up rows, so the old row and the value, which may point into a row, are copied first. */
static void put_versioned_key(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type,
                              struct bytes value, struct expiry expiry, unsigned flags)
{
    const struct row old_expiry = {.expire_ms = old != NULL ? old->expire_ms : ROW_NO_EXPIRY};
    value = op_scratch_copy(cx, SCRATCH_NEW_VALUE, value);
    version_note_before(cx, key);
    write_row(cx, cx->keys, key, &old_expiry, type, value, expiry, flags);
    version_note_after(cx, key, NULL);
}

static void put_key(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type,
                    struct bytes value, struct expiry expiry, unsigned flags)
{
    struct parts gone = parts_of(old);
    bool kept = value_has_parts(type) && parts_id(value) == gone.id;
    bool wakes = may_wake(cx, old, type);
    if (version_rule_of(cx, key) != NULL)
        put_versioned_key(cx, key, old, type, value, expiry, flags);
    else
        write_row(cx, cx->keys, key, old, type, value, expiry, flags);
    if (wakes)
        cx->hooks->wake_waiters(cx, key);
    if (!kept)
        parts_discard(cx, &gone);
}

static unsigned kept_flags(const struct row *old)
{
    return old != NULL && old->ephemeral ? ROW_EPHEMERAL : 0;
}

void key_put(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type, struct bytes value,
             struct expiry expiry)
{
    put_key(cx, key, old, type, value, expiry, kept_flags(old));
}

void key_put_patchable(struct op_context *cx, struct bytes key, const struct row *old, struct bytes value,
                       struct expiry expiry)
{
    assert(cx->level >= LEVEL_FOURTH);
    put_key(cx, key, old, VALUE_RAW, value, expiry, kept_flags(old) | ROW_PATCHABLE);
}

/* The key is written before the index, so that its version is the next revision, which VSET has already replied. */
void key_overwrite(struct op_context *cx, struct bytes key, const struct row *old, enum value_type type,
                   struct bytes value, struct expiry expiry, uint64_t owner)
{
    bool was_ephemeral = old != NULL && old->ephemeral;
    put_key(cx, key, old, type, value, expiry, owner != 0 ? ROW_EPHEMERAL : 0);
    if (owner != 0)
        session_keys_attach(cx, owner, key);
    else if (was_ephemeral)
        session_keys_detach(cx, cx->keys, key);
}

void key_set_expiry(struct op_context *cx, struct bytes key, const struct row *old, struct expiry expiry)
{
    bool is_extension =
        old == NULL || expiry.ms == old->expire_ms || (expiry.ms > old->expire_ms && expiry.ms != ROW_NO_EXPIRY);
    bool is_version = !is_extension && version_rule_of(cx, key) != NULL; /* Heartbeats would displace the others. */
    if (is_version) {
        version_note_before(cx, key);
        old = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    }
    space_set_expiry(cx, cx->keys, key, old, expiry);
    if (is_version)
        version_note_after(cx, key, expiry.ms == ROW_NO_EXPIRY ? "persist" : "expire");
}

void key_delete(struct op_context *cx, struct bytes key, const struct row *old)
{
    struct parts gone = parts_of(old);
    space_delete(cx, cx->keys, key, old);
    parts_discard(cx, &gone);
}

void key_delete_moved(struct op_context *cx, struct bytes key, const struct row *old)
{
    space_delete(cx, cx->keys, key, old);
}

void notify_store_event(const struct op_context *cx, const struct store_event *event)
{
    if (cx->changed != NULL)
        cx->changed(cx->changed_ctx, event);
}

struct bytes row_bytes(const struct row *row)
{
    return (struct bytes){.base = row->value, .len = row->value_len};
}

void *op_allocate(struct op_context *cx, size_t bytes)
{
    void *scratch = malloc(bytes > 0 ? bytes : 1);
    if (scratch == NULL)
        cx->out->failed = true;
    return scratch;
}

void *op_scratch(struct op_context *cx, enum scratch_slot which, size_t bytes)
{
    struct op_scratch *k = cx->keeps;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    free(k->base[which]);
    k->base[which] = malloc(cap);
    k->cap[which] = k->base[which] == NULL ? 0 : cap;
    cx->out->failed = cx->out->failed || k->base[which] == NULL;
    return k->base[which];
}

void *op_scratch_grow(struct op_context *cx, enum scratch_slot which, size_t used, size_t bytes)
{
    struct op_scratch *k = cx->keeps;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    void *base = malloc(cap);
    cx->out->failed = cx->out->failed || base == NULL;
    if (base == NULL)
        return NULL;
    if (used > 0)
        memcpy(base, k->base[which], used);
    free(k->base[which]);
    k->base[which] = base;
    k->cap[which] = cap;
    return base;
}

struct bytes op_scratch_copy(struct op_context *cx, enum scratch_slot which, struct bytes bytes)
{
    uint8_t *copy = op_scratch(cx, which, bytes.len);
    if (copy == NULL)
        return (struct bytes){.len = 0};
    if (bytes.len > 0)
        memcpy(copy, bytes.base, bytes.len);
    return (struct bytes){.base = copy, .len = bytes.len};
}

void op_scratch_release(struct op_scratch *k)
{
    for (size_t i = 0; i < SCRATCH_SLOTS; i++)
        free(k->base[i]);
    *k = (struct op_scratch){0};
}

bool footprint_may_grow(struct op_context *cx, size_t bytes)
{
    const size_t max = GROWN_VALUES_MAX * cx->value_bytes_max;
    if (cx->level >= LEVEL_FOURTH)
        return footprint_admit(cx, bytes);
    if (cx->grown > max) {
        op_refuse_limit(cx, REFUSAL_GROWN_TOO_LARGE, max);
        return false;
    }
    cx->grown += bytes;
    return true;
}

void op_refuse(struct op_context *cx, enum refusal code)
{
    outcome_refusal(cx->out, code, NULL, 0);
}

void op_refuse_queue_full(struct op_context *cx, struct bytes name)
{
    size_t shown = name.len < NAME_SHOWN_MAX ? name.len : NAME_SHOWN_MAX;
    outcome_refusal(cx->out, REFUSAL_QUEUE_FULL, name.base, cx->level >= LEVEL_THIRD ? shown : 0);
}

void op_refuse_too_long(struct op_context *cx, size_t limit)
{
    op_refuse_limit(cx, REFUSAL_VALUE_TOO_LONG, limit);
}

void op_reply_value(struct op_context *cx, const struct row *row)
{
    if (row == NULL)
        outcome_nil(cx->out);
    else
        outcome_bulk(cx->out, row->value, row->value_len);
}

void op_reply_typed(struct op_context *cx, const struct row *row)
{
    if (row == NULL) {
        outcome_nil(cx->out);
        return;
    }
    const char *type = value_type_name(row->type);
    outcome_array(cx->out, 4);
    outcome_bulk(cx->out, row->value, row->value_len);
    outcome_simple(cx->out, type != NULL ? type : "raw");
    outcome_int(cx->out, (int64_t)row->version);
    outcome_int(cx->out, expiry_left_ms(cx, row));
}
