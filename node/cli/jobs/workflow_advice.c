/* workflow_advice.c - the end of `holdfast workflow show`: why a run does not continue, and what a person can do. */
#include "node/cli/base/text.h"
#include "node/cli/jobs/workflow.h"
#include "store/base/escape.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

#define CHILDREN_MAX 5
#define INPUT_SHOWN_MAX 2000

/* Prints a command that can be pasted into a shell. `argument` may be NULL. */
static void suggest(const char *command, const char *name, const char *argument, const char *effect)
{
    const char *short_name = namespace_strip_text(name);
    bool looks_like_option = short_name[0] == '-' || (argument != NULL && argument[0] == '-');
    printf("  %s:\n    holdfast %s", effect, command);
    namespace_print_option(stdout, name);
    fputs(looks_like_option ? " -- " : " ", stdout);
    text_print_shell_word(short_name);
    if (argument != NULL) {
        putchar(' ');
        text_print_shell_word(argument);
    }
    putchar('\n');
}

/* No record says which steps have reversed which others, so any position could lose work or repeat it. */
static void suggest_rewind(const char *name)
{
    puts("With --from-step N, the steps before N count as done, even if their work was\n"
         "reversed later. Step N and all later steps are executed again, with their\n"
         "writes and all items of their maps, even if they had succeeded.");
    suggest("workflow retry --from-step N", name, NULL,
            "Choose the first step whose work is missing, and check that the later ones can be repeated");
}

static void print_words(FILE *to, const char *before, const char *word)
{
    fputs(before, to);
    escape_print_shell_word(to, word);
}

/* The new ID depends only on the old one, so the command can be repeated safely. It has a prefix, because a
 * generated ID begins with a reserved one. */
void workflow_print_restart(const struct ctl *ctl, const char *name, FILE *to)
{
    char id[JOB_ID_BYTES_MAX + 1];
    struct resp_value *run = workflow_read(NEW_READ(ctl, "WORKFLOW GET %s COUNT 1", name));
    if (run == NULL)
        return;
    struct resp_value *job =
        workflow_read(NEW_READ(ctl, "QUEUE GET %s %s", view_text(run, "queue"), view_text(run, "job")));
    const struct resp_value *input = view_field(run, "input");
    const char *workflow = namespace_strip_text(view_text(run, "queue")), *text = view_text(run, "input");
    bool is_shown =
        input != NULL && input->len <= INPUT_SHOWN_MAX && strlen(text) == input->len && strcmp(text, "-") != 0;
    fputs("  To do its work again, start a new run:\n    holdfast workflow start", to);
    namespace_print_option(to, view_text(run, "queue"));
    if (job != NULL && view_int(job, "priority") != 0)
        fprintf(to, " --priority %" PRId64, view_int(job, "priority"));
    if (job != NULL && view_field(job, "group") != NULL)
        print_words(to, " --group ", view_text(job, "group"));
    if (input != NULL &&
        (strcmp(view_text(run, "input-type"), "raw") != 0 || !is_shown || strpbrk(text, "{[") != nullptr))
        print_words(to, " --type ", view_text(run, "input-type"));
    snprintf(id, sizeof id, "again-%.249s", view_text(run, "job"));
    print_words(to, workflow[0] == '-' || text[0] == '-' ? " -- " : " ", workflow);
    print_words(to, " ", id);
    if (is_shown)
        print_words(to, " ", text);
    fputs(input != NULL && !is_shown ? " - < INPUT_FILE\n" : "\n", to);
    resp_value_free(job);
    resp_value_free(run);
}

/* ---- Runs that need a decision ---- */

static void advise_on_undone(const char *name, const struct workflow_survey *survey)
{
    if (survey->n_undo_left > 0)
        printf("Undo steps that have not succeeded: %" PRId64 ". Do their work by hand before a retry.\n",
               survey->n_undo_left);
    if (!survey->has_early_work) {
        suggest("workflow retry", name, NULL,
                "It has been undone. To execute all steps again, including any that no undo step reverses");
        return;
    }
    printf("It has been undone, but it has steps that perhaps no undo step has reversed.\n"
           "It can be retried from step %" PRId64 " or an earlier step.\n",
           survey->first_undo);
    suggest_rewind(name);
}

