/* wakeup.c - a key has one row_queue of waiters for its sorted set, and one for each consumer group. Another row_queue
 * lists the ids of those that are not empty.
 *
 * The tail of a waiter's row is: u64 time of arrival, i64 deadline, u32 length and name of the group, the encoded
 * command.
 *
 *     ASLEEP --its turn--> WOKEN --taken--> deleted, or ASLEEP if there was nothing
 *                            `--not taken in WAIT_OFFER_MS--> dropped with its node, or PASSED_OVER if it has a session
 *
 * A waiter is in the queue of each of its keys unless it is PASSED_OVER. Invariant: after each command, the first
 * waiter of a queue is WOKEN if the key has something for it. A woken waiter counts against each of its keys, so its
 * departure wakes the next waiters of all of them. */
#include "store/coordination/wakeup.h"
#include "store/base/little.h"
#include "store/base/share.h"
#include "store/coordination/job_hooks.h"
#include "store/coordination/users.h"
#include "store/coordination/wait_names.h"
#include "store/types/stream_group.h"
#include <stdlib.h>
#include <xxhash.h>

#define TIMES_BYTES 16
#define ID_ZSET 0x10u  /* The low four bits of a queue's id are the database. */
#define ID_GROUP 0x20u /* The bits above this one are a hash of the group's name. */
#define ID_JOBS 0x40u  /* The whole id. The key is a topic. */
#define ID_HASH_SHIFT 6

struct tail {
    uint64_t since_ms;
    int64_t until_ms;
    struct bytes group, command;
};

static struct tail tail_of(const struct waiter *w)
{
    size_t at = w->send_at + TIMES_BYTES;
    struct bytes group = waiter_next_key(w->value, &at);
    return (struct tail){.since_ms = little_u64(w->value.base + w->send_at),
                         .until_ms = (int64_t)little_u64(w->value.base + w->send_at + 8),
                         .group = group,
                         .command = bytes_at(w->value.base + at, w->value.len - at)};
}

static enum sleep_state state_of(const struct waiter *w)
{
    return (enum sleep_state)w->value.base[AT_OFFERED];
}

static void set_state(struct op_context *cx, const struct waiter *w, enum sleep_state state, int64_t until_ms)
{
    ((uint8_t *)w->value.base)[AT_OFFERED] = (uint8_t)state; /* The bytes are a copy. */
    waiter_put(cx, w->token, w->value, until_ms);
}

/* ---- Queues ---- */

static uint64_t queue_id(const struct op_context *cx, enum wait_kind kind, struct bytes group)
{
    if (kind == WAIT_FOR_JOBS)
        return ID_JOBS;
    if (kind == WAIT_FOR_ZSET)
        return ID_ZSET | cx->database;
    return XXH3_64bits_withSeed(group.base, group.len, cx->identity) << ID_HASH_SHIFT | ID_GROUP | cx->database;
}

static struct row_queue waiters_of(struct bytes key, uint64_t id)
{
    return (struct row_queue){.kind = QUEUE_WAKEUP_WAITERS, .owner = id, .name = key};
}

static struct row_queue ids_of(const struct op_context *cx, struct bytes key)
{
    return (struct row_queue){.kind = QUEUE_WAKEUP_IDS, .owner = cx->database, .name = key};
}

static void join_queues(struct op_context *cx, const struct waiter *w)
{
    uint64_t id = queue_id(cx, w->kind, tail_of(w).group);
    size_t at = WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < w->n_keys; i++) {
        struct bytes key = waiter_next_key(w->value, &at);
        uint64_t last = row_queue_last(cx, waiters_of(key, id));
        if (last == 0)
            row_queue_push(cx, ids_of(cx, key), id);
        if (last != w->token) /* A key may be named twice. */
            row_queue_push(cx, waiters_of(key, id), w->token);
    }
}

static void leave_queues(struct op_context *cx, const struct waiter *w)
{
    uint64_t id = queue_id(cx, w->kind, tail_of(w).group);
    size_t at = WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < w->n_keys; i++) {
        struct bytes key = waiter_next_key(w->value, &at);
        row_queue_remove(cx, waiters_of(key, id), w->token);
        if (row_queue_length(cx, waiters_of(key, id)) == 0)
            row_queue_remove(cx, ids_of(cx, key), id);
    }
}

