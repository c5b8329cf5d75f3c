/* moment.c - a calendar time is first read as if it were UTC, and then shifted by its zone's offset. */
#include "node/cli/base/moment.h"
#include "store/base/clock.h"
#include "store/base/zone_database.h"
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DAY_S 86400
#define UTC_FORMAT TIME_TEXT_SECONDS ".000 UTC"

/* The C library silently uses UTC if TZ names a zone that has no file. This function replaces such a name if it is a
 * link, and otherwise returns false. A POSIX rule, such as CET-1CEST, needs no file. */
static bool select_zone(void)
{
    char target[ZONE_NAME_BYTES_MAX + 1];
    const char *name = getenv("TZ");
    if (name == NULL)
        return true;
    name += name[0] == ':';
    if (name[0] == '/')
        return access(name, R_OK) == 0 || strcmp(name, "/etc/localtime") == 0;
    if (!zone_database_resolve(zone_database_directory(), name, target))
        return name[0] == '\0' || strcmp(name, "UTC") == 0 || strcmp(name, "Etc/UTC") == 0 ||
               strcmp(name, "GMT") == 0 || isdigit((unsigned char)name[strcspn(name, "/0123456789")]);
    if (strcmp(name, target) != 0 && setenv("TZ", target, true) == 0)
        tzset();
    return true;
}

static struct tm *split_local(const time_t *when, struct tm *ret)
{
    static bool is_selected;
    if (!is_selected)
        select_zone();
    is_selected = true;
    return localtime_r(when, ret);
}

static long local_offset_s(time_t when)
{
    struct tm local = {0};
    split_local(&when, &local);
    return local.tm_gmtoff;
}

static bool has_date(const char *text)
{
    return strspn(text, "0123456789") == 4;
}

/* The readers below advance *at past what they accept. */
static bool skip(const char **at, const char *word)
{
    bool is_there = strncasecmp(*at, word, strlen(word)) == 0;
    *at += is_there ? strlen(word) : 0;
    return is_there;
}

/* One or two digits. */
static bool read_field(const char **at, int digits_min, int max, int *ret)
{
    int digits = 0;
    for (*ret = 0; digits < 2 && isdigit((unsigned char)**at); digits++)
        *ret = *ret * 10 + *(*at)++ - '0';
    return digits >= digits_min && *ret <= max;
}

/* Returns the day's 00:00. Text that names no day means today. */
static bool read_day(const char **at, time_t now, time_t *ret)
{
    struct tm day = {0};
    if (has_date(*at)) {
        if ((*at = strptime(*at, "%Y-%m-%d", &day)) == NULL)
            return false;
        int day_of_month = day.tm_mday;
        *ret = timegm(&day);
        return day.tm_mday == day_of_month; /* timegm() turns February 30 into a day of March. */
    }
    *ret = (now + local_offset_s(now)) / DAY_S * DAY_S;
    if (skip(at, "yesterday"))
        *ret -= DAY_S;
    else
        skip(at, "today");
    return true;
}

/* HH:MM[:SS[.FRACTION]] */
static bool read_time_of_day(const char **at, int64_t *ret_ms)
{
    int hour, minute, second = 0;
    if (!read_field(at, 1, 23, &hour) || !skip(at, ":") || !read_field(at, 2, 59, &minute))
        return false;
    bool has_seconds = skip(at, ":");
    if (has_seconds && !read_field(at, 2, 59, &second))
        return false;
    *ret_ms = ((hour * 60 + minute) * 60 + second) * 1000;
    if (has_seconds && (skip(at, ".") || skip(at, ",")))
        for (int unit_ms = 100; isdigit((unsigned char)**at); unit_ms /= 10)
            *ret_ms += (*(*at)++ - '0') * unit_ms;
    return true;
}

/* Z, UTC, +HH, +HHMM or +HH:MM, and then the end of the text. */
static bool read_zone(const char *at, int *ret_offset_s)
{
    int hours = 0, minutes = 0;
    skip(&at, " ");
    int sign = *at == '-' ? -1 : 1;
    if (skip(&at, "+") || skip(&at, "-")) {
        if (!read_field(&at, 2, 23, &hours) || ((skip(&at, ":") || *at != '\0') && !read_field(&at, 2, 59, &minutes)))
            return false;
    } else if (!skip(&at, "Z") && !skip(&at, "UTC"))
        return false;
    *ret_offset_s = sign * (hours * 3600 + minutes * 60);
    return *at == '\0';
}

/* Converts *time_ms from local time. Near a change of the clocks, the offsets of the days before and after differ, and
 * both or neither may fit. */
