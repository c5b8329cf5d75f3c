/* queue_sweep.c - the record exists while the sweep runs. It holds the name at which the next step begins. */
#include "store/queues/queue_sweep.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_ids.h"
#include <assert.h>

#define STEP_QUEUES 200
#define STEP_PAUSE_MS 20
#define PASS_PAUSE_MS 60000

static bool has_many_queues(struct op_context *cx)
{
    return cx->level >= LEVEL_FOURTH && job_names_count(cx, JOB_KIND_QUEUE) > QUEUES_MAX_AT_LEVEL_3;
}

static void continue_at(struct op_context *cx, struct bytes name, int64_t pause_ms)
{
    jobs_put_record(cx, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD), name, jobs_after_ms(cx, pause_ms));
}

void queue_sweep_start(struct op_context *cx)
{
    if (has_many_queues(cx) && jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD)) == NULL)
        continue_at(cx, bytes_of_text(""), STEP_PAUSE_MS);
}

void queue_sweep_timer(struct op_context *cx)
{
    struct job_key name = {0};
    struct job_queue q;
    const struct row *row = jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD));
    assert(row != NULL);
    job_key_add(&name, row_bytes(row));
    for (int n = 0; job_names_seek(cx, JOB_KIND_QUEUE, job_key_bytes(&name), &name); n++) {
        if (n == STEP_QUEUES) {
            continue_at(cx, job_key_bytes(&name), STEP_PAUSE_MS);
            return;
        }
        if (job_queue_open(cx, job_key_bytes(&name), &q) && job_queue_is_unused(&q) &&
            (cx->level < LEVEL_FIFTH || empty_batches_count(&q) == 0)) {
            job_ids_retire(&q);
            job_queue_delete(&q);
        }
        job_key_add_number(&name, 0, 1); /* The least name after it. */
    }
    if (has_many_queues(cx))
        continue_at(cx, bytes_of_text(""), PASS_PAUSE_MS);
    else
        jobs_delete_record(cx, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD));
}
