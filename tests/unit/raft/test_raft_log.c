/* test_raft_log.c - the log against a model: append, replace, read, cut, reset, reopen; spares; failures. */
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include "raft/log/log_internal.h"
#include "tests/support/logmodel.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEGMENT (16u << 10)

static uint64_t seed;

static int setup(void **state)
{
    struct logmodel *m = calloc(1, sizeof *m);
    logmodel_init(m, seed, SEGMENT, 2, 4096);
    *state = m;
    return m == NULL ? -1 : 0;
}

static int teardown(void **state)
{
    struct logmodel *m = *state;
    logmodel_release(m);
    free(m);
    return 0;
}

static size_t count_names(struct fakedisk *d, const char *prefix);

/* ---- Plain behaviour ---- */

TEST(new_directory)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_term(m->l), 0);
    assert_int_equal(log_start(m->l), 1);
    assert_int_equal(logmodel_meet(m), 0);
    assert_int_equal(log_first(m->l), 1);
    assert_int_equal(log_last(m->l), 0);
    assert_int_equal(log_durable(m->l), 0);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_term(m->l), 0); /* Nothing was stored but the start. */
    assert_int_equal(log_start(m->l), 2);
    assert_int_equal(logmodel_vote(m, 1, 3), 0);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_term(m->l), 1);
}

/* However often it is tried, it stays the same start until others know of it. */
TEST(a_start_that_met_nobody_is_begun_again)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(logmodel_meet(m), 0);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    uint16_t lot = log_lot(m->l);
    assert_int_not_equal(lot, 0);
    for (int k = 0; k < 3; k++) {
        assert_int_equal(log_start(m->l), 2);
        assert_int_equal(log_lot(m->l), lot);
        logmodel_close(m);
        assert_int_equal(logmodel_open(m), 0);
    }
    assert_int_equal(logmodel_meet(m), 0);
    assert_int_equal(logmodel_meet(m), 0);
    logmodel_crash(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_start(m->l), 3);
    logmodel_close(m);
    m->options.past_start = m->start = 7; /* The state knows of a later one. */
    m->met = m->met_tried = true;
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_start(m->l), 8);
}

/* What comes while a write is under way makes one group, with one sync and one report. */
TEST(appends_share_a_sync)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    fakedisk_run_all(m->d);
    for (int i = 0; i < 50; i++)
        logmodel_append(m, 2);
    assert_int_equal(log_last(m->l), 100);
    assert_int_equal(log_durable(m->l), 0);
    fakedisk_run_all(m->d);
    assert_int_equal(log_durable(m->l), 100);
    assert_true(log_sync_count(m->l) <= 6); /* One for the first, the rest by what fits a segment. */
    assert_int_equal(m->reports, log_sync_count(m->l));
    logmodel_check(m);
}

/* A truncation while the write is under way: only what is still in the log is reported. */
TEST(truncated_under_way)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_append(m, 10);
    assert_true(fakedisk_work_one(m->d, IO_LANE_LOG));
    logmodel_replace(m, 6, 3);
    fakedisk_deliver(m->d);
    assert_int_equal(log_durable(m->l), 5);
    assert_true(fakedisk_work_one(m->d, IO_LANE_LOG));
    logmodel_replace(m, 6, 1);
    fakedisk_deliver(m->d);
    assert_int_equal(m->reports, 1); /* Nothing of that group is left. */
    fakedisk_run_all(m->d);
    assert_int_equal(log_durable(m->l), 6);
    logmodel_check(m);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_last(m->l), 6);
}

TEST(reset_while_writing)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_append(m, 10);
    logmodel_reset(m, 50);
    assert_int_equal(log_first(m->l), 51);
    assert_int_equal(log_last(m->l), 50);
    logmodel_append(m, 3);
    fakedisk_run_one(m->d, IO_LANE_LOG);
    assert_int_equal(m->reports, 0);
    fakedisk_run_one(m->d, IO_LANE_LOG);
    assert_int_equal(m->reports, 1); /* The reset by itself, */
    assert_int_equal(log_durable(m->l), 50);
    fakedisk_run_all(m->d); /* then the rest. */
    assert_int_equal(log_durable(m->l), 53);
    assert_int_equal(count_names(m->d, "log-"), 1);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_first(m->l), 51);
    assert_int_equal(log_last(m->l), 53);
}

