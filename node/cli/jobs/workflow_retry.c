/* workflow_retry.c - `holdfast workflow retry`: lets one stopped run continue, or all of them. */
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/cli/import/record.h"
#include "node/cli/jobs/workflow.h"
#include "node/client/leader_conn.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <string.h>

/* ---- One run ---- */

/* A cluster at feature level 6 would still repeat some runs that have ended, with all their steps. */
static enum ctl_exit refuse_if_final(const struct ctl *ctl, const char *name)
{
    struct resp_value *run = workflow_peek(ctl, name);
    enum ctl_exit status = workflow_is_final(run) ? workflow_refuse_final(ctl, run) : CTL_OK;
    resp_value_free(run);
    return status;
}

static enum ctl_exit retry_one(const struct ctl *ctl, const char *name)
{
    int64_t n = 0;
    enum ctl_exit status = refuse_if_final(ctl, name);
    if (status != CTL_OK)
        return status;
    status = job_call_write(NEW_WRITE(ctl, "WORKFLOW RETRY $1 [POSITION $step]"), &n);
    if (status != CTL_OK && status != CTL_REFUSED)
        return status;
    if (status == CTL_OK && n == 0 && option_given(ctl->options, "step"))
        status = ctl_say(CTL_NO, "workflow '%s' has not stopped at step %s", name, option_text(ctl->options, "step"));
    else if (status == CTL_OK && n == 0)
        status = ctl_say(CTL_NO, "workflow '%s' has nothing to retry", name);
    struct resp_value *run = workflow_peek(ctl, name);
    workflow_note_obstacle(ctl, run);
    resp_value_free(run);
    return status == CTL_OK ? view_changed(ctl, true) : status;
}

/* ---- All stopped runs ---- */

struct bulk {
    struct buf names;
    int64_t n_retried, n_refused;
};

static enum ctl_exit collect_names(const struct ctl *ctl, struct resp_value *runs, int64_t n, void *context)
{
    struct bulk *b = context;
    for (int64_t i = 0; i < n; i++) {
        const struct resp_value *name = view_field(&runs[i], "name");
        if (name == NULL || name->bytes == NULL)
            return ctl_surprised();
        pieces_add(&b->names, bytes_at(name->bytes, name->len));
    }
    return b->names.failed ? ctl_failed(ctl, CLIENT_ENOMEM) : CTL_OK;
}

static bool concerns_one_run(const struct resp_value *error)
{
    return leader_conn_reply_is(error, "REFUSED") || leader_conn_reply_is(error, "NOTFOUND") ||
           leader_conn_reply_is(error, "QUEUEFULL") || leader_conn_reply_is(error, "NOPERM");
}

/* The request has no POSITION, so the cluster refuses to execute an undo step without its lock. */
static enum ctl_exit retry_selected(const struct ctl *ctl, struct bulk *b, struct bytes name)
{
    struct resp_value *reply = nullptr;
    enum ctl_exit status = ctl_request_call(NEW_WRITE(ctl, "WORKFLOW RETRY %.*s", (int)name.len, name.base), &reply);
    if (status == CTL_OK && concerns_one_run(reply)) {
        b->n_refused++;
        ctl_say(CTL_NO, "workflow '%.*s' was not retried: %s", (int)name.len, name.base, reply->bytes);
    } else if (status == CTL_OK && (status = job_call_check(&reply)) == CTL_OK) {
        b->n_retried += reply->n != 0;
        struct resp_value *run =
            workflow_read(NEW_READ(ctl, "WORKFLOW GET %.*s BRIEF COUNT 1", (int)name.len, name.base));
        workflow_note_resumer(ctl, run);
        resp_value_free(run);
    }
    resp_value_free(reply);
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

/* The names are collected first, so a run that stops again at once is retried only once. */
static enum ctl_exit retry_many(const struct ctl *ctl, const char *prefix)
{
    struct bulk b = {};
    struct bytes name;
    int64_t limit = option_number(ctl->options, "limit", INT64_MAX);
    struct ctl_request *list = NEW_READ(ctl, "WORKFLOW LIST STATE stopped [PREFIX %s]", job_call_prefix(prefix));
    enum ctl_exit status = job_call_pages(list, "FROM", collect_names, &b);
    for (size_t at = 0; status == CTL_OK && b.n_retried < limit && pieces_next(&b.names, &at, &name);)
        status = retry_selected(ctl, &b, name);
    buf_release(&b.names);
    if (status == CTL_OK) {
        status = print_counts(ctl, &b);
        bool may_be_misspelled = status == CTL_OK && b.n_retried == 0 && prefix != nullptr && prefix[0] != '\0';
        return may_be_misspelled ? job_call_require_prefix(ctl, prefix) : status;
    }
    return b.n_retried == 0 ? status : ctl_say(status, "runs retried before the error: %" PRId64, b.n_retried);
}

static bool can_be_retried(const char *state)
{
    return strcmp(state, "stopped") == 0;
}

static enum ctl_exit workflow_retry(struct ctl *ctl)
{
    const char *state = option_text(ctl->options, "state"), *name = ctl->argc > 1 ? ctl->argv[1] : NULL;
    if (state == NULL && name == NULL)
        return ctl_say(CTL_USAGE, "give the NAME of a run, or --state; see 'holdfast help workflow retry'");
    if (state == NULL && option_given(ctl->options, "limit"))
        return ctl_say(CTL_USAGE, "--limit needs --state");
    if (state != nullptr && option_given(ctl->options, "step"))
        return ctl_say(CTL_USAGE, "--step is a decision about one run, so it cannot be used with --state");
    operator_sign(ctl->client);
    if (state == NULL) {
        operator_audit(ctl->client, "workflow retry", name);
        return retry_one(ctl, name);
    }
    char selection[JOB_NAME_BYTES_MAX + 32];
    snprintf(selection, sizeof selection, "--state %s %s", state, name != NULL ? name : namespace_prefix());
    operator_audit(ctl->client, "workflow retry", selection);
    return retry_many(ctl, name);
}

// clang-format off
const struct ctl_verb workflow_retry_verb = {
    .name = "retry", .usage = "NAME [--step N]\n--state stopped [PREFIX] [OPTION...]", .args_max = 1,
    .run = workflow_retry,
    .options = OPTIONS(
        {"step", "N", OPTION_INTEGER, 1, WORKFLOW_STEPS_MAX,
         .help = "Retry the run only if it has stopped at step N. If that is an undo step whose lock the run lacks, "
                 "execute the step without the lock."},
        {"state", "STATE", .only_one = "--state or --dead", .is_valid = can_be_retried,
         .expected = "stopped; a failed or canceled run is final, so start a run with a new ID",
         .help = "Select all stopped runs. STATE must be 'stopped'."},
        {"limit", "N", OPTION_INTEGER, 1, QUEUE_JOBS_MAX, .help = "Retry at most N runs (default: all)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Let stopped runs continue",
        .details = "The step at which the run has stopped is executed again. A map repeats only the items that are "
                   "not done. Finished steps are never repeated. A run that has failed or was canceled is final: the "
                   "command then prints how to start a new run.\n" HELP_RESUMING "\n"
                   "With --state, the command retries each stopped run whose name starts with PREFIX. It is not "
                   "atomic. It prints the number of runs that it retried, and reports each refusal on standard error.",
        .examples = "holdfast workflow retry --state stopped deploy:\n"
                    "holdfast workflow retry deploy:v2 || echo $?",
        .exits = "0\tThe run can continue. With --state, no run was refused.\n"
                 "1\tThe run does not exist, or there is nothing to retry. With --state, a run was refused, or "
                 "no name starts with PREFIX.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
