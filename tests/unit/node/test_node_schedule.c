/* test_node_schedule.c - cron expressions match a brute-force model, a schedule puts one job per slot whatever the time
 * does, and SCHEDULE DUE elects one caller per period. HOLDFAST_SEED replays a run. */
#include "tests/support/job_words.h"
#include "node/server/cluster/wall_clocks.h"
#include "node/server/member/zone_files.h"
#include "store/text/calendar.h"
#include "store/schedules/period_claims.h"
#include "store/schedules/schedule_zone.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <time.h>

#define MINUTE_S 60ll
#define HOUR_S 3600ll
#define DAY_S 86400ll
#define YEAR_S (365 * DAY_S)
#define NOON_S 1798286400ll /* 2026-12-26 12:00 UTC */
#define MODEL_ROUNDS 150
#define MODEL_MINUTES (3 * 24 * 60)
#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"

/* say() splits at blanks, so these have tabs. */
#define EVERY_SECOND "*\t*\t*\t*\t*\t*"
#define EVERY_MINUTE "*\t*\t*\t*\t*"

/* ---- Cron expressions ---- */

static int64_t slot_at_level(unsigned level, const char *expression, const char *rule, int64_t after_s)
{
    struct cron cron;
    struct zone parsed, zone;
    int64_t nums[ZONE_NUMS_MAX];
    char error[CRON_ERROR_BYTES];
    if (!cron_parse(level, bytes_of_text(expression), &cron, error))
        fail_msg("%s: %s", expression, error);
    assert_true((level >= LEVEL_FOURTH ? zone_parse_extended : zone_parse)(rule, &parsed));
    zone_pack(&parsed, nums);
    assert_true(zone_unpack(nums, &zone));
    return cron_next(&cron, &zone, after_s);
}

static int64_t utc_s(const char *text)
{
    struct tm tm = {0};
    assert_non_null(strptime(text, "%Y-%m-%d %H:%M:%S", &tm));
    return timegm(&tm);
}

/* An expression, a rule, a time, and the next slot. */
static void assert_slot(unsigned level, const char *const given[4])
{
    if (slot_at_level(level, given[0], given[1], utc_s(given[2])) != utc_s(given[3]))
        fail_msg("at level %u, the slot of '%s' after %s is not %s", level, given[0], given[2], given[3]);
}

TEST_WITH(expressions_have_the_documented_slots, NULL, NULL)
{
    static const char *const cases[][4] = {
        {"30 2 * * *", "UTC0", "2026-12-31 02:30:00", "2027-01-01 02:30:00"},
        {"*/20 * * * * *", "UTC0", "2026-12-31 23:59:41", "2027-01-01 00:00:00"},
        {"5/20 * * * *", "UTC0", "2026-12-26 12:26:00", "2026-12-26 12:45:00"},
        {"0 9 * * MON-fri", "UTC0", "2026-12-26 12:00:00", "2026-12-28 09:00:00"},
        {"0 0 * * 7", "UTC0", "2026-12-26 12:00:00", "2026-12-27 00:00:00"},
        {"0 0 * * fri-sun", "UTC0", "2026-12-26 12:00:00", "2026-12-27 00:00:00"},
        {"0 0 13 * fri", "UTC0", "2026-12-26 12:00:00", "2027-01-01 00:00:00"},
        {"0 0 13 * */5", "UTC0", "2026-12-26 12:00:00", "2027-06-13 00:00:00"},
        {"0 0 29 feb *", "UTC0", "2096-03-01 00:00:00", "2104-02-29 00:00:00"},
        {"0 0 29 2 */7", BERLIN, "2088-03-01 00:00:00", "2128-02-28 23:00:00"},
        {" @Weekly ", "UTC0", "2026-12-27 00:00:00", "2027-01-03 00:00:00"},
        {"@monthly", "<+0545>-5:45", "2026-12-26 12:00:00", "2026-12-31 18:15:00"},
        {"30 2 * * *", BERLIN, "2027-03-27 12:00:00", "2027-03-28 01:00:00"},
        {"30 2 * * *", BERLIN, "2027-10-30 12:00:00", "2027-10-31 00:30:00"},
        {"30 2 * * *", BERLIN, "2027-10-31 00:30:00", "2027-11-01 01:30:00"},
        {"30 * * * *", BERLIN, "2027-10-31 00:30:00", "2027-10-31 01:30:00"},
        {"30 * * * sat", "<-04>4<-03>,M9.1.6/24,M4.1.6/24", "2027-04-04 02:30:00", "2027-04-04 03:30:00"},
    };
    for (size_t i = 0; i < countof(cases); i++)
        for (unsigned level = LEVEL_THIRD; level <= LEVEL_FOURTH; level++)
            assert_slot(level, cases[i]);
    assert_true(slot_at_level(LEVEL_THIRD, "@yearly", "UTC0", CALENDAR_END_S - 100) == CRON_NEVER);
}

