/* work_lock.c - locks, a semaphore and a read/write lock, held by sessions and used for something outside of the
 * cluster. A client trusts its hold until it asks for the release, or until its session or its lease could be over by
 * the fastest of clocks, counted from when it asked for the last renewal.
 *   - while a client trusts its hold, nobody else is told that he has one that does not go with it;
 *   - tokens grow, and what is outside and takes no token older than the newest never refuses one who trusts his hold;
 *   - GUARD does not refuse such a one either, and refuses who has been told that the lock is another's by now;
 *   - LOCK EXTEND succeeds for a trusted hold, never shortens it, and fails once the lock is another client's;
 *   - a lock that nobody has had for long, in a calm cluster, is granted to whoever asks;
 *   - when all sessions are over, no hold and no waiter is left on any node.
 * Clients hang up while they wait, and go on with their session; they close sessions, leave them to end by themselves,
 * and sleep through their time with a hold. */
#include "tests/sim/workloads/workload.h"
#include "store/base/minmax.h"

#define LOCKS 4
#define PERMITS 3
#define HOARD_MAX 8 /* Locks that a session of a crowd takes for itself and never releases. */
#define WAIT_MS_MAX 700
#define UNUSED_US 1000000 /* So long nobody may have a lock that others wait for in vain. */

enum { OPEN, CLOSE, KEEPALIVE, ACQUIRE, RELEASE, GUARD, HOARD, EXTEND, KINDS };

static const struct {
    const char *name;
    bool permits, shares;
} locks[LOCKS] = {{"l-plain", false, false}, {"l-other", false, false}, {"l-sem", true, false}, {"l-rw", false, true}};

static struct lock_seen {
    uint64_t newest;      /* The highest token told to anybody. */
    uint64_t outside;     /* The highest one with which somebody who trusted his hold has written outside. */
    uint64_t unsure_us;   /* Until then somebody may have it whom nobody knows. */
    uint64_t least, most; /* Writes under GUARD. */
} seen[LOCKS];

static struct worker {
    uint64_t session; /* 0: none. */
    uint64_t ttl_ms, renewed_us;
    bool closing;
    unsigned shunned;        /* Locks whose queue it left without a word: bits. */
    bool shunned_in_trouble; /* Before the cluster was calm: its node may have died with it. */
    uint64_t sleeps_until_us;
    uint64_t hoarded, hoarded_token; /* One of the locks that it never releases; token 0: none. */

    /* Its hold, or its request under ONCE that is to be repeated. */
    bool pending, perhaps_done, held, releasing, release_unsure;
    unsigned lock;
    uint64_t serial, token, asked_us, wait_ms, lease_ms, permits;
    bool shared;
    uint64_t lease_until_us; /* The soonest that its lease can end. */
    uint64_t trusts_until_us;
} workers[CLIENTS];

static unsigned level; /* The highest feature level that a client has seen. */

static void begin(void)
{
    level = LEVEL_SERVED;
    memset(workers, 0, sizeof workers);
    memset(seen, 0, sizeof seen);
}

/* ---- What clients believe ---- */

static uint64_t session_soonest_us(const struct worker *w)
{
    return w->renewed_us + shortest_us(w->ttl_ms) - 2000;
}

static void renewed(struct worker *w, uint64_t asked_us)
{
    w->renewed_us = MAX(w->renewed_us, asked_us);
    if (!w->held)
        return;
    w->trusts_until_us = session_soonest_us(w);
    if (w->lease_ms > 0 && w->lease_until_us < w->trusts_until_us)
        w->trusts_until_us = w->lease_until_us;
}

static uint64_t lease_soonest_us(uint64_t asked_us, uint64_t lease_ms)
{
    return asked_us + shortest_us(lease_ms) - 2000;
}

static bool trusts(const struct worker *w)
{
    return w->held && !w->releasing && !w->closing && world.now_us < w->trusts_until_us;
}

/* May both have their hold at the same time? */
static bool go_together(const struct worker *a, const struct worker *b)
{
    return a->lock != b->lock || (a->shared && b->shared);
}

