/* key_scan.c - a walk over the keys that can be interrupted by writes.
 *
 * KEYS keeps a view of the keys as they were at one revision. The walk returns only rows whose version is not newer
 * than that revision. A row that the walk has not reached yet may be changed or deleted between slices. The row cache
 * reports it first, and its key is saved and matched after the walk. A rolled-back script restores the old version of a
 * saved row, so the walk also skips saved keys. The walk is in hash order, or follows the key index if only a part of
 * the keys has the pattern's prefix.
 *
 * VLIST needs a walk only while there is no key index. It collects names, including those that are created between
 * slices, and reads its page in the last slice.
 *
 * When all rows are replaced at once (FLUSHDB, FLUSHALL, a snapshot), the scan starts again from the new state. */
#include "store/key_scan.h"
#include "store/ops/key_prefix.h"
#include "store/ops/listing.h"
#include "store/coordination/users.h"
#include "store/store_internal.h"
#include <search.h>
#include <stdlib.h>
#include <string.h>

#define INDEX_SHARE_MAX 2 /* Lookups are slower than a walk, so the index is used for at most half of the keys. */

struct saved_key {
    struct saved_key *next;
    struct bytes key; /* Follows the struct. */
};

enum scan_phase { SCAN_START, SCAN_WALK, SCAN_INDEX, SCAN_SAVED, SCAN_COLLECT, SCAN_DONE };

struct key_scan {
    struct store *store;
    struct command command;
    enum scan_phase phase;
    struct rows_observer observer; /* Registered during SCAN_WALK, SCAN_INDEX and SCAN_COLLECT. */
    uint64_t revision, clock_ms;   /* The instant that the scan shows. */
    uint64_t cursor;               /* Rows with smaller hashes have been walked. */
    struct key_prefix prefix;      /* In SCAN_INDEX: names with this prefix are walked, */
    struct saved_key *next_name;   /* and the smaller names have been. NULL: none has. */
    void *saved_set;               /* A tsearch() tree, which owns the saved keys. */
    struct saved_key *unmatched;   /* The saved keys that have not been matched yet. */
    struct listing listing;        /* In SCAN_COLLECT. */
    struct buf rights;             /* Of the caller of KEYS, at the instant that the scan shows. */
    struct outcome_buf out;
    uint32_t n_keys;
};

struct scan_slice {
    struct key_scan *scan;
    struct op_context context;
    uint64_t work;
    bool has_rows, paused;
};

/* ---- The view of KEYS ---- */

static int compare_saved(const void *a, const void *b)
{
    return bytes_compare(((const struct saved_key *)a)->key, ((const struct saved_key *)b)->key);
}

static struct saved_key *saved_key_new(struct bytes key)
{
    struct saved_key *saved = malloc(sizeof *saved + key.len);
    if (saved == NULL)
        return NULL;
    memcpy(saved + 1, key.base, key.len);
    *saved = (struct saved_key){.key = bytes_at(saved + 1, key.len)};
    return saved;
}

/* Was this row live at the revision of the view, and has it not been saved? */
static bool is_pending(const struct key_scan *scan, const struct row *row)
{
    const struct saved_key wanted = {.key = bytes_at(row->key, row->key_len)};
    return row->version <= scan->revision && !row_is_due(row, scan->clock_ms) &&
           tfind(&wanted, &scan->saved_set, compare_saved) == NULL;
}

static struct bytes prefix_of(const struct key_scan *scan)
{
    return bytes_at(scan->prefix.bytes, scan->prefix.len);
}

static struct bytes next_name(const struct key_scan *scan)
{
    return scan->next_name != NULL ? scan->next_name->key : prefix_of(scan);
}

/* Has the walk yet to reach this row? */
static bool is_ahead(const struct key_scan *scan, const struct row *row)
{
    struct bytes key = bytes_at(row->key, row->key_len);
    if (scan->phase == SCAN_WALK)
        return row->key_hash >= scan->cursor;
    return bytes_have_prefix(key, prefix_of(scan)) && bytes_compare(key, next_name(scan)) >= 0;
}

static void save_key(void *ctx, const struct row *old)
{
    struct key_scan *scan = ctx;
    if (!is_ahead(scan, old) || !is_pending(scan, old))
        return;
    struct saved_key *saved = saved_key_new(bytes_at(old->key, old->key_len));
    if (saved == NULL || tsearch(saved, &scan->saved_set, compare_saved) == NULL) {
        free(saved);
        scan->out.failed = true;
        return;
    }
    saved->next = scan->unmatched;
    scan->unmatched = saved;
}

