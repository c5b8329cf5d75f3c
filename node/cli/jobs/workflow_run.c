/* workflow_run.c - reads a run, its job and its steps. */
#include "node/cli/jobs/workflow_run.h"
#include <inttypes.h>
#include <string.h>

struct resp_value *workflow_read(const struct ctl_request *r)
{
    struct resp_value *reply = NULL;
    if (client_call(r->ctl->client, false, r->argc, r->argv, r->lens, &reply) != 0)
        return NULL;
    if (reply->type == RESP_ARRAY || view_pairs(reply) > 0)
        return reply;
    resp_value_free(reply);
    return NULL;
}

struct resp_value *workflow_peek(const struct ctl *ctl, const char *name)
{
    return workflow_read(NEW_READ(ctl, "WORKFLOW GET %s BRIEF COUNT 1", name));
}

bool workflow_in_state(const struct resp_value *map, const char *state)
{
    return map != NULL && strcmp(view_text(map, "state"), state) == 0;
}

bool workflow_is_kind(const struct resp_value *step, const char *kind)
{
    return step != NULL && strcmp(view_text(step, "kind"), kind) == 0;
}

bool workflow_has_finished(const struct resp_value *run)
{
    return workflow_in_state(run, "done") || workflow_in_state(run, "failed") || workflow_in_state(run, "canceled");
}

bool workflow_is_ending(const struct resp_value *run)
{
    return run != nullptr && view_field(run, "ending") != nullptr;
}

bool workflow_is_final(const struct resp_value *run)
{
    return workflow_in_state(run, "failed") || workflow_in_state(run, "canceled");
}

bool workflow_needs_code(const struct resp_value *run)
{
    static const char code[] = "STEPMISMATCH ";
    return workflow_in_state(run, "idle") && strncmp(view_text(run, "error"), code, sizeof code - 1) == 0;
}

bool workflow_has_bug(const struct resp_value *run)
{
    return workflow_in_state(run, "stopped") && view_int(run, "bug") != 0;
}

struct resp_value *workflow_read_awaited_lock(const struct ctl *ctl, const struct resp_value *run)
{
    const struct ctl_request *info = NEW_READ(ctl, "LOCK INFO %s", view_text(run, "awaited-lock"));
    return view_field(run, "awaited-lock") != NULL ? workflow_read(info) : NULL;
}

void workflow_print_step_name(FILE *to, const struct resp_value *step)
{
    const struct resp_value *key = view_field(step, "key");
    view_print(to, step, "name");
    if (key == NULL || key->len == 0)
        return;
    fputc('[', to);
    view_print(to, step, "key");
    fputc(']', to);
}

/* ---- What resumes a run ---- */

/* The state is "" if the job does not exist. */
static enum workflow_resumer resumer_of_job(const char *state)
{
    if (strcmp(state, "dead") == 0 || strcmp(state, "canceled") == 0)
        return RESUMER_DEAD_JOB;
    return state[0] == '\0' || strcmp(state, "done") == 0 ? RESUMER_LOST_JOB : RESUMER_WORKER;
}

/* A defined run always names a job, unless the user may not see its queue. */
enum workflow_resumer workflow_known_resumer(const struct resp_value *run)
{
    if (view_field(run, "job") == NULL)
        return view_int(run, "defined") != 0 ? RESUMER_WORKER : RESUMER_PROGRAM;
    return resumer_of_job(view_text(run, "job-state"));
}

enum workflow_resumer workflow_find_resumer(const struct ctl *ctl, const struct resp_value *run)
{
    enum workflow_resumer resumer = workflow_known_resumer(run);
    if (resumer != RESUMER_WORKER || view_field(run, "queue") == NULL)
        return resumer;
    struct resp_value *queue = workflow_read(NEW_READ(ctl, "QUEUE INFO %s", view_text(run, "queue")));
    bool is_paused = queue != NULL && view_int(queue, "paused") != 0;
    resp_value_free(queue);
    return is_paused ? RESUMER_PAUSED : RESUMER_WORKER;
}

void workflow_note_resumer(const struct ctl *ctl, const struct resp_value *run)
{
    if (!workflow_in_state(run, "idle"))
        return;
    const char *name = view_text(run, "name"), *queue = view_text(run, "queue"), *job = view_text(run, "job");
    switch (workflow_find_resumer(ctl, run)) {
    case RESUMER_WORKER:
        break;
    case RESUMER_PAUSED:
        ctl_note("workflow '%s' waits because queue '%s' is paused; use 'holdfast queue resume %s' as a user that may "
                 "change the queue",
                 name, queue, queue);
        break;
    case RESUMER_PROGRAM:
        ctl_note("workflow '%s' resumes when a program starts it again", name);
        break;
    case RESUMER_DEAD_JOB:
        ctl_note("nothing will resume workflow '%s': job '%s' of queue '%s' is dead or canceled; retry that job with "
                 "'holdfast queue retry'",
                 name, job, queue);
        break;
    case RESUMER_LOST_JOB:
        if (view_int(run, "defined") != 0)
            ctl_note("nothing will resume workflow '%s': its job is gone; 'holdfast workflow retry' adds one", name);
        else
            ctl_note("nothing will resume workflow '%s': job '%s' of queue '%s' is done or gone; put a job that starts "
                     "the run, or start its program",
                     name, job, queue);
        break;
    }
}

/* ---- Undo steps ---- */

static void add_if_undo_left(const struct resp_value *step, struct workflow_undos *undos)
{
    if (!workflow_is_kind(step, "undo") || workflow_in_state(step, "done") || workflow_in_state(step, "skipped"))
        return;
    undos->n_left++;
    memmove(undos->next + 1, undos->next, sizeof undos->next - sizeof *undos->next);
    undos->next[0] = (struct workflow_undo){.position = view_int(step, "position")};
    FILE *name = fmemopen(undos->next[0].name, sizeof undos->next[0].name - 1, "w");
    if (name == nullptr)
        return;
    workflow_print_step_name(name, step);
    fclose(name);
}

struct workflow_undos workflow_read_undos(const struct ctl *ctl, const struct resp_value *run)
{
    struct workflow_undos undos = {};
    for (int64_t n_seen = 0, n = 1; n > 0 && n_seen < view_int(run, "step-count"); n_seen += n) {
        struct resp_value *page =
            workflow_read(NEW_READ(ctl, "WORKFLOW GET %s BRIEF FROMSTEP %" PRId64, view_text(run, "name"), n_seen + 1));
        const struct resp_value *steps = page != nullptr ? view_field(page, "steps") : nullptr;
        n = steps != nullptr && steps->type == RESP_ARRAY ? steps->n : 0;
        for (int64_t i = 0; i < n; i++)
            add_if_undo_left(&steps->parts[i], &undos);
        resp_value_free(page);
    }
    return undos;
}
