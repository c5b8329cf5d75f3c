/* job_args.c - one table describes each argument, and another says which of them each op takes. */
#include "store/codec/job_args.h"
#include "store/codec/cron.h"
#include "store/text/number.h"
#include <stdarg.h>
#include <stdio.h>

#define POSITIONS_MAX 6
#define OPTIONS_MAX 16
#define SHOWN_BYTES_MAX 40

enum arg_kind { TEXT, INTEGER, FLAG, TYPE_NAME, CHOICE, REST };

struct arg_row {
    const char *word; /* As an option. */
    const char *noun; /* In errors. */
    enum arg_kind kind;
    int64_t min, max;    /* Of an integer, or of the length of a text. */
    const char *choices; /* Separated by a comma and a space. */
};

static const struct arg_row arg_rows[ARG_N] = {
    [ARG_NAME] = {"NAME", "the name", TEXT, 1, JOB_NAME_BYTES_MAX},
    [ARG_SESSION] = {"SESSION", "the session", TEXT, 0, INT64_MAX}, /* The encoder checks it. */
    [ARG_TOKEN] = {"TOKEN", "the token", INTEGER, 1, INT64_MAX},
    [ARG_TYPE] = {"TYPE", "the type", TYPE_NAME},
    [ARG_PAYLOAD] = {"PAYLOAD", "the payload", TEXT, 0, JOB_PAYLOAD_BYTES_MAX},
    [ARG_RESULT] = {"RESULT", "the result", TEXT, 0, JOB_RESULT_BYTES_MAX},
    [ARG_REASON] = {"REASON", "the reason", TEXT, 0, INT64_MAX}, /* A long one is truncated. */
    [ARG_ATTEMPTS] = {"ATTEMPTS", "ATTEMPTS", INTEGER, 1, JOB_ATTEMPTS_MAX},
    [ARG_TIMEOUT] = {"TIMEOUT", "the timeout in ms", INTEGER, 0, JOB_MS_MAX},
    [ARG_WAIT] = {"WAIT", "the time to wait in ms", INTEGER, 0, JOB_MS_MAX},
    [ARG_KEEP] = {"KEEP", "KEEP", INTEGER, 0, JOB_MS_MAX},
    [ARG_PREFIX] = {"PREFIX", "the prefix", TEXT, 0, JOB_NAME_BYTES_MAX},
    [ARG_FROM] = {"FROM", "the name after FROM", TEXT, 0, JOB_NAME_BYTES_MAX},
    [ARG_COUNT] = {"COUNT", "COUNT", INTEGER, 1, JOB_PAGE_MAX},
    [ARG_BRIEF] = {"BRIEF", "BRIEF", FLAG},
    [ARG_FORCE] = {"FORCE", "FORCE", FLAG},
    [ARG_TRACE] = {"TRACE", "the trace", TEXT, 0, INT64_MAX}, /* A long one is truncated. */
    [ARG_HISTORY] = {"HISTORY", "HISTORY", FLAG},
    [ARG_SEARCH] = {"SEARCH", "the text to search for", TEXT, 0, JOB_SEARCH_BYTES_MAX},
    [ARG_RECOVERED] = {"RECOVERED", "RECOVERED", FLAG},

    /* QUEUE */
    [ARG_ID] = {"ID", "the job ID", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_DELAY] = {"DELAY", "the delay in ms", INTEGER, 0, JOB_MS_MAX},
    [ARG_PRIORITY] = {"PRIORITY", "the priority", INTEGER, -JOB_PRIORITY_MAX, JOB_PRIORITY_MAX},
    [ARG_GROUP] = {"GROUP", "the name of the group", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_BATCH] = {"BATCH", "the name of the batch", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_JOBS] = {"JOBS", "JOBS", REST},
    [ARG_UNTILEMPTY] = {"UNTILEMPTY", "UNTILEMPTY", FLAG},
    [ARG_NEXT] = {"NEXT", "NEXT", FLAG},
    [ARG_DEAD] = {"DEAD", "DEAD", FLAG},
    [ARG_PROGRESS] = {"PROGRESS", "the progress", TEXT, 0, JOB_PROGRESS_BYTES_MAX},
    /* In the order of enum job_state. */
    [ARG_STATE] = {"STATE", "the state", CHOICE, .choices = "waiting, delayed, active, done, dead, canceled"},
    [ARG_CURSOR] = {"CURSOR", "the cursor", TEXT, 1, 2 * NUMBER_INT_BYTES_MAX + 1},
    [ARG_BACKOFF] = {"BACKOFF", "BACKOFF", INTEGER, 0, JOB_MS_MAX},
    [ARG_MAXBACKOFF] = {"MAXBACKOFF", "MAXBACKOFF", INTEGER, 0, JOB_MS_MAX},
    [ARG_PERGROUP] = {"PERGROUP", "PERGROUP", INTEGER, 1, QUEUE_ACTIVE_MAX},
    [ARG_CONCURRENCY] = {"CONCURRENCY", "CONCURRENCY", INTEGER, 1, QUEUE_ACTIVE_MAX},
    [ARG_MAXJOBS] = {"MAXJOBS", "MAXJOBS", INTEGER, 1, QUEUE_JOBS_MAX},
    [ARG_KEEPCOUNT] = {"KEEPCOUNT", "KEEPCOUNT", INTEGER, 0, QUEUE_JOBS_MAX},
    [ARG_KEEPDEAD] = {"KEEPDEAD", "KEEPDEAD", INTEGER, 0, JOB_MS_MAX},
    [ARG_KEEPDEADCOUNT] = {"KEEPDEADCOUNT", "KEEPDEADCOUNT", INTEGER, 0, QUEUE_JOBS_MAX},
    [ARG_QUEUES] = {"QUEUES", "QUEUES", REST},
    [ARG_UNIQUE] = {"UNIQUE", "the unique key", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_REPLACE] = {"REPLACE", "REPLACE", FLAG},
    [ARG_RATE] = {"RATE", "RATE", INTEGER, 0, QUEUE_RATE_MAX},
    [ARG_PER] = {"PER", "the period in ms", INTEGER, 1, JOB_MS_MAX},
    [ARG_FAIR] = {"FAIR", "FAIR", INTEGER, 0, 1},
    [ARG_ORDERED] = {"ORDERED", "ORDERED", INTEGER, 0, 1},
    [ARG_JITTER] = {"JITTER", "the jitter in percent", INTEGER, 0, 100},
    [ARG_MATCH] = {"MATCH", "the pattern", TEXT, 0, JOB_NAME_BYTES_MAX},
    [ARG_SCAN_CURSOR] = {"CURSOR", "the cursor", TEXT, 1, 3 * NUMBER_INT_BYTES_MAX + 2},
    [ARG_REVERSE] = {"REVERSE", "REVERSE", FLAG},
    [ARG_OPEN_STATE] = {"STATE", "the state", CHOICE, .choices = "waiting, delayed, active"},
    [ARG_STARTTIMEOUT] = {"STARTTIMEOUT", "the start timeout in ms", INTEGER, 0, JOB_MS_MAX},
    [ARG_MAXDELAY] = {"MAXDELAY", "the longest delay in ms", INTEGER, 0, JOB_MS_MAX},

    /* WORKFLOW */
    [ARG_POSITION] = {"POSITION", "the position of the step", INTEGER, 1, WORKFLOW_STEPS_MAX},
    [ARG_FROMSTEP] = {"FROMSTEP", "FROMSTEP", INTEGER, 1, WORKFLOW_STEPS_MAX + 1},
    [ARG_STEPS] = {"STEPS", "the number of steps", INTEGER, 0, WORKFLOW_STEPS_MAX},
    [ARG_STEP] = {"STEP", "the name of the step", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_SIGNAL] = {"SIGNAL", "the name of the signal", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_SIGNAL_PAYLOAD] = {"PAYLOAD", "the payload", TEXT, 0, JOB_RESULT_BYTES_MAX},
    [ARG_CHECKPOINT] = {"CHECKPOINT", "the checkpoint", TEXT, 0, JOB_RESULT_BYTES_MAX},
    [ARG_DURATION] = {"DURATION", "the time to sleep in ms", INTEGER, 0, JOB_MS_MAX},
    [ARG_IFINTERRUPTED] = {"IFINTERRUPTED", "IFINTERRUPTED", CHOICE, .choices = "retry, stop"},
    [ARG_FINAL] = {"FINAL", "FINAL", FLAG},
    [ARG_SUSPEND] = {"SUSPEND", "SUSPEND", FLAG},
    [ARG_RECENT] = {"RECENT", "RECENT", FLAG},
    /* In the order of enum workflow_state. */
    [ARG_RUN_STATE] = {"STATE", "the state", CHOICE,
                       .choices = "pending, running, idle, stopped, done, failed, canceled"},
    [ARG_QUEUE] = {"QUEUE", "the name of the queue", TEXT, 1, JOB_NAME_BYTES_MAX},
    [ARG_PLACE] = {"POSITION", "the position of the step", INTEGER, 1, WORKFLOW_STEPS_MAX},
    [ARG_KEY] = {"KEY", "the key of the step", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_INPUT] = {"INPUT", "the input", TEXT, 0, JOB_PAYLOAD_BYTES_MAX},
    [ARG_SIGNAL_ID] = {"ID", "the ID of the signal", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_SIZE] = {"SIZE", "the number of items", INTEGER, 0, WORKFLOW_MAP_SIZE_MAX},
    [ARG_PARALLEL] = {"PARALLEL", "PARALLEL", INTEGER, 1, WORKFLOW_PARALLEL_MAX},
    [ARG_MAXFAILURES] = {"MAXFAILURES", "MAXFAILURES", INTEGER, 0, WORKFLOW_MAP_SIZE_MAX},
    [ARG_CHILDREN] = {"CHILDREN", "CHILDREN", FLAG},
    [ARG_INDEX] = {"INDEX", "INDEX", INTEGER, 1, WORKFLOW_MAP_SIZE_MAX + 1},
    [ARG_ITEMS] = {"ITEMS", "ITEMS", REST},
    [ARG_RUN_CURSOR] = {"CURSOR", "the cursor", INTEGER, 0, INT64_MAX},
    [ARG_AWAITING] = {"AWAITING", "AWAITING", FLAG},
    [ARG_FAILED] = {"FAILED", "FAILED", FLAG},
    [ARG_LOCK] = {"LOCK", "the name of the lock", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_UNDO] = {"UNDO", "UNDO", FLAG},
    [ARG_BUG] = {"BUG", "BUG", FLAG},
    [ARG_IFBUG] = {"IFBUG", "IFBUG", FLAG},
    [ARG_DEADLINE] = {"DEADLINE", "the deadline in ms", INTEGER, 1, JOB_MS_MAX},
    [ARG_STRICT] = {"STRICT", "STRICT", FLAG},
    [ARG_LATE] = {"LATE", "LATE", FLAG},
    [ARG_DONE] = {"DONE", "DONE", FLAG},
    [ARG_SINCE] = {"SINCE", "the mark", TEXT, 1, JOB_ID_BYTES_MAX},

    /* SCHEDULE */
    [ARG_CRON] = {"CRON", "the cron expression", TEXT, 1, CRON_BYTES_MAX},
    [ARG_TARGET_QUEUE] = {"QUEUE", "the name of the queue", TEXT, 1, JOB_NAME_BYTES_MAX},
    [ARG_ZONE] = {"ZONE", "the name of the time zone", TEXT, 1, JOB_ID_BYTES_MAX},
    [ARG_MISSED] = {"MISSED", "MISSED", CHOICE, .choices = "last, all, skip"}, /* As in enum schedule_missed. */
    [ARG_NOOVERLAP] = {"NOOVERLAP", "NOOVERLAP", FLAG},
    [ARG_PERIOD] = {"PERIOD", "the period in ms", INTEGER, 1, JOB_MS_MAX},
    [ARG_EARLY] = {"EARLY", "EARLY", INTEGER, 0, JOB_MS_MAX},
};

