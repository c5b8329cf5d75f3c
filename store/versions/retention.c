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
        h->timer_ms = jobs_after_ms(h->cx, rule->for_ms);
    key_history_store(h);
}

bool versions_open_for_change(struct op_context *cx, struct bytes key, struct key_history *ret)
{
    struct version adopted;
    struct buf copy = {0};
    key_history_open(cx, key, ret);
    bool is_derived = ret->is_adopted && key_history_copy_at(ret, key_history_count(ret) - 1, &copy, &adopted);
    ret->is_adopted = false;
    if (is_derived)
        append_and_store(ret, version_rule_of(cx, key), &adopted);
    buf_release(&copy);
    return ret->exists;
}

/* The cluster's time can step back, but the versions of a key are searched by their times. */
void versions_add(struct key_history *h, const struct version_rule *rule, struct version version)
{
    int64_t now_ms = jobs_time_ms(h->cx), newest_ms = (int64_t)h->recent.fields[LOG_NEWEST_MS];
    version.at.time_ms = now_ms > newest_ms ? now_ms : newest_ms;
    append_and_store(h, rule, &version);
}

struct version versions_baseline(struct op_context *cx, const struct version_rule *rule, struct version present)
{
    int64_t age_ms = present.ttl_ms == 0 ? 0 : jobs_time_ms(cx) - rule->since.time_ms;
    present.at = rule->since; /* Not the key's own revision: SWAPDB may have brought the key here after that. */
    present.event = bytes_of_text("existed");
    if (age_ms > 0 && present.ttl_ms < INT64_MAX - age_ms)
        present.ttl_ms += age_ms;
    return present;
}

static void record(struct op_context *cx, struct version_note *note)
{
    struct key_history h;
    const struct version_rule *rule = version_rule_of(cx, note->key);
    bool has_versions = key_history_open_stored(cx, note->key, &h);
    if (note->is_adopted && version_adoption_find(cx, &h.adoption)) {
        const struct version adopted = key_history_adopted_version(&h, note->version);
        append_and_store(&h, rule, &adopted);
        return;
    }
    if (note->is_baseline) {
        const struct version baseline = versions_baseline(cx, rule, note->version);
        if (!has_versions)
            append_and_store(&h, rule, &baseline);
        return;
    }
    note->version.flags |= has_versions ? 0 : VERSION_IS_FIRST;
    note->version.flags |= h.recent.fields[LOG_CLIENT_REVISION] > cx->batch.command_revision ? VERSION_CONTINUES : 0;
    versions_add(&h, rule, note->version);
}

void versions_record(struct op_context *cx)
{
    struct version_note note;
    struct buf *notes = &cx->versions->notes;
    unsigned own = cx->database;
    for (size_t at = 0; !cx->out->failed && version_notes_next(cx->versions, &at, &note);) {
        op_enter_database(cx, note.database);
        record(cx, &note);
    }
    op_enter_database(cx, own);
    notes->len = 0;
    if (notes->failed || notes->cap > NOTES_KEPT_BYTES_MAX)
        buf_release(notes);
}

/* ---- Removing ---- */

void versions_move_since(struct op_context *cx, struct version_rule rule, struct version_moment to)
{
    if (version_moment_advance(&rule.since, to))
        version_rules_put(cx, &rule);
}

/* A version expires for_ms after it was replaced. A deletion that was not replaced expires for_ms after it happened.
 * A repeat replaces only an earlier repeat, so the version that made a change stays as long as its value. */
