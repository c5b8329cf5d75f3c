/* queues.c - QUEUE, and the encoder that it shares with WORKFLOW and SCHEDULE. */
#include "node/server/commands/commands_internal.h"
#include "node/values/value_text.h"
#include "store/codec/job_args.h"
#include <stdcountof.h>

static int check_type(struct encoding *e, int type, const struct bytes *value)
{
    return value_text_fits(type, value) ? 0 : encode_refuse(e, REPLY_NOT_OF_TYPE, value_type_name(type));
}

/* A worker could not decode a value that is not of its type. */
static int check_types(struct encoding *e, const struct job_args *a)
{
    static const enum job_arg typed[] = {ARG_PAYLOAD, ARG_RESULT, ARG_SIGNAL_PAYLOAD, ARG_CHECKPOINT, ARG_INPUT};
    uint32_t stride = a->has[ARG_ITEMS] ? 3 : 2; /* The type comes first, and the payload last. */
    for (uint32_t i = 0; !a->has[ARG_QUEUES] && i < a->n_rest; i += stride)
        if (check_type(e, value_type_from_name(a->rest[i].base, a->rest[i].len), &a->rest[i + stride - 1]) != 0)
            return -1;
    for (size_t i = 0; i < countof(typed) && a->n_rest == 0; i++)
        if (a->has[typed[i]])
            return check_type(e, (int)a->number[ARG_TYPE], &a->text[typed[i]]);
    return 0;
}

int encode_job_command(struct encoding *e)
{
    struct job_args a;
    char error[JOB_ERROR_TEXT_BYTES];
    if (!job_args_read(e->row->op, e->level, e->argv + 2, (uint32_t)(e->argc - 2), &a, error)) {
        if (a.lacks_level != 0)
            encoding_has_level(e, a.lacks_level); /* So that the error names the level. */
        return encode_refuse(e, "%s", error);
    }
    if (check_types(e, &a) != 0)
        return -1;
    encode_num(e, encoding_wall_ms(e));
    if (!a.has[ARG_SESSION])
        encode_num(e, 0);
    else if (encode_session_id(e, &a.text[ARG_SESSION]) != 0)
        return -1;
    e->blocks = a.number[ARG_WAIT] > 0;
    return encode_args(e, e->row->op, 2, e->argc - 2);
}

#define PUT_OPTIONS                                                                                                    \
    "[DELAY milliseconds:int] [PRIORITY priority:int] [GROUP group] [BATCH batch] [ATTEMPTS count:int] [TIMEOUT "      \
    "milliseconds:int]"

