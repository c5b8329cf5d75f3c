/* test_store_limit.c - limits let as much through as they say, never more, and forget by themselves. */
#include "tests/support/store_coord.h"
#include "store/ops/limit.h"
#include "tests/support/unit.h"

struct take {
    const char *key;
    enum limit_algo algo;
    int64_t rate, per, burst, cost, reserve;
};

static struct coord_command take_command(const struct take *t)
{
    return (struct coord_command){
        .op = OP_LIMIT,
        .n_nums = t->reserve != 0 ? 6 : 5,
        .nums = {t->algo, t->rate, t->per, t->burst > 0 ? t->burst : t->rate, t->cost, t->reserve},
        .args = {text(t->key)},
        .n_args = 1};
}

static const char *take(struct coord *f, const struct take *t)
{
    const struct coord_command c = take_command(t);
    return coord_run(f, &c);
}

#define TAKE(f, ...) take(f, &(const struct take){__VA_ARGS__})

static const char *ask_key(struct coord *f, enum command_op op, const char *key)
{
    return coord_read(f, &(const struct coord_command){op, .args = {text(key)}, .n_args = 1});
}

TEST(gcra_lets_a_burst_through_and_then_the_rate)
{
    struct coord *f = *state;
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 1), "[1 2 0 100]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 2), "[1 0 0 300]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 1), "[0 0 100 300]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 2), "[0 0 200 300]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 0), "[1 0 0 300]"); /* Asks only. */
    f->clock_ms += 99;
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 1), "[0 0 1 201]");
    f->clock_ms += 1;
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 1), "[1 0 0 300]");
    coord_reopen(f);
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 3, 1), "[0 0 100 300]");
}

TEST(rates_that_do_not_divide_are_not_exceeded)
{
    struct coord *f = *state;
    int allowed = 0;
    for (int ms = 0; ms < 3000; ms++, f->clock_ms++)
        allowed += TAKE(f, "l", LIMIT_GCRA, 7, 1000, 1, 1)[1] == '1';
    assert_int_equal(allowed, 21);
}

TEST(a_window_counts_what_is_in_it)
{
    struct coord *f = *state;
    f->clock_ms = 1000000 / 32 * 32; /* Where a piece begins. */
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 2), "[1 1 0 32]");
    f->clock_ms += 10;
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 1), "[1 0 0 32]");
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 1), "[0 0 22 32]");
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 3), "[0 0 32 32]");
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 0), "[1 0 0 32]");
    f->clock_ms += 21;
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 1), "[0 0 1 11]");
    f->clock_ms += 1;
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 2), "[1 0 0 32]");
}

/* Against a list of all calls: never more than the rate in any stretch, and no more than one piece too careful. */
TEST(windows_are_never_exceeded)
{
    struct coord *f = *state;
    struct chance chance = {fixture_seed()};
    for (int round = 0; round < 20; round++) {
        uint64_t log[600];
        size_t n = 0;
        const int64_t per = 1 + (int64_t)chance_below(&chance, 2000), rate = 1 + (int64_t)chance_below(&chance, 20);
        const int64_t piece = (per + LIMIT_WINDOW_PIECES - 1) / LIMIT_WINDOW_PIECES;
        char key[16];
        snprintf(key, sizeof key, "w%d", round);
        for (int i = 0; i < 400; i++) {
            int64_t exact = 0, careful = 0;
            f->clock_ms += chance_below(&chance, (uint64_t)(per / rate + 2));
            for (size_t j = 0; j < n; j++) {
                exact += (int64_t)(f->clock_ms - log[j]) < per;
                careful += (int64_t)(f->clock_ms - log[j]) < per + piece;
            }
            bool allowed = TAKE(f, key, LIMIT_WINDOW, rate, per, 0, 1)[1] == '1';
            assert_true(!allowed || exact < rate);
            assert_true(allowed || careful >= rate);
            if (allowed)
                log[n++] = f->clock_ms;
        }
    }
}

TEST(other_pieces_take_over_what_was_counted)
{
    struct coord *f = *state;
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 5, 10, 0, 4), "[1 1 0 10]");
    f->clock_ms += 5;
    assert_int_equal(strncmp(TAKE(f, "w", LIMIT_WINDOW, 5, 1000000, 0, 2), "[0 1 ", 5), 0);
    assert_int_equal(strncmp(TAKE(f, "w", LIMIT_WINDOW, 5, 1000000, 0, 1), "[1 0 0 ", 7), 0);
    assert_int_equal(strncmp(TAKE(f, "w", LIMIT_WINDOW, 3, 1000000, 0, 1), "[0 0 ", 5), 0); /* A lower rate at once. */
    f->clock_ms += 11;
    assert_int_equal(strncmp(TAKE(f, "w", LIMIT_WINDOW, 5, 1000000, 0, 1), "[0 0 ", 5), 0);
}

