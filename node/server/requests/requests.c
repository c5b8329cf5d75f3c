/* requests.c - gathering commands into batches, and what becomes of each request.
 *
 *     gather --> unsent --> flying (writes) or in a round / with the leader (reads) --> answered
 *        `--------`-----------`--> failed at its deadline
 *
 * A write batch gets its number when it is first sent and keeps it until it is known to be applied: it is sent again,
 * in order, whenever the road to the leader changes, and the state applies each number once. A request whose deadline
 * passed while its batch was in flight is told UNKNOWN, and is blanked out of the batch before that is sent again, so
 * that it is not executed long after its client gave up. Reads have no effect, so they are simply asked again.
 *
 * Heavy work leaves this path: writes for backlog.c, reads for long_reads.c. */
#include "node/server/requests/requests_internal.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/ops/op_table.h"
#include "store/base/work.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define CUT_BYTES 15 /* The size of an encoded REFUSAL_BATCH_CUT. */

/* ---- Lists ---- */

static void list_init(struct batch_list *l)
{
    l->first = NULL;
    l->last = &l->first;
    l->n = 0;
}

void batch_list_push(struct batch_list *l, struct batch *b)
{
    b->next = NULL;
    *l->last = b;
    l->last = &b->next;
    l->n++;
}

struct batch *batch_list_pop(struct batch_list *l)
{
    struct batch *b = l->first;
    if (b == NULL)
        return NULL;
    l->first = b->next;
    if (l->first == NULL)
        l->last = &l->first;
    l->n--;
    return b;
}

/* Move all of `front` before what is in l. */
void batch_list_prepend(struct batch_list *l, struct batch_list *front)
{
    if (front->first == NULL)
        return;
    if (l->first == NULL)
        l->last = front->last;
    *front->last = l->first;
    l->first = front->first;
    l->n += front->n;
    list_init(front);
}

/* ---- Batches ---- */

static struct batch *batch_new(struct requests *q)
{
    struct batch *b = q->spare;
    if (b == NULL)
        return calloc(1, sizeof *b);
    q->spare = NULL;
    struct buf commands = b->commands;
    struct waiter *waiters = b->waiters;
    size_t cap = b->cap;
    commands.len = 0;
    *b = (struct batch){.commands = commands, .waiters = waiters, .cap = cap};
    return b;
}

size_t batch_bytes(const struct batch *b)
{
    return b->blob != NULL ? b->blob->len : b->commands.len;
}

struct bytes batch_command(const struct batch *b, uint32_t i)
{
    const uint8_t *base = b->blob != NULL ? b->blob->bytes : b->commands.base;
    size_t at = b->waiters[i].at, end = i + 1 < b->n ? b->waiters[i + 1].at : batch_bytes(b);
    return bytes_at(base + at, end - at);
}

void batch_free(struct requests *q, struct batch *b)
{
    q->bytes -= batch_bytes(b);
    q->waiting_own -= b->n_own;
    blob_unref(b->blob);
    b->blob = NULL;
    if (q->spare == NULL && b->commands.cap <= 2 * REQUESTS_BATCH_BYTES) {
        q->spare = b;
        return;
    }
    buf_release(&b->commands);
    free(b->waiters);
    free(b);
}

static uint64_t *waiting(struct requests *q, bool writes)
{
    return writes ? &q->waiting_writes : &q->waiting_reads;
}

void batch_fail_one(struct requests *q, struct batch *b, struct waiter *w, bool writes, enum request_failure why)
{
    struct conn *conn = w->conn;
    if (conn == NULL)
        return;
    w->conn = NULL;
    b->n_dead++;
    --*waiting(q, writes);
    struct requests_answering others = q->answering; /* Of the same batch may be answered around it. */
    q->answering = (struct requests_answering){.batch = b, .writes = writes, .fails = true};
    q->conns->fail(conn, w->refused ? w->refusal : why);
    q->answering = others;
    q->conns->unref(conn);
}

void batch_fail(struct requests *q, struct batch *b, bool writes, enum request_failure why)
{
    for (uint32_t i = 0; i < b->n; i++)
        batch_fail_one(q, b, &b->waiters[i], writes, why);
}

/* Told at once, it would overtake the answers to what its connection has asked before. */
bool batch_refuse(struct batch *b, const struct shortage *shortage, enum request_failure why)
{
    uint32_t n_before = b->n_refused;
    for (uint32_t i = 0; i < b->n; i++) {
        struct waiter *w = &b->waiters[i];
        struct bytes command = batch_command(b, i);
        if (w->own || w->refused || (shortage != NULL && admission_allows(shortage, command)))
            continue;
        w->refused = true;
        w->refusal = why;
        b->n_refused++;
    }
    return b->n_refused > n_before;
}