bool wakeup_queue_full(struct op_context *cx, const struct wait *want, struct bytes key)
{
    uint32_t n = row_queue_length(cx, waiters_of(key, queue_id(cx, want->kind, want->group)));
    n = n > 0 ? n : row_queue_length(cx, ids_of(cx, key));
    /* All waiters count against a reader, so that readers together leave the last part to writers. */
    return !share_allows(users_caller_is_reader(cx) ? n : 0, n, WAIT_QUEUE_MAX);
}

void wakeup_each_of_topic(struct op_context *cx, struct bytes topic, void (*each)(void *ctx, const struct command *c),
                          void *ctx)
{
    struct command c = {0};
    for (uint64_t token = 0;
         op_step(cx, WORK_ROW_WALKED) && (token = row_queue_next(cx, waiters_of(topic, ID_JOBS), token)) != 0;) {
        struct waiter w;
        const struct row *row = waiter_row(cx->rows, token);
        if (row == NULL)
            continue;
        waiter_parse(row_bytes(row), token, &w);
        struct bytes encoded = tail_of(&w).command;
        if (command_decode(encoded.base, encoded.len, &c, &(size_t){0}) == 0)
            each(ctx, &c);
        else
            cx->out->failed = true;
    }
    command_release(&c);
}

/* Inside GUARD it is the whole GUARD command, so that the token is checked again when the elements are taken. */
static void encode_running(struct op_context *cx, struct buf *ret)
{
    const struct command *c = cx->nesting.guard != NULL ? cx->nesting.guard : cx->nesting.command;
    if (command_add(ret, c->op, c->flags, c->nums, c->n_nums, c->args, c->n_args) < 0)
        cx->out->failed = true;
    else
        command_set_database(ret->base, c->database);
}

void wakeup_join(struct op_context *cx, const struct wait *want, uint64_t token, int64_t until_ms)
{
    struct buf command = {0};
    encode_running(cx, &command);
    size_t tail_len = TIMES_BYTES + WAITER_LENGTH_BYTES + want->group.len + command.len;
    struct bytes value = waiter_build(cx, want, bytes_of_text(""), tail_len);
    if (!cx->out->failed) {
        struct waiter w;
        uint8_t *at = (uint8_t *)value.base + value.len - tail_len;
        little_put_u64(at, cx->clock_ms);
        little_put_u64(at + 8, (uint64_t)until_ms);
        at += TIMES_BYTES + waiter_put_key(at + TIMES_BYTES, want->group);
        memcpy(at, command.base, command.len);
        waiter_put(cx, token, value, until_ms);
        waiter_parse(value, token, &w);
        join_queues(cx, &w);
    }
    buf_release(&command);
}

/* ---- Waking ---- */

static uint64_t zset_supply(struct op_context *cx, struct bytes key)
{
    const struct row *row = key_find(cx, key);
    return row != NULL && row->type == VALUE_ZSET ? parts_head_read(row->value).n : 0;
}

uint64_t wakeup_group_supply(struct op_context *cx, struct bytes key, struct bytes group)
{
    struct stream s;
    struct stream_group g;
    if (!stream_find(cx, key, &s) || !stream_group_find(&s, group, &g))
        return WAKEUP_EVERYBODY;
    return stream_length(&s) - stream_count_through(&s, g.last_id);
}

uint64_t wakeup_supply(struct op_context *cx, const struct waiter *w, struct bytes key)
{
    if (w->kind == WAIT_FOR_JOBS)
        return cx->hooks->jobs->supply(cx, key);
    if (w->kind == WAIT_FOR_ZSET)
        return zset_supply(cx, key);
    return wakeup_group_supply(cx, key, tail_of(w).group);
}

/* The waiter is not loaded: one with many long keys would be copied once for each of them. */
static uint64_t supply_for_queue(struct op_context *cx, struct bytes key, uint64_t id, uint64_t first_token)
{
    struct waiter first;
    if (id == ID_JOBS)
        return cx->hooks->jobs->supply(cx, key);
    if ((id & ID_GROUP) == 0)
        return zset_supply(cx, key);
    const struct row *row = waiter_row(cx->rows, first_token);
    if (row == NULL)
        return 0; /* A read has failed, and the store stops. */
    waiter_parse(row_bytes(row), first_token, &first);
    work_add(&cx->work, (uint64_t)first.n_keys * WORK_ELEMENT);
    struct bytes group = op_scratch_copy(cx, SCRATCH_WAITER, tail_of(&first).group);
    return cx->out->failed ? 0 : wakeup_group_supply(cx, key, group);
}

