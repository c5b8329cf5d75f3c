/* program_locks.c - clients take leases on one lock with LOCK REQUEST, for their sessions or for an owner. A client
 * waits with BLOCK, or watches its request and moves the watch to another node after a failure. It relies on its hold
 * until the deadline that the reply implies, and often lets the lease expire. Some watches have a short CLIENT
 * LOCKGRACE, so that their requests are evicted while the client moves.
 *   - While a client relies on its hold, no other token is granted, and GUARD accepts its own.
 *   - An owner's hold outlasts the session, and the entries and cancellations of the owner's other clients.
 *   - A request never times out early, and every watch gets its message in a calm cluster.
 *   - After LOCK CANCEL, a session's request neither waits nor holds. */
#include "tests/sim/os/process.h"
#include "tests/sim/profile.h"
#include "tests/sim/whole/connection.h"
#include <stdcountof.h>
#include <stdio.h>

#define SESSION_MS 4000
#define WAIT_MS_MAX 900
#define LEASE_MS_MAX 300
#define SLACK_US 3000   /* The replicated clock counts whole milliseconds. */
#define MESSAGE_MS 2500 /* Longer than any wait. */
#define WATCHES_MAX 6   /* For one request. */

static struct request {
    long long session, entry, token, requested_ms, granted_ms;
    unsigned wait_ms, lease_ms, grace_ms;
    const char *owner; /* NULL: none. */
    enum { QUEUED, HELD, TIMED_OUT, GONE } state;
    uint64_t sent_us, relies_until_us;
} requests[PROGRAM_CLIENTS];

/* The soonest that `ms` of the replicated clock can have passed since the request. */
static uint64_t soonest_us(const struct request *r, long long ms)
{
    return r->sent_us + (uint64_t)ms * 1000 * 1000 / profile.clock_fastest - SLACK_US;
}

static void on_message(struct connection *c, const struct resp_value *v)
{
    struct request *r = &requests[c->client];
    if (value_number(&v->parts[2]) != r->token || r->state != QUEUED)
        return;
    r->state = value_is(&v->parts[3], "held") ? HELD : value_is(&v->parts[3], "timeout") ? TIMED_OUT : GONE;
    r->granted_ms = value_number(&v->parts[4]);
}

static void send_request(struct connection *c, struct request *r)
{
    char owner[64] = "";
    if (r->owner != NULL)
        snprintf(owner, sizeof owner, " OWNER %s ENTRY %lld", r->owner, r->entry);
    r->sent_us = world.now_us;
    enum result result = connection_call(c, "LOCK REQUEST locks:l %lld TTL %u WAIT %u%s%s", r->session, r->lease_ms,
                                         r->wait_ms, owner, percent(CHANCE_CLIENTS, 35) ? " BLOCK" : "");
    r->state = value_is(c->reply, "LOCKTIMEOUT") ? TIMED_OUT : GONE;
    if (result != RESULT_DONE)
        return;
    r->state = value_is(c->reply->parts, "held") ? HELD : QUEUED;
    r->token = value_number(&c->reply->parts[1]);
    r->requested_ms = value_number(&c->reply->parts[2]);
    r->granted_ms = value_number(&c->reply->parts[3]);
}

static void watch(struct connection *c, struct request *r)
{
    if (percent(CHANCE_CLIENTS, 50))
        connection_close(c);
    if (!connection_open(c) || connection_call(c, "CLIENT LOCKGRACE %u", r->grace_ms) != RESULT_DONE ||
        connection_call(c, "LOCK WATCH locks:l %lld", r->token) != RESULT_DONE)
        return;
    if (r->state == QUEUED && r->grace_ms > 0 && percent(CHANCE_CLIENTS, 50)) {
        connection_close(c);
        process_sleep_us(below(CHANCE_CLIENTS, 1500 * r->grace_ms));
        return;
    }
    bool is_calm = c->is_calm;
    for (unsigned ms = 0; r->state == QUEUED && connection_is_open(c) && ms < MESSAGE_MS; ms += 5)
        connection_listen(c, 5);
    connection_check(c, r->state != QUEUED || !is_calm, "the watch of token %lld gets no message", r->token);
}

