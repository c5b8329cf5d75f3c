/* work_breaker.c - circuit breakers. Who is allowed to call reports how it went; most calls fail for a while, then they
 * succeed, and so on. Moments are those of asking and answer, between which a request is done; the replicated clock
 * goes no faster than the fastest of clocks.
 *   - a breaker opens after as many failures as it should, none of them used for an opening before;
 *   - while it cools down nobody is allowed;
 *   - half open, one probe is out at a time, unless somebody reports or the probe's time is over;
 *   - a probe that succeeds closes it: nobody is held back then before enough new failures;
 *   - in a calm cluster nobody is held back for long without reason. */
#include "tests/sim/workloads/workload.h"

#define BREAKERS 2
#define FAILURES 3
#define WINDOW_MS 20000 /* No failure is forgotten for want of time. */
#define COOLDOWN_MS 250
#define MOOD_US 700000 /* So long calls go well, or badly. */
#define SLACK_US 1000000
#define REPORTS_MAX 65536

enum { ALLOW, SUCCESS, FAILURE };

/* A report that was not refused, while it is under way and afterwards. */
struct report {
    uint64_t asked, over; /* over: NEVER while it is under way, and of one with an unknown end: it may be done later. */
    uint64_t over_us;     /* When its caller heard of it; 0: it has not. */
    bool failure;
};

struct opening {
    uint64_t asked, told;
};

static struct breaker_seen {
    struct report reports[REPORTS_MAX];
    size_t n;
    struct opening openings[REPORTS_MAX]; /* In the order in which they were told. */
    size_t n_openings;
    /* The last opening, probe and closing that were told; 0: none. */
    uint64_t opened_told, opened_us;
    uint64_t probe_asked, probe_told, probe_us;
    uint64_t closed_asked, closed_told;
    uint64_t tried_us; /* When somebody may have been the probe. */
} seen[BREAKERS];

static struct caller {
    bool calls; /* It was allowed to, and has not reported. */
    bool has_report;
    int breaker;
    size_t report; /* Under way. */
} callers[CLIENTS];

static void begin(void)
{
    memset(seen, 0, sizeof seen);
    memset(callers, 0, sizeof callers);
}

static bool goes_well(int breaker)
{
    return percent(CHANCE_CLIENTS, (world.now_us / MOOD_US + (uint64_t)breaker) % 2 == 0 ? 15 : 90);
}

static void choose(struct op *op)
{
    struct caller *c = &callers[op->client];
    op->is_write = true;
    op->kind = ALLOW;
    if (!c->calls)
        c->breaker = (int)below(CHANCE_CLIENTS, BREAKERS);
    else if (percent(CHANCE_CLIENTS, 90)) /* Else it is never heard of. */
        op->kind = goes_well(c->breaker) ? SUCCESS : FAILURE;
    c->calls = false;
    op->key = (uint64_t)c->breaker;
    struct breaker_seen *b = &seen[c->breaker];
    if (op->kind == ALLOW || b->n == REPORTS_MAX)
        return;
    c->has_report = true;
    c->report = b->n;
    b->reports[b->n++] = (struct report){op->ask_order, NEVER, 0, op->kind == FAILURE};
}

static long encode(const struct op *op, struct buf *buf)
{
    static const char *const verbs[] = {"ALLOW", "SUCCESS", "FAILURE"};
    static const char *const names[BREAKERS] = {"k0", "k1"};
    return words_encode(buf, WORDS("BREAKER", names[op->key], verbs[op->kind], "FAILURES", digits(FAILURES), "WINDOW",
                                   digits(WINDOW_MS), "COOLDOWN", digits(COOLDOWN_MS)));
}

/* ---- What may have happened ---- */

/* Reports that may have been heard after this moment; failures: only those. */
static unsigned reports_after(const struct breaker_seen *b, uint64_t order, bool failures)
{
    unsigned n = 0;
    for (size_t i = b->n; i-- > 0;)
        n += b->reports[i].over > order && (b->reports[i].failure || !failures);
    return n;
}

static bool heard_since_us(const struct breaker_seen *b, uint64_t us)
{
    for (size_t i = b->n; i-- > 0;)
        if (b->reports[i].over_us == 0 || b->reports[i].over_us >= us)
            return true;
    return false;
}

/* By the fastest clock it is not over yet. */
static bool cools_down(uint64_t since_us)
{
    return world.now_us + 2000 < since_us + shortest_us(COOLDOWN_MS);
}

