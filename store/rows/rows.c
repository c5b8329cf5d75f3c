/* rows.c - when rows in memory may be changed in place or thrown out. A row is an item (item.c) in the area of its
 * space (area.c: table, totals, list of changes); what bounds memory and what freezes is common to all areas.
 *
 * An item knows the generation that last changed it, 0 when it is as SQLite had it:
 *     current       dirty: on the list of changes; changed in place
 *     frozen        being written by the flusher, which reads it without a lock; a change makes a new item in its place
 *     after merged  in a run, but not in SQLite: changed in place, and kept
 *     up to merged  clean: SQLite has the same; may be evicted
 * so starting and finishing a flush or a merge touch no item. A deleted row stays as a tombstone until SQLite has
 * forgotten it too.
 *
 * Invariants: a row that differs from SQLite is in memory, or since the start in a run, where `recall` finds it and
 * brings it into memory before anybody sees SQLite's. So whatever state of SQLite a read meets, before a flush or after
 * it, memory overrules it where it matters. And when there are as many live rows of a space in memory as it has
 * rows at all, a miss needs no SQLite: this holds for a store that fits its cache, and after FLUSHALL until the wipe is
 * committed. Failure: the first error is kept for rows_error(); totals then no longer mean anything and the store must
 * stop. */
#include "store/rows/rows_state.h"
#include "store/rows/schema.h"
#include "store/rows/state_file.h"
#include "store/rows/undo.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_EVICT_STEP 8    /* Buckets the clock hand passes with each insertion over the bound. */
#define ROWS_EVICT_BYTES 32  /* It passes one more bucket for so many bytes of the new row. */
#define ROWS_TRIM_STEP 1024  /* Buckets that it passes in rows_trim(). */
#define ROWS_SWEEP_STEP 4096 /* Buckets that rows_trim() sweeps for tombstones. */

static struct area *area_of(struct rows *r, const struct item *it)
{
    return &r->areas[it->change.row.space];
}

/* Has a dry run cleared the space? Its runs and its key index then belong to the hidden rows. */
static bool is_hidden(const struct rows *r, enum space space)
{
    return r->dry_run.hidden[space] != NULL;
}

static bool may_recall(const struct rows *r, enum space space)
{
    return r->recall != NULL && !is_hidden(r, space);
}

/* Why an item must stay; HELD_N: it may be evicted. */
static enum held held_as(const struct rows *r, const struct item *it)
{
    if (it->generation <= r->merged)
        return HELD_N;
    if (it->generation == r->generation)
        return HELD_CHANGED;
    if (it->generation == r->frozen)
        return HELD_FROZEN;
    return it->generation <= r->merging ? HELD_MERGING : HELD_IN_RUNS;
}

static void charge(struct rows *r, const struct item *it)
{
    struct area *a = area_of(r, it);
    enum held held = held_as(r, it);
    size_t bytes = item_bytes(it);
    a->bytes += bytes;
    r->bytes += bytes;
    if (held == HELD_N)
        return;
    a->held[held] += bytes;
    r->held[held] += bytes;
}

static void uncharge(struct rows *r, const struct item *it)
{
    struct area *a = area_of(r, it);
    enum held held = held_as(r, it);
    size_t bytes = item_bytes(it);
    a->bytes -= bytes;
    r->bytes -= bytes;
    if (held == HELD_N)
        return;
    a->held[held] -= bytes;
    r->held[held] -= bytes;
}

/* ---- the table's content ---- */

static bool item_clean(const struct rows *r, const struct item *it)
{
    return it->generation <= r->merged;
}

static bool item_frozen(const struct rows *r, const struct item *it)
{
    return r->frozen != 0 && it->generation == r->frozen;
}

static void link_item(struct rows *r, struct item *it)
{
    area_link(area_of(r, it), it, &r->trash);
    it->referenced = true;
    charge(r, it);
}

static struct item *find(const struct rows *r, const struct place *at)
{
    for (struct item *it = *bucket_of(&r->areas[at->space], at->hash); it != NULL; it = it->next) {
        const struct row *row = &it->change.row;
        if (row->key_hash == at->hash && row->key_len == at->len && memcmp(row->key, at->key, at->len) == 0)
            return it;
    }
    return NULL;
}

