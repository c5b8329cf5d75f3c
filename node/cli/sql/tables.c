/* tables.c - fill.c passes the cells of keys, fields, members, versions, locks and snapshot in the order of these
 * columns. No name may be a keyword of SQLite that needs quotes. */
#include "node/cli/sql/tables.h"
#include "node/cli/sql/collation.h"

// clang-format off
#define COLUMNS(...) (const struct sql_column[]){__VA_ARGS__, {NULL}}
#define DATABASE {"database", COLUMN_INTEGER, "Database of the key, from 0 to 15"}
#define NUMBER(of) {"number", COLUMN_NUMBER, "The " of " read as a number, or NULL"}
#define RUN {"run", COLUMN_TEXT, "Name of the run", FIELD_NAME}
#define PAYLOAD(name, help) {name, COLUMN_VALUE, help, FIELD_PAYLOAD, FIELD_TYPE}
#define RESULT {"result", COLUMN_VALUE, "Result", FIELD_RESULT, FIELD_RESULT_TYPE}
#define ERROR {"error", COLUMN_TEXT, "Latest error", FIELD_ERROR}
#define GROUP {"group_name", COLUMN_TEXT, "Group", FIELD_GROUP}
#define CREATED_AT {"created_at", COLUMN_TIME, "When it was created", FIELD_CREATED_AT}
#define STARTED_AT {"started_at", COLUMN_TIME, "When it started", FIELD_STARTED_AT}
#define FINISHED_AT {"finished_at", COLUMN_TIME, "When it finished", FIELD_FINISHED_AT}
#define AUTHOR {"user", COLUMN_TEXT, "User, as verified by the server", FIELD_USER}, \
    {"address", COLUMN_TEXT, "Address of the connection", FIELD_ADDRESS}, \
    {"client", COLUMN_TEXT, "Name that the connection gave itself", FIELD_CLIENT}
#define PARENT {"parent", COLUMN_TEXT, "Run whose map step created it", FIELD_PARENT}

