/* queue_copy.h - a queue as items, and back. job_export.c and job_import.c call these. */
#pragma once
#include "store/jobs/job_export.h"
#include "store/jobs/job_import.h"

#define JOB_RESTORED_REASON "the attempt was ended by a restore or recovery, and may have run"

bool queue_export(struct job_export *e, struct bytes name);
bool queue_import_part(struct family *f, struct job_stage *stage, const struct job_item *part);
bool queue_import_commit(struct family *f, const struct job_stage *stage, const struct job_item *head);
