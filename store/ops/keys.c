/* keys.c - commands about keys, whatever their values.
 * Walks see rows in the order of their keys' hashes, which is the same on all nodes and does not change when rows come
 * and go: so a SCAN cursor is a hash, good on any node, and what was there throughout is met. */
#include "store/text/number.h"
#include "store/context/notify.h"
#include "store/ops/key_prefix.h"
#include "store/context/parts.h"
#include "store/context/session_keys.h"
#include "store/context/version_notes.h"
#include "store/coordination/users.h"
#include "store/coordination/wait.h"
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

static void keys_del(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    if (!version_notes_admit(cx, c, 1))
        return;
    for (uint32_t i = 0; i < c->n_args && footprint_may_continue(cx); i++) {
        const struct row *row = key_find_for_write(cx, c->args[i]);
        if (row == NULL)
            continue;
        key_delete(cx, c->args[i], row);
        n++;
    }
    outcome_int(cx->out, n);
}

/* A row of another database, which is left again. */
static const struct row *keys_live_in(struct op_context *cx, unsigned database, struct bytes key)
{
    unsigned own = op_enter_database(cx, database);
    const struct row *row = key_find(cx, key);
    op_enter_database(cx, own);
    return row;
}

/* Puts a row like that of `from`, which is live in its database, at `to`, whose old parts go. The new row belongs
 * to the session `owner`, or to none if that is 0. */
static void keys_put_like(struct op_context *cx, unsigned database, struct bytes from, struct bytes to,
                          const struct row *to_row, uint64_t owner)
{
    struct parts gone = parts_of(to_row);
    bool loses_owner = to_row != NULL && to_row->ephemeral && owner == 0;
    space_forget_expiry(cx, cx->keys, to, to_row); /* Here, since the next look-up ends this row's loan. */
    const struct row *row = keys_live_in(cx, database, from);
    if (row != NULL) /* NULL only when reading failed, which the store looks at after the batch. */
        key_overwrite(cx, to, NULL, row->type, row_bytes(row), expiry_of_row(row), owner);
    if (loses_owner)
        session_keys_detach(cx, cx->keys, to);
    parts_discard(cx, &gone);
}

/* The copy gets parts of its own. */
static void keys_copy_parts(struct op_context *cx, struct bytes key)
{
    struct parts parts = parts_of(key_find(cx, key));
    if (parts.id == 0)
        return;
    uint64_t id = parts_copy(cx, &parts);
    const struct row *row = key_find(cx, key);
    uint8_t *value = row == NULL ? NULL : op_scratch(cx, SCRATCH_VALUE, row->value_len);
    if (value == NULL)
        return;
    memcpy(value, row->value, row->value_len);
    parts_set_id(value, id);
    const struct op_listeners listeners = notify_suspend(cx); /* The change has been reported. */
    space_put(cx, cx->keys, key, row, row->type, (struct bytes){.base = value, .len = row->value_len},
              expiry_of_row(row));
    notify_resume(cx, listeners);
}

static void keys_rename(struct op_context *cx, const struct command *c)
{
    struct bytes from = c->args[0], to = c->args[1];
    bool only_new = (c->flags & CMD_NX) != 0;
    const struct row *from_row = key_find_for_write(cx, from);
    if (from_row == NULL) {
        op_refuse(cx, REFUSAL_NO_SUCH_KEY);
        return;
    }
    uint64_t owner = session_keys_owner(cx, from_row);
    const struct row *to_row = key_find_for_write(cx, to);
    bool renamed = !only_new || to_row == NULL;
    if (renamed && !bytes_equal(from, to)) {
        keys_put_like(cx, cx->database, from, to, to_row, owner);
        key_delete_moved(cx, from, key_find(cx, from));
        wait_note(cx, to);
    }
    if (only_new)
        outcome_int(cx->out, renamed);
    else
        outcome_ok(cx->out);
}

static void keys_copy(struct op_context *cx, const struct command *c)
{
    struct bytes from = c->args[0], to = c->args[1];
    bool replace = (c->flags & CMD_XX) != 0;
    unsigned database = c->n_nums > 0 ? (unsigned)c->nums[0] % DATABASES : cx->database;
    bool same = database == cx->database && bytes_equal(from, to);
    if (same || keys_live_in(cx, database, from) == NULL) {
        outcome_int(cx->out, 0);
        return;
    }
    bool copied = key_find_for_write(cx, to) == NULL || replace;
    if (copied) {
        const struct row *row = keys_live_in(cx, database, from);
        if (row != NULL && !footprint_may_grow(cx, row->value_len + parts_bytes(row)))
            return;
        const struct row *to_row = key_find(cx, to);
        keys_put_like(cx, database, from, to, to_row, 0);
        keys_copy_parts(cx, to);
        wait_note(cx, to);
    }
    outcome_int(cx->out, copied);
}