/* A second reset before the first one is reported: only the second counts. */
TEST(reset_twice)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_append(m, 10);
    fakedisk_run_all(m->d);
    logmodel_reset(m, 40);
    assert_true(fakedisk_work_one(m->d, IO_LANE_LOG));
    logmodel_reset(m, 60);
    unsigned reports = m->reports;
    fakedisk_deliver(m->d);
    assert_int_equal(m->reports, reports);
    fakedisk_run_all(m->d);
    assert_int_equal(log_durable(m->l), 60);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_first(m->l), 61);
    assert_int_equal(count_names(m->d, "log-"), 1);
}

/* Only what is durable and applied leaves memory, and it can still be read. */
/* The files are still those from before the reset, and say nothing of the log that it begins: here an empty one, for
 * which no spare was ready, is followed by another. */
TEST(cut_while_resetting)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_reset(m, 40);
    while (log_durable(m->l) != 40)
        assert_true(fakedisk_run_one(m->d, IO_LANE_LOG));
    fakedisk_run_all(m->d);
    logmodel_append(m, 3);
    fakedisk_run_all(m->d);
    assert_int_equal(count_names(m->d, "log-"), 2);
    logmodel_reset(m, 60);
    logmodel_cut(m, 50);
    assert_int_equal(log_first(m->l), 61);
    fakedisk_run_all(m->d);
    assert_int_equal(log_durable(m->l), 60);
    logmodel_check(m);
}

TEST(memory_is_bounded)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    for (int i = 0; i < 30; i++)
        logmodel_append(m, 10);
    assert_non_null(log_get(m->l, 1));
    fakedisk_run_all(m->d);
    assert_non_null(log_get(m->l, 1)); /* Not applied yet. */
    logmodel_apply(m, 200);
    assert_null(log_get(m->l, 200));
    assert_non_null(log_get(m->l, 201));
    logmodel_apply(m, 300);
    assert_null(log_get(m->l, 201));
    assert_non_null(log_get(m->l, 300));
    logmodel_check(m);
}

/* ---- Spares ---- */

struct counting {
    const char *prefix;
    size_t n;
};

static void count_name(void *ctx, const char *name)
{
    struct counting *c = ctx;
    c->n += strncmp(name, c->prefix, strlen(c->prefix)) == 0;
}

static size_t count_names(struct fakedisk *d, const char *prefix)
{
    struct counting c = {prefix, 0};
    fakedisk_names(d, count_name, &c);
    return c.n;
}

/* In the long run files go round: no more of them than are needed. */
TEST(files_are_recycled)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    for (int i = 0; i < 600; i++) {
        logmodel_append(m, 5);
        fakedisk_run_all(m->d);
        logmodel_apply(m, log_last(m->l));
        logmodel_cut(m, log_last(m->l) > 50 ? log_last(m->l) - 50 : 0);
        fakedisk_run_all(m->d);
        assert_true(count_names(m->d, "log-") <= 6);
        assert_int_equal(count_names(m->d, "spare-"), 2);
    }
    logmodel_check(m);
    assert_true(log_first(m->l) > 2500);
    assert_true(log_disk_bytes(m->l) < 8 * SEGMENT);
}

static uint64_t free_gib;

static int tell_free_gib(struct io *io, uint64_t *ret)
{
    (void)io;
    *ret = free_gib << 30;
    return 0;
}

/* A segment that was made for a large entry cannot be recycled. */
static size_t count_recyclable(const struct log *l)
{
    size_t n = 0;
    for (size_t i = 0; i < l->segments.n; i++)
        n += l->segments.list[i].prepared;
    return n;
}

