/* store_flush.c - when what was applied goes to files, and what comes back from the threads that write them.
 *
 *     rows that changed --flush--> a run --merge, with many others--> the state file --> the log may be cut
 *
 * A flush is quick, and comes as often as a start needs it not to replay for long (lag.h). A merge writes a page for
 * nearly every row when there are few, so it waits until there are many, the load is light, or somebody asks. The
 * flusher reads frozen rows and copies of all else while entries go on being applied; a merge reads runs only. */
#include "store/store_internal.h"
#include "store/files/pacer.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define STORE_CHECKPOINT_MS 10000 /* What is merged becomes durable at the latest after so long. */
#define STORE_QUIET_MS 500
#define STORE_LOAD_WINDOW_MS 1000
#define STORE_ACTIVITY_WINDOW_MS 200
#define STORE_MERGE_AHEAD 800          /* A merge should end when the next backlog is this full, in thousandths. */
#define STORE_LIGHT_CHANGES_PER_S 2000 /* Up to this rate, a page for each changed row is affordable. */
#define STORE_LIGHT_MERGE_MS 2000      /* Between two merges under light load. */
#define STORE_INDEX_ROW_BYTES 64       /* Its entry, and pages of the table that pass between two visits. */
#define STORE_INDEX_CACHE_PART 8
#define STORE_GIVE_BACK_MS 1000 /* Writes may be waiting for the space, and nothing else make a flush. */

/* Copies for the flusher, which reads them while entries go on being applied. */
static bool copy_origins(struct store *s, struct flush *f)
{
    f->origins = malloc((s->n_origins + 1) * sizeof *f->origins);
    if (f->origins == NULL)
        return false;
    for (size_t i = 0; i < s->n_origins; i++)
        if (s->origins[i].changed)
            f->origins[f->n_origins++] = s->origins[i];
    return true;
}

static bool copy_conf(struct store *s, struct flush *f)
{
    if (!s->conf_changed)
        return true;
    f->meta.conf = malloc(s->conf_len + 1);
    if (f->meta.conf == NULL)
        return false;
    memcpy(f->meta.conf, s->conf, s->conf_len);
    f->meta.conf_len = s->conf_len;
    return true;
}

static void copy_meta(const struct store *s, struct meta *m)
{
    m->applied = s->applied;
    m->applied_term = s->applied_term;
    m->clock_ms = s->clock_ms;
    m->revision = s->revision;
    m->databases = s->databases;
    m->level = s->level;
    m->identity = s->identity;
    for (size_t i = 0; i < SPACE_N; i++)
        m->totals[i] = rows_total(s->rows, (enum space)i);
    m->hash = rows_state_hash(s->rows);
    m->conf_index = s->conf_index;
}

static bool window_open(const struct store *s)
{
    return s->due_read_ms < due_horizon_ms(s->due);
}

static bool plan_window(const struct store *s, struct flush *f)
{
    if (!window_open(s))
        return true;
    if (due_open(store_due_kind, s->due_bytes_max, &f->due) != 0)
        return false;
    due_set_horizon(f->due, due_horizon_ms(s->due));
    f->due_from = s->due_read_ms;
    return true;
}

/* Runs that a read of what is due has to look at. */
static bool copy_runs(const struct store *s, struct flush *f)
{
    if (f->due == NULL || s->n_runs == 0)
        return true;
    f->runs = malloc(s->n_runs * sizeof *f->runs);
    if (f->runs == NULL)
        return false;
    memcpy(f->runs, s->runs, s->n_runs * sizeof *f->runs);
    f->n_runs = s->n_runs;
    return true;
}

static void begin_flush(struct store *s, struct flush *f)
{
    assert(s->flushed <= s->applied);
    rows_freeze(s->rows, &f->rows);
    for (size_t i = 0; i < s->n_origins; i++)
        s->origins[i].changed = false;
    s->conf_changed = false;
    s->flushed = s->applied;
    s->lag = (struct lag){0};
    s->flushing = true;
    flusher_start(s->flusher, f);
}

static int start_flush(struct store *s)
{
    struct flush *f = &s->flush;
    assert(!s->flushing && s->n_runs < MERGE_RUNS_MAX);
    *f = (struct flush){.base = s->run_base};
    copy_meta(s, &f->meta);
    if (!copy_origins(s, f) || !copy_conf(s, f) || !plan_window(s, f) || !copy_runs(s, f)) {
        flush_release(f);
        return store_fail(s, STORE_ENOMEM, "out of memory for a flush");
    }
    s->due_read_ms = due_horizon_ms(s->due);
    begin_flush(s, f);
    return 0;
}

