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

static enum ctl_exit cmd_bridge(struct ctl *ctl)
{
    char line[BRIDGE_LINE_MAX];
    if (positive(ctl->argv[0]) == 0 || positive(ctl->argv[0]) > BRIDGE_PROTOCOL) /* A version only adds requests. */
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

// clang-format off
const struct ctl_command bridge_command = {
    .name = "bridge", .usage = "PROTOCOL PID", .group = GROUP_OTHER, .run = cmd_bridge, .args_min = 2, .args_max = 2,
    .is_local = true,
    .help = {
        .summary = "Serve the Lua module in a host without C modules",
        .details = "The Lua module runs this command by itself. The command starts a background process that talks "
                   "to the cluster for process PID, unless one is running, and prints the paths of two pipes to it. "
                   "The background process exits when process PID does. PROTOCOL is the version of the protocol on "
                   "the pipes.",
        .is_offline = true,
        .examples = "holdfast bridge 2 $$",
        .exits = "0\tThe paths were printed.\n"
                 "2\tThis program does not speak PROTOCOL.\n"
                 "3\tThe background process could not be started or reached."}};
// clang-format on