static void check_alone(int k)
{
    uint64_t permits = 0;
    for (int i = 0; i < CLIENTS; i++) {
        const struct worker *other = &workers[i];
        if (i == k || !trusts(other))
            continue;
        permits += other->lock == workers[k].lock ? other->permits : 0;
        if (!locks[workers[k].lock].permits && !go_together(other, &workers[k]))
            fail("client %d is told that it has %s, token %llu, while client %d has it, token %llu", k,
                 locks[workers[k].lock].name, (unsigned long long)workers[k].token, i,
                 (unsigned long long)other->token);
    }
    if (locks[workers[k].lock].permits && permits + workers[k].permits > PERMITS)
        fail("client %d is told that it has %llu permits of %d, of which others have %llu", k,
             (unsigned long long)workers[k].permits, PERMITS, (unsigned long long)permits);
}

/* One who trusts his hold writes outside. */
static void write_outside(int k)
{
    const struct worker *w = &workers[k];
    struct lock_seen *l = &seen[w->lock];
    if (!trusts(w) || locks[w->lock].permits || locks[w->lock].shares)
        return;
    if (w->token < l->outside)
        fail("client %d has %s, and its token %llu is older than %llu, which was used before", k, locks[w->lock].name,
             (unsigned long long)w->token, (unsigned long long)l->outside);
    l->outside = w->token;
}

/* The locks that the session may have are free by over_us. */
static void forget_session(struct worker *w, uint64_t over_us)
{
    for (unsigned i = 0; i < LOCKS; i++)
        if ((w->shunned >> i & 1) != 0 || ((w->held || w->pending) && w->lock == i))
            seen[i].unsure_us = MAX(seen[i].unsure_us, over_us);
    *w = (struct worker){0};
}

/* Its end was told. */
static void session_ended(struct worker *w, bool closed)
{
    if (!closed && !w->closing && world.now_us < session_soonest_us(w))
        fail("session %llu was to live for %llu ms from %.3f on, and is gone", (unsigned long long)w->session,
             (unsigned long long)w->ttl_ms, (double)w->renewed_us / 1e3);
    tally("lock: sessions expired", !closed);
    forget_session(w, world.now_us);
}

/* ---- Asking ---- */

static void choose_acquire(struct op *op, struct worker *w)
{
    unsigned favourite = profile.crowd ? (unsigned)(world.seed / 2 % LOCKS) : 0;
    do
        w->lock = percent(CHANCE_CLIENTS, profile.crowd ? 90 : 40) ? favourite : (unsigned)below(CHANCE_CLIENTS, LOCKS);
    while ((w->shunned >> w->lock & 1) != 0);
    w->pending = percent(CHANCE_CLIENTS, 50);
    w->serial += w->pending;
    w->perhaps_done = false;
    w->asked_us = world.now_us; /* A repeat tells of the same hold, whose lease does not begin anew. */
    w->lease_ms = percent(CHANCE_CLIENTS, 30) ? between(CHANCE_CLIENTS, 50, 600) : 0;
    w->permits = locks[w->lock].permits ? between(CHANCE_CLIENTS, 1, PERMITS) : 0;
    w->shared = locks[w->lock].shares && percent(CHANCE_CLIENTS, 60);
    op->value = percent(CHANCE_CLIENTS, 85) ? between(CHANCE_CLIENTS, 1, WAIT_MS_MAX) : 0;
    w->wait_ms = op->value;
    op->floor = seen[w->lock].newest;
    if (percent(CHANCE_CLIENTS, 40))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 200000);
}

/* The same once more: it may be the first that arrives. Its token may be as old as the first asking. */
static void repeat_acquire(struct op *op, const struct worker *w)
{
    op->value = w->wait_ms;
    op->floor = 0;
}

static int choose_with_hold(struct worker *w)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    if (w->releasing || at < 30)
        return RELEASE;
    if (w->shunned != 0)
        return at < 60 ? GUARD : KEEPALIVE; /* Its session must live, for a hold that it should not have to last. */
    if (at < (w->lease_ms > 0 ? 50 : 35))
        return EXTEND;
    if (at >= 94)
        w->sleeps_until_us = world.now_us + below(CHANCE_CLIENTS, 2000 * w->ttl_ms);
    return at < 75 ? GUARD : at < 90 ? KEEPALIVE : at < 94 ? CLOSE : GUARD;
}

