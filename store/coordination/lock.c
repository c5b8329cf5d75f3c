/* lock.c - the rules of locks. lock_rows.h stores their holders and waiters.
 *
 * Each operation loads the lock, removes expired records, does its work, grants what can be granted, and saves the lock.
 * A spread lock is too large to scan for expired records. There, every record is checked before it is used, and the
 * leader proposes the removal of the others when their rows expire.
 * Invariant: a session is listed with exactly the locks in which it has a record (session_own, session_disown). */
#include "store/coordination/lock.h"
#include "store/base/minmax.h"
#include "store/context/notify.h"
#include "store/coordination/job_hooks.h"
#include "store/text/number.h"
#include "store/coordination/lock_recovery.h"
#include "store/coordination/session.h"
#include <stdckdint.h>
#include <string.h>

/* ---- Records come and go ---- */

static void tell(struct op_context *cx, enum store_event_kind kind, const struct lock *l, uint64_t token)
{
    const struct store_event e = {.kind = kind, .token = token, .clock_ms = cx->clock_ms, .name = l->name};
    notify_store_event(cx, &e);
}

static void disown_if_last(struct op_context *cx, const struct lock *l, uint64_t session)
{
    struct lock_record other;
    if (!lock_first_of_session(cx, l, session, &other))
        session_disown(cx, session, l->name);
}

/* A record of a run expires only when that run has released it. */
static void notify_run(struct op_context *cx, const struct lock_record *r)
{
    if ((r->flags & RECORD_OF_RUN) != 0 && !lock_record_expired(cx, r))
        cx->hooks->jobs->run_lock_changed(cx, lock_record_owner(r));
}

/* The client of an absent request has not learned of its grant. */
static bool is_grant_withheld(const struct lock_record *r)
{
    return r->holds && (r->flags & RECORD_ABSENT) != 0;
}

/* Removes a record. If its client still waits, that client gets an event with the reason. */
static void take_out(struct op_context *cx, struct lock *l, const struct lock_record *r, enum store_event_kind why)
{
    lock_remove(cx, l, r);
    if (!r->holds)
        tell(cx, why, l, r->token);
    if (is_grant_withheld(r))
        tell(cx, STORE_LOCK_WITHDRAWN, l, r->token);
    tell(cx, STORE_LOCK_ENDED, l, r->token);
    disown_if_last(cx, l, r->session);
    notify_run(cx, r);
}

static bool fits(struct op_context *cx, const struct lock *l, const struct lock_record *r)
{
    struct lock_record first;
    if (l->permits > 0)
        return l->taken + r->permits <= l->permits;
    if (l->n_holders == 0)
        return true;
    return (r->flags & RECORD_SHARED) != 0 && lock_first_holder(cx, l, &first) && (first.flags & RECORD_SHARED) != 0;
}

static int64_t after(uint64_t ms, int64_t more)
{
    int64_t sum;
    if (more <= 0)
        return ROW_NO_EXPIRY;
    return ckd_add(&sum, (int64_t)ms, more) ? ROW_NO_EXPIRY : sum;
}

/* From now on, or again, for its lease; never past its longest time. */
static void begin_lease(const struct op_context *cx, struct lock_record *r)
{
    r->until_ms = MIN(after(cx->clock_ms, r->lease_ms), after(r->since_ms, r->longest_ms));
}

/* Never shortens the hold: its holder may still rely on the earlier deadline. */
static void restart_lease(const struct op_context *cx, struct lock_record *r)
{
    int64_t promised_ms = r->until_ms;
    begin_lease(cx, r);
    if (r->until_ms < promised_ms)
        r->until_ms = promised_ms;
}

static void begin_hold(const struct op_context *cx, struct lock_record *r)
{
    r->since_ms = cx->clock_ms;
    r->depth = 1;
    begin_lease(cx, r);
}