static void recycle_many(struct logmodel *m)
{
    static struct io_ops ops;
    ops = *fakedisk_io(m->d)->ops;
    ops.space = tell_free_gib;
    fakedisk_io(m->d)->ops = &ops;
    free_gib = 100;
    assert_int_equal(logmodel_open(m), 0);
    while (count_recyclable(m->l) < 20) {
        logmodel_append(m, 5);
        fakedisk_run_all(m->d);
        assert_true(log_has_reserve(m->l));
    }
    logmodel_apply(m, log_last(m->l));
    logmodel_cut(m, log_last(m->l));
    fakedisk_run_all(m->d);
    assert_int_equal(count_names(m->d, "spare-"), 16);
}

static void poll_for(struct logmodel *m, uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        fakedisk_advance(m->d, 100);
        log_poll(m->l);
        fakedisk_run_all(m->d);
    }
}

TEST(recycled_files_are_deleted_when_the_log_does_not_need_them)
{
    struct logmodel *m = *state;
    recycle_many(m);
    poll_for(m, SPARES_UNUSED_MS - 1000);
    assert_int_equal(count_names(m->d, "spare-"), 16);
    poll_for(m, 5000);
    assert_int_equal(count_names(m->d, "spare-"), 3);
    assert_true(log_has_reserve(m->l));
    logmodel_check(m);
}

TEST(more_are_recycled_while_there_is_room)
{
    struct logmodel *m = *state;
    recycle_many(m);
    free_gib = 1;
    for (int i = 0; i < 20; i++) {
        fakedisk_advance(m->d, 100);
        assert_true(log_has_reserve(m->l));
        fakedisk_run_all(m->d);
    }
    assert_int_equal(count_names(m->d, "spare-"), 2);
    logmodel_check(m);
}

struct taking {
    struct fakedisk *d;
    char names[8][64];
    size_t n;
};

static void note_spare(void *ctx, const char *name)
{
    struct taking *t = ctx;
    if (strncmp(name, "spare-", 6) == 0 && t->n < 8)
        snprintf(t->names[t->n++], sizeof t->names[0], "%s", name);
}

static void take_spares_away(struct fakedisk *d)
{
    struct taking t = {.d = d};
    fakedisk_names(d, note_spare, &t);
    assert_true(t.n > 0);
    for (size_t i = 0; i < t.n; i++)
        fakedisk_remove(d, t.names[i]);
}

/* Spares that somebody has deleted are missed, not mourned. */
TEST(spares_taken_away)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    for (int i = 0; i < 100; i++) {
        fakedisk_run_all(m->d);
        if (i % 10 == 0)
            take_spares_away(m->d);
        logmodel_append(m, 20);
    }
    fakedisk_run_all(m->d);
    assert_int_equal(m->failures, 0);
    assert_int_equal(log_durable(m->l), log_last(m->l));
    assert_true(log_has_reserve(m->l));
    logmodel_check(m);
    logmodel_kill(m);
    assert_int_equal(logmodel_open(m), 0);
}

/* What did not fit is written again. */
static void poll_log(struct logmodel *m)
{
    fakedisk_advance(m->d, 1001);
    log_poll(m->l);
    fakedisk_run_all(m->d);
}

