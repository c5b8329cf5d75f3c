/* list_waiters.c - the queue of a key is a row in SPACE_WAITS: u64 tokens in the order of their arrival. The row's key
 * is 'k' and the key. In databases other than 0, 128 plus the database's number replaces the 'k'.
 *
 * From feature level 3 on, a key's queue row takes at most QUEUE_ROW_TOKENS tokens. Later ones wait in an overflow
 * queue (row_queue.h), from which the row is refilled when it runs empty.
 *
 * The tail of a waiter with an offer is: u32 position of the key, u32 elements, the elements as outcomes.
 *
 * Invariants: a token is in the queue of each of its keys until it has an offer, and in none afterwards. After each
 * command, a list is empty or has no queue. */
#include "store/coordination/list_waiters.h"
#include "store/base/little.h"
#include "store/context/notify.h"
#include "store/context/footprint.h"
#include "store/coordination/wait_names.h"
#include <stdlib.h>

#define TOKEN_BYTES 8
#define QUEUE_ROW_TOKENS 2

/* ---- Queues ---- */

static uint8_t queue_mark(unsigned database)
{
    return database == 0 ? WAITS_MARK_LIST : (uint8_t)(WAITS_MARK_OTHER_LISTS + database);
}

/* The name of a key's queue, in kept memory. */
static struct bytes queue_name(struct family *f, struct bytes key)
{
    uint8_t *name = family_kept(f, KEEP_QUEUE_NAME, key.len + 1);
    if (name == NULL)
        return (struct bytes){.len = 0};
    name[0] = queue_mark(f->database);
    if (key.len > 0)
        memcpy(name + 1, key.base, key.len);
    return (struct bytes){.base = name, .len = key.len + 1};
}

static const struct row *queue_row(struct family *f, struct bytes key)
{
    struct bytes name = queue_name(f, key);
    return name.len == 0 ? NULL : rows_get_in(f->rows, SPACE_WAITS, name.base, name.len);
}

static struct row_queue overflow_of(const struct family *f, struct bytes key)
{
    return (struct row_queue){.kind = QUEUE_LIST_WAITERS, .owner = f->database, .name = key};
}

/* Moves the first tokens of the overflow queue to `to`. */
static struct bytes take_overflow(struct family *f, struct bytes key, uint8_t to[QUEUE_ROW_TOKENS * TOKEN_BYTES])
{
    size_t n = 0;
    for (uint64_t token; n < QUEUE_ROW_TOKENS && (token = row_queue_first(f, overflow_of(f, key))) != 0; n++) {
        row_queue_remove(f, overflow_of(f, key), token);
        little_put_u64(to + n * TOKEN_BYTES, token);
    }
    return bytes_at(to, n * TOKEN_BYTES);
}

static void queue_put(struct family *f, struct bytes key, struct bytes tokens)
{
    uint8_t refill[QUEUE_ROW_TOKENS * TOKEN_BYTES];
    if (tokens.len == 0)
        tokens = take_overflow(f, key, refill);
    struct bytes name = queue_name(f, key);
    const struct row *old = name.len == 0 ? NULL : rows_get_in(f->rows, SPACE_WAITS, name.base, name.len);
    if (f->out->failed)
        return;
    if (tokens.len > 0)
        family_put_in(f, SPACE_WAITS, name, old, VALUE_RAW, tokens, EXPIRY_NEVER);
    else if (old != NULL)
        family_delete_in(f, SPACE_WAITS, name, old);
}

bool list_waiters_full(struct family *f, struct bytes key)
{
    uint32_t n_overflow = row_queue_length(f, overflow_of(f, key));
    const struct row *row = queue_row(f, key);
    return row != NULL && row->value_len / TOKEN_BYTES + n_overflow >= WAIT_QUEUE_MAX;
}

/* At the end, once. */
void list_waiters_join(struct family *f, struct bytes key, uint64_t token)
{
    uint64_t last_overflow = row_queue_last(f, overflow_of(f, key));
    const struct row *row = queue_row(f, key);
    size_t len = row == NULL ? 0 : row->value_len;
    if (last_overflow == token || (len > 0 && little_u64(row->value + len - TOKEN_BYTES) == token))
        return; /* The key was named twice. */
    if (f->level >= LEVEL_THIRD && (last_overflow != 0 || len >= QUEUE_ROW_TOKENS * TOKEN_BYTES)) {
        row_queue_push(f, overflow_of(f, key), token);
        return;
    }
    uint8_t *tokens = family_kept(f, KEEP_VALUE, len + TOKEN_BYTES);
    if (tokens == NULL)
        return;
    if (len > 0)
        memcpy(tokens, row->value, len);
    little_put_u64(tokens + len, token);
    queue_put(f, key, (struct bytes){.base = tokens, .len = len + TOKEN_BYTES});
}