static bool outcomes_fit(uint32_t n, const uint8_t *outcomes, size_t len)
{
    size_t at = 0;
    for (uint32_t i = 0; i < n; i++) {
        size_t span = outcome_span(outcomes + at, len - at);
        if (span == 0)
            return false;
        at += span;
    }
    return at == len;
}

/* Is the outcome this refusal, with a u64 as its detail? */
static bool is_notice(const uint8_t *outcome, size_t len, enum refusal code, uint64_t *ret)
{
    struct outcome o;
    if (outcome[0] != OUTCOME_REFUSAL || outcome_next(outcome, len, &o) == 0 || o.n != code || o.len != 8)
        return false;
    *ret = little_u64((const uint8_t *)o.bytes);
    return true;
}

bool requests_answering_write(const struct requests *q, uint64_t *ret_seq, uint32_t *ret_position)
{
    const struct batch *b = q->answering.batch;
    if (b == NULL || !q->answering.writes)
        return false;
    *ret_seq = b->seq;
    *ret_position = b->n_answered;
    return true;
}

bool requests_answering_fresh_read(const struct requests *q)
{
    const struct batch *b = q->answering.batch;
    return b != NULL && b == q->round_reads.first && !q->answering.fails;
}

void requests_answer_read(struct requests *q, struct conn *conn, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    if (outcome[0] == OUTCOME_LATER && outcome_next(outcome, len, &o) > 0) {
        key_waiters_add(&q->listeners->key_waiters, conn, &o, requests_wait_clock_ms(q));
        return;
    }
    q->conns->answer(conn, outcome, len);
    q->conns->unref(conn);
}

static void waiter_answer(struct requests *q, struct batch *b, struct waiter *w, bool writes, const uint8_t *outcome,
                          size_t len)
{
    struct conn *conn = w->conn;
    struct outcome o;
    uint64_t index;
    if (!writes && is_notice(outcome, len, REFUSAL_LONG_READ, &index)) {
        struct held *h = held_take(q, b, (uint32_t)(w - b->waiters), false);
        if (h != NULL)
            long_reads_add(q, h, index);
        return;
    }
    if (!writes && outcome_is_refusal(outcome, len, REFUSAL_NEEDS_LOG)) {
        struct held *h = held_take(q, b, (uint32_t)(w - b->waiters), false);
        if (h != NULL)
            trials_move(q, h, bytes_at(outcome, len));
        return;
    }
    if (w->refused) {
        batch_fail_one(q, b, w, writes, w->refusal);
        return;
    }
    if (outcome_is_refusal(outcome, len, REFUSAL_SCRIPT_NO_SPACE)) {
        admission_is_short(q, &q->shortage); /* For the message. All nodes have the same data size. */
        batch_fail_one(q, b, w, writes, REQUEST_NO_SPACE);
        return;
    }
    w->conn = NULL;
    if (conn != NULL) {
        b->n_dead++;
        --*waiting(q, writes);
    }
    if (writes && outcome[0] == OUTCOME_LATER && outcome_next(outcome, len, &o) > 0) {
        lock_waiters_add(&q->lock_waiters, conn, &o, q->has_manual_clock ? UINT64_MAX : w->deadline_ms);
    } else if (conn != NULL) {
        requests_answer_read(q, conn, outcome, len);
    }
}

bool batch_answer(struct requests *q, struct batch *b, bool writes, uint32_t n, const uint8_t *outcomes, size_t len,
                  uint64_t now_us)
{
    if (n > b->n - b->n_answered || !outcomes_fit(n, outcomes, len))
        return false;
    q->answering = (struct requests_answering){.batch = b, .writes = writes, .now_us = now_us};
    for (uint32_t i = 0; i < n; i++) {
        size_t span = outcome_span(outcomes, len);
        waiter_answer(q, b, &b->waiters[b->n_answered++], writes, outcomes, span);
        outcomes += span;
        len -= span;
    }
    q->answering = (struct requests_answering){.batch = NULL};
    return true;
}

/* ---- Taking in ---- */

