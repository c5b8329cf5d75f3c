/* import_merge.c - the jobs for a blank queue are staged, and appear atomically. Any other queue gets them one by one,
 * and is paused by the same command that adds the first unfinished job. */
#include "store/jobs/import_merge.h"
#include "store/jobs/queue_copy.h"
#include "store/jobs/schedule_copy.h"
#include "store/jobs/workflow_copy.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow.h"

/* The stage of a queue has its counts in the numbers up to QUEUE_SEQUENCE. */
enum { STAGED_MERGES = QUEUE_SEQUENCE + 1, STAGED_HAS_LAST_JOB };

/* ---- Pauses ---- */

static void report_pause(struct import_merge *m, struct bytes queue)
{
    if (bytes_equal(queue, job_key_bytes(&m->last_paused)))
        return;
    job_key_set(&m->last_paused, queue);
    outcome_bulk(&m->paused, queue.base, queue.len);
    m->n_paused++;
}

/* Creates the queue if need be, because a run would otherwise create it without a pause. */
static bool pause_queue(struct import_merge *m, struct bytes name)
{
    struct job_queue q;
    job_queue_open(m->cx, name, &q);
    if (!m->pauses || q.fields[QUEUE_PAUSED] == PAUSE_BY_COMMAND)
        return true;
    report_pause(m, name);
    if (m->mode.is_dry || q.fields[QUEUE_PAUSED] == PAUSE_BY_RECOVERY)
        return true;
    if (!queue_demand(&q))
        return false;
    q.fields[QUEUE_PAUSED] = PAUSE_BY_RECOVERY;
    job_queue_close(&q);
    return true;
}

/* ---- Queues ---- */

static bool merge_queue_part(struct import_merge *m, struct job_stage *stage, const struct job_item *part,
                             int64_t earlier_parts, enum item_verdict *ret)
{
    struct job_queue q;
    job_queue_open(m->cx, part->text[FIELD_NAME], &q);
    if (earlier_parts == 0 || m->mode.is_dry)
        stage->numbers[STAGED_MERGES] = !import_queue_is_blank(&q);
    bool merges = stage->numbers[STAGED_MERGES] != 0;
    *ret = part->kind == ITEM_JOB ? import_judge_job(&q, part, merges, m->mode) : VERDICT_PART;
    if (part->kind == ITEM_JOB || earlier_parts == 0)
        stage->numbers[STAGED_HAS_LAST_JOB] = part->kind == ITEM_JOB ? *ret == VERDICT_ADDED : !merges;
    bool is_empty_batch = part->kind == ITEM_BATCH && part->has[FIELD_KEEP];
    if (!is_empty_batch && !stage->numbers[STAGED_HAS_LAST_JOB])
        return true;
    bool is_work = part->kind == ITEM_JOB && !job_state_is_finished((enum job_state)part->number[FIELD_STATE]);
    if (merges && is_work && !pause_queue(m, q.name))
        return false;
    return m->mode.is_dry || (merges ? queue_merge_part(m->cx, part) : queue_import_part(m->cx, stage, part));
}

/* `own` is the cluster's blank queue. It keeps an operator's pause, its worker, and settings that may not be replaced. */
static bool add_queue(struct import_merge *m, const struct job_stage *stage, const struct job_item *head,
                      const struct job_queue *own)
{
    struct job_queue q;
    if (!queue_import_commit(m->cx, stage, head))
        return false;
    job_queue_open(m->cx, own->name, &q);
    bool keeps_settings = !m->mode.replaces && job_queue_has_settings(own);
    for (enum queue_field setting = QUEUE_ATTEMPTS; keeps_settings && setting < QUEUE_SETTINGS_END; setting++)
        job_queue_configure(&q, setting, own->fields[setting]);
    q.fields[QUEUE_WORKER] = own->fields[QUEUE_WORKER];
    if (own->fields[QUEUE_PAUSED] != PAUSE_NONE && q.fields[QUEUE_PAUSED] != PAUSE_BY_COMMAND)
        q.fields[QUEUE_PAUSED] = own->fields[QUEUE_PAUSED];
    job_queue_close(&q);
    return true;
}