/* True when the record had expired and is now removed. */
static bool expire(struct op_context *cx, struct lock *l, const struct lock_record *r)
{
    if (!lock_record_expired(cx, r))
        return false;
    take_out(cx, l, r, STORE_LOCK_TIMED_OUT);
    return true;
}

/* The owner's other waiters would wait for the owner itself. They leave the queue, and enter when they are repeated. */
static void pass_to_owner(struct op_context *cx, struct lock *l, const struct lock_record *hold)
{
    disown_if_last(cx, l, hold->requester);
    for (struct lock_record r; lock_last_of_owner(cx, l, lock_record_owner(hold), &r) && !r.holds;)
        take_out(cx, l, &r, STORE_LOCK_WITHDRAWN);
}

/* LOCK REQUEST gets LOCKCANCELED, and its client sends a new request. LOCK ACQUIRE has no such reply, and would seem to
 * have timed out. Inside ONCE it gets UNBLOCKED, and a retry joins the queue again if the user may still do so. */
static void withdraw_revoked(struct op_context *cx, struct lock *l, const struct lock_record *r)
{
    bool may_retry =
        cx->level >= LEVEL_SEVENTH && !lock_record_has_entries(r) && session_forget_wait(cx, r->session, r->token);
    take_out(cx, l, r, may_retry ? STORE_WAIT_ENDED : STORE_LOCK_WITHDRAWN);
}

static void grant(struct op_context *cx, struct lock *l)
{
    struct lock_record r;
    while (lock_first_waiter(cx, l, &r)) {
        if (expire(cx, l, &r))
            continue;
        if (session_owner_is_revoked(cx, r.session, r.token)) {
            withdraw_revoked(cx, l, &r);
            continue;
        }
        if (!fits(cx, l, &r))
            return;
        begin_hold(cx, &r);
        if (lock_record_has_entries(&r) && cx->level >= LEVEL_SIXTH)
            r.longest_ms = 0; /* See limit_first_lease(). */
        lock_promote(cx, l, &r);
        if (!is_grant_withheld(&r))
            tell(cx, STORE_LOCK_GRANTED, l, r.token);
        notify_run(cx, &r);
        if (lock_record_has_entries(&r))
            pass_to_owner(cx, l, &r);
    }
}

static void settle(struct op_context *cx, struct lock *l)
{
    struct lock_record r;
    while (lock_find_expired(cx, l, &r))
        take_out(cx, l, &r, STORE_LOCK_TIMED_OUT);
    grant(cx, l);
}

/* The record with this token, unless it has expired. Call grant() afterwards. */
static bool find_live(struct op_context *cx, struct lock *l, uint64_t token, struct lock_record *ret)
{
    return lock_find(cx, l, token, ret) && !expire(cx, l, ret);
}

bool lock_open(struct op_context *cx, struct bytes name, struct lock *l)
{
    if (!lock_load(cx, name, l))
        return false;
    settle(cx, l);
    return true;
}

/* The owner's hold, if it has this token or the token is 0. */
static bool find_owned(struct op_context *cx, struct lock *l, struct bytes owner, uint64_t token,
                       struct lock_record *ret)
{
    if (!lock_first_of_owner(cx, l, owner, ret) || !ret->holds)
        return false;
    if (!expire(cx, l, ret))
        return token == 0 || token == ret->token;
    grant(cx, l);
    return false;
}

/* Refuses an op that the cluster's feature level lacks. */
static bool has_fifth_level(struct op_context *cx)
{
    if (cx->level < LEVEL_FIFTH)
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    return cx->level >= LEVEL_FIFTH;
}

/* ---- Acquiring: LOCK ACQUIRE and LOCK REQUEST have the same rules, but different replies ---- */

enum { NUM_SESSION, NUM_LEASE, NUM_WAIT, NUM_LONGEST, NUM_PERMITS, NUM_OF, NUM_ENTRY, NUM_FIRST_LEASE };

/* The entries of requests that give no ID. A client cannot name either. */
#define ENTRY_OF_FIRST_REQUEST (UINT64_MAX - 1)
#define ENTRY_OF_OTHERS UINT64_MAX

