/* test_node_admin.c - what tools ask of a node about clients, commands and settings, and that it is true. */
#include "node/server/dispatch/table.h"
#include "tests/support/nodeharness.h"
#include <stdarg.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

static int setup(void **state)
{
    struct harness *h = harness_new();
    harness_start(h);
    *state = h;
    return 0;
}

/* The lines of one bulk reply, behind its length. */
static void expect_lines(struct client *c, const char *request, size_t n, const char *holds)
{
    char text[4096];
    size_t lines = 0;
    client_send_text(c, request);
    client_send_text(c, "PING\r\n");
    while (c->in_len < 7 || memcmp(c->in + c->in_len - 7, "+PONG\r\n", 7) != 0)
        assert_true(client_more(c));
    assert_in_range(c->in_len, 7, sizeof text - 1);
    memcpy(text, c->in, c->in_len);
    text[c->in_len] = '\0';
    client_consume(c, c->in_len);
    for (const char *at = text; (at = strstr(at, "id=")) != NULL; at += 3)
        lines += at == text || at[-1] == '\n';
    assert_int_equal(lines, n);
    if (holds != NULL && strstr(text, holds) == NULL)
        fail_msg("no '%s' in %s", holds, text);
}

static void subscribers_are_listed_as_such(void **state)
{
    struct harness *h = *state;
    struct client *c = client_new(h), *hears = client_new(h);
    client_talk(hears, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    client_talk(hears, "PSUBSCRIBE b* c*\r\n", "*3\r\n$10\r\npsubscribe\r\n$2\r\nb*\r\n:2\r\n");
    expect_lines(c, "CLIENT LIST\r\n", 2, "flags=P db=0 sub=1 psub=2 ssub=0");
    expect_lines(c, "CLIENT LIST TYPE pubsub\r\n", 1, "sub=1 psub=2");
    expect_lines(c, "CLIENT LIST TYPE normal\r\n", 1, "sub=0 psub=0");
    expect_lines(c, "CLIENT LIST TYPE replica\r\n", 0, NULL);
    client_talk(c, "CLIENT KILL TYPE replica\r\nCLIENT KILL TYPE pubsub SKIPME no\r\n", ":0\r\n:1\r\n");
    expect_lines(c, "CLIENT LIST\r\n", 1, NULL);
    client_free(hears);
    client_free(c);
}

static void counted_keys_are_found(void **state)
{
    struct harness *h = *state;
    struct client *c = client_new(h);
    client_talk(c, "COMMAND GETKEYS LMPOP 2 a b LEFT\r\n", "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    client_talk(c, "COMMAND GETKEYS BLMPOP 0 1 a LEFT\r\n", "*1\r\n$1\r\na\r\n");
    client_talk(c, "COMMAND GETKEYS EVAL x 1 a b\r\nCOMMAND GETKEYS EVAL x 0 a\r\n", "*1\r\n$1\r\na\r\n*0\r\n");
    client_talk(c, "COMMAND GETKEYS EVALSHA_RO x 5 a\r\n", "*0\r\n");
    client_talk(c, "COMMAND GETKEYS LMPOP 0 a LEFT\r\n", "-ERR Invalid arguments specified for command\r\n");
    client_talk(c, "COMMAND GETKEYS LMPOP 9 a LEFT\r\n", "-ERR Invalid arguments specified for command\r\n");
    client_talk(c, "COMMAND GETKEYS LMPOP -1 a LEFT\r\n", "-ERR Invalid arguments specified for command\r\n");
    client_talk(c, "COMMAND GETKEYS PING x\r\n", "-ERR The command has no key arguments\r\n");
    client_talk(c, "COMMAND INFO lmpop\r\n",
                "*1\r\n*10\r\n$5\r\nlmpop\r\n:-4\r\n*2\r\n+write\r\n+movablekeys\r\n:0\r\n:0\r\n:0\r\n");
    client_free(c);
}

/* What it says already is accepted in whatever spelling; anything else changes, or is refused. */
static void settings_are_answered_honestly(void **state)
{
    struct harness *h = *state;
    struct client *c = client_new(h);
    static const char *const same[] = {"save \"\"",
                                       "appendonly yes",
                                       "maxmemory 0",
                                       "maxmemory 0mb",
                                       "max_queue_bytes 268435456",
                                       "max_queue_bytes 256mb",
                                       "log_level info"};
    static const char *const refused[] = {"save \"60 1\"",
                                          "appendonly no",
                                          "maxmemory 1gb",
                                          "maxmemory much",
                                          "notify-keyspace-events Em",
                                          "notify-keyspace-events KEA!",
                                          "max_queue_bytes 1g",
                                          "requirepass secret timeout 0"};
    char request[128];
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        snprintf(request, sizeof request, "CONFIG SET %s\r\n", same[i]);
        client_talk(c, request, "+OK\r\n");
    }
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        snprintf(request, sizeof request, "CONFIG SET %s\r\n", refused[i]);
        client_talk(c, request, "-ERR CONFIG SET failed");
        while (memchr(c->in, '\n', c->in_len) == NULL)
            assert_true(client_more(c));
        client_consume(c, c->in_len);
    }
    client_talk(c, "CONFIG GET notify-keyspace-events\r\n", "*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\nAKE\r\n");
    client_free(c);
}

static void there_are_no_functions(void **state)
{
    struct harness *h = *state;
    struct client *c = client_new(h);
    client_talk(c, "FUNCTION FLUSH\r\nFUNCTION FLUSH ASYNC\r\nFUNCTION LIST\r\n", "+OK\r\n+OK\r\n*0\r\n");
    client_talk(c, "FUNCTION FLUSH NOW\r\n", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option\r\n");
    client_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(subscribers_are_listed_as_such, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(counted_keys_are_found, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(settings_are_answered_honestly, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(there_are_no_functions, setup, harness_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
