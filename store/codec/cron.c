/* cron.c - the syntax is that of Vixie cron, with an optional field for seconds. The extended syntax adds "?",
 * "@every" and "CRON_TZ=" of Go's robfig/cron, which Kubernetes uses, and "L" and "#" of Quartz. Slots are searched in
 * local time, one span of the zone after the other. */
#include "store/codec/cron.h"
#include "store/base/duration.h"
#include "store/text/calendar.h"
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#define SHOWN_BYTES_MAX 40
#define NAME_BYTES 3
#define EVERY_HOUR 0xffffffu
#define NONE 64 /* Greater than any value of a field. */
#define WEEKS_MAX 5
#define DAYS_BEFORE_END_MAX 30
#define EVERY_DAYS_MAX 3660
#define EVERY_NS_MAX (SECOND_NS * EVERY_DAYS_MAX * CALENDAR_DAY_S)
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

static bool matches_day(const struct cron *cron, int day, int weekday, int days_in_month)
{
    int days_left = days_in_month - day;
    bool by_date = has(cron, CRON_DAY, day) || (cron->days_before_end >> days_left & 1) != 0;
    bool by_week = has(cron, CRON_WEEKDAY, weekday) || (days_left < 7 && (cron->last_weekdays >> weekday & 1) != 0) ||
                   (cron->nth_weekdays >> ((day - 1) / 7 * 7 + weekday) & 1) != 0;
    return cron->either_day ? by_date || by_week : by_date && by_week;
}

/* ---- Parsing ---- */

[[gnu::format(printf, 2, 3)]] static bool reject(char error[CRON_ERROR_BYTES], const char *format, ...)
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

static bool read_item(enum cron_field field, struct bytes item, bool is_extended, struct cron *ret,
                      char error[CRON_ERROR_BYTES])
{
    const struct field_row *row = &fields[field];
    struct bytes range;
    if (item.len > 0 && item.base[0] == '/')
        return reject(error, "the %s cannot be '%.*s'; write a step as */5, and omit the command of a crontab line",
                      row->noun, SHOWN(item));
    bool has_step = cut(&item, '/', &range);
    if (is_extended && bytes_is_word(range, "?"))
        range = bytes_of_text("*");
    int low, high, step = has_step ? number_of(item) : 1, step_max = row->max - row->min + 1;
    if (!read_range(field, range, has_step, &low, &high, error))
        return false;
    if (step < 1 || step > step_max)
        return reject(error, "the step of the %s must be from 1 to %d, not '%.*s'", row->noun, step_max, SHOWN(item));
    for (int value = low; value <= high; value += step)
        ret->values[field] |= 1ull << (field == CRON_WEEKDAY ? value % 7 : value);
    return true;
}

/* "L" or "L-3". */
static bool read_last_day(struct bytes item, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    int n = item.len == 1 ? 0 : item.base[1] == '-' ? number_of(bytes_at(item.base + 2, item.len - 2)) : -1;
    if (n < 0 || n > DAYS_BEFORE_END_MAX)
        return reject(error, "the last days of the month are L and L-1 to L-%d, not '%.*s'", DAYS_BEFORE_END_MAX,
                      SHOWN(item));
    ret->days_before_end |= 1u << n;
    return true;
}

/* "5L" or "friL". */
static bool read_last_weekday(struct bytes item, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    int weekday;
    if (item.len == 1)
        return reject(error, "L must follow a day of the week, as in 5L or friL for the last Friday of the month");
    if (!read_value(&fields[CRON_WEEKDAY], bytes_at(item.base, item.len - 1), &weekday, error))
        return false;
    ret->last_weekdays |= (uint8_t)(1u << weekday % 7);
    return true;
}

/* "5#2" or "fri#2". */
static bool read_nth_weekday(struct bytes item, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    struct bytes name;
    int weekday;
    cut(&item, '#', &name);
    if (!read_value(&fields[CRON_WEEKDAY], name, &weekday, error))
        return false;
    int n = number_of(item);
    if (n < 1 || n > WEEKS_MAX)
        return reject(error, "the number after # must be from 1 to %d, not '%.*s'", WEEKS_MAX, SHOWN(item));
    ret->nth_weekdays |= 1ull << (7 * (n - 1) + weekday % 7);
    return true;
}

