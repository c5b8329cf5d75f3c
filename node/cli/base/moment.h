/* moment.h - a point in the past, as a person types it and reads it. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/time_text.h"

/* The forms of a time, for help texts and errors. */
#define MOMENT_TIME_FORMS                                                                                              \
    "a duration of up to 36500d such as 1h30m or '2 weeks ago', a local time such as '2026-12-30 14:00' or "           \
    "'yesterday 14:00', or a time with a zone such as 2026-12-30T14:00:00Z"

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
 * invalid, is in the future, or is a local time that a change of the clocks has skipped or repeated. A note on stderr
 * names the zone of a local time, unless its offset is 0. */
[[nodiscard]] enum ctl_exit moment_parse(const char *option, const char *text, const char *number, struct moment *ret);

/* Formats a time in the local zone, even if the name in TZ has no file of its own. */
struct time_text moment_local(const char *format, int64_t time_ms);

/* Local time with its zone, such as "2026-12-30 14:00:05.300 +0100", which moment_parse() accepts. Returns ret. */
#define MOMENT_TEXT_BYTES sizeof(struct time_text)
const char *moment_text(int64_t time_ms, char ret[MOMENT_TEXT_BYTES]);
