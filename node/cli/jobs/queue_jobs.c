/* queue_jobs.c - lists, retries, cancels and removes the jobs that IDs, a state or a batch select. */
#include "node/client/leader_conn.h"
#include "node/cli/jobs/queue.h"
#include "node/cli/base/json.h"
#include "node/cli/base/progress.h"
#include "node/cli/base/show.h"
#include "node/cli/import/record.h"
#include <inttypes.h>
#include <string.h>

/* A job usually moves from left to right, so a listing of all states is more likely to repeat it than to miss it. */
static const char *const all_states[] = {"delayed", "waiting", "active", "done", "dead", "canceled", NULL};

static bool has_state(const char *const *states, const char *state)
{
    while (*states != NULL && strcmp(*states, state) != 0)
        states++;
    return *states != NULL;
}

/* ---- Selecting ---- */

struct selection {
    const char *const *states; /* Those that the verb applies to. */
    bool is_brief;
    job_page_fn *visit;
    void *context;
};

static enum ctl_exit filter_page(const struct ctl *ctl, struct resp_value *jobs, int64_t n, void *context)
{
    const struct selection *s = context;
    const char *wanted = option_text(ctl->options, "state");
    int64_t n_kept = 0;
    for (int64_t i = 0; i < n; i++) {
        const char *state = view_text(&jobs[i], "state");
        if (wanted != NULL ? strcmp(state, wanted) == 0 : has_state(s->states, state))
            jobs[n_kept++] = jobs[i];
    }
    return s->visit(ctl, jobs, n_kept, s->context);
}

static enum ctl_exit scan(const struct ctl *ctl, const char *word, const char *value, struct selection *s)
{
    struct job_call call;
    job_call_init(&call, "QUEUE", "JOBS", ctl->argv[1]);
    job_call_option(&call, word, value);
    if (s->is_brief)
        job_call_text(&call, "BRIEF");
    return job_call_pages(ctl, &call, "CURSOR", filter_page, s);
}

/* QUEUE JOBS returns an empty page for a misspelled name. */
static enum ctl_exit require_source(const struct ctl *ctl)
{
    struct job_call call;
    struct resp_value *counts = NULL;
    if (!option_given(ctl->options, "batch"))
        return queue_require(ctl);
    job_call_init(&call, "QUEUE", "BATCH", ctl->argv[1]);
    job_call_text(&call, option_text(ctl->options, "batch"));
    enum ctl_exit status = job_call_send(ctl, false, &call, &counts);
    resp_value_free(counts);
    return status;
}

