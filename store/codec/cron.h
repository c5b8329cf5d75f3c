/* cron.h - cron expressions, and the slots that they match. Times are Unix times in seconds. Replicated behavior.
 *
 * When a zone changes its offset, an expression that matches every hour follows real time. Any other expression gets
 * one slot at the change for all its local times that are skipped, and none for the second pass of repeated times. */
#pragma once
#include "store/codec/command.h"
#include "store/text/zone.h"

#define CRON_BYTES_MAX 255
#define CRON_ERROR_BYTES 200
#define CRON_NEVER INT64_MAX

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t values[CRON_FIELDS]; /* One bit for each value that matches. Sunday is 0. */
    bool either_day;              /* Both day fields are restricted, and a match of one is enough. */
};

/* False: `error` holds the reply, with its code. An expression that matches no date is rejected too. */
bool cron_parse(struct bytes text, struct cron *ret, char error[CRON_ERROR_BYTES]);
/* The first slot after after_s, or CRON_NEVER if there is none before the year 10000. */
int64_t cron_next(const struct cron *cron, const struct zone *zone, int64_t after_s);
/* The last slot from first_s to until_s. first_s must be a slot. Costs up to 40 calls of cron_next(). */
int64_t cron_last(const struct cron *cron, const struct zone *zone, int64_t first_s, int64_t until_s);