/* A full disk: said at once, lived with as long as it goes, and over when there is room again. */
TEST(full_disk)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    fakedisk_run_all(m->d);
    assert_true(log_has_reserve(m->l));
    logmodel_append(m, 20); /* Moves to one spare; ... */
    fakedisk_room(m->d, 3 * SEGMENT);
    fakedisk_run_all(m->d);
    assert_false(log_has_reserve(m->l)); /* ... another one cannot be made. */
    assert_int_equal(m->failures, 0);
    for (int i = 0; i < 10; i++)
        logmodel_append(m, 5); /* Into the reserve. */
    fakedisk_run_all(m->d);
    assert_int_equal(m->failures, 0);
    assert_int_equal(log_durable(m->l), log_last(m->l));
    fakedisk_room(m->d, UINT64_MAX);
    fakedisk_advance(m->d, 1001);
    log_has_reserve(m->l); /* Asking tries again. */
    fakedisk_run_all(m->d);
    assert_true(log_has_reserve(m->l));
    fakedisk_room(m->d, 0);
    for (int i = 0; i < 300; i++)
        logmodel_append(m, 10);
    fakedisk_run_all(m->d);
    assert_int_equal(m->failures, 0); /* It waits. */
    assert_true(log_durable(m->l) < log_last(m->l));
    poll_log(m);
    assert_true(log_durable(m->l) < log_last(m->l));
    fakedisk_room(m->d, UINT64_MAX);
    poll_log(m);
    assert_int_equal(log_durable(m->l), log_last(m->l));
    fakedisk_room(m->d, 0);
    for (int i = 0; i < 300; i++)
        logmodel_append(m, 10);
    fakedisk_run_all(m->d);
    logmodel_kill(m);
    fakedisk_room(m->d, UINT64_MAX);
    assert_int_equal(logmodel_open(m), 0); /* Everything promised is there. */
}

/* A spare goes for what others have to write, never the last, and comes back when there is room. */
TEST(makes_room)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    fakedisk_run_all(m->d);
    struct taking before = {.d = m->d}, after = before;
    fakedisk_names(m->d, note_spare, &before);
    assert_true(before.n > 1);
    for (size_t i = 0; i < before.n; i++) {
        assert_int_equal(log_make_room(m->l), i + 1 < before.n);
        fakedisk_run_all(m->d);
    }
    fakedisk_names(m->d, note_spare, &after);
    assert_int_equal(after.n, 1);
    assert_true(log_has_reserve(m->l)); /* This disk has no end: they are made again. */
    fakedisk_run_all(m->d);
    after.n = 0;
    fakedisk_names(m->d, note_spare, &after);
    assert_int_equal(after.n, before.n);
}

/* ---- Failing calls ---- */

/* Whatever call of a write fails: said once, nothing is written or reported after that, and what was promised is there
 * after a restart. */
static void one_failing_call(uint64_t call, enum fakedisk_fault fault, bool *ret_more)
{
    struct logmodel *m = calloc(1, sizeof *m);
    logmodel_init(m, seed, SEGMENT, 0, 0);
    assert_int_equal(logmodel_open(m), 0);
    uint64_t fail_at = fakedisk_calls(m->d) + call;
    fakedisk_fail_at(m->d, fail_at, fault);
    for (int i = 0; i < 40; i++) {
        logmodel_append(m, 4);
        fakedisk_run_one(m->d, IO_LANE_LOG);
    }
    fakedisk_run_all(m->d);
    *ret_more = fakedisk_calls(m->d) > fail_at;
    if (fault == FAKEDISK_FULL)
        poll_log(m);
    if (m->failures > 0) {
        assert_int_equal(fault, FAKEDISK_ERROR);
        uint64_t calls = fakedisk_calls(m->d);
        unsigned reports = m->reports;
        assert_int_equal(m->failures, 1);
        logmodel_append(m, 4);
        assert_int_equal(logmodel_vote(m, 9, 9), LOG_EIO);
        fakedisk_run_all(m->d);
        assert_int_equal(m->failures, 1);
        assert_int_equal(m->reports, reports);
        assert_int_equal(fakedisk_calls(m->d), calls);
    } else {
        assert_int_equal(m->state.promised, m->state.last); /* Reserving space may fail. */
    }
    logmodel_crash(m);
    assert_int_equal(logmodel_open(m), 0);
    logmodel_release(m);
    free(m);
}

TEST_WITH(failing_calls, NULL, NULL)
{
    bool more = true;
    for (uint64_t call = 0; more; call++)
        one_failing_call(call, FAKEDISK_ERROR, &more);
    more = true;
    for (uint64_t call = 0; more; call++)
        one_failing_call(call, FAKEDISK_FULL, &more);
}