static enum ctl_exit select_jobs(const struct ctl *ctl, struct selection *s)
{
    const char *wanted = option_text(ctl->options, "state"), *batch = option_text(ctl->options, "batch");
    if (wanted != NULL && !has_state(all_states, wanted))
        return job_say(CTL_USAGE,
                       "invalid value '%s' for --state: expected waiting, delayed, active, done, dead or canceled",
                       wanted);
    if (wanted != NULL && !has_state(s->states, wanted))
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

enum ctl_exit queue_print_jobs(const struct ctl *ctl, const struct view_column *columns)
{
    struct view_table table = {.columns = columns};
    enum ctl_exit status =
        select_jobs(ctl, &(struct selection){.states = all_states, .visit = job_call_print_page, .context = &table});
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
    return queue_print_jobs(ctl, columns);
}

/* ---- Changing ---- */

struct change {
    const char *subcommand;
    const char *participle; /* For messages, and the name of the JSON field. */
    const char *const *states;
    const char *why_not;
};

static enum ctl_exit collect_ids(const struct ctl *ctl, struct resp_value *jobs, int64_t n, void *context)
{
    struct buf *ids = context;
    for (int64_t i = 0; i < n; i++) {
        const struct resp_value *id = show_field(&jobs[i], "id");
        if (id == NULL || id->bytes == NULL)
            return ctl_surprised();
        pieces_add(ids, bytes_at(id->bytes, id->len));
    }
    return ids->failed ? ctl_failed(ctl, CLIENT_ENOMEM) : CTL_OK;
}

/* Returns CTL_NO if the job is missing or in the wrong state. That is reported only for a job that the user named. */
static enum ctl_exit change_job(const struct ctl *ctl, const struct change *change, struct bytes id)
{
    struct job_call call;
    struct resp_value *reply;
    job_call_init(&call, "QUEUE", change->subcommand, ctl->argv[1]);
    job_call_bytes(&call, (const char *)id.base, id.len);
    enum ctl_exit status = ctl_call(ctl, true, call.argc, call.argv, call.lens, &reply);
    if (status != CTL_OK)
        return status;
    bool is_missing = leader_conn_reply_is(reply, "NOTFOUND");
    if (is_missing || leader_conn_reply_is(reply, "REFUSED") || (reply->type == RESP_INT && reply->n == 0))
        status = CTL_NO;
    else
        status = job_call_check(&reply);
    resp_value_free(reply);
    if (status == CTL_NO && ctl->argc > 2)
        job_say(status, "job '%.*s' of queue '%s' was not %s: %s", (int)id.len, id.base, ctl->argv[1],
                change->participle, is_missing ? "it does not exist" : change->why_not);
    return status;
}

static enum ctl_exit change_all(const struct ctl *ctl, const struct change *change, const struct buf *ids)
{
    struct progress progress;
    struct bytes id;
    enum ctl_exit status = CTL_OK;
    int64_t n_changed = 0, n_skipped = 0;
    progress_begin(&progress);
    for (size_t at = 0; (status == CTL_OK || status == CTL_NO) && pieces_next(ids, &at, &id);) {
        status = change_job(ctl, change, id);
        n_changed += status == CTL_OK;
        n_skipped += status == CTL_NO;
        progress_say(&progress, "jobs %s: %" PRId64, change->participle, n_changed);
    }
    progress_end(&progress);
    if (status != CTL_OK && status != CTL_NO)
        return n_changed == 0 ? status
                              : ctl_say(status, "jobs %s before the error: %" PRId64, change->participle, n_changed);
    status = CTL_OK;
    if (ctl->options->json)
        status = ctl_print_json(json_pack("{s:I}", change->participle, (json_int_t)n_changed));
    else
        printf("%" PRId64 "\n", n_changed);
    return status == CTL_OK && n_skipped > 0 && ctl->argc > 2 ? CTL_NO : status;
}

/* The IDs are collected first. Otherwise a retried job that dies again at once would be selected again, forever. */
static enum ctl_exit change_jobs(const struct ctl *ctl, const struct change *change)
{
    bool has_selection = option_text(ctl->options, "state") != NULL || option_given(ctl->options, "batch");
    if (has_selection == (ctl->argc > 2))
        return ctl_say(CTL_USAGE, "give either job IDs or options that select jobs; see 'holdfast help queue %s'",
                       ctl->argv[0]);
    struct buf ids = {0};
    enum ctl_exit status = CTL_OK;
    for (int i = 2; i < ctl->argc; i++)
        pieces_add(&ids, bytes_of_text(ctl->argv[i]));
    if (has_selection)
        status = select_jobs(ctl, &(struct selection){change->states, true, collect_ids, &ids});
    if (status == CTL_OK)
        status = ids.failed ? ctl_failed(ctl, CLIENT_ENOMEM) : change_all(ctl, change, &ids);
    buf_release(&ids);
    return status;
}

static enum ctl_exit queue_retry(struct ctl *ctl)
{
    static const char *const states[] = {"delayed", "dead", "canceled", NULL};
    return change_jobs(ctl, &(struct change){"RETRY", "retried", states, "it is waiting, active or done"});
}

static enum ctl_exit queue_cancel(struct ctl *ctl)
{
    static const char *const states[] = {"delayed", "waiting", "active", NULL};
    return change_jobs(ctl, &(struct change){"CANCEL", "canceled", states, "it has already finished"});
}

static enum ctl_exit queue_remove(struct ctl *ctl)
{
    static const char *const states[] = {"done", "dead", "canceled", NULL};
    return change_jobs(ctl, &(struct change){"REMOVE", "removed", states, "it has not finished; cancel it first"});
}

// clang-format off
#define HELP_SELECTION                                                                                                 \
    "The command first selects the jobs, and then changes them one at a time, so it is not atomic. It prints the "     \
    "number of jobs that it changed."
#define EXITS_OF_CHANGE                                                                                                \
    "0\tSuccess, even if the options selected no job.\n"                                                               \
    "1\tThe queue or batch does not exist, or a job that was named is missing or in another state."
#define OPTION_STATE(text) {"state", "STATE", .only_one = "--state or --dead", .help = (text)}
#define OPTION_DEAD \
    {"dead", .value_of = "state", .only_one = "--state or --dead", .help = "The same as '--state dead'."}
#define OPTION_BATCH {"batch", "BATCH", .help = "Select the jobs of BATCH."}

const struct ctl_verb queue_jobs_verb = {
    .name = "jobs", .usage = "QUEUE [--state STATE] [--batch BATCH]", .args_min = 1, .args_max = 1, .run = queue_jobs,
    .options = OPTIONS(
        OPTION_BATCH,
        OPTION_STATE("Select the jobs that are waiting, delayed, active, done, dead or canceled."),
        OPTION_DEAD),
    .help = {
        .summary = "List jobs with their results or errors",
        .details = "With --dead, this is the dead-letter list. The table shortens long values; JSON output has them "
                   "in full. A job whose state changes during the listing may appear twice or not at all.",
        .examples = "holdfast queue jobs mail\n"
                    "holdfast queue jobs mail --dead\n"
                    "holdfast queue jobs thumbnails --batch album-7 --output json"}};

const struct ctl_verb queue_retry_verb = {
    .name = "retry", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", .args_min = 1, .args_max = INT_MAX,
    .run = queue_retry,
    .options = OPTIONS(OPTION_BATCH, OPTION_STATE("Select the jobs that are dead, canceled or delayed."), OPTION_DEAD),
    .help = {
        .summary = "Make dead, canceled or delayed jobs available now",
        .details = "A dead or canceled job gets all its attempts again. A delayed job skips the rest of its delay. "
                   "A job that is done never runs again.\n" HELP_SELECTION,
        .examples = "holdfast queue retry reminders r1\n"
                    "holdfast queue retry mail --dead",
        .exits = EXITS_OF_CHANGE}};

const struct ctl_verb queue_cancel_verb = {
    .name = "cancel", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", .args_min = 1,
    .args_max = INT_MAX, .run = queue_cancel,
    .options = OPTIONS(OPTION_BATCH, OPTION_STATE("Select the jobs that are waiting, delayed or active.")),
    .help = {
        .summary = "Cancel jobs that have not finished",
        .details = "The worker of an active job can no longer complete it.\n" HELP_SELECTION,
        .examples = "holdfast queue cancel reminders r1\n"
                    "holdfast queue cancel thumbnails --batch album-7",
        .exits = EXITS_OF_CHANGE}};

const struct ctl_verb queue_remove_verb = {
    .name = "remove", .usage = "QUEUE ID...\nQUEUE [--state STATE] [--batch BATCH]", .args_min = 1,
    .args_max = INT_MAX, .run = queue_remove,
    .options = OPTIONS(OPTION_BATCH, OPTION_STATE("Select the jobs that are done, dead or canceled."), OPTION_DEAD),
    .help = {
        .summary = "Remove finished jobs, so that their IDs can be used again",
        .details = HELP_SELECTION,
        .examples = "holdfast queue remove reminders r1\n"
                    "holdfast queue remove mail --dead",
        .exits = EXITS_OF_CHANGE}};
// clang-format on