/* What was frozen stands in a run: take in what the flush found. */
static int finish_flush(struct store *s, struct flush *f)
{
    assert(s->n_runs < MERGE_RUNS_MAX);
    int rc = store_note_window(s, true); /* Of an earlier window, should it be slow. */
    rows_thaw(s->rows);
    if (f->written) {
        s->run_base = run_base_of(&f->run.meta);
        s->runs[s->n_runs++] = f->run;
        f->run = (struct run){0};
    }
    s->window = f->due;
    f->due = NULL;
    return rc;
}

static int take_flush(struct store *s, bool wait)
{
    struct flush *f = s->flushing ? flusher_take(s->flusher, wait) : NULL;
    if (f == NULL)
        return 0;
    s->flushing = false;
    int rc = f->rc != 0 ? store_fail(s, f->rc, f->error) : finish_flush(s, f);
    flush_release(f);
    return rc;
}

/* ---- merges ---- */

/* Rows are merged in the order of the table, so at random for the index by expiry: where that does not stay in
 * memory, each row reads and writes two of its pages. */
static size_t index_bytes(const struct store *s)
{
    uint64_t wanted = rows_all_expiring(s->rows) * STORE_INDEX_ROW_BYTES;
    size_t most = s->cache_bytes / STORE_INDEX_CACHE_PART;
    return wanted < most ? (size_t)wanted : most;
}

static void start_merge(struct store *s, bool checkpoint)
{
    assert(!s->merging);
    s->merge = (struct merge){.runs = s->runs,
                              .n_runs = s->n_runs,
                              .applied = s->n_runs == 0 ? s->merged : s->runs[s->n_runs - 1].meta.applied,
                              .index_bytes = index_bytes(s),
                              .checkpoint = checkpoint};
    rows_merge(s->rows);
    s->merging = true;
    merger_start(s->merger, &s->merge);
}

static void finish_merge(struct store *s, const struct merge *m)
{
    assert(m->n_runs <= s->n_runs);
    rows_merged(s->rows);
    if (m->n_runs > 0) {
        s->merged = m->runs[m->n_runs - 1].meta.applied;
        s->merged_term = m->runs[m->n_runs - 1].meta.applied_term;
    }
    for (size_t i = 0; i < m->n_runs; i++)
        run_release(&s->runs[i]);
    s->n_runs -= m->n_runs;
    memmove(s->runs, s->runs + m->n_runs, s->n_runs * sizeof s->runs[0]);
    s->file_bytes = m->file_bytes;
    s->space_left = m->space_left;
    if (m->synced) {
        s->durable = s->merged;
        s->durable_term = s->merged_term;
    }
}

static int take_merge(struct store *s, bool wait)
{
    rows_end_reads(s->rows);
    struct merge *m = s->merging ? merger_take(s->merger, wait) : NULL;
    if (m == NULL)
        return 0;
    s->merging = false;
    if (m->rc != 0)
        return store_fail(s, m->rc, m->error);
    finish_merge(s, m);
    return 0;
}

static void hand_over_trash(struct store *s)
{
    struct trash trash = rows_take_trash(s->rows);
    if (!trash_is_empty(&trash))
        flusher_discard(s->flusher, trash);
}

/* What there is beside rows in memory, and the state file has yet to take. */
static size_t other_unsaved_bytes(const struct store *s)
{
    size_t bytes = s->conf_changed ? s->conf_len : 0;
    for (size_t i = 0; i < s->n_origins; i++)
        bytes += s->origins[i].changed ? sizeof s->origins[i] : 0;
    if (s->flushing)
        bytes += s->flush.meta.conf_len + s->flush.n_origins * sizeof *s->flush.origins;
    for (size_t i = 0; i < s->n_runs; i++)
        bytes += s->runs[i].meta.conf_len + s->runs[i].n_origins * sizeof *s->runs[i].origins +
                 (rows_recalls(s->rows) ? s->runs[i].bytes : 0);
    return bytes;
}

size_t store_unsaved_bytes(const struct store *s)
{
    return store_dirty_bytes(s) + other_unsaved_bytes(s);
}

bool store_is_backlogged(const struct store *s)
{
    return s->backlog_bytes_max != 0 && s->fatal == 0 &&
           rows_dirty_bytes(s->rows) + rows_discarded_bytes(s->rows) > s->backlog_bytes_max;
}

