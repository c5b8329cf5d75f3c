/* queue_sweep.c - the record exists while the sweep runs. It holds the name at which the next step begins. */
#include "store/queues/queue_sweep.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_ids.h"
#include <assert.h>

#define STEP_QUEUES 200
#define STEP_PAUSE_MS 20
#define PASS_PAUSE_MS 60000

static bool has_many_queues(struct family *f)
{
    return f->level >= LEVEL_FOURTH && job_names_count(f, JOB_KIND_QUEUE) > QUEUES_MAX_AT_LEVEL_3;
}

static void continue_at(struct family *f, struct bytes name, int64_t pause_ms)
{
    jobs_put_record(f, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD), name, jobs_after_ms(f, pause_ms));
}

void queue_sweep_start(struct family *f)
{
    if (has_many_queues(f) && jobs_record(f, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD)) == NULL)
        continue_at(f, bytes_of_text(""), STEP_PAUSE_MS);
}

void queue_sweep_timer(struct family *f)
{
    struct job_key name = {0};
    struct job_queue q;
    const struct row *row = jobs_record(f, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD));
    assert(row != NULL);
    job_key_add(&name, family_value(row));
    for (int n = 0; job_names_seek(f, JOB_KIND_QUEUE, job_key_bytes(&name), &name); n++) {
        if (n == STEP_QUEUES) {
            continue_at(f, job_key_bytes(&name), STEP_PAUSE_MS);
            return;
        }
        if (job_queue_open(f, job_key_bytes(&name), &q) && job_queue_is_unused(&q) &&
            (f->level < LEVEL_FIFTH || empty_batches_count(&q) == 0)) {
            job_ids_retire(&q);
            job_queue_delete(&q);
        }
        job_key_add_number(&name, 0, 1); /* The least name after it. */
    }
    if (has_many_queues(f))
        continue_at(f, bytes_of_text(""), PASS_PAUSE_MS);
    else
        jobs_delete_record(f, JOB_KIND_SHARED, bytes_of_text(QUEUE_SWEEP_RECORD));
}
