/* fuzz_tzif.c - time zone files. An accepted rule survives its text form and its form in the log, and the slots of a
 * schedule in that zone move forward. Input: a TZif file. */
#include "node/server/member/zone_files.h"
#include "store/codec/cron.h"
#include "tests/fuzz/temp_dir.h"

#define NOW_S 1700000000
#define CHANGES_CHECKED 6
#define CHECKED_UNTIL_S 7000000000

static void check_round_trips(const struct zone *zone)
{
    char rule[ZONE_RULE_BYTES], listed[ZONE_LISTED_BYTES];
    int64_t nums[ZONE_NUMS_MAX];
    struct zone back;
    fuzz_must(zone_parse_extended(zone_format(zone, rule), &back) &&
                  zone_parse_listed(zone_format_listed(zone, listed), &back) && zone_equal(zone, &back),
              "a formatted zone is parsed unchanged");
    zone_pack(zone, nums);
    fuzz_must(zone_unpack(nums, &back) && memcmp(zone, &back, sizeof back) == 0, "a packed zone is unpacked unchanged");
}

static void check_slots(const struct zone *zone, const char *expression, int64_t after_s)
{
    struct cron cron;
    char error[CRON_ERROR_BYTES] = "";
    fuzz_must(cron_parse(LEVEL_THIRD, bytes_of_text(expression), &cron, error), error);
    int64_t slot_s = cron_next(&cron, zone, after_s);
    fuzz_must(slot_s > after_s && slot_s != CRON_NEVER, "a daily schedule has a next slot");
}

static void check_changes(const struct zone *zone)
{
    int64_t time_s = NOW_S;
    for (int i = 0; i < CHANGES_CHECKED && time_s < CHECKED_UNTIL_S; i++) {
        struct zone_span span = zone_span_at(zone, time_s);
        fuzz_must(span.start_s <= time_s && time_s < span.end_s, "a span contains its time");
        check_slots(zone, "30 2 * * *", time_s - 1);
        check_slots(zone, "30 * * * *", time_s - 1);
        time_s = span.end_s;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct zone_edition found;
    fuzz_write_file(fuzz_file("Zone"), bytes, len);
    fuzz_accepted = zone_files_find(fuzz_dir(), bytes_of_text("Zone"), NOW_S, &found) == 0;
    if (fuzz_accepted) {
        check_round_trips(&found.zone);
        check_changes(&found.zone);
    }
    return 0;
}
