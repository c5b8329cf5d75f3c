/* module.c - MODULE: there are none, and monitoring asks. */
#include "node/server/commands/commands_internal.h"

static void run_module_list(struct call *call)
{
    resp_array(call->out, 0);
}

const struct command_row module_commands[] = {
    {"module", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "4.0.0", "depends on the subcommand",
     "Compatibility stub for Redis modules, which are not supported"},
    {"module|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "5.0.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {"module|list", 2, ADMIN, NO_KEYS, LOCAL(run_module_list), "server", "4.0.0", "O(1)",
     "Return an empty list, because modules are not supported"},
    {NULL},
};
