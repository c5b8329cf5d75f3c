/* workflow_show.c - prints a run, the timeline of its steps, and what a person must do to let it continue. */
#include "node/cli/jobs/workflow_show.h"
#include "node/cli/jobs/job_call.h"
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include <string.h>

static bool is_in_state(const struct resp_value *map, const char *state)
{
    return strcmp(view_text(map, "state"), state) == 0;
}

/* ---- The timeline ---- */

static void print_took(FILE *to, const struct resp_value *step)
{
    char text[TEXT_DURATION_BYTES];
    int64_t took_ms = view_int(step, "finished-at") - view_int(step, "started-at");
    bool is_known = view_field(step, "started-at") != NULL && view_field(step, "finished-at") != NULL;
    fputs(is_known ? text_duration(took_ms > 0 ? took_ms : 0, text) : "-", to);
}

/* Prints the field if the step has it. *separator is "" before the first field. */
static void print_detail(FILE *to, const struct resp_value *step, const char *label, const char *field,
                         const char **separator)
{
    if (view_field(step, field) == NULL)
        return;
    fprintf(to, "%s%s ", *separator, label);
    view_print(to, step, field);
    *separator = "; ";
}

static void print_details(FILE *to, const struct resp_value *step)
{
    const char *separator = "";
    const char *deadline = is_in_state(step, "backoff")    ? "next attempt in"
                           : is_in_state(step, "sleeping") ? "ends in"
                                                           : "times out in";
    print_detail(to, step, deadline, "due-in", &separator);
    print_detail(to, step, "result:", "result", &separator);
    print_detail(to, step, is_in_state(step, "done") ? "earlier error:" : "error:", "error", &separator);
    print_detail(to, step, "checkpoint:", "checkpoint", &separator);
    if (separator[0] == '\0')
        fputc('-', to);
}

static enum ctl_exit fetch(const struct ctl *ctl, int64_t from_step, struct resp_value **ret)
{
    struct job_call call;
    job_call_init(&call, "WORKFLOW", "GET", ctl->argv[1]);
    job_call_text(&call, "FROMSTEP");
    job_call_int(&call, from_step);
    return job_call_get(ctl, &call, "workflow", ctl->argv[1], ret);
}

/* Visits the steps of `run`, and then those that did not fit into its reply. */
static enum ctl_exit visit_steps(const struct ctl *ctl, const struct resp_value *run, job_page_fn *visit, void *context)
{
    struct resp_value *later = NULL;
    enum ctl_exit status = CTL_OK;
    for (int64_t n_seen = 0; status == CTL_OK;) {
        const struct resp_value *steps = view_field(later != NULL ? later : run, "steps");
        if (steps == NULL || steps->type != RESP_ARRAY || steps->n == 0)
            break;
        status = visit(ctl, steps->parts, steps->n, context);
        n_seen += steps->n;
        if (status != CTL_OK || n_seen >= view_int(run, "step-count"))
            break;
        resp_value_free(later);
        later = NULL;
        status = fetch(ctl, n_seen + 1, &later);
    }
    resp_value_free(later);
    return status;
}

static enum ctl_exit print_timeline(const struct ctl *ctl, const struct resp_value *run)
{
    static const struct view_column columns[] = {
        {"#", "position"},
        {"step", "name"},
        {"kind"},
        {"state"},
        {"attempt"},
        {"started", "started-at"},
        {"took", .print = print_took},
        {"details", .width_max = 80, .print = print_details},
        {NULL},
    };
    struct view_table table = {.columns = columns};
    putchar('\n');
    return view_end(ctl, &table, visit_steps(ctl, run, job_call_print_page, &table), "no steps");
}

static void print_signals(const struct resp_value *run)
{
    const struct resp_value *signals = view_field(run, "signals");
    if (signals == NULL || signals->type != RESP_ARRAY || signals->n == 0)
        return;
    fputs("\nSignals that no step has consumed:", stdout);
    for (int64_t i = 0; i < signals->n; i++) {
        fputs(i > 0 ? ", " : " ", stdout);
        text_print(stdout, signals->parts[i].bytes, signals->parts[i].len, TEXT_UNLIMITED);
    }
    putchar('\n');
}

/* ---- Advice ---- */

