/* databases.c - whole databases: emptied, changing places, and staged for a restore. */
#include "store/base/buf.h"
#include "store/text/number.h"
#include "store/context/notify.h"
#include "store/context/parts.h"
#include "store/context/version_notes.h"
#include "store/coordination/wakeup.h"
#include "store/rows/due.h"
#include <stdlib.h>

static void clear_space(struct family *f, enum space space)
{
    rows_clear_in(f->rows, space);
    due_clear(f->due, space);
}

/* One change, however many rows there were. */
static void clear_all(struct family *f)
{
    for (size_t i = 0; i < SPACE_N; i++)
        if (space_has_keys((enum space)i) && rows_total(f->rows, (enum space)i).count > 0)
            clear_space(f, (enum space)i);
    clear_space(f, SPACE_PARTS);
    clear_space(f, SPACE_TRASH);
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
static void clear_one(struct family *f)
{
    struct large l = {.work = &f->work};
    struct rows_filter heads = {.value_len = PARTS_HEAD_BYTES, .work = &f->work};
    for (int type = 0; type < 32; type++)
        heads.types |= (uint32_t)(value_has_parts(type) != 0) << type;
    if (rows_total(f->rows, SPACE_PARTS).count > 0) {
        work_add(&f->work, rows_total(f->rows, f->keys).count * WORK_ROW_WALKED);
        rows_walk_some(f->rows, f->keys, heads, keep_large, &l);
    }
    f->out->failed = f->out->failed || l.failed;
    clear_space(f, f->keys);
    for (size_t i = 0; i < l.n; i++)
        parts_discard(f, &l.list[i]);
    free(l.list);
}

static void databases_flush(struct family *f, const struct command *c)
{
    bool one = (c->flags & CMD_XX) != 0;
    uint64_t all = rows_all_keys(f->rows), own = rows_total(f->rows, f->keys).count;
    struct version_bulk versions = {0};
    for (unsigned i = 0; i < DATABASES; i++)
        if (!one || i == f->database)
            version_bulk_add(f, &versions, i, i);
    if (!version_bulk_begin(f, &versions))
        return;
    if ((one ? own : all) > 0) {
        ++*f->revision;
        if (own < all && one)
            clear_one(f);
        else
            clear_all(f);
        version_bulk_end(f, &versions, one ? "flushdb" : "flushall");
        notify_cleared(f, !one);
        wakeup_note_all(f, one ? f->database : DATABASES);
    }
    outcome_ok(f->out);
}

static void tell_swapped(struct family *f, unsigned database)
{
    unsigned own = family_enter(f, database);
    notify_cleared(f, false); /* Whoever follows its keys has to read them anew. */
    family_enter(f, own);
}

static void swap(struct family *f, unsigned a, unsigned b)
{
    family_use_databases(f);
    uint64_t differ = (*f->databases >> 4 * a ^ *f->databases >> 4 * b) % DATABASES;
    *f->databases ^= differ << 4 * a | differ << 4 * b;
    ++*f->revision;
    family_enter(f, f->database);
    tell_swapped(f, a);
    tell_swapped(f, b);
    wait_note_all(f, a);
    wait_note_all(f, b);
}

static void databases_swap(struct family *f, const struct command *c)
{
    unsigned a = (unsigned)c->nums[0] % DATABASES, b = (unsigned)c->nums[1] % DATABASES;
    struct version_bulk versions = {0};
    if (a != b) {
        version_bulk_add(f, &versions, a, b);
        version_bulk_add(f, &versions, b, a);
        if (!version_bulk_begin(f, &versions))
            return;
        swap(f, a, b);
        version_bulk_end(f, &versions, "swapdb");
    }
    outcome_ok(f->out);
}

/* ---- Staged ones ---- */

/* The database that it is filled for; -1: it is not staged. */
static int target_of(struct family *f, unsigned database)
{
    int64_t target;
    family_enter(f, database);
    const struct row *row = family_live(f, bytes_of_text(STAGED_KEY));
    bool names_one =
        row != NULL && number_read_int(row->value, row->value_len, &target) && target >= 0 && target < DATABASES;
    return names_one ? (int)target : -1;
}

/* Each empty, and wanted once. */
static bool are_free(const struct family *f, const int targets[DATABASES])
{
    bool wanted[DATABASES] = {false};
    for (unsigned i = 0; i < DATABASES; i++) {
        if (targets[i] < 0)
            continue;
        if (wanted[targets[i]] || rows_total(f->rows, space_of_database(*f->databases, (unsigned)targets[i])).count > 0)
            return false;
        wanted[targets[i]] = true;
    }
    return true;
}

static void settle(struct family *f, unsigned database, unsigned target, bool adopts)
{
    const struct bytes key = bytes_of_text(STAGED_KEY);
    family_enter(f, database);
    const struct row *row = family_live(f, key);
    if (row == NULL)
        return; /* The state file could not be read: the node ends. */
    family_delete(f, key, row);
    if (adopts) {
        swap(f, database, target);
        return;
    }
    ++*f->revision;
    clear_one(f);
    notify_cleared(f, false);
    wakeup_note_all(f, database);
}

static void databases_staged(struct family *f, const struct command *c)
{
    int targets[DATABASES], n = 0;
    bool adopts = (c->flags & CMD_XX) != 0;
    for (unsigned i = 0; i < DATABASES; i++) {
        targets[i] = target_of(f, i);
        n += targets[i] >= 0;
    }
    if (adopts && !are_free(f, targets)) {
        outcome_nil(f->out);
        return;
    }
    struct version_bulk versions = {0};
    for (unsigned i = 0; i < DATABASES; i++) {
        if (targets[i] >= 0)
            version_bulk_add(f, &versions, i, i);
        if (targets[i] >= 0 && adopts)
            version_bulk_add(f, &versions, (unsigned)targets[i], i);
    }
    if (!version_bulk_begin(f, &versions))
        return;
    if (c->nums[0] > (int64_t)*f->revision && c->nums[0] <= STAGED_REVISION_MAX)
        *f->revision = (uint64_t)c->nums[0];
    for (unsigned i = 0; i < DATABASES; i++)
        if (targets[i] >= 0)
            settle(f, i, (unsigned)targets[i], adopts);
    version_bulk_end(f, &versions, adopts ? "swapdb" : "flushdb");
    outcome_int(f->out, n);
}

const struct op_row databases_ops[] = {
    {OP_FLUSHALL, databases_flush, 0, 0, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    {OP_SWAPDB, databases_swap, 0, 0, 2, ANY_KIND, TRAIT_NO_SCRIPT},
    {OP_STAGED, databases_staged, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    {0},
};
