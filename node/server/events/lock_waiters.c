/* lock_waiters.c - a hash table by token, and a heap by deadline. Whoever takes a waiter out gives its request back.
 * A request that a session remembers (ONCE) does not leave the queue as soon as its connection is lost: its client may
 * retry through another node (absences.h). */
#include "node/server/events/lock_waiters.h"
#include "store/base/hashtable.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct waiting {
    struct hashtable_link by_token;
    struct min_heap_link by_deadline;
    struct request *request;
    uint64_t token, session;
    uint64_t requested_ms; /* On the replicated clock, no earlier than the request. */
    unsigned grace_ms;
    bool is_lock_request;
    bool kept;
    bool again; /* It has been asked for more than once. */
    size_t name_len;
    uint8_t name[];
};

/* The name of a lock is not empty. */
static bool waits_for_list(size_t name_len)
{
    return name_len == 0;
}

static struct bytes name_of(const struct waiting *x)
{
    return (struct bytes){.base = x->name, .len = x->name_len};
}

/* ---- The tables ---- */

static struct waiting *of_token(struct hashtable_link *link)
{
    return hashtable_entry(link, struct waiting, by_token);
}

/* A NULL request matches any. */
static struct waiting *find(const struct lock_waiters *w, uint64_t token, const struct request *request)
{
    struct hashtable_link *x = hashtable_first(&w->by_token, hash_of_number(token));
    while (x != NULL && (of_token(x)->token != token || (request != NULL && of_token(x)->request != request)))
        x = hashtable_next(x);
    return of_token(x);
}

const struct request *lock_waiters_find(const struct lock_waiters *w, uint64_t token, uint64_t *ret_since_ms)
{
    const struct waiting *x = find(w, token, NULL);
    *ret_since_ms = x == NULL ? 0 : x->requested_ms;
    return x == NULL ? NULL : x->request;
}

static void unlink_waiting(struct lock_waiters *w, struct waiting *x)
{
    hashtable_remove(&w->by_token, &x->by_token);
    min_heap_remove(&w->by_deadline, &x->by_deadline);
}

/* ---- How a wait ends ---- */

static void answer(const struct lock_waiters *w, struct request *request, const struct outcome_buf *out)
{
    if (out->failed)
        w->calls->fail(request, REQUEST_UNKNOWN);
    else
        w->calls->answer(request, out->base, out->len);
}

static void answer_grant(const struct lock_waiters *w, const struct waiting *x, uint64_t granted_ms)
{
    uint8_t bytes[OUTCOME_LOCK_REPLY_BYTES_MAX];
    struct outcome_buf out = {.base = bytes, .cap = sizeof bytes};
    if (x->is_lock_request) /* Equal times mean that a request has not waited, and has its whole lease. */
        outcome_lock_reply(&out, true, x->token, x->requested_ms + (x->requested_ms == granted_ms), granted_ms);
    else
        outcome_int(&out, (int64_t)x->token);
    answer(w, x->request, &out);
}

static void answer_refusal(const struct lock_waiters *w, struct request *request, enum refusal code)
{
    uint8_t bytes[16];
    struct outcome_buf out = {.base = bytes, .cap = sizeof bytes};
    outcome_refusal(&out, code, NULL, 0);
    answer(w, request, &out);
}

/* Only LOCK REQUEST gets the reason. Redis tells those who waited for a list with a null array. */
static void answer_nothing(const struct lock_waiters *w, const struct waiting *x, enum refusal reason)
{
    uint8_t bytes[16];
    struct outcome_buf out = {.base = bytes, .cap = sizeof bytes};
    if (x->is_lock_request)
        outcome_refusal(&out, reason, NULL, 0);
    else if (waits_for_list(x->name_len))
        outcome_nil_array(&out);
    else
        outcome_nil(&out);
    answer(w, x->request, &out);
}

static void leave(struct lock_waiters *w, const struct waiting *x)
{
    if (!x->kept)
        w->calls->leave(w->ctx, name_of(x), x->session, x->token);
}

static void lose_client(struct lock_waiters *w, const struct waiting *x, struct bytes name)
{
    if (!x->kept)
        w->calls->leave(w->ctx, name, x->session, x->token);
    else
        absences_report(w->absences, name, x->token, x->grace_ms, x->again ? 0 : x->session);
}

static void attend(struct lock_waiters *w, const struct waiting *x, struct bytes name)
{
    if (x->again && !waits_for_list(name.len))
        absences_attend(w->absences, name, x->token);
}

