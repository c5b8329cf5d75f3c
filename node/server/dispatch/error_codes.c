/* error_codes.c - the names are told to scrapers, and are for ever. */
#include "node/server/dispatch/error_codes.h"
#include <stdcountof.h>

static const char *const names[] = {
    "CLUSTERDOWN", "TRYAGAIN",  "OVERLOADED", "MISCONF",    "LOADING",        "UNKNOWN",    "ERR",
    "WRONGTYPE",   "NOSCRIPT",  "EXECABORT",  "STALETOKEN", "SESSIONEXPIRED", "SERIALPAST", "ANSWERNOTKEPT",
    "TOOLARGE",    "COMPACTED", "UNBLOCKED",  "INPROGRESS", "NOQUORUM",       "REFUSED",    "NOTBUSY",
    "NOPROTO",     "NOPERM",    "WRONGPASS",  "NOAUTH",     "FUTUREREV",      "NOGROUP",    "BUSYGROUP",
    "INVALIDOBJ",  "NOTFOUND",  "QUEUEFULL",  "COMPLETED",  "STEPMISMATCH",   "NOVERSION",  "other",
};
static_assert(countof(names) == ERROR_CODES_N, "one name a code");

unsigned error_code_of(struct bytes word)
{
    unsigned code = 0;
    while (code < ERROR_CODES_N - 1 && !bytes_equal(word, bytes_of_text(names[code])))
        code++;
    return code;
}

const char *error_code_name(unsigned code)
{
    return names[code];
}
