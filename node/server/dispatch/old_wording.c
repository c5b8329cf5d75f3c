/* old_wording.c - the table of reworded messages. Never edit an old text: it is part of the log's meaning. */
#include "node/server/dispatch/old_wording.h"
#include "node/server/dispatch/reply.h"
#include "store/codec/level.h"
#include <stdcountof.h>
#include <string.h>

static const struct {
    const char *format, *old_format;
} before_third_level[] = {
    {REPLY_VALUE_TOO_LONG, REPLY_STRING_TOO_LONG},
    {REPLY_OPTION_RANGE, "ERR %s: a number from %lld to %lld expected"},
    {REPLY_LIMIT_ALGO_WORD, "ERR ALGO gcra or ALGO window expected after the key"},
    {REPLY_LIMIT_RATE, "ERR RATE and PER are needed"},
    {REPLY_LIMIT_WINDOW, "ERR RATE and PER are needed, and BURST is for gcra only"},
    {REPLY_LIMIT_COST, "ERR COST is more than is ever allowed at once"},
    {REPLY_LIMIT_BURST, "ERR BURST would take more than 10 years at that rate"},
    {REPLY_LIMIT_ALGO, "ERR the key is a limit of the other ALGO"},
    {REPLY_BREAKER_VERB, "ERR ALLOW, SUCCESS, FAILURE, STATE or RESET expected after the name"},
    {REPLY_LOCK_NAME, "ERR the name of a lock has 1 to %d bytes"},
    {REPLY_SESSION_ID, "ERR a session is a positive integer"},
    {REPLY_SESSION_EXPIRED, "SESSIONEXPIRED there is no such session, or it has ended; nothing was done"},
    {REPLY_NO_SORT, "ERR SORT does not sort lists here: LRANGE, and sort what it answers"},
    {REPLY_UNKNOWN_COMMAND, "ERR this node's version does not have that command; nothing was done"},
    {REPLY_REPLY_TOO_LARGE, "TOOLARGE reply of more than %.*s bytes; ask for less at a time"},
    {REPLY_GROWN_TOO_LARGE,
     "TOOLARGE COPY and SETRANGE have made more than %.*s bytes in this transaction already; this was not done"},
    {REPLY_TOO_COSTLY,
     "TOOLARGE the commands before it in this transaction have taken too long together; this was not done"},
    {REPLY_BATCH_TOO_LARGE,
     "OVERLOADED the replies to the commands before it are too large; nothing was done, try again later"},
    {REPLY_RIGHTS_CHANGED, "TRYAGAIN this user's rights have changed just now; nothing was done"},
};

const char *old_wording(const char *format, unsigned level)
{
    if (level >= LEVEL_THIRD)
        return format;
    for (size_t i = 0; i < countof(before_third_level); i++)
        if (strcmp(format, before_third_level[i].format) == 0)
            return before_third_level[i].old_format;
    return format;
}
