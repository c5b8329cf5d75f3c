/* wait.c - two kinds of rows in the space of waits:
 *
 *     'k' and a key        the queue of that key: u64 tokens, in the order of their arrival; in other databases than 0,
 *                          their number and 128 stand for the 'k'
 *     't' and u64 token    one waiter; its expiry is when it has waited long enough, or until when its offer stands:
 *         u8 moves, u8 where, u8 to where and in its upper half the database, u8 offered, u32 keys, i64 count,
 *         u64 node, u64 start, u64 session, u64 serial;
 *         then each key it waits for, and the one it moves to: u32 length and bytes;
 *         from level 3, with WAITER_STAMPED in `moves`: the stamp of its request (user.h), in the same form;
 *         and when it was offered something: u32 place of the key, u32 elements, the elements as outcomes
 *
 * From feature level 3 on, a key's queue row takes at most QUEUE_ROW_TOKENS tokens. Later ones wait in an overflow queue
 * (row_queue.h), from which the row is refilled when it runs empty. Each session also has a queue of its own waiters.
 *
 * Invariants: a token stands in the queue of each of its keys while it is not offered anything, and in none afterwards;
 * after each command a list is empty or has no queue. Failure: memory that runs out stops the store (out->failed). */
#include "store/ops/wait.h"
#include "store/bytes/little.h"
#include "store/language/level.h"
#include "store/ops/lock.h"
#include "store/ops/lock_rows.h"
#include "store/ops/ops.h"
#include "store/ops/row_queue.h"
#include "store/ops/session.h"
#include "store/ops/users.h"
#include <stdlib.h>

#define WAITER_KEY_BYTES 9
#define HEAD_BYTES 48
#define LENGTH_BYTES 4
#define TOKEN_BYTES 8
#define QUEUE_MARK 128
#define QUEUE_ROW_TOKENS 2

enum { WAITER_MOVES = 1, WAITER_STAMPED = 2 }; /* At AT_MOVES. */

enum {
    AT_MOVES = 0,
    AT_WHERE = 1,
    AT_TO_WHERE = 2,
    AT_OFFERED = 3,
    AT_N_KEYS = 4,
    AT_COUNT = 8,
    AT_NODE = 16,
    AT_START = 24,
    AT_SESSION = 32,
    AT_SERIAL = 40
};

/* A waiter's row taken apart; its bytes are a copy that lives until another waiter is loaded. */
struct waiter {
    uint64_t token;
    struct bytes value;
    bool moves, offered, is_stamped;
    struct bytes stamp;
    enum list_where where, to_where;
    unsigned database;
    uint32_t n_keys; /* Without the one it moves to. */
    int64_t count;
    uint64_t node, start, session, serial;
    int64_t until_ms;
    size_t send_at; /* Where the offer begins, behind the keys. */
};

/* ---- Rows ---- */

static struct bytes waiter_key(uint64_t token, uint8_t key[WAITER_KEY_BYTES])
{
    key[0] = 't';
    little_put_u64(key + 1, token);
    return (struct bytes){.base = key, .len = WAITER_KEY_BYTES};
}

static const struct row *waiter_row(struct rows *rows, uint64_t token)
{
    uint8_t key[WAITER_KEY_BYTES];
    struct bytes k = waiter_key(token, key);
    return rows_get_in(rows, SPACE_WAITS, k.base, k.len);
}

static struct bytes key_at(struct bytes value, size_t *at)
{
    struct bytes key = {.base = value.base + *at + LENGTH_BYTES, .len = little_u32(value.base + *at)};
    *at += LENGTH_BYTES + key.len;
    return key;
}

/* The i-th key; that which it moves to is behind the others. */
static struct bytes waiter_nth(const struct waiter *w, uint32_t i)
{
    size_t at = HEAD_BYTES;
    struct bytes key = key_at(w->value, &at);
    while (i-- > 0)
        key = key_at(w->value, &at);
    return key;
}

