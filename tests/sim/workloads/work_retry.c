/* work_retry.c - clients wait inside ONCE for the members of a sorted set, while their user is switched off and on. A
 * client retries its serial until the reply is final.
 *   - a refusal is not remembered: each TRYAGAIN of a serial needs another request that has switched the user off;
 *   - no member is popped twice, and none is lost, however often its serial was refused. */
#include "tests/sim/workloads/workload.h"

enum { MEMBERS_N = 1 << 16 };
enum { SWITCH_ON, SWITCH_OFF, ADD, OPEN, POP };

static struct popper {
    uint64_t session, serial; /* The latest serial with a final reply. */
    bool is_pending, was_refused;
    uint64_t n_excuses; /* How many refusals the pending serial has had, plus the switches that preceded it. */
} poppers[CLIENTS];
static bool is_popped[MEMBERS_N], is_on;
static uint64_t n_members, n_added, n_popped, n_abandoned, n_offs_asked, n_offs_done;

static void begin(void)
{
    memset(poppers, 0, sizeof poppers);
    memset(is_popped, 0, sizeof is_popped);
    is_on = false;
    n_members = n_added = n_popped = n_abandoned = n_offs_asked = n_offs_done = 0;
}

static int choose_kind(const struct popper *p)
{
    bool may_add = n_members + 1 < MEMBERS_N;
    if (!is_on)
        return may_add && percent(CHANCE_CLIENTS, 60) ? ADD : SWITCH_ON;
    if (p->session == 0)
        return OPEN;
    if (p->was_refused || percent(CHANCE_CLIENTS, 70))
        return POP;
    return may_add && percent(CHANCE_CLIENTS, 60) ? ADD : SWITCH_OFF;
}

static void choose(struct op *op)
{
    struct popper *p = &poppers[op->client];
    op->kind = choose_kind(p);
    op->is_write = true;
    op->value = op->kind == ADD ? ++n_members : 0;
    op->wait_ms = 1000 + LOCK_WAITERS_TAKE_MS;
    op->remembered = op->kind == POP;
    n_offs_asked += op->kind == SWITCH_OFF;
    if (op->kind == POP && !p->is_pending)
        p->n_excuses = n_offs_done;
    p->is_pending |= op->kind == POP;
}

static long encode(const struct op *op, struct buf *buf)
{
    static const char no_proof[USER_PROOF_CHARS];
    const struct popper *p = &poppers[op->client];
    if (op->kind == SWITCH_ON || op->kind == SWITCH_OFF)
        return words_format(buf, "ACL SETUSER retry %s nopass ~* +@all", op->kind == SWITCH_ON ? "on" : "off");
    if (op->kind == ADD)
        return words_format(buf, "ZADD retry 0 %s", digits(op->value));
    long at = op->kind == OPEN ? words_format(buf, "SESSION OPEN TTL 1200")
                               : words_format(buf, "ONCE %s %s ACK %s BZPOPMIN retry 0.5", digits(p->session),
                                              digits(p->serial + 1), digits(p->serial));
    return words_as_user(buf, at, "retry", no_proof);
}

static void take_refusal(struct popper *p, enum refusal why)
{
    if (why == REFUSAL_SESSION_EXPIRED) {
        n_abandoned += p->is_pending;
        *p = (struct popper){0};
    } else if (why == REFUSAL_LOGGED_OUT) {
        is_on = false;
    } else if (why == REFUSAL_RIGHTS_CHANGED) {
        if (++p->n_excuses > n_offs_asked)
            fail("session %llu repeats a TRYAGAIN", (unsigned long long)p->session);
        p->was_refused = true;
        tally("retry: waits refused", 1);
    }
}

static void take_reply(struct popper *p, struct response r)
{
    *p = (struct popper){.session = p->session, .serial = p->serial + 1};
    if (r.head.tag != OUTCOME_ARRAY)
        return;
    uint64_t member = response_value(response_at(r, 1));
    if (is_popped[member])
        fail("member %llu was popped twice", (unsigned long long)member);
    is_popped[member] = true;
    n_popped++;
}

static void answered(struct op *op, struct response r)
{
    struct popper *p = &poppers[op->client];
    if (r.head.tag == OUTCOME_REFUSAL)
        take_refusal(p, (enum refusal)r.head.n);
    else if (op->kind == POP)
        take_reply(p, r);
    else if (op->kind == OPEN)
        p->session = (uint64_t)r.head.n;
    else if (op->kind == ADD)
        n_added++;
    else
        is_on = op->kind == SWITCH_ON;
    n_offs_done += op->kind == SWITCH_OFF;
}

static void check_node(int node)
{
    uint64_t n_unknown = n_abandoned, n_left = response_int(response_of_state(node, "ZCARD retry"));
    for (int i = 0; i < CLIENTS; i++)
        n_unknown += poppers[i].is_pending;
    if (checks_caught_up(node) && n_popped + n_left + n_unknown < n_added)
        fail("of %llu members, %llu were popped and n%d has %llu", (unsigned long long)n_added,
             (unsigned long long)n_popped, node + 1, (unsigned long long)n_left);
}

const struct workload work_retry = {"retry", 1, begin, choose, encode, answered, .check_node = check_node};
