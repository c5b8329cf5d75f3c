/* workflow_decisions.c - the fields of a run select the advice, never the words of its error. The web UI has the same
 * cases in node/server/web/site/jobs/decisions.js. */
#include "node/cli/jobs/workflow_decisions.h"
#include "store/base/escape.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

static constexpr int ANCESTORS_MAX = 100; /* An edited import can have a cycle. */

/* ---- Commands ---- */

void workflow_suggest(FILE *to, const char *command, const char *name, const char *argument, const char *effect)
{
    const char *short_name = namespace_strip_text(name);
    bool looks_like_option = short_name[0] == '-' || (argument != nullptr && argument[0] == '-');
    fprintf(to, "  %s:\n    holdfast %s", effect, command);
    namespace_print_option(to, name);
    fputs(looks_like_option ? " -- " : " ", to);
    escape_print_shell_word(to, short_name);
    if (argument != nullptr) {
        fputc(' ', to);
        escape_print_shell_word(to, argument);
    }
    fputc('\n', to);
}

static void suggest(FILE *to, const char *command, const struct resp_value *run, const char *effect)
{
    workflow_suggest(to, command, view_text(run, "name"), nullptr, effect);
}

/* With the position, a command that is pasted twice cannot act on the following step. */
static void suggest_at(FILE *to, const char *verb, const struct resp_value *run, int64_t position, const char *effect)
{
    char command[64];
    snprintf(command, sizeof command, "workflow %s --step %" PRId64, verb, position);
    suggest(to, command, run, effect);
}

static void suggest_omission(FILE *to, const struct resp_value *run, const struct workflow_undo *undo)
{
    char effect[sizeof undo->name + 80];
    snprintf(effect, sizeof effect, "To omit undo step '%s', once you have done its work", undo->name);
    suggest_at(to, "skip", run, undo->position, effect);
}

/* The worker's code may lack any of the undo steps, and not only the next one. */
static void suggest_omissions(FILE *to, const struct resp_value *run, const struct workflow_undos *undos)
{
    for (int i = 0; i < undos->n_left && i < WORKFLOW_UNDOS_NAMED_MAX; i++)
        suggest_omission(to, run, &undos->next[i]);
    if (undos->n_left > WORKFLOW_UNDOS_NAMED_MAX)
        fputs("  To omit an earlier undo step, give its position instead.\n", to);
}

/* Begins a paragraph with "Run 'NAME' ". */
static void begin(FILE *to, const struct resp_value *run)
{
    fputs("\nRun '", to);
    view_print(to, run, "name");
    fputs("' ", to);
}

static void print_step(FILE *to, const struct resp_value *step)
{
    fputs(workflow_is_kind(step, "undo") ? "undo step '" : "step '", to);
    workflow_print_step_name(to, step);
    fputc('\'', to);
}

/* ---- The run's own decision ---- */

/* The queue of a defined workflow has its name. */
static bool starts_runs(const struct ctl *ctl, const struct resp_value *map)
{
    char prefix[JOB_NAME_BYTES_MAX + 2];
    snprintf(prefix, sizeof prefix, "%s:", view_text(map, "queue"));
    struct resp_value *page = workflow_read(NEW_READ(ctl, "WORKFLOW LIST PREFIX %s COUNT 1", prefix));
    bool is_defined = page != nullptr && job_call_is_page(page) && page->parts[1].n > 0 &&
                      view_int(page->parts[1].parts, "defined") != 0;
    resp_value_free(page);
    return is_defined;
}

static void ask_about_taken_lock(const struct ctl *ctl, const struct resp_value *run,
                                 const struct workflow_undos *undos, FILE *to)
{
    const struct resp_value *step = view_field(run, "step"), *map = view_field(step, "map");
    bool has_open_items = workflow_in_state(step, "mapping") && view_int(map, "open") > 0;
    fputs("has lost lock '", to);
    view_print(to, run, "taken-locks");
    fputs("', and another holder has had that lock.\nUndo steps could overwrite the work of that holder.\n", to);
    if (has_open_items && (undos->n_left == 0 || starts_runs(ctl, map))) {
        suggest_at(to, "skip", run, view_int(step, "position"),
                   "To end its child runs without their undo steps, and reverse their work by hand");
        return;
    }
    if (has_open_items)
        fprintf(to, "First wait until the active jobs of its map have ended (%" PRId64 " left).\n",
                view_int(map, "open"));
    if (undos->n_left > 0)
        suggest_omission(to, run, &undos->next[0]);
}

