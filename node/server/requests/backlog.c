/* backlog.c - a flow is the queue of one connection; the node's own commands form a flow without a connection.
 *
 * Every flow is in the list of its class. Taking a command moves the flow to the end of a list, and giving a command
 * back moves the flow to the front, so commands that were sent but not run keep their places.
 *
 * Entries are applied in order, so a cheap command waits for every heavy entry before it in the log. After a slow
 * entry, each node therefore pauses before it sends its next potentially heavy batch. The pauses grow with the distance
 * from the slow entry's origin in the order of node ids. The nodes thus take turns without exchanging messages.
 * When heavy batches of several nodes collide nevertheless, the state runs only the first (store_apply()). */
#include "node/server/requests/requests_internal.h"
#include "store/ops/op_table.h"
#include "store/base/work.h"
#include <assert.h>
#include <stdlib.h>

#define BACKLOG_DELAY_US 200000         /* The backlog takes over when a full batch has waited so long to be sent. */
#define BACKLOG_LINGER_US 1000000       /* It stays active for so long after a cut. */
#define BACKLOG_IN_FLIGHT 6             /* Batches, before another cheap one is sent. */
#define BACKLOG_CHEAP_BYTES (16u << 10) /* A longer command is not cheap. */
#define BACKLOG_HEAVY_WORK 100000       /* A command that took this much marks its connection as slow, */
#define BACKLOG_SLOW_MS 30000           /* for so long or until the backlog becomes inactive. */
#define BACKLOG_RETRY_US 10000          /* After a batch was cut because another heavy entry came just before it. */
#define BACKLOG_SLOW_ENTRY_US 50000
#define BACKLOG_PAUSE_PART 6 /* One step of the pause is this fraction of the slow entry's duration. */
#define BACKLOG_PAUSE_STEP_MAX_US 100000

_Static_assert(REQUESTS_WRITES_IN_FLIGHT_MAX < BATCH_CUT_SKIP, "a cut must cancel all batches in flight");
_Static_assert(BACKLOG_IN_FLIGHT < REQUESTS_WRITES_IN_FLIGHT_MAX, "one heavy batch is sent in addition");

struct flow {
    struct hashtable_link by_conn;
    TAILQ_ENTRY(flow) link;
    enum backlog_class class;
    struct conn *conn; /* Referenced. */
    struct held_queue commands;
    uint64_t slow_until_ms; /* 0: not slow. */
};

enum side { FRONT, BACK };

void backlog_init(struct backlog_queue *b)
{
    for (size_t i = 0; i < BACKLOG_CLASSES; i++)
        TAILQ_INIT(&b->flows[i]);
}

/* ---- Flows ---- */

static enum backlog_class class_of_command(const struct held *h)
{
    enum command_op op = op_inside(h->command, h->len);
    if (op_is(op, TRAIT_PROGRAM) || op == OP_EVAL_RO || op == OP_EXEC_READ)
        return BACKLOG_PROGRAM;
    return h->len > BACKLOG_CHEAP_BYTES || op_may_be_heavy(op) ? BACKLOG_VARIABLE : BACKLOG_CHEAP;
}

/* NULL: out of memory. */
static struct flow *flow_of(struct requests *q, struct conn *conn)
{
    struct backlog_queue *b = &q->backlog;
    uint64_t hash = hash_of_pointer(conn);
    for (struct hashtable_link *x = hashtable_first(&b->by_conn, hash); x != NULL; x = hashtable_next(x)) {
        struct flow *f = hashtable_entry(x, struct flow, by_conn);
        if (f->conn == conn)
            return f;
    }
    struct flow *f = hashtable_reserve(&b->by_conn) ? malloc(sizeof *f) : NULL;
    if (f == NULL)
        return NULL;
    *f = (struct flow){.class = BACKLOG_EMPTY, .conn = conn == NULL ? NULL : q->conns->ref(conn)};
    STAILQ_INIT(&f->commands);
    hashtable_add(&b->by_conn, &f->by_conn, hash);
    TAILQ_INSERT_TAIL(&b->flows[BACKLOG_EMPTY], f, link);
    return f;
}