/* Each list ends at ARG_END. */
struct syntax {
    uint8_t positions[POSITIONS_MAX + 1];
    uint8_t options[OPTIONS_MAX + 1];
    uint8_t options_from_level_4[OPTIONS_MAX + 1];
    uint8_t options_from_level_5[OPTIONS_MAX + 1];
    uint8_t options_from_level_6[OPTIONS_MAX + 1];
    uint8_t options_from_level_7[OPTIONS_MAX + 1];
};

static const struct syntax syntaxes[OP_END] = {
    /* QUEUE */
    [OP_QUEUE_PUT] = {{ARG_NAME, ARG_PAYLOAD},
                      {ARG_TYPE, ARG_ID, ARG_DELAY, ARG_PRIORITY, ARG_GROUP, ARG_BATCH, ARG_ATTEMPTS, ARG_TIMEOUT},
                      {ARG_UNIQUE, ARG_REPLACE},
                      {ARG_STARTTIMEOUT, ARG_MAXDELAY}},
    [OP_QUEUE_PUTMANY] = {{ARG_NAME},
                          {ARG_DELAY, ARG_PRIORITY, ARG_GROUP, ARG_BATCH, ARG_ATTEMPTS, ARG_TIMEOUT, ARG_JOBS},
                          {ARG_END},
                          {ARG_STARTTIMEOUT}},
    [OP_QUEUE_TAKE] = {{ARG_NAME, ARG_SESSION}, {ARG_WAIT, ARG_UNTILEMPTY}},
    [OP_QUEUE_TAKEANY] = {{ARG_SESSION}, {ARG_WAIT, ARG_UNTILEMPTY, ARG_QUEUES}},
    [OP_QUEUE_COMPLETE] =
        {{ARG_NAME, ARG_ID, ARG_TOKEN}, {ARG_RESULT, ARG_TYPE, ARG_NEXT}, {ARG_END}, {ARG_END}, {ARG_QUEUES}},
    [OP_QUEUE_FAIL] = {{ARG_NAME, ARG_ID, ARG_TOKEN, ARG_REASON}, {ARG_DELAY, ARG_DEAD}, {ARG_TRACE}},
    [OP_QUEUE_RELEASE] = {{ARG_NAME, ARG_ID, ARG_TOKEN}, {ARG_DELAY}},
    [OP_QUEUE_PROGRESS] = {{ARG_NAME, ARG_ID, ARG_TOKEN, ARG_PROGRESS}},
    [OP_QUEUE_CANCEL] = {{ARG_NAME, ARG_ID}},
    [OP_QUEUE_RETRY] = {{ARG_NAME, ARG_ID}},
    [OP_QUEUE_RETRYMANY] = {{ARG_NAME}, {ARG_MATCH, ARG_SEARCH, ARG_SCAN_CURSOR, ARG_COUNT}},
    [OP_QUEUE_CANCELMANY] = {{ARG_NAME, ARG_OPEN_STATE}, {ARG_MATCH, ARG_SEARCH, ARG_SCAN_CURSOR, ARG_COUNT}},
    [OP_QUEUE_WORKERS] = {{ARG_NAME}},
    [OP_QUEUE_ERRORS] = {{ARG_NAME}, {ARG_STATE, ARG_SCAN_CURSOR}},
    [OP_QUEUE_REMOVE] = {{ARG_NAME, ARG_ID}},
    [OP_QUEUE_PAUSE] = {{ARG_NAME}},
    [OP_QUEUE_RESUME] = {{ARG_NAME}, .options_from_level_7 = {ARG_RECOVERED}},
    [OP_QUEUE_CONFIG] = {{ARG_NAME},
                         {ARG_ATTEMPTS, ARG_BACKOFF, ARG_MAXBACKOFF, ARG_TIMEOUT, ARG_PERGROUP, ARG_CONCURRENCY,
                          ARG_MAXJOBS, ARG_KEEP, ARG_KEEPCOUNT, ARG_KEEPDEAD, ARG_KEEPDEADCOUNT},
                         {ARG_RATE, ARG_PER, ARG_FAIR, ARG_ORDERED, ARG_JITTER},
                         {ARG_STARTTIMEOUT}},
    [OP_QUEUE_DELETE] = {{ARG_NAME}, {ARG_FORCE}},
    [OP_QUEUE_WAIT] = {{ARG_NAME, ARG_ID, ARG_WAIT}, {ARG_TOKEN}},
    [OP_QUEUE_WAITBATCH] = {{ARG_NAME, ARG_BATCH, ARG_WAIT}},
    [OP_QUEUE_GET] = {{ARG_NAME, ARG_ID}, {ARG_BRIEF}, {ARG_HISTORY}},
    [OP_QUEUE_BATCH] = {{ARG_NAME, ARG_BATCH}},
    [OP_QUEUE_JOBS] = {{ARG_NAME},
                       {ARG_STATE, ARG_BATCH, ARG_CURSOR, ARG_COUNT, ARG_BRIEF},
                       {ARG_REVERSE, ARG_MATCH, ARG_SEARCH}},
    [OP_QUEUE_INFO] = {{ARG_NAME}},
    [OP_QUEUE_LIST] = {{ARG_END}, {ARG_PREFIX, ARG_FROM, ARG_COUNT}},

    /* WORKFLOW */
    [OP_WORKFLOW_START] = {{ARG_NAME, ARG_SESSION},
                           {ARG_WAIT, ARG_KEEP, ARG_QUEUE, ARG_ID, ARG_TOKEN},
                           {ARG_END},
                           {ARG_DEADLINE},
                           {ARG_END},
                           {ARG_SINCE}},
    [OP_WORKFLOW_CREATE] = {{ARG_NAME},
                            {ARG_ID, ARG_INPUT, ARG_TYPE, ARG_KEEP, ARG_DELAY, ARG_PRIORITY, ARG_GROUP},
                            {ARG_END},
                            {ARG_DEADLINE},
                            {ARG_STRICT}},
    [OP_WORKFLOW_RESUME] =
        {{ARG_NAME, ARG_ID, ARG_TOKEN}, {ARG_KEEP}, {ARG_END}, {ARG_DEADLINE}, {ARG_STRICT}, {ARG_SINCE}},
    [OP_WORKFLOW_STEP] = {{ARG_NAME, ARG_TOKEN, ARG_PLACE, ARG_STEP},
                          {ARG_ATTEMPTS, ARG_BACKOFF, ARG_MAXBACKOFF, ARG_TIMEOUT, ARG_IFINTERRUPTED, ARG_WAIT},
                          {ARG_KEY, ARG_SUSPEND},
                          {ARG_END},
                          {ARG_LATE, ARG_DONE, ARG_RESULT, ARG_TYPE}},
    [OP_WORKFLOW_CHECKPOINT] = {{ARG_NAME, ARG_TOKEN, ARG_POSITION, ARG_CHECKPOINT}, {ARG_TYPE}},
    [OP_WORKFLOW_COMPLETE] = {{ARG_NAME, ARG_TOKEN, ARG_POSITION}, {ARG_RESULT, ARG_TYPE}},
    [OP_WORKFLOW_FAIL] = {{ARG_NAME, ARG_TOKEN, ARG_POSITION, ARG_REASON}, {ARG_DELAY, ARG_FINAL}, {ARG_TRACE}},
    [OP_WORKFLOW_SLEEP] = {{ARG_NAME, ARG_TOKEN, ARG_PLACE, ARG_STEP, ARG_DURATION},
                           {ARG_WAIT},
                           {ARG_KEY, ARG_SUSPEND}},
    [OP_WORKFLOW_AWAIT] = {{ARG_NAME, ARG_TOKEN, ARG_PLACE, ARG_SIGNAL},
                           {ARG_TIMEOUT, ARG_WAIT},
                           {ARG_KEY, ARG_SUSPEND}},
    [OP_WORKFLOW_MAP] = {{ARG_NAME, ARG_TOKEN, ARG_STEP, ARG_QUEUE, ARG_SIZE},
                         {ARG_KEY, ARG_PARALLEL, ARG_MAXFAILURES, ARG_CHILDREN, ARG_PRIORITY, ARG_ATTEMPTS, ARG_TIMEOUT,
                          ARG_WAIT, ARG_SUSPEND, ARG_INDEX, ARG_ITEMS},
                         {ARG_END},
                         {ARG_UNDO}},
    [OP_WORKFLOW_RESULTS] = {{ARG_NAME, ARG_POSITION}, {ARG_INDEX, ARG_COUNT, ARG_FAILED}},
    [OP_WORKFLOW_ONUNDO] = {{ARG_NAME, ARG_TOKEN, ARG_STEP}, {ARG_KEY}},
    [OP_WORKFLOW_PATCH] = {{ARG_NAME, ARG_TOKEN, ARG_STEP}, {ARG_KEY}},
    [OP_WORKFLOW_LOCK] = {{ARG_NAME, ARG_TOKEN, ARG_LOCK}, {ARG_TIMEOUT, ARG_KEY, ARG_WAIT, ARG_SUSPEND}},
    [OP_WORKFLOW_UNLOCK] = {{ARG_NAME, ARG_TOKEN, ARG_LOCK}, {ARG_KEY}},
    [OP_WORKFLOW_SIGNAL] = {{ARG_NAME, ARG_SIGNAL}, {ARG_SIGNAL_PAYLOAD, ARG_TYPE, ARG_KEEP}, {ARG_SIGNAL_ID}},
    [OP_WORKFLOW_FINISH] = {{ARG_NAME, ARG_TOKEN, ARG_STEPS}, {ARG_RESULT, ARG_TYPE}},
    [OP_WORKFLOW_ABORT] =
        {{ARG_NAME, ARG_TOKEN, ARG_REASON}, {ARG_END}, {ARG_TRACE}, {ARG_BUG}, {ARG_UNDO, ARG_POSITION}},
    [OP_WORKFLOW_RELEASE] = {{ARG_NAME, ARG_TOKEN}, {ARG_REASON, ARG_SUSPEND}},
    [OP_WORKFLOW_CANCEL] = {{ARG_NAME}, {ARG_END}, {ARG_FORCE}},
    [OP_WORKFLOW_RETRY] = {{ARG_NAME}, {ARG_FROMSTEP}, {ARG_END}, {ARG_IFBUG}, {ARG_END}, {ARG_POSITION}},
    [OP_WORKFLOW_SKIP] = {{ARG_NAME}, {ARG_RESULT, ARG_TYPE}, {ARG_END}, {ARG_END}, {ARG_POSITION}},
    [OP_WORKFLOW_DELETE] = {{ARG_NAME}, {ARG_FORCE}},
    [OP_WORKFLOW_WAIT] = {{ARG_NAME, ARG_WAIT}, {ARG_TOKEN}},
    [OP_WORKFLOW_GET] = {{ARG_NAME}, {ARG_BRIEF, ARG_FROMSTEP, ARG_COUNT}, {ARG_HISTORY}},
    [OP_WORKFLOW_LIST] = {{ARG_END},
                          {ARG_RUN_STATE, ARG_PREFIX, ARG_FROM, ARG_COUNT, ARG_RECENT},
                          {ARG_RUN_CURSOR, ARG_SEARCH, ARG_AWAITING}},
    [OP_WORKFLOW_COUNTS] = {{ARG_END}, {ARG_END}, {ARG_PREFIX}},

    /* SCHEDULE */
    [OP_SCHEDULE_SET] = {{ARG_NAME, ARG_CRON, ARG_TARGET_QUEUE},
                         {ARG_PAYLOAD, ARG_TYPE, ARG_ZONE, ARG_MISSED, ARG_NOOVERLAP, ARG_DELAY, ARG_PRIORITY,
                          ARG_GROUP, ARG_BATCH, ARG_ATTEMPTS, ARG_TIMEOUT}},
    [OP_SCHEDULE_PAUSE] = {{ARG_NAME}},
    [OP_SCHEDULE_RESUME] = {{ARG_NAME}, .options_from_level_7 = {ARG_RECOVERED}},
    [OP_SCHEDULE_DELETE] = {{ARG_NAME}},
    [OP_SCHEDULE_RUN] = {{ARG_NAME}},
    [OP_SCHEDULE_DUE] = {{ARG_NAME, ARG_PERIOD}, {ARG_EARLY}},
    [OP_SCHEDULE_GET] = {{ARG_NAME}, {ARG_BRIEF}},
    [OP_SCHEDULE_LIST] = {{ARG_END}, {ARG_PREFIX, ARG_FROM, ARG_COUNT}},
};

