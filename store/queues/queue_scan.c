/* queue_scan.c - the cursor of a scan is "0", or its position and its bound: three numbers with hyphens between them. */
#include "store/queues/queue_scan.h"
#include "store/text/glob.h"
#include "store/text/number.h"
#include <stdio.h>

bool queue_scan_begin(struct op_context *cx, const struct job_args *a, enum job_state state,
                      struct job_queue *ret_queue, struct queue_scan *ret)
{
    struct bytes cursor = a->text[ARG_SCAN_CURSOR];
    job_queue_open(cx, a->text[ARG_NAME], ret_queue);
    int64_t numbers[3] = {0, 0,
                          job_state_is_finished(state) ? jobs_after_ms(cx, 0) : ret_queue->fields[QUEUE_SEQUENCE]};
    bool is_valid = true;
    for (size_t i = 0, at = 0, end; cursor.len > 0 && !bytes_is_word(cursor, "0") && is_valid && i < 3;
         i++, at = end + 1) {
        for (end = at; end < cursor.len && cursor.base[end] != '-';)
            end++;
        is_valid = (end == cursor.len) == (i == 2) && number_read_int(cursor.base + at, end - at, &numbers[i]);
    }
    *ret = (struct queue_scan){.state = state, .at = {numbers[0], (uint64_t)numbers[1]}, .until = numbers[2]};
    if (!is_valid)
        op_refuse(cx, REFUSAL_INVALID_CURSOR);
    return is_valid;
}

bool queue_scan_next(struct job_queue *q, struct queue_scan *s, struct job *ret)
{
    work_add(&q->cx->work, WORK_ROW_WALKED);
    s->has_ended = !job_queue_seek(q, s->state, s->at, ret);
    if (!s->has_ended && job_state_is_finished(s->state) && ret->at_ms > s->until && ret->at_ms < JOB_KEPT_FOR_BATCH)
        s->has_ended = !job_queue_seek(q, s->state, (struct job_cursor){JOB_KEPT_FOR_BATCH, 0}, ret);
    if (!s->has_ended)
        s->at = (struct job_cursor){ret->at_ms, ret->sequence + 1};
    return !s->has_ended;
}

void queue_scan_reply_cursor(struct op_context *cx, const struct queue_scan *s)
{
    char text[3 * NUMBER_INT_BYTES_MAX + 3] = "0";
    if (!s->has_ended)
        snprintf(text, sizeof text, "%lld-%llu-%lld", (long long)s->at.at_ms, (unsigned long long)s->at.sequence,
                 (long long)s->until);
    jobs_reply_text(cx, "cursor", bytes_of_text(text));
}

/* ---- Selecting jobs ---- */

/* Never stops a match, because earlier jobs have changed already. The lengths of both texts are bounded. */
static bool charge_match(void *work, uint64_t steps)
{
    work_add(work, steps);
    return true;
}

static bool has_matching_error(struct job_queue *q, const struct job *job, struct bytes pattern)
{
    struct bytes error;
    job_queue_text(q, job, JOB_ERROR, &error);
    return glob_match_metered(pattern, error, &(struct glob_meter){charge_match, &q->cx->work});
}

static bool contains(struct job_queue *q, const struct job *job, struct bytes wanted)
{
    struct bytes text;
    return jobs_text_contains(q->cx, job_name_bytes(&job->id), wanted) ||
           jobs_text_contains(q->cx, job_name_bytes(&job->group), wanted) ||
           jobs_text_contains(q->cx, job_name_bytes(&job->batch), wanted) ||
           (job_queue_text(q, job, JOB_PAYLOAD, &text) && jobs_text_contains(q->cx, text, wanted)) ||
           (job_queue_text(q, job, JOB_ERROR, &text) && jobs_text_contains(q->cx, text, wanted));
}

bool queue_job_is_selected(struct job_queue *q, const struct job *job, const struct job_args *a)
{
    return (!a->has[ARG_MATCH] || has_matching_error(q, job, a->text[ARG_MATCH])) &&
           (!a->has[ARG_SEARCH] || contains(q, job, a->text[ARG_SEARCH]));
}
