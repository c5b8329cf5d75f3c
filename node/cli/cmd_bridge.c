/* cmd_bridge.c - `holdfast bridge`, which the Lua module runs in hosts that cannot load its C module. */
#include "node/cli/bridge/bridge.h"
#include "node/cli/base/ctl.h"
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* Returns 0 if the text is not a positive int. */
static int positive(const char *text)
{
    char *end;
    long n = strtol(text, &end, 10);
    return *end == '\0' && n > 0 && n <= INT_MAX ? (int)n : 0;
}

enum ctl_exit cmd_bridge(struct ctl *ctl)
{
    char line[BRIDGE_LINE_MAX];
    if (positive(ctl->argv[0]) != BRIDGE_PROTOCOL)
        return ctl_say(CTL_USAGE,
                       "version %s speaks bridge protocol %d, not '%s'; install the Lua module and the program from "
                       "the same release",
                       HOLDFAST_VERSION, BRIDGE_PROTOCOL, ctl->argv[0]);
    if (positive(ctl->argv[1]) == 0)
        return ctl_say(CTL_USAGE, "invalid process ID '%s': expected a positive integer", ctl->argv[1]);
    if (!bridge_attach(positive(ctl->argv[1]), line))
        return ctl_say(CTL_UNAVAILABLE, "%s", line);
    puts(line);
    return CTL_OK;
}
