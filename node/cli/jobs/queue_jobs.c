/* queue_jobs.c - lists, retries, cancels and removes the jobs that IDs, a state or a batch select. */
#include "node/client/leader_conn.h"
#include "node/cli/jobs/queue.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/progress.h"
#include "node/cli/import/record.h"
#include "store/text/glob.h"
#include <inttypes.h>
#include <string.h>

#define REASON_BYTES_MAX 1024

/* A job usually moves from left to right, so a listing of all states is more likely to repeat it than to miss it. */
static const char *const all_states[] = {"delayed", "waiting", "active", "done", "dead", "canceled", NULL};

/* ---- Selecting ---- */

struct selection {
    const char *const *states; /* Those that the verb applies to. */
    bool is_brief;
    job_page_fn *visit;
    void *context;
    int64_t n_selected;
};

static bool has_matching_error(const struct resp_value *job, const char *pattern)
{
    const struct resp_value *error = view_field(job, "error");
    struct bytes text = error != NULL && error->bytes != NULL ? bytes_at(error->bytes, error->len) : bytes_of_text("");
    return pattern == NULL || glob_match_metered(bytes_of_text(pattern), text, NULL);
}

static enum ctl_exit filter_page(const struct ctl *ctl, struct resp_value *jobs, int64_t n, void *context)
{
    struct selection *s = context;
    const char *wanted = option_text(ctl->options, "state");
    int64_t n_kept = 0;
    for (int64_t i = 0; i < n; i++) {
        const char *state = view_text(&jobs[i], "state");
        if ((wanted != NULL ? strcmp(state, wanted) == 0 : text_is_one_of(state, s->states)) &&
            has_matching_error(&jobs[i], option_text(ctl->options, "error")))
            jobs[n_kept++] = jobs[i];
    }
    s->n_selected += n_kept;
    return s->visit(ctl, jobs, n_kept, s->context);
}

static enum ctl_exit scan(const struct ctl *ctl, const char *word, const char *value, struct selection *s)
{
    struct ctl_request *list = NEW_READ(ctl, "QUEUE JOBS $1 %s %s [%s]", word, value, s->is_brief ? "BRIEF" : NULL);
    return job_call_pages(list, "CURSOR", filter_page, s);
}

/* QUEUE JOBS returns an empty page for a misspelled name. */
static enum ctl_exit require_source(const struct ctl *ctl)
{
    struct resp_value *counts = NULL;
    if (!option_given(ctl->options, "batch"))
        return queue_require(ctl);
    enum ctl_exit status = job_call_send(NEW_READ(ctl, "QUEUE BATCH $1 $batch"), &counts);
    resp_value_free(counts);
    return status;
}

enum ctl_exit queue_check_state(const struct ctl *ctl)
{
    const char *wanted = option_text(ctl->options, "state");
    if (wanted == NULL || text_is_one_of(wanted, all_states))
        return CTL_OK;
    return ctl_say(CTL_USAGE,
                   "invalid value '%s' for --state: expected waiting, delayed, active, done, dead or canceled", wanted);
}

static enum ctl_exit select_jobs(const struct ctl *ctl, struct selection *s)
{
    const char *wanted = option_text(ctl->options, "state"), *batch = option_text(ctl->options, "batch");
    if (queue_check_state(ctl) != CTL_OK)
        return CTL_USAGE;
    if (wanted != NULL && !text_is_one_of(wanted, s->states))
        return ctl_say(CTL_USAGE, "'queue %s' does not apply to jobs that are %s", ctl->argv[0], wanted);
    enum ctl_exit status = require_source(ctl);
    if (status != CTL_OK)
        return status;
    if (batch != NULL)
        return scan(ctl, "BATCH", batch, s);
    if (wanted != NULL)
        return scan(ctl, "STATE", wanted, s);
    for (const char *const *state = s->states; *state != NULL && status == CTL_OK; state++)
        status = scan(ctl, "STATE", *state, s);
    return status;
}

/* ---- Listing ---- */

enum ctl_exit queue_print_jobs(const struct ctl *ctl, const struct view_column *columns, int64_t *ret_n)
{
    struct view_table table = {.columns = columns};
    struct selection selection = {.states = all_states, .visit = job_call_print_page, .context = &table};
    enum ctl_exit status = select_jobs(ctl, &selection);
    *ret_n = selection.n_selected;
    return view_end(ctl, &table, status, "no jobs");
}

