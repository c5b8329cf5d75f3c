/* jobs.h - what queues, workflows and schedules have in common. Feature level 3.
 *
 * Like locks, they have names of their own, outside the keys and the databases. Each is one row of SPACE_JOBS, its
 * record, and may own B+ trees (job_tree.h). The expiry of a record is its timer: the leader then proposes OP_JOBS_DUE,
 * which calls the record's module. Nothing is deleted by that alone. */
#pragma once
#include "store/codec/job_args.h"
#include "store/records/job_rows.h"

#define JOB_ARGS 0, ARGS_ANY, JOB_NUMS, ANY_KIND /* For a struct op_row. jobs_read_args() checks the args. */

/* For "%.*s". */
#define SHOW(bytes) (int)(bytes).len, (const char *)(bytes).base

/* The field "paused" of a queue or schedule. */
enum job_pause {
    PAUSE_NONE,
    PAUSE_BY_COMMAND,
    PAUSE_BY_RECOVERY, /* Also by a restore or an import. From feature level 7. */
};

/* ---- Records ---- */

/* due_ms: when to call the module, on the replicated clock, or ROW_NO_EXPIRY. `name` must not point into a row. */
void jobs_put_record(struct op_context *cx, enum job_kind kind, struct bytes name, struct bytes value, int64_t due_ms);
/* The replicated clock after so many ms. */
static inline int64_t jobs_after_ms(const struct op_context *cx, int64_t ms)
{
    return expiry_from_now(cx, ms, 0).ms;
}
/* The cluster's Unix time in ms (job_time.h). It can step, so durations use the replicated clock. Invalidates borrowed
 * rows. */
int64_t jobs_time_ms(struct op_context *cx);

/* For the timeout of an attempt under this token. Returns a later deadline if an outage may have held up the
 * worker, and otherwise 0. From feature level 4, OP_JOBS_DUE has the latest struct outage (store.h) as nums. */
int64_t jobs_deadline_after_outage(struct op_context *cx, uint64_t token);

/* The delay after the n-th failure, counted from 1. It doubles up to max_ms, but is never below first_ms. */
int64_t jobs_backoff_ms(int64_t first_ms, int64_t max_ms, uint32_t n);

/* ---- Commands ---- */

/* Reads the arguments of the command. False: the error has been replied. */
bool jobs_read_args(struct op_context *cx, const struct command *c, struct job_args *ret);
/* Replies with an error. The text begins with the error code. */
[[gnu::format(printf, 2, 3)]] void jobs_refuse(struct op_context *cx, const char *format, ...);
/* The first len_max bytes. Does not split a UTF-8 character. */
struct bytes jobs_truncate(struct bytes text, size_t len_max);
static inline struct bytes jobs_truncate_reason(struct bytes reason)
{
    return jobs_truncate(reason, JOBS_ERROR_BYTES_MAX);
}
/* For the option SEARCH. Ignores the case of ASCII letters, and charges its work. */
bool jobs_text_contains(struct op_context *cx, struct bytes text, struct bytes wanted);
/* After so much work, a command that searches or changes many jobs or runs returns a cursor. */
#define JOBS_PAGE_WORK (10000 * WORK_A_US)

/* Each appends a name and a value to a MAP. */
void jobs_reply_name(struct op_context *cx, const char *name);
void jobs_reply_int(struct op_context *cx, const char *name, int64_t n);
void jobs_reply_text(struct op_context *cx, const char *name, struct bytes text);
/* These reply nil for 0 and for an empty text. */
void jobs_reply_int_or_nil(struct op_context *cx, const char *name, int64_t n);
void jobs_reply_text_or_nil(struct op_context *cx, const char *name, struct bytes text);
/* Appends an array of the n values in `items`, and releases that buffer. */
void jobs_reply_items(struct outcome_buf *out, struct outcome_buf *items, uint32_t n);

/* ---- Blocking ----
 * A blocked command waits for a topic, in a replicated queue of wakeup.h. When the topic has a supply, the command is
 * run again with cx->nesting.at_once set. */

enum job_topic_kind { /* Stored in rows. */
                      TOPIC_TAKE,
                      TOPIC_TAKE_OR_EMPTY,
                      TOPIC_JOB,
                      TOPIC_BATCH,
                      TOPIC_WORKFLOW_START,
                      TOPIC_WORKFLOW_STEP,
                      TOPIC_WORKFLOW_END,
};

struct job_topic {
    enum job_topic_kind kind;
    struct bytes name;   /* Of the queue or workflow. */
    struct bytes detail; /* At most JOB_ID_BYTES_MAX. */
    uint64_t number;
};

/* Replies LATER. If the command may not block or wait_ms is 0, replies with the null array, as a timeout does. */
void jobs_wait_any(struct op_context *cx, const struct job_topic *topics, uint32_t n, int64_t wait_ms);
static inline void jobs_wait(struct op_context *cx, struct job_topic topic, int64_t wait_ms)
{
    jobs_wait_any(cx, &topic, 1, wait_ms);
}
/* The topic may have a supply now. Its waiters are woken after the command. Invalidates borrowed rows. */
void jobs_wake(struct op_context *cx, struct job_topic topic);
/* The same for all topics, at the cost of a walk over all waiters. */
void jobs_wake_all(struct op_context *cx);
/* Calls `each` with the command of every waiter of the topic. */
void jobs_each_waiter(struct op_context *cx, struct job_topic topic, void (*each)(void *ctx, const struct command *c),
                      void *ctx);
/* The topic in a key of a waiter. */
[[nodiscard]] struct job_topic jobs_topic_decode(struct bytes encoded);
