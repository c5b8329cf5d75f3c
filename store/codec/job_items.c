/* job_items.c - one table of fields for each kind of item. docs/internals/disk-formats.md describes them. */
#include "store/codec/job_items.h"
#include "store/text/calendar.h"
#include "store/codec/cron.h"
#include "store/codec/user.h"
#include "store/text/number.h"
#include <stdio.h>

#define TOTAL_MAX (1ll << 53) /* Any JSON reader represents it exactly. */
#define UNIX_MS_MAX (CALENDAR_END_S * 1000)

#define TEXT(min, max) FIELD_IS_TEXT, min, max
#define INTEGER(min, max) FIELD_IS_INTEGER, min, max
#define BOOLEAN FIELD_IS_BOOLEAN, 0, 1
#define CHOICE(words) FIELD_IS_CHOICE, .choices = (words)
#define REQUIRED .is_required = true
#define LEVEL_4 .level = LEVEL_FOURTH
#define LEVEL_5 .level = LEVEL_FIFTH
#define NAME(word) {word, FIELD_NAME, TEXT(1, JOB_NAME_BYTES_MAX), REQUIRED}
#define ID TEXT(1, JOB_ID_BYTES_MAX)
#define DURATION INTEGER(0, JOB_MS_MAX)
#define UNIX_TIME INTEGER(0, UNIX_MS_MAX)
#define TOTAL INTEGER(0, TOTAL_MAX)

/* Each list is in the order of its enum. */
static const char *const types[] = {"raw", "int", "float", "bool", "json", "str", NULL};
static const char *const job_states[] = {"waiting", "delayed", "active", "done", "dead", "canceled", NULL};
static const char *const run_states[] = {"pending", "running", "idle", "stopped", "done", "failed", "canceled", NULL};
static const char *const step_kinds[] = {"step", "sleep", "wait", "map", "undo", "patch", "lock", "unlock", NULL};
static const char *const step_states[] = {"running", "backoff", "ready",   "interrupted", "sleeping", "waiting",
                                          "done",    "failed",  "skipped", "expired",     "canceled", "registered",
                                          "loading", "mapping", "locking", NULL};
static const char *const item_states[] = {"pending", "open", "done", "failed", "canceled", NULL};
static const char *const endings[] = {"failed", "canceled", NULL};
static const char *const outcomes[] = {"failed", "timeout", "lost", NULL};
static const char *const missed_policies[] = {"last", "all", "skip", NULL};
static const char *const user_states[] = {"active", "removed", "disabled", "forbidden", "missing", NULL};
const char *const job_item_actions[] = {"started", "signaled", "retried", "canceled", "skipped", "expired", NULL};
const char *const job_item_vias[] = {"command", "queue", "schedule", "worker", "parent", "deadline", NULL};

/* The states that each of step_kinds can have, apart from "canceled". No state's name is part of another's. */
static const char map_states[] = "loading, mapping, done, failed, skipped";
static const char *const states_of_kind[] = {"running, backoff, ready, interrupted, done, failed, skipped",
                                             "sleeping, done, skipped",
                                             "waiting, done, skipped, expired",
                                             map_states,
                                             "registered, running, backoff, ready, interrupted, done, failed, skipped",
                                             "done",
                                             "locking, ready, done, expired",
                                             "done"};
static const char finished_step_states[] = "done, failed, skipped, expired, canceled, registered";

