/* program_logins.c - client 0 changes the password and permissions of a user, and disables and deletes the user. The
 * other clients log in with recent passwords at any node, and work on a counter each.
 *   - Nothing is served before a login, and a password that the user never had logs nobody in.
 *   - Once a change has returned, no node serves a read, a write or an EXEC that the change forbids.
 *   - A denied write is never applied.
 * A node that is cut off judges by its own copy of the users, so the rest is checked only in a calm cluster:
 *   - A login or a command succeeds if the user allows it, and a revoked password is rejected.
 *   - A blocked client is disconnected when it loses its access. */
#include "tests/sim/os/process.h"
#include "tests/sim/whole/connection.h"
#include "tests/sim/whole/counter.h"
#include <stdio.h>

#define CHANGES_MAX 4096
#define CHANGE_US_MAX 400000
#define SPREAD_US 100000 /* In a calm cluster, a change has disconnected the blocked clients after this time. */

enum access { ACCESS_NONE, ACCESS_READ, ACCESS_WRITE };

/* What a user is after a change. After an unknown outcome, client 0 goes on with a new user. */
static struct change {
    int user, password;
    enum access access;
    uint64_t replaced_us; /* When the next change returned. */
} changes[CHANGES_MAX];
static int n_changes;
static bool was_served_when_calm;

/* A password of 0 stands for a connection that has not logged in. */
struct login {
    int user, password;
    uint64_t sent_us;
};

/* Was the user's state ever such, since that time, that the login had this access (or, if !has, lacked it)? */
static bool was_possible(struct login l, enum access access, bool has, uint64_t since_us)
{
    for (const struct change *x = changes; x < changes + n_changes; x++)
        if (x->user == l.user && x->replaced_us >= since_us &&
            has == (x->password == l.password && x->access >= access))
            return true;
    return !has && l.password == 0;
}

static void change_user(struct connection *c)
{
    static const char *const rules[] = {"off", "on resetkeys %R~logins:* +@all", "on ~logins:* +@all"};
    struct change *last = &changes[n_changes - 1];
    if (program_is_calm() && !was_served_when_calm && last->access == ACCESS_WRITE)
        return;
    struct change *x = &changes[n_changes++];
    if (n_changes > CHANGES_MAX - 2)
        fail("logins: the run is too long");
    *x = (struct change){last->user, percent(CHANCE_CLIENTS, 30) ? n_changes : last->password,
                         percent(CHANCE_CLIENTS, 40) ? ACCESS_WRITE : below(CHANCE_CLIENTS, ACCESS_WRITE), UINT64_MAX};
    if (program_is_calm() && !was_served_when_calm) /* Otherwise chance could deny all access until the end. */
        x->access = ACCESS_WRITE;
    enum result r =
        x->access == ACCESS_NONE && percent(CHANCE_CLIENTS, 50)
            ? connection_call(c, "ACL DELUSER u%d", x->user)
            : connection_call(c, "ACL SETUSER u%d resetpass >p%d %s", x->user, x->password, rules[x->access]);
    if (r == RESULT_DONE)
        last->replaced_us = world.now_us;
    else if (r == RESULT_REFUSED)
        n_changes--;
    else
        changes[n_changes++] = (struct change){x->user + 1, x->password, ACCESS_NONE, UINT64_MAX};
    process_sleep_us(below(CHANCE_CLIENTS, CHANGE_US_MAX));
}

static void check_denial(const struct connection *c, enum result r, struct login l, enum access access,
                         uint64_t since_us)
{
    connection_check(c, r != RESULT_ERROR || !c->is_calm || was_possible(l, access, false, since_us),
                     "u%d with p%d is denied what the user allows", l.user, l.password);
}

