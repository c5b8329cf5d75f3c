/* test_node_schedule.c - cron expressions match a brute-force model, a schedule puts one job per slot whatever the time
 * does, and SCHEDULE DUE elects one caller per period. HOLDFAST_SEED replays a run. */
#include "tests/support/store_words.h"
#include "node/server/cluster/wall_clocks.h"
#include "node/server/commands/zone_files.h"
#include "store/text/calendar.h"
#include "store/jobs/period_claims.h"
#include "store/jobs/schedule.h"
#include "store/store_internal.h"
#include <time.h>

#define MINUTE_S 60ll
#define HOUR_S 3600ll
#define DAY_S 86400ll
#define YEAR_S (365 * DAY_S)
#define NOON_S 1798286400ll /* 2026-12-26 12:00 UTC */
#define MODEL_ROUNDS 150
#define MODEL_MINUTES (3 * 24 * 60)
#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"

#define run(f, ...) say(f, 0, __VA_ARGS__)
#define assert_has(text, part) assert_has_at(text, part, __LINE__)

/* say() splits at blanks, so these have tabs. */
#define EVERY_SECOND "*\t*\t*\t*\t*\t*"
#define EVERY_MINUTE "*\t*\t*\t*\t*"

static void assert_has_at(const char *text, const char *part, int line)
{
    if (strstr(text, part) == NULL)
        fail_msg("line %d: \"%s\" lacks \"%s\"", line, text, part);
}

/* ---- Cron expressions ---- */

static int64_t next_slot(const char *expression, const char *rule, int64_t after_s)
{
    struct cron cron;
    struct zone parsed, zone;
    int64_t nums[ZONE_NUMS];
    char error[CRON_ERROR_BYTES];
    if (!cron_parse(bytes_of_text(expression), &cron, error))
        fail_msg("%s: %s", expression, error);
    assert_true(zone_parse(rule, &parsed));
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

static void expressions_have_the_documented_slots(void **state)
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
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (next_slot(cases[i][0], cases[i][1], utc_s(cases[i][2])) != utc_s(cases[i][3]))
            fail_msg("the slot of '%s' after %s is not %s", cases[i][0], cases[i][2], cases[i][3]);
    assert_true(next_slot("@yearly", "UTC0", CALENDAR_END_S - 100) == CRON_NEVER);
}

/* The model knows the values that it drew, takes local times from the C library, and tries every minute. */
struct model {
    bool has[CRON_FIELDS][64], is_star[CRON_FIELDS];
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
    int64_t reached_s = begin_s + offset_s(begin_s), slot_s = next_slot(m->text, rule, begin_s + DAY_S - 1);
    int n = 0;
    for (int64_t time_s = begin_s; time_s < begin_s + MODEL_MINUTES * MINUTE_S; time_s += MINUTE_S) {
        int64_t local_s = time_s + offset_s(time_s);
        bool is_slot = follows_real_time && model_matches(m, local_s);
        for (; !follows_real_time && reached_s <= local_s; reached_s += MINUTE_S)
            is_slot |= model_matches(m, reached_s);
        if (time_s < begin_s + DAY_S)
            continue;
        if (is_slot != (slot_s == time_s) || (time_s % 1800 == 0 && next_slot(m->text, rule, time_s - 1) != slot_s))
            fail_msg("'%s' in %s differs from the model at %lld", m->text, rule, (long long)time_s);
        if (is_slot)
            slot_s = next_slot(m->text, rule, time_s);
        n += is_slot;
    }
    return n;
}

static void slots_match_a_brute_force_model(void **state)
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
    (void)state;
    for (int round = 0; round < MODEL_ROUNDS; round++) {
        const char *rule = rules[(size_t)round % (sizeof rules / sizeof *rules)];
        struct model m = {0};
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
        if (cron_parse(bytes_of_text(m.text), &cron, error))
            n_slots += compare_with_model(&m, rule, begin_s);
        else
            assert_has(error, "never matches");
    }
    assert_true(n_slots > 1000);
}

