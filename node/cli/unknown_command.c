/* unknown_command.c - the error for a name that is no command. */
#include "node/cli/commands.h"

enum ctl_exit unknown_command(const char *name)
{
    return ctl_say(CTL_USAGE, "unknown command '%s'; run 'holdfast help' for a list", name);
}
