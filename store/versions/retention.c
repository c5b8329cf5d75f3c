/* retention.c - the timer of a head may be early, because a write sets it without reading the oldest versions. The
 * sweep's row holds the u8 database, the u8 length of the prefix, the prefix, and the next key. */
#include "store/versions/retention.h"
#include "store/context/version_notes.h"
#include "store/records/job_time.h"

#define NOTES_KEPT_BYTES_MAX (64u << 10)
#define SWEEP_WORK_MAX (5000 * WORK_A_US)

static const uint8_t sweep_key[] = {[VERSION_ROW_KIND_AT] = VERSION_ROW_SWEEP};

/* ---- Adding ---- */

static void append_and_store(struct key_history *h, const struct version_rule *rule, const struct version *version)
{
    key_history_append(h, version);
    key_history_limit(h, rule->last);
    if (h->timer_ms == ROW_NO_EXPIRY && (key_history_count(h) > 1 || version->type == VALUE_NIL))
        h->timer_ms = jobs_after_ms(h->f, rule->for_ms);
    key_history_store(h);
}

/* The cluster's time can step back, but the versions of a key are searched by their times. */
void versions_add(struct key_history *h, const struct version_rule *rule, struct version version)
{
    int64_t now_ms = jobs_time_ms(h->f), newest_ms = (int64_t)h->recent.fields[LOG_NEWEST_MS];
    version.at.time_ms = now_ms > newest_ms ? now_ms : newest_ms;
    append_and_store(h, rule, &version);
}

struct version versions_baseline(struct family *f, const struct version_rule *rule, struct version present)
{
    int64_t age_ms = present.ttl_ms == 0 ? 0 : jobs_time_ms(f) - rule->since.time_ms;
    present.at = rule->since; /* Not the key's own revision: SWAPDB may have brought the key here after that. */
    present.event = bytes_of_text("existed");
    if (age_ms > 0 && present.ttl_ms < INT64_MAX - age_ms)
        present.ttl_ms += age_ms;
    return present;
}

static void record(struct family *f, struct version_note *note)
{
    struct key_history h;
    const struct version_rule *rule = version_rule_of(f, note->key);
    bool has_versions = key_history_open(f, note->key, &h);
    if (note->is_baseline) {
        const struct version baseline = versions_baseline(f, rule, note->version);
        if (!has_versions)
            append_and_store(&h, rule, &baseline);
        return;
    }
    note->version.flags |= has_versions ? 0 : VERSION_IS_FIRST;
    note->version.flags |= h.recent.fields[LOG_CLIENT_REVISION] > f->command_revision ? VERSION_CONTINUES : 0;
    versions_add(&h, rule, note->version);
}

void versions_record(struct family *f)
{
    struct version_note note;
    struct buf *notes = &f->versions->notes;
    unsigned own = f->database;
    for (size_t at = 0; !f->out->failed && version_notes_next(f->versions, &at, &note);) {
        family_enter(f, note.database);
        record(f, &note);
    }
    family_enter(f, own);
    notes->len = 0;
    if (notes->failed || notes->cap > NOTES_KEPT_BYTES_MAX)
        buf_release(notes);
}

/* ---- Removing ---- */

void versions_move_since(struct family *f, struct version_rule rule, struct version_moment to)
{
    if (version_moment_advance(&rule.since, to))
        version_rules_put(f, &rule);
}

/* A version expires for_ms after it was replaced. A deletion that was not replaced expires for_ms after it happened.
 * A repeat replaces only an earlier repeat, so the version that made a change stays as long as its value. */
