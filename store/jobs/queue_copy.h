/* queue_copy.h - a queue as items, and back. export_all.c and job_import.c call these. */
#pragma once
#include "store/jobs/job_import.h"
#include "store/records/job_export.h"

bool queue_export(struct job_export *e, struct bytes name);
bool queue_import_part(struct op_context *cx, struct job_stage *stage, const struct job_item *part);
bool queue_import_commit(struct op_context *cx, const struct job_stage *stage, const struct job_item *head);
