/* commands.c - the families, in the order of COMMAND LIST. */
#include "node/server/commands/commands.h"
#include "node/server/commands/commands_internal.h"
#include <stdcountof.h>

static const struct command_row *const families[] = {
    strings_commands,  bitmaps_commands,      hyperloglog_commands, typed_commands,     lists_commands,
    hashes_commands,   sets_commands,         zsets_commands,       streams_commands,   stream_groups_commands,
    keys_commands,     sort_commands,         expiry_commands,      sessions_commands,  locks_commands,
    limits_commands,   transactions_commands, scripts_commands,     pubsub_commands,    history_commands,
    waitfor_commands,  connection_commands,   info_commands,        command_commands,   config_commands,
    status_commands,   scrub_commands,        backup_commands,      server_commands,    memory_commands,
    slow_commands,     module_commands,       cluster_commands,     sentinel_commands,  member_commands,
    acl_commands,      queues_commands,       workflows_commands,   schedules_commands, import_jobs_commands,
    versions_commands, clock_commands,
};

void commands_init(void)
{
    static size_t added;
    for (; added < countof(families); added++)
        commands_add(families[added]);
}