static int64_t clamp_ms(int64_t ms)
{
    return ms < 0 ? 0 : ms > LOCK_MS_MAX ? LOCK_MS_MAX : ms;
}

static bool has_owner(const struct command *c)
{
    return c->n_args > 1;
}

static struct lock_record record_new(struct op_context *cx, const struct command *c)
{
    struct lock_record r = {.session = (uint64_t)c->nums[NUM_SESSION],
                            .token = ++*cx->revision,
                            .since_ms = cx->clock_ms,
                            .lease_ms = clamp_ms(c->nums[NUM_LEASE]),
                            .longest_ms = clamp_ms(c->nums[NUM_LONGEST]),
                            .permits = (uint32_t)c->nums[NUM_PERMITS],
                            .flags = (c->flags & CMD_SHARED) != 0 ? RECORD_SHARED : 0};
    if (has_owner(c)) {
        r.requester = r.session;
        r.entry = c->nums[NUM_ENTRY] > 0 ? (uint64_t)c->nums[NUM_ENTRY] : ENTRY_OF_FIRST_REQUEST;
        r.owner_len = (uint8_t)c->args[1].len;
        memcpy(r.owner, c->args[1].base, r.owner_len);
    }
    return r;
}

static bool has_same_mode(const struct lock_record *r, const struct command *c)
{
    bool shared = (c->flags & CMD_SHARED) != 0;
    return r->permits == (uint32_t)c->nums[NUM_PERMITS] && ((r->flags & RECORD_SHARED) != 0) == shared;
}

/* Finds the hold that a reentrant request enters once more. */
static bool find_reentered(struct op_context *cx, const struct lock *l, const struct command *c,
                           struct lock_record *ret)
{
    bool more = (c->flags & CMD_REENTRANT) != 0 && lock_first_of_session(cx, l, (uint64_t)c->nums[NUM_SESSION], ret);
    for (; more && ret->holds; more = lock_next_of_session(cx, l, ret))
        if (has_same_mode(ret, c) && ret->depth < UINT16_MAX && !lock_record_expired(cx, ret))
            return true;
    return false;
}

static bool may_block(const struct command *c)
{
    return c->op == OP_LOCK_ACQUIRE || (c->flags & CMD_BLOCKS) != 0;
}

static void reply(struct op_context *cx, const struct lock *l, const struct command *c, const struct lock_record *r)
{
    if (!r->holds && may_block(c))
        outcome_later(cx->out, r->token, r->session, l->name.base, l->name.len);
    else if (c->op == OP_LOCK_ACQUIRE)
        outcome_int(cx->out, (int64_t)r->token);
    else
        outcome_lock_reply(cx->out, r->holds, r->token, cx->clock_ms, r->holds ? cx->clock_ms : 0);
}

/* The client of an owner's request that must wait may be dead or frozen by the grant. An owner has no MAXHOLD, so until
 * the grant that field holds FIRSTLEASE. The record keeps the whole lease, for which a recovery must wait. */
static void limit_first_lease(const struct op_context *cx, const struct command *c, struct lock_record *r)
{
    if (cx->level >= LEVEL_SIXTH && c->n_nums > NUM_FIRST_LEASE)
        r->longest_ms = clamp_ms(c->nums[NUM_FIRST_LEASE]);
    else if (!may_block(c))
        r->lease_ms = MIN(r->lease_ms, LOCK_UNCLAIMED_MS);
}