/* ---- when ---- */

/* Writes are about to be held back, so the next backlog may never grow enough to speed up the merge. */
static bool is_short_of_memory(const struct store *s)
{
    return s->backlog_bytes_max != 0 && rows_dirty_bytes(s->rows) > s->backlog_bytes_max / 3 * 2;
}

/* Nothing has come for a while: the state file may as well have what there is, if that is more than a later clock. */
static bool is_quiet(const struct store *s, uint64_t now_ms)
{
    return now_ms - s->moved_ms >= STORE_QUIET_MS;
}

static void look_for_quiet(struct store *s, uint64_t now_ms)
{
    if (s->seen != s->applied)
        s->moved_ms = now_ms;
    s->seen = s->applied;
}

static void measure_load(struct store *s, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - s->load_ms;
    if (passed_ms < STORE_LOAD_WINDOW_MS)
        return;
    s->load_is_light = s->revision - s->load_revision <= STORE_LIGHT_CHANGES_PER_S * passed_ms / 1000;
    s->load_ms = now_ms;
    s->load_revision = s->revision;
}

/* Unlike the load, this includes reads, and is noticed within a fraction of a second. */
static void measure_activity(struct store *s, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - s->activity_ms;
    if (passed_ms < STORE_ACTIVITY_WINDOW_MS)
        return;
    s->is_busy = s->commands > STORE_LIGHT_CHANGES_PER_S * passed_ms / 1000;
    s->activity_ms = now_ms;
    s->commands = 0;
}

bool store_is_busy(const struct store *s)
{
    return s->is_busy;
}

void store_count_remote_reads(struct store *s, uint64_t n)
{
    s->commands += n;
}

/* Under light load the state file stays current, for operators who read or copy it with SQLite. */
static bool is_light_merge_due(const struct store *s, uint64_t now_ms)
{
    return s->flush_interval_ms > 0 && s->load_is_light && now_ms - s->merge_began_ms >= STORE_LIGHT_MERGE_MS;
}

/* What awaits the next merge. */
static struct backlog backlog_of(const struct store *s)
{
    size_t first = s->merging ? s->merge.n_runs : 0;
    struct backlog b = {.runs = s->n_runs - first,
                        .held_bytes = rows_dirty_bytes(s->rows) - rows_merging_bytes(s->rows),
                        .cache_bytes = s->cache_bytes};
    for (size_t i = first; i < s->n_runs; i++) {
        b.rows += s->runs[i].rows;
        b.bytes += s->runs[i].bytes;
    }
    return b;
}

/* Is the state file to have all that has been applied by now? */
static bool is_to_be_merged(const struct store *s, uint64_t now_ms)
{
    if (s->checkpoint_wanted || s->calm_checkpoint_wanted || is_short_of_memory(s))
        return true;
    if (s->flush_interval_ms == 0 || s->merged == s->applied)
        return false;
    const struct backlog b = backlog_of(s);
    /* The merge may take the other half of the interval. */
    return now_ms - s->merge_began_ms >= s->flush_interval_ms / 2 || backlog_is_large(&b) ||
           ((is_quiet(s, now_ms) || is_light_merge_due(s, now_ms)) && store_unsaved_bytes(s) > 0);
}

static bool is_to_be_flushed(const struct store *s)
{
    if (s->flushed == s->applied) /* A dry run leaves rows dirty, and too many of them stop the next entry. */
        return window_open(s) || (is_short_of_memory(s) && rows_dirty(s->rows) > 0);
    return window_open(s) || s->flushed < s->merge_to || lag_is_long(&s->lag, rows_dirty(s->rows));
}

/* Without anything new: to sync it, or to give back space that a reader kept. */
static bool needs_care(const struct store *s, uint64_t now_ms)
{
    return s->flush_interval_ms > 0 && ((s->durable < s->merged && now_ms - s->synced_ms >= STORE_CHECKPOINT_MS) ||
                                        (s->space_left && now_ms - s->merge_began_ms >= STORE_GIVE_BACK_MS));
}

/* The part of the running merge that should be done by now. A merge that keeps to this ends before the next one is
 * needed, so the backlog stays bounded however slowly the merge would like to go. */
