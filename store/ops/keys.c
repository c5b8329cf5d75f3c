/* keys.c - commands about keys, whatever their values.
 * Walks see rows in the order of their keys' hashes, which is the same on all nodes and does not change when rows come
 * and go: so a SCAN cursor is a hash, good on any node, and what was there throughout is met. */
#include "store/text/number.h"
#include "store/ops/key_prefix.h"
#include "store/context/parts.h"
#include "store/context/session_keys.h"
#include "store/context/version_notes.h"
#include "store/coordination/users.h"
#include "store/coordination/wait.h"
#include "store/rows/due.h"
#include "store/ops/cost.h"
#include "store/context/footprint.h"
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define KEYS_EMBSTR_BYTES_MAX 44 /* Up to which Redis calls a string "embstr". */
#define KEYS_ROW_BYTES 112       /* A row in memory beside its key and value: header, table place, allocator. */
#define KEYS_SCAN_DUE_FACTOR 10  /* A SCAN passes at most so many times COUNT rows, due ones included. */
#define KEYS_RANDOM_STEPS_MAX 64 /* RANDOMKEY goes up to so many rows on from a random place. */
#define KEYS_HASH_MAX (UINT64_MAX >> 1)

static void keys_del(struct family *f, const struct command *c)
{
    int64_t n = 0;
    if (!version_notes_admit(f, c, 1))
        return;
    for (uint32_t i = 0; i < c->n_args && footprint_may_continue(f); i++) {
        const struct row *row = family_live_for_write(f, c->args[i]);
        if (row == NULL)
            continue;
        family_delete(f, c->args[i], row);
        n++;
    }
    outcome_int(f->out, n);
}

/* A row of another database, which is left again. */
static const struct row *keys_live_in(struct family *f, unsigned database, struct bytes key)
{
    unsigned own = family_enter(f, database);
    const struct row *row = family_live(f, key);
    family_enter(f, own);
    return row;
}

/* Puts a row like that of `from`, which is live in its database, at `to`, whose old parts go. The new row belongs
 * to the session `owner`, or to none if that is 0. */
static void keys_put_like(struct family *f, unsigned database, struct bytes from, struct bytes to,
                          const struct row *to_row, uint64_t owner)
{
    struct parts gone = parts_of(to_row);
    bool loses_owner = to_row != NULL && to_row->ephemeral && owner == 0;
    if (to_row != NULL && to_row->expire_ms != ROW_NO_EXPIRY)
        due_forget(f->due, f->keys, to.base, to.len); /* Here, since the next look-up ends this row's loan. */
    const struct row *row = keys_live_in(f, database, from);
    if (row != NULL) /* NULL only when reading failed, which the store looks at after the batch. */
        family_overwrite(f, to, NULL, (enum value_type)row->type, family_value(row), family_expiry_of(row), owner);
    if (loses_owner)
        session_keys_detach(f, f->keys, to);
    parts_discard(f, &gone);
}

/* The copy gets parts of its own. */
static void keys_copy_parts(struct family *f, struct bytes key)
{
    struct parts parts = parts_of(family_live(f, key));
    if (parts.id == 0)
        return;
    uint64_t id = parts_copy(f, &parts);
    const struct row *row = family_live(f, key);
    uint8_t *value = row == NULL ? NULL : family_kept(f, KEEP_VALUE, row->value_len);
    if (value == NULL)
        return;
    memcpy(value, row->value, row->value_len);
    parts_set_id(value, id);
    struct feed *feed = f->feed;
    f->feed = NULL; /* It has been told. */
    family_put_in(f, f->keys, key, row, (enum value_type)row->type,
                  (struct bytes){.base = value, .len = row->value_len}, family_expiry_of(row));
    f->feed = feed;
}

static void keys_rename(struct family *f, const struct command *c)
{
    struct bytes from = c->args[0], to = c->args[1];
    bool only_new = (c->flags & CMD_NX) != 0;
    const struct row *from_row = family_live_for_write(f, from);
    if (from_row == NULL) {
        family_refuse(f, REFUSAL_NO_SUCH_KEY);
        return;
    }
    uint64_t owner = session_keys_owner(f, from_row);
    const struct row *to_row = family_live_for_write(f, to);
    bool renamed = !only_new || to_row == NULL;
    if (renamed && !bytes_equal(from, to)) {
        keys_put_like(f, f->database, from, to, to_row, owner);
        family_delete_moved(f, from, family_live(f, from));
        wait_note(f, to);
    }
    if (only_new)
        outcome_int(f->out, renamed);
    else
        outcome_ok(f->out);
}