bool job_reject(char error[JOB_ERROR_TEXT_BYTES], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error, JOB_ERROR_TEXT_BYTES, format, args);
    va_end(args);
    return false;
}

int job_shown_len(struct bytes text)
{
    return (int)(text.len < SHOWN_BYTES_MAX ? text.len : SHOWN_BYTES_MAX);
}

static bool check_length(const struct arg_row *row, size_t len, char error[JOB_ERROR_TEXT_BYTES])
{
    if ((int64_t)len < row->min)
        return job_reject(error, "ERR %s must not be empty", row->noun);
    return (int64_t)len <= row->max ||
           job_reject(error, "TOOLARGE %s has %zu bytes (limit: %lld)", row->noun, len, (long long)row->max);
}

static bool read_choice(const char *choices, struct bytes text, int64_t *ret)
{
    for (*ret = 0; *choices != '\0'; ++*ret) {
        size_t len = strcspn(choices, ",");
        if (len == text.len && strncasecmp(choices, (const char *)text.base, len) == 0)
            return true;
        choices += len + strspn(choices + len, ", ");
    }
    return false;
}

bool job_args_read_one(enum job_arg arg, struct bytes text, struct job_args *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    const struct arg_row *row = &arg_rows[arg];
    int64_t *n = &ret->number[arg];
    ret->has[arg] = true;
    ret->text[arg] = text;
    if (row->kind == TEXT)
        return check_length(row, text.len, error);
    if (row->kind == INTEGER)
        return (number_read_int(text.base, text.len, n) && *n >= row->min && *n <= row->max) ||
               job_reject(error, "ERR %s must be an integer from %lld to %lld, not '%.*s'", row->noun,
                          (long long)row->min, (long long)row->max, job_shown_len(text), text.base);
    const char *choices = row->kind == TYPE_NAME ? "raw, int, float, bool, json, str" : row->choices;
    return read_choice(choices, text, n) || job_reject(error, "ERR %s must be one of %s, not '%.*s'", row->noun,
                                                       choices, job_shown_len(text), text.base);
}

