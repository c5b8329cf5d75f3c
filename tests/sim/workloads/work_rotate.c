/* work_rotate.c - each client creates a user with two hosts, and rotates its password. Clocks run fast or slow, so times
 * are stretched by that.
 *   - the old password works until both hosts have the new one, or until the grace period is over;
 *   - it is rejected after the second installation, and soon after the grace period once the cluster is calm. */
#include "store/base/little.h"
#include "tests/sim/clients.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/words.h"
#include <stdio.h>

#define LATE_US 2500000
#define GENERATIONS_MAX 200
#define TIMES_8(text) text text text text text text text text
#define OLD_PROOF "aaaaaaaa"
#define NEW_PROOF "bbbbbbbb"

enum { CREATE, OLD_ON_ONE, OLD_ON_TWO, ROTATE, NEW_ON_ONE, NEW_ON_TWO, DONE, TRY_OLD, IDLE };

/* A client takes another user when an outcome is unknown. */
static struct rotator {
    unsigned generation;
    int next;
    uint64_t asked_us, answered_us, grace_ms; /* Of the rotation. */
} rotators[CLIENTS];
static uint64_t n_completed, n_expired;

static void begin(void)
{
    memset(rotators, 0, sizeof rotators);
    n_completed = n_expired = 0;
}

static void restart(struct rotator *r)
{
    *r = (struct rotator){.generation = r->generation + 1};
}

/* One of the hosts of every other user never installs. */
static void choose(struct op *op)
{
    const struct rotator *r = &rotators[op->client];
    bool is_missing = r->next == NEW_ON_TWO && r->generation % 2 == 0;
    op->kind = r->next;
    if (r->generation >= GENERATIONS_MAX || store_level(nodes[op->node].cluster->store) < LEVEL_FOURTH)
        op->kind = IDLE;
    else if (r->next == DONE || is_missing || (r->next > ROTATE && percent(CHANCE_CLIENTS, 50)))
        op->kind = TRY_OLD;
    op->is_write = op->kind < DONE;
    op->key = r->generation;
    op->value = between(CHANCE_CLIENTS, 50, 3000);
}

static long encode(const struct op *op, struct buf *buf)
{
    char name[32];
    uint8_t stamp[USER_STAMP_HEAD + sizeof name];
    snprintf(name, sizeof name, "r%d.%llu", op->client, (unsigned long long)op->key);
    if (op->kind == CREATE)
        return words_encode(buf, WORDS("ACL", "SETUSER", name, "on", "#" TIMES_8(OLD_PROOF), "~*", "+@all"));
    if (op->kind == ROTATE)
        return words_encode(buf, WORDS("ACL", "ROTATE", name, "#" TIMES_8(NEW_PROOF), digits(op->value)));
    const char *host = op->kind == OLD_ON_ONE || op->kind == NEW_ON_ONE ? "one" : "two";
    long at = op->is_write ? words_encode(buf, WORDS("ACL", "INSTALLED", host, "address"))
                           : words_encode(buf, WORDS("GET", "rotate"));
    if (op->kind == IDLE || at < 0)
        return at;
    little_put_u64(stamp, UINT64_MAX);
    int len = sprintf((char *)stamp + 8, "%s%s",
                      op->kind == NEW_ON_ONE || op->kind == NEW_ON_TWO ? NEW_PROOF : OLD_PROOF, name);
    return command_stamp(buf, (size_t)at, bytes_at(stamp, 8 + (size_t)len)) ? at : -1;
}

static void check_old_password(const struct op *op, struct rotator *r, bool is_accepted)
{
    uint64_t soonest_us = r->asked_us + r->grace_ms * 1000 * 1000 / profile.clock_fastest - 2000;
    uint64_t latest_us = r->answered_us + r->grace_ms * 1000 * 1000 / profile.clock_slowest + LATE_US;
    if (is_accepted && r->next == DONE)
        fail("the old password of client %d works after the last installation", op->client);
    if (is_accepted && clients_expect_prompt_nodes(r->answered_us) && op->began_us > latest_us)
        fail("the old password of client %d works long after its grace period", op->client);
    if (!is_accepted && r->next != DONE && world.now_us < soonest_us)
        fail("the old password of client %d is rejected, although a host still needs it", op->client);
    if (is_accepted)
        return;
    ++*(r->next == DONE ? &n_completed : &n_expired);
    restart(r);
}

static void answered(struct op *op, const uint8_t *outcome, size_t len)
{
    struct rotator *r = &rotators[op->client];
    struct outcome o;
    outcome_next(outcome, len, &o);
    bool is_logged_out = o.tag == OUTCOME_REFUSAL && o.n == REFUSAL_LOGGED_OUT;
    if (op->kind == IDLE || op->key != r->generation || (o.tag == OUTCOME_REFUSAL && !is_logged_out))
        return;
    if (op->kind == TRY_OLD) {
        check_old_password(op, r, !is_logged_out);
        return;
    }
    if (is_logged_out)
        fail("a valid password of client %d was rejected", op->client);
    if (op->kind == ROTATE)
        *r = (struct rotator){r->generation, ROTATE, op->began_us, world.now_us, op->value};
    r->next++;
}

static void ended(struct op *op, enum op_end how)
{
    if (op->is_write && how == OP_UNKNOWN)
        restart(&rotators[op->client]);
}

static void finish(void)
{
}

static void describe(char *text, size_t bytes)
{
    snprintf(text, bytes, "%llu rotations completed, %llu ended at their deadline", (unsigned long long)n_completed,
             (unsigned long long)n_expired);
}

const struct workload work_rotate = {"rotate", 1, begin, choose, encode, answered, ended, finish, describe};