static void keys_move(struct op_context *cx, const struct command *c)
{
    struct bytes key = c->args[0];
    unsigned own = op_enter_database(cx, (unsigned)c->nums[0] % DATABASES), from = cx->database;
    const struct row *row = own != from ? key_find_for_write(cx, key) : NULL;
    uint64_t owner = session_keys_owner(cx, row);
    op_enter_database(cx, own);
    bool moved = row != NULL && key_find_for_write(cx, key) == NULL;
    if (moved) {
        keys_put_like(cx, from, key, key, NULL, owner);
        op_enter_database(cx, from);
        key_delete_moved(cx, key, key_find(cx, key));
        op_enter_database(cx, own);
        wait_note(cx, key);
    }
    outcome_int(cx->out, moved);
}

/* ---- All keys ---- */

/* ---- Reading ---- */

static void keys_exists(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args && op_step(cx, 0); i++)
        n += key_find(cx, c->args[i]) != NULL;
    outcome_int(cx->out, n);
}

static void keys_type(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    outcome_simple(cx->out, value_kind_name(row == NULL ? KIND_OTHER : value_kind(row->type)));
}

/* Rounded to the nearest second, without the overflow of adding 500 first. */
static int64_t keys_seconds(int64_t ms)
{
    return ms / 1000 + (ms % 1000 >= 500);
}

static void keys_ttl(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    if (row == NULL || row->expire_ms == ROW_NO_EXPIRY) {
        outcome_int(cx->out, row == NULL ? -2 : -1);
        return;
    }
    bool told_back = c->nums[0] >= 2; /* EXPIRETIME and PEXPIRETIME. */
    bool in_ms = c->nums[0] % 2 != 0; /* PTTL and PEXPIRETIME. */
    int64_t ms = told_back ? row->wall_ms : expiry_left_ms(cx, row);
    outcome_int(cx->out, in_ms ? ms : keys_seconds(ms));
}

static bool keys_is_listed(struct op_context *cx, const struct row *row)
{
    return users_caller_lists(cx, bytes_at(row->key, row->key_len));
}

/* An empty pattern and a lone star match all, without looking. */
static bool keys_match(struct op_context *cx, struct bytes glob, const struct row *row)
{
    if (glob.len == 0 || (glob.len == 1 && glob.base[0] == '*'))
        return true;
    return op_matches(cx, glob, bytes_at(row->key, row->key_len));
}

struct keys_walk {
    struct op_context *cx;
    struct bytes glob;
    uint32_t n; /* Keys answered. */
};

static bool keys_keys_each(void *ctx, const struct row *row)
{
    struct keys_walk *w = ctx;
    if (!row_has_expired(w->cx, row) && op_matches(w->cx, w->glob, bytes_at(row->key, row->key_len)) &&
        keys_is_listed(w->cx, row)) {
        outcome_bulk(w->cx->out, row->key, row->key_len);
        w->n++;
    }
    return op_step_row(w->cx, row);
}

static void keys_keys(struct op_context *cx, const struct command *c)
{
    struct keys_walk w = {.cx = cx, .glob = c->args[0]};
    size_t at = cx->out->len;
    if (key_prefix_keys(cx, c) || !op_can_walk(cx, rows_total(cx->rows, cx->keys).count))
        return;
    outcome_array(cx->out, 0);
    rows_walk_in(cx->rows, cx->keys, 0, keys_keys_each, &w);
    outcome_array_recount(cx->out, at, w.n);
}

struct keys_scan {
    struct op_context *cx;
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
    unsigned shift = op_cursor_shift(s->cx);
    bool is_full = s->live_left == 0 || s->rows_left == 0 || (s->has_rows && op_page_is_full(s->cx));
    if (is_full && row->key_hash >> shift != s->last_hash >> shift) {
        s->next = row->key_hash >> shift;
        return false;
    }
    if (!op_step_row(s->cx, row))
        return false;
    s->has_rows = true;
    s->last_hash = row->key_hash;
    s->rows_left -= s->rows_left > 0;
    if (row_has_expired(s->cx, row))
        return true;
    s->live_left -= s->live_left > 0;
    if ((s->kind >= 0 && s->kind != (int64_t)value_kind(row->type)) || !keys_match(s->cx, s->glob, row) ||
        !keys_is_listed(s->cx, row))
        return true;
    outcome_bulk(&s->keys, row->key, row->key_len);
    s->n++;
    return !s->keys.failed && !s->keys.full;
}

static void keys_scan_answer(struct op_context *cx, const struct keys_scan *s)
{
    char cursor[NUMBER_INT_BYTES_MAX];
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, cursor, number_write_int(cursor, (int64_t)s->next));
    outcome_array(cx->out, s->n);
    outcome_append(cx->out, s->keys.base, s->keys.len);
    cx->out->failed = cx->out->failed || s->keys.failed;
    cx->out->full = cx->out->full || s->keys.full;
}