/* A job that is done may still have the error of an earlier attempt. */
void queue_print_outcome(FILE *to, const struct resp_value *job)
{
    view_print(to, job, strcmp(view_text(job, "state"), "done") == 0 ? "result" : "error");
}

static enum ctl_exit queue_jobs(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"id"},
        {"state"},
        {"attempt"},
        {"created", "created-at"},
        {"payload", .width_max = 30},
        {"result or error", .width_max = 60, .print = queue_print_outcome},
        {NULL},
    };
    int64_t unused;
    return queue_print_jobs(ctl, columns, &unused);
}

/* ---- Changing ---- */

struct change {
    const char *subcommand;
    const char *participle; /* For messages, and the name of the JSON field. */
    const char *const *states;
    const char *why_not;
    bool shows_refusal; /* REFUSED has other causes than why_not. */
    bool deletes;
};

static enum ctl_exit collect_ids(const struct ctl *ctl, struct resp_value *jobs, int64_t n, void *context)
{
    struct buf *ids = context;
    for (int64_t i = 0; i < n; i++) {
        const struct resp_value *id = resp_value_field(&jobs[i], "id");
        if (id == NULL || id->bytes == NULL)
            return ctl_surprised();
        pieces_add(ids, bytes_at(id->bytes, id->len));
    }
    return ids->failed ? ctl_failed(ctl, CLIENT_ENOMEM) : CTL_OK;
}

/* What a command has changed so far. */
struct tally {
    const struct change *change;
    int64_t limit, n_changed, n_skipped;
    char reason[REASON_BYTES_MAX]; /* Why the last job was skipped. */
    struct progress progress;
};

static void tally_begin(const struct ctl *ctl, const struct change *change, struct tally *ret)
{
    *ret = (struct tally){.change = change, .limit = option_number(ctl->options, "limit", INT64_MAX)};
    progress_begin(&ret->progress);
}

static void tally_add(struct tally *t, int64_t n_changed, int64_t n_skipped, const char *reason)
{
    t->n_changed += n_changed;
    t->n_skipped += n_skipped;
    if (n_skipped > 0)
        snprintf(t->reason, sizeof t->reason, "%s", reason);
    progress_say(&t->progress, "jobs %s: %" PRId64, t->change->participle, t->n_changed);
}

static enum ctl_exit tally_end(const struct ctl *ctl, struct tally *t, enum ctl_exit status)
{
    const char *participle = t->change->participle;
    progress_end(&t->progress);
    if (status != CTL_OK)
        return t->n_changed == 0 ? status
                                 : ctl_say(status, "jobs %s before the error: %" PRId64, participle, t->n_changed);
    status = view_integer(ctl, participle, t->n_changed);
    if (status != CTL_OK || t->n_skipped == 0)
        return status;
    if (ctl->argc > 2)
        return CTL_NO;
    return ctl_say(CTL_NO, "jobs skipped: %" PRId64 "; last reason: %s", t->n_skipped, t->reason);
}

/* Returns NULL if the job has changed, or if the reply is an error that does not concern this job alone. */
static const char *reason_for_skipping(const struct change *change, const struct resp_value *reply)
{
    if (leader_conn_reply_is(reply, "NOTFOUND"))
        return "it does not exist";
    if (leader_conn_reply_is(reply, "REFUSED"))
        return change->shows_refusal ? reply->bytes : change->why_not;
    return reply->type == RESP_INT && reply->n == 0 ? change->why_not : NULL;
}

static enum ctl_exit change_job(const struct ctl *ctl, struct tally *t, struct bytes id)
{
    struct resp_value *reply;
    enum ctl_exit status =
        ctl_request_call(NEW_WRITE(ctl, "QUEUE %s $1 %.*s", t->change->subcommand, (int)id.len, id.base), &reply);
    if (status != CTL_OK)
        return status;
    const char *reason = reason_for_skipping(t->change, reply);
    if (reason == NULL)
        status = job_call_check(&reply);
    else if (ctl->argc > 2)
        ctl_say(CTL_NO, "job '%.*s' of queue '%s' was not %s: %s", (int)id.len, id.base, ctl->argv[1],
                t->change->participle, reason);
    /* Unless it is refused, a selected job that has not changed has left the selection meanwhile. */
    if (status == CTL_OK)
        tally_add(t, reason == NULL, reason != NULL && (ctl->argc > 2 || leader_conn_reply_is(reply, "REFUSED")),
                  reason);
    resp_value_free(reply);
    return status;
}