static struct buf *gather_buf(struct requests *q, struct batch **gather, bool writes)
{
    static struct buf none;
    if (*gather == NULL && (*gather = batch_new(q)) == NULL) {
        none = (struct buf){.failed = true};
        return &none; /* command_add() fails on it, and the caller answers. */
    }
    struct buf *buf = &(*gather)->commands;
    buf->failed = false;
    if ((*gather)->n == 0)
        trace_gathers(q, *gather);
    if (writes && buf->len == 0) {
        batch_begin(buf, q->self, q->start, 0);
        q->bytes += buf->len;
    }
    return buf;
}

struct batch *batch_open(struct requests *q, bool writes)
{
    struct batch *b = NULL;
    if (!gather_buf(q, &b, writes)->failed)
        return b;
    if (b != NULL)
        batch_free(q, b);
    return NULL;
}

struct buf *requests_write_buf(struct requests *q)
{
    return gather_buf(q, &q->gather_writes, true);
}

struct buf *requests_read_buf(struct requests *q)
{
    return gather_buf(q, &q->gather_reads, false);
}

static int push_waiter(struct batch *b, const struct waiter *w, long at)
{
    if (!vec_reserve(&b->waiters, &b->cap, b->n + 1))
        return REQUESTS_ENOMEM;
    b->waiters[b->n] = *w;
    b->waiters[b->n].at = (uint32_t)at;
    if (b->n == 0 || w->deadline_ms < b->deadline_ms)
        b->deadline_ms = w->deadline_ms;
    b->n++;
    return 0;
}

/* c NULL: a command of the node's own. */
static int add_waiter(const struct requests *q, struct batch *b, struct conn *c, long at, uint64_t deadline_ms)
{
    int rc = push_waiter(b, &(struct waiter){.conn = c, .own = c == NULL, .deadline_ms = deadline_ms}, at);
    if (rc == 0 && c != NULL)
        q->conns->ref(c);
    return rc;
}

static void close_gather(struct requests *q, struct batch **gather, struct batch_list *unsent)
{
    (void)q;
    if (*gather == NULL || (*gather)->n == 0)
        return;
    batch_list_push(unsent, *gather);
    *gather = NULL;
}

/* The last of its commands begins there. */
static void weigh(const struct requests *q, struct batch *b, size_t at)
{
    const uint8_t *command = b->commands.base + at;
    enum effort_kind kind =
        op_is(op_inside(command, b->commands.len - at), TRAIT_PROGRAM) ? EFFORT_PROGRAM : EFFORT_COMMAND;
    b->n_of[kind]++;
    b->effort_us += effort_us(&q->effort, kind);
    b->n_rebuilds += op_is(command_op_at(command, b->commands.len - at), TRAIT_REBUILDS) ? 1 : 0;
}

bool batch_is_full(const struct batch *b)
{
    return b->commands.len >= REQUESTS_BATCH_BYTES || b->n >= REQUESTS_BATCH_COMMANDS ||
           b->n_rebuilds >= REQUESTS_BATCH_REBUILDS || b->effort_us >= REQUESTS_BATCH_US;
}

int batch_append(struct requests *q, struct batch *b, bool writes, const struct waiter *w, struct bytes command)
{
    long at = command_append(&b->commands, command);
    if (at < 0)
        return REQUESTS_ENOMEM;
    if (push_waiter(b, w, at) != 0) {
        b->commands.len = (size_t)at;
        return REQUESTS_ENOMEM;
    }
    q->bytes += command.len;
    b->n_own += w->own;
    b->n_refused += w->refused;
    if (writes)
        weigh(q, b, (size_t)at);
    return 0;
}

/* Is there a leader that does what it is sent? */
static bool moves(const struct requests *q)
{
    return q->route != ROUTE_NONE && !q->stuck;
}

static bool is_flooded(const struct requests *q)
{
    return store_dirty_bytes(q->store) > q->dirty_bytes_max;
}

