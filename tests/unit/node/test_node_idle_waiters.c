/* test_node_idle_waiters.c - blocked clients and subscribers add no work to commands that do not concern them.
 * The linker wraps the functions that check one waiter, and the tests count their calls. */
#include "node/server/conn/conn.h"
#include "store/text/glob.h"
#include "tests/support/wire_expect.h"
#include "tests/support/unit.h"
#include <stdio.h>

#define WAITERS 200
#define COMMANDS 50

static unsigned checks;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
typeof(conn_check_blocked) __real_conn_check_blocked, __wrap_conn_check_blocked;
typeof(glob_match) __real_glob_match, __wrap_glob_match;
typeof(store_read_again) __real_store_read_again, __wrap_store_read_again;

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
    struct wire *writer, *waiters[WAITERS];
};

/* Waiter i sends the command before, i, after. */
static void crowd_open(struct crowd *c, const char *before, const char *after)
{
    char line[128];
    c->writer = BEGIN_NODE(NULL);
    for (int i = 0; i < WAITERS; i++) {
        snprintf(line, sizeof line, "%s%d%s\r\n", before, 1000 + i, after);
        c->waiters[i] = wire_open(0);
        wire_send_text(c->waiters[i], line);
    }
    testbed_run_ms(WIRE_SETTLE_MS);
}

static void expect_cheap(struct crowd *c, const char *command, const char *reply)
{
    checks = 0;
    for (int i = 0; i < COMMANDS; i++)
        wire_talk(c->writer, command, reply);
    assert_in_range(checks, 0, COMMANDS * WAITERS / 20);
}

TEST(history_watchers)
{
    struct crowd c;
    crowd_open(&c, "HISTORY app/", "/ FROM 0 BLOCK 0");
    expect_cheap(&c, "SET app/other 1\r\n", "+OK\r\n");
    wire_talk(c.writer, "SET app/1007/k 1\r\n", "+OK\r\n");
    wire_expect(c.waiters[7], "*2\r\n*1\r\n*3\r\n:51\r\n$3\r\nset\r\n$10\r\napp/1007/k\r\n:52\r\n");
    wire_expect_silence(c.waiters[8]);
    wire_talk(c.writer, "FLUSHALL\r\n", "+OK\r\n");
    wire_expect(c.waiters[8], "*2\r\n*1\r\n*3\r\n:52\r\n$8\r\nflushall\r\n$0\r\n\r\n:53\r\n");
}

TEST(waiters_for_other_values_of_the_key)
{
    struct crowd c;
    crowd_open(&c, "WAITFOR k EQ ", " TIMEOUT 600000");
    expect_cheap(&c, "SET k other\r\n", "+OK\r\n");
    wire_talk(c.writer, "SET k 1007\r\n", "+OK\r\n");
    wire_expect(c.waiters[7], "*2\r\n$4\r\n1007\r\n:51\r\n");
    wire_expect_silence(c.waiters[8]);
}

TEST(waiters_for_later_versions_of_the_key)
{
    struct crowd c;
    crowd_open(&c, "WAITFOR k VERSION ", " TIMEOUT 600000");
    expect_cheap(&c, "SET k v\r\n", "+OK\r\n");
    for (int version = COMMANDS; version < 1002; version++)
        wire_talk(c.writer, "SET k v\r\n", "+OK\r\n");
    wire_expect(c.waiters[0], "*2\r\n$1\r\nv\r\n:1001\r\n");
    wire_expect(c.waiters[1], "*2\r\n$1\r\nv\r\n:1002\r\n");
    wire_expect_silence(c.waiters[2]);
}

TEST(pattern_subscribers)
{
    struct crowd c;
    crowd_open(&c, "PSUBSCRIBE __keyspace@*__:user:", ":*");
    expect_cheap(&c, "SET user:99:name 1\r\n", "+OK\r\n");
    expect_cheap(&c, "PUBLISH news 1\r\n", ":0\r\n");
    wire_talk(c.writer, "PUBLISH __keyspace@0__:user:1007:name 1\r\n", ":1\r\n");
}

/* After 100 ms a WAIT is checked at most every 12 ms, however many loop iterations there are. */
TEST(waits_for_replicas_that_do_not_exist)
{
    struct crowd c;
    crowd_open(&c, "WAIT ", " 0");
    testbed_run_ms(101);
    uint64_t began_us = world.now_us;
    checks = 0;
    for (int i = 0; i < 1000; i++)
        wire_talk(c.writer, "PING\r\n", "+PONG\r\n");
    assert_in_range(checks, WAITERS, WAITERS * (3 + (world.now_us - began_us) / 12000));
}

int main(void)
{
    disks_init();
    return unit_run(NULL, end_testbed);
}
