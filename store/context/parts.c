/* parts.c - the rows of parts, whose key is the id and the number (u64 each), and the trash.
 * A row of trash_rows: its key is the id, its value u64 the next part, u64 the end, u64 1 when they are chained. It is
 * due at once, so the leader names it, and each naming takes away some parts, until none is left and the row goes too.
 * So deleting a list of any length holds up nobody. Only ids that no key has any more are there. */
#include "store/context/parts.h"
#include "store/base/little.h"
#include "store/context/btree_parts.h"
#include "store/context/invariants.h"
#include "store/context/footprint.h"

#define TRASH_BYTES 24
#define PARTS_ROW_BYTES 176          /* A part in memory beside its value. */
#define LISTPACK_LIST_BYTES_MAX 8192 /* As Redis has it by default. */
#define LISTPACK_ENTRY_BYTES 2       /* What it spends on a short element. */

struct parts_head parts_head_read(const uint8_t *value)
{
    return (struct parts_head){.id = little_u64(value),
                               .n = little_u64(value + 8),
                               .bytes = little_u64(value + 16),
                               .first = little_u64(value + 24),
                               .end = little_u64(value + 32),
                               .next = little_u64(value + 40),
                               .flags = little_u64(value + 48)};
}

void parts_head_write(uint8_t *value, const struct parts_head *h)
{
    little_put_u64(value, h->id);
    little_put_u64(value + 8, h->n);
    little_put_u64(value + 16, h->bytes);
    little_put_u64(value + 24, h->first);
    little_put_u64(value + 32, h->end);
    little_put_u64(value + 40, h->next);
    little_put_u64(value + 48, h->flags);
}

uint64_t parts_id(struct bytes value)
{
    return little_u64(value.base);
}

void parts_set_id(uint8_t *value, uint64_t id)
{
    little_put_u64(value, id);
}

struct parts parts_of(const struct row *row)
{
    if (row == NULL || !value_has_parts(row->type))
        return (struct parts){.id = 0};
    struct parts_head h = parts_head_read(row->value);
    if (value_has_trees(row->type))
        return (struct parts){.id = h.id, .is_trees = true};
    bool chained = row->type == VALUE_LIST;
    return (struct parts){.id = h.id, .at = chained ? h.first : 0, .end = h.end, .chained = chained};
}

/* ---- Rows ---- */

static struct bytes key_of(uint64_t id, uint64_t number, uint8_t key[PARTS_KEY_BYTES])
{
    little_put_u64(key, id);
    little_put_u64(key + 8, number);
    return (struct bytes){.base = key, .len = PARTS_KEY_BYTES};
}

uint64_t parts_new_id(struct op_context *cx)
{
    return ++*cx->revision;
}

const struct row *parts_get(struct op_context *cx, uint64_t id, uint64_t number)
{
    uint8_t key[PARTS_KEY_BYTES];
    struct bytes k = key_of(id, number, key);
    const struct row *row = rows_get_in(cx->rows, parts_space(id, SPACE_PARTS), k.base, k.len);
    work_add(&cx->work, WORK_PART_READ + (row == NULL ? 0 : row->value_len) / WORK_PART_BYTES_A_UNIT);
    return row;
}

void parts_put(struct op_context *cx, uint64_t id, uint64_t number, struct bytes value)
{
    uint8_t key[PARTS_KEY_BYTES];
    space_put(cx, parts_space(id, SPACE_PARTS), key_of(id, number, key), NULL, VALUE_RAW, value, EXPIRY_NEVER);
}

void parts_delete(struct op_context *cx, uint64_t id, uint64_t number)
{
    uint8_t key[PARTS_KEY_BYTES];
    space_delete(cx, parts_space(id, SPACE_PARTS), key_of(id, number, key), NULL);
}

const struct row *parts_next(struct op_context *cx, struct parts *p, uint64_t *ret_number)
{
    const struct row *row = NULL;
    if (p->chained && p->at != 0) {
        *ret_number = p->at;
        row = parts_get(cx, p->id, p->at);
        p->at = row == NULL ? 0 : little_u64(row->value);
    }
    while (!p->chained && row == NULL && p->at < p->end) {
        *ret_number = p->at;
        row = parts_get(cx, p->id, p->at++);
    }
    return row;
}

uint64_t parts_copy(struct op_context *cx, const struct parts *p)
{
    struct parts walk = *p;
    uint64_t id = parts_new_id(cx), number;
    if (p->is_trees)
        btree_parts_copy(cx, p->id, id);
    for (const struct row *row; footprint_may_continue(cx) && (row = parts_next(cx, &walk, &number)) != NULL;)
        parts_put(cx, id, number, row_bytes(row));
    return id;
}

void parts_visit(struct op_context *cx, struct parts p, const struct parts_visitor *v)
{
    if (p.id != 0 && p.is_trees)
        btree_parts_visit(cx, p.id, v);
    for (uint64_t number; p.id != 0 && parts_next(cx, &p, &number) != NULL;)
        v->each(v->ctx, p.id, number, p.chained ? PARTS_FORM_LIST : PARTS_FORM_HASH);
}