static int take_in(struct requests *q, struct batch **gather, bool writes, struct conn *c, long at,
                   uint64_t deadline_ms)
{
    struct batch *b = *gather;
    assert(b != NULL && at >= 0 && (size_t)at < b->commands.len);
    size_t added = b->commands.len - (size_t)at;
    /* An overload must not end the sessions of healthy clients. */
    bool is_renewal = command_op_at(b->commands.base + at, added) == OP_SESSION_KEEPALIVE;
    int rc = 0;
    if (q->stopping)
        rc = REQUESTS_ESTOPPING;
    else if (added > REQUESTS_COMMAND_BYTES_MAX)
        rc = REQUESTS_ETOOLARGE;
    else if (replica_awaits_state(q->replica))
        rc = REQUESTS_EHEALING;
    else if (q->is_diverged)
        rc = REQUESTS_EDIVERGED;
    else if (q->bytes + added > q->bytes_max + (is_renewal ? REQUESTS_RENEWAL_BYTES : 0))
        rc = REQUESTS_EOVERLOADED;
    else if (writes && !is_renewal && is_flooded(q))
        rc = REQUESTS_EFLOODED;
    else
        rc = add_waiter(q, b, c, at, deadline_ms);
    if (rc != 0) {
        b->commands.len = (size_t)at;
        return rc;
    }
    q->bytes += added;
    ++*waiting(q, writes);
    if (writes) {
        weigh(q, b, (size_t)at);
        deferral_add(q, c, bytes_at(b->commands.base + at, added), deadline_ms);
    }
    if (batch_is_full(b))
        close_gather(q, gather, writes ? &q->unsent_writes : &q->unsent_reads);
    return 0;
}

int requests_write(struct requests *q, struct conn *c, long at, uint64_t deadline_ms)
{
    struct buf *buf = &q->gather_writes->commands;
    struct shortage shortage;
    if (replica_ready(q->replica) && admission_is_short(q, &shortage)) {
        if (!admission_allows(&shortage, bytes_at(buf->base + at, buf->len - (size_t)at))) {
            q->shortage = shortage;
            buf->len = (size_t)at;
            return REQUESTS_ENOSPC;
        }
        admission_restrict(buf->base + at, buf->len - (size_t)at);
    }
    return take_in(q, &q->gather_writes, true, c, at, deadline_ms);
}

void requests_post(struct requests *q, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes arg)
{
    struct buf *buf = gather_buf(q, &q->gather_writes, true);
    long at = command_add(buf, op, 0, nums, n_nums, &arg, 1);
    if (at < 0)
        return;
    if (add_waiter(q, q->gather_writes, NULL, at, UINT64_MAX) != 0) {
        buf->len = (size_t)at;
        return;
    }
    q->bytes += buf->len - (size_t)at;
    q->gather_writes->n_own++;
    q->waiting_own++;
    deferral_end(q);
}

bool requests_are_deferred(const struct requests *q)
{
    return q->deferral.until_ms != 0;
}

/* Takes the read at `at` out of the gathering batch. NULL: there is no room for it. */
static struct held *hold_read(struct requests *q, struct conn *c, long at, uint64_t deadline_ms)
{
    struct buf *buf = &q->gather_reads->commands;
    struct bytes command = bytes_at(buf->base + at, buf->len - (size_t)at);
    const struct waiter w = {.conn = c, .deadline_ms = deadline_ms};
    struct held *h = q->bytes + command.len > q->bytes_max ? NULL : held_new(q, &w, command);
    buf->len = (size_t)at;
    if (h == NULL)
        return NULL;
    q->conns->ref(c);
    q->waiting_reads++;
    return h;
}

int requests_read(struct requests *q, struct conn *c, long at, uint64_t deadline_ms)
{
    trials_mark(q, q->gather_reads->commands.base + at, q->gather_reads->commands.len - (size_t)at);
    struct held_queue *later = q->long_reads.by_conn.n > 0 ? long_reads_queue_of(q, c) : NULL;
    if (later == NULL)
        return take_in(q, &q->gather_reads, false, c, at, deadline_ms);
    struct held *h = hold_read(q, c, at, deadline_ms);
    if (h == NULL)
        return REQUESTS_EOVERLOADED;
    STAILQ_INSERT_TAIL(later, h, link);
    return 0;
}

void requests_read_again(struct requests *q, struct held *h)
{
    gather_buf(q, &q->gather_reads, false);
    held_put_back(q, h, q->gather_reads, false);
    if (q->gather_reads != NULL && batch_is_full(q->gather_reads))
        close_gather(q, &q->gather_reads, &q->unsent_reads);
}

void requests_write_instead(struct requests *q, struct held *h)
{
    q->waiting_reads--;
    q->waiting_writes++;
    gather_buf(q, &q->gather_writes, true);
    held_put_back(q, h, q->gather_writes, true);
    deferral_end(q);
    if (q->gather_writes != NULL && batch_is_full(q->gather_writes))
        close_gather(q, &q->gather_writes, &q->unsent_writes);
}

struct bytes requests_flying_batch(const struct requests *q, uint64_t seq)
{
    const struct batch *b = q->flying_writes.first;
    return b != NULL && b->seq == seq && b->blob != NULL ? bytes_at(b->blob->bytes, b->blob->len) : (struct bytes){0};
}