/* Put `it` where `old` is. A frozen item is still read by the flusher: it frees it afterwards. */
static void replace_item(struct rows *r, struct item *old, struct item *it)
{
    struct item **at = bucket_of(area_of(r, old), old->change.row.key_hash);
    while (*at != old)
        at = &(*at)->next;
    it->next = old->next;
    *at = it;
    it->referenced = true;
    uncharge(r, old);
    charge(r, it);
    if (item_frozen(r, old)) {
        struct trash one = {.items = old, .items_last = old};
        old->next = NULL;
        r->discarded_bytes += item_bytes(old);
        trash_join(&r->trash, &one);
    } else {
        item_free(old);
    }
}

static void mark_dirty(struct rows *r, struct item *it)
{
    if (it->generation == r->generation)
        return;
    struct area *a = area_of(r, it);
    uncharge(r, it);
    it->generation = r->generation;
    charge(r, it);
    struct change **list = &a->dirty.first[a->dirty.n++ % CHANGES_LISTS];
    it->change.next = *list;
    *list = &it->change;
}

/* Take a row out of the totals before a change, and back in after it. */
static void total_out(struct rows *r, const struct item *it)
{
    if (it == NULL || it->change.row.deleted)
        return;
    struct area *a = area_of(r, it);
    a->resident--;
    a->total.count--;
    a->total.expiring -= it->change.row.expire_ms != ROW_NO_EXPIRY;
    a->total.hash -= it->change.digest;
    for (const struct rows_meter *m = r->meters; m != NULL; m = m->next)
        m->row_changed(m->ctx, &it->change.row, false);
}

static void total_in(struct rows *r, const struct item *it)
{
    struct area *a = area_of(r, it);
    a->resident++;
    a->total.count++;
    a->total.expiring += it->change.row.expire_ms != ROW_NO_EXPIRY;
    a->total.hash += it->change.digest;
    for (const struct rows_meter *m = r->meters; m != NULL; m = m->next)
        m->row_changed(m->ctx, &it->change.row, true);
}

static void fail(struct rows *r, int rc)
{
    if (r->error == 0)
        r->error = rc;
}

/* ---- reading SQLite ---- */

static int begin_reads(struct rows *r)
{
    int rc = r->reading ? 0 : schema_run_prepared(r->begin);
    r->reading = rc == 0;
    return rc;
}

void rows_end_reads(struct rows *r)
{
    int rc = r->reading ? schema_run_prepared(r->end) : 0;
    r->reading = false;
    if (rc != 0)
        fail(r, rc);
}

/* Keep a row of SQLite, or (row NULL) the knowledge that there is none. */
static struct item *keep_read(struct rows *r, const struct row *row, const struct place *at)
{
    struct item *it = row == NULL ? item_new(at, ROWS_INLINE_MIN) : item_of(row);
    if (it == NULL)
        return NULL;
    if (row != NULL) {
        item_digest(it);
        r->areas[at->space].resident++;
    }
    link_item(r, it);
    return it;
}

static struct item *read_file(struct rows *r, const struct place *at)
{
    struct row row;
    struct item *it = NULL;
    sqlite3_stmt *get = NULL;
    int rc = begin_reads(r);
    if (rc == 0)
        rc = area_prepare_get(&r->areas[at->space], &get);
    if (rc != 0) {
        fail(r, rc);
        return NULL;
    }
    sqlite3_bind_int64(get, 1, (int64_t)at->hash);
    schema_bind_bytes(get, 2, at->key, at->len);
    rc = sqlite3_step(get);
    if (rc == SQLITE_ROW) {
        rc = schema_row_read(get, at->space, &row);
        if (rc == 0 && (it = keep_read(r, &row, at)) == NULL)
            rc = STORE_ENOMEM;
    } else if (rc == SQLITE_DONE) {
        it = keep_read(r, NULL, at);
        rc = 0; /* Without memory for a tombstone the next lookup reads again. */
    } else {
        rc = schema_err(rc);
    }
    sqlite3_reset(get);
    sqlite3_clear_bindings(get); /* The key was bound without a copy. */
    if (rc != 0)
        fail(r, rc);
    return it;
}

static struct item *read_file_watched(struct rows *r, const struct place *at)
{
    const struct rows_disk_watch *w = &r->disk_watch;
    if (w->before != NULL && !w->before(w->ctx)) {
        fail(r, ROWS_ESTOPPED);
        return NULL;
    }
    struct item *it = read_file(r, at);
    if (w->after != NULL)
        w->after(w->ctx, it != NULL ? item_bytes(it) : 0);
    return it;
}

