/* workers.c - see workers.h */
#include "tests/sim/workloads/workers.h"
#include <stdarg.h>

#define LEASES_MAX 8192
#define TTL_MS_MIN 400
#define TTL_MS_MAX 1500
#define WAIT_MS_MAX 900
#define HANG_US_MAX 1500000
#define CLOCK_SLACK_US 3000 /* The replicated clock counts whole ms. */

enum { STEP_IDLE, STEP_OPEN, STEP_RENEW, STEP_CLOSE, STEP_CALL }; /* The kinds of struct op. */

static struct worker workers[CLIENTS];
static const struct workload *running;
static uint64_t leases[LEASES_MAX]; /* Until when each session certainly lasts. */
static size_t n_leases;
static uint64_t draining_us;

void workers_begin(void)
{
    running = NULL;
    for (int k = 0; k < CLIENTS; k++)
        workers[k] = (struct worker){.client = k, .uses_once = k % 2 == 1};
    n_leases = 0;
    draining_us = NEVER;
}

/* ---- Time ---- */

uint64_t workers_earliest_us(uint64_t began_us, uint64_t ms)
{
    return began_us + shortest_us(ms) - CLOCK_SLACK_US;
}

uint64_t workers_some_wait_ms(void)
{
    return between(CHANCE_CLIENTS, 1, percent(CHANCE_CLIENTS, 20) ? 10 : WAIT_MS_MAX);
}

bool workers_are_calm(void)
{
    return clients_are_calm(world.now_us);
}

const char *workers_drain(void)
{
    if (draining_us == NEVER)
        draining_us = world.now_us;
    return running != NULL ? running->workers->unfinished() : NULL;
}

bool workers_were_draining(uint64_t at_us)
{
    return at_us >= draining_us;
}

/* ---- Sessions ---- */

bool workers_lease_holds(size_t lease)
{
    return world.now_us < leases[lease];
}

static void note_renewed(struct worker *w, uint64_t began_us)
{
    w->renewed_us = began_us;
    leases[w->lease] = workers_earliest_us(began_us, w->ttl_ms);
}

static void note_opened(struct worker *w, uint64_t session, uint64_t began_us)
{
    assert(n_leases < LEASES_MAX);
    w->session = session;
    w->lease = n_leases++;
    w->serial = 0;
    note_renewed(w, began_us);
}

static void note_expired(struct worker *w)
{
    if (workers_lease_holds(w->lease))
        fail("%s: the session of client %d has ended early", running->name, w->client);
    w->session = 0;
}

void worker_drop_session(struct worker *w)
{
    w->is_closing = w->session != 0 && percent(CHANCE_CLIENTS, 40);
    if (w->is_closing)
        leases[w->lease] = 0;
    else
        w->session = 0;
}

bool worker_has_accident(struct worker *w)
{
    if (workers_are_calm() || !percent(CHANCE_CLIENTS, 8))
        return false;
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    uint64_t until_us = world.now_us + below(CHANCE_CLIENTS, at < 70 ? HANG_US_MAX / 3 : HANG_US_MAX);
    if (at < 40)
        worker_drop_session(w);
    else if (at < 80)
        w->idle_until_us = until_us; /* Its keep-alive thread runs on. */
    else
        w->silent_until_us = until_us;
    return true;
}

/* ---- Sending ---- */

void worker_command(struct worker *w, const char *format, ...)
{
    va_list args;
    assert(w->call.n_lines < CALL_COMMANDS_MAX);
    va_start(args, format);
    int len = vsnprintf(w->call.lines[w->call.n_lines++], CALL_LINE_BYTES_MAX, format, args);
    va_end(args);
    assert(len < CALL_LINE_BYTES_MAX);
}

static bool is_in_once(const struct worker *w)
{
    return w->uses_once && !w->call.is_read;
}

static bool begin_call(struct worker *w, const struct op *op)
{
    w->call = (struct call){.asked = op->ask_order, .began_us = world.now_us};
    running->workers->plan(w);
    w->is_busy = w->call.n_lines > 0;
    w->serial += w->is_busy;
    return w->is_busy;
}

static int choose_step(struct worker *w, const struct op *op)
{
    if (w->is_busy)
        return STEP_CALL;
    if (world.now_us < w->silent_until_us)
        return STEP_IDLE;
    if (w->session == 0 || w->is_closing)
        return w->is_closing ? STEP_CLOSE : STEP_OPEN;
    if (world.now_us > w->renewed_us + w->ttl_ms * 1000 / 2)
        return STEP_RENEW;
    return world.now_us >= w->idle_until_us && begin_call(w, op) ? STEP_CALL : STEP_IDLE;
}

