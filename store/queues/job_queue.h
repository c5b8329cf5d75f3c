/* job_queue.h - a queue and its jobs.
 *
 *     put --> DELAYED --its time--> WAITING --take--> ACTIVE --complete--> DONE
 *                ^                     ^                 |
 *                `-------- backoff ----+-- a failure, a timeout, or the end of the session
 *                                      |                 `--no attempt left--> DEAD
 *                                      `--retry-- DEAD or CANCELED
 *
 * Every operation costs O(log n), however many jobs are delayed or wait in groups that are at their limit.
 *
 * struct job_queue is large and refers to itself: declare it without an initializer, and never copy it. A queue that
 * was only read needs no closing. A queue may be open several times only for reading. */
#pragma once
#include "store/records/job_tree.h"

#define QUEUES_MAX_AT_LEVEL_3 10000
#define QUEUES_MAX 100000 /* A drained queue still counts while it keeps finished jobs. */
#define JOB_AUTO_ID_PREFIX "auto-"
#define JOB_KEPT_MS_MIN 5000     /* A finished job stays at least so long, so that its waiters can fetch it. */
#define QUEUE_TIMER_JOBS_MAX 500 /* Of each state, for one expiry of the queue's timer. */
#define JOB_KEPT_FOR_BATCH (1ll << 62)

enum job_state { JOB_WAITING, JOB_DELAYED, JOB_ACTIVE, JOB_DONE, JOB_DEAD, JOB_CANCELED, JOB_STATES }; /* Stored. */
const char *job_state_name(enum job_state state);
static inline bool job_state_is_finished(enum job_state state)
{
    return state >= JOB_DONE;
}

/* Stored. A job has flags only from feature level 4. */
enum job_flag {
    JOB_HAS_HISTORY = 1 << 0,
    /* It has begun, and keeps its place in its group while it is not active: see job_groups_will_hold(). */
    JOB_HOLDS_GROUP = 1 << 1,
    JOB_HAS_RUN = 1 << 2,    /* It has started the run that JOB_RUN names. */
    JOB_IS_RUN = 1 << 3,     /* That run is of a defined workflow, and decides the job's state. */
    JOB_IS_ITEM = 1 << 4,    /* Of the map that JOB_PARENT refers to (job_links.h). */
    JOB_IS_ALONE = 1 << 5,   /* Its group is its unique key. It fills that group, whatever the limit is. */
    JOB_IS_ORDERED = 1 << 6, /* Level 5. It is treated as in an ordered queue. */
};

struct job {
    enum job_state state;
    enum value_type payload_type, result_type;
    int32_t priority;
    uint32_t attempt;   /* How often it has been taken. */
    uint32_t attempts;  /* 0: the queue's limit. */
    int64_t timeout_ms; /* -1: the queue's. 0: none. */
    uint64_t sequence;  /* The order of arrival. */
    /* On the replicated clock. WAITING: since when. DELAYED: until when. ACTIVE: the deadline, or ROW_NO_EXPIRY.
     * Finished: when it finished, or JOB_KEPT_FOR_BATCH plus the time at which retention examines it again. */
    int64_t at_ms;
    uint64_t token, session;                     /* Of the latest attempt. */
    int64_t created_ms, started_ms, finished_ms; /* Unix times; 0: not yet. */
    unsigned flags;
    int64_t retried_ms;       /* The Unix time at which it was last revived at feature level 4; 0: never. */
    int64_t start_timeout_ms; /* 0: the queue's. -1: none. */
    int64_t start_limit_ms;   /* How long it may be WAITING (start_timeouts.h). 0: no limit. */
    struct job_name id, group, batch;
    struct job_name unique; /* At most one job with this key is waiting, delayed or dead. */
};

static inline bool job_holds_unique_key(const struct job *job)
{
    return job->unique.len > 0 && (job->state == JOB_WAITING || job->state == JOB_DELAYED || job->state == JOB_DEAD);
}
/* A waiting job that holds its group is not counted. It is the first of its group instead. */
static inline bool job_counts_against_group(const struct job *job)
{
    return job->state == JOB_ACTIVE || ((job->flags & JOB_HOLDS_GROUP) && job->state != JOB_WAITING);
}
/* How much it counts against the limit of its group. */
static inline int job_weight(const struct job *job)
{
    return (job->flags & JOB_IS_ALONE) ? QUEUE_ACTIVE_MAX : 1;
}

