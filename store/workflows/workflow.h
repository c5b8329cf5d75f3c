/* workflow.h - a run of a workflow, with its steps and signals.
 *
 *     PENDING --start--> RUNNING --finish--> DONE
 *                         ^  | `--a decision--> FAILED
 *                   start |  +--an error--> STOPPED --retry or skip--> IDLE
 *                         |  v
 *                         IDLE      cancel--> CANCELED
 *
 * This module stores a run and keeps its indexes, its timer and its session's hold up to date. The rules for changing a
 * run are in workflow_rules.h. To copy a run, open it and read `run`, each step, each text and each signal. To recreate
 * it, create it, set `run` to any state but RUNNING, put the rest in the same order, and close it.
 *
 * struct workflow is large and refers to itself: declare it without an initializer, and never copy it. A run that was
 * only read needs no closing. Returned bytes are borrowed, like those of a tree's entry. */
#pragma once
#include "store/queues/job_queue.h"

#define WORKFLOWS_MAX 10000000
#define WORKFLOWS_PENDING_MAX 10000
#define WORKFLOWS_RUNNING_MAX 20000
#define WORKFLOWS_PER_JOB_MAX 16                   /* That are tied to one attempt at a time. */
#define WORKFLOW_INTERRUPTIONS_MAX 10              /* Of one step, before the run stops. */
#define WORKFLOW_TIMER_WORK_MAX (4000 * WORK_A_US) /* The remaining items of a map are left for the next entry. */
#define WORKFLOW_KEEP_MS_DEFAULT (30ll * 86400 * 1000)
#define WORKFLOW_PENDING_MS_DEFAULT (86400ll * 1000)

/* The numbers of these four enums are stored. */
enum workflow_state {
    WORKFLOW_PENDING,
    WORKFLOW_RUNNING,
    WORKFLOW_IDLE,
    WORKFLOW_STOPPED,
    WORKFLOW_DONE,
    WORKFLOW_FAILED,
    WORKFLOW_CANCELED,
    WORKFLOW_STATES
};
enum workflow_step_kind {
    STEP_KIND_STEP,
    STEP_KIND_SLEEP,
    STEP_KIND_WAIT,
    STEP_KIND_MAP, /* This kind and the next two need feature level 4. */
    STEP_KIND_UNDO,
    STEP_KIND_PATCH,
    STEP_KIND_LOCK, /* This kind and the next need feature level 5. */
    STEP_KIND_UNLOCK,
    STEP_KINDS
};
enum workflow_step_state {
    STEP_RUNNING,
    STEP_BACKOFF,
    STEP_READY,
    STEP_INTERRUPTED,
    STEP_SLEEPING,
    STEP_WAITING,
    STEP_DONE,
    STEP_FAILED,
    STEP_SKIPPED,
    STEP_EXPIRED,
    STEP_CANCELED,   /* Its run began to end while the step was blocked. */
    STEP_REGISTERED, /* An undo step that has not begun. */
    STEP_LOADING,    /* A map that lacks some of its items. */
    STEP_MAPPING,
    STEP_LOCKING, /* workflow_locks.h. Any lock step can have this state, not only the current one. */
    STEP_STATES
};
enum workflow_text {
    WORKFLOW_RESULT = 1,
    WORKFLOW_ERROR,
    WORKFLOW_CHECKPOINT,
    WORKFLOW_HISTORY, /* attempt_history.h */
    WORKFLOW_MAP,     /* workflow_map.h */
    WORKFLOW_INPUT,
    WORKFLOW_CAUSE,  /* The error with which the run will fail once it has ended. */
    WORKFLOW_PARENT, /* struct map_link of a child run. */
    WORKFLOW_LOCKS,  /* needed_locks.c */
    WORKFLOW_GROUP,  /* Of a defined run's job, for the job that replaces a deleted one. Level 5. */
    WORKFLOW_EVENTS, /* workflow_events.h */
    WORKFLOW_SENDER, /* The event that has ended a wait. */
    WORKFLOW_SWEEP,  /* workflow_sweep.h. Level 7. */
    WORKFLOW_TEXTS
};

const char *workflow_state_name(enum workflow_state state);
const char *workflow_step_kind_name(enum workflow_step_kind kind);
const char *workflow_step_state_name(enum workflow_step_state state);
static inline bool workflow_state_is_finished(enum workflow_state state)
{
    return state >= WORKFLOW_DONE;
}
/* Finished or stopped: WORKFLOW START returns it instead of resuming the run. */
static inline bool workflow_state_is_outcome(enum workflow_state state)
{
    return state >= WORKFLOW_STOPPED;
}