/* Moves the flow to one side of the list of its current class, or frees it if there is nothing to remember. */
static void flow_place(struct requests *q, struct flow *f, enum side side)
{
    struct backlog_queue *b = &q->backlog;
    const struct held *next = STAILQ_FIRST(&f->commands);
    TAILQ_REMOVE(&b->flows[f->class], f, link);
    if (next == NULL && f->slow_until_ms == 0) {
        hashtable_remove(&b->by_conn, &f->by_conn);
        if (f->conn != NULL)
            q->conns->unref(f->conn);
        free(f);
        return;
    }
    f->class = next == NULL ? BACKLOG_EMPTY : f->slow_until_ms != 0 ? BACKLOG_SLOW : class_of_command(next);
    if (side == FRONT)
        TAILQ_INSERT_HEAD(&b->flows[f->class], f, link);
    else
        TAILQ_INSERT_TAIL(&b->flows[f->class], f, link);
}

static void add(struct requests *q, struct held *h, enum side side)
{
    struct flow *f = flow_of(q, h->waiter.conn);
    if (f == NULL) {
        held_no_memory(q);
        held_fail(q, h, true, REQUEST_OVERLOADED);
        return;
    }
    if (side == FRONT)
        STAILQ_INSERT_HEAD(&f->commands, h, link);
    else
        STAILQ_INSERT_TAIL(&f->commands, h, link);
    if (STAILQ_FIRST(&f->commands) == h)
        flow_place(q, f, side);
}

/* Moves the unanswered requests of a batch to one side of their flows, and frees the batch. */
static void add_batch(struct requests *q, struct batch *b, enum side side)
{
    for (uint32_t k = b->n_answered; k < b->n; k++) {
        struct held *h = held_take(q, b, side == BACK ? k : b->n - 1 - (k - b->n_answered), true);
        if (h != NULL)
            add(q, h, side);
    }
    batch_free(q, b);
}

/* ---- Becoming active and inactive ---- */

/* Activates the backlog, which sends no potentially heavy batch before at_us. */
static void pause_until(struct backlog_queue *b, uint64_t at_us)
{
    if (at_us > b->heavy_at_us)
        b->heavy_at_us = at_us;
    b->active_until_us = b->heavy_at_us + BACKLOG_LINGER_US;
    b->active = true;
}

void backlog_cut(struct requests *q, struct conn *culprit, uint64_t work)
{
    struct batch *flying[REQUESTS_WRITES_IN_FLIGHT_MAX];
    size_t n = 0;
    assert(q->flying_writes.n <= REQUESTS_WRITES_IN_FLIGHT_MAX);
    while (q->flying_writes.n > 0)
        flying[n++] = batch_list_pop(&q->flying_writes);
    while (n > 0)
        add_batch(q, flying[--n], FRONT);
    pause_until(&q->backlog, q->now_us(q->ctx) + (work == 0 ? BACKLOG_RETRY_US : 0));
    struct flow *f = culprit != NULL && work >= BACKLOG_HEAVY_WORK ? flow_of(q, culprit) : NULL;
    if (f == NULL)
        return;
    f->slow_until_ms = q->now_ms(q->ctx) + BACKLOG_SLOW_MS;
    flow_place(q, f, BACK);
}