static const struct field_row queue_fields[] = {
    NAME("name"),
    {"paused", FIELD_PAUSED, BOOLEAN},
    {"attempts", FIELD_ATTEMPTS, INTEGER(1, JOB_ATTEMPTS_MAX)},
    {"backoff_ms", FIELD_BACKOFF, DURATION},
    {"max_backoff_ms", FIELD_MAX_BACKOFF, DURATION},
    {"timeout_ms", FIELD_TIMEOUT, DURATION},
    {"per_group", FIELD_PER_GROUP, INTEGER(1, QUEUE_ACTIVE_MAX)},
    {"concurrency", FIELD_CONCURRENCY, INTEGER(1, QUEUE_ACTIVE_MAX)},
    {"max_jobs", FIELD_MAX_JOBS, INTEGER(1, QUEUE_JOBS_MAX)},
    {"keep_ms", FIELD_KEEP, DURATION},
    {"keep_count", FIELD_KEEP_COUNT, INTEGER(0, QUEUE_JOBS_MAX)},
    {"keep_dead_ms", FIELD_KEEP_DEAD, DURATION},
    {"keep_dead_count", FIELD_KEEP_DEAD_COUNT, INTEGER(0, QUEUE_JOBS_MAX)},
    {"total_put", FIELD_TOTAL_PUT, TOTAL},
    {"total_done", FIELD_TOTAL_DONE, TOTAL},
    {"total_failed", FIELD_TOTAL_FAILED, TOTAL},
    {"total_dead", FIELD_TOTAL_DEAD, TOTAL},
    {"rate", FIELD_RATE, INTEGER(0, QUEUE_RATE_MAX), LEVEL_4},
    {"rate_period_ms", FIELD_RATE_PERIOD, DURATION, LEVEL_4},
    {"fair", FIELD_FAIR, BOOLEAN, LEVEL_4},
    {"ordered", FIELD_ORDERED, BOOLEAN, LEVEL_4},
    {"jitter_percent", FIELD_JITTER, INTEGER(0, 100), LEVEL_4},
    {"start_timeout_ms", FIELD_START_TIMEOUT, DURATION, LEVEL_5},
    {"defined", FIELD_DEFINED, BOOLEAN, LEVEL_5},
    {"paused_by_recovery", FIELD_PAUSED_BY_RECOVERY, BOOLEAN, .level = LEVEL_SEVENTH},
    {NULL},
};

#define PARENT_FIELDS                                                                                                  \
    {"parent", FIELD_PARENT, TEXT(1, JOB_NAME_BYTES_MAX), LEVEL_4},                                                    \
        {"parent_position", FIELD_PARENT_POSITION, INTEGER(1, WORKFLOW_STEPS_MAX), LEVEL_4},                           \
    {                                                                                                                  \
        "parent_index", FIELD_PARENT_INDEX, INTEGER(1, WORKFLOW_MAP_SIZE_MAX), LEVEL_4                                 \
    }

#define AUTHOR TEXT(1, AUTHOR_TEXT_BYTES_MAX), LEVEL_5
/* A job has the event of its put, and a signal or a wait has that of its sender. */
#define EVENT_FIELDS                                                                                                   \
    {"action", FIELD_ACTION, CHOICE(job_item_actions), LEVEL_5}, {"via", FIELD_VIA, CHOICE(job_item_vias), LEVEL_5},   \
        {"number", FIELD_EVENT, INTEGER(1, INT32_MAX), LEVEL_5},                                                       \
        {"recorded_at", FIELD_RECORDED_AT, UNIX_TIME, LEVEL_5}, {"user", FIELD_USER, AUTHOR},                          \
        {"address", FIELD_ADDRESS, AUTHOR},                                                                            \
    {                                                                                                                  \
        "client", FIELD_CLIENT, AUTHOR                                                                                 \
    }

static const struct field_row job_fields[] = {
    NAME("queue"),
    {"id", FIELD_ID, ID, REQUIRED},
    {"state", FIELD_STATE, CHOICE(job_states)},
    {"payload", FIELD_PAYLOAD, TEXT(0, JOB_PAYLOAD_BYTES_MAX), REQUIRED},
    {"type", FIELD_TYPE, CHOICE(types)},
    {"priority", FIELD_PRIORITY, INTEGER(-JOB_PRIORITY_MAX, JOB_PRIORITY_MAX)},
    {"group", FIELD_GROUP, ID},
    {"batch", FIELD_BATCH, ID},
    {"attempt", FIELD_ATTEMPT, INTEGER(0, 2ll * JOB_ATTEMPTS_MAX)},
    {"attempts", FIELD_ATTEMPTS, INTEGER(1, JOB_ATTEMPTS_MAX)},
    {"timeout_ms", FIELD_TIMEOUT, DURATION},
    {"due_in_ms", FIELD_DUE_IN, DURATION},
    {"age_ms", FIELD_AGE, DURATION},
    {"created_at", FIELD_CREATED_AT, UNIX_TIME},
    {"started_at", FIELD_STARTED_AT, UNIX_TIME},
    {"finished_at", FIELD_FINISHED_AT, UNIX_TIME},
    {"progress", FIELD_PROGRESS, TEXT(0, JOB_PROGRESS_BYTES_MAX)},
    {"error", FIELD_ERROR, TEXT(0, JOBS_ERROR_BYTES_MAX)},
    {"result", FIELD_RESULT, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"result_type", FIELD_RESULT_TYPE, CHOICE(types)},
    {"unique", FIELD_UNIQUE, ID, LEVEL_4},
    {"holds_group", FIELD_HOLDS_GROUP, BOOLEAN, LEVEL_4},
    {"retried_at", FIELD_RETRIED_AT, UNIX_TIME, LEVEL_4},
    {"workflow", FIELD_RUN, TEXT(1, JOB_NAME_BYTES_MAX), LEVEL_4},
    {"defined", FIELD_DEFINED, BOOLEAN, LEVEL_4},
    {"keeps_delay", FIELD_KEEPS_DELAY, BOOLEAN, LEVEL_4},
    {"start_timeout_ms", FIELD_START_TIMEOUT, DURATION, LEVEL_5},
    {"start_limit_ms", FIELD_START_LIMIT, DURATION, LEVEL_5},
    {"ordered", FIELD_ORDERED, BOOLEAN, LEVEL_5},
    {"alone", FIELD_ALONE, BOOLEAN, LEVEL_5},
    EVENT_FIELDS,
    PARENT_FIELDS,
    {NULL},
};

