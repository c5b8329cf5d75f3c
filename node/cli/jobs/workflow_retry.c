/* workflow_retry.c - `holdfast workflow retry`: one run, or all runs in a state. WORKFLOW RETRY returns only a number,
 * so each run is read first to report what the retry discards. */
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/cli/import/record.h"
#include "node/cli/jobs/workflow.h"
#include "node/client/leader_conn.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

/* ---- One run ---- */

/* What a retry is going to do. */
struct plan {
    struct workflow_survey survey;
    int64_t from_step; /* 0: it deletes no step. */
    char kept[STEPS_TEXT_BYTES], repeated[STEPS_TEXT_BYTES];
};

static void make_plan(const struct ctl *ctl, const struct resp_value *run, struct plan *ret)
{
    ret->survey = workflow_survey_from(ctl, run, option_number(ctl->options, "from-step", 1));
    ret->from_step = option_number(ctl->options, "from-step", ret->survey.is_undone ? 1 : 0);
    if (run == NULL || ret->from_step == 0)
        return;
    workflow_describe_steps(ctl, view_text(run, "name"), 1, ret->from_step - 1, ret->kept);
    workflow_describe_steps(ctl, view_text(run, "name"), ret->from_step, view_int(run, "step-count"), ret->repeated);
}

/* The run has the field taken-locks if it has lost a lock that it can acquire again. */
static void note_locks(const struct resp_value *before, const struct plan *plan)
{
    const char *name = view_text(before, "name");
    const struct resp_value *taken = view_field(before, "taken-locks");
    for (int64_t i = 0; taken != NULL && taken->type == RESP_ARRAY && i < taken->n; i++)
        ctl_say(CTL_OK, "another holder has had lock '%s' since workflow '%s' lost it", taken->parts[i].bytes, name);
    if (taken != NULL && taken->n == 0)
        ctl_say(CTL_OK, "no other holder has had a lock of workflow '%s' since the run lost it", name);
    if (plan->from_step == 0 && workflow_has_lost_locks(before, &plan->survey) && (taken == NULL || taken->n > 0))
        ctl_say(CTL_OK,
                "workflow '%s' had lost its lock, and keeps its finished steps; if another holder has changed their "
                "work, retry it with --from-step at the lock's step",
                name);
}

static void note_plan(const struct ctl *ctl, const struct resp_value *before, const struct plan *plan)
{
    const struct workflow_survey *survey = &plan->survey;
    const char *name = view_text(before, "name");
    int64_t from_step = plan->from_step, n_signals = view_int(before, "signal-count");
    if (survey->is_undone && !option_given(ctl->options, "from-step"))
        ctl_say(CTL_OK, "workflow '%s' had been undone, so it starts over from its first step", name);
    if (from_step > 0)
        ctl_say(CTL_OK, "workflow '%s' keeps %s, and repeats %s", name, plan->kept, plan->repeated);
    if (from_step > 1 && survey->last_failed >= from_step && survey->last_succeeded > survey->last_failed)
        ctl_say(CTL_OK,
                "workflow '%s' had continued after the failure of step %" PRId64 "; the kept steps count as done even "
                "if it then reversed their work",
                name, survey->last_failed);
    if (from_step == 0 && workflow_has_passed_failure(before, survey))
        ctl_say(CTL_OK,
                "step %" PRId64 " of workflow '%s' stays failed, because the run continued after it; 'holdfast "
                "workflow show' explains how to repeat it",
                survey->last_failed, name);
    note_locks(before, plan);
    if (from_step > 0 && survey->last_undo_left >= from_step)
        ctl_say(CTL_OK,
                "undo steps of workflow '%s' were discarded without running; they apply again once the run has "
                "registered them",
                name);
    if (from_step > 0 && survey->last_succeeded >= from_step && n_signals > 0)
        ctl_say(CTL_OK, "stored signals dropped from workflow '%s': %" PRId64 "; send them again, with new IDs if any",
                name, n_signals);
    if (from_step > 0 && survey->n_repeated > 0)
        ctl_say(CTL_OK, "workflow '%s' executes these committed steps again: %s%s", name, survey->repeated,
                survey->n_repeated > REPEATED_NAMED_MAX ? ", and later ones" : "");
}

