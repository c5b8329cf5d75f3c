/* module.c - MODULE: there are none, and monitoring asks. */
#include "node/commands/commands_internal.h"

static void run_module_list(struct call *call)
{
    resp_array(call->out, 0);
}

const struct command_row module_commands[] = {
    {"module", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "4.0.0", "depends on the subcommand",
     "Modules (there are none)"},
    {"module|list", 2, ADMIN, NO_KEYS, LOCAL(run_module_list), "server", "4.0.0", "O(1)", "Modules (there are none)"},
    {NULL},
};
