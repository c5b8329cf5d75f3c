/* family.c - running a command by its row of op_table.c, and what all families do alike.
 * The rules that hold for every command live here: a due row is no row; each change of a row takes the next revision; a
 * change of expiry is told to `due`. When memory runs out in the middle of a command, out->failed is set, and the store
 * stops the node before anything of it is answered. */
#include "store/text/glob.h"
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

#define FAMILY_DEPTH_MAX 2
#define FAMILY_NAME_SHOWN_MAX 128 /* Bytes of a key that a refusal repeats. */

void family_refuse_past(struct family *f, enum refusal code, size_t limit)
{
    char detail[NUMBER_INT_BYTES_MAX];
    outcome_refusal(f->out, code, detail, number_write_int(detail, (int64_t)limit));
}

static bool charge_glob(void *ctx, uint64_t steps)
{
    return work_step(ctx, steps / 2);
}

bool family_matches(struct family *f, struct bytes glob, struct bytes text)
{
    return glob_match_metered(glob, text, &(struct glob_meter){charge_glob, &f->work});
}

bool family_reject_incomplete(struct family *f, size_t at)
{
    bool too_large = f->out->full, too_costly = f->work.stopped;
    f->out->bound = 0;
    f->out->full = f->work.stopped = false;
    if (too_large || too_costly) {
        family_charge_from_sixth(f, (f->out->len - at) / WORK_BYTES_A_UNIT); /* Other replies are charged later. */
        f->out->len = at;
    }
    if (too_large)
        family_refuse_past(f, REFUSAL_REPLY_TOO_LARGE, footprint_reply_max(f));
    else if (too_costly)
        family_refuse(f, REFUSAL_WORK_LIMIT);
    return too_large || too_costly;
}

size_t family_begin_bounded(struct family *f)
{
    f->out->bound = f->out->len + footprint_reply_max(f);
    return f->out->len;
}

bool family_may_store(struct family *f, const struct outcome_buf *result, uint64_t work)
{
    f->out->failed = f->out->failed || result->failed;
    if (result->full) {
        f->work.stopped = false;
        family_refuse_past(f, REFUSAL_RESULT_TOO_LARGE, result->bound);
        return false;
    }
    family_expect_work(f, work);
    return !family_reject_incomplete(f, f->out->len) && !f->out->failed && family_may_grow(f, result->len);
}

static void family_run_bounded(struct family *f, const struct command *c,
                               void (*run)(struct family *f, const struct command *c))
{
    size_t at = family_begin_bounded(f);
    if (work_step(&f->work, 0)) /* Its arguments alone may exceed the limit. */
        run(f, c);
    family_reject_incomplete(f, at);
}

static bool family_kind_fits(struct family *f, const struct op_row *op, const struct command *c)
{
    const struct row *row;
    return op->kind == ANY_KIND || family_of_kind(f, c->args[0], (enum value_kind)op->kind, &row);
}

static void family_run_checked(struct family *f, const struct command *c)
{
    const struct op_row *op = &f->ops[c->op];
    if (op->run == NULL || (c->is_escaped && f->level < LEVEL_FOURTH) || !op_row_accepts(op, c))
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
    else if (!family_kind_fits(f, op, c))
        return;
    else if (op_row_answers_values(op, c->flags) && f->out->len > FAMILY_BATCH_BYTES_MAX)
        family_refuse(f, REFUSAL_BATCH_TOO_LARGE);
    else if (!op_row_is(op, TRAIT_READS))
        footprint_run(f, op, c);
    else
        family_run_bounded(f, c, op->run);
}

unsigned family_enter(struct family *f, unsigned database)
{
    unsigned before = f->database;
    f->database = database;
    f->keys = space_of_database(*f->databases, database);
    return before;
}

void family_use_databases(struct family *f)
{
    if (*f->databases == 0)
        *f->databases = DATABASES_IN_ORDER;
}

