/* key_history.c - a log can lose only its oldest version, but a repeat may be anywhere. To reach the oldest repeat, the
 * versions before it therefore move to a second log, `older`. Each version moves at most once.
 *
 * LOG_REPEAT_END of `recent` is the number after its newest repeat. If it is 0, there is no second log. In
 * `older`, that field counts the versions with VERSION_IS_EXTRA. */
#include "store/versions/key_history.h"
#include "store/base/minmax.h"
#include "store/context/footprint.h"
#include "store/context/version_notes.h"
#include "store/records/job_time.h"
#include "store/rows/name_tree.h"
#include <assert.h>
#include <stdckdint.h>

/* The rows of `older` are named like pages of `recent`, which never reaches these numbers. */
#define OLDER_HEAD_PAGE (UINT64_C(1) << 63)
#define OLDER_FIRST_PAGE (OLDER_HEAD_PAGE + 1)

constexpr uint64_t TTL_CHANGES_MAX = 4; /* So many are kept of one value beyond the limit, and then its last one. */
constexpr uint64_t UNDECIDED_MAX = 2;   /* The newest repeats, whose successors are not known yet. */

/* ---- Reading ---- */

/* Returns the row version of the head, or 0 if there is no head. */
static uint64_t open_logs(struct op_context *cx, struct bytes key, struct key_history *ret)
{
    const struct row *row = version_row(cx, VERSION_ROW_HEAD, 0, key);
    uint64_t head_version = row == NULL ? 0 : row->version;
    ret->cx = cx;
    ret->key = key;
    ret->exists = row != NULL;
    ret->timer_ms = ret->stored_timer_ms = row == NULL ? ROW_NO_EXPIRY : row->expire_ms;
    version_log_open(cx, key, row, &ret->recent);
    row = ret->recent.fields[LOG_REPEAT_END] == 0 ? NULL : version_row(cx, VERSION_ROW_PAGE, OLDER_HEAD_PAGE, key);
    version_log_open(cx, key, row, &ret->older);
    if (row == NULL)
        ret->older.fields[LOG_FIRST_PAGE] = ret->older.fields[LOG_END_PAGE] = OLDER_FIRST_PAGE;
    ret->has_older_changed = ret->is_adopted = false;
    return head_version;
}

bool key_history_open_stored(struct op_context *cx, struct bytes key, struct key_history *ret)
{
    open_logs(cx, key, ret);
    return ret->exists;
}

bool key_history_open(struct op_context *cx, struct bytes key, struct key_history *ret)
{
    uint64_t head_version = open_logs(cx, key, ret);
    ret->is_adopted = version_adoption_has_key(cx, key, head_version, &ret->adoption);
    return ret->exists || ret->is_adopted;
}

struct version key_history_adopted_version(struct key_history *h, struct version present)
{
    int64_t newest_ms = (int64_t)h->recent.fields[LOG_NEWEST_MS];
    present.at = h->adoption.at;
    present.at.time_ms = present.at.time_ms > newest_ms ? present.at.time_ms : newest_ms;
    present.author = user_stamp_author(bytes_at(h->adoption.stamp, h->adoption.stamp_len));
    present.event = bytes_of_text("swapdb");
    present.flags |= h->exists ? 0 : VERSION_IS_FIRST;
    int64_t age_ms = present.ttl_ms == 0 ? 0 : jobs_time_ms(h->cx) - present.at.time_ms;
    if (age_ms > 0 && present.ttl_ms < INT64_MAX - age_ms)
        present.ttl_ms += age_ms;
    return present;
}

static struct version present_state(struct key_history *h)
{
    const struct row *row = rows_get_in(h->cx->rows, h->cx->keys, h->key.base, h->key.len);
    work_note_row(&h->cx->work, row == nullptr ? 0 : row->value_len);
    return version_of_row(h->cx, row);
}

static bool derive_newest(struct key_history *h, struct buf *copy, struct version *ret)
{
    *ret = key_history_adopted_version(h, present_state(h));
    ret->value = present_state(h).value; /* The time has been looked up meanwhile. */
    work_add(&h->cx->work, WORK_PART_READ + ret->value.len / WORK_PART_BYTES_A_UNIT);
    if (copy == nullptr || ret->value.len == 0)
        return true;
    copy->len = 0;
    h->cx->out->failed |= !buf_append(copy, ret->value.base, ret->value.len);
    ret->value = buf_bytes(copy);
    return !copy->failed;
}

