/* test_node_slow.c - what is kept of slow requests: their arguments, their phases, and spikes. SLOWLOG and LATENCY are
 * tested in tests/transcripts/connections/slowlog.txt. */
#include "tests/support/seed.h"
#include "node/server/dispatch/table.h"
#include "node/server/conn/slow.h"
#include "node/server/commands/commands.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* ---- Words ---- */

static void expect_words(const struct bytes *args, size_t n, const char *want)
{
    struct buf note = {0}, out = {0};
    slow_args_append(&note, args, n);
    slow_args_write(&out, buf_bytes(&note));
    assert_int_equal(out.len, strlen(want));
    assert_memory_equal(out.text, want, out.len);
    buf_release(&note);
    buf_release(&out);
}

TEST(short_words_are_kept)
{
    expect_words((struct bytes[]){bytes_of_text("get"), bytes_of_text("")}, 2, "*2\r\n$3\r\nget\r\n$0\r\n\r\n");
}

TEST(long_words_are_shortened)
{
    char many[SLOW_ARG_BYTES_MAX + 10], want[512];
    struct bytes args[SLOW_ARGS_MAX + 5];
    memset(many, 'x', sizeof many);
    const struct bytes longer[] = {bytes_of_text("del"), bytes_at(many, SLOW_ARG_BYTES_MAX),
                                   bytes_at(many, sizeof many)};
    snprintf(want, sizeof want, "*3\r\n$3\r\ndel\r\n$%d\r\n%.*s\r\n$%d\r\n%.*s... (10 more bytes)\r\n",
             SLOW_ARG_BYTES_MAX, SLOW_ARG_BYTES_MAX, many, SLOW_ARG_BYTES_MAX + 19, SLOW_ARG_BYTES_MAX, many);
    expect_words(longer, 3, want);
    for (size_t i = 0; i < SLOW_ARGS_MAX + 5; i++)
        args[i] = bytes_at("k", 1);
    size_t len = (size_t)snprintf(want, sizeof want, "*%d\r\n", SLOW_ARGS_MAX);
    for (size_t i = 0; i < SLOW_ARGS_MAX - 1; i++)
        len += (size_t)snprintf(want + len, sizeof want - len, "$1\r\nk\r\n");
    snprintf(want + len, sizeof want - len, "$1\r\nk\r\n");
    expect_words(args, SLOW_ARGS_MAX, want);
    snprintf(want + len, sizeof want - len, "$22\r\n... (6 more arguments)\r\n");
    expect_words(args, SLOW_ARGS_MAX + 5, want);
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

TEST(the_newest_entries_are_kept)
{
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

TEST(spikes_of_one_second_are_one)
{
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

int main(void)
{
    commands_init();
    return unit_run(NULL, NULL);
}
