/* test_node_slow.c - what is kept of slow requests: their words, where the time went, spikes; and how SLOWLOG and
 * LATENCY tell it. */
#include "tests/support/seed.h"
#include "node/server/dispatch/table.h"
#include "node/server/conn/slow.h"
#include "tests/support/nodeharness.h"
#include "node/server/commands/commands.h"
#include <stdarg.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* ---- Words ---- */

static void push_text(struct slow_args *w, const char *text)
{
    const struct bytes args[] = {bytes_at("get", 3), bytes_of_text(text)};
    slow_args_push(w, args, 2, true);
}

static void expect_words(struct bytes note, const char *want)
{
    struct buf out = {0};
    slow_args_write(&out, note);
    assert_int_equal(out.len, strlen(want));
    assert_memory_equal(out.text, want, out.len);
    buf_release(&out);
}

static void words_come_back_in_order(void **state)
{
    (void)state;
    struct slow_args w = {0};
    push_text(&w, "a");
    push_text(&w, "");
    push_text(&w, "undone");
    slow_args_undo(&w);
    slow_args_push(&w, NULL, 7, false);
    expect_words(slow_args_pop(&w), "*2\r\n$3\r\nget\r\n$1\r\na\r\n");
    push_text(&w, "c");
    expect_words(slow_args_pop(&w), "*2\r\n$3\r\nget\r\n$0\r\n\r\n");
    expect_words(slow_args_pop(&w), "*0\r\n");
    expect_words(slow_args_pop(&w), "*2\r\n$3\r\nget\r\n$1\r\nc\r\n");
    slow_args_shrink(&w);
    assert_null(w.base);
}

static void long_words_are_shortened(void **state)
{
    (void)state;
    struct slow_args w = {0};
    char many[SLOW_ARG_BYTES_MAX + 10], want[512];
    struct bytes args[SLOW_ARGS_MAX + 5];
    memset(many, 'x', sizeof many);
    const struct bytes longer[] = {bytes_at(many, SLOW_ARG_BYTES_MAX), bytes_at(many, sizeof many)};
    slow_args_push(&w, longer, 2, true);
    snprintf(want, sizeof want, "*2\r\n$%d\r\n%.*s\r\n$%d\r\n%.*s... (10 more bytes)\r\n", SLOW_ARG_BYTES_MAX,
             SLOW_ARG_BYTES_MAX, many, SLOW_ARG_BYTES_MAX + 19, SLOW_ARG_BYTES_MAX, many);
    expect_words(slow_args_pop(&w), want);
    for (size_t i = 0; i < SLOW_ARGS_MAX + 5; i++)
        args[i] = bytes_at("k", 1);
    size_t len = (size_t)snprintf(want, sizeof want, "*%d\r\n", SLOW_ARGS_MAX);
    for (size_t i = 0; i < SLOW_ARGS_MAX - 1; i++)
        len += (size_t)snprintf(want + len, sizeof want - len, "$1\r\nk\r\n");
    slow_args_push(&w, args, SLOW_ARGS_MAX, true);
    snprintf(want + len, sizeof want - len, "$1\r\nk\r\n");
    expect_words(slow_args_pop(&w), want);
    slow_args_push(&w, args, SLOW_ARGS_MAX + 5, true);
    snprintf(want + len, sizeof want - len, "$22\r\n... (6 more arguments)\r\n");
    expect_words(slow_args_pop(&w), want);
    slow_args_release(&w);
}

/* Past the bound requests have none, and those behind them keep theirs apart: against a list of what was pushed. */
static void words_are_never_another_requests(void **state)
{
    (void)state;
    const char *given = getenv("HOLDFAST_SEED");
    unsigned seed = given != NULL ? (unsigned)strtoul(given, NULL, 10) : (unsigned)seed_unless_given();
    print_message("HOLDFAST_SEED=%u\n", seed);
    struct slow_args w = {0};
    size_t pushed = 0, popped = 0, lost = 0, lost_late = 0;
    char text[120], want[160];
    memset(text, 'v', sizeof text);
    while (popped < 20000) {
        bool crowded = popped % 4000 < 2000 && pushed - popped < 900;
        if (pushed == popped || (unsigned)rand_r(&seed) % 5 < (crowded ? 3u : 1u)) {
            snprintf(text, sizeof text, "%0100zu", pushed++);
            push_text(&w, text);
            continue;
        }
        struct bytes note = slow_args_pop(&w);
        snprintf(want, sizeof want, "*2\r\n$3\r\nget\r\n$100\r\n%0100zu\r\n", popped++);
        if (note.base != NULL)
            expect_words(note, want);
        lost += note.base == NULL;
        lost_late += note.base == NULL && popped % 4000 > 3500;
        assert_true(w.cap <= SLOW_ARGS_BYTES_MAX);
    }
    assert_true(lost > 0);
    assert_int_equal(lost_late, 0); /* The crowd has gone by then. */
    slow_args_release(&w);
}

