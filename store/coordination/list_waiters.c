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
#include "store/coordination/session.h"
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
static struct bytes queue_name(struct op_context *cx, struct bytes key)
{
    uint8_t *name = op_scratch(cx, SCRATCH_QUEUE_NAME, key.len + 1);
    if (name == NULL)
        return (struct bytes){.len = 0};
    name[0] = queue_mark(cx->database);
    if (key.len > 0)
        memcpy(name + 1, key.base, key.len);
    return (struct bytes){.base = name, .len = key.len + 1};
}

static const struct row *queue_row(struct op_context *cx, struct bytes key)
{
    struct bytes name = queue_name(cx, key);
    return name.len == 0 ? NULL : rows_get_in(cx->rows, SPACE_WAITS, name.base, name.len);
}

static struct row_queue overflow_of(const struct op_context *cx, struct bytes key)
{
    return (struct row_queue){.kind = QUEUE_LIST_WAITERS, .owner = cx->database, .name = key};
}

/* Moves the first tokens of the overflow queue to `to`. */
static struct bytes take_overflow(struct op_context *cx, struct bytes key, uint8_t to[QUEUE_ROW_TOKENS * TOKEN_BYTES])
{
    size_t n = 0;
    for (uint64_t token; n < QUEUE_ROW_TOKENS && (token = row_queue_first(cx, overflow_of(cx, key))) != 0; n++) {
        row_queue_remove(cx, overflow_of(cx, key), token);
        little_put_u64(to + n * TOKEN_BYTES, token);
    }
    return bytes_at(to, n * TOKEN_BYTES);
}

static void queue_put(struct op_context *cx, struct bytes key, struct bytes tokens)
{
    uint8_t refill[QUEUE_ROW_TOKENS * TOKEN_BYTES];
    if (tokens.len == 0)
        tokens = take_overflow(cx, key, refill);
    struct bytes name = queue_name(cx, key);
    const struct row *old = name.len == 0 ? NULL : rows_get_in(cx->rows, SPACE_WAITS, name.base, name.len);
    if (cx->out->failed)
        return;
    if (tokens.len > 0)
        space_put(cx, SPACE_WAITS, name, old, VALUE_RAW, tokens, EXPIRY_NEVER);
    else if (old != NULL)
        space_delete(cx, SPACE_WAITS, name, old);
}

bool list_waiters_full(struct op_context *cx, struct bytes key)
{
    uint32_t n_overflow = row_queue_length(cx, overflow_of(cx, key));
    const struct row *row = queue_row(cx, key);
    return row != NULL && row->value_len / TOKEN_BYTES + n_overflow >= WAIT_QUEUE_MAX;
}

/* At the end, once. */
void list_waiters_join(struct op_context *cx, struct bytes key, uint64_t token)
{
    uint64_t last_overflow = row_queue_last(cx, overflow_of(cx, key));
    const struct row *row = queue_row(cx, key);
    size_t len = row == NULL ? 0 : row->value_len;
    if (last_overflow == token || (len > 0 && little_u64(row->value + len - TOKEN_BYTES) == token))
        return; /* The key was named twice. */
    if (cx->level >= LEVEL_THIRD && (last_overflow != 0 || len >= QUEUE_ROW_TOKENS * TOKEN_BYTES)) {
        row_queue_push(cx, overflow_of(cx, key), token);
        return;
    }
    uint8_t *tokens = op_scratch(cx, SCRATCH_VALUE, len + TOKEN_BYTES);
    if (tokens == NULL)
        return;
    if (len > 0)
        memcpy(tokens, row->value, len);
    little_put_u64(tokens + len, token);
    queue_put(cx, key, (struct bytes){.base = tokens, .len = len + TOKEN_BYTES});
}

