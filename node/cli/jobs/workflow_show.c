/* workflow_show.c - prints a run, the timeline of its steps, its events, and the failures of its items and attempts. */
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "node/cli/jobs/history.h"
#include "node/cli/jobs/workflow.h"
#include <inttypes.h>

#define FAILED_ITEMS_MAX 5 /* Of one map. */
#define ITEM_PAGES_MAX 200 /* That are searched for them. */

/* ---- The timeline ---- */

static void print_took(FILE *to, const struct resp_value *step)
{
    int64_t took_ms = view_int(step, "finished-at") - view_int(step, "started-at");
    bool is_known = view_field(step, "started-at") != NULL && view_field(step, "finished-at") != NULL;
    fputs(is_known ? duration_text(took_ms > 0 ? took_ms : 0, false).text : "-", to);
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

static void print_progress(FILE *to, const struct resp_value *map)
{
    static const char *const states[] = {"open", "failed", "canceled", NULL};
    fprintf(to, "%" PRId64 " of %" PRId64 " done", view_int(map, "done"), view_int(map, "size"));
    for (const char *const *state = states; *state != NULL; state++)
        if (view_int(map, *state) > 0)
            fprintf(to, ", %" PRId64 " %s", view_int(map, *state), *state);
}

static void print_details(FILE *to, const struct resp_value *step)
{
    const char *separator = "";
    const char *deadline = workflow_in_state(step, "backoff")    ? "next attempt in"
                           : workflow_in_state(step, "sleeping") ? "ends in"
                                                                 : "times out in";
    const struct resp_value *map = view_field(step, "map");
    if (map != NULL) {
        print_progress(to, map);
        separator = "; ";
        print_detail(to, map, "queue:", "queue", &separator);
    }
    print_detail(to, step, deadline, "due-in", &separator);
    if (view_field(step, "sender") != NULL)
        print_detail(to, view_field(step, "sender"), "by", "user", &separator);
    print_detail(to, step, workflow_is_kind(step, "lock") ? "token:" : "result:", "result", &separator);
    if (map == NULL) /* The failed items of a map have their own table. */
        print_detail(to, step, workflow_in_state(step, "done") ? "earlier error:" : "error:", "error", &separator);
    print_detail(to, step, "checkpoint:", "checkpoint", &separator);
    if (separator[0] == '\0')
        fputc('-', to);
}

static enum ctl_exit fetch(const struct ctl *ctl, int64_t from_step, struct resp_value **ret)
{
    const struct ctl_request *get = NEW_READ(ctl, "WORKFLOW GET $1 FROMSTEP %" PRId64 " HISTORY", from_step);
    return job_call_get(get, "workflow", ctl->argv[1], ret);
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
        {"step", .print = workflow_print_step_name},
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

/* ---- Events ---- */

static void print_action(FILE *to, const struct resp_value *event)
{
    view_print(to, event, "action");
    if (view_field(event, "detail") != NULL) {
        fputc(' ', to);
        view_print(to, event, "detail");
    }
    if (view_field(event, "position") != NULL)
        fprintf(to, " (step %" PRId64 ")", view_int(event, "position"));
}

static enum ctl_exit print_events(const struct ctl *ctl, const struct resp_value *run)
{
    static const struct view_column columns[] = {
        {"time", "recorded-at"}, {"event", .print = print_action}, {"via"}, {"user"}, {"address"}, {"client"}, {NULL},
    };
    struct view_table table = {.columns = columns};
    const struct resp_value *events = view_field(run, "events");
    if (events == NULL || events->type != RESP_ARRAY || events->n == 0)
        return CTL_OK;
    putchar('\n');
    enum ctl_exit status = view_end(ctl, &table, view_rows(ctl, &table, events->parts, events->n), "");
    int64_t n_dropped = view_int(&events->parts[events->n - 1], "number") - events->n;
    if (status == CTL_OK && n_dropped > 0)
        printf("Events that are no longer stored: %" PRId64 "\n", n_dropped);
    return status;
}

/* ---- Failures ---- */

static int64_t count_failed_items(const struct resp_value *step)
{
    const struct resp_value *map = view_field(step, "map");
    return map != NULL ? view_int(map, "failed") : 0;
}

/* Visits the first failed items of a step, one at a time. */
static enum ctl_exit visit_failed_items(const struct ctl *ctl, const struct resp_value *step, job_page_fn *visit,
                                        void *context)
{
    int64_t n_left = count_failed_items(step) < FAILED_ITEMS_MAX ? count_failed_items(step) : FAILED_ITEMS_MAX;
    enum ctl_exit status = CTL_OK;
    for (int64_t n_pages = 0, index = 1, n = 1; status == CTL_OK && n_left > 0 && n > 0 && n_pages < ITEM_PAGES_MAX;
         n_pages++, index += n) {
        struct resp_value *items = workflow_read(
            NEW_READ(ctl, "WORKFLOW RESULTS $1 %" PRId64 " INDEX %" PRId64, view_int(step, "position"), index));
        n = items != NULL && items->type == RESP_ARRAY ? items->n : 0;
        for (int64_t i = 0; i < n && n_left > 0 && status == CTL_OK; i++) {
            if (!workflow_in_state(&items->parts[i], "failed"))
                continue;
            status = visit(ctl, &items->parts[i], 1, context);
            n_left--;
        }
        resp_value_free(items);
    }
    return status;
}

static void print_heading(const char *subject, const struct resp_value *step)
{
    printf("\n%s of step %" PRId64 " (", subject, view_int(step, "position"));
    workflow_print_step_name(stdout, step);
    puts("):");
}

static enum ctl_exit print_failed_items(const struct ctl *ctl, const struct resp_value *step)
{
    static const struct view_column columns[] = {
        {"item", "index"}, {"job"}, {"payload", .width_max = 30}, {"error", .width_max = 80}, {NULL},
    };
    struct view_table table = {.columns = columns};
    print_heading("Failed items", step);
    enum ctl_exit status = visit_failed_items(ctl, step, job_call_print_page, &table);
    status = view_end(ctl, &table, status, "no failed item is near the beginning of the list");
    if (status == CTL_OK && table.n_rows < count_failed_items(step))
        printf("Failed items not shown: %" PRId64 "\n", count_failed_items(step) - table.n_rows);
    return status;
}

static enum ctl_exit print_failures(const struct ctl *ctl, struct resp_value *steps, int64_t n, void *unused)
{
    enum ctl_exit status = CTL_OK;
    (void)unused;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        if (count_failed_items(&steps[i]) > 0)
            status = print_failed_items(ctl, &steps[i]);
        if (status == CTL_OK && history_exists(&steps[i])) {
            print_heading("Failed attempts", &steps[i]);
            status = history_print(ctl, &steps[i]);
        }
    }
    return status;
}

/* ---- The command ---- */

static enum ctl_exit print_for_people(const struct ctl *ctl, const struct resp_value *run)
{
    static const char *const fields[] = {
        "name",         "state",       "ending",      "input",      "result",      "error", "locks",
        "awaited-lock", "taken-locks", "deadline-in", "parent",     "worker",      "queue", "job",
        "job-state",    "starts",      "created-at",  "changed-at", "finished-at", "user",  NULL};
    enum ctl_exit status = view_map(ctl, run, fields);
    if (status == CTL_OK && view_int(run, "step-count") > 0)
        status = print_timeline(ctl, run);
    if (status == CTL_OK)
        status = print_events(ctl, run);
    if (status == CTL_OK)
        status = visit_steps(ctl, run, print_failures, NULL);
    if (status == CTL_OK && history_exists(run)) {
        puts("\nFailures outside the steps:");
        status = history_print(ctl, run);
    }
    if (status != CTL_OK)
        return status;
    print_signals(run);
    workflow_advise(ctl, run);
    return CTL_OK;
}

static enum ctl_exit append_items(const struct ctl *ctl, struct resp_value *items, int64_t n, void *array)
{
    for (int64_t i = 0; i < n; i++)
        if (json_array_append_new(array, view_json(&items[i])) != 0)
            return ctl_failed(ctl, CLIENT_ENOMEM);
    return CTL_OK;
}

static enum ctl_exit append_steps(const struct ctl *ctl, struct resp_value *steps, int64_t n, void *array)
{
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; i < n && status == CTL_OK; i++) {
        status = append_items(ctl, &steps[i], 1, array);
        json_t *map = json_object_get(json_array_get(array, json_array_size(array) - 1), "map");
        if (status != CTL_OK || map == NULL)
            continue;
        json_object_set_new(map, "failed_items", json_array());
        status = visit_failed_items(ctl, &steps[i], append_items, json_object_get(map, "failed_items"));
    }
    return status;
}

static enum ctl_exit print_json(const struct ctl *ctl, const struct resp_value *run)
{
    json_t *json = view_json(run), *steps = json_object_get(json, "steps");
    struct resp_value *lock = workflow_read_awaited_lock(ctl, run);
    if (lock != NULL && view_field(lock, "holders") != NULL)
        json_object_set_new(json, "awaited_lock_holders", view_json(view_field(lock, "holders")));
    resp_value_free(lock);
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
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Show a run and the timeline of its steps",
        .details = "The key of a step follows its name in brackets. TOOK includes all attempts of a step and the "
                   "delays between them. The next table shows who has started, signaled, retried or canceled the run, "
                   "or skipped a step. The first five failed items of each map follow, and "
                   "the failed attempts of each step with their workers and tracebacks. If the run cannot continue by "
                   "itself, the output ends with the commands that let it continue.",
        .examples = "holdfast workflow show deploy:v2"}};
// clang-format on
