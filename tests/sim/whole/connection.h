/* connection.h - a program's blocking connection to one node. It checks what holds for every request: the reply is
 * valid RESP, it comes in time, and a calm cluster neither refuses a request nor closes the connection. */
#pragma once
#include "node/client/channel.h"
#include "tests/sim/whole/program.h"

enum result {
    RESULT_PENDING, /* No reply yet. */
    RESULT_DONE,
    RESULT_ERROR,   /* One of `errors`: not applied. */
    RESULT_REFUSED, /* A temporary error: not applied. */
    RESULT_UNKNOWN, /* The error UNKNOWN. */
    RESULT_LOST,    /* The connection is closed, so the outcome is unknown too. */
};

struct connection {
    /* The program may set these. */
    const char *errors; /* The codes of the permanent errors that it expects, separated by spaces. */
    bool is_revocable;  /* It logs in by itself, and may be refused or disconnected in a calm cluster. */
    void (*on_push)(struct connection *c, const struct resp_value *push); /* For messages and invalidations. */

    const struct program *program;
    int client, node;
    struct channel channel;
    struct buf out;
    bool is_calm;                   /* The cluster was calm when the last requests were sent. */
    uint64_t sent_us;               /* When that was. */
    const struct resp_value *reply; /* Nil if there is none. Valid until the next call that receives or closes. */
    struct resp_value *received;
};

void connection_init(struct connection *c, const struct program *p, int client);
/* Unless it is open, connects to a random node and logs in. False: it is still closed. */
bool connection_open(struct connection *c);
void connection_close(struct connection *c);
bool connection_is_open(const struct connection *c);

/* Adds a command to the pipeline, inline or as an array. Spaces separate its arguments, and a tab
 * becomes a space within its argument. */
[[gnu::format(printf, 2, 3)]] void connection_queue(struct connection *c, const char *format, ...);
/* Sends the pipeline. The functions that receive do this first. */
void connection_send(struct connection *c);
/* Waits for the next reply. */
enum result connection_receive(struct connection *c);
/* The same, but returns RESULT_PENDING after ms. */
enum result connection_receive_within(struct connection *c, unsigned ms);
/* Queues one command and waits for its reply. */
[[gnu::format(printf, 2, 3)]] enum result connection_call(struct connection *c, const char *format, ...);
/* Only pushes may arrive for ms, or until the node closes the connection. */
void connection_listen(struct connection *c, unsigned ms);
/* The node must close the connection without another reply. */
void connection_await_end(struct connection *c);

/* Fails the run with this message and the last reply, unless the condition holds. */
[[gnu::format(printf, 3, 4)]] void connection_check(const struct connection *c, bool holds, const char *format, ...);

static inline bool result_may_be_applied(enum result r)
{
    return r != RESULT_ERROR && r != RESULT_REFUSED;
}

/* Is it this string, or an error with this code? */
bool value_is(const struct resp_value *v, const char *text);
/* Of a map in RESP2. Nil if the field is missing, or if the value is no map. */
const struct resp_value *value_field(const struct resp_value *map, const char *name);
/* An integer, or a string with one. Nil is 0. */
int64_t value_number(const struct resp_value *v);