/* The IDs are collected first. Otherwise a retried job that dies again at once would be selected again, forever. */
static enum ctl_exit change_each(const struct ctl *ctl, struct tally *t)
{
    struct buf ids = {0};
    struct bytes id;
    enum ctl_exit status = CTL_OK;
    for (int i = 2; i < ctl->argc; i++)
        pieces_add(&ids, bytes_of_text(ctl->argv[i]));
    struct selection selection = {t->change->states, true, collect_ids, &ids};
    if (ctl->argc == 2)
        status = select_jobs(ctl, &selection);
    if (status == CTL_OK && t->change->deletes && selection.n_selected > 0 && operator_asks(ctl->options)) {
        ctl_note("selected jobs: %" PRId64, selection.n_selected);
        status = operator_confirm(ctl->options, "Remove these jobs?", false, "removed");
    }
    if (status == CTL_OK && ids.failed)
        status = ctl_failed(ctl, CLIENT_ENOMEM);
    for (size_t at = 0; status == CTL_OK && t->n_changed < t->limit && pieces_next(&ids, &at, &id);)
        status = change_job(ctl, t, id);
    buf_release(&ids);
    return status;
}

static enum ctl_exit change_jobs(const struct ctl *ctl, const struct change *change,
                                 enum ctl_exit (*apply)(const struct ctl *ctl, struct tally *t))
{
    struct tally tally;
    bool has_selection = option_text(ctl->options, "state") != NULL || option_given(ctl->options, "batch");
    if (has_selection == (ctl->argc > 2))
        return ctl_say(CTL_USAGE, "give either job IDs or options that select jobs; see 'holdfast help queue %s'",
                       ctl->argv[0]);
    tally_begin(ctl, change, &tally);
    return tally_end(ctl, &tally, apply(ctl, &tally));
}

static enum ctl_exit retry_page(const struct ctl *ctl, const struct tally *t, const char *cursor,
                                struct resp_value **ret)
{
    int64_t n_left = t->limit - t->n_changed, count = n_left < JOB_CALL_PAGE ? n_left : JOB_CALL_PAGE;
    const struct ctl_request *r =
        NEW_WRITE(ctl, "QUEUE RETRYMANY $1 [MATCH $error] CURSOR %s COUNT %" PRId64, cursor, count);
    return job_call_send(r, ret);
}

static enum ctl_exit retry_dead(const struct ctl *ctl, struct tally *t)
{
    struct resp_value *page = NULL;
    enum ctl_exit status = queue_require(ctl);
    if (status == CTL_OK)
        status = retry_page(ctl, t, "0", &page);
    while (status == CTL_OK && page != NULL) {
        struct resp_value *next = NULL;
        const char *cursor = view_text(page, "cursor");
        tally_add(t, view_int(page, "retried"), view_int(page, "skipped"), view_text(page, "skip-reason"));
        if (cursor[0] == '\0')
            status = ctl_surprised();
        else if (strcmp(cursor, "0") != 0 && t->n_changed < t->limit)
            status = retry_page(ctl, t, cursor, &next);
        resp_value_free(page);
        page = next;
    }
    return status;
}

static enum ctl_exit queue_retry(struct ctl *ctl)
{
    static const char *const states[] = {"delayed", "dead", "canceled", NULL};
    const char *state = option_text(ctl->options, "state");
    bool is_bulk = state != NULL && strcmp(state, "dead") == 0 && !option_given(ctl->options, "batch");
    const char *pattern = option_text(ctl->options, "error");
    is_bulk &= pattern == NULL || strlen(pattern) <= JOB_NAME_BYTES_MAX; /* The limit of RETRYMANY. */
    if (ctl->argc > 2 && (option_given(ctl->options, "error") || option_given(ctl->options, "limit")))
        return ctl_say(CTL_USAGE, "--error and --limit cannot be used with job IDs");
    return change_jobs(ctl, &(struct change){"RETRY", "retried", states, "it is waiting, active or done", true},
                       is_bulk ? retry_dead : change_each);
}

static enum ctl_exit queue_cancel(struct ctl *ctl)
{
    static const char *const states[] = {"delayed", "waiting", "active", NULL};
    const char *why_not = "it has already finished, or its workflow is already ending";
    return change_jobs(ctl, &(struct change){"CANCEL", "canceled", states, why_not, true}, change_each);
}

static enum ctl_exit queue_remove(struct ctl *ctl)
{
    static const char *const states[] = {"done", "dead", "canceled", NULL};
    const char *why_not = "it has not finished (cancel it first), or it belongs to the run of a defined workflow (use "
                          "'holdfast workflow delete')";
    return change_jobs(ctl, &(struct change){"REMOVE", "removed", states, why_not, .deletes = true}, change_each);
}

