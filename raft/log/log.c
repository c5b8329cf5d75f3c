/* log.c - the log as its users see it: memory first, disk behind it.
 *
 *   log_append --> cache, terms       log_get, log_read <-- cache, else the files
 *        `--> pump --> group (worker: write, sync) --> wrote --> on_durable
 *
 * What is still to be written is a range: next_write to the last index. A truncation moves next_write back, so what
 * was never written is never written. Files are turned and reset by the group that needs it.
 * Invariants: durable < next_write <= last + 1 (durable is 0 while a reset is under way); what is not durable or not
 * applied is in the cache; the first record of a file has index base + 1, hence a turn when it would not.
 * Failure: the first failed write or sync sets `failed`; nothing is written after that, memory goes on working. */
#include "raft/log/log_internal.h"
#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define ROOMY_BYTES (UINT64_C(8) << 30)
#define CACHE_MARGIN_PART 64 /* Of memory_bytes: lets a new leader send the last entries without reading the disk. */
#define WATERMARK_SYNC_MS 1000

#define log_of_group_job(j) ((struct log *)((char *)(j) - offsetof(struct log, group.job)))
#define log_of_watermark_job(j) ((struct log *)((char *)(j) - offsetof(struct log, watermark_sync.job)))
#define log_of_spares(s) ((struct log *)((char *)(s) - offsetof(struct log, spares)))

/* ---- Closing ---- */

void log_destroy(struct log *l)
{
    group_commit_clear(&l->group);
    if (l->group.file != NULL)
        l->io->ops->close(l->group.file);
    reader_release(&l->reader);
    spares_release(&l->spares);
    cache_release(&l->cache);
    terms_release(&l->terms);
    segments_release(&l->segments);
    meta_close(&l->meta);
    watermark_close(&l->watermark);
    free(l);
}

/* `end` is where a segment's records end: where do its entries? A mark behind them may be lost without harm. */
static uint64_t entries_end(const struct log *l, uint64_t end)
{
    return l->marked && end > SEGMENT_HEADER_BYTES ? end - record_bytes(0) : end;
}

/* Leave a mark that everything is synced, so that damage to the last group can be told from a torn tail. Where the
 * segment is full it becomes a little longer. The sector that holds both may be lost, so the other file tells it,
 * too. If a write fails, the next startup finds the log as after a crash, which loses nothing. */
static void mark_end(struct log *l)
{
    if (l->failed)
        return;
    struct meta_state state = meta_update_newest(l);
    state.segment = l->group.number;
    state.synced = entries_end(l, l->group.offset);
    if (!l->marked)
        group_commit_mark(&l->group, l->terms.last);
    if (state.synced != l->meta.state.synced || state.segment != l->meta.state.segment || meta_update_is_pending(l))
        (void)meta_store(&l->meta, &state);
    (void)watermark_sync(&l->watermark);
}

static void rewrite_unapplied(struct log *l);

void log_close_when_idle(struct log *l)
{
    if (l->writing || l->meta_update.is_running || l->commit_note.is_running || l->watermark_sync.is_running ||
        l->spares.state != SPARES_IDLE)
        return;
    if (l->has_truncated_file)
        rewrite_unapplied(l);
    mark_end(l);
    log_destroy(l);
}

void log_close(struct log *l)
{
    if (l == NULL)
        return;
    assert(!l->closing);
    l->closing = true;
    spares_close(&l->spares);
    if (l->again_ms != 0) { /* Nobody was told that it is there. */
        l->writing = false;
        l->failed = true;
    }
    log_close_when_idle(l);
}

/* ---- Failing ---- */

void log_fail(struct log *l, const char *why)
{
    if (l->failed)
        return;
    l->failed = true;
    l->options.on_failed(l->options.ctx, why);
}

/* ---- Writing: filling a group ---- */

static const struct log_entry *next_entry(const struct log *l)
{
    const struct log_entry *e = cache_get(&l->cache, l->next_write);
    assert(e != NULL);
    return e;
}

static bool must_turn(struct log *l)
{
    const struct segment *s = segments_last(&l->segments);
    if (l->group.offset + record_bytes(next_entry(l)->len) > l->capacity)
        return true;
    if (l->next_write <= s->base_index || (l->last_recorded == 0 && l->next_write != s->base_index + 1))
        return true;
    /* A prepared segment is faster to write, and needs no more space. A small disk may never fit a second spare. */
    return !s->prepared && l->spares.n_ready > 0 && (spares_full(&l->spares) || l->space.low);
}