/* Among the holders, or at the end of the queue. */
static void acquire_new(struct op_context *cx, struct lock *l, const struct command *c)
{
    int64_t wait_ms = cx->nesting.at_once && may_block(c) ? 0 : clamp_ms(c->nums[NUM_WAIT]);
    if (lock_n_records(l) == 0)
        l->permits = (uint32_t)c->nums[NUM_OF];
    struct lock_record r = {.permits = (uint32_t)c->nums[NUM_PERMITS],
                            .flags = (c->flags & CMD_SHARED) != 0 ? RECORD_SHARED : 0};
    bool at_once = l->n_waiters == 0 && fits(cx, l, &r);
    uint64_t session = at_once && has_owner(c) ? 0 : (uint64_t)c->nums[NUM_SESSION];
    if (!at_once && wait_ms == 0) {
        if (c->op == OP_LOCK_ACQUIRE)
            outcome_nil(cx->out);
        else
            op_refuse(cx, REFUSAL_LOCK_BUSY);
        return;
    }
    if (!at_once && l->n_waiters >= LOCK_QUEUE_MAX) {
        op_refuse_queue_full(cx, l->name);
        return;
    }
    if (session != 0 && !session_own(cx, session, l->name)) {
        op_refuse(cx, c->op == OP_LOCK_ACQUIRE ? REFUSAL_TOO_MANY_LOCKS : REFUSAL_LOCK_LIMIT);
        return;
    }
    r = record_new(cx, c);
    r.session = session;
    if (!at_once && has_owner(c))
        limit_first_lease(cx, c, &r);
    r.until_ms = after(cx->clock_ms, wait_ms);
    if (at_once)
        begin_hold(cx, &r);
    r.holds = at_once;
    lock_add(cx, l, &r);
    reply(cx, l, c, &r);
}

static void add_entry(struct op_context *cx, const struct lock *l, struct lock_record *hold, int64_t id)
{
    struct row_queue entries = lock_queue_of_entries(l, hold);
    if (id > 0)
        row_queue_remove(cx, entries, (uint64_t)id);
    if (id <= 0 || row_queue_length(cx, entries) >= LOCK_ENTRIES_MAX) {
        row_queue_remove(cx, entries, ENTRY_OF_OTHERS);
        row_queue_push(cx, entries, ENTRY_OF_OTHERS);
    } else {
        row_queue_push(cx, entries, (uint64_t)id);
    }
    hold->depth = (uint16_t)row_queue_length(cx, entries);
}

/* The reply tells the requester that it holds the lock, so the hold must no longer be evicted. */
static void reveal_grant(struct op_context *cx, struct lock *l, struct lock_record *hold)
{
    if (!is_grant_withheld(hold))
        return;
    hold->flags &= ~RECORD_ABSENT;
    lock_update(cx, l, hold);
    notify_store_event(
        cx, &(struct store_event){STORE_LOCK_GRANTED, hold->token, .clock_ms = hold->since_ms, .name = l->name});
}

static void enter(struct op_context *cx, struct lock *l, const struct command *c, struct lock_record *hold)
{
    if (!has_owner(c) || (uint64_t)c->nums[NUM_ENTRY] == hold->entry)
        reveal_grant(cx, l, hold);
    if (has_owner(c)) {
        add_entry(cx, l, hold, c->nums[NUM_ENTRY]);
        hold->lease_ms = clamp_ms(c->nums[NUM_LEASE]);
    } else {
        hold->depth++;
    }
    restart_lease(cx, hold);
    lock_update(cx, l, hold);
    reply(cx, l, c, hold);
}

static void acquire(struct op_context *cx, struct lock *l, const struct command *c)
{
    struct lock_record hold;
    bool is_owned = has_owner(c) && find_owned(cx, l, c->args[1], 0, &hold);
    if (!is_owned && has_owner(c) && (c->flags & CMD_ONLY_ENTERS) != 0) {
        outcome_refusal(cx->out, REFUSAL_LOCK_NOT_HELD, l->name.base, l->name.len);
    } else if (lock_n_records(l) > 0 && l->permits != (uint32_t)c->nums[NUM_OF]) {
        char detail[NUMBER_INT_BYTES_MAX];
        outcome_refusal(cx->out, c->op == OP_LOCK_ACQUIRE ? REFUSAL_LOCK_PERMITS : REFUSAL_LOCK_OTHER_PERMITS, detail,
                        number_write_int(detail, l->permits));
    } else if (has_owner(c) ? !is_owned : !find_reentered(cx, l, c, &hold)) {
        acquire_new(cx, l, c);
    } else if (has_same_mode(&hold, c)) {
        enter(cx, l, c, &hold);
    } else {
        outcome_refusal(cx->out, REFUSAL_LOCK_OTHER_MODE, l->name.base, l->name.len);
    }
}