/* ---- Schedules ---- */

static int setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_THIRD);
    return 0;
}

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

static void pass_s(struct coord *f, int seconds)
{
    while (seconds-- > 0)
        coord_pass(f, 1000);
}

static long long number_after(const char *reply, const char *label)
{
    assert_has(reply, label);
    return strtoll(strstr(reply, label) + strlen(label), NULL, 10);
}

static long long field(struct coord *f, const char *name, const char *label)
{
    return number_after(run(f, "SCHEDULE GET %s", name), label);
}

static long long waiting(struct coord *f, const char *queue)
{
    return number_after(run(f, "QUEUE INFO %s", queue), "waiting: ");
}

static void a_slot_gets_a_job_with_the_options_of_the_schedule(void **state)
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
    assert_has(job, "timeout: 5, group: 'g', batch: 'b'");
    assert_has(job, "payload: '7', type: 'int'");
    assert_int_equal(number_after(job, "priority: "), -3);
    assert_int_equal(number_after(job, "created-at: "), (NOON_S + 60) * 1000);
    assert_int_equal(field(f, "s", "next-at: "), (NOON_S + 120) * 1000);

    assert_string_equal(run(f, "SCHEDULE PAUSE s"), "1");
    assert_string_equal(run(f, "SCHEDULE SET s " EVERY_MINUTE " q MISSED all"), "1");
    set_time(f, NOON_S + HOUR_S + 59);
    assert_string_equal(run(f, "SCHEDULE RESUME s"), "1");
    pass_s(f, 1);
    assert_has(run(f, "SCHEDULE GET s"), "total-put: 2, total-missed: 0");
    assert_string_equal(run(f, "SCHEDULE DELETE s"), "1");
    set_time(f, NOON_S + DAY_S);
    assert_int_equal(waiting(f, "q"), 2);
}

static void missed_slots_follow_the_policy(void **state)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET last @hourly last");
    run(f, "SCHEDULE SET all @hourly all MISSED all");
    run(f, "SCHEDULE SET skip @hourly skip MISSED skip");
    set_time(f, NOON_S + HOUR_S + 60); /* Late, but not missed. */
    set_time(f, NOON_S + 4 * HOUR_S + 61);
    assert_has(run(f, "SCHEDULE GET last"), "total-put: 2, total-missed: 2");
    assert_has(run(f, "SCHEDULE GET all"), "total-put: 4, total-missed: 0");
    assert_has(run(f, "SCHEDULE GET skip"), "total-put: 1, total-missed: 3");
    assert_int_equal(field(f, "last", "last-at: "), (NOON_S + 4 * HOUR_S) * 1000);
    assert_int_equal(field(f, "last", "skipped-at: "), (NOON_S + 3 * HOUR_S) * 1000);

    set_time(f, NOON_S + YEAR_S); /* This slot is on time. */
    pass_s(f, 3);
    assert_has(run(f, "SCHEDULE GET last"), "total-put: 3, total-missed: 1002");
    assert_int_equal(waiting(f, "all"), 4 + SCHEDULE_CATCH_UP_MAX + 1);
    assert_int_equal(field(f, "all", "skipped-at: "), (NOON_S + YEAR_S - (SCHEDULE_CATCH_UP_MAX + 1) * HOUR_S) * 1000);
    assert_int_equal(waiting(f, "skip"), 2);
}

static void overlaps_and_a_full_queue_are_reported(void **state)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET one " EVERY_SECOND " q NOOVERLAP");
    run(f, "QUEUE CONFIG small MAXJOBS 1");
    run(f, "SCHEDULE SET full " EVERY_SECOND " small");
    pass_s(f, 4);
    assert_has(run(f, "SCHEDULE GET one"), "total-put: 1, total-missed: 0, total-overlapped: 3");
    assert_has(run(f, "SCHEDULE GET full"), "the queue is full");
    run(f, "QUEUE CANCEL q one@%lld", NOON_S + 1);
    run(f, "QUEUE CONFIG small MAXJOBS 5");
    pass_s(f, 1);
    assert_int_equal(field(f, "one", "last-at: "), (NOON_S + 5) * 1000);
    assert_int_equal(waiting(f, "small"), 5);
    assert_null(strstr(run(f, "SCHEDULE GET full"), "the queue is full"));
    pass_s(f, 64);
    assert_has(run(f, "SCHEDULE GET full"), "total-put: 5, total-missed: 3");
}

