/* import_verdicts.h - what an import may do to the jobs and runs of a cluster. Feature level 7.
 *
 * Work only moves forward. An import adds the jobs and runs that the cluster lacks, and never changes one that the
 * cluster has. It does not add one that the cluster may have finished and forgotten. These functions only read. */
#pragma once
#include "store/codec/job_items.h"
#include "store/queues/job_queue.h"

struct import_mode {
    bool replaces; /* Settings and schedules are overwritten, and an edit of a job or run is reported. */
    bool is_dry;   /* The earlier records of the import have not been written. */
};

/* The queue does not exist, or has never had a job. The source's queue then takes its place atomically. */
[[nodiscard]] bool import_queue_is_blank(struct job_queue *q);
/* `q` is the cluster's queue. merges: it was not blank when the import came to it. */
[[nodiscard]] enum item_verdict import_judge_job(struct job_queue *q, const struct job_item *job, bool merges,
                                                 struct import_mode mode);
/* For a queue that stays. */
[[nodiscard]] enum item_verdict import_judge_settings(struct job_queue *q, const struct job_item *head,
                                                      struct import_mode mode);
[[nodiscard]] enum item_verdict import_judge_run(struct op_context *cx, const struct job_item *head,
                                                 struct import_mode mode);
/* VERDICT_DIFFERS or VERDICT_PART. */
[[nodiscard]] enum item_verdict import_judge_step(struct op_context *cx, const struct job_item *step, uint32_t position,
                                                  struct import_mode mode);
