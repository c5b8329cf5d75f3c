/* work_machines.c - all requests have the stamps of machines, while users change and, with --operators, members too.
 *   - a write of a machine is never applied if it was sent after the machine's removal was committed, which precedes the
 *     acknowledgment. The simulator's nodes do not check logins, so the leader alone has to reject the write;
 *   - no change of a user fails a member's request. If the session was opened at level 7, none withdraws a wait for a lock.
 *
 * It runs alone, because it switches off the default user, as whom the other workloads act. */
#include "store/codec/user.h"
#include "tests/sim/workloads/workload.h"

#define WAIT_MS 300 /* Also the lease, so that not even a hold that a snapshot hides from its node ends any sooner. */
#define SESSION_MS 1200
#define CLOCK_SLACK_US 3000

enum { FORMER_WRITE, DEFAULT_OFF, DEFAULT_ON, CREATE_USER, DELETE_USER, PUSH, POP, LOCK, OPEN };

static struct machine_session {
    uint64_t id, serial;
    bool is_of_level_7;
} sessions[CLIENTS];

static void begin(void)
{
    memset(sessions, 0, sizeof sessions);
}

static bool seems_member(int node, uint64_t id)
{
    return replica_tenure(nodes[node].cluster->replica, id) == TENURE_MEMBER;
}

/* Prefers a machine that could still log in on this node, because the node lags. 0: no member has been removed. */
static uint64_t former_member(int node)
{
    uint64_t found = 0;
    for (size_t i = 0; i < members_n(); i++)
        for (size_t k = 0; k < members_at(i)->n; k++) {
            uint64_t id = members_at(i)->members[k].id;
            if (members_find(members_now(), id) == nullptr && (found == 0 || !seems_member(node, found)))
                found = id;
        }
    return found;
}

static int choose_kind(const struct op *op)
{
    int kind = (int)between(CHANCE_CLIENTS, DEFAULT_OFF, LOCK);
    if (kind == DEFAULT_OFF && (profile.scenarios || clients_are_calm(world.now_us)))
        return DEFAULT_ON; /* Scenarios and the final checks act as that user. */
    return kind >= POP && sessions[op->client].id == 0 ? OPEN : kind;
}

/* op->key is the machine's node ID. op->value: does the node lag (FORMER_WRITE), or is the cluster at level 7? */
static void choose(struct op *op)
{
    const struct peek_list *members = members_now();
    uint64_t former = former_member(op->node);
    bool lags = former != 0 && seems_member(op->node, former);
    if (former != 0 && percent(CHANCE_CLIENTS, lags ? 70 : 10)) {
        op->kind = FORMER_WRITE;
        op->key = former;
    } else {
        op->kind = choose_kind(op);
        op->key = members->n > 0 ? members->members[below(CHANCE_CLIENTS, members->n)].id : 1;
    }
    op->value = op->kind == FORMER_WRITE ? lags : checks_feature_level() >= LEVEL_SEVENTH;
    op->is_write = true;
    op->remembered = op->kind == POP;
    sessions[op->client].serial += op->kind == POP;
    op->wait_ms = 1000 + LOCK_WAITERS_TAKE_MS;
}

static long encode_command(const struct op *op, struct buf *buf)
{
    static const char *const lines[] = {
        [FORMER_WRITE] = "INCR former",          [DEFAULT_OFF] = "ACL SETUSER default off",
        [DEFAULT_ON] = "ACL SETUSER default on", [CREATE_USER] = "ACL SETUSER other on nopass ~* +@all",
        [DELETE_USER] = "ACL DELUSER other",     [PUSH] = "RPUSH machines x"};
    const struct machine_session *s = &sessions[op->client];
    if (op->kind == OPEN)
        return words_format(buf, "SESSION OPEN TTL %d", SESSION_MS);
    if (op->kind == LOCK)
        return words_format(buf, "LOCK ACQUIRE machines %s TTL %d WAIT %d", digits(s->id), WAIT_MS, WAIT_MS);
    if (op->kind == POP) /* Without a session, another client's lapsed offer could unblock it. */
        return words_format(buf, "ONCE %s %s ACK %s BLMPOP 0.3 1 machines LEFT COUNT 10", digits(s->id),
                            digits(s->serial), digits(s->serial - 1));
    return words_format(buf, "%s", lines[op->kind]);
}

static long encode(const struct op *op, struct buf *buf)
{
    return words_as_machine(buf, encode_command(op, buf), op->key, store_level(nodes[op->node].cluster->store));
}

static bool is_sooner_than(const struct op *op, uint64_t ms)
{
    return world.now_us + CLOCK_SLACK_US < op->began_us + shortest_us(ms);
}

/* A wait for a list ends with UNBLOCKED if its user is revoked, but also if its session ends or its node needs a repair. */
static void check_unblocked(const struct op *op)
{
    if (!profile.pages_lost && is_sooner_than(op, SESSION_MS))
        fail("a wait of the machine of n%llu for a list was unblocked", (unsigned long long)op->key);
}

static void check_refusal(const struct op *op, struct response r)
{
    /* The leader rejects a machine as soon as it appends the removal, which may never commit. */
    bool may_be_removed = profile.operators && !clients_are_calm(op->began_us);
    if (r.head.n == REFUSAL_SESSION_EXPIRED)
        sessions[op->client].id = 0;
    else if (r.head.n == REFUSAL_UNBLOCKED)
        check_unblocked(op);
    else if (!response_is_error(r, "NOAUTH") || r.head.n != REFUSAL_TEXT)
        fail("request %d of the machine of n%llu got refusal %lld", op->kind, (unsigned long long)op->key,
             (long long)r.head.n);
    else if (!may_be_removed && members_find(members_now(), op->key) != nullptr)
        fail("the machine of n%llu was rejected, although it is a member", (unsigned long long)op->key);
}

static void answered(struct op *op, struct response r)
{
    struct machine_session *s = &sessions[op->client];
    if (op->kind == FORMER_WRITE) {
        if (!response_is_error(r, "NOAUTH"))
            fail("the machine of n%llu was not rejected after its removal", (unsigned long long)op->key);
        tally(op->value ? "machines: rejected through a node that lags" : "machines: rejected through other nodes", 1);
    } else if (r.head.tag == OUTCOME_REFUSAL) {
        check_refusal(op, r);
    } else if (op->kind == OPEN) {
        *s = (struct machine_session){.id = response_int(r), .is_of_level_7 = op->value != 0};
    } else if (op->kind == LOCK && s->is_of_level_7) {
        if (response_is_nil(r) && is_sooner_than(op, WAIT_MS))
            fail("a wait of the machine of n%llu for a lock was withdrawn", (unsigned long long)op->key);
        tally("machines: waits for a lock checked", 1);
    }
}

static void ended(struct op *op, enum op_end how)
{
    (void)how;
    if (op->unblocked)
        check_unblocked(op);
}

/* This covers the writes without a reply. */
static void check_node(int node)
{
    if (response_int(response_of_state(node, "EXISTS former")) != 0)
        fail("n%d has applied a write that a machine sent after its removal", node + 1);
}

const struct workload work_machines = {"machines", 1, begin, choose, encode, answered, ended, .check_node = check_node};
