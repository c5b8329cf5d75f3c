/* job_items.h - queues, workflows and schedules as flat records, called items. An item is one line of an export, and
 * one record of IMPORTJOBS, whose arguments the log holds as written. The tables in job_items.c are therefore
 * replicated behavior.
 *
 * A queue or a workflow consists of a head and any number of parts. All its items have its name. */
#pragma once
#include "store/codec/job_args.h"
#include "store/text/zone.h"

/* The heads are in the order in which they are imported. A workflow comes before the job that resumes it, and a queue
 * before the schedule that would create it. */
enum item_kind {
    ITEM_WORKFLOW,
    ITEM_DUE,
    ITEM_QUEUE,
    ITEM_SCHEDULE,
    ITEM_HEADS,
    ITEM_STEP = ITEM_HEADS,
    ITEM_SIGNAL,
    ITEM_JOB,
    ITEM_BATCH,
    ITEM_KINDS_AT_LEVEL_3,
    ITEM_JOB_ATTEMPT = ITEM_KINDS_AT_LEVEL_3,
    ITEM_STEP_ATTEMPT, /* Of the step before it, or of the run if no step precedes it. */
    ITEM_MAP_ITEM,     /* Of the step before it. */
    ITEM_SIGNAL_ID,
    ITEM_KINDS_AT_LEVEL_4,
    ITEM_EVENT = ITEM_KINDS_AT_LEVEL_4,
    ITEM_KINDS
};

enum item_field {
    FIELD_NAME, /* Of the queue, workflow or schedule. */
    FIELD_ID,   /* Of a job, also of a workflow's; or the name of a step or a signal. */
    FIELD_STATE,
    FIELD_PAYLOAD,
    FIELD_TYPE,
    FIELD_RESULT,
    FIELD_RESULT_TYPE,
    FIELD_ERROR,
    FIELD_ATTEMPT,
    FIELD_ATTEMPTS,
    FIELD_TIMEOUT,
    FIELD_BACKOFF,
    FIELD_KEEP,
    FIELD_PAUSED,
    FIELD_DUE_IN,
    FIELD_CREATED_AT,
    FIELD_STARTED_AT,
    FIELD_FINISHED_AT,
    FIELD_TOTAL_PUT,
    /* Queues */
    FIELD_PRIORITY,
    FIELD_GROUP,
    FIELD_BATCH,
    FIELD_PROGRESS,
    FIELD_AGE,
    FIELD_TOTAL_DONE,
    FIELD_TOTAL_FAILED,
    FIELD_TOTAL_DEAD,
    FIELD_TOTAL_CANCELED,
    FIELD_MAX_BACKOFF,
    FIELD_PER_GROUP,
    FIELD_CONCURRENCY,
    FIELD_MAX_JOBS,
    FIELD_KEEP_COUNT,
    FIELD_KEEP_DEAD,
    FIELD_KEEP_DEAD_COUNT,
    /* Workflows */
    FIELD_QUEUE,
    FIELD_STARTS,
    FIELD_CHANGED_AT,
    FIELD_KIND,
    FIELD_CHECKPOINT,
    FIELD_CHECKPOINT_TYPE,
    FIELD_FAILURES,
    FIELD_INTERRUPTIONS,
    FIELD_STOPS,
    /* Schedules */
    FIELD_CRON,
    FIELD_ZONE,
    FIELD_ZONE_RULE,
    FIELD_MISSED,
    FIELD_NO_OVERLAP,
    FIELD_DELAY,
    FIELD_HANDLED_AT,
    FIELD_LAST_AT,
    FIELD_SKIPPED_AT,
    FIELD_RANGES,
    FIELD_TOTAL_MISSED,
    FIELD_TOTAL_OVERLAPPED,
    /* Feature level 4 */
    FIELD_WORKER,
    FIELD_TRACE,
    FIELD_UNIQUE,
    FIELD_HOLDS_GROUP,
    FIELD_RETRIED_AT,
    FIELD_RATE,
    FIELD_RATE_PERIOD,
    FIELD_FAIR,
    FIELD_ORDERED,
    FIELD_JITTER,
    FIELD_DEFINED,
    FIELD_RUN,
    FIELD_PARENT,
    FIELD_PARENT_POSITION,
    FIELD_PARENT_INDEX,
    FIELD_JOB_CREATED_AT,
    FIELD_CURRENT,
    FIELD_ENDING,
    FIELD_SKIPS_UNDO,
    FIELD_OVERDUE,
    FIELD_CAUSE,
    FIELD_NAMED,
    FIELD_HAS_WRITES,
    FIELD_KEY,
    FIELD_PARALLEL,
    FIELD_MAX_FAILURES,
    FIELD_JOB_ATTEMPTS,
    FIELD_ZONE_CHANGES,
    FIELD_ZONE_RELEASE,
    FIELD_WATCHED_AT,
    FIELD_SUCCEEDED_AT,
    FIELD_RUNS,
    FIELD_EXTRA_AT,
    FIELD_EXTRA_RUN,
    FIELD_FORMER_QUEUE,
    FIELD_KEEPS_DELAY,
    /* Feature level 5 */
    FIELD_START_TIMEOUT,
    FIELD_START_LIMIT,
    FIELD_ALONE,
    /* Feature level 5 */
    FIELD_BUG,
    FIELD_TIME_LIMIT,
    FIELD_DEADLINE_IN,
    FIELD_BEGAN,
    FIELD_ACTION,
    FIELD_VIA,
    FIELD_EVENT,
    FIELD_POSITION,
    FIELD_RECORDED_AT,
    FIELD_USER,
    FIELD_ADDRESS,
    FIELD_CLIENT,
    FIELD_DETAIL,
    FIELD_STRICT, /* Feature level 6 */
    /* Feature level 7 */
    FIELD_INSISTS_ON_KEEP,
    FIELD_PAUSED_BY_RECOVERY,
    FIELD_USER_STATE,
    /* Only dump_file() sets these. They describe the cluster as it is, so no export or import has them. */
    FIELD_ACTIVE,       /* Of a job, whose other fields treat its attempt as lost. FIELD_WORKER has its worker. */
    FIELD_ACTIVE_ERROR, /* The error that such a job really has. */
    FIELD_NEXT_AT,      /* Of a schedule. */
    ITEM_FIELDS
};