TEST(failing_vote)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    fakedisk_run_all(m->d);
    assert_int_equal(logmodel_vote(m, 5, 2), 0);
    fakedisk_fail_at(m->d, fakedisk_calls(m->d) + 1, FAKEDISK_ERROR); /* The first of two syncs. */
    assert_int_equal(logmodel_vote(m, 6, 1), LOG_EIO);
    uint64_t calls = fakedisk_calls(m->d);
    logmodel_append(m, 3); /* The node must stop; until it does, nothing is written. */
    fakedisk_run_all(m->d);
    assert_int_equal(fakedisk_calls(m->d), calls);
    logmodel_crash(m);
    assert_int_equal(logmodel_open(m), 0);
    assert_int_equal(log_term(m->l), 5);
}

/* ---- At random ---- */

static void random_life(uint64_t s, unsigned spares, size_t memory_bytes)
{
    struct logmodel *m = calloc(1, sizeof *m);
    logmodel_init(m, s, SEGMENT, spares, memory_bytes);
    assert_int_equal(logmodel_open(m), 0);
    for (int i = 0; i < 1500; i++) {
        logmodel_act(m);
        assert_int_equal(m->failures, 0);
        if (logmodel_roll(m, 100) == 0)
            logmodel_check(m);
        if (logmodel_roll(m, 150) == 0) {
            logmodel_close(m);
            assert_int_equal(m->state.promised, m->state.last);
            uint64_t last = m->state.last;
            assert_int_equal(logmodel_open(m), 0);
            assert_int_equal(log_last(m->l), last);
        }
    }
    logmodel_release(m);
    free(m);
}

TEST_WITH(random_lives, NULL, NULL)
{
    for (uint64_t i = 0; i < 20; i++)
        random_life(seed + i, (unsigned)(i % 3), i % 2 == 0 ? 0 : 8192);
}

TEST(the_checker_names_the_violated_invariant)
{
    struct logmodel *m = *state;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_append(m, 300);
    logmodel_replace(m, 290, 5);
    logmodel_close(m);
    assert_int_equal(logmodel_open(m), 0);
    logmodel_append(m, 2);
    struct log *l = m->l;
    struct segments_point *points = l->segments.points + l->segments.points_head;
    const struct {
        uint64_t *field, value;
        const char *violated;
    } cases[] = {
        {&l->terms.runs[1].term, UINT64_MAX, "log: terms grow with the index"},
        {&l->terms.runs[l->terms.n - 1].term, UINT64_MAX, "log: a cached entry has the term of its index"},
        {&l->cache.next, log_last(l), "log: the cache is a suffix of the log"},
        {&l->cache.first, log_last(l), "log: every entry is durable or cached"},
        {&l->next_write, l->durable, "log: durable < next write <= last + 1"},
        {&l->segments.list[1].number, 0, "log: segments are numbered without gaps"},
        {&points[0].offset, UINT64_MAX, "log: a file position belongs to a durable entry"},
        {&points[0].index, points[1].index, "log: file positions grow with the index"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        assert_null(log_check_invariants(l));
        uint64_t saved = *cases[i].field;
        *cases[i].field = cases[i].value;
        const char *violated = log_check_invariants(l);
        *cases[i].field = saved;
        assert_non_null(violated);
        assert_string_equal(violated, cases[i].violated);
    }
}

TEST(looking_at_a_log_without_a_node_id_names_the_cause)
{
    struct logmodel *m = *state;
    char error[256];
    struct log_options whose;
    struct log *l;
    m->options.node_id = 0;
    assert_int_equal(logmodel_open(m), 0);
    logmodel_close(m);
    assert_int_equal(log_look(fakedisk_io(m->d), error, &whose, &l), LOG_ECORRUPT);
    assert_non_null(strstr(error, "node ID"));
}

int main(void)
{
    seed = logmodel_seed();
    return unit_run(setup, teardown);
}