static void queue_leave(struct op_context *cx, struct bytes key, uint64_t token)
{
    const struct row *row = queue_row(cx, key);
    size_t at = 0, len = row == NULL ? 0 : row->value_len;
    while (at < len && little_u64(row->value + at) != token)
        at += TOKEN_BYTES;
    if (at >= len) {
        row_queue_remove(cx, overflow_of(cx, key), token);
        return;
    }
    struct bytes tokens = op_scratch_copy(cx, SCRATCH_VALUE, row_bytes(row));
    if (cx->out->failed)
        return;
    memmove((uint8_t *)tokens.base + at, tokens.base + at + TOKEN_BYTES, len - at - TOKEN_BYTES);
    tokens.len -= TOKEN_BYTES;
    queue_put(cx, key, tokens);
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

static void name_begin(struct op_context *cx, struct naming *n, enum command_op op, const struct waiter *w,
                       struct bytes from)
{
    *n = (struct naming){.running = cx->nesting.command, .caller = cx->caller, .keys = {from}};
    if (w->moves)
        n->keys[1] = waiter_nth(w, w->n_keys);
    n->named = (struct command){.op = op, .n_nums = 2, .nums = {w->where, w->to_where}, .args = n->keys, .n_args = 2};
    cx->nesting.command = &n->named;
    cx->caller = (struct caller){.is_client = true, .stamp = w->stamp};
}

static void name_end(struct op_context *cx, const struct naming *n)
{
    cx->nesting.command = n->running;
    cx->caller = n->caller;
}

/* ---- Offering ---- */

void wait_note(struct op_context *cx, struct bytes key)
{
    if (rows_total(cx->rows, SPACE_WAITS).count > 0 && queue_row(cx, key) != NULL)
        noted_keys_add(cx, &cx->ready->lists, cx->database, key);
}

struct noting {
    struct op_context *cx;
    unsigned database;
};

static bool note_queue(void *ctx, struct bytes name)
{
    struct noting *n = ctx;
    work_add(&n->cx->work, WORK_ROW_WALKED);
    if (name.base[0] == queue_mark(n->database))
        noted_keys_add(n->cx, &n->cx->ready->lists, n->database, bytes_at(name.base + 1, name.len - 1));
    return !n->cx->out->failed;
}

void list_waiters_note_all(struct op_context *cx, unsigned database)
{
    const uint8_t mark = queue_mark(database);
    if (noted_keys_begin_database(cx, &cx->ready->lists, database))
        wait_names_walk(cx, bytes_at(&mark, 1), note_queue, &(struct noting){cx, database});
}

/* The waiter's row with what is offered behind its keys. */
static void offer(struct op_context *cx, const struct waiter *w, uint32_t place, uint32_t n,
                  const struct outcome_buf *popped)
{
    size_t len = w->send_at + 2 * WAITER_LENGTH_BYTES + popped->len;
    uint8_t *value = op_scratch(cx, SCRATCH_VALUE, len);
    if (value == NULL || popped->failed)
        return;
    memcpy(value, w->value.base, w->send_at);
    value[AT_OFFERED] = 1;
    little_put_u32(value + w->send_at, place);
    little_put_u32(value + w->send_at + WAITER_LENGTH_BYTES, n);
    memcpy(value + w->send_at + 2 * WAITER_LENGTH_BYTES, popped->base, popped->len);
    waiter_put(cx, w->token, (struct bytes){.base = value, .len = len},
               w->session != 0 ? ROW_NO_EXPIRY : waiter_deadline_ms(cx, WAIT_OFFER_MS));
    waiter_report(cx, STORE_WAIT_OFFERED, w->token);
}

/* Pop for this waiter from the list of this key, and let it leave its other queues. */
static void serve_waiter(struct op_context *cx, const struct waiter *w, struct bytes key, const struct row *row)
{
    struct list l;
    struct outcome_buf popped = {0};
    uint32_t place = 0;
    struct naming name;
    name_begin(cx, &name, w->moves ? OP_BMOVE : OP_BPOP, w, key);
    list_open(cx, key, row, &l);
    uint32_t n = (uint32_t)list_pop(&l, w->where, w->count < 1 ? 1 : (uint64_t)w->count, &popped);
    list_close(&l);
    name_end(cx, &name);
    for (uint32_t i = 0; i < w->n_keys; i++) {
        struct bytes other = waiter_nth(w, i);
        if (bytes_equal(other, key))
            place = i;
        else
            queue_leave(cx, other, w->token);
    }
    offer(cx, w, place, n, &popped);
    cx->out->failed = cx->out->failed || popped.failed;
    outcome_buf_release(&popped);
}

/* Ends the wait if its user has lost a permission or its login, or if the earlier offers hold too much data. The
 * caller takes it out of the queue of `key`. */
static bool end_if_unservable(struct op_context *cx, const struct waiter *w, struct bytes key)
{
    enum refusal why;
    if (!waiter_is_revoked(cx, w, &why) && footprint_fits(cx, 0))
        return false;
    for (uint32_t i = 0; i < w->n_keys; i++)
        if (!bytes_equal(waiter_nth(w, i), key))
            queue_leave(cx, waiter_nth(w, i), w->token);
    waiter_delete(cx, w->token);
    if (cx->level >= LEVEL_SEVENTH && w->session != 0)
        session_forget_wait(cx, w->session, w->token); /* A retry must wait again, and not seem to have timed out. */
    waiter_report(cx, STORE_WAIT_ENDED, w->token);
    return true;
}

static const struct row *list_row(struct op_context *cx, struct bytes key)
{
    const struct row *row = key_find_for_write(cx, key);
    return row == NULL || row->type != VALUE_LIST ? NULL : row;
}

/* Serves the waiters in the key's queue row. True when all were served, so that the row may have been refilled. */
static bool serve_row(struct op_context *cx, struct bytes key)
{
    struct waiter w;
    const struct row *row = queue_row(cx, key);
    if (row == NULL)
        return false;
    struct bytes queue = op_scratch_copy(cx, SCRATCH_RECORDS, row_bytes(row));
    size_t at = 0;
    while (!cx->out->failed && at < queue.len && list_row(cx, key) != NULL) {
        uint64_t token = little_u64(queue.base + at);
        at += TOKEN_BYTES;
        if (waiter_load(cx, token, &w) && !end_if_unservable(cx, &w, key))
            serve_waiter(cx, &w, key, list_row(cx, key));
    }
    if (at > 0 && !cx->out->failed)
        queue_put(cx, key, (struct bytes){.base = queue.base + at, .len = queue.len - at});
    return at == queue.len && !cx->out->failed && !rows_failed(cx->rows);
}

static void serve_key(struct op_context *cx, struct bytes key)
{
    while (serve_row(cx, key))
        continue;
}

void list_waiters_serve(struct op_context *cx)
{
    struct noted_key note;
    unsigned database = cx->database;
    for (size_t at = 0; !cx->out->failed && noted_keys_next(&cx->ready->lists, &at, &note);) {
        work_add(&cx->work, 2 * WORK_ARGUMENT);
        op_enter_database(cx, note.database);
        serve_key(cx, note.key);
    }
    op_enter_database(cx, database);
    cx->ready->lists.len = 0;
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
static void give_back(struct op_context *cx, const struct waiter *w)
{
    struct list l;
    struct bytes key;
    uint32_t n;
    struct bytes all = offer_elements(w, &key, &n);
    struct outcome *elements = op_allocate(cx, n * sizeof *elements);
    const struct row *row = key_find_for_write(cx, key);
    if (elements != NULL && (row == NULL || row->type == VALUE_LIST)) {
        size_t at = 0;
        for (uint32_t i = 0; i < n; i++)
            at += outcome_next(all.base + at, all.len - at, &elements[i]);
        struct naming name;
        name_begin(cx, &name, OP_PUSH, w, key);
        list_open(cx, key, row, &l);
        while (n-- > 0)
            list_push(&l, w->where, bytes_at(elements[n].bytes, elements[n].len));
        list_close(&l);
        name_end(cx, &name);
        wait_note(cx, key);
    }
    free(elements);
}

static void take_popped(struct op_context *cx, const struct waiter *w)
{
    struct bytes key;
    uint32_t n;
    struct bytes all = offer_elements(w, &key, &n);
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, key.base, key.len);
    if (w->count >= 0)
        outcome_array(cx->out, n);
    outcome_append(cx->out, all.base, all.len);
}

static void take_moved(struct op_context *cx, const struct waiter *w)
{
    struct list l;
    struct outcome o;
    struct bytes from, to = waiter_nth(w, w->n_keys);
    uint32_t n;
    struct bytes all = offer_elements(w, &from, &n);
    const struct row *row;
    if (!key_find_of_kind(cx, to, KIND_LIST, &row)) {
        give_back(cx, w);
        return;
    }
    outcome_next(all.base, all.len, &o);
    struct naming name;
    name_begin(cx, &name, OP_BMOVE, w, from);
    list_open(cx, to, key_find_for_write(cx, to), &l);
    list_push(&l, w->to_where, bytes_at(o.bytes, o.len));
    list_close(&l);
    notify_moved(cx, &name.named);
    name_end(cx, &name);
    wait_note(cx, to);
    outcome_append(cx->out, all.base, all.len);
}

void list_waiters_take(struct op_context *cx, const struct waiter *w)
{
    enum refusal why;
    if (waiter_is_revoked(cx, w, &why)) {
        give_back(cx, w);
        op_refuse(cx, why);
    } else if (w->moves) {
        take_moved(cx, w);
    } else {
        take_popped(cx, w);
    }
}

void list_waiters_leave(struct op_context *cx, const struct waiter *w)
{
    for (uint32_t i = 0; i < w->n_keys && !w->offered; i++)
        queue_leave(cx, waiter_nth(w, i), w->token);
    waiter_delete(cx, w->token);
    if (w->offered)
        give_back(cx, w);
}