uint64_t requests_read_limit(const struct requests *q, uint64_t work)
{
    const struct requests_budgets *b = &q->budgets;
    return work + b->free_read < b->reads ? b->reads - work : b->free_read;
}

size_t requests_share(const struct requests *q)
{
    const struct batch *next = q->unsent_writes.first;
    if (q->backlog.active && !q->stuck)
        return BACKLOG_SHARE;
    if (q->unsent_writes.n < REQUESTS_CROWDED || q->stuck)
        return SIZE_MAX;
    double each_us = next->effort_us / next->n;
    return each_us * REQUESTS_SHARE_MIN < REQUESTS_SHARE_US ? (size_t)(REQUESTS_SHARE_US / (each_us + 0.001))
                                                            : REQUESTS_SHARE_MIN;
}

bool requests_have_room(const struct requests *q)
{
    return !is_flooded(q);
}

bool requests_is_diverged(const struct requests *q)
{
    return q->is_diverged;
}

bool requests_stuck(const struct requests *q)
{
    return q->stuck;
}

static int read_local_later(struct requests *q, struct conn *c, long at)
{
    if (q->stopping) {
        q->gather_reads->commands.len = (size_t)at;
        return REQUESTS_ESTOPPING;
    }
    struct held *h = hold_read(q, c, at, q->now_ms(q->ctx) + REQUESTS_STUCK_MS);
    if (h == NULL)
        return REQUESTS_EOVERLOADED;
    long_reads_add(q, h, 0);
    return 0;
}

int requests_read_local(struct requests *q, struct conn *c, long at)
{
    struct buf *buf = &q->gather_reads->commands;
    struct outcome_buf *out = &q->local_outcomes;
    struct store_read_result result = {0};
    uint64_t limit = requests_read_limit(q, q->local_read_work);
    if (replica_awaits_state(q->replica) || q->is_diverged) {
        buf->len = (size_t)at;
        return q->is_diverged ? REQUESTS_EDIVERGED : REQUESTS_EHEALING;
    }
    out->len = 0;
    out->failed = false;
    int rc =
        store_read_within(q->store, buf->base + at, buf->len - (size_t)at, q->clock_ms(q->ctx), limit, out, &result);
    q->local_read_work += result.work + out->len / WORK_BYTES_A_UNIT;
    if (result.work > limit)
        return read_local_later(q, c, at);
    buf->len = (size_t)at;
    if (rc != 0)
        q->store_failed(q->ctx, rc);
    if (rc != 0)
        return REQUESTS_EHEALING; /* Of anything but damage it would have died. */
    if (out->failed)
        return REQUESTS_ENOMEM;
    requests_answer_read(q, q->conns->ref(c), out->base, out->len);
    return 0;
}

/* ---- Answers and deadlines ---- */

struct cut {
    uint32_t n_run;
    uint64_t last_work;
};

/* Do the outcomes end with REFUSAL_BATCH_CUT? */
static bool find_cut(const uint8_t *outcomes, size_t len, struct cut *ret)
{
    size_t at = 0, span;
    if (len < CUT_BYTES || !is_notice(outcomes + len - CUT_BYTES, CUT_BYTES, REFUSAL_BATCH_CUT, &ret->last_work))
        return false;
    /* The last bytes of a stored value may look the same. */
    for (ret->n_run = 0; at < len - CUT_BYTES && (span = outcome_span(outcomes + at, len - at)) > 0; ret->n_run++)
        at += span;
    return at == len - CUT_BYTES;
}

static bool answer_cut(struct requests *q, struct batch *b, const struct cut *cut, const uint8_t *outcomes, size_t len,
                       uint64_t now_us)
{
    if (cut->n_run > b->n)
        return false;
    struct conn *culprit = cut->n_run > 0 ? b->waiters[cut->n_run - 1].conn : NULL;
    if (culprit != NULL)
        q->conns->ref(culprit);
    bool fits = batch_answer(q, b, true, cut->n_run, outcomes, len - CUT_BYTES, now_us);
    assert(fits);
    q->cut_seq = b->seq;
    q->next_seq = b->seq + BATCH_CUT_SKIP + 1;
    backlog_cut(q, culprit, cut->last_work);
    if (culprit != NULL)
        q->conns->unref(culprit);
    return true;
}

