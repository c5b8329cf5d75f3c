/* workflow_run.c - reads a run, its job and its steps. */
#include "node/cli/jobs/workflow_run.h"
#include <inttypes.h>
#include <string.h>

#define STEPS_NAMED_MAX 6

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

bool workflow_is_strict(const struct resp_value *run)
{
    return run != NULL && view_int(run, "strict") != 0;
}

bool workflow_is_final(const struct resp_value *run)
{
    return workflow_is_strict(run) && workflow_has_finished(run) && !workflow_in_state(run, "done");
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

enum ctl_exit workflow_print_outcome(const struct ctl *ctl, const struct resp_value *run, const char *name)
{
    enum ctl_exit status = job_print_outcome(ctl, run, "workflow", name);
    if (workflow_has_bug(run))
        ctl_say(status,
                "a bug has stopped the run, and it continues with corrected code; see 'holdfast workflow show'");
    return status;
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
        ctl_say(CTL_OK,
                "workflow '%s' waits because queue '%s' is paused; use 'holdfast queue resume' as a user that may "
                "change the queue",
                name, queue);
        break;
    case RESUMER_PROGRAM:
        ctl_say(CTL_OK, "workflow '%s' resumes when a program starts it again", name);
        break;
    case RESUMER_DEAD_JOB:
        ctl_say(CTL_OK,
                "nothing will resume workflow '%s': job '%s' of queue '%s' is dead or canceled; retry that job with "
                "'holdfast queue retry'",
                name, job, queue);
        break;
    case RESUMER_LOST_JOB:
        if (view_int(run, "defined") != 0)
            ctl_say(CTL_OK, "nothing will resume workflow '%s': its job is gone; 'holdfast workflow retry' adds one",
                    name);
        else
            ctl_say(CTL_OK,
                    "nothing will resume workflow '%s': job '%s' of queue '%s' is done or gone; put a job that starts "
                    "the run, or start its program",
                    name, job, queue);
        break;
    }
}

/* ---- The steps ---- */

/* Returns the reply of WORKFLOW GET, or NULL. */
static struct resp_value *read_steps(const struct ctl *ctl, const char *name, int64_t from_step, int64_t count)
{
    return workflow_read(
        NEW_READ(ctl, "WORKFLOW GET %s BRIEF FROMSTEP %" PRId64 " COUNT %" PRId64, name, from_step, count));
}

void workflow_describe_steps(const struct ctl *ctl, const char *name, int64_t first, int64_t last,
                             char ret[STEPS_TEXT_BYTES])
{
    int len = first > last    ? snprintf(ret, STEPS_TEXT_BYTES, "no step")
              : first == last ? snprintf(ret, STEPS_TEXT_BYTES, "step %" PRId64, first)
                              : snprintf(ret, STEPS_TEXT_BYTES, "steps %" PRId64 " to %" PRId64, first, last);
    struct resp_value *page = first <= last ? read_steps(ctl, name, first, STEPS_NAMED_MAX) : NULL;
    const struct resp_value *steps = page != NULL ? view_field(page, "steps") : NULL;
    int64_t n = 0;
    for (; steps != NULL && steps->type == RESP_ARRAY && n < steps->n && n < STEPS_NAMED_MAX && first + n <= last; n++)
        len += snprintf(ret + len, STEPS_TEXT_BYTES - (size_t)len, "%s%.60s", n == 0 ? " (" : ", ",
                        view_text(&steps->parts[n], "name"));
    if (n > 0)
        snprintf(ret + len, STEPS_TEXT_BYTES - (size_t)len, "%s)", first + n <= last ? ", ..." : "");
    resp_value_free(page);
}

static void name_repeated_step(const struct resp_value *step, struct workflow_survey *s)
{
    size_t len = strlen(s->repeated);
    const char *key = view_text(step, "key");
    if (s->n_repeated++ < REPEATED_NAMED_MAX)
        snprintf(s->repeated + len, sizeof s->repeated - len, "%s%" PRId64 " (%.60s%s%.30s%s)", len > 0 ? ", " : "",
                 view_int(step, "position"), view_text(step, "name"), *key ? "[" : "", key, *key ? "]" : "");
}

static void survey_step(const struct resp_value *step, struct workflow_survey *s)
{
    bool has_succeeded = workflow_in_state(step, "done") || workflow_in_state(step, "skipped");
    if (has_succeeded)
        s->last_succeeded = view_int(step, "position");
    const struct resp_value *map = view_field(step, "map");
    if (workflow_in_state(step, "failed") || workflow_in_state(step, "expired") ||
        (workflow_in_state(step, "done") && map != NULL && view_int(map, "done") < view_int(map, "size")))
        s->last_failed = view_int(step, "position");
    bool has_effects = map != NULL ? view_int(map, "done") > 0 : workflow_in_state(step, "done");
    if (has_effects && (workflow_is_kind(step, "step") || workflow_is_kind(step, "map")) &&
        view_int(step, "position") >= s->from_step)
        name_repeated_step(step, s);
    s->n_locks += (workflow_is_kind(step, "lock") && view_int(step, "attempt") > 0) - workflow_is_kind(step, "unlock");
    bool is_uncovered = workflow_is_kind(step, "step") || (workflow_is_kind(step, "map") && !s->awaits_own_map);
    s->has_early_work |= is_uncovered && !s->has_general_undo;
    s->awaits_own_map = workflow_is_kind(step, "undo") && map != NULL;
    if (!workflow_is_kind(step, "undo"))
        return;
    s->has_general_undo |= map == NULL;
    if (s->first_undo == 0)
        s->first_undo = view_int(step, "position");
    if (!has_succeeded)
        s->last_undo_left = view_int(step, "position");
    s->n_undo_left += !has_succeeded;
    s->is_undone |= !workflow_in_state(step, "registered");
}

/* Returns the number of steps that it has read. */
static int64_t survey_page(const struct ctl *ctl, const char *name, int64_t from_step, struct workflow_survey *s)
{
    struct resp_value *page = read_steps(ctl, name, from_step, JOB_CALL_PAGE);
    const struct resp_value *steps = page != NULL ? view_field(page, "steps") : NULL;
    int64_t n = steps != NULL && steps->type == RESP_ARRAY ? steps->n : 0;
    for (int64_t i = 0; i < n; i++)
        survey_step(&steps->parts[i], s);
    resp_value_free(page);
    return n;
}

struct workflow_survey workflow_survey_from(const struct ctl *ctl, const struct resp_value *run, int64_t from_step)
{
    struct workflow_survey s = {.from_step = from_step};
    if (run == NULL)
        return s;
    for (int64_t n_seen = 0, n = 1; n > 0 && n_seen < view_int(run, "step-count"); n_seen += n)
        n = survey_page(ctl, view_text(run, "name"), n_seen + 1, &s);
    s.is_undone = s.is_undone && view_field(run, "ending") == NULL;
    return s;
}

bool workflow_has_passed_failure(const struct resp_value *run, const struct workflow_survey *survey)
{
    const struct resp_value *step = view_field(run, "step");
    return workflow_in_state(run, "failed") && survey->last_failed > 0 &&
           (workflow_in_state(step, "done") || workflow_in_state(step, "skipped"));
}

bool workflow_has_lost_locks(const struct resp_value *run, const struct workflow_survey *survey)
{
    const struct resp_value *locks = view_field(run, "locks");
    return locks != NULL && survey->n_locks > locks->n && !survey->is_undone;
}