bool key_history_copy_at(struct key_history *h, uint64_t i, struct buf *copy, struct version *ret)
{
    uint64_t n_older = version_log_count(&h->older);
    if (h->is_adopted && i == key_history_count(h) - 1)
        return derive_newest(h, copy, ret);
    return i < n_older ? version_log_at(&h->older, i, copy, ret) : version_log_at(&h->recent, i - n_older, copy, ret);
}

/* The first guess is the newest version, because most keys have not changed since a recent moment. */
uint64_t key_history_count_until(struct key_history *h, enum version_target target, int64_t n)
{
    struct version v;
    uint64_t low = 0, high = key_history_count(h);
    for (uint64_t i = high - 1; low < high && key_history_at(h, i, &v); i = low + (high - low) / 2) {
        if ((target == TARGET_REVISION ? (int64_t)v.at.revision : v.at.time_ms) <= n)
            low = i + 1;
        else
            high = i;
    }
    return low;
}

/* ---- Repeats ---- */

/* Does the version repeat the i-th one? Its bytes must not point into a row. At level 6, a shortened TTL and a revert
 * are changes even if the value stays. */
static bool repeats(struct key_history *h, const struct version *v, uint64_t i)
{
    struct version before;
    bool ignores_ttl = h->cx->level >= LEVEL_SEVENTH;
    if (ignores_ttl && v->type != VALUE_NIL && value_kind(v->type) != KIND_STRING)
        return (bytes_equal(v->event, bytes_of_text("expire")) || bytes_equal(v->event, bytes_of_text("persist"))) &&
               key_history_at(h, i, &before) && v->type == before.type;
    if (h->cx->level < LEVEL_SIXTH || (v->flags & VERSION_HAS_VALUE) == 0 || !key_history_at(h, i, &before))
        return false;
    return ((v->flags ^ before.flags) & (VERSION_HAS_VALUE | VERSION_IS_EPHEMERAL)) == 0 && v->type == before.type &&
           bytes_equal(v->value, before.value) &&
           (ignores_ttl ||
            ((v->ttl_ms == 0) == (before.ttl_ms == 0) && !bytes_equal(v->event, bytes_of_text("expire")) &&
             !bytes_equal(v->event, bytes_of_text("revert"))));
}

static bool may_have_repeats(const struct key_history *h)
{
    return h->recent.fields[LOG_FIRST] < h->recent.fields[LOG_REPEAT_END];
}

bool key_history_is_repeat(struct key_history *h, uint64_t i)
{
    struct version v;
    struct buf copy = {0};
    bool is_repeat =
        i > 0 && h->cx->level >= LEVEL_SIXTH && key_history_copy_at(h, i, &copy, &v) && repeats(h, &v, i - 1);
    buf_release(&copy);
    return is_repeat;
}

int64_t version_deadline_ms(const struct version *v)
{
    int64_t deadline_ms;
    return v->ttl_ms == 0 ? 0 : ckd_add(&deadline_ms, v->at.time_ms, v->ttl_ms) ? INT64_MAX : deadline_ms;
}

bool version_awaits_ttl(const struct version *v, const struct version *next)
{
    return v->ttl_ms == 0 && next->ttl_ms > 0 && next->at.time_ms - v->at.time_ms <= next->ttl_ms;
}

/* False: the i-th version does not exist, or is no repeat. */
static bool repeat_at(struct key_history *h, uint64_t i, struct version *ret)
{
    return i < key_history_count(h) && key_history_is_repeat(h, i) && key_history_at(h, i, ret);
}

static bool follows_many_extras(struct key_history *h, uint64_t i)
{
    struct version v;
    uint64_t n = 0;
    while (n < TTL_CHANGES_MAX && n < i && key_history_at(h, i - 1 - n, &v) && (v.flags & VERSION_IS_EXTRA) != 0)
        n++;
    return n == TTL_CHANGES_MAX;
}

/* Level 7. A read of a moment whose repeat is gone finds the version before. A revert therefore needs the repeats that
 * add or remove the TTL, and those whose TTL was not renewed. */
