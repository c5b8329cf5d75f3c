/* job_report.c - `expected` has three pieces for each record: a struct expectation, and the values of its first two
 * fields. Those are the name of its head and, for a job or step, its own name. */
#include "node/cli/import/job_report.h"
#include <inttypes.h>

struct expectation {
    uint8_t kind;
    bool is_paused_by_command;
};

static const struct {
    enum item_verdict verdict;
    const char *code, *what, *remedy;
} losses[JOB_LOSSES] = {
    [JOB_LOSS_DIFFERS] = {VERDICT_DIFFERS, "jobs_differ", "jobs, runs and steps that differ from the cluster's",
                          "--replace never changes a job or run; to get the source's, delete the queue or run first"},
    [JOB_LOSS_MAY_BE_DONE] = {VERDICT_MAY_BE_DONE, "jobs_may_be_done",
                              "jobs and runs that the cluster may have finished and deleted since",
                              "They would run twice; to add them all the same, delete the queue first"},
    [JOB_LOSS_DELETES_DEAD] = {VERDICT_DELETES_DEAD, "settings_delete_dead_jobs",
                               "queues whose settings would delete dead jobs",
                               "To get those settings, retry or remove the dead jobs first"},
};

void job_report_expect(struct loader_jobs *j, enum item_kind kind, bool is_paused_by_command, const struct buf *fields)
{
    const struct expectation e = {(uint8_t)kind, is_paused_by_command};
    struct bytes field, value;
    size_t at = 0;
    pieces_add(&j->expected, bytes_at(&e, sizeof e));
    for (int i = 0; i < 2; i++) {
        bool exists = pieces_next(fields, &at, &field) && pieces_next(fields, &at, &value);
        pieces_add(&j->expected, exists ? value : bytes_of_text(""));
    }
}

bool job_report_pause(struct loader *l, enum item_kind kind, struct bytes name)
{
    json_t **names = kind == ITEM_QUEUE ? &l->jobs.paused_queues : &l->jobs.paused_schedules;
    if (*names == nullptr)
        *names = json_object();
    return json_object_setn_new_nocheck(*names, (const char *)name.base, name.len, json_true()) == 0 ||
           job_fail(l->job, JOB_OUTPUT, "out of memory");
}

static void count_loss(struct loader_jobs *j, enum job_loss loss, enum item_kind kind, struct bytes name,
                       struct bytes id)
{
    char *example = j->losses[loss].example;
    size_t size = sizeof j->losses[loss].example;
    if (j->losses[loss].n++ > 0)
        return;
    if (kind < ITEM_HEADS)
        snprintf(example, size, "the %s '%.*s'", job_item_kind_name(kind), RECORD_SHOWN(name));
    else
        snprintf(example, size, "the %s '%.*s' of '%.*s'", job_item_kind_name(kind), RECORD_SHOWN(id),
                 RECORD_SHOWN(name));
}

static bool count_next(struct loader *l, enum item_verdict verdict, size_t *at)
{
    struct loader_jobs *j = &l->jobs;
    struct expectation e;
    struct bytes head, name, id;
    if (!pieces_next(&j->expected, at, &head) || !pieces_next(&j->expected, at, &name) ||
        !pieces_next(&j->expected, at, &id))
        return job_fail(l->job, JOB_UNKNOWN, "%s: unexpected reply to IMPORTJOBS", client_node(l->client));
    memcpy(&e, head.base, sizeof e);
    for (enum job_loss loss = 0; loss < JOB_LOSSES; loss++)
        if (losses[loss].verdict == verdict)
            count_loss(j, loss, e.kind, name, id);
    if (e.kind == ITEM_JOB) {
        j->n_jobs_written += verdict == VERDICT_ADDED;
        j->n_jobs_kept += verdict == VERDICT_KEPT;
    } else if (e.kind < ITEM_HEADS && (verdict == VERDICT_ADDED || verdict == VERDICT_REPLACED)) {
        j->n_written++;
        j->n_heads_written[e.kind]++;
        j->n_replaced += verdict == VERDICT_REPLACED;
    }
    bool is_paused = e.kind == ITEM_SCHEDULE &&
                     (verdict == VERDICT_REPLACED || (verdict == VERDICT_ADDED && !e.is_paused_by_command));
    return !is_paused || job_report_pause(l, ITEM_SCHEDULE, name);
}

bool job_report_read(struct loader *l)
{
    const struct resp_value *reply = l->reply;
    if (l->jobs.expected.failed)
        return job_fail(l->job, JOB_OUTPUT, "out of memory");
    if (reply->type != RESP_ARRAY || reply->n != 2 || reply->parts[0].type != RESP_BULK ||
        reply->parts[1].type != RESP_ARRAY)
        return job_fail(l->job, JOB_UNKNOWN, "%s: unexpected reply to IMPORTJOBS", client_node(l->client));
    const struct resp_value *verdicts = &reply->parts[0], *queues = &reply->parts[1];
    bool ok = true;
    for (size_t i = 0, at = 0; ok && i < verdicts->len; i++)
        ok = count_next(l, (enum item_verdict)verdicts->bytes[i], &at);
    for (int64_t i = 0; ok && i < queues->n; i++)
        ok = job_report_pause(l, ITEM_QUEUE, bytes_at(queues->parts[i].bytes, queues->parts[i].len));
    l->jobs.expected.len = 0;
    return ok;
}

bool job_report_foresee_losses(struct loader *l)
{
    for (enum job_loss loss = 0; loss < JOB_LOSSES; loss++)
        if (l->jobs.losses[loss].n > 0 &&
            !sink_foresee_loss(l->sink, JOB_REFUSED, "skip", losses[loss].code,
                               "%s: %" PRIu64 ", such as %s. %s. Otherwise they are left out", losses[loss].what,
                               l->jobs.losses[loss].n, l->jobs.losses[loss].example, losses[loss].remedy))
            return false;
    return true;
}

void job_report_losses(struct loader *l)
{
    for (enum job_loss loss = 0; loss < JOB_LOSSES && !l->sink->skips; loss++)
        if (l->jobs.losses[loss].n > 0)
            sink_report_loss(l->sink, JOB_REFUSED, losses[loss].code, "left out %s: %" PRIu64 ", such as %s",
                             losses[loss].what, l->jobs.losses[loss].n, l->jobs.losses[loss].example);
}

void job_report_clear(struct loader_jobs *j)
{
    j->n_written = j->n_replaced = j->n_jobs_written = j->n_jobs_kept = 0;
    memset(j->n_heads_written, 0, sizeof j->n_heads_written);
    memset(j->losses, 0, sizeof j->losses);
    json_decref(j->paused_queues);
    json_decref(j->paused_schedules);
    j->paused_queues = j->paused_schedules = nullptr;
}
