/* job_import.h - IMPORTJOBS, which recreates queues, workflows and schedules from items (job_items.h).
 *
 * The parts of a queue or a workflow may need many commands. They are staged in trees that have no name and no timer.
 * The head comes last and gives them their name, so each queue or workflow appears atomically. */
#pragma once
#include "store/codec/job_items.h"
#include "store/queues/job_queue.h"

#define IMPORT_STAGED_MS 600000 /* Staged parts are discarded if no command continues them for so long. */

struct job_stage {
    enum item_kind head;
    int64_t n_parts;    /* 0: nothing is staged, and there are no trees. */
    uint64_t name_hash; /* Two imports that run at once must not continue each other's parts. */
    int64_t numbers[QUEUE_FIELDS_AT_LEVEL_3];
    uint8_t refs[QUEUE_TREES][JOB_TREE_REF_BYTES];
};

void job_import_load_stage(struct op_context *cx, struct job_stage *ret);
void job_import_timer(struct op_context *cx);
