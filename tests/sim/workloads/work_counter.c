/* work_counter.c - a few counters that everybody increments and reads.
 *   - an increment's number is its own, and greater than all that were answered before it began;
 *   - a read is no older than what was answered before it began, and no newer than what was begun when it ended;
 *   - at the end a counter is at least what was acknowledged, and at most what was begun.
 * One counter has a TTL that later increments must leave alone, and one is the length of a JSON array. */
#include "tests/sim/workloads/workload.h"

#define LONG_TTL_MS "1000000000"

enum { PLAIN, WITH_TTL, ARRAY_LENGTH, COUNTERS };
enum { INCREMENT, READ };

static struct counter {
    uint64_t highest;      /* Answered to anybody. */
    uint64_t begun, acked; /* Increments: certainly refused ones do not count. */
    uint8_t *given;        /* By number. */
    size_t given_n;
} counters[COUNTERS];

static void begin(void)
{
    for (int i = 0; i < COUNTERS; i++) {
        free(counters[i].given);
        counters[i] = (struct counter){0};
    }
}

static void choose(struct op *op)
{
    op->kind = percent(CHANCE_CLIENTS, 55) ? INCREMENT : READ;
    op->is_write = op->kind == INCREMENT;
    op->key = below(CHANCE_CLIENTS, COUNTERS);
    op->floor = counters[op->key].highest;
    counters[op->key].begun += op->is_write;
}

static long encode(const struct op *op, struct buf *buf)
{
    int key = (int)op->key;
    if (op->kind == READ)
        return words_format(buf, "%s c%d", key == ARRAY_LENGTH ? "VLEN" : "GET", key);
    if (key == ARRAY_LENGTH)
        return words_format(buf, "VPUSH c%d %s", key, op->floor % 8 == 0 ? "\",\"" : "1 TYPE int");
    if (key == WITH_TTL) /* A floor shows that the key has its long TTL. */
        return words_format(buf, "VINCR c%d 1 TTLNX %s", key, op->floor > 0 ? "1" : LONG_TTL_MS);
    return words_format(buf, "INCRBY c%d 1", key);
}

static void give(struct counter *c, uint64_t key, uint64_t v)
{
    must_reserve(&c->given, &c->given_n, v + 1);
    if (c->given[v]++)
        fail("counter %llu: %llu was given twice", (unsigned long long)key, (unsigned long long)v);
}

/* VINCR replies with the number and its type. */
static uint64_t count_in(struct response r)
{
    return r.head.tag == OUTCOME_INT ? response_int(r)
                                     : response_value(r.head.tag == OUTCOME_ARRAY ? response_at(r, 0) : r);
}

static void answered(struct op *op, struct response r)
{
    struct counter *c = &counters[op->key];
    bool increment = op->kind == INCREMENT;
    uint64_t v = count_in(increment ? response_expect(r, op->key == WITH_TTL ? OUTCOME_ARRAY : OUTCOME_INT) : r);
    if (v > c->begun)
        fail("counter %llu: %llu after only %llu increments were begun", (unsigned long long)op->key,
             (unsigned long long)v, (unsigned long long)c->begun);
    if (v < op->floor + increment)
        fail("counter %llu: %s gave %llu, but %llu had been answered before it began", (unsigned long long)op->key,
             increment ? "an increment" : "a read", (unsigned long long)v, (unsigned long long)op->floor);
    if (increment)
        give(c, op->key, v);
    c->acked += increment;
    tally("counter: increments", increment);
    if (v > c->highest)
        c->highest = v;
}

static void ended(struct op *op, enum op_end how)
{
    counters[op->key].begun -= op->kind == INCREMENT && how == OP_REFUSED;
}

static void check_node(int node)
{
    for (int key = 0; key < COUNTERS; key++) {
        const struct counter *c = &counters[key];
        uint64_t v = count_in(response_of_state(node, "%s c%d", key == ARRAY_LENGTH ? "VLEN" : "GET", key));
        if (v < c->acked || v < c->highest || v > c->begun)
            fail("n%d has %llu for counter %d: %llu were acknowledged, up to %llu; %llu were begun", node + 1,
                 (unsigned long long)v, key, (unsigned long long)c->acked, (unsigned long long)c->highest,
                 (unsigned long long)c->begun);
    }
}

const struct workload work_counter = {"counter", 1, begin, choose, encode, answered, ended, .check_node = check_node};
