/* job_args.h - the arguments of the subcommands of QUEUE, WORKFLOW and SCHEDULE.
 *
 * The log holds these arguments as the client wrote them. The receiving node reads them once to reject bad input early,
 * and the state machine reads them again. The tables in job_args.c are therefore replicated behavior. */
#pragma once
#include "store/codec/command.h"

#define JOB_NAME_BYTES_MAX 512 /* Of a queue, workflow or schedule. */
#define JOB_ID_BYTES_MAX 255   /* Also of a group and a batch. */
/* A reply with a payload and a result must fit into the memory of a session (SESSION_ANSWERS_BYTES_MAX). */
#define JOB_PAYLOAD_BYTES_MAX (512 << 10)
#define JOB_RESULT_BYTES_MAX (256 << 10)
#define JOB_PROGRESS_BYTES_MAX 256
#define JOB_MS_MAX (100ll * 365 * 86400 * 1000)
#define JOB_ATTEMPTS_MAX 1000000
#define JOB_PRIORITY_MAX 1000000
#define JOB_PAGE_MAX 1000
#define JOB_SEARCH_BYTES_MAX 100
#define QUEUE_ACTIVE_MAX 20000
#define QUEUE_JOBS_MAX 100000000
#define QUEUE_PUT_MANY_MAX 1000
#define QUEUE_TAKE_ANY_MAX 64
#define QUEUE_RATE_MAX 1000000
#define WORKFLOW_STEPS_MAX 10000
#define WORKFLOW_SIGNALS_MAX 1000
#define WORKFLOW_SIGNAL_IDS_MAX 10000
#define WORKFLOW_MAP_SIZE_MAX 1000000
#define WORKFLOW_PARALLEL_MAX 1000  /* One command may have to cancel so many jobs. */
#define SCHEDULE_NAME_BYTES_MAX 200 /* A job's ID holds the name and the slot. */
#define JOBS_ERROR_BYTES_MAX 4096   /* A longer reason for a failure is truncated. */
#define JOB_ERROR_TEXT_BYTES 200

/* The nums of these commands. */
enum { JOB_NUM_WALL, JOB_NUM_SESSION, JOB_NUMS };

enum job_arg {
    ARG_END,
    /* Of all three commands. */
    ARG_NAME,
    ARG_SESSION,
    ARG_TOKEN,
    ARG_TYPE,
    ARG_PAYLOAD,
    ARG_RESULT,
    ARG_REASON,
    ARG_ATTEMPTS,
    ARG_TIMEOUT,
    ARG_WAIT,
    ARG_KEEP,
    ARG_PREFIX,
    ARG_FROM,
    ARG_COUNT,
    ARG_BRIEF,
    ARG_FORCE,
    ARG_TRACE,
    ARG_HISTORY,
    ARG_SEARCH,
    ARG_RECOVERED,
    /* QUEUE */
    ARG_ID,
    ARG_DELAY,
    ARG_PRIORITY,
    ARG_GROUP,
    ARG_BATCH,
    ARG_JOBS,
    ARG_UNTILEMPTY,
    ARG_NEXT,
    ARG_DEAD,
    ARG_PROGRESS,
    ARG_STATE,
    ARG_CURSOR,
    ARG_BACKOFF,
    ARG_MAXBACKOFF,
    ARG_PERGROUP,
    ARG_CONCURRENCY,
    ARG_MAXJOBS,
    ARG_KEEPCOUNT,
    ARG_KEEPDEAD,
    ARG_KEEPDEADCOUNT,
    ARG_QUEUES,
    ARG_UNIQUE,
    ARG_REPLACE,
    ARG_RATE,
    ARG_PER,
    ARG_FAIR,
    ARG_ORDERED,
    ARG_JITTER,
    ARG_MATCH,
    ARG_SCAN_CURSOR,
    ARG_REVERSE,
    ARG_OPEN_STATE,
    ARG_STARTTIMEOUT,
    ARG_MAXDELAY,
    /* WORKFLOW */
    ARG_POSITION,
    ARG_FROMSTEP,
    ARG_STEPS,
    ARG_STEP,
    ARG_SIGNAL,
    ARG_SIGNAL_PAYLOAD,
    ARG_CHECKPOINT,
    ARG_DURATION,
    ARG_IFINTERRUPTED,
    ARG_FINAL,
    ARG_SUSPEND,
    ARG_RECENT,
    ARG_RUN_STATE,
    ARG_QUEUE,
    ARG_PLACE, /* A position, or from feature level 4 `*`, which reads as 0. */
    ARG_KEY,
    ARG_INPUT,
    ARG_SIGNAL_ID,
    ARG_SIZE,
    ARG_PARALLEL,
    ARG_MAXFAILURES,
    ARG_CHILDREN,
    ARG_INDEX,
    ARG_ITEMS,
    ARG_RUN_CURSOR,
    ARG_AWAITING,
    ARG_FAILED,
    ARG_LOCK,
    ARG_UNDO,
    ARG_BUG,
    ARG_IFBUG,
    ARG_DEADLINE,
    ARG_STRICT,
    ARG_LATE,
    ARG_DONE,
    ARG_SINCE,

    /* SCHEDULE */
    ARG_CRON,
    ARG_TARGET_QUEUE,
    ARG_ZONE,
    ARG_MISSED,
    ARG_NOOVERLAP,
    ARG_PERIOD,
    ARG_EARLY,

    ARG_N
};

/* An argument that was not given has an empty text and the number 0. */
struct job_args {
    bool has[ARG_N];
    struct bytes text[ARG_N];
    int64_t number[ARG_N];    /* An integer, an enum value_type, or the position of a word among its choices. */
    const struct bytes *rest; /* What follows JOBS, QUEUES or ITEMS. */
    uint32_t n_rest;
    unsigned lacks_level; /* The arguments were rejected because one of them needs this feature level; else 0. */
};

/* args: those after the subcommand. False: `error` holds the reply, with its code. */
bool job_args_read(enum command_op op, unsigned level, const struct bytes *args, uint32_t n, struct job_args *ret,
                   char error[JOB_ERROR_TEXT_BYTES]);
/* Reads one value of that argument, with the same checks. */
bool job_args_read_one(enum job_arg arg, struct bytes text, struct job_args *ret, char error[JOB_ERROR_TEXT_BYTES]);

/* Writes the error, and returns false. */
[[gnu::format(printf, 2, 3)]] bool job_reject(char error[JOB_ERROR_TEXT_BYTES], const char *format, ...);
/* How many bytes of a value an error quotes. */
int job_shown_len(struct bytes text);