/* Let the group begin a new file whose first record may be as large as `need`. */
void log_plan_turn(struct log *l, uint64_t need)
{
    struct group_commit *g = &l->group;
    uint64_t base = l->next_write - 1, spare = 0;
    g->turn = true;
    g->turned = false;
    g->spare[0] = '\0';
    l->capacity = l->options.segment_bytes;
    if (SEGMENT_HEADER_BYTES + need > l->capacity)
        l->capacity = SEGMENT_HEADER_BYTES + need;
    else if (spares_take(&l->spares, &spare))
        spare_name(g->spare, spare);
    g->allocate_bytes = l->capacity;
    g->header = (struct segment_header){.number = g->number + 1,
                                        .node_id = l->options.node_id,
                                        .base_index = base,
                                        .base_term = terms_at(&l->terms, base),
                                        .previous_end = g->offset,
                                        .previous_crc = g->chain,
                                        .anew = l->reset_pending,
                                        .prepared = g->spare[0] != '\0'};
    memcpy(g->header.cluster_id, l->options.cluster_id, LOG_CLUSTER_ID_BYTES);
}

static void plan_entries(struct log *l)
{
    struct group_commit *g = &l->group;
    uint64_t at = g->turn ? SEGMENT_HEADER_BYTES : g->offset;
    uint64_t start = at;
    g->first_index = l->next_write;
    while (l->next_write <= l->terms.last && g->n < GROUP_ENTRIES_MAX) {
        const struct log_entry *e = next_entry(l);
        uint64_t end = at + record_bytes(e->len);
        if (end > l->capacity || (g->n > 0 && end - start > GROUP_BYTES_MAX))
            break;
        group_commit_add(g, e);
        at = end;
        l->next_write++;
    }
    l->still_valid = l->next_write - 1;
}

static void write_group(struct io_job *job)
{
    group_commit_run(&log_of_group_job(job)->group);
}

static void wrote(struct io_job *job);

static void submit_group(struct log *l)
{
    assert(l->writing);
    l->group.job = (struct io_job){.run = write_group, .done = wrote};
    l->io->ops->submit(l->io, IO_LANE_LOG, &l->group.job);
}

/* Start the next group if there is something to write and none is under way. */
void log_pump(struct log *l)
{
    struct group_commit *g = &l->group;
    if (l->writing || l->failed || l->closing || (!l->reset_pending && l->next_write > l->terms.last))
        return;
    if (meta_update_is_pending(l))
        return;
    g->turn = false;
    g->ran = false;
    if (l->reset_pending) {
        log_plan_turn(l, 0);
        l->stale_reset = false;
    } else {
        if (must_turn(l))
            log_plan_turn(l, record_bytes(next_entry(l)->len));
        plan_entries(l);
        assert(g->n > 0);
    }
    l->reset_pending = false;
    l->writing = true;
    submit_group(l);
    spares_pump(&l->spares); /* A turn may have taken one. */
}

/* ---- Writing: taking the result ---- */

static int remove_segments(struct log *l, size_t n)
{
    int rc = spares_reserve(&l->spares, n);
    if (rc != 0)
        return rc;
    for (size_t i = 0; i < n; i++)
        spares_remove(&l->spares, l->segments.list[i].number, l->segments.list[i].prepared);
    segments_drop(&l->segments, n);
    if (l->reader.file != NULL && segments_find(&l->segments, l->reader.number) == NULL)
        reader_close(&l->reader);
    return 0;
}

int log_took_turn(struct log *l)
{
    const struct segment_header *h = &l->group.header;
    struct segment s = {.number = h->number,
                        .base_index = h->base_index,
                        .base_term = h->base_term,
                        .end = SEGMENT_HEADER_BYTES,
                        .prepared = h->prepared};
    l->last_recorded = 0;
    l->marked = false;
    int rc = segments_add(&l->segments, &s);
    if (rc == 0 && h->anew)
        rc = remove_segments(l, l->segments.n - 1);
    return rc;
}

static int took_entries(struct log *l)
{
    const struct group_commit *g = &l->group;
    struct segment *s = segments_last(&l->segments);
    uint64_t at = s->end;
    int rc = 0;
    for (size_t i = 0; i < g->n && rc == 0; i++) {
        uint64_t index = g->first_index + i;
        bool jump = l->last_recorded == 0 || index != l->last_recorded + 1;
        if (index <= l->still_valid)
            rc = segments_note(&l->segments, index, g->number, at, jump);
        at += record_bytes(g->entries[i].len);
        l->last_recorded = index;
    }
    s->end = g->offset;
    l->marked = l->marked && g->n == 0;
    return rc;
}

