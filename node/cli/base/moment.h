/* moment.h - a point in the past, as a person types it and reads it. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/time_text.h"

/* The forms of a time, for help texts and errors. */
#define MOMENT_TIME_FORMS                                                                                              \
    "a duration of up to 36500d such as 1h30m or '2 weeks ago', a local time such as 14:00 or 'yesterday 14:00', "     \
    "or a date with a zone such as 2026-12-30T14:00:00Z or '2026-12-30 14:00 +01:00'"

enum moment_kind {
    MOMENT_NUMBER, /* A bare number: a revision or a log index. */
    MOMENT_TIME,
    MOMENT_AGO,
};

struct moment {
    enum moment_kind kind;
    int64_t number;  /* The bare number, which may be 0, or the milliseconds of MOMENT_AGO. */
    int64_t time_ms; /* Unix time, unless the kind is MOMENT_NUMBER. For MOMENT_AGO, it is by this machine's clock. */
};

/* Parses the value of --`option`. `number` describes a bare number in errors, as in "a revision". A day without a time
 * of day means 00:00, and a time of day without a day means today. Prints an error and returns CTL_USAGE if the text is
 * invalid, is in the future, or is a local time that a change of the clocks has skipped or repeated. A date without a
 * zone is in UTC, as in SQL. It is rejected if the local zone would give another moment. */
[[nodiscard]] enum ctl_exit moment_parse(const char *option, const char *text, const char *number, struct moment *ret);

/* Reads a date with an optional time of day and an optional zone, which is UTC by default. */
[[nodiscard]] bool moment_read_utc(const char *text, int64_t *ret_ms);

/* The one format in which commands print a time: local time with milliseconds and its zone, such as
 * "2026-12-30 14:00:05.300 +0100". Both functions above read it as the same moment, in any zone. */
struct time_text moment_show(int64_t time_ms);
/* The same in a buffer. Returns ret. */
#define MOMENT_TEXT_BYTES sizeof(struct time_text)
const char *moment_text(int64_t time_ms, char ret[MOMENT_TEXT_BYTES]);