TEST(reservations_wait_for_level_6)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_FIFTH);
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 1, 1, 1000), "[1 0 0 100]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 1, 1, 1000), "[0 0 100 100]");
    coord_raise_level(f, LEVEL_SIXTH);
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 1, 1, 99), "[0 0 100 100]");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 10, 1000, 1, 1, 100), "[1 0 100 200]");
}

TEST(no_call_overtakes_a_reservation)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_SIXTH);
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 2), "[1 1 0 32]");
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 2, 100), "[1 1 32 64]");
    coord_reopen(f);
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 1), "[0 0 32 64]"); /* It would fit now. */
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 0), "[1 0 0 64]");
    assert_string_equal(TAKE(f, "w", LIMIT_WINDOW, 3, 32, 0, 1, 100), "[1 0 32 64]");
    coord_pass(f, 63);
    assert_string_equal(ask_key(f, OP_EXISTS, "w"), "1");
    coord_pass(f, 1);
    assert_string_equal(ask_key(f, OP_EXISTS, "w"), "0");
}

#define MODEL_CALLS 300

/* The exact model: all calls that were allowed, in the order of their arrival. */
struct model {
    struct {
        int64_t slot_ms, cost;
        int64_t kept_until_ms; /* A call with a shorter `per` makes the limit forget earlier calls. */
    } calls[MODEL_CALLS];
    size_t n;
    int64_t paid_ns;
};

struct verdict {
    int64_t is_allowed, left, wait_ms, reset_ms;
};

static struct verdict take_verdict(struct coord *f, const struct take *t)
{
    char *at = strchr(take(f, t), '[');
    int64_t n[4];
    assert_non_null(at);
    for (size_t i = 0; i < 4; i++)
        n[i] = strtoll(at + 1, &at, 10);
    return (struct verdict){n[0], n[1], n[2], n[3]};
}

/* With slack_ms, the window is longer by that much, and forgets nothing. */
static bool model_fits(const struct model *m, const struct take *t, int64_t at_ms, int64_t slack_ms)
{
    int64_t used = t->cost, each_ns = (t->per * 1000000 + t->rate - 1) / t->rate;
    if (t->algo == LIMIT_GCRA)
        return m->paid_ns + (t->cost - t->burst) * each_ns <= at_ms * 1000000;
    for (size_t i = 0; i < m->n; i++)
        if (at_ms - m->calls[i].slot_ms < t->per + slack_ms && (slack_ms > 0 || at_ms < m->calls[i].kept_until_ms))
            used += m->calls[i].cost;
    return used <= t->rate;
}

static void model_count(struct model *m, const struct take *t, int64_t slot_ms)
{
    int64_t from_ns = m->paid_ns > slot_ms * 1000000 ? m->paid_ns : slot_ms * 1000000;
    m->paid_ns = from_ns + t->cost * ((t->per * 1000000 + t->rate - 1) / t->rate);
    m->calls[m->n].slot_ms = slot_ms;
    m->calls[m->n++].cost = t->cost;
    for (size_t i = 0; i < m->n; i++) {
        bool is_kept = i + 1 == m->n || (slot_ms < m->calls[i].kept_until_ms && slot_ms - m->calls[i].slot_ms < t->per);
        m->calls[i].kept_until_ms = is_kept ? slot_ms + t->per : 0;
    }
}

static int64_t draw(struct chance *chance, int64_t least, int64_t most)
{
    return least + (int64_t)chance_below(chance, (uint64_t)(most - least + 1));
}

static void check_against_model(struct coord *f, struct chance *chance, struct take t, bool changes_per)
{
    struct model m = {0};
    for (int i = 0; i < MODEL_CALLS; i++) {
        if (i == 0 || draw(chance, 0, 20) == 0) {
            t.rate = draw(chance, 1, 20);
            t.burst = t.algo == LIMIT_GCRA ? draw(chance, 1, 8) : t.rate;
            t.per = i == 0 || changes_per ? draw(chance, 1, draw(chance, 0, 1) ? 40 : 3000) : t.per;
        }
        t.cost = draw(chance, 0, 2) > 0 ? 1 : draw(chance, 1, t.burst);
        t.reserve = draw(chance, 0, 2) > 0 ? draw(chance, 1, 3 * t.per) : 0;
        f->clock_ms += (uint64_t)draw(chance, 0, 2 * t.per / t.rate + 1);
        struct verdict v = take_verdict(f, &t);
        int64_t now_ms = (int64_t)f->clock_ms, slot_ms = now_ms + v.wait_ms;
        int64_t last_ms = m.n > 0 ? m.calls[m.n - 1].slot_ms : 0;
        assert_int_equal(v.is_allowed, v.wait_ms <= t.reserve);
        assert_true(slot_ms >= last_ms);
        assert_true(model_fits(&m, &t, slot_ms, 0));
        if (slot_ms > now_ms && slot_ms > last_ms && (t.algo == LIMIT_GCRA || !changes_per))
            assert_false(model_fits(&m, &t, slot_ms - 1, t.per / LIMIT_WINDOW_PIECES + 1)); /* No needless wait. */
        if (!v.is_allowed && last_ms > now_ms && draw(chance, 0, 9) == 0) {
            f->clock_ms = (uint64_t)slot_ms;
            t.reserve = 0;
            v = take_verdict(f, &t);
            assert_true(v.is_allowed); /* The time until a retry was right. */
        }
        if (v.is_allowed)
            model_count(&m, &t, slot_ms);
    }
}

