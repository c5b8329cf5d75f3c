/* workflow_copy.h - a run of a workflow as items, and back. export_all.c and job_import.c call these. */
#pragma once
#include "store/jobs/job_import.h"
#include "store/records/job_export.h"

bool workflow_export(struct job_export *e, struct bytes name);
bool workflow_import_part(struct op_context *cx, struct job_stage *stage, const struct job_item *part);
bool workflow_import_commit(struct op_context *cx, const struct job_stage *stage, const struct job_item *head);

/* A stored struct map_link as the fields of an item, and the reverse. */
void workflow_export_parent(struct job_export *e, struct bytes link);
struct bytes workflow_import_parent(const struct job_item *item, struct job_key *ret);
