/* queue_show.c - `holdfast queue show`: one queue, one batch, or one job with its failed attempts. */
#include "node/cli/base/text.h"
#include "node/cli/jobs/queue.h"
#include <inttypes.h>
#include <string.h>

static void print_trace(const struct resp_value *attempt)
{
    const struct resp_value *trace = view_field(attempt, "trace");
    if (trace == NULL || trace->bytes == NULL)
        return;
    printf("\nTraceback of attempt %" PRId64 ":\n", view_int(attempt, "attempt"));
    for (size_t at = 0; at < trace->len;) {
        const char *line = trace->bytes + at, *end = memchr(line, '\n', trace->len - at);
        size_t len = end != NULL ? (size_t)(end - line) : trace->len - at, n_tabs = strspn(line, "\t");
        printf("  %*s", 2 * (int)n_tabs, "");
        text_print(stdout, line + n_tabs, len - n_tabs, TEXT_UNLIMITED);
        putchar('\n');
        at += len + 1;
    }
}

static enum ctl_exit print_history(const struct ctl *ctl, const struct resp_value *history)
{
    static const struct view_column columns[] = {
        {"attempt"},
        {"outcome"},
        {"worker"},
        {"started", "started-at"},
        {"ended", "ended-at"},
        {"error", .width_max = 60},
        {NULL},
    };
    struct view_table table = {.columns = columns};
    if (history == NULL || history->type != RESP_ARRAY || history->n == 0)
        return CTL_OK;
    putchar('\n');
    enum ctl_exit status = view_end(ctl, &table, view_rows(ctl, &table, history->parts, history->n), "");
    for (int64_t i = 0; status == CTL_OK && i < history->n; i++)
        print_trace(&history->parts[i]);
    return status;
}

static enum ctl_exit show_job(const struct ctl *ctl, const char *id)
{
    static const char *const fields[] = {"id",         "state",       "payload",  "type",     "result", "error",
                                         "progress",   "attempt",     "attempts", "priority", "group",  "batch",
                                         "unique",     "timeout",     "worker",   "token",    "due-in", "created-at",
                                         "started-at", "finished-at", NULL};
    struct job_call call;
    struct resp_value *job = NULL, *with_history = NULL;
    job_call_init(&call, "QUEUE", "GET", ctl->argv[1]);
    job_call_text(&call, id);
    enum ctl_exit status = job_call_get(ctl, &call, "job", id, &job);
    job_call_text(&call, "HISTORY");
    if (status == CTL_OK)
        status = job_call_try(ctl, false, &call, &with_history);
    const struct resp_value *shown = with_history != NULL && with_history->type != RESP_NIL ? with_history : job;
    if (status == CTL_OK)
        status = view_map(ctl, shown, fields);
    if (status == CTL_OK && !ctl->options->json)
        status = print_history(ctl, view_field(shown, "history"));
    resp_value_free(job);
    resp_value_free(with_history);
    return status;
}

static enum ctl_exit show_batch(const struct ctl *ctl, const char *batch)
{
    static const char *const fields[] = {"total", "pending", "done", "dead", "canceled", NULL};
    struct job_call call;
    job_call_init(&call, "QUEUE", "BATCH", ctl->argv[1]);
    job_call_text(&call, batch);
    return job_call_show(ctl, &call, "batch", batch, fields);
}

static enum ctl_exit queue_show(struct ctl *ctl)
{
    static const char *const of_queue[] = {"name",       "paused",       "waiting",    "delayed", "active",
                                           "done",       "dead",         "canceled",   "oldest",  "total-put",
                                           "total-done", "total-failed", "total-dead", NULL};
    const char *batch = option_text(ctl->options, "batch");
    if (batch != NULL && ctl->argc > 2)
        return ctl_say(CTL_USAGE, "give a job ID or --batch, but not both");
    if (batch != NULL)
        return show_batch(ctl, batch);
    return ctl->argc > 2 ? show_job(ctl, ctl->argv[2]) : queue_print_info(ctl, of_queue);
}

// clang-format off
const struct ctl_verb queue_show_verb = {
    .name = "show", .usage = "QUEUE [ID]\nQUEUE --batch BATCH", .args_min = 1, .args_max = 2, .run = queue_show,
    .options = OPTIONS({"batch", "BATCH", .help = "Show the numbers of jobs in BATCH."}),
    .help = {
        .summary = "Show a queue, a job or a batch",
        .details = "For a job, 'attempt' counts the attempts that have begun, and 'error' is the reason of the "
                   "latest failure. 'due-in' is the time until a delayed job can be taken or an active job times "
                   "out. From feature level 4, the last ten failed attempts follow, with the tracebacks of the "
                   "last three.",
        .examples = "holdfast queue show mail\n"
                    "holdfast queue show reminders r1\n"
                    "holdfast queue show thumbnails --batch album-7"}};
// clang-format on
