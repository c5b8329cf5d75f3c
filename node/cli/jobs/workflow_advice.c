/* workflow_advice.c - the end of `holdfast workflow show`: why a run does not continue, and what a person can do. */
#include "node/cli/jobs/workflow.h"
#include "store/base/escape.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

#define CHILDREN_MAX 5
#define INPUT_SHOWN_MAX 2000
/* The default retention. A command that named it would override that of the workflow's definition. */
static constexpr int64_t SERVER_KEEP_MS = 30ll * 86400 * 1000;

static void suggest(const char *command, const char *name, const char *argument, const char *effect)
{
    workflow_suggest(stdout, command, name, argument, effect);
}

/* ---- Final runs ---- */

static void print_words(FILE *to, const char *before, const char *word)
{
    fputs(before, to);
    escape_print_shell_word(to, word);
}

/* The new ID depends only on the old one, so the command can be repeated safely. It has a prefix, because a
 * generated ID begins with a reserved one. */
static void print_start_command(const struct ctl *ctl, const struct resp_value *run, FILE *to)
{
    char id[JOB_ID_BYTES_MAX + 1];
    struct resp_value *job =
        workflow_read(NEW_READ(ctl, "QUEUE GET %s %s", view_text(run, "queue"), view_text(run, "job")));
    const struct resp_value *input = view_field(run, "input");
    const char *workflow = namespace_strip_text(view_text(run, "queue")), *text = view_text(run, "input");
    bool is_shown =
        input != NULL && input->len <= INPUT_SHOWN_MAX && strlen(text) == input->len && strcmp(text, "-") != 0;
    fputs("  To do its work again, start a new run:\n    holdfast workflow start", to);
    namespace_print_option(to, view_text(run, "queue"));
    if (view_int(run, "keep") != SERVER_KEEP_MS)
        fprintf(to, " --keep %" PRId64 "ms", view_int(run, "keep"));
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
}

static void print_restart(const struct ctl *ctl, const char *name, FILE *to)
{
    struct resp_value *run = workflow_read(NEW_READ(ctl, "WORKFLOW GET %s COUNT 1", name));
    if (run == nullptr)
        return;
    if (view_field(run, "parent") != nullptr)
        workflow_suggest(to, "workflow show", view_text(run, "parent"), nullptr,
                         "Its parent decides whether a new child run does its work. To see the parent");
    else if (view_int(run, "defined") != 0 && view_field(run, "queue") != nullptr)
        print_start_command(ctl, run, to);
    else
        fputs("  To do its work again, start a run with a new name.\n", to);
    resp_value_free(run);
}

enum ctl_exit workflow_refuse_final(const struct ctl *ctl, const struct resp_value *run)
{
    const char *name = view_text(run, "name");
    ctl_say(CTL_REFUSED, "workflow '%s' has the state '%s', which is final", name, view_text(run, "state"));
    print_restart(ctl, name, stderr);
    return CTL_REFUSED;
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

/* ---- Maps ---- */

/* Names the children that no worker can advance, because they wait for a signal or in a deadlock. */
static void advise_on_children(const struct ctl *ctl, const char *name, const char *queue)
{
    struct resp_value *page =
        workflow_read(NEW_READ(ctl, "WORKFLOW LIST STATE idle PREFIX %s COUNT %d", queue, JOB_CALL_PAGE));
    const struct resp_value *runs = page != NULL && page->n == 2 ? &page->parts[1] : NULL;
    for (int64_t i = 0, n = 0; runs != NULL && runs->type == RESP_ARRAY && i < runs->n && n < CHILDREN_MAX; i++) {
        const struct resp_value *child = &runs->parts[i];
        bool is_deadlocked = view_int(child, "deadlock") != 0;
        if (strcmp(view_text(child, "parent"), name) != 0 ||
            (!is_deadlocked && !workflow_in_state(view_field(child, "step"), "waiting")))
            continue;
        suggest("workflow show", view_text(child, "name"), NULL,
                is_deadlocked ? "A child run is in a deadlock. To see it"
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
    advise_on_children(ctl, name, argv[2]);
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

/* ---- Any run ---- */

void workflow_advise(const struct ctl *ctl, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    const char *name = ctl->argv[1];
    if (workflow_is_ending(run))
        printf("\nThe run is ending. It becomes %s once its work in progress has stopped\nand its undo steps have "
               "succeeded. Undo steps left: %" PRId64 ".\n",
               strcmp(view_text(run, "ending"), "failed") == 0 ? "failed" : "canceled",
               workflow_read_undos(ctl, run).n_left);
    if (workflow_is_final(run)) {
        puts("\nThe run has ended, and never continues.");
        print_restart(ctl, name, stdout);
    }
    if (workflow_has_finished(run) || workflow_print_decision(ctl, run, stdout))
        return;
    if (workflow_in_state(run, "pending"))
        puts("\nThe run has received a signal, but no worker has started it.");
    if (workflow_in_state(run, "idle"))
        advise_on_idle(ctl, name, run);
    if (view_field(run, "awaited-lock") != NULL)
        advise_on_awaited_lock(ctl, run);
    if (workflow_in_state(step, "mapping") && view_field(step, "map") != NULL)
        advise_on_map(ctl, name, view_field(step, "map"));
    if (workflow_in_state(step, "waiting")) {
        puts("\nThe run is waiting for a signal.");
        suggest("workflow signal", name, view_text(step, "name"), "To send it");
    }
}