static void queue_leave(struct family *f, struct bytes key, uint64_t token)
{
    const struct row *row = queue_row(f, key);
    size_t at = 0, len = row == NULL ? 0 : row->value_len;
    while (at < len && little_u64(row->value + at) != token)
        at += TOKEN_BYTES;
    if (at >= len) {
        row_queue_remove(f, overflow_of(f, key), token);
        return;
    }
    struct bytes tokens = family_kept_copy(f, KEEP_VALUE, family_value(row));
    if (f->out->failed)
        return;
    memmove((uint8_t *)tokens.base + at, tokens.base + at + TOKEN_BYTES, len - at - TOKEN_BYTES);
    tokens.len -= TOKEN_BYTES;
    queue_put(f, key, tokens);
}

/* ---- What it is called ----
 * A waiter's elements are popped, pushed or put back while some other command runs; those who listen hear of a pop, a
 * move or a push all the same. */

struct naming {
    struct command named;
    const struct command *running;
    struct caller caller; /* Of the running command. */
    struct bytes keys[2];
};

static void name_begin(struct family *f, struct naming *n, enum command_op op, const struct waiter *w,
                       struct bytes from)
{
    *n = (struct naming){.running = f->command, .caller = f->caller, .keys = {from}};
    if (w->moves)
        n->keys[1] = waiter_nth(w, w->n_keys);
    n->named = (struct command){.op = op, .n_nums = 2, .nums = {w->where, w->to_where}, .args = n->keys, .n_args = 2};
    f->command = &n->named;
    f->caller = (struct caller){.is_client = true, .stamp = w->stamp};
}

static void name_end(struct family *f, const struct naming *n)
{
    f->command = n->running;
    f->caller = n->caller;
}

/* ---- Offering ---- */

void wait_note(struct family *f, struct bytes key)
{
    if (rows_total(f->rows, SPACE_WAITS).count > 0 && queue_row(f, key) != NULL)
        noted_keys_add(f, &f->ready->lists, f->database, key);
}

struct noting {
    struct family *f;
    unsigned database;
};

static bool note_queue(void *ctx, struct bytes name)
{
    struct noting *n = ctx;
    work_add(&n->f->work, WORK_ROW_WALKED);
    if (name.base[0] == queue_mark(n->database))
        noted_keys_add(n->f, &n->f->ready->lists, n->database, bytes_at(name.base + 1, name.len - 1));
    return !n->f->out->failed;
}

void list_waiters_note_all(struct family *f, unsigned database)
{
    const uint8_t mark = queue_mark(database);
    if (noted_keys_begin_database(f, &f->ready->lists, database))
        wait_names_walk(f, bytes_at(&mark, 1), note_queue, &(struct noting){f, database});
}

/* The waiter's row with what is offered behind its keys. */
static void offer(struct family *f, const struct waiter *w, uint32_t place, uint32_t n,
                  const struct outcome_buf *popped)
{
    size_t len = w->send_at + 2 * WAITER_LENGTH_BYTES + popped->len;
    uint8_t *value = family_kept(f, KEEP_VALUE, len);
    if (value == NULL || popped->failed)
        return;
    memcpy(value, w->value.base, w->send_at);
    value[AT_OFFERED] = 1;
    little_put_u32(value + w->send_at, place);
    little_put_u32(value + w->send_at + WAITER_LENGTH_BYTES, n);
    memcpy(value + w->send_at + 2 * WAITER_LENGTH_BYTES, popped->base, popped->len);
    waiter_put(f, w->token, (struct bytes){.base = value, .len = len},
               w->session != 0 ? ROW_NO_EXPIRY : waiter_deadline_ms(f, WAIT_OFFER_MS));
    waiter_report(f, STORE_WAIT_OFFERED, w->token);
}

/* Pop for this waiter from the list of this key, and let it leave its other queues. */
static void serve_waiter(struct family *f, const struct waiter *w, struct bytes key, const struct row *row)
{
    struct list l;
    struct outcome_buf popped = {0};
    uint32_t place = 0;
    struct naming name;
    name_begin(f, &name, w->moves ? OP_BMOVE : OP_BPOP, w, key);
    list_open(f, key, row, &l);
    uint32_t n = (uint32_t)list_pop(&l, w->where, w->count < 1 ? 1 : (uint64_t)w->count, &popped);
    list_close(&l);
    name_end(f, &name);
    for (uint32_t i = 0; i < w->n_keys; i++) {
        struct bytes other = waiter_nth(w, i);
        if (bytes_equal(other, key))
            place = i;
        else
            queue_leave(f, other, w->token);
    }
    offer(f, w, place, n, &popped);
    f->out->failed = f->out->failed || popped.failed;
    outcome_buf_release(&popped);
}

/* Ends the wait if its user has lost a permission or its login, or if the earlier offers hold too much data. The
 * caller takes it out of the queue of `key`. */
static bool end_if_unservable(struct family *f, const struct waiter *w, struct bytes key)
{
    enum refusal why;
    if (!waiter_is_revoked(f, w, &why) && footprint_fits(f, 0))
        return false;
    for (uint32_t i = 0; i < w->n_keys; i++)
        if (!bytes_equal(waiter_nth(w, i), key))
            queue_leave(f, waiter_nth(w, i), w->token);
    waiter_delete(f, w->token);
    waiter_report(f, STORE_WAIT_ENDED, w->token);
    return true;
}