static bool contains(struct bytes text, char character)
{
    return text.len > 0 && memchr(text.base, character, text.len) != NULL;
}

static bool is_letter_l(struct bytes text, size_t at)
{
    return at < text.len && (text.base[at] == 'L' || text.base[at] == 'l');
}

static bool read_extended_item(enum cron_field field, struct bytes item, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    if (field == CRON_DAY && is_letter_l(item, 0))
        return read_last_day(item, ret, error);
    if (field == CRON_WEEKDAY && contains(item, '#'))
        return read_nth_weekday(item, ret, error);
    if (field == CRON_WEEKDAY && is_letter_l(item, item.len - 1))
        return read_last_weekday(item, ret, error);
    struct cron own = {0};
    if (!read_item(field, item, true, &own, error))
        return false;
    uint64_t values = own.values[field];
    ret->values[field] |= values;
    ret->repeats |=
        (field == CRON_MINUTE && (values & (values - 1)) != 0) || (field == CRON_HOUR && (values & values >> 1) != 0);
    return true;
}

static bool read_field(enum cron_field field, struct bytes text, bool is_extended, struct cron *ret,
                       char error[CRON_ERROR_BYTES])
{
    struct bytes item;
    for (bool has_more = true; has_more;) {
        has_more = cut(&text, ',', &item);
        if (!(is_extended ? read_extended_item(field, item, ret, error) : read_item(field, item, false, ret, error)))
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

static int days_in(int year, int month)
{
    return (int)(calendar_day_of(year, month + 1, 1) - calendar_day_of(year, month, 1));
}

static bool matches_a_month(const struct cron *cron, int days_in_month)
{
    for (int day = 1; day <= days_in_month; day++)
        for (int weekday = 0; weekday < 7; weekday++)
            if (matches_day(cron, day, weekday, days_in_month))
                return true;
    return false;
}

/* Each date falls on each day of the week in some leap year, and in some other year. */
static bool matches_a_date(const struct cron *cron)
{
    const int leap_year = 2000;
    for (int month = 1; month <= 12; month++)
        if (has(cron, CRON_MONTH, month) &&
            (matches_a_month(cron, days_in(leap_year, month)) || (month == 2 && matches_a_month(cron, 28))))
            return true;
    return false;
}

static bool is_restricted(struct bytes word)
{
    return word.base[0] != '*' && word.base[0] != '?';
}

static bool parse_fields(struct bytes text, bool is_extended, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    struct bytes words[CRON_FIELDS];
    size_t n = split(text, words);
    for (size_t i = 0; n == 1 && i < countof(shorthands); i++)
        if (bytes_is_word(words[0], shorthands[i].name))
            n = split(bytes_of_text(shorthands[i].fields), words);
    if (n > 0 && words[0].base[0] == '@')
        return reject(error, "the shorthand must be %s@hourly, @daily, @weekly, @monthly or @yearly, not '%.*s'",
                      is_extended ? "@every, " : "", SHOWN(text));
    if (n != CRON_FIELDS - 1 && n != CRON_FIELDS)
        return reject(error, "expected 5 fields, or 6 with seconds, but '%.*s' has %zu", SHOWN(text), n);
    size_t first = CRON_FIELDS - n;
    *ret = (struct cron){.values[CRON_SECOND] = first == CRON_MINUTE,
                         .either_day = is_restricted(words[CRON_DAY - first]) && is_restricted(words[n - 1])};
    for (size_t i = 0; i < n; i++)
        if (!read_field((enum cron_field)(first + i), words[i], is_extended, ret, error))
            return false;
    return matches_a_date(ret) ||
           reject(error, "'%.*s' never matches, because none of its months has such a day", SHOWN(text));
}

/* ---- Durations and zone prefixes ---- */

/* Below feature level 6, the duration must be as Go writes it, such as "90s", "1h30m" or "1.5h". */
static bool parse_every(unsigned level, struct bytes duration, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    int64_t total_ns = duration_parse(duration, 0);
    if (level >= LEVEL_SIXTH && total_ns == DURATION_EINVALID)
        return reject(error, "@every needs a duration, such as 90s, 1h30m or 1d, not '%.*s'", SHOWN(duration));
    for (size_t i = 0; level < LEVEL_SIXTH && i < duration.len; i++)
        if (total_ns == DURATION_EINVALID || !contains(bytes_of_text("0123456789.hms"), (char)duration.base[i]))
            return reject(error, "@every needs a duration in h, m or s, such as 90s or 1h30m, not '%.*s'",
                          SHOWN(duration));
    if (total_ns <= 0 || total_ns > EVERY_NS_MAX || total_ns % SECOND_NS != 0)
        return reject(error, "the duration of @every must be whole seconds from 1s to %dh, not '%.*s'",
                      EVERY_DAYS_MAX * 24, SHOWN(duration));
    *ret = (struct cron){.every_s = total_ns / SECOND_NS};
    return true;
}

/* False: the text has no prefix with a zone. */
static bool find_zone_name(struct bytes text, struct bytes *ret)
{
    struct bytes words[CRON_FIELDS], variable;
    if (split(text, words) == 0 || !cut(&words[0], '=', &variable))
        return false;
    *ret = words[0];
    return bytes_is_word(variable, "CRON_TZ") || bytes_is_word(variable, "TZ");
}

struct bytes cron_zone_name(struct bytes text)
{
    struct bytes name;
    return find_zone_name(text, &name) ? name : bytes_of_text("");
}

bool cron_parse(unsigned level, struct bytes text, struct cron *ret, char error[CRON_ERROR_BYTES])
{
    struct bytes words[CRON_FIELDS], zone;
    if (level < LEVEL_FOURTH)
        return parse_fields(text, false, ret, error);
    if (find_zone_name(text, &zone)) {
        if (zone.len == 0)
            return reject(error, "the time zone is missing; expected a prefix such as CRON_TZ=Europe/Berlin");
        size_t end = (size_t)(zone.base - text.base) + zone.len;
        end += end < text.len;
        text = bytes_at(text.base + end, text.len - end);
    }
    size_t n = split(text, words);
    if (n == 0 || !bytes_is_word(words[0], "@every"))
        return parse_fields(text, true, ret, error);
    if (n < 2 || (n > 2 && level < LEVEL_SIXTH))
        return reject(error, "@every needs one duration, such as 90s or 1h30m, not '%.*s'", SHOWN(text));
    size_t len = n == 2 ? words[1].len : text.len - (size_t)(words[1].base - text.base);
    return parse_every(level, bytes_at(words[1].base, len), ret, error);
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
        int days_in_month = date.day + (int)(month_end - day) - 1;
        for (; has(cron, CRON_MONTH, date.month) && day < month_end; day++, date.day++)
            if (matches_day(cron, date.day, calendar_weekday_of(day), days_in_month))
                return day;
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

bool cron_has_fixed_times(const struct cron *cron)
{
    return cron->every_s == 0 && cron->values[CRON_HOUR] != EVERY_HOUR && !cron->repeats;
}

/* The first slot from from_s on, if the span never ended. */
static int64_t first_in_span(const struct cron *cron, struct zone_span span, int64_t from_s)
{
    int64_t local_s = from_s + span.offset_s, old_end_s = span.start_s + span.offset_before_s;
    /* At a change, the search continues where the old local time ended: before the gap, or after the repetition. */
    if (local_s < old_end_s ? cron_has_fixed_times(cron)
                            : from_s == span.start_s && cron->values[CRON_HOUR] != EVERY_HOUR)
        local_s = old_end_s;
    int64_t slot_s = first_local_time(cron, local_s) - span.offset_s;
    return slot_s > from_s ? slot_s : from_s;
}

int64_t cron_next(const struct cron *cron, const struct zone *zone, int64_t after_s)
{
    if (cron->every_s != 0) {
        int64_t slot_s = after_s - after_s % cron->every_s + cron->every_s;
        return slot_s < CALENDAR_END_S ? slot_s : CRON_NEVER;
    }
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
