/* rows_lifecycle.c - opens and closes the row cache, and moves its generations through flushes and merges. rows.c
 * explains the generations. Nothing here touches a single row. */
#include "store/rows/rows_state.h"
#include "store/rows/schema.h"
#include <assert.h>
#include <stdlib.h>

#define ROWS_SWEEP_TOMBSTONES 1000 /* Fewer are not worth a sweep. */

int rows_open(sqlite3 *db, size_t cache_bytes, const struct rows_total totals[SPACE_N], struct rows **ret)
{
    struct rows *r = calloc(1, sizeof *r);
    if (r == NULL)
        return STORE_ENOMEM;
    r->generation = 1;
    r->bytes_max = cache_bytes;
    int rc = schema_prepare(db, "BEGIN", &r->begin);
    if (rc == 0)
        rc = schema_prepare(db, "COMMIT", &r->end);
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = area_open(&r->areas[i], db, (enum space)i, &totals[i]);
    if (rc != 0) {
        rows_close(r);
        return rc;
    }
    r->key_indexes = (struct key_indexes){.bytes_max = cache_bytes, .areas = r->areas, .trash = &r->trash};
    for (size_t i = 0; i < SPACE_N; i++)
        key_indexes_reset(&r->key_indexes, (enum space)i);
    *ret = r;
    return 0;
}

void rows_close(struct rows *r)
{
    if (r == NULL)
        return;
    while (r->observers != NULL)
        rows_unobserve(r->observers);
    rows_end_reads(r);
    sqlite3_finalize(r->begin);
    sqlite3_finalize(r->end);
    key_indexes_release(&r->key_indexes);
    for (size_t i = 0; i < SPACE_N; i++)
        area_close(&r->areas[i], &r->trash);
    trash_free(&r->trash);
    recall_free(r->recall);
    free(r);
}

static void hold_as(size_t held[HELD_N], enum held from, enum held to)
{
    if (to != HELD_N)
        held[to] += held[from];
    held[from] = 0;
}

/* All that is held in one way from now on is held in another. */
static void hold(struct rows *r, enum held from, enum held to)
{
    for (size_t i = 0; i < SPACE_N; i++)
        hold_as(r->areas[i].held, from, to);
    hold_as(r->held, from, to);
}

void rows_freeze(struct rows *r, struct generation *ret)
{
    assert(r->frozen == 0);
    r->frozen = r->generation++;
    for (size_t i = 0; i < SPACE_N; i++) {
        ret->spaces[i] = r->areas[i].dirty;
        r->areas[i].dirty = (struct changes){0};
    }
    hold(r, HELD_CHANGED, HELD_FROZEN);
}

void rows_thaw(struct rows *r)
{
    assert(r->frozen != 0);
    r->frozen = 0;
    hold(r, HELD_FROZEN, HELD_IN_RUNS);
}

void rows_merge(struct rows *r)
{
    assert(r->merging == r->merged);
    r->merging = (r->frozen != 0 ? r->frozen : r->generation) - 1;
    hold(r, HELD_IN_RUNS, HELD_MERGING);
}

static void plan_sweep(struct area *a)
{
    uint64_t tombstones = a->items - a->resident;
    if (tombstones >= ROWS_SWEEP_TOMBSTONES && tombstones >= a->resident / 4)
        a->sweep_left = ROWS_HASHES;
}

void rows_merged(struct rows *r)
{
    struct trash unused = {.recall = r->recall};
    r->merged = r->merging;
    r->view++;
    hold(r, HELD_MERGING, HELD_N);
    for (size_t i = 0; i < SPACE_N; i++)
        plan_sweep(&r->areas[i]);
    r->recall = NULL;
    trash_join(&r->trash, &unused);
}

struct trash rows_take_trash(struct rows *r)
{
    struct trash t = r->trash;
    r->trash = (struct trash){0};
    if (r->frozen == 0)
        r->discarded_bytes = 0;
    return t;
}

size_t rows_discarded_bytes(const struct rows *r)
{
    return r->discarded_bytes;
}

size_t rows_cache_bytes(const struct rows *r)
{
    size_t bytes = r->bytes;
    for (size_t i = 0; i < SPACE_N; i++)
        bytes += area_table_bytes(&r->areas[i]);
    return r->recall == NULL ? bytes : bytes + recall_bytes(r->recall);
}

size_t rows_merging_bytes(const struct rows *r)
{
    return r->held[HELD_MERGING];
}

size_t rows_dirty(const struct rows *r)
{
    size_t n = 0;
    for (size_t i = 0; i < SPACE_N; i++)
        n += r->areas[i].dirty.n;
    return n;
}