static bool shows_ttl(struct key_history *h, const struct version *v, uint64_t i)
{
    struct version before, next, later;
    if (!key_history_at(h, i - 1, &before))
        return false;
    bool adds_or_removes = (v->ttl_ms == 0) != (before.ttl_ms == 0);
    if (!repeat_at(h, i + 1, &next))
        return adds_or_removes || v->ttl_ms > 0;
    if (version_awaits_ttl(v, &next))
        return false;
    if (next.ttl_ms == 0 && repeat_at(h, i + 2, &later) && version_awaits_ttl(&next, &later))
        next = later;
    bool is_renewed = version_deadline_ms(&next) >= version_deadline_ms(v);
    return (adds_or_removes || !is_renewed) && !follows_many_extras(h, i);
}

/* Level 7. Is the newest version a SET of the same value, which has removed the TTL of `v`? An EXPIRE may follow. */
static bool is_undecided(struct key_history *h, const struct version *v, uint64_t i)
{
    struct version next;
    return h->cx->level >= LEVEL_SEVENTH && v->ttl_ms > 0 && i + 2 == key_history_count(h) &&
           repeat_at(h, i + 1, &next) && next.ttl_ms == 0;
}

/* A revert needs two kinds of repeats. The last one before a change has the latest TTL. And without the first version
 * of a transaction, the state before it would seem to be inside the transaction. */
static bool is_needed(struct key_history *h, const struct version *v, uint64_t i)
{
    struct version next;
    return (h->cx->level >= LEVEL_SEVENTH ? shows_ttl(h, v, i) : v->ttl_ms > 0 && !key_history_is_repeat(h, i + 1)) ||
           (key_history_at(h, i + 1, &next) && (next.flags & ~v->flags & VERSION_CONTINUES) != 0);
}

/* Moving is optional work, so it must not take a command past the limit on changes. */
bool key_history_drop_repeat(struct key_history *h, uint64_t n)
{
    struct version v;
    struct buf copy = {0};
    bool is_found = false;
    for (uint64_t i = version_log_count(&h->older);
         !is_found && i < n && may_have_repeats(h) && key_history_copy_at(h, i, &copy, &v); i++) {
        bool is_repeat = i > 0 && repeats(h, &v, i - 1);
        if (is_repeat && is_undecided(h, &v, i))
            break;
        is_found = is_repeat && !is_needed(h, &v, i);
        if (!is_found && footprint_is_tight(h->cx))
            break;
        if (!is_found && is_repeat && h->cx->level >= LEVEL_SEVENTH) {
            v.flags |= VERSION_IS_EXTRA;
            h->older.fields[LOG_REPEAT_END]++;
        }
        if (!is_found)
            version_log_append(&h->older, &v);
        h->has_older_changed |= !is_found;
        version_log_trim(&h->recent, 1);
    }
    buf_release(&copy);
    return is_found;
}

/* ---- Changes ---- */

/* A transaction that has only repeated the value so far may as well begin here. Its earlier repeat is then not needed. */
void key_history_append(struct key_history *h, const struct version *version)
{
    struct version v = *version, newest;
    uint64_t *fields = h->recent.fields, n = key_history_count(h);
    v.flags &= ~(unsigned)VERSION_IS_EXTRA;
    if (n > 0 && repeats(h, &v, n - 1)) {
        if (fields[LOG_REPEAT_END] == fields[LOG_END] && key_history_at(h, n - 1, &newest) &&
            (v.flags & ~newest.flags & VERSION_CONTINUES) != 0)
            v.flags ^= VERSION_CONTINUES | (h->cx->level >= LEVEL_SEVENTH ? VERSION_CONTINUES_REPEATS : 0);
        fields[LOG_REPEAT_END] = fields[LOG_END] + 1;
    }
    version_log_append(&h->recent, &v);
}

static bool is_extra(struct key_history *h, uint64_t i)
{
    struct version v;
    return h->older.fields[LOG_REPEAT_END] > 0 && i < version_log_count(&h->older) && key_history_at(h, i, &v) &&
           (v.flags & VERSION_IS_EXTRA) != 0;
}

void key_history_trim(struct key_history *h, uint64_t n)
{
    uint64_t n_older = version_log_count(&h->older) < n ? version_log_count(&h->older) : n;
    for (uint64_t i = 0; i < n_older; i++)
        h->older.fields[LOG_REPEAT_END] -= is_extra(h, i);
    version_log_trim(&h->older, n_older);
    version_log_trim(&h->recent, n - n_older);
    h->has_older_changed |= n_older > 0;
}

