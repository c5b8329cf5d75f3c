/* job_export.h - builds the items (job_items.h) that describe queues, workflows and schedules in an export. */
#pragma once
#include "store/codec/job_items.h"
#include "store/records/jobs.h"

struct job_export {
    struct op_context *cx;
    void *ctx;
    bool (*wants)(void *ctx, struct bytes name);
    /* A head comes before its parts. The item is borrowed for the call. False ends the export. */
    bool (*put)(void *ctx, const struct job_item *item);

    /* The item that is being built. Its texts are copied, because reading one invalidates the one before. */
    struct job_item item;
    struct outcome_buf texts;
    size_t text_at[ITEM_FIELDS];
};

void job_export_begin(struct job_export *e, enum item_kind kind, struct bytes name);
void job_export_number(struct job_export *e, enum item_field field, int64_t n);
void job_export_text(struct job_export *e, enum item_field field, struct bytes text);
/* These leave out a field that is 0 or empty. */
void job_export_nonzero(struct job_export *e, enum item_field field, int64_t n);
void job_export_nonempty(struct job_export *e, enum item_field field, struct bytes text);
void job_export_pause(struct job_export *e, enum job_pause cause);
/* The time until a deadline on the replicated clock; 0 if it has passed. */
void job_export_time_left(struct job_export *e, enum item_field field, int64_t deadline_ms);
/* Returns whether to go on. Invalidates borrowed rows. */
bool job_export_end(struct job_export *e);