static bool is_held_back(const struct resp_value *step)
{
    return workflow_is_kind(step, "undo") && workflow_in_state(step, "failed") && view_int(step, "attempt") == 0 &&
           view_field(step, "map") == nullptr;
}

static void ask_about_held_back_step(const struct resp_value *run, FILE *to)
{
    const struct resp_value *step = view_field(run, "step");
    fputs("has not run ", to);
    print_step(to, step);
    fputs(", because it lacks the lock of that step.\nThe step could overwrite the work of another holder.\n", to);
    suggest_at(to, "skip", run, view_int(step, "position"), "To omit the step");
    suggest_at(to, "retry", run, view_int(step, "position"), "To execute the step without the lock");
}

static void ask_about_bug(const struct resp_value *run, FILE *to)
{
    const struct resp_value *step = view_field(run, "step");
    fprintf(to, "was stopped by a bug. It keeps its recorded steps and its locks.\nCorrect the code, and %s.\n",
            view_int(run, "defined") != 0       ? "restart a worker. The run then continues by itself"
            : view_field(run, "job") != nullptr ? "restart the workers. Then retry the run"
                                                : "start the program again");
    if (workflow_in_state(step, "interrupted")) {
        fputs("Its ", to);
        print_step(to, step);
        fputs(" has no recorded result, so it is executed again.\n", to);
    }
    suggest(to, "workflow retry", run, "If the corrected code is running already");
}

/* A run that is ending repeats and skips only undo steps, and no run can skip a lock. */
static bool is_stopped_by_step(const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    return (workflow_in_state(step, "failed") || workflow_in_state(step, "interrupted")) &&
           workflow_is_ending(run) == workflow_is_kind(step, "undo") && !workflow_is_kind(step, "lock");
}

static void ask_about_step(const struct resp_value *run, FILE *to)
{
    const struct resp_value *step = view_field(run, "step");
    fputs("needs a decision: ", to);
    print_step(to, step);
    fprintf(to, " %s.\nIts work may be partly done. Check its effects, and then choose:\n",
            workflow_in_state(step, "failed") ? "has failed" : "was interrupted");
    suggest(to, "workflow retry", run,
            view_field(step, "map") != nullptr ? "To repeat the failed items" : "To execute the step again");
    suggest_at(to, "skip", run, view_int(step, "position"),
               "To continue after the step, once its work is complete (add its RESULT if the code uses one)");
}

static void ask_about_stop(const struct ctl *ctl, const struct resp_value *run, const struct workflow_undos *undos,
                           FILE *to)
{
    const struct resp_value *step = view_field(run, "step"), *taken = view_field(run, "taken-locks");
    bool is_ending = workflow_is_ending(run);
    if (taken != nullptr && !is_ending) {
        fputs("has lost a lock, so it cannot continue.\n", to);
    } else if (taken != nullptr && taken->n > 0) {
        ask_about_taken_lock(ctl, run, undos, to);
    } else if (is_held_back(step)) {
        ask_about_held_back_step(run, to);
    } else if (workflow_has_bug(run)) {
        ask_about_bug(run, to);
        if (is_ending && !workflow_in_state(step, "mapping"))
            suggest_omissions(to, run, undos);
    } else if (is_stopped_by_step(run)) {
        ask_about_step(run, to);
    } else {
        fputs(taken != nullptr ? "has lost a lock, but no other holder has had that lock.\n"
                               : "needs a decision. Check the cause that its error gives, and then choose:\n",
              to);
        suggest(to, "workflow retry", run, is_ending ? "To continue with its undo steps" : "To resume it");
    }
}

static bool print_own_decision(const struct ctl *ctl, const struct resp_value *run, FILE *to)
{
    if (!workflow_in_state(run, "stopped") && !workflow_needs_code(run))
        return false;
    struct workflow_undos undos = workflow_read_undos(ctl, run);
    begin(to, run);
    if (workflow_needs_code(run)) {
        fputs("does not match the code of its last worker.\nIt continues when a worker with matching code receives "
              "it. If there will be none:\n",
              to);
        if (workflow_is_ending(run))
            suggest_omissions(to, run, &undos);
    } else {
        ask_about_stop(ctl, run, &undos, to);
    }
    if (workflow_is_ending(run))
        suggest(to, "workflow cancel --force", run, "To end the run without any further undo step");
    else
        suggest(to, "workflow cancel", run,
                undos.n_left > 0 ? "To give up the run, and execute its undo steps" : "To give up the run");
    return true;
}

/* ---- Relatives ---- */