/* `before` is the run, or NULL if it cannot be read. *ret is the reply, which may be an error. */
static enum ctl_exit retry(const struct ctl *ctl, struct bytes name, const struct resp_value *before,
                           struct resp_value **ret)
{
    struct plan plan;
    make_plan(ctl, before, &plan);
    enum ctl_exit status =
        ctl_request_call(NEW_WRITE(ctl, "WORKFLOW RETRY %.*s [FROMSTEP $from-step]", (int)name.len, name.base), ret);
    if (status != CTL_OK || (*ret)->type == RESP_ERROR)
        return status;
    if ((*ret)->type != RESP_INT)
        return ctl_surprised();
    if ((*ret)->n == 0 || before == NULL)
        return CTL_OK;
    if (!workflow_is_strict(before))
        note_plan(ctl, before, &plan);
    struct resp_value *after = workflow_peek(ctl, view_text(before, "name"));
    workflow_note_resumer(ctl, after);
    resp_value_free(after);
    return CTL_OK;
}

static enum ctl_exit retry_one(const struct ctl *ctl, const char *name)
{
    struct resp_value *reply = NULL, *before = workflow_peek(ctl, name);
    enum ctl_exit status = retry(ctl, bytes_of_text(name), before, &reply);
    if (status == CTL_OK)
        status = job_call_check(&reply);
    if (status == CTL_OK)
        status = reply->n != 0 ? view_changed(ctl, true) : ctl_say(CTL_NO, "workflow '%s' has nothing to retry", name);
    if (status == CTL_REFUSED && before != NULL && view_field(before, "ending") != NULL)
        ctl_say(status, "to give up its undo steps, use 'holdfast workflow cancel --force'");
    if (status == CTL_REFUSED && workflow_is_final(before) && view_field(before, "parent") != NULL)
        ctl_say(status, "a retry of its parent '%s' starts such a run", view_text(before, "parent"));
    else if (status == CTL_REFUSED && workflow_is_final(before))
        workflow_print_restart(ctl, name, stderr);
    resp_value_free(reply);
    resp_value_free(before);
    return status;
}

/* ---- All runs in a state ---- */

struct bulk {
    const char *state;
    struct buf roots, children; /* The names of the selected runs. */
    int64_t n_retried, n_refused;
};

static enum ctl_exit collect_names(const struct ctl *ctl, struct resp_value *runs, int64_t n, void *context)
{
    struct bulk *b = context;
    for (int64_t i = 0; i < n; i++) {
        const struct resp_value *name = view_field(&runs[i], "name");
        if (name == NULL || name->bytes == NULL)
            return ctl_surprised();
        pieces_add(view_field(&runs[i], "parent") != NULL ? &b->children : &b->roots, bytes_at(name->bytes, name->len));
    }
    return b->roots.failed || b->children.failed ? ctl_failed(ctl, CLIENT_ENOMEM) : CTL_OK;
}

static bool concerns_one_run(const struct resp_value *error)
{
    return leader_conn_reply_is(error, "REFUSED") || leader_conn_reply_is(error, "NOTFOUND") ||
           leader_conn_reply_is(error, "QUEUEFULL") || leader_conn_reply_is(error, "NOPERM");
}

/* A run that has left the state since the listing is left alone: a second retry would cut a sleep short. */
static enum ctl_exit retry_selected(const struct ctl *ctl, struct bulk *b, struct bytes name)
{
    struct resp_value *before = NULL, *reply = NULL;
    enum ctl_exit status =
        job_call_send(NEW_READ(ctl, "WORKFLOW GET %.*s BRIEF COUNT 1", (int)name.len, name.base), &before);
    if (status == CTL_OK && workflow_in_state(before, b->state))
        status = retry(ctl, name, before, &reply);
    if (status == CTL_OK && reply != NULL && concerns_one_run(reply)) {
        b->n_refused++;
        ctl_say(CTL_NO, "workflow '%s' was not retried: %s", view_text(before, "name"), reply->bytes);
    } else if (status == CTL_OK && reply != NULL && (status = job_call_check(&reply)) == CTL_OK) {
        b->n_retried += reply->n != 0;
    }
    resp_value_free(reply);
    resp_value_free(before);
    return status;
}

static enum ctl_exit retry_each(const struct ctl *ctl, struct bulk *b, const struct buf *names)
{
    struct bytes name;
    enum ctl_exit status = CTL_OK;
    int64_t limit = option_number(ctl->options, "limit", INT64_MAX);
    for (size_t at = 0; status == CTL_OK && b->n_retried < limit && pieces_next(names, &at, &name);)
        status = retry_selected(ctl, b, name);
    return status;
}

