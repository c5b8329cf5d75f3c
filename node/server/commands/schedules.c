/* schedules.c - SCHEDULE. */
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/zone_files.h"
#include "store/base/clock.h"
#include "store/codec/cron.h"
#include "store/codec/job_args.h"

/* In a script the encoder is part of the state machine, so it must not read this host's files. */
static int find_zone(struct encoding *e, struct bytes name, struct zone *ret)
{
    const int len = (int)name.len;
    if (e->wall_ms != 0)
        return encode_refuse(e, "ERR scripts cannot use the time zone '%.*s'; use UTC, or send SCHEDULE SET directly",
                             len, name.base);
    int rc = zone_files_find(ZONE_DIRECTORY, name, clock_wall_ms() / 1000, ret);
    if (rc == ZONE_EUNKNOWN)
        return encode_refuse(e,
                             "ERR unknown time zone '%.*s'; expected a name such as Europe/Berlin from " ZONE_DIRECTORY
                             " on the server (package tzdata)",
                             len, name.base);
    if (rc == ZONE_EIRREGULAR)
        return encode_refuse(e, "ERR the time zone '%.*s' follows no yearly rule; use UTC or another zone", len,
                             name.base);
    return 0;
}

static int encode_set(struct encoding *e)
{
    struct job_args a;
    struct cron cron;
    struct zone zone = {0};
    int64_t rule[ZONE_NUMS];
    char args_error[JOB_ERROR_TEXT_BYTES], cron_error[CRON_ERROR_BYTES];
    if (!job_args_read(OP_SCHEDULE_SET, e->level, e->argv + 2, (uint32_t)(e->argc - 2), &a, args_error))
        return encode_refuse(e, "%s", args_error);
    if (!cron_parse(a.text[ARG_CRON], &cron, cron_error))
        return encode_refuse(e, "%s", cron_error);
    if (!a.has[ARG_PAYLOAD] && a.has[ARG_TYPE])
        return encode_refuse(e, "ERR syntax error: TYPE needs a PAYLOAD");
    if (a.has[ARG_ZONE] && !bytes_is_word(a.text[ARG_ZONE], "UTC") && find_zone(e, a.text[ARG_ZONE], &zone) != 0)
        return -1;
    if (encode_job_command(e) != 0)
        return -1;
    zone_pack(&zone, rule);
    for (size_t i = 0; i < ZONE_NUMS; i++)
        encode_num(e, rule[i]);
    return 0;
}

const struct command_row schedules_commands[] = {
    {"schedule", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "jobs", "7.2.0", "depends on the subcommand",
     "Put jobs at set times", .level = LEVEL_THIRD},
    {"schedule|set", -5, WRITE | OOM, NO_KEYS, DATA(encode_set), "jobs", "7.2.0", "O(log N)",
     "Create a schedule or replace its definition",
     "name cron queue [PAYLOAD payload] [TYPE " JOB_TYPES "] [ZONE zone] [MISSED (LAST | ALL | SKIP)] [NOOVERLAP] "
     "[DELAY milliseconds:int] [PRIORITY priority:int] [GROUP group] [BATCH batch] [ATTEMPTS count:int] [TIMEOUT "
     "milliseconds:int]",
     JOB_OP(OP_SCHEDULE_SET)},
    {"schedule|get", -3, READ | FAST, JOB_COMMAND, "O(1)", "Return a schedule with its next and last slot",
     "name [BRIEF]", JOB_OP(OP_SCHEDULE_GET)},
    {"schedule|list", -2, READ, JOB_COMMAND, "O(N) in the number of schedules", "List the schedules",
     "[PREFIX prefix] [FROM name] [COUNT count:int]", .op = OP_SCHEDULE_LIST, .level = LEVEL_THIRD},
    {"schedule|pause", 3, WRITE | FAST, JOB_COMMAND, "O(1)", "Stop a schedule from putting jobs", "name",
     JOB_OP(OP_SCHEDULE_PAUSE)},
    {"schedule|resume", 3, WRITE | FAST, JOB_COMMAND, "O(1)", "Resume a paused schedule", "name",
     JOB_OP(OP_SCHEDULE_RESUME)},
    {"schedule|delete", 3, WRITE | FAST, JOB_COMMAND, "O(log N)", "Delete a schedule", "name",
     JOB_OP(OP_SCHEDULE_DELETE)},
    {"schedule|due", -4, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Claim the current period for one caller",
     "name milliseconds:int [EARLY milliseconds:int]", JOB_OP(OP_SCHEDULE_DUE)},
    {"schedule|now", 2, READ | FAST, JOB_COMMAND, "O(1)", "Return the cluster's Unix time", .op = OP_SCHEDULE_NOW,
     .level = LEVEL_THIRD},
    {"schedule|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "jobs", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {NULL},
};