static void waiter_parse(struct bytes value, uint64_t token, struct waiter *ret)
{
    const uint8_t *v = value.base;
    *ret = (struct waiter){.token = token,
                           .value = value,
                           .moves = (v[AT_MOVES] & WAITER_MOVES) != 0,
                           .is_stamped = (v[AT_MOVES] & WAITER_STAMPED) != 0,
                           .offered = v[AT_OFFERED] != 0,
                           .where = v[AT_WHERE] == LIST_HEAD ? LIST_HEAD : LIST_TAIL,
                           .to_where = v[AT_TO_WHERE] % 16 == LIST_HEAD ? LIST_HEAD : LIST_TAIL,
                           .database = v[AT_TO_WHERE] / 16,
                           .n_keys = little_u32(v + AT_N_KEYS),
                           .count = (int64_t)little_u64(v + AT_COUNT),
                           .node = little_u64(v + AT_NODE),
                           .start = little_u64(v + AT_START),
                           .session = little_u64(v + AT_SESSION),
                           .serial = little_u64(v + AT_SERIAL)};
    ret->send_at = HEAD_BYTES;
    for (uint32_t i = 0; i < ret->n_keys + ret->moves; i++)
        key_at(value, &ret->send_at);
    if (ret->is_stamped)
        ret->stamp = key_at(value, &ret->send_at);
}

/* False: there is none (any more). */
static bool waiter_load(struct family *f, uint64_t token, struct waiter *ret)
{
    const struct row *row = waiter_row(f->rows, token);
    if (row == NULL)
        return false;
    int64_t until_ms = row->expire_ms;
    struct bytes value = family_kept_copy(f, KEEP_WAITER, family_value(row));
    if (f->out->failed)
        return false;
    waiter_parse(value, token, ret);
    ret->until_ms = until_ms;
    return true;
}

static void waiter_put(struct family *f, uint64_t token, struct bytes value, int64_t until_ms)
{
    uint8_t key[WAITER_KEY_BYTES];
    const struct row *old = waiter_row(f->rows, token);
    family_put_in(f, SPACE_WAITS, waiter_key(token, key), old, VALUE_RAW, value, (struct expiry){.ms = until_ms});
}

static struct row_queue queue_of_session(uint64_t session)
{
    return (struct row_queue){.kind = QUEUE_SESSION_WAITS, .owner = session};
}

static void waiter_delete(struct family *f, uint64_t token)
{
    uint8_t key[WAITER_KEY_BYTES];
    const struct row *old = waiter_row(f->rows, token);
    if (old == NULL)
        return;
    uint64_t session = little_u64(old->value + AT_SESSION);
    family_delete_in(f, SPACE_WAITS, waiter_key(token, key), old);
    if (session != 0 && f->level >= LEVEL_THIRD)
        row_queue_remove(f, queue_of_session(session), token);
}

static void tell(struct family *f, enum store_event_kind kind, uint64_t token)
{
    const struct store_event e = {.kind = kind, .token = token};
    family_tell(f, &e);
}

/* ---- Queues ---- */