/* Answers the first batch in flight, and frees it. False: the outcomes do not fit it. */
static bool answer_first(struct requests *q, const uint8_t *outcomes, size_t len, uint64_t now_us)
{
    struct batch *b = q->flying_writes.first;
    struct cut cut;
    if (find_cut(outcomes, len, &cut))
        return answer_cut(q, b, &cut, outcomes, len, now_us);
    if (!batch_answer(q, b, true, b->n, outcomes, len, now_us))
        return false;
    batch_free(q, batch_list_pop(&q->flying_writes));
    return true;
}

void requests_answered(struct requests *q, uint64_t seq, const uint8_t *outcomes, size_t len, uint64_t now_us)
{
    struct batch *b = q->flying_writes.first;
    if (b == NULL || b->seq != seq)
        return; /* Answered before, or out of turn: our own application of the entry answers it in turn. */
    uint64_t sent_us = b->sent_us;
    route_answered(q, b, true, now_us);
    if (!answer_first(q, outcomes, len, now_us)) {
        q->log(q->ctx, 0,
               "the leader's replies do not match the forwarded batch; waiting until this node has applied the batch");
        return;
    }
    histogram_record(&q->commit_times, now_us - sent_us);
    q->answered_ms = q->now_ms(q->ctx);
    q->stuck = false;
}

void requests_applied(struct requests *q, uint64_t seq, const uint8_t *outcomes, size_t len, uint64_t begun_us,
                      uint64_t done_us)
{
    effort_end(&q->effort, seq, done_us - begun_us);
    requests_answered(q, seq, outcomes, len, done_us);
}

void requests_skipped(struct requests *q, uint64_t seq)
{
    if (q->next_seq <= seq) { /* One of the batches was cut short. */
        q->cut_seq = seq - BATCH_CUT_SKIP;
        q->next_seq = seq + 1;
    }
    while (q->flying_writes.first != NULL && q->flying_writes.first->seq <= seq) {
        struct batch *b = batch_list_pop(&q->flying_writes);
        batch_fail(q, b, true, REQUEST_UNKNOWN);
        batch_free(q, b);
    }
}

void requests_excuse(struct requests *q, uint64_t begun_ms, uint64_t ended_ms)
{
    uint64_t until_ms = ended_ms + 2 * (ended_ms - begun_ms);
    if (ended_ms >= begun_ms + REQUESTS_LONG_SCRIPT_MS && until_ms > q->excused_until_ms)
        q->excused_until_ms = until_ms;
}

bool requests_is_excused(const struct requests *q, uint64_t deadline_ms, uint64_t now_ms)
{
    bool script_is_long = q->script_begun_ms != 0 && now_ms >= q->script_begun_ms + REQUESTS_LONG_SCRIPT_MS &&
                          now_ms < q->script_begun_ms + REQUESTS_EXCUSE_MS_MAX;
    return (script_is_long || now_ms < q->excused_until_ms) && now_ms - deadline_ms < REQUESTS_EXCUSE_MS_MAX;
}

bool waiter_has_expired(struct requests *q, struct waiter *w, bool writes, uint64_t now_ms)
{
    uint64_t turn_ends_ms = w->deadline_ms <= now_ms ? q->conns->turn_ends_ms(w->conn) : 0;
    if (turn_ends_ms > w->deadline_ms)
        w->deadline_ms = turn_ends_ms;
    if (w->deadline_ms > now_ms || requests_is_excused(q, w->deadline_ms, now_ms))
        return false;
    q->stuck |= writes && now_ms >= q->answered_ms + REQUESTS_STUCK_MS;
    return true;
}

static void expire_batch(struct requests *q, struct batch *b, bool writes, enum request_failure why, uint64_t now_ms)
{
    uint64_t next = UINT64_MAX;
    if (b->deadline_ms > now_ms)
        return;
    for (uint32_t i = 0; i < b->n; i++) {
        struct waiter *w = &b->waiters[i];
        if (w->conn == NULL)
            continue;
        if (!waiter_has_expired(q, w, writes, now_ms)) {
            next = w->deadline_ms < next ? w->deadline_ms : next;
            continue;
        }
        if (b->blob == NULL)
            command_cancel(b->commands.base + w->at);
        batch_fail_one(q, b, w, writes, why);
    }
    b->deadline_ms = next;
}

/* What was not sent and has nobody left who waits for it is forgotten. */
static void drop_dead(struct requests *q, struct batch_list *unsent)
{
    struct batch_list keep;
    list_init(&keep);
    for (struct batch *b; (b = batch_list_pop(unsent)) != NULL;) {
        if (b->n_dead == b->n)
            batch_free(q, b);
        else
            batch_list_push(&keep, b);
    }
    batch_list_prepend(unsent, &keep);
}

