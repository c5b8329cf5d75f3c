/* queue_retention.c - a shorter time needs consent even if no job is that old yet, because it may be in a second. */
#include "node/cli/jobs/queue_retention.h"
#include "node/cli/base/operator.h"
#include "node/cli/jobs/job_call.h"
#include "store/base/clock.h"
#include "store/base/minmax.h"
#include <inttypes.h>

struct old_jobs {
    int64_t before_ms, n;
};

static enum ctl_exit count_old(const struct ctl *ctl, struct resp_value *jobs, int64_t n, void *context)
{
    struct old_jobs *old = context;
    (void)ctl;
    for (int64_t i = 0; i < n; i++)
        old->n += view_int(&jobs[i], "finished-at") <= old->before_ms;
    return CTL_OK;
}

/* Prints what happens to the jobs in one state, and sets *deletes if any of them would go sooner. */
static enum ctl_exit describe(const struct ctl *ctl, const struct resp_value *queue, const char *state,
                              struct retention wanted, bool *deletes)
{
    int64_t n = view_int(queue, state), n_surplus = wanted.count >= 0 ? MAX(n - wanted.count, 0) : 0;
    int64_t keep_ms = view_int(queue, strcmp(state, "dead") == 0 ? "keep-dead" : "keep");
    bool is_shorter = wanted.keep_ms >= 0 && wanted.keep_ms < keep_ms;
    if (n == 0 || (!is_shorter && n_surplus == 0))
        return CTL_OK;
    struct old_jobs old = {.before_ms = clock_wall_ms() - wanted.keep_ms};
    enum ctl_exit status = CTL_OK;
    if (is_shorter)
        status = job_call_pages(NEW_READ(ctl, "QUEUE JOBS $1 STATE %s BRIEF", state), "CURSOR", count_old, &old);
    if (status != CTL_OK)
        return status;
    int64_t n_now = MAX(old.n, n_surplus);
    *deletes = true;
    if (!is_shorter || n_now >= n)
        return ctl_note("%s jobs that would be deleted now: %" PRId64 " of %" PRId64, state, n_now, n);
    return ctl_note("%s jobs that would be deleted now: %" PRId64 " of %" PRId64 "; the others %s after they finished",
                    state, n_now, n, duration_text(wanted.keep_ms, false).text);
}

enum ctl_exit queue_retention_confirm(const struct ctl *ctl, struct retention finished, struct retention dead)
{
    struct resp_value *queue = nullptr;
    bool deletes = false;
    if (!operator_asks(ctl->options))
        return CTL_OK;
    enum ctl_exit status = job_call_send(NEW_READ(ctl, "QUEUE INFO $1"), &queue);
    if (status == CTL_OK)
        status = describe(ctl, queue, "done", finished, &deletes);
    if (status == CTL_OK)
        status = describe(ctl, queue, "canceled", finished, &deletes);
    if (status == CTL_OK)
        status = describe(ctl, queue, "dead", dead, &deletes);
    resp_value_free(queue);
    return status == CTL_OK && deletes ? operator_confirm(ctl->options, "Delete these jobs?", false, "changed")
                                       : status;
}