TEST_WITH(extended_expressions_have_the_documented_slots, NULL, NULL)
{
    static const char *const cases[][4] = {
        {"0 9 ? * mon", "UTC0", "2026-12-26 12:00:00", "2026-12-28 09:00:00"},
        {"0 0 9 13 * ?", "UTC0", "2026-12-26 12:00:00", "2027-01-13 09:00:00"},
        {"?/20 ? ? ? ?", "UTC0", "2026-12-26 12:00:00", "2026-12-26 12:20:00"},
        {"@every 90s", BERLIN, "2026-12-26 12:00:00", "2026-12-26 12:01:30"},
        {"@every 1h30m", "UTC0", "2026-12-26 12:00:01", "2026-12-26 13:30:00"},
        {"@every 1.5h", "UTC0", "2026-12-26 12:00:01", "2026-12-26 13:30:00"},
        {"@every 1s1000ms", "UTC0", "2026-12-26 12:00:00", "2026-12-26 12:00:02"},
        {"CRON_TZ=Europe/Berlin @daily", BERLIN, "2026-12-26 12:00:00", "2026-12-26 23:00:00"},
        {" TZ=UTC  @every 1m", "UTC0", "2026-12-26 12:00:00", "2026-12-26 12:01:00"},
        {"0 0 L * *", "UTC0", "2028-01-31 00:00:00", "2028-02-29 00:00:00"},
        {"0 0 15,l-2 * ?", "UTC0", "2027-02-15 00:00:00", "2027-02-26 00:00:00"},
        {"0 0 L-28 feb *", "UTC0", "2026-12-26 12:00:00", "2028-02-01 00:00:00"},
        {"0 0 ? * 5L", "UTC0", "2026-12-26 12:00:00", "2027-01-29 00:00:00"},
        {"0 0 * jul 7L", "UTC0", "2026-12-26 12:00:00", "2027-07-25 00:00:00"},
        {"0 0 * * fri#2", "UTC0", "2026-12-26 12:00:00", "2027-01-08 00:00:00"},
        {"0 0 * feb 1#5", "UTC0", "2026-12-26 12:00:00", "2044-02-29 00:00:00"},
        {"0 0 L * mon#1,satL", "UTC0", "2027-01-30 00:00:00", "2027-01-31 00:00:00"},
        {"0 0 */21 feb 1L", "UTC0", "2026-12-26 12:00:00", "2027-02-22 00:00:00"},
        {"*/10 0-5 * * *", BERLIN, "2027-10-31 00:50:00", "2027-10-31 01:00:00"},
        {"*/10 2 * * *", BERLIN, "2027-10-31 00:50:00", "2027-10-31 01:00:00"},
        {"15 0-5 * * *", BERLIN, "2027-10-31 00:15:00", "2027-10-31 01:15:00"},
        {"0,30 2,14 * * *", BERLIN, "2027-10-31 00:30:00", "2027-10-31 13:00:00"},
        {"0 */2 * * *", BERLIN, "2027-10-31 00:00:00", "2027-10-31 03:00:00"},
        {"0 12 * * *", "<+0330>-3:30<+0430>,J79/24,J263/24", "2028-03-20 09:00:00", "2028-03-21 07:30:00"},
        {"0 12 * * *", "AAA0BBB,31,J300", "2027-01-31 12:00:00", "2027-02-01 11:00:00"},
        {"0 0 1 1 *", "EST5EDT,0/0,J365/25", "2026-12-26 12:00:00", "2027-01-01 04:00:00"},
    };
    for (size_t i = 0; i < countof(cases); i++)
        assert_slot(LEVEL_FOURTH, cases[i]);
    assert_slot(LEVEL_THIRD, (const char *[]){"*/10 0-5 * * *", BERLIN, "2027-10-31 00:50:00", "2027-10-31 02:00:00"});
}

TEST_WITH(bad_extended_expressions_are_named, NULL, NULL)
{
    static const char *const cases[][2] = {
        {"@every", "needs one duration"},
        {"@every 1h 30m", "needs one duration"},
        {"@every 90", "such as 90s or 1h30m, not '90'"},
        {"@every 1d", "not '1d'"},
        {"@every -1s", "not '-1s'"},
        {"@every 1..s", "not '1..s'"},
        {"@every 0s", "whole seconds from 1s"},
        {"@every 1500ms", "whole seconds from 1s"},
        {"@every 99999999999999999999999h", "to 87840h"},
        {"CRON_TZ= * * * * *", "the time zone is missing"},
        {"TZ=UTC", "has 0"},
        {"0 0 LW * *", "L and L-1 to L-30, not 'LW'"},
        {"0 0 L-31 * *", "not 'L-31'"},
        {"0 0 * * L", "L must follow a day of the week"},
        {"0 0 * * 8L", "not '8'"},
        {"0 0 * * fri#6", "after # must be from 1 to 5, not '6'"},
        {"0 0 * * 1-5#2", "not '1-5'"},
        {"0 L * * *", "the hour must be"},
        {"0 0 */20 * fri#2", "never matches"},
        {"0 0 L-30 feb *", "never matches"},
    };
    struct cron cron;
    char error[CRON_ERROR_BYTES];
    for (size_t i = 0; i < countof(cases); i++) {
        assert_false(cron_parse(LEVEL_FOURTH, bytes_of_text(cases[i][0]), &cron, error));
        assert_contains(error, cases[i][1]);
    }
}

