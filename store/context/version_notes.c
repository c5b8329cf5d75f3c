/* version_notes.c - a note is a struct stored_note, followed by the key and the value. */
#include "store/context/version_notes.h"
#include "store/base/little.h"
#include "store/context/footprint.h"
#include "store/context/notify.h"
#include "store/context/version_adoption.h"
#include "store/rows/name_tree.h"
#include <stdio.h>

#define FEW_KEYS 2
#define BULK_HEAD_BYTES 5

/* The stamp belongs to a command or a waiter, which may be gone when the note is read. It follows the value. */
struct stored_note {
    struct version_note note;
    size_t stamp_len;
    bool has_author;
};

static const struct row *key_row(struct op_context *cx, struct bytes key)
{
    const struct row *row = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    work_note_row(&cx->work, row == NULL ? 0 : row->value_len);
    return row;
}

struct version version_of_row(const struct op_context *cx, const struct row *row)
{
    if (row == NULL)
        return (struct version){.type = VALUE_NIL};
    bool is_string = value_kind(row->type) == KIND_STRING;
    int64_t left_ms = expiry_left_ms(cx, row);
    return (struct version){.at.revision = row->version,
                            .type = row->type,
                            .value = is_string ? row_bytes(row) : bytes_of_text(""),
                            .ttl_ms = left_ms < 0 ? 0 : left_ms + (left_ms == 0),
                            .flags = (is_string ? VERSION_HAS_VALUE : 0) | (row->ephemeral ? VERSION_IS_EPHEMERAL : 0)};
}

static void add(struct op_context *cx, struct version_note note, bool has_author)
{
    struct buf *notes = &cx->versions->notes;
    const struct stored_note stored = {note, has_author ? cx->caller.stamp.len : 0, has_author};
    buf_append(notes, &stored, sizeof stored);
    buf_append(notes, note.key.base, note.key.len);
    buf_append(notes, note.version.value.base, note.version.value.len);
    cx->out->failed |= !buf_append(notes, cx->caller.stamp.base, stored.stamp_len);
    work_add(&cx->work, (note.key.len + note.version.value.len) / WORK_BYTES_A_UNIT);
}

bool version_notes_next(const struct versions *v, size_t *at, struct version_note *ret)
{
    struct stored_note stored;
    if (*at >= v->notes.len || v->notes.failed)
        return false;
    memcpy(&stored, v->notes.base + *at, sizeof stored);
    *ret = stored.note;
    ret->key.base = v->notes.base + *at + sizeof stored;
    ret->version.value.base = ret->key.base + ret->key.len;
    const uint8_t *stamp = ret->version.value.base + ret->version.value.len;
    if (stored.has_author)
        ret->version.author = user_stamp_author(bytes_at(stamp, stored.stamp_len));
    *at = (size_t)(stamp + stored.stamp_len - v->notes.base);
    return true;
}

void version_note_before(struct op_context *cx, struct bytes key)
{
    struct version_adoption adoption;
    const struct row *head = version_row(cx, VERSION_ROW_HEAD, 0, key);
    bool has_head = head != NULL;
    bool is_adopted = version_adoption_has_key(cx, key, has_head ? head->version : 0, &adoption);
    const struct row *row = is_adopted || !has_head ? key_row(cx, key) : NULL;
    if (row == NULL)
        return;
    struct version version = version_of_row(cx, row);
    /* Only the end of a session gets this far, because it cannot be rejected. */
    if (cx->versions->notes.len > footprint_limit(cx) && row->ephemeral) {
        version.value.len = 0;
        version.flags &= ~(unsigned)VERSION_HAS_VALUE;
    }
    add(cx, (struct version_note){cx->database, key, version, !is_adopted, is_adopted}, false);
}

void version_note_after(struct op_context *cx, struct bytes key, const char *event)
{
    struct version version = version_of_row(cx, key_row(cx, key));
    if (cx->nesting.command != NULL &&
        (cx->nesting.command->op == OP_VERSIONS_REVERT || cx->nesting.command->op == OP_VERSIONS_REVERTPREFIX))
        event = event != NULL ? event : "revert";
    version.event = bytes_of_text(event != NULL ? event : notify_event(cx, key, version.type == VALUE_NIL));
    version.at.revision = *cx->revision;
    add(cx, (struct version_note){cx->database, key, version, false},
        cx->caller.is_client && !bytes_equal(version.event, bytes_of_text("expired")));
}

/* ---- Limits ---- */

static void refuse(struct op_context *cx, size_t n, const char *unit, size_t limit)
{
    char text[256];
    int len = snprintf(text, sizeof text,
                       "TOOLARGE the command would add versions for about %zu %s (limit: %zu); change fewer keys at a "
                       "time, or stop keeping their versions",
                       n, unit, limit);
    outcome_refusal(cx->out, REFUSAL_TEXT, text, (size_t)len);
}

static bool admit(struct op_context *cx, size_t bytes)
{
    bool fits = bytes == 0 || footprint_fits(cx, bytes);
    if (!fits)
        refuse(cx, bytes, "bytes", footprint_limit(cx));
    return fits;
}

bool version_notes_admit(struct op_context *cx, const struct command *c, uint32_t step)
{
    size_t bytes = 0;
    for (uint32_t i = 0; c->n_args > FEW_KEYS * step && i < c->n_args; i += step) {
        if (version_rule_of(cx, c->args[i]) == NULL)
            continue;
        const struct row *row = version_row(cx, VERSION_ROW_HEAD, 0, c->args[i]);
        row = row != NULL ? row : key_row(cx, c->args[i]);
        bytes += VERSION_OVERHEAD_BYTES + 2 * c->args[i].len + (row == NULL ? 0 : row->value_len);
    }
    return admit(cx, bytes);
}