static void wake(struct op_context *cx, uint64_t token)
{
    struct waiter w;
    if (!waiter_load(cx, token, &w))
        return;
    set_state(cx, &w, WOKEN, waiter_deadline_ms(cx, WAIT_OFFER_MS));
    waiter_report(cx, STORE_WAIT_OFFERED, token);
}

/* Woken waiters on different nodes take in any order. A waiter that wants more than is left for it would deprive those
 * before it, so it sleeps until they are gone. Overwrites the loaded waiter. */
static void wake_queue(struct op_context *cx, struct bytes key, uint64_t id)
{
    uint64_t token = row_queue_first(cx, waiters_of(key, id));
    if (token == 0)
        return;
    work_add(&cx->work, 2 * WORK_ROW_WALKED + key.len / WORK_BYTES_A_UNIT);
    uint64_t supply = supply_for_queue(cx, key, id, token);
    for (unsigned n = 0; n < WAKEUP_WOKEN_MAX && token != 0 && supply > 0; n++) {
        const struct row *row = waiter_row(cx->rows, token);
        if (row == NULL)
            return; /* A read has failed, and the store stops. */
        uint64_t demand = little_u64(row->value + AT_COUNT);
        if (n > 0 && demand > supply)
            return;
        if (row->value[AT_OFFERED] == ASLEEP)
            wake(cx, token);
        if (supply != WAKEUP_EVERYBODY)
            supply -= demand < supply ? demand : supply;
        work_add(&cx->work, 2 * WORK_ROW_WALKED + key.len / WORK_BYTES_A_UNIT);
        token = row_queue_next(cx, waiters_of(key, id), token);
    }
}

static void wake_key(struct op_context *cx, struct bytes key)
{
    for (uint64_t id = 0; (id = row_queue_next(cx, ids_of(cx, key), id)) != 0;)
        wake_queue(cx, key, id);
}

void wakeup_note(struct op_context *cx, struct bytes key)
{
    if (!op_is_in_log(cx) || rows_total(cx->rows, SPACE_WAITS).count == 0)
        return;
    struct noted_keys *noted = &cx->ready->wakeups;
    size_t before = noted->len;
    noted_keys_add(cx, noted, cx->database, key); /* First, because the lookup may evict the bytes of the key. */
    if (row_queue_length(cx, ids_of(cx, key)) == 0)
        noted->len = before;
}

struct noting {
    struct op_context *cx;
    unsigned database;
};

static bool note_row(void *ctx, struct bytes name)
{
    struct noting *n = ctx;
    struct row_queue q;
    work_add(&n->cx->work, WORK_ROW_WALKED + name.len / WORK_BYTES_A_UNIT);
    if (row_queue_is_head(name, QUEUE_WAKEUP_IDS, &q) && (n->database == DATABASES || q.owner == n->database))
        noted_keys_add(n->cx, &n->cx->ready->wakeups, (unsigned)q.owner, q.name);
    return !n->cx->out->failed;
}

void wakeup_note_all(struct op_context *cx, unsigned database)
{
    uint8_t prefix[ROW_QUEUE_PREFIX_BYTES];
    row_queue_prefix(QUEUE_WAKEUP_IDS, database, prefix);
    if (cx->level >= LEVEL_THIRD && noted_keys_begin_database(cx, &cx->ready->wakeups, database))
        wait_names_walk(cx, bytes_at(prefix, database == DATABASES ? 1 : sizeof prefix), note_row,
                        &(struct noting){cx, database});
}

static int compare_notes(const void *a, const void *b)
{
    const struct noted_key *x = a, *y = b;
    if (x->database != y->database)
        return x->database < y->database ? -1 : 1;
    if (x->key.len != y->key.len)
        return x->key.len < y->key.len ? -1 : 1;
    return memcmp(x->key.base, y->key.base, x->key.len);
}