/* Encoders keep to these; what comes over a link may not. */
static bool is_sound(const struct command *c)
{
    int64_t n = c->nums[NUM_PERMITS], of = c->nums[NUM_OF];
    bool permits = of == 0 ? n == 0 : of > 0 && of <= LOCK_PERMITS_MAX && n > 0 && n <= of;
    bool owner = !has_owner(c) || (c->args[1].len > 0 && c->args[1].len <= LOCK_OWNER_BYTES_MAX);
    return permits && owner && c->args[0].len > 0 && c->args[0].len <= LOCK_NAME_BYTES_MAX;
}

static void lock_acquire(struct op_context *cx, const struct command *c)
{
    struct lock l;
    if (!is_sound(c)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (!session_touch(cx, (uint64_t)c->nums[NUM_SESSION]))
        return;
    lock_recovery_precede(cx, c->args[0], (uint32_t)c->nums[NUM_OF]);
    if (!lock_open(cx, c->args[0], &l))
        return;
    acquire(cx, &l, c);
    lock_save(cx, &l);
}

static void lock_request(struct op_context *cx, const struct command *c)
{
    if (has_fifth_level(cx))
        lock_acquire(cx, c);
}

/* ---- Releasing and extending ---- */

/* Finds the session's hold with this token, or with token 0 its first hold. Call grant() afterwards. */
static bool find_hold(struct op_context *cx, struct lock *l, uint64_t session, uint64_t token, struct lock_record *ret)
{
    if (token != 0)
        return find_live(cx, l, token, ret) && ret->session == session && ret->holds;
    while (lock_first_of_session(cx, l, session, ret))
        if (!expire(cx, l, ret))
            return ret->holds;
    return false;
}

static void withdraw(struct op_context *cx, struct lock *l, uint64_t session)
{
    struct lock_record r;
    while (lock_last_of_session(cx, l, session, &r) && !r.holds)
        take_out(cx, l, &r, STORE_LOCK_WITHDRAWN);
}

/* False: the owner's hold has no such entry. */
static bool leave_entry(struct op_context *cx, struct lock *l, struct lock_record *hold, uint64_t id)
{
    uint16_t before = hold->depth;
    if (is_grant_withheld(hold) && id == hold->entry) {
        hold->flags |= RECORD_WITHDRAWN;
        tell(cx, STORE_LOCK_WITHDRAWN, l, hold->token);
    }
    row_queue_remove(cx, lock_queue_of_entries(l, hold), id);
    hold->depth = (uint16_t)row_queue_length(cx, lock_queue_of_entries(l, hold));
    if (hold->depth > 0)
        lock_update(cx, l, hold);
    else
        take_out(cx, l, hold, STORE_LOCK_WITHDRAWN);
    return hold->depth < before;
}

static void extend(struct op_context *cx, struct lock *l, struct lock_record *hold, int64_t lease_ms)
{
    if (hold->lease_ms == 0)
        return;
    hold->lease_ms = clamp_ms(lease_ms);
    restart_lease(cx, hold);
    lock_update(cx, l, hold);
}

/* Ends an operation that may have made room, and whose reply is a number. */
static void finish(struct op_context *cx, struct lock *l, int64_t n)
{
    grant(cx, l);
    lock_save(cx, l);
    outcome_int(cx->out, n);
}

static int64_t release(struct op_context *cx, struct lock *l, uint64_t session, uint64_t token)
{
    struct lock_record r;
    if (!find_hold(cx, l, session, token, &r)) {
        if (token == 0)
            withdraw(cx, l, session); /* It gave up waiting, and does not know its token. */
        return 0;
    }
    if (r.depth > 1) {
        r.depth--;
        lock_update(cx, l, &r);
    } else {
        take_out(cx, l, &r, STORE_LOCK_WITHDRAWN);
    }
    return 1;
}

static void lock_release(struct op_context *cx, const struct command *c)
{
    struct lock l;
    uint64_t session = (uint64_t)c->nums[0];
    if (!session_touch(cx, session) || !lock_open(cx, c->args[0], &l))
        return;
    finish(cx, &l, release(cx, &l, session, (uint64_t)c->nums[1]));
}

static void lock_extend(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    uint64_t session = (uint64_t)c->nums[0], token = (uint64_t)c->nums[1];
    if (cx->level < LEVEL_THIRD || token == 0 || c->nums[2] <= 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (!session_touch(cx, session) || !lock_open(cx, c->args[0], &l))
        return;
    bool holds = find_hold(cx, &l, session, token, &r);
    if (holds) {
        reveal_grant(cx, &l, &r);
        extend(cx, &l, &r, c->nums[2]);
    }
    finish(cx, &l, holds);
}

static void lock_owner_release(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    if (!has_fifth_level(cx) || !lock_open(cx, c->args[0], &l))
        return;
    bool holds = find_owned(cx, &l, c->args[1], (uint64_t)c->nums[0], &r);
    if (holds && c->nums[1] > 0)
        leave_entry(cx, &l, &r, (uint64_t)c->nums[1]);
    else if (holds)
        take_out(cx, &l, &r, STORE_LOCK_WITHDRAWN);
    finish(cx, &l, holds);
}

static void lock_owner_extend(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    if (!has_fifth_level(cx) || !lock_open(cx, c->args[0], &l))
        return;
    bool holds = find_owned(cx, &l, c->args[1], (uint64_t)c->nums[0], &r);
    if (holds && c->nums[1] > 0)
        extend(cx, &l, &r, c->nums[1]);
    finish(cx, &l, holds);
}

/* Others may have entered an owner's hold meanwhile, so that hold loses only the request's own entry. */
void lock_take_back(struct op_context *cx, struct bytes name, uint64_t session, uint64_t token)
{
    struct lock l;
    struct lock_record r;
    if (!lock_open(cx, name, &l))
        return;
    bool found = find_live(cx, &l, token, &r) && session != 0 && session == (r.owner_len > 0 ? r.requester : r.session);
    if (found && r.session == 0)
        found = leave_entry(cx, &l, &r, r.entry);
    else if (found)
        take_out(cx, &l, &r, STORE_LOCK_WITHDRAWN);
    finish(cx, &l, found);
}

void lock_leave(struct op_context *cx, const struct command *c)
{
    lock_take_back(cx, c->args[0], (uint64_t)c->nums[0], (uint64_t)c->nums[1]);
}

static void lock_cancel(struct op_context *cx, const struct command *c)
{
    if (has_fifth_level(cx) && session_touch(cx, (uint64_t)c->nums[0]))
        lock_leave(cx, c);
}

static void lock_break(struct op_context *cx, const struct command *c)
{
    struct lock l;
    if (!lock_recovery_admit_break(cx, c->args[0]) || !lock_open(cx, c->args[0], &l))
        return;
    uint32_t n = l.n_holders;
    for (struct lock_record r; lock_last_holder(cx, &l, &r);) {
        if ((r.flags & RECORD_OF_RUN) != 0)
            cx->hooks->jobs->set_last_holder(cx, l.name, lock_record_owner(&r));
        take_out(cx, &l, &r, STORE_LOCK_WITHDRAWN);
    }
    if (n > 0) {
        const struct store_event e = {
            .kind = STORE_LOCK_BROKEN, .name = l.name, .reason = c->args[1], .who = c->args[2]};
        notify_store_event(cx, &e);
    }
    finish(cx, &l, n);
}

void lock_drop_session(struct op_context *cx, struct bytes name, uint64_t session)
{
    struct lock l;
    if (!lock_open(cx, name, &l))
        return;
    for (struct lock_record r; lock_last_of_session(cx, &l, session, &r);)
        take_out(cx, &l, &r, STORE_LOCK_ORPHANED);
    grant(cx, &l);
    lock_save(cx, &l);
}

/* The leader named it; by now it may have changed. */
static bool due_one(struct op_context *cx, struct bytes name)
{
    struct lock l;
    const struct row *row = lock_row(cx->rows, name);
    if (row == NULL)
        return false;
    int64_t expire_ms = row->expire_ms;
    if (!lock_open(cx, name, &l))
        return false;
    bool changed = l.changed;
    lock_save(cx, &l);
    if (!changed)
        space_note_expiry(cx, SPACE_LOCKS, name, expire_ms);
    return changed;
}

static void lock_due(struct op_context *cx, const struct command *c)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++)
        n += due_one(cx, c->args[i]);
    outcome_int(cx->out, n);
}

