/* workflow_list.c - `holdfast workflow list`: a table of runs, and then the decisions that keep runs from ending. */
#include "node/cli/base/text.h"
#include "node/cli/import/record.h"
#include "node/cli/jobs/workflow.h"
#include <inttypes.h>
#include <string.h>

static constexpr int EXAMINED_MAX = 50; /* Each run takes several requests. */
static constexpr int DECISIONS_MAX = 3;

/* ---- Columns ---- */

static void print_last_step(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (step == NULL) {
        fputc('-', to);
        return;
    }
    workflow_print_step_name(to, step);
    fputs(" (", to);
    view_print(to, step, "state");
    fputc(')', to);
}

/* Returns false if no lock or step blocks the run. */
static bool print_obstacle(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (view_field(run, "awaited-lock") != NULL) {
        fputs("lock ", to);
        view_print(to, run, "awaited-lock");
        fputs(view_int(run, "deadlock") != 0 ? " (deadlock)" : "", to);
    } else if (workflow_in_state(step, "waiting")) {
        fputs("signal ", to);
        view_print(to, step, "name");
    } else if (workflow_in_state(step, "sleeping") || workflow_in_state(step, "backoff")) {
        view_print(to, step, "due-in");
        fputs(workflow_in_state(step, "sleeping") ? " of sleep" : " of backoff", to);
    } else if (workflow_in_state(step, "mapping") && view_field(step, "map") != NULL) {
        const struct resp_value *map = view_field(step, "map");
        fprintf(to, "%" PRId64 " of %" PRId64 " items", view_int(map, "pending") + view_int(map, "open"),
                view_int(map, "size"));
    } else {
        return false;
    }
    return true;
}

static void print_waits_for(FILE *to, const struct resp_value *run)
{
    enum workflow_resumer resumer = workflow_known_resumer(run);
    bool is_idle = workflow_in_state(run, "idle");
    if (workflow_has_finished(run))
        fputc('-', to);
    else if (workflow_in_state(run, "pending"))
        fputs("its start", to);
    else if (workflow_in_state(run, "stopped"))
        fputs(workflow_has_bug(run) ? "corrected code" : "a decision", to);
    else if (is_idle && resumer == RESUMER_DEAD_JOB)
        fputs("a retry of its job", to);
    else if (is_idle && resumer == RESUMER_LOST_JOB)
        fputs("a new job", to);
    else if (workflow_needs_code(run))
        fputs("matching code", to);
    else if (!print_obstacle(to, run))
        fputs(!is_idle ? "-" : resumer == RESUMER_PROGRAM ? "its program" : "a worker", to);
}

static void print_state(FILE *to, const struct resp_value *run)
{
    view_print(to, run, "state");
    if (view_field(run, "ending") != NULL)
        fputs(" (ending)", to);
}

/* ---- The listing ---- */

// clang-format off
static const struct view_column *const columns = COLUMNS(
    {"workflow", "name"}, {"state", .print = print_state}, {"steps", "step-count"},
    {"last step", .print = print_last_step}, {"changed", "changed-at"},
    {"error", .width_max = 60, .is_whole_in_pipe = true}, {"waits for", .print = print_waits_for}, {"locks"}, {"user"});
// clang-format on

struct listing {
    struct view_table table;
    struct buf held_up; /* The names of the runs that may be unable to end, each with its NUL. */
};

/* The job of a child is delayed while an ancestor lacks a lock, and also while the child's own step waits. */
static bool may_be_held_up(const struct resp_value *run)
{
    static const char *const waits[] = {"sleeping", "waiting", "backoff", "mapping", "locking", nullptr};
    bool is_delayed_child = view_field(run, "parent") != nullptr &&
                            strcmp(view_text(run, "job-state"), "delayed") == 0 &&
                            !text_is_one_of(view_text(view_field(run, "step"), "state"), waits);
    return (workflow_is_ending(run) || is_delayed_child) && workflow_may_need_decision(run);
}