/* The model knows the values that it drew, takes local times from the C library, and tries every minute. */
struct model {
    bool has[CRON_FIELDS][64], is_star[CRON_FIELDS];
    bool is_interval;
    unsigned level;
    char text[CRON_BYTES_MAX];
};

static void draw_field(struct model *m, struct chance *chance, enum cron_field field, int min, int max, unsigned stars)
{
    m->is_star[field] = chance_below(chance, 100) < stars;
    for (int n = m->is_star[field] ? 1 : 1 + (int)chance_below(chance, 3); n > 0; n--) {
        int low = min + (int)chance_below(chance, (uint64_t)(max - min) + 1);
        int high = low + (int)chance_below(chance, (uint64_t)(max - low) + 1);
        int step = chance_below(chance, 3) == 0 ? 2 + (int)chance_below(chance, 4) : 1;
        size_t len = strlen(m->text);
        if (m->is_star[field]) {
            low = min;
            high = max;
            snprintf(m->text + len, sizeof m->text - len, "*/%d ", step);
        } else {
            snprintf(m->text + len, sizeof m->text - len, "%d-%d/%d%c", low, high, step, n > 1 ? ',' : ' ');
        }
        m->is_interval |= low + step <= high && (field == CRON_MINUTE || (field == CRON_HOUR && step == 1));
        for (int value = low; value <= high; value += step)
            m->has[field][value] = true;
    }
}

static bool model_matches(const struct model *m, time_t local_s)
{
    struct tm tm;
    gmtime_r(&local_s, &tm);
    bool by_date = m->has[CRON_DAY][tm.tm_mday];
    bool by_week = m->has[CRON_WEEKDAY][tm.tm_wday] || (tm.tm_wday == 0 && m->has[CRON_WEEKDAY][7]);
    return m->has[CRON_MINUTE][tm.tm_min] && m->has[CRON_HOUR][tm.tm_hour] && m->has[CRON_MONTH][tm.tm_mon + 1] &&
           (m->is_star[CRON_DAY] || m->is_star[CRON_WEEKDAY] ? by_date && by_week : by_date || by_week);
}

static int64_t offset_s(time_t time_s)
{
    struct tm tm;
    return localtime_r(&time_s, &tm)->tm_gmtoff;
}

/* Returns the number of slots. The first day only tells the model which local times have passed. */
static int compare_with_model(const struct model *m, const char *rule, int64_t begin_s)
{
    bool follows_real_time = memchr(m->has[CRON_HOUR], false, 24) == NULL;
    int64_t reached_s = begin_s + offset_s(begin_s),
            slot_s = slot_at_level(m->level, m->text, rule, begin_s + DAY_S - 1);
    int n = 0;
    for (int64_t time_s = begin_s; time_s < begin_s + MODEL_MINUTES * MINUTE_S; time_s += MINUTE_S) {
        int64_t local_s = time_s + offset_s(time_s);
        bool is_slot = (follows_real_time || (m->is_interval && m->level >= LEVEL_FOURTH)) && model_matches(m, local_s);
        for (; !follows_real_time && reached_s <= local_s; reached_s += MINUTE_S)
            is_slot |= model_matches(m, reached_s);
        if (time_s < begin_s + DAY_S)
            continue;
        if (is_slot != (slot_s == time_s) ||
            (time_s % 1800 == 0 && slot_at_level(m->level, m->text, rule, time_s - 1) != slot_s))
            fail_msg("'%s' in %s differs from the model at %lld", m->text, rule, (long long)time_s);
        if (is_slot)
            slot_s = slot_at_level(m->level, m->text, rule, time_s);
        n += is_slot;
    }
    return n;
}

TEST_WITH(slots_match_a_brute_force_model, NULL, NULL)
{
    static const char *const rules[] = {BERLIN,
                                        "EST5EDT,M3.2.0,M11.1.0",
                                        "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
                                        "IST-1GMT0,M10.5.0,M3.5.0/1",
                                        "<-04>4<-03>,M9.1.6/24,M4.1.6/24",
                                        "<-02>2<-01>,M3.5.0/-1,M10.5.0/0",
                                        "IST-5:30"};
    struct chance chance = {fixture_seed()};
    struct cron cron;
    char error[CRON_ERROR_BYTES];
    int n_slots = 0;
    for (int round = 0; round < MODEL_ROUNDS; round++) {
        const char *rule = rules[(size_t)round % countof(rules)];
        struct model m = {.level = round % 3 == 0 ? LEVEL_THIRD : LEVEL_FOURTH};
        setenv("TZ", rule, 1);
        tzset();
        draw_field(&m, &chance, CRON_MINUTE, 0, 59, 20);
        draw_field(&m, &chance, CRON_HOUR, 0, round % 2 == 0 ? 23 : 4, round % 2 == 0 ? 50 : 0);
        draw_field(&m, &chance, CRON_DAY, 1, 31, 70);
        draw_field(&m, &chance, CRON_MONTH, 1, 12, 70);
        draw_field(&m, &chance, CRON_WEEKDAY, 0, 7, 70);
        int64_t begin_s = (int64_t)chance_below(&chance, 50000) * DAY_S + YEAR_S;
        for (int days = 0; round % 5 != 0 && days < 366 && offset_s(begin_s + DAY_S) == offset_s(begin_s + 2 * DAY_S);
             days++)
            begin_s += DAY_S; /* Most rounds contain a change of the offset. */
        if (cron_parse(LEVEL_THIRD, bytes_of_text(m.text), &cron, error))
            n_slots += compare_with_model(&m, rule, begin_s);
        else
            assert_contains(error, "never matches");
    }
    assert_true(n_slots > 1000);
}