static void keys_copy(struct family *f, const struct command *c)
{
    struct bytes from = c->args[0], to = c->args[1];
    bool replace = (c->flags & CMD_XX) != 0;
    unsigned database = c->n_nums > 0 ? (unsigned)c->nums[0] % DATABASES : f->database;
    bool same = database == f->database && bytes_equal(from, to);
    if (same || keys_live_in(f, database, from) == NULL) {
        outcome_int(f->out, 0);
        return;
    }
    bool copied = family_live_for_write(f, to) == NULL || replace;
    if (copied) {
        const struct row *row = keys_live_in(f, database, from);
        if (row != NULL && !family_may_grow(f, row->value_len + parts_bytes(row)))
            return;
        const struct row *to_row = family_live(f, to);
        keys_put_like(f, database, from, to, to_row, 0);
        keys_copy_parts(f, to);
        wait_note(f, to);
    }
    outcome_int(f->out, copied);
}

static void keys_move(struct family *f, const struct command *c)
{
    struct bytes key = c->args[0];
    unsigned own = family_enter(f, (unsigned)c->nums[0] % DATABASES), from = f->database;
    const struct row *row = own != from ? family_live_for_write(f, key) : NULL;
    uint64_t owner = session_keys_owner(f, row);
    family_enter(f, own);
    bool moved = row != NULL && family_live_for_write(f, key) == NULL;
    if (moved) {
        keys_put_like(f, from, key, key, NULL, owner);
        family_enter(f, from);
        family_delete_moved(f, key, family_live(f, key));
        family_enter(f, own);
        wait_note(f, key);
    }
    outcome_int(f->out, moved);
}

/* ---- All keys ---- */

/* ---- Reading ---- */

static void keys_exists(struct family *f, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args && family_step(f, 0); i++)
        n += family_live(f, c->args[i]) != NULL;
    outcome_int(f->out, n);
}

static void keys_type(struct family *f, const struct command *c)
{
    const struct row *row = family_live(f, c->args[0]);
    outcome_simple(f->out, value_kind_name(row == NULL ? KIND_OTHER : value_kind(row->type)));
}

/* Rounded to the nearest second, without the overflow of adding 500 first. */
static int64_t keys_seconds(int64_t ms)
{
    return ms / 1000 + (ms % 1000 >= 500);
}

static void keys_ttl(struct family *f, const struct command *c)
{
    const struct row *row = family_live(f, c->args[0]);
    if (row == NULL || row->expire_ms == ROW_NO_EXPIRY) {
        outcome_int(f->out, row == NULL ? -2 : -1);
        return;
    }
    bool told_back = c->nums[0] >= 2; /* EXPIRETIME and PEXPIRETIME. */
    bool in_ms = c->nums[0] % 2 != 0; /* PTTL and PEXPIRETIME. */
    int64_t ms = told_back ? row->wall_ms : family_left_ms(f, row);
    outcome_int(f->out, in_ms ? ms : keys_seconds(ms));
}

static bool keys_is_listed(struct family *f, const struct row *row)
{
    return users_caller_lists(f, bytes_at(row->key, row->key_len));
}

/* An empty pattern and a lone star match all, without looking. */
static bool keys_match(struct family *f, struct bytes glob, const struct row *row)
{
    if (glob.len == 0 || (glob.len == 1 && glob.base[0] == '*'))
        return true;
    return family_matches(f, glob, bytes_at(row->key, row->key_len));
}

struct keys_walk {
    struct family *f;
    struct bytes glob;
    uint32_t n; /* Keys answered. */
};

static bool keys_keys_each(void *ctx, const struct row *row)
{
    struct keys_walk *w = ctx;
    if (!family_row_due(w->f, row) && family_matches(w->f, w->glob, bytes_at(row->key, row->key_len)) &&
        keys_is_listed(w->f, row)) {
        outcome_bulk(w->f->out, row->key, row->key_len);
        w->n++;
    }
    return family_step_row(w->f, row);
}

static void keys_keys(struct family *f, const struct command *c)
{
    struct keys_walk w = {.f = f, .glob = c->args[0]};
    size_t at = f->out->len;
    if (key_prefix_keys(f, c) || !family_can_walk(f, rows_total(f->rows, f->keys).count))
        return;
    outcome_array(f->out, 0);
    rows_walk_in(f->rows, f->keys, 0, keys_keys_each, &w);
    outcome_array_recount(f->out, at, w.n);
}

