/* wait_invariants.c - checks blocked requests and the queues of their keys, including that no wake-up was lost. */
#include "store/base/little.h"
#include "store/context/invariants.h"
#include "store/coordination/list_waiters.h"
#include "store/coordination/session.h"
#include "store/coordination/wakeup.h"

static uint64_t place_hash(uint64_t token, unsigned database, bool is_list, struct bytes key)
{
    return fact_hash(token, 2 * (uint64_t)database + is_list, key);
}

/* A key that is named twice has one place in the queue. */
static bool is_repeated(const struct waiter *w, struct bytes key)
{
    for (size_t at = WAITER_HEAD_BYTES;;) {
        struct bytes other = waiter_next_key(w->value, &at);
        if (bytes_equal(other, key))
            return other.base != key.base;
    }
}

static void check_waiter(struct invariants *c, const struct waiter *w)
{
    int64_t ttl_ms;
    bool is_list = w->kind == WAIT_FOR_LIST;
    bool is_queued = is_list ? !w->offered : w->value.base[AT_OFFERED] != PASSED_OVER;
    invariant(c, w->session == 0 || session_version(c->cx->rows, w->session, &ttl_ms) != 0,
              "waiter: its session exists");
    invariant(c, !w->offered || w->until_ms != ROW_NO_EXPIRY || (w->session != 0 && !is_queued),
              "waiter: an offer expires unless a session keeps it");
    if (w->session != 0 && c->cx->level >= LEVEL_THIRD)
        c->balances[BALANCE_SESSION_WAITS] += fact_hash(w->session, w->token, bytes_of_text(""));
    for (size_t i = 0, at = WAITER_HEAD_BYTES; is_queued && i < w->n_keys; i++) {
        struct bytes key = waiter_next_key(w->value, &at);
        if (!is_repeated(w, key))
            c->balances[BALANCE_WAIT_QUEUES] += place_hash(w->token, w->database, is_list, key);
    }
}

static void check_list_queue(struct invariants *c, struct bytes key, struct bytes tokens)
{
    const struct row_queue overflow = {QUEUE_LIST_WAITERS, c->cx->database, key};
    const struct row *list = key_find(c->cx, key);
    size_t n_in_row = tokens.len / 8, n = n_in_row + row_queue_check_invariants(c, overflow);
    uint64_t previous = 0;
    invariant(c, n_in_row > 0, "wait queue: a stored queue is not empty");
    invariant(c, list == NULL || list->type != VALUE_LIST, "wait queue: a list with elements has no waiters");
    for (size_t i = 0; i < n; i++) {
        uint64_t token = i < n_in_row ? little_u64(tokens.base + 8 * i)
                                      : row_queue_next(c->cx, overflow, i == n_in_row ? 0 : previous);
        invariant(c, token > previous, "wait queue: the waiters of a list are in arrival order");
        c->balances[BALANCE_WAIT_QUEUES] -= place_hash(token, c->cx->database, true, key);
        previous = token;
    }
}

static void check_wakeup_queue(struct invariants *c, struct row_queue q)
{
    struct op_context *cx = c->cx;
    struct waiter first;
    if (!invariant(c, row_queue_check_invariants(c, q) > 0, "wait queue: a stored queue is not empty"))
        return;
    for (uint64_t token = 0; (token = row_queue_next(cx, q, token)) != 0;)
        c->balances[BALANCE_WAIT_QUEUES] -= place_hash(token, cx->database, false, q.name);
    const struct row *row = rows_get_in(cx->rows, cx->keys, q.name.base, q.name.len);
    bool has_expired = row != NULL && row_has_expired(cx, row); /* Its removal will wake the waiters. */
    if (!has_expired && waiter_load(cx, row_queue_first(cx, q), &first))
        invariant(c, first.offered || wakeup_supply(cx, &first, q.name) == 0,
                  "wait queue: the first waiter is woken if it can continue");
}

void wait_check_invariants(struct invariants *c, const struct row *row)
{
    struct op_context *cx = c->cx;
    struct waiter w;
    struct row_queue ids;
    if (row->key[0] == 't' && waiter_load(cx, little_u64(row->key + 1), &w)) {
        check_waiter(c, &w);
    } else if (row->key[0] == WAITS_MARK_LIST || row->key[0] >= WAITS_MARK_OTHER_LISTS) {
        op_enter_database(cx, row->key[0] == WAITS_MARK_LIST ? 0 : row->key[0] - WAITS_MARK_OTHER_LISTS);
        row = rows_get_in(cx->rows, SPACE_WAITS, row->key, row->key_len); /* Marks the row as owned. */
        check_list_queue(c, bytes_at(row->key + 1, row->key_len - 1), row_bytes(row));
    } else if (row_queue_is_head(bytes_at(row->key, row->key_len), QUEUE_WAKEUP_IDS, &ids)) {
        op_enter_database(cx, (unsigned)ids.owner);
        row_queue_check_invariants(c, ids);
        for (uint64_t id = 0; c->violated == NULL && (id = row_queue_next(cx, ids, id)) != 0;)
            check_wakeup_queue(c, (struct row_queue){QUEUE_WAKEUP_WAITERS, id, ids.name});
    }
}