/* ---- Schedules ---- */

static void step_time(struct coord *f, int64_t unix_s, bool is_inherited)
{
    const struct coord_command c = {OP_JOBS_TIME, .n_nums = 2,
                                    .nums = {unix_s * 1000 - (int64_t)f->clock_ms, is_inherited}};
    coord_run(f, &c);
    coord_pass(f, 0);
}

/* As the leader corrects the time, and then runs the timers. */
static void set_time(struct coord *f, int64_t unix_s)
{
    step_time(f, unix_s, false);
}

static long long field(struct coord *f, const char *name, const char *label)
{
    return number_after(run(f, "SCHEDULE GET %s", name), label);
}

static long long waiting(struct coord *f, const char *queue)
{
    return number_after(run(f, "QUEUE INFO %s", queue), "waiting: ");
}

TEST(a_slot_gets_a_job_with_the_options_of_the_schedule)
{
    struct coord *f = *state;
    const char *set = "SCHEDULE SET s " EVERY_MINUTE " q PAYLOAD 7 TYPE int PRIORITY -3 GROUP g BATCH b TIMEOUT 5";
    set_time(f, NOON_S + 58);
    assert_string_equal(run(f, "%s", set), "1");
    uint64_t hash = rows_state_hash(f->store->rows);
    coord_pass(f, 1999);
    assert_string_equal(run(f, "%s", set), "0");
    assert_true(rows_state_hash(f->store->rows) == hash);
    coord_pass(f, 1);
    coord_reopen(f);
    const char *job = run(f, "QUEUE GET q s@%lld", NOON_S + 60);
    assert_contains(job, "timeout: 5, group: 'g', batch: 'b'");
    assert_contains(job, "payload: '7', type: 'int'");
    assert_int_equal(number_after(job, "priority: "), -3);
    assert_int_equal(number_after(job, "created-at: "), (NOON_S + 60) * 1000);
    assert_int_equal(field(f, "s", "next-at: "), (NOON_S + 120) * 1000);

    assert_string_equal(run(f, "SCHEDULE PAUSE s"), "1");
    assert_string_equal(run(f, "SCHEDULE SET s " EVERY_MINUTE " q MISSED all"), "1");
    set_time(f, NOON_S + HOUR_S + 59);
    assert_string_equal(run(f, "SCHEDULE RESUME s"), "1");
    pass_seconds(f, 1);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 2, total-missed: 0");
    assert_string_equal(run(f, "SCHEDULE DELETE s"), "1");
    set_time(f, NOON_S + DAY_S);
    assert_int_equal(waiting(f, "q"), 2);
}

TEST(missed_slots_follow_the_policy)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET last @hourly last");
    run(f, "SCHEDULE SET all @hourly all MISSED all");
    run(f, "SCHEDULE SET skip @hourly skip MISSED skip");
    set_time(f, NOON_S + HOUR_S + 60); /* Late, but not missed. */
    set_time(f, NOON_S + 4 * HOUR_S + 61);
    assert_contains(run(f, "SCHEDULE GET last"), "total-put: 2, total-missed: 2");
    assert_contains(run(f, "SCHEDULE GET all"), "total-put: 4, total-missed: 0");
    assert_contains(run(f, "SCHEDULE GET skip"), "total-put: 1, total-missed: 3");
    assert_int_equal(field(f, "last", "last-at: "), (NOON_S + 4 * HOUR_S) * 1000);
    assert_int_equal(field(f, "last", "skipped-at: "), (NOON_S + 3 * HOUR_S) * 1000);

    set_time(f, NOON_S + YEAR_S); /* This slot is on time. */
    pass_seconds(f, 3);
    assert_contains(run(f, "SCHEDULE GET last"), "total-put: 3, total-missed: 1002");
    assert_int_equal(waiting(f, "all"), 4 + SCHEDULE_CATCH_UP_MAX + 1);
    assert_int_equal(field(f, "all", "skipped-at: "), (NOON_S + YEAR_S - (SCHEDULE_CATCH_UP_MAX + 1) * HOUR_S) * 1000);
    assert_int_equal(waiting(f, "skip"), 2);
}

