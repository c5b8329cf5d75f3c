/* import_jobs.c - IMPORTJOBS, with which `holdfast import` and `holdfast restore` write queues, workflows and
 * schedules. */
#include "node/server/commands/commands_internal.h"
#include "node/values/import_jobs.h"

#define RECORDS_MAX 1000 /* In one command. */

static int encode_import_jobs(struct encoding *e)
{
    struct job_item item;
    char error[JOB_ERROR_TEXT_BYTES];
    int64_t earlier_parts;
    e->flags = arg_is(&e->argv[1], "keep") ? CMD_NX : 0;
    if (e->flags == 0 && !arg_is(&e->argv[1], "replace"))
        return encode_refuse(e, REPLY_SYNTAX);
    unsigned option = arg_is(&e->argv[2], "paused")   ? IMPORT_PAUSED
                      : arg_is(&e->argv[2], "dryrun") ? IMPORT_DRY_RUN
                                                      : 0;
    size_t first = option != 0 && encoding_has_level(e, LEVEL_SEVENTH) ? 3 : 2;
    e->flags |= option;
    for (size_t at = first, n, n_records = 0; at < e->argc; at += n) {
        if (++n_records > RECORDS_MAX)
            return encode_refuse(e, "TOOLARGE the command has too many records (limit: %d)", RECORDS_MAX);
        n = job_item_read(e->argv + at, (uint32_t)(e->argc - at), e->level, &item, &earlier_parts, error);
        if (n == 0 || !import_jobs_check_types(&item, error))
            return encode_refuse(e, "ERR %s", error);
    }
    encode_num(e, encoding_wall_ms(e));
    encode_num(e, 0);
    return encode_args(e, OP_JOBS_IMPORT, first, e->argc - first);
}

const struct command_row import_jobs_commands[] = {
    {"importjobs", -7, WRITE | OOM | ADMIN | ROW_NO_MULTI, NO_KEYS, DATA(encode_import_jobs), "server", "7.2.0",
     "O(log N) for each record", "Recreate queues, workflows and schedules from the records of an export",
     "(KEEP | REPLACE) [PAUSED | DRYRUN] (kind parts:int n:int (field value)...)...", .level = LEVEL_THIRD,
     .reach = REACH_ALL_KEYS},
    {NULL},
};
