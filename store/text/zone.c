/* zone.c - a packed change has, from the lowest bit: the offset (24 bits, signed), the time (24, signed), the month,
 * the week and the weekday (4 each). RFC 8536, section 3.3, describes the text of a rule. */
#include "store/text/zone.h"
#include "store/text/calendar.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOUR_S 3600
#define OFFSET_S_MAX (24 * HOUR_S)
#define SHIFT_S_MAX (3 * HOUR_S)
#define TIME_S_MAX (167 * HOUR_S)
#define FAR_S (INT64_MAX / 2)

static bool change_is_valid(const struct zone_change *c)
{
    return c->month >= 1 && c->month <= 12 && c->week >= 1 && c->week <= 5 && c->weekday <= 6 &&
           abs(c->time_s) <= TIME_S_MAX;
}

static bool is_valid(const struct zone *z)
{
    if (abs(z->to_standard.offset_s) > OFFSET_S_MAX)
        return false;
    return z->to_standard.month == 0 || (change_is_valid(&z->to_standard) && change_is_valid(&z->to_daylight) &&
                                         z->to_standard.month != z->to_daylight.month &&
                                         abs(z->to_daylight.offset_s - z->to_standard.offset_s) <= SHIFT_S_MAX);
}

/* ---- Parsing. Each function advances *at. ---- */

static bool take(const char **at, char expected)
{
    bool found = **at == expected;
    *at += found;
    return found;
}

static bool take_number(const char **at, int *ret)
{
    size_t len = strspn(*at, "0123456789");
    if (len == 0 || len > 3)
        return false;
    for (*ret = 0; len > 0; len--)
        *ret = *ret * 10 + *(*at)++ - '0';
    return true;
}

static bool take_name(const char **at)
{
    bool is_quoted = take(at, '<');
    size_t len = strcspn(*at, is_quoted ? ">" : "+-,0123456789");
    *at += len;
    return len >= 3 && (!is_quoted || take(at, '>'));
}

/* [+-]hh[:mm[:ss]] */
static bool take_time(const char **at, int32_t *ret)
{
    int sign = !take(at, '+') && take(at, '-') ? -1 : 1, hours, minutes = 0, seconds = 0;
    if (!take_number(at, &hours) || (take(at, ':') && !take_number(at, &minutes)) ||
        (take(at, ':') && !take_number(at, &seconds)))
        return false;
    *ret = sign * (hours * HOUR_S + minutes * 60 + seconds);
    return true;
}

/* ,Mmonth.week.weekday[/time] */
static bool take_date(const char **at, struct zone_change *ret)
{
    ret->time_s = 2 * HOUR_S;
    return take(at, ',') && take(at, 'M') && take_number(at, &ret->month) && ret->month > 0 && take(at, '.') &&
           take_number(at, &ret->week) && take(at, '.') && take_number(at, &ret->weekday) &&
           (!take(at, '/') || take_time(at, &ret->time_s));
}

bool zone_parse(const char *rule, struct zone *ret)
{
    int32_t west_s;
    *ret = (struct zone){0};
    if (!take_name(&rule) || !take_time(&rule, &west_s))
        return false;
    ret->to_standard.offset_s = -west_s;
    if (*rule == '\0')
        return is_valid(ret);
    west_s -= HOUR_S;
    if (!take_name(&rule) || (*rule != ',' && !take_time(&rule, &west_s)))
        return false;
    ret->to_daylight.offset_s = -west_s;
    return take_date(&rule, &ret->to_daylight) && take_date(&rule, &ret->to_standard) && *rule == '\0' && is_valid(ret);
}

/* ---- Formatting. Each function appends to `rule`. ---- */

static void put_time(char rule[ZONE_RULE_BYTES], const char *before, int32_t time_s)
{
    size_t len = strlen(rule);
    int s = abs(time_s);
    snprintf(rule + len, ZONE_RULE_BYTES - len, "%s%s%d:%02d:%02d", before, time_s < 0 ? "-" : "", s / HOUR_S,
             s / 60 % 60, s % 60);
}

static void put_date(char rule[ZONE_RULE_BYTES], const struct zone_change *c)
{
    size_t len = strlen(rule);
    snprintf(rule + len, ZONE_RULE_BYTES - len, ",M%d.%d.%d", c->month, c->week, c->weekday);
    put_time(rule, "/", c->time_s);
}

const char *zone_format(const struct zone *zone, char ret[ZONE_RULE_BYTES])
{
    ret[0] = '\0';
    put_time(ret, "STD", -zone->to_standard.offset_s);
    if (zone->to_standard.month != 0) {
        put_time(ret, "DST", -zone->to_daylight.offset_s);
        put_date(ret, &zone->to_daylight);
        put_date(ret, &zone->to_standard);
    }
    return ret;
}

/* ---- Packing ---- */

static int64_t pack(const struct zone_change *c)
{
    return (int64_t)(((uint64_t)c->offset_s & 0xffffff) | ((uint64_t)c->time_s & 0xffffff) << 24 |
                     (uint64_t)c->month << 48 | (uint64_t)c->week << 52 | (uint64_t)c->weekday << 56);
}

static int32_t signed_24(uint64_t bits)
{
    return (int32_t)((bits & 0xffffff) ^ 0x800000) - 0x800000;
}

static struct zone_change unpack(uint64_t bits)
{
    return (struct zone_change){.offset_s = signed_24(bits),
                                .time_s = signed_24(bits >> 24),
                                .month = (int)(bits >> 48 & 15),
                                .week = (int)(bits >> 52 & 15),
                                .weekday = (int)(bits >> 56 & 15)};
}

void zone_pack(const struct zone *zone, int64_t ret[ZONE_NUMS])
{
    ret[0] = pack(&zone->to_standard);
    ret[1] = pack(&zone->to_daylight);
}

bool zone_unpack(const int64_t nums[ZONE_NUMS], struct zone *ret)
{
    *ret = (struct zone){unpack((uint64_t)nums[0]), unpack((uint64_t)nums[1])};
    return is_valid(ret);
}

/* ---- Offsets ---- */

static int64_t local_time_of(const struct zone_change *c, int year)
{
    int64_t first = calendar_day_of(year, c->month, 1);
    int64_t day = first + (c->weekday - calendar_weekday_of(first) + 7) % 7 + (int64_t)(c->week - 1) * 7;
    if (day >= calendar_day_of(year, c->month + 1, 1))
        day -= 7;
    return day * CALENDAR_DAY_S + c->time_s;
}

static void narrow_span(struct zone_span *span, int64_t time_s, const struct zone_change *c, int32_t before_s, int year)
{
    int64_t at_s = local_time_of(c, year) - before_s;
    if (at_s > time_s && at_s < span->end_s)
        span->end_s = at_s;
    else if (at_s <= time_s && at_s > span->start_s)
        *span = (struct zone_span){at_s, span->end_s, c->offset_s, before_s};
}

struct zone_span zone_span_at(const struct zone *zone, int64_t time_s)
{
    struct zone_span span = {-FAR_S, FAR_S, zone->to_standard.offset_s, zone->to_standard.offset_s};
    if (zone->to_standard.month == 0)
        return span;
    int this_year = calendar_date_of(calendar_day_at(time_s)).year;
    for (int year = this_year - 1; year <= this_year + 1; year++) {
        narrow_span(&span, time_s, &zone->to_daylight, zone->to_standard.offset_s, year);
        narrow_span(&span, time_s, &zone->to_standard, zone->to_daylight.offset_s, year);
    }
    return span;
}