static enum ctl_exit print_counts(const struct ctl *ctl, const struct bulk *b)
{
    enum ctl_exit status = CTL_OK;
    if (ctl->options->json)
        status = ctl_print_json(
            json_pack("{s:I, s:I}", "retried", (json_int_t)b->n_retried, "refused", (json_int_t)b->n_refused));
    else
        printf("%" PRId64 "\n", b->n_retried);
    return status == CTL_OK && b->n_refused > 0 ? CTL_NO : status;
}

/* The names are collected first, so a run that fails again at once is retried only once. Child runs come last, because
 * the retry of a parent retries its children. */
static enum ctl_exit retry_many(const struct ctl *ctl, const char *state, const char *prefix)
{
    struct bulk b = {.state = state};
    struct ctl_request *list = NEW_READ(ctl, "WORKFLOW LIST STATE %s [PREFIX %s]", state, job_call_prefix(prefix));
    enum ctl_exit status = job_call_pages(list, "FROM", collect_names, &b);
    if (status == CTL_OK)
        status = retry_each(ctl, &b, &b.roots);
    if (status == CTL_OK)
        status = retry_each(ctl, &b, &b.children);
    buf_release(&b.roots);
    buf_release(&b.children);
    if (status == CTL_OK)
        return print_counts(ctl, &b);
    return b.n_retried == 0 ? status : ctl_say(status, "runs retried before the error: %" PRId64, b.n_retried);
}

static bool can_be_retried(const char *state)
{
    return strcmp(state, "failed") == 0 || strcmp(state, "stopped") == 0 || strcmp(state, "canceled") == 0;
}

static enum ctl_exit workflow_retry(struct ctl *ctl)
{
    const char *state = option_text(ctl->options, "state"), *name = ctl->argc > 1 ? ctl->argv[1] : NULL;
    if (state == NULL && name == NULL)
        return ctl_say(CTL_USAGE, "give the NAME of a run, or --state; see 'holdfast help workflow retry'");
    if (state == NULL && option_given(ctl->options, "limit"))
        return ctl_say(CTL_USAGE, "--limit needs --state");
    operator_sign(ctl->client);
    if (state == NULL) {
        operator_audit(ctl->client, "workflow retry", name);
        return retry_one(ctl, name);
    }
    char selection[JOB_NAME_BYTES_MAX + 32];
    snprintf(selection, sizeof selection, "--state %s %s", state, name != NULL ? name : namespace_prefix());
    operator_audit(ctl->client, "workflow retry", selection);
    return retry_many(ctl, state, name);
}

// clang-format off
const struct ctl_verb workflow_retry_verb = {
    .name = "retry", .usage = "NAME [--from-step N]\n--state STATE [PREFIX] [OPTION...]", .args_max = 1,
    .run = workflow_retry,
    .options = OPTIONS(
        {"from-step", "N", OPTION_INTEGER, 1, INT64_MAX, .expected = "the position of a step, from 1",
         .help = "Not for strict runs. Delete step N and all later steps, so that they are executed again. The steps "
                 "before N count as done, even if a later step has reversed their work. If a deleted step had "
                 "succeeded, stored signals are dropped too."},
        {"state", "STATE", .only_one = "--state or --dead", .is_valid = can_be_retried,
         .expected = "failed, stopped or canceled", .help = "Select the runs that are failed, stopped or canceled."},
        {"limit", "N", OPTION_INTEGER, 1, QUEUE_JOBS_MAX, .help = "Retry at most N runs (default: all)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Let stopped runs continue",
        .details = "The current step is executed again, unless it is done or skipped. A map repeats only the items "
                   "that are not done. A run that is done never runs again. Neither does a strict run that has failed "
                   "or was canceled: the command then prints how to start a new run.\n"
                   "Under the older rules, the command also retries a failed or canceled run. A run that has been "
                   "undone starts over from its first step. For a run in a backoff or a sleep, the rest of the delay "
                   "is skipped, and a wait begins again. The command reports on standard error which committed steps "
                   "it repeats, and whether another holder has had a lock of the run.\n" HELP_RESUMING "\n"
                   "With --state, the command retries each run in that state whose name starts with PREFIX. It is not "
                   "atomic. It prints the number of runs that it retried, and reports each refusal on standard error.",
        .examples = "holdfast workflow retry deploy:v2\n"
                    "holdfast workflow retry --state failed deploy:",
        .exits = "0\tThe run can continue. With --state, no run was refused.\n"
                 "1\tThe run or the step does not exist, or there is nothing to retry. With --state, a run was "
                 "refused.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
