#include "node/cli/import/loader_old_jobs.h"
#include "node/cli/import/job_report.h"

#define NEEDS_LEVEL "That needs feature level 7: finish the upgrade of the cluster"

/* Only --replace must know. Without it, a user who may not read the name goes on as if it were free. */
static bool find(struct loader *l, enum item_kind kind, struct bytes name, bool *ret)
{
    const char *const argv[] = {job_item_kind_name(kind), kind == ITEM_QUEUE ? "INFO" : "GET", (const char *)name.base,
                                "BRIEF"};
    const size_t lens[] = {strlen(argv[0]), strlen(argv[1]), name.len, strlen(argv[3])};
    struct resp_value *reply = nullptr;
    int rc = client_call(l->client, false, kind == ITEM_QUEUE ? 3 : 4, argv, lens, &reply);
    bool is_refused = rc == CLIENT_EDENIED || (rc == 0 && reply->type == RESP_ERROR);
    bool ok = is_refused ? !l->replaces : rc == 0;
    *ret = rc == 0 && reply->type == RESP_ARRAY;
    if (!ok)
        job_fail(l->job, is_refused ? JOB_REFUSED : JOB_UNAVAILABLE, "%s",
                 rc == 0 ? reply->bytes : client_message(l->client));
    resp_value_free(reply);
    return ok;
}

/* The schedule will belong to the cluster, so it must not be resumed with the others if its user has lost access. */
static bool pause_head(struct loader *l, struct job_item *head)
{
    bool is_stopped = head->number[FIELD_USER_STATE] != 0;
    bool may_resume = !is_stopped && !job_item_is_paused_by_command(head);
    head->has[FIELD_PAUSED_BY_RECOVERY] = head->has[FIELD_USER] = head->has[FIELD_USER_STATE] = false;
    head->has[FIELD_PAUSED] = true;
    head->number[FIELD_PAUSED] = true;
    return l->jobs.is_head_kept || !may_resume || job_report_pause(l, head->kind, head->text[FIELD_NAME]);
}

bool loader_old_jobs_take_head(struct loader *l, struct job_item *head)
{
    struct loader_jobs *j = &l->jobs;
    struct bytes name = head->text[FIELD_NAME];
    bool has_pause = head->kind == ITEM_QUEUE || head->kind == ITEM_SCHEDULE;
    j->is_head_kept = false;
    if ((has_pause || (head->kind == ITEM_WORKFLOW && (l->is_dry || l->replaces))) &&
        !find(l, head->kind, name, &j->is_head_kept))
        return false;
    if (j->is_head_kept && l->replaces)
        return job_fail(l->job, JOB_REFUSED,
                        "the cluster has the %s '%.*s', and --replace must not take its work back. " NEEDS_LEVEL
                        ", or delete that %s, or select only keys with --database",
                        job_item_kind_name(head->kind), RECORD_SHOWN(name), job_item_kind_name(head->kind));
    j->n_written += l->is_dry && !j->is_head_kept;
    j->n_heads_written[head->kind] += l->is_dry && !j->is_head_kept;
    return !has_pause || pause_head(l, head);
}

/* A map would put its items into the cluster's queue at once. */
static bool check_map(struct loader *l, const struct job_item *step)
{
    bool has_run, has_queue;
    if (!find(l, ITEM_WORKFLOW, step->text[FIELD_NAME], &has_run) ||
        !find(l, ITEM_QUEUE, step->text[FIELD_QUEUE], &has_queue))
        return false;
    return has_run || !has_queue ||
           job_fail(
               l->job, JOB_REFUSED,
               "the run '%.*s' puts jobs into the cluster's queue '%.*s', which must be paused with it. " NEEDS_LEVEL,
               RECORD_SHOWN(step->text[FIELD_NAME]), RECORD_SHOWN(step->text[FIELD_QUEUE]));
}

static bool is_mapping(const struct job_item *part)
{
    if (part->kind != ITEM_STEP)
        return false;
    const struct field_row *state = job_item_find_field(ITEM_STEP, bytes_of_text("state"));
    return strcmp(state->choices[part->number[FIELD_STATE]], "mapping") == 0;
}

bool loader_old_jobs_take_part(struct loader *l, const struct job_item *part)
{
    l->jobs.n_jobs_written += part->kind == ITEM_JOB && !l->jobs.is_head_kept;
    return !is_mapping(part) || check_map(l, part);
}