static int choose_kind(struct worker *w)
{
    bool stranded = w->shunned_in_trouble && clients_are_calm(world.now_us);
    if (w->session == 0)
        return OPEN;
    if (w->closing || stranded || w->shunned == (1u << LOCKS) - 1)
        return CLOSE;
    if (w->pending && !w->held)
        return ACQUIRE;
    if (world.now_us < w->sleeps_until_us)
        return KINDS;
    if (w->held)
        return choose_with_hold(w);
    if (percent(CHANCE_CLIENTS, profile.crowd ? 40 : w->hoarded_token == 0 ? 30 : 0))
        return HOARD;
    return percent(CHANCE_CLIENTS, 90) ? ACQUIRE : KEEPALIVE;
}

static void choose(struct op *op)
{
    struct worker *w = &workers[op->client];
    level = MAX(level, store_level(nodes[op->node].cluster->store));
    op->kind = choose_kind(w);
    op->is_write = op->kind != KINDS; /* While it sleeps, it reads something that says nothing. */
    op->key = w->session;
    if (op->kind == OPEN)
        op->value = between(CHANCE_CLIENTS, 300, 1200);
    else if (op->kind == ACQUIRE && !w->pending)
        choose_acquire(op, w);
    else if (op->kind == ACQUIRE)
        repeat_acquire(op, w);
    else if (op->kind == HOARD)
        op->value = below(CHANCE_CLIENTS, HOARD_MAX);
    else if (op->kind == EXTEND)
        op->value = percent(CHANCE_CLIENTS, 30) ? 1 : between(CHANCE_CLIENTS, 50, 900);
    else if (op->kind == GUARD)
        op->value = level >= LEVEL_SEVENTH ? w->hoarded_token : 0;
    if (op->kind == GUARD || op->kind == EXTEND)
        op->floor = seen[w->lock].newest;
    w->closing = w->closing || op->kind == CLOSE;
    w->releasing = w->releasing || op->kind == RELEASE;
    op->wait_ms = op->kind == ACQUIRE ? WAIT_MS_MAX : 0;
    op->remembered = op->kind == ACQUIRE && w->pending;
}

static long encode_acquire(const struct op *op, const struct worker *w, struct buf *buf)
{
    const char *name = locks[w->lock].name, *session = digits(w->session);
    char options[100], *end = options + sprintf(options, "WAIT %s%s", digits(op->value), w->shared ? " SHARED" : "");
    if (w->lease_ms > 0)
        end += sprintf(end, " TTL %s", digits(w->lease_ms));
    if (locks[w->lock].permits)
        sprintf(end, " PERMITS %s OF %d", digits(w->permits), PERMITS);
    if (w->pending)
        return words_format(buf, "ONCE %s %s LOCK ACQUIRE %s - %s", session, digits(w->serial), name, options);
    return words_format(buf, "LOCK ACQUIRE %s %s %s", name, session, options);
}

/* Each worker may have a second lock, which lasts as long as its session. It comes first, so that the lock in question
 * is not the only one that is checked. */
static long encode_guard(const struct op *op, const struct worker *w, struct buf *buf)
{
    const char *name = locks[w->lock].name;
    if (op->value == 0)
        return words_format(buf, "GUARD %s %s INCRBY g.%s 1", name, digits(w->token), name);
    return words_format(buf, "GUARD h%s.%s %s GUARD %s %s INCRBY g.%s 1", digits(w->session), digits(w->hoarded),
                        digits(op->value), name, digits(w->token), name);
}

static long encode(const struct op *op, struct buf *buf)
{
    const struct worker *w = &workers[op->client];
    const char *session = digits(w->session), *name = locks[w->lock].name;
    switch (op->kind) {
    case OPEN:
        return words_encode(buf, WORDS("SESSION", "OPEN", "TTL", digits(op->value)));
    case CLOSE:
        return words_encode(buf, WORDS("SESSION", "CLOSE", session));
    case KEEPALIVE:
        return words_encode(buf, WORDS("SESSION", "KEEPALIVE", session));
    case ACQUIRE:
        return encode_acquire(op, w, buf);
    case RELEASE:
        return words_encode(buf, WORDS("LOCK", "RELEASE", name, session, "TOKEN", digits(w->token)));
    case EXTEND:
        return words_format(buf, "LOCK EXTEND %s %s TOKEN %s TTL %s", name, session, digits(w->token),
                            digits(op->value));
    case HOARD:
        return words_format(buf, "LOCK ACQUIRE h%s.%s %s REENTRANT", session, digits(op->value), session);
    case GUARD:
        return encode_guard(op, w, buf);
    default:
        return words_encode(buf, WORDS("LOCK", "INFO", name));
    }
}

