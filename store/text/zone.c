/* zone.c - a packed change has, from the lowest bit: the offset (24 bits, signed), the time (24, signed), the month,
 * the week (4 each) and the day (5). A packed single change has the offset, and then the Unix time. RFC 8536, section
 * 3.3, describes the text of a rule. */
#include "store/text/zone.h"
#include "store/text/calendar.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOUR_S 3600
#define OFFSET_S_MAX (24 * HOUR_S)
#define SHIFT_S_MAX (3 * HOUR_S)
#define TIME_S_MAX (167 * HOUR_S)
#define COMMON_YEAR 2001
#define FAR_S (INT64_MAX / 2)

static bool change_is_valid(const struct zone_change *c)
{
    if (c->month < 1 || c->month > 12 || abs(c->time_s) > TIME_S_MAX)
        return false;
    if (c->week != 0)
        return c->week <= 5 && c->day <= 6;
    return c->day >= 1 &&
           calendar_day_of(COMMON_YEAR, c->month, c->day) < calendar_day_of(COMMON_YEAR, c->month + 1, 1);
}

static bool is_valid(const struct zone *z)
{
    if (abs(z->to_standard.offset_s) > OFFSET_S_MAX)
        return false;
    return z->to_standard.month == 0 || (change_is_valid(&z->to_standard) && change_is_valid(&z->to_daylight) &&
                                         z->to_standard.month != z->to_daylight.month &&
                                         abs(z->to_daylight.offset_s - z->to_standard.offset_s) <= SHIFT_S_MAX);
}

bool zone_add_listed(struct zone *zone, int64_t until_s, int64_t offset_s)
{
    size_t n = zone->n_listed;
    if (n == ZONE_LISTED_MAX || until_s <= (n > 0 ? zone->listed[n - 1].until_s : 0) || until_s >= CALENDAR_END_S ||
        offset_s < -OFFSET_S_MAX || offset_s > OFFSET_S_MAX)
        return false;
    zone->listed[zone->n_listed++] = (struct zone_listed){until_s, offset_s};
    return true;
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

/* month.week.weekday */
static bool take_weekday(const char **at, struct zone_change *ret)
{
    return take_number(at, &ret->month) && ret->month > 0 && take(at, '.') && take_number(at, &ret->week) &&
           ret->week > 0 && take(at, '.') && take_number(at, &ret->day);
}

/* "Jn" counts the days from 1 without February 29. A bare "n" counts from 0, and zic writes it only before that day. */
static bool take_fixed_date(const char **at, struct zone_change *ret)
{
    bool is_julian = take(at, 'J');
    int n;
    if (!take_number(at, &n) || (is_julian ? n < 1 || n > 365 : n >= 31 + 28))
        return false;
    struct date date = calendar_date_of(calendar_day_of(COMMON_YEAR, 1, 1) + n - is_julian);
    ret->month = date.month;
    ret->day = date.day;
    return true;
}

/* ,date[/time] */
static bool take_date(const char **at, bool is_extended, struct zone_change *ret)
{
    ret->time_s = 2 * HOUR_S;
    return take(at, ',') && (take(at, 'M') ? take_weekday(at, ret) : is_extended && take_fixed_date(at, ret)) &&
           (!take(at, '/') || take_time(at, &ret->time_s));
}

static bool parse(const char *rule, bool is_extended, struct zone *ret)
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
    return take_date(&rule, is_extended, &ret->to_daylight) && take_date(&rule, is_extended, &ret->to_standard) &&
           *rule == '\0' && is_valid(ret);
}

bool zone_parse(const char *rule, struct zone *ret)
{
    return parse(rule, false, ret);
}

/* Daylight saving time begins on January 1, no later than it has ended on December 31 (RFC 8536, section 3.3.1). */
static bool is_always_daylight(const struct zone *z)
{
    const struct zone_change *begin = &z->to_daylight, *end = &z->to_standard;
    return begin->week == 0 && begin->month == 1 && begin->day == 1 && end->week == 0 && end->month == 12 &&
           end->day == 31 && end->time_s - begin->offset_s >= CALENDAR_DAY_S + begin->time_s - end->offset_s;
}

bool zone_parse_extended(const char *rule, struct zone *ret)
{
    if (!parse(rule, true, ret))
        return false;
    if (is_always_daylight(ret))
        *ret = (struct zone){.to_standard.offset_s = ret->to_daylight.offset_s};
    return is_valid(ret);
}

static bool take_integer(const char **at, int64_t *ret)
{
    int sign = take(at, '-') ? -1 : 1;
    size_t len = strspn(*at, "0123456789");
    if (len == 0 || len > 12)
        return false;
    for (*ret = 0; len > 0; len--)
        *ret = *ret * 10 + (int64_t)sign * (*(*at)++ - '0');
    return true;
}

