/* attempt_history.c - an attempt is u8 outcome, u32 number, two times of 6 bytes, three u16 lengths, and the worker,
 * the error and the trace. Numbers are big-endian. The oldest attempt comes first. */
#include "store/records/attempt_history.h"
#include "store/coordination/session.h"
#include "store/records/job_tree.h"
#include <stdcountof.h>

#define TIME_BYTES 6
#define HEAD_BYTES (5 + 2 * TIME_BYTES + 6)
#define ATTEMPT_BYTES_MAX (HEAD_BYTES + SESSION_NAME_BYTES_MAX + HISTORY_ERROR_BYTES_MAX + JOBS_ERROR_BYTES_MAX)

bool attempt_history_next(struct bytes *history, struct past_attempt *ret)
{
    struct bytes *const texts[] = {&ret->worker, &ret->error, &ret->trace};
    if (history->len == 0)
        return false;
    const uint8_t *at = history->base, *text = at + HEAD_BYTES;
    ret->outcome = (enum attempt_outcome)job_key_take_number(&at, 1);
    ret->number = (uint32_t)job_key_take_number(&at, 4);
    ret->started_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->ended_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    for (size_t i = 0; i < countof(texts); i++) {
        *texts[i] = bytes_at(text, job_key_take_number(&at, 2));
        text += texts[i]->len;
    }
    *history = bytes_at(text, history->len - (size_t)(text - history->base));
    return true;
}

static uint32_t count(struct bytes history)
{
    struct past_attempt attempt;
    uint32_t n = 0;
    while (attempt_history_next(&history, &attempt))
        n++;
    return n;
}

static size_t encode(const struct past_attempt *attempt, uint8_t *to)
{
    const struct bytes texts[] = {jobs_truncate(attempt->worker, SESSION_NAME_BYTES_MAX),
                                  jobs_truncate(attempt->error, HISTORY_ERROR_BYTES_MAX),
                                  jobs_truncate_reason(attempt->trace)};
    struct job_key head;
    size_t len = HEAD_BYTES;
    job_key_begin(&head, (uint8_t)attempt->outcome);
    job_key_add_number(&head, attempt->number, 4);
    job_key_add_number(&head, (uint64_t)attempt->started_ms, TIME_BYTES);
    job_key_add_number(&head, (uint64_t)attempt->ended_ms, TIME_BYTES);
    for (size_t i = 0; i < countof(texts); i++) {
        job_key_add_number(&head, texts[i].len, 2);
        if (texts[i].len > 0)
            memcpy(to + len, texts[i].base, texts[i].len);
        len += texts[i].len;
    }
    memcpy(to, head.base, HEAD_BYTES);
    return len;
}

struct bytes attempt_history_add(struct op_context *cx, struct bytes history, const struct past_attempt *attempt)
{
    struct past_attempt old;
    size_t len = 0;
    uint8_t *to = op_scratch(cx, SCRATCH_JOB_TEXT, history.len + ATTEMPT_BYTES_MAX);
    if (to == NULL)
        return bytes_of_text("");
    for (uint32_t n_newer = count(history); attempt_history_next(&history, &old); n_newer--) {
        old.trace.len = n_newer < HISTORY_TRACES_MAX ? old.trace.len : 0;
        len += n_newer < HISTORY_ATTEMPTS_MAX ? encode(&old, to + len) : 0;
    }
    return bytes_at(to, len + encode(attempt, to + len));
}

void attempt_history_reply(struct op_context *cx, struct bytes history)
{
    static const char *const outcomes[] = {"failed", "timeout", "lost"};
    struct past_attempt attempt;
    work_add(&cx->work, history.len / WORK_BYTES_A_UNIT);
    jobs_reply_name(cx, "history");
    outcome_array(cx->out, count(history));
    while (attempt_history_next(&history, &attempt)) {
        outcome_map(cx->out, 7);
        jobs_reply_int(cx, "attempt", attempt.number);
        jobs_reply_text(cx, "outcome", bytes_of_text(outcomes[attempt.outcome]));
        jobs_reply_text_or_nil(cx, "worker", attempt.worker);
        jobs_reply_int_or_nil(cx, "started-at", attempt.started_ms);
        jobs_reply_int_or_nil(cx, "ended-at", attempt.ended_ms);
        jobs_reply_text(cx, "error", attempt.error);
        jobs_reply_text_or_nil(cx, "trace", attempt.trace);
    }
}

bool attempt_history_export(struct job_export *e, enum item_kind kind, struct bytes name, struct bytes id,
                            struct bytes history)
{
    struct past_attempt attempt;
    bool ok = true;
    history = op_scratch_copy(e->cx, SCRATCH_JOB_TEXT, history);
    while (ok && attempt_history_next(&history, &attempt)) {
        job_export_begin(e, kind, name);
        job_export_nonempty(e, FIELD_ID, id);
        job_export_number(e, FIELD_ATTEMPT, attempt.number);
        job_export_number(e, FIELD_STATE, attempt.outcome);
        job_export_nonempty(e, FIELD_WORKER, attempt.worker);
        job_export_nonzero(e, FIELD_STARTED_AT, attempt.started_ms);
        job_export_nonzero(e, FIELD_FINISHED_AT, attempt.ended_ms);
        job_export_nonempty(e, FIELD_ERROR, attempt.error);
        job_export_nonempty(e, FIELD_TRACE, attempt.trace);
        ok = job_export_end(e);
    }
    return ok;
}

struct past_attempt attempt_history_from_item(const struct job_item *item)
{
    return (struct past_attempt){.outcome = (enum attempt_outcome)item->number[FIELD_STATE],
                                 .number = (uint32_t)item->number[FIELD_ATTEMPT],
                                 .started_ms = item->number[FIELD_STARTED_AT],
                                 .ended_ms = item->number[FIELD_FINISHED_AT],
                                 .worker = item->text[FIELD_WORKER],
                                 .error = item->text[FIELD_ERROR],
                                 .trace = item->text[FIELD_TRACE]};
}