static const struct row *list_row(struct family *f, struct bytes key)
{
    const struct row *row = family_live_for_write(f, key);
    return row == NULL || row->type != VALUE_LIST ? NULL : row;
}

/* Serves the waiters in the key's queue row. True when all were served, so that the row may have been refilled. */
static bool serve_row(struct family *f, struct bytes key)
{
    struct waiter w;
    const struct row *row = queue_row(f, key);
    if (row == NULL)
        return false;
    struct bytes queue = family_kept_copy(f, KEEP_RECORDS, family_value(row));
    size_t at = 0;
    while (!f->out->failed && at < queue.len && list_row(f, key) != NULL) {
        uint64_t token = little_u64(queue.base + at);
        at += TOKEN_BYTES;
        if (waiter_load(f, token, &w) && !end_if_unservable(f, &w, key))
            serve_waiter(f, &w, key, list_row(f, key));
    }
    if (at > 0 && !f->out->failed)
        queue_put(f, key, (struct bytes){.base = queue.base + at, .len = queue.len - at});
    return at == queue.len && !f->out->failed && !rows_failed(f->rows);
}

static void serve_key(struct family *f, struct bytes key)
{
    while (serve_row(f, key))
        continue;
}

void list_waiters_serve(struct family *f)
{
    struct noted_key note;
    unsigned database = f->database;
    for (size_t at = 0; !f->out->failed && noted_keys_next(&f->ready->lists, &at, &note);) {
        work_add(&f->work, 2 * WORK_ARGUMENT);
        family_enter(f, note.database);
        serve_key(f, note.key);
    }
    family_enter(f, database);
    f->ready->lists.len = 0;
}

/* ---- Taking ---- */

static struct bytes offer_elements(const struct waiter *w, struct bytes *ret_key, uint32_t *ret_n)
{
    const uint8_t *at = w->value.base + w->send_at;
    *ret_key = waiter_nth(w, little_u32(at));
    *ret_n = little_u32(at + WAITER_LENGTH_BYTES);
    size_t head = w->send_at + 2 * WAITER_LENGTH_BYTES;
    return (struct bytes){.base = w->value.base + head, .len = w->value.len - head};
}

/* Back to the end it came from, in the order it had. A key that holds something else by now has no place for it. */
static void give_back(struct family *f, const struct waiter *w)
{
    struct list l;
    struct bytes key;
    uint32_t n;
    struct bytes all = offer_elements(w, &key, &n);
    struct outcome *elements = family_scratch(f, n * sizeof *elements);
    const struct row *row = family_live_for_write(f, key);
    if (elements != NULL && (row == NULL || row->type == VALUE_LIST)) {
        size_t at = 0;
        for (uint32_t i = 0; i < n; i++)
            at += outcome_next(all.base + at, all.len - at, &elements[i]);
        struct naming name;
        name_begin(f, &name, OP_PUSH, w, key);
        list_open(f, key, row, &l);
        while (n-- > 0)
            list_push(&l, w->where, bytes_at(elements[n].bytes, elements[n].len));
        list_close(&l);
        name_end(f, &name);
        wait_note(f, key);
    }
    free(elements);
}

static void take_popped(struct family *f, const struct waiter *w)
{
    struct bytes key;
    uint32_t n;
    struct bytes all = offer_elements(w, &key, &n);
    outcome_array(f->out, 2);
    outcome_bulk(f->out, key.base, key.len);
    if (w->count >= 0)
        outcome_array(f->out, n);
    outcome_append(f->out, all.base, all.len);
}

static void take_moved(struct family *f, const struct waiter *w)
{
    struct list l;
    struct outcome o;
    struct bytes from, to = waiter_nth(w, w->n_keys);
    uint32_t n;
    struct bytes all = offer_elements(w, &from, &n);
    const struct row *row;
    if (!family_of_kind(f, to, KIND_LIST, &row)) {
        give_back(f, w);
        return;
    }
    outcome_next(all.base, all.len, &o);
    struct naming name;
    name_begin(f, &name, OP_BMOVE, w, from);
    list_open(f, to, family_live_for_write(f, to), &l);
    list_push(&l, w->to_where, bytes_at(o.bytes, o.len));
    list_close(&l);
    notify_moved(f, &name.named);
    name_end(f, &name);
    wait_note(f, to);
    outcome_append(f->out, all.base, all.len);
}

void list_waiters_take(struct family *f, const struct waiter *w)
{
    enum refusal why;
    if (waiter_is_revoked(f, w, &why)) {
        give_back(f, w);
        family_refuse(f, why);
    } else if (w->moves) {
        take_moved(f, w);
    } else {
        take_popped(f, w);
    }
}

void list_waiters_leave(struct family *f, const struct waiter *w)
{
    for (uint32_t i = 0; i < w->n_keys && !w->offered; i++)
        queue_leave(f, waiter_nth(w, i), w->token);
    waiter_delete(f, w->token);
    if (w->offered)
        give_back(f, w);
}