#define ATTEMPT_FIELDS                                                                                                 \
    {"attempt", FIELD_ATTEMPT, INTEGER(0, INT32_MAX)}, {"outcome", FIELD_STATE, CHOICE(outcomes)},                     \
        {"worker", FIELD_WORKER, ID}, {"started_at", FIELD_STARTED_AT, UNIX_TIME},                                     \
        {"ended_at", FIELD_FINISHED_AT, UNIX_TIME}, {"error", FIELD_ERROR, TEXT(0, JOBS_ERROR_BYTES_MAX)},             \
    {                                                                                                                  \
        "trace", FIELD_TRACE, TEXT(0, JOBS_ERROR_BYTES_MAX)                                                            \
    }

static const struct field_row job_attempt_fields[] = {
    NAME("queue"), {"id", FIELD_ID, ID, REQUIRED}, ATTEMPT_FIELDS, {NULL}};

static const struct field_row batch_fields[] = {
    NAME("queue"),
    {"batch", FIELD_BATCH, ID, REQUIRED},
    {"removed_done", FIELD_TOTAL_DONE, TOTAL},
    {"removed_dead", FIELD_TOTAL_DEAD, TOTAL},
    {"removed_canceled", FIELD_TOTAL_CANCELED, TOTAL},
    {"keep_ms", FIELD_KEEP, DURATION, LEVEL_5},
    {NULL},
};

static const struct field_row workflow_fields[] = {
    NAME("name"),
    {"state", FIELD_STATE, CHOICE(run_states), REQUIRED},
    {"starts", FIELD_STARTS, TOTAL},
    {"keep_ms", FIELD_KEEP, DURATION},
    {"removed_in_ms", FIELD_DUE_IN, DURATION},
    {"queue", FIELD_QUEUE, TEXT(1, JOB_NAME_BYTES_MAX)},
    {"job", FIELD_ID, ID},
    {"created_at", FIELD_CREATED_AT, UNIX_TIME},
    {"changed_at", FIELD_CHANGED_AT, UNIX_TIME},
    {"finished_at", FIELD_FINISHED_AT, UNIX_TIME},
    {"error", FIELD_ERROR, TEXT(0, JOBS_ERROR_BYTES_MAX)},
    {"result", FIELD_RESULT, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"result_type", FIELD_RESULT_TYPE, CHOICE(types)},
    {"defined", FIELD_DEFINED, BOOLEAN, LEVEL_4},
    {"input", FIELD_PAYLOAD, TEXT(0, JOB_PAYLOAD_BYTES_MAX), LEVEL_4},
    {"input_type", FIELD_TYPE, CHOICE(types), LEVEL_4},
    {"job_created_at", FIELD_JOB_CREATED_AT, UNIX_TIME, LEVEL_4},
    {"current_step", FIELD_CURRENT, INTEGER(0, WORKFLOW_STEPS_MAX), LEVEL_4},
    {"ending", FIELD_ENDING, CHOICE(endings), LEVEL_4},
    {"skips_undo", FIELD_SKIPS_UNDO, BOOLEAN, LEVEL_4},
    {"cause", FIELD_CAUSE, TEXT(0, JOBS_ERROR_BYTES_MAX), LEVEL_4},
    {"overdue", FIELD_OVERDUE, BOOLEAN, LEVEL_4},
    {"group", FIELD_GROUP, ID, LEVEL_5},
    {"bug", FIELD_BUG, BOOLEAN, LEVEL_5},
    {"deadline_ms", FIELD_TIME_LIMIT, INTEGER(1, JOB_MS_MAX), LEVEL_5},
    {"deadline_in_ms", FIELD_DEADLINE_IN, INTEGER(0, 2 * JOB_MS_MAX), LEVEL_5},
    {"strict", FIELD_STRICT, BOOLEAN, .level = LEVEL_SIXTH},
    {"insists_on_keep", FIELD_INSISTS_ON_KEEP, BOOLEAN, .level = LEVEL_SEVENTH},
    PARENT_FIELDS,
    {NULL},
};

