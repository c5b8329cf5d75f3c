/* wait.c - the life of a waiter: it begins, and then takes its offer, leaves, times out, or is dropped with its node or
 * session. From feature level 3 on, each session has a queue of its own waiters. If memory runs out, the store stops
 * (out->failed). */
#include "store/coordination/wait.h"
#include "store/context/version_notes.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/coordination/list_waiters.h"
#include "store/coordination/lock.h"
#include "store/coordination/lock_guard.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"
#include "store/coordination/wakeup.h"
#include <stdlib.h>

/* ---- Beginning to wait ---- */

static bool is_full(struct op_context *cx, const struct wait *want, struct bytes key)
{
    return want->kind == WAIT_FOR_LIST ? list_waiters_full(cx, key) : wakeup_queue_full(cx, want, key);
}

bool wait_refuse_past_limits(struct op_context *cx, const struct wait *want)
{
    if (want->n_keys > WAIT_KEYS_MAX) {
        if (cx->level >= LEVEL_THIRD)
            op_refuse_limit(cx, REFUSAL_TOO_MANY_WAIT_KEYS, want->n_keys);
        else
            op_refuse(cx, REFUSAL_QUEUE_FULL);
        return true;
    }
    for (uint32_t i = 0; i < want->n_keys; i++)
        if (is_full(cx, want, want->keys[i])) {
            op_refuse_queue_full(cx, want->keys[i]);
            return true;
        }
    return false;
}

static void join_lists(struct op_context *cx, const struct wait *want, uint64_t token, int64_t until_ms)
{
    struct buf guard = {0};
    if (cx->nesting.guard != nullptr && cx->level >= LEVEL_SEVENTH)
        guard_save(cx, cx->nesting.guard, &guard);
    struct bytes value = waiter_build(cx, want, buf_bytes(&guard), 0);
    buf_release(&guard);
    if (cx->out->failed)
        return;
    waiter_put(cx, token, value, until_ms);
    for (uint32_t i = 0; i < want->n_keys; i++)
        list_waiters_join(cx, want->keys[i], token);
}

void wait_begin(struct op_context *cx, const struct wait *want, int64_t timeout_ms)
{
    if (wait_refuse_past_limits(cx, want))
        return;
    uint64_t token = ++*cx->revision;
    int64_t until_ms = waiter_deadline_ms(cx, timeout_ms);
    if (want->kind == WAIT_FOR_LIST)
        join_lists(cx, want, token, until_ms);
    else
        wakeup_join(cx, want, token, until_ms);
    if (cx->nesting.once_session != 0 && cx->level >= LEVEL_THIRD)
        row_queue_push(cx, waiter_queue_of_session(cx->nesting.once_session), token);
    outcome_later(cx->out, token, cx->nesting.once_session, "", 0);
}

/* ---- Offering ---- */

void wait_ready_release(struct wait_ready *r)
{
    free(r->lists.base);
    free(r->wakeups.base);
    *r = (struct wait_ready){0};
}

void wait_note_all(struct op_context *cx, unsigned database)
{
    list_waiters_note_all(cx, database);
    wakeup_note_all(cx, database);
}

void wait_serve(struct op_context *cx)
{
    list_waiters_serve(cx);
    version_notes_record(cx);
    wakeup_serve(cx);
    cx->ready->lists.whole_databases = cx->ready->wakeups.whole_databases = 0;
}

/* ---- Taking ---- */

static void take_from_list(struct op_context *cx, const struct waiter *w)
{
    if (w->guard.len > 0 && !guard_check_saved(cx, w->guard)) {
        list_waiters_leave(cx, w);
        return;
    }
    waiter_delete(cx, w->token);
    list_waiters_take(cx, w);
}

/* The wait began with a login that has ended, but its client may have repeated the request with a new one. */
static void ask_for_retry(struct op_context *cx, size_t mark)
{
    if (cx->level < LEVEL_SEVENTH || !outcome_is_refusal(cx->out->base + mark, cx->out->len - mark, REFUSAL_LOGGED_OUT))
        return;
    cx->out->len = mark;
    op_refuse(cx, REFUSAL_RIGHTS_CHANGED);
}

static void wait_take(struct op_context *cx, const struct command *c)
{
    struct waiter w;
    uint64_t token = (uint64_t)c->nums[0];
    if (!waiter_load(cx, token, &w) || (w.kind == WAIT_FOR_LIST && !w.offered)) {
        op_refuse(cx, REFUSAL_UNBLOCKED);
        return;
    }
    size_t mark = cx->out->len;
    op_enter_database(cx, w.database); /* Until the command is over. */
    if (w.kind == WAIT_FOR_LIST) {
        take_from_list(cx, &w);
    } else if (!wakeup_take(cx, &w)) {
        return;
    }
    if (w.session == 0 || cx->out->failed)
        return;
    ask_for_retry(cx, mark);
    session_settle(cx, w.session, w.serial, bytes_at(cx->out->base + mark, cx->out->len - mark));
}

/* ---- Leaving ---- */

