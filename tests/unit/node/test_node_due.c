/* test_node_due.c - SCHEDULE DUE succeeds once for each run of a crontab line, and once per period for callers that
 * poll, through a year of virtual time. The C library supplies the local times. HOLDFAST_SEED replays a run. */
#include "tests/support/job_words.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <time.h>

enum : int64_t { MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR, WEEK = 7 * DAY, YEAR = 365 * DAY };
constexpr int64_t NEW_YEAR_S = 1798761600; /* 2027-01-01 00:00 UTC */
constexpr int64_t EARLY_S = 30;
constexpr int64_t RUNS_MAX = 365; /* Periods of a few hours then cover the changes of one season. */
constexpr int64_t SPRING_S = NEW_YEAR_S + 63 * DAY;
constexpr int64_t AUTUMN_S = NEW_YEAR_S + 266 * DAY;

static const struct zone_rule {
    const char *rule;
    int64_t standard_s;
} zones[] = {
    {"GMT0BST,M3.5.0/1,M10.5.0", 0},
    {"CET-1CEST,M3.5.0,M10.5.0/3", HOUR},
    {"EST5EDT,M3.2.0,M11.1.0", -5 * HOUR},
    {"<-01>1<+00>,M3.5.0/0,M10.5.0/1", -HOUR},
    {"<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", 10 * HOUR + 30 * MINUTE},
    {"NZST-12NZDT,M9.5.0,M4.1.0/3", 12 * HOUR},
    {"<+0545>-5:45", 5 * HOUR + 45 * MINUTE},
};
static const int64_t periods[] = {10, MINUTE, 5 * MINUTE, HOUR, 3 * HOUR, 4 * HOUR, 12 * HOUR, WEEK};

static struct {
    struct coord *f;
    struct chance chance;
    int64_t real_ms;  /* The true Unix time. */
    int64_t error_ms; /* How far the cluster's time is ahead of it. */
    int name;
} world;

static int setup(void **state)
{
    job_words_setup(state);
    coord_raise_level(*state, LEVEL_SIXTH);
    world = (typeof(world)){.f = *state, .chance = {fixture_seed()}};
    return 0;
}

static int64_t below(int64_t n)
{
    return n > 0 ? (int64_t)chance_below(&world.chance, (uint64_t)n) : 0;
}

static void correct_time(int64_t error_ms)
{
    world.error_ms = error_ms;
    coord_run(world.f, &(struct coord_command){OP_JOBS_TIME, .n_nums = 2,
                                               .nums = {world.real_ms + error_ms - (int64_t)world.f->clock_ms}});
}

/* The replicated clock does not move, as in an outage of all nodes. */
static void jump_to(int64_t real_ms)
{
    world.real_ms = real_ms;
    correct_time(world.error_ms);
}

static void begin_story(int64_t real_s)
{
    world.name++;
    world.error_ms = 0;
    jump_to(real_s * 1000);
}

static bool is_due_at(int64_t real_ms, int64_t period_s)
{
    assert_true(real_ms >= world.real_ms);
    coord_pass(world.f, (uint64_t)(real_ms - world.real_ms));
    world.real_ms = real_ms;
    const char *reply = run(world.f, "SCHEDULE DUE d%d %lld", world.name, (long long)period_s * 1000);
    assert_true(strcmp(reply, "0") == 0 || strcmp(reply, "1") == 0);
    return reply[0] == '1';
}

/* ---- Crontab ---- */

struct crontab {
    const struct zone_rule *zone;
    int64_t period_s, phase_s; /* The phase is on the local clock. */
};

/* A line for every hour or less follows real time. Any other line runs once for each of its local times. */
static int64_t real_s_of(const struct crontab *c, int64_t local_s)
{
    struct tm tm;
    time_t standard_s = local_s - c->zone->standard_s;
    return c->period_s <= HOUR ? standard_s : local_s - localtime_r(&standard_s, &tm)->tm_gmtoff;
}

/* Up to three hosts call within an eighth of a period. Another may follow as late as the rule allows. */
static int count_due_hosts(const struct crontab *c, int64_t real_s)
{
    int64_t period_ms = c->period_s * 1000, jitter_ms = period_ms / 8 >> below(8);
    int64_t at_ms = real_s * 1000 - jitter_ms / 2, end_ms = at_ms + jitter_ms;
    int n_due = 0;
    if (below(20) == 0)
        jump_to(at_ms);
    for (int64_t hosts = 1 + below(3); hosts > 0; hosts--) {
        at_ms += below(end_ms - at_ms);
        n_due += is_due_at(at_ms, c->period_s);
        if (below(20) == 0)
            correct_time(below(period_ms / 25) - period_ms / 50);
    }
    if (below(4) == 0)
        n_due += is_due_at(at_ms + below(period_ms / 3 - (c->period_s > HOUR ? HOUR_MS : 0)), c->period_s);
    return n_due;
}

