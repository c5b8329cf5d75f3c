/* loader_jobs.h - the loader's state for queues, workflows and schedules, which it writes after all keys. */
#pragma once
#include "node/cli/transfer/draft.h"
#include "store/base/buf.h"
#include "store/codec/job_items.h"
#include <jansson.h>

#define JOB_KINDS "queues, workflows and schedules"

/* The reasons why a record is not written although the cluster may lack it. */
enum job_loss { JOB_LOSS_DIFFERS, JOB_LOSS_MAY_BE_DONE, JOB_LOSS_DELETES_DEAD, JOB_LOSSES };

struct loader_jobs {
    /* In a dry run, these tell what would happen. A head that is written was added or replaced. */
    uint64_t n, n_written, n_replaced;
    uint64_t n_heads_written[ITEM_HEADS], n_jobs_written, n_jobs_kept;
    /* Sets of the names that wait for a resume, or NULL. They outlive the loader: see job_report_clear(). */
    json_t *paused_queues, *paused_schedules;
    struct {
        uint64_t n;
        char example[200];
    } losses[JOB_LOSSES];
    bool has_begun;    /* A request with some of them has been sent. */
    bool is_old_level; /* The cluster is below feature level 7. */

    struct draft spools[ITEM_HEADS];
    uint64_t n_heads[ITEM_HEADS], n_records[ITEM_HEADS];
    /* The head whose parts are being read. It has no fields if there is none. */
    enum item_kind head;
    int n_head_fields;
    bool is_head_paused_by_command;
    bool is_head_kept; /* Only at an old level. */
    int64_t n_parts, n_previewed_parts;
    struct buf head_fields, part_fields; /* Pieces. */
    bool is_previewing;
    struct buf expected; /* Pieces that describe the records of the request (job_report.c). */
};