/* The queue is deleted each time, so that the IDs of its jobs cannot prevent a second job. */
static void no_slot_runs_twice_when_the_time_steps(void **state)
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

static void schedules_continue_after_a_wrong_year(void **state)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s " EVERY_SECOND " q");
    pass_s(f, 10);
    set_time(f, NOON_S + YEAR_S);
    pass_s(f, 10);
    long long before = waiting(f, "q");
    set_time(f, NOON_S + 5);
    pass_s(f, 15);
    assert_int_equal(waiting(f, "q"), before + 10);
}

static void a_correction_moves_the_timers_of_all_schedules(void **state)
{
    struct coord *f = *state;
    set_time(f, NOON_S);
    for (int i = 0; i < 450; i++)
        run(f, "SCHEDULE SET s%d @daily q", i);
    set_time(f, NOON_S + 12 * HOUR_S);
    pass_s(f, 10);
    assert_int_equal(waiting(f, "q"), 450);
}

static void a_wrong_provisional_time_causes_no_job_and_no_second_claim(void **state)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @hourly q MISSED all");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
    set_time(f, NOON_S + 600);
    assert_has(run(f, "SCHEDULE GET s"), "total-put: 0, total-missed: 0");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "0");
}

static void no_slot_runs_before_the_leader_has_checked_the_time(void **state)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s " EVERY_SECOND " q");
    pass_s(f, 2);
    assert_has(run(f, "SCHEDULE GET s"), "total-put: 0,");
    set_time(f, NOON_S);
    assert_int_equal(waiting(f, "q"), 2);
}

static void an_outage_before_the_first_correction_is_caught_up(void **state)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @hourly q MISSED all");
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
    step_time(f, WALL_MS / 1000 + 3 * HOUR_S, true);
    assert_int_equal(waiting(f, "q"), 3);
    assert_string_equal(run(f, "SCHEDULE DUE d 3600000"), "1");
}

static void one_caller_claims_each_period_and_the_claim_expires(void **state)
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
    pass_s(f, 121);
    assert_true(rows_total(f->store->rows, SPACE_JOBS).count < rows);
    assert_int_equal(rows_total(f->store->rows, SPACE_JOBS).expiring, 0);

    set_time(f, NOON_S + HOUR_S - 1);
    assert_string_equal(run(f, "SCHEDULE DUE exact 3600000 EARLY 0"), "1");
    pass_s(f, 1);
    assert_string_equal(run(f, "SCHEDULE DUE exact 3600000 EARLY 0"), "1");
}

static void bad_input_is_named_and_changes_nothing(void **state)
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
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_has(run(f, "SCHEDULE %s", cases[i][0]), cases[i][1]);
    assert_has(run(f, "SCHEDULE SET %0201d @daily q", 0), "TOOLARGE the name of the schedule has 201 bytes");
    assert_false(store_has_jobs(f->store));
}

