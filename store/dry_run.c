/* dry_run.c - an undo log restores the rows, and a copy restores the rest of the replicated state. The index of
 * deadlines, the listeners and the scans of keys never see a dry run. */
#include "store/dry_run.h"
#include "store/recording.h"
#include "store/rows/undo.h"
#include "store/store_internal.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct dry_run {
    struct undo undo;
    struct outcome_buf outcomes; /* Nobody reads them. */
    uint64_t revision, clock_ms, databases, expired_total;
    size_t n_origins;
    struct origin origins[];
};

bool store_needs_dry_run(const struct store *s, struct bytes batch)
{
    if (store_level(s) < LEVEL_FOURTH)
        return false;
    size_t span;
    for (size_t at = BATCH_HEADER_BYTES; (span = command_span(batch.base + at, batch.len - at)) > 0; at += span)
        if (effects_has_script(bytes_at(batch.base + at, span)))
            return true;
    return false;
}

bool store_may_replay(const struct store *s, struct bytes entry)
{
    struct batch_header h;
    /* Without a valid header, the entry is either empty, or its replay reports the error. */
    return batch_header_decode(entry.base, entry.len, &h) != 0 || h.level <= store_level(s);
}

int store_dry_run_begin(struct store *s)
{
    assert(s->dry_run == NULL);
    assert(store_level(s) >= LEVEL_FOURTH);
    if (s->fatal != 0)
        return s->fatal;
    struct dry_run *d = malloc(sizeof *d + s->n_origins * sizeof *s->origins);
    if (d == NULL)
        return store_fail(s, STORE_ENOMEM, "out of memory while running a script");
    *d = (struct dry_run){.revision = s->revision,
                          .clock_ms = s->clock_ms,
                          .databases = s->databases,
                          .expired_total = s->expired_total,
                          .n_origins = s->n_origins};
    for (size_t i = 0; i < s->n_origins; i++)
        d->origins[i] = s->origins[i];
    undo_begin(&d->undo, s->revision);
    d->undo.observer = s->work_observer;
    rows_begin_dry_run(s->rows, &d->undo);
    s->dry_run = d;
    return 0;
}

static int run(struct store *s, struct bytes batch, struct recording *recording)
{
    struct batch_header h;
    enum store_applied judged;
    if (s->fatal != 0)
        return s->fatal;
    int rc = store_check_batch(s, s->applied + 1, batch, &h);
    if (rc != 0)
        return rc;
    assert(h.level <= store_level(s));
    s->dry_run->outcomes.len = 0;
    rc = store_run_batch(s, batch, &h, recording, &s->dry_run->outcomes, &judged);
    if (rc == 0 && recording != NULL)
        recording_end(recording, h.n);
    return rc;
}

int store_dry_run_replay(struct store *s, struct bytes batch)
{
    return run(s, batch, NULL);
}

int store_dry_run_record(struct store *s, struct bytes batch, size_t bytes_max, struct buf *ret)
{
    struct recording recording = {.entry = ret, .bytes_max = bytes_max};
    assert(ret->len == 0);
    assert(store_dry_run_may_continue(s));
    buf_append(ret, batch.base, BATCH_HEADER_BYTES);
    int rc = run(s, batch, &recording);
    if (rc == 0 && ret->failed)
        return store_fail(s, STORE_ENOMEM, "out of memory while running a script");
    return rc;
}

bool store_dry_run_may_continue(const struct store *s)
{
    return s->effects.rejection == NULL;
}

int store_dry_run_end(struct store *s)
{
    struct dry_run *d = s->dry_run;
    if (d == NULL)
        return s->fatal;
    s->effects.rejection = NULL;
    d->outcomes.failed = rows_end_dry_run(s->rows) != 0;
    int rc = store_check_run(s, &d->outcomes);
    s->versions.is_loaded &= s->versions.row_version <= d->revision;
    s->revision = d->revision;
    s->clock_ms = d->clock_ms;
    s->databases = d->databases;
    s->expired_total = d->expired_total;
    s->n_origins = d->n_origins;
    for (size_t i = 0; i < d->n_origins; i++)
        s->origins[i] = d->origins[i];
    s->dry_run = NULL;
    undo_release(&d->undo);
    outcome_buf_release(&d->outcomes);
    free(d);
    return rc != 0 ? rc : s->fatal;
}

void store_use_original(struct store *s, struct bytes batch)
{
    s->original = batch;
}

bool store_has_omitted_replies(const struct store *s)
{
    return s->effects.has_omitted;
}

uint64_t store_script_work(const struct store *s)
{
    return s->effects.script_work;
}

uint64_t store_script_mismatches(const struct store *s)
{
    return s->effects.mismatches;
}