struct workflow_run {
    enum workflow_state state;
    enum value_type result_type;
    uint32_t n_steps, n_signals;
    uint64_t starts;
    uint64_t token, session, job_token; /* 0 unless it is RUNNING. job_token is also 0 without a job. */
    uint64_t revision;                  /* Of the latest change; set by workflow_close(). */
    int64_t keep_ms;
    int64_t removal_ms;                          /* On the replicated clock; used while it is PENDING or finished. */
    int64_t created_ms, changed_ms, finished_ms; /* Unix times; 0: not yet. */
    /* The job that the latest start was tied to. queue_len is 0 if there was none. */
    struct job_name job_id;
    uint16_t queue_len;
    uint8_t queue[JOB_NAME_BYTES_MAX];
    int64_t job_created_ms; /* A job with that ID that is newer than this is another job. 0: unknown. */
    /* The step that was last begun; 0: none. Only this step can be running or blocked. Below feature level 4, it is
     * the last step. */
    uint32_t current;
    uint32_t next_undo; /* The position of the last undo step that has not succeeded; 0: none. */
    /* FAILED or CANCELED while the run is on its way to that state (workflow_ending.h); otherwise PENDING. */
    enum workflow_state ending;
    enum value_type input_type;
    bool is_defined; /* workflow_job.h */
    bool skips_undo; /* It is ending by force. */
    bool is_overdue; /* It is past its retention, and is kept only for its job or its parent. */
    /* Feature level 5. */
    bool has_locks;        /* It needs some (workflow_locks.h). */
    bool has_bug;          /* It has stopped at a bug in the worker's code, and any start may try again. */
    int64_t time_limit_ms; /* 0: it has no deadline. */
    int64_t deadline_ms;   /* On the replicated clock. */
    /* Feature level 6. It has been strict since its first start, which tells a worker how to read its steps. */
    bool began_strict;
    /* Feature level 7. */
    bool insists_on_keep; /* Its creator has asked for the default retention, so no definition replaces that. */
    uint64_t edition;     /* Changes when the run is created, and with any step before the last one. */
};

struct workflow_step {
    uint32_t position; /* From 1. */
    enum workflow_step_kind kind;
    enum workflow_step_state state;
    enum value_type result_type, checkpoint_type;
    bool stops_if_interrupted;
    uint32_t attempt;                 /* How often it has begun. */
    uint32_t failures, interruptions; /* Since it was last retried by hand. */
    uint32_t attempts;                /* The limit of failures. */
    int64_t backoff_ms;               /* The delay if the latest attempt fails. */
    /* On the replicated clock: its timeout, or the end of its backoff, sleep or wait. Otherwise ROW_NO_EXPIRY. */
    int64_t due_ms;
    int64_t started_ms, finished_ms; /* Unix times; 0: not yet. */
    int64_t attempt_ms;              /* When the latest attempt began, unless that is the first. */
    bool has_writes;                 /* It was completed or saved inside a transaction or a script. Feature level 4. */
    bool has_items;                  /* An undo step that is executed as a map. Feature level 5. */
    bool is_named;                   /* It is found by its name and key, and not by its position. */
    struct job_name name, key;
};
static inline bool workflow_step_is_finished(const struct workflow_step *step)
{
    return step->state >= STEP_DONE && step->state <= STEP_REGISTERED;
}
static inline bool workflow_step_has_succeeded(const struct workflow_step *step)
{
    return step->state == STEP_DONE || step->state == STEP_SKIPPED;
}
/* The worker must wait before it can continue. */
static inline bool workflow_step_blocks(const struct workflow_step *step)
{
    return step->state == STEP_BACKOFF || step->state == STEP_SLEEPING || step->state == STEP_WAITING ||
           step->state == STEP_MAPPING || step->state == STEP_LOCKING;
}
static inline bool workflow_step_is_map(const struct workflow_step *step)
{
    return step->kind == STEP_KIND_MAP || step->has_items;
}

/* The workflow's code has effects only in such steps, apart from its undo steps. */
static inline bool workflow_step_is_work(const struct workflow_step *step)
{
    return step->kind == STEP_KIND_STEP || step->kind == STEP_KIND_MAP;
}

struct workflow_signal {
    struct bytes name, payload;
    struct bytes sender; /* An encoded event (workflow_events.h), or empty. */
    bool has_payload;
    enum value_type type;
};

struct workflow {
    struct op_context *cx;
    struct bytes name; /* Must stay valid until the run is closed. */
    bool exists;
    struct workflow_run run; /* Change it directly, except for n_steps, n_signals and next_undo. */
    struct {
        bool exists;
        enum workflow_state state;
        uint64_t token, session, job_token, revision;
    } indexed; /* What the indexes say about the run. */
    struct job_tree tree;
};

static inline struct bytes workflow_queue_name(const struct workflow_run *run)
{
    return bytes_at(run->queue, run->queue_len);
}
static inline bool workflow_is_ending(const struct workflow *w)
{
    return w->run.ending != WORKFLOW_PENDING;
}
/* A deadline does not end a run that has stopped, or that is ending already. */
static inline bool workflow_has_deadline(const struct workflow *w)
{
    return w->run.time_limit_ms != 0 && !workflow_state_is_outcome(w->run.state) && !workflow_is_ending(w);
}
/* Only a decision undoes the run, it only moves forward, and its locks have no gaps. The code for other runs replays
 * the logs of earlier feature levels. */