static unsigned merge_due(const struct store *s, uint64_t now_ms)
{
    if (s->merge_is_awaited || s->checkpoint_wanted || is_short_of_memory(s))
        return PACER_HURRY;
    const struct backlog b = backlog_of(s);
    unsigned by_size = backlog_fullness(&b), by_age = pacer_part(now_ms - s->merge_began_ms, s->flush_interval_ms / 2);
    return pacer_part(by_size > by_age ? by_size : by_age, STORE_MERGE_AHEAD);
}

static void merge_now(struct store *s, uint64_t now_ms)
{
    bool checkpoint = s->checkpoint_wanted || s->calm_checkpoint_wanted || is_light_merge_due(s, now_ms) ||
                      (s->flush_interval_ms > 0 && now_ms - s->synced_ms >= STORE_CHECKPOINT_MS);
    s->merge_is_awaited = s->checkpoint_wanted;
    s->checkpoint_wanted = s->calm_checkpoint_wanted = false;
    s->merge_to = 0;
    s->merge_began_ms = now_ms;
    if (checkpoint)
        s->synced_ms = now_ms;
    start_merge(s, checkpoint);
}

static int write_if_time(struct store *s, uint64_t now_ms)
{
    if (s->durable == s->applied)
        s->checkpoint_wanted = s->calm_checkpoint_wanted = false;
    if (s->merge_to == 0 && !s->merging && is_to_be_merged(s, now_ms))
        s->merge_to = s->applied;
    if (!s->flushing && s->n_runs < MERGE_RUNS_MAX && is_to_be_flushed(s)) {
        int rc = start_flush(s);
        if (rc == 0 && s->flush_interval_ms == 0)
            rc = take_flush(s, true); /* Whoever sets no interval wants no work at times of its own. */
        if (rc != 0)
            return rc;
    }
    bool flushed = s->merge_to != 0 && s->run_base.applied >= s->merge_to;
    if (!s->merging && (flushed || s->n_runs == MERGE_RUNS_MAX || needs_care(s, now_ms)))
        merge_now(s, now_ms);
    if (s->merging)
        merger_set_pace(s->merger, store_is_busy(s), merge_due(s, now_ms));
    return s->flush_interval_ms == 0 ? take_merge(s, true) : 0;
}

int store_poll(struct store *s, uint64_t now_ms)
{
    if (!s->polled) {
        s->polled = true;
        s->synced_ms = s->moved_ms = s->merge_began_ms = s->load_ms = s->activity_ms = now_ms;
        s->load_revision = s->revision;
    }
    look_for_quiet(s, now_ms);
    measure_load(s, now_ms);
    measure_activity(s, now_ms);
    int rc = s->fatal != 0 ? s->fatal : take_flush(s, false);
    if (rc == 0)
        rc = take_merge(s, false);
    if (rc != 0)
        return rc;
    hand_over_trash(s);
    store_retry_named(s, s->clock_ms);
    rows_trim(s->rows);
    store_extend_horizon(s);
    store_reread_dropped_keys(s);
    store_read_ahead(s, now_ms);
    store_build_key_index(s);
    store_count_usage(s, now_ms);
    rc = s->fatal != 0 ? s->fatal : write_if_time(s, now_ms);
    if (rc == 0)
        rc = store_note_window(s, s->flush_interval_ms == 0);
    return rc != 0 ? rc : s->fatal;
}

struct store_progress store_progress(const struct store *s)
{
    return (struct store_progress){
        .flushed = s->run_base.applied, .merged = s->merged, .durable = s->durable, .n_runs = s->n_runs};
}

void store_checkpoint_soon(struct store *s)
{
    s->checkpoint_wanted = true;
}

void store_checkpoint_calmly(struct store *s)
{
    s->calm_checkpoint_wanted = true;
}

/* With nothing under way. */
static int merge_all(struct store *s)
{
    rows_end_reads(s->rows);
    s->merge_to = 0;
    start_merge(s, true);
    return take_merge(s, true);
}

int store_flush_now(struct store *s)
{
    int rc = s->fatal != 0 ? s->fatal : take_flush(s, true);
    if (rc == 0)
        rc = take_merge(s, true);
    if (rc == 0 && s->n_runs == MERGE_RUNS_MAX)
        rc = merge_all(s);
    if (rc == 0)
        rc = start_flush(s);
    if (rc == 0)
        rc = take_flush(s, true);
    if (rc == 0)
        rc = merge_all(s);
    if (rc == 0)
        rc = store_note_window(s, true);
    if (rc == 0)
        hand_over_trash(s);
    return rc;
}
