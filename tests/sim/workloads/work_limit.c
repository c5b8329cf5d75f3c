/* work_limit.c - rate limits, decided on the replicated clock, which goes no faster than the fastest of clocks and does
 * not jump. Two limits are never used up, so that what they have left counts all calls, and two are used up all the
 * time.
 *   - a call counts once: what is left is what is not taken by calls that were answered or could be done;
 *   - no more is let through in any stretch of time than the limit says: each call falls between its asking and answer;
 *   - in a calm cluster a call is not held back for calls that are long over. */
#include "tests/sim/workloads/workload.h"

#define LIMITS 4
#define COST_MAX 3
#define CALLS_MAX 65536 /* Of one limit, in a run. */
#define SLACK_US 500000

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
    uint64_t asked_us, over_us, cost;
    bool told;
} calls[LIMITS][CALLS_MAX];

static struct limit_seen {
    size_t n;
    uint64_t begun, told;      /* Costs of calls that were not refused; of those let through. */
    uint64_t pending[CLIENTS]; /* Cost of the call under way. */
} seen[LIMITS];

static void begin(void)
{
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
}

static long encode(const struct op *op, struct buf *buf)
{
    const char *rate = digits(limits[op->kind].rate), *per = digits(limits[op->kind].per_ms);
    const char *burst = digits(limits[op->kind].burst), *cost = digits(op->value), *key = limits[op->kind].key;
    if (strcmp(limits[op->kind].algo, "window") == 0)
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
        if (sum > most_in(limit, clock_most_ms(us)))
            fail("%s has let %llu through within %.3f ms", limits[limit].key, (unsigned long long)sum,
                 (double)us / 1e3);
    }
}

static void remember(const struct op *op, bool told)
{
    struct limit_seen *l = &seen[op->kind];
    if (l->n < CALLS_MAX && op->value > 0)
        calls[op->kind][l->n++] = (struct call_seen){op->began_us, world.now_us, op->value, told};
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
    return longest_us(ms) + SLACK_US;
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
    enum { IS_ALLOWED, REMAINING, N_FIELDS = 4 };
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
    remember(op, true);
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
        remember(op, false);
}

const struct workload work_limit = {"limit", 1, begin, choose, encode, answered, ended};