static enum ctl_exit shift_local(const char *option, const char *text, int64_t *time_ms)
{
    if (!select_zone())
        return ctl_say(CTL_USAGE,
                       "--%s '%s' is a local time, but TZ is '%s', which is not in %s; correct TZ, install the package "
                       "tzdata, or add an offset such as +01:00",
                       option, text, getenv("TZ"), zone_database_directory());
    time_t wall = *time_ms / 1000;
    long before = local_offset_s(wall - DAY_S), after = local_offset_s(wall + DAY_S);
    bool fits_before = local_offset_s(wall - before) == before, fits_after = local_offset_s(wall - after) == after;
    char first[MOMENT_TEXT_BYTES], second[MOMENT_TEXT_BYTES];
    if (!fits_before && !fits_after)
        return ctl_say(CTL_USAGE,
                       "--%s '%s' does not exist in the local time zone, because the clocks went forward; "
                       "add a zone such as UTC or +01:00",
                       option, text);
    if (fits_before && fits_after && before != after)
        return ctl_say(CTL_USAGE, "--%s '%s' is ambiguous, because the clocks went back; write '%s' or '%s'", option,
                       text, moment_text(*time_ms - before * 1000, first),
                       moment_text(*time_ms - after * 1000, second));
    int64_t local_ms = *time_ms - (fits_before ? before : after) * 1000;
    if (has_date(text) && local_ms != *time_ms)
        return ctl_say(CTL_USAGE, "--%s '%s' has no zone; write '%s' for local time, or '%s'", option, text,
                       moment_text(local_ms, first), time_text_utc(UTC_FORMAT, *time_ms).text);
    *time_ms = local_ms;
    return CTL_OK;
}

/* Returns the zone, which may be empty, or NULL if the text is invalid. */
static const char *read_calendar_time(const char *text, time_t now, int64_t *ret_ms)
{
    const char *at = text;
    time_t day;
    int64_t time_of_day_ms = 0;
    if (!read_day(&at, now, &day))
        return NULL;
    bool has_time = at == text || skip(&at, "T") || (at[0] == ' ' && isdigit((unsigned char)at[1]) && skip(&at, " "));
    if (has_time ? !read_time_of_day(&at, &time_of_day_ms) : *at != '\0' && *at != ' ')
        return NULL;
    *ret_ms = day * 1000 + time_of_day_ms;
    return at;
}

bool moment_read_utc(const char *text, int64_t *ret_ms)
{
    int64_t time_ms;
    int offset_s = 0;
    const char *zone = has_date(text) ? read_calendar_time(text, 0, &time_ms) : nullptr;
    if (zone == nullptr || (*zone != '\0' && !read_zone(zone, &offset_s)))
        return false;
    *ret_ms = time_ms - offset_s * 1000;
    return true;
}

enum ctl_exit moment_parse(const char *option, const char *text, const char *number, struct moment *ret)
{
    int64_t now_ms = clock_wall_ms();
    *ret = (struct moment){MOMENT_NUMBER};
    if (options_integer(text, 0, INT64_MAX, &ret->number))
        return CTL_OK;
    size_t len = strlen(text);
    bool has_ago = len > strlen("ago") && strcasecmp(text + len - strlen("ago"), "ago") == 0;
    int64_t ago_ns = duration_parse(bytes_at(text, has_ago ? len - strlen("ago") : len), 0);
    if (ago_ns >= 0) {
        ret->number = (ago_ns + MILLISECOND_NS - 1) / MILLISECOND_NS;
        *ret = (struct moment){MOMENT_AGO, ret->number, now_ms - ret->number};
        return CTL_OK;
    }
    *ret = (struct moment){MOMENT_TIME};
    int offset_s = 0;
    const char *zone = read_calendar_time(text, now_ms / 1000, &ret->time_ms);
    if (zone == NULL || ret->time_ms < 0 || (*zone != '\0' && !read_zone(zone, &offset_s)))
        return ctl_say(CTL_USAGE, "invalid value '%s' for --%s: expected %s, " MOMENT_TIME_FORMS, text, option, number);
    ret->time_ms -= offset_s * 1000;
    if (*zone == '\0' && shift_local(option, text, &ret->time_ms) != CTL_OK)
        return CTL_USAGE;
    char shown[MOMENT_TEXT_BYTES];
    if (ret->time_ms > now_ms)
        return ctl_say(CTL_USAGE, "--%s '%s' is in the future; it is now %s", option, text, moment_text(now_ms, shown));
    return CTL_OK;
}

/* %z omits the seconds of an offset, so such a zone gets UTC too. */
struct time_text moment_show(int64_t time_ms)
{
    long offset_s = local_offset_s(time_ms / 1000);
    if (offset_s == 0 || offset_s % 60 != 0)
        return time_text_utc(UTC_FORMAT, time_ms);
    return time_text(TIME_TEXT_SECONDS ".000 %z", time_ms, split_local);
}

const char *moment_text(int64_t time_ms, char ret[MOMENT_TEXT_BYTES])
{
    return strcpy(ret, moment_show(time_ms).text);
}
