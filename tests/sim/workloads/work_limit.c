/* work_limit.c - rate limits, decided on the replicated clock, which goes no faster than the fastest of clocks and does
 * not jump. Two limits are never used up, so that what they have left counts all calls, and two are used up all the
 * time.
 *   - a call counts once: what is left is what is not taken by calls that were answered or could be done;
 *   - no more is let through in any stretch of time than the limit says: each call falls between its asking and answer,
 *     plus the wait for a slot that it has reserved;
 *   - in a calm cluster a call is not held back for calls that are long over. */
#include "tests/sim/workloads/workload.h"

#define LIMITS 4
#define COST_MAX 3
#define CALLS_MAX 65536 /* Of one limit, in a run. */
#define SLACK_US 500000
#define RESERVE_MS 300

static const struct {
    const char *key, *algo;
    uint64_t rate, per_ms, burst;
    bool counts; /* Its time is so long that nothing of it is given back in a run. */
} limits[LIMITS] = {{"n-window", "window", 1000000, 31000000000, 1000000, true},
                    {"n-gcra", "gcra", 100000, 31000000000, 100000, true},
                    {"n-window-short", "window", 10, 400, 10, false},
                    {"n-gcra-short", "gcra", 25, 1000, 6, false}};

/* A call that was let through, or may have been. */
static struct call_seen {
    uint64_t asked_us, over_us, cost, wait_ms;
    bool told;
} calls[LIMITS][CALLS_MAX];

static struct limit_seen {
    size_t n;
    uint64_t begun, told;      /* Costs of calls that were not refused; of those let through. */
    uint64_t pending[CLIENTS]; /* Cost of the call under way. */
} seen[LIMITS];

static bool may_reserve; /* In every other run. */
static bool reserves[CLIENTS];

static void begin(void)
{
    may_reserve = world.seed % 2 == 0;
    memset(seen, 0, sizeof seen);
}

static void choose(struct op *op)
{
    op->kind = (int)below(CHANCE_CLIENTS, LIMITS);
    op->is_write = true;
    op->value = percent(CHANCE_CLIENTS, 10) ? 0 : between(CHANCE_CLIENTS, 1, COST_MAX);
    struct limit_seen *l = &seen[op->kind];
    op->floor = l->told;
    l->begun += op->value;
    l->pending[op->client] = op->value;
    reserves[op->client] = may_reserve && percent(CHANCE_CLIENTS, 50);
}

static long encode(const struct op *op, struct buf *buf)
{
    const char *rate = digits(limits[op->kind].rate), *per = digits(limits[op->kind].per_ms);
    const char *burst = digits(limits[op->kind].burst), *cost = digits(op->value), *key = limits[op->kind].key;
    const char *algo = limits[op->kind].algo;
    bool is_window = strcmp(algo, "window") == 0;
    if (reserves[op->client] && is_window)
        return words_encode(buf, WORDS("LIMIT", key, "ALGO", algo, "RATE", rate, "PER", per, "COST", cost, "RESERVE",
                                       digits(RESERVE_MS)));
    if (reserves[op->client])
        return words_encode(buf, WORDS("LIMIT", key, "ALGO", algo, "RATE", rate, "PER", per, "BURST", burst, "COST",
                                       cost, "RESERVE", digits(RESERVE_MS)));
    if (is_window)
        return words_encode(buf, WORDS("LIMIT", key, "ALGO", "window", "RATE", rate, "PER", per, "COST", cost));
    return words_encode(buf,
                        WORDS("LIMIT", key, "ALGO", "gcra", "RATE", rate, "PER", per, "BURST", burst, "COST", cost));
}

/* Costs of calls that were asked for since then and let through by now. */
static uint64_t told_since(int limit, uint64_t since_us)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < seen[limit].n; i++)
        if (calls[limit][i].told && calls[limit][i].asked_us >= since_us)
            sum += calls[limit][i].cost;
    return sum;
}

/* By how much the waits of those calls differ. */
static uint64_t wait_spread_ms(int limit, uint64_t since_us)
{
    uint64_t least = RESERVE_MS, most = 0;
    for (const struct call_seen *c = calls[limit]; c < calls[limit] + seen[limit].n; c++) {
        if (c->told && c->asked_us >= since_us) {
            least = c->wait_ms < least ? c->wait_ms : least;
            most = c->wait_ms > most ? c->wait_ms : most;
        }
    }
    return most > least ? most - least : 0;
}

