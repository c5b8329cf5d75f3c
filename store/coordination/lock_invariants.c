/* lock_invariants.c - checks a lock in either of its forms. The rules are restated here rather than shared with lock.c,
 * so that a bug in them cannot hide itself. */
#include "store/context/invariants.h"
#include "store/context/row_queue.h"
#include "store/coordination/lock.h"
#include "store/coordination/lock_rows.h"

/* Of the records so far. */
struct totals {
    uint64_t last_token, permits;
    uint32_t n, n_exclusive, n_by_session;
    int64_t nearest_ms;
};

static void check_records_of_session(struct invariants *c, const struct lock *l, struct lock_record r,
                                     struct totals *sum)
{
    uint64_t session = r.session;
    c->balances[BALANCE_SESSION_LOCKS] += fact_hash(session, 0, l->name);
    uint32_t length = row_queue_check_invariants(c, (struct row_queue){QUEUE_LOCK_SESSION, session, l->name}), n = 1;
    while (c->violated == NULL && lock_next_of_session(c->cx, l, &r) && r.session == session)
        n++;
    invariant(c, length == (l->is_spread ? n : 0), "lock: a session's queue has only that session's records");
    sum->n_by_session += n;
}

static void check_owner(struct invariants *c, const struct lock *l, const struct lock_record *r)
{
    struct lock_record first;
    bool is_indexed = lock_first_of_owner(c->cx, l, lock_record_owner(r), &first);
    if (!invariant(c, is_indexed && first.token <= r->token, "lock: a record with an owner is in that owner's queue"))
        return;
    invariant(c, first.token == r->token || !first.holds, "lock: an owner that holds has no other record");
    invariant(c, row_queue_check_invariants(c, lock_queue_of_entries(l, r)) == r->depth,
              "lock: a hold counts its entries");
    if (first.token == r->token)
        row_queue_check_invariants(c, lock_queue_of_owner(l, lock_record_owner(r)));
}

/* Returns whether this record and all before it could hold the lock together. */
static bool check_record(struct invariants *c, const struct lock *l, const struct lock_record *r, struct totals *sum)
{
    struct lock_record first;
    invariant(c, r->token > sum->last_token && r->token <= *c->cx->revision, "lock: tokens grow in arrival order");
    invariant(c, r->holds == (sum->n < l->n_holders) && r->holds == (r->depth > 0),
              "lock: holders come before waiters");
    invariant(c, !r->holds || r->longest_ms == 0 || (uint64_t)r->until_ms - r->since_ms <= (uint64_t)r->longest_ms,
              "lock: a hold ends within its longest time");
    invariant(c, (r->session == 0) == (lock_record_has_entries(r) ? r->holds : r->owner_len > 0),
              "lock: only a run and an owner's hold have no session");
    if (lock_record_has_entries(r))
        check_owner(c, l, r);
    if (r->session == 0)
        sum->n_by_session++;
    else if (lock_first_of_session(c->cx, l, r->session, &first) && first.token == r->token)
        check_records_of_session(c, l, first, sum);
    sum->last_token = r->token;
    sum->permits += r->permits;
    sum->n++;
    sum->n_exclusive += (r->flags & RECORD_SHARED) == 0;
    sum->nearest_ms = r->until_ms < sum->nearest_ms ? r->until_ms : sum->nearest_ms;
    return l->permits > 0 ? sum->permits <= l->permits : sum->n == 1 || sum->n_exclusive == 0;
}

void lock_check_invariants(struct invariants *c, const struct row *row)
{
    struct lock l;
    struct lock_record r, shown;
    struct totals sum = {.nearest_ms = ROW_NO_EXPIRY};
    lock_summary(row, &l, &shown);
    if (!lock_load(c->cx, bytes_at(row->key, row->key_len), &l))
        return;
    uint32_t queued = row_queue_check_invariants(c, (struct row_queue){QUEUE_LOCK_HOLDERS, 0, l.name}) +
                      row_queue_check_invariants(c, (struct row_queue){QUEUE_LOCK_WAITERS, 0, l.name});
    bool more = invariant(c,
                          lock_first_holder(c->cx, &l, &r) && r.token == shown.token && r.session == shown.session &&
                              bytes_equal(lock_record_owner(&r), lock_record_owner(&shown)),
                          "lock: the row names the first holder");
    while (more && invariant(c, check_record(c, &l, &r, &sum), "lock: holders do not exclude each other"))
        more = lock_next(c->cx, &l, &r);
    invariant(c, sum.n == l.n_holders && sum.permits == l.taken, "lock: the row counts the holders and their permits");
    more = lock_first_waiter(c->cx, &l, &r);
    while (more && invariant(c, !check_record(c, &l, &r, &sum), "lock: no waiter could be granted the lock"))
        more = lock_next(c->cx, &l, &r);
    invariant(c, sum.n == lock_n_records(&l) && sum.n_by_session == sum.n && queued == (l.is_spread ? sum.n : 0),
              "lock: the row and the queues count the same records");
    invariant(c, row->expire_ms == (l.is_spread ? ROW_NO_EXPIRY : sum.nearest_ms),
              "lock: the row expires at the nearest deadline");
}
