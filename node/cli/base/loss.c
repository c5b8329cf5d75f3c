/* loss.c - the process remembers the first loss that was not accepted, so a caller cannot drop its status. */
#include "node/cli/base/loss.h"
#include <assert.h>
#include <stdarg.h>

constexpr size_t MESSAGE_BYTES = 2048;

static enum ctl_exit unaccepted = CTL_OK;

static enum ctl_exit remember(enum ctl_exit status)
{
    assert(status != CTL_OK);
    if (unaccepted == CTL_OK)
        unaccepted = status;
    return status;
}

enum ctl_exit loss_foresee(enum ctl_exit refusal, const struct command_line *o, const char *option, const char *format,
                           ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    if (option_given(o, option))
        return ctl_note("accepted with --%s: %s", option, message);
    return remember(ctl_say(refusal, "%s; to accept that, use --%s", message, option));
}

void loss_report(enum ctl_exit status, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    remember(ctl_say(status, "%s", message));
}

enum ctl_exit loss_final_status(enum ctl_exit status)
{
    return status != CTL_OK ? status : unaccepted;
}