static void count_sync(struct log *l)
{
    if (l->group.n == 0)
        return;
    uint64_t us = l->group.sync_us;
    l->sync_us[l->sync_count++ % SYNC_TIMES] = us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
    histogram_record(&l->sync_times, us);
}

/* Drops cached entries up to index, but only durable and applied ones, until the cache has at most these bytes. */
static void evict_to(struct log *l, uint64_t index, size_t bytes)
{
    uint64_t last = l->applied < l->durable ? l->applied : l->durable;
    while (l->cache.bytes > bytes && l->cache.first < l->cache.next && l->cache.first <= last &&
           l->cache.first <= index)
        cache_drop_below(&l->cache, l->cache.first + 1);
}

static void evict(struct log *l)
{
    evict_to(l, UINT64_MAX, l->options.memory_bytes);
}

/* What of the group became durable and is still in the log; 0: nothing. */
static uint64_t newly_durable(const struct log *l)
{
    const struct group_commit *g = &l->group;
    if (g->n == 0)
        return l->stale_reset ? 0 : g->header.base_index;
    return l->still_valid >= g->first_index ? l->still_valid : 0;
}

static void note_durable(struct log *l, uint64_t index)
{
    assert(index > l->durable);
    assert(index < l->next_write);
    l->durable = index;
    l->durable_at[l->n_durable_at % SYNC_TIMES].index = index;
    l->durable_at[l->n_durable_at++ % SYNC_TIMES].us = l->group.synced_us;
}

/* The group that was under way when the log was closed. */
static void wrote_last(struct log *l)
{
    l->failed |= !l->group.ran || l->group.rc != 0;
    l->marked = false;
    log_close_when_idle(l);
}

static int take_result(struct log *l)
{
    int rc = l->group.turn ? log_took_turn(l) : 0;
    if (rc == 0)
        rc = took_entries(l);
    count_sync(l);
    group_commit_clear(&l->group);
    return rc;
}

/* The next startup then finds an intact file that continues the state, and moves the earlier files aside. In case this
 * does not finish, the loss is recorded first, as in repair.c. Blocking. */
static void rewrite_unapplied(struct log *l)
{
    struct meta_state state = meta_update_newest(l);
    uint64_t first = l->applied >= l->cache.first ? l->applied + 1 : l->cache.first;
    if (l->failed || l->durable == 0 || first > l->terms.last)
        return;
    state.term++;
    state.vote = 0;
    state.lost = log_id_max(state.lost, (struct log_id){terms_at(&l->terms, l->terms.last), l->terms.last});
    l->failed = meta_store(&l->meta, &state) != 0;
    l->meta_update.is_needed = false;
    group_commit_clear(&l->group);
    for (l->next_write = first; !l->failed && l->next_write <= l->terms.last;) {
        l->group.turn = false;
        if (l->next_write == first || must_turn(l))
            log_plan_turn(l, record_bytes(next_entry(l)->len));
        segments_truncate(&l->segments, l->next_write);
        plan_entries(l);
        group_commit_run(&l->group);
        l->failed = l->group.rc != 0 || take_result(l) != 0;
    }
}

void log_note_truncated_file(struct log *l)
{
    l->has_truncated_file = true;
}

/* A later truncation may take the log below the lost entry again, which is then no loss. */
static int forget_repaired_loss(struct log *l)
{
    struct meta_state state = meta_update_newest(l);
    struct log_id lost = state.lost;
    if (lost.term == 0 || log_id_before((struct log_id){terms_at(&l->terms, l->durable), l->durable}, lost))
        return 0;
    state.lost = (struct log_id){0};
    return meta_update_begin(l, state);
}

static void wrote(struct io_job *job)
{
    struct log *l = log_of_group_job(job);
    assert(l->writing);
    l->waits_for_space = l->group.ran && l->group.rc == LOG_ENOSPC && !l->closing;
    if (l->waits_for_space) { /* To those who wait it is a slow disk. */
        l->again_ms = l->io->ops->now_ms(l->io) + LOG_FULL_AGAIN_MS;
        spares_give(&l->spares, 0); /* The group cannot move to a spare, but can use its space. */
        return;
    }
    l->writing = false;
    if (l->closing) {
        wrote_last(l);
        return;
    }
    uint64_t durable = newly_durable(l);
    bool written = l->group.rc == 0;
    if (!written || take_result(l) != 0) {
        log_fail(l, written ? "out of memory" : l->group.why);
        return;
    }
    if (durable > 0)
        note_durable(l, durable);
    l->watermark_sync.is_needed = true;
    if (!l->failed && forget_repaired_loss(l) != 0) {
        l->options.on_failed(l->options.ctx, io_error());
        return;
    }
    evict(l);
    uint64_t term = terms_at(&l->terms, durable);
    log_pump(l); /* First: the disk need not wait for what the owner does with the news. */
    spares_pump(&l->spares);
    if (durable > 0)
        l->options.on_durable(l->options.ctx, durable, term);
}

