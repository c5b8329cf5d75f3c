/* time_text.c - see time_text.h. */
#include "store/base/time_text.h"
#include <string.h>

#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* All callers pass constants. */

struct time_text time_text(const char *format, int64_t unix_ms, struct tm *(*split)(const time_t *, struct tm *))
{
    struct time_text ret = {""};
    struct tm fields = {0};
    split(&(time_t){unix_ms / 1000}, &fields);
    strftime(ret.text, sizeof ret.text, format, &fields);
    char *point = strstr(ret.text, ".000");
    for (int i = 3; point != NULL && i > 0 && unix_ms > 0; i--, unix_ms /= 10)
        point[i] = (char)('0' + unix_ms % 10);
    return ret;
}
