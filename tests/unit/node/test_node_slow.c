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

TEST(words_come_back_in_order)
{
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

TEST(long_words_are_shortened)
{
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
TEST(words_are_never_another_requests)
{
    unsigned seed = (unsigned)fixture_seed();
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
