/* work_bank.c - accounts between which money is moved, by transactions under WATCH and by scripts. None is made and
 * none is lost: all balances together are 0 whenever they are read in one request, on any node, and at the end. */
#include "tests/sim/workloads/workload.h"
#include "node/server/conn/tx.h"
#include <inttypes.h>

#define ACCOUNTS 4
#define TX_BYTES_MAX (1u << 20)

/* A transfer by WATCH has three steps: the versions, the balances, the transaction. */
enum { WATCH, BALANCES, TRANSFER, SCRIPT, READ, READ_TX, READ_SCRIPT };

static struct teller {
    struct tx tx;
    int step;
    int64_t balances[ACCOUNTS];
    unsigned from, to;
} tellers[CLIENTS];

static const char *const names[ACCOUNTS] = {"b0", "b1", "b2", "b3"};
static const char move[] = "local d = tonumber(ARGV[1]);"
                           "redis.call('SET', KEYS[1], (tonumber(redis.call('GET', KEYS[1])) or 0) - d);"
                           "redis.call('SET', KEYS[2], (tonumber(redis.call('GET', KEYS[2])) or 0) + d);"
                           "return 1";
static const char look[] = "local all = {};"
                           "for i, k in ipairs(KEYS) do all[i] = redis.call('GET', k) end;"
                           "return all";

static void begin(void)
{
    for (int k = 0; k < CLIENTS; k++) {
        tx_reset(&tellers[k].tx);
        tellers[k] = (struct teller){.step = WATCH};
    }
}

static void choose_accounts(struct teller *t)
{
    t->from = (unsigned)below(CHANCE_CLIENTS, ACCOUNTS);
    t->to = (t->from + 1 + (unsigned)below(CHANCE_CLIENTS, ACCOUNTS - 1)) % ACCOUNTS;
}

static void choose(struct op *op)
{
    static const int others[] = {SCRIPT, READ, READ_TX, READ_SCRIPT};
    struct teller *t = &tellers[op->client];
    bool begins = t->step == WATCH;
    op->kind = begins && percent(CHANCE_CLIENTS, 45) ? others[below(CHANCE_CLIENTS, 4)] : t->step;
    op->is_write = op->kind == TRANSFER || op->kind == SCRIPT;
    op->value = between(CHANCE_CLIENTS, 1, 9);
    if (begins)
        choose_accounts(t);
}

static long encode_watch(struct teller *t, struct buf *buf)
{
    const unsigned both[] = {t->from, t->to};
    tx_reset(&t->tx);
    for (int i = 0; i < 2; i++) {
        const struct bytes key = bytes_of_text(names[both[i]]);
        if (tx_watch(&t->tx, 0, &key, TX_BYTES_MAX) != 0)
            abort();
    }
    struct bytes *keys = must(tx_unseen_keys(&t->tx));
    long at = words_add(buf, OP_VERSIONS, 0, NULL, 0, keys, 2);
    free(keys);
    return at;
}

/* One command into the transaction, as EXEC encodes it. */
static void queue(struct tx *t, size_t n, const char *const *words)
{
    struct encoding e;
    const struct command_row *row;
    const struct bytes name = bytes_of_text(words[0]);
    words_prepare(&e, &row, n, words);
    t->queueing = true; /* As after MULTI. */
    if (tx_queue(t, row, &name, 1, TX_BYTES_MAX) != 0)
        abort();
    long at = encoding_add(&e, &t->encoded);
    t->last->kind = TX_DATA;
    t->last->at = (size_t)at;
    t->last->len = t->encoded.len - (size_t)at;
    t->n_data++;
}

static long encode_exec(struct tx *t, enum command_op op, struct buf *buf)
{
    size_t n;
    struct bytes *args = must(tx_exec_args(t, &n));
    const int64_t n_data = (int64_t)t->n_data;
    long at = words_add(buf, op, 0, &n_data, 1, args, (uint32_t)n);
    free(args);
    return at;
}