static void sync_watermark(struct io_job *job)
{
    struct log *l = log_of_watermark_job(job);
    if (watermark_sync(&l->watermark) != 0)
        log_explain(LOG_EIO, l->watermark_sync.error, "the file " WATERMARK_NAME);
}

static void synced_watermark(struct io_job *job)
{
    struct log *l = log_of_watermark_job(job);
    l->watermark_sync.is_running = false;
    if (l->closing)
        log_close_when_idle(l);
    else if (l->watermark_sync.error[0] != '\0')
        log_fail(l, l->watermark_sync.error);
}

static void poll_watermark(struct log *l)
{
    uint64_t now_ms = l->io->ops->now_ms(l->io);
    if (l->failed || !l->watermark_sync.is_needed || l->watermark_sync.is_running || now_ms < l->watermark_sync.next_ms)
        return;
    l->watermark_sync.is_needed = false;
    l->watermark_sync.is_running = true;
    l->watermark_sync.next_ms = now_ms + WATERMARK_SYNC_MS;
    l->watermark_sync.job = (struct io_job){.run = sync_watermark, .done = synced_watermark};
    l->io->ops->submit(l->io, IO_LANE_SPARE, &l->watermark_sync.job);
}

void log_poll(struct log *l)
{
    poll_watermark(l);
    meta_update_poll(l);
    commit_note_poll(l);
    if (!l->failed)
        spares_shed(&l->spares);
    if (l->again_ms == 0 || l->io->ops->now_ms(l->io) < l->again_ms)
        return;
    l->again_ms = 0;
    submit_group(l);
}

void log_spares_changed(struct spares *s)
{
    struct log *l = log_of_spares(s);
    if (l->closing)
        log_close_when_idle(l);
}

void log_note_synced(struct log *l, struct meta_state *ret)
{
    ret->segment = segments_last(&l->segments)->number;
    ret->synced = entries_end(l, segments_last(&l->segments)->end);
}

/* ---- Changing ---- */

/* What a group under way writes from index on is no longer wanted. */
static void truncate_from(struct log *l, uint64_t index)
{
    cache_truncate(&l->cache, index);
    terms_truncate(&l->terms, index);
    segments_truncate(&l->segments, index);
    l->read_offset = 0; /* Another record may come to be where reading stopped. */
    if (l->next_write > index)
        l->next_write = index;
    if (l->durable >= index)
        l->durable = index - 1;
    if (l->still_valid >= index)
        l->still_valid = index - 1;
}

int log_append(struct log *l, uint64_t index, const struct log_entry *entries, size_t n)
{
    assert(index >= log_first(l) && index <= l->terms.last + 1);
    if (cache_reserve(&l->cache, n) != 0 || terms_reserve(&l->terms, n) != 0)
        return LOG_ENOMEM;
    if (index <= l->terms.last)
        truncate_from(l, index);
    for (size_t i = 0; i < n; i++) {
        assert(entries[i].term > 0 && entries[i].len <= LOG_ENTRY_BYTES_MAX);
        cache_push(&l->cache, &entries[i]);
        terms_push(&l->terms, entries[i].term);
    }
    log_pump(l);
    return 0;
}

void log_applied(struct log *l, uint64_t index)
{
    if (index > l->applied)
        l->applied = index;
    evict(l);
}

void log_uncache(struct log *l, uint64_t index)
{
    evict_to(l, index, l->options.memory_bytes / CACHE_MARGIN_PART);
}

bool log_pins_more_than(struct log *l, size_t bytes)
{
    assert(bytes >= l->options.memory_bytes);
    evict(l);
    return l->cache.bytes > bytes;
}

void log_cut(struct log *l, uint64_t index)
{
    if (l->durable == 0)
        return; /* Nothing is on disk, or a reset is on its way there: the files are those from before it. */
    if (index > l->durable) /* What is not yet on disk may still need the file before it. */
        index = l->durable;
    size_t n = segments_below(&l->segments, index);
    if (n == 0 || remove_segments(l, n) != 0)
        return; /* Out of memory: they go with the next cut. */
    uint64_t base = l->segments.list[0].base_index;
    terms_cut(&l->terms, base);
    cache_drop_below(&l->cache, base + 1);
    spares_pump(&l->spares);
}