void rows_watch_disk(struct rows *r, struct rows_disk_watch watch)
{
    r->disk_watch = watch;
}

/* Keep a row that a run had at the start, as it was changed since SQLite had it. */
static struct item *keep_recalled(struct rows *r, const struct change *c)
{
    struct item *it = item_of(&c->row);
    if (it == NULL) {
        fail(r, STORE_ENOMEM);
        return NULL;
    }
    it->generation = r->recalled;
    it->change.digest = c->digest;
    it->change.row.deleted = c->row.deleted;
    area_of(r, it)->resident += !c->row.deleted;
    link_item(r, it);
    return it;
}

/* A key that is not in memory: what runs have of it. */
static struct item *recall_item(struct rows *r, const struct place *at)
{
    const struct row key = {.space = (uint8_t)at->space, .key = at->key, .key_len = at->len, .key_hash = at->hash};
    const struct change *c = NULL;
    int rc = may_recall(r, at->space) ? recall_find(r->recall, &key, &c) : 0;
    if (rc != 0)
        fail(r, rc);
    return c == NULL ? NULL : keep_recalled(r, c);
}

static int recall_one(void *ctx, const struct change *c)
{
    struct rows *r = ctx;
    const struct place at = {c->row.space, c->row.key, c->row.key_len, c->row.key_hash};
    return find(r, &at) != NULL || keep_recalled(r, c) != NULL ? 0 : STORE_ENOMEM;
}

static int recall_range(void *ctx, enum space space, uint64_t from, uint64_t to)
{
    struct rows *r = ctx;
    return recall_each(r->recall, space, from, to, recall_one, r);
}

/* The item of a key, perhaps a tombstone; NULL when there is none, or on failure. Evicts nothing: the caller may hold
 * borrowed rows. */
static struct item *lookup(struct rows *r, const struct place *at)
{
    struct item *it = find(r, at);
    if (it != NULL)
        it->referenced = true;
    else
        it = recall_item(r, at);
    if (it == NULL && r->error == 0 && !all_resident(&r->areas[at->space]))
        it = read_file_watched(r, at);
    return it;
}

/* ---- eviction ---- */

static void evict_item(struct rows *r, struct item **at)
{
    struct item *it = *at;
    struct area *a = area_of(r, it);
    *at = it->next;
    a->items--;
    a->resident -= !it->change.row.deleted;
    uncharge(r, it);
    item_free(it);
}

/* The clock hand passes one bucket: what is clean and was not looked up since the last round goes. */
static void evict_bucket(struct rows *r, struct area *a, const struct item *keep)
{
    struct table *t = table_of(a, a->hand);
    struct item **at = &t->buckets[table_bucket(t, a->hand)];
    while (*at != NULL) {
        struct item *it = *at;
        if (it != keep && item_clean(r, it) && !it->referenced) {
            evict_item(r, at);
            continue;
        }
        it->referenced = false;
        at = &it->next;
    }
    a->hand = (a->hand + table_step(t, a->hand)) % ROWS_HASHES;
}

/* The hand goes round one area after the other, and rests while all that is there must stay. */
static void evict(struct rows *r, const struct item *keep, int buckets)
{
    while (r->bytes > r->bytes_max + r->extra_bytes && r->bytes > rows_dirty_bytes(r) + r->extra_bytes &&
           buckets-- > 0) {
        struct area *a = &r->areas[r->hand];
        if (a->items > 0)
            evict_bucket(r, a, keep);
        if (a->items == 0 || a->hand == 0)
            r->hand = (r->hand + 1) % SPACE_N;
    }
}

/* A large row must displace many small ones. */
static int evict_step(const struct item *added)
{
    return ROWS_EVICT_STEP + (added == NULL ? 0 : (int)(item_bytes(added) / ROWS_EVICT_BYTES));
}