/* ---- Changes of whole databases ---- */

struct bulk_walk {
    struct op_context *cx;
    struct version_bulk *bulk;
    enum space space;
    struct name_tree *found; /* Stands in for an index that is not ready. */
};

/* Past the limit, the keys are only counted. */
static bool collect(void *ctx, const struct row *row)
{
    struct bulk_walk *w = ctx;
    uint8_t head[BULK_HEAD_BYTES] = {(uint8_t)w->cx->database};
    work_note_row(&w->cx->work, row->value_len);
    work_add(&w->cx->work, WORK_ROW_WALKED);
    if (version_rule_of(w->cx, bytes_at(row->key, row->key_len)) == NULL)
        return true;
    w->bulk->bytes += VERSION_OVERHEAD_BYTES + 2 * row->key_len + row->value_len;
    little_put_u32(head + 1, row->key_len);
    return ++w->bulk->n > VERSION_BULK_KEYS_MAX || !footprint_fits(w->cx, w->bulk->bytes) ||
           (buf_append(&w->bulk->keys, head, sizeof head) && buf_append(&w->bulk->keys, row->key, row->key_len));
}

static bool collect_name(void *ctx, struct bytes name)
{
    struct bulk_walk *w = ctx;
    work_note(&w->cx->work, WORK_ELEMENT);
    const struct row *row =
        version_rule_of(w->cx, name) ? rows_get_in(w->cx->rows, w->space, name.base, name.len) : NULL;
    return row == NULL || collect(w, row);
}

static bool find_name(void *ctx, const struct row *row)
{
    struct bulk_walk *w = ctx;
    const struct bytes name = bytes_at(row->key, row->key_len);
    work_note_row(&w->cx->work, row->value_len);
    w->cx->out->failed |= version_rule_of(w->cx, name) != NULL && !name_tree_add(w->found, name);
    return !w->cx->out->failed;
}

/* From level 6, only the keys with a rule are charged for, in the order of their names. The result is thus the same
 * whether or not this node's key index is ready. */
static void collect_space(struct op_context *cx, struct version_bulk *b, enum space space)
{
    struct bulk_walk w = {cx, b, space};
    if (cx->level < LEVEL_SIXTH) {
        rows_walk_in(cx->rows, space, 0, collect, &w);
        return;
    }
    struct name_tree *names = rows_key_index(cx->rows, space);
    if (names == NULL && (names = w.found = name_tree_new()) != NULL)
        rows_walk_in(cx->rows, space, 0, find_name, &w);
    cx->out->failed |= names == NULL;
    for (size_t i = 0; i < cx->versions->n_rules && !cx->out->failed; i++) {
        const struct cached_rule *r = &cx->versions->rules[i];
        if (r->rule.database == cx->database && r->parent < 0)
            name_tree_walk(names, r->rule.prefix, r->rule.prefix, collect_name, &w);
    }
    name_tree_free(w.found);
}

static struct bytes bulk_key(struct op_context *cx, const struct version_bulk *b, size_t *at)
{
    const uint8_t *head = b->keys.base + *at;
    op_enter_database(cx, head[0]);
    *at += BULK_HEAD_BYTES + little_u32(head + 1);
    return bytes_at(head + BULK_HEAD_BYTES, little_u32(head + 1));
}

/* Removes the keys from this offset on that the current database has, because they are in the list already. */
static void drop_existing(struct op_context *cx, struct version_bulk *b, size_t from)
{
    size_t end = from;
    for (size_t at = from; at < b->keys.len && !b->keys.failed;) {
        size_t start = at;
        if (key_row(cx, bulk_key(cx, b, &at)) != NULL)
            continue;
        memmove(b->keys.base + end, b->keys.base + start, at - start);
        end += at - start;
    }
    b->keys.len = end;
}

void version_bulk_add(struct op_context *cx, struct version_bulk *b, unsigned database, unsigned source)
{
    if (!version_rules_exist_in(cx, database))
        return;
    unsigned own = op_enter_database(cx, database);
    collect_space(cx, b, cx->keys);
    if (source != database) {
        size_t from = b->keys.len;
        collect_space(cx, b, op_space_of_database(cx, source));
        drop_existing(cx, b, from);
    }
    op_enter_database(cx, own);
}

bool version_bulk_begin(struct op_context *cx, struct version_bulk *b)
{
    unsigned own = cx->database;
    cx->out->failed |= b->keys.failed;
    if (b->n > VERSION_BULK_KEYS_MAX)
        refuse(cx, b->n, "keys", VERSION_BULK_KEYS_MAX);
    if (cx->out->failed || b->n > VERSION_BULK_KEYS_MAX || !admit(cx, b->bytes)) {
        buf_release(&b->keys);
        return false;
    }
    for (size_t at = 0; at < b->keys.len;)
        version_note_before(cx, bulk_key(cx, b, &at));
    op_enter_database(cx, own);
    return true;
}

void version_bulk_end(struct op_context *cx, struct version_bulk *b, const char *event)
{
    unsigned own = cx->database;
    for (size_t at = 0; at < b->keys.len;)
        version_note_after(cx, bulk_key(cx, b, &at), event);
    op_enter_database(cx, own);
    buf_release(&b->keys);
}
