/* absences.c - a heap of timers, each with the op that ends its request. Each new term restarts a timer.
 *
 * For a lock, lock_absence.h has the rule. Every node starts a timer when it applies the mark, so a slow commit does not
 * use up the grace period. Only the leader evicts.
 *
 * For a list or a queue, the node that had the request's only connection starts the timer. OP_ONCE_LEAVE then removes
 * the request, unless its session has changed since.
 *
 * Without memory for its timer, a request stays until its session ends. */
#include "node/server/events/absences.h"
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define SESSION_TTL_PARTS 5 /* Except for locks, the grace period is at most this part of the session's TTL. */

struct absence {
    struct min_heap_link by_deadline;
    uint64_t grace_ms;
    uint64_t term; /* When the timer was last started. */
    enum command_op op;
    int64_t nums[3];
    size_t name_len;
    uint8_t name[];
};

static void add(struct absences *a, const struct absence *head, struct bytes name)
{
    struct absence *x = malloc(sizeof *x + name.len);
    if (x == NULL)
        return;
    *x = *head;
    x->name_len = name.len;
    if (name.len > 0)
        memcpy(x->name, name.base, name.len);
    min_heap_add(&a->by_deadline, &x->by_deadline, 0);
}

void absences_report(struct absences *a, struct bytes name, uint64_t token, unsigned grace_ms, uint64_t session)
{
    uint64_t version = 0, ttl_ms = 0;
    if (session != 0 && store_session_version(a->store, session, &version, &ttl_ms) != 0)
        return;
    uint64_t part_ms = ttl_ms / SESSION_TTL_PARTS;
    const struct absence leave = {.grace_ms = part_ms < ABSENCE_GRACE_MS_DEFAULT ? part_ms : ABSENCE_GRACE_MS_DEFAULT,
                                  .op = OP_ONCE_LEAVE,
                                  .nums = {(int64_t)session, (int64_t)token, (int64_t)version}};
    if (name.len > 0)
        a->post(a->ctx, OP_LOCK_ABSENT, (int64_t[]){(int64_t)token, grace_ms, (int64_t)version}, 3, name);
    else if (version != 0)
        add(a, &leave, name);
}

void absences_attend(struct absences *a, struct bytes name, uint64_t token)
{
    if (store_lock_is_absent(a->store, name, token))
        a->post(a->ctx, OP_LOCK_PRESENT, (int64_t[]){(int64_t)token}, 1, name);
}

void absences_note(struct absences *a, const struct store_event *event, bool is_attended)
{
    const struct absence x = {
        .grace_ms = event->grace_ms > 0 ? event->grace_ms : ABSENCE_GRACE_MS_DEFAULT,
        .op = OP_LOCK_EVICT,
        .nums = {(int64_t)event->token, (int64_t)event->grace_ms, (int64_t)event->session_end_ms}};
    if (is_attended)
        a->post(a->ctx, OP_LOCK_PRESENT, x.nums, 1, event->name);
    else
        add(a, &x, event->name);
}

/* The ops check this themselves. The check here only saves a log entry. */
static bool is_still_absent(const struct absences *a, const struct absence *x)
{
    uint64_t version, ttl_ms;
    if (x->op == OP_LOCK_EVICT)
        return store_lock_is_absent(a->store, bytes_at(x->name, x->name_len), (uint64_t)x->nums[0]);
    return store_session_version(a->store, (uint64_t)x->nums[0], &version, &ttl_ms) == 0 &&
           version == (uint64_t)x->nums[2];
}

static struct absence *take_up_to(struct absences *a, uint64_t limit_ms)
{
    struct min_heap_link *link = min_heap_up_to(&a->by_deadline, limit_ms);
    if (link == NULL)
        return NULL;
    min_heap_remove(&a->by_deadline, link);
    return min_heap_entry(link, struct absence, by_deadline);
}

void absences_expire(struct absences *a, uint64_t now_ms, uint64_t term, bool is_leader)
{
    for (struct absence *x; (x = take_up_to(a, now_ms)) != NULL;) {
        bool is_absent = is_still_absent(a, x);
        if (is_absent && (term == 0 || term != x->term)) {
            x->term = term;
            min_heap_add(&a->by_deadline, &x->by_deadline, now_ms + x->grace_ms);
            continue;
        }
        if (is_absent && (is_leader || x->op == OP_ONCE_LEAVE))
            a->post(a->ctx, x->op, x->nums, countof(x->nums), bytes_at(x->name, x->name_len));
        free(x);
    }
}

void absences_release(struct absences *a)
{
    for (struct absence *x; (x = take_up_to(a, UINT64_MAX)) != NULL;)
        free(x);
}
