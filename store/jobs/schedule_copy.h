/* schedule_copy.h - a schedule or a claim of SCHEDULE DUE as one item, and back. export_all.c and job_import.c call
 * these. */
#pragma once
#include "store/jobs/job_import.h"
#include "store/records/job_export.h"

bool schedule_export(struct job_export *e, struct bytes name);
bool schedule_import(struct op_context *cx, const struct job_stage *unused, const struct job_item *item);
bool period_claim_export(struct job_export *e, struct bytes name);
bool period_claim_import(struct op_context *cx, const struct job_stage *unused, const struct job_item *item);

/* For a schedule that exists, from feature level 7. The second gives it the item's definition and user, and keeps its
 * place among the slots. False: the error has been replied. */
[[nodiscard]] bool schedule_import_differs(struct op_context *cx, const struct job_item *item);
[[nodiscard]] bool schedule_import_definition(struct op_context *cx, const struct job_item *item, bool pauses);