static const struct field_row step_fields[] = {
    NAME("workflow"),
    {"name", FIELD_ID, ID, REQUIRED},
    {"kind", FIELD_KIND, CHOICE(step_kinds), .max = 3, .min = 6},
    {"state", FIELD_STATE, CHOICE(step_states), REQUIRED, .max = 10, .min = 14},
    {"attempt", FIELD_ATTEMPT, INTEGER(0, INT32_MAX)},
    {"failures", FIELD_FAILURES, INTEGER(0, INT32_MAX)},
    {"interruptions", FIELD_INTERRUPTIONS, INTEGER(0, INT32_MAX)},
    {"attempts", FIELD_ATTEMPTS, INTEGER(1, JOB_ATTEMPTS_MAX)},
    {"stops_if_interrupted", FIELD_STOPS, BOOLEAN},
    {"due_in_ms", FIELD_DUE_IN, DURATION},
    {"started_at", FIELD_STARTED_AT, UNIX_TIME},
    {"finished_at", FIELD_FINISHED_AT, UNIX_TIME},
    {"error", FIELD_ERROR, TEXT(0, JOBS_ERROR_BYTES_MAX)},
    {"result", FIELD_RESULT, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"result_type", FIELD_RESULT_TYPE, CHOICE(types)},
    {"checkpoint", FIELD_CHECKPOINT, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"checkpoint_type", FIELD_CHECKPOINT_TYPE, CHOICE(types)},
    {"named", FIELD_NAMED, BOOLEAN, LEVEL_4},
    {"has_writes", FIELD_HAS_WRITES, BOOLEAN, LEVEL_4},
    {"key", FIELD_KEY, ID, LEVEL_4},
    {"queue", FIELD_QUEUE, TEXT(1, JOB_NAME_BYTES_MAX), LEVEL_4},
    {"children", FIELD_DEFINED, BOOLEAN, LEVEL_4},
    {"parallel", FIELD_PARALLEL, INTEGER(1, WORKFLOW_PARALLEL_MAX), LEVEL_4},
    {"max_failures", FIELD_MAX_FAILURES, INTEGER(0, WORKFLOW_MAP_SIZE_MAX), LEVEL_4},
    {"job_priority", FIELD_PRIORITY, INTEGER(-JOB_PRIORITY_MAX, JOB_PRIORITY_MAX), LEVEL_4},
    {"job_attempts", FIELD_JOB_ATTEMPTS, INTEGER(1, JOB_ATTEMPTS_MAX), LEVEL_4},
    {"job_timeout_ms", FIELD_TIMEOUT, DURATION, LEVEL_4},
    EVENT_FIELDS,
    {NULL},
};

static const struct field_row step_attempt_fields[] = {NAME("workflow"), ATTEMPT_FIELDS, {NULL}};

static const struct field_row map_item_fields[] = {
    NAME("workflow"),
    {"state", FIELD_STATE, CHOICE(item_states)},
    {"payload", FIELD_PAYLOAD, TEXT(0, JOB_PAYLOAD_BYTES_MAX), REQUIRED},
    {"type", FIELD_TYPE, CHOICE(types)},
    {"group", FIELD_GROUP, ID},
    {"job", FIELD_ID, ID},
    {"result", FIELD_RESULT, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"result_type", FIELD_RESULT_TYPE, CHOICE(types)},
    {"error", FIELD_ERROR, TEXT(0, JOBS_ERROR_BYTES_MAX)},
    {"began", FIELD_BEGAN, BOOLEAN, LEVEL_5},
    {NULL},
};