/* Pairs of a type and a payload. */
static bool read_jobs(const struct bytes *args, uint32_t n, struct job_args *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    if (n == 0 || n % 2 != 0)
        return job_reject(error, "ERR JOBS must be followed by pairs of a type and a payload");
    if (n / 2 > QUEUE_PUT_MANY_MAX)
        return job_reject(error, "TOOLARGE the command has %u jobs (limit: %d)", n / 2, QUEUE_PUT_MANY_MAX);
    for (uint32_t i = 0; i < n; i++)
        if (!job_args_read_one(i % 2 == 0 ? ARG_TYPE : ARG_PAYLOAD, args[i], ret, error))
            return false;
    return true;
}

static bool read_queues(const struct bytes *args, uint32_t n, char error[JOB_ERROR_TEXT_BYTES])
{
    if (n == 0 || n > QUEUE_TAKE_ANY_MAX)
        return job_reject(error, "ERR QUEUES must be followed by 1 to %d names, not %u", QUEUE_TAKE_ANY_MAX, n);
    for (uint32_t i = 0; i < n; i++)
        if (!check_length(&arg_rows[ARG_QUEUE], args[i].len, error))
            return false;
    return true;
}

/* Triples of a type, a group that may be empty, and a payload. */
static bool read_items(const struct bytes *args, uint32_t n, struct job_args *ret, char error[JOB_ERROR_TEXT_BYTES])
{
    static const enum job_arg triple[] = {ARG_TYPE, ARG_GROUP, ARG_PAYLOAD};
    if (n == 0 || n % 3 != 0)
        return job_reject(error, "ERR ITEMS must be followed by triples of a type, a group and a payload");
    if (n / 3 > QUEUE_PUT_MANY_MAX)
        return job_reject(error, "TOOLARGE the command has %u items (limit: %d)", n / 3, QUEUE_PUT_MANY_MAX);
    for (uint32_t i = 0; i < n; i++)
        if ((triple[i % 3] != ARG_GROUP || args[i].len > 0) && !job_args_read_one(triple[i % 3], args[i], ret, error))
            return false;
    return true;
}

