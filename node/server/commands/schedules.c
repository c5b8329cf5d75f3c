/* schedules.c - SCHEDULE. */
#include "node/server/commands/commands_internal.h"
#include "node/server/member/zone_files.h"
#include "store/codec/cron.h"
#include "store/codec/job_args.h"
#include "store/text/calendar.h"

#define YEARLY_DAYS (2 * 366)

static int parse_cron(struct encoding *e, struct bytes text)
{
    struct cron cron;
    char error[CRON_ERROR_BYTES], old_error[CRON_ERROR_BYTES];
    if (cron_parse(LEVEL_THIRD, text, &cron, old_error))
        return 0;
    unsigned level = e->level > LEVEL_FOURTH ? e->level : LEVEL_FOURTH;
    if (cron_parse(level, text, &cron, error) && encoding_has_level(e, LEVEL_FOURTH))
        return 0;
    return encode_refuse(e, "%s", e->level >= LEVEL_FOURTH ? error : old_error);
}

/* Whether the rule of feature level 3 describes the zone's next two years. */
static bool is_yearly(const struct zone *zone, int64_t now_s)
{
    struct zone rule;
    char text[ZONE_RULE_BYTES];
    int64_t end_s = now_s + (int64_t)YEARLY_DAYS * CALENDAR_DAY_S;
    return zone_parse(zone_format(zone, text), &rule) && zone_agrees(zone, &rule, now_s, end_s);
}

/* In a script the encoder is part of the state machine, so it must not read this host's files. From feature level 4,
 * the state machine rejects a zone that is not found here, unless the schedule has that zone already. */
static int find_zone(struct encoding *e, struct bytes name, struct zone_edition *ret)
{
    const int len = (int)name.len;
    if (e->wall_ms != 0)
        return encode_refuse(e, "ERR scripts cannot use the time zone '%.*s'; use UTC, or send SCHEDULE SET directly",
                             len, name.base);
    int64_t now_s = encoding_wall_ms(e) / 1000;
    int rc = zone_files_find(zone_database_directory(), name, now_s - CALENDAR_DAY_S, ret);
    if (e->level >= LEVEL_FOURTH) {
        if (rc != 0)
            *ret = (struct zone_edition){.release = ZONE_NOT_FOUND};
        return 0;
    }
    if (rc == ZONE_EUNKNOWN)
        return encode_refuse(e,
                             "ERR unknown time zone '%.*s'; expected a name such as Europe/Berlin from %s on the "
                             "server (package tzdata)",
                             len, name.base, zone_database_directory());
    if (rc != 0 || (!is_yearly(&ret->zone, now_s) && !encoding_has_level(e, LEVEL_FOURTH)))
        return encode_refuse(e, "ERR the time zone '%.*s' follows no yearly rule; use UTC or another zone", len,
                             name.base);
    return 0;
}

/* Only the first single changes fit into the command. The leader adds the others (node/server/cluster/zone_watch.h). */
static void encode_zone(struct encoding *e, const struct zone_edition *edition)
{
    int64_t nums[ZONE_NUMS_MAX];
    zone_pack(&edition->zone, nums);
    for (size_t i = 0; i < ZONE_NUMS; i++)
        encode_num(e, nums[i]);
    if (e->level < LEVEL_FOURTH)
        return;
    encode_num(e, edition->release);
    for (size_t i = 0; i < edition->zone.n_listed && e->n_nums < COMMAND_NUMS_MAX; i++)
        encode_num(e, nums[ZONE_NUMS + i]);
}

static int encode_set(struct encoding *e)
{
    struct job_args a;
    struct zone_edition edition = {0};
    char error[JOB_ERROR_TEXT_BYTES];
    if (!job_args_read(OP_SCHEDULE_SET, e->level, e->argv + 2, (uint32_t)(e->argc - 2), &a, error))
        return encode_refuse(e, "%s", error);
    if (parse_cron(e, a.text[ARG_CRON]) != 0)
        return -1;
    if (!a.has[ARG_PAYLOAD] && a.has[ARG_TYPE])
        return encode_refuse(e, "ERR syntax error: TYPE needs a PAYLOAD");
    struct bytes zone = cron_zone_name(a.text[ARG_CRON]);
    if (zone.len == 0)
        zone = a.text[ARG_ZONE];
    else if (a.has[ARG_ZONE] && !bytes_equal(zone, a.text[ARG_ZONE]))
        return encode_refuse(e, "ERR the cron expression has the time zone '%.*s', but ZONE is '%.*s'; give only one",
                             (int)zone.len, zone.base, (int)a.text[ARG_ZONE].len, a.text[ARG_ZONE].base);
    if (zone.len > 0 && !bytes_is_word(zone, "UTC") && find_zone(e, zone, &edition) != 0)
        return -1;
    if (encode_job_command(e) != 0)
        return -1;
    encode_zone(e, &edition);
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
    {"schedule|run", 3, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Put a job of a schedule now", "name",
     JOB_OP_4(OP_SCHEDULE_RUN)},
    {"schedule|pause", 3, WRITE | FAST, JOB_COMMAND, "O(1)", "Stop a schedule from putting jobs", "name",
     JOB_OP(OP_SCHEDULE_PAUSE)},
    {"schedule|resume", -3, WRITE | FAST, JOB_COMMAND, "O(1)", "Resume a paused schedule", "name [RECOVERED]",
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
