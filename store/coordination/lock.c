/* lock.c - the rules of locks. lock_rows.h stores their holders and waiters.
 *
 * Each operation loads the lock, removes expired records, does its work, grants what can be granted, and saves the lock.
 * A spread lock is too large to scan for expired records. There, every record is checked before it is used, and the
 * leader proposes the removal of the others when their rows expire.
 * Invariant: a session is listed with exactly the locks in which it has a record (session_own, session_disown). */
#include "store/coordination/lock.h"
#include "store/text/number.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/lock_view.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include <string.h>

/* ---- Records come and go ---- */

static void tell(struct family *f, enum store_event_kind kind, const struct lock *l, uint64_t token)
{
    const struct store_event e = {.kind = kind, .token = token, .name = l->name};
    family_tell(f, &e);
}

/* Removes a record. If it is a waiter, its client gets an event with the reason. */
static void take_out(struct family *f, struct lock *l, const struct lock_record *r, enum store_event_kind why)
{
    struct lock_record other;
    lock_remove(f, l, r);
    if (!r->holds)
        tell(f, why, l, r->token);
    if (!lock_first_of_session(f, l, r->session, &other))
        session_disown(f, r->session, l->name);
}

static bool fits(struct family *f, const struct lock *l, const struct lock_record *r)
{
    struct lock_record first;
    if (l->permits > 0)
        return l->taken + r->permits <= l->permits;
    if (l->n_holders == 0)
        return true;
    return (r->flags & RECORD_SHARED) != 0 && lock_first_holder(f, l, &first) && (first.flags & RECORD_SHARED) != 0;
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t after(uint64_t ms, int64_t more)
{
    int64_t sum;
    if (more <= 0)
        return ROW_NO_EXPIRY;
    return __builtin_add_overflow((int64_t)ms, more, &sum) ? ROW_NO_EXPIRY : sum;
}

/* From now on, or again, for its lease; never past its longest time. */
static void begin_lease(const struct family *f, struct lock_record *r)
{
    r->until_ms = earlier(after(f->clock_ms, r->lease_ms), after(r->since_ms, r->longest_ms));
}

/* Never shortens the hold: its holder may still rely on the earlier deadline. */
static void restart_lease(const struct family *f, struct lock_record *r)
{
    int64_t promised_ms = r->until_ms;
    begin_lease(f, r);
    if (r->until_ms < promised_ms)
        r->until_ms = promised_ms;
}

static void begin_hold(const struct family *f, struct lock_record *r)
{
    r->since_ms = f->clock_ms;
    r->depth = 1;
    begin_lease(f, r);
}

/* True when the record had expired and is now removed. */
static bool expire(struct family *f, struct lock *l, const struct lock_record *r)
{
    if (!lock_record_expired(f, r))
        return false;
    take_out(f, l, r, STORE_LOCK_TIMED_OUT);
    return true;
}

static void grant(struct family *f, struct lock *l)
{
    struct lock_record r;
    while (lock_first_waiter(f, l, &r)) {
        if (expire(f, l, &r))
            continue;
        if (session_owner_is_revoked(f, r.session, r.token)) {
            take_out(f, l, &r, STORE_LOCK_WITHDRAWN);
            continue;
        }
        if (!fits(f, l, &r))
            return;
        begin_hold(f, &r);
        lock_promote(f, l, &r);
        tell(f, STORE_LOCK_GRANTED, l, r.token);
    }
}

static void settle(struct family *f, struct lock *l)
{
    struct lock_record r;
    while (lock_find_expired(f, l, &r))
        take_out(f, l, &r, STORE_LOCK_TIMED_OUT);
    grant(f, l);
}

/* The record with this token, unless it has expired. Call grant() afterwards. */
static bool find_live(struct family *f, struct lock *l, uint64_t token, struct lock_record *ret)
{
    return lock_find(f, l, token, ret) && !expire(f, l, ret);
}

static bool lock_open(struct family *f, struct bytes name, struct lock *l)
{
    if (!lock_load(f, name, l))
        return false;
    settle(f, l);
    return true;
}

/* ---- Acquiring ---- */

enum { NUM_SESSION, NUM_LEASE, NUM_WAIT, NUM_LONGEST, NUM_PERMITS, NUM_OF };

static int64_t clamp_ms(int64_t ms)
{
    return ms < 0 ? 0 : ms > LOCK_MS_MAX ? LOCK_MS_MAX : ms;
}

static struct lock_record record_new(struct family *f, const struct command *c)
{
    return (struct lock_record){.session = (uint64_t)c->nums[NUM_SESSION],
                                .token = ++*f->revision,
                                .since_ms = f->clock_ms,
                                .lease_ms = clamp_ms(c->nums[NUM_LEASE]),
                                .longest_ms = clamp_ms(c->nums[NUM_LONGEST]),
                                .permits = (uint32_t)c->nums[NUM_PERMITS],
                                .flags = (c->flags & CMD_SHARED) != 0 ? RECORD_SHARED : 0};
}

/* Finds the hold that a reentrant request enters once more. */
static bool find_reentered(struct family *f, const struct lock *l, const struct command *c, struct lock_record *ret)
{
    bool shared = (c->flags & CMD_SHARED) != 0;
    bool more = (c->flags & CMD_REENTRANT) != 0 && lock_first_of_session(f, l, (uint64_t)c->nums[NUM_SESSION], ret);
    for (; more && ret->holds; more = lock_next_of_session(f, l, ret)) {
        bool same = ret->permits == (uint32_t)c->nums[NUM_PERMITS] && ((ret->flags & RECORD_SHARED) != 0) == shared;
        if (same && ret->depth < UINT16_MAX && !lock_record_expired(f, ret))
            return true;
    }
    return false;
}

static void answer_later(struct family *f, const struct lock *l, const struct lock_record *r)
{
    outcome_later(f->out, r->token, r->session, l->name.base, l->name.len);
}

/* Among the holders, or at the end of the queue. */
static void acquire_new(struct family *f, struct lock *l, const struct command *c)
{
    int64_t wait_ms = f->at_once ? 0 : clamp_ms(c->nums[NUM_WAIT]);
    if (lock_n_records(l) == 0)
        l->permits = (uint32_t)c->nums[NUM_OF];
    struct lock_record r = {.permits = (uint32_t)c->nums[NUM_PERMITS],
                            .flags = (c->flags & CMD_SHARED) != 0 ? RECORD_SHARED : 0};
    bool at_once = l->n_waiters == 0 && fits(f, l, &r);
    if (!at_once && wait_ms == 0) {
        outcome_nil(f->out);
        return;
    }
    if (!at_once && l->n_waiters >= LOCK_QUEUE_MAX) {
        family_refuse_queue_full(f, l->name);
        return;
    }
    if (!session_own(f, (uint64_t)c->nums[NUM_SESSION], l->name)) {
        family_refuse(f, REFUSAL_TOO_MANY_LOCKS);
        return;
    }
    r = record_new(f, c);
    r.until_ms = after(f->clock_ms, wait_ms);
    if (at_once)
        begin_hold(f, &r);
    r.holds = at_once;
    lock_add(f, l, &r);
    if (at_once)
        outcome_int(f->out, (int64_t)r.token);
    else
        answer_later(f, l, &r);
}

static void acquire(struct family *f, struct lock *l, const struct command *c)
{
    struct lock_record again;
    if (lock_n_records(l) > 0 && l->permits != (uint32_t)c->nums[NUM_OF]) {
        char detail[NUMBER_INT_BYTES_MAX];
        outcome_refusal(f->out, REFUSAL_LOCK_PERMITS, detail, number_write_int(detail, l->permits));
    } else if (find_reentered(f, l, c, &again)) {
        again.depth++;
        restart_lease(f, &again);
        lock_update(f, l, &again);
        outcome_int(f->out, (int64_t)again.token);
    } else {
        acquire_new(f, l, c);
    }
}

/* Encoders keep to these; what comes over a link may not. */
static bool is_sound(const struct command *c)
{
    int64_t n = c->nums[NUM_PERMITS], of = c->nums[NUM_OF];
    bool permits = of == 0 ? n == 0 : of > 0 && of <= LOCK_PERMITS_MAX && n > 0 && n <= of;
    return permits && c->args[0].len > 0 && c->args[0].len <= LOCK_NAME_BYTES_MAX;
}

static void lock_acquire(struct family *f, const struct command *c)
{
    struct lock l;
    if (!is_sound(c)) {
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (!session_touch(f, (uint64_t)c->nums[NUM_SESSION]) || !lock_open(f, c->args[0], &l))
        return;
    acquire(f, &l, c);
    lock_save(f, &l);
}

/* ---- Releasing and extending ---- */

/* Finds the session's hold with this token, or with token 0 its first hold. Call grant() afterwards. */
static bool find_hold(struct family *f, struct lock *l, uint64_t session, uint64_t token, struct lock_record *ret)
{
    if (token != 0)
        return find_live(f, l, token, ret) && ret->session == session && ret->holds;
    while (lock_first_of_session(f, l, session, ret))
        if (!expire(f, l, ret))
            return ret->holds;
    return false;
}

static void withdraw(struct family *f, struct lock *l, uint64_t session)
{
    struct lock_record r;
    while (lock_last_of_session(f, l, session, &r) && !r.holds)
        take_out(f, l, &r, STORE_LOCK_WITHDRAWN);
}

static int64_t release(struct family *f, struct lock *l, uint64_t session, uint64_t token)
{
    struct lock_record r;
    if (!find_hold(f, l, session, token, &r)) {
        if (token == 0)
            withdraw(f, l, session); /* It gave up waiting, and does not know its token. */
        return 0;
    }
    if (r.depth > 1) {
        r.depth--;
        lock_update(f, l, &r);
    } else {
        take_out(f, l, &r, STORE_LOCK_WITHDRAWN);
    }
    return 1;
}

static void lock_release(struct family *f, const struct command *c)
{
    struct lock l;
    uint64_t session = (uint64_t)c->nums[0];
    if (!session_touch(f, session) || !lock_open(f, c->args[0], &l))
        return;
    int64_t n = release(f, &l, session, (uint64_t)c->nums[1]);
    grant(f, &l);
    lock_save(f, &l);
    outcome_int(f->out, n);
}

static void lock_extend(struct family *f, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    uint64_t session = (uint64_t)c->nums[0], token = (uint64_t)c->nums[1];
    if (f->level < LEVEL_THIRD || token == 0 || c->nums[2] <= 0) {
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (!session_touch(f, session) || !lock_open(f, c->args[0], &l))
        return;
    bool holds = find_hold(f, &l, session, token, &r);
    if (holds && r.lease_ms > 0) {
        r.lease_ms = clamp_ms(c->nums[2]);
        restart_lease(f, &r);
        lock_update(f, &l, &r);
    }
    grant(f, &l);
    lock_save(f, &l);
    outcome_int(f->out, holds);
}

/* Nobody waits for this request's answer any more: whether it was granted meanwhile or not, it goes. */
void lock_leave(struct family *f, const struct command *c)
{
    struct lock l;
    uint64_t session = (uint64_t)c->nums[0], token = (uint64_t)c->nums[1];
    if (!lock_open(f, c->args[0], &l))
        return;
    struct lock_record r;
    bool found = find_live(f, &l, token, &r) && r.session == session;
    if (found)
        take_out(f, &l, &r, STORE_LOCK_WITHDRAWN);
    grant(f, &l);
    lock_save(f, &l);
    outcome_int(f->out, found);
}

static void lock_break(struct family *f, const struct command *c)
{
    struct lock l;
    if (!lock_open(f, c->args[0], &l))
        return;
    uint32_t n = l.n_holders;
    for (struct lock_record r; lock_last_holder(f, &l, &r);)
        take_out(f, &l, &r, STORE_LOCK_WITHDRAWN);
    if (n > 0) {
        const struct store_event e = {
            .kind = STORE_LOCK_BROKEN, .name = l.name, .reason = c->args[1], .who = c->args[2]};
        family_tell(f, &e);
    }
    grant(f, &l);
    lock_save(f, &l);
    outcome_int(f->out, n);
}

void lock_drop_session(struct family *f, struct bytes name, uint64_t session)
{
    struct lock l;
    if (!lock_open(f, name, &l))
        return;
    for (struct lock_record r; lock_last_of_session(f, &l, session, &r);)
        take_out(f, &l, &r, STORE_LOCK_ORPHANED);
    grant(f, &l);
    lock_save(f, &l);
}

/* The leader named it; by now it may have changed. */
static bool due_one(struct family *f, struct bytes name)
{
    struct lock l;
    const struct row *row = lock_row(f->rows, name);
    if (row == NULL)
        return false;
    int64_t expire_ms = row->expire_ms;
    if (!lock_open(f, name, &l))
        return false;
    bool changed = l.changed;
    lock_save(f, &l);
    if (!changed)
        family_note_in(f, SPACE_LOCKS, name, expire_ms);
    return changed;
}

static void lock_due(struct family *f, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++)
        n += due_one(f, c->args[i]);
    outcome_int(f->out, n);
}

void lock_expire_record(struct family *f, struct bytes name, uint64_t token)
{
    struct lock l;
    struct lock_record r;
    if (!lock_open(f, name, &l))
        return;
    if (lock_find(f, &l, token, &r) && expire(f, &l, &r))
        grant(f, &l);
    lock_save(f, &l);
}

/* ---- Guarding ---- */

static void refuse_stale(struct family *f, const struct lock *l)
{
    char detail[LOCK_NAME_BYTES_MAX + 1 + NUMBER_INT_BYTES_MAX];
    size_t len = l->name.len < LOCK_NAME_BYTES_MAX ? l->name.len : LOCK_NAME_BYTES_MAX;
    memcpy(detail, l->name.base, len);
    detail[len++] = ' ';
    struct lock_record last;
    bool shows_token = users_caller_sees(f, l->name) && lock_last_holder(f, l, &last);
    len += number_write_int(detail + len, shows_token ? (int64_t)last.token : 0);
    outcome_refusal(f->out, REFUSAL_STALE_TOKEN, detail, len);
}

static void lock_guard(struct family *f, const struct command *c)
{
    struct lock l;
    bool current = false;
    if (!lock_open(f, c->args[1], &l))
        return;
    struct lock_record r;
    if (lock_find(f, &l, (uint64_t)c->nums[0], &r) && r.holds && !lock_record_expired(f, &r))
        current = true;
    if (!current)
        refuse_stale(f, &l);
    lock_save(f, &l);
    f->guard = c;
    if (current)
        family_run_nested(f, c->args[0]);
    f->guard = NULL;
}

/* ---- Telling ---- */

enum lock_standing lock_standing(struct rows *rows, struct bytes name, uint64_t token, int64_t *ret_until_ms)
{
    struct lock_record r;
    if (!lock_peek(rows, name, token, &r))
        return LOCK_GONE;
    *ret_until_ms = r.until_ms;
    return r.holds ? LOCK_HELD : LOCK_WAITING;
}

uint32_t lock_n_waiters(struct rows *rows, struct bytes name)
{
    struct lock l = {0};
    struct lock_record first;
    const struct row *row = lock_row(rows, name);
    if (row != NULL)
        lock_summary(row, &l, &first);
    return l.n_waiters;
}

bool lock_request_queues(const struct command *c)
{
    return c->n_args > 0 && c->n_nums > NUM_WAIT && c->nums[NUM_WAIT] > 0 && (c->flags & CMD_REENTRANT) == 0;
}

static bool first_party(struct family *f, const struct lock *l, bool holders, struct lock_record *ret)
{
    return holders ? lock_first_holder(f, l, ret) : lock_first_waiter(f, l, ret);
}

static void view_parties(struct family *f, const struct lock *l, bool holders, struct lock_party *ret)
{
    struct lock_record r;
    bool more = first_party(f, l, holders, &r);
    for (size_t i = 0; more && i < LOCK_VIEW_PARTIES; i++, more = lock_next(f, l, &r))
        ret[i] = (struct lock_party){r.session, r.token, r.since_ms, (r.flags & RECORD_SHARED) != 0};
}

bool lock_view(struct family *f, struct bytes name, struct lock_view *ret)
{
    struct lock l;
    if (!lock_load(f, name, &l))
        return false;
    *ret = (struct lock_view){name, l.n_holders, l.n_waiters, l.permits};
    view_parties(f, &l, true, ret->holders);
    view_parties(f, &l, false, ret->waiters);
    return true;
}

static void put_text(struct outcome_buf *out, const char *name, const char *value)
{
    outcome_bulk(out, name, strlen(name));
    outcome_bulk(out, value, strlen(value));
}

static void put_number(struct outcome_buf *out, const char *name, int64_t n)
{
    outcome_bulk(out, name, strlen(name));
    outcome_int(out, n);
}

static void put_record(struct family *f, const struct lock_record *r)
{
    int64_t left = r->until_ms == ROW_NO_EXPIRY ? -1 : r->until_ms - (int64_t)f->now_ms;
    outcome_map(f->out, 8);
    put_number(f->out, "session", (int64_t)r->session);
    outcome_bulk(f->out, "name", 4);
    session_put_name(f, r->session);
    put_number(f->out, "token", (int64_t)r->token);
    put_number(f->out, r->holds ? "held" : "waiting", f->now_ms > r->since_ms ? (int64_t)(f->now_ms - r->since_ms) : 0);
    put_number(f->out, "left", r->until_ms != ROW_NO_EXPIRY && left < 0 ? 0 : left);
    put_text(f->out, "mode", (r->flags & RECORD_SHARED) != 0 ? "shared" : "exclusive");
    put_number(f->out, "permits", r->permits);
    put_number(f->out, "depth", r->depth);
}

static void put_records(struct family *f, const struct lock *l, const char *name, bool holders)
{
    struct lock_record r;
    outcome_bulk(f->out, name, strlen(name));
    outcome_array(f->out, holders ? l->n_holders : l->n_waiters);
    for (bool more = first_party(f, l, holders, &r); more; more = lock_next(f, l, &r))
        put_record(f, &r);
}

static void lock_info(struct family *f, const struct command *c)
{
    struct lock l;
    if (!lock_load(f, c->args[0], &l))
        return;
    if (lock_n_records(&l) == 0) {
        outcome_nil(f->out);
    } else {
        outcome_map(f->out, 4);
        outcome_bulk(f->out, "name", 4);
        outcome_bulk(f->out, l.name.base, l.name.len);
        put_number(f->out, "permits", l.permits);
        put_records(f, &l, "holders", true);
        put_records(f, &l, "waiters", false);
    }
}

struct listing {
    struct family *f;
    struct bytes glob;
    bool sees_all;
    uint32_t n;
};

static bool list_one(void *ctx, const struct row *row)
{
    struct listing *list = ctx;
    struct outcome_buf *out = list->f->out;
    struct lock l = {0};
    struct lock_record first = {0};
    uint64_t rights_work = list->sees_all ? 0 : list->f->caller.rights.len;
    if (!family_step(list->f, WORK_ROW_WALKED + rights_work))
        return false;
    if (!family_matches(list->f, list->glob, bytes_at(row->key, row->key_len)) ||
        (!list->sees_all && !users_caller_sees(list->f, bytes_at(row->key, row->key_len))))
        return true;
    lock_summary(row, &l, &first);
    outcome_map(out, 5);
    outcome_bulk(out, "name", 4);
    outcome_bulk(out, row->key, row->key_len);
    put_number(out, "session", (int64_t)first.session);
    put_number(out, "token", (int64_t)first.token);
    put_number(out, "holders", l.n_holders);
    put_number(out, "waiters", l.n_waiters);
    list->n++;
    return !out->failed;
}

static void lock_list(struct family *f, const struct command *c)
{
    struct listing list = {.f = f, .glob = c->args[0], .sees_all = users_caller_sees_all(f)};
    size_t at = f->out->len;
    outcome_array(f->out, 0);
    rows_walk_in(f->rows, SPACE_LOCKS, 0, list_one, &list);
    outcome_array_recount(f->out, at, list.n);
}

const struct op_row lock_ops[] = {
    {OP_LOCK_ACQUIRE, lock_acquire, 1, 1, 6, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_RELEASE, lock_release, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_EXTEND, lock_extend, 1, 1, 3, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_BREAK, lock_break, 3, 3, 0, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_LEAVE, lock_leave, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    {OP_GUARD, lock_guard, 2, 2, 1, ANY_KIND, TRAIT_FRAME},
    {OP_LOCK_DUE, lock_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {OP_LOCK_INFO, lock_info, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_LOCK_LIST, lock_list, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {0},
};
