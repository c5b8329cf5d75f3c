/* job_ids.c - a shared record marks a cluster that has reclaimed or replaced a queue. A restore needs no mark, because
 * it raises the revision to REVISION_LEAP or more. That also covers backups of levels without jobs. */
#include "store/queues/job_ids.h"
#include "store/codec/revision.h"
#include "store/text/number.h"

#define RECORD bytes_of_text(JOB_IDS_RECORD)
#define AUTO_ID_MAX (1ll << 53) /* No queue counts that far by itself. */

static bool uses_revision(struct op_context *cx)
{
    return cx->level >= LEVEL_FOURTH &&
           (*cx->revision >= REVISION_LEAP || jobs_record(cx, JOB_KIND_SHARED, RECORD) != NULL);
}

/* Both counters grow with each job, so their maximum does too. */
void job_ids_generate(struct job_queue *q, struct job *job)
{
    uint64_t n = job->sequence;
    if (uses_revision(q->cx) && ++*q->cx->revision > n)
        n = *q->cx->revision;
    job_name_set(&job->id, bytes_of_text(JOB_AUTO_ID_PREFIX));
    job->id.len += (uint8_t)number_write_int((char *)job->id.base + job->id.len, (int64_t)n);
}

/* The number in a generated ID that the queue could still generate, or else 0. */
static int64_t future_number(struct job_queue *q, struct bytes id)
{
    size_t len = strlen(JOB_AUTO_ID_PREFIX);
    int64_t n;
    if (!bytes_begin(id, JOB_AUTO_ID_PREFIX) || !number_read_int(id.base + len, id.len - len, &n) || n > AUTO_ID_MAX)
        return 0;
    return n > q->fields[QUEUE_SEQUENCE] && !(uses_revision(q->cx) && (uint64_t)n <= *q->cx->revision) ? n : 0;
}

static void continue_after(struct op_context *cx, int64_t n)
{
    if ((uint64_t)n > *cx->revision && n <= STAGED_REVISION_MAX)
        *cx->revision = (uint64_t)n;
    if (!uses_revision(cx))
        jobs_put_record(cx, JOB_KIND_SHARED, RECORD, bytes_of_text("1"), ROW_NO_EXPIRY);
}

void job_ids_reserve(struct job_queue *q, struct bytes id)
{
    int64_t n = future_number(q, id);
    if (n > 0)
        q->fields[QUEUE_SEQUENCE] = n - 1;
}

void job_ids_pass(struct job_queue *q, struct bytes id)
{
    int64_t n = future_number(q, id);
    if (n > q->fields[QUEUE_SEQUENCE] + 1)
        continue_after(q->cx, n);
}

void job_ids_retire(struct job_queue *q)
{
    if (q->cx->level >= LEVEL_FOURTH && q->fields[QUEUE_SEQUENCE] != 0)
        continue_after(q->cx, q->fields[QUEUE_SEQUENCE]);
}