/* Tombstones that SQLite no longer needs would otherwise fill the whole cache, however few rows there are. */
static void sweep_tombstones(struct rows *r, struct area *a, int buckets)
{
    while (a->sweep_left > 0 && r->extra_bytes == 0 && buckets-- > 0) {
        for (struct item **at = bucket_of(a, a->sweep_at); *at != NULL;) {
            if ((*at)->change.row.deleted && item_clean(r, *at))
                evict_item(r, at);
            else
                at = &(*at)->next;
        }
        uint64_t step = table_step(table_of(a, a->sweep_at), a->sweep_at);
        a->sweep_at = (a->sweep_at + step) % ROWS_HASHES;
        a->sweep_left -= step < a->sweep_left ? step : a->sweep_left;
    }
}

void rows_hold(struct rows *r, size_t bytes)
{
    r->extra_bytes += bytes;
}

/* The bytes may have been held in the rows that a snapshot has replaced. */
void rows_release_held(struct rows *r, size_t bytes)
{
    r->extra_bytes -= bytes < r->extra_bytes ? bytes : r->extra_bytes;
}

void rows_trim(struct rows *r)
{
    evict(r, NULL, ROWS_TRIM_STEP);
    for (size_t i = 0; i < SPACE_N; i++)
        sweep_tombstones(r, &r->areas[i], ROWS_SWEEP_STEP);
}

/* ---- the calls of rows.h ---- */

const struct row *rows_get_in(struct rows *r, enum space space, const void *key, size_t len)
{
    const struct place at = place_of(space, key, len);
    size_t items = r->areas[space].items;
    struct item *it = lookup(r, &at);
    if (r->areas[space].items != items)
        evict(r, it, evict_step(it));
    return it == NULL || it->change.row.deleted ? NULL : &it->change.row;
}

void rows_prefetch(const struct rows *r, enum space space, const struct bytes *keys, size_t n)
{
    uint64_t hashes[ROWS_PREFETCH_MAX];
    const struct item *items[ROWS_PREFETCH_MAX];
    assert(n <= ROWS_PREFETCH_MAX);
    for (size_t i = 0; i < n; i++) {
        hashes[i] = rows_hash_in(space, keys[i].base, keys[i].len);
        __builtin_prefetch(bucket_of(&r->areas[space], hashes[i]));
    }
    for (size_t i = 0; i < n; i++)
        if ((items[i] = *bucket_of(&r->areas[space], hashes[i])) != NULL)
            change_prefetch(&items[i]->change);
    for (size_t i = 0; i < n; i++)
        if (items[i] != NULL && items[i]->change.row.key_hash != hashes[i] && items[i]->next != NULL)
            change_prefetch(&items[i]->next->change);
}

/* An item in the table, ready to be changed, with a copy of the value. NULL: out of memory, nothing has changed. */
static struct item *item_to_write(struct rows *r, struct item *old, const struct place *at, const void *value,
                                  size_t value_len)
{
    bool in_place = old != NULL && !item_frozen(r, old);
    if (in_place && item_overwrite(old, value, value_len))
        return old;
    if (in_place && (old->generation == r->generation || value_len <= old->inline_cap)) {
        uncharge(r, old);
        bool done = item_assign(old, value, value_len);
        charge(r, old);
        return done ? old : NULL;
    }
    struct item *it = item_with(at, value, value_len);
    if (it != NULL && old != NULL)
        replace_item(r, old, it);
    else if (it != NULL)
        link_item(r, it);
    return it;
}

/* Finish a change of an item that total_out() no longer counts. */
static void settle(struct rows *r, struct item *it, uint64_t version, int64_t expire_ms, int64_t wall_ms)
{
    struct row *row = &it->change.row;
    row->version = version;
    row->expire_ms = expire_ms;
    row->wall_ms = expire_ms == ROW_NO_EXPIRY && row->space != SPACE_USERS ? 0 : wall_ms;
    it->change.row.deleted = false;
    item_digest(it);
    mark_dirty(r, it);
    total_in(r, it);
}

void rows_set_undo(struct rows *r, struct undo *u)
{
    r->undo = u;
}

const struct undo *rows_undo(const struct rows *r)
{
    return r->undo;
}

size_t rows_undo_bytes(const struct rows *r)
{
    return (r->undo != NULL ? r->undo->len : 0) + (r->dry_run.undo != NULL ? r->dry_run.undo->len : 0);
}

void rows_footprint_begin(struct rows *r, uint64_t revision, uint64_t entry_revision)
{
    r->footprint_since = revision;
    r->entry_since = entry_revision;
    r->footprint = 0;
}

void rows_footprint_add(struct rows *r, size_t bytes)
{
    r->footprint += bytes;
}

