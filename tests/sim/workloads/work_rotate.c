/* work_rotate.c - each client creates a user with two hosts, and rotates its password. Clocks run fast or slow, so times
 * are stretched by that.
 *   - the old password works until the grace period is over, or until both hosts have the new one and, from level 7,
 *     the leader has found it unused. The clients send that entry in the leader's place, also too early;
 *   - it is rejected after that, and soon after the grace period once the cluster is calm. */
#include "tests/sim/workloads/workload.h"

#define LATE_US 2500000
#define GENERATIONS_MAX 200
#define TIMES_8(text) text text text text text text text text
#define OLD_PROOF "aaaaaaaa"
#define NEW_PROOF "bbbbbbbb"

enum { CREATE, OLD_ON_ONE, OLD_ON_TWO, ROTATE, NEW_ON_ONE, NEW_ON_TWO, UNUSED, UNUSED_TOO_EARLY, DONE, TRY_OLD, IDLE };

/* A client takes another user when an outcome is unknown. */
static struct rotator {
    unsigned generation;
    int next;
    bool waits_for_leader;                    /* Level 7 was reached before the last installation. */
    uint64_t asked_us, answered_us, grace_ms; /* Of the rotation. */
} rotators[CLIENTS];

static void begin(void)
{
    memset(rotators, 0, sizeof rotators);
}

static void restart(struct rotator *r)
{
    *r = (struct rotator){.generation = r->generation + 1};
}

/* One of the hosts of every other user never installs. */
static void choose(struct op *op)
{
    struct rotator *r = &rotators[op->client];
    bool is_missing = r->next == NEW_ON_TWO && r->generation % 2 == 0;
    op->kind = r->next;
    if (r->generation >= GENERATIONS_MAX)
        op->kind = IDLE;
    else if (r->next > ROTATE && r->next < UNUSED && percent(CHANCE_CLIENTS, 10))
        op->kind = UNUSED_TOO_EARLY;
    else if (r->next == DONE || is_missing || (r->next > ROTATE && percent(CHANCE_CLIENTS, 50)))
        op->kind = TRY_OLD;
    if (op->kind == NEW_ON_TWO)
        r->waits_for_leader = checks_feature_level() >= LEVEL_SEVENTH;
    op->is_write = op->kind < DONE;
    op->key = r->generation;
    op->value = between(CHANCE_CLIENTS, 50, 3000);
}

static long encode(const struct op *op, struct buf *buf)
{
    char name[32];
    snprintf(name, sizeof name, "r%d.%llu", op->client, (unsigned long long)op->key);
    if (op->kind == CREATE)
        return words_encode(buf, WORDS("ACL", "SETUSER", name, "on", "#" TIMES_8(OLD_PROOF), "~*", "+@all"));
    if (op->kind == ROTATE)
        return words_encode(buf, WORDS("ACL", "ROTATE", name, "#" TIMES_8(NEW_PROOF), digits(op->value)));
    if (op->kind == UNUSED || op->kind == UNUSED_TOO_EARLY) {
        const struct bytes args[] = {bytes_of_text(name), bytes_of_text("#" TIMES_8(NEW_PROOF))};
        return command_add(buf, OP_USER_RETIRE, 0, (const int64_t[]){1}, 1, args, 2);
    }
    const char *host = op->kind == OLD_ON_ONE || op->kind == NEW_ON_ONE ? "one" : "two";
    long at = op->is_write ? words_encode(buf, WORDS("ACL", "INSTALLED", host, "address"))
                           : words_encode(buf, WORDS("GET", "rotate"));
    const char *proof = op->kind == NEW_ON_ONE || op->kind == NEW_ON_TWO ? NEW_PROOF : OLD_PROOF;
    return op->kind == IDLE ? at : words_as_user(buf, at, name, proof);
}

static void check_old_password(const struct op *op, struct rotator *r, bool is_accepted)
{
    uint64_t soonest_us = r->asked_us + shortest_us(r->grace_ms) - 2000;
    uint64_t latest_us = r->answered_us + longest_us(r->grace_ms) + LATE_US;
    if (is_accepted && r->next == DONE)
        fail("the old password of client %d works after the end of its rotation", op->client);
    if (is_accepted && clients_expect_prompt_nodes(r->answered_us) && op->began_us > latest_us)
        fail("the old password of client %d works long after its grace period", op->client);
    if (!is_accepted && r->next != DONE && world.now_us < soonest_us)
        fail("the old password of client %d is rejected, although a host or client still needs it", op->client);
    if (is_accepted)
        return;
    tally(r->next == DONE ? "rotate: rotations completed" : "rotate: grace periods expired", 1);
    restart(r);
}

static void answered(struct op *op, struct response reply)
{
    struct rotator *r = &rotators[op->client];
    bool is_logged_out = response_is_refusal(reply, REFUSAL_LOGGED_OUT);
    if (op->kind == IDLE || op->key != r->generation || (reply.head.tag == OUTCOME_REFUSAL && !is_logged_out))
        return;
    if (op->kind == TRY_OLD) {
        check_old_password(op, r, !is_logged_out);
        return;
    }
    if (is_logged_out)
        fail("a valid password of client %d was rejected", op->client);
    if (op->kind == ROTATE)
        *r = (struct rotator){r->generation, ROTATE, false, op->began_us, world.now_us, op->value};
    if (op->kind == NEW_ON_TWO && !r->waits_for_leader && checks_feature_level() >= LEVEL_SEVENTH)
        restart(r); /* Either level may have applied. */
    else if (op->kind == UNUSED || (op->kind == NEW_ON_TWO && !r->waits_for_leader))
        r->next = DONE;
    else if (op->kind != UNUSED_TOO_EARLY)
        r->next++;
}

static void ended(struct op *op, enum op_end how)
{
    if (op->is_write && how == OP_UNKNOWN)
        restart(&rotators[op->client]);
}

const struct workload work_rotate = {"rotate", 1, begin, choose, encode, answered, ended};