static void ask_about_step(const char *noun, const struct resp_value *step)
{
    printf("\nThe run needs a decision. %s '", noun);
    workflow_print_step_name(stdout, step);
    printf("' %s, so its work may be partly done.\nCheck its effects, and then choose:\n",
           workflow_in_state(step, "failed") ? "has failed" : "was interrupted");
}

static void advise_on_bug(const char *name, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    printf("\nA bug in the code has stopped the run. It keeps its recorded steps and its locks.\n"
           "Correct the code, and %s.\n",
           view_int(run, "defined") != 0    ? "restart a worker. The run then continues by itself"
           : view_field(run, "job") != NULL ? "restart the workers. Then retry the run"
                                            : "start the program again");
    if (workflow_in_state(step, "interrupted")) {
        fputs("Step '", stdout);
        workflow_print_step_name(stdout, step);
        puts("' has no recorded result, so it is executed again.");
    }
    suggest("workflow retry", name, NULL, "If the corrected code is running already");
}

/* A strict run has lost a lock. */
static void advise_on_gap(const char *name, const struct resp_value *run)
{
    if (view_field(run, "ending") == NULL) {
        puts("\nThe run is strict and has lost a lock, so it cannot continue.");
        return;
    }
    puts("\nThe run has lost a lock, so its undo steps could overwrite another holder's work.");
    const struct resp_value *step = view_field(run, "step");
    if (workflow_in_state(step, "mapping") && !workflow_is_kind(step, "undo"))
        puts("That includes the undo steps of its child runs, whose work you must reverse by hand.");
    else
        suggest("workflow skip", name, NULL, "To omit the next undo step, once you have done what it should do");
}

static void advise_on_stop(const struct ctl *ctl, const char *name, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    bool is_ending = view_field(run, "ending") != NULL, is_interrupted = workflow_in_state(step, "interrupted");
    bool is_undo = workflow_is_kind(step, "undo");
    bool has_failed = workflow_in_state(step, "failed") && (is_undo || (workflow_is_strict(run) && !is_ending));
    const struct resp_value *taken = view_field(run, "taken-locks");
    struct workflow_survey survey = workflow_survey(ctl, run);
    if (survey.is_undone) {
        puts("\nThe run needs a decision.");
        advise_on_undone(name, &survey);
    } else if (workflow_has_bug(run)) {
        advise_on_bug(name, run);
    } else if (workflow_is_strict(run) && taken != NULL && (!is_ending || taken->n > 0)) {
        advise_on_gap(name, run);
    } else if (has_failed || (is_interrupted && (is_undo || !is_ending))) {
        ask_about_step(is_undo ? "Undo step" : "Step", step);
        suggest("workflow retry", name, NULL,
                view_field(step, "map") != NULL ? "To repeat the failed items" : "To execute the step again");
        suggest("workflow skip", name, NULL,
                "To continue after the step, once its work is complete (add its RESULT if the code uses one)");
    } else {
        puts("\nThe run needs a decision. Check the cause that its error gives, and then choose:");
        suggest("workflow retry", name, NULL, is_ending ? "To continue with its undo steps" : "To resume it");
    }
    if (is_ending)
        suggest("workflow cancel --force", name, NULL, "To end the run without its remaining undo steps");
    else
        suggest("workflow cancel", name, NULL,
                survey.n_undo_left > 0 ? "To give up the run, and execute its undo steps" : "To give up the run");
    if (workflow_has_bug(run) && !is_ending && survey.n_undo_left > 0)
        puts("If the bug is outside the steps, the undo steps need the corrected code too.");
}

static void advise_on_failure(const struct ctl *ctl, const char *name, const struct resp_value *run)
{
    struct workflow_survey survey = workflow_survey(ctl, run);
    puts(workflow_is_final(run) ? "\nThe run is strict and has ended, so it never continues."
                                : "\nThe run has failed, and does not continue by itself.");
    if (view_field(run, "parent") != NULL) {
        suggest("workflow show", view_text(run, "parent"), NULL, "Its parent decides whether it runs again. To see it");
    } else if (workflow_is_final(run)) {
        workflow_print_restart(ctl, name, stdout);
    } else if (survey.is_undone) {
        advise_on_undone(name, &survey);
    } else if (workflow_has_passed_failure(run, &survey)) {
        printf("It continued after the failure of step %" PRId64 ", and may have reversed earlier steps.\n"
               "A plain retry keeps that failure.\n",
               survey.last_failed);
        suggest_rewind(name);
    } else {
        if (workflow_is_kind(view_field(run, "step"), "map"))
            puts("A retry repeats the items that are not done. A child run that has been undone\n"
                 "starts over, so check that its undo steps have reversed all its work.");
        suggest("workflow retry", name, NULL, "To resume it after fixing the cause");
    }
}

