/* job_rows.h - the records of SPACE_JOBS as rows. jobs.h describes records. */
#pragma once
#include "store/context/op.h"
#include "store/coordination/session_kill.h"
#include "store/rows/due.h"

/* Stored in the keys of rows. */
enum job_kind {
    JOB_KIND_QUEUE = 'q',
    JOB_KIND_WORKFLOW = 'w',
    JOB_KIND_SCHEDULE = 's',
    JOB_KIND_SCHEDULE_PAYLOAD = 'p',
    JOB_KIND_CLAIM = 'c',
    JOB_KIND_SHARED = 'x',
    JOB_KIND_SESSION_KILL = SESSION_KILL_ROW,
    JOB_KIND_STAGE = 'i', /* Of an import. */
    /* Only in the tree of names (job_tree.h), which lists the runs of each state under a capital letter. */
    JOB_KIND_PENDING_RUN = 'A',
    JOB_KIND_RUNNING_RUN,
};

#define JOB_RECORD_HEAD_BYTES 9 /* Of a record's key, before the name. The last of these bytes is the kind. */
#define JOB_TRASH_KEY_BYTES 8

/* The queue for the timer of a row of SPACE_JOBS. */
enum due_kind jobs_due_kind(struct bytes key);

/* Any row of SPACE_JOBS, or NULL. Charges the lookup. */
const struct row *jobs_row(struct op_context *cx, struct bytes key);
/* NULL: there is none. A record whose timer has expired is returned, too. */
const struct row *jobs_record(struct op_context *cx, enum job_kind kind, struct bytes name);
/* Use jobs_put_record(), which also starts the cluster's Unix time. */
void jobs_write_record(struct op_context *cx, enum job_kind kind, struct bytes name, struct bytes value,
                       int64_t due_ms);
void jobs_delete_record(struct op_context *cx, enum job_kind kind, struct bytes name);
/* Lets the timer of a record expire now, if the record exists. */
void jobs_expire_timer(struct op_context *cx, enum job_kind kind, struct bytes name);
