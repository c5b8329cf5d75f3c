/* session_invariants.c - checks a session: its deadline, its stored replies, and its lists of what it owns. */
#include "store/context/invariants.h"
#include "store/context/session_keys.h"
#include "store/coordination/session.h"
#include "store/coordination/session_locks.h"
#include "store/coordination/session_row.h"
#include "store/coordination/waiter.h"
#include "store/text/number.h"

static void check_replies(struct invariants *c, const struct session *s)
{
    struct answer a, first;
    uint32_t n = 0;
    for (size_t at = 0; answer_next(s->answers, &at, &a); n++) {
        invariant(c, a.serial > 0 && a.serial <= s->last_serial, "session: no reply is past the last sequence number");
        invariant(c, find_answer(s, a.serial, &first) && first.outcome.base == a.outcome.base,
                  "session: a sequence number has one reply");
    }
    invariant(c, n == s->n_answers, "session: the row counts its replies");
    invariant(c, n <= SESSION_ANSWERS_MAX && s->answers.len <= SESSION_ANSWERS_BYTES_MAX,
              "session: the replies are within their limits");
}

static void check_locks(struct invariants *c, uint64_t id, const struct session *s)
{
    uint32_t length = row_queue_check_invariants(c, (struct row_queue){QUEUE_SESSION_LOCKS, id});
    invariant(c, length == (is_spread(s) ? s->n_locks : 0), "session: the row counts its locks");
    for (size_t at = 0; !is_spread(s) && at < s->locks.len; at += LOCK_HEAD_BYTES + lock_at(s->locks.base + at).len)
        c->balances[BALANCE_SESSION_LOCKS] -= fact_hash(id, 0, lock_at(s->locks.base + at));
    for (struct session_lock lock = {0}; length > 0 && c->violated == NULL; length--) {
        invariant(c,
                  session_locks_next(c->cx, id, &lock) && session_locks_has(c->cx, id, bytes_at(lock.name, lock.len)),
                  "session: a lock is indexed by name and by number");
        c->balances[BALANCE_SESSION_LOCKS] -= fact_hash(id, 0, bytes_at(lock.name, lock.len));
    }
}

void session_check_invariants(struct invariants *c, const struct row *row)
{
    struct session s = session_parse(row);
    int64_t id = 0;
    invariant(c, number_read_int(row->key, row->key_len, &id), "session: the key is a number");
    invariant(c,
              row->wall_ms >= SESSION_TTL_MS_MIN && row->wall_ms <= SESSION_TTL_MS_MAX &&
                  row->expire_ms <= expiry_from_now(c->cx, row->wall_ms, 0).ms,
              "session: the deadline is within a valid TTL");
    check_replies(c, &s);
    check_locks(c, (uint64_t)id, &s);
    session_keys_check_invariants(c, (uint64_t)id);
    struct row_queue waits = waiter_queue_of_session((uint64_t)id);
    row_queue_check_invariants(c, waits);
    for (uint64_t token = 0; c->violated == NULL && (token = row_queue_next(c->cx, waits, token)) != 0;)
        c->balances[BALANCE_SESSION_WAITS] -= fact_hash((uint64_t)id, token, bytes_of_text(""));
}