static inline bool workflow_is_strict(const struct workflow *w)
{
    return w->run.began_strict || w->cx->level >= LEVEL_SEVENTH;
}
static inline bool workflow_is_final(const struct workflow *w)
{
    return workflow_is_strict(w) && (w->run.state == WORKFLOW_FAILED || w->run.state == WORKFLOW_CANCELED);
}
static inline bool workflow_is_held(const struct workflow *w, uint64_t token)
{
    return w->run.state == WORKFLOW_RUNNING && w->run.token == token;
}

/* Returns whether the run exists. If not, it reads as PENDING and empty, and must be created before it is changed. */
bool workflow_open(struct op_context *cx, struct bytes name, struct workflow *ret);
/* Sets created_ms and the default keep_ms. False: the cluster has too many runs. Does nothing if the run exists. */
bool workflow_create(struct workflow *w);
/* The indexes agree with the run now. */
void workflow_note_indexed(struct workflow *w);

/* workflow_store.c */
/* Writes the run, and wakes its waiters after the command. The caller sets changed_ms. */
void workflow_close(struct workflow *w);
/* Closes a run that has changed now. */
void workflow_save(struct workflow *w);
/* When the run must next be examined, on the replicated clock. */
int64_t workflow_timer_ms(struct workflow *w);
/* Has the run finished, and are dead jobs of its maps left to be canceled? */
bool workflow_is_sweeping(struct workflow *w);
/* Only writes the run, with the revision that it has. */
void workflow_store(struct workflow *w);
/* Instead of closing: deletes the run. Its storage is freed incrementally. */
void workflow_delete(struct workflow *w);

/* False: there is no step at that position. */
bool workflow_step(struct workflow *w, uint32_t position, struct workflow_step *ret);
static inline bool workflow_current_step(struct workflow *w, struct workflow_step *ret)
{
    return workflow_step(w, w->run.current, ret);
}
/* The named step of that kind, name and key. */
bool workflow_find_step(struct workflow *w, enum workflow_step_kind kind, struct bytes name, struct bytes key,
                        struct workflow_step *ret);
/* The first step that has not finished. Reads every step. */
bool workflow_unfinished_step(struct workflow *w, struct workflow_step *ret);
/* Sets next_undo, from that position down. */
void workflow_find_next_undo(struct workflow *w, uint32_t position);
/* Replaces a step, or appends it if its position is n_steps + 1. A new step becomes the current one, unless it only
 * records an undo step, a patch or an unlock. */
void workflow_put_step(struct workflow *w, const struct workflow_step *step);
/* Deletes the step at that position and all later ones, with their texts and items. Call
 * workflow_locks_rebuild() first. */
void workflow_delete_steps(struct workflow *w, uint32_t position);

/* The texts of a step, or those of the run at position 0. A missing result is nil. */
bool workflow_text(struct workflow *w, uint32_t position, enum workflow_text which, struct bytes *ret);
void workflow_set_text(struct workflow *w, uint32_t position, enum workflow_text which, struct bytes text);
void workflow_clear_text(struct workflow *w, uint32_t position, enum workflow_text which);

/* workflow_signals.c */
/* The stored signals, from index 0, by name and then in order of arrival. False: there are no more. */
bool workflow_signal_at(struct workflow *w, uint32_t index, struct workflow_signal *ret);
void workflow_add_signal(struct workflow *w, const struct workflow_signal *signal);
/* Consumes the oldest signal that has the step's name, and makes its payload the step's result. The caller must put the
 * step. False: there is no such signal. */
bool workflow_take_signal(struct workflow *w, struct workflow_step *step);
void workflow_delete_signals(struct workflow *w);

/* The IDs of the signals that the run has received, from index 0. */
bool workflow_signal_id_at(struct workflow *w, uint32_t index, struct job_name *ret);
bool workflow_has_signal_id(struct workflow *w, struct bytes id);
void workflow_add_signal_id(struct workflow *w, struct bytes id);

/* The first bytes of the keys in a run's tree. The signals must come last. */
enum workflow_key { KEY_SIGNAL_ID = 'i', KEY_ITEM = 'm', KEY_NAME = 'n', KEY_STEP = 'p', KEY_SIGNAL = 's' };
uint64_t workflow_count_keys(struct workflow *w, enum workflow_key first);

/* Checks an existing run (invariants.h). */
void workflow_check_invariants(struct invariants *c, struct bytes name);

/* ---- All runs (workflow_store.c). Each call costs O(log n). job_names_reply() lists them by name. ---- */

uint64_t workflows_count(struct op_context *cx, enum workflow_state state);
/* The kind under which job_tree.h lists the names of the runs in one state. JOB_KIND_WORKFLOW lists all. */
enum job_kind workflows_names_kind(enum workflow_state state);
/* Copies the name of the most recently changed run whose revision is less than *revision, and sets *revision to that
 * run's. Begin with UINT64_MAX. WORKFLOW_STATES stands for any state. False: there is none. */
bool workflows_recent(struct op_context *cx, enum workflow_state state, uint64_t *revision, struct job_key *ret);
/* Counts the runs that are tied to an attempt of a job. If there are any, copies the name of one. */
uint64_t workflows_of_job(struct op_context *cx, uint64_t job_token, struct job_key *ret);
