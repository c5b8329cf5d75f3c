#include "node/cli/backup/job_summary.h"
#include "node/cli/backup/paused.h"
#include "node/cli/base/namespace.h"
#include "node/cli/import/job_report.h"
#include "store/base/escape.h"
#include <inttypes.h>

void job_summary_print(const struct loader *l)
{
    const struct loader_jobs *j = &l->jobs;
    const char *dry = l->is_dry ? " (dry run)" : "";
    size_t n_queues = json_object_size(j->paused_queues), n_schedules = json_object_size(j->paused_schedules);
    if (j->n_replaced > 0)
        printf("settings of queues and definitions of schedules replaced: %" PRIu64 "%s\n", j->n_replaced, dry);
    if (j->n > j->n_written)
        printf("existing " JOB_KINDS " kept: %" PRIu64 "%s\n", j->n - j->n_written,
               l->replaces ? "" : " (use --replace to overwrite settings)");
    if (j->n_jobs_kept > 0)
        printf("jobs not written, because the cluster has or had them: %" PRIu64 "\n", j->n_jobs_kept);
    if (n_queues + n_schedules > 0)
        printf("queues paused: %zu, schedules paused: %zu%s\n", n_queues, n_schedules, dry);
}

json_t *job_summary_json(const struct loader *l)
{
    const struct loader_jobs *j = &l->jobs;
    json_t *json = json_pack("{s:I, s:I, s:I}", "read", (json_int_t)j->n, "written",
                             (json_int_t)(l->is_dry ? 0 : j->n_written), "kept", (json_int_t)(j->n - j->n_written));
    size_t n_paused = json_object_size(j->paused_queues) + json_object_size(j->paused_schedules);
    if (j->n_replaced > 0)
        json_object_set_new(json, "replaced", json_integer((json_int_t)j->n_replaced));
    if (n_paused > 0)
        json_object_set_new(json, "paused", json_integer((json_int_t)n_paused));
    return json;
}

/* Clients choose the names, so other bytes must reach neither the terminal nor the shell. */
static void print_commands(const char *kind, json_t *names)
{
    for (void *it = json_object_iter(names); it != nullptr; it = json_object_iter_next(names, it)) {
        fprintf(stderr, "  holdfast %s resume%s -- ", kind, namespace_opt_out());
        escape_print_shell_word(stderr, json_object_iter_key(it));
        fputc('\n', stderr);
    }
}

static void advise_by_name(const struct loader_jobs *j)
{
    fflush(stdout);
    fputs("The queues and schedules are paused. Cancel the jobs that must not run again, then run:\n", stderr);
    print_commands("queue", j->paused_queues);
    print_commands("schedule", j->paused_schedules);
}

void job_summary_end(struct loader_jobs *j)
{
    bool has_paused = j->has_begun && (j->paused_queues != nullptr || j->paused_schedules != nullptr);
    if (has_paused && j->is_old_level)
        advise_by_name(j);
    else if (has_paused)
        paused_advise_resume();
    job_report_clear(j);
}
