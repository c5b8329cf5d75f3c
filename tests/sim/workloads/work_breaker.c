/* work_breaker.c - circuit breakers. Who is allowed to call reports how it went; most calls fail for a while, then they
 * succeed, and so on. Moments are those of asking and answer, between which a request is done; the replicated clock
 * goes no faster than the fastest of clocks.
 *   - a breaker opens after as many failures as it should, none of them used for an opening before;
 *   - while it cools down nobody is allowed;
 *   - half open, one probe is out at a time, unless somebody reports or the probe's time is over;
 *   - a probe that succeeds closes it: nobody is held back then before enough new failures;
 *   - in a calm cluster nobody is held back for long without reason. */
#include "tests/sim/clients.h"
#include "tests/sim/profile.h"
#include "tests/sim/words.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
#define NEVER UINT64_MAX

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
static uint64_t allowed, held_back, openings, closings, probes;

static void begin(void)
{
    for (int b = 0; b < BREAKERS; b++) {
        seen[b].n = seen[b].n_openings = 0;
        seen[b].opened_told = seen[b].opened_us = 0;
        seen[b].probe_asked = seen[b].probe_told = seen[b].probe_us = 0;
        seen[b].closed_asked = seen[b].closed_told = seen[b].tried_us = 0;
    }
    memset(callers, 0, sizeof callers);
    allowed = held_back = openings = closings = probes = 0;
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
    return world.now_us + 2000 < since_us + COOLDOWN_MS * 1000ull * 1000 / profile.clock_fastest;
}

static void take_allowed(const struct op *op, struct breaker_seen *b, bool half_open)
{
    if (b->opened_told > b->closed_told && op->ask_order > b->opened_told && cools_down(b->opened_us))
        fail("client %d may call, though the breaker %llu was told to be open %.3f ms ago at most", op->client,
             (unsigned long long)op->key, (double)(world.now_us - b->opened_us) / 1e3);
    callers[op->client].calls = true;
    allowed++;
    if (!half_open)
        return;
    if (b->probe_asked != 0 && op->ask_order > b->probe_told && cools_down(b->probe_us) &&
        reports_after(b, b->probe_asked, false) == 0)
        fail("client %d may try, though another tries the breaker %llu, and nobody has reported", op->client,
             (unsigned long long)op->key);
    b->probe_asked = op->ask_order;
    b->probe_told = clients_order();
    b->probe_us = b->tried_us = op->began_us;
    b->tried_us = world.now_us;
    probes++;
}

static void take_held_back(const struct op *op, const struct breaker_seen *b, int64_t ms)
{
    uint64_t since_us = world.now_us - COOLDOWN_MS * 1000ull * 1000 / profile.clock_slowest - SLACK_US;
    held_back++;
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

static void take_report(const struct op *op, struct breaker_seen *b, const char *reason)
{
    uint64_t now = clients_order();
    if (strcmp(reason, "failures") == 0)
        check_opening(op, b);
    if (strcmp(reason, "failures") == 0 || strcmp(reason, "probe failed") == 0) {
        if (b->n_openings < REPORTS_MAX)
            b->openings[b->n_openings++] = (struct opening){op->ask_order, now};
        b->opened_told = now;
        b->opened_us = op->began_us;
        openings++;
    } else if (strcmp(reason, "probe succeeded") == 0) {
        b->closed_asked = op->ask_order;
        b->closed_told = now;
        closings++;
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

static void answered(struct op *op, const uint8_t *outcome, size_t len)
{
    struct breaker_seen *b = &seen[op->key];
    struct outcome state, reason, may, ms;
    char why[32];
    size_t at = outcome_next(outcome, len, &state);
    if (state.tag != OUTCOME_ARRAY || state.n != 4)
        fail("a breaker was answered with '%c' %lld", (int)state.tag, (long long)state.n);
    at += outcome_next(outcome + at, len - at, &state);
    at += outcome_next(outcome + at, len - at, &reason);
    at += outcome_next(outcome + at, len - at, &may);
    outcome_next(outcome + at, len - at, &ms);
    snprintf(why, sizeof why, "%.*s", (int)reason.len, reason.bytes);
    report_over(op, clients_order());
    if (op->kind != ALLOW)
        take_report(op, b, why);
    else if (may.n == 1)
        take_allowed(op, b, state.len == 9); /* half-open */
    else
        take_held_back(op, b, ms.n);
}

static void ended(struct op *op, enum op_end how)
{
    if (op->kind == ALLOW && how == OP_UNKNOWN)
        seen[op->key].tried_us = world.now_us;
    report_over(op, how == OP_REFUSED ? 0 : NEVER);
}

static void finish(void)
{
}

static void describe(char *text, size_t bytes)
{
    snprintf(text, bytes, "%llu calls allowed, %llu held back, %llu openings, %llu probes, %llu closings",
             (unsigned long long)allowed, (unsigned long long)held_back, (unsigned long long)openings,
             (unsigned long long)probes, (unsigned long long)closings);
}

const struct workload work_breaker = {"breaker", 1, begin, choose, encode, answered, ended, finish, describe};