void parts_blank(enum parts_form form, uint8_t *part, size_t len)
{
    size_t kept = form == PARTS_FORM_LIST ? PARTS_CHAIN_BYTES : 0;
    if (form == PARTS_FORM_TREE)
        btree_parts_blank(part, len);
    else
        memset(part + kept, 0, len - kept);
}

/* ---- Trash ---- */

/* Take away up to max of them. True when none is left. */
static bool discard_some(struct op_context *cx, struct parts *p, size_t max)
{
    uint64_t number;
    for (size_t n = 0; n < max; n++) {
        const struct row *row = parts_next(cx, p, &number);
        if (row == NULL)
            return true;
        if (cx->level >= LEVEL_FOURTH) /* A part with a long element counts as several. */
            n += row->value_len / (2 * PARTS_LIST_BYTES);
        parts_delete(cx, p->id, number);
    }
    return p->chained ? p->at == 0 : p->at >= p->end;
}

static void trash_put(struct op_context *cx, struct bytes key, const struct parts *p)
{
    uint8_t value[TRASH_BYTES];
    little_put_u64(value, p->at);
    little_put_u64(value + 8, p->end);
    little_put_u64(value + 16, p->chained);
    space_put(cx, SPACE_TRASH, key, NULL, VALUE_RAW, (struct bytes){.base = value, .len = sizeof value},
              expiry_from_now(cx, 1, 0));
}

void parts_discard(struct op_context *cx, const struct parts *p)
{
    uint8_t key[8];
    struct parts rest = *p;
    if (p->id != 0 && p->is_trees) {
        btree_parts_discard(cx, p->id);
        return;
    }
    if (p->id == 0 || discard_some(cx, &rest, footprint_is_tight(cx) ? 0 : PARTS_AT_ONCE))
        return;
    little_put_u64(key, p->id);
    trash_put(cx, (struct bytes){.base = key, .len = sizeof key}, &rest);
}

static struct parts parts_of_trash(const struct row *row)
{
    return (struct parts){.id = little_u64(row->key),
                          .at = little_u64(row->value),
                          .end = little_u64(row->value + 8),
                          .chained = row->value[16] != 0};
}

void parts_visit_trash(struct op_context *cx, const struct row *row, const struct parts_visitor *v)
{
    if (btree_parts_is_trash(row_bytes(row)))
        btree_parts_visit_trash(cx, row_bytes(row), v);
    else
        parts_visit(cx, parts_of_trash(row), v);
}

static void ignore_part(void *, uint64_t, uint64_t, enum parts_form)
{
}

void parts_check_trash(struct invariants *c, const struct row *row)
{
    invariant(c, row->expire_ms != ROW_NO_EXPIRY, "trash: a timer is set to free it");
    parts_visit_trash(c->cx, row, &(struct parts_visitor){ignore_part});
}

static bool trash_one(struct op_context *cx, struct bytes key)
{
    const struct row *row = key.len == 8 ? rows_get_in(cx->rows, SPACE_TRASH, key.base, key.len) : NULL;
    if (row == NULL)
        return false;
    if (btree_parts_is_trash(row_bytes(row))) {
        btree_parts_collect(cx, key, row_bytes(row));
        return true;
    }
    struct parts p = parts_of_trash(row);
    if (discard_some(cx, &p, PARTS_A_TURN))
        space_delete(cx, SPACE_TRASH, key, rows_get_in(cx->rows, SPACE_TRASH, key.base, key.len));
    else
        trash_put(cx, key, &p);
    return true;
}

/* The leader may name many at once: the first few get their turn, the others are due still. */
static void parts_trash_due(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++) {
        const struct row *row = rows_get_in(cx->rows, SPACE_TRASH, c->args[i].base, c->args[i].len);
        if (n < PARTS_TURNS_MAX)
            n += trash_one(cx, c->args[i]);
        else if (row != NULL)
            space_note_expiry(cx, SPACE_TRASH, c->args[i], row->expire_ms);
    }
    outcome_int(cx->out, n);
}

/* ---- Telling ---- */

const char *parts_encoding(const struct row *row)
{
    struct parts_head h = parts_head_read(row->value);
    if (row->type == VALUE_SET && h.flags == 0)
        return "intset";
    if (row->type == VALUE_STREAM)
        return "stream";
    if (row->type == VALUE_ZSET)
        return (h.flags & PARTS_LARGE) != 0 ? "skiplist" : "listpack";
    if (row->type == VALUE_HASH || row->type == VALUE_SET)
        return (h.flags & PARTS_LARGE) != 0 ? "hashtable" : "listpack";
    return h.bytes + LISTPACK_ENTRY_BYTES * h.n <= LISTPACK_LIST_BYTES_MAX ? "listpack" : "quicklist";
}

size_t parts_bytes(const struct row *row)
{
    if (!value_has_parts(row->type))
        return 0;
    struct parts_head h = parts_head_read(row->value);
    if (h.id == 0)
        return 0;
    bool list = row->type == VALUE_LIST;
    size_t head = list ? 4 : 8, part = list ? PARTS_LIST_BYTES : PARTS_HASH_BYTES;
    size_t bytes = h.bytes + head * h.n;
    return bytes + PARTS_ROW_BYTES * (bytes / part + 1);
}

const struct op_row parts_ops[] = {
    {OP_TRASH_DUE, parts_trash_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {0},
};