static void the_numbers_of_schedules_and_claims_are_limited(void **state)
{
    struct coord *f = *state;
    struct outcome_buf out = {0};
    char name[16];
    set_time(f, NOON_S);
    run(f, "SCHEDULE SET s @daily q");
    run(f, "SCHEDULE DUE d 1000");
    struct family family = store_family(f->store, &out, f->clock_ms);
    struct job_tree names; /* Only the names are counted, and adding them in one go is much faster. */
    job_tree_open_shared(&family, "names", true, &names);
    for (int i = 1; i < PERIOD_CLAIMS_MAX + SCHEDULES_MAX - 1; i++) {
        snprintf(name, sizeof name, "%c%06d", i < PERIOD_CLAIMS_MAX ? JOB_KIND_CLAIM : JOB_KIND_SCHEDULE, i);
        btree_put(&names.tree, bytes_of_text(name), bytes_of_text(""), NULL);
    }
    job_tree_close_shared(&names, "names");
    assert_has(run(f, "SCHEDULE SET more @daily q"), "too many schedules (limit: 10000)");
    assert_has(run(f, "SCHEDULE DUE more 1000"), "too many names in use (limit: 100000)");
    assert_string_equal(run(f, "SCHEDULE SET s @hourly q"), "1");
    pass_s(f, 1);
    assert_string_equal(run(f, "SCHEDULE DUE d 1000"), "1");
    rows_clear_in(f->store->rows, SPACE_JOBS); /* Names without records violate an invariant. */
}

/* ---- Zone files ---- */

static int find_in_file(struct coord *f, const uint8_t *bytes, size_t len, int64_t now_s)
{
    char path[512];
    struct zone zone;
    snprintf(path, sizeof path, "%s/Zone", f->options.dir);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, len, file), len);
    fclose(file);
    return zone_files_find(f->options.dir, bytes_of_text("Zone"), now_s, &zone);
}

/* The zone is at +2 from the time 256, and follows its rule of +1 from 65,536. */
static void zone_files_are_checked(void **state)
{
    enum { SECOND_HEADER = 44, DATA = 88, FOOTER = DATA + 2 * 9 + 2 * 6 };
    static const uint8_t data[] = {0, 0, 0, 0, 0, 0,    1,    0, 0, 0, 0, 0,    0,    1, 0,
                                   0, 0, 1, 0, 0, 0x1c, 0x20, 0, 0, 0, 0, 0x0e, 0x10, 0, 0};
    static const char footer[] = "\nCET-1\n";
    uint8_t file[FOOTER + sizeof footer - 1] = {'T', 'Z', 'i', 'f', [SECOND_HEADER] = 'T', 'Z', 'i', 'f'};
    file[SECOND_HEADER + 35] = file[SECOND_HEADER + 39] = 2; /* The numbers of changes and of types. */
    memcpy(file + DATA, data, sizeof data);
    memcpy(file + FOOTER, footer, sizeof footer - 1);
    assert_int_equal(find_in_file(*state, file, sizeof file, 65536), 0);
    assert_int_equal(find_in_file(*state, file, sizeof file, 65535), ZONE_EIRREGULAR);
    for (size_t len = 0; len < sizeof file; len++)
        assert_int_equal(find_in_file(*state, file, len, 65536), ZONE_EUNKNOWN);
    file[SECOND_HEADER + 32] = 0xff;
    assert_int_equal(find_in_file(*state, file, sizeof file, 65536), ZONE_EUNKNOWN);
}

/* ---- The voters' wall clocks ---- */

static void the_time_moves_only_as_far_as_a_majority(void **state)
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
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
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
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, coord_teardown)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(expressions_have_the_documented_slots),
        cmocka_unit_test(slots_match_a_brute_force_model),
        cmocka_unit_test(the_time_moves_only_as_far_as_a_majority),
        TEST(a_slot_gets_a_job_with_the_options_of_the_schedule),
        TEST(missed_slots_follow_the_policy),
        TEST(overlaps_and_a_full_queue_are_reported),
        TEST(no_slot_runs_twice_when_the_time_steps),
        TEST(schedules_continue_after_a_wrong_year),
        TEST(a_correction_moves_the_timers_of_all_schedules),
        TEST(a_wrong_provisional_time_causes_no_job_and_no_second_claim),
        TEST(no_slot_runs_before_the_leader_has_checked_the_time),
        TEST(an_outage_before_the_first_correction_is_caught_up),
        TEST(one_caller_claims_each_period_and_the_claim_expires),
        TEST(bad_input_is_named_and_changes_nothing),
        TEST(the_numbers_of_schedules_and_claims_are_limited),
        TEST(zone_files_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