void family_run(struct family *f, const struct command *c)
{
    const struct command *outer = f->command;
    unsigned database = family_enter(f, c->database);
    if (c->database != 0 && f->ready != NULL)
        family_use_databases(f);
    f->command = c;
    f->all_or_nothing = f->all_or_nothing || op_row_is(&f->ops[c->op], TRAIT_ALL_OR_NOTHING);
    bool is_from_script = outer != NULL && (outer->op == OP_EVAL || outer->op == OP_EVAL_RO);
    work_add(&f->work, (uint64_t)c->n_args * (is_from_script ? WORK_SCRIPT_ARGUMENT : WORK_ARGUMENT));
    family_run_checked(f, c);
    f->command = outer;
    family_enter(f, database);
}

bool family_run_nested(struct family *f, struct bytes nested)
{
    size_t used = 0;
    struct command c = {0};
    int rc = command_decode(nested.base, nested.len, &c, &used);
    bool sound = rc == 0 && used == nested.len && !op_row_is(&f->ops[c.op], TRAIT_ALONE) && f->depth < FAMILY_DEPTH_MAX;
    f->out->failed = f->out->failed || rc == COMMAND_ENOMEM;
    if (sound) {
        f->depth++;
        family_run(f, &c);
        f->depth--;
    } else {
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
    }
    command_release(&c);
    return sound;
}

bool family_row_due(const struct family *f, const struct row *row)
{
    return row_is_due(row, f->clock_ms);
}

static const struct row *look_up(struct family *f, struct bytes key)
{
    const struct row *row = rows_get_in(f->rows, f->keys, key.base, key.len);
    work_note_row(&f->work, row == NULL ? 0 : row->value_len);
    if (row != NULL && f->rereads != NULL)
        work_add(&f->work, rereads_charge(f->rereads, f->database, key, row->value_len));
    return row;
}

const struct row *family_live(struct family *f, struct bytes key)
{
    const struct row *row = look_up(f, key);
    return row == NULL || family_row_due(f, row) ? NULL : row;
}

bool family_of_kind(struct family *f, struct bytes key, enum value_kind kind, const struct row **ret)
{
    *ret = family_live(f, key);
    if (*ret == NULL || value_kind((*ret)->type) == kind)
        return true;
    family_refuse(f, REFUSAL_WRONGTYPE);
    return false;
}

/* What `due` knows of a row that ends or loses its expiry. */
static void family_forget(struct family *f, enum space space, struct bytes key, const struct row *old)
{
    if (old != NULL && old->expire_ms != ROW_NO_EXPIRY)
        due_forget(f->due, space, key.base, key.len);
}

static void family_take_row(struct family *f, enum space space, struct bytes key, const struct row *old, bool expired)
{
    bool was_ephemeral = old != NULL && old->ephemeral;
    bool was_stream = old != NULL && old->type == VALUE_STREAM;
    bool has_versions = space == f->keys && version_rule_of(f, key) != NULL;
    family_forget(f, space, key, old);
    if (has_versions)
        version_note_before(f, key);
    work_add(&f->work, WORK_ROW_CHANGED);
    ++*f->revision;
    rows_delete_in(f->rows, space, key.base, key.len);
    if (has_versions)
        version_note_after(f, key, expired ? "expired" : NULL);
    if (space_has_keys(space))
        notify_delete(f, key, expired);
    if (was_ephemeral)
        session_keys_detach(f, space, key);
    if (was_stream && space_has_keys(space))
        f->hooks->wakeup_note(f, key);
}

void family_expire(struct family *f, struct bytes key, const struct row *old)
{
    struct parts gone = parts_of(old);
    family_take_row(f, f->keys, key, old, true);
    parts_discard(f, &gone);
    ++*f->expired_total;
}

const struct row *family_live_for_write(struct family *f, struct bytes key)
{
    const struct row *row = look_up(f, key);
    if (row == NULL || !family_row_due(f, row))
        return row;
    family_expire(f, key, row);
    return NULL;
}

void family_note_in(struct family *f, enum space space, struct bytes key, int64_t ms)
{
    if (ms != ROW_NO_EXPIRY && due_note(f->due, space, key.base, key.len, ms) != 0)
        f->out->failed = true;
}