static void end_wait(struct lock_waiters *w, const struct waiting *x, const struct store_event *event)
{
    switch (event->kind) {
    case STORE_LOCK_GRANTED:
        answer_grant(w, x, event->clock_ms);
        return;
    case STORE_WAIT_OFFERED:
        w->calls->take(w->ctx, x->request, x->token);
        return;
    case STORE_LOCK_ORPHANED:
        answer_refusal(w, x->request, REFUSAL_SESSION_EXPIRED);
        return;
    case STORE_WAIT_ENDED:
        w->calls->fail(x->request, REQUEST_UNBLOCKED);
        return;
    case STORE_LOCK_WITHDRAWN:
    case STORE_LOCK_BROKEN:
        answer_nothing(w, x, REFUSAL_LOCK_CANCELED);
        return;
    case STORE_LOCK_TIMED_OUT:
    case STORE_WAIT_TIMED_OUT:
        answer_nothing(w, x, REFUSAL_LOCK_TIMEOUT);
        return;
    case STORE_ASKED_AGAIN:
    case STORE_LOCK_ABSENT:
    case STORE_LOCK_ENDED:
        return;
    }
}

static void note_again(const struct lock_waiters *w, uint64_t token)
{
    for (struct hashtable_link *x = hashtable_first(&w->by_token, hash_of_number(token)); x != NULL;
         x = hashtable_next(x))
        of_token(x)->again |= of_token(x)->token == token;
}

/* More than one waits only where a client has asked again, through ONCE, for what it still waits for. */
void lock_waiters_changed(struct lock_waiters *w, const struct store_event *event)
{
    struct waiting *x;
    if (event->kind == STORE_ASKED_AGAIN) {
        note_again(w, event->token);
        return;
    }
    while (event->kind != STORE_LOCK_BROKEN && (x = find(w, event->token, NULL)) != NULL) {
        unlink_waiting(w, x);
        end_wait(w, x, event);
        free(x);
    }
}

void lock_waiters_gone(struct lock_waiters *w, uint64_t token, struct request *request)
{
    struct waiting *x = find(w, token, request);
    unlink_waiting(w, x);
    lose_client(w, x, name_of(x));
    /* The cluster may have granted the lock in an entry that this node has not applied. */
    w->calls->fail(request, x->name_len > 0 || x->kept ? REQUEST_UNKNOWN : REQUEST_UNBLOCKED);
    free(x);
}

void lock_waiters_unblock(struct lock_waiters *w, uint64_t token, struct request *request, bool with_error)
{
    struct waiting *x = find(w, token, request);
    unlink_waiting(w, x);
    w->calls->leave(w->ctx, name_of(x), x->session, x->token); /* It does not queue again. */
    if (with_error)
        w->calls->fail(request, REQUEST_UNBLOCKED_BY_CLIENT);
    else
        answer_nothing(w, x, REFUSAL_LOCK_TIMEOUT);
    free(x);
}

/* ---- Beginning ---- */

static bool wait_on(struct lock_waiters *w, const struct waiting *head, struct bytes name, uint64_t deadline_ms)
{
    struct waiting *x = hashtable_reserve(&w->by_token) ? malloc(sizeof *x + name.len) : NULL;
    if (x == NULL)
        return false;
    *x = *head;
    if (name.len > 0)
        memcpy(x->name, name.base, name.len);
    hashtable_add(&w->by_token, &x->by_token, hash_of_number(x->token));
    min_heap_add(&w->by_deadline, &x->by_deadline, deadline_ms);
    return true;
}

