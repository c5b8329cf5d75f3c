/* job_export.c - walks the names of each kind, and lets that kind's module describe them. */
#include "store/jobs/job_export.h"
#include "store/jobs/queue_copy.h"
#include "store/jobs/schedule_copy.h"
#include "store/jobs/workflow_copy.h"

void job_export_begin(struct job_export *e, enum item_kind kind, struct bytes name)
{
    e->item = (struct job_item){.kind = kind};
    e->texts.len = 0;
    job_export_text(e, FIELD_NAME, name);
}

void job_export_number(struct job_export *e, enum item_field field, int64_t n)
{
    e->item.has[field] = true;
    e->item.number[field] = n;
}

void job_export_text(struct job_export *e, enum item_field field, struct bytes text)
{
    e->item.has[field] = true;
    e->item.text[field].len = text.len;
    e->text_at[field] = e->texts.len;
    if (text.len > 0)
        outcome_append(&e->texts, text.base, text.len);
}

void job_export_nonzero(struct job_export *e, enum item_field field, int64_t n)
{
    if (n != 0)
        job_export_number(e, field, n);
}

void job_export_nonempty(struct job_export *e, enum item_field field, struct bytes text)
{
    if (text.len > 0)
        job_export_text(e, field, text);
}

void job_export_time_left(struct job_export *e, enum item_field field, int64_t deadline_ms)
{
    int64_t ms = deadline_ms - (int64_t)e->f->clock_ms;
    job_export_number(e, field, ms < 0 ? 0 : ms > JOB_MS_MAX ? JOB_MS_MAX : ms);
}

bool job_export_end(struct job_export *e)
{
    struct family *f = e->f;
    f->out->failed |= e->texts.failed;
    if (f->out->failed || rows_failed(f->rows))
        return false;
    for (size_t i = 0; i < ITEM_FIELDS; i++)
        e->item.text[i].base = e->texts.base + (e->item.text[i].len > 0 ? e->text_at[i] : 0);
    return e->put(e->ctx, &e->item);
}

static bool export_kind(struct job_export *e, enum job_kind kind, bool (*one)(struct job_export *e, struct bytes name))
{
    struct job_key name = {0};
    /* A name with a zero byte appended is the least name after it. */
    for (; job_names_seek(e->f, kind, job_key_bytes(&name), &name); job_key_add_number(&name, 0, 1))
        if (e->wants(e->ctx, job_key_bytes(&name)) && !one(e, job_key_bytes(&name)))
            return false;
    return !rows_failed(e->f->rows);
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
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (!export_kind(e, kinds[i].kind, kinds[i].export))
            break;
    outcome_buf_release(&e->texts);
}
