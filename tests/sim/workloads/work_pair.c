/* work_pair.c - pairs of keys that are only ever written together, by one MSET: whoever reads both finds them equal, at
 * any time and on any node. Transactions over several keys belong here, too. */
#include "tests/sim/workloads/workload.h"

#define PAIRS 2

enum { WRITE, READ };

static const char *const names[PAIRS][2] = {{"p0.left", "p0.right"}, {"p1.left", "p1.right"}};
static uint64_t next_value;

static void begin(void)
{
    next_value = 0;
}

static void choose(struct op *op)
{
    op->kind = percent(CHANCE_CLIENTS, 50) ? WRITE : READ;
    op->is_write = op->kind == WRITE;
    op->key = below(CHANCE_CLIENTS, PAIRS);
    op->value = op->is_write ? ++next_value : 0;
}

static long encode(const struct op *op, struct buf *buf)
{
    struct bytes a = bytes_of_text(names[op->key][0]), b = bytes_of_text(names[op->key][1]);
    if (op->kind == READ)
        return words_add(buf, OP_MGET, 0, NULL, 0, (struct bytes[]){a, b}, 2);
    struct bytes value = padded(op->value);
    return words_add(buf, OP_MSET, 0, NULL, 0, (struct bytes[]){a, value, b, value}, 4);
}

static void answered(struct op *op, struct response r)
{
    if (op->kind == WRITE)
        return;
    uint64_t left = response_value(response_at(response_tuple(r, 2), 0)), right = response_value(response_at(r, 1));
    if (left != right)
        fail("pair %llu was read as %llu and %llu", (unsigned long long)op->key, (unsigned long long)left,
             (unsigned long long)right);
    tally("pair: reads", 1);
}

static void check_node(int node)
{
    for (int pair = 0; pair < PAIRS; pair++) {
        struct response both = response_of_state(node, "MGET %s %s", names[pair][0], names[pair][1]);
        if (!bytes_equal(response_bytes(response_at(both, 0)), response_bytes(response_at(both, 1))))
            fail("n%d has two different halves of pair %d", node + 1, pair);
    }
}

const struct workload work_pair = {"pair", 3, begin, choose, encode, answered, .check_node = check_node};
