/* program_sessions.c - the C client's retries and failover. Each client increments a counter of its own through a
 * session, and reads it. A write that succeeds has been applied exactly once, however often the client has sent it; one
 * that fails as "unavailable" has not been applied; and no read is stale. In a calm cluster every call succeeds, even
 * if a minority of the nodes is down. */
#include "node/client/client.h"
#include "tests/sim/whole/connection.h"
#include "tests/sim/whole/counter.h"
#include <stdio.h>

static void call(struct client *client, struct counter *c, bool is_write)
{
    struct resp_value *reply = NULL;
    bool was_calm = program_is_calm();
    int rc = client_call(client, is_write, 2, (const char *[]){is_write ? "INCR" : "GET", c->key}, NULL, &reply);
    say("sessions: %s of %s: %s", is_write ? "INCR" : "GET", c->key, rc == 0 ? "replied" : client_message(client));
    if (rc != 0 && (was_calm || (rc != CLIENT_EUNAVAILABLE && (rc != CLIENT_EUNKNOWN || !is_write))))
        fail("sessions: a call on %s fails with %d: %s", c->key, rc, client_message(client));
    c->most += rc == CLIENT_EUNKNOWN;
    if (rc == 0 && reply->type != RESP_ERROR) {
        counter_check(c, value_number(reply), is_write);
        program_progresses(&program_sessions);
    } else if (rc == 0 && (was_calm || strncmp(reply->bytes, "MISCONF ", 8) != 0)) {
        fail("sessions: a call on %s returns the error %s", c->key, reply->bytes);
    }
    resp_value_free(reply);
}

static void run(struct connection *connection)
{
    struct client *client;
    struct counter c = {0};
    const struct client_options options = {.nodes = program_nodes(),
                                           .password = program_password(),
                                           .timeout_ms = (unsigned)between(CHANCE_CLIENTS, 2000, 5000),
                                           .session_ttl_ms = (unsigned)between(CHANCE_CLIENTS, 2000, 10000)};
    snprintf(c.key, sizeof c.key, "sessions:%d", connection->client);
    if (client_open(&options, &client) != 0)
        fail("sessions: cannot open a client: %s", client_message(client));
    while (program_goes_on())
        call(client, &c, percent(CHANCE_CLIENTS, 70));
    client_close(client);
}

const struct program program_sessions = {.name = "sessions", .run = run};
