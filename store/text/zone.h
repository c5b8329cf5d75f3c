/* zone.h - the rule of a time zone, as in the POSIX variable TZ: an offset, and at most two changes a year.
 *
 * Hosts have different zone databases, so the state machine never reads one. The node that receives a command looks
 * the zone up, and puts its rule into the log as two numbers. Times are in seconds. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct zone_change {
    int32_t offset_s;         /* East of UTC, after the change. */
    int month, week, weekday; /* Week 5 is the last, and weekday 0 is Sunday. Month 0: the zone never changes. */
    int32_t time_s;           /* On the local clock before the change. */
};

/* All zero is UTC. */
struct zone {
    struct zone_change to_standard, to_daylight;
};

#define ZONE_NUMS 2 /* Two zeros are UTC. */

/* Parses a rule such as "CET-1CEST,M3.5.0,M10.5.0/3". False: it is invalid, or has dates in another form than "M". */
bool zone_parse(const char *rule, struct zone *ret);
/* The text of a rule for zone_parse(). Its times are named STD and DST. Returns ret. */
#define ZONE_RULE_BYTES 128
const char *zone_format(const struct zone *zone, char ret[ZONE_RULE_BYTES]);
void zone_pack(const struct zone *zone, int64_t ret[ZONE_NUMS]);
/* False: the numbers are not those of a valid rule. */
bool zone_unpack(const int64_t nums[ZONE_NUMS], struct zone *ret);

/* The Unix times [start_s, end_s) between two changes. */
struct zone_span {
    int64_t start_s, end_s;
    int32_t offset_s, offset_before_s;
};
struct zone_span zone_span_at(const struct zone *zone, int64_t time_s);