static void cancel(struct connection *c, struct request *r)
{
    r->state = GONE;
    process_sleep_us(below(CHANCE_CLIENTS, 1000 * LEASE_MS_MAX));
    if (connection_call(c, "LOCK CANCEL locks:l %lld TOKEN %lld", r->session, r->token) != RESULT_DONE ||
        r->owner != NULL)
        return;
    enum result result = connection_call(c, "GUARD locks:l %lld SET locks:key 1", r->token);
    connection_check(c, result != RESULT_DONE, "the canceled token %lld holds the lock", r->token);
}

static void rely(const struct connection *c, struct request *r)
{
    long long ms = (r->granted_ms > r->requested_ms ? r->granted_ms - r->requested_ms : 0) + r->lease_ms;
    r->relies_until_us = soonest_us(r, r->owner != NULL || ms < SESSION_MS ? ms : SESSION_MS);
    for (const struct request *other = requests; other < requests + PROGRAM_CLIENTS; other++) {
        bool both_rely = other != r && world.now_us < other->relies_until_us && world.now_us < r->relies_until_us;
        connection_check(c, !both_rely || (other->token == r->token && other->owner == r->owner),
                         "the tokens %lld and %lld hold the lock together", other->token, r->token);
    }
}

static void use(struct connection *c, struct request *r)
{
    rely(c, r);
    if (r->owner != NULL && connection_open(c))
        connection_call(c, "SESSION CLOSE %lld", r->session);
    if (world.now_us < r->relies_until_us)
        process_sleep_us(below(CHANCE_CLIENTS, r->relies_until_us - world.now_us));
    enum result result =
        connection_open(c) ? connection_call(c, "GUARD locks:l %lld SET locks:key 1", r->token) : RESULT_LOST;
    connection_check(c, result != RESULT_ERROR || world.now_us >= r->relies_until_us, "the hold has ended early");
    if (result == RESULT_DONE)
        program_progresses(&program_locks);
    if (percent(CHANCE_CLIENTS, 30) && world.now_us < r->relies_until_us)
        process_sleep_us(r->relies_until_us - world.now_us);
    r->relies_until_us = 0;
    if (result == RESULT_DONE && r->owner != NULL)
        connection_call(c, "LOCK RELEASE locks:l OWNER %s TOKEN %lld ENTRY %lld", r->owner, r->token, r->entry);
    else if (result == RESULT_DONE)
        connection_call(c, "SESSION CLOSE %lld", r->session);
}

static void run(struct connection *c)
{
    static const char *const owners[] = {NULL, NULL, "red", "red", "blue"};
    struct request *r = &requests[c->client];
    c->errors = "LOCKTIMEOUT LOCKCANCELED STALETOKEN SESSIONEXPIRED";
    c->on_push = on_message;
    while (program_goes_on()) {
        if (!connection_open(c) || connection_call(c, "SESSION OPEN TTL %d", SESSION_MS) != RESULT_DONE)
            continue;
        *r = (struct request){.session = value_number(c->reply),
                              .entry = value_number(c->reply),
                              .wait_ms = (unsigned)between(CHANCE_CLIENTS, 10, WAIT_MS_MAX),
                              .lease_ms = (unsigned)between(CHANCE_CLIENTS, 20, LEASE_MS_MAX),
                              .grace_ms = percent(CHANCE_CLIENTS, 50) ? (unsigned)between(CHANCE_CLIENTS, 1, 150) : 0,
                              .owner = owners[below(CHANCE_CLIENTS, countof(owners))]};
        send_request(c, r);
        if (r->state == QUEUED && percent(CHANCE_CLIENTS, 20))
            cancel(c, r);
        for (int i = 0; r->state == QUEUED && i < WATCHES_MAX; i++)
            watch(c, r);
        connection_check(c, r->state != TIMED_OUT || world.now_us >= soonest_us(r, r->wait_ms),
                         "a wait of %u ms times out early", r->wait_ms);
        if (r->state == HELD)
            use(c, r);
    }
}

const struct program program_locks = {.name = "locks", .run = run};
