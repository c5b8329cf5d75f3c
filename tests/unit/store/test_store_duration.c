/* test_store_duration.c - the parser of durations reads what people type and what the printer returns. */
#include "store/base/duration.h"
#include "store/codec/cron.h"
#include "tests/support/chance.h"
#include "tests/support/seed.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define HOUR_MS 3600000ll
#define DAY_MS (24 * HOUR_MS)

static int64_t parse_ms(const char *text)
{
    int64_t ns = duration_parse(bytes_of_text(text), SECOND_NS);
    return ns < 0 ? ns : ns / MILLISECOND_NS;
}

TEST(typed_durations_are_read)
{
    static const struct {
        const char *text;
        int64_t ms;
    } cases[] = {
        {"30", 30000},
        {".5", 500},
        {"2.", 2000},
        {"16.1s", 16100},
        {"500MS", 500},
        {"5m", 300000},
        {"5min", 300000},
        {"1h30m", 5400000},
        {" 1h 30m ", 5400000},
        {"1 Hour, 30 Minutes", 5400000},
        {"1 hr and 30 mins", 5400000},
        {"1w", 7 * DAY_MS},
        {"2 days", 2 * DAY_MS},
        {"1.5\u00a0h", 5400000},
        {"2000\u00a0µs", 2},
        {"0 ms", 0},
        {"36500d", 36500 * DAY_MS},
    };
    for (size_t i = 0; i < countof(cases); i++)
        if (parse_ms(cases[i].text) != cases[i].ms)
            fail_msg("'%s' is %" PRId64 " ms", cases[i].text, parse_ms(cases[i].text));
}

TEST(ambiguous_and_excessive_durations_are_rejected)
{
    static const char *const invalid[] = {"",        " ",    ".",      "h",        "-1s",   "1e3", "0x10",
                                          "1..s",    "1h30", "1,5h",   "1 000 ms", "1h,",   "1M",  "1mo",
                                          "1 month", "1y",   "1 year", "1hs",      "1h ago"};
    static const char *const too_long[] = {"36501d", "36500d1us", "5000w5000w", "99999999999999999999999999.9w",
                                           "99999999999999999999999999us"};
    for (size_t i = 0; i < countof(invalid); i++)
        if (parse_ms(invalid[i]) != DURATION_EINVALID)
            fail_msg("'%s' is %" PRId64 " ms", invalid[i], parse_ms(invalid[i]));
    for (size_t i = 0; i < countof(too_long); i++)
        assert_int_equal(parse_ms(too_long[i]), DURATION_ETOOLONG);
    assert_int_equal(duration_parse(bytes_of_text("30"), 0), DURATION_EINVALID);
}

/* The printer keeps two units, or three digits. */
TEST(printed_durations_are_read_again)
{
    uint64_t seed = fixture_seed();
    for (int i = 0; i < 100000; i++) {
        int64_t ms = (int64_t)(chance_draw(&seed) % (36500 * DAY_MS));
        ms >>= chance_draw(&seed) % 42;
        int64_t step_ms = ms >= DAY_MS ? HOUR_MS : ms >= HOUR_MS ? 60000 : ms >= 60000 ? 1000 : ms >= 1000 ? 100 : 1;
        struct time_text printed = duration_text(ms, i % 2 == 0);
        if (llabs(parse_ms(printed.text) - ms) >= step_ms)
            fail_msg("%" PRId64 " ms is printed as '%s'", ms, printed.text);
        ms -= ms % step_ms;
        assert_int_equal(parse_ms(duration_text(ms, i % 2 == 0).text), ms);
    }
    assert_string_equal(duration_text(2 * HOUR_MS, false).text, "2h");
    assert_string_equal(duration_text(2 * HOUR_MS, true).text, "2h0m");
    assert_string_equal(duration_text(0, true).text, "0s");
}

/* Every text of up to five bytes from this alphabet has the result that version 0.5 gave it. */
TEST(the_periods_of_schedules_are_frozen)
{
    static const char alphabet[] = "019.hmsdwuM,";
    const size_t base = sizeof alphabet - 1;
    uint64_t digest = 0;
    for (size_t n = 1; n < 271453; n++) {
        char text[16] = "@every ", error[CRON_ERROR_BYTES];
        for (size_t rest = n, at = strlen(text); rest > 0; rest = (rest - 1) / base)
            text[at++] = alphabet[(rest - 1) % base];
        struct cron cron;
        if (cron_parse(LEVEL_FIFTH, bytes_of_text(text), &cron, error))
            digest = chance_mix(digest + n) + (uint64_t)cron.every_s;
    }
    assert_int_equal(digest, 0x5fb7ab9df7878d1cu);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