/* ---- Runs without a worker ---- */

static void advise_on_lost_job(const char *name, const struct resp_value *run)
{
    if (view_int(run, "defined") == 0) {
        puts("\nNothing will resume the run: its job is done or gone.\n"
             "Put a job that starts the run, or start its program.");
        return;
    }
    puts("\nNothing will resume the run: its job is gone.");
    suggest("workflow retry", name, NULL, "To add a job");
}

static void advise_on_idle(const struct ctl *ctl, const char *name, const struct resp_value *run)
{
    switch (workflow_find_resumer(ctl, run)) {
    case RESUMER_WORKER:
        puts("\nThe run has no worker. It resumes when its job is available and a worker takes it.");
        break;
    case RESUMER_PAUSED:
        puts("\nThe run has no worker, and its queue is paused.");
        suggest("queue resume", view_text(run, "queue"), NULL, "To resume the queue");
        break;
    case RESUMER_PROGRAM:
        puts("\nThe run has no worker. It resumes when a program starts it again.");
        break;
    case RESUMER_DEAD_JOB:
        puts("\nNothing will resume the run: its job is dead or canceled.");
        suggest("queue retry", view_text(run, "queue"), view_text(run, "job"), "To retry the job");
        break;
    case RESUMER_LOST_JOB:
        advise_on_lost_job(name, run);
        break;
    }
}

static void advise_on_code(const char *name, const struct resp_value *run)
{
    puts("\nThe code of the last worker does not match the recorded steps.\n"
         "The run continues when a worker with matching code receives it.");
    if (view_field(run, "ending") != NULL) {
        suggest("workflow cancel --force", name, NULL,
                "If there will be none, to end the run without its remaining undo steps");
    } else if (workflow_is_strict(run)) {
        suggest("workflow cancel", name, NULL, "If there will be none, to give up the run");
    } else if (view_int(run, "step-count") > 0) {
        puts("If there will be none, retry the run from a step. That discards later undo steps.");
        suggest_rewind(name);
    }
}

/* ---- Maps ---- */

/* Names the children that no worker can advance: those that have stopped, or wait for a signal or in a deadlock. */
static void advise_on_children(const struct ctl *ctl, const char *name, const char *queue, bool is_stopped)
{
    const char *state = is_stopped ? "stopped" : "idle";
    struct resp_value *page =
        workflow_read(NEW_READ(ctl, "WORKFLOW LIST STATE %s PREFIX %s COUNT %d", state, queue, JOB_CALL_PAGE));
    const struct resp_value *runs = page != NULL && page->n == 2 ? &page->parts[1] : NULL;
    for (int64_t i = 0, n = 0; runs != NULL && runs->type == RESP_ARRAY && i < runs->n && n < CHILDREN_MAX; i++) {
        const struct resp_value *child = &runs->parts[i];
        bool is_deadlocked = view_int(child, "deadlock") != 0;
        if (strcmp(view_text(child, "parent"), name) != 0 ||
            (!is_stopped && !is_deadlocked && !workflow_in_state(view_field(child, "step"), "waiting")))
            continue;
        suggest("workflow show", view_text(child, "name"), NULL,
                is_stopped      ? "A child run needs a decision. To see it"
                : is_deadlocked ? "A child run is in a deadlock. To see it"
                                : "A child run waits for a signal. To see it");
        n++;
    }
    resp_value_free(page);
}