void rows_footprint_set(struct rows *r, size_t bytes)
{
    r->footprint = bytes;
}

size_t rows_footprint(const struct rows *r)
{
    return r->footprint;
}

/* A row counts once, at its latest size. A key's name counts for each change, because each makes a notification. */
static void count_footprint(struct rows *r, const struct place *at, const struct row *old, size_t value_len)
{
    bool is_counted = old != NULL && old->version > r->footprint_since;
    if (is_counted)
        r->footprint -= old->value_len < r->footprint ? old->value_len : r->footprint;
    if (!is_counted || space_has_keys(at->space))
        r->footprint += ROWS_FOOTPRINT_BYTES + at->len;
    r->footprint += value_len;
}

static void count_patch_footprint(struct rows *r, const struct row *old, size_t value_len)
{
    size_t counted = old->version > r->entry_since ? old->value_len : 0;
    r->footprint += ROWS_FOOTPRINT_BYTES + old->key_len + (value_len > counted ? value_len - counted : 0);
}

void rows_observe(struct rows *r, struct rows_observer *o)
{
    assert(o->rows == NULL);
    o->rows = r;
    o->next = r->observers;
    r->observers = o;
}

void rows_unobserve(struct rows_observer *o)
{
    if (o->rows == NULL)
        return;
    struct rows_observer **at = &o->rows->observers;
    while (*at != o)
        at = &(*at)->next;
    *at = o->next;
    o->rows = NULL;
}

void rows_add_meter(struct rows *r, struct rows_meter *m)
{
    m->next = r->meters;
    r->meters = m;
}

void rows_remove_meter(struct rows *r, struct rows_meter *m)
{
    struct rows_meter **at = &r->meters;
    while (*at != m)
        at = &(*at)->next;
    *at = m->next;
}

/* patch: NULL unless the change is one. */
static void note_change(struct rows *r, const struct place *at, const struct item *old, size_t value_len,
                        const struct row_patch *patch)
{
    bool lives = old != NULL && !old->change.row.deleted;
    if (lives && patch != NULL)
        count_patch_footprint(r, &old->change.row, value_len);
    else
        count_footprint(r, at, lives ? &old->change.row : NULL, value_len);
    if (r->undo != NULL)
        undo_note(r->undo, at->space, at->key, at->len, lives ? old : NULL, patch);
    if (r->dry_run.undo != NULL && !is_hidden(r, at->space))
        undo_note(r->dry_run.undo, at->space, at->key, at->len, lives ? old : NULL, patch);
    for (const struct rows_observer *o = r->observers; lives && o != NULL; o = o->next)
        if (o->space == at->space && o->changing != NULL)
            o->changing(o->ctx, &old->change.row);
}

static void note_creation(struct rows *r, const struct place *at)
{
    if (!is_hidden(r, at->space))
        key_indexes_add(&r->key_indexes, at);
    for (const struct rows_observer *o = r->observers; o != NULL; o = o->next)
        if (o->space == at->space && o->created != NULL)
            o->created(o->ctx, bytes_at(at->key, at->len));
}

void rows_put_in(struct rows *r, enum space space, const void *key, size_t len, uint8_t type, const void *value,
                 size_t value_len, uint64_t version, int64_t expire_ms, int64_t wall_ms)
{
    const struct place at = place_of(space, key, len);
    struct item *old = lookup(r, &at);
    if (r->error != 0)
        return; /* Nobody knows what the row was: the totals would go wrong. */
    note_change(r, &at, old, value_len, NULL);
    if (old == NULL || old->change.row.deleted)
        note_creation(r, &at);
    if (r->undo != NULL)
        r->undo->written += value_len;
    total_out(r, old);
    struct item *it = item_to_write(r, old, &at, value, value_len);
    if (it == NULL) {
        fail(r, STORE_ENOMEM);
        return;
    }
    item_set_type(it, type, version);
    settle(r, it, version, expire_ms, wall_ms);
    evict(r, NULL, evict_step(it));
}

/* A copy of a frozen item in its place, to be changed. */
static struct item *item_thawed(struct rows *r, struct item *old)
{
    struct item *it = item_copy(old);
    if (it != NULL)
        replace_item(r, old, it);
    return it;
}