TEST(overlaps_and_a_full_queue_are_reported)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET one " EVERY_SECOND " q NOOVERLAP");
    run(f, "QUEUE CONFIG small MAXJOBS 1");
    run(f, "SCHEDULE SET full " EVERY_SECOND " small");
    pass_seconds(f, 4);
    assert_contains(run(f, "SCHEDULE GET one"), "total-put: 1, total-missed: 0, total-overlapped: 3");
    assert_contains(run(f, "SCHEDULE GET full"), "the queue is full");
    run(f, "QUEUE CANCEL q one@%lld", NOON_S + 1);
    run(f, "QUEUE CONFIG small MAXJOBS 5");
    pass_seconds(f, 1);
    assert_int_equal(field(f, "one", "last-at: "), (NOON_S + 5) * 1000);
    assert_int_equal(waiting(f, "small"), 5);
    assert_null(strstr(run(f, "SCHEDULE GET full"), "the queue is full"));
    pass_seconds(f, 64);
    assert_contains(run(f, "SCHEDULE GET full"), "total-put: 5, total-missed: 3");
}

/* The queue is deleted each time, so that the IDs of its jobs cannot prevent a second job. */
TEST(no_slot_runs_twice_when_the_time_steps)
{
    enum { SLOTS = 400, STEPS = 600 };
    struct coord *f = *state;
    struct chance chance = {fixture_seed()};
    bool has_run[SLOTS] = {0};
    int n = 0;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s @hourly q");
    for (int step = 0, hour = 0; step < STEPS; step++) {
        hour = (chance_below(&chance, 10) == 0 ? (int)chance_below(&chance, SLOTS) : hour + 1) % SLOTS;
        set_time(f, NOON_S + hour * HOUR_S);
        if (strcmp(run(f, "QUEUE DELETE q FORCE"), "0") == 0)
            continue;
        long long slot = (field(f, "s", "last-at: ") / 1000 - NOON_S) / HOUR_S;
        assert_in_range(slot, 0, hour);
        assert_false(has_run[slot]);
        has_run[slot] = true;
        n++;
    }
    assert_true(n > SCHEDULE_RANGES_MAX);
    assert_int_equal(field(f, "s", "total-put: "), n);
}

TEST(schedules_continue_after_a_wrong_year)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s " EVERY_SECOND " q");
    pass_seconds(f, 10);
    set_time(f, NOON_S + YEAR_S);
    pass_seconds(f, 10);
    long long before = waiting(f, "q");
    set_time(f, NOON_S + 5);
    pass_seconds(f, 15);
    assert_int_equal(waiting(f, "q"), before + 10);
}

TEST(a_correction_moves_the_timers_of_all_schedules)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    for (int i = 0; i < 450; i++)
        run(f, "SCHEDULE SET s%d @daily q", i);
    set_time(f, NOON_S + 12 * HOUR_S);
    pass_seconds(f, 10);
    assert_int_equal(waiting(f, "q"), 450);
}

TEST(a_wrong_provisional_time_causes_no_job_and_no_second_claim)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @hourly q MISSED all");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
    set_time(f, NOON_S + 600);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 0, total-missed: 0");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "0");
}

TEST(no_slot_runs_before_the_leader_has_checked_the_time)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s " EVERY_SECOND " q");
    pass_seconds(f, 2);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 0,");
    set_time(f, NOON_S);
    assert_int_equal(waiting(f, "q"), 2);
}

TEST(an_outage_before_the_first_correction_is_caught_up)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @hourly q MISSED all");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
    step_time(f, WALL_MS / 1000 + 3 * HOUR_S, true);
    assert_int_equal(waiting(f, "q"), 3);
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
}

TEST(one_caller_claims_each_period_and_the_claim_expires)
{
    struct coord *f = *state;
    struct chance chance = {fixture_seed()};
    for (int64_t minute = 0; minute < 50; minute++) {
        for (int host = 0; host < 3; host++) {
            set_time(f, NOON_S + minute * MINUTE_S + (int64_t)chance_below(&chance, 60) - 30);
            assert_string_equal(run(f, "SCHEDULE DUE d 60000"), host == 0 ? "1" : "0");
        }
    }
    set_time(f, NOON_S);
    assert_string_equal(run(f, "SCHEDULE DUE d 60000"), "0");
    uint64_t rows = rows_total(f->store->rows, SPACE_JOBS).count;
    pass_seconds(f, 121);
    assert_true(rows_total(f->store->rows, SPACE_JOBS).count < rows);
    assert_int_equal(rows_total(f->store->rows, SPACE_JOBS).expiring, 0);

    set_time(f, NOON_S + HOUR_S - 1);
    assert_string_equal(run(f, "SCHEDULE DUE exact 3600000 EARLY 0"), "1");
    pass_seconds(f, 1);
    assert_string_equal(run(f, "SCHEDULE DUE exact 3600000 EARLY 0"), "1");
}