bool family_drop_due(struct family *f, struct bytes key)
{
    const struct row *row = look_up(f, key);
    if (row == NULL)
        return false;
    if (family_row_due(f, row)) {
        family_expire(f, key, row);
        return true;
    }
    family_note_in(f, f->keys, key, row->expire_ms); /* Put off since it was named. */
    return false;
}

struct expiry family_expiry(const struct family *f, int64_t left_ms, int64_t wall_ms)
{
    const int64_t last = ROW_NO_EXPIRY - 1;
    int64_t clock_ms = f->clock_ms > (uint64_t)last ? last : (int64_t)f->clock_ms;
    int64_t ms;
    if (__builtin_add_overflow(clock_ms, left_ms, &ms) || ms > last)
        ms = last; /* Only a positive left_ms can overflow: the clock is not negative. */
    return (struct expiry){.ms = ms, .wall_ms = wall_ms};
}

struct expiry family_expiry_of(const struct row *row)
{
    return (struct expiry){.ms = row->expire_ms, .wall_ms = row->wall_ms};
}

int64_t family_left_ms(const struct family *f, const struct row *row)
{
    if (row->expire_ms == ROW_NO_EXPIRY)
        return -1;
    if (row->expire_ms < 0 || (uint64_t)row->expire_ms <= f->now_ms)
        return 0;
    return row->expire_ms - (int64_t)f->now_ms;
}

static void family_change_due(struct family *f, enum space space, struct bytes key, const struct row *old, int64_t ms)
{
    if (ms == ROW_NO_EXPIRY)
        family_forget(f, space, key, old);
    else if (old == NULL || old->expire_ms != ms)
        family_note_in(f, space, key, ms);
}

static void family_put_row(struct family *f, enum space space, struct bytes key, const struct row *old,
                           enum value_type type, struct bytes value, struct expiry expiry, unsigned flags)
{
    uint8_t stored_type = (uint8_t)(type | flags);
    assert(expiry.ms != ROW_NO_EXPIRY || expiry.wall_ms == 0);
    family_change_due(f, space, key, old, expiry.ms);
    work_add(&f->work, WORK_ROW_CHANGED + (key.len + value.len) / WORK_BYTES_A_UNIT);
    ++*f->revision;
    if (space_has_keys(space))
        notify_value(f, type, value);
    rows_put_in(f->rows, space, key.base, key.len, stored_type, value.base, value.len, *f->revision, expiry.ms,
                expiry.wall_ms);
    if (space_has_keys(space))
        notify_put(f, key, expiry.ms != ROW_NO_EXPIRY);
}

void family_put_in(struct family *f, enum space space, struct bytes key, const struct row *old, enum value_type type,
                   struct bytes value, struct expiry expiry)
{
    assert(old == NULL || !old->ephemeral);
    family_put_row(f, space, key, old, type, value, expiry, 0);
}

/* The first patch of an entry may find the row frozen by a flush, and then copies it. */
uint64_t family_patch_work(const struct family *f, const struct row *row)
{
    return WORK_ROW_PATCHED + (row->version > f->entry_revision ? 0 : row->value_len / WORK_PART_BYTES_A_UNIT);
}

void family_set_expiry_in(struct family *f, enum space space, struct bytes key, const struct row *old,
                          struct expiry expiry)
{
    assert(expiry.ms != ROW_NO_EXPIRY || expiry.wall_ms == 0);
    family_change_due(f, space, key, old, expiry.ms);
    if (old != NULL && row_is_patchable(old))
        work_add(&f->work, family_patch_work(f, old));
    else
        work_add(&f->work, WORK_ROW_CHANGED + (old == NULL ? 0 : old->value_len) / WORK_BYTES_A_UNIT);
    ++*f->revision;
    if (space_has_keys(space) && old != NULL)
        notify_value(f, (enum value_type)old->type, family_value(old));
    rows_set_expiry_in(f->rows, space, key.base, key.len, *f->revision, expiry.ms, expiry.wall_ms);
    if (space_has_keys(space))
        notify_expiry(f, key, expiry.ms != ROW_NO_EXPIRY);
}

