/* queue_copy.h - a queue as items, and back. export_all.c and job_import.c call these. */
#pragma once
#include "store/jobs/job_import.h"
#include "store/records/job_export.h"

bool queue_export(struct job_export *e, struct bytes name);
bool queue_import_part(struct op_context *cx, struct job_stage *stage, const struct job_item *part);
bool queue_import_commit(struct op_context *cx, const struct job_stage *stage, const struct job_item *head);

/* For a queue that stays, from feature level 7. */
void queue_import_describe_job(struct op_context *cx, const struct job_item *item, struct job *ret);
[[nodiscard]] int64_t queue_import_setting(const struct job_item *head, enum queue_field setting);
/* Adds the part to the cluster's queue. False: the error has been replied. */
[[nodiscard]] bool queue_merge_part(struct op_context *cx, const struct job_item *part);
/* Closes the queue. */
void queue_merge_settings(struct job_queue *q, const struct job_item *head);