TEST(bad_input_is_named_and_changes_nothing)
{
    static const char *const cases[][2] = {
        {"SET s 60\t*\t*\t*\t* q", "the minute must be from 0 to 59, not '60'"},
        {"SET s 1,,2\t*\t*\t*\t* q", "the minute must be from 0 to 59, not ''"},
        {"SET s *\t-1\t*\t*\t* q", "the hour must be from 0 to 23, not '-1'"},
        {"SET s *\t*\t0\t*\t* q", "the day of the month must be from 1 to 31, not '0'"},
        {"SET s *\t*\t*\tjune\t* q", "the month must be from 1 to 12 or jan to dec, not 'june'"},
        {"SET s *\t*\t*\t*\t8 q", "the day of the week must be from 0 to 7 or sun to sat, not '8'"},
        {"SET s */90\t*\t*\t*\t* q", "the step of the minute must be from 1 to 60, not '90'"},
        {"SET s */0\t*\t*\t*\t* q", "the step of the minute must be from 1 to 60, not '0'"},
        {"SET s *\t22-2\t*\t*\t* q", "the range '22-2' of the hour must not end before it begins"},
        {"SET s 0\t0\t30\t2\t* q", "never matches"},
        {"SET s *\t*\t* q", "expected 5 fields, or 6 with seconds"},
        {"SET s \t q", "has 0"},
        {"SET s 30\t2\t*\t*\t*\t/bin/report q", "cannot be '/bin/report'"},
        {"SET s @reboot q", "not '@reboot'"},
        {"SET s @daily q MISSED some", "MISSED must be one of last, all, skip"},
        {"SET s @daily q TYPE json", "TYPE needs a PAYLOAD"},
        {"SET s @daily q ID x", "unknown option 'ID'"},
        {"PAUSE s", "NOTFOUND"},
        {"DUE d 0", "the period in ms must be an integer from 1"},
        {"DUE d 1000 EARLY 1000", "EARLY must be less than the period"},
    };
    struct coord *f = *state;
    for (size_t i = 0; i < countof(cases); i++)
        assert_contains(run(f, "SCHEDULE %s", cases[i][0]), cases[i][1]);
    assert_contains(run(f, "SCHEDULE SET %0201d @daily q", 0), "TOOLARGE the name of the schedule has 201 bytes");
    assert_false(store_has_jobs(f->store));
}

TEST(the_numbers_of_schedules_and_claims_are_limited)
{
    struct coord *f = *state;
    struct outcome_buf out = {0};
    char name[16];
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s @daily q");
    run(f, "SCHEDULE DUE d 1000");
    struct op_context context = store_context(f->store, &out, f->clock_ms);
    struct job_tree names; /* Only the names are counted, and adding them in one go is much faster. */
    job_tree_open_shared(&context, "names", true, &names);
    for (int i = 1; i < PERIOD_CLAIMS_MAX + SCHEDULES_MAX - 1; i++) {
        snprintf(name, sizeof name, "%c%06d", i < PERIOD_CLAIMS_MAX ? JOB_KIND_CLAIM : JOB_KIND_SCHEDULE, i);
        btree_put(&names.tree, bytes_of_text(name), bytes_of_text(""), NULL);
    }
    job_tree_close_shared(&names, "names");
    assert_contains(run(f, "SCHEDULE SET more @daily q"), "too many schedules (limit: 10000)");
    assert_contains(run(f, "SCHEDULE DUE more 1000"), "too many names in use (limit: 100000)");
    assert_string_equal(run(f, "SCHEDULE SET s @hourly q"), "1");
    pass_seconds(f, 1);
    assert_string_equal(run(f, "SCHEDULE DUE d 1000"), "1");
    rows_clear_in(f->store->rows, SPACE_JOBS); /* Names without records violate an invariant. */
}

/* ---- Feature level 4 ---- */

static void begin_level_4(struct coord *f)
{
    coord_raise_level(f, LEVEL_FOURTH);
    set_time(f, NOON_S);
}

/* Takes the next job, and ends it with this subcommand and these options. */
static void end_job(struct coord *f, const char *queue, const char *subcommand, const char *options)
{
    char id[JOB_ID_BYTES_MAX + 1];
    const char *job = run(f, "QUEUE TAKE %s %llu", queue, (unsigned long long)coord_open(f, "worker", 1000));
    long long token = number_after(job, "token: ");
    assert_int_equal(sscanf(strstr(job, "id: "), "id: '%255[^']", id), 1);
    run(f, "QUEUE %s %s %s %lld %s", subcommand, queue, id, token, options);
    assert_null(strstr(run(f, "QUEUE GET %s %s", queue, id), "'active'"));
}

TEST(a_run_puts_a_job_at_once_and_moves_no_slot)
{
    struct coord *f = *state;
    begin_level_4(f);
    assert_contains(run(f, "SCHEDULE RUN s"), "NOTFOUND");
    run(f, "SCHEDULE SET s @hourly q PAYLOAD 7 TYPE int GROUP g DELAY 5000");
    assert_contains(run(f, "SCHEDULE RUN s"), "s@run1@1798286400");
    assert_contains(run(f, "QUEUE GET q s@run1@%lld", NOON_S), "payload: '7', type: 'int'");
    assert_contains(run(f, "SCHEDULE RUN s"), "s@run2@1798286400");
    assert_int_equal(waiting(f, "q"), 2);
    set_time(f, NOON_S + HOUR_S);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 1, total-missed: 0");

    run(f, "SCHEDULE DELETE s");
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s @hourly q");
    run(f, "SCHEDULE PAUSE s");
    assert_contains(run(f, "SCHEDULE RUN s"), "s@run3@1798286400");
    run(f, "QUEUE CONFIG q MAXJOBS 4");
    assert_contains(run(f, "SCHEDULE RUN s"), "QUEUEFULL");
}