/* ---- The ring ---- */

static void note_some(struct slow *s, uint64_t us, const char *name)
{
    static const char address[SLOW_CLIENT_BYTES] = "10.0.0.1:5";
    const struct slow_request r = {.row = commands_find("get", 3),
                                   .us = us,
                                   .phases = {{[PHASE_SYNC] = us - us / 4, [PHASE_QUEUE] = us / 4}},
                                   .client = address,
                                   .name = name};
    slow_note(s, &r);
}

static void expect_ids(const struct slow *s, size_t n, uint64_t newest)
{
    assert_int_equal(s->n, n);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(slow_at(s, i)->id, newest - i);
    assert_null(slow_at(s, n));
}

static void the_newest_entries_are_kept(void **state)
{
    (void)state;
    struct slow s = {0};
    slow_set(&s, 1000, 4, 0);
    note_some(&s, 999, "");
    assert_int_equal(s.n, 0);
    for (uint64_t i = 0; i < 7; i++)
        note_some(&s, 1000 + i, &"longer and longer"[16 - i]);
    expect_ids(&s, 4, 6);
    assert_int_equal(slow_at(&s, 0)->name_len, 7);
    assert_memory_equal(slow_at(&s, 0)->bytes, " longer", 7);
    slow_set(&s, 1000, 2, 0);
    expect_ids(&s, 2, 6);
    slow_set(&s, 1000, 9, 0);
    for (int i = 0; i < 3; i++)
        note_some(&s, 5000, "");
    expect_ids(&s, 5, 9);
    assert_int_equal(slow_at(&s, 4)->us, 1005);
    slow_reset(&s);
    expect_ids(&s, 0, 0);
    slow_set(&s, 0, 0, 0);
    note_some(&s, 5000, "");
    assert_int_equal(s.n, 0);
    assert_int_equal(s.total[PHASE_SYNC], 11); /* Counted, though there is no place for it. */
    slow_set(&s, -1, 10, 0);
    note_some(&s, 5000, "");
    assert_int_equal(s.total[PHASE_SYNC], 11);
    assert_true(s.floor_us == UINT64_MAX);
    slow_release(&s);
}

static void spikes_of_one_second_are_one(void **state)
{
    (void)state;
    struct latency l = {0};
    latency_note(&l, PHASE_SYNC, 100, 150999);
    latency_note(&l, PHASE_SYNC, 100, 120000);
    latency_note(&l, PHASE_SYNC, 100, 160000);
    for (int i = 0; i < LATENCY_SAMPLES; i++)
        latency_note(&l, PHASE_SYNC, 101 + i, 110000);
    const struct latency_event *e = &l.events[PHASE_SYNC];
    assert_int_equal(latency_kept(e), LATENCY_SAMPLES);
    assert_int_equal(latency_at(e, 0)->wall_s, 101);
    assert_int_equal(latency_at(e, LATENCY_SAMPLES - 1)->wall_s, 100 + LATENCY_SAMPLES);
    assert_int_equal(e->max_ms, 160);
    assert_true(latency_reset(&l, PHASE_SYNC));
    assert_false(latency_reset(&l, PHASE_SYNC));
}

/* ---- SLOWLOG and LATENCY ---- */

static struct client *start_one(struct harness *h, int64_t slower_than_us)
{
    h->config.slowlog_log_slower_than = slower_than_us;
    harness_start(h);
    return client_new(h);
}

static void skip_to(struct client *c, const char *text)
{
    while (c->in_len < strlen(text) || memcmp(c->in, text, strlen(text)) != 0) {
        assert_true(client_need(c, strlen(text)));
        client_consume(c, 1);
    }
}

static struct slow_entry entry(struct harness *h, size_t i)
{
    const struct slow_entry *e = slow_at(server_slow(h->server), i);
    assert_non_null(e);
    return *e;
}