void family_delete_in(struct family *f, enum space space, struct bytes key, const struct row *old)
{
    family_take_row(f, space, key, old, false);
}

/* Quiet changes, such as XACK, add nothing. A stream may have thousands of groups whose waiters would be checked. */
static bool may_wake(const struct family *f, const struct row *old, enum value_type type)
{
    bool is_stream = type == VALUE_STREAM || (old != NULL && old->type == VALUE_STREAM);
    return type == VALUE_ZSET ||
           (is_stream && (f->command == NULL || !op_row_is(&f->ops[f->command->op], TRAIT_QUIET)));
}

/* The note looks up rows, so the old row and the value, which may point into a row, are copied first. */
static void family_put_kept_key(struct family *f, struct bytes key, const struct row *old, enum value_type type,
                                struct bytes value, struct expiry expiry, unsigned flags)
{
    const struct row old_expiry = {.expire_ms = old != NULL ? old->expire_ms : ROW_NO_EXPIRY};
    value = family_kept_copy(f, KEEP_NEW_VALUE, value);
    version_note_before(f, key);
    family_put_row(f, f->keys, key, &old_expiry, type, value, expiry, flags);
    version_note_after(f, key, NULL);
}

static void family_put_key(struct family *f, struct bytes key, const struct row *old, enum value_type type,
                           struct bytes value, struct expiry expiry, unsigned flags)
{
    struct parts gone = parts_of(old);
    bool kept = value_has_parts(type) && parts_id(value) == gone.id;
    bool wakes = may_wake(f, old, type);
    if (version_rule_of(f, key) != NULL)
        family_put_kept_key(f, key, old, type, value, expiry, flags);
    else
        family_put_row(f, f->keys, key, old, type, value, expiry, flags);
    if (wakes)
        f->hooks->wakeup_note(f, key);
    if (!kept)
        parts_discard(f, &gone);
}

static unsigned kept_flags(const struct row *old)
{
    return old != NULL && old->ephemeral ? ROW_EPHEMERAL : 0;
}

void family_put(struct family *f, struct bytes key, const struct row *old, enum value_type type, struct bytes value,
                struct expiry expiry)
{
    family_put_key(f, key, old, type, value, expiry, kept_flags(old));
}

void family_put_patchable(struct family *f, struct bytes key, const struct row *old, struct bytes value,
                          struct expiry expiry)
{
    assert(f->level >= LEVEL_FOURTH);
    family_put_key(f, key, old, VALUE_RAW, value, expiry, kept_flags(old) | ROW_PATCHABLE);
}

/* The key is written before the index, so that its version is the next revision, which VSET has already replied. */
void family_overwrite(struct family *f, struct bytes key, const struct row *old, enum value_type type,
                      struct bytes value, struct expiry expiry, uint64_t owner)
{
    bool was_ephemeral = old != NULL && old->ephemeral;
    family_put_key(f, key, old, type, value, expiry, owner != 0 ? ROW_EPHEMERAL : 0);
    if (owner != 0)
        session_keys_attach(f, owner, key);
    else if (was_ephemeral)
        session_keys_detach(f, f->keys, key);
}

void family_set_expiry(struct family *f, struct bytes key, const struct row *old, struct expiry expiry)
{
    bool is_extension =
        old == NULL || expiry.ms == old->expire_ms || (expiry.ms > old->expire_ms && expiry.ms != ROW_NO_EXPIRY);
    bool is_version = !is_extension && version_rule_of(f, key) != NULL; /* Heartbeats would displace the others. */
    if (is_version) {
        version_note_before(f, key);
        old = rows_get_in(f->rows, f->keys, key.base, key.len);
    }
    family_set_expiry_in(f, f->keys, key, old, expiry);
    if (is_version)
        version_note_after(f, key, expiry.ms == ROW_NO_EXPIRY ? "persist" : "expire");
}

