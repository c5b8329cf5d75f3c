/* duration.h - durations as people type and read them. The parser accepts all that the printer returns. */
#pragma once
#include "store/base/bytes.h"
#include "store/base/time_text.h"

#define MILLISECOND_NS 1000000ll
#define SECOND_NS (1000 * MILLISECOND_NS)
#define DURATION_FORMS "a duration of up to 36500d, such as 500ms, 90s or 1h30m (write months and years in days)"

enum duration_err { DURATION_EINVALID = -1, DURATION_ETOOLONG = -2 };

/* Parses text such as "1.5s", "1h30m" or "2 weeks, 3 days", and returns nanoseconds or an error. A number without a
 * unit counts in `bare_ns`, and is invalid if that is 0. The replicated ops of schedules depend on the result, so any
 * change of it needs a new feature level. */
[[nodiscard]] int64_t duration_parse(struct bytes text, int64_t bare_ns);
/* "350ms", "1.5s", "3m12s", "1d6h". Two hours are "2h0m" if `shows_zero` is true, and otherwise "2h". */
struct time_text duration_text(int64_t ms, bool shows_zero);
