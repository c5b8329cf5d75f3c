/* lock_absence.c - the mark is a flag of the request's record. A renewal of the session also averts an eviction, and
 * OP_LOCK_PRESENT renews the session. The timer of an earlier absence therefore cannot cut a later one short. */
#include "store/coordination/lock_absence.h"
#include "store/context/notify.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"

enum { NUM_TOKEN, NUM_GRACE, NUM_VERSION, NUM_SESSION_END = NUM_VERSION };

static uint64_t session_of(const struct lock_record *r)
{
    return r->owner_len > 0 ? r->requester : r->session;
}

/* Changes with each renewal. Unlike the session's version, it does not change with the session's locks. */
static uint64_t session_end_ms(struct op_context *cx, uint64_t session)
{
    uint64_t ttl_ms, end_ms = 0;
    session_times(cx->rows, session, &ttl_ms, &end_ms);
    return end_ms;
}

static bool is_absent(const struct lock_record *r)
{
    return (r->flags & (RECORD_ABSENT | RECORD_WITHDRAWN)) == RECORD_ABSENT;
}

bool lock_is_absent(struct rows *rows, struct bytes name, uint64_t token)
{
    struct lock_record r;
    return lock_peek(rows, name, token, &r) && is_absent(&r);
}

static bool find_request(struct op_context *cx, const struct command *c, struct lock *l, struct lock_record *ret)
{
    return cx->level >= LEVEL_SIXTH && lock_load(cx, c->args[0], l) &&
           lock_find(cx, l, (uint64_t)c->nums[NUM_TOKEN], ret) && session_of(ret) != 0 && !lock_record_expired(cx, ret);
}

/* The version is the session's when the request's only connection closed, or 0 if the request may have had others. If
 * the session still has that version, the client has not retried, so it cannot know of a grant. Without CLIENT
 * LOCKGRACE, a client keeps its place by renewing the session. */
static bool may_be_gone(struct op_context *cx, const struct command *c, const struct lock_record *r)
{
    int64_t ttl_ms;
    uint64_t version = (uint64_t)c->nums[NUM_VERSION];
    if (version != 0 && version == session_version(cx->rows, session_of(r), &ttl_ms))
        return true;
    return !r->holds && (version == 0 || c->nums[NUM_GRACE] > 0);
}

static void begin_grace(struct op_context *cx, const struct command *c, const struct lock_record *r)
{
    notify_store_event(cx, &(struct store_event){.kind = STORE_LOCK_ABSENT,
                                                 .token = r->token,
                                                 .name = c->args[0],
                                                 .grace_ms = (uint64_t)c->nums[NUM_GRACE],
                                                 .session_end_ms = session_end_ms(cx, session_of(r))});
}

static void mark_absent(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    bool is_marked = find_request(cx, c, &l, &r) && may_be_gone(cx, c, &r);
    if (is_marked) {
        r.flags |= RECORD_ABSENT;
        lock_update(cx, &l, &r);
        lock_save(cx, &l);
        begin_grace(cx, c, &r);
    }
    outcome_int(cx->out, is_marked);
}

static void mark_present(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    if (!find_request(cx, c, &l, &r) || !is_absent(&r)) {
        outcome_int(cx->out, 0);
        return;
    }
    r.flags &= ~RECORD_ABSENT;
    lock_update(cx, &l, &r);
    lock_save(cx, &l);
    const struct store_event grant = {STORE_LOCK_GRANTED, r.token, .clock_ms = r.since_ms, .name = c->args[0]};
    if (r.holds)
        notify_store_event(cx, &grant);
    if (session_end_ms(cx, session_of(&r)) == 0 || session_touch(cx, session_of(&r)))
        outcome_int(cx->out, 1);
}

/* An owner's hold may have outlived its session. With CLIENT LOCKGRACE, a renewal earns only another grace period,
 * because it may have been the last act of a dying client. */
static void evict(struct op_context *cx, const struct command *c)
{
    struct lock l;
    struct lock_record r;
    bool is_marked = find_request(cx, c, &l, &r) && is_absent(&r);
    uint64_t end_ms = is_marked ? session_end_ms(cx, session_of(&r)) : 0;
    if (is_marked && (end_ms == 0 || end_ms == (uint64_t)c->nums[NUM_SESSION_END])) {
        session_forget_wait(cx, session_of(&r), r.token);
        lock_take_back(cx, c->args[0], session_of(&r), r.token);
        return;
    }
    if (is_marked && c->nums[NUM_GRACE] > 0)
        begin_grace(cx, c, &r);
    outcome_int(cx->out, 0);
}

#define OF_NODES (TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER)

const struct op_row lock_absence_ops[] = {
    {OP_LOCK_ABSENT, mark_absent, 1, 1, 3, ANY_KIND, OF_NODES},
    {OP_LOCK_PRESENT, mark_present, 1, 1, 1, ANY_KIND, OF_NODES},
    {OP_LOCK_EVICT, evict, 1, 1, 3, ANY_KIND, OF_NODES},
    {0},
};
