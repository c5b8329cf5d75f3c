/* program_sessions.c - the C client's retries and failover. Each client increments a counter of its own through a
 * session, and reads it. A write that succeeds has been applied exactly once, however often the client has sent it; one
 * that fails as "unavailable" has not been applied; and no read is stale. */
#include "node/client/client.h"
#include "tests/sim/whole/program.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A write of unknown outcome may be applied at any later time, so it stays between the two bounds. */
struct counter {
    char key[32];
    int64_t least, most;
};

static void expect_value(struct counter *c, int64_t value, const char *what)
{
    if (value < c->least || value > c->most)
        fail("sessions: %s of %s finds %" PRId64 ", but the counter must be between %" PRId64 " and %" PRId64, what,
             c->key, value, c->least, c->most);
    c->least = value;
    program_progresses(&program_sessions);
}

static void call(struct client *client, struct counter *c, bool is_write)
{
    struct resp_value *reply = NULL;
    bool was_calm = program_is_calm();
    int rc = client_call(client, is_write, 2, (const char *[]){is_write ? "INCR" : "GET", c->key}, NULL, &reply);
    say("sessions: %s of %s: %s", is_write ? "INCR" : "GET", c->key, rc == 0 ? "replied" : client_message(client));
    if (rc != 0 && (was_calm || (rc != CLIENT_EUNAVAILABLE && (rc != CLIENT_EUNKNOWN || !is_write))))
        fail("sessions: a call on %s fails with %d: %s", c->key, rc, client_message(client));
    c->most += rc == CLIENT_EUNKNOWN;
    if (rc == 0 && reply->type == RESP_INT) {
        expect_value(c, reply->n - 1, "an increment");
        c->least++;
        c->most++;
    } else if (rc == 0 && reply->type != RESP_ERROR) {
        expect_value(c, reply->type == RESP_NIL ? 0 : atoll(reply->bytes), "a read");
    } else if (rc == 0 && (was_calm || strncmp(reply->bytes, "MISCONF ", 8) != 0)) {
        fail("sessions: a call on %s returns the error %s", c->key, reply->bytes);
    }
    resp_value_free(reply);
}

static void run(int number)
{
    struct client *client;
    struct counter c = {0};
    const struct client_options options = {.nodes = program_nodes(),
                                           .timeout_ms = (unsigned)between(CHANCE_CLIENTS, 2000, 5000),
                                           .session_ttl_ms = (unsigned)between(CHANCE_CLIENTS, 2000, 10000)};
    snprintf(c.key, sizeof c.key, "sessions:%d", number);
    if (client_open(&options, &client) != 0)
        fail("sessions: cannot open a client: %s", client_message(client));
    while (program_goes_on())
        call(client, &c, percent(CHANCE_CLIENTS, 70));
    client_close(client);
}

const struct program program_sessions = {"sessions", run, NULL};
