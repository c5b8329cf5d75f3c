/* long_reads.c - schedules long reads round-robin, within a time limit for each iteration of the loop.
 *
 * A read may have ended up here only because the reads before it had used up the leader's budget. So it is first tried
 * with a small work limit, which spares it the wait behind reads that are really heavy. */
#include "node/server/requests/requests_internal.h"
#include "store/key_scan.h"
#include "store/base/work.h"
#include <assert.h>
#include <stdlib.h>

#define LONG_READS_RUN_US 5000
#define LONG_READS_SCANS_MAX 4        /* Reads in slices at once. Each may hold a reply of the maximum size. */
#define LONG_READS_SLOW_STEP_US 20000 /* A longer step is followed by an equally long pause. */

enum long_read_state { READ_UNTRIED, READ_HEAVY, READ_SCANNING };

struct long_read {
    struct hashtable_link by_conn;
    TAILQ_ENTRY(long_read) link;
    enum long_read_state state;
    struct held *request;
    struct held_queue later;
    uint64_t index;
    struct key_scan *scan; /* With READ_SCANNING. */
};

void long_reads_init(struct long_reads *l)
{
    TAILQ_INIT(&l->list);
}

static bool runs_in_slices(const struct long_read *r)
{
    return key_scan_runs(command_op_at(r->request->command, r->request->len));
}

/* ---- Adding and removing ---- */

void long_reads_add(struct requests *q, struct held *h, uint64_t index)
{
    struct long_reads *l = &q->long_reads;
    struct long_read *r = hashtable_reserve(&l->by_conn) ? malloc(sizeof *r) : NULL;
    if (r == NULL) {
        held_fail(q, h, false, REQUEST_OVERLOADED);
        return;
    }
    *r = (struct long_read){.request = h, .index = index};
    r->state = runs_in_slices(r) ? READ_HEAVY : READ_UNTRIED;
    STAILQ_INIT(&r->later);
    hashtable_add(&l->by_conn, &r->by_conn, hash_of_pointer(h->waiter.conn));
    TAILQ_INSERT_TAIL(&l->list, r, link);
    /* The leader may have answered these already, but from an older state than the long read will see. */
    held_take_reads(q, h->waiter.conn, &r->later);
}

struct held_queue *long_reads_queue_of(struct requests *q, const struct conn *conn)
{
    const struct hashtable *t = &q->long_reads.by_conn;
    for (struct hashtable_link *x = hashtable_first(t, hash_of_pointer(conn)); x != NULL; x = hashtable_next(x)) {
        struct long_read *r = hashtable_entry(x, struct long_read, by_conn);
        if (r->request->waiter.conn == conn)
            return &r->later;
    }
    return NULL;
}

/* Replies with `outcome`, or with `why` if that is NULL, and frees r. */
static void finish(struct requests *q, struct long_read *r, const struct outcome_buf *outcome, enum request_failure why)
{
    struct long_reads *l = &q->long_reads;
    hashtable_remove(&l->by_conn, &r->by_conn);
    TAILQ_REMOVE(&l->list, r, link);
    l->n_scans -= r->state == READ_SCANNING;
    struct held *h;
    while (!q->stopping && (h = held_pop(&r->later)) != NULL)
        requests_read_again(q, h);
    if (outcome != NULL && !outcome->failed)
        held_answer(q, r->request, outcome->base, outcome->len);
    else
        held_fail(q, r->request, false, why);
    while ((h = held_pop(&r->later)) != NULL)
        held_fail(q, h, false, REQUEST_STOPPING);
    key_scan_close(r->scan);
    free(r);
}

/* ---- Running ---- */

static void store_failed(struct requests *q, struct long_read *r, int rc)
{
    q->store_failed(q->ctx, rc);
    finish(q, r, NULL, REQUEST_NO_QUORUM);
}

static void move_to_back(struct long_reads *l, struct long_read *r)
{
    TAILQ_REMOVE(&l->list, r, link);
    TAILQ_INSERT_TAIL(&l->list, r, link);
}

