/* program_pipelines.c - pipelines of local commands, reads, writes and errors. Each write appends one letter to a
 * string that only this client uses.
 *   - Every request gets one reply, in order, and in the protocol that the last HELLO has chosen.
 *   - Writes are applied in order, and at most once. A refused write is never applied.
 *   - A read sees the client's earlier writes, also from other connections, and none of its later ones.
 *   - After a half-close, QUIT or a protocol error, the node first replies to all earlier requests, and then closes. */
#include "tests/sim/whole/connection.h"
#include "tests/sim/words.h"
#include <sys/socket.h>

#define PIPELINE_MAX 10
#define LETTERS 26
#define STRINGS_MAX 4096 /* Of each client. */
#define ENDING_PERCENT 15

enum verb { APPEND, GET, ECHO, HGETALL, HELLO_2, HELLO_3, LLEN, NO_COMMAND };
enum ending { HALF_CLOSE, QUIT, GARBAGE, STAYS_OPEN };

struct string {
    int key, n_sent, n_replied;
    enum result results[LETTERS];
    int64_t lengths[LETTERS]; /* The reply to each APPEND. */
    int64_t length;           /* The last of those. */
};
static struct string strings[PROGRAM_CLIENTS * STRINGS_MAX];
static int n_strings;

static struct string *new_string(void)
{
    if (n_strings == PROGRAM_CLIENTS * STRINGS_MAX)
        fail("pipelines: the run is too long");
    strings[n_strings].key = n_strings;
    return &strings[n_strings++];
}

static void check_letters(const struct connection *c, const struct string *s)
{
    const char *text = c->reply->type == RESP_BULK ? c->reply->bytes : "";
    for (int i = 0; i < LETTERS; i++) {
        const char *at = strchr(text, 'a' + i);
        connection_check(c, at == NULL || (i < s->n_replied && result_may_be_applied(s->results[i])),
                         "a read sees the write '%c', which was refused or sent later", 'a' + i);
        connection_check(c, at == strrchr(text, 'a' + i), "the write '%c' was applied twice", 'a' + i);
        connection_check(c, s->results[i] != RESULT_DONE || (at != NULL && at + 1 - text == s->lengths[i]),
                         "a read misses the earlier write '%c'", 'a' + i);
    }
}

static void queue(struct connection *c, struct string *s, enum verb command, int position)
{
    static const char *const keyed[] = {[GET] = "GET", [LLEN] = "LLEN", [NO_COMMAND] = "NO-COMMAND"};
    if (command == APPEND)
        connection_queue(c, "APPEND pipelines:%d %c", s->key, 'a' + s->n_sent++);
    else if (command == ECHO)
        connection_queue(c, "ECHO %d", position);
    else if (command == HGETALL)
        connection_queue(c, "HGETALL pipelines:missing");
    else if (command == HELLO_2 || command == HELLO_3)
        connection_queue(c, "HELLO %d", command == HELLO_2 ? 2 : 3);
    else
        connection_queue(c, "%s pipelines:%d", keyed[command], s->key);
}

/* map_type: what a map is in the connection's protocol. */
static bool fits(const struct resp_value *reply, const struct string *s, enum verb command, int position,
                 enum resp_type map_type)
{
    switch (command) {
    case APPEND:
        return reply->type == RESP_INT && reply->n > s->length;
    case GET:
        return reply->type == RESP_BULK || reply->type == RESP_NIL;
    case ECHO:
        return value_is(reply, digits((uint64_t)position));
    case LLEN:
        return value_is(reply, "WRONGTYPE") || (s->length == 0 && reply->type == RESP_INT && reply->n == 0);
    case NO_COMMAND:
        return value_is(reply, "ERR");
    default:
        return reply->type == map_type && (reply->n == 0) == (command == HGETALL);
    }
}

static void receive(struct connection *c, struct string *s, enum verb command, int position, enum resp_type *map_type)
{
    enum result r = connection_receive(c);
    if (r == RESULT_DONE && (command == HELLO_2 || command == HELLO_3))
        *map_type = command == HELLO_2 ? RESP_ARRAY : RESP_MAP;
    connection_check(c, (r != RESULT_DONE && r != RESULT_ERROR) || fits(c->reply, s, command, position, *map_type),
                     "reply %d of the pipeline does not fit its request", position);
    if (command == APPEND) {
        s->length = r == RESULT_DONE ? c->reply->n : s->length;
        s->lengths[s->n_replied] = s->length;
        s->results[s->n_replied++] = r;
    } else if (command == GET && r == RESULT_DONE) {
        check_letters(c, s);
    }
    if (command == APPEND && r == RESULT_DONE)
        program_progresses(&program_pipelines);
}

static void run_pipeline(struct connection *c, struct string *s, enum resp_type *map_type)
{
    enum verb commands[PIPELINE_MAX];
    enum ending ending = percent(CHANCE_CLIENTS, ENDING_PERCENT) ? below(CHANCE_CLIENTS, STAYS_OPEN) : STAYS_OPEN;
    int n = (int)between(CHANCE_CLIENTS, 1, PIPELINE_MAX);
    for (int i = 0; i < n; i++) {
        commands[i] = below(CHANCE_CLIENTS, 1 + (percent(CHANCE_CLIENTS, 60) ? GET : NO_COMMAND));
        queue(c, s, commands[i], i);
    }
    if (ending == QUIT)
        connection_queue(c, "QUIT");
    else if (ending == GARBAGE)
        buf_append(&c->out, "*1\r\n$x\r\n", 8);
    connection_send(c);
    if (ending == HALF_CLOSE)
        shutdown(c->channel.fd, SHUT_WR);
    for (int i = 0; i < n; i++)
        receive(c, s, commands[i], i, map_type);
    if ((ending == QUIT || ending == GARBAGE) && connection_receive(c) != RESULT_LOST)
        connection_check(c, value_is(c->reply, ending == QUIT ? "OK" : "ERR"), "the pipeline's last reply is wrong");
    if (ending != STAYS_OPEN)
        connection_await_end(c);
}

static void run(struct connection *c)
{
    struct string *s = new_string();
    enum resp_type map_type = RESP_ARRAY;
    c->errors = "ERR WRONGTYPE";
    while (program_goes_on()) {
        s = s->n_sent + PIPELINE_MAX > LETTERS ? new_string() : s;
        map_type = connection_is_open(c) ? map_type : RESP_ARRAY;
        if (connection_open(c))
            run_pipeline(c, s, &map_type);
    }
}

/* A refused write must not appear later either. */
static void finish(struct connection *c)
{
    for (int i = 0; i < n_strings; i++)
        connection_queue(c, "GET pipelines:%d", i);
    for (int i = 0; i < n_strings; i++) {
        connection_receive(c);
        check_letters(c, &strings[i]);
    }
}

const struct program program_pipelines = {.name = "pipelines", .run = run, .finish = finish};
