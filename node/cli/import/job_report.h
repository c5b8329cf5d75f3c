/* job_report.h - counts what IMPORTJOBS reports about each record, and reports the records that were left out. */
#pragma once
#include "node/cli/import/loader.h"

/* Call it for each record of a request. `fields` are its pieces. */
void job_report_expect(struct loader_jobs *j, enum item_kind kind, bool is_paused_by_command, const struct buf *fields);
/* Counts the reply to that request. */
[[nodiscard]] bool job_report_read(struct loader *l);
/* For a queue or schedule. False: out of memory, and the loader's job has failed. */
[[nodiscard]] bool job_report_pause(struct loader *l, enum item_kind kind, struct bytes name);

/* After a preview. False: the command is refused. */
[[nodiscard]] bool job_report_foresee_losses(struct loader *l);
/* After the writes, for what the preview could not know. */
void job_report_losses(struct loader *l);
/* Sets the counts to zero, and frees the names. */
void job_report_clear(struct loader_jobs *j);
