/* export_all.c - walks the names of each kind, and lets that kind's module describe them. */
#include "store/jobs/export_all.h"
#include "store/jobs/queue_copy.h"
#include "store/jobs/schedule_copy.h"
#include "store/jobs/workflow_copy.h"
#include <stdcountof.h>

static bool export_kind(struct job_export *e, enum job_kind kind, bool (*one)(struct job_export *e, struct bytes name))
{
    struct job_key name = {0};
    /* A name with a zero byte appended is the least name after it. */
    for (; job_names_seek(e->cx, kind, job_key_bytes(&name), &name); job_key_add_number(&name, 0, 1))
        if (e->wants(e->ctx, job_key_bytes(&name)) && !one(e, job_key_bytes(&name)))
            return false;
    return !rows_failed(e->cx->rows);
}

void job_export_all(struct job_export *e)
{
    static const struct {
        enum job_kind kind;
        bool (*export)(struct job_export *e, struct bytes name);
    } kinds[] = {{JOB_KIND_QUEUE, queue_export},
                 {JOB_KIND_WORKFLOW, workflow_export},
                 {JOB_KIND_SCHEDULE, schedule_export},
                 {JOB_KIND_CLAIM, period_claim_export}};
    for (size_t i = 0; i < countof(kinds); i++)
        if (!export_kind(e, kinds[i].kind, kinds[i].export))
            break;
    outcome_buf_release(&e->texts);
}