/* Texts are stored next to the job, so that a change of state does not rewrite them. */
enum job_text {
    JOB_PAYLOAD = 1,
    JOB_RESULT,
    JOB_ERROR,
    JOB_PROGRESS,
    JOB_HISTORY,
    JOB_RUN,
    JOB_PARENT,
    JOB_AUTHOR, /* job_author.h */
    JOB_TEXTS
};

/* The counts include jobs that retention has removed. */
struct job_batch {
    uint64_t total, done, dead, canceled;
    uint64_t kept; /* The batch is deleted with its last job. */
    /* Unix times from feature level 4: when the batch began to have pending jobs, and when it last ceased to. */
    int64_t opened_ms, settled_ms;
};
static inline uint64_t job_batch_pending(const struct job_batch *b)
{
    return b->total - b->done - b->dead - b->canceled;
}

/* The numbers in a queue's record, in their stored order, except that QUEUE_START_TIMEOUT_MS follows QUEUE_TURNS. */
enum queue_field {
    /* JOB_STATES counts of jobs come first, each at its enum job_state. */
    QUEUE_UNGROUPED = JOB_STATES, /* Waiting jobs without a group. */
    QUEUE_READY_GROUPS,           /* Groups with a job that can be taken. The jobs without a group count as one. */
    QUEUE_SEQUENCE,               /* Of the latest job. */
    QUEUE_TOTAL_DONE,
    QUEUE_TOTAL_FAILED, /* Attempts. */
    QUEUE_TOTAL_DEAD,
    QUEUE_PAUSED,
    /* Settings. */
    QUEUE_ATTEMPTS,
    QUEUE_BACKOFF_MS,
    QUEUE_MAX_BACKOFF_MS,
    QUEUE_TIMEOUT_MS,
    QUEUE_PER_GROUP,
    QUEUE_CONCURRENCY,
    QUEUE_MAX_JOBS,
    QUEUE_KEEP_MS,
    QUEUE_KEEP_COUNT,
    QUEUE_KEEP_DEAD_MS,
    QUEUE_KEEP_DEAD_COUNT,
    /* These are stored only if one of them is not 0, which needs feature level 4. */
    QUEUE_FIELDS_AT_LEVEL_3,
    QUEUE_RATE = QUEUE_FIELDS_AT_LEVEL_3, /* Attempts that may begin in any period; 0: no limit. */
    QUEUE_RATE_PERIOD_MS,
    QUEUE_FAIR,
    QUEUE_ORDERED,
    QUEUE_JITTER_PERCENT,
    QUEUE_START_TIMEOUT_MS, /* This and the fields after QUEUE_TURNS need feature level 5. */
    QUEUE_SETTINGS_END,
    QUEUE_RECENT_STARTS = QUEUE_SETTINGS_END, /* The entries of queue_rate.c. */
    QUEUE_TURNS,                              /* The groups that have a place in the rotation. */
    QUEUE_DEFINED,                            /* 1: it has had a run of a defined workflow. */
    QUEUE_WORKER,                             /* A session that has asked for a job (queue_roster.h), or 0. */
    QUEUE_FIELDS
};

#define QUEUE_RECORD_TREES_AT ((size_t)QUEUE_FIELDS_AT_LEVEL_3 * 8)
enum queue_tree { TREE_JOBS, TREE_WAITING, TREE_LIVE, TREE_REST, QUEUE_TREES };

struct job_queue {
    struct op_context *cx;
    struct bytes name; /* Must stay valid until the queue is closed. */
    bool exists;
    int64_t fields[QUEUE_FIELDS];
    int64_t due_ms; /* No timer of a job expires earlier. */
    struct job_tree trees[QUEUE_TREES];
};

/* Returns whether the queue exists. If not, it reads as empty, and must be created before it is changed. */
bool job_queue_open(struct op_context *cx, struct bytes name, struct job_queue *ret);
static inline unsigned job_queues_max(const struct op_context *cx)
{
    return cx->level >= LEVEL_FOURTH ? QUEUES_MAX : QUEUES_MAX_AT_LEVEL_3;
}
/* False: the cluster has too many queues. Does nothing if the queue exists. */
bool job_queue_create(struct job_queue *q);
/* Creates a queue in place of one that this command has deleted. */
bool job_queue_create_again(struct job_queue *q);
/* Writes the queue, and wakes its waiters after the command. */
void job_queue_close(struct job_queue *q);
/* Instead of closing: deletes the queue with all its jobs. */
void job_queue_delete(struct job_queue *q);
/* Apart from its totals, does it read like a queue that does not exist? */
bool job_queue_is_unused(const struct job_queue *q);
int64_t job_queue_default(enum queue_field setting);
bool job_queue_has_settings(const struct job_queue *q);
void job_queue_configure(struct job_queue *q, enum queue_field setting, int64_t value);