static uint8_t queue_mark(unsigned database)
{
    return database == 0 ? 'k' : (uint8_t)(QUEUE_MARK + database);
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

static bool queue_full(struct family *f, struct bytes key)
{
    uint32_t n_overflow = row_queue_length(f, overflow_of(f, key));
    const struct row *row = queue_row(f, key);
    return row != NULL && row->value_len / TOKEN_BYTES + n_overflow >= WAIT_QUEUE_MAX;
}

/* At the end, once. */
static void queue_join(struct family *f, struct bytes key, uint64_t token)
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

/* ---- Beginning to wait ---- */

static size_t put_key(uint8_t *at, struct bytes key)
{
    little_put_u32(at, (uint32_t)key.len);
    if (key.len > 0)
        memcpy(at + LENGTH_BYTES, key.base, key.len);
    return LENGTH_BYTES + key.len;
}

static struct bytes waiter_build(struct family *f, const struct wait *want)
{
    size_t len = HEAD_BYTES + (want->moves ? LENGTH_BYTES + want->to.len : 0);
    bool is_stamped = f->level >= LEVEL_THIRD;
    len += is_stamped ? LENGTH_BYTES + f->caller.stamp.len : 0;
    for (uint32_t i = 0; i < want->n_keys; i++)
        len += LENGTH_BYTES + want->keys[i].len;
    uint8_t *v = family_kept(f, KEEP_WAITER, len);
    if (v == NULL)
        return (struct bytes){.len = 0};
    v[AT_MOVES] = (want->moves ? WAITER_MOVES : 0) | (is_stamped ? WAITER_STAMPED : 0);
    v[AT_WHERE] = (uint8_t)want->where;
    v[AT_TO_WHERE] = (uint8_t)(want->to_where | f->database << 4);
    v[AT_OFFERED] = 0;
    little_put_u32(v + AT_N_KEYS, want->n_keys);
    little_put_u64(v + AT_COUNT, (uint64_t)want->count);
    little_put_u64(v + AT_NODE, f->node);
    little_put_u64(v + AT_START, f->start);
    little_put_u64(v + AT_SESSION, f->once_session);
    little_put_u64(v + AT_SERIAL, f->once_serial);
    uint8_t *at = v + HEAD_BYTES;
    for (uint32_t i = 0; i < want->n_keys; i++)
        at += put_key(at, want->keys[i]);
    if (want->moves)
        at += put_key(at, want->to);
    if (is_stamped)
        put_key(at, f->caller.stamp);
    return (struct bytes){.base = v, .len = len};
}

static int64_t after_ms(const struct family *f, int64_t ms)
{
    if (ms <= 0)
        return ROW_NO_EXPIRY;
    return family_expiry(f, ms < WAIT_MS_MAX ? ms : WAIT_MS_MAX, 0).ms;
}

/* Return true, after writing the refusal, if a new waiter would exceed a limit. */
static bool refuse_past_limits(struct family *f, const struct wait *want)
{
    if (want->n_keys > WAIT_KEYS_MAX) {
        if (f->level >= LEVEL_THIRD)
            family_refuse_past(f, REFUSAL_TOO_MANY_WAIT_KEYS, want->n_keys);
        else
            family_refuse(f, REFUSAL_QUEUE_FULL);
        return true;
    }
    for (uint32_t i = 0; i < want->n_keys; i++)
        if (queue_full(f, want->keys[i])) {
            family_refuse_queue_full(f, want->keys[i]);
            return true;
        }
    return false;
}

void wait_begin(struct family *f, const struct wait *want, int64_t timeout_ms)
{
    if (refuse_past_limits(f, want))
        return;
    uint64_t token = ++*f->revision;
    struct bytes value = waiter_build(f, want);
    if (f->out->failed)
        return;
    waiter_put(f, token, value, after_ms(f, timeout_ms));
    for (uint32_t i = 0; i < want->n_keys; i++)
        queue_join(f, want->keys[i], token);
    if (f->once_session != 0 && f->level >= LEVEL_THIRD)
        row_queue_push(f, queue_of_session(f->once_session), token);
    outcome_later(f->out, token, f->once_session, "", 0);
}

/* ---- What it is called ----
 * A waiter's elements are popped, pushed or put back while some other command runs; those who listen hear of a pop, a
 * move or a push all the same. */

struct naming {
    struct command named;
    const struct command *running;
    struct bytes keys[2];
};

static void name_begin(struct family *f, struct naming *n, enum command_op op, const struct waiter *w,
                       struct bytes from)
{
    *n = (struct naming){.running = f->command, .keys = {from}};
    if (w->moves)
        n->keys[1] = waiter_nth(w, w->n_keys);
    n->named = (struct command){.op = op, .n_nums = 2, .nums = {w->where, w->to_where}, .args = n->keys, .n_args = 2};
    f->command = &n->named;
}

static void name_end(struct family *f, const struct naming *n)
{
    f->command = n->running;
}

/* ---- Offering ---- */

void wait_ready_release(struct wait_ready *r)
{
    free(r->base);
    *r = (struct wait_ready){0};
}

static void ready_add(struct family *f, unsigned database, struct bytes key)
{
    struct wait_ready *r = f->ready;
    size_t more = 1 + LENGTH_BYTES + key.len;
    if (r->cap - r->len < more) {
        uint8_t *base = realloc(r->base, r->cap + 2 * more);
        f->out->failed = f->out->failed || base == NULL;
        if (base == NULL)
            return;
        r->base = base;
        r->cap += 2 * more;
    }
    r->base[r->len++] = (uint8_t)database;
    r->len += put_key(r->base + r->len, key);
}

void wait_note(struct family *f, struct bytes key)
{
    if (rows_total(f->rows, SPACE_WAITS).count > 0 && queue_row(f, key) != NULL)
        ready_add(f, f->database, key);
}

struct noting {
    struct family *f;
    unsigned database;
};

static bool note_queue(void *ctx, const struct row *row)
{
    struct noting *n = ctx;
    work_add(&n->f->work, WORK_ROW_WALKED);
    if (row->key[0] == queue_mark(n->database))
        ready_add(n->f, n->database, (struct bytes){.base = row->key + 1, .len = row->key_len - 1});
    return !n->f->out->failed;
}

void wait_note_all(struct family *f, unsigned database)
{
    if (rows_total(f->rows, SPACE_WAITS).count > 0)
        rows_walk_in(f->rows, SPACE_WAITS, 0, note_queue, &(struct noting){f, database});
}

/* The waiter's row with what is offered behind its keys. */
static void offer(struct family *f, const struct waiter *w, uint32_t place, uint32_t n,
                  const struct outcome_buf *popped)
{
    size_t len = w->send_at + 2 * LENGTH_BYTES + popped->len;
    uint8_t *value = family_kept(f, KEEP_VALUE, len);
    if (value == NULL || popped->failed)
        return;
    memcpy(value, w->value.base, w->send_at);
    value[AT_OFFERED] = 1;
    little_put_u32(value + w->send_at, place);
    little_put_u32(value + w->send_at + LENGTH_BYTES, n);
    memcpy(value + w->send_at + 2 * LENGTH_BYTES, popped->base, popped->len);
    waiter_put(f, w->token, (struct bytes){.base = value, .len = len},
               w->session != 0 ? ROW_NO_EXPIRY : after_ms(f, WAIT_OFFER_MS));
    tell(f, STORE_WAIT_OFFERED, w->token);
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

static bool is_revoked(struct family *f, const struct waiter *w, enum refusal *ret_why)
{
    return w->is_stamped && !users_stamp_holds(f->rows, w->stamp, ret_why);
}

/* Ends the wait if its user has lost a permission or its login. The caller takes it out of the queue of `key`. */
static bool end_if_revoked(struct family *f, const struct waiter *w, struct bytes key)
{
    enum refusal why;
    if (!is_revoked(f, w, &why))
        return false;
    for (uint32_t i = 0; i < w->n_keys; i++)
        if (!bytes_equal(waiter_nth(w, i), key))
            queue_leave(f, waiter_nth(w, i), w->token);
    waiter_delete(f, w->token);
    tell(f, STORE_WAIT_ENDED, w->token);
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
        if (waiter_load(f, token, &w) && !end_if_revoked(f, &w, key))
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

void wait_serve(struct family *f)
{
    struct wait_ready *r = f->ready;
    struct bytes all = {.base = r->base, .len = r->len};
    unsigned database = f->database;
    for (size_t at = 0; at < all.len && !f->out->failed;) {
        work_add(&f->work, 2 * WORK_ARGUMENT);
        family_enter(f, all.base[at++]);
        serve_key(f, key_at(all, &at));
    }
    family_enter(f, database);
    r->len = 0;
}

/* ---- Taking ---- */

static struct bytes offer_elements(const struct waiter *w, struct bytes *ret_key, uint32_t *ret_n)
{
    const uint8_t *at = w->value.base + w->send_at;
    *ret_key = waiter_nth(w, little_u32(at));
    *ret_n = little_u32(at + LENGTH_BYTES);
    size_t head = w->send_at + 2 * LENGTH_BYTES;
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

void wait_take(struct family *f, const struct command *c)
{
    struct waiter w;
    uint64_t token = (uint64_t)c->nums[0];
    if (!waiter_load(f, token, &w) || !w.offered) {
        family_refuse(f, REFUSAL_UNBLOCKED);
        return;
    }
    size_t mark = f->out->len;
    family_enter(f, w.database); /* Until the command is over. */
    waiter_delete(f, token);
    enum refusal why;
    if (is_revoked(f, &w, &why)) {
        give_back(f, &w);
        family_refuse(f, why);
    } else if (w.moves) {
        take_moved(f, &w);
    } else {
        take_popped(f, &w);
    }
    if (w.session != 0 && !f->out->failed)
        session_settle(f, w.session, w.serial, (struct bytes){.base = f->out->base + mark, .len = f->out->len - mark});
}

/* ---- Leaving ---- */

static void leave(struct family *f, const struct waiter *w)
{
    unsigned database = family_enter(f, w->database);
    for (uint32_t i = 0; i < w->n_keys && !w->offered; i++)
        queue_leave(f, waiter_nth(w, i), w->token);
    waiter_delete(f, w->token);
    if (w->offered)
        give_back(f, w);
    family_enter(f, database);
}

void wait_leave(struct family *f, const struct command *c)
{
    struct waiter w;
    bool found = waiter_load(f, (uint64_t)c->nums[0], &w);
    if (found)
        leave(f, &w);
    outcome_int(f->out, found);
}

/* Whom to drop. */
struct dropping {
    struct work *work;
    uint64_t node, start, session; /* Earlier starts of a node, or all of a session. */
    bool all_sessions;
    uint64_t *tokens;
    size_t n, cap;
    bool failed;
};

static bool drop_look(void *ctx, const struct row *row)
{
    struct dropping *d = ctx;
    struct waiter w;
    work_note_row(d->work, row->value_len); /* The space may hold many rows that are not waiters. */
    if (row->key_len != WAITER_KEY_BYTES || row->key[0] != 't')
        return true;
    waiter_parse(family_value(row), little_u64(row->key + 1), &w);
    bool gone = d->session != 0 ? w.session == d->session : w.session == 0 && w.node == d->node && w.start < d->start;
    if (d->all_sessions ? w.session == 0 : !gone)
        return true;
    if (d->n == d->cap) {
        size_t cap = d->cap == 0 ? 64 : 2 * d->cap;
        uint64_t *grown = realloc(d->tokens, cap * sizeof *grown);
        d->failed = grown == NULL;
        if (d->failed)
            return false;
        d->tokens = grown;
        d->cap = cap;
    }
    d->tokens[d->n++] = w.token;
    return true;
}

static int latest_first(const void *a, const void *b)
{
    uint64_t x, y;
    memcpy(&x, a, sizeof x);
    memcpy(&y, b, sizeof y);
    return (x < y) - (x > y);
}

/* Fills in the tokens, the latest first. */
static void find_tokens(struct family *f, struct dropping *d)
{
    d->work = &f->work;
    if (rows_total(f->rows, SPACE_WAITS).count > 0)
        rows_walk_in(f->rows, SPACE_WAITS, 0, drop_look, d);
    f->out->failed = f->out->failed || d->failed;
    if (d->n > 0)
        qsort(d->tokens, d->n, sizeof *d->tokens, latest_first);
}

/* False: there is no such waiter. */
static bool drop_one(struct family *f, uint64_t token)
{
    struct waiter w;
    if (!waiter_load(f, token, &w))
        return false;
    leave(f, &w);
    tell(f, STORE_WAIT_ENDED, token);
    return true;
}

/* The latest first, so that what goes back lies in its old order. */
static void drop(struct family *f, struct dropping *d)
{
    find_tokens(f, d);
    for (size_t i = 0; i < d->n && !f->out->failed; i++)
        drop_one(f, d->tokens[i]);
    free(d->tokens);
}

void wait_drop_node(struct family *f, uint64_t node, uint64_t start)
{
    drop(f, &(struct dropping){.node = node, .start = start});
}

void wait_drop_session(struct family *f, uint64_t session)
{
    if (f->level < LEVEL_THIRD) {
        drop(f, &(struct dropping){.session = session});
        return;
    }
    while (drop_one(f, row_queue_last(f, queue_of_session(session))))
        continue;
}

void wait_index_sessions(struct family *f)
{
    struct waiter w;
    struct dropping found = {.all_sessions = true};
    find_tokens(f, &found);
    for (size_t i = found.n; i-- > 0;)
        if (waiter_load(f, found.tokens[i], &w))
            row_queue_push(f, queue_of_session(w.session), w.token);
    free(found.tokens);
}

/* An offer that nobody took: the node is gone, or so slow that its clients must ask again. */
static void void_offer(struct family *f, const struct waiter *w)
{
    uint64_t node = w->node, start = w->start;
    wait_drop_node(f, node, start + 1);
}

static bool due_one(struct family *f, struct bytes key)
{
    struct waiter w;
    const struct row *row = rows_get_in(f->rows, SPACE_WAITS, key.base, key.len);
    struct bytes lock;
    uint64_t token;
    if (row == NULL)
        return false;
    if (!family_row_due(f, row)) {
        family_note_in(f, SPACE_WAITS, key, row->expire_ms);
        return false;
    }
    if (lock_record_key_parse(key, &lock, &token)) {
        lock_expire_record(f, lock, token);
        return true;
    }
    if (key.len != WAITER_KEY_BYTES || !waiter_load(f, little_u64(key.base + 1), &w))
        return false;
    if (w.offered) {
        void_offer(f, &w);
    } else {
        leave(f, &w);
        tell(f, STORE_WAIT_TIMED_OUT, w.token);
    }
    return true;
}

void wait_due(struct family *f, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++)
        n += due_one(f, c->args[i]);
    outcome_int(f->out, n);
}

enum wait_standing wait_standing(struct rows *rows, uint64_t token, int64_t *ret_until_ms)
{
    const struct row *row = waiter_row(rows, token);
    if (row == NULL)
        return WAIT_GONE;
    *ret_until_ms = row->expire_ms;
    return row->value[AT_OFFERED] != 0 ? WAIT_OFFERED : WAIT_QUEUED;
}