void family_delete(struct family *f, struct bytes key, const struct row *old)
{
    struct parts gone = parts_of(old);
    family_delete_in(f, f->keys, key, old);
    parts_discard(f, &gone);
}

void family_delete_moved(struct family *f, struct bytes key, const struct row *old)
{
    family_delete_in(f, f->keys, key, old);
}

void family_tell(const struct family *f, const struct store_event *event)
{
    if (f->changed != NULL)
        f->changed(f->changed_ctx, event);
}

struct bytes family_value(const struct row *row)
{
    return (struct bytes){.base = row->value, .len = row->value_len};
}

void *family_scratch(struct family *f, size_t bytes)
{
    void *scratch = malloc(bytes > 0 ? bytes : 1);
    if (scratch == NULL)
        f->out->failed = true;
    return scratch;
}

void *family_kept(struct family *f, enum family_keep which, size_t bytes)
{
    struct family_keeps *k = f->keeps;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    free(k->base[which]);
    k->base[which] = malloc(cap);
    k->cap[which] = k->base[which] == NULL ? 0 : cap;
    f->out->failed = f->out->failed || k->base[which] == NULL;
    return k->base[which];
}

void *family_kept_more(struct family *f, enum family_keep which, size_t used, size_t bytes)
{
    struct family_keeps *k = f->keeps;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    void *base = malloc(cap);
    f->out->failed = f->out->failed || base == NULL;
    if (base == NULL)
        return NULL;
    if (used > 0)
        memcpy(base, k->base[which], used);
    free(k->base[which]);
    k->base[which] = base;
    k->cap[which] = cap;
    return base;
}

struct bytes family_kept_copy(struct family *f, enum family_keep which, struct bytes bytes)
{
    uint8_t *copy = family_kept(f, which, bytes.len);
    if (copy == NULL)
        return (struct bytes){.len = 0};
    if (bytes.len > 0)
        memcpy(copy, bytes.base, bytes.len);
    return (struct bytes){.base = copy, .len = bytes.len};
}

void family_keeps_release(struct family_keeps *k)
{
    for (size_t i = 0; i < KEEP_N; i++)
        free(k->base[i]);
    *k = (struct family_keeps){0};
}

bool family_may_grow(struct family *f, size_t bytes)
{
    const size_t max = FAMILY_GROWN_VALUES_MAX * f->value_bytes_max;
    if (f->level >= LEVEL_FOURTH)
        return footprint_admit(f, bytes);
    if (f->grown > max) {
        family_refuse_past(f, REFUSAL_GROWN_TOO_LARGE, max);
        return false;
    }
    f->grown += bytes;
    return true;
}

void family_refuse(struct family *f, enum refusal code)
{
    outcome_refusal(f->out, code, NULL, 0);
}

void family_refuse_queue_full(struct family *f, struct bytes name)
{
    size_t shown = name.len < FAMILY_NAME_SHOWN_MAX ? name.len : FAMILY_NAME_SHOWN_MAX;
    outcome_refusal(f->out, REFUSAL_QUEUE_FULL, name.base, f->level >= LEVEL_THIRD ? shown : 0);
}

void family_refuse_too_long(struct family *f, size_t limit)
{
    family_refuse_past(f, REFUSAL_VALUE_TOO_LONG, limit);
}

void family_answer_value(struct family *f, const struct row *row)
{
    if (row == NULL)
        outcome_nil(f->out);
    else
        outcome_bulk(f->out, row->value, row->value_len);
}

void family_answer_typed(struct family *f, const struct row *row)
{
    if (row == NULL) {
        outcome_nil(f->out);
        return;
    }
    const char *type = value_type_name(row->type);
    outcome_array(f->out, 4);
    outcome_bulk(f->out, row->value, row->value_len);
    outcome_simple(f->out, type != NULL ? type : "raw");
    outcome_int(f->out, (int64_t)row->version);
    outcome_int(f->out, family_left_ms(f, row));
}
