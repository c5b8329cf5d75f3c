/* cron.c - the syntax is that of Vixie cron, with an optional field for seconds. Slots are searched in local time, one
 * span of the zone after the other. */
#include "store/codec/cron.h"
#include "store/text/calendar.h"
#include <stdarg.h>
#include <stdio.h>

#define SHOWN_BYTES_MAX 40
#define NAME_BYTES 3
#define EVERY_HOUR 0xffffffu
#define NONE 64 /* Greater than any value of a field. */
#define SHOWN(text) (int)((text).len < SHOWN_BYTES_MAX ? (text).len : SHOWN_BYTES_MAX), (const char *)(text).base

struct field_row {
    const char *noun;
    int min, max;
    const char *names; /* Three letters each, for the values from min on. */
    const char *range_of_names;
};

static const struct field_row fields[CRON_FIELDS] = {
    [CRON_SECOND] = {"second", 0, 59, "", ""},
    [CRON_MINUTE] = {"minute", 0, 59, "", ""},
    [CRON_HOUR] = {"hour", 0, 23, "", ""},
    [CRON_DAY] = {"day of the month", 1, 31, "", ""},
    [CRON_MONTH] = {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec", " or jan to dec"},
    [CRON_WEEKDAY] = {"day of the week", 0, 7, "sunmontuewedthufrisat", " or sun to sat"},
};

static const struct {
    const char *name, *fields;
} shorthands[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"}, {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@hourly", "0 * * * *"},
};

static bool has(const struct cron *cron, enum cron_field field, int value)
{
    return (cron->values[field] >> value & 1) != 0;
}

/* ---- Parsing ---- */

__attribute__((format(printf, 2, 3))) static bool reject(char error[CRON_ERROR_BYTES], const char *format, ...)
{
    va_list args;
    int len = snprintf(error, CRON_ERROR_BYTES, "ERR invalid cron expression: ");
    va_start(args, format);
    vsnprintf(error + len, CRON_ERROR_BYTES - (size_t)len, format, args);
    va_end(args);
    return false;
}

/* Moves the text before the separator from *rest to *ret. False: there is no separator, and *ret is all of it. */
static bool cut(struct bytes *rest, uint8_t separator, struct bytes *ret)
{
    size_t len = 0;
    while (len < rest->len && rest->base[len] != separator)
        len++;
    bool found = len < rest->len;
    *ret = bytes_at(rest->base, len);
    *rest = bytes_at(rest->base + len + found, rest->len - len - found);
    return found;
}

/* -1: not a number of up to four digits. */
static int number_of(struct bytes text)
{
    int n = text.len == 0 || text.len > 4 ? -1 : 0;
    for (size_t i = 0; i < text.len && n >= 0; i++)
        n = text.base[i] >= '0' && text.base[i] <= '9' ? n * 10 + text.base[i] - '0' : -1;
    return n;
}

static bool read_value(const struct field_row *row, struct bytes text, int *ret, char error[CRON_ERROR_BYTES])
{
    *ret = number_of(text);
    for (size_t at = 0; text.len == NAME_BYTES && row->names[at] != '\0'; at += NAME_BYTES)
        if (strncasecmp(row->names + at, (const char *)text.base, NAME_BYTES) == 0)
            *ret = row->min + (int)(at / NAME_BYTES);
    return (*ret >= row->min && *ret <= row->max) ||
           reject(error, "the %s must be from %d to %d%s, not '%.*s'", row->noun, row->min, row->max,
                  row->range_of_names, SHOWN(text));
}