static void start_keys(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    struct op_context *cx = &slice->context;
    scan->revision = store_revision(scan->store);
    scan->clock_ms = store_clock_ms(scan->store);
    scan->observer = (struct rows_observer){.space = cx->keys, .changing = save_key, .ctx = scan};
    rows_observe(cx->rows, &scan->observer);
    scan->out.bound = OP_REPLY_BYTES_MAX;
    outcome_array(&scan->out, 0);
    if (cx->caller.rights.len > 0 && !buf_append(&scan->rights, cx->caller.rights.base, cx->caller.rights.len))
        scan->out.failed = true;
    bool uses_index = key_prefix_open(cx, scan->command.args[0], &scan->prefix) &&
                      scan->prefix.n_keys <= rows_total(cx->rows, cx->keys).count / INDEX_SHARE_MAX;
    scan->phase = uses_index ? SCAN_INDEX : SCAN_WALK;
}

static void match(struct scan_slice *slice, struct bytes key)
{
    struct key_scan *scan = slice->scan;
    if (!op_matches(&slice->context, scan->command.args[0], key) || !users_caller_lists(&slice->context, key))
        return;
    outcome_bulk(&scan->out, key.base, key.len);
    scan->n_keys++;
}

static void match_saved(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    for (; scan->unmatched != NULL; scan->unmatched = scan->unmatched->next) {
        if (!op_step(&slice->context, 0))
            break;
        if (slice->context.work.done >= slice->work)
            return;
        work_add(&slice->context.work, WORK_ROW_WALKED);
        match(slice, scan->unmatched->key);
    }
    outcome_array_recount(&scan->out, 0, scan->n_keys);
    op_reject_incomplete(&slice->context, 0);
    scan->phase = SCAN_DONE;
}

/* ---- Walks ---- */

static bool visit_row(struct scan_slice *slice, const struct row *row)
{
    struct key_scan *scan = slice->scan;
    struct bytes key = bytes_at(row->key, row->key_len);
    slice->has_rows = true;
    if (scan->phase == SCAN_COLLECT)
        work_add(&slice->context.work, listing_offer(&scan->listing, key));
    else if (is_pending(scan, row))
        match(slice, key);
    /* The value may have come from the disk. */
    return op_step(&slice->context, WORK_ROW_WALKED + row->value_len / WORK_BYTES_A_UNIT);
}

static bool is_used_up(const struct scan_slice *slice)
{
    return slice->has_rows && (slice->context.work.done >= slice->work || slice->context.work.is_late);
}

static bool walk_row(void *ctx, const struct row *row)
{
    struct scan_slice *slice = ctx;
    /* Rows with the same hash stay in one slice. */
    slice->paused = is_used_up(slice) && row->key_hash >= slice->scan->cursor;
    if (slice->paused)
        return false;
    slice->scan->cursor = row->key_hash + 1;
    return visit_row(slice, row);
}

static bool walk_name(void *ctx, struct bytes name)
{
    struct scan_slice *slice = ctx;
    struct key_scan *scan = slice->scan;
    if (is_used_up(slice)) {
        free(scan->next_name);
        scan->next_name = saved_key_new(name);
        slice->paused = scan->next_name != NULL;
        scan->out.failed = scan->out.failed || !slice->paused;
        return false;
    }
    const struct row *row = rows_get_in(slice->context.rows, scan->observer.space, name.base, name.len);
    return row != NULL && visit_row(slice, row); /* The row is missing only if it cannot be read. */
}

static void walk_keys(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    struct rows *rows = slice->context.rows;
    if (scan->phase == SCAN_INDEX)
        name_tree_walk(rows_key_index(rows, scan->observer.space), prefix_of(scan), next_name(scan), walk_name, slice);
    else
        rows_walk_in(rows, scan->observer.space, scan->cursor, walk_row, slice);
    if (slice->paused)
        return;
    rows_unobserve(&scan->observer);
    scan->phase = SCAN_SAVED;
}

/* ---- VLIST ---- */

static void offer_created(void *ctx, struct bytes key)
{
    struct key_scan *scan = ctx;
    listing_offer(&scan->listing, key);
}