TEST(retried_and_manual_jobs_do_not_overlap)
{
    struct coord *f = *state;
    begin_level_4(f);
    run(f, "SCHEDULE SET s @hourly q NOOVERLAP");
    for (int hour = 1; hour <= 3; hour++) {
        set_time(f, NOON_S + hour * HOUR_S);
        end_job(f, "q", "FAIL", "why DEAD");
    }
    for (int hour = 1; hour <= 3; hour++)
        run(f, "QUEUE RETRY q s@%lld", NOON_S + hour * HOUR_S);
    assert_int_equal(waiting(f, "q"), 1);
    assert_contains(run(f, "SCHEDULE RUN s"), "its job 's@1798290000' is waiting");
    coord_reopen(f);
    set_time(f, NOON_S + 4 * HOUR_S);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 3, total-missed: 0, total-overlapped: 1");

    end_job(f, "q", "COMPLETE", "RESULT ok");
    assert_contains(run(f, "SCHEDULE RUN s"), "s@run1@");
    run(f, "QUEUE RETRY q s@%lld", NOON_S + 2 * HOUR_S);
    set_time(f, NOON_S + 5 * HOUR_S);
    assert_int_equal(waiting(f, "q"), 1);
    end_job(f, "q", "FAIL", "why DEAD");
    set_time(f, NOON_S + 6 * HOUR_S);
    run(f, "QUEUE RETRY q s@run1@%lld", NOON_S + 4 * HOUR_S);
    assert_int_equal(waiting(f, "q"), 1);
    assert_int_equal(field(f, "s", "last-at: "), (NOON_S + 6 * HOUR_S) * 1000);
}

TEST(a_job_in_the_former_queue_prevents_an_overlap)
{
    struct coord *f = *state;
    begin_level_4(f);
    run(f, "SCHEDULE SET s @hourly old NOOVERLAP");
    set_time(f, NOON_S + HOUR_S);
    run(f, "SCHEDULE SET s @hourly new NOOVERLAP");
    set_time(f, NOON_S + 2 * HOUR_S);
    assert_contains(run(f, "SCHEDULE GET s"), "total-put: 1, total-missed: 0, total-overlapped: 1");
    end_job(f, "old", "FAIL", "why DEAD");
    set_time(f, NOON_S + 3 * HOUR_S);
    run(f, "QUEUE RETRY old s@%lld", NOON_S + HOUR_S);
    assert_int_equal(waiting(f, "old"), 0);
    assert_int_equal(waiting(f, "new"), 1);
}

/* December 26 is a Saturday, so the first slot is on Monday. */
TEST(a_schedule_is_overdue_after_a_whole_period_without_a_success)
{
    struct coord *f = *state;
    const int64_t tuesday_s = NOON_S + 3 * DAY_S + SCHEDULE_LATE_S_MAX;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s 0\t12\t*\t*\tmon-fri q");
    assert_null(strstr(run(f, "SCHEDULE GET s"), "succeeded-at"));
    begin_level_4(f);
    set_time(f, tuesday_s - 1);
    assert_int_equal(field(f, "s", "overdue-at: "), 0);
    pass_seconds(f, 1);
    end_job(f, "q", "FAIL", "why DEAD");
    run(f, "QUEUE PUT other x ID s@%lld", NOON_S);
    end_job(f, "other", "COMPLETE", "RESULT ok");
    assert_int_equal(field(f, "s", "overdue-at: "), tuesday_s * 1000);
    assert_int_equal(field(f, "s", "succeeded-at: "), 0);

    run(f, "SCHEDULE RUN s");
    end_job(f, "q", "COMPLETE", "RESULT ok");
    assert_int_equal(field(f, "s", "overdue-at: "), 0);
    assert_int_equal(field(f, "s", "succeeded-at: "), tuesday_s * 1000);
    set_time(f, tuesday_s + 2 * DAY_S);
    assert_int_equal(field(f, "s", "overdue-at: "), (tuesday_s + 2 * DAY_S) * 1000);
    run(f, "SCHEDULE PAUSE s");
    assert_int_equal(field(f, "s", "overdue-at: "), 0);
    run(f, "SCHEDULE RESUME s");
    assert_int_equal(field(f, "s", "overdue-at: "), 0);
}

/* As the leader proposes a fixed offset for the zone of the schedule "s". */
static const char *propose_zone(struct coord *f, const char *zone, int64_t release, int64_t offset_s)
{
    struct schedule s = {.name = bytes_of_text("s")};
    struct buf command = {0};
    job_key_add(&s.texts[SCHEDULE_ZONE], bytes_of_text(zone));
    schedule_zone_encode(&s, &(struct zone_edition){{.to_standard.offset_s = (int32_t)offset_s}, release}, &command);
    coord_apply(f, &command, 1);
    buf_release(&command);
    return coord_text(f);
}

