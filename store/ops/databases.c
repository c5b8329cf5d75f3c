/* databases.c - whole databases: emptied, changing places, and staged for a restore. */
#include "store/base/buf.h"
#include "store/text/number.h"
#include "store/context/notify.h"
#include "store/context/parts.h"
#include "store/context/version_adoption.h"
#include "store/context/version_notes.h"
#include "store/coordination/wakeup.h"
#include "store/records/job_time.h"
#include <stdlib.h>

/* One change, however many rows there were. */
static void clear_all(struct op_context *cx)
{
    for (size_t i = 0; i < SPACE_N; i++)
        if (space_has_keys((enum space)i) && rows_total(cx->rows, (enum space)i).count > 0)
            space_clear(cx, (enum space)i);
    space_clear(cx, SPACE_PARTS);
    space_clear(cx, SPACE_TRASH);
}

/* Large values of the one database. */
struct large {
    struct work *work;
    struct parts *list;
    size_t n, cap;
    bool failed;
};

static bool keep_large(void *ctx, const struct row *row)
{
    struct large *l = ctx;
    struct parts parts = parts_of(row);
    work_note_row(l->work, row->value_len);
    if (parts.id == 0)
        return true;
    l->failed = !vec_reserve(&l->list, &l->cap, l->n + 1);
    if (l->failed)
        return false;
    l->list[l->n++] = parts;
    return true;
}

/* What the values of other databases consist of stays. */
static void clear_one(struct op_context *cx)
{
    struct large l = {.work = &cx->work};
    struct rows_filter heads = {.value_len = PARTS_HEAD_BYTES, .work = &cx->work};
    for (int type = 0; type < 32; type++)
        heads.types |= (uint32_t)(value_has_parts(type) != 0) << type;
    if (rows_total(cx->rows, SPACE_PARTS).count > 0) {
        work_add(&cx->work, rows_total(cx->rows, cx->keys).count * WORK_ROW_WALKED);
        rows_walk_some(cx->rows, cx->keys, heads, keep_large, &l);
    }
    cx->out->failed = cx->out->failed || l.failed;
    space_clear(cx, cx->keys);
    for (size_t i = 0; i < l.n; i++)
        parts_discard(cx, &l.list[i]);
    free(l.list);
}

static void databases_flush(struct op_context *cx, const struct command *c)
{
    bool one = (c->flags & CMD_XX) != 0;
    uint64_t all = rows_all_keys(cx->rows), own = rows_total(cx->rows, cx->keys).count;
    struct version_bulk versions = {0};
    for (unsigned i = 0; i < DATABASES; i++)
        if (!one || i == cx->database)
            version_bulk_add(cx, &versions, i, i);
    if (!version_bulk_begin(cx, &versions))
        return;
    if ((one ? own : all) > 0) {
        ++*cx->revision;
        if (own < all && one)
            clear_one(cx);
        else
            clear_all(cx);
        version_bulk_end(cx, &versions, one ? "flushdb" : "flushall");
        notify_cleared(cx, !one);
        wakeup_note_all(cx, one ? cx->database : DATABASES);
    }
    outcome_ok(cx->out);
}

static void tell_swapped(struct op_context *cx, unsigned database)
{
    unsigned own = op_enter_database(cx, database);
    notify_cleared(cx, false); /* Whoever follows its keys has to read them anew. */
    op_enter_database(cx, own);
}

static void swap(struct op_context *cx, unsigned a, unsigned b)
{
    op_swap_databases(cx, a, b);
    tell_swapped(cx, a);
    tell_swapped(cx, b);
    wait_note_all(cx, a);
    wait_note_all(cx, b);
}

static void databases_swap(struct op_context *cx, const struct command *c)
{
    unsigned a = (unsigned)c->nums[0] % DATABASES, b = (unsigned)c->nums[1] % DATABASES;
    struct version_bulk versions = {0};
    if (a != b) {
        version_bulk_add(cx, &versions, a, b);
        version_bulk_add(cx, &versions, b, a);
        if (!version_bulk_begin(cx, &versions))
            return;
        swap(cx, a, b);
        version_bulk_end(cx, &versions, "swapdb");
    }
    outcome_ok(cx->out);
}