void workers_choose(struct op *op)
{
    struct worker *w = &workers[op->client];
    running = op->work;
    op->kind = choose_step(w, op);
    op->is_write = op->kind == STEP_CALL ? !w->call.is_read : op->kind != STEP_IDLE;
    if (op->kind == STEP_OPEN)
        w->ttl_ms = workers_are_calm() ? TTL_MS_MAX : between(CHANCE_CLIENTS, TTL_MS_MIN, TTL_MS_MAX);
    if (op->kind != STEP_CALL)
        return;
    op->key = w->call.subject;
    w->call.tries = is_in_once(w) ? 1 : w->call.tries + 1;
    for (size_t i = 0; i < w->call.n_lines; i++)
        say("client %d%s: %.120s", w->client, is_in_once(w) ? ", ONCE" : "", w->call.lines[i]);
    if (w->call.wait_ms == 0)
        return;
    op->wait_ms = w->call.wait_ms + 3 * (uint64_t)LOCK_WAITERS_TAKE_MS; /* It may be woken more than once. */
    op->remembered = is_in_once(w);
    if (!workers_are_calm() && percent(CHANCE_CLIENTS, 10))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 300000);
}

static long encode_call(const struct call *call, struct buf *buf)
{
    struct buf commands[CALL_COMMANDS_MAX] = {0};
    if (call->n_lines == 1)
        return words_format(buf, "%s", call->lines[0]);
    for (size_t i = 0; i < call->n_lines; i++)
        words_format(&commands[i], "%s", call->lines[i]);
    return words_add_transaction(buf, call->is_read ? OP_EXEC_READ : OP_EXEC, commands, call->n_lines);
}

static long encode_once(const struct worker *w, struct buf *buf)
{
    struct buf inner = {0};
    const int64_t nums[] = {(int64_t)w->session, (int64_t)w->serial, (int64_t)w->serial - 1};
    encode_call(&w->call, &inner);
    long at = words_add(buf, OP_ONCE, 0, nums, 3, &(struct bytes){inner.base, inner.len}, 1);
    buf_release(&inner);
    return at;
}

long workers_encode(const struct op *op, struct buf *buf)
{
    const struct worker *w = &workers[op->client];
    switch (op->kind) {
    case STEP_IDLE:
        return words_encode(buf, WORDS("DBSIZE"));
    case STEP_OPEN:
        return words_encode(buf, WORDS("SESSION", "OPEN", "TTL", digits(w->ttl_ms)));
    case STEP_RENEW:
        return words_encode(buf, WORDS("SESSION", "KEEPALIVE", digits(w->session)));
    case STEP_CLOSE:
        return words_encode(buf, WORDS("SESSION", "CLOSE", digits(w->session)));
    default:
        return is_in_once(w) ? encode_once(w, buf) : encode_call(&w->call, buf);
    }
}

/* ---- Replies ---- */

void call_expect_success(const struct call *call, struct response r)
{
    if (r.head.tag == OUTCOME_REFUSAL)
        fail("%s: '%.80s' has failed: %lld %.*s", running->name, call->lines[call->n_lines - 1], (long long)r.head.n,
             (int)r.head.len, r.head.bytes);
}

uint64_t queue_info_unfinished(struct response info)
{
    return response_field_number(info, "waiting") + response_field_number(info, "delayed") +
           response_field_number(info, "active");
}

static void call_failed(struct worker *w)
{
    if (!is_in_once(w) && !(w->call.is_repeatable && percent(CHANCE_CLIENTS, 80))) {
        w->is_busy = false;
        running->workers->unanswered(w);
    }
}

static void call_answered(struct worker *w, struct response r)
{
    bool has_expired = response_is_refusal(r, REFUSAL_SESSION_EXPIRED);
    if (response_is_refusal(r, REFUSAL_UNBLOCKED)) {
        call_failed(w);
        return;
    }
    if (has_expired)
        note_expired(w);
    else if (is_in_once(w))
        note_renewed(w, w->call.began_us);
    w->is_busy = false;
    running->workers->judge(w, r);
}

void workers_answered(struct op *op, struct response r)
{
    struct worker *w = &workers[op->client];
    if (op->kind == STEP_CALL) {
        call_answered(w, r);
    } else if (op->kind == STEP_OPEN) {
        note_opened(w, response_number(r), op->began_us);
    } else if (op->kind == STEP_CLOSE) {
        w->session = 0;
        w->is_closing = false;
    } else if (op->kind == STEP_RENEW && r.head.tag == OUTCOME_OK) {
        note_renewed(w, op->began_us);
    } else if (op->kind == STEP_RENEW) {
        note_expired(w);
    }
}

void workers_ended(struct op *op, enum op_end how)
{
    struct worker *w = &workers[op->client];
    if (op->kind != STEP_CALL)
        return;
    if (how == OP_REFUSED && !is_in_once(w) && w->call.wait_ms == 0) /* A waiter may be left in its queue. */
        w->call.tries--;
    call_failed(w);
}