/* Many repeats stay unexamined only if a command was near the limit on changes. They may then take `last` places. */
uint64_t key_history_count_limited(struct key_history *h, uint64_t last)
{
    uint64_t n = key_history_count(h), n_older = version_log_count(&h->older);
    if (h->cx->level < LEVEL_SEVENTH || last < 2)
        return n;
    uint64_t n_unexamined = may_have_repeats(h) ? h->recent.fields[LOG_REPEAT_END] - h->recent.fields[LOG_FIRST] : 0;
    n -= h->older.fields[LOG_REPEAT_END];
    if (n_unexamined > UNDECIDED_MAX)
        return n - MIN(n_unexamined, last);
    for (uint64_t i = 0; i < n_unexamined; i++)
        n -= key_history_is_repeat(h, n_older + i);
    return n;
}

static bool has_too_many_bytes(const struct key_history *h)
{
    const uint64_t *a = h->older.fields, *b = h->recent.fields;
    uint64_t n_pages = a[LOG_END_PAGE] - a[LOG_FIRST_PAGE] + b[LOG_END_PAGE] - b[LOG_FIRST_PAGE];
    return a[LOG_PAGE_BYTES] + b[LOG_PAGE_BYTES] > HISTORY_BYTES_MAX && n_pages > 2;
}

void key_history_limit(struct key_history *h, uint64_t last)
{
    while (last > 1 && (key_history_count(h) > last || has_too_many_bytes(h)) &&
           key_history_drop_repeat(h, key_history_count(h) - 1))
        continue;
    for (uint64_t n; key_history_count(h) > last || has_too_many_bytes(h);) {
        if ((n = key_history_count_limited(h, last)) <= last && !has_too_many_bytes(h))
            break;
        n = n > last ? n - last : 1;
        while (is_extra(h, n)) /* A value's extra repeats go with it. */
            n++;
        key_history_trim(h, n);
    }
}

/* An entry of the index is named like the head, without the first bytes: by the database and the key. */
static struct bytes index_name(struct op_context *cx, struct bytes key)
{
    struct bytes name = version_row_key(cx, VERSION_ROW_HEAD, 0, key);
    return name.len == 0 ? name : bytes_at(name.base + VERSION_ROW_KIND_AT + 1, name.len - VERSION_ROW_KIND_AT - 1);
}

static void update_index(struct key_history *h)
{
    struct job_tree index;
    job_tree_open_shared(h->cx, HISTORY_INDEX, true, &index);
    if (h->exists)
        btree_put(&index.tree, index_name(h->cx, h->key), bytes_of_text(""), NULL);
    else
        btree_delete(&index.tree, index_name(h->cx, h->key));
    job_tree_close_shared(&index, HISTORY_INDEX);
}

static void store_older(struct key_history *h)
{
    enum value_type type;
    struct bytes name = version_row_key(h->cx, VERSION_ROW_PAGE, OLDER_HEAD_PAGE, h->key);
    struct bytes head = version_log_head(&h->older, &type);
    if (version_log_count(&h->older) > 0)
        space_put(h->cx, SPACE_JOBS, name, NULL, type, head, EXPIRY_NEVER);
    else
        space_delete(h->cx, SPACE_JOBS, name, NULL);
}

void key_history_store(struct key_history *h)
{
    struct op_context *cx = h->cx;
    enum value_type type;
    bool existed = h->exists;
    assert(!h->is_adopted);
    if (h->has_older_changed)
        store_older(h);
    if (version_log_count(&h->older) == 0 && !may_have_repeats(h))
        h->recent.fields[LOG_REPEAT_END] = 0;
    const struct row stored = {.expire_ms = h->stored_timer_ms}, *old = existed ? &stored : NULL;
    struct bytes name = version_row_key(cx, VERSION_ROW_HEAD, 0, h->key), head = version_log_head(&h->recent, &type);
    h->exists = key_history_count(h) > 0;
    if (h->exists)
        space_put(cx, SPACE_JOBS, name, old, type, head, (struct expiry){.ms = h->timer_ms});
    else if (existed)
        space_delete(cx, SPACE_JOBS, name, old);
    h->stored_timer_ms = h->timer_ms;
    if (h->exists != existed)
        update_index(h);
}

/* ---- Clean copies ---- */

bool key_history_owns(const struct row *row)
{
    return row->space == SPACE_JOBS && row->key_len > VERSION_ROW_KIND_AT && little_u64(row->key) == 0 &&
           (row->key[VERSION_ROW_KIND_AT] == VERSION_ROW_HEAD || row->key[VERSION_ROW_KIND_AT] == VERSION_ROW_PAGE);
}