static const struct field_row signal_id_fields[] = {NAME("workflow"), {"id", FIELD_ID, ID, REQUIRED}, {NULL}};

static const struct field_row signal_fields[] = {
    NAME("workflow"),
    {"name", FIELD_ID, ID, REQUIRED},
    {"payload", FIELD_PAYLOAD, TEXT(0, JOB_RESULT_BYTES_MAX)},
    {"type", FIELD_TYPE, CHOICE(types)},
    EVENT_FIELDS,
    {NULL},
};

static const struct field_row event_fields[] = {
    NAME("workflow"),
    EVENT_FIELDS,
    {"detail", FIELD_DETAIL, ID, LEVEL_5},
    {"position", FIELD_POSITION, INTEGER(1, WORKFLOW_STEPS_MAX), LEVEL_5},
    {NULL},
};

static const struct field_row schedule_fields[] = {
    {"name", FIELD_NAME, TEXT(1, SCHEDULE_NAME_BYTES_MAX), REQUIRED},
    {"cron", FIELD_CRON, TEXT(1, CRON_BYTES_MAX), REQUIRED},
    {"queue", FIELD_QUEUE, TEXT(1, JOB_NAME_BYTES_MAX), REQUIRED},
    {"zone", FIELD_ZONE, ID},
    {"zone_rule", FIELD_ZONE_RULE, TEXT(1, ZONE_RULE_BYTES - 1)},
    {"missed", FIELD_MISSED, CHOICE(missed_policies)},
    {"no_overlap", FIELD_NO_OVERLAP, BOOLEAN},
    {"paused", FIELD_PAUSED, BOOLEAN},
    {"payload", FIELD_PAYLOAD, TEXT(0, JOB_PAYLOAD_BYTES_MAX)},
    {"type", FIELD_TYPE, CHOICE(types)},
    {"delay_ms", FIELD_DELAY, DURATION},
    {"priority", FIELD_PRIORITY, INTEGER(-JOB_PRIORITY_MAX, JOB_PRIORITY_MAX)},
    {"group", FIELD_GROUP, ID},
    {"batch", FIELD_BATCH, ID},
    {"attempts", FIELD_ATTEMPTS, INTEGER(1, JOB_ATTEMPTS_MAX)},
    {"timeout_ms", FIELD_TIMEOUT, DURATION},
    {"handled_at", FIELD_HANDLED_AT, UNIX_TIME},
    {"last_at", FIELD_LAST_AT, UNIX_TIME},
    {"skipped_at", FIELD_SKIPPED_AT, UNIX_TIME},
    {"ran", FIELD_RANGES, ID},
    {"total_put", FIELD_TOTAL_PUT, INTEGER(0, CALENDAR_END_S)},
    {"total_missed", FIELD_TOTAL_MISSED, INTEGER(0, CALENDAR_END_S)},
    {"total_overlapped", FIELD_TOTAL_OVERLAPPED, INTEGER(0, CALENDAR_END_S)},
    {"zone_changes", FIELD_ZONE_CHANGES, TEXT(1, ZONE_LISTED_BYTES - 1), LEVEL_4},
    {"zone_release", FIELD_ZONE_RELEASE, INTEGER(0, ZONE_RELEASE_MAX), LEVEL_4},
    {"watched_at", FIELD_WATCHED_AT, UNIX_TIME, LEVEL_4},
    {"succeeded_at", FIELD_SUCCEEDED_AT, UNIX_TIME, LEVEL_4},
    {"runs", FIELD_RUNS, INTEGER(0, CALENDAR_END_S / 2), LEVEL_4},
    {"extra_at", FIELD_EXTRA_AT, UNIX_TIME, LEVEL_4},
    {"extra_run", FIELD_EXTRA_RUN, INTEGER(0, CALENDAR_END_S), LEVEL_4},
    {"former_queue", FIELD_FORMER_QUEUE, TEXT(1, JOB_NAME_BYTES_MAX), LEVEL_4},
    {"paused_by_recovery", FIELD_PAUSED_BY_RECOVERY, BOOLEAN, .level = LEVEL_SEVENTH},
    {"user", FIELD_USER, TEXT(1, USER_NAME_BYTES_MAX), .level = LEVEL_SEVENTH},
    {"user_state", FIELD_USER_STATE, CHOICE(user_states), .level = LEVEL_SEVENTH},
    {NULL},
};

