/* cron.h - cron expressions, and the slots that they match. Times are Unix times in seconds. Replicated behavior.
 *
 * When a zone changes its offset, an expression that matches every hour follows real time. Any other expression gets
 * one slot at the change for all its local times that are skipped. Local times that occur twice have slots in the first
 * pass, and in the second pass only if `repeats` is set. */
#pragma once
#include "store/codec/command.h"
#include "store/codec/level.h"
#include "store/text/zone.h"

#define CRON_BYTES_MAX 255
#define CRON_ERROR_BYTES 200
#define CRON_NEVER INT64_MAX

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t values[CRON_FIELDS]; /* One bit for each value that matches. Sunday is 0. */
    bool either_day;              /* Both day fields are restricted, and a match of one is enough. */
    /* The rest needs feature level 4. */
    bool repeats;             /* The times of day are an interval, such as minutes 0-59/10 or hours 0-5. */
    uint32_t days_before_end; /* Bit n: n days before the last day of the month. */
    uint8_t last_weekdays;    /* Bit n: the last weekday n of the month. */
    uint64_t nth_weekdays;    /* Bit 7 * week + n: weekday n of that week of the month, counted from 0. */
    int64_t every_s;          /* Not 0: the slots are the multiples of this period, and no field applies. */
};

/* False: `error` holds the reply, with its code. An expression that matches no date is rejected too. Feature level 4
 * adds "?", "L", "#", "@every" and a prefix with the time zone. Level 6 accepts every form of duration in "@every". */
[[nodiscard]] bool cron_parse(unsigned level, struct bytes text, struct cron *ret, char error[CRON_ERROR_BYTES]);
/* The name after a leading "CRON_TZ=" or "TZ=". It points into the text, and is empty if there is none. */
struct bytes cron_zone_name(struct bytes text);
/* Whether a local time that occurs twice gets only one slot. */
bool cron_has_fixed_times(const struct cron *cron);

/* The first slot after after_s, or CRON_NEVER if there is none before the year 10000. */
int64_t cron_next(const struct cron *cron, const struct zone *zone, int64_t after_s);
/* The last slot from first_s to until_s. first_s must be a slot. Costs up to 40 calls of cron_next(). */
int64_t cron_last(const struct cron *cron, const struct zone *zone, int64_t first_s, int64_t until_s);