static void keys_scan(struct op_context *cx, const struct command *c)
{
    if (key_prefix_scan(cx, c))
        return;
    uint64_t from = op_cursor_place(
        cx, (uint64_t)c->nums[0]); /* Clients may send any 64 bits; past the last hash there is nothing. */
    uint64_t count = c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    struct keys_scan s = {.cx = cx, .glob = c->args[0], .kind = c->nums[2], .live_left = count, .last_hash = from};
    s.keys.bound = footprint_reply_max(cx);
    s.rows_left = count > UINT64_MAX / KEYS_SCAN_DUE_FACTOR ? UINT64_MAX : count * KEYS_SCAN_DUE_FACTOR;
    if (from <= KEYS_HASH_MAX)
        rows_walk_in(cx->rows, cx->keys, from, keys_scan_each, &s);
    keys_scan_answer(cx, &s);
    outcome_buf_release(&s.keys);
}

struct keys_random {
    struct op_context *cx;
    uint64_t steps; /* Live rows to pass before the one taken. */
    uint64_t n_live;
    bool taken;
    bool is_limited; /* False in log entries below feature level 4, whose work must stay as it was. */
};

static bool keys_random_each(void *ctx, const struct row *row)
{
    struct keys_random *r = ctx;
    work_add(&r->cx->work, WORK_ROW_WALKED);
    if (r->is_limited && !op_step(r->cx, 0))
        return false;
    if (row_has_expired(r->cx, row) || !keys_is_listed(r->cx, row))
        return true;
    r->n_live++;
    if (r->steps-- > 0)
        return true;
    outcome_bulk(r->cx->out, row->key, row->key_len);
    r->taken = true;
    return false;
}

/* From a random place a few rows on, round and round: hashes leave gaps of all sizes, and the first row behind a wide
 * one would come too often. In a small state the steps alone make all rows equally likely. */
static void keys_randomkey(struct op_context *cx, const struct command *c)
{
    uint64_t seed[3] = {cx->clock_ms, *cx->revision, c->n_nums > 0 ? (uint64_t)c->nums[0] : cx->now_ms};
    uint64_t place = XXH3_64bits_withSeed(seed, sizeof seed, 0) & KEYS_HASH_MAX;
    uint64_t steps = XXH3_64bits_withSeed(seed, sizeof seed, 1);
    uint64_t n = rows_total(cx->rows, cx->keys).count;
    struct keys_random r = {.cx = cx, .is_limited = !op_is_in_log(cx) || cx->level >= LEVEL_FOURTH};
    if (n > 0) {
        /* Each step could pass all the hidden keys of a large database. */
        bool takes_first = n > KEYS_RANDOM_STEPS_MAX && user_hides_names(cx->caller.rights);
        r.steps = takes_first ? 0 : steps % (n < KEYS_RANDOM_STEPS_MAX ? n : KEYS_RANDOM_STEPS_MAX);
        rows_walk_in(cx->rows, cx->keys, place, keys_random_each, &r);
    }
    bool again = n > 0 && !r.taken;
    while (again) {
        r.n_live = 0;
        rows_walk_in(cx->rows, cx->keys, 0, keys_random_each, &r);
        again = r.n_live > 0 && !r.taken;
        if (again && r.is_limited) /* Each further round would walk all expired rows for the same few keys. */
            r.steps %= r.n_live;
    }
    if (!r.taken)
        outcome_nil(cx->out);
}

static void keys_dbsize(struct op_context *cx, const struct command *c)
{
    (void)c;
    outcome_int(cx->out, (int64_t)rows_total(cx->rows, cx->keys).count);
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

static void keys_object(struct op_context *cx, const struct command *c)
{
    enum { ENCODING = 0, REFCOUNT = 1 };
    const struct row *row = key_find(cx, c->args[0]);
    if (row == NULL)
        outcome_nil(cx->out);
    else if (c->nums[0] == ENCODING)
        outcome_bulk(cx->out, keys_encoding(row), strlen(keys_encoding(row)));
    else
        outcome_int(cx->out, c->nums[0] == REFCOUNT);
}

static void keys_memory_usage(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    if (row == NULL)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, (int64_t)(KEYS_ROW_BYTES + row->key_len + row->value_len + parts_bytes(row)));
}

/* SORT as it is encoded below feature level 3, and by a node that has not yet applied the rise to that level. */
static void keys_sort(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    if (row == NULL)
        outcome_array(cx->out, 0);
    else
        op_refuse(cx, value_is_sortable(row->type) ? REFUSAL_NO_SORT : REFUSAL_WRONGTYPE);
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