struct keys_scan {
    struct family *f;
    struct bytes glob;
    int64_t kind; /* enum value_kind; -1: any. */
    uint64_t live_left, rows_left;
    uint64_t last_hash; /* Of the last row seen: rows of one cursor stay together. */
    uint64_t next;      /* The cursor; 0 until a row is left for the next call. */
    bool has_rows;      /* The walk has passed a row. */
    struct outcome_buf keys;
    uint32_t n;
};

static bool keys_scan_each(void *ctx, const struct row *row)
{
    struct keys_scan *s = ctx;
    unsigned shift = family_cursor_shift(s->f);
    bool is_full = s->live_left == 0 || s->rows_left == 0 || (s->has_rows && family_page_is_full(s->f));
    if (is_full && row->key_hash >> shift != s->last_hash >> shift) {
        s->next = row->key_hash >> shift;
        return false;
    }
    if (!family_step_row(s->f, row))
        return false;
    s->has_rows = true;
    s->last_hash = row->key_hash;
    s->rows_left -= s->rows_left > 0;
    if (family_row_due(s->f, row))
        return true;
    s->live_left -= s->live_left > 0;
    if ((s->kind >= 0 && s->kind != (int64_t)value_kind(row->type)) || !keys_match(s->f, s->glob, row) ||
        !keys_is_listed(s->f, row))
        return true;
    outcome_bulk(&s->keys, row->key, row->key_len);
    s->n++;
    return !s->keys.failed && !s->keys.full;
}

static void keys_scan_answer(struct family *f, const struct keys_scan *s)
{
    char cursor[NUMBER_INT_BYTES_MAX];
    outcome_array(f->out, 2);
    outcome_bulk(f->out, cursor, number_write_int(cursor, (int64_t)s->next));
    outcome_array(f->out, s->n);
    outcome_append(f->out, s->keys.base, s->keys.len);
    f->out->failed = f->out->failed || s->keys.failed;
    f->out->full = f->out->full || s->keys.full;
}

static void keys_scan(struct family *f, const struct command *c)
{
    if (key_prefix_scan(f, c))
        return;
    uint64_t from = family_place_of(
        f, (uint64_t)c->nums[0]); /* Clients may send any 64 bits; past the last hash there is nothing. */
    uint64_t count = c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    struct keys_scan s = {.f = f, .glob = c->args[0], .kind = c->nums[2], .live_left = count, .last_hash = from};
    s.keys.bound = footprint_reply_max(f);
    s.rows_left = count > UINT64_MAX / KEYS_SCAN_DUE_FACTOR ? UINT64_MAX : count * KEYS_SCAN_DUE_FACTOR;
    if (from <= KEYS_HASH_MAX)
        rows_walk_in(f->rows, f->keys, from, keys_scan_each, &s);
    keys_scan_answer(f, &s);
    outcome_buf_release(&s.keys);
}

struct keys_random {
    struct family *f;
    uint64_t steps; /* Live rows to pass before the one taken. */
    uint64_t n_live;
    bool taken;
    bool is_limited; /* False in log entries below feature level 4, whose work must stay as it was. */
};

static bool keys_random_each(void *ctx, const struct row *row)
{
    struct keys_random *r = ctx;
    work_add(&r->f->work, WORK_ROW_WALKED);
    if (r->is_limited && !family_step(r->f, 0))
        return false;
    if (family_row_due(r->f, row) || !keys_is_listed(r->f, row))
        return true;
    r->n_live++;
    if (r->steps-- > 0)
        return true;
    outcome_bulk(r->f->out, row->key, row->key_len);
    r->taken = true;
    return false;
}

/* From a random place a few rows on, round and round: hashes leave gaps of all sizes, and the first row behind a wide
 * one would come too often. In a small state the steps alone make all rows equally likely. */