// clang-format off
#define HELP_SELECTION                                                                                                 \
    "The command is not atomic. It prints the number of jobs that it changed, and reports on standard error how "      \
    "many selected jobs it skipped."
#define EXITS_OF_CHANGE                                                                                                \
    "0\tSuccess, even if the options selected no job.\n"                                                               \
    "1\tThe queue or batch does not exist, a selected job was skipped, or a job that was named is missing or in "      \
    "another state."
#define OPTION_STATE(text) {"state", "STATE", .only_one = "--state or --dead", .help = (text)}
#define OPTION_DEAD \
    {"dead", .value_of = "state", .only_one = "--state or --dead", .help = "The same as '--state dead'."}
#define OPTION_BATCH {"batch", "BATCH", .help = "Select the jobs of BATCH."}
#define OPTION_ERROR \
    {"error", "PATTERN", .help = "Select the jobs whose last error matches a glob pattern, such as a cause that " \
                                 "'holdfast queue errors' prints."}

const struct ctl_verb queue_jobs_verb = {
    .name = "jobs", .usage = "QUEUE [--state STATE] [--batch BATCH] [OPTION...]", .args_min = 1, .args_max = 1,
    .run = queue_jobs,
    .options = OPTIONS(
        OPTION_BATCH,
        OPTION_STATE("Select the jobs that are waiting, delayed, active, done, dead or canceled."),
        OPTION_DEAD,
        OPTION_ERROR,
        OPTION_NAMESPACE),
    .help = {
        .summary = "List jobs with their results or errors",
        .details = "With --dead, this is the dead-letter list. The table shortens long values; JSON output has them "
                   "in full. A job whose state changes during the listing may appear twice or not at all.",
        .examples = "holdfast queue jobs mail\n"
                    "holdfast queue jobs mail --dead\n"
                    "holdfast queue jobs thumbnails --batch album-7 --output json"}};

const struct ctl_verb queue_retry_verb = {
    .name = "retry", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH] [OPTION...]", .args_min = 1,
    .args_max = INT_MAX, .run = queue_retry,
    .options = OPTIONS(
        OPTION_BATCH,
        OPTION_STATE("Select the jobs that are dead, canceled or delayed."),
        OPTION_DEAD,
        OPTION_ERROR,
        {"limit", "N", OPTION_INTEGER, 1, QUEUE_JOBS_MAX, .help = "Retry at most N jobs (default: all)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Make dead, canceled or delayed jobs available now",
        .details = "A dead or canceled job gets all its attempts again. A delayed job skips the rest of its delay. "
                   "A job that is done never runs again. A job is skipped if another job with its unique key is "
                   "waiting, or if it would overlap another job of a schedule with --no-overlap.\n" HELP_SELECTION,
        .examples = "holdfast queue retry reminders r1\n"
                    "holdfast queue retry mail --dead\n"
                    "holdfast queue retry mail --dead --error '*503*' --limit 500",
        .exits = EXITS_OF_CHANGE}};

const struct ctl_verb queue_cancel_verb = {
    .name = "cancel", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", .args_min = 1,
    .args_max = INT_MAX, .run = queue_cancel,
    .options = OPTIONS(
        OPTION_BATCH, OPTION_STATE("Select the jobs that are waiting, delayed or active."),
        OPTION_NAMESPACE),
    .help = {
        .summary = "Cancel jobs that have not finished",
        .details = "The worker of an active job can no longer complete it.\n" HELP_SELECTION,
        .examples = "holdfast queue cancel reminders r1\n"
                    "holdfast queue cancel thumbnails --batch album-7",
        .exits = EXITS_OF_CHANGE}};

const struct ctl_verb queue_remove_verb = {
    .name = "remove", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", .args_min = 1,
    .args_max = INT_MAX, .run = queue_remove,
    .options = OPTIONS(
        OPTION_BATCH, OPTION_STATE("Select the jobs that are done, dead or canceled."), OPTION_DEAD, OPTION_YES,
        OPTION_NAMESPACE),
    .help = {
        .summary = "Remove finished jobs, so that their IDs can be used again",
        .details = "On a terminal, the command asks before it removes the jobs that options select.\n" HELP_SELECTION,
        .examples = "holdfast queue remove reminders r1\n"
                    "holdfast queue remove mail --dead",
        .exits = EXITS_OF_CHANGE}};
// clang-format on