/* "*", "a" or "a-b". With a step, "a" extends to the end of the field. */
static bool read_range(enum cron_field field, struct bytes text, bool has_step, int *ret_low, int *ret_high,
                       char error[CRON_ERROR_BYTES])
{
    const struct field_row *row = &fields[field];
    struct bytes low, high = text;
    *ret_low = row->min;
    *ret_high = field == CRON_WEEKDAY ? 6 : row->max;
    if (bytes_is_word(text, "*"))
        return true;
    bool is_range = text.len > 0 && text.base[0] != '-' && cut(&high, '-', &low);
    if (!read_value(row, is_range ? low : text, ret_low, error) ||
        (is_range && !read_value(row, high, ret_high, error)))
        return false;
    if (!is_range && (!has_step || *ret_low > *ret_high))
        *ret_high = *ret_low;
    if (field == CRON_WEEKDAY && *ret_high == 0 && *ret_low > 0)
        *ret_high = 7; /* As in "fri-sun". */
    return *ret_low <= *ret_high ||
           reject(error, "the range '%.*s' of the %s must not end before it begins", SHOWN(text), row->noun);
}

static bool read_item(enum cron_field field, struct bytes item, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    const struct field_row *row = &fields[field];
    struct bytes range;
    if (item.len > 0 && item.base[0] == '/')
        return reject(error, "the %s cannot be '%.*s'; write a step as */5, and omit the command of a crontab line",
                      row->noun, SHOWN(item));
    bool has_step = cut(&item, '/', &range);
    int low, high, step = has_step ? number_of(item) : 1, step_max = row->max - row->min + 1;
    if (!read_range(field, range, has_step, &low, &high, error))
        return false;
    if (step < 1 || step > step_max)
        return reject(error, "the step of the %s must be from 1 to %d, not '%.*s'", row->noun, step_max, SHOWN(item));
    for (int value = low; value <= high; value += step)
        ret->values[field] |= 1ull << (field == CRON_WEEKDAY ? value % 7 : value);
    return true;
}

static bool read_field(enum cron_field field, struct bytes text, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    struct bytes item;
    for (bool has_more = true; has_more;) {
        has_more = cut(&text, ',', &item);
        if (!read_item(field, item, ret, error))
            return false;
    }
    return true;
}

/* Returns the number of words, and stores the first CRON_FIELDS. */
static size_t split(struct bytes text, struct bytes ret[CRON_FIELDS])
{
    size_t n = 0;
    for (size_t begin = 0, end = 0; end <= text.len; end++) {
        if (end < text.len && text.base[end] != ' ' && text.base[end] != '\t')
            continue;
        if (end > begin && n++ < CRON_FIELDS)
            ret[n - 1] = bytes_at(text.base + begin, end - begin);
        begin = end + 1;
    }
    return n;
}

/* Each date falls on each day of the week in some year. */
static bool matches_a_date(const struct cron *cron)
{
    const int leap_year = 2000, first_day = __builtin_ctzll(cron->values[CRON_DAY]);
    for (int month = 1; month <= 12; month++)
        if (has(cron, CRON_MONTH, month) &&
            calendar_day_of(leap_year, month, first_day) < calendar_day_of(leap_year, month + 1, 1))
            return true;
    return cron->either_day;
}

bool cron_parse(struct bytes text, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    struct bytes words[CRON_FIELDS];
    size_t n = split(text, words);
    for (size_t i = 0; n == 1 && i < sizeof shorthands / sizeof *shorthands; i++)
        if (bytes_is_word(words[0], shorthands[i].name))
            n = split(bytes_of_text(shorthands[i].fields), words);
    if (n > 0 && words[0].base[0] == '@')
        return reject(error, "the shorthand must be @hourly, @daily, @weekly, @monthly or @yearly, not '%.*s'",
                      SHOWN(text));
    if (n != CRON_FIELDS - 1 && n != CRON_FIELDS)
        return reject(error, "expected 5 fields, or 6 with seconds, but '%.*s' has %zu", SHOWN(text), n);
    size_t first = CRON_FIELDS - n;
    *ret = (struct cron){.values[CRON_SECOND] = first == CRON_MINUTE,
                         .either_day = words[CRON_DAY - first].base[0] != '*' && words[n - 1].base[0] != '*'};
    for (size_t i = 0; i < n; i++)
        if (!read_field((enum cron_field)(first + i), words[i], ret, error))
            return false;
    return matches_a_date(ret) ||
           reject(error, "'%.*s' never matches, because none of its months has such a day", SHOWN(text));
}