static long encode_transfer(struct teller *t, int64_t amount, struct buf *buf)
{
    char from[24], to[24];
    snprintf(from, sizeof from, "%" PRId64, t->balances[t->from] - amount);
    snprintf(to, sizeof to, "%" PRId64, t->balances[t->to] + amount);
    queue(&t->tx, WORDS("SET", names[t->from], from));
    queue(&t->tx, WORDS("SET", names[t->to], to));
    return encode_exec(&t->tx, OP_EXEC, buf);
}

static long encode_read_tx(struct buf *buf)
{
    struct tx t = {0};
    for (int i = 0; i < ACCOUNTS; i++)
        queue(&t, WORDS("GET", names[i]));
    long at = encode_exec(&t, OP_EXEC_READ, buf);
    tx_reset(&t);
    return at;
}

static long encode(const struct op *op, struct buf *buf)
{
    struct teller *t = &tellers[op->client];
    switch (op->kind) {
    case WATCH:
        return encode_watch(t, buf);
    case TRANSFER:
        return encode_transfer(t, (int64_t)op->value, buf);
    case SCRIPT:
        return words_encode(buf, WORDS("EVAL", move, "2", names[t->from], names[t->to], digits(op->value)));
    case READ_TX:
        return encode_read_tx(buf);
    case READ_SCRIPT:
        return words_encode(buf, WORDS("EVAL_RO", look, "4", names[0], names[1], names[2], names[3]));
    default:
        return words_encode(buf, WORDS("MGET", names[0], names[1], names[2], names[3]));
    }
}

static void take_balances(struct op *op, struct response r)
{
    struct teller *t = &tellers[op->client];
    int64_t sum = 0;
    if (response_count(r) > ACCOUNTS || (response_count(r) < ACCOUNTS && op->kind != READ_SCRIPT))
        fail("there are %zu balances", response_count(r));
    for (size_t i = 0; i < response_count(r); i++) {
        struct response balance = response_at(r, i);
        t->balances[i] = balance.head.tag == OUTCOME_BOOL ? 0 : (int64_t)response_value(balance);
        sum += t->balances[i];
    }
    if (sum != 0)
        fail("there is %" PRId64 " too much in the bank: %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64, sum,
             t->balances[0], t->balances[1], t->balances[2], t->balances[3]);
    tally("bank: reads", 1);
}

static void take_transfer(struct response r)
{
    bool has_conflict = r.head.tag == OUTCOME_NIL_ARRAY;
    tally(has_conflict ? "bank: conflicts" : "bank: transfers", 1);
    for (size_t i = 0; !has_conflict && i < response_count(r); i++)
        response_expect(response_at(r, i), OUTCOME_OK);
}

static void answered(struct op *op, struct response r)
{
    struct teller *t = &tellers[op->client];
    switch (op->kind) {
    case WATCH:
        if (!tx_take_versions(&t->tx, r.encoded.base, r.encoded.len))
            fail("versions were answered with '%c'", (int)r.head.tag);
        t->step = BALANCES;
        break;
    case TRANSFER:
        take_transfer(r);
        t->step = WATCH;
        break;
    case SCRIPT:
        if (r.head.tag != OUTCOME_INT || r.head.n != 1)
            fail("a script was answered with '%c' %.*s", (int)r.head.tag, (int)r.head.len, r.head.bytes);
        tally("bank: scripts", 1);
        break;
    default:
        take_balances(op, r);
        t->step = op->kind == BALANCES ? TRANSFER : t->step;
    }
}

static void ended(struct op *op, enum op_end how)
{
    (void)how;
    tellers[op->client].step = WATCH;
}

static void check_node(int node)
{
    int64_t sum = 0;
    for (int k = 0; k < ACCOUNTS; k++)
        sum += (int64_t)response_value(response_of_state(node, "GET %s", names[k]));
    if (sum != 0)
        fail("at the end n%d has %" PRId64 " too much in its bank", node + 1, sum);
}

const struct workload work_bank = {"bank", 1, begin, choose, encode, answered, ended, .check_node = check_node};
