/* driver_template.c - the driver sends commands that its caller describes, such as "ZADD z %n %k".
 *
 * Arguments are separated by spaces, and commands by " | ". Each client sends the commands in turn. An argument may be
 *
 *     %k   a random one of the keys          %n   a random number below the number of keys
 *     %v   the value                         %m   that number plus 9
 *     %u   a name that is new in each round of a client's commands
 *
 * Only an error counts as refused. No value begins with a character of the protocol, so replies are read by lines. */
#include "tests/bench/driver.h"
#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMANDS_MAX 4
#define ARGS_MAX 16

static struct command {
    const char *args[ARGS_MAX];
    int n;
} commands[COMMANDS_MAX];
static unsigned n_commands;

struct state {
    uint64_t sent;
    char line[REQUEST_BYTES_MAX];
    size_t len;
};

void driver_set_template(char *text)
{
    struct command *c = &commands[n_commands++];
    for (char *arg = strtok(text, " "); arg != NULL; arg = strtok(NULL, " ")) {
        if (n_commands == COMMANDS_MAX || c->n == ARGS_MAX)
            errx(2, "a template has at most %d commands of %d arguments", COMMANDS_MAX - 1, ARGS_MAX);
        if (strcmp(arg, "|") == 0)
            c = &commands[n_commands++];
        else
            c->args[c->n++] = arg;
    }
}

static char *put_number(char *end, uint64_t n)
{
    *--end = '\0';
    do
        *--end = (char)('0' + n % 10);
    while ((n /= 10) > 0);
    return end;
}

static char *put_request(const struct client *c, char *at)
{
    struct state *s = c->own;
    const struct command *command = &commands[s->sent % n_commands];
    uint64_t number = driver_number(), round = s->sent++ / n_commands;
    char text[32], len[32];
    at = stpcpy(stpcpy(stpcpy(at, "*"), put_number(len + sizeof len, (uint64_t)command->n)), "\r\n");
    for (int i = 0; i < command->n; i++) {
        const char *arg = command->args[i];
        if (strcmp(arg, "%k") == 0) {
            driver_key(c, text);
            arg = text;
        } else if (strcmp(arg, "%u") == 0) {
            snprintf(text, sizeof text, "u%04d:%010" PRIu64, c->id % 10000, round);
            arg = text;
        } else if (strcmp(arg, "%n") == 0 || strcmp(arg, "%m") == 0)
            arg = put_number(text + sizeof text, number + (arg[1] == 'm' ? 9 : 0));
        else if (strcmp(arg, "%v") == 0)
            arg = driver_value;
        at = stpcpy(stpcpy(stpcpy(at, "$"), put_number(len + sizeof len, strlen(arg))), "\r\n");
        at = stpcpy(stpcpy(at, arg), "\r\n");
    }
    return at;
}

static void ask(struct client *c)
{
    static char bytes[PIPELINE_MAX * ARGS_MAX * REQUEST_BYTES_MAX];
    char *at = bytes;
    if (c->own == NULL && (c->own = calloc(1, sizeof(struct state))) == NULL)
        err(1, "memory");
    for (unsigned i = 0; i < c->pipeline; i++)
        at = put_request(c, at);
    c->awaited = c->pipeline;
    driver_send(c, bytes, (size_t)(at - bytes));
}

/* An array is awaited as its elements, and a string as the line after its length. */
static void take_line(struct client *c, const struct state *s)
{
    bool is_nil = s->line[1] == '-';
    if (s->line[0] == '-')
        driver_refused(s->line, s->len - 2);
    if (s->line[0] == '*' && !is_nil)
        c->awaited += (unsigned)strtoul(s->line + 1, NULL, 10);
    c->awaited -= s->line[0] != '$' || is_nil;
}

static void hear(struct client *c, const char *bytes, size_t len)
{
    struct state *s = c->own;
    for (size_t i = 0; i < len; i++) {
        if (s->len == sizeof s->line)
            errx(1, "a line of a reply is too long: %.80s", s->line);
        s->line[s->len++] = bytes[i];
        if (bytes[i] == '\n') {
            take_line(c, s);
            s->len = 0;
        }
    }
}

const struct dialect dialect_template = {"template", ask, hear};