enum field_type { FIELD_IS_TEXT, FIELD_IS_INTEGER, FIELD_IS_BOOLEAN, FIELD_IS_CHOICE };

struct field_row {
    const char *name; /* NULL ends a list. */
    enum item_field field;
    enum field_type type;
    int64_t min, max; /* Of an integer, or of the length of a text. Of a choice: the numbers at levels 4 and 3, or 0. */
    const char *const *choices; /* Ends with NULL. */
    bool is_required;
    uint8_t level; /* The feature level that it needs, if that is above 3. */
};

/* A field that is absent has an empty text and the number 0. */
struct job_item {
    enum item_kind kind;
    unsigned level; /* Of the cluster. The kinds and fields of later levels are unknown. */
    bool has[ITEM_FIELDS];
    struct bytes text[ITEM_FIELDS];
    int64_t number[ITEM_FIELDS]; /* An integer, 1 or 0, or the position of a choice. */
};

#define ITEM_FRAME_ARGS 3 /* In IMPORTJOBS: the kind, the number of earlier parts, and the number of fields. */

/* The names of enum run_action and enum run_via (workflow_events.h). */
extern const char *const job_item_actions[], *const job_item_vias[];

const char *job_item_kind_name(enum item_kind kind);
/* A head is its own head. */
enum item_kind job_item_head(enum item_kind kind);
const struct field_row *job_item_fields(enum item_kind kind);
/* NULL: that kind has no such field. */
const struct field_row *job_item_find_field(enum item_kind kind, struct bytes name);

/* These three read an item. False: `error` says why, without an error code. The item borrows the texts. */
bool job_item_begin(struct bytes kind, unsigned level, struct job_item *ret, char error[JOB_ERROR_TEXT_BYTES]);
bool job_item_set(struct job_item *item, struct bytes name, struct bytes value, char error[JOB_ERROR_TEXT_BYTES]);
bool job_item_end(const struct job_item *item, char error[JOB_ERROR_TEXT_BYTES]);

/* Reads the record of IMPORTJOBS that args begins with. Returns the number of its arguments, or 0 with the error. */
uint32_t job_item_read(const struct bytes *args, uint32_t n, unsigned level, struct job_item *ret,
                       int64_t *ret_earlier_parts, char error[JOB_ERROR_TEXT_BYTES]);

/* The flags of OP_JOBS_IMPORT from feature level 7. With either, the reply is a report. */
enum { IMPORT_PAUSED = CMD_GET, IMPORT_DRY_RUN = CMD_KEEPTTL };

/* What IMPORTJOBS does with a record from feature level 7. Its report has one of these letters for each record. */
enum item_verdict : char {
    VERDICT_ADDED = 'a',
    VERDICT_REPLACED = 'r', /* The settings of a queue, the definition of a schedule, or a claim. */
    VERDICT_KEPT = 'k',     /* The cluster has it, or has finished it. */
    VERDICT_PART = '-',     /* It follows its job or run. */
    /* The record is not written, although it may have something that the cluster lacks. */
    VERDICT_DIFFERS = 'd',
    VERDICT_MAY_BE_DONE = 'm', /* Retention may have deleted it after it had finished. */
    VERDICT_DELETES_DEAD = 'x' /* The settings would delete dead jobs. */
};

/* ---- Rules beyond single fields ---- */

/* Has an operator paused the queue or schedule in the source? */
static inline bool job_item_is_paused_by_command(const struct job_item *head)
{
    return head->number[FIELD_PAUSED] && !head->number[FIELD_PAUSED_BY_RECOVERY];
}

/* The parts of a workflow so far. */
struct run_parts {
    uint32_t n_steps, n_signals;
    bool has_open_step; /* The last step has not finished, and is not named. */
};
/* Counts a part. False: it cannot follow those parts, and `error` says why. */
bool job_item_add_to_run(struct run_parts *run, const struct job_item *part, char error[JOB_ERROR_TEXT_BYTES]);

#define ITEM_RANGES_MAX 4
/* Parses the ranges of a schedule's slots that have run. Returns their number, or -1 if they are invalid. */
int job_item_ranges(const struct job_item *schedule, int64_t ret[2 * ITEM_RANGES_MAX]);
/* False: the rule or a single change is invalid, or the rule is missing although the zone is not UTC. */
bool job_item_zone(const struct job_item *schedule, struct zone *ret);
