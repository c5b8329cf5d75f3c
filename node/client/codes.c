/* codes.c - the tables behind codes.h. */
#include "node/client/codes.h"
#include "node/client/client.h"
#include <stdcountof.h>
#include <string.h>

const char *code_from_client(int rc)
{
    switch (rc) {
    case CLIENT_EUNAVAILABLE:
        return "unavailable";
    case CLIENT_EUNKNOWN:
        return "unknown";
    case CLIENT_EDENIED:
        return "denied";
    default:
        return "protocol";
    }
}

/* Maps the server's error codes to those of the Lua client. The first row that is a prefix of the reply applies. */
static const struct error_code {
    const char *begins;
    const char *code;
} error_codes[] = {
    {"CLUSTERDOWN ", "unavailable"},
    {"TRYAGAIN ", "unavailable"},
    {"OVERLOADED", "unavailable"},
    {"LOADING ", "unavailable"},
    {"MISCONF ", "unavailable"},
    {"READONLY ", "unavailable"},
    {"UNKNOWN ", "unknown"},
    {"NOAUTH ", "denied"},
    {"WRONGPASS ", "denied"},
    {"NOPERM ", "denied"},
    {"WRONGTYPE ", "wrong_type"},
    {"TOOLARGE ", "too_large"},
    {"STALETOKEN ", "lost"},
    {"NOTHELD", "lost"},
    {"LOCKBUSY ", "timeout"},
    {"LOCKTIMEOUT ", "timeout"},
    {"LOCKCANCELED ", "canceled"},
    {"LOCKPERMITS ", "refused"},
    {"LOCKMODE ", "refused"},
    {"LOCKLIMIT ", "refused"},
    {"SESSIONEXPIRED", "session_expired"},
    {"SERIALPAST", "unknown"},
    {"ANSWERNOTKEPT", "too_large"},
    {"COMPACTED ", "refused"},
    {"FUTUREREV ", "refused"},
    {"COMPLETED ", "refused"},
    {"NOTFOUND ", "not_found"},
    {"NOVERSION ", "no_version"},
    {"QUEUEFULL ", "queue_full"},
    {"STEPMISMATCH ", "steps_changed"},
    /* LOCK ACQUIRE has no codes for these two. Their texts are frozen. */
    {"ERR the lock is in use with another number of permits", "refused"},
    {"ERR the session holds or waits for too many locks", "refused"},
    /* Redis gives these errors no code of their own. Their texts are fixed, because the server must send the same
     * texts as Redis. Match no other text, here or in Lua. */
    {"ERR value is not an integer", "wrong_type"},
    {"ERR value is not a valid float", "wrong_type"},
    {"ERR hash value is not", "wrong_type"},
    {"ERR increment or decrement would overflow", "refused"},
    {"ERR increment would produce NaN or Infinity", "refused"},
    {"ERR string exceeds maximum allowed size", "too_large"},
    {"ERR Protocol error: invalid bulk length", "too_large"}, /* More than 512 MiB. */
    {"ERR invalid expire time", "refused"},
};

const char *code_from_error(const char *text)
{
    for (size_t i = 0; i < countof(error_codes); i++)
        if (strncmp(text, error_codes[i].begins, strlen(error_codes[i].begins)) == 0)
            return error_codes[i].code;
    return "protocol";
}

const char *message_from_error(const char *text)
{
    static const char mark[] = "SCRIPTERROR ";
    return strncmp(text, mark, strlen(mark)) == 0 ? text + strlen(mark) : text;
}