const struct sql_table sql_tables[SQL_TABLES] = {
    [TABLE_KEYS] = {"keys", "One row per key", "key", COLUMNS(
        {"key", COLUMN_TEXT, "Full name, with any namespace"},
        {"type", COLUMN_TEXT, "string, str, int, float, bool, json, list, hash, set, zset, stream, limit or breaker"},
        {"value", COLUMN_VALUE, "NULL for a collection, limit or breaker"},
        NUMBER("value"),
        {"size", COLUMN_INTEGER, "Bytes of a value, or elements of a collection"},
        {"version", COLUMN_INTEGER, "Revision of the last change"},
        {"expires_at", COLUMN_TIME, "NULL without a TTL"},
        {"ephemeral", COLUMN_FLAG, "1 if it belongs to a session, else 0"},
        DATABASE)},
    [TABLE_FIELDS] = {"fields", "One row per field of a hash or of a stream entry", "key, field", COLUMNS(
        {"key", COLUMN_TEXT, "Hash or stream"},
        {"field", COLUMN_TEXT, "Name of the field"},
        {"value", COLUMN_VALUE, "Value of the field"},
        NUMBER("value"),
        {"entry", COLUMN_TEXT, "ID of the stream entry; NULL in a hash"},
        DATABASE)},
    [TABLE_MEMBERS] = {"members", "One row per element of a list, set or sorted set", "key, member", COLUMNS(
        {"key", COLUMN_TEXT, "List, set or sorted set"},
        {"member", COLUMN_VALUE, "The element"},
        NUMBER("element"),
        {"score", COLUMN_NUMBER, "Score in a sorted set"},
        {"position", COLUMN_INTEGER, "Index in a list or rank in a sorted set, from 0"},
        DATABASE)},
    [TABLE_VERSIONS] = {"versions", "One row per kept version of a key", "key, revision", COLUMNS(
        {"key", COLUMN_TEXT, "Key, which may have been deleted"},
        {"revision", COLUMN_INTEGER, "Revision of the change"},
        {"time", COLUMN_TIME, "Time of the change, or the rule's start for the event 'existed'"},
        AUTHOR,
        {"event", COLUMN_TEXT, "Such as set, del, expired or revert"},
        {"type", COLUMN_TEXT, "Type as in keys; NULL if the key did not exist"},
        {"value", COLUMN_VALUE, "Value after the change; NULL if none is kept"},
        NUMBER("value"),
        {"ttl_ms", COLUMN_INTEGER, "TTL that was left"},
        {"ephemeral", COLUMN_FLAG, "1 if the key belonged to a session, else 0"},
        {"imported", COLUMN_FLAG, "1 if it came from an import or restore, else 0"},
        DATABASE)},
    [TABLE_LOCKS] = {"locks", "One row per holder or waiter of a lock", "name", COLUMNS(
        {"name", COLUMN_TEXT, "Name of the lock"},
        {"state", COLUMN_TEXT, "held or waiting"},
        {"client", COLUMN_TEXT, "Name of the session"},
        {"owner", COLUMN_TEXT, "Owner or run that the request named"},
        {"session", COLUMN_INTEGER, "ID of the session"},
        {"token", COLUMN_INTEGER, "Fencing token, which orders the waiters"},
        {"mode", COLUMN_TEXT, "exclusive or shared"},
        {"permits", COLUMN_INTEGER, "Permits of a semaphore that it takes"},
        {"since", COLUMN_TIME, "When it began to hold or to wait"},
        {"expires_at", COLUMN_TIME, "When the lease or the wait ends"})},
    [TABLE_JOBS] = {"jobs", "One row per job that its queue still keeps", "queue, id", COLUMNS(
        {"queue", COLUMN_TEXT, "Name of the queue", FIELD_NAME},
        {"id", COLUMN_TEXT, "ID of the job", FIELD_ID},
        {"state", COLUMN_TEXT, "waiting, delayed, active, done, dead or canceled", FIELD_STATE},
        PAYLOAD("payload", "Payload"), RESULT, ERROR,
        {"progress", COLUMN_VALUE, "Progress that a worker reported", FIELD_PROGRESS},
        {"worker", COLUMN_TEXT, "Worker of an active job", FIELD_WORKER},
        {"attempt", COLUMN_COUNT, "How often it was taken", FIELD_ATTEMPT},
        {"max_attempts", COLUMN_INTEGER, "NULL if the queue's limit applies", FIELD_ATTEMPTS},
        {"priority", COLUMN_COUNT, "Priority", FIELD_PRIORITY},
        GROUP,
        {"batch", COLUMN_TEXT, "Batch", FIELD_BATCH},
        {"unique_key", COLUMN_TEXT, "Key that prevents duplicates", FIELD_UNIQUE},
        {"run", COLUMN_TEXT, "Run that the job executes", FIELD_RUN},
        PARENT, CREATED_AT,
        {"due_at", COLUMN_DUE, "When the delay of a delayed job ends", FIELD_DUE_IN},
        STARTED_AT, FINISHED_AT)},
    [TABLE_ATTEMPTS] = {"attempts", "The last 10 unsuccessful attempts of each job, run and step", "queue, job", COLUMNS(
        {"queue", COLUMN_TEXT, "Queue of a job", FIELD_QUEUE},
        {"job", COLUMN_TEXT, "ID of a job", FIELD_ID},
        {"run", COLUMN_TEXT, "Name of a run, or of the run of a step", FIELD_RUN},
        {"step", COLUMN_TEXT, "Name of a step", FIELD_KEY},
        {"position", COLUMN_INTEGER, "Position of a step", FIELD_CURRENT},
        {"attempt", COLUMN_COUNT, "Number of the attempt", FIELD_ATTEMPT},
        {"outcome", COLUMN_TEXT, "failed, timeout or lost", FIELD_STATE},
        {"worker", COLUMN_TEXT, "Name of the worker", FIELD_WORKER},
        {"error", COLUMN_TEXT, "Error", FIELD_ERROR},
        {"trace", COLUMN_TEXT, "Stack trace, for the last 3 attempts", FIELD_TRACE},
        STARTED_AT, FINISHED_AT)},
    [TABLE_RUNS] = {"runs", "One row per run of a workflow", "name", COLUMNS(
        {"name", COLUMN_TEXT, "Name of the run", FIELD_NAME},
        {"state", COLUMN_TEXT, "pending, running, idle, stopped, done, failed or canceled", FIELD_STATE},
        {"queue", COLUMN_TEXT, "Queue of its job", FIELD_QUEUE},
        {"job", COLUMN_TEXT, "ID of its job", FIELD_ID},
        PAYLOAD("input", "Input"), RESULT, ERROR,
        {"ending", COLUMN_TEXT, "failed or canceled, while its steps are being undone", FIELD_ENDING},
        {"cause", COLUMN_TEXT, "Why its steps are undone", FIELD_CAUSE},
        {"starts", COLUMN_COUNT, "How often a worker has started or resumed it", FIELD_STARTS},
        GROUP, PARENT, CREATED_AT,
        {"changed_at", COLUMN_TIME, "When it last changed", FIELD_CHANGED_AT},
        {"deadline_at", COLUMN_DUE, "When its deadline passes", FIELD_DEADLINE_IN},
        FINISHED_AT)},
    [TABLE_STEPS] = {"steps", "One row per step of a run", "run, position", COLUMNS(
        RUN,
        {"position", COLUMN_INTEGER, "Position in the run, from 1", FIELD_CURRENT},
        {"name", COLUMN_TEXT, "Name of the step", FIELD_ID},
        {"kind", COLUMN_TEXT, "step, sleep, wait, map, undo, patch, lock or unlock", FIELD_KIND},
        {"state", COLUMN_TEXT, "Such as running, sleeping, waiting, done or failed", FIELD_STATE},
        RESULT, ERROR,
        {"checkpoint", COLUMN_VALUE, "Latest checkpoint", FIELD_CHECKPOINT, FIELD_CHECKPOINT_TYPE},
        {"attempt", COLUMN_COUNT, "Number of the latest attempt", FIELD_ATTEMPT},
        {"failures", COLUMN_COUNT, "Attempts that failed", FIELD_FAILURES},
        {"interruptions", COLUMN_COUNT, "Attempts that were interrupted", FIELD_INTERRUPTIONS},
        {"due_at", COLUMN_DUE, "When its sleep, wait or backoff ends", FIELD_DUE_IN},
        STARTED_AT, FINISHED_AT)},
    [TABLE_ITEMS] = {"items", "One row per item of a map step", "run, position", COLUMNS(
        RUN,
        {"step", COLUMN_TEXT, "Name of the step", FIELD_KEY},
        {"position", COLUMN_INTEGER, "Position of the step", FIELD_CURRENT},
        {"item", COLUMN_INTEGER, "Number of the item, from 1", FIELD_PARENT_INDEX},
        {"state", COLUMN_TEXT, "pending, open, done, failed or canceled", FIELD_STATE},
        {"job", COLUMN_TEXT, "ID of its job", FIELD_ID},
        PAYLOAD("payload", "Payload"), RESULT, ERROR, GROUP)},
    [TABLE_SIGNALS] = {"signals", "One row per signal that a run has not received yet", "run", COLUMNS(
        RUN,
        {"name", COLUMN_TEXT, "Name of the signal", FIELD_ID},
        PAYLOAD("payload", "Payload"), AUTHOR)},
    [TABLE_EVENTS] = {"events", "The starts, signals, retries and cancellations of runs", "run, number", COLUMNS(
        RUN,
        {"number", COLUMN_INTEGER, "Number in the run, from 1; a gap means that events were dropped", FIELD_EVENT},
        {"time", COLUMN_TIME, "Time of the event", FIELD_RECORDED_AT},
        {"action", COLUMN_TEXT, "started, signaled, retried, canceled, skipped or expired", FIELD_ACTION},
        {"via", COLUMN_TEXT, "command, queue, schedule, worker, parent or deadline", FIELD_VIA},
        AUTHOR,
        {"detail", COLUMN_TEXT, "Name of the signal or step, or 'force'", FIELD_DETAIL},
        {"position", COLUMN_INTEGER, "Position of the step that it concerns", FIELD_POSITION})},
    [TABLE_SCHEDULES] = {"schedules", "One row per schedule", "name", COLUMNS(
        {"name", COLUMN_TEXT, "Name of the schedule", FIELD_NAME},
        {"cron", COLUMN_TEXT, "Cron expression", FIELD_CRON},
        {"zone", COLUMN_TEXT, "Time zone", FIELD_ZONE},
        {"queue", COLUMN_TEXT, "Queue that gets the jobs", FIELD_QUEUE},
        PAYLOAD("payload", "Payload of the jobs"),
        {"paused", COLUMN_FLAG, "1 if it is paused, else 0", FIELD_PAUSED},
        {"missed", COLUMN_TEXT, "Which missed slots run: last, all or skip", FIELD_MISSED},
        {"no_overlap", COLUMN_FLAG, "1 if a slot is skipped while a job is unfinished, else 0", FIELD_NO_OVERLAP},
        {"next_at", COLUMN_TIME, "Next slot", FIELD_NEXT_AT},
        {"last_at", COLUMN_TIME, "Latest slot that got a job", FIELD_LAST_AT},
        {"succeeded_at", COLUMN_TIME, "When a job last succeeded", FIELD_SUCCEEDED_AT},
        {"total_put", COLUMN_COUNT, "Slots that got a job", FIELD_TOTAL_PUT},
        {"total_missed", COLUMN_COUNT, "Slots that were missed", FIELD_TOTAL_MISSED},
        {"total_overlapped", COLUMN_COUNT, "Slots that no_overlap has skipped", FIELD_TOTAL_OVERLAPPED})},
    [TABLE_SNAPSHOT] = {"snapshot", "One row that describes the data", "revision", COLUMNS(
        {"revision", COLUMN_INTEGER, "Revision of the cluster"},
        {"time", COLUMN_TIME, "Time of the snapshot"})},
};
// clang-format on