static enum request_failure unsent_failure(const struct requests *q, bool writes)
{
    uint64_t leader = replica_leader(q->replica);
    if (q->stopping)
        return REQUEST_STOPPING;
    if (leader == 0)
        return REQUEST_NO_LEADER;
    if (leader != q->self && !replica_link_up(q->replica, leader))
        return REQUEST_NO_LINK;
    return writes && moves(q) ? REQUEST_OVERLOADED : REQUEST_NO_QUORUM;
}

static void expire_gather(struct requests *q, struct batch **gather, bool writes, uint64_t now_ms)
{
    if (*gather == NULL || (*gather)->n == 0)
        return;
    expire_batch(q, *gather, writes, unsent_failure(q, writes), now_ms);
    if ((*gather)->n_dead != (*gather)->n)
        return;
    batch_free(q, *gather);
    *gather = NULL;
}

void requests_expire(struct requests *q, uint64_t now_ms)
{
    for (struct batch *b = q->flying_writes.first; b != NULL; b = b->next)
        expire_batch(q, b, true, b->maybe ? REQUEST_UNKNOWN : unsent_failure(q, true), now_ms);
    backlog_expire(q, now_ms, unsent_failure(q, true));
    for (struct batch *b = q->unsent_writes.first; b != NULL; b = b->next)
        expire_batch(q, b, true, unsent_failure(q, true), now_ms);
    expire_gather(q, &q->gather_writes, true, now_ms);
    drop_dead(q, &q->unsent_writes);

    long_reads_expire(q, now_ms);
    struct batch_list *reads[] = {&q->round_reads, &q->remote_reads, &q->unsent_reads};
    for (size_t i = 0; i < 3; i++)
        for (struct batch *b = reads[i]->first; b != NULL; b = b->next)
            expire_batch(q, b, false, i < 2 ? REQUEST_NO_QUORUM : unsent_failure(q, false), now_ms);
    expire_gather(q, &q->gather_reads, false, now_ms);
    if (q->remote_reads.first != NULL && q->remote_reads.first->n_dead == q->remote_reads.first->n)
        batch_list_prepend(&q->unsent_reads, &q->remote_reads); /* No answer came: ask for those behind it again. */
    drop_dead(q, &q->unsent_reads);
}

bool requests_has_in_flight(const struct requests *q, const struct conn *conn)
{
    const struct batch_list *lists[] = {&q->flying_writes, &q->round_reads, &q->remote_reads};
    for (size_t k = 0; k < sizeof lists / sizeof *lists; k++)
        for (const struct batch *b = lists[k]->first; b != NULL; b = b->next)
            for (uint32_t i = 0; i < b->n; i++)
                if (b->waiters[i].conn == conn)
                    return true;
    return false;
}

static void stop_unsent(struct requests *q, struct batch_list *unsent, bool writes)
{
    const struct conn *last = NULL; /* Spares a search for each request of a pipeline. */
    bool is_in_flight = false;
    for (struct batch *b = unsent->first; b != NULL; b = b->next) {
        for (struct waiter *w = b->waiters; w < b->waiters + b->n; w++) {
            if (w->conn != NULL && w->conn != last) {
                last = w->conn;
                is_in_flight = requests_has_in_flight(q, last);
            }
            if (!is_in_flight)
                batch_fail_one(q, b, w, writes, REQUEST_STOPPING);
        }
    }
    drop_dead(q, unsent);
}

void requests_stop(struct requests *q)
{
    q->stopping = true;
    backlog_stop(q);
    long_reads_stop(q);
    close_gather(q, &q->gather_writes, &q->unsent_writes);
    close_gather(q, &q->gather_reads, &q->unsent_reads);
    stop_unsent(q, &q->unsent_writes, true);
    stop_unsent(q, &q->unsent_reads, false);
    lock_waiters_end(&q->lock_waiters); /* What they leave behind is still sent. */
    key_waiters_end(&q->listeners->key_waiters);
}

void requests_gone(struct requests *q, struct conn *c)
{
    lock_waiters_gone(&q->lock_waiters, c);
    key_waiters_gone(&q->listeners->key_waiters, c);
}

bool requests_unblock(struct requests *q, struct conn *c, bool with_error)
{
    return lock_waiters_unblock(&q->lock_waiters, c, with_error) ||
           key_waiters_unblock(&q->listeners->key_waiters, c, with_error);
}