/* A transaction may have noted one key thousands of times. Sorting finds the repeats. */
void wakeup_serve(struct op_context *cx)
{
    struct noted_keys *noted = &cx->ready->wakeups;
    struct noted_key note;
    size_t n = 0;
    for (size_t at = 0; noted_keys_next(noted, &at, &note);)
        n++;
    struct noted_key *notes = n == 0 ? NULL : op_allocate(cx, n * sizeof *notes);
    if (notes == NULL)
        return;
    for (size_t i = 0, at = 0; i < n; i++)
        noted_keys_next(noted, &at, &notes[i]);
    qsort(notes, n, sizeof *notes, compare_notes);
    unsigned database = cx->database;
    for (size_t i = 0; i < n && !cx->out->failed; i++) {
        work_add(&cx->work, WORK_ARGUMENT);
        op_enter_database(cx, notes[i].database);
        if (i == 0 || compare_notes(&notes[i - 1], &notes[i]) != 0)
            wake_key(cx, notes[i].key);
    }
    op_enter_database(cx, database);
    free(notes);
    noted->len = 0;
}

/* ---- Leaving ---- */

/* Removes the waiter from its queues. If it was woken, what was meant for it is now for the next waiters. */
static void give_way(struct op_context *cx, const struct waiter *loaded)
{
    leave_queues(cx, loaded);
    uint8_t *copy = loaded->offered ? op_allocate(cx, loaded->value.len) : NULL;
    if (copy == NULL)
        return;
    struct waiter w;
    memcpy(copy, loaded->value.base, loaded->value.len);
    waiter_parse(bytes_at(copy, loaded->value.len), loaded->token, &w);
    uint64_t id = queue_id(cx, w.kind, tail_of(&w).group);
    size_t at = WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < w.n_keys; i++)
        wake_queue(cx, waiter_next_key(w.value, &at), id);
    free(copy);
}

void wakeup_leave(struct op_context *cx, const struct waiter *w)
{
    waiter_delete(cx, w->token);
    give_way(cx, w);
}

void wakeup_pass_over(struct op_context *cx, const struct waiter *w)
{
    set_state(cx, w, PASSED_OVER, ROW_NO_EXPIRY);
    give_way(cx, w);
}

/* ---- Taking ---- */

static bool has_supply(struct op_context *cx, const struct waiter *w)
{
    size_t at = WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < w->n_keys; i++)
        if (wakeup_supply(cx, w, waiter_next_key(w->value, &at)) > 0)
            return true;
    return false;
}

/* Runs the command as its user, who may have lost the permission by now. */
static void run_again(struct op_context *cx, const struct waiter *w)
{
    struct command c = {0};
    struct bytes encoded = tail_of(w).command;
    size_t used;
    if (command_decode(encoded.base, encoded.len, &c, &used) != 0) {
        cx->out->failed = true;
    } else {
        c.stamp = w->stamp;
        cx->nesting.at_once = true;
        cx->nesting.waited_ms = cx->clock_ms - tail_of(w).since_ms;
        if (users_admit(cx, &c))
            op_run(cx, &c);
        cx->nesting.at_once = false;
        cx->nesting.waited_ms = 0;
        cx->caller = (struct caller){0};
    }
    command_release(&c);
}

/* The client may have connections to several nodes, and this one cannot know. So a session's waiter counts as asked for
 * again, and is not withdrawn when this connection closes. */
static void reply_later(struct op_context *cx, const struct waiter *w)
{
    size_t mark = cx->out->len;
    outcome_later(cx->out, w->token, w->session, "", 0);
    if (w->session != 0)
        outcome_later_again(cx->out, mark);
}

static void sleep_again(struct op_context *cx, const struct waiter *w)
{
    if (state_of(w) == PASSED_OVER)
        join_queues(cx, w);
    set_state(cx, w, ASLEEP, tail_of(w).until_ms);
}

bool wakeup_take(struct op_context *cx, const struct waiter *w)
{
    if (w->offered && has_supply(cx, w)) {
        run_again(cx, w);
        wakeup_leave(cx, w);
        return true;
    }
    if (w->offered) /* If not, a node has received the same wake-up twice: from the leader and from the log. */
        sleep_again(cx, w);
    reply_later(cx, w);
    return false;
}