int log_reset(struct log *l, uint64_t index, uint64_t term)
{
    cache_reset(&l->cache, index + 1);
    terms_reset(&l->terms, index, term);
    segments_truncate(&l->segments, 0);
    l->read_offset = 0;
    l->next_write = index + 1;
    l->durable = 0;
    l->still_valid = 0;
    l->stale_reset = true;
    l->reset_pending = true;
    log_pump(l);
    return 0;
}

/* ---- Asking ---- */

const char *log_damage(const struct log *l)
{
    return l->damage;
}

const char *log_read_error(const struct log *l)
{
    return l->reader.read_error;
}

struct log_id log_lost(const struct log *l)
{
    struct log_id last = {terms_at(&l->terms, l->terms.last), l->terms.last};
    return log_id_before(last, l->meta.state.lost) ? l->meta.state.lost : (struct log_id){0};
}

uint64_t log_start(const struct log *l)
{
    return l->meta.state.start;
}

uint16_t log_lot(const struct log *l)
{
    return l->lot;
}

uint64_t log_incarnation(const struct log *l)
{
    return l->meta.state.incarnation;
}

uint64_t log_first(const struct log *l)
{
    return l->terms.runs[0].first + 1;
}

uint64_t log_last(const struct log *l)
{
    return l->terms.last;
}

uint64_t log_durable(const struct log *l)
{
    return l->durable;
}

uint64_t log_term_at(const struct log *l, uint64_t index)
{
    return terms_at(&l->terms, index);
}

uint64_t log_disk_bytes(const struct log *l)
{
    return segments_bytes(&l->segments);
}

uint64_t log_sync_count(const struct log *l)
{
    return l->sync_count;
}

const struct histogram *log_sync_times(const struct log *l)
{
    return &l->sync_times;
}

static int by_size(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

uint64_t log_durable_us(const struct log *l, uint64_t index)
{
    uint64_t us = 0, n = l->n_durable_at < SYNC_TIMES ? l->n_durable_at : SYNC_TIMES;
    for (uint64_t back = 1; back <= n; back++) {
        uint64_t at = (l->n_durable_at - back) % SYNC_TIMES;
        if (l->durable_at[at].index < index)
            break;
        us = l->durable_at[at].us;
    }
    return us;
}

uint64_t log_sync_us_median(const struct log *l)
{
    size_t n = l->sync_count < SYNC_TIMES ? (size_t)l->sync_count : SYNC_TIMES;
    uint32_t sorted[SYNC_TIMES];
    if (n == 0)
        return 0;
    memcpy(sorted, l->sync_us, n * sizeof *sorted);
    qsort(sorted, n, sizeof *sorted, by_size);
    return sorted[n / 2];
}

void log_set_claim(struct log *l, uint64_t bytes)
{
    l->space.claim_bytes = bytes;
}

bool log_waits_for_space(const struct log *l)
{
    return l->waits_for_space;
}

bool log_has_reserve(struct log *l)
{
    bool low = space_is_low(&l->space);
    /* One that was given up is not made of what it was given up for. */
    l->spares.held_back = low || (l->spares.held_back && !space_has_beyond(&l->space, 2 * l->options.segment_bytes));
    l->spares.all_fit = space_has_beyond(&l->space, l->spares.keep * l->options.segment_bytes);
    l->spares.is_roomy = log_free_bytes(l) != UINT64_MAX && space_has_beyond(&l->space, ROOMY_BYTES);
    if (!l->spares.is_roomy && l->spares.n_ready > l->spares.keep)
        log_make_room(l);
    if (!l->failed)
        spares_pump(&l->spares);
    /* A failed spare can reveal a file system's quota. It says nothing if a large spare just does not fit any more. */
    bool has_prepared = l->spares.n_ready > 0 || segments_last(&l->segments)->prepared;
    bool has_no_room_for_spare =
        l->spares.held_back || (has_prepared && !space_has_beyond(&l->space, l->options.segment_bytes));
    return !low && (!l->spares.failed || has_no_room_for_spare);
}

bool log_make_room(struct log *l)
{
    struct spares *s = &l->spares;
    return !l->failed && !l->closing && spares_give(s, s->n_ready > s->keep ? s->keep : spares_least(s));
}

uint64_t log_keep_bytes_max(const struct log *l)
{
    unsigned least = spares_least(&l->spares);
    return l->space.low && l->spares.n_ready <= least ? least * l->options.segment_bytes / 4 : UINT64_MAX;
}

uint64_t log_free_bytes(const struct log *l)
{
    return l->space.asked_ms != 0 ? l->space.bytes : UINT64_MAX;
}

const struct log_entry *log_get(const struct log *l, uint64_t index)
{
    return cache_get(&l->cache, index);
}
