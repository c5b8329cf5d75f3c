/* duration.c - a duration is a sum of numbers with units. Integer arithmetic makes 16.1s exactly 16100 ms. */
#include "store/base/duration.h"
#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#define NS_MAX (SECOND_NS * 36500 * 86400)

/* Months and years are missing, because their lengths vary. */
static const struct {
    int64_t ns;
    const char *names[5];
} units[] = {
    {604800 * SECOND_NS, {"w", "wk", "wks", "week", "weeks"}},
    {86400 * SECOND_NS, {"d", "day", "days"}},
    {3600 * SECOND_NS, {"h", "hr", "hrs", "hour", "hours"}},
    {60 * SECOND_NS, {"m", "min", "mins", "minute", "minutes"}},
    {SECOND_NS, {"s", "sec", "secs", "second", "seconds"}},
    {MILLISECOND_NS, {"ms", "msec", "msecs", "millisecond", "milliseconds"}},
    {1000, {"us", "µs", "usec", "microsecond", "microseconds"}},
};

/* The readers below advance *rest past what they accept. */
static bool skip(struct bytes *rest, const char *word)
{
    size_t len = strlen(word);
    if (rest->len < len || !bytes_is_word(bytes_at(rest->base, len), word) ||
        (isalpha((unsigned char)word[len - 1]) && rest->len > len && isalpha(rest->base[len])))
        return false;
    *rest = bytes_at(rest->base + len, rest->len - len);
    return true;
}

static void skip_spaces(struct bytes *rest)
{
    while (skip(rest, " ") || skip(rest, "\u00a0")) /* The web UI prints no-break spaces. */
        continue;
}

static struct bytes read_digits(struct bytes *rest)
{
    struct bytes digits = bytes_at(rest->base, 0);
    for (; rest->len > 0 && isdigit(*rest->base); rest->base++, rest->len--)
        digits.len++;
    return digits;
}

/* Returns 0 if there is no unit. "M" is none, because it often means months. */
static int64_t read_unit(struct bytes *rest)
{
    bool is_capital = bytes_begin(*rest, "M");
    for (size_t i = 0; i < countof(units); i++)
        for (size_t j = 0; j < countof(units->names) && units[i].names[j] != NULL; j++)
            if (skip(rest, units[i].names[j]))
                return is_capital && strcmp(units[i].names[j], "m") == 0 ? 0 : units[i].ns;
    return 0;
}

/* A result above NS_MAX is not exact. */
static int64_t read_term(struct bytes *rest, int64_t bare_ns)
{
    skip_spaces(rest);
    struct bytes whole = read_digits(rest), fraction = skip(rest, ".") ? read_digits(rest) : bytes_of_text("");
    skip_spaces(rest);
    int64_t unit_ns = rest->len == 0 ? bare_ns : read_unit(rest), n = 0;
    skip_spaces(rest);
    if (unit_ns == 0 || whole.len + fraction.len == 0)
        return DURATION_EINVALID;
    for (size_t i = 0; i < whole.len && n <= NS_MAX / unit_ns; i++)
        n = n * 10 + (whole.base[i] - '0');
    int64_t ns = n <= NS_MAX / unit_ns ? n * unit_ns : NS_MAX + 1;
    for (size_t i = 0; i < fraction.len; i++)
        ns += (fraction.base[i] - '0') * (unit_ns /= 10);
    return ns;
}

int64_t duration_parse(struct bytes text, int64_t bare_ns)
{
    int64_t total_ns = 0;
    do {
        int64_t ns = read_term(&text, bare_ns);
        if (ns < 0 || (total_ns += ns) > NS_MAX)
            return ns < 0 ? DURATION_EINVALID : DURATION_ETOOLONG;
        bare_ns = 0; /* "1h30" could mean minutes or seconds. */
    } while (skip(&text, ",") || skip(&text, "and") || text.len > 0);
    return total_ns;
}

struct time_text duration_text(int64_t ms, bool shows_zero)
{
    struct time_text ret;
    for (size_t i = 1; units[i].ns > SECOND_NS; i++) {
        int64_t unit_ms = units[i].ns / MILLISECOND_NS, rest = ms % unit_ms / (units[i + 1].ns / MILLISECOND_NS);
        if (ms < unit_ms)
            continue;
        int len = snprintf(ret.text, sizeof ret.text, "%" PRId64 "%s", ms / unit_ms, units[i].names[0]);
        if (rest > 0 || shows_zero)
            snprintf(ret.text + len, sizeof ret.text - (size_t)len, "%" PRId64 "%s", rest, units[i + 1].names[0]);
        return ret;
    }
    if (ms >= 1000 || shows_zero)
        snprintf(ret.text, sizeof ret.text, "%.3gs", (double)ms / 1000);
    else
        snprintf(ret.text, sizeof ret.text, "%" PRId64 "%s", ms, ms != 0 ? "ms" : "");
    return ret;
}