/* ---- Answers ---- */

static void take_grant(const struct op *op, uint64_t token)
{
    struct worker *w = &workers[op->client];
    struct lock_seen *l = &seen[w->lock];
    if (token <= op->floor)
        fail("client %d is given the token %llu for %s, where %llu was told before it asked", op->client,
             (unsigned long long)token, locks[w->lock].name, (unsigned long long)op->floor);
    w->held = true;
    w->pending = w->releasing = w->release_unsure = false;
    w->token = token;
    w->lease_until_us = lease_soonest_us(w->asked_us, w->lease_ms);
    renewed(w, op->began_us);
    l->newest = MAX(l->newest, token);
    tally("lock: grants", 1);
    if (!trusts(w))
        return;
    check_alone(op->client);
    write_outside(op->client);
}

static void take_hoarded(const struct op *op, uint64_t token)
{
    struct worker *w = &workers[op->client];
    w->hoarded = op->value;
    w->hoarded_token = token;
    renewed(w, op->began_us);
}

/* It has waited in vain. */
static void take_nothing(const struct op *op)
{
    struct worker *w = &workers[op->client];
    const struct lock_seen *l = &seen[w->lock];
    bool unused =
        clients_are_calm(world.now_us - UNUSED_US) && op->value >= 300 && l->unsure_us + UNUSED_US < world.now_us;
    for (int i = 0; i < CLIENTS && unused; i++) {
        const struct worker *other = &workers[i];
        bool may_have = (other->held || other->pending) && other->lock == w->lock;
        unused = !may_have && !(other->shunned_in_trouble && (other->shunned >> w->lock & 1) != 0);
    }
    w->pending = false;
    renewed(w, op->began_us);
    tally("lock: timeouts", 1);
    if (w->lease_ms == 0 && world.now_us + 2000 < w->asked_us + shortest_us(w->wait_ms))
        fail("client %d was to wait %llu ms for %s, and is told after %.3f ms that it was in vain", op->client,
             (unsigned long long)w->wait_ms, locks[w->lock].name, (double)(world.now_us - w->asked_us) / 1e3);
    if (unused)
        fail("nobody has had %s for %d ms, and yet client %d waited for it in vain", locks[w->lock].name,
             UNUSED_US / 1000, op->client);
}

static void let_go(struct worker *w)
{
    seen[w->lock].unsure_us = MAX(seen[w->lock].unsure_us, world.now_us);
    w->held = w->releasing = w->release_unsure = false;
}

static void take_release(const struct op *op, int64_t n)
{
    struct worker *w = &workers[op->client];
    if (n == 0 && !w->release_unsure && world.now_us < w->trusts_until_us)
        fail("client %d, which has %s, token %llu, has nothing to release", op->client, locks[w->lock].name,
             (unsigned long long)w->token);
    renewed(w, op->began_us);
    let_go(w);
}

static void take_guard(const struct op *op, const struct outcome *o)
{
    struct worker *w = &workers[op->client];
    struct lock_seen *l = &seen[w->lock];
    bool refused = o->tag == OUTCOME_REFUSAL && o->n == REFUSAL_STALE_TOKEN, alone = w->lock < 2;
    if (!refused && o->tag != OUTCOME_INT)
        fail("a GUARD was answered with '%c' %lld", (int)o->tag, (long long)o->n);
    l->least += !refused;
    l->most += !refused;
    if (refused && trusts(w))
        fail("client %d has %s, token %llu, and is refused as stale", op->client, locks[w->lock].name,
             (unsigned long long)w->token);
    if (!refused && alone && op->floor > w->token)
        fail("the token %llu of client %d for %s passes, though %llu was told before", (unsigned long long)w->token,
             op->client, locks[w->lock].name, (unsigned long long)op->floor);
    tally("lock: stale tokens rejected", refused);
    write_outside(op->client);
    if (refused)
        let_go(w);
}