static void leave(struct op_context *cx, const struct waiter *w)
{
    unsigned database = op_enter_database(cx, w->database);
    if (w->kind == WAIT_FOR_LIST)
        list_waiters_leave(cx, w);
    else
        wakeup_leave(cx, w);
    op_enter_database(cx, database);
}

void wait_leave(struct op_context *cx, const struct command *c)
{
    struct waiter w;
    bool found = waiter_load(cx, (uint64_t)c->nums[0], &w);
    if (found)
        leave(cx, &w);
    outcome_int(cx->out, found);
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
    waiter_parse(row_bytes(row), little_u64(row->key + 1), &w);
    bool gone = d->session != 0 ? w.session == d->session : w.session == 0 && w.node == d->node && w.start < d->start;
    if (d->all_sessions ? w.session == 0 : !gone)
        return true;
    d->failed = !vec_reserve(&d->tokens, &d->cap, d->n + 1);
    if (d->failed)
        return false;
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
static void find_tokens(struct op_context *cx, struct dropping *d)
{
    d->work = &cx->work;
    if (rows_total(cx->rows, SPACE_WAITS).count > 0)
        rows_walk_in(cx->rows, SPACE_WAITS, 0, drop_look, d);
    cx->out->failed = cx->out->failed || d->failed;
    if (d->n > 0)
        qsort(d->tokens, d->n, sizeof *d->tokens, latest_first);
}

/* False: there is no such waiter. */
static bool drop_one(struct op_context *cx, uint64_t token)
{
    struct waiter w;
    if (!waiter_load(cx, token, &w))
        return false;
    leave(cx, &w);
    waiter_report(cx, STORE_WAIT_ENDED, token);
    return true;
}

/* The latest first, so that what goes back lies in its old order. */
static void drop(struct op_context *cx, struct dropping *d)
{
    find_tokens(cx, d);
    for (size_t i = 0; i < d->n && !cx->out->failed; i++)
        drop_one(cx, d->tokens[i]);
    free(d->tokens);
}

void wait_drop_node(struct op_context *cx, uint64_t node, uint64_t start)
{
    drop(cx, &(struct dropping){.node = node, .start = start});
}

void wait_drop_session(struct op_context *cx, uint64_t session)
{
    if (cx->level < LEVEL_THIRD) {
        drop(cx, &(struct dropping){.session = session});
        return;
    }
    while (drop_one(cx, row_queue_last(cx, waiter_queue_of_session(session))))
        continue;
}

void wait_index_sessions(struct op_context *cx)
{
    struct waiter w;
    struct dropping found = {.all_sessions = true};
    find_tokens(cx, &found);
    for (size_t i = found.n; i-- > 0;)
        if (waiter_load(cx, found.tokens[i], &w))
            row_queue_push(cx, waiter_queue_of_session(w.session), w.token);
    free(found.tokens);
}

/* An offer that nobody took: the node is gone, or so slow that its clients must ask again. */
static void void_offer(struct op_context *cx, const struct waiter *w)
{
    uint64_t node = w->node, start = w->start;
    wait_drop_node(cx, node, start + 1);
}

static bool due_one(struct op_context *cx, struct bytes key)
{
    struct waiter w;
    const struct row *row = rows_get_in(cx->rows, SPACE_WAITS, key.base, key.len);
    struct bytes lock;
    uint64_t token;
    if (row == NULL)
        return false;
    if (!row_has_expired(cx, row)) {
        space_note_expiry(cx, SPACE_WAITS, key, row->expire_ms);
        return false;
    }
    if (lock_record_key_parse(key, &lock, &token)) {
        lock_expire_record(cx, lock, token);
        return true;
    }
    if (key.len != WAITER_KEY_BYTES || !waiter_load(cx, little_u64(key.base + 1), &w))
        return false;
    if (w.offered && w.session != 0) { /* The offer of a list to a session never lapses. */
        unsigned database = op_enter_database(cx, w.database);
        wakeup_pass_over(cx, &w);
        op_enter_database(cx, database);
    } else if (w.offered) {
        void_offer(cx, &w);
    } else {
        leave(cx, &w);
        waiter_report(cx, STORE_WAIT_TIMED_OUT, w.token);
    }
    return true;
}

static void wait_due(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++)
        n += due_one(cx, c->args[i]);
    outcome_int(cx->out, n);
}

enum wait_standing wait_standing(struct rows *rows, uint64_t token, int64_t *ret_until_ms)
{
    const struct row *row = waiter_row(rows, token);
    if (row == NULL)
        return WAIT_GONE;
    *ret_until_ms = row->expire_ms;
    return row->value[AT_OFFERED] != 0 ? WAIT_OFFERED : WAIT_QUEUED;
}

const struct op_row wait_ops[] = {
    {OP_WAIT_TAKE, wait_take, 0, 1, 1, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER | TRAIT_ELEMENTS, .event = "lpop"},
    {OP_WAIT_LEAVE, wait_leave, 0, 1, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    {OP_WAIT_DUE, wait_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {0},
};
