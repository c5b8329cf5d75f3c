/* calendar.h - the Gregorian calendar, without the C library, whose results depend on the host. A day is a number of
 * days since 1970-01-01. Valid from year 1. */
#pragma once
#include <stdint.h>

#define CALENDAR_DAY_S 86400
#define CALENDAR_END_S 253402300800 /* 10000-01-01, as a Unix time. */

struct date {
    int year, month, day; /* Month and day count from 1. */
};

/* Years are counted from March here, so that the leap day comes last. Month 13 is January of the next year. */
static inline int64_t calendar_day_of(int year, int month, int day)
{
    int64_t y = month > 2 ? year : year - 1, m = month > 2 ? month - 3 : month + 9;
    return y * 365 + y / 4 - y / 100 + y / 400 + (153 * m + 2) / 5 + day - 719469;
}

static inline struct date calendar_date_of(int64_t day)
{
    int year = (int)(1971 + day * 400 / 146097);
    while (calendar_day_of(year, 1, 1) > day)
        year--;
    int month = (int)((day - calendar_day_of(year, 1, 1)) / 31) + 1;
    if (calendar_day_of(year, month + 1, 1) <= day)
        month++;
    return (struct date){year, month, (int)(day - calendar_day_of(year, month, 1)) + 1};
}

/* 0 is Sunday. */
static inline int calendar_weekday_of(int64_t day)
{
    return (int)((day % 7 + 11) % 7);
}

static inline int64_t calendar_day_at(int64_t time_s)
{
    return time_s / CALENDAR_DAY_S - (time_s % CALENDAR_DAY_S < 0);
}