/* ---- Slots ---- */

static int first_value(const struct cron *cron, enum cron_field field, int from)
{
    uint64_t rest = cron->values[field] >> from;
    return rest == 0 ? NONE : from + __builtin_ctzll(rest);
}

/* The first second of a day that matches, from from_s on. -1: none. */
static int first_time_of_day(const struct cron *cron, int from_s)
{
    while (from_s < CALENDAR_DAY_S) {
        int hour = from_s / 3600, minute = from_s / 60 % 60;
        int next_minute = first_value(cron, CRON_MINUTE, minute), second = first_value(cron, CRON_SECOND, from_s % 60);
        if (!has(cron, CRON_HOUR, hour) || next_minute == NONE)
            from_s = (hour + 1) * 3600;
        else if (next_minute > minute || second == NONE)
            from_s = hour * 3600 + (next_minute > minute ? next_minute : minute + 1) * 60;
        else
            return hour * 3600 + minute * 60 + second;
    }
    return -1;
}

/* The first day that matches, from `day` on. It is at most 40 years away. */
static int64_t first_day(const struct cron *cron, int64_t day)
{
    for (;;) {
        struct date date = calendar_date_of(day);
        int64_t month_end = calendar_day_of(date.year, date.month + 1, 1);
        for (; has(cron, CRON_MONTH, date.month) && day < month_end; day++, date.day++) {
            bool by_date = has(cron, CRON_DAY, date.day), by_week = has(cron, CRON_WEEKDAY, calendar_weekday_of(day));
            if (cron->either_day ? by_date || by_week : by_date && by_week)
                return day;
        }
        day = month_end;
    }
}

static int64_t first_local_time(const struct cron *cron, int64_t from_s)
{
    int64_t today = calendar_day_at(from_s);
    int time_s = first_time_of_day(cron, (int)(from_s - today * CALENDAR_DAY_S));
    int64_t day = first_day(cron, today + (time_s < 0));
    return day * CALENDAR_DAY_S + (day == today ? time_s : first_time_of_day(cron, 0));
}

/* The first slot from from_s on, if the span never ended. */
static int64_t first_in_span(const struct cron *cron, struct zone_span span, int64_t from_s)
{
    int64_t local_s = from_s + span.offset_s, old_end_s = span.start_s + span.offset_before_s;
    /* At a change, the search continues where the old local time ended: before the gap, or after the repetition. */
    if (cron->values[CRON_HOUR] != EVERY_HOUR && (from_s == span.start_s || local_s < old_end_s))
        local_s = old_end_s;
    int64_t slot_s = first_local_time(cron, local_s) - span.offset_s;
    return slot_s > from_s ? slot_s : from_s;
}

int64_t cron_next(const struct cron *cron, const struct zone *zone, int64_t after_s)
{
    for (int64_t from_s = after_s + 1; from_s < CALENDAR_END_S;) {
        struct zone_span span = zone_span_at(zone, from_s);
        int64_t slot_s = first_in_span(cron, span, from_s);
        if (slot_s < span.end_s)
            return slot_s < CALENDAR_END_S ? slot_s : CRON_NEVER;
        /* No local time from from_s to slot_s matches. Spans that are a day inside that range can be passed over. */
        bool can_pass = from_s + CALENDAR_DAY_S < span.end_s && span.end_s < slot_s - CALENDAR_DAY_S;
        from_s = can_pass ? slot_s - CALENDAR_DAY_S : span.end_s;
    }
    return CRON_NEVER;
}

int64_t cron_last(const struct cron *cron, const struct zone *zone, int64_t first_s, int64_t until_s)
{
    while (first_s < until_s) {
        int64_t middle_s = first_s + (until_s - first_s) / 2, slot_s = cron_next(cron, zone, middle_s);
        if (slot_s <= until_s)
            first_s = slot_s;
        else
            until_s = middle_s;
    }
    return first_s;
}
