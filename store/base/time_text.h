/* time_text.h - formats points in time. No function here reads a clock. */
#pragma once
#include <stdint.h>
#include <time.h>

/* Formats for strftime(), in which ".000" also stands for the milliseconds. */
#define TIME_TEXT_SECONDS "%Y-%m-%d %H:%M:%S"
#define TIME_TEXT_ISO "%Y-%m-%dT%H:%M:%S.000Z"

struct time_text {
    char text[64];
};

/* `split` is gmtime_r() or localtime_r(). */
struct time_text time_text(const char *format, int64_t unix_ms, struct tm *(*split)(const time_t *, struct tm *));
#define time_text_utc(format, unix_ms) time_text(format, unix_ms, gmtime_r)