void rows_set_expiry_in(struct rows *r, enum space space, const void *key, size_t len, uint64_t version,
                        int64_t expire_ms, int64_t wall_ms)
{
    const struct place at = place_of(space, key, len);
    struct item *it = lookup(r, &at);
    if (r->error != 0 || it == NULL || it->change.row.deleted)
        return;
    const struct row_patch nothing = {.len = it->change.row.value_len};
    note_change(r, &at, it, nothing.len, row_is_patchable(&it->change.row) ? &nothing : NULL);
    total_out(r, it);
    if (item_frozen(r, it))
        it = item_thawed(r, it);
    if (it == NULL) {
        fail(r, STORE_ENOMEM);
        return;
    }
    settle(r, it, version, expire_ms, wall_ms);
    evict(r, NULL, ROWS_EVICT_STEP);
}

static bool patch_item(struct rows *r, struct item *it, const struct row_patch *patch, uint64_t version)
{
    uncharge(r, it);
    bool done = item_patch(it, patch, version);
    charge(r, it);
    return done;
}

const struct row *rows_patch_in(struct rows *r, enum space space, const void *key, size_t len,
                                const struct row_patch *patch, uint64_t version, int64_t expire_ms, int64_t wall_ms)
{
    const struct place at = place_of(space, key, len);
    struct item *it = lookup(r, &at);
    if (r->error != 0)
        return NULL;
    assert(it != NULL);
    size_t bytes = r->bytes;
    note_change(r, &at, it, patch->len, patch);
    total_out(r, it);
    if (item_frozen(r, it))
        it = item_thawed(r, it);
    if (it == NULL || !patch_item(r, it, patch, version)) {
        fail(r, STORE_ENOMEM);
        return NULL;
    }
    settle(r, it, version, expire_ms, wall_ms);
    evict(r, NULL, r->bytes > bytes ? evict_step(it) : ROWS_EVICT_STEP);
    return &it->change.row;
}

bool rows_delete_in(struct rows *r, enum space space, const void *key, size_t len)
{
    const struct place at = place_of(space, key, len);
    struct item *it = lookup(r, &at);
    if (r->error != 0 || it == NULL || it->change.row.deleted)
        return false;
    note_change(r, &at, it, 0, NULL);
    if (!is_hidden(r, space))
        key_indexes_remove(&r->key_indexes, &at);
    total_out(r, it);
    it = item_to_write(r, it, &at, "", 0);
    if (it == NULL) {
        fail(r, STORE_ENOMEM);
        return true;
    }
    it->change.row.deleted = true;
    mark_dirty(r, it);
    evict(r, NULL, ROWS_EVICT_STEP);
    sweep_tombstones(r, &r->areas[space], ROWS_EVICT_STEP);
    return true;
}

void rows_clear_in(struct rows *r, enum space space)
{
    struct area *a = &r->areas[space];
    size_t bytes = a->bytes, held[HELD_N];
    if (r->dry_run.undo != NULL) {
        fail(r, rows_hide_area(r, space));
        return;
    }
    memcpy(held, a->held, sizeof held);
    if (!area_clear(a, &r->trash)) {
        fail(r, STORE_ENOMEM);
        return;
    }
    if (r->recall != NULL)
        recall_forget(r->recall, space);
    key_indexes_reset(&r->key_indexes, space);
    for (struct rows_observer *o = r->observers; o != NULL; o = o->next)
        if (o->space == space)
            rows_unobserve(o);
    for (const struct rows_meter *m = r->meters; m != NULL; m = m->next)
        m->space_cleared(m->ctx, space);
    r->view++;
    r->bytes -= bytes;
    for (size_t i = 0; i < HELD_N; i++) {
        r->held[i] -= held[i];
        r->discarded_bytes += held[i];
    }
}

void rows_walk_in(struct rows *r, enum space space, uint64_t from, bool (*each)(void *ctx, const struct row *row),
                  void *ctx)
{
    const struct walk_fetch fetch = {recall_range, r};
    int rc = area_walk(&r->areas[space], from, may_recall(r, space) ? &fetch : NULL, each, ctx);
    if (rc != 0)
        fail(r, rc);
}

void rows_walk_some(struct rows *r, enum space space, struct rows_filter filter,
                    bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    const struct walk_fetch fetch = {recall_range, r};
    int rc = area_walk_some(&r->areas[space], filter, may_recall(r, space) ? &fetch : NULL, each, ctx);
    if (rc != 0)
        fail(r, rc);
}

