/* job_export.c - the texts of an item share one buffer, so they get their addresses only when the item is complete. */
#include "store/records/job_export.h"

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

void job_export_pause(struct job_export *e, enum job_pause cause)
{
    job_export_nonzero(e, FIELD_PAUSED, cause != PAUSE_NONE);
    job_export_nonzero(e, FIELD_PAUSED_BY_RECOVERY, cause == PAUSE_BY_RECOVERY);
}

void job_export_time_left(struct job_export *e, enum item_field field, int64_t deadline_ms)
{
    int64_t ms = deadline_ms - (int64_t)e->cx->clock_ms;
    job_export_number(e, field, ms < 0 ? 0 : ms > JOB_MS_MAX ? JOB_MS_MAX : ms);
}

bool job_export_end(struct job_export *e)
{
    struct op_context *cx = e->cx;
    cx->out->failed |= e->texts.failed;
    if (cx->out->failed || rows_failed(cx->rows))
        return false;
    for (size_t i = 0; i < ITEM_FIELDS; i++)
        e->item.text[i].base = e->texts.base + (e->item.text[i].len > 0 ? e->text_at[i] : 0);
    return e->put(e->ctx, &e->item);
}