static void log_in(struct connection *c, struct login *login)
{
    const struct change *x = &changes[n_changes - 1 - (n_changes > 2 ? below(CHANCE_CLIENTS, 3) / 2 : 0)];
    struct login l = {x->user, percent(CHANCE_CLIENTS, 5) ? -1 : x->password};
    const char *command = percent(CHANCE_CLIENTS, 50) ? "AUTH" : "HELLO 3 AUTH";
    enum result r = connection_call(c, "%s u%d p%d", command, l.user, l.password);
    check_denial(c, r, l, ACCESS_READ, c->sent_us);
    if (r != RESULT_DONE)
        return;
    connection_check(c, was_possible(l, ACCESS_READ, true, c->is_calm ? c->sent_us : 0), "u%d logs in with p%d", l.user,
                     l.password);
    *login = l;
    login->sent_us = c->sent_us;
}

/* The user may change between the queuing and EXEC. */
static enum result increment_in_transaction(struct connection *c, const char *key)
{
    enum result r = connection_call(c, "MULTI");
    if (r == RESULT_DONE)
        r = connection_call(c, "INCR %s", key);
    if (r != RESULT_DONE) {
        connection_close(c);
        return RESULT_REFUSED;
    }
    process_sleep_us(below(CHANCE_CLIENTS, CHANGE_US_MAX / 2));
    return connection_call(c, "EXEC");
}

static void work(struct connection *c, struct login l, struct counter *counter)
{
    enum {
        READ,
        WRITE,
        TRANSACTION,
        BLOCK
    } kind = percent(CHANCE_CLIENTS, 80) ? below(CHANCE_CLIENTS, TRANSACTION) : between(CHANCE_CLIENTS, 2, BLOCK);
    enum access access = kind == READ ? ACCESS_READ : ACCESS_WRITE;
    enum result r = kind == TRANSACTION ? increment_in_transaction(c, counter->key)
                    : kind == BLOCK     ? connection_call(c, "BLPOP logins:empty 0.5")
                                        : connection_call(c, "%s %s", kind == READ ? "GET" : "INCR", counter->key);
    if (r == RESULT_ERROR && value_is(c->reply, "NOAUTH")) /* A login that has ended once stays ended. */
        check_denial(c, r, l, ACCESS_READ, l.sent_us);
    else
        check_denial(c, r, l, access, c->sent_us);
    counter->most += (kind == WRITE || kind == TRANSACTION) && (r == RESULT_UNKNOWN || r == RESULT_LOST);
    if (r != RESULT_DONE)
        return;
    uint64_t since_us = kind == BLOCK && c->is_calm ? world.now_us - SPREAD_US : c->sent_us;
    connection_check(c, was_possible(l, access, true, since_us), "u%d with p%d is served without access", l.user,
                     l.password);
    if (kind != BLOCK)
        counter_check(counter, value_number(kind == TRANSACTION ? c->reply->parts : c->reply), kind != READ);
    was_served_when_calm = program_is_calm();
    program_progresses(&program_logins);
}

static void run(struct connection *c)
{
    struct login login = {0};
    struct counter counter = {0};
    snprintf(counter.key, sizeof counter.key, "logins:%d", c->client);
    c->is_revocable = c->client > 0;
    c->errors = c->client > 0 ? "NOAUTH NOPERM WRONGPASS EXECABORT" : "";
    if (c->client == 0)
        changes[n_changes++] = (struct change){1, 1, ACCESS_NONE, UINT64_MAX};
    while (program_goes_on()) {
        if (percent(CHANCE_CLIENTS, c->client == 0 ? 30 : 3))
            connection_close(c);
        login = connection_is_open(c) ? login : (struct login){0};
        if (!connection_open(c))
            continue;
        if (c->client == 0)
            change_user(c);
        else if (login.password == 0 && percent(CHANCE_CLIENTS, 20))
            connection_check(c, connection_call(c, "INFO") != RESULT_DONE, "INFO is served before a login");
        else if (percent(CHANCE_CLIENTS, login.password == 0 || value_is(c->reply, "NOAUTH") ? 70 : 5))
            log_in(c, &login);
        else
            work(c, login, &counter);
    }
}

const struct program program_logins = {.name = "logins", .run = run, .needs_password = true};