/* No host calls for some of the runs. The level is raised before the run with the given number. */
static void follow_crontab(const struct crontab *c, int64_t upgrade_at)
{
    int64_t n_runs = YEAR / c->period_s < RUNS_MAX ? YEAR / c->period_s : RUNS_MAX;
    int64_t local_s = (below(2) == 0 ? SPRING_S : AUTUMN_S) / c->period_s * c->period_s + c->phase_s;
    setenv("TZ", c->zone->rule, 1);
    tzset();
    begin_story(real_s_of(c, local_s) - c->period_s);
    for (int64_t i = 0; i < n_runs; i++, local_s += c->period_s) {
        if (i == upgrade_at)
            coord_raise_level(world.f, LEVEL_SEVENTH);
        int n_due = below(15) == 0 ? 1 : count_due_hosts(c, real_s_of(c, local_s));
        if (n_due != 1)
            fail_msg("%d hosts are due in run %lld, with period %lld s and phase %lld s in %s", n_due, (long long)i,
                     (long long)c->period_s, (long long)c->phase_s, c->zone->rule);
    }
}

TEST(a_daily_task_runs_on_the_first_day_of_summer_time)
{
    coord_raise_level(world.f, LEVEL_SEVENTH);
    begin_story(NEW_YEAR_S + 86 * DAY); /* Midnight in London on the last Sunday of March */
    assert_true(is_due_at(world.real_ms, DAY));
    assert_true(is_due_at(world.real_ms + 23 * HOUR_MS, DAY));
    assert_false(is_due_at(world.real_ms + 2 * HOUR_MS, DAY));
    assert_true(is_due_at(world.real_ms + 22 * HOUR_MS, DAY));
}

/* The line's time is at a boundary in winter, at one in summer, between those, or anywhere. */
static void follow_some_crontab(const struct zone_rule *zone, int64_t period_s)
{
    const int64_t after_boundary_s[] = {0, HOUR, HOUR / 4, below(period_s)};
    int64_t phase_s = WEEK + zone->standard_s - EARLY_S + after_boundary_s[below(4)];
    follow_crontab(&(struct crontab){zone, period_s, phase_s % period_s}, -1);
}

TEST(one_host_is_due_for_each_run_of_a_crontab_line)
{
    coord_raise_level(world.f, LEVEL_SEVENTH);
    for (size_t i = 0; i < countof(zones); i++)
        follow_some_crontab(&zones[i], DAY);
    for (size_t i = 0; i < 2 * countof(periods); i++)
        follow_some_crontab(&zones[below(countof(zones))], periods[i / 2]);
}

TEST(the_upgrade_neither_repeats_nor_skips_a_run)
{
    follow_crontab(&(struct crontab){&zones[1], DAY, 9 * HOUR}, 1 + below(300));
}

TEST(a_claim_of_level_6_holds_for_its_aligned_period)
{
    begin_story(NEW_YEAR_S);
    assert_true(is_due_at(world.real_ms, DAY));
    assert_false(is_due_at(world.real_ms + 21 * HOUR_MS, DAY));
    coord_raise_level(world.f, LEVEL_SEVENTH);
    assert_false(is_due_at(world.real_ms + HOUR_MS, DAY));
    assert_true(is_due_at(world.real_ms + 2 * HOUR_MS, DAY));
}

TEST(a_wrong_year_of_the_cluster_costs_no_run_after_its_repair)
{
    coord_raise_level(world.f, LEVEL_SEVENTH);
    begin_story(NEW_YEAR_S);
    for (int day = 1; day <= 6; day++) {
        correct_time(day == 3 ? YEAR * 1000 : 0);
        assert_true(is_due_at((NEW_YEAR_S + day * DAY) * 1000, DAY));
        correct_time(0);
        assert_false(is_due_at(world.real_ms + 1000, DAY));
    }
}

/* ---- Polling ---- */

/* The first runs may wait, until half a period after the one before. Later, the cluster's time steps back. */
static void follow_poller(int64_t period_s, int64_t interval_s)
{
    int64_t latest = -1, n_runs = 0;
    begin_story(NEW_YEAR_S + below(period_s));
    while (n_runs < 6) {
        bool is_due = is_due_at(world.real_ms + interval_s * 1000 - below(1000), period_s);
        int64_t period = ((world.real_ms + world.error_ms) / 1000 + EARLY_S) / period_s;
        bool is_right = is_due ? n_runs == 0 || period == latest + 1 : period <= latest + (n_runs <= 2);
        if (!is_right)
            fail_msg("polling every %lld s for a period of %lld s returns %d after %lld runs", (long long)interval_s,
                     (long long)period_s, is_due, (long long)n_runs);
        if (is_due && ++n_runs > 3)
            correct_time(world.error_ms - below(period_s * 500));
        latest = is_due ? period : latest;
    }
}

TEST(a_caller_that_polls_is_due_at_the_start_of_each_period)
{
    static const int64_t cases[][2] = {{MINUTE, 2},   {5 * MINUTE, MINUTE}, {HOUR, MINUTE},  {HOUR, 10 * MINUTE},
                                       {DAY, MINUTE}, {DAY, HOUR},          {DAY, 4 * HOUR}, {WEEK, DAY}};
    coord_raise_level(world.f, LEVEL_SEVENTH);
    for (size_t i = 0; i < countof(cases); i++)
        follow_poller(cases[i][0], cases[i][1]);
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