TEST(a_late_change_of_the_zone_neither_repeats_nor_loses_a_slot)
{
    struct coord *f = *state;
    begin_level_4(f);
    run(f, "IMPORTJOBS KEEP schedule 0 5 name s cron 0\t14\t*\t*\t* queue q zone Z zone_rule STD-1");
    set_time(f, NOON_S + HOUR_S);
    assert_string_equal(propose_zone(f, "Other", 202602, 0), "0");
    assert_string_equal(propose_zone(f, "Z", 202602, 0), "1");
    assert_string_equal(propose_zone(f, "Z", 202601, HOUR_S), "0");
    assert_int_equal(field(f, "s", "next-at: "), (NOON_S + DAY_S + 2 * HOUR_S) * 1000);
    set_time(f, NOON_S + DAY_S + HOUR_S);
    assert_int_equal(waiting(f, "q"), 1);
    assert_string_equal(propose_zone(f, "Z", 202603, 2 * HOUR_S), "1"); /* 14:00 was an hour ago. */
    pass_seconds(f, 1);
    assert_int_equal(waiting(f, "q"), 2);
    assert_int_equal(field(f, "s", "last-at: "), (NOON_S + DAY_S) * 1000);
}

/* ---- Zone files ---- */

static int find_in_file(struct coord *f, const uint8_t *bytes, size_t len, int64_t now_s, struct zone_edition *ret)
{
    char path[512];
    snprintf(path, sizeof path, "%s/Zone", f->options.dir);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, len, file), len);
    fclose(file);
    return zone_files_find(f->options.dir, bytes_of_text("Zone"), now_s, ret);
}

/* The zone is at +2 from the time 256, and follows its rule of +1 from 65,536. */
TEST(zone_files_are_checked)
{
    enum { SECOND_HEADER = 44, DATA = 88, FOOTER = DATA + 2 * 9 + 2 * 6 };
    static const uint8_t data[] = {0, 0, 0, 0, 0, 0,    1,    0, 0, 0, 0, 0,    0,    1, 0,
                                   0, 0, 1, 0, 0, 0x1c, 0x20, 0, 0, 0, 0, 0x0e, 0x10, 0, 0};
    static const char footer[] = "\nCET-1\n";
    uint8_t file[FOOTER + sizeof footer - 1] = {'T', 'Z', 'i', 'f', [SECOND_HEADER] = 'T', 'Z', 'i', 'f'};
    file[SECOND_HEADER + 35] = file[SECOND_HEADER + 39] = 2; /* The numbers of changes and of types. */
    memcpy(file + DATA, data, sizeof data);
    memcpy(file + FOOTER, footer, sizeof footer - 1);
    struct zone_edition found;
    assert_int_equal(find_in_file(*state, file, sizeof file, 65536, &found), 0);
    assert_int_equal(found.zone.n_listed, 0);
    assert_int_equal(find_in_file(*state, file, sizeof file, 1, &found), 0);
    assert_int_equal(found.zone.n_listed, 1);
    assert_int_equal(zone_span_at(&found.zone, 65535).offset_s, 2 * HOUR_S);
    assert_int_equal(zone_span_at(&found.zone, 65536).offset_s, HOUR_S);
    for (size_t len = 0; len < sizeof file; len++)
        assert_int_equal(find_in_file(*state, file, len, 65536, &found), ZONE_EUNKNOWN);
    file[DATA + 16] = 2; /* A type that does not exist. */
    assert_int_equal(find_in_file(*state, file, sizeof file, 65536, &found), ZONE_EUNKNOWN);
    file[SECOND_HEADER + 32] = 0xff;
    assert_int_equal(find_in_file(*state, file, sizeof file, 65536, &found), ZONE_EUNKNOWN);
}

/* ---- The voters' wall clocks ---- */

TEST_WITH(the_time_moves_only_as_far_as_a_majority, NULL, NULL)
{
    enum { SILENT = -1, NOW_MS = 5000, OFFSET_MS = 1000000 };
    static const uint64_t voters[] = {1, 2, 3};
    /* The offsets of three clocks, the time that a reply takes, and the result. */
    static const int64_t cases[][5] = {
        {9000000, 1000050, 1000000, 0, OFFSET_MS},    {0, 1000050, SILENT, 0, OFFSET_MS},
        {9000000, 1000000, SILENT, 0, OFFSET_MS},     {9000000, SILENT, SILENT, 0, OFFSET_MS},
        {9000000, 2000000, SILENT, 0, 2000000},       {9000000, 2000000, 0, 0, 2000000},
        {400000, 500000, 9000000, 0, 500000},         {999000, 999000, 999000, 1000, OFFSET_MS},
        {9000000, 9000000, 9000000, 4000, OFFSET_MS},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct wall_clocks clocks = {0};
        wall_clocks_note(&clocks, 4, 9000000, NOW_MS, NOW_MS); /* Not a voter. */
        for (size_t v = 0; v < 3; v++)
            if (cases[i][v] != SILENT)
                wall_clocks_note(&clocks, voters[v], (uint64_t)(NOW_MS + cases[i][v]), (uint64_t)(NOW_MS - cases[i][3]),
                                 NOW_MS);
        assert_int_equal(wall_clocks_judge(&clocks, voters, 3, OFFSET_MS, NOW_MS).offset_ms, cases[i][4]);
    }
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