/* Costs of all that may have been let through since then. */
static uint64_t perhaps_since(int limit, uint64_t since_us)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < seen[limit].n; i++)
        if (calls[limit][i].over_us >= since_us)
            sum += calls[limit][i].cost;
    for (int k = 0; k < CLIENTS; k++)
        sum += seen[limit].pending[k];
    return sum;
}

/* The replicated clock moves on by this much at most, rounding included. */
static uint64_t clock_most_ms(uint64_t us)
{
    return us * profile.clock_fastest / 1000 / 1000 + 2;
}

/* What may be let through while the replicated clock moves on by so much, both ends included. */
static uint64_t most_in(int limit, uint64_t ms)
{
    if (strcmp(limits[limit].algo, "window") == 0)
        return limits[limit].rate * (ms / limits[limit].per_ms + 1);
    return limits[limit].burst + ms * limits[limit].rate / limits[limit].per_ms + 1;
}

static void check_most(int limit)
{
    for (size_t i = seen[limit].n; i-- > 0;) {
        const struct call_seen *first = &calls[limit][i];
        uint64_t us = world.now_us - first->asked_us;
        if (us > 3 * limits[limit].per_ms * 1000)
            return;
        uint64_t sum = first->told ? told_since(limit, first->asked_us) : 0;
        uint64_t spread_ms = may_reserve ? wait_spread_ms(limit, first->asked_us) : 0;
        if (sum > most_in(limit, clock_most_ms(us) + spread_ms))
            fail("%s has let %llu through within %.3f ms", limits[limit].key, (unsigned long long)sum,
                 (double)us / 1e3);
    }
}

static void remember(const struct op *op, bool told, uint64_t wait_ms)
{
    struct limit_seen *l = &seen[op->kind];
    if (l->n < CALLS_MAX && op->value > 0)
        calls[op->kind][l->n++] = (struct call_seen){op->began_us, world.now_us, op->value, wait_ms, told};
}

static void check_count(const struct op *op, uint64_t left)
{
    uint64_t used = limits[op->kind].burst - left, least = op->floor + op->value;
    if (used < least || used > seen[op->kind].begun)
        fail("%s counts %llu, where %llu to %llu have been taken", limits[op->kind].key, (unsigned long long)used,
             (unsigned long long)least, (unsigned long long)seen[op->kind].begun);
}

/* What a limit remembers is over after that time, by the slowest of clocks. */
static uint64_t memory_us(int limit)
{
    uint64_t ms = strcmp(limits[limit].algo, "window") == 0
                      ? limits[limit].per_ms * 34 / 32
                      : limits[limit].per_ms * limits[limit].burst / limits[limit].rate;
    return longest_us(ms + (may_reserve ? RESERVE_MS : 0)) + SLACK_US;
}

static void check_held_back(const struct op *op)
{
    uint64_t since_us = op->began_us - memory_us(op->kind), cost = op->value;
    if (limits[op->kind].counts)
        fail("%s is used up", limits[op->kind].key);
    if (clients_are_calm(since_us) && perhaps_since(op->kind, since_us) + cost <= limits[op->kind].burst)
        fail("%s holds back %llu, though only %llu may have been taken for long", limits[op->kind].key,
             (unsigned long long)cost, (unsigned long long)perhaps_since(op->kind, since_us));
}

static void answered(struct op *op, struct response r)
{
    enum { IS_ALLOWED, REMAINING, WAIT_MS, N_FIELDS = 4 };
    struct limit_seen *l = &seen[op->kind];
    response_tuple(r, N_FIELDS);
    l->pending[op->client] = 0;
    if (response_at(r, IS_ALLOWED).head.n == 0) {
        check_held_back(op);
        l->begun -= op->value;
        tally("limit: calls rejected", 1);
        return;
    }
    l->told += op->value;
    uint64_t wait_ms = response_int(response_at(r, WAIT_MS));
    if (wait_ms > (reserves[op->client] ? RESERVE_MS : 0))
        fail("%s makes a call wait %llu ms", limits[op->kind].key, (unsigned long long)wait_ms);
    remember(op, true, wait_ms);
    tally("limit: slots reserved", wait_ms > 0);
    tally("limit: calls allowed", 1);
    if (limits[op->kind].counts)
        check_count(op, response_int(response_at(r, REMAINING)));
    else
        check_most(op->kind);
}

static void ended(struct op *op, enum op_end how)
{
    struct limit_seen *l = &seen[op->kind];
    l->pending[op->client] = 0;
    if (how == OP_REFUSED)
        l->begun -= op->value;
    else
        remember(op, false, 0);
}

const struct workload work_limit = {"limit", 1, begin, choose, encode, answered, ended};