static inline void job_queue_lower_timer(struct job_queue *q, int64_t due_ms)
{
    q->due_ms = due_ms < q->due_ms ? due_ms : q->due_ms;
}
static inline int64_t job_queue_unfinished(const struct job_queue *q)
{
    return q->fields[JOB_WAITING] + q->fields[JOB_DELAYED] + q->fields[JOB_ACTIVE];
}
/* An upper bound of the jobs that can be taken now. It is 0 exactly if there is none. */
uint64_t job_queue_available(const struct job_queue *q);

bool job_queue_find(struct job_queue *q, struct bytes id, struct job *ret);
/* The job that a worker gets next. False: none can be taken now. */
bool job_queue_next(struct job_queue *q, struct job *ret);
/* The waiting, delayed or dead job with that unique key. */
bool job_queue_find_unique(struct job_queue *q, struct bytes unique, struct job *ret);
/* The bytes are borrowed, like those of a tree's entry. */
bool job_queue_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes *ret);
void job_queue_set_text(struct job_queue *q, const struct job *job, enum job_text which, struct bytes text);
void job_queue_clear_text(struct job_queue *q, const struct job *job, enum job_text which);

/* A position in a listing. Zero is before the first job. */
struct job_cursor {
    int64_t at_ms;
    uint64_t sequence;
};
/* The first job of a state at or after the cursor, in the order of at_ms. */
bool job_queue_seek(struct job_queue *q, enum job_state state, struct job_cursor from, struct job *ret);
/* The job before the cursor, where zero is after the newest job. Jobs that are kept for a batch count as oldest. */
bool job_queue_seek_back(struct job_queue *q, enum job_state state, struct job_cursor before, struct job *ret);
/* The job of a state that has n_newer jobs after it in the order of at_ms. Skips those that are kept for a batch. */
bool job_queue_seek_newest(struct job_queue *q, enum job_state state, uint64_t n_newer, struct job *ret);

/* Adds a job whose ID is new, in any state but ACTIVE. Sets its sequence number, and its ID if that is empty.
 * Cancels the job that holds its unique key. */
void job_queue_add(struct job_queue *q, struct job *job, struct bytes payload);
/* For an import: the same, but the job keeps its start_limit_ms. */
void job_queue_insert(struct job_queue *q, struct job *job, struct bytes payload);
/* For a salvage: counts and indexes a job that is only in TREE_JOBS. */
void job_queue_index(struct job_queue *q, struct job *job);
/* Changes the state of a job as it was found, and stores it with its other fields. `session` and `token` must be new
 * for ACTIVE, and otherwise unchanged. */
void job_queue_move(struct job_queue *q, struct job *job, enum job_state state, int64_t at_ms);
/* Stores a job of which only the flags have changed. */
void job_queue_store(struct job_queue *q, const struct job *job);
/* Changes at_ms of an active or finished job. */
void job_queue_postpone(struct job_queue *q, struct job *job, int64_t at_ms);
/* Moves it to DELAYED, or to WAITING if the delay is 0. Cancels it if another job holds its unique key. */
void job_queue_requeue(struct job_queue *q, struct job *job, int64_t delay_ms);
/* Moves it to a finished state. Cancels it instead of making it dead if another job holds its unique key. */
void job_queue_finish(struct job_queue *q, struct job *job, enum job_state state);
/* Removes a finished job. */
void job_queue_remove(struct job_queue *q, const struct job *job);

/* When the oldest job of a finished state is to be removed, given the time at which it finished. */
int64_t job_queue_removal_ms(struct job_queue *q, enum job_state state, int64_t finished_ms);
/* The jobs of a finished state that are past their retention, and are kept for their batch or their run. */
int64_t job_queue_count_kept(struct job_queue *q, enum job_state state);

/* Checks an existing queue (invariants.h). */
void job_queue_check_invariants(struct invariants *c, struct bytes name);