static void keys_randomkey(struct family *f, const struct command *c)
{
    uint64_t seed[3] = {f->clock_ms, *f->revision, c->n_nums > 0 ? (uint64_t)c->nums[0] : f->now_ms};
    uint64_t place = XXH3_64bits_withSeed(seed, sizeof seed, 0) & KEYS_HASH_MAX;
    uint64_t steps = XXH3_64bits_withSeed(seed, sizeof seed, 1);
    uint64_t n = rows_total(f->rows, f->keys).count;
    struct keys_random r = {.f = f, .is_limited = f->ready == NULL || f->level >= LEVEL_FOURTH};
    if (n > 0) {
        /* Each step could pass all the hidden keys of a large database. */
        bool takes_first = n > KEYS_RANDOM_STEPS_MAX && user_hides_names(f->caller.rights);
        r.steps = takes_first ? 0 : steps % (n < KEYS_RANDOM_STEPS_MAX ? n : KEYS_RANDOM_STEPS_MAX);
        rows_walk_in(f->rows, f->keys, place, keys_random_each, &r);
    }
    bool again = n > 0 && !r.taken;
    while (again) {
        r.n_live = 0;
        rows_walk_in(f->rows, f->keys, 0, keys_random_each, &r);
        again = r.n_live > 0 && !r.taken;
        if (again && r.is_limited) /* Each further round would walk all expired rows for the same few keys. */
            r.steps %= r.n_live;
    }
    if (!r.taken)
        outcome_nil(f->out);
}

static void keys_dbsize(struct family *f, const struct command *c)
{
    (void)c;
    outcome_int(f->out, (int64_t)rows_total(f->rows, f->keys).count);
}

/* The word Redis would have for such a value: it does not try integers on the results of INCRBYFLOAT. */
static const char *keys_encoding(const struct row *row)
{
    int64_t n;
    if (value_has_parts(row->type))
        return parts_encoding(row);
    if (value_kind(row->type) != KIND_STRING)
        return "raw";
    if (row->type != VALUE_FLOAT && number_read_int(row->value, row->value_len, &n))
        return "int";
    return row->value_len <= KEYS_EMBSTR_BYTES_MAX ? "embstr" : "raw";
}

static void keys_object(struct family *f, const struct command *c)
{
    enum { ENCODING = 0, REFCOUNT = 1 };
    const struct row *row = family_live(f, c->args[0]);
    if (row == NULL)
        outcome_nil(f->out);
    else if (c->nums[0] == ENCODING)
        outcome_bulk(f->out, keys_encoding(row), strlen(keys_encoding(row)));
    else
        outcome_int(f->out, c->nums[0] == REFCOUNT);
}

static void keys_memory_usage(struct family *f, const struct command *c)
{
    const struct row *row = family_live(f, c->args[0]);
    if (row == NULL)
        outcome_nil(f->out);
    else
        outcome_int(f->out, (int64_t)(KEYS_ROW_BYTES + row->key_len + row->value_len + parts_bytes(row)));
}

/* SORT as it is encoded below feature level 3, and by a node that has not yet applied the rise to that level. */
static void keys_sort(struct family *f, const struct command *c)
{
    const struct row *row = family_live(f, c->args[0]);
    if (row == NULL)
        outcome_array(f->out, 0);
    else
        family_refuse(f, value_is_sortable(row->type) ? REFUSAL_NO_SORT : REFUSAL_WRONGTYPE);
}

const struct op_row keys_ops[] = {
    {OP_DEL, keys_del, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_RENAME, keys_rename, 2, 2, 0, ANY_KIND, TRAIT_REBUILDS, .event = "rename_to"},
    {OP_COPY, keys_copy, 2, 2, 0, ANY_KIND, TRAIT_REBUILDS | TRAIT_HEAVY | TRAIT_MANY_ROWS, .cost = cost_elements,
     .event = "copy_to"},
    {OP_MOVE, keys_move, 1, 1, 1, ANY_KIND, 0, .event = "move_to"},
    {OP_EXISTS, keys_exists, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {OP_TYPE, keys_type, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_TTL, keys_ttl, 1, 1, 1, ANY_KIND, TRAIT_READS},
    {OP_KEYS, keys_keys, 1, 1, 0, ANY_KIND, TRAIT_READS, .cost = cost_all_keys},
    {OP_SCAN, keys_scan, 1, 1, 3, ANY_KIND, TRAIT_READS, .cost = cost_scan},
    {OP_RANDOMKEY, keys_randomkey, 0, 0, 0, ANY_KIND, TRAIT_READS},
    {OP_DBSIZE, keys_dbsize, 0, 0, 0, ANY_KIND, TRAIT_READS},
    {OP_OBJECT, keys_object, 1, 1, 1, ANY_KIND, TRAIT_READS},
    {OP_MEMORY_USAGE, keys_memory_usage, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_SORT, keys_sort, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {0},
};
