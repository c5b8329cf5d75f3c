/* main.c - `holdfast` with the server's code. */
#include "node/cli/dispatch.h"
#include "node/cli/full/control.h"
#include "node/cli/full/install.h"
#include "node/cli/full/recovery.h"
#include "node/cli/recover/state_file.h"

int main(int argc, char **argv)
{
    static const struct server_code server = {.recover_plan = recovery_plan,
                                              .recover_apply = recovery_apply,
                                              .install_node = install_node,
                                              .start_node = control_start,
                                              .stop_node = control_stop,
                                              .state_file_is_current = state_file_is_current};
    return dispatch_command_line(argc, argv, &server);
}