static void expire_versions(struct key_history *h, const struct version_rule *rule)
{
    struct version v;
    int64_t oldest_ms = jobs_time_ms(h->cx) - rule->for_ms;
    uint64_t n_old = key_history_count_until(h, TARGET_TIME, oldest_ms);
    while (n_old > 2 && key_history_drop_repeat(h, n_old - 1))
        n_old--;
    uint64_t n_kept = 1, n_kept_max = h->cx->level >= LEVEL_SEVENTH ? n_old : 2;
    while (n_kept < n_old && n_kept < n_kept_max && key_history_is_repeat(h, n_old - n_kept))
        n_kept++;
    key_history_trim(h, n_old > n_kept ? n_old - n_kept : 0);
    bool is_current = key_history_count(h) == n_kept;
    h->timer_ms = ROW_NO_EXPIRY;
    if (!key_history_at(h, is_current ? n_kept - 1 : n_kept, &v) || (is_current && v.type != VALUE_NIL))
        return;
    if (v.at.time_ms > oldest_ms) {
        h->timer_ms = job_time_timer_ms(h->cx, v.at.time_ms + rule->for_ms);
        return;
    }
    key_history_trim(h, 1);
    versions_move_since(h->cx, *rule, v.at);
}

void versions_apply_rule(struct key_history *h)
{
    const struct version_rule *rule = version_rule_of(h->cx, h->key);
    key_history_limit(h, rule == NULL ? 0 : rule->last);
    if (key_history_count(h) > 0)
        expire_versions(h, rule);
    key_history_store(h);
}

/* ---- Sweeps ---- */

static const struct row *sweep_row(struct op_context *cx)
{
    return rows_get_in(cx->rows, SPACE_JOBS, sweep_key, sizeof sweep_key);
}

bool versions_are_being_swept(struct op_context *cx)
{
    return sweep_row(cx) != NULL;
}

/* Visits the next key, and puts the least key after it into the sweep's value. False: there is none. */
static bool sweep_one(struct op_context *cx, struct buf *sweep)
{
    struct history_walk walk;
    struct key_history h;
    struct bytes key, prefix = bytes_at(sweep->base + 2, sweep->base[1]);
    size_t from_at = 2 + prefix.len;
    history_walk_begin(cx, prefix, bytes_at(sweep->base + from_at, sweep->len - from_at), &walk);
    bool is_found = history_walk_next(&walk, &key) && versions_open_for_change(cx, key, &h);
    if (is_found) {
        versions_apply_rule(&h);
        sweep->len = from_at;
        buf_append(sweep, key.base, key.len);
        buf_append(sweep, "", 1);
    }
    history_walk_end(&walk);
    return is_found;
}

static void continue_sweep(struct op_context *cx, struct buf *sweep)
{
    const struct bytes name = bytes_at(sweep_key, sizeof sweep_key);
    uint64_t before = cx->work.done;
    bool has_more = true;
    while (has_more && !sweep->failed && cx->work.done - before < SWEEP_WORK_MAX)
        has_more = sweep_one(cx, sweep);
    const struct row *row = sweep_row(cx);
    if (has_more)
        space_put(cx, SPACE_JOBS, name, row, VALUE_RAW, buf_bytes(sweep), (struct expiry){.ms = jobs_after_ms(cx, 0)});
    else if (row != NULL)
        space_delete(cx, SPACE_JOBS, name, row);
    cx->out->failed |= sweep->failed;
    buf_release(sweep);
}

void versions_begin_sweep(struct op_context *cx, struct bytes prefix)
{
    struct buf sweep = {0};
    buf_append(&sweep, (uint8_t[]){(uint8_t)cx->database, (uint8_t)prefix.len}, 2);
    buf_append(&sweep, prefix.base, prefix.len);
    continue_sweep(cx, &sweep);
}

void versions_timer(struct op_context *cx, struct bytes row_key)
{
    struct key_history h;
    unsigned own = cx->database;
    if (row_key.base[VERSION_ROW_KIND_AT] == VERSION_ROW_SWEEP) {
        struct buf sweep = {0};
        const struct row *row = sweep_row(cx);
        op_enter_database(cx, row->value[0]);
        buf_append(&sweep, row->value, row->value_len);
        continue_sweep(cx, &sweep);
    } else {
        const uint8_t *database = row_key.base + VERSION_ROW_KIND_AT + 1;
        op_enter_database(cx, *database);
        versions_open_for_change(cx, bytes_at(database + 1, row_key.len - VERSION_ROW_KIND_AT - 2), &h);
        versions_apply_rule(&h);
    }
    op_enter_database(cx, own);
}