/* A column without a type stores what it gets. With the type NUMERIC, SQLite would turn '007' into 7. */
static const char *const type_names[] = {[COLUMN_TEXT] = " TEXT",      [COLUMN_VALUE] = "",
                                         [COLUMN_NUMBER] = " NUMERIC", [COLUMN_INTEGER] = " INTEGER",
                                         [COLUMN_COUNT] = " INTEGER",  [COLUMN_FLAG] = " INTEGER",
                                         [COLUMN_TIME] = " TEXT",      [COLUMN_DUE] = " TEXT"};

static const char *declaration(enum sql_kind kind, enum sql_form form)
{
    if (form == FORM_PORTABLE)
        return type_names[kind];
    switch (kind) {
    case COLUMN_VALUE:
        return form == FORM_TEXT ? " " SQL_NUMBER_AS_TEXT " COLLATE " COLLATION_VALUE : " COLLATE " COLLATION_VALUE;
    case COLUMN_FLAG:
        return form == FORM_TEXT ? " " SQL_NUMBER_AS_TEXT " COLLATE " COLLATION_FLAG
                                 : " INTEGER COLLATE " COLLATION_FLAG;
    case COLUMN_TIME:
    case COLUMN_DUE:
        return " TEXT COLLATE " COLLATION_TIME;
    default:
        return type_names[kind];
    }
}

void sql_table_print(FILE *to, enum sql_table_id table, enum sql_form form)
{
    const struct sql_table *t = &sql_tables[table];
    fprintf(to, "CREATE %sTABLE %s ( -- %s\n", form == FORM_TEXT ? "TEMP " : "", t->name, t->help);
    for (const struct sql_column *c = t->columns; c->name != NULL; c++) {
        int len = fprintf(to, "  %s%s%s", c->name, declaration(c->kind, form), c[1].name ? "," : "");
        fprintf(to, "%*s -- %s\n", len < 24 ? 24 - len : 0, "", c->help);
    }
    fputs(");\n", to);
}