bool zone_parse_listed(const char *text, struct zone *zone)
{
    int64_t until_s, offset_s;
    for (bool has_more = *text != '\0'; has_more; has_more = take(&text, ','))
        if (!take_integer(&text, &until_s) || !take(&text, '=') || !take_integer(&text, &offset_s) ||
            !zone_add_listed(zone, until_s, offset_s))
            return false;
    return *text == '\0';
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
    if (c->week != 0)
        snprintf(rule + len, ZONE_RULE_BYTES - len, ",M%d.%d.%d", c->month, c->week, c->day);
    else
        snprintf(rule + len, ZONE_RULE_BYTES - len, ",J%d",
                 (int)(calendar_day_of(COMMON_YEAR, c->month, c->day) - calendar_day_of(COMMON_YEAR, 1, 0)));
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

const char *zone_format_listed(const struct zone *zone, char ret[ZONE_LISTED_BYTES])
{
    ret[0] = '\0';
    for (size_t i = 0, len = 0; i < zone->n_listed; i++)
        len += (size_t)snprintf(ret + len, ZONE_LISTED_BYTES - len, "%s%lld=%lld", i == 0 ? "" : ",",
                                (long long)zone->listed[i].until_s, (long long)zone->listed[i].offset_s);
    return ret;
}

/* ---- Packing ---- */

static int64_t pack(const struct zone_change *c)
{
    return (int64_t)(((uint64_t)c->offset_s & 0xffffff) | ((uint64_t)c->time_s & 0xffffff) << 24 |
                     (uint64_t)c->month << 48 | (uint64_t)c->week << 52 | (uint64_t)c->day << 56);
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
                                .day = (int)(bits >> 56 & 31)};
}

void zone_pack(const struct zone *zone, int64_t ret[ZONE_NUMS_MAX])
{
    memset(ret, 0, ZONE_NUMS_MAX * sizeof *ret);
    ret[0] = pack(&zone->to_standard);
    ret[1] = pack(&zone->to_daylight);
    for (size_t i = 0; i < zone->n_listed; i++)
        ret[ZONE_NUMS + i] = zone->listed[i].until_s << 24 | (zone->listed[i].offset_s & 0xffffff);
}

bool zone_unpack(const int64_t nums[ZONE_NUMS_MAX], struct zone *ret)
{
    *ret = (struct zone){.to_standard = unpack((uint64_t)nums[0]), .to_daylight = unpack((uint64_t)nums[1])};
    for (size_t i = ZONE_NUMS; i < ZONE_NUMS_MAX && nums[i] != 0; i++)
        if (!zone_add_listed(ret, (int64_t)((uint64_t)nums[i] >> 24), signed_24((uint64_t)nums[i])))
            return false;
    return is_valid(ret);
}

bool zone_equal(const struct zone *a, const struct zone *b)
{
    int64_t x[ZONE_NUMS_MAX], y[ZONE_NUMS_MAX];
    zone_pack(a, x);
    zone_pack(b, y);
    return memcmp(x, y, sizeof x) == 0;
}

/* ---- Offsets ---- */

static int64_t local_time_of(const struct zone_change *c, int year)
{
    int64_t first = calendar_day_of(year, c->month, 1);
    if (c->week == 0)
        return (first + c->day - 1) * CALENDAR_DAY_S + c->time_s;
    int64_t day = first + (c->day - calendar_weekday_of(first) + 7) % 7 + (int64_t)(c->week - 1) * 7;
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

static struct zone_span span_of_rule(const struct zone *zone, int64_t time_s)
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

struct zone_span zone_span_at(const struct zone *zone, int64_t time_s)
{
    size_t i = 0;
    while (i < zone->n_listed && zone->listed[i].until_s <= time_s)
        i++;
    int32_t offset_s = i < zone->n_listed ? (int32_t)zone->listed[i].offset_s : 0;
    struct zone_span span = i < zone->n_listed ? (struct zone_span){-FAR_S, zone->listed[i].until_s, offset_s, offset_s}
                                               : span_of_rule(zone, time_s);
    if (i > 0 && span.start_s <= zone->listed[i - 1].until_s) {
        span.start_s = zone->listed[i - 1].until_s;
        span.offset_before_s = (int32_t)zone->listed[i - 1].offset_s;
    }
    return span;
}

bool zone_agrees(const struct zone *a, const struct zone *b, int64_t from_s, int64_t until_s)
{
    while (from_s < until_s) {
        struct zone_span x = zone_span_at(a, from_s), y = zone_span_at(b, from_s);
        if (x.offset_s != y.offset_s)
            return false;
        from_s = x.end_s < y.end_s ? x.end_s : y.end_s;
    }
    return true;
}