static void advise_on_map(const struct ctl *ctl, const char *name, const struct resp_value *map)
{
    const char *const argv[] = {"QUEUE", "INFO", view_text(map, "queue")};
    struct resp_value *queue = NULL;
    if (argv[2][0] == '\0' || client_call(ctl->client, false, 3, argv, NULL, &queue) != 0)
        return;
    fputs("\nThe run is waiting for the workers of queue '", stdout);
    view_print(stdout, map, "queue");
    puts("'.");
    if (view_int(map, "failed") > 0)
        printf("Failed items: %" PRId64 ". If the map allows fewer, it fails when its open items have ended.\n",
               view_int(map, "failed"));
    if (queue->type == RESP_NIL)
        suggest("workflow retry", name, NULL, "That queue was deleted. To create it, and fail the items that it had");
    else if (view_int(queue, "paused") != 0)
        suggest("queue resume", argv[2], NULL, "That queue is paused. To resume it");
    resp_value_free(queue);
    advise_on_children(ctl, name, argv[2], true);
    advise_on_children(ctl, name, argv[2], false);
}

/* ---- Locks ---- */

/* Only the hold of a run has neither a session nor a lease. */
static void advise_on_awaited_lock(const struct ctl *ctl, const struct resp_value *run)
{
    struct resp_value *lock = workflow_read_awaited_lock(ctl, run);
    const struct resp_value *holders = lock != NULL ? view_field(lock, "holders") : NULL;
    const struct resp_value *holder =
        holders != NULL && holders->type == RESP_ARRAY && holders->n > 0 ? holders->parts : NULL;
    fputs("\nThe run is waiting for lock '", stdout);
    view_print(stdout, run, "awaited-lock");
    if (holder != NULL && view_text(holder, "name")[0] != '\0') {
        fputs("', which is held by '", stdout);
        view_print(stdout, holder, "name");
    }
    puts("'.");
    if (view_int(run, "deadlock") != 0) {
        puts("This is a deadlock: the holder waits for this run, directly or through other\n"
             "runs. Cancel one of them, and take locks in the same order everywhere.");
        suggest("workflow cancel", view_text(run, "name"), NULL, "To cancel this run");
    }
    if (holder != NULL && view_int(holder, "session") == 0 && view_int(holder, "left") < 0)
        suggest("workflow show", view_text(holder, "name"), NULL, "To see that run");
    suggest("lock info", view_text(run, "awaited-lock"), NULL, "To see all holders and waiters");
    resp_value_free(lock);
}

static void warn_of_lost_locks(const struct ctl *ctl, const struct resp_value *run)
{
    struct workflow_survey survey = workflow_survey(ctl, run);
    if (!workflow_is_strict(run) && workflow_has_lost_locks(run, &survey))
        puts("\nThe run no longer holds a lock that it has acquired. A retry acquires it again,\n"
             "but keeps the finished steps. If another holder has changed their work since,\n"
             "retry with --from-step at the lock's step instead.");
}

/* ---- Any run ---- */

void workflow_advise(const struct ctl *ctl, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    const char *name = ctl->argv[1];
    bool is_live = workflow_in_state(run, "running") || workflow_in_state(run, "idle");
    if (view_field(run, "ending") != NULL)
        printf("\nThe run is ending. It becomes %s once its work in progress has stopped\nand its undo steps have "
               "succeeded. Undo steps left: %" PRId64 ".\n",
               strcmp(view_text(run, "ending"), "failed") == 0 ? "failed" : "canceled",
               workflow_survey(ctl, run).n_undo_left);
    if (workflow_in_state(run, "pending"))
        puts("\nThe run has received a signal, but no worker has started it.");
    else if (workflow_in_state(run, "stopped"))
        advise_on_stop(ctl, name, run);
    else if (workflow_in_state(run, "failed") || workflow_is_final(run))
        advise_on_failure(ctl, name, run);
    else if (workflow_in_state(run, "idle"))
        advise_on_idle(ctl, name, run);
    if (workflow_in_state(run, "stopped") || workflow_in_state(run, "failed"))
        warn_of_lost_locks(ctl, run);
    if (is_live && view_field(run, "awaited-lock") != NULL)
        advise_on_awaited_lock(ctl, run);
    if (workflow_needs_code(run))
        advise_on_code(name, run);
    if (is_live && workflow_in_state(step, "mapping") && view_field(step, "map") != NULL)
        advise_on_map(ctl, name, view_field(step, "map"));
    if (is_live && workflow_in_state(step, "waiting")) {
        puts("\nThe run is waiting for a signal.");
        suggest("workflow signal", name, view_text(step, "name"), "To send it");
    }
}