void key_history_blank(struct op_context *cx, const struct row *row, uint8_t *copy)
{
    struct key_history h;
    const uint8_t *database = row->key + VERSION_ROW_KIND_AT + 1;
    bool has_number = row->key[VERSION_ROW_KIND_AT] == VERSION_ROW_PAGE;
    uint64_t page = has_number ? little_u64(database + 1) : 0;
    bool is_head = !has_number || page == OLDER_HEAD_PAGE;
    const uint8_t *name = database + 1 + (has_number ? sizeof page : 0);
    struct bytes key = bytes_at(name, (size_t)(row->key + row->key_len - name));
    op_enter_database(cx, *database);
    if (version_rule_of(cx, key) == NULL)
        version_log_blank(row, is_head, UINT64_MAX, copy);
    else if (!is_head && key_history_open_stored(cx, key, &h))
        version_log_blank(row, false, (page < OLDER_HEAD_PAGE ? &h.recent : &h.older)->fields[LOG_FIRST], copy);
}

/* ---- The keys that have versions ---- */

void history_walk_begin(struct op_context *cx, struct bytes prefix, struct bytes from, struct history_walk *ret)
{
    struct bytes name = index_name(cx, prefix);
    *ret = (struct history_walk){.prefix_len = name.len};
    cx->out->failed |= !buf_append(&ret->name, name.base, name.len);
    job_tree_open_shared(cx, HISTORY_INDEX, false, &ret->index);
    name = index_name(cx, bytes_compare(from, prefix) > 0 ? from : prefix);
    cx->out->failed |= !buf_append(&ret->from, name.base, name.len);
    ret->rank = btree_rank(&ret->index.tree, name, NULL);
}

void history_walk_include_adopted(struct history_walk *w, enum version_target target, int64_t n)
{
    struct version_adoption a;
    w->has_adopted |= version_adoption_find(w->index.tree.cx, &a) &&
                      (target == TARGET_REVISION ? (int64_t)a.at.revision : a.at.time_ms) > n;
}

static bool next_in_index(struct history_walk *w, struct bytes *ret_key)
{
    struct btree_entry entry;
    struct op_context *cx = w->index.tree.cx;
    if (cx->out->failed || !btree_at(&w->index.tree, w->rank++, &entry) ||
        !bytes_have_prefix(entry.key, bytes_at(w->name.base, w->prefix_len)))
        return false;
    w->name.len = 0;
    cx->out->failed |= !buf_append(&w->name, entry.key.base, entry.key.len);
    *ret_key = bytes_at(w->name.base + 1, entry.key.len - 1);
    return !cx->out->failed;
}

/* Takes the lesser of the next key in the index and the next restored key. The index may have changed. */
static bool next_with_adopted(struct history_walk *w, struct bytes *ret_key)
{
    struct op_context *cx = w->index.tree.cx;
    struct buf adopted = {0};
    job_tree_open_shared(cx, HISTORY_INDEX, false, &w->index);
    w->rank = btree_rank(&w->index.tree, buf_bytes(&w->from), nullptr);
    bool is_found = next_in_index(w, ret_key);
    if (!cx->out->failed &&
        version_adoption_next_key(cx, bytes_at(w->name.base + 1, w->prefix_len - 1),
                                  bytes_at(w->from.base + 1, w->from.len - 1), &w->names, &adopted) &&
        (!is_found || bytes_compare(buf_bytes(&adopted), *ret_key) < 0)) {
        w->name.len = 1;
        is_found = buf_append(&w->name, adopted.base, adopted.len);
        *ret_key = bytes_at(w->name.base + 1, w->name.len - 1);
    }
    buf_release(&adopted);
    w->from.len = 0;
    buf_append(&w->from, w->name.base, w->name.len);
    cx->out->failed |= !buf_append(&w->from, "", 1) || w->name.failed;
    return is_found && !cx->out->failed;
}

bool history_walk_next(struct history_walk *w, struct bytes *ret_key)
{
    return w->has_adopted ? next_with_adopted(w, ret_key) : next_in_index(w, ret_key);
}

void history_walk_end(struct history_walk *w)
{
    name_tree_free(w->names);
    buf_release(&w->from);
    buf_release(&w->name);
}