static void get_tells_what_was_asked(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 0);
    char want[256];
    client_talk(c, "CLIENT SETNAME bob\r\nSET k v EX 100\r\nGET k\r\nPING\r\n", "+OK\r\n+OK\r\n$1\r\nv\r\n+PONG\r\n");
    client_talk(c, "SLOWLOG LEN\r\n", ":2\r\n");
    struct slow_entry get = entry(h, 0), set = entry(h, 1);
    int len = snprintf(want, sizeof want,
                       "*1\r\n*6\r\n:1\r\n:%lld\r\n:%llu\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n$%zu\r\n%s\r\n$3\r\nbob\r\n",
                       (long long)get.wall_s, (unsigned long long)get.us, strlen(get.client), get.client);
    assert_in_range(len, 1, sizeof want - 1);
    client_talk(c, "SLOWLOG GET 1\r\n", want);
    len = snprintf(want, sizeof want,
                   "*6\r\n:0\r\n:%lld\r\n:%llu\r\n*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n$2\r\nEX\r\n$3\r\n100\r\n",
                   (long long)set.wall_s, (unsigned long long)set.us);
    assert_in_range(len, 1, sizeof want - 1);
    client_send_text(c, "SLOWLOG GET -1\r\n");
    client_expect(c, "*2\r\n");
    skip_to(c, "*6\r\n:0");
    client_expect(c, want);
    client_free(c);
}

static void phases_name_what_took_long(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 0);
    client_talk(c, "HELLO 3\r\n", "%");
    harness_settle(h);
    client_need(c, 1);
    client_consume(c, c->in_len);
    client_talk(c, "SET k v\r\n", "+OK\r\n");
    client_talk(c, "GET k\r\n", "$1\r\nv\r\n");
    struct slow_entry get = entry(h, 0), set = entry(h, 1);
    assert_int_equal(phases_longest(&set.phases), PHASE_SYNC);
    assert_int_equal(phases_longest(&get.phases), PHASE_ROUND);
    char want[400];
    snprintf(
        want, sizeof want,
        "*1\r\n%%15\r\n$2\r\nid\r\n:1\r\n$4\r\ntime\r\n:%lld\r\n$2\r\nus\r\n:%llu\r\n$5\r\nphase\r\n$5\r\nround\r\n"
        "$5\r\nqueue\r\n:0\r\n$6\r\nleader\r\n:0\r\n$7\r\nforward\r\n:0\r\n$4\r\nsync\r\n:0\r\n$11\r\nreplication\r\n"
        ":0\r\n$5\r\napply\r\n:0\r\n$5\r\nround\r\n:%llu\r\n$4\r\nread\r\n:0\r\n$7\r\ncommand\r\n*2\r\n$3\r\nGET\r\n",
        (long long)get.wall_s, (unsigned long long)get.us, (unsigned long long)get.phases.us[PHASE_ROUND]);
    client_talk(c, "SLOWLOG PHASES 1\r\n", want);
    client_free(c);
}

static void only_what_is_slow_is_noted(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 3600000000);
    client_talk(c, "SET k v\r\nSLOWLOG LEN\r\n", "+OK\r\n:0\r\n");
    client_talk(c, "CONFIG SET slowlog-log-slower-than 0\r\n", "+OK\r\n");
    client_talk(c, "SET k v\r\nSLOWLOG LEN\r\n", "+OK\r\n:1\r\n");
    client_talk(c, "CONFIG SET slowlog-log-slower-than -1\r\n", "+OK\r\n");
    client_talk(c, "SET k v\r\nSLOWLOG LEN\r\n", "+OK\r\n:1\r\n");
    client_talk(c, "CONFIG GET slowlog-log-slower-than\r\n", "*2\r\n$23\r\nslowlog-log-slower-than\r\n$2\r\n-1\r\n");
    client_talk(c, "CONFIG SET slowlog-max-len 0\r\nSLOWLOG LEN\r\n", "+OK\r\n:0\r\n");
    client_talk(c, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2\r\n", "+OK\r\n");
    client_talk(c, "SET k v\r\nSET k v\r\nSET k v\r\nSLOWLOG LEN\r\n", "+OK\r\n+OK\r\n+OK\r\n:2\r\n");
    client_talk(c, "SLOWLOG RESET\r\nSLOWLOG LEN\r\nSLOWLOG GET\r\n", "+OK\r\n:0\r\n*0\r\n");
    client_talk(c, "CONFIG SET slowlog-log-slower-than -2\r\n", "-ERR CONFIG SET failed");
    client_free(c);
}

