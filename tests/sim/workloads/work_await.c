/* work_await.c - WAITFOR: clients write keys that others wait for, for a newer version, for a value, or for a key of
 * their own to be gone.
 *   - who is told is told of what he asked for, and of a value with the version it was written as;
 *   - a key with a time to live is not gone before;
 *   - nobody waits in vain for what was so before he asked, nor for what became so meanwhile in his node's own state,
 *     nor, in a calm cluster at a node that keeps up, for what became so anywhere;
 *   - nobody gives up before his time. */
#include "tests/sim/workloads/workload.h"

#define KEYS 8
#define WAIT_MS_MAX 1500
#define MISSED_US 1000000 /* So long ago it was so, and who waits was not told. */
#define WRITES_MAX 65536

enum { PUT, NEWER, EQUAL, SET_SHORT, GONE };

/* A write, whose number is the value. */
static struct write_seen {
    uint64_t version;       /* 0: not told. */
    uint64_t told, told_us; /* When its version was told. */
    unsigned key;
} writes[WRITES_MAX];
static size_t n_writes;
static uint64_t newest[KEYS]; /* The highest version told, */
static size_t last[KEYS];     /* the last write begun. */

/* A client's own key. */
static struct own {
    bool known;
    uint64_t asked_us, told_us, ms, generation;
} own[CLIENTS];

static void begin(void)
{
    memset(newest, 0, sizeof newest);
    memset(last, 0, sizeof last);
    memset(own, 0, sizeof own);
    n_writes = 1;
}

/* ---- Asking ---- */

static void choose_put(struct op *op)
{
    op->kind = PUT;
    op->is_write = true;
    op->value = n_writes < WRITES_MAX ? n_writes++ : WRITES_MAX - 1;
    writes[op->value] = (struct write_seen){.key = (unsigned)op->key};
    last[op->key] = op->value;
}

static void choose_wait(struct op *op, unsigned at)
{
    op->kind = at < 85 ? NEWER : EQUAL;
    op->value = op->kind == EQUAL ? last[op->key] : newest[op->key] + (percent(CHANCE_CLIENTS, 20) ? 3 : 0);
}

static void choose(struct op *op)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    op->key = below(CHANCE_CLIENTS, KEYS);
    if (own[op->client].known)
        op->kind = GONE;
    else if (at < 45)
        choose_put(op);
    else if (at < 90)
        choose_wait(op, at);
    else {
        op->kind = SET_SHORT;
        op->is_write = true;
        op->value = between(CHANCE_CLIENTS, 20, 400);
    }
    if (op->is_write)
        return;
    op->wait_ms = percent(CHANCE_CLIENTS, 10) ? 0 : between(CHANCE_CLIENTS, 1, WAIT_MS_MAX);
    if (percent(CHANCE_CLIENTS, 15))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 300000);
}

static const char *key_of(const struct op *op)
{
    static char key[48];
    if (op->kind == SET_SHORT || op->kind == GONE)
        snprintf(key, sizeof key, "y%d.%llu", op->client, (unsigned long long)own[op->client].generation);
    else
        snprintf(key, sizeof key, "z%llu", (unsigned long long)op->key);
    return key;
}

static long encode(const struct op *op, struct buf *buf)
{
    const char *key = key_of(op), *value = digits(op->value), *ms = digits(op->wait_ms);
    switch (op->kind) {
    case PUT:
        return words_encode(buf, WORDS("VSET", key, value));
    case NEWER:
        return words_encode(buf, WORDS("WAITFOR", key, "VERSION", value, "TIMEOUT", ms));
    case EQUAL:
        return words_encode(buf, WORDS("WAITFOR", key, "EQ", value, "TIMEOUT", ms));
    case SET_SHORT:
        return words_encode(buf, WORDS("VSET", key, "1", "PX", value));
    default:
        return words_encode(buf, WORDS("WAITFOR", key, "ABSENT", "TIMEOUT", ms));
    }
}

/* ---- Answers ---- */

static void settle(uint64_t number, uint64_t key, uint64_t version)
{
    if (number == 0 || number >= n_writes || writes[number].key != key)
        fail("z%llu has the value %llu, which nobody has written there", (unsigned long long)key,
             (unsigned long long)number);
    struct write_seen *w = &writes[number];
    if (number != WRITES_MAX - 1 && w->version != 0 && w->version != version)
        fail("the value %llu has version %llu, and had %llu", (unsigned long long)number, (unsigned long long)version,
             (unsigned long long)w->version);
    if (w->version != 0)
        return;
    *w = (struct write_seen){version, clients_order(), world.now_us, (unsigned)key};
    if (version > newest[key])
        newest[key] = version;
}

