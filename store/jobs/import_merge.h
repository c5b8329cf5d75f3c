/* import_merge.h - IMPORTJOBS from feature level 7: writes each record as import_verdicts.h allows, and pauses the
 * queues that get work. */
#pragma once
#include "store/jobs/import_verdicts.h"
#include "store/jobs/job_import.h"

/* One command. Set the first three members, and zero the rest. */
struct import_merge {
    struct op_context *cx;
    struct import_mode mode;
    bool pauses;

    struct outcome_buf paused; /* The names of the queues with PAUSE_BY_RECOVERY that get work. */
    uint32_t n_paused;
    struct job_key last_paused;
};

/* earlier_parts is that of the record. A dry run does not use the stage. A head that is added takes over the stage's
 * trees, and empties the stage. False: the error has been replied. */
[[nodiscard]] bool import_merge_item(struct import_merge *m, struct job_stage *stage, const struct job_item *item,
                                     int64_t earlier_parts, enum item_verdict *ret);