/* The arguments after a word that ends the options. */
static bool read_rest(enum job_arg arg, const struct bytes *args, uint32_t n, struct job_args *ret,
                      char error[JOB_ERROR_TEXT_BYTES])
{
    ret->has[arg] = true;
    ret->rest = args;
    ret->n_rest = n;
    if (arg == ARG_QUEUES)
        return read_queues(args, n, error);
    return arg == ARG_JOBS ? read_jobs(args, n, ret, error) : read_items(args, n, ret, error);
}

static enum job_arg find_in(const uint8_t *options, struct bytes word)
{
    while (*options != ARG_END && !bytes_is_word(word, arg_rows[*options].word))
        options++;
    return (enum job_arg)options[0];
}

static enum job_arg find_option(const struct syntax *syntax, unsigned level, struct bytes word, struct job_args *ret)
{
    const uint8_t *const later[] = {syntax->options_from_level_4, syntax->options_from_level_5,
                                    syntax->options_from_level_6, syntax->options_from_level_7};
    enum job_arg arg = find_in(syntax->options, word);
    for (unsigned needed = LEVEL_FOURTH; arg == ARG_END && needed <= LEVEL_SEVENTH; needed++) {
        arg = find_in(later[needed - LEVEL_FOURTH], word);
        ret->lacks_level = arg != ARG_END && level < needed ? needed : 0;
    }
    return ret->lacks_level != 0 ? ARG_END : arg;
}

