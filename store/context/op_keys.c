/* op_keys.c - see op_keys.h. */
#include "store/context/op_keys.h"
#include "store/context/notify.h"
#include "store/context/op_hooks.h"
#include "store/context/parts.h"
#include "store/context/rereads.h"
#include "store/context/session_keys.h"
#include "store/context/version_notes.h"
#include "store/rows/due.h"
#include <assert.h>

/* ---- Databases ---- */

unsigned op_enter_database(struct op_context *cx, unsigned database)
{
    unsigned before = cx->database;
    cx->database = database;
    cx->keys = op_space_of_database(cx, database);
    return before;
}

void op_use_databases(struct op_context *cx)
{
    if (*cx->keyspace.databases == 0)
        *cx->keyspace.databases = DATABASES_IN_ORDER;
}

void op_swap_databases(struct op_context *cx, unsigned a, unsigned b)
{
    uint64_t *spaces = cx->keyspace.databases; /* Four bits for each database. */
    op_use_databases(cx);
    uint64_t differ = (*spaces >> 4 * a ^ *spaces >> 4 * b) % DATABASES;
    *spaces ^= differ << 4 * a | differ << 4 * b;
    ++*cx->revision;
    op_enter_database(cx, cx->database);
}

/* ---- The index of deadlines ---- */

void space_forget_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old)
{
    if (old != NULL && old->expire_ms != ROW_NO_EXPIRY)
        due_forget(cx->keyspace.due, space, key.base, key.len);
}

void space_note_expiry(struct op_context *cx, enum space space, struct bytes key, int64_t ms)
{
    if (ms != ROW_NO_EXPIRY && due_note(cx->keyspace.due, space, key.base, key.len, ms) != 0)
        cx->out->failed = true;
}

static void change_expiry(struct op_context *cx, enum space space, struct bytes key, const struct row *old, int64_t ms)
{
    if (ms == ROW_NO_EXPIRY)
        space_forget_expiry(cx, space, key, old);
    else if (old == NULL || old->expire_ms != ms)
        space_note_expiry(cx, space, key, ms);
}

/* ---- Finding ---- */

static const struct row *look_up(struct op_context *cx, struct bytes key)
{
    const struct row *row = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    work_note_row(&cx->work, row == NULL ? 0 : row->value_len);
    if (row != NULL && cx->keyspace.rereads != NULL)
        work_add(&cx->work, rereads_charge(cx->keyspace.rereads, cx->database, key, row->value_len));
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

const struct row *key_find_for_write(struct op_context *cx, struct bytes key)
{
    const struct row *row = look_up(cx, key);
    if (row == NULL || !row_has_expired(cx, row))
        return row;
    key_expire(cx, key, row);
    return NULL;
}

void key_forget_lookups(struct op_context *cx)
{
    if (cx->keyspace.rereads != NULL)
        rereads_begin(cx->keyspace.rereads, cx->keyspace.rereads->budget);
}

/* ---- Deleting ---- */

static void remove_row(struct op_context *cx, enum space space, struct bytes key, const struct row *old, bool expired)
{
    bool was_ephemeral = old != NULL && old->ephemeral;
    bool was_stream = old != NULL && old->type == VALUE_STREAM;
    bool has_versions = space == cx->keys && version_rule_of(cx, key) != NULL;
    space_forget_expiry(cx, space, key, old);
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

void space_delete(struct op_context *cx, enum space space, struct bytes key, const struct row *old)
{
    remove_row(cx, space, key, old, false);
}

void space_clear(struct op_context *cx, enum space space)
{
    rows_clear_in(cx->rows, space);
    due_clear(cx->keyspace.due, space);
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

void key_expire(struct op_context *cx, struct bytes key, const struct row *old)
{
    struct parts gone = parts_of(old);
    remove_row(cx, cx->keys, key, old, true);
    parts_discard(cx, &gone);
    ++*cx->keyspace.expired_total;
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

/* ---- Writing ---- */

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
    return WORK_ROW_PATCHED + (row->version > cx->batch.revision ? 0 : row->value_len / WORK_PART_BYTES_A_UNIT);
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
        notify_value(cx, old->type, row_bytes(old));
    rows_set_expiry_in(cx->rows, space, key.base, key.len, *cx->revision, expiry.ms, expiry.wall_ms);
    if (space_has_keys(space))
        notify_expiry(cx, key, expiry.ms != ROW_NO_EXPIRY);
}

/* Quiet changes, such as XACK, add nothing. A stream may have thousands of groups whose waiters would be checked. */
static bool may_wake(const struct op_context *cx, const struct row *old, enum value_type type)
{
    bool is_stream = type == VALUE_STREAM || (old != NULL && old->type == VALUE_STREAM);
    return type == VALUE_ZSET || (is_stream && (cx->nesting.command == NULL ||
                                                !op_row_is(&cx->hooks->ops[cx->nesting.command->op], TRAIT_QUIET)));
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
    /* Below level 7, heartbeats would displace the other versions. From level 7, even an equal deadline is recorded,
     * because rewriting the row ends a derived version (version_adoption.h). */
    bool is_recorded = cx->level >= LEVEL_SEVENTH ? old != NULL : !is_extension;
    bool is_version = is_recorded && version_rule_of(cx, key) != NULL;
    if (is_version) {
        version_note_before(cx, key);
        old = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    }
    space_set_expiry(cx, cx->keys, key, old, expiry);
    if (is_version)
        version_note_after(cx, key, expiry.ms == ROW_NO_EXPIRY ? "persist" : "expire");
}
