/* long_reads.c - runs long reads round-robin, within a time limit for each iteration of the loop. */
#include "node/server/requests/requests_internal.h"
#include "store/base/work.h"
#include "store/key_scan.h"
#include "store/read_timer.h"
#include <assert.h>

#define RUN_US 5000
#define SCANS_MAX 4                        /* Reads in slices at once. Each may hold a reply of the maximum size. */
#define SLOW_STEP_US 20000                 /* A longer step is followed by an equally long pause. */
#define HELD_BYTES_MAX ((size_t)256 << 20) /* Beyond this, a read no longer waits for the disk in slices. */

static bool runs_in_slices(const struct long_read *l)
{
    return key_scan_runs(command_op_at(l->request->bytes.base, l->request->command_len));
}

void long_reads_add(struct requests *q, struct request *r, uint64_t index)
{
    struct long_read *l = &r->pipeline->long_read;
    assert(l->request == NULL);
    pipeline_requeue_after(r);
    *l = (struct long_read){.request = r, .index = index};
    TAILQ_INSERT_TAIL(&q->long_reads.list, l, link);
    q->long_reads.n++;
    request_move(r, REQUEST_LONG_READ);
    scheduler_place(r->pipeline);
}

void long_reads_remove(struct pipeline *p)
{
    struct long_reads *all = &p->requests->long_reads;
    TAILQ_REMOVE(&all->list, &p->long_read, link);
    all->n--;
    all->n_scans -= p->long_read.scan != NULL;
    all->held_bytes -= p->long_read.held_bytes;
    store_release_held(p->requests->store, p->long_read.held_bytes);
    key_scan_close(p->long_read.scan);
    p->long_read = (struct long_read){0};
}

/* rc is the store's result. */
static void finish(struct requests *q, struct request *r, int rc, const struct outcome_buf *outcome)
{
    if (rc != 0)
        q->owner->store_failed(q->owner->ctx, rc);
    if (rc != 0 || outcome->failed)
        pipeline_fail(r, rc != 0 ? REQUEST_NO_QUORUM : REQUEST_OVERLOADED);
    else
        pipeline_answer(
            r, &(struct request_result){.outcome = bytes_at(outcome->base, outcome->len), .now_us = now_us(q)});
}

static void run_slice(struct requests *q, struct long_read *l)
{
    const struct outcome_buf *outcome = NULL;
    if (l->scan == NULL) {
        if (key_scan_open(q->store, l->request->bytes.base, l->request->command_len, &l->scan) != 0) {
            pipeline_fail(l->request, REQUEST_OVERLOADED);
            return;
        }
        q->long_reads.n_scans++;
    }
    struct read_timer timer = {requests_slice(q), READ_IN_PAGES};
    store_use_timer(q->store, &timer);
    int rc = key_scan_step(l->scan, q->owner->budgets.reads / 2, clock_ms(q), &outcome);
    store_use_timer(q->store, NULL);
    if (rc == 0 && outcome == NULL)
        return;
    struct key_scan *scan = l->scan; /* It owns the outcome, so it must outlive the request. */
    l->scan = NULL;
    q->long_reads.n_scans--;
    finish(q, l->request, rc, outcome);
    key_scan_close(scan);
}

static void run_attempt(struct requests *q, struct long_read *l)
{
    struct outcome_buf outcome = {0};
    struct store_read_result result;
    struct bytes command = request_command(l->request);
    struct read_timer timer = {requests_slice(q),
                               q->long_reads.held_bytes < HELD_BYTES_MAX ? READ_REPEATED : READ_WHOLE};
    store_use_timer(q->store, &timer);
    int rc = store_read_within(q->store, command.base, command.len, clock_ms(q), WORK_COMMAND_MAX, &outcome, &result);
    store_use_timer(q->store, NULL);
    l->held_bytes += timer.held_bytes;
    q->long_reads.held_bytes += timer.held_bytes;
    if (rc != 0 || !timer.has_stopped)
        finish(q, l->request, rc, &outcome);
    outcome_buf_release(&outcome);
}

static bool is_ready(const struct requests *q, const struct long_read *l, uint64_t at_us)
{
    const struct long_reads *all = &q->long_reads;
    return store_applied(q->store) >= l->index && at_us >= all->pause_until_us &&
           (l->scan != NULL || all->n_scans < SCANS_MAX || !runs_in_slices(l));
}

static struct long_read *first_ready(const struct requests *q, uint64_t at_us)
{
    struct long_read *l = TAILQ_FIRST(&q->long_reads.list);
    while (l != NULL && !is_ready(q, l, at_us))
        l = TAILQ_NEXT(l, link);
    return l;
}

bool long_reads_are_ready(const struct requests *q)
{
    return q->long_reads.n > 0 && first_ready(q, now_us(q)) != NULL;
}

/* The other reads of its user move back too, so that users take turns however many reads each has. */
static void move_to_end(struct long_reads *all, struct long_read *last)
{
    TAILQ_REMOVE(&all->list, last, link);
    struct long_read *l = TAILQ_FIRST(&all->list);
    for (size_t left = all->n - 1; left > 0; left--) {
        struct long_read *next = TAILQ_NEXT(l, link);
        if (l->request->user_slot == last->request->user_slot) {
            TAILQ_REMOVE(&all->list, l, link);
            TAILQ_INSERT_TAIL(&all->list, l, link);
        }
        l = next;
    }
    TAILQ_INSERT_TAIL(&all->list, last, link);
}

void long_reads_run(struct requests *q)
{
    struct long_reads *all = &q->long_reads;
    struct long_read *l;
    uint64_t at_us = all->n > 0 ? now_us(q) : 0, until_us = at_us + RUN_US;
    for (size_t left = all->n; left > 0 && at_us < until_us && (l = first_ready(q, at_us)) != NULL; left--) {
        move_to_end(all, l);
        uint64_t begun_us = at_us;
        (runs_in_slices(l) ? run_slice : run_attempt)(q, l);
        at_us = now_us(q);
        if (at_us - begun_us > SLOW_STEP_US)
            all->pause_until_us = at_us + (at_us - begun_us);
    }
}