/* Prints a command that can be pasted into a shell. `argument` may be NULL. */
static void suggest(const char *verb, const char *name, const char *argument, const char *effect)
{
    bool looks_like_option = name[0] == '-' || (argument != NULL && argument[0] == '-');
    printf("  %s:\n    holdfast workflow %s %s", effect, verb, looks_like_option ? "-- " : "");
    text_print_shell_word(name);
    if (argument != NULL) {
        putchar(' ');
        text_print_shell_word(argument);
    }
    putchar('\n');
}

static void advise_on_stop(const char *name, const struct resp_value *step)
{
    fputs("\nThe run needs a decision. Step '", stdout);
    view_print(stdout, step, "name");
    puts("' was interrupted, so its work may be partly done.\nCheck its effects, and then choose:");
    suggest("retry", name, NULL, "To execute the step again");
    suggest("skip", name, NULL, "To continue after the step, once its work is complete");
    suggest("cancel", name, NULL, "To give up the run");
}

static void advise(const char *name, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    bool is_live = is_in_state(run, "running") || is_in_state(run, "idle");
    if (is_in_state(run, "pending"))
        puts("\nThe run has received a signal, but no worker has started it.");
    if (is_in_state(run, "stopped") && step != NULL)
        advise_on_stop(name, step);
    if (is_in_state(run, "failed")) {
        puts("\nThe run has failed, and does not continue by itself.");
        suggest("retry", name, NULL, "To resume it after fixing the cause");
    }
    if (is_in_state(run, "idle") && view_field(run, "job") != NULL)
        puts("\nThe run has no worker. It resumes when a worker takes its job.\n"
             "If that job is dead or canceled, use 'holdfast workflow retry'.");
    else if (is_in_state(run, "idle"))
        puts("\nThe run has no worker. It resumes when a program starts it again.");
    if (is_live && step != NULL && is_in_state(step, "waiting")) {
        puts("\nThe run is waiting for a signal.");
        suggest("signal", name, view_text(step, "name"), "To send it");
    }
}

/* ---- The command ---- */

static enum ctl_exit print_for_people(const struct ctl *ctl, const struct resp_value *run)
{
    static const char *const fields[] = {"name", "state",  "result",     "error",      "worker",      "queue",
                                         "job",  "starts", "created-at", "changed-at", "finished-at", NULL};
    enum ctl_exit status = view_map(ctl, run, fields);
    if (status == CTL_OK && view_int(run, "step-count") > 0)
        status = print_timeline(ctl, run);
    if (status != CTL_OK)
        return status;
    print_signals(run);
    advise(ctl->argv[1], run);
    return CTL_OK;
}

static enum ctl_exit append_steps(const struct ctl *ctl, struct resp_value *steps, int64_t n, void *array)
{
    for (int64_t i = 0; i < n; i++)
        if (json_array_append_new(array, view_json(&steps[i])) != 0)
            return ctl_failed(ctl, CLIENT_ENOMEM);
    return CTL_OK;
}

static enum ctl_exit print_json(const struct ctl *ctl, const struct resp_value *run)
{
    json_t *json = view_json(run), *steps = json_object_get(json, "steps");
    json_array_clear(steps);
    enum ctl_exit status = visit_steps(ctl, run, append_steps, steps);
    if (status == CTL_OK)
        return ctl_print_json(json);
    json_decref(json);
    return status;
}

static enum ctl_exit workflow_show(struct ctl *ctl)
{
    struct resp_value *run = NULL;
    enum ctl_exit status = fetch(ctl, 1, &run);
    if (status == CTL_OK)
        status = ctl->options->json ? print_json(ctl, run) : print_for_people(ctl, run);
    resp_value_free(run);
    return status;
}

// clang-format off
const struct ctl_verb workflow_show_verb = {
    .name = "show", .usage = "NAME", .args_min = 1, .args_max = 1, .run = workflow_show,
    .help = {
        .summary = "Show a run and the timeline of its steps",
        .details = "If the run has stopped, has failed or waits for a signal, the output ends with the commands "
                   "that let it continue. TOOK includes all attempts of a step and the delays between them.",
        .examples = "holdfast workflow show deploy:v2"}};
// clang-format on