static const struct field_row due_fields[] = {
    NAME("name"),
    {"period_at", FIELD_STARTED_AT, UNIX_TIME, REQUIRED},
    {"keep_ms", FIELD_KEEP, INTEGER(0, 2 * JOB_MS_MAX), REQUIRED},
    {"claimed_at", FIELD_CREATED_AT, UNIX_TIME, .level = LEVEL_SEVENTH},
    {"called_at", FIELD_CHANGED_AT, UNIX_TIME, .level = LEVEL_SEVENTH},
    {NULL},
};

static const struct {
    const char *name;
    enum item_kind head;
    const struct field_row *fields;
} kinds[ITEM_KINDS] = {
    [ITEM_QUEUE] = {"queue", ITEM_QUEUE, queue_fields},
    [ITEM_JOB] = {"job", ITEM_QUEUE, job_fields},
    [ITEM_JOB_ATTEMPT] = {"job_attempt", ITEM_QUEUE, job_attempt_fields},
    [ITEM_BATCH] = {"batch", ITEM_QUEUE, batch_fields},
    [ITEM_WORKFLOW] = {"workflow", ITEM_WORKFLOW, workflow_fields},
    [ITEM_STEP] = {"step", ITEM_WORKFLOW, step_fields},
    [ITEM_STEP_ATTEMPT] = {"step_attempt", ITEM_WORKFLOW, step_attempt_fields},
    [ITEM_MAP_ITEM] = {"map_item", ITEM_WORKFLOW, map_item_fields},
    [ITEM_SIGNAL_ID] = {"signal_id", ITEM_WORKFLOW, signal_id_fields},
    [ITEM_SIGNAL] = {"signal", ITEM_WORKFLOW, signal_fields},
    [ITEM_EVENT] = {"event", ITEM_WORKFLOW, event_fields},
    [ITEM_SCHEDULE] = {"schedule", ITEM_SCHEDULE, schedule_fields},
    [ITEM_DUE] = {"due", ITEM_DUE, due_fields},
};

const char *job_item_kind_name(enum item_kind kind)
{
    return kinds[kind].name;
}

enum item_kind job_item_head(enum item_kind kind)
{
    return kinds[kind].head;
}

const struct field_row *job_item_fields(enum item_kind kind)
{
    return kinds[kind].fields;
}

const struct field_row *job_item_find_field(enum item_kind kind, struct bytes name)
{
    for (const struct field_row *row = kinds[kind].fields; row->name != NULL; row++)
        if (bytes_equal(name, bytes_of_text(row->name)))
            return row;
    return NULL;
}

/* ---- Reading ---- */

bool job_item_begin(struct bytes kind, unsigned level, struct job_item *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    enum item_kind end = level >= LEVEL_FIFTH    ? ITEM_KINDS
                         : level >= LEVEL_FOURTH ? ITEM_KINDS_AT_LEVEL_4
                                                 : ITEM_KINDS_AT_LEVEL_3;
    for (*ret = (struct job_item){.level = level}; ret->kind < end; ret->kind++)
        if (bytes_is_word(kind, kinds[ret->kind].name))
            return true;
    return job_reject(error,
                      "unknown record '%.*s': expected queue, job, batch, workflow, step, signal, schedule or due",
                      job_shown_len(kind), kind.base);
}

static bool read_choice(const struct field_row *row, unsigned level, struct bytes text, int64_t *ret,
                        char error[JOB_ERROR_TEXT_BYTES])
{
    int64_t n = level < LEVEL_FOURTH && row->max > 0  ? row->max
                : level < LEVEL_FIFTH && row->min > 0 ? row->min
                                                      : INT64_MAX;
    for (*ret = 0; *ret < n && row->choices[*ret] != NULL; ++*ret)
        if (bytes_equal(text, bytes_of_text(row->choices[*ret])))
            return true;
    job_reject(error, "invalid %s '%.*s': expected one of", row->name, job_shown_len(text), text.base);
    for (int64_t i = 0; i < *ret; i++)
        snprintf(error + strlen(error), JOB_ERROR_TEXT_BYTES - strlen(error), "%s %s", i == 0 ? "" : ",",
                 row->choices[i]);
    return false;
}

