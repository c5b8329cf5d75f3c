/* program_quotas.c - each client is a team with a quota, and pipelines writes through any node. It fills a list until it
 * is rejected, and then deletes the list.
 *   - A rejected write has no effect, and any other write is applied exactly once.
 *   - A delete is never rejected for the quota.
 *   - In a calm cluster, a team is rejected if and only if its own data has reached its quota. */
#include "tests/sim/whole/connection.h"
#include "tests/sim/whole/counter.h"
#include <stdio.h>

#define QUOTA_BYTES 1340
#define ELEMENT_BYTES 200
#define ELEMENTS_THAT_FIT 5 /* With them, the team is still below its quota. */
#define PAIRS_MAX 4

static bool is_over_quota(const struct connection *c)
{
    return c->reply->type == RESP_ERROR && strstr(c->reply->bytes, "quota exceeded") != NULL;
}

/* Simulated nodes share the static buffer of ACL SETUSER, so only one client may send that command. */
static void create_users(struct connection *c)
{
    for (int n = 0; n < PROGRAM_CLIENTS && program_goes_on();)
        n += connection_open(c) &&
             connection_call(c, "ACL SETUSER q%d on nopass ~q%d:* +@all quota:%d", n, n, QUOTA_BYTES) == RESULT_DONE;
    connection_close(c);
}

static bool log_in(struct connection *c)
{
    if (!connection_is_open(c) && connection_open(c) && connection_call(c, "AUTH q%d any", c->client) != RESULT_DONE)
        connection_close(c);
    return connection_is_open(c);
}

static void write_pairs(struct connection *c, struct counter *counter)
{
    unsigned n = (unsigned)between(CHANCE_CLIENTS, 1, PAIRS_MAX);
    for (unsigned i = 0; i < n; i++) {
        connection_queue(c, "RPUSH q%d:list %0*d", c->client, ELEMENT_BYTES, 0);
        connection_queue(c, "INCR %s", counter->key);
    }
    for (unsigned i = 0; i < 2 * n; i++) {
        enum result r = connection_receive(c);
        if (i % 2 == 1 && r == RESULT_DONE)
            counter_check(counter, value_number(c->reply), true);
        else if (i % 2 == 1)
            counter->most += result_may_be_applied(r);
    }
}

static void check_limit(struct connection *c)
{
    if (!program_is_calm() || connection_call(c, "LLEN q%d:list", c->client) != RESULT_DONE)
        return;
    int64_t len = value_number(c->reply);
    connection_call(c, "SET q%d:probe 1", c->client);
    bool is_rejected = is_over_quota(c);
    /* A write from an earlier connection may still arrive. */
    if (connection_call(c, "LLEN q%d:list", c->client) != RESULT_DONE || value_number(c->reply) != len)
        return;
    connection_check(c, is_rejected == (len > ELEMENTS_THAT_FIT), "a write is %s",
                     is_rejected ? "rejected" : "accepted");
    if (is_rejected)
        program_progresses(&program_quotas);
}

static void run(struct connection *c)
{
    struct counter counter = {0};
    snprintf(counter.key, sizeof counter.key, "q%d:n", c->client);
    c->errors = "MISCONF WRONGPASS";
    if (c->client == 0)
        create_users(c);
    while (program_goes_on()) {
        if (percent(CHANCE_CLIENTS, 10))
            connection_close(c);
        if (!log_in(c))
            continue;
        write_pairs(c, &counter);
        check_limit(c);
        if (percent(CHANCE_CLIENTS, 25)) {
            connection_call(c, "DEL q%d:list", c->client);
            connection_check(c, !is_over_quota(c), "a delete is rejected");
        }
    }
}

const struct program program_quotas = {.name = "quotas", .run = run};