static void take_allowed(const struct op *op, struct breaker_seen *b, bool half_open)
{
    if (b->opened_told > b->closed_told && op->ask_order > b->opened_told && cools_down(b->opened_us))
        fail("client %d may call, though the breaker %llu was told to be open %.3f ms ago at most", op->client,
             (unsigned long long)op->key, (double)(world.now_us - b->opened_us) / 1e3);
    callers[op->client].calls = true;
    tally("breaker: calls allowed", 1);
    if (!half_open)
        return;
    if (b->probe_asked != 0 && op->ask_order > b->probe_told && cools_down(b->probe_us) &&
        reports_after(b, b->probe_asked, false) == 0)
        fail("client %d may try, though another tries the breaker %llu, and nobody has reported", op->client,
             (unsigned long long)op->key);
    b->probe_asked = op->ask_order;
    b->probe_told = clients_order();
    b->probe_us = op->began_us;
    b->tried_us = world.now_us;
    tally("breaker: probes", 1);
}

static void take_held_back(const struct op *op, const struct breaker_seen *b, int64_t ms)
{
    uint64_t since_us = world.now_us - longest_us(COOLDOWN_MS) - SLACK_US;
    tally("breaker: calls rejected", 1);
    if (ms < 1 || ms > COOLDOWN_MS)
        fail("client %d is to ask the breaker %llu again in %lld ms", op->client, (unsigned long long)op->key,
             (long long)ms);
    if (b->closed_told != 0 && op->ask_order > b->closed_told && reports_after(b, b->closed_asked, true) < FAILURES)
        fail("client %d is held back by the breaker %llu, which has been closed, with %u failures since", op->client,
             (unsigned long long)op->key, reports_after(b, b->closed_asked, true));
    if (clients_are_calm(since_us) && b->tried_us < since_us && !heard_since_us(b, since_us))
        fail("client %d is held back by the breaker %llu, of which nothing has been heard for long", op->client,
             (unsigned long long)op->key);
}

/* When the newest opening was asked for that surely came before this report. One that was told meanwhile may have come
 * after it: then its failures do not count here, and those of this opening not there. */
static uint64_t opened_before(const struct breaker_seen *b, const struct op *op)
{
    uint64_t asked = 0;
    for (size_t i = 0; i < b->n_openings && b->openings[i].told < op->ask_order; i++)
        if (b->openings[i].asked > asked)
            asked = b->openings[i].asked;
    return asked;
}

static void check_opening(const struct op *op, const struct breaker_seen *b)
{
    unsigned failures = reports_after(b, opened_before(b, op), true);
    if (failures < FAILURES)
        fail("the breaker %llu opens after %u failures", (unsigned long long)op->key, failures);
}

static void take_report(const struct op *op, struct breaker_seen *b, struct response reason)
{
    uint64_t now = clients_order();
    if (response_is_text(reason, "failures"))
        check_opening(op, b);
    if (response_is_text(reason, "failures") || response_is_text(reason, "probe failed")) {
        if (b->n_openings < REPORTS_MAX)
            b->openings[b->n_openings++] = (struct opening){op->ask_order, now};
        b->opened_told = now;
        b->opened_us = op->began_us;
        tally("breaker: openings", 1);
    } else if (response_is_text(reason, "probe succeeded")) {
        b->closed_asked = op->ask_order;
        b->closed_told = now;
        tally("breaker: closings", 1);
    }
}

static void report_over(const struct op *op, uint64_t over)
{
    struct caller *c = &callers[op->client];
    struct breaker_seen *b = &seen[op->key];
    if (!c->has_report)
        return;
    c->has_report = false;
    b->reports[c->report].over = over;
    b->reports[c->report].over_us = world.now_us;
}

static void answered(struct op *op, struct response r)
{
    enum { STATE, REASON, IS_ALLOWED, RETRY_MS, N_FIELDS };
    struct breaker_seen *b = &seen[op->key];
    response_tuple(r, N_FIELDS);
    report_over(op, clients_order());
    if (op->kind != ALLOW)
        take_report(op, b, response_at(r, REASON));
    else if (response_at(r, IS_ALLOWED).head.n == 1)
        take_allowed(op, b, response_is_text(response_at(r, STATE), "half-open"));
    else
        take_held_back(op, b, response_at(r, RETRY_MS).head.n);
}

static void ended(struct op *op, enum op_end how)
{
    if (op->kind == ALLOW && how == OP_UNKNOWN)
        seen[op->key].tried_us = world.now_us;
    report_over(op, how == OP_REFUSED ? 0 : NEVER);
}

const struct workload work_breaker = {"breaker", 1, begin, choose, encode, answered, ended};