bool job_item_set(struct job_item *item, struct bytes name, struct bytes value, char error[JOB_ERROR_TEXT_BYTES])
{
    const struct field_row *row = job_item_find_field(item->kind, name);
    if (row == NULL || row->level > item->level)
        return job_reject(error, "a %s record has no field '%.*s'", kinds[item->kind].name, job_shown_len(name),
                          name.base);
    if (item->has[row->field])
        return job_reject(error, "the field %s is given twice", row->name);
    int64_t *n = &item->number[row->field];
    item->has[row->field] = true;
    item->text[row->field] = value;
    if (row->type == FIELD_IS_CHOICE)
        return read_choice(row, item->level, value, n, error);
    if (row->type == FIELD_IS_TEXT)
        return ((int64_t)value.len >= row->min && (int64_t)value.len <= row->max) ||
               job_reject(error, "%s must have from %lld to %lld bytes, not %zu", row->name, (long long)row->min,
                          (long long)row->max, value.len);
    return (number_read_int(value.base, value.len, n) && *n >= row->min && *n <= row->max) ||
           job_reject(error, "%s must be an integer from %lld to %lld, not '%.*s'", row->name, (long long)row->min,
                      (long long)row->max, job_shown_len(value), value.base);
}

static bool check_step(const struct job_item *step, char error[JOB_ERROR_TEXT_BYTES])
{
    const char *state = step_states[step->number[FIELD_STATE]], *allowed = states_of_kind[step->number[FIELD_KIND]];
    const char *kind = step_kinds[step->number[FIELD_KIND]];
    if (strcmp(kind, "map") == 0 && !step->has[FIELD_QUEUE])
        return job_reject(error, "a step of the kind 'map' must have the field queue");
    if (step->level >= LEVEL_FIFTH && strcmp(kind, "undo") == 0 && step->has[FIELD_QUEUE])
        allowed = map_states;
    if (strstr(kind, "lock") != NULL && !step->number[FIELD_NAMED])
        return job_reject(error, "a step of the kind '%s' must be named", kind);
    if (step->level >= LEVEL_SIXTH && strstr(kind, "lock") != NULL && strcmp(state, "skipped") == 0)
        return true;
    if (step->level >= LEVEL_SIXTH && strcmp(kind, "wait") == 0 && strcmp(state, "ready") == 0)
        return true;
    return strstr(allowed, state) != NULL || strcmp(state, "canceled") == 0 ||
           job_reject(error, "invalid state '%s' for the kind '%s': expected one of %s", state, kind, allowed);
}

static bool parse_zone_changes(const struct job_item *schedule, struct zone *zone)
{
    char changes[ZONE_LISTED_BYTES] = "";
    struct bytes text = schedule->text[FIELD_ZONE_CHANGES];
    if (text.len > 0)
        snprintf(changes, sizeof changes, "%.*s", (int)text.len, (const char *)text.base);
    return zone_parse_listed(changes, zone);
}

static bool check_schedule(const struct job_item *item, char error[JOB_ERROR_TEXT_BYTES])
{
    char why[CRON_ERROR_BYTES];
    int64_t ranges[2 * ITEM_RANGES_MAX];
    if (!cron_parse(item->level, item->text[FIELD_CRON], &(struct cron){0}, why))
        return job_reject(error, "%s", strchr(why, ' ') + 1); /* Without its code. */
    struct bytes prefix = cron_zone_name(item->text[FIELD_CRON]);
    if (prefix.len > 0 && !bytes_equal(prefix, item->has[FIELD_ZONE] ? item->text[FIELD_ZONE] : bytes_of_text("UTC")))
        return job_reject(error, "zone must be '%.*s', as in the cron expression", job_shown_len(prefix), prefix.base);
    if (!parse_zone_changes(item, &(struct zone){0}))
        return job_reject(error,
                          "zone_changes must be up to %d ascending Unix seconds with the offsets before them, such as "
                          "1801969200=3600,1804993200=0",
                          ZONE_LISTED_MAX);
    if (!job_item_zone(item, &(struct zone){0}))
        return job_reject(error, "a zone other than UTC needs a valid zone_rule, such as CET-1CEST,M3.5.0,M10.5.0/3");
    if (item->number[FIELD_TYPE] != VALUE_RAW && item->number[FIELD_TYPE] != VALUE_STR && !item->has[FIELD_PAYLOAD])
        return job_reject(error, "a schedule with the type %s needs a payload", types[item->number[FIELD_TYPE]]);
    return job_item_ranges(item, ranges) >= 0 ||
           job_reject(error, "ran must be up to %d ascending ranges of Unix seconds, such as 60-120,600-600",
                      ITEM_RANGES_MAX);
}