/* Pipelines, a refusal between them, commands that wait, transactions: each has its own words, and no other's. */
static void each_has_its_own_words(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 0), *other = client_new(h);
    localnode_knobs(h->node)->hold_writes = true;
    client_send_text(c, "SET a 1\r\nSET b 2\r\nGET a\r\nSET c\r\nSET c 3\r\n");
    harness_settle(h);
    localnode_knobs(h->node)->hold_writes = false;
    client_expect(c, "+OK\r\n+OK\r\n$1\r\n1\r\n-ERR wrong number of arguments for 'set' command\r\n+OK\r\n");
    client_send_text(c, "BLPOP l 0\r\n");
    harness_settle(h);
    client_talk(other, "LPUSH l x\r\n", ":1\r\n");
    client_expect(c, "*2\r\n$1\r\nl\r\n$1\r\nx\r\n");
    client_talk(c, "WATCH a\r\nMULTI\r\nSET d 4\r\nEXEC\r\n", "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    static const char *const want[] = {
        "*1\r\n$4\r\nEXEC\r\n",
        "*2\r\n$5\r\nWATCH\r\n$1\r\na\r\n",
        "*3\r\n$5\r\nLPUSH\r\n$1\r\nl\r\n$1\r\nx\r\n",
        "*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$1\r\n3\r\n",
        "*2\r\n$3\r\nGET\r\n$1\r\na\r\n",
        "*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n",
        "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n",
    };
    assert_int_equal(server_slow(h->server)->n, sizeof want / sizeof *want);
    for (size_t i = 0; i < sizeof want / sizeof *want; i++)
        expect_words(slow_entry_args(slow_at(server_slow(h->server), i)), want[i]);
    client_free(other);
    client_free(c);
}

static void spikes_are_told(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 10000);
    struct slow *s = server_slow(h->server);
    client_talk(c, "LATENCY LATEST\r\nLATENCY HISTORY sync\r\nLATENCY RESET\r\n", "*0\r\n*0\r\n:0\r\n");
    note_some(s, 200000, "");
    char want[128];
    unsigned wall_s = latency_at(&s->latency.events[PHASE_SYNC], 0)->wall_s;
    snprintf(want, sizeof want, "*2\r\n*4\r\n$4\r\nsync\r\n:%u\r\n:150\r\n:150\r\n*4\r\n$7\r\ncommand\r\n:", wall_s);
    client_talk(c, "LATENCY LATEST\r\n", want);
    client_need(c, 1);
    client_consume(c, c->in_len);
    snprintf(want, sizeof want, "*1\r\n*2\r\n:%u\r\n:150\r\n", wall_s);
    client_talk(c, "LATENCY HISTORY sync\r\n", want);
    client_send_text(c, "LATENCY DOCTOR\r\nPING\r\n");
    skip_to(c, "sync: 1 spike (average 150 ms, worst 150 ms");
    skip_to(c, "+PONG\r\n");
    client_consume(c, 7);
    client_talk(c, "LATENCY RESET sync nosuch\r\nLATENCY RESET\r\n", ":1\r\n:1\r\n");
    client_free(c);
}

static void histograms_by_command_and_family(void **state)
{
    struct harness *h = *state;
    struct client *c = start_one(h, 10000);
    client_talk(c, "CONFIG RESETSTAT\r\nLATENCY HISTOGRAM\r\n", "+OK\r\n*0\r\n");
    client_talk(c, "SET k v\r\nLPUSH l 1\r\n", "+OK\r\n:1\r\n");
    struct histogram sum;
    const struct bytes string = bytes_at("STRING", 6);
    assert_string_equal(commands_family(&string, &sum), "string");
    assert_int_equal(sum.n, 1);
    client_talk(c, "LATENCY HISTOGRAM set nosuch @nosuch\r\n",
                "*2\r\n$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:1\r\n$14\r\nhistogram_usec\r\n*2\r\n:");
    client_need(c, 1);
    client_consume(c, c->in_len);
    client_talk(c, "LATENCY HISTOGRAM @LIST @list nothing @\r\n", "*2\r\n$5\r\n@list\r\n*4\r\n$5\r\ncalls\r\n:1\r\n");
    client_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_come_back_in_order),
        cmocka_unit_test(long_words_are_shortened),
        cmocka_unit_test(words_are_never_another_requests),
        cmocka_unit_test(the_newest_entries_are_kept),
        cmocka_unit_test(spikes_of_one_second_are_one),
        cmocka_unit_test_setup_teardown(get_tells_what_was_asked, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(phases_name_what_took_long, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(only_what_is_slow_is_noted, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(each_has_its_own_words, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(spikes_are_told, harness_setup, harness_teardown),
        cmocka_unit_test_setup_teardown(histograms_by_command_and_family, harness_setup, harness_teardown),
    };
    commands_init();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