TEST(slots_keep_the_arrival_order_and_the_rate)
{
    struct coord *f = *state;
    struct chance chance = {fixture_seed()};
    coord_raise_level(f, LEVEL_SIXTH);
    for (int round = 0; round < 60; round++) {
        char key[16];
        snprintf(key, sizeof key, "l%d", round);
        check_against_model(f, &chance, (struct take){key, round % 3 == 0 ? LIMIT_GCRA : LIMIT_WINDOW}, round % 2 == 0);
    }
}

TEST(the_longest_reservations_do_not_overflow)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_SIXTH);
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, 1000, 1, 1, -1), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, 1000, 1, 1, LIMIT_RESERVE_MS_MAX + 1), "!9");
    f->clock_ms = INT64_MAX / 4 / 1000000; /* The latest time that limits know. */
    int allowed = 0;
    for (int i = 0; i < 20; i++)
        allowed += TAKE(f, "l", LIMIT_GCRA, 1, LIMIT_PER_MS_MAX, 10, 10, LIMIT_RESERVE_MS_MAX)[1] == '1';
    assert_int_equal(allowed, 11);
}

TEST(a_limit_is_a_key_that_ends_by_itself)
{
    struct coord *f = *state;
    TAKE(f, "g", LIMIT_GCRA, 10, 1000, 0, 2);
    TAKE(f, "w", LIMIT_WINDOW, 10, 1000, 0, 2);
    assert_string_equal(ask_key(f, OP_TYPE, "g"), "+limit");
    assert_int_equal(strncmp(coord_get(f, "w"), "!1", 2), 0); /* WRONGTYPE */
    assert_string_equal(TAKE(f, "g", LIMIT_WINDOW, 10, 1000, 0, 2), "!90");
    assert_string_equal(TAKE(f, "w", LIMIT_GCRA, 10, 1000, 0, 2), "!90");
    coord_pass(f, 199);
    assert_string_equal(ask_key(f, OP_EXISTS, "g"), "1");
    coord_pass(f, 1);
    assert_string_equal(ask_key(f, OP_EXISTS, "g"), "0");
    coord_pass(f, 1000);
    assert_string_equal(ask_key(f, OP_EXISTS, "w"), "0");
    coord_run(f, &(const struct coord_command){OP_SET, .args = {text("s"), text("v")}, .n_args = 2});
    assert_string_equal(TAKE(f, "s", LIMIT_GCRA, 10, 1000, 0, 1), "!1");
    TAKE(f, "d", LIMIT_GCRA, 1, 1000, 0, 1);
    assert_string_equal(coord_run(f, &(const struct coord_command){OP_DEL, .args = {text("d")}, .n_args = 1}), "1");
    assert_string_equal(TAKE(f, "d", LIMIT_GCRA, 1, 1000, 0, 1), "[1 0 0 1000]");
}

TEST(once_takes_once)
{
    struct coord *f = *state;
    uint64_t id = coord_open(f, "a", 60000);
    const struct coord_command c = take_command(&(const struct take){"l", LIMIT_GCRA, 3, 3000, 0, 1});
    assert_string_equal(coord_once(f, id, 1, 0, &c), "[1 2 0 1000]");
    assert_string_equal(coord_once(f, id, 1, 0, &c), "[1 2 0 1000]");
    assert_string_equal(coord_once(f, id, 2, 0, &c), "[1 1 0 2000]");
}

TEST(what_no_encoder_writes_is_refused)
{
    struct coord *f = *state;
    assert_string_equal(TAKE(f, "l", 2, 1, 1000, 0, 1), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, LIMIT_RATE_MAX + 1, 1000, 1, 1), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, 0, 1, 1), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, LIMIT_PER_MS_MAX, LIMIT_RATE_MAX, 1), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, 1000, 1, 2), "!9");
    assert_string_equal(TAKE(f, "l", LIMIT_GCRA, 1, 1000, 1, -1), "!9");
    f->clock_ms = UINT64_MAX / 2; /* The end of time is not undefined behaviour. */
    assert_int_equal(strncmp(TAKE(f, "l", LIMIT_GCRA, 1, LIMIT_PER_MS_MAX, 1, 1), "[1 0 0 ", 7), 0);
    assert_int_equal(strncmp(TAKE(f, "w", LIMIT_WINDOW, 1, LIMIT_PER_MS_MAX, 1, 1), "[1 0 0 ", 7), 0);
}

int main(void)
{
    return unit_run(coord_setup, coord_teardown);
}
