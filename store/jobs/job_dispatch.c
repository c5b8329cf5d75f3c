/* job_dispatch.c - passes timers, wake-ups and the ends of sessions to the queue, workflow or schedule that they
 * concern. */
#include "store/jobs/job_dispatch.h"
#include "store/context/btree_parts.h"
#include "store/coordination/wakeup.h"
#include "store/jobs/job_import.h"
#include "store/queues/queue_ops.h"
#include "store/queues/queue_sweep.h"
#include "store/records/job_holds.h"
#include "store/schedules/period_claims.h"
#include "store/schedules/schedule.h"
#include "store/schedules/time_corrections.h"
#include "store/versions/retention.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_timer.h"

#define DUE_WORK_MAX (5000 * WORK_A_US) /* After so much, the other timers of an entry are left for the next one. */

static void run_timer(struct op_context *cx, struct bytes key, const struct row *row)
{
    if (key.len == JOB_TRASH_KEY_BYTES) {
        btree_parts_collect(cx, key, row_bytes(row));
        return;
    }
    struct bytes name = bytes_at(key.base + JOB_RECORD_HEAD_BYTES, key.len - JOB_RECORD_HEAD_BYTES);
    enum job_kind kind = (enum job_kind)key.base[JOB_RECORD_HEAD_BYTES - 1];
    const struct caller caller = cx->caller;
    const struct user_name user = job_names_user(cx, kind, name);
    cx->caller.name = user_name_bytes(&user);
    switch (kind) {
    case JOB_KIND_SESSION_KILL:
        session_kill_timer(cx, name);
        break;
    case JOB_KIND_STAGE:
        job_import_timer(cx);
        break;
    case JOB_KIND_QUEUE:
        queue_timer(cx, name);
        break;
    case JOB_KIND_WORKFLOW:
        workflow_timer(cx, name);
        break;
    case JOB_KIND_SCHEDULE_PAYLOAD:
        break;
    case JOB_KIND_SCHEDULE:
        schedule_timer(cx, name);
        break;
    case JOB_KIND_CLAIM:
        period_claim_timer(cx, name);
        break;
    case JOB_KIND_SHARED: /* No other shared record has a timer. */
        if (bytes_equal(name, bytes_of_text(QUEUE_SWEEP_RECORD)))
            queue_sweep_timer(cx);
        else
            job_time_timer(cx);
        break;
    default:
        versions_timer(cx, key);
    }
    cx->caller = caller;
}

/* OP_JOBS_DUE. A module should return after about a thousand items, with its timer still expired. */
static void jobs_op_due(struct op_context *cx, const struct command *c)
{
    uint64_t before = cx->work.done;
    int64_t n = 0;
    for (uint32_t i = 0; i < c->n_args; i++) {
        const struct row *row = jobs_row(cx, c->args[i]);
        if (row != NULL && row_has_expired(cx, row) && cx->work.done - before < DUE_WORK_MAX) {
            run_timer(cx, c->args[i], row);
            row = jobs_row(cx, c->args[i]);
            n++;
        }
        if (row != NULL)
            space_note_expiry(cx, SPACE_JOBS, c->args[i], row->expire_ms);
    }
    outcome_int(cx->out, n);
}

uint64_t jobs_supply(struct op_context *cx, struct bytes encoded)
{
    struct job_topic topic = jobs_topic_decode(encoded);
    switch (topic.kind) {
    case TOPIC_TAKE:
    case TOPIC_TAKE_OR_EMPTY:
    case TOPIC_JOB:
    case TOPIC_BATCH:
        return queue_supply(cx, topic);
    case TOPIC_WORKFLOW_START:
    case TOPIC_WORKFLOW_STEP:
    case TOPIC_WORKFLOW_END:
        return workflow_supply(cx, topic);
    }
    return WAKEUP_EVERYBODY;
}

void job_holds_drop_session(struct op_context *cx, uint64_t session, struct bytes worker)
{
    struct job_hold hold;
    if (rows_total(cx->rows, SPACE_JOBS).count == 0)
        return;
    cx->nesting.lost_worker = worker;
    while (!cx->out->failed && !rows_failed(cx->rows) && job_holds_pop(cx, session, &hold)) {
        if (hold.kind == JOB_KIND_QUEUE)
            queue_worker_lost(cx, job_key_bytes(&hold.name), job_name_bytes(&hold.id));
        else
            workflow_worker_lost(cx, job_key_bytes(&hold.name));
    }
    cx->nesting.lost_worker = (struct bytes){0};
}

const struct op_row jobs_ops[] = {
    {OP_JOBS_DUE, jobs_op_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {0},
};
