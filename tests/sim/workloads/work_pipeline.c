/* work_pipeline.c - connections with many requests unanswered, on a key of their client alone: so every answer is known
 * beforehand, reads included, unless a request before it failed. */
#include "tests/sim/workloads/workload.h"

enum { INCREMENT, READ, REPLACE };

/* What the client's key will hold when everything asked so far has been done. */
static struct belief {
    unsigned generation;
    uint64_t number;
} beliefs[CLIENTS];

static void begin(void)
{
    memset(beliefs, 0, sizeof beliefs);
}

static void choose(struct op *op)
{
    struct belief *b = &beliefs[op->client];
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    op->kind = at < 45 ? INCREMENT : at < 90 ? READ : REPLACE;
    op->is_write = op->kind != READ;
    if (op->kind == INCREMENT)
        b->number++;
    else if (op->kind == REPLACE)
        b->number = below(CHANCE_CLIENTS, 1000);
    op->key = b->generation;
    op->value = b->number;
}

static long encode(const struct op *op, struct buf *buf)
{
    if (op->kind == INCREMENT)
        return words_format(buf, "INCRBY q%d.%s 1", op->client, digits(op->key));
    if (op->kind == REPLACE)
        return words_format(buf, "SET q%d.%s %s", op->client, digits(op->key), digits(op->value));
    return words_format(buf, "GET q%d.%s", op->client, digits(op->key));
}

static void answered(struct op *op, struct response r)
{
    if (op->key != beliefs[op->client].generation)
        return;
    if (op->kind == REPLACE)
        response_expect(r, OUTCOME_OK);
    uint64_t v = op->kind == INCREMENT ? response_int(r) : op->kind == READ ? response_value(r) : op->value;
    if (v != op->value)
        fail("client %d, alone on its key, got %llu for %llu", op->client, (unsigned long long)v,
             (unsigned long long)op->value);
    tally("pipeline: replies checked", 1);
}

static void ended(struct op *op, enum op_end how)
{
    struct belief *b = &beliefs[op->client];
    if (op->key != b->generation || (how == OP_REFUSED && !op->is_write))
        return;
    b->generation++;
    b->number = 0;
}

const struct workload work_pipeline = {"pipeline", 8, begin, choose, encode, answered, ended};