typedef bool run_test_fn(const struct resp_value *candidate, const char *name);

static bool has_lost_lock(const struct resp_value *candidate, const char *)
{
    return view_field(candidate, "taken-locks") != nullptr;
}

static bool is_child_of(const struct resp_value *candidate, const char *name)
{
    return strcmp(view_text(candidate, "parent"), name) == 0;
}

/* Returns the nearest ancestor that passes the test, or NULL. */
static struct resp_value *find_ancestor(const struct ctl *ctl, const struct resp_value *run, run_test_fn *test,
                                        const char *name)
{
    struct resp_value *ancestor = nullptr;
    for (int n = 0; n < ANCESTORS_MAX && run != nullptr && view_field(run, "parent") != nullptr; n++) {
        struct resp_value *parent = workflow_peek(ctl, view_text(run, "parent"));
        resp_value_free(ancestor);
        run = ancestor = parent;
        if (ancestor != nullptr && test(ancestor, name))
            return ancestor;
    }
    resp_value_free(ancestor);
    return nullptr;
}

static bool descends_from(const struct ctl *ctl, const struct resp_value *run, const char *name)
{
    if (is_child_of(run, name))
        return true;
    struct resp_value *child = find_ancestor(ctl, run, is_child_of, name);
    bool is_found = child != nullptr;
    resp_value_free(child);
    return is_found;
}

static void print_relative(const struct ctl *ctl, const struct resp_value *run, const char *relation,
                           const struct resp_value *relative, FILE *to)
{
    begin(to, run);
    fprintf(to, "waits for its %s '", relation);
    view_print(to, relative, "name");
    fputs(has_lost_lock(relative, nullptr) ? "', which has lost a lock.\n" : "'.\n", to);
    suggest(to, "workflow show", relative, "To see that run");
    print_own_decision(ctl, relative, to);
}

static bool print_blocking_ancestor(const struct ctl *ctl, const struct resp_value *run, FILE *to)
{
    struct resp_value *ancestor = find_ancestor(ctl, run, has_lost_lock, nullptr);
    if (ancestor == nullptr)
        return false;
    print_relative(ctl, run, "ancestor", ancestor, to);
    resp_value_free(ancestor);
    return true;
}

/* Few runs need a person, so the search goes up from those. `list` selects them, and its latest page is searched. */
static bool print_blocking_descendant(const struct ctl *ctl, const struct resp_value *run,
                                      const struct ctl_request *list, FILE *to)
{
    const char *name = view_text(run, "name");
    struct resp_value *page = workflow_read(list);
    bool is_found = false;
    for (int64_t i = 0; !is_found && page != nullptr && job_call_is_page(page) && i < page->parts[1].n; i++) {
        const struct resp_value *other = &page->parts[1].parts[i];
        is_found =
            (workflow_in_state(other, "stopped") || workflow_needs_code(other)) && descends_from(ctl, other, name);
        if (is_found)
            print_relative(ctl, run, is_child_of(other, name) ? "child run" : "descendant", other, to);
    }
    resp_value_free(page);
    return is_found;
}

/* ---- Any run ---- */

bool workflow_may_need_decision(const struct resp_value *run)
{
    return workflow_in_state(run, "stopped") || workflow_needs_code(run) ||
           (!workflow_has_finished(run) && workflow_in_state(view_field(run, "step"), "mapping")) ||
           (workflow_in_state(run, "idle") && view_field(run, "parent") != nullptr);
}

bool workflow_print_decision(const struct ctl *ctl, const struct resp_value *run, FILE *to)
{
    if (run == nullptr || !workflow_may_need_decision(run))
        return false;
    fflush(stdout);
    if (print_own_decision(ctl, run, to) || print_blocking_ancestor(ctl, run, to))
        return true;
    const struct ctl_request *stopped = NEW_READ(ctl, "WORKFLOW LIST STATE stopped RECENT COUNT %d", JOB_CALL_PAGE);
    const struct ctl_request *mismatched =
        NEW_READ(ctl, "WORKFLOW LIST STATE idle RECENT SEARCH STEPMISMATCH CURSOR 0 COUNT %d", JOB_CALL_PAGE);
    return workflow_in_state(view_field(run, "step"), "mapping") &&
           (print_blocking_descendant(ctl, run, stopped, to) || print_blocking_descendant(ctl, run, mismatched, to));
}

void workflow_note_obstacle(const struct ctl *ctl, const struct resp_value *run)
{
    if (!workflow_print_decision(ctl, run, stderr))
        workflow_note_resumer(ctl, run);
}