static uint64_t plus(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static void leave_later(struct lock_waiters *w, const struct outcome *later)
{
    struct bytes name = {.base = (const uint8_t *)later->bytes, .len = later->len};
    if (!later->kept)
        w->calls->leave(w->ctx, name, later->session, (uint64_t)later->n);
}

/* session: 0 where no session remembers the request. */
static int standing_now(const struct lock_waiters *w, struct bytes name, uint64_t token, uint64_t session,
                        enum store_standing *ret, uint64_t *ret_left_ms)
{
    if (waits_for_list(name.len))
        return store_wait_standing(w->store, token, session, ret, ret_left_ms);
    return store_lock_standing(w->store, name.base, name.len, token, ret, ret_left_ms);
}

static bool has_session_ended(const struct lock_waiters *w, uint64_t session)
{
    uint64_t version, ttl_ms;
    return session != 0 && store_session_version(w->store, session, &version, &ttl_ms) == 0 && version == 0;
}

/* Replies to a request whose wait has ended without an event for it: in the entry that began the wait, or in entries
 * that a snapshot has replaced. If another connection has received the reply, only the session knows it, so the client
 * must repeat the request. */
static void end_decided(struct lock_waiters *w, const struct waiting *x, struct bytes name,
                        enum store_standing standing)
{
    if (standing == STORE_ANSWERED)
        w->calls->fail(x->request, REQUEST_UNKNOWN);
    else if (standing == STORE_GONE && has_session_ended(w, x->session))
        answer_refusal(w, x->request, REFUSAL_SESSION_EXPIRED);
    else if (standing == STORE_GONE)
        answer_nothing(w, x, REFUSAL_LOCK_CANCELED);
    else if (waits_for_list(name.len))
        w->calls->take(w->ctx, x->request, x->token);
    else
        answer_grant(w, x, store_lock_granted_ms(w->store, name, x->token));
}

void lock_waiters_add(struct lock_waiters *w, struct request *request, bool is_lock_request,
                      const struct outcome *later, unsigned grace_ms, uint64_t deadline_ms)
{
    enum store_standing standing = STORE_GONE;
    uint64_t left_ms = 0;
    if (request == NULL) {
        leave_later(w, later);
        return;
    }
    const struct bytes name = {.base = (const uint8_t *)later->bytes, .len = later->len};
    const struct waiting x = {.request = request,
                              .token = (uint64_t)later->n,
                              .session = later->session,
                              .requested_ms = store_clock_ms(w->store),
                              .grace_ms = grace_ms,
                              .is_lock_request = is_lock_request,
                              .kept = later->kept,
                              .again = later->again,
                              .name_len = name.len};
    int rc = standing_now(w, name, x.token, later->kept ? later->session : 0, &standing, &left_ms);
    if (rc == 0 && standing != STORE_WAITING) {
        end_decided(w, &x, name, standing);
    } else if (w->ended) {
        leave_later(w, later);
        w->calls->fail(request, REQUEST_UNBLOCKED);
    } else if (rc != 0 || !w->calls->has_client(request) || !wait_on(w, &x, name, plus(deadline_ms, left_ms))) {
        lose_client(w, &x, name);
        w->calls->fail(request, REQUEST_UNKNOWN);
    } else {
        attend(w, &x, name);
    }
}

/* ---- All of them ---- */

/* Takes out a waiter whose deadline is at most limit_ms; NULL when there is none. */
static struct waiting *take_up_to(struct lock_waiters *w, uint64_t limit_ms)
{
    struct min_heap_link *link = min_heap_up_to(&w->by_deadline, limit_ms);
    if (link == NULL)
        return NULL;
    struct waiting *x = min_heap_entry(link, struct waiting, by_deadline);
    unlink_waiting(w, x);
    return x;
}

static enum store_standing standing_of(const struct lock_waiters *w, const struct waiting *x)
{
    enum store_standing standing = STORE_WAITING;
    uint64_t left_ms;
    standing_now(w, name_of(x), x->token, x->kept ? x->session : 0, &standing, &left_ms);
    return standing;
}

/* Takes out a waiter that the state has decided; NULL when there is none. *chain is where the search continues. */
static struct waiting *take_decided(struct lock_waiters *w, size_t *chain)
{
    for (; *chain < w->by_token.cap; ++*chain)
        for (struct hashtable_link *x = w->by_token.list[*chain]; x != NULL; x = x->next)
            if (standing_of(w, of_token(x)) != STORE_WAITING) {
                unlink_waiting(w, of_token(x));
                return of_token(x);
            }
    return NULL;
}

void lock_waiters_recheck(struct lock_waiters *w)
{
    size_t chain = 0;
    for (struct waiting *x; (x = take_decided(w, &chain)) != NULL; free(x))
        end_decided(w, x, name_of(x), standing_of(w, x));
    for (size_t i = 0; i < w->by_token.cap; i++) {
        for (struct hashtable_link *x = w->by_token.list[i]; x != NULL; x = x->next) {
            of_token(x)->again = true; /* Perhaps it has. */
            attend(w, of_token(x), name_of(of_token(x)));
        }
    }
}

void lock_waiters_expire(struct lock_waiters *w, uint64_t now_ms)
{
    for (struct waiting *x; (x = take_up_to(w, now_ms)) != NULL; free(x)) {
        leave(w, x);
        w->calls->fail(x->request, REQUEST_UNKNOWN);
    }
}

void lock_waiters_end(struct lock_waiters *w)
{
    w->ended = true;
    for (struct waiting *x; (x = take_up_to(w, UINT64_MAX)) != NULL; free(x)) {
        leave(w, x);
        w->calls->fail(x->request, REQUEST_UNBLOCKED);
    }
}

void lock_waiters_init(struct lock_waiters *w, struct store *store, struct absences *absences,
                       const struct waiter_calls *calls, void *ctx)
{
    *w = (struct lock_waiters){.store = store, .calls = calls, .absences = absences, .ctx = ctx};
}

void lock_waiters_release(struct lock_waiters *w)
{
    lock_waiters_end(w);
    hashtable_release(&w->by_token);
    *w = (struct lock_waiters){0};
}