static enum ctl_exit add_rows(const struct ctl *ctl, struct resp_value *runs, int64_t n, void *context)
{
    struct listing *l = context;
    for (int64_t i = 0; i < n && !ctl->options->json; i++) {
        const char *name = view_text(&runs[i], "name");
        if (may_be_held_up(&runs[i]))
            pieces_add(&l->held_up, bytes_at(name, strlen(name) + 1));
    }
    return view_rows(ctl, &l->table, runs, n);
}

static void print_decisions(const struct ctl *ctl, const struct buf *names)
{
    struct bytes name;
    int n_printed = 0;
    for (size_t at = 0, n = 0; pieces_next(names, &at, &name); n++) {
        if (n == EXAMINED_MAX || n_printed == DECISIONS_MAX) {
            ctl_note("further runs may need a decision; see 'holdfast workflow show NAME'");
            return;
        }
        struct resp_value *run = workflow_peek(ctl, (const char *)name.base);
        n_printed += workflow_print_decision(ctl, run, stderr);
        resp_value_free(run);
    }
}

/* RECENT accepts no PREFIX, so another listing checks the permission, and other namespaces are skipped here. */
static enum ctl_exit list_recent_in_namespace(const struct ctl *ctl, struct listing *l)
{
    struct resp_value *reply = NULL;
    enum ctl_exit status =
        ctl_request_ask(NEW_READ(ctl, "WORKFLOW LIST PREFIX %s COUNT 1", namespace_prefix()), &reply);
    resp_value_free(reply);
    if (status != CTL_OK)
        return status;
    int64_t cursor = 0, n_left = JOB_CALL_PAGE;
    do {
        const struct ctl_request *list =
            NEW_READ(ctl, "WORKFLOW LIST [STATE $state] RECENT COUNT %d CURSOR %" PRId64, JOB_CALL_PAGE, cursor);
        struct resp_value *page;
        if ((status = job_call_send(list, &page)) != CTL_OK)
            return status;
        status = job_call_is_page(page) ? CTL_OK : ctl_surprised();
        for (int64_t i = 0; status == CTL_OK && n_left > 0 && i < page->parts[1].n; i++) {
            struct resp_value *run = &page->parts[1].parts[i];
            if (!bytes_begin(bytes_of_text(view_text(run, "name")), namespace_prefix()))
                continue;
            status = add_rows(ctl, run, 1, l);
            n_left--;
        }
        cursor = status == CTL_OK ? page->parts[0].n : 0;
        resp_value_free(page);
    } while (cursor != 0 && n_left > 0);
    return status;
}

static enum ctl_exit list_all(const struct ctl *ctl, struct listing *l)
{
    struct ctl_request *list = NEW_READ(ctl, "WORKFLOW LIST [STATE $state] [RECENT $recent] [PREFIX %s]",
                                        job_call_prefix(ctl->argc > 1 ? ctl->argv[1] : nullptr));
    return job_call_pages(list, "FROM", add_rows, l);
}

static enum ctl_exit workflow_list(struct ctl *ctl)
{
    bool is_recent = option_given(ctl->options, "recent");
    if (is_recent && ctl->argc > 1)
        return ctl_say(CTL_USAGE, "--recent cannot be used with a PREFIX");
    struct listing l = {.table.columns = columns};
    enum ctl_exit status =
        is_recent && namespace_prefix()[0] != '\0' ? list_recent_in_namespace(ctl, &l) : list_all(ctl, &l);
    status = view_end(ctl, &l.table, status, "no workflows");
    if (status == CTL_OK)
        print_decisions(ctl, &l.held_up);
    buf_release(&l.held_up);
    return status;
}

// clang-format off
const struct ctl_verb workflow_list_verb = {
    .name = "list", .usage = "[PREFIX] [--state STATE]", .args_max = 1, .run = workflow_list,
    .options = OPTIONS(
        {"state", "STATE", .only_one = "--state or --dead",
         .help = "Select the runs that are pending, running, idle, stopped, done, failed or canceled."},
        {"recent", .help = "List up to 1000 runs that changed most recently, newest first."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "List the runs, and what each waits for",
        .details = "Runs are ordered by name. PREFIX selects those whose names start with it. If runs cannot "
                   "end without a decision, the commands for the first three go to standard error.",
        .examples = "holdfast workflow list deploy:\n"
                    "holdfast workflow list --state stopped"}};
// clang-format on