bool job_args_read(enum command_op op, unsigned level, const struct bytes *args, uint32_t n, struct job_args *ret,
                   char error[JOB_ERROR_TEXT_BYTES])
{
    const struct syntax *syntax = &syntaxes[op];
    uint32_t i = 0;
    *ret = (struct job_args){0};
    for (; syntax->positions[i] != ARG_END; i++) {
        if (i == n)
            return job_reject(error, "ERR %s is missing", arg_rows[syntax->positions[i]].noun);
        bool is_by_name = syntax->positions[i] == ARG_PLACE && bytes_is_word(args[i], "*");
        ret->lacks_level = is_by_name && level < LEVEL_FOURTH ? LEVEL_FOURTH : 0;
        if ((!is_by_name || ret->lacks_level != 0) &&
            !job_args_read_one((enum job_arg)syntax->positions[i], args[i], ret, error))
            return false;
    }
    for (; i < n; i++) {
        enum job_arg arg = find_option(syntax, level, args[i], ret);
        const struct arg_row *row = &arg_rows[arg];
        if (arg == ARG_END)
            return job_reject(error, "ERR syntax error: unknown option '%.*s'", job_shown_len(args[i]), args[i].base);
        if (ret->has[arg])
            return job_reject(error, "ERR syntax error: %s is given twice", row->word);
        if (arg == ARG_JOBS && i + 1 == n && ret->has[ARG_BATCH] && level >= LEVEL_FIFTH)
            return ret->has[arg] = true; /* An empty batch. */
        if (row->kind == REST)
            return read_rest(arg, args + i + 1, n - i - 1, ret, error);
        ret->has[arg] = true;
        if (row->kind != FLAG && ++i == n)
            return job_reject(error, "ERR syntax error: %s needs a value", row->word);
        if (row->kind != FLAG && !job_args_read_one(arg, args[i], ret, error))
            return false;
    }
    return true;
}