void lock_expire_record(struct op_context *cx, struct bytes name, uint64_t token)
{
    struct lock l;
    struct lock_record r;
    if (!lock_open(cx, name, &l))
        return;
    if (lock_find(cx, &l, token, &r) && expire(cx, &l, &r))
        grant(cx, &l);
    lock_save(cx, &l);
}

/* ---- Telling ---- */

enum lock_standing lock_standing(struct rows *rows, struct bytes name, uint64_t token, int64_t *ret_until_ms)
{
    struct lock_record r;
    if (!lock_peek(rows, name, token, &r) || (r.flags & RECORD_WITHDRAWN) != 0)
        return LOCK_GONE;
    *ret_until_ms = is_grant_withheld(&r) ? (int64_t)r.since_ms : r.until_ms; /* The wait has ended at the grant. */
    return r.holds && !is_grant_withheld(&r) ? LOCK_HELD : LOCK_WAITING;
}

uint64_t lock_granted_ms(struct rows *rows, struct bytes name, uint64_t token)
{
    struct lock_record r;
    return lock_peek(rows, name, token, &r) && r.holds && !is_grant_withheld(&r) ? r.since_ms : 0;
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
    return c->n_args == 1 && c->n_nums > NUM_WAIT && c->nums[NUM_WAIT] > 0 && (c->flags & CMD_REENTRANT) == 0;
}