/* ---- Staged ones ---- */

/* The database that it is filled for; -1: it is not staged. */
static int target_of(struct op_context *cx, unsigned database)
{
    int64_t target;
    op_enter_database(cx, database);
    const struct row *row = key_find(cx, bytes_of_text(STAGED_KEY));
    bool names_one =
        row != NULL && number_read_int(row->value, row->value_len, &target) && target >= 0 && target < DATABASES;
    return names_one ? (int)target : -1;
}

/* Each empty, and wanted once. */
static bool are_free(const struct op_context *cx, const int targets[DATABASES])
{
    bool wanted[DATABASES] = {false};
    for (unsigned i = 0; i < DATABASES; i++) {
        if (targets[i] < 0)
            continue;
        if (wanted[targets[i]] || rows_total(cx->rows, op_space_of_database(cx, (unsigned)targets[i])).count > 0)
            return false;
        wanted[targets[i]] = true;
    }
    return true;
}

static void settle(struct op_context *cx, unsigned database, unsigned target, bool adopts)
{
    const struct bytes key = bytes_of_text(STAGED_KEY);
    op_enter_database(cx, database);
    const struct row *row = key_find(cx, key);
    if (row == NULL)
        return; /* The state file could not be read: the node ends. */
    key_delete(cx, key, row);
    if (adopts) {
        swap(cx, database, target);
        return;
    }
    ++*cx->revision;
    clear_one(cx);
    notify_cleared(cx, false);
    wakeup_note_all(cx, database);
}

static void record_adoption(struct op_context *cx, const int targets[DATABASES])
{
    uint64_t revision = *cx->revision;
    for (unsigned i = 0; i < DATABASES; i++) {
        if (targets[i] < 0 || !version_rules_exist_in(cx, (unsigned)targets[i]))
            continue;
        op_enter_database(cx, (unsigned)targets[i]);
        struct buf value = {0};
        version_adoption_encode(cx, (struct version_moment){revision, jobs_time_ms(cx)}, &value);
        cx->out->failed |= value.failed;
        space_put(cx, SPACE_JOBS, version_row_key(cx, VERSION_ROW_ADOPTION, 0, bytes_of_text("")), nullptr, VALUE_RAW,
                  buf_bytes(&value), EXPIRY_NEVER);
        buf_release(&value);
    }
}

static void databases_staged(struct op_context *cx, const struct command *c)
{
    int targets[DATABASES], n = 0;
    bool adopts = (c->flags & CMD_XX) != 0;
    for (unsigned i = 0; i < DATABASES; i++) {
        targets[i] = target_of(cx, i);
        n += targets[i] >= 0;
    }
    if (adopts && !are_free(cx, targets)) {
        outcome_nil(cx->out);
        return;
    }
    struct version_bulk versions = {0};
    for (unsigned i = 0; i < DATABASES; i++) {
        if (targets[i] >= 0)
            version_bulk_add(cx, &versions, i, i);
        if (targets[i] >= 0 && adopts && cx->level < LEVEL_SEVENTH)
            version_bulk_add(cx, &versions, (unsigned)targets[i], i);
    }
    if (!version_bulk_begin(cx, &versions))
        return;
    if (c->nums[0] > (int64_t)*cx->revision && c->nums[0] <= STAGED_REVISION_MAX)
        *cx->revision = (uint64_t)c->nums[0];
    for (unsigned i = 0; i < DATABASES; i++)
        if (targets[i] >= 0)
            settle(cx, i, (unsigned)targets[i], adopts);
    version_bulk_end(cx, &versions, adopts ? "swapdb" : "flushdb");
    if (adopts && cx->level >= LEVEL_SEVENTH)
        record_adoption(cx, targets);
    outcome_int(cx->out, n);
}

const struct op_row databases_ops[] = {
    {OP_FLUSHALL, databases_flush, 0, 0, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    {OP_SWAPDB, databases_swap, 0, 0, 2, ANY_KIND, TRAIT_NO_SCRIPT},
    {OP_STAGED, databases_staged, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    {0},
};
