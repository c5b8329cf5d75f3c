/* test_node_idle_waiters.c - blocked clients and subscribers add no work to commands that do not concern them.
 * The linker wraps the functions that check one waiter, and the tests count their calls. */
#include "node/server/conn/conn.h"
#include "store/text/glob.h"
#include "tests/support/nodeharness.h"
#include <stdarg.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#define WAITERS 200
#define COMMANDS 50

static unsigned checks;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(conn_check_blocked) __real_conn_check_blocked, __wrap_conn_check_blocked;
__typeof__(glob_match) __real_glob_match, __wrap_glob_match;
__typeof__(store_read_again) __real_store_read_again, __wrap_store_read_again;

void __wrap_conn_check_blocked(struct conn *c, uint64_t now_ms)
{
    checks++;
    __real_conn_check_blocked(c, now_ms);
}

bool __wrap_glob_match(const uint8_t *pattern, size_t pattern_len, const uint8_t *text, size_t text_len)
{
    checks++;
    return __real_glob_match(pattern, pattern_len, text, text_len);
}

int __wrap_store_read_again(struct store *s, const uint8_t *command, size_t len, struct outcome_buf *ret)
{
    checks++;
    return __real_store_read_again(s, command, len, ret);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct crowd {
    struct client *writer, *waiters[WAITERS];
};

/* Waiter i sends the command before, i, after. */
static void crowd_open(struct crowd *c, struct harness *h, const char *before, const char *after)
{
    char line[128];
    c->writer = harness_start_one(h);
    for (int i = 0; i < WAITERS; i++) {
        snprintf(line, sizeof line, "%s%d%s\r\n", before, 1000 + i, after);
        c->waiters[i] = client_new(h);
        client_send_text(c->waiters[i], line);
        harness_settle(h);
    }
}

static void crowd_close(struct crowd *c)
{
    for (int i = 0; i < WAITERS; i++)
        client_free(c->waiters[i]);
    client_free(c->writer);
}

static void expect_cheap(struct crowd *c, const char *command, const char *reply)
{
    checks = 0;
    for (int i = 0; i < COMMANDS; i++)
        client_talk(c->writer, command, reply);
    assert_in_range(checks, 0, COMMANDS * WAITERS / 20);
}

static void history_watchers(void **state)
{
    struct crowd c;
    crowd_open(&c, *state, "HISTORY app/", "/ FROM 0 BLOCK 0");
    expect_cheap(&c, "SET app/other 1\r\n", "+OK\r\n");
    client_talk(c.writer, "SET app/1007/k 1\r\n", "+OK\r\n");
    client_expect(c.waiters[7], "*2\r\n*1\r\n*3\r\n:51\r\n$3\r\nset\r\n$10\r\napp/1007/k\r\n:52\r\n");
    client_expect_silence(c.waiters[8]);
    client_talk(c.writer, "FLUSHALL\r\n", "+OK\r\n");
    client_expect(c.waiters[8], "*2\r\n*1\r\n*3\r\n:52\r\n$8\r\nflushall\r\n$0\r\n\r\n:53\r\n");
    crowd_close(&c);
}

/* The history has long dropped the revision at which the watcher began. */
static void an_idle_watcher_outlives_compaction(void **state)
{
    struct client *writer = harness_start_one(*state), *woken = client_new(*state), *unblocked = client_new(*state);
    char set[1100];
    snprintf(set, sizeof set, "SET %01000d 1\r\n", 0);
    client_send_text(woken, "HISTORY a FROM 0 BLOCK 0\r\n");
    client_send_text(unblocked, "HISTORY b FROM 0 BLOCK 0\r\n");
    harness_settle(*state);
    for (int i = 0; i < 2000; i++)
        client_talk(writer, set, "+OK\r\n");
    client_talk(writer, "SET a 1\r\nCLIENT UNBLOCK 1000000000003\r\nHISTORY a FROM 1\r\n", "+OK\r\n:1\r\n-COMPACTED");
    client_expect(woken, "*2\r\n*1\r\n*3\r\n:2001\r\n$3\r\nset\r\n$1\r\na\r\n:2002\r\n");
    client_expect(unblocked, "*2\r\n*0\r\n:2002\r\n");
    client_free(writer);
    client_free(woken);
    client_free(unblocked);
}

static void waiters_for_other_values_of_the_key(void **state)
{
    struct crowd c;
    crowd_open(&c, *state, "WAITFOR k EQ ", " TIMEOUT 600000");
    expect_cheap(&c, "SET k other\r\n", "+OK\r\n");
    client_talk(c.writer, "SET k 1007\r\n", "+OK\r\n");
    client_expect(c.waiters[7], "*2\r\n$4\r\n1007\r\n:51\r\n");
    client_expect_silence(c.waiters[8]);
    crowd_close(&c);
}

static void waiters_for_later_versions_of_the_key(void **state)
{
    struct crowd c;
    crowd_open(&c, *state, "WAITFOR k VERSION ", " TIMEOUT 600000");
    expect_cheap(&c, "SET k v\r\n", "+OK\r\n");
    for (int version = COMMANDS; version < 1002; version++)
        client_talk(c.writer, "SET k v\r\n", "+OK\r\n");
    client_expect(c.waiters[0], "*2\r\n$1\r\nv\r\n:1001\r\n");
    client_expect(c.waiters[1], "*2\r\n$1\r\nv\r\n:1002\r\n");
    client_expect_silence(c.waiters[2]);
    crowd_close(&c);
}

static void pattern_subscribers(void **state)
{
    struct crowd c;
    crowd_open(&c, *state, "PSUBSCRIBE __keyspace@*__:user:", ":*");
    expect_cheap(&c, "SET user:99:name 1\r\n", "+OK\r\n");
    expect_cheap(&c, "PUBLISH news 1\r\n", ":0\r\n");
    client_talk(c.writer, "PUBLISH __keyspace@0__:user:1007:name 1\r\n", ":1\r\n");
    crowd_close(&c);
}

static bool is_past(void *deadline_ns)
{
    return uv_hrtime() > *(uint64_t *)deadline_ns;
}

/* After 100 ms a WAIT is checked at most every 12 ms, however many loop iterations there are. */
static void waits_for_replicas_that_do_not_exist(void **state)
{
    struct crowd c;
    crowd_open(&c, *state, "WAIT ", " 0");
    assert_true(harness_until(*state, is_past, &(uint64_t){uv_hrtime() + 101000000}));
    uint64_t began_ns = uv_hrtime();
    checks = 0;
    for (int i = 0; i < 1000; i++)
        harness_step(*state);
    assert_in_range(checks, 0, WAITERS * (3 + (uv_hrtime() - began_ns) / 12000000));
    localnode_knobs(((struct harness *)*state)->node)->replicas = 1000;
    client_expect(c.waiters[0], ":1000\r\n");
    crowd_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(history_watchers, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(an_idle_watcher_outlives_compaction, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(waiters_for_other_values_of_the_key, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(waiters_for_later_versions_of_the_key, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(pattern_subscribers, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(waits_for_replicas_that_do_not_exist, harness_setup, harness_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
