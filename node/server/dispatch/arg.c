/* arg.c - arguments are read as Redis reads them, whatever the locale. */
#include "node/server/dispatch/arg.h"
#include "store/text/glob.h"
#include <ctype.h>
#include <strings.h>

bool arg_is(const struct bytes *arg, const char *word)
{
    return bytes_is_word(*arg, word);
}

bool arg_int(const struct bytes *arg, int64_t *ret)
{
    const char *at = (const char *)arg->base, *end = at + arg->len;
    bool negative = at < end && *at == '-';
    at += negative;
    if (at == end || end - at > 19 || (*at == '0' && (negative || end - at > 1)))
        return false;
    uint64_t n = 0;
    for (; at < end; at++) {
        if (*at < '0' || *at > '9')
            return false;
        n = n * 10 + (uint64_t)(*at - '0'); /* 19 digits fit. */
    }
    if (n > (uint64_t)INT64_MAX + negative)
        return false;
    *ret = negative ? (int64_t)(0 - n) : (int64_t)n;
    return true;
}

bool arg_matches_name(const struct bytes *pattern, const char *name)
{
    char lowered[128];
    size_t len = pattern->len;
    if (len > sizeof lowered || glob_is_stopped())
        return false;
    for (size_t i = 0; i < len; i++)
        lowered[i] = (char)tolower((unsigned char)pattern->base[i]);
    return glob_match((const uint8_t *)lowered, len, (const uint8_t *)name, strlen(name));
}
