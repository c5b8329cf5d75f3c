/* key_scan.c - a walk in hash order that keeps a view of the keys as they were at one revision.
 *
 * The walk returns only rows whose version is not newer than that revision. A row that the walk has not reached yet
 * may be changed or deleted between slices. The row cache reports it first, and its key is saved and matched after the
 * walk. A rolled-back script restores the old version of a saved row, so the walk also skips saved keys.
 *
 * When all rows are replaced at once (FLUSHDB, FLUSHALL, a snapshot), the scan starts again from the new state. */
#include "store/key_scan.h"
#include "store/ops/users.h"
#include "store/store_internal.h"
#include <search.h>
#include <stdlib.h>
#include <string.h>

struct saved_key {
    struct saved_key *next;
    struct bytes key; /* Follows the struct. */
};

enum scan_phase { SCAN_START, SCAN_WALK, SCAN_SAVED, SCAN_DONE };

struct key_scan {
    struct store *store;
    struct command command;
    enum scan_phase phase;
    struct rows_observer observer; /* Registered during SCAN_WALK. */
    uint64_t revision, clock_ms;   /* The instant that the scan shows. */
    uint64_t cursor;               /* Rows with smaller hashes have been walked. */
    void *saved_set;               /* A tsearch() tree, which owns the saved keys. */
    struct saved_key *unmatched;   /* The saved keys that have not been matched yet. */
    struct outcome_buf out;
    uint32_t n_keys;
};

struct slice {
    struct key_scan *scan;
    struct family family;
    uint64_t work;
    bool paused;
};

static int compare_saved(const void *a, const void *b)
{
    const struct bytes *left = &((const struct saved_key *)a)->key, *right = &((const struct saved_key *)b)->key;
    if (left->len != right->len)
        return left->len < right->len ? -1 : 1;
    return left->len == 0 ? 0 : memcmp(left->base, right->base, left->len);
}

/* Was this row live at the revision of the view, and has it not been saved? */
static bool is_pending(const struct key_scan *scan, const struct row *row)
{
    const struct saved_key wanted = {.key = bytes_at(row->key, row->key_len)};
    return row->version <= scan->revision && !row_is_due(row, scan->clock_ms) &&
           tfind(&wanted, &scan->saved_set, compare_saved) == NULL;
}

static void save_key(void *ctx, const struct row *old)
{
    struct key_scan *scan = ctx;
    if (old->key_hash < scan->cursor || !is_pending(scan, old))
        return;
    struct saved_key *saved = malloc(sizeof *saved + old->key_len);
    if (saved != NULL) {
        memcpy(saved + 1, old->key, old->key_len);
        *saved = (struct saved_key){.next = scan->unmatched, .key = bytes_at(saved + 1, old->key_len)};
    }
    if (saved == NULL || tsearch(saved, &scan->saved_set, compare_saved) == NULL) {
        free(saved);
        scan->out.failed = true;
        return;
    }
    scan->unmatched = saved;
}

static void reset(struct key_scan *scan)
{
    rows_unobserve(&scan->observer);
    tdestroy(scan->saved_set, free);
    scan->saved_set = NULL;
    scan->unmatched = NULL;
    outcome_buf_release(&scan->out);
    scan->out = (struct outcome_buf){0};
    scan->cursor = 0;
    scan->n_keys = 0;
    scan->phase = SCAN_START;
}

static void start(struct slice *slice)
{
    struct key_scan *scan = slice->scan;
    if (!users_admit(&slice->family, &scan->command)) {
        scan->phase = SCAN_DONE;
        return;
    }
    family_enter(&slice->family, scan->command.database);
    scan->revision = store_revision(scan->store);
    scan->clock_ms = store_clock_ms(scan->store);
    scan->observer = (struct rows_observer){.space = slice->family.keys, .changing = save_key, .ctx = scan};
    rows_observe(slice->family.rows, &scan->observer);
    scan->out.bound = FAMILY_REPLY_BYTES_MAX;
    outcome_array(&scan->out, 0);
    scan->phase = SCAN_WALK;
}

static void match(struct slice *slice, struct bytes key)
{
    struct key_scan *scan = slice->scan;
    if (!family_matches(&slice->family, scan->command.args[0], key))
        return;
    outcome_bulk(&scan->out, key.base, key.len);
    scan->n_keys++;
}

static bool walk_row(void *ctx, const struct row *row)
{
    struct slice *slice = ctx;
    struct key_scan *scan = slice->scan;
    /* Rows with the same hash stay in one slice. */
    slice->paused = slice->family.work.done >= slice->work && row->key_hash >= scan->cursor;
    if (slice->paused)
        return false;
    scan->cursor = row->key_hash + 1;
    if (is_pending(scan, row))
        match(slice, bytes_at(row->key, row->key_len));
    /* The value may have come from the disk. */
    return family_step(&slice->family, WORK_ROW_WALKED + row->value_len / WORK_BYTES_A_UNIT);
}

static void walk(struct slice *slice)
{
    struct key_scan *scan = slice->scan;
    rows_walk_in(slice->family.rows, scan->observer.space, scan->cursor, walk_row, slice);
    if (slice->paused)
        return;
    rows_unobserve(&scan->observer);
    scan->phase = SCAN_SAVED;
}

static void match_saved(struct slice *slice)
{
    struct key_scan *scan = slice->scan;
    for (; scan->unmatched != NULL; scan->unmatched = scan->unmatched->next) {
        if (!family_step(&slice->family, 0))
            break;
        if (slice->family.work.done >= slice->work)
            return;
        work_add(&slice->family.work, WORK_ROW_WALKED);
        match(slice, scan->unmatched->key);
    }
    outcome_array_recount(&scan->out, 0, scan->n_keys);
    family_reject_incomplete(&slice->family, 0);
    scan->phase = SCAN_DONE;
}

int key_scan_open(struct store *s, const uint8_t *command, size_t len, struct key_scan **ret)
{
    size_t used;
    struct key_scan *scan = calloc(1, sizeof *scan);
    if (scan == NULL)
        return STORE_ENOMEM;
    scan->store = s;
    int rc = command_decode(command, len, &scan->command, &used);
    if (rc != 0 || scan->command.op != OP_KEYS || scan->command.n_args != 1) {
        key_scan_close(scan);
        return rc == COMMAND_ENOMEM ? STORE_ENOMEM : STORE_ECORRUPT;
    }
    *ret = scan;
    return 0;
}

int key_scan_step(struct key_scan *scan, uint64_t work, const struct outcome_buf **ret)
{
    struct store *s = scan->store;
    if (s->fatal != 0)
        return s->fatal;
    struct slice slice = {.scan = scan, .family = store_family(s, &scan->out, s->clock_ms), .work = work};
    slice.family.work.limit = WORK_COMMAND_MAX; /* A slice is at least one key, and one match may be very slow. */
    if (scan->phase == SCAN_WALK && scan->observer.rows == NULL)
        reset(scan);
    if (scan->phase == SCAN_START)
        start(&slice);
    if (scan->phase == SCAN_WALK)
        walk(&slice);
    if (scan->phase == SCAN_SAVED)
        match_saved(&slice);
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