static void run_slice(struct requests *q, struct long_read *r)
{
    const struct outcome_buf *outcome;
    if (r->state != READ_SCANNING) {
        if (key_scan_open(q->store, r->request->command, r->request->len, &r->scan) != 0) {
            finish(q, r, NULL, REQUEST_OVERLOADED);
            return;
        }
        r->state = READ_SCANNING;
        q->long_reads.n_scans++;
    }
    int rc = key_scan_step(r->scan, q->budgets.reads / 2, q->clock_ms(q->ctx), &outcome);
    if (rc != 0)
        store_failed(q, r, rc);
    else if (outcome != NULL)
        finish(q, r, outcome, REQUEST_OVERLOADED);
    else
        move_to_back(&q->long_reads, r);
}

static void run_whole(struct requests *q, struct long_read *r)
{
    struct outcome_buf outcome = {0};
    struct store_read_result result;
    uint64_t limit = r->state == READ_UNTRIED ? q->budgets.reads : WORK_COMMAND_MAX;
    int rc = store_read_within(q->store, r->request->command, r->request->len, q->clock_ms(q->ctx), limit, &outcome,
                               &result);
    if (rc != 0)
        store_failed(q, r, rc);
    else if (r->state == READ_UNTRIED && result.work > limit)
        r->state = READ_HEAVY;
    else
        finish(q, r, &outcome, REQUEST_OVERLOADED);
    outcome_buf_release(&outcome);
}

static bool is_ready(const struct requests *q, const struct long_read *r, uint64_t now_us)
{
    const struct long_reads *l = &q->long_reads;
    if (store_applied(q->store) < r->index)
        return false;
    if (r->state == READ_UNTRIED)
        return true;
    return now_us >= l->pause_until_us &&
           (!runs_in_slices(r) || r->state == READ_SCANNING || l->n_scans < LONG_READS_SCANS_MAX);
}

bool long_reads_are_ready(const struct requests *q)
{
    if (TAILQ_EMPTY(&q->long_reads.list))
        return false;
    uint64_t now_us = q->now_us(q->ctx);
    for (const struct long_read *r = TAILQ_FIRST(&q->long_reads.list); r != NULL; r = TAILQ_NEXT(r, link))
        if (is_ready(q, r, now_us))
            return true;
    return false;
}

void long_reads_run(struct requests *q)
{
    struct long_reads *l = &q->long_reads;
    struct long_read *next = TAILQ_FIRST(&l->list);
    if (next == NULL)
        return;
    uint64_t now_us = q->now_us(q->ctx), until_us = now_us + LONG_READS_RUN_US;
    for (size_t left = l->by_conn.n; left > 0 && next != NULL && now_us < until_us; left--) {
        struct long_read *r = next;
        next = TAILQ_NEXT(r, link);
        if (!is_ready(q, r, now_us))
            continue;
        uint64_t begun_us = now_us;
        if (runs_in_slices(r))
            run_slice(q, r);
        else
            run_whole(q, r);
        now_us = q->now_us(q->ctx);
        if (now_us - begun_us > LONG_READS_SLOW_STEP_US)
            l->pause_until_us = now_us + (now_us - begun_us);
    }
}

/* ---- Failing ---- */

void long_reads_expire(struct requests *q, uint64_t now_ms)
{
    for (struct long_read *r = TAILQ_FIRST(&q->long_reads.list), *next; r != NULL; r = next) {
        struct waiter *w = &r->request->waiter;
        next = TAILQ_NEXT(r, link);
        if (!waiter_has_expired(q, w, false, now_ms))
            continue;
        if (store_applied(q->store) < r->index)
            finish(q, r, NULL, REQUEST_NO_QUORUM);
        else if (!q->conns->waits(w->conn))
            finish(q, r, NULL, REQUEST_OVERLOADED);
    }
}

void long_reads_stop(struct requests *q)
{
    assert(q->stopping);
    for (struct long_read *r = TAILQ_FIRST(&q->long_reads.list), *next; r != NULL; r = next) {
        next = TAILQ_NEXT(r, link);
        finish(q, r, NULL, REQUEST_STOPPING);
    }
    hashtable_release(&q->long_reads.by_conn);
}