static bool merge_queue(struct import_merge *m, struct job_stage *stage, const struct job_item *head,
                        int64_t earlier_parts, enum item_verdict *ret)
{
    struct job_queue q;
    job_queue_open(m->cx, head->text[FIELD_NAME], &q);
    bool is_blank = import_queue_is_blank(&q);
    bool is_staged = earlier_parts > 0 && (m->mode.is_dry ? is_blank : !stage->numbers[STAGED_MERGES]);
    if (is_staged && !is_blank) {
        jobs_refuse(m->cx, "REFUSED queue '%.*s' has got its first job during the import; import again with REPLACE",
                    SHOW(q.name));
        return false;
    }
    /* An empty queue with this pause may exist only for a run of the same import. */
    bool is_new =
        is_staged || !q.exists || (earlier_parts == 0 && is_blank && q.fields[QUEUE_PAUSED] == PAUSE_BY_RECOVERY);
    *ret = is_new ? VERDICT_ADDED : import_judge_settings(&q, head, m->mode);
    if (!m->mode.is_dry && *ret == VERDICT_REPLACED)
        queue_merge_settings(&q, head);
    if (!is_new)
        return true;
    if (!m->mode.is_dry && !add_queue(m, stage, head, &q))
        return false;
    *stage = (struct job_stage){};
    return job_item_is_paused_by_command(head) || pause_queue(m, q.name);
}

/* ---- Runs ---- */

/* A map puts its items by itself, also into a queue that the import does not bring. */
static bool merge_run_part(struct import_merge *m, struct job_stage *stage, const struct job_item *part,
                           int64_t earlier_parts, enum item_verdict *ret)
{
    bool is_step = part->kind == ITEM_STEP;
    uint32_t position = earlier_parts < WORKFLOW_STEPS_MAX ? (uint32_t)earlier_parts + 1 : 0;
    *ret = is_step && m->mode.is_dry ? import_judge_step(m->cx, part, position, m->mode) : VERDICT_PART;
    if (jobs_record(m->cx, JOB_KIND_WORKFLOW, part->text[FIELD_NAME]) == nullptr && is_step &&
        part->number[FIELD_STATE] == STEP_MAPPING && !pause_queue(m, part->text[FIELD_QUEUE]))
        return false;
    return m->mode.is_dry || workflow_import_part(m->cx, stage, part);
}

static bool merge_run(struct import_merge *m, struct job_stage *stage, const struct job_item *head,
                      enum item_verdict *ret)
{
    *ret = import_judge_run(m->cx, head, m->mode);
    if (*ret != VERDICT_ADDED)
        return true;
    bool needs_queue = head->number[FIELD_DEFINED] && head->has[FIELD_QUEUE] &&
                       !workflow_state_is_finished((enum workflow_state)head->number[FIELD_STATE]);
    if ((needs_queue && !pause_queue(m, head->text[FIELD_QUEUE])) ||
        (!m->mode.is_dry && !workflow_import_commit(m->cx, stage, head)))
        return false;
    *stage = (struct job_stage){};
    return true;
}

/* ---- Schedules ---- */

static bool merge_schedule(struct import_merge *m, const struct job_item *item, enum item_verdict *ret)
{
    if (jobs_record(m->cx, JOB_KIND_SCHEDULE, item->text[FIELD_NAME]) != nullptr) {
        *ret = m->mode.replaces && schedule_import_differs(m->cx, item) ? VERDICT_REPLACED : VERDICT_KEPT;
        return *ret == VERDICT_KEPT || m->mode.is_dry || schedule_import_definition(m->cx, item, m->pauses);
    }
    struct job_item paused = *item;
    if (m->pauses && !job_item_is_paused_by_command(item))
        paused.number[FIELD_PAUSED] = paused.number[FIELD_PAUSED_BY_RECOVERY] = true;
    *ret = VERDICT_ADDED;
    return m->mode.is_dry || schedule_import(m->cx, nullptr, &paused);
}

static bool merge_claim(struct import_merge *m, const struct job_item *item, enum item_verdict *ret)
{
    bool exists = jobs_record(m->cx, JOB_KIND_CLAIM, item->text[FIELD_NAME]) != nullptr;
    *ret = !exists ? VERDICT_ADDED : m->mode.replaces ? VERDICT_REPLACED : VERDICT_KEPT;
    return *ret == VERDICT_KEPT || m->mode.is_dry || period_claim_import(m->cx, nullptr, item);
}

bool import_merge_item(struct import_merge *m, struct job_stage *stage, const struct job_item *item,
                       int64_t earlier_parts, enum item_verdict *ret)
{
    switch (item->kind) {
    case ITEM_QUEUE:
        return merge_queue(m, stage, item, earlier_parts, ret);
    case ITEM_WORKFLOW:
        return merge_run(m, stage, item, ret);
    case ITEM_SCHEDULE:
        return merge_schedule(m, item, ret);
    case ITEM_DUE:
        return merge_claim(m, item, ret);
    default:
        return job_item_head(item->kind) == ITEM_QUEUE ? merge_queue_part(m, stage, item, earlier_parts, ret)
                                                       : merge_run_part(m, stage, item, earlier_parts, ret);
    }
}
