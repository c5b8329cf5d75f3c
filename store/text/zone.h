/* zone.h - the offsets of a time zone: a list of single changes, and after them a yearly rule as in the POSIX variable
 * TZ, with an offset and at most two changes a year.
 *
 * Hosts have different zone databases, so the state machine never reads one. A node looks the zone up, and puts it into
 * the log as numbers. Times are in seconds. */
#pragma once
#include <stddef.h>
#include <stdint.h>

struct zone_change {
    int32_t offset_s; /* East of UTC, after the change. */
    int month, week;  /* Week 5 is the last. Week 0: a fixed date. Month 0: the rule has no changes. */
    int day;          /* Of the week, where 0 is Sunday; or of the month, for a fixed date. */
    int32_t time_s;   /* On the local clock before the change. */
};

#define ZONE_LISTED_MAX 16

/* All zero is UTC. */
struct zone {
    struct zone_change to_standard, to_daylight;
    /* From feature level 4. Each offset applies before its time, and the rule applies from the last time on. */
    size_t n_listed;
    struct zone_listed {
        int64_t until_s, offset_s;
    } listed[ZONE_LISTED_MAX];
};

/* Parses a rule such as "CET-1CEST,M3.5.0,M10.5.0/3". False: it is invalid, or has dates in another form than "M". */
[[nodiscard]] bool zone_parse(const char *rule, struct zone *ret);
/* The same for feature level 4, which also has fixed dates such as "J79", and daylight saving time all year. */
[[nodiscard]] bool zone_parse_extended(const char *rule, struct zone *ret);
/* The text of the rule. Its times are named STD and DST. Returns ret. */
#define ZONE_RULE_BYTES 128
const char *zone_format(const struct zone *zone, char ret[ZONE_RULE_BYTES]);

/* Appends a single change. False: the list is full, the time is not after the last, or a number is out of range. */
bool zone_add_listed(struct zone *zone, int64_t until_s, int64_t offset_s);
/* The single changes as text, such as "1801969200=3600,1804993200=0". Parsing appends them to the zone's list. */
#define ZONE_LISTED_BYTES (ZONE_LISTED_MAX * 24)
const char *zone_format_listed(const struct zone *zone, char ret[ZONE_LISTED_BYTES]);
[[nodiscard]] bool zone_parse_listed(const char *text, struct zone *zone);

/* A packed zone has ZONE_NUMS numbers for the rule, and one for each single change. Zeros fill the rest. */
#define ZONE_NUMS 2
#define ZONE_NUMS_MAX (ZONE_NUMS + ZONE_LISTED_MAX)
void zone_pack(const struct zone *zone, int64_t ret[ZONE_NUMS_MAX]);
/* False: the numbers are not those of a valid zone. */
bool zone_unpack(const int64_t nums[ZONE_NUMS_MAX], struct zone *ret);
bool zone_equal(const struct zone *a, const struct zone *b);

/* A zone as a release of the zone database describes it. */
struct zone_edition {
    struct zone zone;
    int64_t release; /* 202502 for "2025b", so that later releases are greater. 0: not known. */
};
#define ZONE_RELEASE_MAX 999999
#define ZONE_NOT_FOUND (-1) /* Instead of the release in SCHEDULE SET: the receiving node cannot read the zone. */

/* The Unix times [start_s, end_s) between two changes. */
struct zone_span {
    int64_t start_s, end_s;
    int32_t offset_s, offset_before_s;
};
struct zone_span zone_span_at(const struct zone *zone, int64_t time_s);
/* Whether both zones have the same offset at all times in [from_s, until_s). */
bool zone_agrees(const struct zone *a, const struct zone *b, int64_t from_s, int64_t until_s);