const struct command_row queues_commands[] = {
    {"queue", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "jobs", "7.2.0", "depends on the subcommand", "Manage job queues",
     .level = LEVEL_THIRD},
    {"queue|put", -4, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Add a job to a queue",
     "name payload [TYPE " JOB_TYPES "] [ID id] " PUT_OPTIONS
     " [STARTTIMEOUT milliseconds:int] [UNIQUE unique-key [REPLACE [MAXDELAY milliseconds:int]]]",
     JOB_OP(OP_QUEUE_PUT)},
    {"queue|putmany", -6, WRITE | OOM, JOB_COMMAND, "O(log N) for each job", "Add several jobs atomically",
     "name " PUT_OPTIONS " [STARTTIMEOUT milliseconds:int] JOBS (" JOB_TYPES " payload)...", JOB_OP(OP_QUEUE_PUTMANY)},
    {"queue|take", -4, WRITE | BLOCK, JOB_COMMAND, "O(log N)", "Take the next job, or wait for one",
     "name session [WAIT milliseconds:int] [UNTILEMPTY]", JOB_OP(OP_QUEUE_TAKE)},
    {"queue|takeany", -5, WRITE | BLOCK, JOB_COMMAND, "O(log N) for each queue",
     "Take a job from one of several queues", "session [WAIT milliseconds:int] [UNTILEMPTY] QUEUES name...",
     JOB_OP_4(OP_QUEUE_TAKEANY)},
    {"queue|complete", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "Complete a job that the token holds",
     "name id token:int [RESULT result] [TYPE " JOB_TYPES "] [NEXT] [QUEUES name [name ...]]",
     JOB_OP(OP_QUEUE_COMPLETE)},
    {"queue|fail", -6, WRITE | FAST, JOB_COMMAND, "O(log N)", "Report that an attempt has failed",
     "name id token:int reason [DELAY milliseconds:int] [DEAD] [TRACE trace]", JOB_OP(OP_QUEUE_FAIL)},
    {"queue|release", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "Return a job without counting the attempt",
     "name id token:int [DELAY milliseconds:int]", JOB_OP(OP_QUEUE_RELEASE)},
    {"queue|progress", 6, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Record the progress of a job",
     "name id token:int progress", JOB_OP(OP_QUEUE_PROGRESS)},
    {"queue|get", -4, READ | FAST, JOB_COMMAND, "O(log N)", "Return a job", "name id [BRIEF] [HISTORY]",
     JOB_OP(OP_QUEUE_GET)},
    {"queue|wait", -5, READ | BLOCK, JOB_COMMAND, "O(log N)", "Wait until a job or one of its attempts has ended",
     "name id milliseconds:int [TOKEN token:int]", JOB_OP(OP_QUEUE_WAIT)},
    {"queue|batch", 4, READ | FAST, JOB_COMMAND, "O(log N)", "Return the counts of a batch", "name batch",
     JOB_OP(OP_QUEUE_BATCH)},
    {"queue|waitbatch", 5, READ | BLOCK, JOB_COMMAND, "O(log N)", "Wait until all jobs of a batch have finished",
     "name batch milliseconds:int", JOB_OP(OP_QUEUE_WAITBATCH)},
    {"queue|jobs", -5, READ, JOB_COMMAND, "O(log N) for each job", "List the jobs in one state, or those of a batch",
     "name (STATE (WAITING | DELAYED | ACTIVE | DONE | DEAD | CANCELED) | BATCH batch) [CURSOR cursor] [COUNT "
     "count:int] [BRIEF] [REVERSE] [MATCH pattern] [SEARCH text]",
     JOB_OP(OP_QUEUE_JOBS)},
    {"queue|cancel", 4, WRITE | FAST, JOB_COMMAND, "O(log N)", "Cancel a job that has not finished", "name id",
     JOB_OP(OP_QUEUE_CANCEL)},
    {"queue|cancelmany", -4, WRITE, JOB_COMMAND, "O(log N) for each job", "Cancel the jobs of one state that match",
     "name (WAITING | DELAYED | ACTIVE) [MATCH pattern] [SEARCH text] [CURSOR cursor] [COUNT count:int]",
     JOB_OP_4(OP_QUEUE_CANCELMANY)},
    {"queue|retry", 4, WRITE | FAST, JOB_COMMAND, "O(log N)", "Make a dead, canceled or delayed job available now",
     "name id", JOB_OP(OP_QUEUE_RETRY)},
    {"queue|retrymany", -3, WRITE, JOB_COMMAND, "O(log N) for each job", "Retry the dead jobs whose error matches",
     "name [MATCH pattern] [SEARCH text] [CURSOR cursor] [COUNT count:int]", JOB_OP_4(OP_QUEUE_RETRYMANY)},
    {"queue|errors", -3, READ, JOB_COMMAND, "O(log N) for each job", "Count the errors of jobs by their cause",
     "name [STATE (WAITING | DELAYED | ACTIVE | DONE | DEAD | CANCELED)] [CURSOR cursor]", JOB_OP_4(OP_QUEUE_ERRORS)},
    {"queue|remove", 4, WRITE | FAST, JOB_COMMAND, "O(log N)", "Remove a finished job", "name id",
     JOB_OP(OP_QUEUE_REMOVE)},
    {"queue|pause", 3, WRITE | FAST, JOB_COMMAND, "O(1)", "Stop handing out the jobs of a queue", "name",
     JOB_OP(OP_QUEUE_PAUSE)},
    {"queue|resume", -3, WRITE | FAST, JOB_COMMAND, "O(1)", "Resume a paused queue", "name [RECOVERED]",
     JOB_OP(OP_QUEUE_RESUME)},
    {"queue|config", -3, WRITE | OOM, JOB_COMMAND, "O(N) in the number of active jobs if PERGROUP changes, else O(1)",
     "Change the settings of a queue",
     "name [ATTEMPTS count:int] [BACKOFF milliseconds:int] [MAXBACKOFF milliseconds:int] [TIMEOUT milliseconds:int] "
     "[PERGROUP count:int] [CONCURRENCY count:int] [MAXJOBS count:int] [KEEP milliseconds:int] [KEEPCOUNT count:int] "
     "[KEEPDEAD milliseconds:int] [KEEPDEADCOUNT count:int] [RATE count:int [PER milliseconds:int]] [FAIR flag:int] "
     "[ORDERED flag:int] [JITTER percent:int] [STARTTIMEOUT milliseconds:int]",
     JOB_OP(OP_QUEUE_CONFIG)},
    {"queue|info", 3, READ | FAST, JOB_COMMAND, "O(log N)", "Return the counts and settings of a queue", "name",
     JOB_OP(OP_QUEUE_INFO)},
    {"queue|workers", 3, READ, JOB_COMMAND, "O(N) in the number of active jobs and blocked workers",
     "List the workers of a queue", "name", JOB_OP_4(OP_QUEUE_WORKERS)},
    {"queue|list", -2, READ, JOB_COMMAND, "O(N) in the number of queues", "List the queues",
     "[PREFIX prefix] [FROM name] [COUNT count:int]", .op = OP_QUEUE_LIST, .level = LEVEL_THIRD},
    {"queue|delete", -3, WRITE, JOB_COMMAND, "O(N) in the number of active jobs and blocked clients",
     "Delete a queue with its jobs and settings", "name [FORCE]", JOB_OP(OP_QUEUE_DELETE)},
    {"queue|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "jobs", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {NULL},
};