struct name_tree *rows_key_index(struct rows *r, enum space space)
{
    return is_hidden(r, space) ? NULL : key_indexes_names(&r->key_indexes, space);
}

bool rows_failed(const struct rows *r)
{
    return r->error != 0;
}

int rows_error(struct rows *r)
{
    int error = r->error;
    r->error = 0;
    return error;
}

struct rows_total rows_total(const struct rows *r, enum space space)
{
    return r->areas[space].total;
}

uint64_t rows_state_hash(const struct rows *r)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < SPACE_N; i++)
        hash += r->areas[i].total.hash;
    return hash;
}

uint64_t rows_all_keys(const struct rows *r)
{
    uint64_t n = 0;
    for (size_t i = 0; i < SPACE_N; i++)
        n += space_has_keys((enum space)i) ? r->areas[i].total.count : 0;
    return n;
}

uint64_t rows_all_expiring(const struct rows *r)
{
    uint64_t n = 0;
    for (size_t i = 0; i < SPACE_N; i++)
        n += r->areas[i].total.expiring;
    return n;
}

/* ---- loading rows ---- */

/* Where SQLite has yet to be emptied, or to get a table, it cannot be asked: there all rows come into memory. */
static int recall_all(struct rows *r, struct recall *k, enum space space)
{
    bool has_table = false;
    int rc = schema_has(r->areas[space].db, space, &has_table);
    if (rc != 0 || (has_table && !recall_wipes(k, space)))
        return rc;
    rows_clear_in(r, space);
    return r->error != 0 ? rows_error(r) : recall_each(k, space, 0, ROWS_HASHES, recall_one, r);
}

int rows_recall(struct rows *r, struct recall *k, const struct rows_total totals[SPACE_N])
{
    int rc = 0;
    r->recalled = r->generation++;
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = recall_all(r, k, (enum space)i);
    for (size_t i = 0; i < SPACE_N; i++) {
        r->areas[i].total = totals[i];
        r->areas[i].dirty = (struct changes){0};
        key_indexes_reset(&r->key_indexes, (enum space)i);
    }
    r->recall = k;
    return rc;
}

bool rows_recalls(const struct rows *r)
{
    return r->recall != NULL;
}

uint64_t rows_view(const struct rows *r)
{
    return r->view;
}

bool rows_all_read(const struct rows *r, enum space space)
{
    return all_resident(&r->areas[space]);
}

/* Looked up by nobody yet, they are the first to go. */
static bool add_read(struct rows *r, struct item *it)
{
    const struct row *row = &it->change.row;
    const struct place at = {row->space, row->key, row->key_len, row->key_hash};
    if (all_resident(&r->areas[at.space]) || find(r, &at) != NULL || recall_item(r, &at) != NULL)
        return false;
    r->areas[at.space].resident++;
    link_item(r, it);
    it->referenced = false;
    return true;
}

void rows_add_read(struct rows *r, struct item *items, bool sound, struct trash *unused)
{
    for (struct item *it = items, *next; it != NULL; it = next) {
        next = it->next;
        if (sound && add_read(r, it))
            continue;
        struct trash one = {.items = it, .items_last = it};
        it->next = NULL;
        trash_join(unused, &one);
    }
}

bool rows_build_key_index(struct rows *r, size_t n)
{
    const struct walk_fetch fetch = {recall_range, r};
    return key_indexes_build(&r->key_indexes, r->recall == NULL ? NULL : &fetch, n);
}

bool rows_advance_key_index(struct rows *r, enum space space, size_t n)
{
    const struct walk_fetch fetch = {recall_range, r};
    return key_indexes_advance(&r->key_indexes, space, r->recall == NULL ? NULL : &fetch, n);
}

struct key_index_status rows_key_index_status(const struct rows *r)
{
    struct key_index_status status = {.bytes = r->key_indexes.bytes};
    for (size_t i = 0; i < SPACE_N; i++)
        if (space_has_keys((enum space)i) && r->key_indexes.of[i].state > status.state)
            status.state = r->key_indexes.of[i].state;
    return status;
}

size_t rows_dirty_bytes(const struct rows *r)
{
    size_t bytes = 0;
    for (size_t i = 0; i < HELD_N; i++)
        bytes += r->held[i];
    return bytes;
}
