/* job_rows.c - SPACE_JOBS has three forms of keys:
 *
 *     u64 0, u8 kind, name    a record
 *     u64 id, u64 number      a part of a tree (parts.c); an id is never 0
 *     u64 id                  a deleted subtree that is being freed (btree_parts.c) */
#include "store/records/job_rows.h"
#include "store/base/little.h"
#include "store/codec/job_args.h"
#include <assert.h>

#define RECORD_KEY_BYTES_MAX (JOB_RECORD_HEAD_BYTES + JOB_NAME_BYTES_MAX)

static struct bytes record_key(enum job_kind kind, struct bytes name, uint8_t key[RECORD_KEY_BYTES_MAX])
{
    assert(name.len > 0 && name.len <= JOB_NAME_BYTES_MAX);
    little_put_u64(key, 0);
    key[JOB_RECORD_HEAD_BYTES - 1] = (uint8_t)kind;
    memcpy(key + JOB_RECORD_HEAD_BYTES, name.base, name.len);
    return bytes_at(key, JOB_RECORD_HEAD_BYTES + name.len);
}

const struct row *jobs_row(struct op_context *cx, struct bytes key)
{
    const struct row *row = rows_get_in(cx->rows, SPACE_JOBS, key.base, key.len);
    work_add(&cx->work, WORK_PART_READ + (row == NULL ? 0 : row->value_len) / WORK_PART_BYTES_A_UNIT);
    return row;
}

const struct row *jobs_record(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    uint8_t key[RECORD_KEY_BYTES_MAX];
    return jobs_row(cx, record_key(kind, name, key));
}

void jobs_write_record(struct op_context *cx, enum job_kind kind, struct bytes name, struct bytes value, int64_t due_ms)
{
    uint8_t buffer[RECORD_KEY_BYTES_MAX];
    struct bytes key = record_key(kind, name, buffer);
    space_put(cx, SPACE_JOBS, key, jobs_row(cx, key), VALUE_RAW, value, (struct expiry){.ms = due_ms});
}

void jobs_delete_record(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    uint8_t buffer[RECORD_KEY_BYTES_MAX];
    struct bytes key = record_key(kind, name, buffer);
    space_delete(cx, SPACE_JOBS, key, jobs_row(cx, key));
}

void jobs_expire_timer(struct op_context *cx, enum job_kind kind, struct bytes name)
{
    uint8_t buffer[RECORD_KEY_BYTES_MAX];
    struct bytes key = record_key(kind, name, buffer);
    const struct row *row = jobs_row(cx, key);
    if (row != NULL && !row_has_expired(cx, row))
        space_set_expiry(cx, SPACE_JOBS, key, row, (struct expiry){.ms = expiry_from_now(cx, 0, 0).ms});
}

enum due_kind jobs_due_kind(struct bytes key)
{
    switch (key.len < JOB_RECORD_HEAD_BYTES ? 0 : key.base[JOB_RECORD_HEAD_BYTES - 1]) {
    case JOB_KIND_QUEUE:
        return DUE_QUEUES;
    case JOB_KIND_WORKFLOW:
        return DUE_WORKFLOWS;
    case JOB_KIND_SCHEDULE:
    case JOB_KIND_SHARED:
    case JOB_KIND_STAGE:
        return DUE_SCHEDULES;
    default:
        return DUE_CLEANUP;
    }
}
