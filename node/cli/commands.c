/* commands.c - the list of commands. Each is defined, with its options and help, in the file that implements it. */
#include "node/cli/commands.h"
#include <stdcountof.h>

#include <string.h>

extern const struct ctl_command set_command, get_command, incr_command, keys_command, del_command, call_command,
    lock_command, ephemeral_command, session_command, limit_command, wait_command, watch_command, queue_command,
    workflow_command, schedule_command, status_command, check_command, ping_command, slow_command, member_command,
    leader_command, drain_command, rolling_restart_command, setup_command, user_command, cert_command, backup_command,
    restore_command, export_command, import_command, recover_command, bridge_command, supervise_command,
    completion_command, help_command, test_command, versions_command, revert_command, sql_command, dev_command,
    protect_command, resume_command, config_command;

/* The help lists the commands in this order, and its test runs their examples in this order. */
const struct ctl_command *const commands[] = {
    &set_command,       &get_command,
    &incr_command,      &keys_command,
    &del_command,       &versions_command,
    &revert_command,    &call_command,
    &lock_command,      &ephemeral_command,
    &session_command,   &limit_command,
    &wait_command,      &watch_command,
    &queue_command,     &workflow_command,
    &schedule_command,  &test_command,
    &status_command,    &check_command,
    &ping_command,      &slow_command,
    &member_command,    &leader_command,
    &drain_command,     &rolling_restart_command,
    &config_command,    &dev_command,
    &setup_command,     &user_command,
    &cert_command,      &protect_command,
    &backup_command,    &restore_command,
    &export_command,    &import_command,
    &sql_command,       &recover_command,
    &resume_command,    &bridge_command,
    &supervise_command, &completion_command,
    &help_command,
};
const size_t n_commands = countof(commands);

const struct ctl_command *find_command(const char *name)
{
    for (size_t i = 0; name != NULL && i < n_commands; i++)
        if (strcmp(commands[i]->name, name) == 0)
            return commands[i];
    return NULL;
}