static void take_extend(const struct op *op, bool extended)
{
    struct worker *w = &workers[op->client];
    if (!extended && trusts(w))
        fail("client %d has %s, token %llu, and cannot extend it", op->client, locks[w->lock].name,
             (unsigned long long)w->token);
    if (extended && w->lock < 2 && op->floor > w->token)
        fail("client %d extends %s with the token %llu, though %llu was granted before", op->client,
             locks[w->lock].name, (unsigned long long)w->token, (unsigned long long)op->floor);
    if (extended)
        w->lease_until_us = MAX(w->lease_until_us, lease_soonest_us(op->began_us, op->value));
    else
        let_go(w);
    renewed(w, op->began_us);
    tally("lock: extensions", extended);
    if (trusts(w))
        check_alone(op->client);
}

static void answered(struct op *op, struct response r)
{
    struct worker *w = &workers[op->client];
    const struct outcome *o = &r.head;
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED) && op->kind != OPEN)
        session_ended(w, false);
    else if (op->kind == OPEN && o->tag == OUTCOME_INT)
        *w = (struct worker){.session = (uint64_t)o->n, .ttl_ms = op->value, .renewed_us = op->began_us};
    else if (op->kind == CLOSE && o->tag == OUTCOME_OK)
        session_ended(w, true);
    else if (op->kind == KEEPALIVE && o->tag == OUTCOME_OK)
        renewed(w, op->began_us);
    else if (op->kind == HOARD && o->tag == OUTCOME_INT)
        take_hoarded(op, (uint64_t)o->n);
    else if (op->kind == ACQUIRE && o->tag == OUTCOME_INT)
        take_grant(op, (uint64_t)o->n);
    else if (op->kind == ACQUIRE && o->tag == OUTCOME_NIL)
        take_nothing(op);
    else if (op->kind == RELEASE && o->tag == OUTCOME_INT)
        take_release(op, o->n);
    else if (op->kind == GUARD)
        take_guard(op, o);
    else if (op->kind == EXTEND && o->tag == OUTCOME_INT)
        take_extend(op, o->n == 1);
    else if (op->kind != KINDS)
        fail("client %d, locks: a request of kind %d was answered with '%c' %lld", op->client, op->kind, (int)o->tag,
             (long long)o->n);
}

/* ---- No answer ---- */

static void ended_acquire(struct op *op, struct worker *w, enum op_end how)
{
    if (w->pending) {
        w->perhaps_done = w->perhaps_done || how == OP_UNKNOWN;
        w->pending = w->perhaps_done; /* Else it may ask for another lock, with the next serial. */
    } else if (how == OP_UNKNOWN && op->left_queue) {
        w->shunned |= 1u << w->lock;
        w->shunned_in_trouble = w->shunned_in_trouble || !clients_are_calm(op->began_us);
        seen[w->lock].unsure_us = MAX(seen[w->lock].unsure_us, world.now_us + 400000);
    } else if (how == OP_UNKNOWN && percent(CHANCE_CLIENTS, 50)) {
        w->pending = w->closing = true; /* Whether it has the lock is not known: its session is to end. */
    } else if (how == OP_UNKNOWN) {
        w->pending = true;
        forget_session(w, world.now_us + longest_us(w->ttl_ms) + 1000000); /* It is left to expire. */
    }
}

static void ended(struct op *op, enum op_end how)
{
    struct worker *w = &workers[op->client];
    if (op->kind == ACQUIRE)
        ended_acquire(op, w, how);
    else if (op->kind == GUARD && how == OP_UNKNOWN)
        seen[w->lock].most++;
    else if (op->kind == RELEASE && how == OP_UNKNOWN)
        w->release_unsure = true;
}

/* ---- The end ---- */

static void check_node(int node)
{
    if (response_of_state(node, "LOCK LIST").head.n != 0)
        fail("all sessions are over, and n%d has locks that are held", node + 1);
    for (int l = 0; l < LOCKS; l++) {
        uint64_t n = response_value(response_of_state(node, "GET g.%s", locks[l].name));
        if (n < seen[l].least || n > seen[l].most)
            fail("n%d has %llu writes under %s, which were %llu to %llu", node + 1, (unsigned long long)n,
                 locks[l].name, (unsigned long long)seen[l].least, (unsigned long long)seen[l].most);
    }
}

const struct workload work_lock = {"lock", 1, begin, choose, encode, answered, ended, .check_node = check_node};
