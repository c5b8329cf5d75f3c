/* job_record.c - numbers are big-endian. A job's record keeps its length, so that a change of state rewrites one leaf
 * of the tree and none of its parents. The fields of later feature levels are stored only if one of them is set. */
#include "store/queues/job_record.h"
#include <assert.h>
#include <stdcountof.h>

#define TIME_BYTES 6           /* Enough for a Unix time in ms, and for JOB_MS_MAX. */
#define HAS_START_TIMEOUT 0x80 /* Stored with the flags. */

const char *job_state_name(enum job_state state)
{
    static const char *const names[JOB_STATES] = {"waiting", "delayed", "active", "done", "dead", "canceled"};
    return names[state];
}

struct bytes job_record_encode(const struct job *job, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)job->state);
    job_key_add_number(ret, job->payload_type, 1);
    job_key_add_number(ret, job->result_type, 1);
    job_key_add_number(ret, (uint64_t)(JOB_PRIORITY_MAX - job->priority), 3);
    job_key_add_number(ret, job->attempt, 3);
    job_key_add_number(ret, job->attempts, 3);
    job_key_add_number(ret, (uint64_t)(job->timeout_ms + 1), TIME_BYTES);
    job_key_add_number(ret, job->sequence, 8);
    job_key_add_number(ret, (uint64_t)job->at_ms, 8);
    job_key_add_number(ret, job->token, 8);
    job_key_add_number(ret, job->session, 8);
    job_key_add_number(ret, (uint64_t)job->created_ms, TIME_BYTES);
    job_key_add_number(ret, (uint64_t)job->started_ms, TIME_BYTES);
    job_key_add_number(ret, (uint64_t)job->finished_ms, TIME_BYTES);
    job_key_add_counted(ret, job_name_bytes(&job->group));
    job_key_add_counted(ret, job_name_bytes(&job->batch));
    unsigned flags = job->flags | (job->start_timeout_ms != 0 || job->start_limit_ms != 0 ? HAS_START_TIMEOUT : 0);
    if (flags != 0 || job->retried_ms != 0 || job->unique.len > 0) {
        job_key_add_number(ret, flags, 1);
        job_key_add_number(ret, (uint64_t)job->retried_ms, TIME_BYTES);
        if (flags & HAS_START_TIMEOUT) {
            job_key_add_number(ret, (uint64_t)(job->start_timeout_ms + 1), TIME_BYTES);
            job_key_add_number(ret, (uint64_t)job->start_limit_ms, TIME_BYTES);
        }
        job_key_add(ret, job_name_bytes(&job->unique));
    }
    return job_key_bytes(ret);
}

void job_record_decode(struct bytes value, struct job *ret)
{
    const uint8_t *at = value.base;
    ret->state = (enum job_state)job_key_take_number(&at, 1);
    ret->payload_type = (enum value_type)job_key_take_number(&at, 1);
    ret->result_type = (enum value_type)job_key_take_number(&at, 1);
    ret->priority = JOB_PRIORITY_MAX - (int32_t)job_key_take_number(&at, 3);
    ret->attempt = (uint32_t)job_key_take_number(&at, 3);
    ret->attempts = (uint32_t)job_key_take_number(&at, 3);
    ret->timeout_ms = (int64_t)job_key_take_number(&at, TIME_BYTES) - 1;
    ret->sequence = job_key_take_number(&at, 8);
    ret->at_ms = (int64_t)job_key_take_number(&at, 8);
    ret->token = job_key_take_number(&at, 8);
    ret->session = job_key_take_number(&at, 8);
    ret->created_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->started_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->finished_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    job_name_set(&ret->group, bytes_at(at + 1, at[0]));
    at += 1 + ret->group.len;
    job_name_set(&ret->batch, bytes_at(at + 1, at[0]));
    at += 1 + ret->batch.len;
    const uint8_t *end = value.base + value.len;
    ret->flags = at < end ? (unsigned)job_key_take_number(&at, 1) : 0;
    ret->retried_ms = at < end ? (int64_t)job_key_take_number(&at, TIME_BYTES) : 0;
    bool has_timeout = (ret->flags & HAS_START_TIMEOUT) != 0;
    ret->flags &= ~(unsigned)HAS_START_TIMEOUT;
    ret->start_timeout_ms = has_timeout ? (int64_t)job_key_take_number(&at, TIME_BYTES) - 1 : 0;
    ret->start_limit_ms = has_timeout ? (int64_t)job_key_take_number(&at, TIME_BYTES) : 0;
    assert(at <= end);
    job_name_set(&ret->unique, bytes_at(at, (size_t)(end - at)));
}

struct bytes job_record_encode_batch(const struct job_batch *batch, struct job_key *ret)
{
    const uint64_t counts[] = {batch->total, batch->done, batch->dead, batch->canceled, batch->kept};
    ret->len = 0;
    for (size_t i = 0; i < countof(counts); i++)
        job_key_add_number(ret, counts[i], 8);
    if (batch->opened_ms != 0 || batch->settled_ms != 0) {
        job_key_add_number(ret, (uint64_t)batch->opened_ms, TIME_BYTES);
        job_key_add_number(ret, (uint64_t)batch->settled_ms, TIME_BYTES);
    }
    return job_key_bytes(ret);
}

void job_record_decode_batch(struct bytes value, struct job_batch *ret)
{
    uint64_t *const counts[] = {&ret->total, &ret->done, &ret->dead, &ret->canceled, &ret->kept};
    const uint8_t *at = value.base;
    for (size_t i = 0; i < countof(counts); i++)
        *counts[i] = job_key_take_number(&at, 8);
    bool has_times = at < value.base + value.len;
    ret->opened_ms = has_times ? (int64_t)job_key_take_number(&at, TIME_BYTES) : 0;
    ret->settled_ms = has_times ? (int64_t)job_key_take_number(&at, TIME_BYTES) : 0;
}