bool lock_demand_of(const struct command *c, struct lock_demand *ret)
{
    bool is_request = (c->op == OP_LOCK_ACQUIRE || c->op == OP_LOCK_REQUEST) && c->n_args > 0 && c->n_nums > NUM_OF;
    bool is_extension = c->op == OP_LOCK_OWNER_EXTEND && c->n_args > 1 && c->n_nums > NUM_LEASE;
    if (is_request ? !is_sound(c) : !is_extension || c->args[0].len == 0 || c->args[0].len > LOCK_NAME_BYTES_MAX)
        return false;
    *ret = (struct lock_demand){.session = has_owner(c) ? 0 : (uint64_t)c->nums[NUM_SESSION],
                                .lease_ms = clamp_ms(c->nums[NUM_LEASE]),
                                .permits = is_request ? (uint32_t)c->nums[NUM_OF] : 0};
    return true;
}

const struct op_row lock_ops[] = {
    {OP_LOCK_ACQUIRE, lock_acquire, 1, 1, 6, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_RELEASE, lock_release, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_EXTEND, lock_extend, 1, 1, 3, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_BREAK, lock_break, 3, 3, 0, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_LEAVE, lock_leave, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    {OP_LOCK_DUE, lock_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {OP_LOCK_REQUEST, lock_request, 1, 2, 7, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_CANCEL, lock_cancel, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_OWNER_RELEASE, lock_owner_release, 2, 2, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_LOCK_OWNER_EXTEND, lock_owner_extend, 2, 2, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {0},
};