static void expire_versions(struct key_history *h, const struct version_rule *rule)
{
    struct version v;
    int64_t oldest_ms = jobs_time_ms(h->f) - rule->for_ms;
    uint64_t n_old = key_history_count_until(h, TARGET_TIME, oldest_ms);
    while (n_old > 2 && key_history_drop_repeat(h, n_old - 1))
        n_old--;
    uint64_t n_kept = n_old > 1 && key_history_is_repeat(h, n_old - 1) ? 2 : 1;
    key_history_trim(h, n_old > n_kept ? n_old - n_kept : 0);
    bool is_current = key_history_count(h) == n_kept;
    h->timer_ms = ROW_NO_EXPIRY;
    if (!key_history_at(h, is_current ? n_kept - 1 : n_kept, &v) || (is_current && v.type != VALUE_NIL))
        return;
    if (v.at.time_ms > oldest_ms) {
        h->timer_ms = job_time_timer_ms(h->f, v.at.time_ms + rule->for_ms);
        return;
    }
    key_history_trim(h, 1);
    versions_move_since(h->f, *rule, v.at);
}

void versions_apply_rule(struct key_history *h)
{
    const struct version_rule *rule = version_rule_of(h->f, h->key);
    key_history_limit(h, rule == NULL ? 0 : rule->last);
    if (key_history_count(h) > 0)
        expire_versions(h, rule);
    key_history_store(h);
}

/* ---- Sweeps ---- */

static const struct row *sweep_row(struct family *f)
{
    return rows_get_in(f->rows, SPACE_JOBS, sweep_key, sizeof sweep_key);
}

bool versions_are_being_swept(struct family *f)
{
    return sweep_row(f) != NULL;
}

/* Visits the next key, and puts the least key after it into the sweep's value. False: there is none. */
static bool sweep_one(struct family *f, struct buf *sweep)
{
    struct history_walk walk;
    struct key_history h;
    struct bytes key, prefix = bytes_at(sweep->base + 2, sweep->base[1]);
    size_t from_at = 2 + prefix.len;
    history_walk_begin(f, prefix, bytes_at(sweep->base + from_at, sweep->len - from_at), &walk);
    bool is_found = history_walk_next(&walk, &key) && key_history_open(f, key, &h);
    if (is_found) {
        versions_apply_rule(&h);
        sweep->len = from_at;
        buf_append(sweep, key.base, key.len);
        buf_append(sweep, "", 1);
    }
    history_walk_end(&walk);
    return is_found;
}

static void continue_sweep(struct family *f, struct buf *sweep)
{
    const struct bytes name = bytes_at(sweep_key, sizeof sweep_key);
    uint64_t before = f->work.done;
    bool has_more = true;
    while (has_more && !sweep->failed && f->work.done - before < SWEEP_WORK_MAX)
        has_more = sweep_one(f, sweep);
    const struct row *row = sweep_row(f);
    if (has_more)
        family_put_in(f, SPACE_JOBS, name, row, VALUE_RAW, buf_bytes(sweep),
                      (struct expiry){.ms = jobs_after_ms(f, 0)});
    else if (row != NULL)
        family_delete_in(f, SPACE_JOBS, name, row);
    f->out->failed |= sweep->failed;
    buf_release(sweep);
}

void versions_begin_sweep(struct family *f, struct bytes prefix)
{
    struct buf sweep = {0};
    buf_append(&sweep, (uint8_t[]){(uint8_t)f->database, (uint8_t)prefix.len}, 2);
    buf_append(&sweep, prefix.base, prefix.len);
    continue_sweep(f, &sweep);
}

void versions_timer(struct family *f, struct bytes row_key)
{
    struct key_history h;
    unsigned own = f->database;
    if (row_key.base[VERSION_ROW_KIND_AT] == VERSION_ROW_SWEEP) {
        struct buf sweep = {0};
        const struct row *row = sweep_row(f);
        family_enter(f, row->value[0]);
        buf_append(&sweep, row->value, row->value_len);
        continue_sweep(f, &sweep);
    } else {
        const uint8_t *database = row_key.base + VERSION_ROW_KIND_AT + 1;
        family_enter(f, *database);
        key_history_open(f, bytes_at(database + 1, row_key.len - VERSION_ROW_KIND_AT - 2), &h);
        versions_apply_rule(&h);
    }
    family_enter(f, own);
}