static void start_listing(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    struct op_context *cx = &slice->context;
    if (key_prefix_index(cx) != NULL || !listing_is_valid(&scan->command)) {
        op_run(cx, &scan->command);
        scan->phase = SCAN_DONE;
        return;
    }
    scan->listing.command = &scan->command;
    scan->observer = (struct rows_observer){.space = cx->keys, .created = offer_created, .ctx = scan};
    rows_observe(cx->rows, &scan->observer);
    scan->phase = SCAN_COLLECT;
}

/* The page shows the state of the last slice, so the user must still be admitted then. */
static void collect(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    struct op_context *cx = &slice->context;
    rows_walk_in(cx->rows, scan->observer.space, scan->cursor, walk_row, slice);
    if (slice->paused)
        return;
    rows_unobserve(&scan->observer);
    scan->out.bound = OP_REPLY_BYTES_MAX;
    if (users_admit(cx, &scan->command))
        listing_reply(&scan->listing, cx);
    op_reject_incomplete(cx, 0);
    scan->phase = SCAN_DONE;
}

/* ---- Slices ---- */

static void reset(struct key_scan *scan)
{
    rows_unobserve(&scan->observer);
    tdestroy(scan->saved_set, free);
    free(scan->next_name);
    key_prefix_close(&scan->prefix);
    listing_release(&scan->listing);
    buf_release(&scan->rights);
    outcome_buf_release(&scan->out);
    *scan = (struct key_scan){.store = scan->store, .command = scan->command, .phase = SCAN_START};
}

static bool must_restart(const struct key_scan *scan, const struct op_context *cx)
{
    bool was_cleared = scan->observer.rows == NULL;
    switch (scan->phase) {
    case SCAN_WALK:
        return was_cleared;
    case SCAN_INDEX:
        return was_cleared || rows_key_index(cx->rows, scan->observer.space) == NULL;
    case SCAN_COLLECT: /* SWAPDB gives the database another space. */
        return was_cleared || cx->keys != scan->observer.space || key_prefix_index(cx) != NULL;
    default:
        return false;
    }
}

static void start(struct scan_slice *slice)
{
    struct key_scan *scan = slice->scan;
    if (!users_admit(&slice->context, &scan->command))
        scan->phase = SCAN_DONE;
    else if (scan->command.op == OP_KEYS)
        start_keys(slice);
    else
        start_listing(slice);
}

int key_scan_open(struct store *s, const uint8_t *command, size_t len, struct key_scan **ret)
{
    size_t used;
    struct key_scan *scan = calloc(1, sizeof *scan);
    if (scan == NULL)
        return STORE_ENOMEM;
    scan->store = s;
    int rc = command_decode(command, len, &scan->command, &used);
    if (rc != 0 || !key_scan_runs(scan->command.op) || scan->command.n_args == 0) {
        key_scan_close(scan);
        return rc == COMMAND_ENOMEM ? STORE_ENOMEM : STORE_ECORRUPT;
    }
    *ret = scan;
    return 0;
}

int key_scan_step(struct key_scan *scan, uint64_t work, uint64_t now_ms, const struct outcome_buf **ret)
{
    struct store *s = scan->store;
    if (s->fatal != 0)
        return s->fatal;
    struct scan_slice slice = {.scan = scan, .context = store_context(s, &scan->out, now_ms), .work = work};
    slice.context.work.limit = WORK_COMMAND_MAX; /* A slice is at least one key, and one match may be very slow. */
    read_timer_watch_work(s, &slice.context.work);
    op_enter_database(&slice.context, scan->command.database);
    if (must_restart(scan, &slice.context))
        reset(scan);
    if (scan->phase == SCAN_START)
        start(&slice);
    else
        slice.context.caller.rights = buf_bytes(&scan->rights);
    if (scan->phase == SCAN_WALK || scan->phase == SCAN_INDEX)
        walk_keys(&slice);
    if (scan->phase == SCAN_SAVED)
        match_saved(&slice);
    if (scan->phase == SCAN_COLLECT)
        collect(&slice);
    int rc = store_check_run(s, &(struct outcome_buf){0});
    if (rc == 0)
        *ret = scan->phase == SCAN_DONE ? &scan->out : NULL;
    return rc;
}

void key_scan_close(struct key_scan *scan)
{
    if (scan == NULL)
        return;
    reset(scan);
    command_release(&scan->command);
    free(scan);
}