static void take_put(const struct op *op, uint64_t version)
{
    tally("await: writes", 1);
    if (op->kind == PUT)
        settle(op->value, op->key, version);
    else
        own[op->client] = (struct own){true, op->began_us, world.now_us, op->value, own[op->client].generation};
}

static void next_own(int client)
{
    own[client].known = false;
    own[client].generation++;
}

static void take_gone(const struct op *op, uint64_t version)
{
    const struct own *mine = &own[op->client];
    if (version != 0)
        fail("client %d waited for its key to be gone, and is told of version %llu", op->client,
             (unsigned long long)version);
    if (world.now_us + 2000 < mine->asked_us + shortest_us(mine->ms))
        fail("the key of client %d was to live for %llu ms from %.3f on, and is gone", op->client,
             (unsigned long long)mine->ms, (double)mine->asked_us / 1e3);
    tally("await: waits that saw a deletion", 1);
    next_own(op->client);
}

static void take_heard(const struct op *op, struct response r)
{
    uint64_t number = response_value(response_at(r, 0)), version = response_number(response_at(r, 1));
    if (op->kind == GONE) {
        take_gone(op, version);
        return;
    }
    if (op->kind == NEWER && version <= op->value)
        fail("client %d waited for z%llu to be newer than %llu, but got %llu", op->client, (unsigned long long)op->key,
             (unsigned long long)op->value, (unsigned long long)version);
    if (op->kind == EQUAL && number != op->value)
        fail("client %d waited for z%llu to be %llu, but got %llu", op->client, (unsigned long long)op->key,
             (unsigned long long)op->value, (unsigned long long)number);
    settle(number, op->key, version);
    tally("await: waits that saw a value", 1);
}

/* A node that was removed, or has yet to get its first state, hears of nothing. */
static bool keeps_up(int node)
{
    return members_count(node) && checks_caught_up(node);
}

/* What it waited for was told to others. */
static void check_missed(const struct op *op)
{
    bool is_calm = clients_expect_prompt_nodes(world.now_us - MISSED_US) && keeps_up(op->node);
    for (size_t i = 1; i < n_writes; i++) {
        const struct write_seen *w = &writes[i];
        if (w->version == 0 || w->key != op->key || w->version <= op->value)
            continue;
        if (w->told < op->ask_order || (is_calm && w->told_us + MISSED_US < world.now_us))
            fail("client %d waited in vain for z%llu to be newer than %llu: %llu was told %.3f ms ago", op->client,
                 (unsigned long long)op->key, (unsigned long long)op->value, (unsigned long long)w->version,
                 (double)(world.now_us - w->told_us) / 1e3);
    }
}

/* It waited at its node, whose own state has what it waited for. (A key whose time is over counts as absent there
 * before its removal is applied, which is what wakes those who wait for that.) */
static void check_unheard(const struct op *op)
{
    if (nodes[op->node].cluster->damaged || nodes[op->node].may_heal)
        return; /* It is about to get another state, or will be once it reads what it has lost. */
    if (!response_is_nil(response_of_state(op->node, "WAITFOR %s VERSION %llu TIMEOUT 0", key_of(op),
                                           (unsigned long long)op->value)))
        fail("client %d waited in vain for z%llu to be newer than %llu, which it is at n%d", op->client,
             (unsigned long long)op->key, (unsigned long long)op->value, op->node + 1);
}

static void take_nothing(const struct op *op)
{
    const struct own *mine = &own[op->client];
    uint64_t gone_us = mine->told_us + longest_us(mine->ms) + MISSED_US;
    if (world.now_us + 2000 < op->began_us + shortest_us(op->wait_ms))
        fail("client %d was to wait %llu ms, and is told after %.3f ms that it was in vain", op->client,
             (unsigned long long)op->wait_ms, (double)(world.now_us - op->began_us) / 1e3);
    if (op->kind == NEWER && op->queued_order != 0)
        check_unheard(op);
    if (op->kind == NEWER)
        check_missed(op);
    if (op->kind == GONE && clients_expect_prompt_nodes(mine->asked_us) && keeps_up(op->node) && gone_us < world.now_us)
        fail("client %d waited in vain for its key to be gone, whose time was over %.3f ms ago", op->client,
             (double)(world.now_us - gone_us) / 1e3);
    tally("await: timeouts", 1);
}

static void answered(struct op *op, struct response r)
{
    if (op->is_write)
        take_put(op, response_int(r));
    else if (r.head.tag == OUTCOME_NIL)
        take_nothing(op);
    else
        take_heard(op, response_tuple(r, 2));
}

static void ended(struct op *op, enum op_end how)
{
    if (op->kind == SET_SHORT && how == OP_UNKNOWN)
        next_own(op->client);
}

const struct workload work_await = {"await", 1, begin, choose, encode, answered, ended};
