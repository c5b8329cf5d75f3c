/* work_revoke.c - users wait for a list and a lock while they are switched off or deleted. An element that is pushed
 * after a revocation was acknowledged must never reach that user, and no element may be lost by that. The simulator's
 * nodes do not disconnect such waiters, so the state alone has to refuse them.
 *
 * Some users also set a schedule, which must put no job once its user is revoked.
 *
 * Each user has a new name and is revoked for good, so a request whose result is unknown cannot revive a user. */
#include "tests/sim/workloads/workload.h"

#define USERS_N 4096
#define SCHEDULING_USERS 3 /* One in so many. */
#define ELEMENTS_N (1u << 20)

enum { CREATE, REVOKE, PUSH, POP, OPEN, LOCK, SCHEDULE, COUNT_JOBS };

static struct {
    uint64_t revoked_before; /* Elements from this number on were pushed after the revocation. 0: not revoked. */
    uint64_t session;
    bool has_schedule, is_counted;
    uint64_t n_jobs; /* That its schedule had put at some time after the revocation. */
} users[USERS_N];
static bool is_popped[ELEMENTS_N];
static uint64_t n_users, user, next_element, pushed, popped, unanswered_pops;

static void begin(void)
{
    memset(users, 0, sizeof users);
    memset(is_popped, 0, sizeof is_popped);
    n_users = user = pushed = popped = unanswered_pops = 0;
    next_element = 1;
}

static bool has_level_7(void)
{
    for (int i = 0; i < profile.n_nodes; i++)
        if (node_is_open(&nodes[i]) && store_level(nodes[i].cluster->store) >= LEVEL_SEVENTH)
            return true;
    return false;
}

static int choose_kind(void)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    bool needs_user = user == 0 || users[user].revoked_before != 0;
    if (needs_user && at < 15 && n_users + 1 < USERS_N)
        return CREATE;
    if (at >= 15 && at < 40 && next_element < ELEMENTS_N / 2) /* Fewer than pops, so that clients wait. */
        return PUSH;
    if (user == 0)
        return POP;
    if (at >= 40 && at < 55 && !users[user].has_schedule && user % SCHEDULING_USERS == 1)
        return SCHEDULE;
    if (at >= 40 && at < 45)
        return COUNT_JOBS;
    return at < 15 ? REVOKE : at < 93 ? POP : users[user].session == 0 ? OPEN : LOCK;
}

static void choose(struct op *op)
{
    op->kind = choose_kind();
    op->is_write = true;
    op->key = op->kind == CREATE ? ++n_users : user;
    if (op->kind == POP && percent(CHANCE_CLIENTS, 40))
        op->key = 0; /* The default user. */
    if (op->kind == COUNT_JOBS)
        op->key = 1 + below(CHANCE_CLIENTS, user);
    op->value = op->kind == PUSH ? next_element++ % ELEMENTS_N : 0;
    if (op->kind == COUNT_JOBS)
        op->value = users[op->key].revoked_before != 0 && has_level_7();
    op->wait_ms = 1000 + LOCK_WAITERS_TAKE_MS;
}

static long encode_as_user(const struct op *op, struct buf *buf, const char *name)
{
    static const char no_proof[USER_PROOF_CHARS];
    if (op->kind == SCHEDULE)
        return words_as_user(buf, words_encode(buf, WORDS("SCHEDULE", "SET", name, "@every 1s", "revoke")), name,
                             no_proof);
    long at = op->kind == POP    ? words_encode(buf, WORDS("BLPOP", "revoke", "0.5"))
              : op->kind == OPEN ? words_encode(buf, WORDS("SESSION", "OPEN", "TTL", "1000"))
                                 : words_encode(buf, WORDS("LOCK", "ACQUIRE", "revoke", digits(users[op->key].session),
                                                           "TTL", "50", "WAIT", "500"));
    return op->key == 0 ? at : words_as_user(buf, at, name, no_proof);
}

static long encode(const struct op *op, struct buf *buf)
{
    char name[32];
    snprintf(name, sizeof name, "u%llu", (unsigned long long)op->key);
    if (op->kind == CREATE)
        return words_encode(buf, WORDS("ACL", "SETUSER", name, "on", "nopass", "~revoke", "~u*", "+@all"));
    if (op->kind == REVOKE && op->key % 2 == 0)
        return words_encode(buf, WORDS("ACL", "SETUSER", name, "off"));
    if (op->kind == REVOKE)
        return words_encode(buf, WORDS("ACL", "DELUSER", name));
    if (op->kind == COUNT_JOBS)
        return words_encode(buf, WORDS("SCHEDULE", "GET", name));
    if (op->kind == PUSH)
        return words_encode(buf, WORDS("RPUSH", "revoke", digits(op->value)));
    return encode_as_user(op, buf, name);
}

static void check_popped(const struct op *op, uint64_t element)
{
    uint64_t revoked_before = users[op->key].revoked_before;
    if (revoked_before != 0 && element >= revoked_before)
        fail("user %llu got element %llu, which was pushed after its revocation", (unsigned long long)op->key,
             (unsigned long long)element);
    if (is_popped[element])
        fail("element %llu was popped twice", (unsigned long long)element);
    is_popped[element] = true;
    popped++;
    tally("revoke: elements popped", 1);
}

/* A schedule that was set at an earlier feature level may have no user. */
static void check_schedule(uint64_t owner, struct response schedule)
{
    if (response_is_nil(schedule) || !response_has_field(schedule, "user"))
        return;
    uint64_t n_jobs = response_field_number(schedule, "total-put");
    if (users[owner].is_counted && n_jobs > users[owner].n_jobs)
        fail("the schedule of user %llu has put a job after the revocation", (unsigned long long)owner);
    users[owner].is_counted = true;
    users[owner].n_jobs = n_jobs;
    tally("revoke: stopped schedules checked", 1);
}

static void answered(struct op *op, struct response r)
{
    if (r.head.tag == OUTCOME_REFUSAL) {
        if (r.head.n == REFUSAL_FOREIGN_SESSION)
            fail("user %llu was refused its own session", (unsigned long long)op->key);
        if (r.head.n == REFUSAL_SESSION_EXPIRED)
            users[op->key].session = 0;
    } else if (op->kind == CREATE) {
        user = op->key;
    } else if (op->kind == REVOKE && users[op->key].revoked_before == 0) {
        users[op->key].revoked_before = next_element;
        tally("revoke: users revoked", 1);
    } else if (op->kind == SCHEDULE) {
        users[op->key].has_schedule = true;
    } else if (op->kind == COUNT_JOBS && op->value != 0) {
        check_schedule(op->key, r);
    } else if (op->kind == OPEN) {
        users[op->key].session = (uint64_t)r.head.n;
    } else if (op->kind == POP && r.head.tag == OUTCOME_ARRAY) {
        check_popped(op, response_value(response_at(r, 1)));
    }
    pushed += op->kind == PUSH && r.head.tag == OUTCOME_INT;
}

static void ended(struct op *op, enum op_end how)
{
    unanswered_pops += op->kind == POP && how == OP_UNKNOWN;
}

static void check_node(int node)
{
    uint64_t left = response_int(response_of_state(node, "LLEN revoke"));
    if (checks_caught_up(node) && popped + left + unanswered_pops < pushed)
        fail("of %llu elements, %llu were popped and n%d has %llu", (unsigned long long)pushed,
             (unsigned long long)popped, node + 1, (unsigned long long)left);
}

const struct workload work_revoke = {"revoke", 1, begin, choose, encode, answered, ended, .check_node = check_node};