size_t requests_n_waiting(const struct requests *q)
{
    return q->lock_waiters.by_token.n + q->listeners->key_waiters.by_conn.n;
}

bool requests_idle(const struct requests *q)
{
    return q->waiting_writes + q->waiting_reads + q->waiting_own == 0;
}

static void leave_queue(void *ctx, struct bytes name, uint64_t session, uint64_t token)
{
    const int64_t nums[] = {(int64_t)session, (int64_t)token};
    if (name.len == 0)
        requests_post(ctx, OP_WAIT_LEAVE, nums + 1, 1, name);
    else
        requests_post(ctx, OP_LOCK_LEAVE, nums, 2, name);
}

/* A member of an earlier version would not know the command: then it stays until its session ends. */
static void leave_as_stray(void *ctx, struct bytes name, uint64_t session, uint64_t token, uint64_t version)
{
    const struct requests *q = ctx;
    const int64_t nums[] = {(int64_t)session, (int64_t)token, (int64_t)version};
    if (store_level(q->store) >= LEVEL_DATABASES)
        requests_post(ctx, OP_ONCE_LEAVE, nums, 3, name);
}

/* Where it cannot be taken in, nobody takes the offer, and it goes back. */
static void take_offer(void *ctx, struct conn *conn, uint64_t token)
{
    struct requests *q = ctx;
    const int64_t num = (int64_t)token;
    long at = command_add(gather_buf(q, &q->gather_writes, true), OP_WAIT_TAKE, 0, &num, 1, NULL, 0);
    if (at < 0 || take_in(q, &q->gather_writes, true, conn, at, q->now_ms(q->ctx) + LOCK_WAITERS_TAKE_MS) != 0) {
        leave_queue(q, (struct bytes){.len = 0}, 0, token);
        q->conns->fail(conn, REQUEST_UNBLOCKED);
    }
    q->conns->unref(conn);
}

void requests_init(struct requests *q, struct replica *replica, struct store *store, uint64_t self, uint64_t start)
{
    q->replica = replica;
    q->store = store;
    q->self = self;
    q->start = start;
    q->next_seq = 1;
    q->next_read_id = (start << 32) + 1; /* A leader may answer what an earlier start of this node asked. */
    q->foreign_last = &q->foreign;
    q->budgets = REQUESTS_BUDGETS;
    proposer_init(&q->proposer);
    effort_init(&q->effort);
    backlog_init(&q->backlog);
    long_reads_init(&q->long_reads);
    lock_waiters_init(
        &q->lock_waiters, store,
        &(struct lock_waiters){
            .conns = q->conns, .leave = leave_queue, .take = take_offer, .stray = leave_as_stray, .ctx = q});
    struct batch_list *all[] = {&q->unsent_writes, &q->flying_writes, &q->unsent_reads, &q->round_reads,
                                &q->remote_reads};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        list_init(all[i]);
}

static void release_list(struct requests *q, struct batch_list *l, bool writes)
{
    for (struct batch *b; (b = batch_list_pop(l)) != NULL; batch_free(q, b))
        batch_fail(q, b, writes, b->maybe ? REQUEST_UNKNOWN : REQUEST_STOPPING);
}

void requests_release(struct requests *q)
{
    if (q->foreign_last == NULL)
        return; /* Never initialised. */
    q->stopping = true;
    lock_waiters_release(&q->lock_waiters);
    close_gather(q, &q->gather_writes, &q->unsent_writes);
    close_gather(q, &q->gather_reads, &q->unsent_reads);
    release_list(q, &q->flying_writes, true);
    backlog_release(q);
    release_list(q, &q->unsent_writes, true);
    long_reads_stop(q);
    release_list(q, &q->round_reads, false);
    release_list(q, &q->remote_reads, false);
    release_list(q, &q->unsent_reads, false);
    struct batch *left[] = {q->gather_writes, q->gather_reads, q->spare};
    for (size_t i = 0; i < 3; i++) {
        if (left[i] == NULL)
            continue;
        buf_release(&left[i]->commands);
        free(left[i]->waiters);
        free(left[i]);
    }
    proposer_release(&q->proposer);
    for (struct foreign_reads *f = q->foreign, *next; f != NULL; f = next) {
        next = f->next;
        free(f);
    }
    outcome_buf_release(&q->outcomes);
    outcome_buf_release(&q->local_outcomes);
}