/* 1 for the member after `origin` in the cyclic order of ids; the highest for `origin` itself. */
static unsigned distance_from(const struct requests *q, uint64_t origin)
{
    struct replica_status s;
    unsigned distance = 1;
    replica_status(q->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        distance += s.members[i].member.id - origin - 1 < q->self - origin - 1; /* Unsigned, so it wraps around. */
    return distance;
}

void backlog_entry_applied(struct requests *q, uint64_t origin, uint64_t begun_us, uint64_t done_us)
{
    if (done_us - begun_us < BACKLOG_SLOW_ENTRY_US)
        return;
    uint64_t step_us = (done_us - begun_us) / BACKLOG_PAUSE_PART;
    if (step_us > BACKLOG_PAUSE_STEP_MAX_US)
        step_us = BACKLOG_PAUSE_STEP_MAX_US;
    pause_until(&q->backlog, done_us + step_us * distance_from(q, origin));
}

static bool is_empty(const struct backlog_queue *b)
{
    for (size_t i = 0; i < BACKLOG_EMPTY; i++)
        if (!TAILQ_EMPTY(&b->flows[i]))
            return false;
    return true;
}

static void deactivate(struct requests *q)
{
    q->backlog.active = false;
    for (struct flow *f = TAILQ_FIRST(&q->backlog.flows[BACKLOG_EMPTY]), *next; f != NULL; f = next) {
        next = TAILQ_NEXT(f, link);
        f->slow_until_ms = 0;
        flow_place(q, f, BACK);
    }
}

static bool is_delayed(const struct requests *q)
{
    const struct batch *next = q->unsent_writes.first;
    return next != NULL && q->flying_writes.n > 0 && q->now_us(q->ctx) >= next->gathered_us + BACKLOG_DELAY_US;
}

bool backlog_update(struct requests *q)
{
    struct backlog_queue *b = &q->backlog;
    if (b->active && is_empty(b) && q->now_us(q->ctx) >= b->active_until_us)
        deactivate(q);
    b->active = b->active || is_delayed(q);
    if (!b->active)
        return false;
    while (q->unsent_writes.n > 0)
        add_batch(q, batch_list_pop(&q->unsent_writes), BACK);
    if (q->gather_writes != NULL && q->gather_writes->n > 0) {
        struct batch *gathered = q->gather_writes;
        q->gather_writes = NULL;
        add_batch(q, gathered, BACK);
    }
    return true;
}

/* ---- Sending ---- */

static struct flow *first_flow(const struct backlog_queue *b, enum backlog_class from, enum backlog_class to)
{
    for (enum backlog_class c = from; c <= to; c++)
        if (!TAILQ_EMPTY(&b->flows[c]))
            return TAILQ_FIRST(&b->flows[c]);
    return NULL;
}

/* A potentially heavy command takes the cheap ones after it along. Otherwise a pipeline that alternates between the
 * two would advance by one command per batch. */
static void serve(struct requests *q, struct flow *f, struct batch *b)
{
    const struct held *next;
    do {
        held_put_back(q, held_pop(&f->commands), b, true);
        next = STAILQ_FIRST(&f->commands);
    } while (f->class != BACKLOG_CHEAP && next != NULL && class_of_command(next) == BACKLOG_CHEAP && !batch_is_full(b));
    flow_place(q, f, BACK);
}

static struct batch *build(struct requests *q, enum backlog_class from, enum backlog_class to)
{
    struct batch *b = first_flow(&q->backlog, from, to) != NULL ? batch_open(q, true) : NULL;
    if (b == NULL)
        return NULL;
    b->may_be_heavy = from != BACKLOG_CHEAP;
    for (struct flow *f; !batch_is_full(b) && (f = first_flow(&q->backlog, from, to)) != NULL;)
        serve(q, f, b);
    return b;
}

struct batch *backlog_next_batch(struct requests *q)
{
    size_t bytes = 0;
    bool heavy_in_flight = false;
    for (const struct batch *b = q->flying_writes.first; b != NULL; b = b->next) {
        bytes += batch_bytes(b);
        heavy_in_flight = heavy_in_flight || b->may_be_heavy;
    }
    struct batch *b = NULL;
    if (q->flying_writes.n < BACKLOG_IN_FLIGHT && (heavy_in_flight || bytes < REQUESTS_BYTES_IN_FLIGHT))
        b = build(q, BACKLOG_CHEAP, BACKLOG_CHEAP);
    if (b == NULL && !heavy_in_flight && q->flying_writes.n <= BACKLOG_IN_FLIGHT &&
        q->now_us(q->ctx) >= q->backlog.heavy_at_us)
        b = build(q, BACKLOG_VARIABLE, BACKLOG_SLOW);
    return b;
}

/* ---- Failing requests ---- */

/* Fails the first requests of each flow while they are expired. now_ms UINT64_MAX: as in requests_stop(), or all
 * requests with own_too. */
static void expire(struct requests *q, uint64_t now_ms, enum request_failure why, bool own_too)
{
    for (size_t i = 0; i < BACKLOG_CLASSES; i++) {
        for (struct flow *f = TAILQ_FIRST(&q->backlog.flows[i]), *next; f != NULL; f = next) {
            next = TAILQ_NEXT(f, link);
            if (now_ms == UINT64_MAX && !own_too && requests_has_in_flight(q, f->conn))
                continue;
            bool changed = f->slow_until_ms != 0 && f->slow_until_ms <= now_ms;
            if (changed)
                f->slow_until_ms = 0;
            for (struct held *h; (h = STAILQ_FIRST(&f->commands)) != NULL; changed = true) {
                if (h->waiter.own ? !own_too : !waiter_has_expired(q, &h->waiter, true, now_ms))
                    break;
                held_fail(q, held_pop(&f->commands), true, why);
            }
            if (changed)
                flow_place(q, f, FRONT);
        }
    }
}

void backlog_expire(struct requests *q, uint64_t now_ms, enum request_failure why)
{
    expire(q, now_ms, why, false);
}

void backlog_stop(struct requests *q)
{
    expire(q, UINT64_MAX, REQUEST_STOPPING, false);
}

void backlog_release(struct requests *q)
{
    expire(q, UINT64_MAX, REQUEST_STOPPING, true);
    hashtable_release(&q->backlog.by_conn);
}