bool job_item_end(const struct job_item *item, char error[JOB_ERROR_TEXT_BYTES])
{
    for (const struct field_row *row = kinds[item->kind].fields; row->name != NULL; row++)
        if (row->is_required && !item->has[row->field])
            return job_reject(error, "a %s record must have the field %s", kinds[item->kind].name, row->name);
    if (item->kind == ITEM_EVENT && !item->has[FIELD_ACTION])
        return job_reject(error, "an event record must have the field action");
    if (item->kind == ITEM_STEP)
        return check_step(item, error);
    return item->kind != ITEM_SCHEDULE || check_schedule(item, error);
}

uint32_t job_item_read(const struct bytes *args, uint32_t n, unsigned level, struct job_item *ret,
                       int64_t *ret_earlier_parts, char error[JOB_ERROR_TEXT_BYTES])
{
    int64_t n_fields;
    if (n < ITEM_FRAME_ARGS || !number_read_int(args[1].base, args[1].len, ret_earlier_parts) ||
        !number_read_int(args[2].base, args[2].len, &n_fields) || *ret_earlier_parts < 0 || n_fields < 0 ||
        n_fields > (n - ITEM_FRAME_ARGS) / 2)
        return job_reject(error, "syntax error: a record is its kind, two counts, and pairs of a field and a value");
    uint32_t end = ITEM_FRAME_ARGS + 2 * (uint32_t)n_fields;
    bool ok = job_item_begin(args[0], level, ret, error);
    for (uint32_t i = ITEM_FRAME_ARGS; ok && i < end; i += 2)
        ok = job_item_set(ret, args[i], args[i + 1], error);
    return ok && job_item_end(ret, error) ? end : 0;
}

/* ---- Rules beyond single fields ---- */

bool job_item_add_to_run(struct run_parts *run, const struct job_item *part, char error[JOB_ERROR_TEXT_BYTES])
{
    if (part->kind == ITEM_SIGNAL)
        return ++run->n_signals <= WORKFLOW_SIGNALS_MAX ||
               job_reject(error, "there are too many signals (limit: %d)", WORKFLOW_SIGNALS_MAX);
    if (part->kind != ITEM_STEP)
        return true;
    if (run->has_open_step && !part->number[FIELD_NAMED])
        return job_reject(error, "step %u has not finished, so it must be the last step", run->n_steps);
    run->has_open_step =
        !part->number[FIELD_NAMED] && strstr(finished_step_states, step_states[part->number[FIELD_STATE]]) == NULL;
    return ++run->n_steps <= WORKFLOW_STEPS_MAX ||
           job_reject(error, "there are too many steps (limit: %d)", WORKFLOW_STEPS_MAX);
}

int job_item_ranges(const struct job_item *schedule, int64_t ret[2 * ITEM_RANGES_MAX])
{
    struct bytes text = schedule->text[FIELD_RANGES];
    int n = 0;
    for (size_t at = 0, end = 0; end < text.len; at = end + 1, n++) {
        for (end = at; end < text.len && text.base[end] != (n % 2 == 0 ? '-' : ',');)
            end++;
        if (n == 2 * ITEM_RANGES_MAX || !number_read_int(text.base + at, end - at, &ret[n]) ||
            ret[n] < (n > 0 ? ret[n - 1] : 0) || ret[n] > CALENDAR_END_S)
            return -1;
    }
    return n % 2 == 0 ? n / 2 : -1;
}

bool job_item_zone(const struct job_item *schedule, struct zone *ret)
{
    char rule[ZONE_RULE_BYTES];
    struct bytes text = schedule->text[FIELD_ZONE_RULE];
    *ret = (struct zone){0};
    if (text.len == 0)
        return !schedule->has[FIELD_ZONE] || bytes_is_word(schedule->text[FIELD_ZONE], "UTC");
    snprintf(rule, sizeof rule, "%.*s", (int)text.len, (const char *)text.base);
    if (schedule->level < LEVEL_FOURTH)
        return zone_parse(rule, ret);
    return zone_parse_extended(rule, ret) && parse_zone_changes(schedule, ret);
}
